package api_test

import (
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
		if status, body := gap.get("/v1/accounts/" + account + "/" + list); status != 200 {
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
		if status, body := gap.get("/v1/accounts/" + account + "/" + list); status != 200 {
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
	srv := httptest.NewServer(api.New(pinned{w.Cluster, w.View()}, api.Config{History: w.History()}))
	defer srv.Close()
	if _, err := check(client.New(srv.URL, nil))(t).Activities(w.ctx, account, "", 50); err != nil {
		t.Errorf("payout %d is open, but the list fails: %v", open, err)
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
}
