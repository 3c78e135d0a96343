package payouts

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Key rotation on numbered chains.
//
// A batch is signed with one key, so whatever leaves a retired address is numbered and paid for by
// the vault of the same key generation. Batches that were open at the activation get no further
// attempt; they pay or expire. Moves do not wait for them, but leave behind what they may take.
//
// On Solana the move of SOL also leaves the vault's rent and the fees of the token moves. It does not wait for those
// either, so a frozen token cannot delay it. Once no SOL is worth moving, the rest is written off and becomes the
// vault's fee reserve, Sender.Gas, which pays for later sweeps. The newest vault refills it by an OutflowGas. The
// ledger lowers the reserve only by the fees of its own batches, so a thief who empties it does not get it refilled.

// retiredTryMillis is for how long a batch under a retired key is retried. A transaction that has
// lost a race must end soon, because the vault is recounted only while it has no open batch.
const retiredTryMillis = 600_000

// vaultUnder returns a numbered chain's vault under a key.
func (s *State) vaultUnder(chain, key string) custody.Watch {
	vaults := s.allVaults(chain)
	return vaults[slices.IndexFunc(vaults, func(w custody.Watch) bool { return w.Key == key })]
}

// numberingVault returns the vault whose key and number an outflow's transaction uses.
func (s *State) numberingVault(o core.Outflow, chain string) (custody.Watch, bool) {
	if from, ok := s.Watched.Get(chain + "/" + o.From); ok {
		return s.vaultUnder(chain, from.Key), true
	}
	return s.Custody.Vault(chain, address.RoleHot)
}

// retiredVault is a vault under a retired key, with the outflows that concern it.
type retiredVault struct {
	custody.Watch
	sending  []core.Outflow // in unsettled batches under its key
	queued   []core.Outflow // the moves and sweeps that it will number
	incoming []core.Outflow // queued or unsettled, and paid to it
}

// unsettled returns the batches of a chain that are open or on hold.
func (s *State) unsettled(chain string) (all []batches.Batch) {
	for _, id := range slices.Concat(s.Live.Keys(), s.OnHold.Keys()) {
		if b := s.Batches.At(id); b.Kind == batches.BatchPay && b.Chain == chain {
			all = append(all, b)
		}
	}
	return all
}

func (s *State) retiredVault(w custody.Watch) retiredVault {
	v, paidAt := retiredVault{Watch: w}, s.signer(w).Address
	for _, b := range s.unsettled(w.Chain) {
		o := s.Outflows.At(b.Outflows[0])
		if b.Key == w.Key {
			v.sending = append(v.sending, o)
		}
		if o.To == paidAt {
			v.incoming = append(v.incoming, o)
		}
	}
	for _, id := range s.Queued(w.Chain) {
		switch o := s.Outflows.Row(id); {
		case o.Account != "":
		case o.To == paidAt:
			v.incoming = append(v.incoming, *o)
		case s.Watched.At(w.Chain+"/"+o.From).Key == w.Key:
			v.queued = append(v.queued, *o)
		}
	}
	return v
}

// changing reports whether an open transaction changes the vault's recorded balance of an asset.
// Later deposits never do, apart from their fees, so strangers cannot delay a rotation.
func (v retiredVault) changing(asset string) bool {
	return slices.ContainsFunc(v.sending, func(o core.Outflow) bool { return o.Asset == asset && o.Kind != core.OutflowSweep }) ||
		slices.ContainsFunc(v.incoming, func(o core.Outflow) bool { return o.Asset == asset && o.Kind != core.OutflowGas })
}

// paysFees reports whether an asset is the coin in which a vault pays for all of its transactions.
func paysFees(a core.AssetParam) bool { return address.ChainOf(a.Chain).Float && a.Token == "" }

// mayTake is the most that outflows are expected to take of an asset from the vault that numbers them.
func mayTake(a core.AssetParam, outflows ...core.Outflow) (sum fixed.Int) {
	for _, o := range outflows {
		if o.Asset == a.ID && o.Kind != core.OutflowSweep {
			sum = plus(sum, o.Gross)
		}
		switch {
		case !paysFees(a):
		case o.Gas == 0:
			sum = plus(sum, fixed.New(address.ChainOf(a.Chain).Most))
		default:
			sum = plus(sum, fixed.New(o.Gas+o.Gas/2)) // A retry pays the fee rate of its own time.
		}
	}
	return sum
}

// lacksFees returns how much a retired vault lacks to pay for further outflows beside its open ones.
func (s *State) lacksFees(v retiredVault, further ...core.Outflow) fixed.Int {
	native, _ := s.Native(v.Chain)
	if !paysFees(native) {
		return fixed.Int{}
	}
	need := plus(fixed.New(address.ChainOf(v.Chain).Keeps), mayTake(native, slices.Concat(v.sending, further)...))
	return minus(need, plus(s.vaultBalance(v.Address, native), s.Senders.At(v.Address).Gas))
}

// awaitsRecount reports whether it is in doubt what a vault holds of an asset or of the coin for its fees.
func (s *State) awaitsRecount(w custody.Watch, a core.AssetParam) bool {
	return slices.ContainsFunc(s.Custody.SpentWith(a), func(asset string) bool { return s.Senders.At(w.Address).Holding(asset).Recount })
}

func (numberedPlanner) planMoves(x *Execution, chain string) {
	s := x.State
	for _, w := range s.Custody.AllRetiredVaults(chain) {
		v := s.retiredVault(w)
		for _, tokens := range []bool{true, false} { // The move of the native coin leaves the fees of the others.
			for _, a := range s.Assets {
				if a.Chain == chain && (a.Token != "") == tokens && (s.holdsInBooks(w, a) || slices.ContainsFunc(v.queued, isMoveOf(a.ID))) {
					x.queueNumberedMove(v, a)
					v = s.retiredVault(w)
				}
			}
		}
		x.refillFeeReserve(v)
	}
	x.planEvacuation(chain)
}

func isMoveOf(asset string) func(core.Outflow) bool {
	return func(o core.Outflow) bool { return o.Kind == core.OutflowMove && o.Asset == asset }
}

// queueNumberedMove keeps one move of an asset queued for as long as a retired vault has an amount
// that is worth it, and then writes off the rest.
func (x *Execution) queueNumberedMove(v retiredVault, a core.AssetParam) {
	s, w := x.State, v.Watch
	if slices.ContainsFunc(v.sending, isMoveOf(a.ID)) {
		return
	}
	var move core.Outflow
	if i := slices.IndexFunc(v.queued, isMoveOf(a.ID)); i >= 0 {
		move = v.queued[i]
		v.queued = slices.Delete(v.queued, i, i+1)
	}
	amount, worth := s.movable(v, a, move)
	switch {
	case !worth:
		if move.Kind == core.OutflowMove {
			x.Move(move, core.Refunded)
		}
		if s.holdsInBooks(w, a) && !v.changing(a.ID) {
			x.writeOff(w, a)
		}
	case move.Kind != core.OutflowMove:
		hot, _ := s.Custody.Vault(a.Chain, address.RoleHot)
		x.NewOutflow(core.Outflow{Kind: core.OutflowMove, Asset: a.ID, Gross: amount, From: w.Address, To: s.signer(hot).Address})
	case s.Gas.At(GasKey(move.ID)).Fails: // The token is frozen, or a thief was first.
		s.Gas.Delete(GasKey(move.ID))
		s.requestRecount(w.Address, a.ID)
	case move.Gross != amount:
		move.Gross, move.Net = amount, amount
		s.Outflows.Put(move.ID, move)
	}
}

// movable returns how much of an asset can leave a retired vault, and whether that is worth a move.
func (s *State) movable(v retiredVault, a core.AssetParam, queued core.Outflow) (amount fixed.Int, worth bool) {
	c := address.ChainOf(a.Chain)
	amount = minus(s.vaultBalance(v.Address, a), mayTake(a, v.sending...))
	switch {
	case paysFees(a):
		amount = minus(amount, plus(fixed.New(c.Keeps+2*c.Most), mayTake(a, v.queued...))) // its own fee, and as much for later sweeps
		return amount, fixed.New(c.Most).Less(amount)
	case c.Float:
		return amount, !amount.IsZero()
	}
	fee, known := s.estimated(GasKey(queued.ID))
	if !known {
		fee = a.Gas
	}
	return amount, fixed.New(fee).Less(amount)
}

func (s *State) requestRecount(vault string, assets ...string) {
	from := s.Senders.At(vault)
	for _, asset := range assets {
		h := from.Holding(asset)
		h.Recount = true
		from = from.WithHolding(h)
	}
	s.Senders.Put(vault, from)
}

// holdsInBooks reports whether the ledger records any amount of an asset at a retired vault.
func (s *State) holdsInBooks(w custody.Watch, a core.AssetParam) bool {
	from := s.Senders.At(w.Address)
	return !from.Holding(a.ID).Amount.IsZero() || paysFees(a) && !plus(from.Float, from.Due).IsZero()
}

// writeOff writes off a remainder that is not worth a move. Otherwise the last payout of the pool
// would wait for it, and its theft would cause a halt. The payer of the asset's move bears the
// loss: the float on Solana, and the pool on ICP.
func (x *Execution) writeOff(w custody.Watch, a core.AssetParam) {
	s := x.State
	rest, pools := s.vaultBalance(w.Address, a), s.Senders.At(w.Address).Holding(a.ID).Amount
	s.addHolding(w.Address, a.ID, fixed.Int{}, pools)
	if !paysFees(a) {
		x.bookMoveFee(a, rest)
		return
	}
	old := s.Senders.At(w.Address)
	old.Gas, old.Float, old.Due = plus(old.Gas, rest), fixed.Int{}, fixed.Int{}
	s.Senders.Put(w.Address, old)
	hot, _ := s.Custody.Vault(a.Chain, address.RoleHot)
	s.Senders.Put(hot.Address, s.Senders.At(hot.Address).Spend(pools))
}

func (x *Execution) bookMoveFee(a core.AssetParam, fee fixed.Int) {
	x.State.Lending.Sync()
	x.BookFee(a.ID, fixed.Int{}, fee)
	x.State.Lending.RefreshRates()
}

// refillFor adds enough for about fifteen more sweeps to what a retired vault lacks, because the
// transfer costs as much as one.
func refillFor(chain string, lacks fixed.Int) fixed.Int {
	return plus(lacks, fixed.New(2*address.ChainOf(chain).Most))
}

// refillFeeReserve queues the transfer that lets a retired vault pay for its queued outflows.
func (x *Execution) refillFeeReserve(v retiredVault) {
	s := x.State
	lacks := s.lacksFees(v, v.queued...)
	if len(v.queued) == 0 || lacks.IsZero() || len(v.incoming) > 0 {
		return
	}
	native, _ := s.Native(v.Chain)
	amount := refillFor(v.Chain, lacks)
	if s.SweepFloat(v.Chain).Less(amount) {
		return
	}
	x.NewOutflow(core.Outflow{Kind: core.OutflowGas, Asset: native.ID, Gross: amount, To: s.signer(v.Watch).Address})
}

// spendAtRetired books lamports that have left a retired vault beside a pool's funds. The recorded
// balance is spent first. Any holder of the key can raise a transaction's fee, so the reserve is
// lowered by no more than what was planned.
func (s *State) spendAtRetired(w custody.Watch, lamports fixed.Int, planned uint64) {
	native, _ := s.Native(w.Chain)
	booked := lamports.Min(s.vaultBalance(w.Address, native))
	from := s.Senders.At(w.Address).Spend(booked)
	from.Gas = minus(from.Gas, minus(lamports, booked).Min(fixed.New(planned)))
	s.Senders.Put(w.Address, from)
}

// plannedCost is the most that the cluster's own transaction of a batch takes from the float. The
// fee rate may have risen since the estimate, and the ledger keeps no estimate of a user's payout.
func plannedCost(b batches.Batch, o core.Outflow) uint64 {
	c, tx := address.ChainOf(b.Chain), b.Newest().Numbered
	if o.Account != "" {
		return c.Most
	}
	return max(o.Gas, c.Cost(tx.Price, tx.Tip)+c.Cost(0, 0)) // A sweep has a second signature.
}

// settleNumberedMove books a final move, apart from a fee that the float pays. The pool's funds count
// as moved before the float does.
func (x *Execution) settleNumberedMove(from custody.Watch, o core.Outflow, a core.AssetParam, paid bool) {
	s := x.State
	if !paid {
		s.requestRecount(from.Address, s.Custody.SpentWith(a)...)
		return
	}
	to, _ := s.Custody.WatchedAt(a.Chain, o.To)
	pools := o.Gross.Min(s.Senders.At(from.Address).Holding(a.ID).Amount)
	s.addHolding(from.Address, a.ID, fixed.Int{}, pools)
	if s.Custody.Retired(to.Key) { // by another rotation
		s.addHolding(to.Address, a.ID, pools, o.Fee)
	}
	if paysFees(a) {
		float := storage.Must(fixed.Sub(o.Gross, pools))
		s.Senders.Put(from.Address, s.Senders.At(from.Address).Spend(float))
		s.Senders.Put(to.Address, s.Senders.At(to.Address).Receive(float))
	}
	if !o.Fee.IsZero() {
		x.bookMoveFee(a, o.Fee)
	}
}

func (numberedPlanner) unmoved(s *State, chain string) bool {
	_, listed := s.Native(chain)
	for _, w := range s.Custody.AllRetiredVaults(chain) {
		if !listed && !s.Senders.At(w.Address).Float.IsZero() {
			return true // The float can move only as an asset.
		}
		v := s.retiredVault(w)
		for _, a := range s.Assets {
			if a.Chain == chain && (s.holdsInBooks(w, a) || v.changing(a.ID)) {
				return true
			}
		}
	}
	return false
}
