package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// haltByFork has the members attest a deep fork. It skips the test under versions that then halt all payouts.
func haltByFork(c *Cluster, chain string) {
	c.T.Helper()
	if !c.State.Has(core.ChainHalts) {
		c.T.Skip("the halt of a chain needs protocol version 5")
	}
	c.Some(3, KindDeepFork, DeepForkFact{Chain: chain})
}

func wantHalted(c *Cluster, w Wallet, cmd address.Command) {
	c.T.Helper()
	if code := c.Ask(w, cmd); code != Halted {
		c.T.Errorf("%s: got %s, want HALTED", cmd.Action, code)
	}
}

func maySignBatch(c *Cluster, b Batch) bool {
	b, a := c.Newest(b)
	spends, pays := Reads(c, b)
	return c.State.VerifySpend(b.ID, a.K, spends, pays) == nil
}

func TestChainHalt_CollateralSecuresNoPayout(t *testing.T) {
	c, lender, borrower := Lent(t, Soon)
	loan := c.State.NextOutflow
	c.Accepts(borrower, c.BorrowUSDT("1000000000"))
	haltByFork(c, Bitcoin)
	c.Restart()
	wantHalted(c, borrower, c.BorrowUSDT("1000000000"))
	wantHalted(c, borrower, c.Payout(address.ActionWithdraw, "btc", "1000000", PayeeBTC(1), "10000"))
	withdrawal := c.Leave(lender, 1000)
	if c.Tick(1000); c.StateOf(loan) != Queued || c.StateOf(withdrawal) != Planned || !maySignBatch(c, c.Payment()) {
		t.Fatalf("the loan is %s, and the lender's withdrawal is %s or cannot be signed", c.StateOf(loan), c.StateOf(withdrawal))
	}
	c.Rounds(3)
	if code := c.Ask(lender, liquidateCommand(c, borrower, "max", "", "0")); code != Healthy {
		t.Errorf("a liquidation of the borrower: %s", code)
	}
	c.Unhalt()
	c.Refresh()
	if c.Tick(1000); c.StateOf(loan) != Planned {
		t.Errorf("after the halt, the loan is %s", c.StateOf(loan))
	}
}

func TestChainHalt_PlannedLoanIsCanceled(t *testing.T) {
	c, borrower, o, b := Borrowed(t)
	if haltByFork(c, Bitcoin); maySignBatch(c, b) || c.State.Halts(b) == "" {
		t.Error("the loan can still be signed")
	}
	c.Live(c.State.Params.AttemptMillis + 1000)
	b, a := c.Newest(b)
	if !a.Cancels() || c.State.Halts(b) != "" {
		t.Fatalf("the newest attempt is %s, and its halt is %q", a.Kind, c.State.Halts(b))
	}
	c.All(KindSpent, c.SpentFact(b))
	c.All(KindFinal, c.FinalFact(b, OutcomeSelf))
	if c.Tick(1000); c.StateOf(o.ID) != Queued {
		t.Fatalf("the loan is %s", c.StateOf(o.ID))
	}

	// A fork of the payout's own chain may replace the cancellation with the payment.
	haltByFork(c, Ethereum)
	wantHalted(c, borrower, address.Command{Action: address.ActionCancelOutflow, Outflow: o.ID})
	c.Later(c.State.RefundDue(At(&c.State.Outflows, o.ID)) - c.State.Millis + 1000)
	if c.Tick(1000); c.StateOf(o.ID) != Queued {
		t.Errorf("after its deadline, the loan is %s", c.StateOf(o.ID))
	}
}

func TestChainHalt_SimpleLoanWaits(t *testing.T) {
	c, _, w := Lent(t, Soon)
	c.Run(Command{Intent: w.Sign(c.LoanText(w, 0))})
	id := LoanOf(c, w, 0)
	haltByFork(c, Bitcoin)
	c.Deposit(id, "btc", PurposeSupply, c.Loan(id).Collateral.String())
	c.Refresh()
	if c.Tick(16_000); c.Loan(id).Phase != LoanWaiting || c.Loan(id).Code != Halted {
		t.Errorf("%+v", c.Loan(id))
	}
}

func TestChainHalt_SupplyPaysForNothing(t *testing.T) {
	c, lender, borrower := dipped(t, "4000000000000", Soon)
	liquidation, bond := liquidateCommand(c, borrower, "1000000000", "", "0"), lockCommand(c, 0, USDTPool, "10000000000")
	c.Accepts(lender, liquidation)
	haltByFork(c, Ethereum)
	wantHalted(c, lender, liquidation)
	wantHalted(c, lender, bond)
	if code := LendingOf(c.State).Tradable(USDTPool, "btc"); code != Halted {
		t.Errorf("offers and float refills: %s", code)
	}
}

func TestChainHalt_RepaymentFreesNoCollateral(t *testing.T) {
	for _, source := range []string{"supply", "suspended balance", "deposit"} {
		t.Run(source, func(t *testing.T) {
			c, _, w := dipped(t, "6000000000000", Soon)
			id, amount := AccountOf(c, w), Num("38000000000")
			haltByFork(c, Ethereum)
			switch l := LendingOf(c.State); source {
			case "supply":
				l.MoveSupply(AccountOf(c, ETHWallet(1)), id, USDTPool, amount)
				l.RepayFromSupply(id, USDTPool, amount, true)
			case "deposit":
				l.Repay(id, USDTPool, amount)
			default:
				frozen := true
				l.SetPool(USDTPool, lending.PoolChange{Frozen: &frozen})
				l.Supply(id, USDTPool, amount)
				x := ExecutionOf(c.State)
				(&lending.Execution{Emitter: x.Emitter, Trier: x.Host, State: l}).Pledge(id, USDTPool, 0)
			}
			if At(&c.State.Accounts, id).Indebted() {
				t.Fatal("the debt was not repaid")
			}
			LendingOf(c.State).RefreshRates()
			c.Restart()
			c.Refresh()
			most := c.Payout(address.ActionWithdraw, "btc", "50000000", PayeeBTC(1), "10000")
			wantHalted(c, w, most)
			c.WithdrawBTC(w, "1000000") // The debt never needed this part.
			c.Unhalt()
			if c.Accepts(w, most); c.State.RepaidInHalt.Len() != 0 {
				t.Error("the repayment is still recorded")
			}
		})
	}
}

func TestChainHalt_EachHaltNeedsItsOwnVote(t *testing.T) {
	c, _, _ := Lent(t, Soon)
	c.Voted(StopProposal("", FlagHalt))
	c.Voted(StopProposal("btc", FlagHalt))
	haltByFork(c, Bitcoin)
	haltByFork(c, Ethereum)
	lift := func(pool, want string) {
		t.Helper()
		p := LiftProposal(pool, FlagHalt)
		if p.Halt = c.State.HaltCause(pool); p.Halt != want {
			t.Fatalf("the halt of %q is %q, want %q", pool, p.Halt, want)
		}
		c.Voted(p)
	}
	lift("", "vote: because")
	lift("btc", "vote: because")
	lift(USDTPool, "HALT: forked eth")
	if code := CheckProposal(c.State, StopProposal("", FlagHalt)); code != OK {
		t.Errorf("a vote to halt all payouts: %s", code)
	}
	lift("", "HALT: forked btc")
	nothingIsHalted(c)
}

func TestChainHalt_OnlyUnplannedSpendsHaltEverything(t *testing.T) {
	c, _, _, b := Borrowed(t)
	c.All(KindSpent, c.SpentFact(b))
	haltByFork(c, Ethereum)
	spend := ForeignFact{Chain: Ethereum, Resource: b.Anchor, TxID: "tx", Height: 1, Block: "block"}
	if c.All(KindForeign, spend); c.State.OutflowsHalt != "" {
		t.Errorf("the nonce of a batch on hold: %s", c.State.OutflowsHalt)
	}
	spend.Resource += "1"
	if c.All(KindForeign, spend); c.State.OutflowsHalt == "" {
		t.Error("another nonce halts nothing")
	}
}

func TestChainHalt_EvacuationContinues(t *testing.T) {
	c, _, _ := Lent(t, Soon)
	haltByFork(c, Bitcoin)
	c.Rekey()
	c.Refresh()
	c.Tick(1000)
	for _, b := range c.Payments() {
		if b.Chain == Bitcoin && c.State.Evacuates(b) && c.State.Halts(b)+c.State.Unproven(b) == "" {
			return
		}
	}
	t.Error("no move of bitcoin can be signed")
}

func TestChainHalt_Escrows(t *testing.T) {
	t.Run("a loan is not granted", func(t *testing.T) {
		l := waitingEscrow(t)
		haltByFork(l.Cluster, Bitcoin)
		l.fund(100_000_000)
		l.acknowledge()
		l.RefreshFees()
		l.Tick(1000)
		l.wantCode(l.Escrow(l.id).Code, Halted)
	})
	t.Run("a due loan is not liquidated", func(t *testing.T) {
		l := activeEscrow(t)
		l.mineTo(l.terms().Due() + 200)
		haltByFork(l.Cluster, Ethereum)
		l.wantCode(l.liquidate(), Halted)
	})
	t.Run("a liquidation is not co-signed", func(t *testing.T) {
		l := seizedEscrow(t)
		haltByFork(l.Cluster, Ethereum)
		l.wantCode(l.Say(0, KindCosign, l.Cosignature(l.id, 1)), Halted)
	})
	t.Run("permits wait", func(t *testing.T) {
		l := activeEscrow(t)
		l.repay(l.debt() + 100)
		l.Tick(16_000)
		haltByFork(l.Cluster, Ethereum)
		if _, err := l.EscrowSignatures(l.id); err == nil {
			t.Error("a permit can be signed")
		}
		l.Unhalt()
		l.sign()
		l.want("permits", l.permits(), 1)
	})
}
