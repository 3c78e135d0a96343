package api_test

import (
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/history"
)

// BenchmarkHistoryCapacity measures the records of an idle hour and of a loan, and derives the traffic up to which the
// default history holds a year.
func BenchmarkHistoryCapacity(b *testing.B) {
	const mib, days = 1 << 20, 365
	const room = (history.MaxSegments*3/4 - 1) * history.SegmentBytes // Deletion frees up to a segment too much.
	c := capacityCluster{Cluster: apitest.NewWithKeys(b, apitest.WithSolanaAndICP), b: b}
	server := httptest.NewServer(api.New(c.Cluster, api.Config{History: c.History()}))
	defer server.Close()
	node, err := client.New(server.URL, nil)
	c.check(err)
	cluster, err := node.Cluster(b.Context())
	c.check(err)
	pin, err := client.NewPin(cluster)
	c.check(err)
	c.node, err = client.New(server.URL, pin)
	c.check(err)
	_, lender := c.open()
	c.Deposit(lender, "usdt.eth", ledger.PurposeSupply, 100_000_000_000)
	c.borrow() // Interest accrues during the idle hour.
	for b.Loop() {
		withPrices, idle := c.bytesOf(c.idleHour)
		_, loan := c.bytesOf(c.wholeLoan)
		b.ReportMetric(withPrices*24/mib, "recent-idle-MiB/day")
		b.ReportMetric(idle*24*days/mib, "idle-MiB/year")
		b.ReportMetric(loan, "B/loan")
		b.ReportMetric((room/days-idle*24)/loan, "loans/day")
	}
}

type capacityCluster struct {
	*apitest.Cluster
	b    *testing.B
	node *client.Client
}

func (c capacityCluster) check(err error) {
	c.b.Helper()
	if err != nil {
		c.b.Fatal(err)
	}
}

// bytesOf returns the size of the segment that holds the records of some work, before and after compaction.
func (c capacityCluster) bytesOf(work func()) (before, after float64) {
	start := c.View().Height
	work()
	records, _, err := c.History().After(start, 1<<20)
	c.check(err)
	size := func(keep func(history.Record) history.Record) float64 {
		dir := c.b.TempDir()
		store := history.Open(history.Config{Dir: dir})
		for i, r := range records {
			r.Height = 1e8 + uint64(i) // The log index of an old cluster takes more bytes.
			store.Applied(keep(r))
		}
		c.check(store.Close())
		info, err := os.Stat(filepath.Join(dir, "00000000000100000000.log"))
		c.check(err)
		return float64(info.Size())
	}
	return size(func(r history.Record) history.Record { return r }), size(history.Record.WithoutPrices)
}

func (c capacityCluster) idleHour() {
	round := time.Duration(c.View().Params.RoundSeconds) * time.Second
	for range time.Hour / round {
		c.Tick(round)
		c.Prices(map[string]uint64{"btc": 50_000, "eth": 2_500, "icp": 5, "sol": 200, "usdc.icp": 1, "usdc.sol": 1, "usdt.eth": 1})
		c.Mine(ledger.Ethereum, 1)
		c.Say(ledger.KindFee, []ledger.FeeReport{{Chain: "btc", Rate: 1_000}, {Chain: "eth", Rate: 1_000_000_000, Tip: 1_000_000_000}})
	}
}

func (c capacityCluster) open() (client.Signer, string) {
	wallet, err := client.NewWallet(c.node.Pin())
	c.check(err)
	a, err := c.node.Open(c.b.Context(), wallet.SignerBTC())
	c.check(err)
	return wallet.SignerBTC(), a.ID
}

func (c capacityCluster) borrow() (client.Signer, string) {
	signer, id := c.open()
	c.Deposit(id, "btc", ledger.PurposeSupply, 100_000_000)
	_, err := c.node.Borrow(c.b.Context(), signer, id, client.Payout{Pool: "usdt.eth", Amount: "20000000000", To: payee})
	c.check(err)
	c.Settle()
	return signer, id
}

func (c capacityCluster) wholeLoan() {
	signer, id := c.borrow()
	c.Deposit(id, "usdt.eth", ledger.PurposeRepay, 20_010_000_000)
	_, err := c.node.Withdraw(c.b.Context(), signer, id, client.Payout{Pool: "btc", Amount: "max", To: signer.ID().Address})
	c.check(err)
	for range 100 {
		if a, _ := c.View().Accounts.Get(id); a.Outflows == 0 {
			return
		}
		c.Settle()
	}
	c.b.Fatal("the collateral was not returned")
}
