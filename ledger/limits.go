package ledger

import "github.com/coffer-network/coffer/ledger/fixed"

// BorrowLimit is MaxBorrow within the hourly outflow cap.
func (s *State) BorrowLimit(id AccountID, pool string) RequestLimit {
	return s.payoutLimit(id, pool, s.MaxBorrow(id, pool), func(v *State, amount fixed.Int) Code {
		_, code := v.lending().Borrow(id, pool, amount)
		return code
	})
}

// WithdrawLimit is MaxWithdraw within the hourly outflow cap.
func (s *State) WithdrawLimit(id AccountID, pool string) RequestLimit {
	return s.payoutLimit(id, pool, s.MaxWithdraw(id, pool), func(v *State, amount fixed.Int) Code {
		_, code := v.lending().Withdraw(id, pool, amount, false)
		return code
	})
}

func (s *State) payoutLimit(id AccountID, pool string, most fixed.Int, try func(*State, fixed.Int) Code) RequestLimit {
	if most.IsZero() {
		return RequestLimit{By: OK}
	}
	if s.payouts().OverHour(pool, most) {
		hour, _ := s.Capacities(pool)
		return RequestLimit{hour, OutflowCap}
	}
	return RequestLimit{most, try(s.synced(id).View(), addCapped(most, fixed.New(1)))}
}
