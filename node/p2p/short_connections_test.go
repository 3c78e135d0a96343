package p2p

import (
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"
)

// anyRate is the gater without its limit on how often an address connects, which would only slow the test.
type anyRate struct{ *gater }

func (anyRate) InterceptAccept(network.ConnMultiaddrs) bool { return true }

// A member's connection that ends right after its handshake must not keep one of the member's eight places.
func TestAShortConnectionFreesItsPlace(t *testing.T) {
	key, err := crypto.UnmarshalEd25519PrivateKey(testKey("node"))
	if err != nil {
		t.Fatal(err)
	}
	resources, err := newResources()
	if err != nil {
		t.Fatal(err)
	}
	everybody := newGater(func(peer.ID) bool { return true }, func(Refusal, ...any) {})
	node, err := newBase(key, anyRate{everybody}, resources, "coffer", handshaker{note: func(peer.ID, [32]byte) {}})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = node.Close() }()
	if err := node.swarm.Listen(ma.StringCast("/ip4/127.0.0.1/tcp/0")); err != nil {
		t.Fatal(err)
	}
	at, member := node.swarm.ListenAddresses()[0], stranger(t, testKey("member"))
	transport := member.Network().(*swarm.Swarm).TransportForDialing(at)
	places := func() (n int) {
		_ = resources.ViewPeer(member.ID(), func(s network.PeerScope) error { n = s.Stat().NumConnsInbound; return nil })
		return n
	}
	for range 50 {
		for range 10 {
			if conn, err := transport.Dial(t.Context(), at, node.ID()); err == nil {
				_ = conn.Close()
			}
		}
		for end := time.Now().Add(time.Minute); places() > 0; time.Sleep(time.Millisecond) {
			if time.Now().After(end) {
				t.Fatalf("%d connections are open, but %d places are taken", len(node.swarm.Conns()), places())
			}
		}
	}
}
