package ledger

import "github.com/coffer-network/coffer/ledger/fixed"

// RequestLimit is the largest amount that one request may name now.
type RequestLimit struct {
	Amount fixed.Int
	// By is the code with which a larger amount is rejected. It is OK if Amount is zero.
	By Code
}

// BorrowLimit is MaxBorrow within the hourly outflow cap.
func (s *State) BorrowLimit(id AccountID, pool string) RequestLimit {
	return s.payoutLimit(id, pool, s.MaxBorrow(id, pool), func(v *State, amount fixed.Int) Code {
		_, code := v.borrow(id, pool, amount)
		return code
	})
}

// WithdrawLimit is MaxWithdraw within the hourly outflow cap.
func (s *State) WithdrawLimit(id AccountID, pool string) RequestLimit {
	return s.payoutLimit(id, pool, s.MaxWithdraw(id, pool), func(v *State, amount fixed.Int) Code {
		_, code := v.withdraw(id, pool, amount, false)
		return code
	})
}

func (s *State) payoutLimit(id AccountID, pool string, most fixed.Int, try func(*State, fixed.Int) Code) RequestLimit {
	if most.IsZero() {
		return RequestLimit{By: OK}
	}
	if s.overHour(pool, most) {
		hour, _ := s.Capacities(pool)
		return RequestLimit{hour, OutflowCap}
	}
	return RequestLimit{most, try(s.synced(id).View(), addCapped(most, fixed.New(1)))}
}

// MaxRepayFromSupply is the most debt that the account's own supply of a pool can repay now.
func (s *State) MaxRepayFromSupply(id AccountID, pool string) fixed.Int {
	v := s.synced(id)
	paid, code := v.View().repayFromSupply(id, pool, fixed.Int{}, true)
	if code == DeficitLimit {
		left, _ := v.mayWithdraw(v.Accounts.at(id), v.Pools.at(pool))
		paid, code = v.View().repayFromSupply(id, pool, left, false)
	}
	if code != OK {
		return fixed.Int{}
	}
	return paid
}
