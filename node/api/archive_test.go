package api_test

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/history"
	"github.com/coffer-network/coffer/node/internal/archive"
)

// pinned is a backend whose ledger stays at one state.
type pinned struct {
	*apitest.Cluster
	state   *ledger.State
	archive *archive.Store
}

func (p pinned) View() *ledger.State { return p.state }

// Archive hides the cluster's archive, so that each test chooses its own.
func (p pinned) Archive() *archive.Store { return p.archive }

// caller calls an API without a network, as a local caller.
type caller struct {
	t       testing.TB
	handler http.Handler
}

func callerAt(t testing.TB, c *apitest.Cluster, state *ledger.State, h *history.Store, a *archive.Store) caller {
	return caller{t, api.New(pinned{c, state, a}, api.Config{History: h})}
}

func (c caller) call(path string) *httptest.ResponseRecorder {
	r, w := httptest.NewRequest(http.MethodGet, path, nil), httptest.NewRecorder()
	r.RemoteAddr = "127.0.0.1:1"
	c.handler.ServeHTTP(w, r)
	return w
}

// get returns the status and the body, without the fields that differ in every call.
func (c caller) get(path string) (status int, body map[string]any) {
	c.t.Helper()
	w := c.call(path)
	if err := json.Unmarshal(w.Body.Bytes(), &body); err != nil {
		c.t.Fatalf("%s: %v", path, err)
	}
	delete(body, "asOf")
	delete(body, "requestId")
	return w.Code, body
}

func emptyArchive(dir string) *archive.Store {
	return archive.Open(dir, slog.New(slog.DiscardHandler), func() {})
}

// archiveOf returns an archive on disk with all that the cluster has archived.
func archiveOf(w *world) *archive.Store {
	a := emptyArchive(w.t.TempDir())
	for _, step := range w.Archived() {
		a.Add(step.Before.Archive, step.Segment, step.After.Millis)
	}
	a.Sync()
	return a
}

// pathsOf returns a path for each way to find a record of the segment.
func pathsOf(g *ledger.Segment) (paths []string) {
	for _, o := range g.Outflows {
		paths = append(paths, fmt.Sprint("/v1/outflows/", o.ID), fmt.Sprint("/v1/outflows/", o.ID, "/why"), fmt.Sprint("/v1/search?q=", o.ID))
	}
	for _, in := range g.Inflows {
		for _, id := range []string{in.ID, ledger.DepositTransaction(in.ID)} {
			paths = append(paths, "/v1/inflows/"+id, "/v1/inflows/"+id+"/why", "/v1/search?q="+id)
		}
	}
	return paths
}

// transfer makes a few random deposits, payouts and repayments, some of them at the same time, and returns the requests' IDs.
func (w *world) transfer(random *rand.Rand, account string) (requests []string) {
	for range 3 + random.IntN(4) {
		switch random.IntN(5) {
		case 0:
			w.Deposit(account, "btc", ledger.PurposeSupply, 1_000_000+random.Uint64N(1000))
		case 1:
			w.Deposit(account, "btc", ledger.PurposeSupply, 300) // too small to be credited
		case 2:
			w.Deposit(account, "usdt.eth", ledger.PurposeRepay, 150_000_000)
		default:
			for range 1 + random.IntN(2) {
				r := check(w.client.Borrow(w.ctx, w.wallet.SignerBTC(), account, client.Payout{Pool: "usdt.eth", Amount: "200000000", To: payee}))(w.t)
				requests = append(requests, r.ID)
			}
		}
		if random.IntN(2) == 0 {
			w.Settle()
			w.Wait(0)
		}
	}
	w.Settle()
	return requests
}

func TestArchivingChangesNoResponse(t *testing.T) {
	for seed := range series.Of[uint64](1, 3) {
		w, random := serve(t, apitest.NewWithKeys(t)), rand.New(rand.NewPCG(seed, 0))
		account := w.borrower()
		var requests []string
		for range 5 {
			requests = append(requests, w.transfer(random, account)...)
			w.Mine("btc", 2000) // A deposit stays in the state while a reorganization could reverse it.
			w.Wait(13 * time.Hour)
		}
		if len(w.Archived()) < 3 {
			t.Fatalf("only %d segments", len(w.Archived()))
		}
		store := archiveOf(w)
		var paths []string
		for _, id := range requests {
			paths = append(paths, "/v1/requests/"+id+"/why", "/v1/requests/"+id+"?wait=0")
		}
		for _, step := range w.Archived() {
			paths = append(paths, pathsOf(step.Segment)...)
			for _, h := range []*history.Store{w.History(), nil} { // A new member has no history.
				before, after := callerAt(t, w.Cluster, step.Before, h, store), callerAt(t, w.Cluster, step.After, h, store)
				same := func(path string) map[string]any {
					t.Helper()
					wantStatus, want := before.get(path)
					if status, got := after.get(path); status != wantStatus || status > 404 || !reflect.DeepEqual(got, want) {
						t.Fatalf("seed %d, segment %d, %s:\n got %d %v\nwant %d %v", seed, step.Segment.Number, path, status, got, wantStatus, want)
					}
					return want
				}
				for _, path := range paths {
					same(path)
				}
				for _, list := range []string{"inflows", "outflows", "activities"} {
					path := "/v1/accounts/" + account + "/" + list
					all := same(path + "?limit=200")[list].([]any)
					paged := []any{}
					for cursor, more := "", true; more; {
						page := same(fmt.Sprint(path, "?limit=", 1+random.IntN(3), "&cursor=", url.QueryEscape(cursor)))
						paged = append(paged, page[list].([]any)...)
						cursor, _ = page["next"].(string)
						more = cursor != ""
					}
					if !reflect.DeepEqual(paged, all) {
						t.Fatalf("seed %d, %s: the pages have %v, want %v", seed, list, paged, all)
					}
				}
			}
		}
	}
}

func TestAGapIsUnavailableAndOpenRecordsAreServed(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	account := w.borrower()
	borrow := func() uint64 {
		return check(w.client.Borrow(w.ctx, w.wallet.SignerBTC(), account, client.Payout{Pool: "usdt.eth", Amount: "200000000", To: payee}))(t).Outflow
	}
	borrow()
	w.Settle()
	w.Mine("btc", 2000) // A deposit stays in the state while a reorganization could reverse it.
	w.Wait(26 * time.Hour)
	open := borrow()
	gap, whole := callerAt(t, w.Cluster, w.View(), nil, nil), callerAt(t, w.Cluster, w.View(), nil, archiveOf(w))
	base := "/v1/accounts/" + account
	want := map[string]int{
		base: 200, "/v1/outflows": 200, fmt.Sprint("/v1/outflows/", open): 200, "/v1/search?q=" + account: 200,
		fmt.Sprint("/v1/outflows/", open+100): 404, fmt.Sprintf("/v1/inflows/%064x:0", 1): 404, base + "/inflows": 200, base + "/inflows?cursor=newest": 503,
	}
	for _, path := range pathsOf(w.Archived()[0].Segment) {
		want[path] = 503
	}
	for path, status := range want {
		if got, body := gap.get(path); got != status {
			t.Errorf("%s: %d %v, want %d", path, got, body, status)
		}
	}
	for _, list := range []string{"outflows", "activities"} {
		_, all := whole.get(base + "/" + list)
		_, first := gap.get(base + "/" + list)
		next := fmt.Sprint(base, "/", list, "?cursor=", first["next"])
		if status, _ := gap.get(next); status != 503 || len(first[list].([]any)) != 1 {
			t.Errorf("%s: the first page is %v, and the second gives %d", list, first, status)
		}
		_, rest := whole.get(next)
		if got := slices.Concat(first[list].([]any), rest[list].([]any)); len(got) < 2 || !reflect.DeepEqual(got, all[list]) {
			t.Errorf("%s after the gap is filled: %v, want %v", list, got, all[list])
		}
	}
}

func TestSimpleLoanOutlivesItsArchivedBorrow(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	w.borrower()
	terms, _ := returningTerms(w.wallet)
	terms.AutoReturn, terms.OverpaymentTo = false, ""
	action := check(w.client.PrepareLoan(w.ctx, w.wallet.SignerBTC().ID(), terms))(t)
	loan := check(w.client.Submit(w.ctx, w.wallet.SignerBTC(), action))(t).Account
	w.Deposit(loan, "btc", ledger.PurposeSupply, 100_000_000)
	w.Wait(0)
	w.Settle()
	w.Wait(26 * time.Hour)
	l, _ := w.View().Loans.Get(loan)
	if _, kept := w.View().Outflows.Get(l.Outflow); kept || l.Outflow == 0 {
		t.Fatalf("the borrow was not archived: %+v", l)
	}
	// The loan's activity is older than a day. During a gap it is still on the first page.
	_, page := callerAt(t, w.Cluster, w.View(), nil, nil).get("/v1/accounts/" + loan + "/activities")
	if x := page["activities"].([]any)[0].(map[string]any); x["kind"] != "loan" || x["status"] != "active" || x["paid"] != true || page["next"] != "newest" {
		t.Errorf("activities %v", page)
	}
	_, all := callerAt(t, w.Cluster, w.View(), nil, archiveOf(w)).get("/v1/accounts/" + loan + "/activities?cursor=newest")
	if len(all["activities"].([]any)) != 3 {
		t.Errorf("activities after the gap is filled: %v", all)
	}
	w.Deposit(loan, "usdt.eth", ledger.PurposeRepay, 50_000_000_000)
	if a := check(w.client.Account(w.ctx, loan))(t); a.Loan.Status != "completed" {
		t.Errorf("the repaid loan is %+v", a.Loan)
	}
}
