package ledger

import (
	"encoding/hex"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// These tests have a large depositor take all the room under the cover limit while a loan is open.

// fillCoverLimit lowers the room under the cover limit to less than a dollar.
func (c *cluster) fillCoverLimit() {
	c.t.Helper()
	c.deposit(c.open(btcWallet(77)), "btc", PurposeSupply, c.coverRoom("btc").String())
	if room := c.coverRoom("btc"); n("2000").Less(room) {
		c.t.Fatalf("there is still room for %s sat", room)
	}
}

// coveredLoans runs a test with an ordinary and a simple loan of 37,000 USDT against 1 BTC, whose
// health factor is 1.08 at btcSound and 0.93 at btcLow.
func coveredLoans(t *testing.T, test func(t *testing.T, c *cluster, lender wallet, id AccountID)) {
	t.Run("ordinary loan", func(t *testing.T) {
		c, lender, borrower := insured(t, 4)
		c.accepts(borrower, c.borrowUSDT("37000000000"))
		c.settle()
		test(t, c, lender, accountOf(c, borrower))
	})
	t.Run("simple loan", func(t *testing.T) {
		c, lender, _ := insured(t, 4)
		c.vouch(0, 125_000_000)
		owner := btcWallet(50)
		text := c.loanText(owner, 0, func(a *address.Command) { a.Amount = c.s.Grammar().Amount("usdt.eth", "37000000000") })
		if code := c.run(Command{Intent: owner.sign(text)}); code != OK {
			t.Fatalf("open loan: %s", code)
		}
		id := loanOf(c, owner, 0)
		c.deposit(id, "btc", PurposeSupply, "100000000")
		if c.rounds(3); c.loan(id).Phase != LoanGranted {
			t.Fatalf("loan %+v", c.loan(id))
		}
		test(t, c, lender, id)
	})
}

// largestLiquidation returns the state after the largest possible liquidation, or why there is none.
func (c *cluster) largestLiquidation(lender wallet, id AccountID) (*State, Code) {
	cmd := c.liquidate(lender, "max", "", "0")
	cmd.Borrower = [16]byte(must(hex.DecodeString(id)))
	return c.preview(c.text(lender, cmd))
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
			coveredLoans(t, func(t *testing.T, c *cluster, lender wallet, id AccountID) {
				c.fillCoverLimit()
				c.deposit(id, deposit.asset, deposit.purpose, deposit.units)
				for _, price := range []string{btcLow, "4100000000000", "3900000000000"} {
					c.btcAt(price)
					for range 6 {
						if _, code := c.largestLiquidation(lender, id); code == OK {
							t.Fatalf("the loan can be liquidated at a price of %s", price)
						}
						c.refreshFees()
					}
				}
			})
		})
	}
}

// With 0.06 BTC more, the health factor at btcLow is 0.985. A first dip is then spared, and a later
// liquidation closes half of the debt. Without it, all of the debt can be closed at once.
func TestSuspendedCollateralLimitsALiquidationLikeSuppliedCollateral(t *testing.T) {
	coveredLoans(t, func(t *testing.T, c *cluster, lender wallet, id AccountID) {
		outcome := func(c *cluster) (firstDip Code, seizedSats uint64) {
			c.deposit(id, "btc", PurposeSupply, "6000000")
			c.btcAt(btcLow)
			_, firstDip = c.largestLiquidation(lender, id)
			for range 6 {
				c.refreshFees()
			}
			after, code := c.largestLiquidation(lender, id)
			if code != OK {
				t.Fatalf("the liquidation is rejected with %s", code)
			}
			return firstDip, unitsOf(lendingOf(c.s).SuppliedIn(id, "btc")) - unitsOf(lendingOf(after).SuppliedIn(id, "btc"))
		}
		wantDip, wantSeized := outcome(c.apart())
		c.fillCoverLimit()
		if dip, seized := outcome(c); dip != wantDip || seized > wantSeized+wantSeized/100 {
			t.Errorf("with a full cover limit, the first dip is answered with %s and %d sat are seized; with room, %s and %d sat",
				dip, seized, wantDip, wantSeized)
		}
	})
}

// A suspended balance has one reason, which is that of the latest deposit. Anybody can send dust to
// a borrower's address.
func TestDustDoesNotHideCollateralThatTheCoverLimitSuspended(t *testing.T) {
	coveredLoans(t, func(t *testing.T, c *cluster, lender wallet, id AccountID) {
		c.fillCoverLimit()
		c.deposit(id, "btc", PurposeSupply, "6000000")
		outcome := func(c *cluster) (firstDip Code, seized fixed.Int) {
			c.btcAt(btcLow)
			_, firstDip = c.largestLiquidation(lender, id)
			for range 6 {
				c.refreshFees()
			}
			after, code := c.largestLiquidation(lender, id)
			if code != OK {
				t.Fatalf("the liquidation is rejected with %s", code)
			}
			return firstDip, must(fixed.Sub(lendingOf(c.s).SuppliedIn(id, "btc"), lendingOf(after).SuppliedIn(id, "btc")))
		}
		wantDip, wantSeized := outcome(c.apart())
		dust := must(fixed.Sub(c.s.Pools.at("btc").Param.MinSupply, fixed.New(1)))
		c.deposit(id, "btc", PurposeSupply, dust.String())
		reason := c.s.Suspense.at(id + "/btc").Reason
		if dip, seized := outcome(c); dip != wantDip || unitsOf(seized) > unitsOf(wantSeized)+unitsOf(wantSeized)/100 {
			t.Errorf("after a gift of %s sat (reason %s), the first dip is answered with %s and %s sat are seized; without it, %s and %s sat",
				dust, reason, dip, seized, wantDip, wantSeized)
		}
	})
}
