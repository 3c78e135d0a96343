package consensus

import (
	"bytes"
	"errors"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/consensus/raftlog"
)

// recorded stores what Raft's transport writes, and never responds.
type recorded struct {
	raft.StreamLayer
	net.Conn
	bytes bytes.Buffer
}

func (r *recorded) Dial(raft.ServerAddress, time.Duration) (net.Conn, error) { return r, nil }
func (r *recorded) Accept() (net.Conn, error)                                { return nil, net.ErrClosed }
func (r *recorded) Close() error                                             { return nil }
func (r *recorded) Read([]byte) (int, error)                                 { return 0, net.ErrClosed }
func (r *recorded) Write(b []byte) (int, error)                              { return r.bytes.Write(b) }

// encoded returns the bytes that raft's own transport makes of a request.
func encoded(t testing.TB, send func(*raft.NetworkTransport) error) []byte {
	r := &recorded{}
	transport := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{Stream: r, MsgpackUseNewTimeFormat: true, Logger: newRaftLogger(newCluster(t, 1).quiet)})
	defer transport.Close()
	if err := send(transport); err == nil || r.bytes.Len() == 0 {
		t.Fatalf("%d bytes sent, %v", r.bytes.Len(), err)
	}
	return r.bytes.Bytes()
}

func TestFrameLimit(t *testing.T) {
	appends := func(entries, size int) []byte {
		req := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ID: []byte("id"), Addr: make([]byte, 300)}, Term: 1 << 60, PrevLogEntry: 70000, PrevLogTerm: 200}
		for range entries {
			req.Entries = append(req.Entries, &raft.Log{Index: 1 << 20, Data: make([]byte, size), Extensions: make([]byte, 64), AppendedAt: time.Now()})
		}
		return encoded(t, func(n *raft.NetworkTransport) error { return n.AppendEntries("", "", req, nil) })
	}
	snapshot := encoded(t, func(n *raft.NetworkTransport) error {
		return n.InstallSnapshot("", "", &raft.InstallSnapshotRequest{}, nil, bytes.NewReader(bytes.Repeat([]byte{0xdd}, 2*maxMessage)))
	})
	fullest := appends(maxAppendEntries, maxRequest/maxAppendEntries)
	for name, x := range map[string]struct {
		stream []byte
		want   error
	}{
		"the fullest requests, one after another": {slices.Concat(fullest, appends(1, maxEntry), appends(0, 0), fullest, fullest), nil},
		"the largest entry that a log can store":  {appends(1, raftlog.MaxEntry), nil},
		"a snapshot after a request":              {slices.Concat(fullest, snapshot), nil},
		"too many bytes":                          {slices.Concat(fullest, appends(3, maxEntry)), errFrame},
		"too many entries":                        {slices.Concat(fullest, appends(2*maxAppendEntries, 0)), errFrame},
		"4 GiB announced":                         {[]byte{0, 0xc6, 0xff, 0xff, 0xff, 0xff}, errFrame},
		"billions of values announced":            {[]byte{installSnapshotType, 0xdf, 0xff, 0xff, 0xff, 0xff}, errFrame},
		"endless nesting":                         {append([]byte{0}, bytes.Repeat([]byte{0x91}, 2*maxValues)...), errFrame},
	} {
		for _, size := range []int{1, 7, 1 << 30} {
			limit := frameLimit{requests: true, maxBytes: maxMessage}
			var err error
			for chunk := range slices.Chunk(x.stream, size) {
				if err = limit.scan(chunk); err != nil {
					break
				}
			}
			if !errors.Is(err, x.want) || err == nil && !limit.raw.Load() && limit.open+limit.skip != 0 {
				t.Errorf("%s, read %d bytes at a time: %v, want %v; %d values and %d bytes are open", name, size, err, x.want, limit.open, limit.skip)
			}
		}
	}
}
