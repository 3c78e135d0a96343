package ledger

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// refundBeforeWriteOff refunds a borrower's queued withdrawals and borrows if the liquidation
// would write off debt. Only that debt keeps them from passing the gates. The answer is HALTED
// while one of them may have been paid in a history that the ledger does not know.
func (x *execution) refundBeforeWriteOff(r Request, amount fixed.Int) Code {
	s, borrower := x.s, core.Hex16(r.Borrower)
	if s.Version < 3 || s.Accounts.at(borrower).Outflows == 0 {
		return OK
	}
	if l, code := s.View().lending().Liquidate(r.account, borrower, r.Pool, r.CollateralPool, amount); code != OK || len(l.BadDebt) == 0 {
		return OK
	}
	for _, id := range s.Queue.keys() {
		o := s.Outflows.rw.Row(id)
		if o.Account != borrower || o.Kind == OutflowRefund {
			continue
		}
		if s.quenching() || s.OutflowsHalt != "" && o.Binding != 0 {
			return Halted
		}
		x.payouts().Refund(*o, fixed.Int{}, true)
	}
	return OK
}
