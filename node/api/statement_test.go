package api_test

import (
	"cmp"
	"encoding/csv"
	"fmt"
	"maps"
	"math/big"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/history"
)

// statementOf reads an account's statement, and checks that it adds up to the account's balances.
// It returns the rows as "type balance amount symbol value".
func (w *world) statementOf(id string) (rows []string) {
	w.t.Helper()
	r, err := http.Get(w.url + "/v1/accounts/" + id + "/statement")
	if err != nil {
		w.t.Fatal(err)
	}
	defer r.Body.Close()
	lines, err := csv.NewReader(r.Body).ReadAll()
	if err != nil || r.StatusCode != http.StatusOK || !slices.Equal(lines[0], client.StatementColumns) {
		w.t.Fatalf("%s: %v, %v", r.Status, lines, err)
	}
	if got := r.Header.Get("X-As-Of"); got != strconv.FormatUint(w.View().Height, 10) {
		w.t.Errorf("X-As-Of is %q at LogIndex %d", got, w.View().Height)
	}
	sums := unitSums{}
	for _, x := range lines[1:] {
		rows = append(rows, strings.TrimSpace(fmt.Sprintln(x[1], x[6], x[3], x[2], x[4])))
		asset, _ := w.View().Asset(x[7])
		units, _ := new(big.Rat).SetString(x[3] + "e" + fmt.Sprint(asset.Decimals))
		sums.add(x[7]+" "+x[6], units.RatString(), 1)
	}
	w.checkBalances(id, "the statement", sums)
	return rows
}

// unitSums are base units by pool and balance, without those that are 0.
type unitSums map[string]string

func (s unitSums) add(key, units string, sign int64) {
	sum, _ := new(big.Int).SetString(cmp.Or(s[key], "0"), 10)
	if n, ok := new(big.Int).SetString(units, 10); ok {
		sum.Add(sum, n.Mul(n, big.NewInt(sign)))
	}
	if s[key] = sum.String(); sum.Sign() == 0 {
		delete(s, key)
	}
}

func (w *world) checkBalances(id, what string, got unitSums) {
	w.t.Helper()
	a, err := w.client.Account(w.ctx, id)
	if err != nil {
		w.t.Fatal(err)
	}
	want := unitSums{}
	for _, p := range a.Health.Positions {
		want.add(p.Pool+" supplied", p.Supplied, 1)
		want.add(p.Pool+" debt", p.Owed, -1)
		if p.Suspense != nil {
			want.add(p.Pool+" set-aside", p.Suspense.Amount, 1)
		}
	}
	if !maps.Equal(got, want) {
		w.t.Errorf("%s adds up to %v, want %v", what, got, want)
	}
}

// checkPages checks that the final rows of the history add up, however it is divided into pages.
func (w *world) checkPages(id string) {
	w.t.Helper()
	for _, limit := range []int{1, 2, 5, 200} {
		sums := unitSums{}
		for cursor, more := "", true; more; more = cursor != "" {
			h, err := w.client.History(w.ctx, id, cursor, limit)
			if err != nil {
				w.t.Fatal(err)
			}
			for _, x := range h.Rows {
				if x.Final {
					sums.add(x.Pool+" supplied", x.SuppliedChange, 1)
					sums.add(x.Pool+" debt", x.OwedChange, -1)
					sums.add(x.Pool+" set-aside", x.SuspenseChange, 1)
				}
			}
			cursor = h.Next
		}
		w.checkBalances(id, fmt.Sprintf("the history in pages of %d", limit), sums)
	}
}

func wantRows(t *testing.T, rows []string, prefixes ...string) {
	t.Helper()
	for _, prefix := range prefixes {
		if !slices.ContainsFunc(rows, func(row string) bool { return strings.HasPrefix(row, prefix) }) {
			t.Errorf("no row %q in\n%s", prefix, strings.Join(rows, "\n"))
		}
	}
}

func TestStatementOfALiquidatedLoan(t *testing.T) {
	w, borrower, id := liquidated(t)
	l, err := w.client.Liquidation(w.ctx, id)
	if err != nil {
		t.Fatal(err)
	}
	w.Deposit(borrower, "btc", ledger.PurposeSupply, 5_000) // below the minimum
	w.Say(ledger.KindFee, []ledger.FeeReport{{Chain: "eth", Rate: 1_000_000_000, Tip: 1_000_000_000}})
	w.Prices(map[string]uint64{"btc": 41_000, "eth": 2_500, "usdt.eth": 1})
	if _, err := w.client.Withdraw(w.ctx, w.wallet.SignerETH(), l.Liquidator, client.Payout{Pool: "usdt.eth", Amount: "500000000", To: payee}); err != nil {
		t.Fatal(err)
	}
	w.Tick(5 * time.Second)
	rows, lenders := w.statementOf(borrower), w.statementOf(l.Liquidator)
	t.Log(strings.Join(rows, "\n"), "\n\n", strings.Join(lenders, "\n"))
	wantRows(t, rows, "deposit supplied 1 BTC 50000.00", "borrow debt -3499", "payout-fee debt -", "interest debt -0.0",
		"liquidation-repayment debt 10000 USDT 10000.00", "collateral-seized supplied -0.25609755 BTC -10500.00",
		"deposit set-aside 0.00005 BTC 2.05", "accrued-interest debt -0.00")
	wantRows(t, lenders, "deposit supplied 100000 USDT 100000.00", "deposit-fee supplied -", "interest supplied 0.0",
		"liquidation-payment supplied -10000 USDT -10000.00", "collateral-received supplied 0.25609755 BTC", "pending-payout supplied -500 USDT")
	if text := strings.Join(slices.Concat(rows, lenders), "\n"); strings.Contains(text, "opening-balance") {
		t.Errorf("a complete history has an opening balance:\n%s", text)
	}
	w.checkPages(borrower)
	w.checkPages(l.Liquidator)
	status, h, p := w.get("/v1/accounts/" + strings.Repeat("0", 32) + "/statement")
	w.problem(status, h, p, 404, "UNKNOWN_ACCOUNT")
}

// Records of release 0.2.0 have no holdings, and the oldest ones may be gone.
func TestStatementFromIncompleteRecordsHasAnOpeningBalance(t *testing.T) {
	w, borrower, liquidation := liquidated(t)
	records, last, err := w.History().After(0, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	for from, want := range map[uint64][]string{
		1:           {"deposit supplied 1 BTC", "collateral-seized supplied -0.25609755 BTC -10500.00", "opening-balance debt -0.0"},
		liquidation: {"collateral-seized supplied -0.25609755 BTC", "opening-balance supplied 1 BTC", "opening-balance debt -35000.0"},
		last + 1:    {"opening-balance supplied 0.74390245 BTC", "opening-balance debt -25000.0"},
	} {
		store := history.Open(history.Config{})
		rest := records
		for height := from; height <= last; height++ {
			for len(rest) > 0 && rest[0].Height < height {
				rest = rest[1:]
			}
			r := history.Record{Height: height}
			if len(rest) > 0 && rest[0].Height == height {
				r = rest[0]
				r.Tracked, r.Holdings = false, nil
			}
			store.Applied(r)
		}
		if from > last {
			store.Applied(history.Record{Height: last})
		}
		w.Remember(store)
		old := serve(t, w.Cluster)
		wantRows(t, old.statementOf(borrower), want...)
		old.checkPages(borrower)
	}
}

func TestHistoryShowsTheBareTransactionOfADeposit(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	id := w.borrower()
	at, _ := w.View().AddressOf(id, "btc", ledger.PurposeSupply)
	for inflow, want := range map[string]string{"5sig/9account": "5sig", "ryjl3-cai/17": "17", "0xabc@12": "", "0xhash:3": "0xhash"} {
		w.Say(ledger.KindInflow, ledger.InflowFact{
			Chain: "btc", ID: inflow, Address: at.Address, Asset: "btc", Amount: fixed.New(20_000), Height: 100, Block: "block",
		})
		h, err := w.client.History(w.ctx, id, "", 1)
		if err != nil {
			t.Fatal(err)
		}
		if got := h.Rows[0].Statement()[0][8]; got != want || h.Rows[0].Inflow != inflow {
			t.Errorf("deposit %s has the txid %q, want %q", h.Rows[0].Inflow, got, want)
		}
	}
}
