package ledger_test

import (
	"errors"
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// returningLoan is a granted loan that asked for an automatic return.
type returningLoan struct {
	*Cluster
	id            AccountID
	owner, lender Wallet
	bitcoiner     Wallet // supplies 1 BTC
}

func withAutoReturn(a *address.Command) { a.AutoReturn, a.OverpaymentTo = true, a.To }

// grantReturning grants a loan, by default of 20,000 USDT against 1 BTC. Its payout is still open.
func grantReturning(t *testing.T, terms ...func(*Cluster, *address.Command)) returningLoan {
	t.Helper()
	return grantReturningUnder(t, NewestRules, terms...)
}

func grantReturningUnder(t *testing.T, version uint64, terms ...func(*Cluster, *address.Command)) returningLoan {
	t.Helper()
	c, lender, bitcoiner := Lent(t, UnderRules(version), func(g *Genesis) { g.Params.DeviationBps = 10_000 })
	r := returningLoan{Cluster: c, owner: BTCWallet(50), lender: lender, bitcoiner: bitcoiner}
	text := c.LoanText(r.owner, 0, func(a *address.Command) {
		for _, change := range terms {
			change(c, a)
		}
		withAutoReturn(a)
	})
	if code := c.Run(Command{Intent: r.owner.Sign(text)}); code != OK {
		t.Fatalf("open loan: %s", code)
	}
	r.id = LoanOf(c, r.owner, 0)
	c.Deposit(r.id, c.Loan(r.id).CollateralPool, PurposeSupply, c.Loan(r.id).Collateral.String())
	c.Refresh()
	if beat(c); c.Loan(r.id).Phase != LoanGranted {
		t.Fatalf("loan %+v", c.Loan(r.id))
	}
	return r
}

// borrowReturning is grantReturning with the loan paid out.
func borrowReturning(t *testing.T, terms ...func(*Cluster, *address.Command)) returningLoan {
	t.Helper()
	return grantReturning(t, terms...).paid()
}

func (r returningLoan) paid() returningLoan {
	r.T.Helper()
	r.Rounds(2)
	if got := r.StateOf(r.Loan(r.id).Outflow); got != Paid {
		r.T.Fatalf("the loan's payout is %s", got)
	}
	return r
}

// bitcoinLoan changes the terms to 0.1 BTC against 20,000 USDT.
func bitcoinLoan(c *Cluster, a *address.Command) {
	g := c.State.Grammar()
	a.Pool, a.CollateralPool, a.To, a.RefundTo = "btc", "usdt.eth", a.RefundTo, a.To
	a.Amount, a.MaxFee, a.Collateral = g.Amount("btc", "10000000"), g.Amount("btc", "10000"), g.Amount("usdt.eth", "20000000000")
}

// asks has the owner sign a request for the loan's account.
func (r returningLoan) asks(cmd address.Command) {
	r.T.Helper()
	r.Accepts(r.owner, cmd, func(a *address.Command) {
		a.Account, a.Nonce = Must(core.HexBytes16(r.id)), At(&r.State.Accounts, r.id).Nonce
	})
}

// returned lists the account's payouts of an asset, apart from the loan itself.
func (r returningLoan) returned(asset string) (all []Outflow) {
	for _, o := range r.State.Outflows.All() {
		if o.Account == r.id && o.Asset == asset && o.Kind != OutflowBorrow {
			all = append(all, o)
		}
	}
	return all
}

// expect checks the state of the collateral's return, and how many payouts it has made.
func (r returningLoan) expect(state ReturnState, waits Code, payouts int) {
	r.T.Helper()
	got := r.State.Returns(r.id)[0]
	if made := len(r.returned(got.Pool)); got.State != state || got.Waits != waits || made != payouts {
		r.T.Fatalf("%+v after %d payouts, want %s %s after %d", got, made, state, waits, payouts)
	}
}

func (r returningLoan) repay() { r.Deposit(r.id, "usdt.eth", PurposeRepay, "20001000000") }

// skip advances time to a price round with fresh fee rates.
func (r returningLoan) skip(ms uint64) {
	r.State.Millis += ms
	r.State.Raw = r.State.Millis
	r.RefreshFees()
	beat(r.Cluster)
}

func (r returningLoan) changePool(id string, change func(*Pool)) {
	p := At(&r.State.Pools, id)
	change(&p)
	LendingOf(r.State).Pools.Put(id, p)
}

func TestCollateralReturnsHoweverTheDebtEnds(t *testing.T) {
	for name, end := range map[string]func(returningLoan){
		"a deposit": returningLoan.repay,
		"own supply": func(r returningLoan) {
			r.changePool("usdt.eth", func(p *Pool) { p.Param.SameAsset = true })
			r.Deposit(r.id, "usdt.eth", PurposeSupply, "20001000000")
			r.asks(address.Command{Action: address.ActionRepayFromSupply, Pool: "usdt.eth", Amount: r.State.Grammar().MaxAmount("usdt.eth")})
		},
		"a liquidation": func(r returningLoan) {
			for range 6 { // beyond the grace of the first dip
				r.Prices("2300000000000", "250000000000", "100000000")
			}
			cmd := liquidateCommand(r.Cluster, r.owner, "max", "", "0")
			cmd.Borrower = Must(core.HexBytes16(r.id))
			r.Accepts(r.lender, cmd)
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := borrowReturning(t)
			r.Deposit(r.id, "usdt.eth", PurposeRepay, "100000000")
			r.Rounds(2)
			r.expect(ReturnPending, "", 0)
			end(r)
			r.Restart()
			r.Rounds(5)
			r.expect(ReturnComplete, "", 1)
			if o := r.returned("btc")[0]; o.State != Paid || o.To != PayeeBTC(7) || !LendingOf(r.State).SupplyShares(r.id, "btc").IsZero() {
				t.Errorf("payout %+v, positions %+v", o, At(&r.State.Accounts, r.id).Positions)
			}
			if r.State.LoanReturns.Len() != 0 {
				t.Error("a completed return is still scheduled")
			}
		})
	}
}

func TestOverpaymentReturns(t *testing.T) {
	for units, payouts := range map[string]int{"20500000000": 1, "20001000000": 0} {
		r := borrowReturning(t)
		r.Deposit(r.id, "usdt.eth", PurposeRepay, units)
		r.Rounds(5)
		got := r.returned("usdt.eth")
		if len(got) != payouts || payouts > 0 && (got[0].To != PayeeETH || got[0].State != Paid) {
			t.Errorf("after a repayment of %s: %+v", units, got)
		}
		if v := r.State.Returns(r.id)[1]; v.State != ReturnComplete || r.State.LoanReturns.Len() != 0 {
			t.Errorf("after a repayment of %s: %+v, %d scheduled", units, v, r.State.LoanReturns.Len())
		}
	}
}

func TestLoanWithoutAutoReturnKeepsItsCollateral(t *testing.T) {
	c, _, _ := Lent(t, UnderRules(NewestRules))
	r := returningLoan{Cluster: c, id: openLoan(c, BTCWallet(50), 0)}
	c.Deposit(r.id, "btc", PurposeSupply, "100000000")
	c.Rounds(3)
	r.repay()
	c.Rounds(3)
	if a := At(&c.State.Accounts, r.id); a.Indebted() || c.Loan(r.id).Phase != LoanGranted || len(r.returned("btc")) != 0 {
		t.Errorf("positions %+v, payouts %+v", a.Positions, r.returned("btc"))
	}
}

func TestReturnWaitsForAFinalRepayment(t *testing.T) {
	r := borrowReturning(t, bitcoinLoan)
	repayment := r.InflowTo(r.id, "btc", PurposeRepay, "10000100")
	r.All(KindInflow, repayment)
	beat(r.Cluster)
	beat(r.Cluster)
	r.expect(ReturnConfirming, "", 0)

	r.Undo(repayment)
	r.Mine(Bitcoin, 12)
	beat(r.Cluster)
	r.expect(ReturnPending, "", 0)

	repayment.Block, repayment.Height = "block-again", At(&r.State.Tips, Bitcoin).Height
	r.All(KindInflow, repayment)
	beat(r.Cluster)
	r.expect(ReturnConfirming, "", 0)

	// A stranger's deposit that is not final postpones nothing, and is not paid out itself.
	r.Mine(Bitcoin, 12)
	r.All(KindInflow, r.InflowTo(r.id, "btc", PurposeRepay, "4000"))
	r.All(KindInflow, r.InflowTo(r.id, "btc", PurposeRepay, "900000"))
	beat(r.Cluster)
	r.expect(ReturnSending, "", 1)
	if got := r.returned("btc"); len(got) != 0 {
		t.Errorf("deposits that are not final were paid out: %+v", got)
	}
}

func TestLateTopUpReturns(t *testing.T) {
	r := borrowReturning(t)
	r.repay()
	r.Rounds(4)
	r.expect(ReturnComplete, "", 1)

	r.Deposit(r.id, "btc", PurposeSupply, "600")
	r.Rounds(2)
	r.expect(ReturnComplete, "", 1)
	if r.State.LoanReturns.Len() != 0 {
		t.Error("dust is attempted again and again")
	}

	r.changePool("btc", func(p *Pool) { p.Frozen = true }) // so that it goes to suspense
	sendBTC(r.Cluster, r.id, "5000000")
	beat(r.Cluster)
	r.expect(ReturnConfirming, "", 1)
	r.Mine(Bitcoin, 12)
	r.Rounds(4)
	r.expect(ReturnComplete, "", 2)
	if Has(&r.State.Suspense, r.id+"/btc") {
		t.Error("the top-up is still in suspense")
	}
}

func TestReturnInPartsWithoutLiquidity(t *testing.T) {
	r := borrowReturning(t)
	r.KeepRecords()
	r.Accepts(r.bitcoiner, r.Payout(address.ActionWithdraw, "btc", "100000000", PayeeBTC(1), "10000"))
	r.Accepts(r.lender, r.Payout(address.ActionBorrow, "btc", "70000000", PayeeBTC(1), "10000"))
	r.Rounds(4)
	r.repay()
	r.Rounds(5)
	r.expect(ReturnWaiting, NoLiquidity, 1)
	if got := r.returned("btc")[0].Gross; got != Num("30000000") {
		t.Errorf("the first part is %s", got)
	}

	// A trickle of cash is not worth a fee, and the attempts become rarer.
	debtor := AccountOf(r.Cluster, r.lender)
	r.Deposit(debtor, "btc", PurposeRepay, "12000")
	r.skip(core.DayMillis)
	r.expect(ReturnWaiting, NoLiquidity, 1)
	if delay := r.Loan(r.id).Return.Due - r.State.Millis; delay < LoanDeferMillis/2 || delay > LoanDeferMillis+1 {
		t.Errorf("after a day the next attempt is in %d ms", delay)
	}

	r.Deposit(debtor, "btc", PurposeRepay, "80000000")
	r.skip(core.HourMillis)
	r.Rounds(4)
	r.expect(ReturnComplete, "", 2)
}

func TestReturnWaitsForWhatBlocksAPayout(t *testing.T) {
	refundTo := Must(address.SplitCAIP10(BitcoinCAIP2 + ":" + PayeeBTC(7)))
	for code, block := range map[Code]func(r returningLoan, on bool){
		Paused: func(r returningLoan, on bool) { r.changePool("btc", func(p *Pool) { p.Paused = on }) },
		DestinationNotList: func(r returningLoan, on bool) {
			if on {
				r.asks(address.Command{Action: address.ActionRequirePayoutList, On: true})
				return
			}
			r.asks(address.Command{Action: address.ActionAddPayoutAddress, To: refundTo})
			r.skip(r.State.Params.PayoutDelaySeconds * 1000)
		},
	} {
		t.Run(string(code), func(t *testing.T) {
			r := borrowReturning(t)
			block(r, true)
			r.repay()
			r.Rounds(2)
			r.expect(ReturnWaiting, code, 0)
			block(r, false)
			r.Rounds(4)
			r.expect(ReturnComplete, "", 1)
		})
	}
}

// withoutSpendableCoins keeps Bitcoin payouts in the queue.
func (r returningLoan) withoutSpendableCoins() {
	for at, coin := range r.State.Coins.All() {
		coin.Height = 1 << 30
		CustodyOf(r.State).Coins.Put(at, coin)
	}
}

// beforeProtectedRules begins a cluster under the last version whose returns give up, or under an earlier one that a flag names.
func beforeProtectedRules(g *Genesis) { g.Version = min(g.Version, protectedRules-1) }

func TestFailedReturnIsRepeatedFromVersion6On(t *testing.T) {
	r := grantReturningUnder(t, protectedRules-1).paid()
	r.withoutSpendableCoins()
	r.repay()
	beat(r.Cluster)
	r.expect(ReturnSending, "", 1)
	r.asks(address.Command{Action: address.ActionCancelOutflow, Outflow: r.returned("btc")[0].ID})
	r.Deposit(r.id, "btc", PurposeSupply, "1000000")
	r.Rounds(3)
	r.expect(ReturnFailed, "", 1)
	if r.State.LoanReturns.Len() != 0 {
		t.Error("a failed return is still scheduled")
	}

	r.VoteRules(LatestRules())
	r.RefreshFees()
	r.Rounds(2)
	r.expect(ReturnWaiting, "", 1) // The owner, who has canceled it, gets a day to withdraw elsewhere.
	r.skip(core.DayMillis)
	r.expect(ReturnSending, "", 2)
}

// If the loan's payout fails after it was repaid, the collateral returns. The repayment is an overpayment only from
// protocol version 6 on.
func TestRepaymentOfARefundedLoanPayout(t *testing.T) {
	for version, want := range map[uint64]ReturnState{protectedRules - 1: ReturnFailed, NewestRules: ReturnSending} {
		r := grantReturningUnder(t, version, bitcoinLoan, func(c *Cluster, _ *address.Command) { returningLoan{Cluster: c}.withoutSpendableCoins() })
		r.Deposit(r.id, "btc", PurposeRepay, "11000000")
		r.withoutSpendableCoins()
		r.Rounds(4)
		r.asks(address.Command{Action: address.ActionCancelOutflow, Outflow: r.Loan(r.id).Outflow})
		r.Rounds(3)
		r.expect(ReturnComplete, "", 1)
		if len(r.returned("btc")) > 0 {
			t.Errorf("version %d: the address of the canceled payout is paid at once", version)
		}
		r.skip(core.DayMillis)
		held := LendingOf(r.State).SuppliedIn(r.id, "btc")
		for _, o := range r.returned("btc") {
			held = AddCapped(held, o.Gross)
		}
		if v := r.State.Returns(r.id)[1]; v.State != want || (v.Outflow == 0) != (want == ReturnFailed) || held.Less(fixed.New(10_999_000)) || !held.Less(fixed.New(11_000_001)) {
			t.Errorf("version %d: %+v, payouts %+v, %s satoshis in all", version, v, r.returned("btc"), held)
		}
	}
}

func TestAutoReturnRejections(t *testing.T) {
	for _, version := range []uint64{1, 2} {
		c, _, _ := Lent(t, UnderRules(version))
		text, before := c.LoanText(BTCWallet(50), 0, withAutoReturn), Frame(c.State)
		_, err := c.State.Read(text)
		if code := c.Run(Command{Intent: BTCWallet(50).Sign(text)}); code != Malformed || !errors.Is(err, address.ErrMalformed) || Frame(c.State) != before {
			t.Errorf("rules %d: %s, %v", version, code, err)
		}
	}
	c, _, _ := Lent(t, UnderRules(NewestRules))
	hot, _ := c.State.Vault(Ethereum, address.RoleHot)
	for _, to := range []address.CAIP10{EthereumPayee(hot.Address), BTCWallet(1).ID} {
		text := c.LoanText(BTCWallet(50), 0, withAutoReturn, func(a *address.Command) { a.OverpaymentTo = to })
		if code := c.Run(Command{Intent: BTCWallet(50).Sign(text)}); code != DestinationRefused {
			t.Errorf("overpayment to %s: %s", to, code)
		}
	}
}

func TestReturnAttemptsAreBounded(t *testing.T) {
	r := borrowReturning(t)
	r.changePool("btc", func(p *Pool) { p.Paused = true })
	r.repay()
	model := r.Loan(r.id)
	model.Return.Due = 0
	for i := range 2 * MaxLoansLooked { // Copies, for speed. They hold nothing, so one attempt completes each.
		id := core.Hex16([16]byte{byte(i), byte(i >> 8)})
		LendingOf(r.State).Accounts.Put(id, Account{ID: id})
		r.State.PutReturn(id, model, 1)
	}
	NewExecution(r.State).Task("loans", (*Execution).AttemptReturns)
	left := slices.DeleteFunc(Keys(&r.State.LoanReturns), func(key string) bool { return key > IdleKey(2, "") })
	if len(left) != MaxLoansLooked {
		t.Errorf("%d of %d attempts are left after one beat", len(left), 2*MaxLoansLooked)
	}
}

// TestLoanGivesBack and TestLoanRefundFails have the rules before protocol version 6.
func TestUngrantedLoanIsRefundedByTheAutomaticReturn(t *testing.T) {
	for name, sats := range map[string]string{"a shortfall": "99000000", "below the minimum of the pool": "5000"} {
		t.Run(name, func(t *testing.T) {
			c, _, _ := Lent(t, UnderRules(NewestRules))
			c.State.Params.LoanWindowSeconds = 600
			r := returningLoan{Cluster: c, id: openLoan(c, BTCWallet(50), 0)}
			for payouts := 1; payouts <= 2; payouts++ { // The second coin is late.
				if sendBTC(c, r.id, sats); payouts == 1 {
					waitForDelay(c, 601)
				}
				beat(c)
				c.Mine(Bitcoin, 12)
				c.Rounds(5)
				r.expect(ReturnComplete, "", payouts)
				if paysBack(c, r.id); c.Loan(r.id).Phase != LoanReturned {
					t.Fatalf("%+v", c.Loan(r.id))
				}
			}
		})
	}
}

// A dip cancels the planned payout of a loan in bitcoin. When it is queued again, fees have passed its Max fee.
func TestRequeuedLoanThatCannotPayItsFeeIsRefunded(t *testing.T) {
	for version, want := range map[uint64]OutflowState{protectedRules - 1: Queued, NewestRules: Refunded} {
		r := grantReturningUnder(t, version, bitcoinLoan)
		r.Tick(1_000)
		id := r.Loan(r.id).Outflow
		r.Agreed(ProposeCancel, OutflowAct{Batch: r.BatchOf(id).ID, Outcome: VoteRequeue})
		final := r.FinalFact(r.BatchOf(id), OutcomeSelf)
		r.Mine(Bitcoin, 12)
		r.All(KindFinal, final)
		o := At(&r.State.Outflows, id)
		o.MaxFee = fixed.New(1)
		PayoutsOf(r.State).Outflows.Put(id, o)
		if r.skip(core.DayMillis + 1); r.StateOf(id) != want {
			t.Errorf("version %d: %+v", version, At(&r.State.Outflows, id))
		}
	}
}

// The owner cancels a return, borrows again, and repays ten days later. The new return has not waited at all.
func TestFeeLimitDoesNotGrowWhileTheLoanIsOwed(t *testing.T) {
	r := borrowReturning(t)
	r.withoutSpendableCoins()
	r.repay()
	r.Rounds(3)
	r.asks(address.Command{Action: address.ActionCancelOutflow, Outflow: r.Loan(r.id).Return.Collateral.Outflow})
	r.asks(r.BorrowUSDT("10000000000"))
	r.Rounds(3)
	r.skip(10 * core.DayMillis)
	r.Refresh()
	r.expect(ReturnPending, "", len(r.returned("btc")))

	r.Deposit(r.id, "usdt.eth", PurposeRepay, "10100000000")
	r.Rounds(3)
	r.skip(core.DayMillis) // The delay after the cancellation.
	l := r.Loan(r.id)
	o := At(&r.State.Outflows, l.Return.Collateral.Outflow)
	if o.State != Queued {
		t.Fatalf("the scenario needs a new return: %+v", l.Return)
	}
	if AddCapped(l.RefundFee, l.RefundFee).Less(o.MaxFee) {
		t.Errorf("a day after the repayment, the return of %s satoshis has a fee limit of %s; the terms begin at %s", o.Gross, o.MaxFee, l.RefundFee)
	}
}

// Under version 5 the owner cancels the return of an ungranted loan, for example because its address is lost. The
// owner of a granted loan gets a day after the vote (TestFailedReturnIsRepeatedFromVersion6On).
func TestVoteLeavesADayAfterACanceledReturnOfAnUngrantedLoan(t *testing.T) {
	c, _, _ := Lent(t, UnderRules(protectedRules-1))
	c.State.Params.LoanWindowSeconds = 600
	r := returningLoan{Cluster: c, owner: BTCWallet(50), id: openLoan(c, BTCWallet(50), 0)}
	c.Deposit(r.id, "btc", PurposeSupply, "99000000")
	r.withoutSpendableCoins()
	r.skip(601_000)
	r.Rounds(2)
	r.asks(address.Command{Action: address.ActionCancelOutflow, Outflow: r.returned("btc")[0].ID})
	r.Rounds(3)
	if n := len(r.returned("btc")); n != 1 {
		t.Fatalf("%d payouts under version 5", n)
	}

	r.VoteRules(LatestRules())
	voted := r.State.Millis
	r.Rounds(3)
	if all := r.returned("btc"); len(all) > 1 {
		t.Errorf("within %d s of the vote, %s satoshis are on their way to the address whose payout the owner had canceled", (r.State.Millis-voted)/1000, all[1].Gross)
	}
	r.Mine(Bitcoin, 12)
	r.skip(core.DayMillis)
	r.expect(ReturnSending, "", 2)
}

// Under version 5 the owner cancels a loan's payout, because its address is wrong, and repays. The return of the
// overpayment to the same address is FAILED. The release notes give such an owner a day after the vote.
func TestVoteLeavesADayBeforeAFailedOverpaymentResumes(t *testing.T) {
	r := grantReturningUnder(t, protectedRules-1, bitcoinLoan, func(c *Cluster, _ *address.Command) { returningLoan{Cluster: c}.withoutSpendableCoins() })
	canceled := At(&r.State.Outflows, r.Loan(r.id).Outflow)
	r.asks(address.Command{Action: address.ActionCancelOutflow, Outflow: canceled.ID})
	r.Deposit(r.id, "btc", PurposeRepay, "10000000")
	r.withoutSpendableCoins()
	r.Rounds(4)
	if v := r.State.Returns(r.id)[1]; v.State != ReturnFailed {
		t.Fatalf("the scenario needs a failed return: %+v", v)
	}
	r.VoteRules(LatestRules())
	voted := r.State.Millis
	r.Rounds(2)
	for _, o := range r.returned("btc") {
		t.Errorf("%d s after the vote, %s satoshis are sent to %s; the canceled payout went to %s", (o.Created-voted)/1000, o.Gross, o.To, canceled.To)
	}
}

// The refund of an ungranted loan is queued when version 6 takes effect.
func TestRefundThatIsOpenAtTheVote(t *testing.T) {
	voted := func(t *testing.T) (returningLoan, Outflow) {
		c, _, _ := Lent(t, UnderRules(protectedRules-1))
		c.State.Params.LoanWindowSeconds = 600
		r := returningLoan{Cluster: c, owner: BTCWallet(50), id: openLoan(c, BTCWallet(50), 0)}
		c.Deposit(r.id, "btc", PurposeSupply, "99000000")
		r.withoutSpendableCoins()
		r.skip(601_000)
		r.Rounds(2)
		r.VoteRules(LatestRules())
		r.Rounds(2)
		o := r.returned("btc")[0]
		if o.State != Queued {
			t.Fatalf("the scenario needs a queued refund: %+v", o)
		}
		return r, o
	}
	t.Run("is shown as on its way", func(t *testing.T) {
		r, o := voted(t)
		if v := r.State.Returns(r.id)[0]; v.State != ReturnSending || v.Outflow != o.ID {
			t.Errorf("payout %d of %s satoshis is queued, but the return is %s with payout %d", o.ID, o.Gross, v.State, v.Outflow)
		}
	})
	t.Run("waits a day after its cancellation", func(t *testing.T) {
		r, o := voted(t)
		r.skip(23 * core.HourMillis)
		r.asks(address.Command{Action: address.ActionCancelOutflow, Outflow: o.ID})
		r.Mine(Bitcoin, 12)
		r.skip(2 * core.HourMillis)
		r.Rounds(2)
		if all := r.returned("btc"); len(all) > 1 {
			t.Errorf("two hours after the cancellation, %s satoshis are sent to the same address", all[1].Gross)
		}
	})
}
