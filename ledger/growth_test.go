package ledger_test

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// These tests and benchmarks show that cost follows live accounts and open work. The tests count allocations.

func hashText(what ...any) string { return fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, what...))) }

// copyRecords copies the finished records of a state until it has at least so many.
func copyRecords(s *State, count int) {
	model := s.View()
	for i := 0; records(s) < count; i++ {
		p := PayoutsOf(s)
		for _, in := range model.Inflows.All() {
			in.ID = hashText(in.ID, i) + ":0"
			p.Inflows.Put(in.ID, in)
		}
		for _, o := range model.Outflows.All() {
			b := At(&model.Batches, o.Batch)
			o.ID, o.Batch, b.ID, b.Outflows = s.NextOutflow, s.NextBatch, s.NextBatch, []uint64{s.NextOutflow}
			s.NextOutflow, s.NextBatch = o.ID+1, b.ID+1
			a := b.Newest()
			if a.Bitcoin != nil {
				tx := *a.Bitcoin
				tx.Inputs, b.Anchor = slices.Clone(tx.Inputs), hashText(b.ID)+":0"
				tx.Inputs[0].Outpoint, a.Bitcoin = b.Anchor, &tx
			} else {
				tx := *a.Ethereum
				tx.Sequence = 1_000_000 + b.ID
				b.Anchor, a.Ethereum = EthereumAnchor(tx.From, tx.Sequence), &tx
			}
			b.Attempts = []Attempt{a}
			p.Outflows.Put(o.ID, o)
			p.Batches.Put(b.ID, b)
		}
	}
}

// addArchived adds the tombstones of finished transfers. A transfer usually leaves one.
func addArchived(s *State, count int) {
	tombstones := CustodyOf(s).Tombstones
	for i := range count {
		tombstones.Add(custody.DepositTombstone(fmt.Sprint(i, ":0")))
	}
}

// withCoins returns a cluster with so many further coins, and 16 payouts whose fee limits are too low.
func withCoins(t testing.TB, count int) *Cluster {
	c, _, w := Lent(t, UnderRules(NewestRules))
	c.Broken = true
	_, k, _ := CustodyOf(c.State).Coins.First()
	for i := range count {
		d := newDice("coin", i)
		k.Outpoint, k.Sats = hashText(i)+":0", 10_000+d.roll(10_000_000)
		CustodyOf(c.State).Coins.Put(k.Outpoint, k)
	}
	for range 16 {
		c.Accepts(w, c.Payout(address.ActionWithdraw, "btc", "1000000", PayeeBTC(1), "1000"))
	}
	c.FeeRate(Bitcoin, 20_000, 0)
	return c
}

// withBacklog returns a cluster with so many queued payouts of USDT behind full slots.
func withBacklog(t testing.TB, count int) *Cluster {
	c, lender, _ := Lent(t, UnderRules(NewestRules))
	c.Broken = true
	c.Accepts(lender, c.Payout(address.ActionWithdraw, "usdt.eth", "10000000", PayeeETH, "5000000"))
	model := At(&c.State.Outflows, c.State.NextOutflow-1)
	for range count {
		o := model
		if code := LendingOf(c.State).AcceptWithdrawal(&o, false); code != OK {
			t.Fatal(code)
		}
		ExecutionOf(c.State).NewOutflow(o)
	}
	c.Tick(1_000)
	c.Tick(1_000)
	if c.State.OutflowsHalt != "" || c.State.Live.Len() == 0 || c.State.Queue.Len() < count-c.State.Live.Len() {
		t.Fatalf("%d payouts are planned and %d queued, with the halt %q", c.State.Live.Len(), c.State.Queue.Len(), c.State.OutflowsHalt)
	}
	return c
}

func tickOnce(s *State) { NewExecution(s.View()).Tick() }

func wantLevel(t *testing.T, what string, small, large func()) {
	t.Helper()
	if few, many := testing.AllocsPerRun(3, small), testing.AllocsPerRun(3, large); many > 2*few {
		t.Errorf("%s allocates %.0f times in the small state, and %.0f times in the large one", what, few, many)
	}
}

func TestARootCostsWhatChanged(t *testing.T) {
	root := func(count int) func() {
		c, _ := usedCluster(t, UnderRules(NewestRules))
		copyRecords(c.State, count)
		addArchived(c.State, count)
		return func() {
			id, coin, _ := CustodyOf(c.State).Coins.First()
			coin.Sats++
			CustodyOf(c.State).Coins.Put(id, coin)
			RootOf(c.State)
		}
	}
	wantLevel(t, "a root", root(0), root(5_000))
}

func TestPlanningDoesNotReadAllCoins(t *testing.T) {
	small, large := withCoins(t, 100).State, withCoins(t, 20_000).State
	before := allocatedBy(func() { tickOnce(small) })
	if after := allocatedBy(func() { tickOnce(large) }); after > 2*before {
		t.Errorf("a tick allocates %d bytes with 100 coins, and %d with 20,000", before, after)
	}
}

func TestABacklogIsNotPlannedAgain(t *testing.T) {
	small, large := withBacklog(t, 200).State, withBacklog(t, 2_000).State
	wantLevel(t, "a tick", func() { tickOnce(small) }, func() { tickOnce(large) })
}

func TestAFinishedTransferCostsFewBytes(t *testing.T) {
	const count = 50_000
	c, _ := usedCluster(t, UnderRules(NewestRules))
	young := len(encoded(t, c.State))
	addArchived(c.State, count)
	if each := (len(encoded(t, c.State)) - young) / count; each > 64 {
		t.Errorf("a transfer adds %d bytes to the snapshot", each)
	}
	if s := Restored(t, c.State); !s.Counted("49999:0") || s.Counted("50000:0") || RootOf(s) != RootOf(c.State) {
		t.Error("the tombstones were not restored")
	}
}

func encoded(t testing.TB, s *State) []byte {
	var file bytes.Buffer
	if err := s.Encode(&file); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

func BenchmarkGrowthTransfers(b *testing.B) {
	for _, count := range []int{10_000, 1_000_000} {
		s, _ := scaleState(b, 1_000)
		s.Version = NewestRules
		youngFile, youngHeap := len(encoded(b, s)), heap()
		addArchived(s, count)
		memory, file := heap()-youngHeap, encoded(b, s)
		RootOf(s)
		b.Run(fmt.Sprint(count, "/root"), func(b *testing.B) {
			measured(b, func(int) { RootOf(s) })
			b.ReportMetric(float64(memory)/float64(count), "heap-B/transfer")
			b.ReportMetric(float64(len(file)-youngFile)/float64(count), "snapshot-B/transfer")
		})
		b.Run(fmt.Sprint(count, "/tick"), func(b *testing.B) { measured(b, func(int) { tickOnce(s) }) })
	}
}

func BenchmarkGrowthPlanning(b *testing.B) {
	for _, count := range []int{10_000, 100_000} {
		s := withCoins(b, count).State
		b.Run(fmt.Sprint(count, " coins/tick"), func(b *testing.B) { measured(b, func(int) { tickOnce(s) }) })
		b.Run(fmt.Sprint(count, " coins/quote"), func(b *testing.B) {
			measured(b, func(int) { s.Quote("btc", PayeeBTC(1), fixed.New(1_000_000)) })
		})
	}
	for _, count := range []int{900, 9_000} {
		s := withBacklog(b, count).State
		b.Run(fmt.Sprint(count, " queued/tick"), func(b *testing.B) { measured(b, func(int) { tickOnce(s) }) })
	}
}

// allocatedBy returns how many bytes f allocates.
func allocatedBy(f func()) uint64 {
	before := allocated()
	f()
	return allocated() - before
}
