package p2p

import (
	"context"
	"crypto/rand"
	"errors"
	"net"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/p2p/security/noise"
	manet "github.com/multiformats/go-multiaddr/net"
	"github.com/multiformats/go-multistream"
)

var (
	errOtherNode   = errors.New("a node with another member ID listens there")
	errNoHandshake = errors.New("the port accepts connections, but no Coffer node answers")
	errProbed      = errors.New("the probe is complete")
)

// Probe verifies that a peer listens at its address, and returns the genesis hash that it claims, or zero if it claims
// none. Probe needs no identity. It leaves the handshake as soon as the peer has proven its key, so the peer counts
// neither a connection nor a refusal. Errors contain no text from the peer.
func Probe(ctx context.Context, p Peer) (genesis [32]byte, err error) {
	pid, err := PeerID(p.ID)
	if err != nil {
		return genesis, err
	}
	data := &handshakeData{abort: errProbed}
	session, err := anonymousSession(data)
	if err != nil {
		return genesis, err
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout+openTimeout)
	defer cancel()
	c, err := dialTCP(ctx, p.Addr)
	if err != nil {
		return genesis, err
	}
	context.AfterFunc(ctx, func() { _ = c.Close() })
	if err = multistream.SelectProtoOrFail(noise.ID, c); err == nil {
		_, err = session.SecureOutbound(ctx, c, pid)
	}
	switch {
	case errors.Is(err, errProbed):
		return data.claimed, nil
	case errors.As(err, new(sec.ErrPeerIDMismatch)):
		return genesis, errOtherNode
	}
	return genesis, errNoHandshake
}

func anonymousSession(data *handshakeData) (*noise.SessionTransport, error) {
	key, _, err := crypto.GenerateEd25519Key(rand.Reader)
	if err != nil {
		return nil, err
	}
	t, err := noise.New(noise.ID, key, nil)
	if err != nil {
		return nil, err
	}
	return t.WithSessionOptions(noise.EarlyData(data, nil))
}

func dialTCP(ctx context.Context, address string) (net.Conn, error) {
	a, err := tcpAddr(address)
	if err != nil {
		return nil, err
	}
	protocol, host, err := manet.DialArgs(a)
	if err != nil {
		return nil, err
	}
	return new(net.Dialer).DialContext(ctx, protocol, host)
}
