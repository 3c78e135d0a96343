package notify

import (
	"context"
	"encoding/hex"
	"fmt"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/internal/background"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// escrowLoan grants a loan of 13,000 USDT against 0.5 BTC, and returns it with the wallet that signed.
func escrowLoan(t *testing.T, cluster *apitest.Cluster, node *client.Client) (id, wallet string) {
	check := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	pin, err := client.Meet(t.Context(), node)
	check(err)
	w, err := client.NewWallet(pin)
	check(err)
	lender, err := node.Open(t.Context(), w.SignerETH())
	check(err)
	cluster.Deposit(lender.ID, "usdt.eth", ledger.PurposeSupply, 100_000_000_000)
	signer := w.SignerBTC()
	action, err := node.PrepareEscrow(t.Context(), signer.ID(), client.EscrowRequest{
		Collateral: "50000000", Amount: "13000000000", Pool: "usdt.eth", To: w.SignerETH().ID().String(), RefundTo: signer.ID().String(),
		Key: hex.EncodeToString(w.BitcoinKey().PubKey().SerializeCompressed()), Blocks: 4_320,
	})
	check(err)
	r, err := node.Submit(t.Context(), signer, action)
	check(err)
	cluster.GrantEscrow(r.Account)
	return r.Account, signer.ID().String()
}

func TestAWalletsEscrowLoanIsWatched(t *testing.T) {
	cluster := apitest.NewWithKeys(t, apitest.WithEscrows)
	srv := httptest.NewServer(api.New(cluster, api.Config{History: cluster.History()}))
	t.Cleanup(srv.Close)
	node, err := client.New(srv.URL, nil)
	if err != nil {
		t.Fatal(err)
	}
	id, wallet := escrowLoan(t, cluster, node)
	ahead := func(blocks uint64) {
		tip, _ := cluster.View().Tips.Get(ledger.Bitcoin)
		cluster.Mine(ledger.Bitcoin, cluster.Escrow(id).Contract.Terms.Due()-blocks-tip.Height)
		cluster.Wait(0)
	}
	ahead(2_016) // The notifier misses this event.

	messages := make(chan Message, 100)
	stateFile := filepath.Join(t.TempDir(), "state")
	background.Go(t, func(ctx context.Context) {
		err := Run(ctx, Config{
			Nodes: []*client.Client{node}, Wallets: []string{wallet}, Levels: client.Levels{12_000}, StateFile: stateFile,
			Queued: func(m Message) { messages <- m }, Failed: func(err error) { t.Log(err) }, interval: 200 * time.Millisecond,
		})
		if err != nil {
			t.Error(err)
		}
	})
	next := func(texts ...string) {
		t.Helper()
		select {
		case m := <-messages:
			for _, want := range append(texts, "This is an escrow loan") {
				if all := fmt.Sprint(m.Title, "\n", m.Text); m.Account != id || !strings.Contains(all, want) || strings.Contains(all, "deposit-address") {
					t.Fatalf("want a message with %q, got:\n%s", want, all)
				}
			}
		case <-time.After(30 * time.Second):
			t.Fatalf("no message with %q", texts)
		}
	}
	next("two weeks", "2016")
	ahead(1_008)
	next("about a week")
	cluster.MoveBitcoinPrice(42_000)
	next("health factor below 1.2", "escrow's own address", "when BTC is below $37,")
	ahead(144)
	next("about a day")
	ahead(0)
	next("is due now")
}

func TestEscrowEventsNeedTheBorrowersAttention(t *testing.T) {
	s := newScene(t)
	overpaid := client.LedgerFrame{Events: []client.Event{{Name: "credited", Account: account, Note: "tx:0 NOT_ALLOWED"}}}
	if got := s.events("a", overpaid, s.now); len(got) != 1 || got[0].Urgent || !strings.Contains(got[0].Text, "coffer claim") {
		t.Errorf("an overpayment gives %+v, want one calm message", got)
	}
	for name, want := range map[string]string{
		ledger.EventEscrowSeized: "being liquidated", ledger.EventEscrowCollecting: "was liquidated", ledger.EventEscrowUndone: "undone",
		ledger.EventEscrowPermitted: "release your bitcoin", ledger.EventEscrowExpired: "expired", ledger.EventEscrowDue: "due now",
	} {
		frame := client.LedgerFrame{Events: []client.Event{{Name: name, Account: account, Note: "0"}}}
		if got := append(s.events("a", frame, s.now), s.events("b", frame, s.now)...); len(got) != 1 || !strings.Contains(got[0].Title, want) {
			t.Errorf("%s from two nodes gives %+v, want one message with %q", name, got, want)
		}
	}
}
