package guardian

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/coffer-network/coffer/internal/alloctest"
	"github.com/coffer-network/coffer/internal/memlimit"
	"github.com/coffer-network/coffer/ledger"
)

// forgedSnapshot has an empty certificate and a first frame of 4 MiB.
func forgedSnapshot() []byte {
	frame := func(b []byte) []byte { return append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...) }
	return slices.Concat(frame(ledger.Marshal(ledger.Certificate{})), frame(make([]byte, 4<<20)))
}

func TestASnapshotIsNotDecompressed(t *testing.T) {
	c := newServedCluster(t)
	var body bytes.Buffer
	z := gzip.NewWriter(&body)
	_, err := z.Write(forgedSnapshot())
	c.ok(errors.Join(err, z.Close()))
	server := c.serverWith("/v1/books", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Encoding", "gzip")
		_, _ = w.Write(body.Bytes())
	})
	alloctest.Within(t, 0, func() { _, _ = Books(t.Context(), server, c.State.Cluster) })
}

func TestADownloadThatRanOutOfMemoryIsRepeatedAlone(t *testing.T) {
	c := newServedCluster(t)
	g, forged := c.guardian(), forgedSnapshot()
	var asked atomic.Bool
	g.Nodes = []string{
		c.serverWith("/v1/books", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(forged) }),
		c.serverWith("/v1/books", func(w http.ResponseWriter, r *http.Request) {
			if asked.Swap(true) {
				c.handler().ServeHTTP(w, r)
			} else { // This fails as it would beside a download that fills the memory.
				_, _ = w.Write(forged)
			}
		}),
	}
	alloctest.Leave(t, 128<<20)
	if _, err := Books(t.Context(), g.Nodes[0], g.Genesis); !errors.Is(err, memlimit.ErrExceeded) {
		t.Errorf("got %v, want %v", err, memlimit.ErrExceeded)
	}
	if s, err := g.download(t.Context(), func(snapshot) bool { return true }); s.state == nil {
		t.Errorf("no snapshot: %v", err)
	}
}

func TestAnOrderWithAFalseInputCountTakesLittleMemory(t *testing.T) {
	o := Order{PSBT: base64.StdEncoding.EncodeToString([]byte("psbt\xff\x01\x00\x09\x02\x00\x00\x00\xfe\x00\x00\x0c\x00"))}
	alloctest.Within(t, 0, func() { _, _ = o.packet() })
}
