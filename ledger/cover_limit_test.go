package ledger

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// insured is lent with a cover limit of 125% and external bonds of 200,000 USD among the three
// smallest. Its 150,000 USD of supply leave room for 10,000 USD.
func insured(t *testing.T, version uint64) (c *cluster, lender, borrower wallet) {
	t.Helper()
	c, lender, borrower = lent(t, quick, guarded, func(g *Genesis) { g.Version, g.Params.DeviationBps = version, 10_000 })
	for i, sats := range []uint64{100_000_000, 150_000_000, 150_000_000, 900_000_000} {
		c.vouch(i, sats)
	}
	c.voted(setting1("", "theft_cover_bps", "12500"))
	c.refresh()
	return c, lender, borrower
}

func (c *cluster) coverRoom(pool string) fixed.Int {
	room, _ := c.s.CoverRoomIn(pool)
	return room
}

// wantFullCover fails unless the external bonds could pay the claims of all accounts.
func (c *cluster) wantFullCover() {
	c.t.Helper()
	var claims fixed.Int
	for id := range c.s.Accounts.All() {
		stake, _ := c.s.stake(id)
		claims = addCapped(claims, stake)
	}
	if cover := c.s.TheftCover(); cover.Less(claims) {
		c.t.Errorf("claims of %s exceed the cover of %s", claims, cover)
	}
}

func TestCoverRoomIsExactlyWhatCanBeSupplied(t *testing.T) {
	c, _, borrower := insured(t, 4)
	id, room := accountOf(c, borrower), c.coverRoom("btc")
	if room.Less(fixed.New(19_900_000)) || fixed.New(20_000_000).Less(room) {
		t.Fatalf("there is room for %s sat, want 10,000 USD", room)
	}
	over := c.apart()
	over.deposit(id, "btc", PurposeSupply, addCapped(room, fixed.New(1)).String())
	if e := over.s.Suspense.at(id + "/btc"); e.Reason != string(Uncovered) {
		t.Errorf("one satoshi more than the room: %+v", e)
	}
	if got := over.coverRoom("btc"); got != room {
		t.Errorf("suspense changes the room from %s to %s", room, got)
	}
	c.deposit(id, "btc", PurposeSupply, room.String())
	if c.s.Suspense.len() != 0 || !c.coverRoom("btc").IsZero() || c.s.TheftCoverBps() != 12_500 {
		t.Errorf("after a deposit of the room: %d in suspense, room %s, cover %d", c.s.Suspense.len(), c.coverRoom("btc"), c.s.TheftCoverBps())
	}
}

// Thieves could otherwise borrow the pool's cash and supply it again, any number of times.
func TestBorrowingFreesNoCoverRoom(t *testing.T) {
	for version, frees := range map[uint64]bool{3: true, 4: false} {
		c, _, borrower := insured(t, version)
		c.accepts(borrower, c.borrowUSDT("30000000000"))
		c.settle()
		id := c.open(ethWallet(7))
		c.deposit(id, "usdt.eth", PurposeSupply, "30000000000")
		if supplied := !lendingOf(c.s).SupplyShares(id, "usdt.eth").IsZero(); supplied != frees {
			t.Errorf("protocol version %d: the borrowed coins are supplied: %v", version, supplied)
		}
	}
}

func TestWithdrawalFreesCoverRoomOnlyWhenItIsPaid(t *testing.T) {
	c, _, borrower := insured(t, 4)
	room := c.coverRoom("btc")
	c.withdrawBTC(borrower, "40000000")
	c.restart()
	if got := c.coverRoom("btc"); got != room {
		t.Errorf("an open withdrawal changes the room from %s to %s", room, got)
	}
	c.settle()
	if got := c.coverRoom("btc"); !near(got, addCapped(room, fixed.New(40_000_000))) {
		t.Errorf("the room was %s, and is %s after a withdrawal of 0.4 BTC", room, got)
	}
}

func TestOverpaymentIsSubjectToTheCoverLimit(t *testing.T) {
	for version, suspended := range map[uint64]bool{3: false, 4: true} {
		c, _, borrower := insured(t, version)
		id := accountOf(c, borrower)
		c.accepts(borrower, c.borrowUSDT("100000000"))
		c.settle()
		c.deposit(id, "usdt.eth", PurposeRepay, "900000000000")
		if got := c.s.Suspense.at(id+"/usdt.eth").Reason == string(Uncovered); got != suspended || c.s.Accounts.at(id).Indebted() {
			t.Errorf("protocol version %d: the excess is suspended: %v; positions %+v", version, got, c.s.Accounts.at(id).Positions)
		}
	}
}

func TestCanceledLoanThatWasRepaidIsSubjectToTheCoverLimit(t *testing.T) {
	c, lender, _ := insured(t, 4)
	id, payout := accountOf(c, lender), c.s.NextOutflow
	c.accepts(lender, c.payout(address.ActionBorrow, "btc", "90000000", payeeBTC(1), "10000"))
	c.all(KindInflow, c.inflowTo(id, "btc", PurposeRepay, "90000000"))
	c.accepts(lender, address.Command{Action: address.ActionCancelOutflow, Outflow: payout})
	if e := c.s.Suspense.at(id + "/btc"); e.Reason != string(Uncovered) || !near(e.Amount, fixed.New(90_000_000)) {
		t.Errorf("suspense %+v, positions %+v", e, c.s.Accounts.at(id).Positions)
	}
	if cover := c.s.TheftCoverBps(); cover < 12_500 {
		t.Errorf("the cover fell to %d", cover)
	}
}

func TestAssetWithoutAPriceDoesNotFitUnderTheCoverLimit(t *testing.T) {
	c, lender, _ := insured(t, 4)
	c.s.Prices.delete("usdt.eth")
	if why, _ := lendingOf(c.s).Supply(accountOf(c, lender), "usdt.eth", n("900000000000")); why != string(Uncovered) || !c.coverRoom("usdt.eth").IsZero() {
		t.Errorf("suspended for %q, with room for %s", why, c.coverRoom("usdt.eth"))
	}
}

// The loan is saved, but the rest of a large deposit does not become a claim on the bonds.
func TestRescueSuppliesOnlyWhatTheLoanNeedsBeyondTheCoverLimit(t *testing.T) {
	c, _, borrower := insured(t, 4)
	id := accountOf(c, borrower)
	c.accepts(borrower, c.borrowUSDT("37000000000"))
	c.settle()
	c.deposit(id, "btc", PurposeSupply, "10000000000")
	c.prices("4500000000000", "250000000000", "100000000")
	c.refresh()
	c.refresh()
	h, _ := c.s.Health(id)
	if left := c.s.Suspense.at(id + "/btc").Amount; !h.Healthy() || left.Less(n("9990000000")) {
		t.Errorf("health factor %v, %s of 100 BTC left in suspense", h.HF, left)
	}
	c.wantFullCover()
}

func TestSimpleLoanNeedsCoverRoomForItsCollateral(t *testing.T) {
	c, lender, _ := insured(t, 4)
	owner := btcWallet(50)
	text := c.loanText(owner, 0)
	if code := c.run(Command{Intent: owner.sign(text)}); code != Uncovered {
		t.Fatalf("1 BTC of collateral with room for 0.2: %s", code)
	}
	if r := c.s.Refusal(must(c.s.Read(text)), Uncovered); r.Limit != "12500" || r.Found == "0" {
		t.Errorf("the rejection does not name the theft cover: %+v", r)
	}

	c.vouch(0, 125_000_000)
	c.s.Params.LoanWindowSeconds = 60
	id := c.openLoan(owner, 0)
	if q := c.s.QuoteLoanCollateral(id, nil); q.Code != OK {
		t.Errorf("the quote while there is room: %s", q.Code)
	}
	c.deposit(accountOf(c, lender), "btc", PurposeSupply, "100000000")
	if q := c.s.QuoteLoanCollateral(id, nil); q.Code != Uncovered {
		t.Errorf("the quote after another deposit took the room: %s", q.Code)
	}
	c.deposit(id, "btc", PurposeSupply, "100000000")
	c.tick(c.s.Params.LoanWindowSeconds * 1000)
	c.rounds(3)
	if l := c.loan(id); l.Phase != LoanReturned || c.s.Suspense.has(id+"/btc") {
		t.Errorf("the suspended collateral did not go back: %+v", l)
	}
}

func TestSimpleLoanReturnsAnOverpaymentThatTheCoverLimitSuspended(t *testing.T) {
	r := borrowReturning(t)
	r.s.Params.TheftCoverBps = 12_500
	r.deposit(r.id, "usdt.eth", PurposeRepay, "20500000000")
	r.rounds(5)
	if got := r.returned("usdt.eth"); len(got) != 1 || got[0].Kind != OutflowRefund || got[0].State != Paid || len(r.returned("btc")) != 1 {
		t.Errorf("the overpayment: %+v; the collateral: %+v", got, r.returned("btc"))
	}
}

func TestLoweringTheCoverLimitWaitsAndCanBeVetoed(t *testing.T) {
	for version, want := range map[uint64]struct {
		delay     uint64
		objection Code
		decided   string
	}{3: {5_000, NotAllowed, DecidedDone}, 4: {40_000, OK, DecidedVetoed}} {
		c, lender, _ := insured(t, version)
		c.s.Params.LowerSeconds = 40
		p := setting1("", "theft_cover_bps", "0")
		if lower, higher := c.s.Terms(p), c.s.Terms(setting1("", "theft_cover_bps", "20000")); lower.DelayMillis != want.delay || higher.DelayMillis != 5_000 {
			t.Errorf("protocol version %d: a lower limit waits %d ms, a higher one %d", version, lower.DelayMillis, higher.DelayMillis)
		}
		c.carried(p)
		code := c.ask(lender, object(p.Hash()))
		if c.tick(41_000); code != want.objection || c.lastDecided().How != want.decided {
			t.Errorf("protocol version %d: the objection is answered with %s, and the proposal is %s", version, code, c.lastDecided().How)
		}
	}
}
