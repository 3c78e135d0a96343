package p2p

import (
	"errors"

	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/coffer-network/coffer/internal/bounded"
)

var errHandlerPanicked = errors.New("the request triggered a bug in Coffer")

// contain runs the handler of one message. If the handler panics, the message is dropped and the panic is logged.
func (h *Host) contain(l *link, id protocol.ID, handle func()) {
	defer func() {
		if p := recover(); p != nil {
			h.refuse(RefusedPanic, "peer", l.pid, "protocol", id, "err", bounded.Recovered(p))
		}
	}()
	handle()
}
