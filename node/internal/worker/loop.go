package worker

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

// Loops that money depends on say with each turn that they advance. One that does
// not for a minute is ended and begun anew: their plans are pure and made from the
// ledger each time, so a restart is harmless, and sessions that were joined are
// not joined again (spec: committee §10). What a loop waits for longer than that, a
// certificate or a session, runs beside it.
//
// Why not the followers of chains and the price feed: a slow endpoint may take
// longer, and a restart would only ask it once more. Their ages are metrics.

const (
	loopStall    = time.Minute
	loopLook     = 5 * time.Second
	loopFarewell = 5 * time.Second // that an ended loop gets before the next begins beside it
)

// pace contains the timeouts of Supervise, which tests shorten.
type pace struct{ stall, look, farewell time.Duration }

// Supervise runs a loop until ctx ends, and restarts it whenever it has not called advanced for a minute.
func Supervise(ctx context.Context, m Member, name string, loop func(ctx context.Context, advanced func())) {
	pace{loopStall, loopLook, loopFarewell}.supervise(ctx, m, name, loop)
}

func (p pace) supervise(ctx context.Context, m Member, name string, loop func(ctx context.Context, advanced func())) {
	var lives sync.WaitGroup
	defer lives.Wait()
	for ctx.Err() == nil {
		if p.watch(ctx, &lives, loop) {
			return
		}
		m.Metrics().LoopRestarted(name)
		m.Log().Error("worker loop stalled and is being restarted", slog.String("loop", name))
	}
}

// watch is one life of a loop; false: it stood still.
func (p pace) watch(ctx context.Context, lives *sync.WaitGroup, loop func(ctx context.Context, advanced func())) bool {
	begun := time.Now()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var last atomic.Int64
	advanced := func() { last.Store(int64(time.Since(begun))) }
	advanced()
	done := make(chan struct{})
	lives.Go(func() {
		defer close(done)
		loop(ctx, advanced)
	})
	tick := time.NewTicker(p.look)
	defer tick.Stop()
	looked := time.Now()
	for {
		select {
		case <-done:
			return true
		case <-tick.C:
		}
		slept := time.Since(looked) > 3*p.look // the whole process stood still, as after SIGSTOP
		looked = time.Now()
		if slept {
			advanced()
			continue
		}
		if time.Since(begun)-time.Duration(last.Load()) < p.stall {
			continue
		}
		stop()
		select {
		case <-done:
		case <-time.After(p.farewell):
		}
		return false
	}
}
