package ledger_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// fromEveryOldVersion runs a test for each protocol version that needs a migration.
func fromEveryOldVersion(t *testing.T, test func(t *testing.T, from uint64)) {
	needsNewestRules(t)
	for from := FirstRules; from < NewestRules-1; from++ {
		t.Run(fmt.Sprint("from ", from), func(t *testing.T) { test(t, from) })
	}
}

func needsNewestRules(t *testing.T) {
	t.Helper()
	if Transcribing() || *InitialVersion < NewestRules {
		t.Skip("no earlier release computes these results")
	}
}

// migrate has Q members decide a migration, which must take effect with that entry, and restarts the replica.
func migrate(c *Cluster) {
	c.T.Helper()
	if err := c.State.TryMigration(); err != nil || !c.State.NeedsMigration() {
		c.T.Fatalf("the trial under version %d: %v", c.State.Version, err)
	}
	code := c.Decide(c.RulesChange(NewestRules, false))
	if s := c.State; code != OK || s.Version != NewestRules || s.NewRules != nil || s.NeedsMigration() || s.RootHeight != c.Last.Header.Height {
		c.T.Fatalf("the decision: %s, version %d, %+v waits, root at height %d of %d", code, s.Version, s.NewRules, s.RootHeight, s.Height)
	}
	c.Restart()
}

// wantService fails unless a new user can deposit and withdraw, and nothing has triggered a bug.
func wantService(c *Cluster) {
	c.T.Helper()
	w := BTCWallet(40)
	c.Deposit(c.Open(w), "btc", PurposeSupply, "100000000")
	c.RefreshFees()
	o := c.WithdrawBTC(w, "1000000")
	if c.Settle(); c.StateOf(o.ID) != Paid {
		c.T.Errorf("a new payout is %s", c.StateOf(o.ID))
	}
	if i := slices.IndexFunc(c.Emitted, func(e Event) bool { return e.Name == "broken" }); i >= 0 {
		c.T.Errorf("%+v", c.Emitted[i])
	}
}

// addAccounts adds accounts that the conversion to version 3 has to repair, if the version allows such accounts.
func addAccounts(c *Cluster, count int) {
	for i := range count {
		a := Account{ID: fmt.Sprintf("%032x", i)}
		if c.State.Version < 3 && i%100 == 0 {
			a.Refused = refusedList(payouts.MaxRefused+1, c.State.Millis)
		}
		LendingOf(c.State).Accounts.Put(a.ID, a)
	}
	LendingOf(c.State).Accounts.Fold()
}

func TestOnlyAMigrationTakesEffectAtOnce(t *testing.T) {
	needsNewestRules(t)
	for from := FirstRules; from < NewestRules; from++ {
		start := Running(t, UnderRules(from))
		for to := from + 1; to <= NewestRules; to++ {
			c := start.Apart()
			if code := c.Run(Command{Rules: c.Decision(c.RulesChange(to, false), c.Keys[:2]...)}); code != Malformed || c.State.Version != from {
				t.Errorf("from %d to %d with two votes: %s, version %d", from, to, code, c.State.Version)
			}
			if to == 7 && from < 6 {
				migrate(c)
				continue
			}
			if code := c.Decide(c.RulesChange(to, false)); code != OK {
				t.Fatalf("from %d to %d: %s", from, to, code)
			}
			if code := c.Decide(c.RulesChange(to, false)); code != Malformed {
				t.Errorf("from %d to %d while that is pending: %s", from, to, code)
			}
			if c.Tick(59_000); c.State.Version != from {
				t.Errorf("from %d to %d: in force during the notice", from, to)
			}
			if c.Tick(1_000); c.State.Version != to {
				t.Errorf("from %d to %d: not in force after the notice", from, to)
			}
		}
	}
}

func TestMigrationDuringKeyGeneration(t *testing.T) {
	fromEveryOldVersion(t, func(t *testing.T, from uint64) {
		for _, ticks := range []int{0, 2} { // before and after it is planned
			c := NewCluster(t, UnderRules(from))
			id := c.State.Cluster
			for range ticks {
				c.Tick(1000)
			}
			migrate(c)
			c.Tick(1000)
			if ticks > 0 { // The nodes' restart has ended the sessions.
				try := c.NextKey(KeyECDSA1).Try
				if c.Later(3_600_000); c.NextKey(KeyECDSA1).Try == try {
					t.Error("the key generation is not retried")
				}
			}
			c.Tick(1000)
			c.Keygen()
			c.Flip()
			c.Tick(15_000)
			c.Mine(Bitcoin, 200)
			c.Prices("5000000000000", "250000000000", "100000000")
			if wantService(c); c.State.Cluster != id {
				t.Error("the cluster has another identifier")
			}
		}
	})
}

func TestMigrationDuringAnEpochChange(t *testing.T) {
	fromEveryOldVersion(t, func(t *testing.T, from uint64) {
		for _, opened := range []bool{false, true} {
			c := seated(t, UnderRules(from))
			c.decide(seatProposal(ProposeRefresh, Seats{Row: c.State.Epoch().Row()}), c.members())
			if c.wait(5_000); c.State.Next == nil {
				t.Fatal("no resharing has begun")
			}
			if opened {
				c.reshare()
			}
			migrate(c.Cluster)
			if !opened {
				try := c.NextKey(KeyECDSA1).Try
				if c.wait(610_000); c.NextKey(KeyECDSA1).Try == try {
					t.Error("the resharing is not retried")
				}
				c.reshare()
			}
			c.inForce(c.members())
			c.proveTests()
			wantService(c.Cluster)
		}
	})
}

func TestMigrationDuringAHalt(t *testing.T) {
	fromEveryOldVersion(t, func(t *testing.T, from uint64) {
		c, _, o, b := PlannedWithdrawal(t, UnderRules(from), Soon)
		c.Carried(StopProposal("", FlagHalt))
		if migrate(c); c.State.OutflowsHalt == "" {
			t.Fatal("the migration has lifted the halt")
		}
		c.Unhalt()
		if c.Pay(b); c.StateOf(o.ID) != Paid {
			t.Errorf("the halted payout is %s", c.StateOf(o.ID))
		}
		wantService(c)
	})
}

func TestMigrationAfterAnotherDecision(t *testing.T) {
	fromEveryOldVersion(t, func(t *testing.T, from uint64) {
		for _, canceled := range []bool{false, true} {
			c := Running(t, UnderRules(from))
			if c.Decide(c.RulesChange(from+1, false)); canceled {
				c.Decide(c.RulesChange(from+1, true))
			}
			if (c.State.NewRules == nil) != canceled || c.State.Needs() != from+1 {
				t.Fatalf("%+v is pending, and the log needs version %d", c.State.NewRules, c.State.Needs())
			}
			migrate(c)
			if c.Tick(70_000); c.State.Version != NewestRules {
				t.Errorf("the replaced decision has put version %d in force", c.State.Version)
			}
			wantService(c)
		}
	})
}

// A quarantine ends with ledger time, which stands still until the migration.
func TestMigrationCountsAQuarantinedVoter(t *testing.T) {
	fromEveryOldVersion(t, func(t *testing.T, from uint64) {
		c := Running(t, UnderRules(from))
		CommitteeOf(c.State).Quarantine.Put(IDOf(c.Keys[0]).String(), c.State.Millis+60_000)
		if code := c.Decide(c.RulesChange(from+1, false)); code != Malformed {
			t.Errorf("an ordinary upgrade: %s", code)
		}
		if migrate(c); !c.State.Quarantined(IDOf(c.Keys[0])) {
			t.Error("the migration has ended the quarantine")
		}
		wantService(c)
	})
}

func TestMigrationDuringAConversion(t *testing.T) {
	needsNewestRules(t)
	for via := uint64(3); via < NewestRules-1; via++ {
		c := Running(t, UnderRules(2))
		addAccounts(c, 2*ConversionSlice+10)
		c.VoteRules(via)
		walk := *c.State.Converting
		if migrate(c); *c.State.Converting != walk {
			t.Errorf("the walk has moved from %+v to %+v", walk, c.State.Converting)
		}
		c.Broken = true // Checking all accounts after every entry would take seconds.
		wantService(c)
		c.Tick(60_000)
		if err := c.State.Check(); err != nil || c.State.Converting != nil {
			t.Errorf("through version %d: the conversion is at %+v: %v", via, c.State.Converting, err)
		}
	}
}

// A migration from version 1 walks all accounts twice. One replica restarts from a snapshot after every slice.
func TestRestartDuringTheWalksOfAMigration(t *testing.T) {
	needsNewestRules(t)
	c := Running(t, UnderRules(1))
	addAccounts(c, 5_000)
	c.Broken = true // Loading a snapshot checks the state.
	restarted := c.Apart()
	c.VoteRules(NewestRules)
	restarted.VoteRules(NewestRules)
	restarts := 0
	for ; c.State.Converting != nil; restarts++ {
		restarted.State = Restored(t, restarted.State)
		c.Tick(1000)
		restarted.Tick(1000)
	}
	if c.State.Head != restarted.State.Head || RootOf(c.State.View()) != RootOf(restarted.State.View()) || restarts != 2*5_000/ConversionSlice-1 {
		t.Errorf("after %d restarts, the head is %s, want %s", restarts, restarted.State.Head, c.State.Head)
	}
	if err := c.State.Check(); err != nil {
		t.Error(err)
	}
}

// A payout is open on each chain, and its final fact has two of three attestations. Each is paid once, by the
// transaction that the old version planned.
func TestMigrationPaysOpenPayoutsOnce(t *testing.T) {
	fromEveryOldVersion(t, func(t *testing.T, from uint64) {
		for _, late := range []bool{false, true} {
			var c NumberedCluster
			if from == 1 {
				c.Cluster, _, _ = Lent(t, UnderRules(from))
			} else {
				c = OnFourChains(t, UnderRules(from))
				w := ETHWallet(7)
				c.Supplied(w, "icp", "1000000000", ICPFee)
				c.Supplied(w, "sol", "1000000000", MarkerFor+10_000)
				c.Withdraws(w, "icp", "10000000", PayeeICP, "100000")
				c.Withdraws(w, "sol", "100000000", PayeeSOL, "10000000")
			}
			c.RefreshFees()
			c.Accepts(BTCWallet(2), c.BorrowUSDT("1000000000"))
			c.Accepts(BTCWallet(2), c.Payout(address.ActionWithdraw, "btc", "1000000", PayeeBTC(1), "10000"))
			c.Tick(1000)
			open, batches := c.Payments(), c.State.NextBatch
			if len(open) != len(c.State.Chains) {
				t.Fatalf("%d payments are open on %d chains", len(open), len(c.State.Chains))
			}
			var facts []FinalFact
			for _, b := range open {
				f := c.FinalFact(b, OutcomePaid)
				if fee, ok := map[string]uint64{ICP: ICPFee, Solana: MarkerFor + 10_000}[b.Chain]; ok {
					f.Fee = Num(Decimal(fee))
				}
				facts = append(facts, f)
				c.Some(2, KindFinal, f)
			}

			migrate(c.Cluster)
			if late { // Tallies from before version 4 expire, and members attest what the ledger lacks.
				c.Tick(20_000)
			}
			for i, f := range facts {
				for m, k := range c.Keys[:3] {
					heard := c.State.Heard(IDOf(k), KindFinal, f)
					if want := m < 2 && (!late || from >= 4); heard != want {
						t.Errorf("late %t: the attestation of member %d counts: %t", late, m, heard)
					}
					if !heard {
						c.Say(m, KindFinal, f)
					}
				}
				if o := At(&c.State.Outflows, open[i].Outflows[0]); o.State != Paid || o.TxID != f.TxID {
					t.Errorf("late %t: the payout of %s is %s by %q", late, o.Asset, o.State, o.TxID)
				}
				pools := Marshal(&c.State.Pools)
				if c.All(KindFinal, f); !bytes.Equal(pools, Marshal(&c.State.Pools)) {
					t.Errorf("late %t: the payout on %s is booked again", late, open[i].Chain)
				}
			}
			if c.Tick(60_000); c.State.NextBatch != batches || c.State.Queue.Len() > 0 {
				t.Errorf("late %t: %d further batches, and %d queued outflows", late, c.State.NextBatch-batches, c.State.Queue.Len())
			}
			wantService(c.Cluster)
		}
	})
}

// The chain can confirm any transaction of a batch, whichever version has planned it.
func TestAnyTransactionConfirmsAfterAMigration(t *testing.T) {
	fromEveryOldVersion(t, func(t *testing.T, from uint64) {
		for _, chain := range []string{Bitcoin, Ethereum} {
			planned := map[string]func(testing.TB, ...func(*Genesis)) (*Cluster, Wallet, Outflow, Batch){Bitcoin: PlannedWithdrawal, Ethereum: Borrowed}
			c, _, o, b := planned[chain](t, UnderRules(from))
			rate := At(&c.State.Rates, chain)
			bump := func() {
				bodies := At(&c.State.Batches, b.ID).Bodies()
				for tries := 0; At(&c.State.Batches, b.ID).Bodies() == bodies; tries++ {
					if tries == 10 {
						t.Fatalf("%s: no bump under version %d", chain, c.State.Version)
					}
					rate.Rate += rate.Rate / 4
					if chain == Bitcoin {
						c.MineSlowly(chain, 6)
					}
					c.Later(120_000)
					c.Refresh()
					c.All(KindFee, []FeeReport{{Chain: chain, Rate: rate.Rate, Tip: rate.Tip}})
					c.Tick(1000)
				}
			}
			bump()
			migrate(c)
			bump()
			c.Agreed(ProposeCancel, OutflowAct{Batch: b.ID, Outcome: VoteRefund})
			c.Tick(1000)
			b = At(&c.State.Batches, b.ID)
			if !b.Newest().Cancels() {
				t.Fatalf("%s: no cancellation among %d transactions", chain, b.Bodies())
			}
			for i, a := range b.Attempts {
				c, confirmed, outcome, want := c.Apart(), b, OutcomePaid, Paid
				if confirmed.Attempts = b.Attempts[:i+1]; a.Cancels() {
					outcome, want = OutcomeSelf, Refunded
				}
				c.All(KindFinal, c.FinalFact(confirmed, outcome))
				if c.Tick(1000); c.StateOf(o.ID) != want || len(c.Payments()) > 0 {
					t.Errorf("%s: after transaction %d, the payout is %s, and %d payments are open", chain, i, c.StateOf(o.ID), len(c.Payments()))
				}
				wantService(c)
			}
		}
	})
}

func TestTryMigration(t *testing.T) {
	needsNewestRules(t)
	c, _, _, _ := Borrowed(t, UnderRules(1))
	addAccounts(c, ConversionSlice+10)
	encoded := func() string {
		var b bytes.Buffer
		if err := c.State.Encode(&b); err != nil {
			t.Fatal(err)
		}
		return b.String()
	}
	before := encoded()
	if err := c.State.TryMigration(); err != nil || encoded() != before {
		t.Errorf("the trial has failed, or changed the state: %v", err)
	}

	invalid, last := c.State.View(), fmt.Sprintf("%032x", ConversionSlice+9)
	LendingOf(invalid).Accounts.Put(last, Account{ID: last, Outflows: 1})
	if invalid.TryMigration() == nil {
		t.Error("an invalid state passes")
	}

	for name, fails := range map[string]AccountID{"at once": "", "in the last slice": last} {
		t.Run(name, func(t *testing.T) {
			convert := func(_ uint64, id AccountID) {
				if id == fails {
					panic("a defect")
				}
			}
			ReplaceConversions(t, []uint64{3}, func(version uint64) { convert(version, "") }, convert)
			s := c.State.View()
			for id, a := range c.State.Accounts.All() { // The replaced conversion repairs nothing.
				a.Refused = nil
				LendingOf(s).Accounts.Put(id, a)
			}
			if err := s.TryMigration(); err == nil || err.Error() != "a defect" {
				t.Errorf("a conversion that panics: %v", err)
			}
		})
	}
}
