package payouts

import (
	"fmt"
	"math/bits"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// How sweeps are scheduled from rules version 3 on (spec: outflows §8.7).
//
// State.Waiting holds every deposit that is not swept yet, including any amount of dust. The
// tick does not walk it. It walks State.SweepsDue, which lists the addresses at which something
// has changed, largest amount first. An address leaves that list as soon as it turns out to
// wait for a reason of its own, and a slow rotation through Waiting looks at it again, because
// fees and prices move. A sweep waits for a slot only behind sweeps of about its size or
// larger, so small deposits never delay a large one.

const (
	// MaxWaitingAtAddress bounds the deposits that one sweep carries. Beyond it the smallest are merged.
	MaxWaitingAtAddress = 64

	// MaxSweepsLooked is how many addresses of an asset one tick looks at, and how many
	// addresses the rotation adds every 15 seconds.
	MaxSweepsLooked = 256

	// A sweep is created while, among the sweeps of its asset that are in its size class or a
	// higher one, fewer than maxSweepsStarting are waiting to be mined and fewer than
	// maxSweepsOpen are not final. One that is not mined after sweepPatienceMillis is stuck,
	// and counts only towards the second limit.
	MaxSweepsStarting   = 16
	maxSweepsOpen       = 128
	sweepPatienceMillis = 1_800_000

	// Ether is only counted while nothing else is under way at its address. So the sweep of a
	// token amount below smallSweepMultiple times the minimum waits sweepGapMillis after the
	// sweep before it; otherwise a series of small gifts would keep ether there uncounted.
	smallSweepMultiple = 16
	SweepGapMillis     = 30_000

	// fundingSuffix turns the key of a sweep's estimate into that of the gas transfer before it.
	fundingSuffix = "#gas"
)

// sizeClass is the number of binary digits of an amount.
func sizeClass(amount fixed.Int) int {
	b := amount.Bytes()
	if len(b) == 0 {
		return 0
	}
	return 8*(len(b)-1) + bits.Len8(b[0])
}

// SweepDue has the next tick look at the deposits that wait under a key of State.Waiting. An
// address may be listed under several size classes; the tick drops what is out of date.
func (s *State) SweepDue(key string) {
	ids := s.Waiting.At(key)
	if s.Version < 3 || len(ids) == 0 {
		return
	}
	at, asset, _ := strings.Cut(key, "/")
	s.SweepsDue.Put(fmt.Sprintf("%s/%03d/%s", asset, 999-sizeClass(s.Sum(ids)), at), key)
}

// RotateSweeps makes the next addresses of State.Waiting due.
func (s *State) RotateSweeps() {
	var keys []string
	for key := range s.Waiting.From(*s.SweepCursor) {
		if keys = append(keys, key); len(keys) > MaxSweepsLooked {
			break
		}
	}
	*s.SweepCursor = ""
	if len(keys) > MaxSweepsLooked {
		*s.SweepCursor, keys = keys[MaxSweepsLooked], keys[:MaxSweepsLooked]
	}
	for _, key := range keys {
		s.SweepDue(key)
	}
}

// SweepsPending reports whether the next tick has deposits to look at.
func (s *State) SweepsPending() bool {
	if s.Version < 3 {
		return s.Waiting.Len() > 0
	}
	return s.SweepsDue.Len() > 0
}

// Wait adds deposits to those that wait under a key.
func (s *State) Wait(key string, ids ...string) {
	ids = slices.Concat(s.Waiting.At(key), ids)
	if s.Version >= 3 && len(ids) > MaxWaitingAtAddress {
		ids = s.mergeSmallest(ids)
	}
	s.Waiting.Put(key, ids)
	s.SweepDue(key)
}

// mergeSmallest adds the amounts of the smallest deposits to the next larger one, so that
// maxWaitingAtAddress are left. Nothing is lost: they are credited with that deposit.
func (s *State) mergeSmallest(ids []string) []string {
	ids = s.largestFirst(ids)
	into := s.Inflows.At(ids[MaxWaitingAtAddress-1])
	for _, id := range ids[MaxWaitingAtAddress:] {
		in := s.Inflows.At(id)
		into.Amount = storage.Must(fixed.Add(into.Amount, in.Amount))
		into.Height, into.Reverts, into.Doubtful = max(into.Height, in.Height), max(into.Reverts, in.Reverts), into.Doubtful || in.Doubtful
		into.Millis = min(into.Millis, in.Millis) // Coins that are owed to a loan stay so (rescue.go).
		in.State, in.MergedInto = core.InflowSmall, into.ID
		s.Inflows.Put(id, in)
	}
	s.Inflows.Put(into.ID, into)
	return slices.Clip(ids[:MaxWaitingAtAddress])
}

func (s *State) largestFirst(ids []string) []string {
	ids = slices.Clone(ids)
	slices.SortStableFunc(ids, func(a, b string) int { return s.Inflows.Row(b).Amount.Cmp(s.Inflows.Row(a).Amount) })
	return ids
}

// selectDeposits chooses the deposits of an address that its next sweep carries: normally all.
// A failed estimate means that the token is paused, or that one deposit is gone because its
// block was reorganized. The ledger cannot tell which, so successive estimates try all
// deposits, one alone, and all but that one, for each deposit in turn.
func (s *State) selectDeposits(key string, failures uint64) (now, later []string) {
	ids := s.Waiting.At(key)
	if failures%3 == 0 || len(ids) == 1 {
		return ids, nil
	}
	ids = s.largestFirst(ids)
	i := int(failures / 3 % uint64(len(ids)))
	one := []string{ids[i]}
	others := slices.Delete(ids, i, i+1)
	if failures%3 == 1 {
		return one, others
	}
	return others, one
}

// sweepCall is the transaction that members estimate for the next sweep of an address.
func (s *State) sweepCall(key string, failures uint64) GasAsk {
	at, asset, _ := strings.Cut(key, "/")
	a, _ := s.Asset(asset)
	hot, _ := s.Custody.Vault(a.Chain, address.RoleHot)
	ids, _ := s.selectDeposits(key, failures)
	return callOf(at, hot.Address, a, s.Sum(ids))
}

// SweepEstimated is told that members have agreed on an estimate for a sweep. If the sweep would
// fail, its deposits may not be there, so solvency checks no longer expect them.
func (s *State) SweepEstimated(of string, fails bool) {
	if !fails {
		s.SweepDue(strings.TrimSuffix(of, fundingSuffix))
		return
	}
	for _, id := range s.Waiting.At(of) {
		if in := s.Inflows.At(id); !in.Doubtful {
			in.Doubtful = true
			s.Inflows.Put(id, in)
		}
	}
}

// sweepTurn is one pass over the due addresses of an asset.
type sweepTurn struct {
	asset          core.AssetParam
	slots          estimateSlots
	starting, open []int     // size classes of the asset's sweeps
	committed      fixed.Int // what open outflows will still take from the float that pays for sweeps
}

func (s *State) newSweepTurn(a core.AssetParam) *sweepTurn {
	t := &sweepTurn{asset: a, slots: s.estimateSlots(false)}
	count := func(id uint64) {
		o := s.Outflows.Row(id)
		if of, _ := s.Asset(o.Asset); of.Chain == a.Chain {
			t.committed = storage.Must(fixed.Add(t.committed, s.takesFromSweepFloat(*o, of)))
		}
		if o.Kind == core.OutflowSweep && o.Asset == a.ID {
			t.add(o.Gross, o.State != core.Mined && s.Millis-o.Created < sweepPatienceMillis)
		}
	}
	for id := range s.Queue.All() {
		count(id)
	}
	for id := range s.Live.All() {
		for _, o := range s.Batches.Row(id).Outflows {
			count(o)
		}
	}
	return t
}

func (t *sweepTurn) add(amount fixed.Int, starting bool) {
	t.open = append(t.open, sizeClass(amount))
	if starting {
		t.starting = append(t.starting, sizeClass(amount))
	}
}

func (t *sweepTurn) hasSlot(amount fixed.Int) bool {
	class := sizeClass(amount)
	ahead := func(classes []int) (n int) {
		for _, c := range classes {
			if c >= class {
				n++
			}
		}
		return n
	}
	return ahead(t.starting) < MaxSweepsStarting && ahead(t.open) < maxSweepsOpen
}

// PlanDueSweeps creates the sweeps of a chain.
func (x *Execution) PlanDueSweeps(chain string) {
	s := x.State
	for _, a := range s.Assets {
		if a.Chain != chain || s.Custody.HaltOf(a.ID) != "" {
			continue
		}
		var entries []string
		for entry := range s.SweepsDue.From(a.ID + "/") {
			if !strings.HasPrefix(entry, a.ID+"/") || len(entries) == MaxSweepsLooked {
				break
			}
			entries = append(entries, entry)
		}
		if len(entries) == 0 {
			continue
		}
		t := s.newSweepTurn(a)
		for _, entry := range entries {
			key := s.SweepsDue.At(entry)
			s.SweepsDue.Delete(entry)
			if !x.lookAtDeposits(t, key) {
				s.SweepDue(key)
				break
			}
		}
	}
}

// lookAtDeposits creates the sweep of one address or requests its estimates. It returns false if
// the address lacks something that the smaller ones behind it lack too: a slot, a fee rate, a
// price, or the float.
func (x *Execution) lookAtDeposits(t *sweepTurn, key string) bool {
	s, a := x.State, t.asset
	at, _, _ := strings.Cut(key, "/")
	if from := s.Senders.At(at); !s.Waiting.Has(key) || from.Open > 0 || a.IsNative() && from.GasOpen > 0 {
		return true // an address on Ethereum has one sweep at a time, and is due again when that is final
	}
	ask := s.Gas.At(key)
	ids, rest := s.selectDeposits(key, ask.Failures)
	total := s.Sum(ids)
	cost, code := s.ExpectedSweepCost(a, at)
	if code != core.OK {
		return false
	}
	if from := s.Senders.At(at); a.Chain == core.Ethereum && a.Token != "" {
		if cost.estimated && from.Gas.IsZero() && from.Received.IsZero() {
			s.SweepGas.Put(a.ID, cost.Gas+cost.FundingGas)
		}
		if part := storage.Must(fixed.DivFloor(total, fixed.New(smallSweepMultiple))); s.Millis < from.Swept+SweepGapMillis && part.Less(cost.Least) {
			s.SweepDue(key)
			return true
		}
	}
	if s.Sum(s.Waiting.At(key)).Less(cost.Least) && !a.IsNative() {
		return true // dust is not even estimated
	}
	if !t.hasSlot(total) {
		return false
	}
	switch {
	case a.IsNative():
		if x.planNativeSweep(key, ids) == core.OK {
			t.add(total, true)
		}
		return true
	case !cost.estimated:
		return x.requestSweepEstimates(t, key)
	case total.Less(s.afterReverts(cost.Least, ids)):
		if len(rest) > 0 { // the next selection is tried
			ask.Gas, ask.Fails = 0, true
			s.Gas.Put(key, ask)
		}
		return true
	}
	committed := storage.Must(fixed.Add(t.committed, cost.float))
	if s.SweepFloat(a.Chain).Less(committed) {
		return false
	}
	t.committed = committed
	t.add(total, true)
	x.createSweep(a, at, ids, rest, cost)
	return true
}

func (x *Execution) requestSweepEstimates(t *sweepTurn, key string) bool {
	s, a := x.State, t.asset
	if t.slots.free(a.ID) < 2 {
		return false
	}
	t.slots.request(s, key, a.ID, s.sweepCall(key, 0))
	if a.Chain == core.Ethereum {
		at, _, _ := strings.Cut(key, "/")
		gas, _ := s.Custody.Vault(core.Ethereum, address.RoleGas)
		t.slots.request(s, key+fundingSuffix, a.ID, GasAsk{From: gas.Address, To: at, Value: fixed.New(1)})
	}
	return true
}

// afterReverts doubles the minimum of a sweep for every revert after the first. The float pays
// for reverted sweeps, so they must end; but the deposits are not given up, and go along with
// a larger one.
func (s *State) afterReverts(least fixed.Int, ids []string) fixed.Int {
	reverts := uint64(1)
	for _, id := range ids {
		reverts = max(reverts, s.Inflows.Row(id).Reverts)
	}
	least, err := fixed.Mul(least, fixed.New(1<<min(reverts-1, 63)))
	if err != nil {
		return fixed.Max
	}
	return least
}

// createSweep queues the sweep of a token on Ethereum, or of any asset on a numbered chain.
func (x *Execution) createSweep(a core.AssetParam, at string, ids, rest []string, cost sweepCost) {
	s := x.State
	key := at + "/" + a.ID
	hot, _ := s.Custody.Vault(a.Chain, address.RoleHot)
	o := core.Outflow{Kind: core.OutflowSweep, Asset: a.ID, Gross: s.Sum(ids), To: hot.Address, From: at, Carries: ids, Gas: cost.Gas, Charge: cost.Charge}
	from := s.Senders.At(at)
	if a.Numbered() {
		o.To, o.Net = s.signer(hot).Address, storage.Must(fixed.Sub(o.Gross, cost.Stays))
		if address.ChainOf(a.Chain).Float && !cost.Stays.IsZero() {
			from.Received, from.Float = cost.Stays, cost.Stays
			s.Senders.Put(at, from)
		}
	} else {
		from.Open++
		s.Senders.Put(at, from)
		if !cost.funding.IsZero() {
			o.After = x.sendGas(at, cost.funding, cost.FundingGas)
		}
	}
	s.Gas.Delete(key)
	s.Gas.Delete(key + fundingSuffix)
	s.carry(x.NewOutflow(o), rest)
	s.SweepDue(key)
}

// carry notes that a sweep carries its deposits, and that only the rest still waits.
func (s *State) carry(o core.Outflow, rest []string) {
	for _, id := range o.Carries {
		in := s.Inflows.At(id)
		in.State, in.Outflow = core.InflowSweeping, o.ID
		s.Inflows.Put(id, in)
	}
	key := o.From + "/" + o.Asset
	s.Waiting.Delete(key)
	if len(rest) > 0 {
		s.Waiting.Put(key, rest)
	}
}

// Uncarry has the deposits of a sweep that moved nothing wait again. reverted says that the
// float has paid for the attempt.
func (s *State) Uncarry(o core.Outflow, reverted bool) {
	key := o.From + "/" + o.Asset
	if a, _ := s.Asset(o.Asset); a.IsNative() { // ether is credited already, and never merged
		s.Waiting.Put(key, slices.Concat(o.Carries, s.Waiting.At(key)))
		return
	}
	for _, id := range o.Carries {
		in := s.Inflows.At(id)
		in.State, in.Outflow = core.InflowWaiting, 0
		if reverted {
			in.Reverts++
		}
		s.Inflows.Put(id, in)
	}
	later := s.Waiting.At(key)
	s.Waiting.Put(key, o.Carries)
	s.Wait(key, later...)
}

// sweepEnded makes every asset at the address of a finished sweep or gas transfer due.
func (s *State) sweepEnded(o core.Outflow) {
	at := o.From
	if o.Kind == core.OutflowGas {
		at = o.To
	}
	if from, ok := s.Senders.Get(at); ok && s.Version >= 3 && !from.Spent.IsZero() { // on Ethereum only
		from.Swept = s.Millis
		s.Senders.Put(at, from)
	}
	for _, a := range s.Assets {
		s.SweepDue(at + "/" + a.ID)
	}
}

// PlanSweeps plans the way into the hot address for deposits that wait at their
// own: one gas transfer where gas is missing, one token transfer. From rules version 3 on,
// planDueSweeps takes its place.
func (x *Execution) PlanSweeps() {
	room := x.State.gasRoom()
	for _, key := range x.State.Waiting.Keys() {
		if x.try(func(x *Execution) core.Code { return x.planSweep(key) }) == core.GasUnknown {
			ids, _ := x.State.nextSweep(x.State.Waiting.At(key))
			first := x.State.Inflows.At(ids[0])
			a, _ := x.State.Asset(first.Asset)
			hot, _ := x.State.Custody.Vault(a.Chain, address.RoleHot)
			x.askGas(ids[0], callOf(first.Address, hot.Address, a, x.State.Sum(ids)), &room)
		}
	}
}

func (x *Execution) planSweep(key string) core.Code {
	s := x.State
	ids, rest := s.nextSweep(s.Waiting.At(key))
	first := s.Inflows.At(ids[0])
	a, _ := s.Asset(first.Asset)
	sender := s.Senders.At(first.Address)
	if a.IsNative() {
		return x.planNativeSweep(key, ids)
	}
	if a.Numbered() {
		return x.planNumberedSweep(ids, rest, a)
	}
	if s.Custody.HaltOf(a.ID) != "" {
		return core.Halted
	}
	if sender.Open > 0 {
		return core.OutflowCap // one sweep of an address at a time
	}
	gas, known := a.Gas, true
	if s.Version >= 2 {
		gas, known = s.estimated(ids[0])
	}
	cost, code := s.gasCost(core.Ethereum, gas)
	if code != core.OK {
		return code
	}
	total := s.Sum(ids)
	if least, code := s.worthCarrying(a, gas); code != core.OK {
		return code
	} else if total.Less(least) {
		return core.BelowMin // waits at its address until more arrives
	}
	hot, ok := s.Custody.Vault(core.Ethereum, "hot")
	if !ok {
		return core.Halted
	}
	if !known {
		return core.GasUnknown
	}
	var after uint64
	if sender.Float.Less(cost) {
		after = x.sendGas(first.Address, storage.Must(fixed.Sub(cost, sender.Float)), 0)
		sender = s.Senders.At(first.Address)
	}
	sweep := core.Outflow{Kind: core.OutflowSweep, Asset: a.ID, Gross: total, To: hot.Address, From: first.Address, After: after, Carries: ids}
	if s.Version >= 2 {
		sweep.Gas = gas
		s.Gas.Delete(ids[0])
	}
	s.carry(x.NewOutflow(sweep), rest)
	sender.Open++
	s.Senders.Put(sender.Address, sender)
	return core.OK
}

// SweepLeast is what has to lie at a deposit address before it is carried from there, at the
// usual cost where members have not said another; "" is an address that holds nothing yet.
// On Bitcoin coins stay where they are, and have to be worth their spending.
func (s *State) SweepLeast(address, asset string) (fixed.Int, core.Code) {
	a, _ := s.Asset(asset)
	if a.Chain == core.Bitcoin {
		return fixed.New(s.Params.MinCoin), core.OK
	}
	if s.Version >= 3 {
		cost, code := s.ExpectedSweepCost(a, address)
		return s.afterReverts(cost.Least, s.Waiting.At(address+"/"+asset)), code
	}
	cost, known := uint64(0), false
	if ids := s.Waiting.At(address + "/" + asset); len(ids) > 0 {
		cost, known = s.estimated(ids[0])
	}
	if !a.Numbered() {
		if !known {
			cost = a.Gas
		}
		return s.worthCarrying(a, cost)
	}
	if !known {
		var code core.Code
		if cost, code = s.usualCost(a); code != core.OK {
			return fixed.Int{}, code
		}
	}
	return s.worthCarryingNumbered(a, address, cost)
}

// Sum is what deposits brought together.
func (s *State) Sum(ids []string) (total fixed.Int) {
	for _, id := range ids {
		total = storage.Must(fixed.Add(total, s.Inflows.At(id).Amount))
	}
	return total
}

// nextSweep says which of the waiting deposits the next sweep carries: all, but
// one that was in a reverted sweep goes alone, so that a deposit that is not
// there (its block was reorganised away) holds up no other and burns gas twice
// at most.
func (s *State) nextSweep(ids []string) (now, later []string) {
	if s.Inflows.At(ids[0]).Reverts > 0 {
		return ids[:1:1], slices.Clone(ids[1:])
	}
	for _, id := range ids {
		if s.Inflows.At(id).Reverts > 0 {
			later = append(later, id)
		} else {
			now = append(now, id)
		}
	}
	return now, later
}
