package node

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/node/recovery"
)

// startsFrom returns the state with which member i starts.
func (r *ruin) startsFrom(i int) *ledger.State {
	n, err := Open(testConfig(r.dirs[i]), r.genesis, []byte("p"), slog.New(slog.DiscardHandler))
	noError(r.t, err)
	defer func() { noError(r.t, n.Close()) }()
	return n.View()
}

// A borrower repays during the first dip. The faulty node-4 keeps the dropped prices, leaves out the repayment,
// and adds a liquidation. Every honest member has a journal, but node-3 is absent at first.
func TestRecoverOffers_TailCannotSeizeARepaidEscrow(t *testing.T) {
	t.Parallel()
	l := plantest.ActiveEscrow(t)
	l.Settle(l.Payment(), ledger.OutcomePaid)
	l.Price(36_000)
	lowRound := func() {
		for asset, dollars := range map[string]uint64{"btc": 35_500, "eth": 2_500, "usdt.eth": 1} {
			l.All(ledger.KindPrice, []ledger.PriceReport{{Asset: asset, Round: l.State.Time() / 15, Price: fixed.New(dollars * 100_000_000), Observed: l.State.Millis}})
		}
	}
	l.Tick(15_000)
	lowRound()
	l.Tick(15_000)
	r := ruinOf(t, clusterOf(l.Cluster))
	r.journals(0, 1, 2)
	journaled := len(r.Log)
	at, _ := l.State.AddressOf(l.ID, ledger.Ethereum, ledger.PurposeRepay)
	f := l.Inflow(l.ID, "usdt.eth", "25100000000", "e")
	f.Address = at.Address
	l.All(ledger.KindInflow, f)
	repaid := len(r.Log)
	lowRound()
	g := l.State.Grammar()
	if code := l.Run(l.Intent(plantest.WalletOf(t, plantest.LenderSeed), address.Command{
		Action: address.ActionLiquidate, Amount: g.MaxAmount(f.Asset), Pool: f.Asset, CollateralPool: "btc",
		Borrower:       address.EscrowID(r.genesis.ClusterName(), plantest.WalletOf(t, plantest.HolderSeed).ID, 0),
		AutoWithdrawTo: plantest.WalletOf(t, 99).ID, MaxFee: g.Amount("btc", "0"),
	})); code != ledger.Grace {
		t.Fatalf("the liquidation in the true history: %s", code)
	}
	r.Log = slices.Delete(r.Log, journaled, repaid)
	r.forks(3)
	if _, errs := r.recover(nil, 0, 1, 3); !errors.Is(errs[0], recovery.ErrIncomplete) || !strings.Contains(errs[0].Error(), "it comes from a disk") {
		t.Fatalf("without node-3: %v", errs[0])
	}
	_, errs := r.recover(nil, 0, 1, 2, 3)
	noError(t, errs[:]...)
	l.State, l.Seq = r.startsFrom(0).View(), l.Seq+1<<32
	l.All(ledger.KindInflow, f) // The members find the repayment again.
	if l.Tick(1000); l.Record().Phase == ledger.EscrowSeized {
		l.Cosign()
	}
	l.WantPhase(ledger.EscrowActive)
}

// The members of these disks have no journal, and each log is longer than the previous one.
func TestRecoverOffers_DisksOfUnequalLength(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		journals, disks []int
		of              string
	}{
		{[]int{0, 1}, []int{2, 3}, "node-3"},
		{nil, []int{1, 2, 3}, "node-4"},
	} {
		r := newRuin(t)
		r.journals(test.journals...)
		for _, i := range test.disks {
			r.Tick(1000)
			r.forks(i)
		}
		outs, errs := r.recover(nil, 0, 1, 2, 3)
		noError(t, errs[:]...)
		if outs[0].Plan.Of != test.of {
			t.Errorf("%+v: plan %+v", test, outs[0].Plan)
		}
		if test.journals != nil { // The signatures replace the second disk.
			_, errs = r.recover(nil, 0, 1, 2)
			noError(t, errs[:]...)
		}
		noError(t, r.start(3))
	}
}

// The faulty node-4 has the newest journal, and sends it to everybody but node-1. The other three journals suffice.
func TestRecoverOffers_WithheldJournalCostsOnlyTime(t *testing.T) {
	t.Parallel()
	r := newRuin(t)
	r.journals(0, 1, 2)
	r.Tick(1000)
	r.journals(3)
	served := filepath.Join(r.dirs[3], "raft.recovery", "records")
	keepCopy := func() { // node-4 serves the open file, and reads the copy.
		whole, err := os.ReadFile(served)
		noError(t, err, os.Link(served, served+".open"), os.WriteFile(served+".copy", whole, 0o600), os.Rename(served+".copy", served))
	}
	withhold := func() {
		whole, err := os.ReadFile(served)
		for _, dir := range r.dirs[1:] {
			for got := []byte(nil); !bytes.Equal(got, whole); time.Sleep(10 * time.Millisecond) {
				got, _ = os.ReadFile(filepath.Join(dir, "raft.recovery", "chosen"))
			}
		}
		noError(t, err, os.Truncate(served+".open", 0))
	}
	_, errs := r.recover(func(i int, o *recovery.Options) {
		o.Progress = func(text string) {
			if step := map[int]func(){0: withhold, 3: keepCopy}[i]; step != nil && strings.HasPrefix(text, "Verifying the history of node-4") {
				step()
			}
		}
	}, 0, 1, 2, 3)
	noError(t, errs[:3]...)
}

// A run without node-4 was interrupted after node-1 had signed. All four honest members then repeat the command.
func TestRecoverOffers_SignedHistoryIsReachedBehindANewerOne(t *testing.T) {
	t.Parallel()
	r := newRuin(t)
	r.journals(0, 1, 2)
	r.Tick(1000)
	r.journals(3)
	r.recover(r.withholding(1, 2), 0, 1, 2)
	_, errs := r.recover(nil, 0, 1, 2, 3)
	noError(t, errs[:]...)
}

// Two identical disks survive. One has a journal beside it, which is a second behind. One lost member had no journal.
func TestRecoverOffers_DiskBesideAJournalCorroboratesOnRequest(t *testing.T) {
	t.Parallel()
	r := newRuin(t)
	r.journals(0, 2)
	r.Tick(1000)
	r.forks(0)
	r.forks(1)
	_ = r.wantUnchanged(nil, "--signed-without-journal")
	r.wantRecovered(func(i int, o *recovery.Options) { o.SignedWithoutJournal = i == 0 }, 0, 1, 2, 3)
}

// Three witnesses have signed a disk's history, whose snapshot is newer than the journals. The second disk then fails.
func TestRecoverOffers_SignedSnapshotStaysVerified(t *testing.T) {
	t.Parallel()
	r := newRuin(t)
	r.journals(0, 1)
	r.Tick(1000)
	r.snapshots(2, func(*ledger.State) {})
	r.snapshots(3, func(*ledger.State) {})
	if outs, errs := r.recover(r.withholding(3), 0, 1, 2, 3); !outs[0].Signed || !outs[1].Signed || !outs[2].Signed {
		t.Fatal(errs)
	}
	if _, errs := r.recover(nil, 0, 1, 2); errs[0] != nil {
		s := &step{files: r.files(0, 1, 2)}
		t.Errorf("%v\nmanual recovery: %v; %v", errs[0], r.sign(2, s), r.sign(0, s))
	}
}

// Two honest disks have supplied the signed history. In the second run, a faulty member offers a snapshot of its end.
func TestRecoverOffers_OtherFileKeepsTheGuardiansLog(t *testing.T) {
	t.Parallel()
	r := ruinOf(t, clusterOf(plantest.ActiveEscrow(t).Cluster))
	guardian := r.State.View()
	r.journals(1, 2)
	r.Tick(1000)
	r.forks(0)
	r.forks(3)
	outs, errs := r.recover(r.withholding(0, 3), 0, 1, 2, 3)
	if !outs[1].Signed || outs[0].Plan.Of != "node-1" {
		t.Fatal(outs, errs)
	}
	noError(t, os.RemoveAll(filepath.Join(r.dirs[0], "raft")))
	r.snapshots(0, func(*ledger.State) {})
	_, errs = r.recover(nil, 0, 1, 2)
	noError(t, errs[:]...)
	r.wantLogFor(guardian)
}
