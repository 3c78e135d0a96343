package ledger_test

import (
	"encoding/hex"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// insured is lent with a cover limit of 125% and external bonds of 200,000 USD among the three
// smallest. Its 150,000 USD of supply leave room for 10,000 USD.
func insured(t *testing.T, version uint64) (c *Cluster, lender, borrower Wallet) {
	t.Helper()
	c, lender, borrower = Lent(t, quick, guarded, func(g *Genesis) { g.Version, g.Params.DeviationBps = version, 10_000 })
	for i, sats := range []uint64{100_000_000, 150_000_000, 150_000_000, 900_000_000} {
		vouch(c, i, sats)
	}
	c.Voted(SetProposal("", "theft_cover_bps", "12500"))
	c.Refresh()
	return c, lender, borrower
}

func coverRoom(c *Cluster, pool string) fixed.Int {
	room, _ := c.State.CoverRoomIn(pool)
	return room
}

// wantFullCover fails unless the external bonds could pay the claims of all accounts.
func wantFullCover(c *Cluster) {
	c.T.Helper()
	var claims fixed.Int
	for id := range c.State.Accounts.All() {
		stake, _ := c.State.Stake(id)
		claims = AddCapped(claims, stake)
	}
	if cover := c.State.TheftCover(); cover.Less(claims) {
		c.T.Errorf("claims of %s exceed the cover of %s", claims, cover)
	}
}

func TestCoverRoomIsExactlyWhatCanBeSupplied(t *testing.T) {
	c, _, borrower := insured(t, NewestRules)
	id, room := AccountOf(c, borrower), coverRoom(c, "btc")
	if room.Less(fixed.New(19_900_000)) || fixed.New(20_000_000).Less(room) {
		t.Fatalf("there is room for %s sat, want 10,000 USD", room)
	}
	over := c.Apart()
	over.Deposit(id, "btc", PurposeSupply, AddCapped(room, fixed.New(1)).String())
	if e := At(&over.State.Suspense, id+"/btc"); e.Reason != string(Uncovered) {
		t.Errorf("one satoshi more than the room: %+v", e)
	}
	if got := coverRoom(over, "btc"); got != room {
		t.Errorf("suspense changes the room from %s to %s", room, got)
	}
	c.Deposit(id, "btc", PurposeSupply, room.String())
	if c.State.Suspense.Len() != 0 || !coverRoom(c, "btc").IsZero() || c.State.TheftCoverBps() != 12_500 {
		t.Errorf("after a deposit of the room: %d in suspense, room %s, cover %d", c.State.Suspense.Len(), coverRoom(c, "btc"), c.State.TheftCoverBps())
	}
}

// Thieves could otherwise borrow the pool's cash and supply it again, any number of times.
func TestBorrowingFreesNoCoverRoom(t *testing.T) {
	for version, frees := range map[uint64]bool{3: true, NewestRules: false} {
		c, _, borrower := insured(t, version)
		c.Accepts(borrower, c.BorrowUSDT("30000000000"))
		c.Settle()
		id := c.Open(ETHWallet(7))
		c.Deposit(id, "usdt.eth", PurposeSupply, "30000000000")
		if supplied := !LendingOf(c.State).SupplyShares(id, "usdt.eth").IsZero(); supplied != frees {
			t.Errorf("protocol version %d: the borrowed coins are supplied: %v", version, supplied)
		}
	}
}

func TestWithdrawalFreesCoverRoomOnlyWhenItIsPaid(t *testing.T) {
	c, _, borrower := insured(t, NewestRules)
	room := coverRoom(c, "btc")
	c.WithdrawBTC(borrower, "40000000")
	c.Restart()
	if got := coverRoom(c, "btc"); got != room {
		t.Errorf("an open withdrawal changes the room from %s to %s", room, got)
	}
	c.Settle()
	if got := coverRoom(c, "btc"); !near(got, AddCapped(room, fixed.New(40_000_000))) {
		t.Errorf("the room was %s, and is %s after a withdrawal of 0.4 BTC", room, got)
	}
}

func TestOverpaymentIsSubjectToTheCoverLimit(t *testing.T) {
	for version, suspended := range map[uint64]bool{3: false, NewestRules: true} {
		c, _, borrower := insured(t, version)
		id := AccountOf(c, borrower)
		c.Accepts(borrower, c.BorrowUSDT("100000000"))
		c.Settle()
		c.Deposit(id, "usdt.eth", PurposeRepay, "900000000000")
		if got := At(&c.State.Suspense, id+"/usdt.eth").Reason == string(Uncovered); got != suspended || At(&c.State.Accounts, id).Indebted() {
			t.Errorf("protocol version %d: the excess is suspended: %v; positions %+v", version, got, At(&c.State.Accounts, id).Positions)
		}
	}
}

func TestCanceledLoanThatWasRepaidIsSubjectToTheCoverLimit(t *testing.T) {
	c, lender, _ := insured(t, NewestRules)
	id, payout := AccountOf(c, lender), c.State.NextOutflow
	c.Accepts(lender, c.Payout(address.ActionBorrow, "btc", "90000000", PayeeBTC(1), "10000"))
	c.All(KindInflow, c.InflowTo(id, "btc", PurposeRepay, "90000000"))
	c.Accepts(lender, address.Command{Action: address.ActionCancelOutflow, Outflow: payout})
	if e := At(&c.State.Suspense, id+"/btc"); e.Reason != string(Uncovered) || !near(e.Amount, fixed.New(90_000_000)) {
		t.Errorf("suspense %+v, positions %+v", e, At(&c.State.Accounts, id).Positions)
	}
	if cover := c.State.TheftCoverBps(); cover < 12_500 {
		t.Errorf("the cover fell to %d", cover)
	}
}

func TestAssetWithoutAPriceDoesNotFitUnderTheCoverLimit(t *testing.T) {
	c, lender, _ := insured(t, NewestRules)
	LendingOf(c.State).Prices.Delete("usdt.eth")
	if why, _ := LendingOf(c.State).Supply(AccountOf(c, lender), "usdt.eth", Num("900000000000")); why != string(Uncovered) || !coverRoom(c, "usdt.eth").IsZero() {
		t.Errorf("suspended for %q, with room for %s", why, coverRoom(c, "usdt.eth"))
	}
}

// The loan is saved, but the rest of a large deposit does not become a claim on the bonds.
func TestRescueSuppliesOnlyWhatTheLoanNeedsBeyondTheCoverLimit(t *testing.T) {
	c, _, borrower := insured(t, NewestRules)
	id := AccountOf(c, borrower)
	c.Accepts(borrower, c.BorrowUSDT("37000000000"))
	c.Settle()
	c.Deposit(id, "btc", PurposeSupply, "10000000000")
	c.Prices("4500000000000", "250000000000", "100000000")
	c.Refresh()
	c.Refresh()
	h, _ := c.State.Health(id)
	if left := At(&c.State.Suspense, id+"/btc").Amount; !h.Healthy() || left.Less(Num("9990000000")) {
		t.Errorf("health factor %v, %s of 100 BTC left in suspense", h.HF, left)
	}
	wantFullCover(c)
}

func TestSimpleLoanNeedsCoverRoomForItsCollateral(t *testing.T) {
	c, lender, _ := insured(t, NewestRules)
	owner := BTCWallet(50)
	text := c.LoanText(owner, 0)
	if code := c.Run(Command{Intent: owner.Sign(text)}); code != Uncovered {
		t.Fatalf("1 BTC of collateral with room for 0.2: %s", code)
	}
	if r := c.State.Refusal(Must(c.State.Read(text)), Uncovered); r.Limit != "12500" || r.Found == "0" {
		t.Errorf("the rejection does not name the theft cover: %+v", r)
	}

	vouch(c, 0, 125_000_000)
	c.State.Params.LoanWindowSeconds = 60
	id := openLoan(c, owner, 0)
	if q := c.State.QuoteLoanCollateral(id, nil); q.Code != OK {
		t.Errorf("the quote while there is room: %s", q.Code)
	}
	c.Deposit(AccountOf(c, lender), "btc", PurposeSupply, "100000000")
	if q := c.State.QuoteLoanCollateral(id, nil); q.Code != Uncovered {
		t.Errorf("the quote after another deposit took the room: %s", q.Code)
	}
	c.Deposit(id, "btc", PurposeSupply, "100000000")
	c.Tick(c.State.Params.LoanWindowSeconds * 1000)
	c.Rounds(3)
	c.Mine(Bitcoin, 12)
	c.Rounds(3)
	if l := c.Loan(id); l.Phase != LoanReturned || Has(&c.State.Suspense, id+"/btc") {
		t.Errorf("the suspended collateral did not go back: %+v", l)
	}
}

func TestSimpleLoanReturnsAnOverpaymentThatTheCoverLimitSuspended(t *testing.T) {
	r := borrowReturning(t)
	r.State.Params.TheftCoverBps = 12_500
	r.Deposit(r.id, "usdt.eth", PurposeRepay, "20500000000")
	r.Rounds(5)
	if got := r.returned("usdt.eth"); len(got) != 1 || got[0].Kind != OutflowRefund || got[0].State != Paid || len(r.returned("btc")) != 1 {
		t.Errorf("the overpayment: %+v; the collateral: %+v", got, r.returned("btc"))
	}
}

func TestLoweringTheCoverLimitWaitsAndCanBeVetoed(t *testing.T) {
	for version, want := range map[uint64]struct {
		delay     uint64
		objection Code
		decided   string
	}{3: {5_000, NotAllowed, DecidedDone}, NewestRules: {40_000, OK, DecidedVetoed}} {
		c, lender, _ := insured(t, version)
		c.State.Params.LowerSeconds = 40
		p := SetProposal("", "theft_cover_bps", "0")
		if lower, higher := c.State.Terms(p), c.State.Terms(SetProposal("", "theft_cover_bps", "20000")); lower.DelayMillis != want.delay || higher.DelayMillis != 5_000 {
			t.Errorf("protocol version %d: a lower limit waits %d ms, a higher one %d", version, lower.DelayMillis, higher.DelayMillis)
		}
		c.Carried(p)
		code := c.Ask(lender, object(p.Hash()))
		if c.Tick(41_000); code != want.objection || c.LastDecided().How != want.decided {
			t.Errorf("protocol version %d: the objection is answered with %s, and the proposal is %s", version, code, c.LastDecided().How)
		}
	}
}

// The tests below have a large depositor take all the room under the cover limit while a loan is open.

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
		c, lender, borrower := insured(t, NewestRules)
		c.Accepts(borrower, c.BorrowUSDT("37000000000"))
		c.Settle()
		test(t, c, lender, AccountOf(c, borrower))
	})
	t.Run("simple loan", func(t *testing.T) {
		c, lender, _ := insured(t, NewestRules)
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
