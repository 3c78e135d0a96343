package api_test

import (
	"math/big"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

func returnOf(at string) client.ReturnTerms {
	return client.ReturnTerms{From: at, Token: apitest.UnlistedToken, Units: "1500", To: payee, FeePool: "usdc.base"}
}

func TestATokenIsReturnedThroughTheAPI(t *testing.T) {
	for outcome, want := range map[ledger.Outcome]struct{ result, status string }{
		ledger.OutcomePaid: {"sent", "completed"}, ledger.OutcomeReverted: {"reverted", "failed"}, ledger.OutcomeUnclear: {"unconfirmed", "failed"},
	} {
		t.Run(want.result, func(t *testing.T) {
			w, account := onBase(t)
			w.SendUnlisted(account, "base", 1)
			at, signer := w.SendUnlisted(account, "base", 1500), w.wallet.SignerETH()
			seen := check(w.client.UnlistedTokens(w.ctx, account))(t).Tokens
			holding := client.TokenHolding{Chain: "base", CAIP2: apitest.BaseCAIP2, Address: at, Token: apitest.UnlistedToken}
			if len(seen) != 1 || seen[0].TokenHolding != holding || seen[0].Purpose != client.Supply {
				t.Fatalf("unlisted tokens %+v", seen)
			}
			if b := check(w.client.TokenBalance(w.ctx, account, holding))(t); b.Units != "1500" || b.Symbol != "STRAY" || *b.Decimals != 18 {
				t.Errorf("balance %+v", b)
			}
			quote := check(w.client.QuoteReturn(w.ctx, account, holding))(t)
			if quote.Code != "OK" || len(quote.Fees) != 2 || quote.Fees[1].Pool != "usdc.base" || quote.Fees[1].Fee == "0" {
				t.Fatalf("quote %+v", quote)
			}
			fee := quote.Fees[1].Fee

			a := check(w.client.PrepareTokenReturn(w.ctx, signer.ID(), "", returnOf(strings.ToLower(at))))(t)
			_, _, rendered := w.post("/v1/requests/render", client.RenderRequest{
				Action: "return token", From: at, Token: strings.ToLower(holding.Token), Units: "1500", To: payee, Pool: "usdc.base", Signer: signer.ID().Address,
			})
			if rendered["text"] != a.Text {
				t.Errorf("the node renders %v, and the client %q", rendered, a.Text)
			}
			if p := check(w.client.Preview(w.ctx, a))(t); p.Code != "OK" || p.Fee != fee || p.Gross != "" {
				t.Errorf("preview %+v", p)
			}
			r := check(w.client.Submit(w.ctx, signer, a))(t)
			if why := check(w.client.Why(w.ctx, r.Outflow))(t); len(why.Waits) != 1 || why.Waits[0].What != "prior outflow" {
				t.Errorf("the return waits for %+v", why.Waits)
			}
			w.EndReturns(outcome)

			isIt := func(x *client.TokenReturn) bool {
				return x != nil && x.TokenHolding == holding && x.Units == "1500" && x.To == payee && x.Fee == fee && x.FeePool == "usdc.base" && x.Result == want.result
			}
			shown := func(when string) {
				list := check(w.client.Outflows(w.ctx, account))(t).Outflows
				if len(list) != 1 || list[0].ID != r.Outflow || list[0].Account != account || list[0].Status != want.status || !isIt(list[0].Return) {
					t.Errorf("%s, the payouts are %+v", when, list)
				}
				if x := check(w.client.Activities(w.ctx, account, "", 10))(t).Activities[0]; x.Kind != "token-return" || x.Amount != fee || !isIt(x.Return) {
					t.Errorf("%s, the newest activity is %+v", when, x)
				}
				var history client.History
				if err := w.client.Get(w.ctx, "/v1/accounts/"+account+"/history", nil, &history); err != nil {
					t.Fatal(err)
				}
				rows := slices.DeleteFunc(history.Rows, func(x client.HistoryRow) bool { return x.Outflow != r.Outflow })
				if len(rows) != 2 || rows[0].Note != want.result || rows[1].SuppliedChange != "-"+fee || !isIt(rows[0].Return) || !isIt(rows[1].Return) {
					t.Errorf("%s, the history is %+v", when, rows)
				}
				if f := w.found(strconv.FormatUint(r.Outflow, 10)); f.Account != account {
					t.Errorf("%s, the search finds %+v", when, f)
				}
			}
			shown("at its end")
			if outcome != ledger.OutcomePaid {
				return
			}
			w.Tick(49 * time.Hour)
			w.Wait(time.Minute)
			if _, kept := w.View().Outflows.Get(r.Outflow); kept {
				t.Fatal("the return was not archived")
			}
			shown("in the archive")
		})
	}
}

func TestARejectedReturnIsExplained(t *testing.T) {
	w, account := onBase(t)
	at, signer := w.SendUnlisted(account, "base", 1500), w.wallet.SignerETH()
	for want, change := range map[string]func(*client.ReturnTerms){
		"is listed as usdc.base":       func(r *client.ReturnTerms) { r.Token = apitest.BaseUSDC },
		"not one of this account's":    func(r *client.ReturnTerms) { r.From, r.MaxFee = payee, "9000000" },
		"the token's own contract":     func(r *client.ReturnTerms) { r.To = r.Token },
		"your supply in eth.base":      func(r *client.ReturnTerms) { r.FeePool = "eth.base" },
		"maximum fee must be at least": func(r *client.ReturnTerms) { r.MaxFee = "1" },
	} {
		terms := returnOf(at)
		change(&terms)
		a := check(w.client.PrepareTokenReturn(w.ctx, signer.ID(), account, terms))(t)
		p := check(w.client.Preview(w.ctx, a))(t)
		if p.Code == "OK" || !strings.Contains(p.Detail+p.Accepted, want) {
			t.Errorf("the preview does not say %q: %+v", want, p)
		}
		_, _, problem := w.post("/v1/requests", check(w.client.Sign(signer, nil, a))(t))
		if problem["code"] != p.Code || problem["detail"] != p.Detail {
			t.Errorf("the rejection %v differs from the preview %+v", problem, p)
		}
		if why := check(w.client.RequestWhy(w.ctx, a.ID, account))(t); p.Code == "NOT_ALLOWED" && !strings.Contains(why.Detail, "the token is listed or proposed") {
			t.Errorf("the history explains %s as %q", p.Code, why.Detail)
		}
	}
}

func TestATokenIsAskedOnlyAboutTheAccountsOwnAddresses(t *testing.T) {
	w, account := onBase(t)
	other := check(w.client.Open(w.ctx, w.wallet.SignerBTC()))(t).ID
	own, foreign := w.SendUnlisted(account, "base", 1), w.SendUnlisted(other, "base", 1)
	vault, _ := w.View().Vault("base", address.RoleHot)
	for _, query := range []string{"base&address=" + foreign, "base&address=" + vault.Address, "base&address=" + payee, "btc&address=" + own, "polygon&address=" + own} {
		status, h, p := w.get("/v1/accounts/" + account + "/token-balance?token=" + apitest.UnlistedToken + "&chain=" + query)
		w.problem(status, h, p, http.StatusBadRequest, "MALFORMED")
	}
	if b := check(w.client.TokenBalance(w.ctx, account, client.TokenHolding{Chain: "eth", Address: own, Token: apitest.UnlistedToken}))(t); b.Units != "" {
		t.Errorf("a balance on base was reported for Ethereum: %+v", b)
	}
}

func TestAHostileSymbolIsNotPassedOn(t *testing.T) {
	w, account := onBase(t)
	at := w.SendUnlisted(account, "base", 1)
	for _, symbol := range []string{"claim.example", "visit our site", "\x1b[2J", "USD\u0421", "<b>", "\xff", "USDC\n", strings.Repeat("A", 13)} {
		w.Report("base", apitest.UnlistedToken, at, api.ReportedBalance{Units: big.NewInt(1), Symbol: symbol})
		if _, _, b := w.get("/v1/accounts/" + account + "/token-balance?chain=base&address=" + at + "&token=" + apitest.UnlistedToken); b["symbol"] != nil || b["units"] != "1" {
			t.Errorf("symbol %q: %v", symbol, b)
		}
	}
}

func TestBalancesAreReadWithinTheLimitOfTheEndpoint(t *testing.T) {
	w, account := onBase(t)
	path := "/v1/accounts/" + account + "/token-balance?chain=base&token=" + apitest.UnlistedToken + "&address=" + w.SendUnlisted(account, "base", 1)
	node, answers := api.New(w.Cluster, api.Config{}), map[int]int{}
	for range 40 {
		out := httptest.NewRecorder()
		node.ServeHTTP(out, httptest.NewRequest(http.MethodGet, path, nil)) // Its caller is not on loopback, so limits apply.
		answers[out.Code]++
	}
	if ok := answers[http.StatusOK]; ok < 20 || ok > 30 || ok+answers[http.StatusTooManyRequests] != 40 {
		t.Errorf("the statuses of 40 calls: %v", answers)
	}
}
