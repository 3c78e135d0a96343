package payouts

import (
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// NewOutflow queues an outflow. The caller has moved what pays it.
func (x *Execution) NewOutflow(o core.Outflow) core.Outflow {
	s := x.State
	o.ID, o.State, o.Created = *s.NextOutflow, core.Queued, s.Millis
	if o.Net.IsZero() {
		o.Net = o.Gross
	}
	*s.NextOutflow++
	if o.Asset == custody.BtcAsset && o.Account != "" && s.Version < 3 { // later rules wait for the plan, which costs a fee
		o.Mapped = s.mapAddress(o.To)
	}
	if o.Boosted = s.boosts(o); o.Boosted {
		x.accrueBoost(o)
	}
	s.Outflows.Put(o.ID, o)
	s.Queue.Put(o.ID, o.Created)
	if o.Account != "" {
		acc := s.Accounts.At(o.Account)
		acc.Outflows++
		s.Accounts.Put(acc.ID, acc)
	}
	x.Emit(core.Event{Name: "outflow", Account: o.Account, Asset: o.Asset, Amount: o.Gross.String(), Outflow: o.ID, Note: o.Kind.String()})
	return o
}

// Move takes an outflow along one arrow of the picture.
func (x *Execution) Move(o core.Outflow, to core.OutflowState) core.Outflow {
	if !slices.Contains(outflowArrows[o.State], to) {
		panic(fmt.Sprintf("payout %d: invalid state transition from %s to %s", o.ID, o.State, to))
	}
	s := x.State
	o.State = to
	s.Queue.Delete(o.ID)
	switch to {
	case core.Queued:
		o.Binding, o.Batch = o.Binding+1, 0
		s.Queue.Put(o.ID, o.Created)
	case core.Paid, core.Refunded:
		o.Closed = s.Millis
		if o.Account != "" {
			acc := s.Accounts.At(o.Account)
			acc.Outflows--
			s.Accounts.Put(acc.ID, acc)
		}
	}
	s.Outflows.Put(o.ID, o)
	x.Emit(core.Event{Name: "outflow-state", Account: o.Account, Asset: o.Asset, Outflow: o.ID, Batch: o.Batch, Note: to.String()})
	return o
}

// Refund gives an account back what an outflow did not pay. own: it failed for
// a reason of the account's (its gates, its destination), so no interest is
// waived and what the chain took is the account's (spec: lending §11.4).
func (x *Execution) Refund(o core.Outflow, spent fixed.Int, own bool) {
	s := x.State
	s.Lending.Sync()
	var code core.Code
	if own {
		code = s.Lending.OutflowRevert(o, spent)
	} else {
		code = s.Lending.OutflowFail(o)
	}
	if code != core.OK {
		panic(fmt.Sprintf("refund payout %d: %s", o.ID, code))
	}
	s.Lending.RefreshRates()
	x.Move(s.Outflows.At(o.ID), core.Refunded)
	if o.Boosted {
		x.returnBoost(o)
	}
	x.FreeHeir(o.ID)
	s.Host.ForgetUnplanned(o)
}

// BatchOf returns an open batch that facts may speak about.
func (s *State) BatchOf(id, body uint64) (batches.Batch, batches.Attempt, bool) {
	b, ok := s.Batches.Get(id)
	if !ok || b.Kind != batches.BatchPay || b.Done {
		return batches.Batch{}, batches.Attempt{}, false
	}
	if core.Numbered(b.Chain) { // whichever of its transactions it was
		return b, b.Newest(), true
	}
	a, ok := b.Body(body)
	return b, a, ok
}

// Spent: the anchor of a batch is spent in the best chain.
func (x *Execution) Spent(m core.MemberID, f SpentFact) core.Code {
	s := x.State
	if len(f.Block) > core.MaxTextInFacts {
		return core.Malformed
	}
	b, a, ok := s.BatchOf(f.Batch, f.Body)
	if !ok && !(f.Foreign && s.Live.Has(f.Batch)) || b.Spent != nil && !f.Foreign {
		return core.OK // already settled, or known: after a fork, unmined comes first
	}
	if !x.committee().CountFact(m, core.KindSpent, f, s.Committee.Epoch().Q()) {
		return core.OK
	}
	if f.Foreign {
		b = s.Batches.At(f.Batch)
		x.Hold(b, batches.HeldForeign, f.Height, x.State.Custody.Cause(core.CauseForeignSpend, b.Anchor))
		return core.OK
	}
	b.Spent = &batches.Spend{Body: a.Body, Height: f.Height, Block: f.Block}
	s.Batches.Put(b.ID, b)
	for _, id := range b.Outflows {
		if o := s.Outflows.At(id); o.State == core.Planned || o.State == core.Cancelling {
			x.Move(o, core.Mined)
			x.gasArrived(o, true)
		}
	}
	return core.OK
}

// Unmined: the block of an attested spend left the best chain before finality.
func (x *Execution) Unmined(m core.MemberID, f UnminedFact) core.Code {
	s := x.State
	b, ok := s.Batches.Get(f.Batch)
	if !ok || b.Done || b.Spent == nil || b.Spent.Block != f.Block {
		return core.OK
	}
	if !x.committee().CountFact(m, core.KindUnmined, f, s.Committee.Epoch().Q()) {
		return core.OK
	}
	b.Spent = nil
	s.Batches.Put(b.ID, b)
	again := core.Planned
	if b.Newest().Cancels() {
		again = core.Cancelling
	}
	for _, id := range b.Outflows {
		if o := s.Outflows.At(id); o.State == core.Mined {
			x.Move(o, again)
			x.gasArrived(o, false)
		}
	}
	return core.OK
}

// Hold stops everything about a batch: only a vote leaves it.
func (x *Execution) Hold(b batches.Batch, cause batches.HoldCause, height uint64, why string) {
	b.Held, b.HeldAt = cause, height
	x.State.Batches.Put(b.ID, b)
	for _, id := range b.Outflows {
		if o := x.State.Outflows.At(id); o.State != core.Paid && o.State != core.Refunded && o.State != core.Hold {
			x.Move(o, core.Hold)
		}
	}
	x.State.Committee.CloseBatch(b.ID)
	if x.State.Held(b) {
		x.State.OnHold.Put(b.ID, x.State.Millis)
	}
	if cause == batches.HeldForeign {
		x.Host.Hidden(b)
	}
	halted := "" // everything
	if o := x.State.Outflows.At(b.Outflows[0]); cause == batches.HeldUnclear && x.State.isToken(o) && x.State.Version >= 2 {
		halted = o.Asset // its own trouble
	}
	x.State.Custody.SetHalt(halted, "HOLD: "+why)
	x.Emit(core.Event{Name: "hold", Batch: b.ID, Note: why})
}

// Final: the anchor is spent beyond the finality depth. Only now does anything
// become paid, unpaid, spendable or owed again.
func (x *Execution) Final(m core.MemberID, f FinalFact) core.Code {
	s := x.State
	if len(f.TxID) > core.MaxTextInFacts || len(f.Block) > core.MaxTextInFacts {
		return core.Malformed
	}
	b, a, ok := s.BatchOf(f.Batch, f.Body)
	if !ok {
		return core.OK
	}
	switch f.Outcome {
	case OutcomePaid, OutcomeUnclear:
		if a.Cancels() {
			return core.Malformed // it pays nobody
		}
	case OutcomeSelf:
		if !a.Cancels() {
			return core.Malformed
		}
	case OutcomeReverted:
		if a.Bitcoin != nil || core.Numbered(b.Chain) {
			return core.Malformed // no transaction there fails in a block, or it uses nothing up
		}
	case OutcomeExpired:
		if !core.Numbered(b.Chain) {
			return core.Malformed
		}
		if f.Body != a.Body {
			return core.OK // another attempt was planned meanwhile, which may still pay
		}
	default:
		return core.Malformed
	}
	if o := s.Outflows.At(b.Outflows[0]); f.Kept != nil &&
		(s.Version < 2 || f.Outcome != OutcomePaid || o.Kind != core.OutflowSweep || f.Kept.IsZero() || !f.Kept.Less(o.Gross)) {
		return core.Malformed
	}
	if !x.committee().CountFact(m, core.KindFinal, f, s.Committee.Epoch().Q()) {
		return core.OK
	}
	if f.Outcome == OutcomeUnclear {
		x.Hold(b, batches.HeldUnclear, f.Height, s.Custody.Cause(core.CauseNoPayment, f.TxID))
		return core.OK
	}
	defer x.Moves(b.Chain, f.Height)()
	s.Committee.CloseBatch(b.ID)
	x.SettleBatch(b, a, f)
	return core.OK
}

// SettleBatch closes the outflows of a batch by the transaction that is final.
func (x *Execution) SettleBatch(b batches.Batch, a batches.Attempt, f FinalFact) {
	switch {
	case a.Bitcoin != nil:
		x.finalBitcoin(b, a, f)
	case a.Ethereum != nil:
		x.finalEthereum(b, a, f)
	default:
		x.finalNumbered(b, f)
	}
	parts := split(f.Fee, len(b.Outflows))
	for i, id := range b.Outflows {
		x.settle(b, x.State.Outflows.At(id), a, f, parts[i])
	}
}

// split divides what a transaction cost evenly over what it paid, the remainder
// to the first (spec: outflows W7).
func split(v fixed.Int, n int) []fixed.Int {
	var c fixed.Calc
	part := c.MulDivFloor(v, fixed.New(1), fixed.New(uint64(n)))
	parts := slices.Repeat([]fixed.Int{part}, n)
	parts[0] = c.Add(part, c.Sub(v, c.Mul(part, fixed.New(uint64(n)))))
	if c.Err() != nil {
		panic(fmt.Sprintf("split %s by %d: %v", v, n, c.Err()))
	}
	return parts
}

// settle closes one outflow of a batch whose anchor's final spend is known. cost
// is its part of what the chain took, native.
func (x *Execution) settle(b batches.Batch, o core.Outflow, a batches.Attempt, f FinalFact, cost fixed.Int) {
	s := x.State
	o.TxID = f.TxID
	s.Outflows.Put(o.ID, o)
	paid, mined := f.Outcome == OutcomePaid, o.State == core.Mined
	mined = mined || s.Version >= 3 && o.State == core.Hold && b.Spent != nil // it was mined before it was held
	if paid {
		o = x.Move(o, core.Paid)
	} else {
		o = x.Move(o, core.UnpaidProven)
	}
	taken := fixed.Int{} // what the chain took in the outflow's own asset
	if a.Bitcoin != nil {
		taken = cost
		x.settleTier(o, b, paid, Sats(cost))
	}
	if o.Kind == core.OutflowSweep || o.Kind == core.OutflowGas {
		defer s.sweepEnded(o)
	}
	asset, _ := s.Asset(o.Asset)
	if o.OwnCoin(asset) || o.Account != "" && asset.PaysItself() {
		taken = cost
	}
	switch {
	case o.Kind == core.OutflowGas:
		if paid {
			x.gasFinal(o, s.heightOf(f))
		}
		if paid != mined { // final before it was attested mined, or mined and failed
			x.gasArrived(o, paid)
		}
		if !paid {
			x.Move(o, core.Queued)
		}
	case o.Kind == core.OutflowMerge && b.Chain == core.Ethereum: // a sequence that was to be used up
		x.Move(o, core.Refunded)
	case o.Kind == core.OutflowMerge && !paid:
		x.Move(o, core.Refunded) // it moved nothing; the next one takes other coins
		x.FreeHeir(o.ID)
		x.BookFee(o.Asset, fixed.Int{}, taken)
		s.Lending.RefreshRates()
	case o.Kind == core.OutflowSweep && asset.Numbered():
		if !paid {
			x.Move(o, core.Refunded)
		}
		x.sweptNumbered(o, paid, cost)
	case o.Kind == core.OutflowSweep:
		from := s.Senders.At(o.From)
		from.Open--
		s.Senders.Put(o.From, from)
		if !paid {
			x.Move(o, core.Refunded)
		}
		var kept fixed.Int
		if f.Kept != nil {
			kept = *f.Kept
		}
		x.Host.Swept(o, paid, kept)
	case paid && o.Account == "": // from one vault of ours to another, at our own cost
		x.BookFee(o.Asset, fixed.Int{}, taken)
		s.Lending.RefreshRates()
	case paid:
		s.Lending.Sync()
		if code := s.Lending.OutflowDone(o.Asset, o.Gross); code != core.OK {
			panic(fmt.Sprintf("payout %d done: %s", o.ID, code))
		}
		x.BookFee(o.Asset, o.Fee, taken)
		s.Lending.RefreshRates()
	case f.Outcome == OutcomeReverted && s.Version >= 2 && s.isToken(o) && b.Cancel == "":
		// The token's doing, not the recipient's, whose code never runs: members are asked
		// anew whether it takes the payment. What was burnt is the float's.
		if o.Binding < MaxReverts {
			x.Move(o, core.Queued)
		} else {
			x.Refund(o, fixed.Int{}, false)
		}
	case f.Outcome == OutcomeExpired && o.Binding >= MaxReverts:
		x.Refund(o, fixed.Int{}, s.Version >= 3) // a payee can make every attempt fail, so no interest is waived
		x.BookFee(o.Asset, fixed.Int{}, taken)
		s.Lending.RefreshRates()
	case f.Outcome == OutcomeReverted:
		x.avoid(o)
		x.giveBack(o, cost, taken)
	case b.Cancel == core.VoteRefund:
		x.Refund(o, fixed.Int{}, false)
		x.BookFee(o.Asset, fixed.Int{}, taken)
		s.Lending.RefreshRates()
	case b.Cancel == "" && failsForGood(s.PlanGates(o)):
		x.giveBack(o, cost, taken)
	default:
		// Proven unpaid and still owed: another anchor, of which Bitcoin's is the heir
		// of this one. What the cancel cost is the pool's.
		o = x.Move(o, core.Queued)
		x.BookFee(o.Asset, fixed.Int{}, taken)
		s.Lending.RefreshRates()
	}
}

func (s *State) isToken(o core.Outflow) bool {
	a, _ := s.Asset(o.Asset)
	return a.Token != ""
}

// giveBack refunds what failed for a reason of the account's, which bears what
// the chain took up to its Max fee; the rest is the pool's (spec: outflows §4.5,
// lending §11.4). taken is what left custody in the outflow's own asset.
func (x *Execution) giveBack(o core.Outflow, cost, taken fixed.Int) {
	spent, code := x.State.costIn(o, cost)
	if code != core.OK {
		spent = o.MaxFee
	}
	x.Refund(o, core.Lesser(spent, o.MaxFee), true)
	x.BookFee(o.Asset, fixed.Int{}, taken)
	x.State.Lending.RefreshRates()
}

// BookFee gives the pool the client's fee less what the chain took in the
// pool's asset: a gain mints TreasuryShares, a loss burns them, and beyond them
// it is Deficit (spec: outflows §7).
func (x *Execution) BookFee(pool string, fee, taken fixed.Int) {
	s := x.State
	p := s.Pools.At(pool)
	var c fixed.Calc
	var rest fixed.Int
	if taken.Less(fee) {
		gain := c.Sub(fee, taken)
		p.Cash, p.FeeGains = c.Add(p.Cash, gain), c.Add(p.FeeGains, gain)
		p.TreasuryShares = c.Add(p.TreasuryShares, c.MulDivFloor(gain, fixed.Ray, p.SupplyIndex))
	} else if fee.Less(taken) {
		loss := c.Sub(taken, fee)
		// Cash may have been reserved for others since the plan. What it cannot bear is
		// Missing until some comes; refusing the fact would halt everything.
		p.Missing, p.FeeLosses = c.Add(p.Missing, loss), c.Add(p.FeeLosses, loss)
		p = p.SettleMissing()
		burn := core.Lesser(p.TreasuryShares, c.MulDivCeil(loss, fixed.Ray, p.SupplyIndex))
		covered := core.Lesser(loss, c.MulDivFloor(burn, p.SupplyIndex, fixed.Ray))
		p.TreasuryShares = c.Sub(p.TreasuryShares, burn)
		rest = c.Sub(loss, covered)
		p.Deficit = c.Add(p.Deficit, rest)
	}
	if err := c.Err(); err != nil {
		panic(fmt.Sprintf("book fee of pool %s: %v", pool, err))
	}
	s.Pools.Put(pool, p)
	x.lending().Bear(pool, rest)
}

// Liabilities is what the books of an asset have now and custody must hold: owed, which
// is what its pool has in cash, reserved and suspended, and the operators' floats,
// less what chains took and cash could not bear yet. They are apart because amounts
// have no sign.
func (s *State) Liabilities(a core.AssetParam) (owed, less fixed.Int) {
	var c fixed.Calc
	if p, ok := s.Pools.Get(a.ID); ok {
		owed, less = c.Add(c.Add(p.Cash, p.Reserved), p.Suspended), c.Add(p.Missing, p.Unswept)
	}
	if a.ID == custody.BtcAsset {
		owed = c.Add(owed, fixed.New(s.Two.Float))
	}
	if chain := address.ChainOf(a.Chain); chain.Float && a.Token == "" {
		for _, role := range chain.Vaults {
			if w, ok := s.Custody.Vault(a.Chain, role); ok {
				from := s.Senders.At(w.Address)
				owed, less = c.Add(owed, from.Float), c.Add(less, from.Due)
			}
		}
	}
	if c.Err() != nil {
		panic("liabilities of " + a.ID + ": " + c.Err().Error())
	}
	return owed, less
}

// Taken is what a transaction takes out of custody of an asset at most, its fee
// included: exact on Bitcoin. What goes to a vault of ours stays.
func (s *State) Taken(at batches.Attempt, a core.AssetParam) fixed.Int {
	switch {
	case at.Bitcoin != nil:
		out := at.Bitcoin.Fee
		for _, o := range at.Bitcoin.Outputs {
			if o.Outflow != 0 && s.Outflows.At(o.Outflow).Account != "" {
				out += o.Sats
			}
		}
		return fixed.New(out)
	case at.Ethereum != nil && !s.fromVault(at.Ethereum.From):
		if !a.IsNative() {
			return fixed.Int{}
		}
		// A sweep of native coins takes its gas out of them; others burn what we sent for it.
		return storage.Must(fixed.Mul(fixed.New(at.Ethereum.Gas), fixed.New(at.Ethereum.FeeCap)))
	case at.Ethereum != nil && a.Token == "":
		return storage.Must(fixed.Add(at.Ethereum.Value, storage.Must(fixed.Mul(fixed.New(at.Ethereum.Gas), fixed.New(at.Ethereum.FeeCap)))))
	case at.Ethereum != nil && at.Ethereum.To == a.Token:
		return transferred(at.Ethereum.Data)
	case at.Numbered != nil:
		return at.Numbered.Taken(a)
	}
	return fixed.Int{}
}

func (s *State) fromVault(addr string) bool {
	return slices.ContainsFunc(address.Chains(), func(c address.Chain) bool {
		return s.Watched.At(c.Name+"/"+addr).Purpose == core.PurposeVault
	})
}

// Moves notes what a fact about a block of a chain does to the books: it is called
// when the fact has come to its quorum, and what it returns when that is done.
func (x *Execution) Moves(chain string, height uint64) func() {
	type book struct{ owed, less fixed.Int }
	before := map[string]book{}
	for _, a := range x.State.Assets {
		if a.Chain == chain {
			owed, less := x.State.Liabilities(a)
			before[a.ID] = book{owed, less}
		}
	}
	return func() {
		for _, a := range x.State.Assets {
			was, ok := before[a.ID]
			if !ok {
				continue
			}
			owed, less := x.State.Liabilities(a)
			up, down := storage.Must(fixed.Add(owed, was.less)), storage.Must(fixed.Add(was.owed, less))
			in, out := storage.Must(fixed.Sub(up, core.Lesser(up, down))), storage.Must(fixed.Sub(down, core.Lesser(up, down)))
			if !in.IsZero() || !out.IsZero() {
				x.State.Custody.NoteMove(a.ID, height, in, out)
			}
		}
	}
}
