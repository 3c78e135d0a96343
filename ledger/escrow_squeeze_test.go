package ledger_test

import (
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// Under the model genesis, a lender supplies 60,000 USDT, of which 30,000 are lent at a variable rate. A second
// user takes 50,000 in escrow loans, and ends with 20,000 of that supplied. The pool then has no cash.
func TestEscrowBorrowerGainsNothingByEmptyingThePool(t *testing.T) {
	const pool = ledgertest.USDTPool
	m := ledgertest.NewMarket(t, ledgertest.UnderRules(ledger.NewestRules), ledgertest.WithEscrows)
	passDays := func(days int) {
		for range days {
			rounds := ledgertest.MarketDay - ledgertest.MarketMinute
			m.Round += rounds
			m.State.Millis += uint64(rounds) * 15_000
			m.State.Raw = m.State.Millis
			m.Run(ledgertest.MarketMinute)
		}
	}
	owed := func(ids ...ledger.AccountID) (sum float64) {
		for _, id := range ids {
			sum += m.Coins(pool, ledgertest.LendingOf(m.State).Owed(id, pool))
		}
		return sum
	}
	m.Funded(pool, 60_000)
	borrower := m.Funded("sol", 900)
	m.PaidWithin(ledgertest.MarketHour, m.Take(borrower, address.ActionBorrow, pool, 30_000))
	passDays(1)

	// The second user's own deposit keeps the utilization below its optimum while the loans are granted.
	greedy, wallet := m.Funded(pool, 27_000), ledgertest.BTCWallet(500)
	var escrows []ledger.AccountID
	for nonce := range uint64(2) {
		text := m.EscrowText(wallet, nonce, func(c *address.Command) {
			c.Blocks, c.Collateral = 335*144, m.State.Grammar().Amount("btc", "50000000")
		})
		m.Ok(m.Cluster.Run(ledger.Command{Intent: wallet.Sign(text)}))
		id := ledgertest.EscrowOf(m.Cluster, wallet, nonce)
		coin := m.EscrowCoin(id, 50_000_000)
		m.Run(ledgertest.MarketHour + 10*ledgertest.MarketMinute)
		m.Attest(ledger.KindInflow, coin)
		for i := range 2 {
			m.Attest(ledger.KindCosign, m.Acknowledgment(id, i))
		}
		m.Run(20 * ledgertest.MarketMinute)
		escrows = append(escrows, id)
	}
	m.PaidWithin(ledgertest.MarketHour, m.Take(greedy, address.ActionWithdraw, pool, m.Coins(pool, ledgertest.At(&m.State.Pools, pool).Cash)))

	supply, fixedDebt, variableDebt := m.Has(greedy, pool), owed(escrows...), owed(borrower.ID)
	passDays(7)
	earned, paid := m.Has(greedy, pool)-supply, owed(escrows...)-fixedDebt
	if earned > paid || fixedDebt < 50_000 {
		t.Errorf("in a week, a user who owes %.0f USDT and supplies %.0f pays %.0f and earns %.0f; the other borrower pays %.0f on %.0f, and the pool's cash is %g",
			fixedDebt, supply, paid, earned, owed(borrower.ID)-variableDebt, variableDebt, m.Coins(pool, ledgertest.At(&m.State.Pools, pool).Cash))
	}
}
