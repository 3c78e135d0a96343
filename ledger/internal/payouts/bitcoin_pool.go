package payouts

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// Bitcoin payouts have two tiers (spec: outflows §6). The minter vault M holds the users' deposits
// and makes the standard payouts, which are those above 50,000 sat. The pool vault P advances the
// smaller, boosted payouts from the operators' float, many in one transaction. M owes P what P has
// advanced (Boost), and reimburses it in one transaction, called a recoup.
//
// If the genesis gives Bitcoin no float, there is only one tier, and M makes all payouts. The other UTXO chains
// never have a pool vault.

const (
	// BoostLimit is the largest boosted payout in satoshis, inclusive (spec: outflows §6.2). It is
	// also the amount that Boost must exceed to be reimbursed.
	BoostLimit = 50_000

	BurnSeconds        = 60 // interval between checks of Boost
	ConsolidateSeconds = 86_400
	ReuseSeconds       = 43_200 // until an unconfirmed batch's coins may be used by other batches

	MaxBatchOutflows = 100 // payouts in one boosted batch
	plentyCoins      = 32  // with fewer coins, P splits its change (spec: outflows U5)
	ChangePartsMost  = 4
	ManyCoins        = 200 // with more coins, the smallest are merged (spec: outflows §6.5)
	rateHours        = 168 // hourly fee rates that CheapToday compares
)

// BitcoinPool holds the accounts of the pool vault P, in satoshis.
type BitcoinPool struct {
	Float   uint64   `cbor:"1,keyasint"` // the operators' coins that are booked as P's capital
	Booked  bool     `cbor:"2,keyasint"` // the whole genesis float has arrived, so P may make payouts
	Boost   uint64   `cbor:"3,keyasint"` // debited for boosted payouts and owed to P, but not yet in a recoup
	Over    uint64   `cbor:"4,keyasint"` // overpaid after refunds or top-ups; deducted from what accrues next
	Recoup  uint64   `cbor:"5,keyasint"` // in transit from M to P
	Pending uint64   `cbor:"6,keyasint"` // boosted payouts that are neither paid nor refunded
	Fronted uint64   `cbor:"7,keyasint"` // total of the payouts that P has made
	Gained  uint64   `cbor:"8,keyasint"` // fees that users paid for them
	Lost    uint64   `cbor:"9,keyasint"` // network fees of P's transactions and of recoups, and lost coins
	Hourly  []uint64 `cbor:"10,keyasint"`

	HourlyOn core.ByChain[[]uint64] `cbor:"11,keyasint,omitzero"` // Hourly, the fee rates of a week, on the other UTXO chains
}

// boosts reports whether an outflow is a boosted payout, which P makes.
func (s *State) boosts(o core.Outflow) bool {
	c, _ := s.Chain(core.Bitcoin)
	gross, small := o.Gross.Uint64()
	return o.Asset == core.BtcAsset && o.Account != "" && !c.Float.IsZero() && small && gross <= BoostLimit
}

// mapAddress returns the permanent number of a Bitcoin address, and assigns one if needed
// (spec: outflows S4). The address must be in canonical form, so that it has only one spelling (S5).
//
// From protocol version 4 on, a new number is a hash with the highest bit set, because a table of all
// payees would grow with every payout. The number is only shown, so a collision does no harm.
func (s *State) mapAddress(to string) uint64 {
	if n, ok := s.Mapped.Get(to); ok {
		return n
	}
	if s.Has(core.Archiving) {
		hash := sha256.Sum256([]byte(to))
		return binary.BigEndian.Uint64(hash[:]) | 1<<63
	}
	n := uint64(s.MappedTo.Len()) + 1
	s.Mapped.Put(to, n)
	s.MappedTo.Put(n, to)
	return n
}

// accrueBoost records an accepted boosted payout. Its user has been debited, so M owes P the amount.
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

// Every reports whether a task that runs at multiples of an interval is due, and marks it as run. A
// task runs at most once per interval, and only once after missed intervals.
func (x *Execution) Every(task string, seconds uint64) bool {
	mark := x.State.Time() / seconds
	if mark <= x.State.Marks.At(task) {
		return false
	}
	x.State.Marks.Put(task, mark)
	return true
}

// BurnBoost queues a recoup from M to P once Boost exceeds BoostLimit (spec: outflows W8). It
// clears Boost in the same step, so repeating it is harmless.
func (x *Execution) BurnBoost() {
	s := x.State
	pool, ok := s.Custody.Vault(core.Bitcoin, address.RolePool)
	if !ok || !s.Two.Booked || s.Two.Boost <= BoostLimit {
		return
	}
	o := x.NewOutflow(core.Outflow{Kind: core.OutflowRecoup, Asset: core.BtcAsset, Gross: fixed.New(s.Two.Boost), To: pool.Address})
	x.State.Two.Recoup += x.State.Two.Boost
	x.State.Two.Boost = 0
	x.Emit(core.Event{Name: "boost-burnt", Asset: core.BtcAsset, Amount: o.Gross.String(), Outflow: o.ID})
}

// PlanBoosted plans all pending boosted payouts, oldest first and at most MaxBatchOutflows per transaction. A
// payout that exceeds P's coins or its own Max fee waits without blocking others (spec: outflows W4–W9).
func (x *Execution) PlanBoosted() {
	pool, ok := x.State.Custody.Vault(core.Bitcoin, address.RolePool)
	if !ok || !x.State.Two.Booked || x.State.Custody.HaltOf(core.BtcAsset) != "" {
		return
	}
	var pending []core.Outflow
	reversed := x.State.ReversedDepositors()
	for _, id := range x.State.Queue.Keys() {
		if o := x.State.Outflows.At(id); o.Boosted && o.Heir == "" && !x.refused(&o) && !slices.Contains(reversed, o.Account) {
			pending = append(pending, x.State.Outflows.At(id))
		}
	}
	pending = x.boostedNow(pending)
	for len(pending) > 0 {
		have, want := x.State.spareSats(pool), uint64(0)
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
				x.Consolidate(pool.Chain, address.RolePool, MaxInputs)
			}
			if len(wait) == 0 {
				return // There is no anchor or fee rate, or too many inputs, so all payouts wait.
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

// PoolFloat books the operators' coins at P's main address until they reach the genesis float.
//
// This is possible only before P's first payout, because its change goes to the same address and
// the ledger does not learn a transaction's ID before it is final.
func (x *Execution) PoolFloat(m core.MemberID, w custody.Watch, f custody.InflowFact) core.Code {
	s := x.State
	c, _ := s.Chain(w.Chain)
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
	x.Emit(core.Event{Name: "float", Asset: core.BtcAsset, Amount: f.Amount.String(), Note: f.Address})
	return core.OK
}

// FloatWanted reports whether w is the address of P and still awaits the genesis float.
func (s *State) FloatWanted(w custody.Watch) bool {
	c, _ := s.Chain(core.Bitcoin)
	return w.Chain == core.Bitcoin && w.Purpose == core.PurposeVault && w.Path.Role == address.RolePool && !c.Float.IsZero() && !s.Two.Booked &&
		!s.Custody.Retired(w.Key)
}

// settleTier updates P's accounts when an outflow ends. cost is the outflow's share of the network fee.
func (x *Execution) settleTier(o core.Outflow, b batches.Batch, paid bool, cost uint64) {
	p := x.State.Two
	if b.Vault == address.RolePool {
		p.Lost += cost
	}
	switch {
	case o.Kind == core.OutflowRecoup && paid:
		p.Recoup -= Sats(o.Gross)
		p.Lost += Sats(o.Fee) // The minter's change has paid for any fee bump.
	case o.Boosted && paid:
		p.Pending -= Sats(o.Gross)
		p.Fronted += Sats(o.Gross)
		p.Gained += Sats(o.Fee)
	}
}

// poolFloat returns the operators' capital in the pool vault of a UTXO chain.
func (s *State) poolFloat(chain string) uint64 {
	if !core.HasPoolVault(chain) {
		return 0
	}
	return s.Two.Float
}

// CheckTiers verifies P's accounts, and that the coins in custody equal what is owed (spec: outflows §6.2 I2, I3).
func (s *State) CheckTiers() error {
	for _, chain := range s.UTXOChains() {
		if err := s.checkCoins(chain); err != nil {
			return err
		}
	}
	return nil
}

func (s *State) checkCoins(chain string) error {
	if _, ok := s.Custody.Vault(chain, address.RoleMinter); !ok {
		return nil
	}
	var all, ofP, spent uint64
	for _, k := range s.Coins.All() {
		if k.Chain() != chain {
			continue
		}
		if k.State == custody.CoinSpent {
			spent += k.Sats // Its value is in the outputs of its transaction, but is not credited yet.
			continue
		}
		all += k.Sats
		if s.Custody.OfPool(k.Address) {
			ofP += k.Sats
		}
	}
	if t := *s.Two; core.HasPoolVault(chain) && ofP+t.Boost+t.Recoup+t.Lost != t.Float+t.Pending+t.Over+t.Gained {
		return fmt.Errorf("btc pool: its coins total %d sats, which does not match its ledger record %+v", ofP, t)
	}
	p, ok := s.Pools.Get(core.CoinAsset(chain))
	if !ok {
		return nil
	}
	var c fixed.Calc
	owed := c.Add(c.Add(c.Add(p.Cash, p.Reserved), p.Suspended), fixed.New(s.poolFloat(chain)+spent))
	have := c.Add(fixed.New(all), p.Missing)
	if c.Err() != nil || owed != have {
		return fmt.Errorf("%s: custody holds %d sats and owes %s", chain, all, owed)
	}
	return nil
}

// mayTopUp checks that the minter can advance an amount to the pool vault. The amount must exceed
// BoostLimit and be covered by the pool's cash, and the operators' float must have arrived.
func (s *State) mayTopUp(amount fixed.Int) core.Code {
	p, ok := s.Pools.Get(core.BtcAsset)
	n, small := amount.Uint64()
	if _, has := s.Custody.Vault(core.Bitcoin, address.RolePool); !ok || !has || !s.Two.Booked || !small || n <= BoostLimit {
		return core.BadParam
	}
	if p.Cash.Less(amount) {
		return core.NoLiquidity
	}
	return core.OK
}

// topUp queues a recoup in advance and records it in Over, against P's next payouts. Coins move
// only between the cluster's vaults, so no liability changes.
func (x *Execution) topUp(amount fixed.Int) {
	s := x.State
	pool, _ := s.Custody.Vault(core.Bitcoin, address.RolePool)
	o := x.NewOutflow(core.Outflow{Kind: core.OutflowRecoup, Asset: core.BtcAsset, Gross: amount, To: pool.Address})
	x.State.Two.Recoup += Sats(amount)
	x.State.Two.Over += Sats(amount)
	x.Emit(core.Event{Name: "top-up", Asset: core.BtcAsset, Amount: amount.String(), Outflow: o.ID})
}

// boostedNow returns the pending payouts that the outflow caps allow, oldest first. A standard
// payout that waits for a bucket keeps its place ahead of younger ones.
func (x *Execution) boostedNow(pending []core.Outflow) []core.Outflow {
	t := capTurn{}
	first := x.waitsForCap(core.BtcAsset)
	v := x.State.Host.View() // Draws are simulated on this copy.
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
