package p2p

import (
	"context"
	"time"
)

// keepStream runs stream again and again until the link is closed. Before each run it waits for
// ready. After each run it logs the message ended and backs off, starting again from the shortest
// delay if the stream lasted longer than backoffMax.
func (h *Host) keepStream(l *link, ended string, ready func(context.Context) error, stream func(*link) error) {
	wait := time.Duration(0)
	for ready(l.ctx) == nil {
		began := time.Now()
		err := stream(l)
		if l.ctx.Err() != nil {
			return
		}
		h.log.Debug(ended, "peer", l.pid, "err", err)
		if time.Since(began) > backoffMax {
			wait = 0
		}
		wait = nextBackoff(wait)
		if sleep(l.ctx, wait) != nil {
			return
		}
	}
}
