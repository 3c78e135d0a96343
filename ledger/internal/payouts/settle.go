package payouts

import (
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// SettleBatch settles the outflows of a batch according to its final transaction.
func (x *Execution) SettleBatch(b batches.Batch, a batches.Attempt, f FinalFact) {
	defer x.State.trackHoldings(b, f)()
	plannerOf(b.Chain).settle(x, b, a, f)
	parts := split(f.Fee, len(b.Outflows))
	for i, id := range b.Outflows {
		x.settle(b, x.State.Outflows.At(id), a, f, parts[i])
	}
}

// split divides a fee evenly into n parts, and adds the remainder to the first (spec: outflows W7).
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

// settle settles one outflow of a batch whose final transaction is known. cost is the outflow's
// share of the network fee, in the native asset.
func (x *Execution) settle(b batches.Batch, o core.Outflow, a batches.Attempt, f FinalFact, cost fixed.Int) {
	s := x.State
	o.TxID = f.TxID
	s.Outflows.Put(o.ID, o)
	paid, mined := f.Outcome == OutcomePaid, o.State == core.Mined
	mined = mined || s.Version >= 3 && o.State == core.Hold && b.Spent != nil // it was mined before it was held
	if paid {
		o = x.Move(o, core.Paid)
	} else {
		s.noteUnpaid(o, f)
		o = x.Move(o, core.UnpaidProven)
	}
	taken := fixed.Int{}                         // the network fee that was paid in the outflow's own asset
	if a.Bitcoin != nil && len(o.Carries) == 0 { // A deposit to a retired address pays for its own move.
		taken = cost
		x.settleTier(o, b, paid, Sats(cost))
	}
	if o.Kind == core.OutflowSweep || o.Kind == core.OutflowGas {
		defer s.sweepEnded(o)
	}
	asset, _ := s.Asset(o.Asset)
	if o.OwnCoin(asset) || o.Account != "" && asset.PaysItself() {
		taken = s.afterFloat(b, a, o, f.Outcome, cost)
	}
	switch {
	case o.Kind == core.OutflowReturn:
		x.endReturn(o, f.Outcome)
	case o.Kind == core.OutflowMove && !core.IsUTXO(b.Chain), o.Kind == core.OutflowGas && core.Numbered(b.Chain):
		if !paid { // The planner's settle has booked it, and planMoves makes the next one.
			x.Move(o, core.Refunded)
		}
	case o.RefillsGasVault() && !paid:
		x.dropGas(o)
	case o.Kind == core.OutflowGas:
		if paid {
			x.gasFinal(o, s.heightOf(b.Chain, f))
		}
		if paid != mined { // It became final before it was attested as mined, or was mined and failed.
			x.gasArrived(o, paid)
		}
		if !paid {
			if b.Cancel == core.VoteRefund {
				o.Waited = s.Millis // The network has refused it (backsOff).
			}
			x.Move(o, core.Queued)
		}
	case o.Kind == core.OutflowMerge && core.IsEVM(b.Chain): // It only used up a nonce.
		x.Move(o, core.Refunded)
	case (o.Kind == core.OutflowMerge || o.Kind == core.OutflowMove) && !paid:
		x.Move(o, core.Refunded) // It moved nothing, and the next one selects coins again.
		x.FreeHeir(o.ID)
		x.BookFee(o.Asset, fixed.Int{}, taken)
		s.Lending.RefreshRates()
	case o.Kind == core.OutflowSweep:
		sweeperOf(asset.Chain).settleSweep(x, o, f, cost)
	case paid && o.Account == "": // The treasury pays for a transfer between vaults.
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
		// The token caused the revert, since the recipient's code never runs. The payout is
		// estimated again, and the float bears the wasted gas.
		if o.Binding < MaxReverts {
			x.Move(o, core.Queued)
		} else {
			x.Refund(o, fixed.Int{}, false)
		}
	case f.Outcome == OutcomeReverted, s.chargesExpiry(o, a, f):
		x.avoid(o)
		x.giveBack(o, cost, taken)
	case f.Outcome == OutcomeExpired && o.Binding >= MaxReverts && !s.Host.Restored(a.Epoch):
		x.refundExpired(o, s.Version >= 3) // a payee can make every attempt fail, so no interest is waived
		x.BookFee(o.Asset, fixed.Int{}, taken)
		s.Lending.RefreshRates()
	case b.Cancel == core.VoteRefund:
		x.Refund(o, fixed.Int{}, false)
		x.BookFee(o.Asset, fixed.Int{}, taken)
		s.Lending.RefreshRates()
	case b.Cancel == "" && failsForGood(s.PlanGates(o)):
		if a.FloatPays {
			x.Refund(o, fixed.Int{}, true)
		} else {
			x.giveBack(o, cost, taken)
		}
	default:
		// The payout is proven unpaid and still owed, so it is requeued for a new anchor, which on
		// Bitcoin is its heir. The pool bears the cost of the cancel, unless a float pays it.
		o = x.Move(o, core.Queued)
		x.BookFee(o.Asset, fixed.Int{}, taken)
		s.Lending.RefreshRates()
	}
}

func (s *State) isToken(o core.Outflow) bool {
	a, _ := s.Asset(o.Asset)
	return a.Token != ""
}

// giveBack refunds a payout that failed through its account's fault. The account pays the network
// fee up to its Max fee, and the pool pays the rest (spec: outflows §4.5, lending §11.4). taken is
// the amount that left custody in the outflow's own asset.
func (x *Execution) giveBack(o core.Outflow, cost, taken fixed.Int) {
	spent, code := x.State.costIn(o, cost)
	if code != core.OK {
		spent = o.MaxFee
	}
	spent = core.Lesser(spent, o.MaxFee)
	if o.Kind == core.OutflowBorrow && x.State.Lending.Host.Escrowed(o.Account).Account && x.State.Has(core.UnpaidEscrows) {
		spent = fixed.Int{} // It could not be settled from the escrow's coins.
	}
	x.Refund(o, spent, true)
	x.State.recordFee(o.Asset, spent, fixed.Int{})
	x.BookFee(o.Asset, fixed.Int{}, taken)
	x.State.Lending.RefreshRates()
}
