package ledger_test

import (
	"testing"

	"github.com/coffer-network/coffer/internal/ledgerdriver"
	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// inflatedLamports is what the Solana adapter estimates at 60 lamports for each compute unit.
const inflatedLamports = 5_460_320

func estimateOnSolana(c *NumberedCluster, lamports uint64) {
	usual := c.Gas
	c.Gas = func(a GasAsk) uint64 {
		if a.Chain == Solana {
			return lamports
		}
		return usual(a)
	}
}

// A borrower adds 30,000 USDC on Solana before the price falls. A high priority fee must not remove that protection.
func TestHighEstimateOfASweepStillProtectsItsBorrower(t *testing.T) {
	for name, estimate := range map[string]uint64{"usual fee": MarkerFor + 10_000, "high fee": inflatedLamports} {
		t.Run(name, func(t *testing.T) {
			c := OnFourChains(t)
			lender, borrower := ETHWallet(1), BTCWallet(2)
			c.RefreshFees()
			c.Accepts(borrower, c.BorrowUSDT("37000000000"))
			c.Time(1000)
			c.Pay(c.Payment())

			estimateOnSolana(&c, estimate)
			c.All(KindInflow, c.InflowTo(AccountOf(c.Cluster, borrower), "usdc.sol", PurposeSupply, "30000000000"))
			c.Time(5000)
			for _, btc := range []uint64{48_000, 46_000, 44_000} {
				c.Tick(15_000)
				usd := map[string]uint64{"btc": btc, "eth": 2_500, "usdt.eth": 1, "icp": 5, "sol": 150, "usdc.sol": 1, "usdc.icp": 1}
				c.All(KindPrice, ledgerdriver.Prices(c.State, c.State.Time()/15, usd))
			}
			if code := wouldLiquidate(c.Cluster, lender, borrower); code != Grace {
				t.Errorf("a liquidation is answered with %q, want %s", code, Grace)
			}
		})
	}
}

// A high priority fee says nothing about the payee, so the address must stay usable.
func TestHighEstimateOfAPayoutDoesNotBlockItsAddress(t *testing.T) {
	c := OnFourChains(t)
	user := ETHWallet(7)
	c.Supplied(user, "sol", "10000000000", MarkerFor+10_000)
	estimateOnSolana(&c, inflatedLamports)
	o := c.Withdraws(user, "sol", "1000000000", PayeeSOL, "10000000")

	estimateOnSolana(&c, MarkerFor+10_000)
	c.Time(60_000)
	if code := c.Ask(user, c.Payout(address.ActionWithdraw, "sol", "1000000000", PayeeSOL, "10000000")); code != OK {
		t.Errorf("the first withdrawal became %v, and the next one, at the usual fee, is answered with %s", o.State, code)
	}
}
