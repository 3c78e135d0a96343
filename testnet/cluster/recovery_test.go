package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/testnet"
	"github.com/coffer-network/coffer/testnet/demo"
	"github.com/coffer-network/coffer/testnet/host"
)

// completeRecoveries runs the recovery demo, which loses all disks, and then loses two more disks under an open escrow
// loan. Guardians watch both recoveries.
func completeRecoveries(t *testing.T, rests func()) {
	n := &escrowNet{}
	n.change = depositedIn(t, func(ctx context.Context, dir string) {
		var r demo.Recovered
		runDemoIn(t, dir, "recovery", "", func() {}, &r, "--escrow")
		if !r.OK || r.DoublePayments != 0 || r.Votes != 0 {
			t.Fatalf("the demo's result is %+v", r)
		}
		t.Logf("the demo took %.0f s, and recovered in %.0f s with %v in flight", r.TotalSeconds, r.RecoverySeconds, r.InFlight)
		for _, chain := range []string{ledger.Bitcoin, ledger.Ethereum, ledger.Solana, ledger.ICP} {
			if r.InFlight[chain+"/signed"]+r.InFlight[chain+"/signing"] == 0 {
				t.Errorf("no payout was in flight on %s: %v", chain, r.InFlight)
			}
		}
		n.net = orFail(testnet.Start(ctx, testnet.Options{Dir: dir, Self: binary, Progress: host.NoProgress, Log: slog.New(slog.DiscardHandler)}))(t)
		t.Cleanup(n.net.Stop)
	})
	n.supplyUSDT()
	loan := n.open(5_000, 100_000_000)
	n.untilPaid(loan)

	epoch := n.answer(0).Epoch
	n.recoverOnNewMachines(2, 3)
	for i := range n.net.Nodes {
		n.until("new key shares", func() bool {
			st := n.status(i)
			return st.Epoch >= epoch+2 && st.Ready && !st.CatchingUp && st.MaySpare == 1
		})
	}
	n.step("all members are connected and have new key shares")

	n.cli(0, "testnet", "stop", "node-2", "--dir", n.dir) // Both restored nodes must now sign together.
	to := someBitcoinAddress(t)
	n.cli(2, "withdraw", "0.01", "btc", "--to", to, "--yes")
	n.repayAndRelease(loan)
	n.until("the payout", func() bool {
		st := n.status(2)
		return st.Member != "" && st.Open["QUEUED"]+st.Open["PLANNED"]+st.Open["MINED"] == 0
	})
	if paid := n.left(2)[to]; len(paid) != 1 {
		t.Errorf("the chain has the payments %v, want one", paid)
	}
	if votes := orFail(n.at[2].Votes(n.ctx))(t); len(votes.Proposals)+len(votes.Decided) > 0 {
		t.Errorf("the ledger has the proposals %+v and %+v", votes.Proposals, votes.Decided)
	}
	rests() // Guardians wait for a state root, which comes once a minute.
	n.untilGuardianAgrees()
	noSecrets(t, n.dir)
}

// recoverOnNewMachines kills all nodes, and restores those with the given indexes at new addresses and on new volumes.
func (n *escrowNet) recoverOnNewMachines(lost ...int) {
	for _, np := range n.net.Nodes {
		np.Proc().Kill()
	}
	flags := map[int][]string{}
	for _, i := range lost {
		if err := errors.Join(os.RemoveAll(n.home(i+1)), os.MkdirAll(filepath.Join(n.home(i+1), "lost+found"), 0o755)); err != nil {
			n.t.Fatal(err)
		}
		moved := fmt.Sprint("/ip4/127.0.0.1/tcp/", orFail(host.PickPort(host.PortWish{Purpose: "peers"}))(n.t))
		for j := range n.net.Nodes {
			if j == i {
				flags[j] = append(flags[j], "--listen", moved)
			} else {
				flags[j] = append(flags[j], "--peer", host.NodeName(i)+"="+moved)
			}
		}
	}
	if err := n.net.Recover(n.ctx, flags); err != nil {
		n.t.Fatal(err)
	}
	n.step("the lost nodes are restored at new addresses")
}
