package ledger_test

import (
	"bytes"
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// archived lets a day pass in which Bitcoin's deposits become irreversible, and reloads the state.
func archived(c *Cluster) {
	c.T.Helper()
	c.Mine(Bitcoin, core.ReversalWindow+1)
	c.Later(core.DayMillis + core.HourMillis)
	c.RefreshFees()
	c.Restart()
}

// usedCluster has made a deposit and a payout each of BTC and USDT.
func usedCluster(t testing.TB, change ...func(*Genesis)) (*Cluster, Wallet) {
	c, _, w := Lent(t, change...)
	c.Accepts(w, c.BorrowUSDT("1000000000"))
	c.Settle()
	c.WithdrawBTC(w, "1000000")
	c.Settle()
	return c, w
}

// records counts deposits, payouts and batches, except the test signatures that the fixture leaves open.
func records(s *State) int {
	return s.Inflows.Len() + s.Outflows.Len() + s.Batches.Len() - len(At(&s.Infos, s.Epoch().Number).Tests)
}

func TestFinishedRecordsLeaveAfterADay(t *testing.T) {
	c, w := usedCluster(t, UnderRules(NewestRules))
	had := records(c.State)
	c.Mine(Bitcoin, core.ReversalWindow+1)
	if c.Later(core.DayMillis - core.HourMillis); records(c.State) != had {
		t.Fatalf("%d of %d records are left within a day", records(c.State), had)
	}
	c.RefreshFees()
	open := c.WithdrawBTC(w, "1000000")
	c.Tick(1_000)
	c.Later(2 * core.HourMillis)
	if ids := Keys(&c.State.Outflows); !slices.Equal(ids, []uint64{open.ID}) || records(c.State) != 2 || c.State.Archive.Segments != 1 {
		t.Fatalf("payouts %v and %d records are left, after %d segments", ids, records(c.State), c.State.Archive.Segments)
	}
	if batch := c.BatchOf(open.ID).ID; !c.State.BatchDone(batch-1) || c.State.BatchDone(batch) || c.State.BatchDone(batch+1) {
		t.Errorf("only the batches below %d are done", batch)
	}
}

func TestAnUpgradedClusterDrains(t *testing.T) {
	c, _ := usedCluster(t, UnderRules(3))
	had := records(c.State)
	if archived(c); records(c.State) != had || c.State.ArchiveDue != 0 {
		t.Fatal("version 3 archives")
	}
	copyRecords(c.State, 2*SegmentRecords)
	c.Broken = true // Checking so many records after each log entry is slow.
	c.VoteRules(LatestRules())
	for minute := 0; records(c.State) > 0; minute++ {
		before := records(c.State)
		if c.Tick(60_000); minute == 10 || before-records(c.State) > SegmentRecords+1 {
			t.Fatalf("minute %d left %d of %d records", minute, records(c.State), before)
		}
		c.Restart()
	}
}

func TestAnArchivedDepositIsNeverCountedAgain(t *testing.T) {
	c, lender, borrower := Lent(t, UnderRules(NewestRules), func(g *Genesis) { g.Params.RepayGraceSec = 600 })
	id := AccountOf(c, borrower)
	unseen := c.InflowTo(id, "btc", PurposeSupply, "7000000")
	c.Seq++
	old := []InflowFact{
		c.Deposit(id, "btc", PurposeSupply, "90000000"), c.Deposit(id, "btc", PurposeSupply, "1"),
		c.Deposit(AccountOf(c, lender), "usdt.eth", PurposeRepay, "500000000"),
	}
	c.Refresh()
	c.WithdrawBTC(borrower, "150000000") // It spends the coins, so only the tombstones know them.
	c.Rounds(2)
	if archived(c); c.State.Inflows.Len() != 0 {
		t.Fatalf("deposits %v are left", Keys(&c.State.Inflows))
	}
	for _, f := range old {
		if code := c.Say(0, KindInflow, f); code != DuplicateInflow || !c.State.Counted(f.ID) {
			t.Errorf("%s: %s", f.ID, code)
		}
	}
	if !PayoutsOf(c.State).KnownCoin(old[0].ID) {
		t.Error("a vote could admit an archived deposit")
	}
	if f := old[2]; c.Say(0, KindRepaySeen, RepaySeenFact{Chain: f.Chain, ID: f.ID, Address: f.Address, Asset: f.Asset, Amount: f.Amount}) != DuplicateInflow {
		t.Error("an archived repayment opens a grace period")
	}

	c.Later(365 * core.DayMillis)
	had := c.HoldsBTC(id)
	for range 2 {
		c.All(KindInflow, unseen)
		archived(c)
	}
	if got := c.HoldsBTC(id).String(); got != More(had.String(), 7_000_000) {
		t.Errorf("a year-old deposit of 7,000,000 sat changed the supply from %s to %s", had, got)
	}
}

func TestRecordsStayWhileTheyAreNeeded(t *testing.T) {
	c, _, _, b := PlannedWithdrawal(t)
	NeedsRules(t, 4)
	if c.Later(2 * core.DayMillis); !Has(&c.State.Inflows, b.Anchor) {
		t.Fatal("a deposit that can be reversed was archived")
	}
	c.ReverseAnchor(b)
	if archived(c); !Has(&c.State.Inflows, b.Anchor) {
		t.Error("the anchor of a held batch was archived")
	}
}

func TestAForkBelowArchivedRecordsHaltsPayouts(t *testing.T) {
	c, _ := usedCluster(t, UnderRules(NewestRules))
	archived(c)
	if c.All(KindDeepFork, DeepForkFact{Chain: Bitcoin}); records(c.State) != 0 || c.State.HaltCause("") == "" {
		t.Errorf("%d records, halt %q", records(c.State), c.State.HaltCause(""))
	}
}

func TestReturnsGoOnAfterTheirPayoutsAreArchived(t *testing.T) {
	r := borrowReturning(t)
	archived(r.Cluster)
	r.Deposit(r.id, "usdt.eth", PurposeRepay, "21000000000")
	r.Rounds(4)
	if r.expect(ReturnComplete, "", 1); len(r.returned("usdt.eth")) != 1 {
		t.Fatal("the overpayment did not return after the loan's payout was archived")
	}
	archived(r.Cluster)
	r.Rounds(2)
	r.expect(ReturnComplete, "", 0)
	r.Deposit(r.id, "btc", PurposeSupply, "5000000")
	r.Rounds(4)
	r.expect(ReturnComplete, "", 1)
}

func TestAFailedReturnIsNotRepeatedAfterItIsArchived(t *testing.T) {
	r := grantReturningUnder(t, protectedRules-1).paid()
	r.repay()
	beat(r.Cluster)
	r.Tick(1_000)
	o := r.returned("btc")[0]
	r.Agreed(ProposeCancel, OutflowAct{Batch: o.Batch, Outcome: VoteRefund})
	final := r.FinalFact(r.BatchOf(o.ID), OutcomeSelf)
	r.Mine(Bitcoin, 12)
	r.All(KindFinal, final)
	r.expect(ReturnFailed, "", 1)
	archived(r.Cluster)
	r.Deposit(r.id, "btc", PurposeSupply, "1000000")
	r.Rounds(3)
	r.expect(ReturnFailed, "", 0)
}

func TestAnArchivedPayoutIsNoReasonForADebit(t *testing.T) {
	c, w := usedCluster(t, UnderRules(NewestRules))
	var paid Outflow
	for _, o := range c.State.Outflows.All() {
		if o.Kind == OutflowBorrow {
			paid = o
		}
	}
	archived(c)
	c.State.LostHistory = &LostHistory{}
	debit := OutflowAct{Account: AccountOf(c, w), Asset: paid.Asset, Amount: paid.Gross, TxID: paid.TxID}
	if Has(&c.State.Outflows, paid.ID) || c.State.MayDebit(debit) == nil {
		t.Error("the account can be debited again for an archived payout")
	}
	if debit.TxID = "another"; c.State.MayDebit(debit) != nil {
		t.Error(c.State.MayDebit(debit))
	}
}

func TestPayeesNeedNoTable(t *testing.T) {
	c, _, w := Lent(t, UnderRules(NewestRules))
	var numbers []uint64
	for _, payee := range []int{1, 2, 1} {
		c.Accepts(w, c.Payout(address.ActionWithdraw, "btc", "1000000", PayeeBTC(payee), "10000"))
		c.Rounds(1)
		numbers = append(numbers, At(&c.State.Outflows, c.State.NextOutflow-1).Mapped)
	}
	if numbers[0] != numbers[2] || numbers[0] == numbers[1] || slices.Contains(numbers, 0) || c.State.Mapped.Len() != 0 {
		t.Errorf("numbers %v, and %d in the table", numbers, c.State.Mapped.Len())
	}
}

// No byte of the sections can change without an error or another root.
func TestTheRootCoversTheSections(t *testing.T) {
	c, w := usedCluster(t, UnderRules(NewestRules))
	archived(c)
	c.Deposit(AccountOf(c, w), "btc", PurposeSupply, "1000000")
	var file bytes.Buffer
	if err := c.State.Encode(&file); err != nil {
		t.Fatal(err)
	}
	root, loaded := RootOf(c.State.View()), 0
	for at := bytes.Index(file.Bytes(), []byte(Keys(&c.State.Inflows)[0])); at < file.Len(); at += 7 {
		changed := slices.Clone(file.Bytes())
		changed[at] ^= 1
		if s, err := ReadState(bytes.NewReader(changed)); err == nil {
			if loaded++; RootOf(s) == root {
				t.Fatalf("byte %d of %d is not under the root", at, file.Len())
			}
		}
	}
	if loaded == 0 {
		t.Error("no changed snapshot could be loaded")
	}
}

// Under version 3, a disaster recovery that drops a rollback closes batch 0, which has no attempts (DroppedRollback).
func TestArchivingPassesOverBatchZero(t *testing.T) {
	c, _ := usedCluster(t, UnderRules(3))
	CommitteeOf(c.State).CloseBatch(0)
	c.Restart()
	c.Broken = true
	c.VoteRules(LatestRules())
	archived(c)
	c.Later(2 * core.HourMillis)
	if c.State.Archive.Segments == 0 || c.State.Panics.Count > 0 {
		t.Errorf("%d segments and %d panics, and %d records are left", c.State.Archive.Segments, c.State.Panics.Count, records(c.State))
	}
}

func TestABumpedPayoutLeavesOneTombstone(t *testing.T) {
	c, w := usedCluster(t, UnderRules(NewestRules))
	archived(c)
	c.Refresh()
	before := c.State.Tombstones.Len()
	o := c.WithdrawBTC(w, "1000000")
	c.Tick(1_000)
	for range 2 {
		c.Mine(Bitcoin, 6)
		c.RefreshFees()
		c.Refresh()
		c.Tick(1_000)
	}
	bodies := c.BatchOf(o.ID).Bodies()
	if bodies < 2 {
		t.Fatalf("no fee bump: %+v", c.BatchOf(o.ID))
	}
	final := c.FinalFact(c.BatchOf(o.ID), OutcomePaid)
	final.TxID = c.BatchOf(o.ID).Newest().Bitcoin.TxID()
	c.Mine(Bitcoin, 12)
	c.All(KindFinal, final)
	archived(c)
	if left := c.State.Tombstones.Len() - before; !c.State.ArchivedTransaction(final.TxID) || left > 1 {
		t.Errorf("one payout with %d transactions leaves %d tombstones of 36 bytes", bodies, left)
	}
}
