package api_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

func (w *world) positionIn(id, pool string) (client.Position, *client.Account) {
	w.t.Helper()
	a, err := w.client.Account(w.ctx, id)
	if err != nil {
		w.t.Fatal(err)
	}
	for _, p := range a.Health.Positions {
		if p.Pool == pool {
			return p, a
		}
	}
	w.t.Fatalf("no position in %s", pool)
	return client.Position{}, nil
}

// payOut has a signer's own account borrow or withdraw, and returns the text that it signed.
func (w *world) payOut(by client.Signer, action, pool, amount string, to client.Signer) string {
	w.t.Helper()
	ask, err := w.client.PreparePayout(w.ctx, action, by.ID(), "", client.Payout{Pool: pool, Amount: amount, To: to.ID().String()})
	if err == nil {
		_, err = w.client.Submit(w.ctx, by, ask)
	}
	if err != nil {
		w.t.Fatalf("%s %s %s: %v", action, amount, pool, err)
	}
	return ask.Text
}

// sight has the node see an unconfirmed transfer, or none if units is "".
func (w *world) sight(id, chain, asset string, purpose ledger.Purpose, units string) {
	to, _ := w.View().AddressOf(id, chain, purpose)
	w.Note(nil, nil, map[string][]client.Sighting{id: {{Chain: chain, Address: to.Address, Asset: asset, TxID: strings.Repeat("a", 64) + ":0", Amount: units}}})
}

func (w *world) sendQuoted(id string, purpose ledger.Purpose, q client.DepositQuote) {
	w.t.Helper()
	if q.Blocked != "" || !q.ValidUntil.After(time.UnixMilli(int64(w.View().Millis))) {
		w.t.Fatalf("the quote does not hold: %+v", q)
	}
	units, _ := fixed.MustParse(q.Amount).Uint64()
	w.Deposit(id, q.Asset, purpose, units)
}

func TestQuotesSubtractWhatTheNodeHasSeen(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	id, btc, eth := w.borrower(), w.wallet.SignerBTC(), w.wallet.SignerETH()
	w.payOut(btc, address.ActionBorrow, "usdt.eth", "30000000000", eth)
	w.Settle()

	p, _ := w.positionIn(id, "btc")
	if p.TopUp == nil {
		t.Fatal("no top-up is quoted at a health factor of 1.33")
	}
	w.sendQuoted(id, ledger.PurposeSupply, p.TopUp.DepositQuote)
	if p, a := w.positionIn(id, "btc"); p.TopUp != nil || *a.Health.HealthFactorShown != "1.50" {
		t.Errorf("after the top-up the health factor is %s, and %+v is quoted", *a.Health.HealthFactorShown, p.TopUp)
	}

	whole, _ := w.positionIn(id, "usdt.eth")
	w.sight(id, "eth", "usdt.eth", ledger.PurposeRepay, "10000000000")
	if p, _ := w.positionIn(id, "usdt.eth"); p.Repayment.Incoming != "10000000000" || !strings.HasPrefix(p.FullRepay, "200") {
		t.Errorf("with a third on its way: %s, %+v", p.FullRepay, p.Repayment)
	}
	w.sight(id, "eth", "usdt.eth", ledger.PurposeRepay, whole.FullRepay)
	if p, _ := w.positionIn(id, "usdt.eth"); p.FullRepay != "0" {
		t.Errorf("with everything on its way: %+v", p.Repayment)
	}
	w.sight(id, "eth", "usdt.eth", ledger.PurposeRepay, "")
	w.sendQuoted(id, ledger.PurposeRepay, *whole.Repayment)
	if p, _ := w.positionIn(id, "usdt.eth"); p.Owed != "0" || p.Repayment != nil {
		t.Errorf("after the repayment: %+v", p)
	}
}

// countingBackend has the ledger count a deposit while a request is being answered. Like a real
// node, it then no longer reports the deposit as a sighting.
type countingBackend struct {
	*apitest.Cluster
	counted chan func()
}

func (b countingBackend) Sightings(id ledger.AccountID) []client.Sighting {
	select {
	case count := <-b.counted:
		count()
	default:
	}
	return b.Cluster.Sightings(id)
}

func TestQuoteKeepsADepositThatIsCountedDuringTheRequest(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	id := w.borrower()
	w.payOut(w.wallet.SignerBTC(), address.ActionBorrow, "usdt.eth", "30000000000", w.wallet.SignerETH())
	w.Settle()
	before, _ := w.positionIn(id, "usdt.eth")

	backend := countingBackend{Cluster: w.Cluster, counted: make(chan func(), 1)}
	backend.counted <- func() { w.sendQuoted(id, ledger.PurposeRepay, *before.Repayment) }
	answer := httptest.NewRecorder()
	request := httptest.NewRequestWithContext(w.ctx, http.MethodGet, w.url+"/v1/accounts/"+id, nil)
	api.New(backend, api.Config{History: w.History()}).ServeHTTP(answer, request)

	var a client.Account
	if err := json.Unmarshal(answer.Body.Bytes(), &a); err != nil || a.ID != id {
		t.Fatalf("unexpected response %s: %v", answer.Body, err)
	}
	for _, p := range a.Health.Positions {
		if p.Repayment != nil && p.Repayment.Amount != "0" {
			t.Errorf("the repayment is requested again: %+v", p.Repayment)
		}
	}
	if a.AsOf != w.View().Height {
		t.Errorf("asOf is %d, but the response shows log index %d", a.AsOf, w.View().Height)
	}
}

func TestMissingCollateralIsNeverBelowTheMinimumDeposit(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	w.borrower()
	btc := w.wallet.SignerBTC()
	ask, err := w.client.PrepareLoan(w.ctx, btc.ID(), client.LoanTerms{
		Collateral: "50000000", CollateralPool: "btc", Amount: "1000000000", Pool: "usdt.eth", To: w.wallet.SignerETH().ID().String(), RefundTo: btc.ID().String(),
	})
	if err != nil {
		t.Fatal(err)
	}
	r, err := w.client.Submit(w.ctx, btc, ask)
	if err != nil {
		t.Fatal(err)
	}
	w.sight(r.Account, "btc", "btc", ledger.PurposeSupply, "50000000")
	if _, a := w.positionIn(r.Account, "btc"); a.Loan.Status != "confirming" || a.Loan.Missing != "" {
		t.Errorf("with the collateral on its way: %+v", a.Loan)
	}
	w.sight(r.Account, "btc", "btc", ledger.PurposeSupply, "")
	w.Deposit(r.Account, "btc", ledger.PurposeSupply, 49_995_000)
	_, a := w.positionIn(r.Account, "btc")
	if a.Loan.Missing != "10000" {
		t.Fatalf("5,000 sat short: %+v", a.Loan)
	}
	var list client.Activities
	if err := w.client.Get(w.ctx, "/v1/accounts/"+r.Account+"/activities", nil, &list); err != nil {
		t.Fatal(err)
	}
	for _, x := range list.Activities { // The loan's pool is USDT, and the SDK would take its decimals.
		if x.Kind == "loan" && (x.Shortfall.Asset != "btc" || x.Shortfall.ValidUntil == nil) {
			t.Errorf("the loan's shortfall: %+v", x.Shortfall)
		}
	}
	w.sendQuoted(r.Account, ledger.PurposeSupply, *a.Loan.Deposit)
	w.Tick(time.Minute)
	if _, a := w.positionIn(r.Account, "btc"); a.Loan.Phase != "GRANTED" {
		t.Errorf("after the missing collateral: %+v", a.Loan)
	}
}

func TestMaxIsTheMostThatIsPossibleNow(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	id, btc, eth := w.borrower(), w.wallet.SignerBTC(), w.wallet.SignerETH()
	if text := w.payOut(btc, address.ActionBorrow, "usdt.eth", "max", eth); !strings.Contains(text, "Amount: 37462.500000 USDT") {
		t.Errorf("borrow max, limited by the collateral:\n%s", text)
	}
	if p, _ := w.positionIn(id, "usdt.eth"); p.MaxBorrowLimit != "MAX_LTV" {
		t.Errorf("the limit of a further loan: %+v", p)
	}
	const free = "Amount: 62537.500000 USDT"
	_, _, rendered := w.post("/v1/requests/render", client.RenderRequest{
		Action: "Withdraw", Signer: eth.ID().String(), Pool: "usdt.eth", Amount: "max", To: eth.ID().String(),
	})
	if text, _ := rendered["text"].(string); !strings.Contains(text, free) {
		t.Errorf("rendered withdraw max, limited by liquidity: %v", rendered)
	}
	if text := w.payOut(eth, address.ActionWithdraw, "usdt.eth", "max", eth); !strings.Contains(text, free) {
		t.Errorf("withdraw max, limited by liquidity:\n%s", text)
	}
}
