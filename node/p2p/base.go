package p2p

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/libp2p/go-libp2p/core/connmgr"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/core/sec"
	blankhost "github.com/libp2p/go-libp2p/p2p/host/blank"
	"github.com/libp2p/go-libp2p/p2p/host/eventbus"
	"github.com/libp2p/go-libp2p/p2p/host/peerstore/pstoremem"
	"github.com/libp2p/go-libp2p/p2p/muxer/yamux"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	"github.com/libp2p/go-libp2p/p2p/net/upgrader"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"
	"github.com/libp2p/go-libp2p/p2p/security/noise"
	"github.com/libp2p/go-libp2p/p2p/transport/tcp"
	"github.com/multiformats/go-multistream"
)

// base is a libp2p host with only TCP, Noise, yamux and identify. Regardless of its options, libp2p.New would link
// QUIC, WebRTC, relays and UPnP into the program that holds key shares.
type base struct {
	*blankhost.BlankHost // It enforces no limits, so open and accept do.
	swarm                *swarm.Swarm
	ids                  identify.IDService
}

// newBase returns a host that owns the resource manager and does not listen yet.
func newBase(key crypto.PrivKey, gater connmgr.ConnectionGater, resources network.ResourceManager, agent string, secure handshaker) (*base, error) {
	id, err := peer.IDFromPrivateKey(key)
	if err != nil {
		return nil, err
	}
	peers, err := pstoremem.NewPeerstore()
	if err != nil {
		return nil, err
	}
	if err := errors.Join(peers.AddPrivKey(id, key), peers.AddPubKey(id, key.GetPublic())); err != nil {
		return nil, err
	}
	bus := eventbus.NewBus()
	net, err := swarm.NewSwarm(id, peers, bus, swarm.WithConnectionGater(gater), swarm.WithResourceManager(resources))
	if err != nil {
		return nil, err
	}
	muxers := []upgrader.StreamMuxer{{ID: yamux.ID, Muxer: yamux.DefaultTransport}}
	secure.Transport, err = noise.New(noise.ID, key, nil)
	if err != nil {
		return nil, err
	}
	up, err := upgrader.New([]sec.SecureTransport{secure}, muxers, nil, resources, gater)
	if err != nil {
		return nil, err
	}
	transport, err := tcp.NewTCPTransport(up, resources, nil, tcp.DisableReuseport())
	if err != nil {
		return nil, err
	}
	if err := net.AddTransport(transport); err != nil {
		return nil, err
	}
	// It trims no connections: the gater and SetPeers decide.
	b := &base{BlankHost: blankhost.NewBlankHost(net, blankhost.WithEventBus(bus)), swarm: net}
	if b.BlankHost == nil {
		return nil, errors.New("no libp2p host")
	}
	// Peers dial the addresses in their own lists, not those that this host advertises.
	if b.ids, err = identify.NewIDService(b, identify.UserAgent(agent), identify.DisableSignedPeerRecord()); err != nil {
		return nil, err
	}
	net.SetStreamHandler(b.accept)
	return b, nil
}

// Close stops identify before it closes the connections that identify uses.
func (b *base) Close() error {
	return errors.Join(b.ids.Close(), b.swarm.Close(), b.Peerstore().Close(), b.swarm.ResourceManager().Close())
}

// accept negotiates the protocol of an incoming stream and runs its handler.
func (b *base) accept(s network.Stream) {
	_ = s.SetDeadline(time.Now().Add(openTimeout))
	id, handle, err := b.Mux().Negotiate(s)
	if err != nil {
		_ = s.ResetWithError(network.StreamProtocolNegotiationFailed)
		return
	}
	if err := s.SetProtocol(id); err != nil { // the protocol's limits are reached
		_ = s.ResetWithError(network.StreamResourceLimitExceeded)
		return
	}
	_ = s.SetDeadline(time.Time{})
	_ = handle(id, s)
}

// open opens a stream to a connected peer. It does not wait for the negotiation, because every release supports all of
// our protocols.
func (b *base) open(ctx context.Context, p peer.ID, id protocol.ID) (network.Stream, error) {
	s, err := b.swarm.NewStream(network.WithNoDial(ctx, "the link dials"), p)
	if err != nil {
		return nil, err
	}
	if err := s.SetProtocol(id); err != nil {
		_ = s.Reset()
		return nil, err
	}
	return lazyStream{s, multistream.NewMSSelect(s, id)}, nil
}

// lazyStream names its protocol with the first bytes written, which saves a round trip.
type lazyStream struct {
	network.Stream
	named io.ReadWriteCloser
}

func (s lazyStream) Read(b []byte) (int, error)  { return s.named.Read(b) }
func (s lazyStream) Write(b []byte) (int, error) { return s.named.Write(b) }

// Close waits a limited time for the peer's answer to the protocol negotiation.
func (s lazyStream) Close() error {
	_ = s.SetReadDeadline(time.Now().Add(openTimeout))
	return s.named.Close()
}
