package payouts

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// capShare limits an account to a quarter of each bucket while others wait.
//
// Net caps still need it: a large lender who really leaves refills nothing, and could queue 16 payouts
// of a full bucket each ahead of everybody else. The quarter counts gross payouts, because it only
// decides who goes first, and an account that cycles its coins should go last.
const capShare = 4

// capTurn applies the outflow caps during one pass over the queue, oldest first. A payout that
// waits for a bucket keeps its place, so younger ones wait too (but see passes). A payout that
// waits for another reason blocks none. Accounts that have used their share go last.
type capTurn struct {
	blocked map[string]*bucketWait // by asset: the oldest payout that waits for a bucket
	later   []core.Outflow         // payouts of accounts that have used their share, oldest first
	unsure  []string               // assets with a payout that keeps its place while it awaits an estimate or change
	had     map[string]hadOf
}

// bucketWait is a payout that waits for a bucket.
type bucketWait struct {
	outflow   uint64
	counted   bool
	allowance fixed.Int // what may still pass it, once counted
}

// block makes the younger payouts of an asset wait for this one, unless they wait for an older one.
func (t *capTurn) block(asset string, outflow uint64) {
	if t.blocked == nil {
		t.blocked = map[string]*bucketWait{}
	}
	if t.blocked[asset] == nil {
		t.blocked[asset] = &bucketWait{outflow: outflow}
	}
}

// hadOf is how much of an asset one account has drawn within the last hour and day.
type hadOf struct {
	hour, day fixed.Int
	deferred  bool // one of its payouts is in capTurn.later
}

// count sums each account's draws of an asset, once per turn.
func (t *capTurn) count(s *State, asset string) {
	if t.had == nil {
		t.had = map[string]hadOf{}
	}
	if _, known := t.had[asset]; known {
		return
	}
	t.had[asset] = hadOf{}
	hour := DrawKey(asset, s.Millis+1-min(core.HourMillis, s.Millis), 0)
	for key, d := range s.drawsUpTo(asset, s.Millis, core.DayMillis) {
		t.took(asset, d.Account, d.Gross, key >= hour)
	}
}

func (t *capTurn) took(asset string, account core.AccountID, gross fixed.Int, lately bool) {
	var c fixed.Calc
	h := t.had[asset+"/"+account]
	if h.day = c.Add(h.day, gross); lately {
		h.hour = c.Add(h.hour, gross)
	}
	if c.Err() != nil {
		h.hour, h.day = fixed.Max, fixed.Max
	}
	t.had[asset+"/"+account] = h
}

// share reports whether a payout keeps its account within a quarter of each bucket. An account's
// first payout in a bucket's window always qualifies.
func (t *capTurn) share(s *State, o core.Outflow) bool {
	t.count(s, o.Asset)
	hour, day := s.Capacities(o.Asset)
	had := t.had[o.Asset+"/"+o.Account]
	return shareOf(hour, had.hour, o.Gross) && shareOf(day, had.day, o.Gross)
}

func shareOf(capacity, had, gross fixed.Int) bool {
	if capacity.IsZero() || had.IsZero() {
		return true
	}
	need, err := fixed.Add(had, gross)
	return err == nil && !storage.Must(fixed.DivFloor(capacity, fixed.New(capShare))).Less(need)
}

// next reports whether an outflow that has passed its gates may be planned now. could reports
// whether its plan would succeed apart from the caps.
func (t *capTurn) next(s *State, o core.Outflow, could func() bool) bool {
	if o.Account == "" {
		return true
	}
	if t.blocked[o.Asset] != nil && !t.passes(s, o) {
		return false
	}
	if t.had[o.Asset+"/"+o.Account].deferred {
		t.later = append(t.later, o) // It stays behind its account's earlier payouts.
		return false
	}
	if !s.CapsLet(o) && t.mayBlock(s, o) {
		if could() {
			t.block(o.Asset, o.ID)
		}
		return false
	}
	if !t.share(s, o) {
		if could() {
			had := t.had[o.Asset+"/"+o.Account]
			had.deferred = true
			t.later, t.had[o.Asset+"/"+o.Account] = append(t.later, o), had
		}
		return false
	}
	return true
}

// mayBlock reports whether younger payouts wait while this one waits for a bucket. From protocol
// version 4 on, they do not wait for an account that has had its share.
func (t *capTurn) mayBlock(s *State, o core.Outflow) bool {
	return !s.Has(core.CapFloors) || t.share(s, o)
}

// planned records that a payout was planned in this turn.
func (t *capTurn) planned(o core.Outflow) {
	if o.Account == "" {
		return
	}
	t.took(o.Asset, o.Account, o.Gross, true)
	if wait := t.blocked[o.Asset]; wait != nil {
		wait.allowance = minus(wait.allowance, o.Gross)
	}
}

// rest returns the payouts of accounts that have used their share and for which no other account waits. From
// protocol version 3 on, if several such accounts wait, the oldest payout is planned whenever the bucket is
// full. They thus share the refill, and the bucket's content remains for accounts that come later.
func (t *capTurn) rest(s *State) []core.Outflow {
	return slices.DeleteFunc(slices.Clone(t.later), func(o core.Outflow) bool {
		// Payouts that are requested and cancelled in turn could keep an estimate open forever.
		patient := s.Version < 3 || s.Millis-o.Created <= estimatePatienceMillis
		if t.blocked[o.Asset] != nil || patient && slices.Contains(t.unsure, o.Asset) {
			return true
		}
		oldest := t.later[slices.IndexFunc(t.later, func(l core.Outflow) bool { return l.Asset == o.Asset })]
		if s.Version >= 3 && o.ID == oldest.ID && s.bucketFull(o.Asset) {
			return false
		}
		return slices.ContainsFunc(t.later, func(l core.Outflow) bool { return l.Asset == o.Asset && l.Account != o.Account })
	})
}

// bucketFull reports whether nothing beyond the surplus is drawn from the shorter bucket that an asset has.
func (s *State) bucketFull(asset string) bool {
	hour, day := s.Caps(asset)
	if hour.Capacity.IsZero() {
		return !day.Surplus.Less(day.Drawn)
	}
	return !hour.Surplus.Less(hour.Drawn)
}

// would reports whether f would plan something, and changes nothing.
func (x *Execution) would(f func(*Execution) core.Code) bool { return f(x.Host.Trial()) == core.OK }

// waitsForCap returns the ID of an asset's oldest standard payout that waits only for a bucket, or 0.
func (x *Execution) waitsForCap(asset string) uint64 {
	var t capTurn
	for _, id := range x.State.Queue.Keys() {
		o := x.State.Outflows.At(id)
		if o.Asset != asset || o.Account == "" || o.Boosted && o.Heir == "" || x.State.PlanGates(o) != core.OK || x.State.CapsLet(o) || !t.mayBlock(x.State, o) {
			continue
		}
		if x.would(func(x *Execution) core.Code { return x.plan(o) }) {
			return id
		}
	}
	return 0
}
