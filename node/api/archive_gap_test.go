package api_test

import (
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// archiveAll lets the ledger archive everything that has finished.
func (w *world) archiveAll() {
	w.Settle()
	w.Mine("btc", 2000)
	w.Wait(26 * time.Hour)
	if len(w.Archived()) == 0 {
		w.t.Fatal("nothing was archived")
	}
}

func (w *world) borrowUSDT(account string) uint64 {
	return check(w.client.Borrow(w.ctx, w.wallet.SignerBTC(), account, client.Payout{Pool: "usdt.eth", Amount: "200000000", To: payee}))(w.t).Outflow
}

// The app shows an account, warns of its health and sends from a wallet only if these calls succeed.
func TestABorrowerCanOpenTheAccountDuringAGap(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	account := w.borrower()
	w.borrowUSDT(account)
	w.archiveAll()
	gap := callerAt(t, w.Cluster, w.View(), w.History(), nil)
	for _, list := range []string{"activities", "inflows"} {
		if status, body := gap.get("/v1/accounts/" + account + "/" + list); status != 200 || body["next"] == nil {
			t.Errorf("%s of an account with an open debt: %d %v", list, status, body["detail"])
		}
	}
}

// No segment that precedes an account can hold its records.
func TestANewAccountNeedsNoOlderSegment(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	w.borrower()
	w.archiveAll()
	wallet := check(client.NewWallet(check(client.NewPin(check(w.client.Cluster(w.ctx))(t)))(t)))(t)
	account := check(w.client.Open(w.ctx, wallet.SignerBTC()))(t).ID
	gap := callerAt(t, w.Cluster, w.View(), w.History(), nil)
	for _, list := range []string{"activities", "inflows", "outflows"} {
		if status, body := gap.get("/v1/accounts/" + account + "/" + list); status != 200 || body["next"] != nil {
			t.Errorf("%s of an account that was opened just now: %d %v", list, status, body["detail"])
		}
	}
}

// This is the call of coffer activities.
func TestTheClientListsAnOpenPayoutDuringAGap(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	account := w.borrower()
	w.archiveAll()
	open := w.borrowUSDT(account)
	srv := httptest.NewServer(api.New(pinned{w.Cluster, w.View(), nil}, api.Config{History: w.History()}))
	defer srv.Close()
	c := check(client.New(srv.URL, nil))(t)
	if l := check(c.Activities(w.ctx, account, "", 50))(t); len(l.Activities) != 1 || l.Activities[0].Outflow != open || l.Next == "" {
		t.Errorf("payout %d is open, but the list is %+v", open, l)
	}
	if _, err := c.Activities(w.ctx, account, "", 0); err == nil {
		t.Error("a part of the list was returned as the whole")
	}
}

func TestARecentEtherDepositIsFoundDuringAGap(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t, func(g *ledger.Genesis) {
		p := g.Pools[0]
		p.Asset = "eth"
		g.Pools = slices.Insert(g.Pools, 1, p)
	}))
	account := w.borrower()
	w.archiveAll()
	at, _ := w.View().AddressOf(account, "eth", ledger.PurposeSupply)
	tip, _ := w.View().Tips.Get("eth")
	txid := "0x" + strings.Repeat("5e", 32)
	w.Pay(txid, at.Address, tip.Height)
	w.Deposit(account, "eth", ledger.PurposeSupply, 2_000_000_000_000_000_000)
	if _, kept := w.View().Inflows.Get(ledger.NativeID(at.Address, tip.Height)); !kept {
		t.Fatal("the deposit is not in the state")
	}
	for _, path := range []string{"/v1/search?q=" + txid, "/v1/inflows/" + txid} {
		if status, _ := callerAt(t, w.Cluster, w.View(), w.History(), archiveOf(w)).get(path); status != 200 {
			t.Fatalf("%s without a gap: %d", path, status)
		}
		if status, body := callerAt(t, w.Cluster, w.View(), w.History(), nil).get(path); status != 200 {
			t.Errorf("%s: %d %v", path, status, body["detail"])
		}
	}
	w.Settle()
	w.Mine("eth", 2000)
	w.archiveAll()
	w.Wait(26 * time.Hour)
	if status, body := callerAt(t, w.Cluster, w.View(), nil, nil).get("/v1/search?q=" + txid); status != 503 {
		t.Errorf("once the deposit is in a missing segment: %d %v", status, body)
	}
}

func TestAnOldGapDoesNotAffectALaterAccount(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	older := w.borrower()
	w.archiveAll()
	lost := len(w.Archived())
	w.borrowUSDT(older)
	w.archiveAll()
	wallet := check(client.NewWallet(check(client.NewPin(check(w.client.Cluster(w.ctx))(t)))(t)))(t)
	later := check(w.client.Open(w.ctx, wallet.SignerBTC()))(t).ID
	w.Deposit(later, "btc", ledger.PurposeSupply, 1_000_000)
	w.archiveAll()
	store := emptyArchive(t.TempDir())
	for _, step := range w.Archived()[lost:] {
		store.Add(step.Before.Archive, step.Segment, step.After.Millis)
	}
	gap := callerAt(t, w.Cluster, w.View(), nil, store)
	if _, page := gap.get("/v1/accounts/" + later + "/inflows"); len(page["inflows"].([]any)) != 1 || page["next"] != nil {
		t.Errorf("the later account's deposits: %v", page)
	}
	if _, page := gap.get("/v1/accounts/" + older + "/inflows"); page["next"] == nil {
		t.Errorf("the older account's deposits appear complete: %v", page)
	}
}

func TestANewMemberFindsAnArchivedPayoutByItsTransaction(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	id := w.borrowUSDT(w.borrower())
	w.archiveAll()
	if _, kept := w.View().Outflows.Get(id); kept {
		t.Fatal("the payout was not archived")
	}
	path := "/v1/search?q=" + check(w.client.Outflow(w.ctx, id))(t).TxID
	_, body := callerAt(t, w.Cluster, w.View(), nil, archiveOf(w)).get(path)
	if finds, _ := body["finds"].([]any); len(finds) != 1 || finds[0].(map[string]any)["id"] != fmt.Sprint(id) {
		t.Errorf("%s: %v", path, body)
	}
}
