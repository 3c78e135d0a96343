package ledger

import (
	"strings"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// EventPlacement is emitted when a placement enters a phase. Its Amount is the debt. Its Note is the PlacementPhase,
// followed by a space and the RecallReason if there is one.
const EventPlacement = "placement"

// PlacementTermBlocks is how long a coin can be kept, about 90 days. The term exposes lost keys, and frees room for others.
const PlacementTermBlocks = 12_960

// RecallReason is the reason why a placement became DUE.
type RecallReason string

// The values of RecallReason.
const (
	RecallSpent       RecallReason = "spent"       // the coin was spent
	RecallUtilization RecallReason = "utilization" // the pool needs its bitcoin
	RecallTerm        RecallReason = "term"        // the coin was kept for PlacementTermBlocks
	RecallSettlement  RecallReason = "settlement"  // a liquidation, a filled offer or a repayment from supply changed the debt
	RecallUnbacked    RecallReason = "unbacked"    // the ledger knows no coin for a part of the debt
)

// KindPlacementSpent is the attestation that carries a PlacementSpent, from protocol version 6 on.
const KindPlacementSpent = core.KindPlacementSpent

// PlacementSpent attests that a custodian's coin is not among the unspent outputs of the member's chain node.
//
// It names no transaction and needs no finality, because it only starts a deadline, and a spend that a reorganization
// removes was still signed by the custodian. Members therefore watch no custodian's address, and need no history: a
// new member can answer at once, and gifts to that address concern nobody.
type PlacementSpent struct {
	Account  AccountID `cbor:"1,keyasint"`
	Outpoint string    `cbor:"2,keyasint"`
}

func (x *execution) placementSpent(m MemberID, f PlacementSpent) Code {
	s := x.s
	if !s.Has(core.Custodians) {
		return Malformed
	}
	if p := s.Placements.at(f.Account); p.Phase == PlacementKept && p.Outpoint == f.Outpoint &&
		x.committee().CountFact(m, KindPlacementSpent, f, s.Epoch().Q()) {
		x.recall(f.Account, RecallSpent)
	}
	return OK
}

// putPlacement stores a placement that has entered a phase.
func (x *execution) putPlacement(id AccountID, p Placement) {
	if x.s.Placements.put(id, p); p.Phase == PlacementEnded {
		x.s.Placements.delete(id)
	}
	owed := lendingOf(x.s).Owed(id, placedPool)
	x.emit(Event{Name: EventPlacement, Account: id, Asset: placedPool, Amount: owed.String(), Note: strings.TrimSpace(string(p.Phase) + " " + string(p.Reason))})
}

// followPlacements runs after every log entry and task, so it does not matter how a payout or a debt has changed.
func (x *execution) followPlacements(before *State) {
	s := x.s
	if s.Placements.len() == 0 {
		return
	}
	for w := s.Accounts.rw.Written; w != nil && w != before.Accounts.rw.Written; w = w.Before {
		if p, ok := s.Placements.get(w.Id); ok {
			x.followPlacement(w.Id, p)
		}
	}
}

func (x *execution) followPlacement(id AccountID, p Placement) {
	s := x.s
	payout, sending := s.Outflows.at(p.Outflow), p.Phase == PlacementSending
	switch {
	case !s.owesPlacement(id, p) || sending && payout.State != Paid && !payout.Reserves():
		x.chargeInterest(id, p)
		x.putPlacement(id, Placement{Phase: PlacementEnded})
	case sending && payout.State == Paid:
		x.keepCoin(id, p, payout)
	case p.Phase == PlacementKept && p.Principal.Less(lendingOf(s).Owed(id, placedPool)): // New debt must not be free.
		x.recall(id, RecallUnbacked)
	}
}

// keepCoin ends the interest of a placement whose payout is final.
func (x *execution) keepCoin(id AccountID, p Placement, payout Outflow) {
	s := x.s
	// A vote may have recorded the payout without its transaction, or have debited the account meanwhile.
	if p.Outpoint, p.Sats = s.outputOf(payout); p.Outpoint == "" || s.owesBeyond(id, payout) {
		x.makeDue(id, p, RecallUnbacked)
		return
	}
	x.lend(func(s *State) (string, Code) {
		_, code := lendingOf(s).FixRate(id, placedPool, 0, fixed.Max, fixed.Int{})
		return "", code
	})
	p.Phase, p.Principal = PlacementKept, s.Accounts.at(id).Position(placedPool).Debt // At the zero rate, a share is a satoshi.
	p.Kept = s.Tips.at(Bitcoin).Height
	p.PaidTo = p.Kept
	x.putPlacement(id, p)
}

// owesBeyond reports whether an account's variable debt exceeds a borrow with its interest by more than a small rest.
func (s *State) owesBeyond(id AccountID, borrow Outflow) bool {
	lent := must(fixed.MulDivCeil(borrow.Minted, s.Pools.at(placedPool).BorrowIndex, fixed.Ray)).Max(borrow.Gross)
	return !subFloored(lendingOf(s).Owed(id, placedPool), lent).Less(fixed.New(leastPlacedSats))
}

// outputOf returns the output of a paid Bitcoin payout, or "" if the ledger has not planned its transaction.
func (s *State) outputOf(o Outflow) (outpoint string, sats uint64) {
	for _, a := range s.Batches.at(o.Batch).Attempts {
		if a.Bitcoin == nil || a.Bitcoin.TxID() != o.TxID {
			continue
		}
		for i, out := range a.Bitcoin.Outputs {
			if out.Outflow == o.ID {
				return custody.Outpoint(o.TxID, i), out.Sats
			}
		}
	}
	return "", 0
}

// recall makes an account's placement DUE if it is KEPT.
func (x *execution) recall(id AccountID, why RecallReason) {
	if p := x.s.Placements.at(id); p.Phase == PlacementKept {
		x.chargeInterest(id, p)
		x.makeDue(id, p, why)
	}
}

func (x *execution) makeDue(id AccountID, p Placement, why RecallReason) {
	p.Phase, p.Reason, p.Deadline = PlacementDue, why, x.s.Millis+p.ReturnSeconds*1000
	x.putPlacement(id, p)
}

// chargeInterest gives the debt of a placement the variable rate. The caller must then change its phase.
func (x *execution) chargeInterest(id AccountID, p Placement) {
	if p.Phase == PlacementKept {
		x.lend(func(s *State) (string, Code) { return "", lendingOf(s).ReleaseRate(id, placedPool) })
	}
}

// MaxRepayFromSupply is the most debt that the account's own supply of a pool can repay now.
func (s *State) MaxRepayFromSupply(id, pool string) fixed.Int {
	if p := s.Placements.at(id); p.Phase == PlacementKept && pool == placedPool { // The request recalls the coin first.
		s = s.View()
		lendingOf(s).ReleaseRate(id, pool)
		s.Placements.delete(id)
	}
	return lendingOf(s).MaxRepayFromSupply(id, pool)
}

// reviewPlacements recalls coins and enforces deadlines. It runs at every accrual, also during a halt.
func (x *execution) reviewPlacements() {
	s := x.s
	lendingOf(s).Sync()
	pool, tip := s.Pools.at(placedPool), s.Tips.at(Bitcoin).Height
	needed := lending.DebtAt(pool, s.RecallBps()).Less(pool.Borrowed())
	halted, outage := s.ReturnsHalted(), s.Catching || s.unobserved(Bitcoin)
	for _, id := range s.Placements.keys() {
		p := s.Placements.at(id)
		if halted {
			p.Excused = s.newGraceEnd() * 1000
			s.Placements.put(id, p)
		}
		due := p.Phase == PlacementDue
		switch {
		case p.Phase == PlacementKept && needed:
			x.recall(id, RecallUtilization)
		case p.Phase == PlacementKept && p.Kept+PlacementTermBlocks <= tip:
			x.recall(id, RecallTerm)
		case due && halted:
			p.Deadline = s.Millis + p.ReturnSeconds*1000
			s.Placements.put(id, p)
		case due && outage: // The deadline only stands still, because one member can cause a short outage.
			sinceAccrual := (s.Time()/lending.AccrualSeconds - s.LastTick) * lending.AccrualSeconds * 1000
			p.Deadline = min(max(p.Deadline+sinceAccrual, s.Millis+1), s.Millis+p.ReturnSeconds*1000)
			s.Placements.put(id, p)
		case due && p.Deadline <= s.Millis && !s.returnAttested(id, p):
			p.Phase = PlacementDefaulted
			x.putPlacement(id, p)
		}
	}
}

// ReturnsHalted reports whether custodians should send nothing, because the pool's keys or its chain may be unsafe.
// Their deadlines start again when that ends.
func (s *State) ReturnsHalted() bool {
	return s.Pools.has(placedPool) && s.stopped(placedPool) || s.quenching()
}

// excusedUntil returns the end of the grace period that a custodian has for being told to send nothing, in ledger time, ms.
func (s *State) excusedUntil(id AccountID) uint64 {
	switch p := s.Placements.row(id); {
	case p == nil:
		return 0
	case s.ReturnsHalted():
		return s.Millis + MaxDelayMillis // No delay lasts longer.
	default:
		return p.Excused
	}
}

// RecallBps returns the utilization of the Bitcoin pool above which all coins are recalled.
func (s *State) RecallBps() uint64 {
	return min(s.Params.CustodianShareBps*3/2, s.Pools.at(placedPool).Param.Opt)
}

// returnAttested reports whether deposits that are attested but not credited would end a placement. Such a deposit is
// at an address from before a key rotation, and waits for the cluster to move it.
func (s *State) returnAttested(id AccountID, p Placement) bool {
	owed := lendingOf(s).Owed(id, placedPool)
	for _, in := range s.incomingFor(id) {
		if in.Asset == placedPool {
			owed = subFloored(owed, in.Amount)
		}
	}
	return owed.Less(p.leastDebt())
}
