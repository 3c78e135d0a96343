package payouts

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// An account takes at most this part of a bucket while others wait.
const capShare = 4

// capTurn is one look at the queue, oldest first. What waits for a bucket keeps
// its place, so nobody younger passes it (but see passes); what waits for a reason of its own
// holds up nobody; who has had his quarter comes after the others.
type capTurn struct {
	blocked map[string]*bucketWait // by asset: the oldest payout that waits for a bucket
	later   []core.Outflow         // of accounts that have had their quarter, oldest first
	unsure  []string               // assets of which something waits for members to say what gas it needs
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

// hadOf is what one account has had of an asset within the hour and the day.
type hadOf struct{ hour, day fixed.Int }

// count reads what accounts have had of an asset, once a turn.
func (t *capTurn) count(s *State, asset string) {
	if t.had == nil {
		t.had = map[string]hadOf{}
	}
	if _, known := t.had[asset]; known {
		return
	}
	t.had[asset] = hadOf{}
	hour := DrawKey(asset, s.Millis+1-min(core.HourMillis, s.Millis), 0)
	for key, d := range s.Draws.From(DrawKey(asset, s.Millis+1-min(core.DayMillis, s.Millis), 0)) {
		if key >= DrawKey(asset, s.Millis+1, 0) {
			break
		}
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
		h = hadOf{fixed.Max, fixed.Max}
	}
	t.had[asset+"/"+account] = h
}

// share: with this payout its account has had at most a quarter of each bucket
// within its window, or it is its first one there.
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

// next says what to do with an outflow that is not refused by its gates: plan it,
// or not now. could reports whether it would be planned if buckets let it.
func (t *capTurn) next(s *State, o core.Outflow, could func() bool) bool {
	if o.Account == "" {
		return true
	}
	if t.blocked[o.Asset] != nil && !t.passes(s, o) {
		return false
	}
	if slices.ContainsFunc(t.later, func(l core.Outflow) bool { return l.Asset == o.Asset && l.Account == o.Account }) {
		t.later = append(t.later, o) // behind its account's other ones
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
			t.later = append(t.later, o)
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

// planned notes a payout that the turn let through and that was planned.
func (t *capTurn) planned(o core.Outflow) {
	if o.Account == "" {
		return
	}
	t.took(o.Asset, o.Account, o.Gross, true)
	if wait := t.blocked[o.Asset]; wait != nil {
		wait.allowance = minus(wait.allowance, o.Gross)
	}
}

// rest are those who have had their quarter and for whom nobody else waits. From rules version
// 3 on, if several such accounts wait, the oldest payout goes whenever the bucket is full: they
// share all that refills, and the bucket itself is left for accounts that come later.
func (t *capTurn) rest(s *State) []core.Outflow {
	return slices.DeleteFunc(slices.Clone(t.later), func(o core.Outflow) bool {
		// Payouts that are requested and cancelled in turn could keep an estimate open for ever.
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

// bucketFull reports whether nothing is drawn from the shorter bucket that an asset has.
func (s *State) bucketFull(asset string) bool {
	hour, day := s.Caps(asset)
	if hour.Capacity.IsZero() {
		return day.Drawn.IsZero()
	}
	return hour.Drawn.IsZero()
}

// would reports whether f would plan something, and changes nothing.
func (x *Execution) would(f func(*Execution) core.Code) bool { return f(x.Host.Trial()) == core.OK }

// waitsForCap is the oldest standard outflow of an asset that waits for nothing
// but a bucket; 0: none does.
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
