package lending

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// RequestLimit is the largest amount that one request may name now.
type RequestLimit struct {
	Amount fixed.Int
	// By is the code with which a larger amount is rejected. If Amount is zero, it is the code
	// with which the pool's minimum is rejected.
	By core.Code
}

// MaxRepayFromSupply is the most debt that the account's own supply of a pool can repay now.
func (s *State) MaxRepayFromSupply(id core.AccountID, pool string) fixed.Int {
	v := s.Host.Synced(id)
	paid, code := v.Host.View().RepayFromSupply(id, pool, fixed.Int{}, true)
	if code == core.DeficitLimit {
		left, _ := v.MayWithdraw(v.Accounts.At(id), v.Pools.At(pool))
		paid, code = v.Host.View().RepayFromSupply(id, pool, left, false)
	}
	if code != core.OK {
		return fixed.Int{}
	}
	return paid
}
