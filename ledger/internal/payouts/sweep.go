package payouts

import (
	"fmt"
	"math/bits"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// How sweeps are scheduled from protocol version 3 on (spec: outflows §8.7).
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

	// Before protocol version 5, ether is only counted while nothing is under way at its address. So the sweep of a
	// token amount below smallSweepMultiple times the minimum waits sweepGapMillis after the
	// sweep before it; otherwise a series of small gifts would keep ether there uncounted.
	smallSweepMultiple = 16
	SweepGapMillis     = 30_000

	// After a sweep, the asset that has waited longest at its address has this long to start the next one.
	// Otherwise gifts of one asset could keep the others from ever being swept.
	sweepTurnMillis = 120_000

	// fundingSuffix turns the key of a sweep's estimate into that of the gas transfer before it.
	fundingSuffix = "#gas"

	// retiredSweeps begins the entries of State.SweepsDue for addresses under retired keys. They
	// are a list of their own because they are swept during a halt too.
	retiredSweeps = "#retired/"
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
	if a, _ := s.Asset(asset); s.Custody.RetiredAt(a.Chain, at) {
		asset = retiredSweeps + asset
	}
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

// sweepCall is the transaction that members estimate for the next sweep of an address.
func (s *State) sweepCall(key string, failures uint64) GasAsk {
	at, asset, _ := strings.Cut(key, "/")
	a, _ := s.Asset(asset)
	hot, _ := s.Custody.Vault(a.Chain, address.RoleHot)
	ids, _ := s.selectDeposits(key, failures)
	if from := s.Watched.At(a.Chain + "/" + at); s.Custody.Retired(from.Key) {
		at = from.PaidAt() // Members check its balance, which a token's ledger on ICP tells only in this form.
	}
	return callOf(at, hot.Address, a, s.Sum(ids))
}

// SweepEstimated handles an agreed estimate for a sweep. If the sweep would fail, its deposits may
// be missing, so solvency checks no longer expect them.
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

// newSweepTurn begins a pass over the retired addresses or over the others. Each kind has its own slots,
// because any holder of a retired key can keep its sweeps open forever.
func (s *State) newSweepTurn(a core.AssetParam, retired bool) *sweepTurn {
	t := &sweepTurn{asset: a, slots: s.estimateSlots(false)}
	count := func(id uint64) {
		o := s.Outflows.Row(id)
		if of, _ := s.Asset(o.Asset); of.Chain == a.Chain {
			t.committed = storage.Must(fixed.Add(t.committed, s.takesFromSweepFloat(*o, of)))
		}
		if o.Kind == core.OutflowSweep && o.Asset == a.ID && s.Custody.RetiredAt(a.Chain, o.From) == retired {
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
		if a.Chain == chain && s.Custody.HaltOf(a.ID) == "" {
			x.planDueSweeps(a, a.ID+"/")
		}
	}
}

// planDueSweeps looks at the entries of State.SweepsDue that begin with a prefix.
func (x *Execution) planDueSweeps(a core.AssetParam, prefix string) {
	s := x.State
	var entries []string
	for entry := range s.SweepsDue.From(prefix) {
		if !strings.HasPrefix(entry, prefix) || len(entries) == MaxSweepsLooked {
			break
		}
		entries = append(entries, entry)
	}
	if len(entries) == 0 {
		return
	}
	t := s.newSweepTurn(a, strings.HasPrefix(prefix, retiredSweeps))
	for _, entry := range entries {
		key := s.SweepsDue.At(entry)
		s.SweepsDue.Delete(entry)
		if !x.lookAtDeposits(t, key) {
			s.SweepDue(key)
			break
		}
	}
}

// lookAtDeposits creates the sweep of one address or requests its estimates. It returns false if
// the address lacks something that the smaller ones behind it lack too: a slot, a fee rate, a
// price, or the float.
func (x *Execution) lookAtDeposits(t *sweepTurn, key string) bool {
	s, a := x.State, t.asset
	at, _, _ := strings.Cut(key, "/")
	if from := s.Custody.SenderOn(a.Chain, at); !s.Waiting.Has(key) || from.Open > 0 || a.IsNative() && from.GasOpen > 0 {
		return true // an address on Ethereum has one sweep at a time, and is due again when that is final
	}
	if core.IsEVM(a.Chain) && s.Has(core.MarketFees) && s.aboveMaxRate(a.Chain) {
		return false // A sweep that cannot be planned would occupy its address.
	}
	ask := s.Gas.At(key)
	ids, rest := s.selectDeposits(key, ask.Failures)
	if a.Numbered() && s.pausesAfterExpiry(at, ids) {
		return true
	}
	total := s.Sum(ids)
	cost, code := s.ExpectedSweepCost(a, at)
	if code != core.OK {
		return false
	}
	if from := s.Custody.SenderOn(a.Chain, at); core.IsEVM(a.Chain) && a.Token != "" {
		if cost.estimated && from.Gas.IsZero() && from.Received.IsZero() {
			s.SweepGas.Put(a.ID, cost.Gas+cost.FundingGas)
		}
	}
	if core.IsEVM(a.Chain) && s.leavesGap(a, at, total, cost) {
		s.SweepDue(key)
		return true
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
	if !cost.float.IsZero() && s.unfunded(a.Chain, at) {
		return true
	}
	committed := storage.Must(fixed.Add(t.committed, cost.float))
	if a.Token == "" && s.Has(core.FloatRefills) {
		committed = cost.float // It repays the float, and must not wait behind token sweeps that lack it.
	}
	if s.sweepFloatOf(a.Chain, at).Less(committed) {
		return false
	}
	t.committed = committed
	t.add(total, true)
	x.createSweep(a, at, ids, rest, cost)
	return true
}

// leavesGap reports whether a sweep on an EVM network waits for another asset's turn, or for a count of ether. Ether
// that was credited during the previous sweep may have left a remainder, which then needs no sweep of its own.
func (s *State) leavesGap(a core.AssetParam, at string, total fixed.Int, cost sweepCost) bool {
	from := s.Custody.SenderOn(a.Chain, at)
	switch {
	case s.Has(core.EtherDuringSweeps) && s.Millis < from.Swept+sweepTurnMillis && s.olderAssetWaits(a, at):
		return true
	case s.Millis >= from.Swept+SweepGapMillis:
		return false
	case s.Has(core.EtherDuringSweeps):
		return from.Partial
	}
	return a.Token != "" && storage.Must(fixed.DivFloor(total, fixed.New(smallSweepMultiple))).Less(cost.Least)
}

// olderAssetWaits reports whether another asset at an address is worth a sweep and has waited longer.
func (s *State) olderAssetWaits(a core.AssetParam, at string) bool {
	since := s.oldest(s.Waiting.At(at + "/" + a.ID))
	for _, other := range s.Assets {
		if ids := s.Waiting.At(at + "/" + other.ID); other.Chain == a.Chain && s.oldest(ids) < since && s.Custody.HaltOf(other.ID) == "" {
			if least, code := s.SweepLeast(at, other.ID); code == core.OK && !s.Sum(ids).Less(least) {
				return true
			}
		}
	}
	return false
}

func (x *Execution) requestSweepEstimates(t *sweepTurn, key string) bool {
	s, a := x.State, t.asset
	if t.slots.free(a.ID) < 2 {
		return false
	}
	t.slots.request(s, key, a.ID, s.sweepCall(key, 0))
	if core.IsEVM(a.Chain) {
		at, _, _ := strings.Cut(key, "/")
		gas, _ := s.Custody.GasVaultFor(a.Chain, at)
		t.slots.request(s, key+fundingSuffix, a.ID, GasAsk{Chain: askChain(a.Chain), From: gas.Address, To: at, Value: fixed.New(1)})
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
	o := core.Outflow{Kind: core.OutflowSweep, Asset: a.ID, Gross: s.Sum(ids), To: hot.Address, From: at, Carries: ids, Gas: cost.Gas}
	o.Charge = plus(cost.Charge, s.chargedEarlier(ids))
	sweeperOf(a.Chain).startSweep(x, &o, hot, cost)
	s.Gas.Delete(key)
	s.Gas.Delete(key + fundingSuffix)
	s.carry(x.NewOutflow(o), rest)
	s.SweepDue(key)
}

// sweepEnded makes every asset at the address of a finished sweep or gas transfer due.
func (s *State) sweepEnded(o core.Outflow) {
	at := o.From
	if o.Kind == core.OutflowGas {
		at = o.To
	}
	if from := s.Custody.SenderOn(s.chainOf(o), at); s.Version >= 3 && !from.Spent.IsZero() { // on EVM networks only
		from.Swept = s.Millis
		s.Senders.Store(from)
	}
	for _, a := range s.Assets {
		s.SweepDue(at + "/" + a.ID)
	}
}
