package payouts

import (
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// RetiredDepositFee returns what an amount at a retired deposit address is expected to lose on its
// way to the newest vault. It returns false if the amount stays there at the current fees.
func (s *State) RetiredDepositFee(a core.AssetParam, at string, amount fixed.Int) (fee fixed.Int, moves bool) {
	if core.IsUTXO(a.Chain) {
		coins, rate := []custody.Coin{s.Custody.NewCoin(address.OnNetwork(a.Chain, ""), at, Sats(amount), 0)}, s.Rates.At(a.Chain).Rate
		return fixed.New(s.moveFee(coins, rate)), s.depositWorthMoving(coins[0], rate)
	}
	cost, code := s.ExpectedSweepCost(a, at)
	least, _ := s.SweepLeast(at, a.ID)
	funded := cost.float.IsZero() || !s.unfunded(a.Chain, at)
	return plus(cost.Stays, cost.Charge), code == core.OK && funded && !amount.Less(least)
}
