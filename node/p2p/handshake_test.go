package p2p

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/p2p/security/noise/pb"
)

func hostWithGenesis(t *testing.T, name string, genesis byte, peers ...Peer) *Host {
	t.Helper()
	h, err := New(Config{Key: testKey(name), Genesis: [32]byte{genesis}, Peers: peers})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = h.Close() })
	return h
}

func TestGenesisOfAPeer(t *testing.T) {
	a, b := hostWithGenesis(t, "a", 1), hostWithGenesis(t, "b", 2)
	introduce(t, a, b)
	if a.Genesis(b.ID()) != [32]byte{2} || b.Genesis(a.ID()) != [32]byte{1} {
		t.Fatalf("the hosts learned %x and %x", a.Genesis(b.ID()), b.Genesis(a.ID()))
	}
	_ = b.Close()
	await(t, "the peer disconnects", func() bool { return !a.Connected(b.ID()) })
	if err := connect(stranger(t, testKey("b")), a); err != nil {
		t.Fatal(err)
	}
	await(t, "an older release connects", func() bool { return a.Connected(b.ID()) })
	if got := a.Genesis(b.ID()); got != [32]byte{} {
		t.Errorf("an older release has the genesis %x", got)
	}
}

func TestGenesisOfAPeerThatRejectsUs(t *testing.T) {
	b := hostWithGenesis(t, "b", 2)
	a := hostWithGenesis(t, "a", 1, peersOf(b)...)
	await(t, "the claim arrives", func() bool { return a.Genesis(b.ID()) == [32]byte{2} })
	_ = b.Close()
	await(t, "the claim expires", func() bool {
		l := a.link(b.pid)
		l.mu.Lock()
		l.handshakeAt = l.handshakeAt.Add(-genesisMemory)
		l.mu.Unlock()
		return a.Genesis(b.ID()) == [32]byte{}
	})
}

func TestMalformedGenesisIsIgnored(t *testing.T) {
	hash := strings.Repeat("ab", 32)
	entries := []string{hash, genesisPrefix, genesisPrefix + hash[2:], genesisPrefix + hash + "ab", genesisPrefix + hash + "\x1b["}
	for _, e := range []*pb.NoiseExtensions{nil, {StreamMuxers: entries}} {
		var d handshakeData
		if err := d.Received(t.Context(), nil, e); err != nil || d != (handshakeData{}) {
			t.Errorf("%v: got %+v, %v", e, d, err)
		}
	}
}

func TestProbe(t *testing.T) {
	h, old := hostWithGenesis(t, "a", 1), stranger(t, testKey("old"))
	web := httptest.NewServer(http.NotFoundHandler())
	defer web.Close()
	for name, c := range map[string]struct {
		id      ID
		addr    string
		genesis byte
		err     error
	}{
		"this release":    {h.ID(), h.Addr(), 1, nil},
		"a host name":     {h.ID(), strings.Replace(h.Addr(), "ip4/127.0.0.1", "dns4/localhost", 1), 1, nil},
		"older release":   {idOf(testKey("old")), old.Network().ListenAddresses()[0].String(), 0, nil},
		"another node":    {idOf(testKey("old")), h.Addr(), 0, errOtherNode},
		"another program": {h.ID(), fmt.Sprint("/ip4/127.0.0.1/tcp/", web.Listener.Addr().(*net.TCPAddr).Port), 0, errNoHandshake},
	} {
		if got, err := Probe(t.Context(), Peer{ID: c.id, Addr: c.addr}); got != [32]byte{c.genesis} || !errors.Is(err, c.err) {
			t.Errorf("%s: got %x, %v", name, got, err)
		}
	}
	_ = h.Close()
	if n := h.Refused(RefusedNotMember); n != 0 {
		t.Errorf("the probes caused %d refusals", n)
	}
}
