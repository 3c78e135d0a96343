package notify

import (
	"context"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coffer-network/coffer/internal/background"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// inbox is an ntfy server that can be out of order.
type inbox struct {
	Destination
	broken   atomic.Bool
	mendsAt  atomic.Value // the title of the message with which it works again
	refused  chan struct{}
	messages chan string
}

func newInbox(t *testing.T) *inbox {
	in := &inbox{refused: make(chan struct{}, 1), messages: make(chan string, 100)}
	in.Destination = ntfyAt(t, httpServer(t, func(w http.ResponseWriter, r *http.Request) {
		if in.mendsAt.Load() == r.Header.Get("Title") {
			in.broken.Store(false)
		}
		if in.broken.Load() {
			w.WriteHeader(http.StatusBadGateway)
			signal(in.refused)
			return
		}
		in.messages <- r.Header.Get("Title") + "\n" + string(must(io.ReadAll(r.Body)))
		io.WriteString(w, "{}")
	}))
	return in
}

func receive[T any](t *testing.T, from <-chan T) (v T) {
	t.Helper()
	select {
	case v = <-from:
	case <-time.After(time.Minute):
		t.Fatal("nothing arrived")
	}
	return v
}

// A loan falls and is liquidated, while one node is down, the destination fails and the
// notifier is restarted.
func TestALoanIsFollowedThroughFailures(t *testing.T) {
	ctx, c := t.Context(), apitest.NewWithKeys(t)
	h := api.New(c, api.Config{History: c.History()})
	var nodes []*client.Client
	for _, serve := range []http.HandlerFunc{http.NotFound, h.ServeHTTP, h.ServeHTTP} {
		nodes = append(nodes, must(client.New(httpServer(t, serve).URL, nil)))
	}
	pin := must(client.NewPin(must(nodes[1].Cluster(ctx))))
	node, wallet := must(client.New(nodes[1].URL(), pin)), must(client.NewWallet(pin))
	id, lender := must(node.Open(ctx, wallet.SignerBTC())).ID, must(node.Open(ctx, wallet.SignerETH())).ID
	c.Deposit(id, "btc", ledger.PurposeSupply, 100_000_000)
	c.Deposit(lender, "usdt.eth", ledger.PurposeSupply, 100_000_000_000)
	must(node.Borrow(ctx, wallet.SignerBTC(), id, client.Payout{Pool: "usdt.eth", Amount: "35000000000", To: "0x71C7656EC7ab88b098defB751B7401B5f6d8976F"}))
	c.Settle()

	in := newInbox(t)
	config := Config{
		Nodes: nodes, Levels: client.DefaultLevels(), Destinations: []Destination{in.Destination}, StateFile: filepath.Join(t.TempDir(), "state"),
		Queued: func(m Message) { t.Log(m.Title + "\n" + m.Text) }, Failed: func(error) {}, interval: 50 * time.Millisecond,
	}
	config.Accounts = must(config.AccountsOf(ctx, wallet.SignerBTC().ID().Address))
	if !slices.Equal(config.Accounts, []string{id}) {
		t.Fatalf("the wallet's accounts: %v", config.Accounts)
	}
	start := func() (stop func()) {
		return background.Go(t, func(ctx context.Context) {
			if err := Run(ctx, config); err != nil {
				t.Error(err)
			}
		})
	}

	stop := start()
	contains(t, receive(t, in.messages), "below 1.2\n", "is 1.14.", "worth $50,000.00", "when BTC is below $43,750.0", "when USDT is above $1.14", id)
	for polled := 0; polled < 2; time.Sleep(config.interval) { // Both working nodes have seen this level.
		polled = 0
		for _, n := range must(loadState(config.StateFile)).Nodes {
			polled += len(n.Levels)
		}
	}
	in.broken.Store(true)
	c.Tick(15 * time.Second)
	c.Prices(map[string]uint64{"btc": 41_000, "eth": 2_500, "usdt.eth": 1})
	receive(t, in.refused)
	stop()
	if strings.Contains(string(must(os.ReadFile(config.StateFile))), hush) {
		t.Error("the state file contains a secret")
	}

	c.Tick(601 * time.Second)
	must(node.Submit(ctx, wallet.SignerETH(), must(node.PrepareLiquidation(ctx, wallet.SignerETH().ID(), "",
		client.Liquidation{Borrower: id, Debt: "usdt.eth", Collateral: "btc", Amount: "1000000000"}))))
	select {
	case <-in.refused:
	default:
	}
	defer start()()
	receive(t, in.refused)
	in.mendsAt.Store("Coffer: health factor below 1")
	contains(t, receive(t, in.messages), "below 1\n", "is 0.93.", "at risk of liquidation now")
	contains(t, receive(t, in.messages), "was liquidated", "repaid 1,000.00 USDT", "You lost 0.0256", "BTC was $41,000.00", "penalty was 0.001219")
	c.Stop("btc", ledger.FlagFrozen)
	c.Deposit(id, "btc", ledger.PurposeSupply, 1_000_000)
	contains(t, receive(t, in.messages), "suspended because the pool is frozen", "0.01 BTC")
}

func TestALookupWarnsWhileNoNodeAnswers(t *testing.T) {
	var up atomic.Bool
	b := newBorrower(t)
	account := must(b.node.Open(t.Context(), b.signer)).ID
	honest := api.New(b.Cluster, api.Config{History: b.History()})
	node := httpServer(t, func(w http.ResponseWriter, r *http.Request) {
		if !up.Load() {
			http.NotFound(w, r)
			return
		}
		honest.ServeHTTP(w, r)
	})
	in := newInbox(t)
	config := Config{
		Nodes: []*client.Client{must(client.New(node.URL, nil))}, Destinations: []Destination{in.Destination}, Failed: func(error) {}, interval: time.Millisecond,
	}
	found := make(chan []string, 1)
	background.Go(t, func(ctx context.Context) {
		ids, _ := config.AccountsOf(ctx, b.signer.ID().Address)
		found <- ids
	})
	contains(t, receive(t, in.messages), "no node is responding")
	up.Store(true)
	contains(t, receive(t, in.messages), "the nodes are back")
	if ids := receive(t, found); !slices.Equal(ids, []string{account}) {
		t.Errorf("accounts: %v", ids)
	}
}
