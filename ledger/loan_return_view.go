package ledger

import "github.com/coffer-network/coffer/ledger/fixed"

// ReturnState is the progress of the automatic return of one asset.
type ReturnState string

// The states of a return.
const (
	ReturnPending    ReturnState = "PENDING"    // the loan is not repaid yet
	ReturnConfirming ReturnState = "CONFIRMING" // a Bitcoin deposit is not final yet
	ReturnWaiting    ReturnState = "WAITING"    // an attempt is scheduled
	ReturnSending    ReturnState = "SENDING"    // a payout is under way
	ReturnComplete   ReturnState = "COMPLETE"   // nothing is left that is worth its fee
	ReturnFailed     ReturnState = "FAILED"     // before protocol version 6: a payout was refunded, so the owner has to withdraw
)

// ReturnView is the automatic return of one asset.
type ReturnView struct {
	Pool    string
	To      string // CAIP-10
	MaxFee  fixed.Int
	State   ReturnState
	Waits   Code   // why the last attempt paid nothing, in ReturnWaiting
	Outflow uint64 // the newest payout; 0 if none
	Retry   uint64 // in ReturnWaiting, the ledger time from which a refunded payout is repeated, ms; 0 if none
}

// Returns describes the automatic return of a loan: first the collateral, then the overpayment
// if the loan names an address for it. It is empty for other accounts.
func (s *State) Returns(id AccountID) []ReturnView {
	l := s.Loans.at(id)
	if !l.hasReturn() {
		return nil
	}
	var views []ReturnView
	for _, leg := range l.returnLegs() {
		v := ReturnView{Pool: leg.pool, To: leg.to, MaxFee: leg.maxFee, Outflow: leg.Outflow}
		last := s.lastPayout(l, leg)
		supplied, suspended := s.heldForReturn(id, leg.pool)
		empty, open := supplied.IsZero() && suspended.IsZero(), last != Paid && last != Refunded
		held := supplied.Max(suspended)
		v.MaxFee = v.MaxFee.Max(s.feeLimit(l, leg, held))
		// Such an overpayment is still sent if fees fall, but nobody should wait for it.
		small := leg.Code == FeeTooHigh && leg.pool != l.CollateralPool && !leg.maxFee.Less(held)
		switch {
		case last == Refunded && !s.persists(l):
			if v.State = ReturnFailed; empty {
				v.State = ReturnComplete
			}
		case open && leg.Outflow != 0:
			v.State = ReturnSending
		case !l.Return.Repaid:
			v.State = ReturnPending
		case empty || small || leg.Code == OK && !open:
			v.State = ReturnComplete
		case leg.Code == retryPending || s.Millis < leg.Retry:
			v.State, v.Retry = ReturnWaiting, leg.Retry
		case leg.Code == notFinal || s.repaymentPending(id, l):
			v.State = ReturnConfirming
		default:
			if v.State = ReturnWaiting; leg.Code != OK {
				v.Waits = leg.Code
			}
		}
		views = append(views, v)
	}
	return views
}
