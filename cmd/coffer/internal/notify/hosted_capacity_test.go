package notify

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// BenchmarkHostedCapacity measures how long a full notifier takes to warn everybody after one fall in prices.
// It runs in real time, and fails if the node rejects a request. Use -benchtime 1x.
func BenchmarkHostedCapacity(b *testing.B) {
	b.Run("remote", func(b *testing.B) { warnEverybody(b, RemoteCapacity, "192.0.2.1:1") })
	b.Run("local", func(b *testing.B) { warnEverybody(b, MaxCapacity, "127.0.0.1:1") })
}

// warnEverybody makes the node apply the limits that it has for the given caller.
func warnEverybody(b *testing.B, loans int, caller string) {
	c, bot := apitest.NewWithKeys(b), newBotAPI(b)
	handler := api.New(c, api.Config{History: c.History()})
	ids := openLoans(b, c, handler, loans)
	var requests, streams atomic.Int64
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1); r.URL.Path == "/v1/events" {
			streams.Add(1)
		}
		r.RemoteAddr = caller
		if handler.ServeHTTP(w, r); w.Header().Get("Retry-After") != "" && r.Context().Err() == nil {
			b.Errorf("the node rejected %s", r.URL.Path)
		}
	}))
	b.Cleanup(node.Close)
	h := newHost(b.Context(), HostConfig{
		Nodes: []*client.Client{must(client.New(node.URL, nil))}, Senders: []Destination{bot.Destination}, Dir: b.TempDir(),
		Capacity: loans, Failed: func(err error) { b.Error(err) },
	})
	b.Cleanup(h.workers.Wait)
	for g := range loans / MaxAccounts {
		saved := state{Subscriptions: map[string]*subscription{}}
		for i := g * MaxAccounts; i < (g+1)*MaxAccounts; i++ {
			saved.Subscriptions[ids[i]] = &subscription{recipient: recipient{byTelegram, fmt.Sprint(i)}, Account: ids[i]}
		}
		must(0, saved.save(h.groupFile(g)))
	}
	start := time.Now()
	must(0, h.start())
	for streams.Load() < int64(loans/MaxAccounts) && !b.Failed() {
		time.Sleep(time.Second)
	}
	time.Sleep(pollEvery / 2) // The fall comes in the middle of a round of polls.
	b.ResetTimer()
	rounds := time.Tick(pollEvery)
	fall := func() {
		c.Tick(pollEvery)
		c.Prices(map[string]uint64{"btc": 45_000, "eth": 2_500, "usdt.eth": 1})
	}
	fall()
	for i := 0; i < loans && !b.Failed(); {
		select {
		case text := <-bot.chat(fmt.Sprint(i)):
			if i++; !strings.Contains(text, "below 1.5") {
				b.Fatal(text)
			}
		case <-rounds:
			if fall(); b.Elapsed() > time.Hour {
				b.Fatalf("subscriber %d was never warned", i)
			}
		}
	}
	b.ReportMetric(float64(requests.Load())/time.Since(start).Seconds(), "requests/s")
}

// openLoans returns accounts with a health factor of 1.6.
func openLoans(b *testing.B, c *apitest.Cluster, handler http.Handler, n int) (ids []string) {
	ctx, server := b.Context(), httptest.NewServer(handler)
	defer server.Close()
	pin := must(client.NewPin(must(must(client.New(server.URL, nil)).Cluster(ctx))))
	node := must(client.New(server.URL, pin))
	c.Deposit(must(node.Open(ctx, must(client.NewWallet(pin)).SignerETH())).ID, "usdt.eth", ledger.PurposeSupply, 500_000_000_000)
	for i := range n {
		signer := must(client.NewWallet(pin)).SignerETH()
		id := must(node.Open(ctx, signer)).ID
		c.Deposit(id, "btc", ledger.PurposeSupply, 200_000)
		must(node.Borrow(ctx, signer, id, client.Payout{Pool: "usdt.eth", Amount: "50000000", To: signer.ID().Address}))
		if ids = append(ids, id); i%MaxAccounts == 0 {
			c.Settle()
			c.Wait(0) // It renews the prices and fees.
		}
	}
	return ids
}
