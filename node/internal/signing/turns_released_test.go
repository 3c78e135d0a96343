package signing

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/tss"
)

var errMovedUp = errors.New("a later turn has begun")

// releasedTurns takes turns as release aa717f2 does: one session at a time, which any call to a
// later turn ends, and never a turn below the last.
func releasedTurns(ctx context.Context, w *Signer, j plan.Job, t task) error {
	calls := w.Sessions.listenTurns(j, t.first())
	defer w.Sessions.unlistenTurns(j, t.first())
	suspects := map[ledger.MemberID]bool{}
	suspected := func(m ledger.MemberID) bool { return m != w.Self() && (suspects[m] || !w.Peers.Alive(m)) }
	var turn uint64
	// wait returns after 100 ms, or earlier with a later turn that this member is called to.
	wait := func(ctx context.Context, turn uint64) uint64 {
		select {
		case <-ctx.Done():
		case <-time.After(100 * time.Millisecond):
		case <-calls.wake:
			for _, c := range calls.take() {
				if c.Turn > turn {
					return c.Turn
				}
			}
		}
		return turn
	}
	for joined := 0; joined < ledger.TurnLimit; {
		if w.signed(j, t) || ctx.Err() != nil {
			return ctx.Err()
		}
		turn, _ = j.Attempt.NextTurn(turn, func(c []ledger.MemberID) bool { return !slices.ContainsFunc(c, suspected) })
		committee := j.Attempt.Committee(turn)
		if !slices.Contains(committee, w.Self()) {
			turn = wait(ctx, turn)
			continue
		}
		joined++
		req, err := w.request(j, t, turn, committee)
		if err != nil {
			return err
		}
		session, cancel := context.WithCancelCause(ctx)
		watched := make(chan struct{})
		go func() {
			defer close(watched)
			for session.Err() == nil {
				if wait(session, turn) > turn || w.signed(j, t) {
					cancel(errMovedUp)
				}
			}
		}()
		sigs, err := w.TSS.SignEach(session, req)
		cancel(nil)
		<-watched
		var blame *tss.Blame
		switch {
		case err == nil:
			w.Sigs.keep(j, t, committee, req, sigs)
			return nil
		case errors.As(err, &blame):
			for _, c := range blame.Culprits {
				suspects[ledger.MemberID(c)] = true
			}
		}
		turn++
	}
	return errGiveUp
}
