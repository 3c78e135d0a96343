package api_test

import (
	"flag"
	"fmt"
	"net/http"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/internal/archive"
)

var growthTransfers = flag.String("growth.transfers", "10000,1000000", "numbers of archived transfers for BenchmarkGrowthArchive")

const growthAccounts = 1000

// writeTransfers archives n transfers: deposits, and as many payouts with a batch each. They belong to
// 1,000 accounts in turn, of which the first is the given one. It returns the head and the number of records.
func writeTransfers(b *testing.B, dir, account string, n uint64) (head ledger.ArchiveHead, records int) {
	g := &ledger.Segment{Number: 1}
	for i := uint64(1); i <= n/2; i++ {
		owner, txid := fmt.Sprintf("%032x", i%growthAccounts), fmt.Sprintf("%064x", 1<<40+i)
		if i%growthAccounts == 0 {
			owner = account
		}
		g.Inflows = append(g.Inflows, ledger.Inflow{
			ID: txid + ":0", Chain: "btc", Asset: "btc", Account: owner, Amount: fixed.New(i), State: ledger.InflowCredited, Millis: 2 * i,
		})
		g.Outflows = append(g.Outflows, ledger.Outflow{
			ID: 1000 + i, Kind: ledger.OutflowWithdraw, Account: owner, Asset: "btc", State: ledger.Paid, Batch: 1000 + i, Created: 2*i + 1, TxID: txid,
		})
		g.Batches = append(g.Batches, ledger.Batch{ID: 1000 + i, Chain: "btc", Outflows: []uint64{1000 + i}, Anchor: txid, Attempts: make([]ledger.Attempt, 1), Done: true})
		if records += 3; 3*len(g.Inflows) >= 4096 || i == n/2 {
			var err error
			if head, err = archive.Write(dir, head, g); err != nil {
				b.Fatal(err)
			}
			g = &ledger.Segment{Number: head.Segments + 1}
		}
	}
	return head, records
}

func liveBytes() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // The first collection only retires the contents of pools.
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// BenchmarkGrowthArchive measures the archive's memory and start, and API reads, as the archive grows.
// Pages have four items, so that they are full at every size.
func BenchmarkGrowthArchive(b *testing.B) {
	c := apitest.NewWithKeys(b)
	c.Fill(c.View().Live.Len() + 1) // Open batches count as well.
	var account string
	for account = range c.View().Accounts.All() {
		break
	}
	for size := range strings.SplitSeq(*growthTransfers, ",") {
		n, err := strconv.ParseUint(size, 10, 64)
		if err != nil {
			b.Fatal(err)
		}
		dir, state := b.TempDir(), c.View().Frozen()
		head, records := writeTransfers(b, dir, account, n)
		state.Archive, state.NextOutflow = head, 1001+n
		before, began := liveBytes(), time.Now()
		store := emptyArchive(dir)
		store.Adopt(head)
		took := time.Since(began)
		b.Logf("%d transfers, %d records: opened in %v, %d bytes of memory per record", n, records, took, (liveBytes()-before)/int64(records))
		api, base := callerAt(b, c, state, nil, store), "/v1/accounts/"+account
		for _, read := range [][3]string{ // a name, a path, and a part of the response
			{"account", base, account}, {"activities", base + "/activities?limit=4&cursor=outflow:6000", "outflow:5000"},
			{"payouts", base + "/outflows?limit=4&cursor=6000", account}, {"payout", "/v1/outflows/2000", account},
			{"search", fmt.Sprintf("/v1/search?q=%064x", 1<<40+1000), account},
		} {
			b.Run(size+"/"+read[0], func(b *testing.B) {
				for b.Loop() {
					if w := api.call(read[1]); w.Code != http.StatusOK || !strings.Contains(w.Body.String(), read[2]) {
						b.Fatalf("%d %s", w.Code, w.Body)
					}
				}
			})
		}
	}
}
