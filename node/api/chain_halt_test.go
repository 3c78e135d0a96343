package api_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

func TestChainHaltNeedsOneVoteInANewCluster(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	w.Say(ledger.KindDeepFork, ledger.DeepForkFact{Chain: ledger.Bitcoin})
	st, err := w.client.Status(w.ctx)
	if err != nil {
		t.Fatal(err)
	}
	votes := slices.DeleteFunc(st.Needs, func(n client.Need) bool { return n.Kind != "vote" })
	if len(votes) != 1 || !strings.Contains(votes[0].What, "payouts on chain btc") {
		t.Errorf("needed votes: %+v", votes)
	}
}

func TestChainHaltIsReported(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	loan, err := w.client.Borrow(w.ctx, w.wallet.SignerBTC(), w.borrower(), client.Payout{Pool: "usdt.eth", Amount: "1000000000", To: payee})
	if err != nil {
		t.Fatal(err)
	}
	w.Say(ledger.KindDeepFork, ledger.DeepForkFact{Chain: ledger.Bitcoin})
	st, err := w.client.Status(w.ctx)
	if err != nil || st.Halted != "" {
		t.Fatalf("status: %+v, %v", st, err)
	}
	for _, c := range st.Custody {
		if strings.Contains(c.Halted, "a reorganization of btc") != (c.Asset == "btc") {
			t.Errorf("the halt of %s is %q", c.Asset, c.Halted)
		}
	}
	why, err := w.client.Why(w.ctx, loan.Outflow)
	if err != nil || len(why.WaitingFor) == 0 || !strings.Contains(why.WaitingFor[0].Have, "halted chain") {
		t.Errorf("the loan against bitcoin waits for %+v, %v", why, err)
	}
}

func TestChainHaltIsReportedBesideAnAssetHalt(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	w.borrower()
	w.Say(ledger.KindDeepFork, ledger.DeepForkFact{Chain: ledger.Bitcoin})
	w.Weigh("btc", 1_000_000)
	st := check(w.client.Status(w.ctx))(t)
	halt := st.Custody[slices.IndexFunc(st.Custody, func(c client.Custody) bool { return c.Asset == "btc" })].Halted
	if !strings.HasPrefix(halt, "insolvent: ") || !strings.Contains(halt, "a reorganization of btc") {
		t.Errorf("the halt is %q, want both the shortfall and the fork", halt)
	}
}
