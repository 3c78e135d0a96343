package node

import (
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// Two identical disks survive. One has a journal beside it, which is a second behind. One lost member had no journal.
func TestRecoverEnds_DiskBesideAJournalCorroborates(t *testing.T) {
	t.Parallel()
	r := newRuin(t)
	r.journals(0, 2)
	r.Tick(1000)
	r.forks(0)
	r.forks(1)
	if _, errs := r.recover(nil, 0, 1, 2, 3); errs[0] != nil {
		t.Error(errs[0])
		r.wantRecovered(func(i int, o *RecoveryOptions) { o.SignedWithoutJournal = i == 0 }, 0, 1, 2, 3)
	}
}

// Three witnesses have signed a disk's history, whose snapshot is newer than the journals. The second disk then fails.
func TestRecoverEnds_SignedSnapshotStaysVerified(t *testing.T) {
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

// The faulty leader node-4 has received a repayment and prices, and has replicated neither. It appends only the prices
// and a liquidation. No honest log is forked, and the three honest members agree on a history that would suffice.
func TestRecoverEnds_TwoHonestDisksDoNotVouchForATail(t *testing.T) {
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
	r.forks(0)
	r.forks(1)
	r.journals(2)
	stored := len(r.Log)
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
	r.Log = slices.Delete(r.Log, stored, repaid)
	r.forks(3)
	_, errs := r.recover(nil, 0, 1, 2, 3)
	noError(t, errs[:]...)
	l.State, l.Seq = r.startsFrom(0).View(), l.Seq+1<<32
	l.All(ledger.KindInflow, f) // The members find the repayment again.
	if l.Tick(1000); l.Record().Phase == ledger.EscrowSeized {
		l.Cosign()
	}
	l.WantPhase(ledger.EscrowActive)
}
