package api_test

import (
	"encoding/csv"
	"math/big"
	"net/http"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// A loan is "active" until it is repaid, so a client that waits for the coins reads paid.
func TestPaidIsSaidWhereverAPayoutIs(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	id := w.borrower()
	r, err := w.client.Borrow(w.ctx, w.wallet.SignerBTC(), id, client.Payout{Pool: "usdt.eth", Amount: "20000000000", To: payee})
	if err != nil {
		t.Fatal(err)
	}
	said := func() (out []any) {
		t.Helper()
		for _, path := range []string{
			"/v1/requests/" + r.ID, "/v1/outflows/" + strconv.FormatUint(r.Outflow, 10), "/v1/accounts/" + id + "/outflows", "/v1/accounts/" + id + "/activities",
		} {
			_, _, a := w.get(path)
			for _, list := range []string{"outflows", "activities"} {
				if xs, ok := a[list].([]any); ok {
					a = xs[0].(map[string]any)
				}
			}
			out = append(out, a["paid"], a["status"])
		}
		return out
	}
	if got := said(); !slices.Equal(got, []any{false, "processing", false, "processing", false, "processing", false, "processing"}) {
		t.Errorf("before it is paid: %v", got)
	}
	w.Settle()
	if got := said(); !slices.Equal(got, []any{true, "active", true, "active", true, "active", true, "active"}) {
		t.Errorf("after it is paid: %v", got)
	}
}

// withSOL lists Solana and the Internet Computer too, the first with a pool.
func withSOL(g *ledger.Genesis) {
	pool := g.Pools[0]
	pool.Asset = "sol"
	g.Chains = append(g.Chains,
		ledger.ChainParam{Name: ledger.ICP, CAIP2: "icp:test", MinRate: 1, MaxRate: 1},
		ledger.ChainParam{Name: ledger.Solana, CAIP2: "solana:EtWTRABZaYq6iMfeYKouRu166VU2xqa1", MinRate: 1, MaxRate: 1_000, MinTip: 1, Float: fixed.New(10_000_000_000)},
	)
	g.Assets = slices.Insert(g.Assets, 2, ledger.AssetParam{ID: "sol", Symbol: "SOL", Decimals: 9, Chain: ledger.Solana})
	g.Pools = slices.Insert(g.Pools, 1, pool)
}

// On Solana the payee has the coins a minute before the ledger closes the payout, and clients see it at that time.
func TestPaidOnSolanaAsSoonAsItIsSeen(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t, withSOL))
	id := w.borrower()
	hot, _ := w.View().Vault(ledger.Solana, address.RoleHot)
	w.Say(ledger.KindFloat, ledger.FloatFact{Chain: ledger.Solana, Address: hot.Address, Amount: fixed.New(10_000_000_000)})
	w.Say(ledger.KindFee, []ledger.FeeReport{{Chain: ledger.Solana, Rate: 100, Tip: 655_320}})
	w.Deposit(id, "sol", ledger.PurposeSupply, 5_000_000_000)
	w.Say(ledger.KindRecent, ledger.RecentFact{Chain: ledger.Solana, Height: ledger.RecentEvery, Hash: "recent"})
	w.Tick(time.Second)
	var sweep uint64
	for id := range w.View().Live.All() {
		if b, _ := w.View().Batches.Get(id); b.Chain == ledger.Solana {
			sweep = id
		}
	}
	b, _ := w.View().Batches.Get(sweep)
	if sweep == 0 {
		t.Fatal("nothing is planned on Solana")
	}
	for _, want := range [][]any{{"PLANNED", "processing", false}, {"MINED", "completed", true}} {
		_, _, got := w.get("/v1/outflows/" + strconv.FormatUint(b.Outflows[0], 10))
		if got["asset"] != "sol" || !slices.Equal(want, []any{got["state"], got["status"], got["paid"]}) {
			t.Errorf("%v, want %v", got, want)
		}
		w.Say(ledger.KindSpent, ledger.SpentFact{Batch: sweep, Height: 13, Block: "block"})
	}
}

// Wallets of each chain open and control accounts.
func TestWalletsOfAllChains(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t, withSOL))
	for _, name := range []string{"btc", "p2tr", "eth", "sol", "icp"} {
		by, err := w.wallet.Signer(name)
		if err != nil {
			t.Fatal(err)
		}
		if a, err := w.client.Open(w.ctx, by); err != nil || len(a.Controllers) != 1 {
			t.Errorf("%s opens %+v, %v", name, a, err)
		}
	}
}

// table is the CSV form of an account's history, by column.
func (w *world) table(account, query string) (rows []map[string]string, h http.Header) {
	w.t.Helper()
	r, err := http.NewRequestWithContext(w.ctx, http.MethodGet, w.url+"/v1/accounts/"+account+"/history"+query, nil)
	if err != nil {
		w.t.Fatal(err)
	}
	r.Header.Set("Accept", "text/csv")
	a, err := http.DefaultClient.Do(r)
	if err != nil {
		w.t.Fatal(err)
	}
	defer a.Body.Close()
	lines, err := csv.NewReader(a.Body).ReadAll()
	if err != nil || a.StatusCode != http.StatusOK {
		w.t.Fatalf("%s: %v", a.Status, err)
	}
	for _, line := range lines[1:] {
		row := map[string]string{}
		for i, cell := range line {
			row[lines[0][i]] = cell
		}
		rows = append(rows, row)
	}
	return rows, a.Header
}

// The final rows add up to the amount that moved, however many states a payout went through.
func TestAPayoutCountsOnceInTheHistory(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	id := w.borrower()
	for range 2 {
		if _, err := w.client.Borrow(w.ctx, w.wallet.SignerBTC(), id, client.Payout{Pool: "usdt.eth", Amount: "7000000000", To: payee}); err != nil {
			t.Fatal(err)
		}
		w.Settle()
		w.Deposit(id, "usdt.eth", ledger.PurposeRepay, 1_500_000_000)
	}
	if _, err := w.client.Borrow(w.ctx, w.wallet.SignerBTC(), id, client.Payout{Pool: "usdt.eth", Amount: "5000000000", To: payee}); err != nil {
		t.Fatal(err) // the payout stays in flight
	}
	sums, fees := map[string]*big.Int{}, new(big.Int)
	rows, _ := w.table(id, "")
	for _, row := range rows {
		if row["final"] != "true" {
			continue
		}
		if sums[row["kind"]] == nil {
			sums[row["kind"]] = new(big.Int)
		}
		amount, ok := new(big.Int).SetString(row["amount"], 10)
		if !ok {
			t.Fatalf("a final row without an amount: %v", row)
		}
		sums[row["kind"]].Add(sums[row["kind"]], amount)
		if fee, ok := new(big.Int).SetString(row["fee"], 10); ok && row["state"] != "" {
			fees.Add(fees, fee)
		}
	}
	want := new(big.Int)
	for _, o := range w.View().Outflows.All() {
		if o.Account == id && o.State == ledger.Paid {
			fee, _ := o.Fee.Uint64()
			want.Add(want, new(big.Int).SetUint64(fee))
		}
	}
	repaid := fixed.New(3_000_000_000) // less the deposit fees
	for _, in := range w.View().Inflows.All() {
		if in.Purpose == ledger.PurposeRepay {
			repaid, _ = fixed.Sub(repaid, in.Fee)
		}
	}
	if sums["pending-payout"].String() != "5000000000" || sums["borrow"].String() != "14000000000" || sums["supply"].String() != "100000000" || sums["repay"].String() != repaid.String() {
		t.Errorf("sums %v", sums)
	}
	if want.Sign() == 0 || fees.Cmp(want) != 0 {
		t.Errorf("fees %v, want %v", fees, want)
	}
}

// An export contains the whole history, not only one page.
func TestAnExportIsWhole(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	id := w.borrower()
	for range 230 {
		w.Deposit(id, "btc", ledger.PurposeSupply, 20_000)
	}
	all, err := w.client.History(w.ctx, id, "", 0)
	if err != nil || all.Next != "" || len(all.Rows) < 232 {
		t.Fatalf("%d rows, next %q, %v", len(all.Rows), all.Next, err)
	}
	rows, h := w.table(id, "")
	if len(rows) != len(all.Rows) || h.Get("X-Next-Cursor") != "" {
		t.Errorf("CSV without a limit has %d of %d rows, and names %q next", len(rows), len(all.Rows), h.Get("X-Next-Cursor"))
	}
	for i, row := range rows {
		if row["logIndex"] != strconv.FormatUint(all.Rows[i].LogIndex, 10) {
			t.Fatalf("row %d is of LogIndex %s, want %d", i, row["logIndex"], all.Rows[i].LogIndex)
		}
	}
	if rows, h := w.table(id, "?limit=3"); len(rows) != 3 || h.Get("X-Next-Cursor") == "" {
		t.Errorf("CSV with a limit has %d rows, and names %q next", len(rows), h.Get("X-Next-Cursor"))
	}
	some, err := w.client.History(w.ctx, id, "", 205)
	if err != nil || len(some.Rows) != 205 || some.Next == "" || !slices.Equal(some.Rows, all.Rows[:205]) {
		t.Errorf("205 asked for: %d rows, next %q, %v", len(some.Rows), some.Next, err)
	}
}
