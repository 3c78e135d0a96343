package escrows

import (
	"slices"
	"strconv"

	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// retryMillis separates two attempts at work that waits for a price, a halt or room under a limit.
const retryMillis = lending.AccrualSeconds * 1000

// dueWarnings are the distances to the due height at which EventDue is emitted: two weeks, a week, a day and none.
var dueWarnings = []uint64{2_016, 1_008, 144, 0}

func nextWake(t escrow.Terms, tip uint64) uint64 {
	for _, ahead := range dueWarnings {
		if t.Due()-ahead > tip {
			return t.Due() - ahead
		}
	}
	return t.Exit
}

// NextWake returns an escrow whose deadline the chain has reached.
func (s *State) NextWake() (core.AccountID, bool) {
	_, id, ok := s.Wakes.First()
	return id, ok && s.Escrows.Row(id).Wake <= s.tip()
}

// NextLook returns the escrow whose work has been due for longest.
func (s *State) NextLook() (core.AccountID, bool) {
	_, id, ok := s.Looks.First()
	return id, ok && s.Escrows.Row(id).Look <= s.Millis
}

// PostponeWake moves an escrow's deadline to the next block. The caller does so before Wake, so that work that
// panics does not block the other escrows.
func (s *State) PostponeWake(id core.AccountID) {
	e := s.Escrows.At(id)
	e.Wake = s.tip() + 1
	s.put(e)
}

// PostponeLook is the same before Look.
func (s *State) PostponeLook(id core.AccountID) {
	e := s.Escrows.At(id)
	e.Look = s.Millis + retryMillis
	s.put(e)
}

// Wake warns of a loan's due height, or ends an escrow at its exit height.
func (x *Execution) Wake(id core.AccountID) {
	s, tip := x.State, x.State.tip()
	e := s.Escrows.At(id)
	t := e.Contract.Terms
	switch {
	case tip < t.Exit:
		if left := t.Due() - min(tip, t.Due()); e.Phase == Active || e.Phase == Seized {
			passed := slices.DeleteFunc(slices.Clone(dueWarnings), func(ahead uint64) bool { return ahead < left })
			x.Emit(core.Event{Name: EventDue, Account: id, Asset: t.Asset, Note: strconv.FormatUint(slices.Min(passed), 10)})
		}
		e.Wake = nextWake(t, tip)
		if s.put(e); tip >= t.Due() && e.Phase == Active {
			x.applySuspense(e)
		}
	case e.Phase == Collecting && (tip < t.Exit+escrow.ExitDelay || s.hasAll(e.Collection.Coins)):
		// It stays open until a coin is spent. Only a coin that a deep fork has removed may never be.
		e.Wake = tip + escrow.ExitDelay
		s.put(e)
	case e.Phase == Seized && s.standsStill(e): // PostponeWake has scheduled the next attempt.
	case e.Lent():
		x.expire(e, EndExit)
	case e.Phase == Waiting:
		x.close(e, EndLapsed)
		s.unwatch(s.Escrows.At(id))
	default:
		s.unwatch(e)
	}
}

func (s *State) hasAll(coins []escrow.Coin) bool {
	return !slices.ContainsFunc(coins, func(k escrow.Coin) bool { return !s.Coins.Has(k.Outpoint) })
}

// Look does the work that an escrow's phase calls for, and schedules its next look.
func (x *Execution) Look(id core.AccountID) {
	s := x.State
	e := s.Escrows.At(id)
	e.Look = 0
	switch e.Phase {
	case Waiting:
		x.lookAtWaiting(e)
		return
	case Seized:
		if s.standsStill(e) {
			e.Look = s.Millis + retryMillis
		} else if e.Look = e.Collection.Deadline; e.Look <= s.Millis {
			x.undo(e)
			return
		}
	case Collecting, Closed:
		if x.planSigning(&e) {
			e.Look = s.Millis + retryMillis
		}
	}
	s.put(e)
}

func (x *Execution) lookAtWaiting(e Escrow) {
	s, t := x.State, e.Contract.Terms
	switch {
	case s.Millis > e.Until || s.tip() >= t.Due():
		x.close(e, EndLapsed)
		return
	case s.Payouts.Custody.Retired(t.KeyID()): // The key may be in other hands.
		x.close(e, EndCancelled)
		return
	}
	e.Code = x.Host.Try(func() core.Code { return x.grant(e) })
	if e.Code == core.OK {
		return
	}
	if e.Look = e.Until + 1; e.Code != core.InsufficientBalance && e.Code != core.NotArrived { // Those end with a coin or a signature.
		e.Look = min(e.Look, s.Millis+retryMillis)
	}
	s.put(e)
}
