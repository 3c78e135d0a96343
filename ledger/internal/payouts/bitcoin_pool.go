package payouts

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// The two tiers of Bitcoin payouts (spec: outflows §6). Coins that clients
// deposit lie with the minter M. What leaves in small amounts is fronted by the
// pool P, out of the operators' own float, many payouts to a transaction; M owes
// P what P fronted (Boost) and pays it back in one transaction (a recoup).
//
//	client ──deposit──► M ──standard payout, above 50,000 sat──► client
//	                    │
//	                    └──recoup of what was fronted──► P ──boosted payouts, many at once──► clients
//
// A chain without a float in the genesis has one tier: M pays everything.

const (
	// BoostLimit is the largest boosted payout, sats (spec: outflows §6.2: exactly
	// 50,000 is boosted), and what Boost must exceed to be paid back.
	BoostLimit = 50_000

	BurnSeconds        = 60 // between two looks at Boost
	ConsolidateSeconds = 86_400
	ReuseSeconds       = 43_200 // after which coins of a batch that does not confirm may serve others

	MaxBatchOutflows = 100 // outputs of one boosted batch
	plentyCoins      = 32  // below it P's change is split (spec: outflows U5)
	ChangePartsMost  = 4
	ManyCoins        = 200 // above it the smallest are merged (spec: outflows §6.5)
	rateHours        = 168 // of agreed rates that tell whether today's is a low one
)

// BitcoinPool is the book of P, in sats.
type BitcoinPool struct {
	Float   uint64   `cbor:"1,keyasint"` // the operators' coins that were booked as its capital
	Booked  bool     `cbor:"2,keyasint"` // all that genesis promised has arrived: P may front
	Boost   uint64   `cbor:"3,keyasint"` // debited from clients of boosted payouts, owed to P, not yet on its way
	Over    uint64   `cbor:"4,keyasint"` // refunds of what was on its way already: deducted from what accrues next
	Recoup  uint64   `cbor:"5,keyasint"` // on its way from M to P
	Pending uint64   `cbor:"6,keyasint"` // boosted payouts that are neither paid nor refunded
	Fronted uint64   `cbor:"7,keyasint"` // ever paid by P
	Gained  uint64   `cbor:"8,keyasint"` // fees of its clients
	Lost    uint64   `cbor:"9,keyasint"` // fees that chains took of its coins and of recoups
	Hourly  []uint64 `cbor:"10,keyasint"`
}

// boosts reports whether an outflow is of the tier that P fronts.
func (s *State) boosts(o core.Outflow) bool {
	c, _ := s.Chain(core.Bitcoin)
	gross, small := o.Gross.Uint64()
	return o.Asset == custody.BtcAsset && o.Account != "" && !c.Float.IsZero() && small && gross <= BoostLimit
}

// mapAddress gives a Bitcoin address its number: the same address the same one,
// for ever, and no number to two (spec: outflows S4). to is canonical, so one
// address has one spelling (S5).
func (s *State) mapAddress(to string) uint64 {
	if n, ok := s.Mapped.Get(to); ok {
		return n
	}
	n := uint64(s.MappedTo.Len()) + 1
	s.Mapped.Put(to, n)
	s.MappedTo.Put(n, to)
	return n
}

// accrueBoost notes a boosted payout that was accepted: its client was debited, so M
// owes P what P will front.
func (x *Execution) accrueBoost(o core.Outflow) {
	p, gross := x.State.Two, Sats(o.Gross)
	settled := min(p.Over, gross)
	p.Over -= settled
	p.Boost += gross - settled
	p.Pending += gross
}

// returnBoost undoes accrueBoost for a payout that is refunded.
func (x *Execution) returnBoost(o core.Outflow) {
	p, gross := x.State.Two, Sats(o.Gross)
	taken := min(p.Boost, gross)
	p.Boost -= taken
	p.Over += gross - taken
	p.Pending -= gross
}

func Sats(v fixed.Int) uint64 {
	n, ok := v.Uint64()
	if !ok {
		panic("more than 2⁶⁴ sats: " + v.String())
	}
	return n
}

// Every reports whether a task that runs at multiples of a number of seconds is
// due, and moves its mark. One that is missed runs once, one that comes twice
// not again.
func (x *Execution) Every(task string, seconds uint64) bool {
	mark := x.State.Time() / seconds
	if mark <= x.State.Marks.At(task) {
		return false
	}
	x.State.Marks.Put(task, mark)
	return true
}

// BurnBoost pays P back in one outflow from M as soon as it is worth one (spec:
// outflows W8). The amount leaves Boost in the same step, so the task may run as
// often as it likes.
func (x *Execution) BurnBoost() {
	s := x.State
	pool, ok := s.Custody.Vault(core.Bitcoin, address.RolePool)
	if !ok || !s.Two.Booked || s.Two.Boost <= BoostLimit {
		return
	}
	o := x.NewOutflow(core.Outflow{Kind: core.OutflowRecoup, Asset: custody.BtcAsset, Gross: fixed.New(s.Two.Boost), To: pool.Address})
	x.State.Two.Recoup += x.State.Two.Boost
	x.State.Two.Boost = 0
	x.Emit(core.Event{Name: "boost-burnt", Asset: custody.BtcAsset, Amount: o.Gross.String(), Outflow: o.ID})
}

// PlanBoosted plans all pending boosted payouts, even a single one, oldest first
// and at most a hundred to a transaction. What does not fit what P has, or costs
// more than its client signed, waits and holds up nobody (spec: outflows W4–W9).
func (x *Execution) PlanBoosted() {
	pool, ok := x.State.Custody.Vault(core.Bitcoin, address.RolePool)
	if !ok || !x.State.Two.Booked || x.State.Custody.HaltOf(custody.BtcAsset) != "" {
		return
	}
	var pending []core.Outflow
	reversed := x.State.ReversedDepositors()
	for _, id := range x.State.Queue.Keys() {
		if o := x.State.Outflows.At(id); o.Boosted && o.Heir == "" && !x.refused(o) && !slices.Contains(reversed, o.Account) {
			pending = append(pending, x.State.Outflows.At(id))
		}
	}
	pending = x.boostedNow(pending)
	for len(pending) > 0 {
		var have, want uint64
		for _, k := range x.State.SpareCoins(pool.Address) {
			have += k.Sats
		}
		var batch, rest []core.Outflow
		for _, o := range pending {
			if gross := Sats(o.Gross); len(batch) < MaxBatchOutflows && want+gross <= have {
				batch, want = append(batch, o), want+gross
			} else {
				rest = append(rest, o)
			}
		}
		for len(batch) > 0 {
			var wait []uint64
			code := x.try(func(x *Execution) (code core.Code) {
				wait, code = x.planBitcoinBatch(pool, batch)
				return code
			})
			if code == core.OK {
				break
			}
			if code == core.OutflowCap {
				x.Consolidate(address.RolePool, MaxInputs)
			}
			if len(wait) == 0 {
				return // no anchor, no rate, too many coins: all wait
			}
			for _, id := range wait {
				x.State.stall(id, core.StallTerms)
			}
			batch = slices.DeleteFunc(batch, func(o core.Outflow) bool { return slices.Contains(wait, o.ID) })
		}
		if len(rest) == len(pending) {
			return
		}
		pending = rest
	}
}

// PoolFloat books the operators' coins at P's main address, up to what genesis
// promised. Later coins there are our own change, or not for us to count.
//
// Why only before P ever paid: its change goes to the same address, and the
// ledger does not know the id of a transaction before it is final.
func (x *Execution) PoolFloat(m core.MemberID, w custody.Watch, f custody.InflowFact) core.Code {
	s := x.State
	c, _ := s.Chain(core.Bitcoin)
	n, ok := f.Amount.Uint64()
	if w.Path.Role != address.RolePool || c.Float.IsZero() || !ok || s.Custody.Retired(w.Key) {
		return core.NotAllowed
	}
	if s.Two.Booked || s.Coins.Has(f.ID) || s.Custody.KeyGeneration() > 1 && s.KnownCoin(f.ID) { // It may be the output of a move.
		return core.DuplicateInflow
	}
	if n < s.Params.MinCoin {
		return core.BelowMin
	}
	if !x.committee().CountFact(m, core.KindInflow, f, s.Committee.Epoch().Q()) {
		return core.OK
	}
	defer x.Moves(core.Bitcoin, f.Height)()
	s.Custody.CoinIn(f, n)
	s.VaultCoins.Put(f.ID, f.Height)
	s.Two.Float += n
	s.Two.Booked = !fixed.New(s.Two.Float).Less(c.Float)
	x.Emit(core.Event{Name: "float", Asset: custody.BtcAsset, Amount: f.Amount.String(), Note: f.Address})
	return core.OK
}

// FloatWanted reports whether an address of ours waits for the float of P.
func (s *State) FloatWanted(w custody.Watch) bool {
	c, _ := s.Chain(core.Bitcoin)
	return w.Chain == core.Bitcoin && w.Purpose == core.PurposeVault && w.Path.Role == address.RolePool && !c.Float.IsZero() && !s.Two.Booked &&
		!s.Custody.Retired(w.Key)
}

// settleTier books what the end of an outflow means for P. cost is what the
// chain took for it.
func (x *Execution) settleTier(o core.Outflow, b batches.Batch, paid bool, cost uint64) {
	p := x.State.Two
	if b.Vault == address.RolePool {
		p.Lost += cost
	}
	switch {
	case o.Kind == core.OutflowRecoup && paid:
		p.Recoup -= Sats(o.Gross)
		p.Lost += Sats(o.Fee) // what a bump took beyond it came out of the minter's change
	case o.Boosted && paid:
		p.Pending -= Sats(o.Gross)
		p.Fronted += Sats(o.Gross)
		p.Gained += Sats(o.Fee)
	}
}

// CheckTiers: the book of P, and that custody's coins are what is owed (spec:
// outflows §6.2 I2, I3).
func (s *State) CheckTiers() error {
	if _, ok := s.Custody.Vault(core.Bitcoin, address.RolePool); !ok {
		return nil
	}
	var all, ofP, spent uint64
	for _, k := range s.Coins.All() {
		if k.State == custody.CoinSpent {
			spent += k.Sats // in what its transaction left us, and not owed to anybody yet
			continue
		}
		all += k.Sats
		if s.Custody.OfPool(k.Address) {
			ofP += k.Sats
		}
	}
	t := *s.Two
	if ofP+t.Boost+t.Recoup+t.Lost != t.Float+t.Pending+t.Over+t.Gained {
		return fmt.Errorf("btc pool: its coins total %d sats, which does not match its ledger record %+v", ofP, t)
	}
	p, ok := s.Pools.Get(custody.BtcAsset)
	if !ok {
		return nil
	}
	var c fixed.Calc
	owed := c.Add(c.Add(c.Add(p.Cash, p.Reserved), p.Suspended), fixed.New(t.Float+spent))
	have := c.Add(fixed.New(all), p.Missing)
	if c.Err() != nil || owed != have {
		return fmt.Errorf("custody holds %d sats and owes %s", all, owed)
	}
	return nil
}

// mayTopUp: the minter advances coins to the pool vault out of what is neither
// promised nor claimed, and not before operators' own float is there.
func (s *State) mayTopUp(amount fixed.Int) core.Code {
	p, ok := s.Pools.Get(custody.BtcAsset)
	n, small := amount.Uint64()
	if _, has := s.Custody.Vault(core.Bitcoin, address.RolePool); !ok || !has || !s.Two.Booked || !small || n <= BoostLimit {
		return core.BadParam
	}
	if p.Cash.Less(amount) {
		return core.NoLiquidity
	}
	return core.OK
}

// topUp is a recoup in advance: what P fronts next is paid back already (Over),
// so clients' coins move between our own vaults and nobody is owed more.
func (x *Execution) topUp(amount fixed.Int) {
	s := x.State
	pool, _ := s.Custody.Vault(core.Bitcoin, address.RolePool)
	o := x.NewOutflow(core.Outflow{Kind: core.OutflowRecoup, Asset: custody.BtcAsset, Gross: amount, To: pool.Address})
	x.State.Two.Recoup += Sats(amount)
	x.State.Two.Over += Sats(amount)
	x.Emit(core.Event{Name: "top-up", Asset: custody.BtcAsset, Amount: amount.String(), Outflow: o.ID})
}

// boostedNow are those of a round's payouts that the buckets let through, oldest
// first, none of them before a standard one that waits for a bucket.
func (x *Execution) boostedNow(pending []core.Outflow) []core.Outflow {
	t := capTurn{}
	first := x.waitsForCap(custody.BtcAsset)
	v := x.State.Host.View() // draws are tried on it
	payable := func(o core.Outflow) bool {
		fee, _, code := v.Quote(o.Asset, o.To, o.Gross)
		return code == core.OK && !o.MaxFee.Less(fee)
	}
	var now []core.Outflow
	for _, o := range pending {
		if first != 0 && o.ID > first {
			t.block(o.Asset, first)
		}
		if t.next(v, o, func() bool { return payable(o) }) {
			now = append(now, o)
			v.Draw(o)
			t.planned(o)
		}
	}
	for _, o := range t.rest(v) {
		if !v.CapsLet(o) {
			break
		}
		now = append(now, o)
		v.Draw(o)
	}
	slices.SortFunc(now, func(a, b core.Outflow) int { return cmp.Compare(a.ID, b.ID) })
	for _, o := range pending {
		if _, let := slices.BinarySearchFunc(now, o.ID, func(n core.Outflow, id uint64) int { return cmp.Compare(n.ID, id) }); !let {
			x.State.waitedForCap(o.ID, payable)
		}
	}
	return now
}
