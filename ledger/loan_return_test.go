package ledger

import (
	"errors"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// returningLoan is a granted loan that asked for an automatic return.
type returningLoan struct {
	*cluster
	id            AccountID
	owner, lender wallet
	bitcoiner     wallet // supplies 1 BTC
}

func withAutoReturn(a *address.Command) { a.AutoReturn, a.OverpaymentTo = true, a.To }

// grantReturning grants a loan, by default of 20,000 USDT against 1 BTC. Its payout is still open.
func grantReturning(t *testing.T, terms ...func(*cluster, *address.Command)) returningLoan {
	t.Helper()
	c, lender, bitcoiner := lent(t, underRules(NewestRules), func(g *Genesis) { g.Params.DeviationBps = 10_000 })
	r := returningLoan{cluster: c, owner: btcWallet(50), lender: lender, bitcoiner: bitcoiner}
	text := c.loanText(r.owner, 0, func(a *address.Command) {
		for _, change := range terms {
			change(c, a)
		}
		withAutoReturn(a)
	})
	if code := c.run(Command{Intent: r.owner.sign(text)}); code != OK {
		t.Fatalf("open loan: %s", code)
	}
	r.id = loanOf(c, r.owner, 0)
	c.deposit(r.id, c.loan(r.id).CollateralPool, PurposeSupply, c.loan(r.id).Collateral.String())
	c.refresh()
	if c.beat(); c.loan(r.id).Phase != LoanGranted {
		t.Fatalf("loan %+v", c.loan(r.id))
	}
	return r
}

// borrowReturning is grantReturning with the loan paid out.
func borrowReturning(t *testing.T, terms ...func(*cluster, *address.Command)) returningLoan {
	t.Helper()
	r := grantReturning(t, terms...)
	r.rounds(2)
	if got := r.state(r.loan(r.id).Outflow); got != Paid {
		t.Fatalf("the loan's payout is %s", got)
	}
	return r
}

// bitcoinLoan changes the terms to 0.1 BTC against 20,000 USDT.
func bitcoinLoan(c *cluster, a *address.Command) {
	g := c.s.Grammar()
	a.Pool, a.CollateralPool, a.To, a.RefundTo = "btc", "usdt.eth", a.RefundTo, a.To
	a.Amount, a.MaxFee, a.Collateral = g.Amount("btc", "10000000"), g.Amount("btc", "10000"), g.Amount("usdt.eth", "20000000000")
}

// asks has the owner sign a request for the loan's account.
func (r returningLoan) asks(cmd address.Command) {
	r.t.Helper()
	r.accepts(r.owner, cmd, func(a *address.Command) {
		a.Account, a.Nonce = must(core.HexBytes16(r.id)), r.s.Accounts.at(r.id).Nonce
	})
}

// returned lists the account's payouts of an asset, apart from the loan itself.
func (r returningLoan) returned(asset string) (all []Outflow) {
	for _, o := range r.s.Outflows.All() {
		if o.Account == r.id && o.Asset == asset && o.Kind != OutflowBorrow {
			all = append(all, o)
		}
	}
	return all
}

// expect checks the state of the collateral's return, and how many payouts it has made.
func (r returningLoan) expect(state ReturnState, waits Code, payouts int) {
	r.t.Helper()
	got := r.s.Returns(r.id)[0]
	if made := len(r.returned(got.Pool)); got.State != state || got.Waits != waits || made != payouts {
		r.t.Fatalf("%+v after %d payouts, want %s %s after %d", got, made, state, waits, payouts)
	}
}

func (r returningLoan) repay() { r.deposit(r.id, "usdt.eth", PurposeRepay, "20001000000") }

// skip lets time pass, up to a beat with fresh fee rates.
func (r returningLoan) skip(ms uint64) {
	r.s.Millis += ms
	r.s.Raw = r.s.Millis
	r.refreshFees()
	r.beat()
}

func (r returningLoan) changePool(id string, change func(*Pool)) {
	p := r.s.Pools.at(id)
	change(&p)
	r.s.Pools.put(id, p)
}

func TestCollateralReturnsHoweverTheDebtEnds(t *testing.T) {
	for name, end := range map[string]func(returningLoan){
		"a deposit": returningLoan.repay,
		"own supply": func(r returningLoan) {
			r.changePool("usdt.eth", func(p *Pool) { p.Param.SameAsset = true })
			r.deposit(r.id, "usdt.eth", PurposeSupply, "20001000000")
			r.asks(address.Command{Action: address.ActionRepayFromSupply, Pool: "usdt.eth", Amount: r.s.Grammar().MaxAmount("usdt.eth")})
		},
		"a liquidation": func(r returningLoan) {
			for range 6 { // beyond the grace of the first dip
				r.prices("2300000000000", "250000000000", "100000000")
			}
			cmd := r.liquidate(r.owner, "max", "", "0")
			cmd.Borrower = must(core.HexBytes16(r.id))
			r.accepts(r.lender, cmd)
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := borrowReturning(t)
			r.deposit(r.id, "usdt.eth", PurposeRepay, "100000000")
			r.rounds(2)
			r.expect(ReturnPending, "", 0)
			end(r)
			r.restart()
			r.rounds(5)
			r.expect(ReturnComplete, "", 1)
			if o := r.returned("btc")[0]; o.State != Paid || o.To != payeeBTC(7) || !lendingOf(r.s).SupplyShares(r.id, "btc").IsZero() {
				t.Errorf("payout %+v, positions %+v", o, r.s.Accounts.at(r.id).Positions)
			}
			if r.s.LoanReturns.len() != 0 {
				t.Error("a completed return is still scheduled")
			}
		})
	}
}

func TestOverpaymentReturns(t *testing.T) {
	for units, payouts := range map[string]int{"20500000000": 1, "20001000000": 0} {
		r := borrowReturning(t)
		r.deposit(r.id, "usdt.eth", PurposeRepay, units)
		r.rounds(5)
		got := r.returned("usdt.eth")
		if len(got) != payouts || payouts > 0 && (got[0].To != payeeETH || got[0].State != Paid) {
			t.Errorf("after a repayment of %s: %+v", units, got)
		}
		if v := r.s.Returns(r.id)[1]; v.State != ReturnComplete || r.s.LoanReturns.len() != 0 {
			t.Errorf("after a repayment of %s: %+v, %d scheduled", units, v, r.s.LoanReturns.len())
		}
	}
}

func TestLoanWithoutAutoReturnKeepsItsCollateral(t *testing.T) {
	c, _, _ := lent(t, underRules(NewestRules))
	r := returningLoan{cluster: c, id: c.openLoan(btcWallet(50), 0)}
	c.deposit(r.id, "btc", PurposeSupply, "100000000")
	c.rounds(3)
	r.repay()
	c.rounds(3)
	if a := c.s.Accounts.at(r.id); a.Indebted() || c.loan(r.id).Phase != LoanGranted || len(r.returned("btc")) != 0 {
		t.Errorf("positions %+v, payouts %+v", a.Positions, r.returned("btc"))
	}
}

func TestReturnWaitsForAFinalRepayment(t *testing.T) {
	r := borrowReturning(t, bitcoinLoan)
	repayment := r.inflowTo(r.id, "btc", PurposeRepay, "10000100")
	r.all(KindInflow, repayment)
	r.beat()
	r.beat()
	r.expect(ReturnConfirming, "", 0)

	r.undo(repayment)
	r.mine(Bitcoin, 12)
	r.beat()
	r.expect(ReturnPending, "", 0)

	repayment.Block, repayment.Height = "block-again", r.s.Tips.at(Bitcoin).Height
	r.all(KindInflow, repayment)
	r.beat()
	r.expect(ReturnConfirming, "", 0)

	// A stranger's deposit that is not final postpones nothing, and is not paid out itself.
	r.mine(Bitcoin, 12)
	r.all(KindInflow, r.inflowTo(r.id, "btc", PurposeRepay, "4000"))
	r.all(KindInflow, r.inflowTo(r.id, "btc", PurposeRepay, "900000"))
	r.beat()
	r.expect(ReturnSending, "", 1)
	if got := r.returned("btc"); len(got) != 0 {
		t.Errorf("deposits that are not final were paid out: %+v", got)
	}
}

func TestLateTopUpReturns(t *testing.T) {
	r := borrowReturning(t)
	r.repay()
	r.rounds(4)
	r.expect(ReturnComplete, "", 1)

	r.deposit(r.id, "btc", PurposeSupply, "600")
	r.rounds(2)
	r.expect(ReturnComplete, "", 1)
	if r.s.LoanReturns.len() != 0 {
		t.Error("dust is attempted again and again")
	}

	r.changePool("btc", func(p *Pool) { p.Frozen = true }) // so that it goes to suspense
	r.send(r.id, "5000000")
	r.beat()
	r.expect(ReturnConfirming, "", 1)
	r.mine(Bitcoin, 12)
	r.rounds(4)
	r.expect(ReturnComplete, "", 2)
	if r.s.Suspense.has(r.id + "/btc") {
		t.Error("the top-up is still in suspense")
	}
}

func TestReturnInPartsWithoutLiquidity(t *testing.T) {
	r := borrowReturning(t)
	r.accepts(r.bitcoiner, r.payout(address.ActionWithdraw, "btc", "100000000", payeeBTC(1), "10000"))
	r.accepts(r.lender, r.payout(address.ActionBorrow, "btc", "70000000", payeeBTC(1), "10000"))
	r.rounds(4)
	r.repay()
	r.rounds(5)
	r.expect(ReturnWaiting, NoLiquidity, 1)
	if got := r.returned("btc")[0].Gross; got != n("30000000") {
		t.Errorf("the first part is %s", got)
	}

	// A trickle of cash is not worth a fee, and the attempts become rarer.
	debtor := accountOf(r.cluster, r.lender)
	r.deposit(debtor, "btc", PurposeRepay, "12000")
	r.skip(core.DayMillis)
	r.expect(ReturnWaiting, NoLiquidity, 1)
	if delay := r.loan(r.id).Return.Due - r.s.Millis; delay < loanDeferMillis/2 || delay > loanDeferMillis+1 {
		t.Errorf("after a day the next attempt is in %d ms", delay)
	}

	r.deposit(debtor, "btc", PurposeRepay, "80000000")
	r.skip(core.HourMillis)
	r.rounds(4)
	r.expect(ReturnComplete, "", 2)
}

func TestReturnWaitsForWhatBlocksAPayout(t *testing.T) {
	refundTo := must(address.SplitCAIP10(btcCAIP2 + ":" + payeeBTC(7)))
	for code, block := range map[Code]func(r returningLoan, on bool){
		Paused: func(r returningLoan, on bool) { r.changePool("btc", func(p *Pool) { p.Paused = on }) },
		DestinationNotList: func(r returningLoan, on bool) {
			if on {
				r.asks(address.Command{Action: address.ActionRequirePayoutList, On: true})
				return
			}
			r.asks(address.Command{Action: address.ActionAddPayoutAddress, To: refundTo})
			r.skip(r.s.Params.PayoutDelaySeconds * 1000)
		},
	} {
		t.Run(string(code), func(t *testing.T) {
			r := borrowReturning(t)
			block(r, true)
			r.repay()
			r.rounds(2)
			r.expect(ReturnWaiting, code, 0)
			block(r, false)
			r.rounds(4)
			r.expect(ReturnComplete, "", 1)
		})
	}
}

// withoutSpendableCoins keeps Bitcoin payouts in the queue.
func (r returningLoan) withoutSpendableCoins() {
	for at, coin := range r.s.Coins.All() {
		coin.Height = 1 << 30
		r.s.Coins.put(at, coin)
	}
}

func TestFailedReturnIsNeverRepeated(t *testing.T) {
	r := borrowReturning(t)
	r.withoutSpendableCoins()
	r.repay()
	r.beat()
	r.expect(ReturnSending, "", 1)
	r.asks(address.Command{Action: address.ActionCancelOutflow, Outflow: r.returned("btc")[0].ID})
	r.deposit(r.id, "btc", PurposeSupply, "1000000")
	r.rounds(3)
	r.expect(ReturnFailed, "", 1)
	if r.s.LoanReturns.len() != 0 {
		t.Error("a failed return is still scheduled")
	}
}

// If the loan's payout fails after it was repaid, the collateral returns, but the amount of the
// loan is not sent to its address a second time.
func TestRefundedLoanPayoutIsNoOverpayment(t *testing.T) {
	r := grantReturning(t, bitcoinLoan, func(c *cluster, _ *address.Command) { returningLoan{cluster: c}.withoutSpendableCoins() })
	r.deposit(r.id, "btc", PurposeRepay, "11000000")
	r.withoutSpendableCoins()
	r.rounds(4)
	r.asks(address.Command{Action: address.ActionCancelOutflow, Outflow: r.loan(r.id).Outflow})
	r.rounds(3)
	r.expect(ReturnComplete, "", 1)
	if v := r.s.Returns(r.id)[1]; v.State != ReturnFailed || len(r.returned("btc")) != 0 || lendingOf(r.s).SupplyShares(r.id, "btc").Less(fixed.New(10_000_000)) {
		t.Errorf("%+v, payouts %+v", v, r.returned("btc"))
	}
}

func TestAutoReturnRejections(t *testing.T) {
	for _, version := range []uint64{1, 2} {
		c, _, _ := lent(t, underRules(version))
		text, before := c.loanText(btcWallet(50), 0, withAutoReturn), frame(c.s)
		_, err := c.s.Read(text)
		if code := c.run(Command{Intent: btcWallet(50).sign(text)}); code != Malformed || !errors.Is(err, address.ErrMalformed) || frame(c.s) != before {
			t.Errorf("rules %d: %s, %v", version, code, err)
		}
	}
	c, _, _ := lent(t, underRules(NewestRules))
	hot, _ := c.s.Vault(Ethereum, address.RoleHot)
	for _, to := range []address.CAIP10{payee(hot.Address), btcWallet(1).id} {
		text := c.loanText(btcWallet(50), 0, withAutoReturn, func(a *address.Command) { a.OverpaymentTo = to })
		if code := c.run(Command{Intent: btcWallet(50).sign(text)}); code != DestinationRefused {
			t.Errorf("overpayment to %s: %s", to, code)
		}
	}
}

func TestReturnAttemptsAreBounded(t *testing.T) {
	r := borrowReturning(t)
	r.changePool("btc", func(p *Pool) { p.Paused = true })
	r.repay()
	model := r.loan(r.id)
	model.Return.Due = 0
	for i := range 2 * maxLoansLooked { // Copies, for speed. They hold nothing, so one attempt completes each.
		id := core.Hex16([16]byte{byte(i), byte(i >> 8)})
		r.s.Accounts.put(id, Account{ID: id})
		r.s.putReturn(id, model, 1)
	}
	(&execution{s: r.s}).task("loans", (*execution).attemptReturns)
	left := slices.DeleteFunc(r.s.LoanReturns.keys(), func(key string) bool { return key > idleKey(2, "") })
	if len(left) != maxLoansLooked {
		t.Errorf("%d of %d attempts are left after one beat", len(left), 2*maxLoansLooked)
	}
}
