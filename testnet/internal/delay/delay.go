// Package delay is a TCP proxy on loopback that adds latency to a link. Unlike the kernel's traffic control, it needs
// no privileges.
package delay

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/coffer-network/coffer/testnet/host"
)

// At most chunksInFlight reads of up to chunkBytes are under way in each direction. At 150 ms that allows 6,800 small
// messages or 200 MB a second, so the proxy adds latency without limiting a member's throughput.
const (
	chunkBytes     = 32 << 10
	chunksInFlight = 1024
)

// Proxy forwards connections to a port on loopback.
type Proxy struct {
	listener net.Listener
	cancel   context.CancelFunc
	work     sync.WaitGroup
}

// Start listens on a free port, and delays what passes to and from the target port by oneWay in each direction.
func Start(target int, oneWay time.Duration) (*Proxy, error) {
	l, err := net.Listen("tcp4", host.Loopback(0))
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	p := &Proxy{listener: l, cancel: cancel}
	p.work.Go(func() {
		for {
			caller, err := l.Accept()
			if err != nil {
				return
			}
			p.work.Go(func() { relay(ctx, caller, target, oneWay) })
		}
	})
	return p, nil
}

// Port returns the port on which the proxy listens.
func (p *Proxy) Port() int { return p.listener.Addr().(*net.TCPAddr).Port }

// Close ends all connections and returns when they have ended.
func (p *Proxy) Close() {
	p.cancel()
	_ = p.listener.Close()
	p.work.Wait()
}

// relay ends both directions as soon as one has delivered all of its data.
func relay(ctx context.Context, caller net.Conn, target int, oneWay time.Duration) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = caller.Close() })
	callee, err := new(net.Dialer).DialContext(ctx, "tcp4", host.Loopback(target))
	if err != nil {
		return
	}
	context.AfterFunc(ctx, func() { _ = callee.Close() })
	var both sync.WaitGroup
	for from, to := range map[net.Conn]net.Conn{caller: callee, callee: caller} {
		inFlight := make(chan chunk, chunksInFlight)
		both.Go(func() { receive(ctx, from, inFlight, oneWay) })
		both.Go(func() {
			deliver(ctx, inFlight, to)
			cancel()
		})
	}
	both.Wait()
}

type chunk struct {
	data []byte
	due  time.Time
}

func receive(ctx context.Context, from net.Conn, inFlight chan<- chunk, oneWay time.Duration) {
	defer close(inFlight)
	buffer := make([]byte, chunkBytes)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		select {
		case inFlight <- chunk{append([]byte(nil), buffer[:n]...), time.Now().Add(oneWay)}:
		case <-ctx.Done():
			return
		}
	}
}

func deliver(ctx context.Context, inFlight <-chan chunk, to net.Conn) {
	for c := range inFlight {
		select {
		case <-time.After(time.Until(c.due)):
		case <-ctx.Done():
			return
		}
		if _, err := to.Write(c.data); err != nil {
			return
		}
	}
}
