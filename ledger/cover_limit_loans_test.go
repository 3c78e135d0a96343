package ledger_test

import (
	"encoding/hex"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// These tests have a large depositor take all the room under the cover limit while a loan is open.

// fillCoverLimit lowers the room under the cover limit to less than a dollar.
func fillCoverLimit(c *Cluster) {
	c.T.Helper()
	c.Deposit(c.Open(BTCWallet(77)), "btc", PurposeSupply, coverRoom(c, "btc").String())
	if room := coverRoom(c, "btc"); Num("2000").Less(room) {
		c.T.Fatalf("there is still room for %s sat", room)
	}
}

// coveredLoans runs a test with an ordinary and a simple loan of 37,000 USDT against 1 BTC, whose
// health factor is 1.08 at btcSound and 0.93 at btcLow.
func coveredLoans(t *testing.T, test func(t *testing.T, c *Cluster, lender Wallet, id AccountID)) {
	t.Run("ordinary loan", func(t *testing.T) {
		c, lender, borrower := insured(t, 4)
		c.Accepts(borrower, c.BorrowUSDT("37000000000"))
		c.Settle()
		test(t, c, lender, AccountOf(c, borrower))
	})
	t.Run("simple loan", func(t *testing.T) {
		c, lender, _ := insured(t, 4)
		vouch(c, 0, 125_000_000)
		owner := BTCWallet(50)
		text := c.LoanText(owner, 0, func(a *address.Command) { a.Amount = c.State.Grammar().Amount("usdt.eth", "37000000000") })
		if code := c.Run(Command{Intent: owner.Sign(text)}); code != OK {
			t.Fatalf("open loan: %s", code)
		}
		id := LoanOf(c, owner, 0)
		c.Deposit(id, "btc", PurposeSupply, "100000000")
		if c.Rounds(3); c.Loan(id).Phase != LoanGranted {
			t.Fatalf("loan %+v", c.Loan(id))
		}
		test(t, c, lender, id)
	})
}

// largestLiquidation returns the state after the largest possible liquidation, or why there is none.
func largestLiquidation(c *Cluster, lender Wallet, id AccountID) (*State, Code) {
	cmd := liquidateCommand(c, lender, "max", "", "0")
	cmd.Borrower = [16]byte(Must(hex.DecodeString(id)))
	return c.Preview(c.Text(lender, cmd))
}

func TestSufficientDepositSavesALoanUnderAFullCoverLimit(t *testing.T) {
	for name, deposit := range map[string]struct {
		asset, units string
		purpose      Purpose
	}{
		"added collateral":                {"btc", "20000000", PurposeSupply},
		"repayment":                       {"usdt.eth", "10000000000", PurposeRepay},
		"repayment to the supply address": {"usdt.eth", "10000000000", PurposeSupply},
	} {
		t.Run(name, func(t *testing.T) {
			coveredLoans(t, func(t *testing.T, c *Cluster, lender Wallet, id AccountID) {
				fillCoverLimit(c)
				c.Deposit(id, deposit.asset, deposit.purpose, deposit.units)
				for _, price := range []string{btcLow, "4100000000000", "3900000000000"} {
					btcAt(c, price)
					for range 6 {
						if _, code := largestLiquidation(c, lender, id); code == OK {
							t.Fatalf("the loan can be liquidated at a price of %s", price)
						}
						c.RefreshFees()
					}
				}
			})
		})
	}
}

// With 0.06 BTC more, the health factor at btcLow is 0.985. A first dip is then spared, and a later
// liquidation closes half of the debt. Without it, all of the debt can be closed at once.
func TestSuspendedCollateralLimitsALiquidationLikeSuppliedCollateral(t *testing.T) {
	coveredLoans(t, func(t *testing.T, c *Cluster, lender Wallet, id AccountID) {
		outcome := func(c *Cluster) (firstDip Code, seizedSats uint64) {
			c.Deposit(id, "btc", PurposeSupply, "6000000")
			btcAt(c, btcLow)
			_, firstDip = largestLiquidation(c, lender, id)
			for range 6 {
				c.RefreshFees()
			}
			after, code := largestLiquidation(c, lender, id)
			if code != OK {
				t.Fatalf("the liquidation is rejected with %s", code)
			}
			return firstDip, unitsOf(LendingOf(c.State).SuppliedIn(id, "btc")) - unitsOf(LendingOf(after).SuppliedIn(id, "btc"))
		}
		wantDip, wantSeized := outcome(c.Apart())
		fillCoverLimit(c)
		if dip, seized := outcome(c); dip != wantDip || seized > wantSeized+wantSeized/100 {
			t.Errorf("with a full cover limit, the first dip is answered with %s and %d sat are seized; with room, %s and %d sat",
				dip, seized, wantDip, wantSeized)
		}
	})
}

// A suspended balance has one reason, which is that of the latest deposit. Anybody can send dust to
// a borrower's address.
func TestDustDoesNotHideCollateralThatTheCoverLimitSuspended(t *testing.T) {
	coveredLoans(t, func(t *testing.T, c *Cluster, lender Wallet, id AccountID) {
		fillCoverLimit(c)
		c.Deposit(id, "btc", PurposeSupply, "6000000")
		outcome := func(c *Cluster) (firstDip Code, seized fixed.Int) {
			btcAt(c, btcLow)
			_, firstDip = largestLiquidation(c, lender, id)
			for range 6 {
				c.RefreshFees()
			}
			after, code := largestLiquidation(c, lender, id)
			if code != OK {
				t.Fatalf("the liquidation is rejected with %s", code)
			}
			return firstDip, Must(fixed.Sub(LendingOf(c.State).SuppliedIn(id, "btc"), LendingOf(after).SuppliedIn(id, "btc")))
		}
		wantDip, wantSeized := outcome(c.Apart())
		dust := Must(fixed.Sub(At(&c.State.Pools, "btc").Param.MinSupply, fixed.New(1)))
		c.Deposit(id, "btc", PurposeSupply, dust.String())
		reason := At(&c.State.Suspense, id+"/btc").Reason
		if dip, seized := outcome(c); dip != wantDip || unitsOf(seized) > unitsOf(wantSeized)+unitsOf(wantSeized)/100 {
			t.Errorf("after a gift of %s sat (reason %s), the first dip is answered with %s and %s sat are seized; without it, %s and %s sat",
				dust, reason, dip, seized, wantDip, wantSeized)
		}
	})
}
