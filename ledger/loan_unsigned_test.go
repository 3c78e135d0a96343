package ledger_test

import (
	"slices"
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// unsignedLoan is a loan of 20,000 USDT against 1 BTC, whose return address is that of the owner.
type unsignedLoan struct {
	returningLoan
	text string
}

func draftUnsigned(t *testing.T, version uint64, change ...func(*address.Command)) unsignedLoan {
	t.Helper()
	c, lender, bitcoiner := Lent(t, UnderRules(version), func(g *Genesis) { g.Params.DeviationBps = 10_000 })
	u := unsignedLoan{returningLoan: returningLoan{Cluster: c, owner: BTCWallet(50), lender: lender, bitcoiner: bitcoiner}}
	u.text = c.LoanText(u.owner, 0, append(change, withAutoReturn, func(a *address.Command) {
		a.Unsigned, a.Salt, a.RefundTo = true, [16]byte{1}, u.owner.ID
		a.Account = address.UnsignedLoanID(a)
		u.id = core.Hex16(a.Account)
	})...)
	return u
}

func openUnsigned(t *testing.T) unsignedLoan {
	t.Helper()
	u := draftUnsigned(t, NewestRules)
	u.submit(OK)
	return u
}

func (u unsignedLoan) submit(want Code) {
	u.T.Helper()
	if got := u.Run(Command{Intent: &Intent{Text: u.text}}); got != want {
		u.T.Fatalf("the text is answered with %s, want %s", got, want)
	}
}

func (u unsignedLoan) fund(units string) {
	u.Deposit(u.id, "btc", PurposeSupply, units)
	u.Rounds(3)
}

func (u unsignedLoan) expectPhase(want LoanPhase) {
	u.T.Helper()
	if l := u.Loan(u.id); l.Phase != want {
		u.T.Fatalf("the loan is not %s: %+v", want, l)
	}
}

// expectReturned checks that one payout has taken all collateral to the return address.
func (u unsignedLoan) expectReturned() {
	u.T.Helper()
	u.expect(ReturnComplete, "", 1)
	if o := u.returned("btc")[0]; o.State != Paid || o.To != u.owner.ID.Address || !LendingOf(u.State).SupplyShares(u.id, "btc").IsZero() {
		u.T.Fatalf("payout %+v", o)
	}
}

func (u unsignedLoan) prune() {
	u.T.Helper()
	if u.skip(u.State.Params.LoanWindowSeconds*1000 + PruneMillis + 1); Has(&u.State.Accounts, u.id) {
		u.T.Fatal("the unfunded loan was not pruned")
	}
}

func TestUnsignedLoanIsPaidAndReturnedOnce(t *testing.T) {
	u := openUnsigned(t)
	u.fund("100000000")
	u.Restart()
	if o := At(&u.State.Outflows, u.Loan(u.id).Outflow); o.State != Paid || o.To != PayeeETH || u.State.Receipt(u.id) != u.text {
		t.Fatalf("payout %+v, receipt %q", o, u.State.Receipt(u.id))
	}
	u.repay()
	u.Rounds(5)
	u.expectReturned()
	before := Frame(u.State)
	if u.submit(OK); Frame(u.State) != before {
		t.Error("submitting the text again changed the state")
	}
}

func TestUnsignedLoanRejections(t *testing.T) {
	for version := FirstRules; version < core.UnsignedLoans.Since(); version++ {
		draftUnsigned(t, version).submit(Malformed)
	}
	draftUnsigned(t, NewestRules, func(a *address.Command) { a.Expires += 3600 }).submit(ExpiryTooFar)
	draftUnsigned(t, NewestRules, func(a *address.Command) { a.Cluster = "other/" + strings.Repeat("0", 32) }).submit(WrongCluster)

	u := draftUnsigned(t, NewestRules)
	if code := u.Run(Command{Intent: u.owner.Sign(u.text)}); code != Malformed {
		t.Errorf("with a signature: %s", code)
	}
	u.text = u.LoanText(u.owner, 0, withAutoReturn)
	u.submit(SchemeUnsupported)
}

func TestReturnAddressIsAnOwnerButNoLink(t *testing.T) {
	u := openUnsigned(t)
	u.fund("150000000")
	if slices.Contains(At(&u.State.Accounts, u.id).Wallets, u.owner.ID.String()) || u.State.LinkedTo(u.owner.ID) != "" {
		t.Fatal("the return address counts as a link")
	}
	u.Accepts(u.owner, address.Command{Action: address.ActionOpenAccount})

	withdraw := u.Payout(address.ActionWithdraw, "btc", "10000000", PayeeBTC(1), "10000")
	ofLoan := func(a *address.Command) {
		a.Account, a.Nonce = Must(core.HexBytes16(u.id)), At(&u.State.Accounts, u.id).Nonce
	}
	if code := u.Run(Command{Intent: u.lender.Sign(u.Text(u.lender, withdraw, ofLoan))}); code != SignerNotLinked {
		t.Errorf("a stranger's withdrawal: %s", code)
	}
	u.asks(withdraw)
	claim := u.Text(u.owner, address.Command{Action: address.ActionRedeem, To: u.owner.ID}, ofLoan)
	if id, _, err := u.State.Redeems(*u.owner.Sign(claim)); err != nil || id != u.id {
		t.Errorf("the insurance claim is for %q: %v", id, err)
	}
}

func TestExpiredUnsignedLoanReturnsBothAssets(t *testing.T) {
	u := openUnsigned(t)
	u.fund("40000000")
	u.Deposit(u.id, "usdt.eth", PurposeRepay, "500000000")
	u.expect(ReturnPending, "", 0)
	u.skip(u.State.Params.LoanWindowSeconds * 1000)
	u.Rounds(5)
	u.expectReturned()
	u.expectPhase(LoanReturned)
	if got := u.returned("usdt.eth"); len(got) != 1 || got[0].To != PayeeETH {
		t.Errorf("returns of the borrowed asset: %+v", got)
	}
	u.fund("100000000")
	u.Rounds(2)
	u.expect(ReturnComplete, "", 2)
	u.expectPhase(LoanReturned)
}

func TestReceiptRestoresAPrunedLoanOnlyForItsRefund(t *testing.T) {
	for name, restore := range map[string]func(unsignedLoan){
		"after the coins":  func(u unsignedLoan) { u.fund("100000000"); u.submit(OK) },
		"before the coins": func(u unsignedLoan) { u.submit(OK); u.Restart(); u.fund("100000000") },
		"pruned twice":     func(u unsignedLoan) { u.submit(OK); u.prune(); u.fund("100000000"); u.submit(OK) },
		"from suspense": func(u unsignedLoan) {
			u.changePool("btc", func(p *Pool) { p.Frozen = true })
			sendBTC(u.Cluster, u.id, "100000000")
			u.submit(OK)
			beat(u.Cluster)
			u.expect(ReturnConfirming, "", 0)
			u.Mine(Bitcoin, 12)
		},
		"when the terms no longer hold": func(u unsignedLoan) {
			u.fund("100000000")
			u.changePool("usdt.eth", func(p *Pool) { p.Paused = true })
			u.submit(OK)
		},
	} {
		t.Run(name, func(t *testing.T) {
			u := openUnsigned(t)
			u.prune()
			restore(u)
			u.Rounds(5)
			u.expectReturned()
			u.expectPhase(LoanReturned)
		})
	}
}

func TestDistantExpiryDoesNotLockTheCollateral(t *testing.T) {
	u := draftUnsigned(t, NewestRules, func(a *address.Command) { a.Expires *= 2 })
	u.submit(OK)
	u.fund("100000000")
	u.Rounds(2)
	u.expectReturned()
	u.expectPhase(LoanReturned)
}

func TestRefundedReturnIsRepeatedAtDoublingIntervals(t *testing.T) {
	for name, start := range map[string]func(unsignedLoan){
		"repaid":  func(u unsignedLoan) { u.fund("100000000"); u.withoutSpendableCoins(); u.repay() },
		"expired": func(u unsignedLoan) { u.fund("40000000"); u.withoutSpendableCoins(); u.skip(core.DayMillis) },
	} {
		t.Run(name, func(t *testing.T) {
			u := openUnsigned(t)
			u.KeepRecords()
			start(u)
			beat(u.Cluster)
			for i, days := range []uint64{1, 2, 4} {
				u.expect(ReturnSending, "", i+1)
				u.asks(address.Command{Action: address.ActionCancelOutflow, Outflow: u.State.Returns(u.id)[0].Outflow})
				beat(u.Cluster)
				u.skip(days*core.DayMillis - core.HourMillis)
				u.Deposit(u.id, "btc", PurposeSupply, "600") // A stranger's gift neither hastens nor delays it.
				u.withoutSpendableCoins()
				beat(u.Cluster)
				u.expect(ReturnWaiting, "", i+1)
				if wait := u.State.Returns(u.id)[0].Retry - u.State.Millis; wait > core.HourMillis {
					t.Fatalf("an hour before day %d, the retry is in %d ms", days, wait)
				}
				u.skip(core.HourMillis)
			}
			u.expect(ReturnSending, "", 4)
		})
	}
}
