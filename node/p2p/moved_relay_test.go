package p2p

import (
	"context"
	"io"
	"net"
	"net/netip"
	"testing"
)

// Two members have not moved. While one restarts, a third reports a TCP relay of its own as that member's address.
func TestFalseReportDoesNotCaptureTheLinkOfOtherMembers(t *testing.T) {
	a, b, liar := newTestHost(t, "a", silenceReset), newTestHost(t, "b", silenceReset), newTestHost(t, "liar", silenceReset)
	if x, y := a.ID(), b.ID(); string(x[:]) > string(y[:]) {
		a, b = b, a // The lower ID dials first.
	}
	relay, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer relay.Close()
	at, peers := netip.MustParseAddrPort(relay.Addr().String()), peersOf(a, b, liar)
	liar.HandleRequest(addressesKind, func(context.Context, ID, []byte) ([]byte, error) { return addressEntry(b.ID(), at), nil })
	address := b.Addr()
	key := testKey("b")
	if ID(key[32:]) != b.ID() {
		key = testKey("a")
	}
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	a.FindMovedPeers(addressesKind)
	for _, h := range []*Host{a, liar} {
		if err := h.SetPeers(peers); err != nil {
			t.Fatal(err)
		}
	}
	accepted := make(chan net.Conn, 1)
	go func() {
		if c, err := relay.Accept(); err == nil {
			accepted <- c
		}
	}()
	in := receive(t, "the reported address is dialed", accepted)
	defer in.Close()
	restarted, err := New(Config{Key: key, Listen: address, Peers: peers, Log: a.log})
	if err != nil {
		t.Fatal(err)
	}
	defer restarted.Close()
	out, err := net.Dial("tcp", listenAddress(restarted).String())
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	go func() { _, _ = io.Copy(in, out) }()
	go func() { _, _ = io.Copy(out, in) }()
	await(t, "the members connect", func() bool { return a.Connected(b.ID()) })
	await(t, "the members connect without the relay", func() bool {
		remote, _ := a.remoteAddress(a.link(b.pid))
		return remote.IsValid() && remote != at
	})
}
