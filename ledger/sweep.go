package ledger

import (
	"fmt"
	"math/bits"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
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
	// maxWaitingAtAddress bounds the deposits that one sweep carries. Beyond it the smallest are merged.
	maxWaitingAtAddress = 64

	// maxSweepsLooked is how many addresses of an asset one tick looks at, and how many
	// addresses the rotation adds every 15 seconds.
	maxSweepsLooked = 256

	// A sweep is created while, among the sweeps of its asset that are in its size class or a
	// higher one, fewer than maxSweepsStarting are waiting to be mined and fewer than
	// maxSweepsOpen are not final. One that is not mined after sweepPatienceMillis is stuck,
	// and counts only towards the second limit.
	maxSweepsStarting   = 16
	maxSweepsOpen       = 128
	sweepPatienceMillis = 1_800_000

	// Ether is only counted while nothing else is under way at its address. So the sweep of a
	// token amount below smallSweepMultiple times the minimum waits sweepGapMillis after the
	// sweep before it; otherwise a series of small gifts would keep ether there uncounted.
	smallSweepMultiple = 16
	sweepGapMillis     = 30_000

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

// sweepDue has the next tick look at the deposits that wait under a key of State.Waiting. An
// address may be listed under several size classes; the tick drops what is out of date.
func (s *State) sweepDue(key string) {
	ids := s.Waiting.at(key)
	if s.Version < 3 || len(ids) == 0 {
		return
	}
	at, asset, _ := strings.Cut(key, "/")
	s.SweepsDue.put(fmt.Sprintf("%s/%03d/%s", asset, 999-sizeClass(s.sum(ids)), at), key)
}

// rotateSweeps makes the next addresses of State.Waiting due.
func (s *State) rotateSweeps() {
	var keys []string
	for key := range s.Waiting.From(s.SweepCursor) {
		if keys = append(keys, key); len(keys) > maxSweepsLooked {
			break
		}
	}
	s.SweepCursor = ""
	if len(keys) > maxSweepsLooked {
		s.SweepCursor, keys = keys[maxSweepsLooked], keys[:maxSweepsLooked]
	}
	for _, key := range keys {
		s.sweepDue(key)
	}
}

// SweepsPending reports whether the next tick has deposits to look at.
func (s *State) SweepsPending() bool {
	if s.Version < 3 {
		return s.Waiting.len() > 0
	}
	return s.SweepsDue.len() > 0
}

// wait adds deposits to those that wait under a key.
func (s *State) wait(key string, ids ...string) {
	ids = slices.Concat(s.Waiting.at(key), ids)
	if s.Version >= 3 && len(ids) > maxWaitingAtAddress {
		ids = s.mergeSmallest(ids)
	}
	s.Waiting.put(key, ids)
	s.sweepDue(key)
}

// mergeSmallest adds the amounts of the smallest deposits to the next larger one, so that
// maxWaitingAtAddress are left. Nothing is lost: they are credited with that deposit.
func (s *State) mergeSmallest(ids []string) []string {
	ids = s.largestFirst(ids)
	into := s.Inflows.at(ids[maxWaitingAtAddress-1])
	for _, id := range ids[maxWaitingAtAddress:] {
		in := s.Inflows.at(id)
		into.Amount = must(fixed.Add(into.Amount, in.Amount))
		into.Height, into.Reverts, into.Doubtful = max(into.Height, in.Height), max(into.Reverts, in.Reverts), into.Doubtful || in.Doubtful
		into.Millis = min(into.Millis, in.Millis) // Coins that are owed to a loan stay so (rescue.go).
		in.State, in.MergedInto = InflowSmall, into.ID
		s.Inflows.put(id, in)
	}
	s.Inflows.put(into.ID, into)
	return slices.Clip(ids[:maxWaitingAtAddress])
}

func (s *State) largestFirst(ids []string) []string {
	ids = slices.Clone(ids)
	slices.SortStableFunc(ids, func(a, b string) int { return s.Inflows.rw.Row(b).Amount.Cmp(s.Inflows.rw.Row(a).Amount) })
	return ids
}

// selectDeposits chooses the deposits of an address that its next sweep carries: normally all.
// A failed estimate means that the token is paused, or that one deposit is gone because its
// block was reorganized. The ledger cannot tell which, so successive estimates try all
// deposits, one alone, and all but that one, for each deposit in turn.
func (s *State) selectDeposits(key string, failures uint64) (now, later []string) {
	ids := s.Waiting.at(key)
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
	hot, _ := s.Vault(a.Chain, address.RoleHot)
	ids, _ := s.selectDeposits(key, failures)
	return callOf(at, hot.Address, a, s.sum(ids))
}

// sweepEstimated is told that members have agreed on an estimate for a sweep. If the sweep would
// fail, its deposits may not be there, so solvency checks no longer expect them.
func (s *State) sweepEstimated(of string, fails bool) {
	if !fails {
		s.sweepDue(strings.TrimSuffix(of, fundingSuffix))
		return
	}
	for _, id := range s.Waiting.at(of) {
		if in := s.Inflows.at(id); !in.Doubtful {
			in.Doubtful = true
			s.Inflows.put(id, in)
		}
	}
}

// sweepTurn is one pass over the due addresses of an asset.
type sweepTurn struct {
	asset          AssetParam
	slots          estimateSlots
	starting, open []int     // size classes of the asset's sweeps
	committed      fixed.Int // what open outflows will still take from the float that pays for sweeps
}

func (s *State) newSweepTurn(a AssetParam) *sweepTurn {
	t := &sweepTurn{asset: a, slots: s.estimateSlots(false)}
	count := func(id uint64) {
		o := s.Outflows.row(id)
		if of, _ := s.Asset(o.Asset); of.Chain == a.Chain {
			t.committed = must(fixed.Add(t.committed, s.takesFromSweepFloat(*o, of)))
		}
		if o.Kind == OutflowSweep && o.Asset == a.ID {
			t.add(o.Gross, o.State != Mined && s.Millis-o.Created < sweepPatienceMillis)
		}
	}
	for id := range s.Queue.all() {
		count(id)
	}
	for id := range s.Live.all() {
		for _, o := range s.Batches.row(id).Outflows {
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
	return ahead(t.starting) < maxSweepsStarting && ahead(t.open) < maxSweepsOpen
}

// planDueSweeps creates the sweeps of a chain.
func (x *execution) planDueSweeps(chain string) {
	s := x.s
	for _, a := range s.Assets {
		if a.Chain != chain || s.HaltOf(a.ID) != "" {
			continue
		}
		var entries []string
		for entry := range s.SweepsDue.From(a.ID + "/") {
			if !strings.HasPrefix(entry, a.ID+"/") || len(entries) == maxSweepsLooked {
				break
			}
			entries = append(entries, entry)
		}
		if len(entries) == 0 {
			continue
		}
		t := s.newSweepTurn(a)
		for _, entry := range entries {
			key := s.SweepsDue.at(entry)
			s.SweepsDue.delete(entry)
			if !x.lookAtDeposits(t, key) {
				s.sweepDue(key)
				break
			}
		}
	}
}

// lookAtDeposits creates the sweep of one address or requests its estimates. It returns false if
// the address lacks something that the smaller ones behind it lack too: a slot, a fee rate, a
// price, or the float.
func (x *execution) lookAtDeposits(t *sweepTurn, key string) bool {
	s, a := x.s, t.asset
	at, _, _ := strings.Cut(key, "/")
	if from := s.Senders.at(at); !s.Waiting.has(key) || from.Open > 0 || a.IsNative() && from.GasOpen > 0 {
		return true // an address on Ethereum has one sweep at a time, and is due again when that is final
	}
	ask := s.Gas.at(key)
	ids, rest := s.selectDeposits(key, ask.Failures)
	total := s.sum(ids)
	cost, code := s.expectedSweepCost(a, at)
	if code != OK {
		return false
	}
	if from := s.Senders.at(at); a.Chain == Ethereum && a.Token != "" {
		if cost.estimated && from.Gas.IsZero() && from.Received.IsZero() {
			s.SweepGas.put(a.ID, cost.gas+cost.fundingGas)
		}
		if part := must(fixed.DivFloor(total, fixed.New(smallSweepMultiple))); s.Millis < from.Swept+sweepGapMillis && part.Less(cost.least) {
			s.sweepDue(key)
			return true
		}
	}
	if s.sum(s.Waiting.at(key)).Less(cost.least) && !a.IsNative() {
		return true // dust is not even estimated
	}
	if !t.hasSlot(total) {
		return false
	}
	switch {
	case a.IsNative():
		if x.planNativeSweep(key, ids) == OK {
			t.add(total, true)
		}
		return true
	case !cost.estimated:
		return x.requestSweepEstimates(t, key)
	case total.Less(s.afterReverts(cost.least, ids)):
		if len(rest) > 0 { // the next selection is tried
			ask.Gas, ask.Fails = 0, true
			s.Gas.put(key, ask)
		}
		return true
	}
	committed := must(fixed.Add(t.committed, cost.float))
	if s.sweepFloat(a.Chain).Less(committed) {
		return false
	}
	t.committed = committed
	t.add(total, true)
	x.createSweep(a, at, ids, rest, cost)
	return true
}

func (x *execution) requestSweepEstimates(t *sweepTurn, key string) bool {
	s, a := x.s, t.asset
	if t.slots.free(a.ID) < 2 {
		return false
	}
	t.slots.request(s, key, a.ID, s.sweepCall(key, 0))
	if a.Chain == Ethereum {
		at, _, _ := strings.Cut(key, "/")
		gas, _ := s.Vault(Ethereum, address.RoleGas)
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
		reverts = max(reverts, s.Inflows.rw.Row(id).Reverts)
	}
	least, err := fixed.Mul(least, fixed.New(1<<min(reverts-1, 63)))
	if err != nil {
		return fixed.Max
	}
	return least
}

// createSweep queues the sweep of a token on Ethereum, or of any asset on a numbered chain.
func (x *execution) createSweep(a AssetParam, at string, ids, rest []string, cost sweepCost) {
	s := x.s
	key := at + "/" + a.ID
	hot, _ := s.Vault(a.Chain, address.RoleHot)
	o := Outflow{Kind: OutflowSweep, Asset: a.ID, Gross: s.sum(ids), To: hot.Address, From: at, Carries: ids, Gas: cost.gas, Charge: cost.charge}
	from := s.Senders.at(at)
	if a.Numbered() {
		o.To, o.Net = s.signer(hot).Address, must(fixed.Sub(o.Gross, cost.stays))
		if address.ChainOf(a.Chain).Float && !cost.stays.IsZero() {
			from.Received, from.Float = cost.stays, cost.stays
			s.Senders.put(at, from)
		}
	} else {
		from.Open++
		s.Senders.put(at, from)
		if !cost.funding.IsZero() {
			o.After = x.sendGas(at, cost.funding, cost.fundingGas)
		}
	}
	s.Gas.delete(key)
	s.Gas.delete(key + fundingSuffix)
	s.carry(x.newOutflow(o), rest)
	s.sweepDue(key)
}

// carry notes that a sweep carries its deposits, and that only the rest still waits.
func (s *State) carry(o Outflow, rest []string) {
	for _, id := range o.Carries {
		in := s.Inflows.at(id)
		in.State, in.Outflow = InflowSweeping, o.ID
		s.Inflows.put(id, in)
	}
	key := o.From + "/" + o.Asset
	s.Waiting.delete(key)
	if len(rest) > 0 {
		s.Waiting.put(key, rest)
	}
}

// uncarry has the deposits of a sweep that moved nothing wait again. reverted says that the
// float has paid for the attempt.
func (s *State) uncarry(o Outflow, reverted bool) {
	key := o.From + "/" + o.Asset
	if a, _ := s.Asset(o.Asset); a.IsNative() { // ether is credited already, and never merged
		s.Waiting.put(key, slices.Concat(o.Carries, s.Waiting.at(key)))
		return
	}
	for _, id := range o.Carries {
		in := s.Inflows.at(id)
		in.State, in.Outflow = InflowWaiting, 0
		if reverted {
			in.Reverts++
		}
		s.Inflows.put(id, in)
	}
	later := s.Waiting.at(key)
	s.Waiting.put(key, o.Carries)
	s.wait(key, later...)
}

// sweepEnded makes every asset at the address of a finished sweep or gas transfer due.
func (s *State) sweepEnded(o Outflow) {
	at := o.From
	if o.Kind == OutflowGas {
		at = o.To
	}
	if from, ok := s.Senders.get(at); ok && s.Version >= 3 && !from.Spent.IsZero() { // on Ethereum only
		from.Swept = s.Millis
		s.Senders.put(at, from)
	}
	for _, a := range s.Assets {
		s.sweepDue(at + "/" + a.ID)
	}
}
