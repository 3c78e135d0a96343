package api_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/internal/signers"
)

func TestEveryRouteKnowsWhoCannotSign(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	r, err := w.client.Borrow(w.ctx, w.wallet.SignerBTC(), w.borrower(), client.Payout{Pool: "usdt.eth", Amount: "20000000000", To: payee})
	if err != nil {
		t.Fatal(err)
	}
	m := w.View().Epoch().Members
	expect := func(second client.Obstacle, lowest, onEthereum int, want ...string) {
		t.Helper()
		w.Change(func(st *api.NodeStatus) {
			st.Obstacles = map[ledger.MemberID][]client.Obstacle{m[0].ID: {signers.Obstacle(signers.Journal, "")}, m[1].ID: {second}}
		})
		st, err1 := w.client.Status(w.ctx)
		cluster, err2 := w.client.Cluster(w.ctx)
		why, err3 := w.client.Why(w.ctx, r.Outflow)
		if err1 != nil || err2 != nil || err3 != nil {
			t.Fatal(err1, err2, err3)
		}
		eth := cluster.Chains[slices.IndexFunc(cluster.Chains, func(c client.Chain) bool { return c.Name == ledger.Ethereum })]
		if st.MaySpare != lowest || *eth.SpareSigners != onEthereum || !slices.Contains(cluster.Members[1].Obstacles, second) {
			t.Errorf("with %v: %d spare signers, %d on Ethereum, members %+v", second, st.MaySpare, *eth.SpareSigners, cluster.Members)
		}
		var got []string
		for _, x := range why.WaitingFor {
			if x.What == "signer" || x.What == "signers" {
				got = append(got, fmt.Sprint(x.Peer, x.Need))
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("with %v, the %s payout waits for %q, want %q", second, why.State, got, want)
		}
	}
	expect(signers.Obstacle(signers.Chain, ledger.Bitcoin), -1, 0)
	expect(signers.Obstacle(signers.Chain, ledger.Ethereum), -1, -1, "1 more", m[0].Name, m[1].Name)
	w.Tick(time.Second) // The payout is planned.
	expect(signers.Obstacle(signers.Backup, ""), 0, 0, m[0].Name)
	expect(signers.Obstacle(signers.Clock, ""), -1, -1, "1 more", m[0].Name, m[1].Name)
}
