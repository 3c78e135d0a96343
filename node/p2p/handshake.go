package p2p

import (
	"context"
	"encoding/hex"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/p2p/muxer/yamux"
	"github.com/libp2p/go-libp2p/p2p/security/noise"
	"github.com/libp2p/go-libp2p/p2p/security/noise/pb"
)

// The Noise handshake carries each side's list of stream multiplexers. A host appends its genesis hash to that list,
// and older releases skip the entry. The agent string would come too late: it reaches only peers on the allowlist,
// which excludes the doctor and may exclude a node with a different genesis.

const (
	genesisPrefix = "/coffer/genesis/"

	// genesisMemory is how long the claim of a disconnected peer counts. A peer that rejects this host repeats its
	// claim in every round of dialing, which has two dials and a back-off.
	genesisMemory = 2*dialTimeout + 2*backoffMax
)

// Genesis returns the genesis hash that a peer claimed in its latest handshake. It is zero if the peer claimed none,
// or if the peer is not connected and the handshake is not recent. Use it only for display.
func (h *Host) Genesis(id ID) (genesis [32]byte) {
	l, err := h.peer(id)
	if err != nil {
		return genesis
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.up || time.Since(l.handshakeAt) < genesisMemory {
		return l.genesis
	}
	return genesis
}

func (h *Host) noteGenesis(pid peer.ID, genesis [32]byte) {
	if l := h.link(pid); l != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.genesis, l.handshakeAt = genesis, time.Now()
	}
}

// handshaker is the Noise transport with an exchange of genesis hashes.
type handshaker struct {
	*noise.Transport
	genesis [32]byte
	note    func(peer.ID, [32]byte) // Receives the claim of each authenticated peer.
}

func (t handshaker) SecureInbound(ctx context.Context, c net.Conn, p peer.ID) (sec.SecureConn, error) {
	return t.secure(func(s sec.SecureTransport) (sec.SecureConn, error) { return s.SecureInbound(ctx, c, p) })
}

func (t handshaker) SecureOutbound(ctx context.Context, c net.Conn, p peer.ID) (sec.SecureConn, error) {
	return t.secure(func(s sec.SecureTransport) (sec.SecureConn, error) { return s.SecureOutbound(ctx, c, p) })
}

func (t handshaker) secure(run func(sec.SecureTransport) (sec.SecureConn, error)) (sec.SecureConn, error) {
	data := &handshakeData{own: t.genesis}
	session, err := t.WithSessionOptions(noise.EarlyData(data, data))
	if err != nil {
		return nil, err
	}
	c, err := run(session)
	if err != nil {
		return nil, err
	}
	t.note(c.RemotePeer(), data.claimed)
	if data.offersYamux {
		return yamuxConn{c}, nil
	}
	return c, nil
}

// yamuxConn is a connection whose handshake has already selected the multiplexer.
type yamuxConn struct{ sec.SecureConn }

func (yamuxConn) ConnState() network.ConnectionState {
	return network.ConnectionState{StreamMultiplexer: yamux.ID, UsedEarlyMuxerNegotiation: true}
}

// handshakeData writes and reads the extensions of one handshake.
type handshakeData struct {
	own, claimed [32]byte
	offersYamux  bool
	abort        error // If it is set, the handshake ends with it once the peer's extensions are read.
}

func (d *handshakeData) Send(context.Context, net.Conn, peer.ID) *pb.NoiseExtensions {
	return &pb.NoiseExtensions{StreamMuxers: []string{yamux.ID, genesisPrefix + hex.EncodeToString(d.own[:])}}
}

func (d *handshakeData) Received(_ context.Context, _ net.Conn, e *pb.NoiseExtensions) error {
	d.offersYamux = slices.Contains(e.GetStreamMuxers(), yamux.ID)
	for _, entry := range e.GetStreamMuxers() {
		text, ok := strings.CutPrefix(entry, genesisPrefix)
		if hash, err := hex.DecodeString(text); ok && err == nil && len(hash) == len(d.claimed) {
			d.claimed = [32]byte(hash)
		}
	}
	return d.abort
}
