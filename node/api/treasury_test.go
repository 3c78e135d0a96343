package api_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

func (w *world) treasuryOf(pool string) client.Treasury {
	w.t.Helper()
	all := check(w.client.Treasuries(w.ctx))(w.t).Pools
	return all[slices.IndexFunc(all, func(t client.Treasury) bool { return t.Pool == pool })]
}

// expectMovements requires activities of these kinds, and a history in which events explain every change.
func (w *world) expectMovements(account string, kinds ...string) {
	w.t.Helper()
	activities := check(w.client.Activities(w.ctx, account, "", 200))(w.t).Activities
	for _, kind := range kinds {
		if !slices.ContainsFunc(activities, func(a client.Activity) bool { return a.Kind == kind && a.Amount != "0" }) {
			w.t.Errorf("no activity %s in %+v", kind, activities)
		}
	}
	var history client.History
	if err := w.client.Get(w.ctx, "/v1/accounts/"+account+"/history", nil, &history); err != nil {
		w.t.Fatal(err)
	}
	for _, kind := range kinds {
		event := strings.Replace(kind, "repay-", "repaid-", 1)
		rows := slices.DeleteFunc(slices.Clone(history.Rows), func(r client.HistoryRow) bool { return r.Kind != event })
		if len(rows) != 1 || strings.TrimPrefix(rows[0].SuppliedChange, "-") != rows[0].Amount {
			w.t.Errorf("%s does not change the supply by its amount: %+v", event, rows)
		}
	}
	if i := slices.IndexFunc(history.Rows, func(r client.HistoryRow) bool { return r.Kind == "adjustment" }); i >= 0 {
		w.t.Errorf("no event explains %+v", history.Rows[i])
	}
}

func (w *world) expectRefusal(p client.Proposal, reason string) {
	w.t.Helper()
	p.Text = "test"
	before := w.View().Height
	answer := w.propose(w.t, p)
	if answer.Code == http.StatusOK || !strings.Contains(answer.Body.String(), reason) || w.View().Height != before {
		w.t.Errorf("want %q and no log entry, got %d %s", reason, answer.Code, answer.Body)
	}
}

func TestTreasuryVotePaysAccounts(t *testing.T) {
	w := serve(t, apitest.NewWithLowFloats(t))
	id := w.borrower()
	lender := w.wallet.Pin().AccountOf(w.wallet.SignerETH().ID())
	check(w.client.Borrow(w.ctx, w.wallet.SignerBTC(), id, client.Payout{Pool: "usdt.eth", Amount: "30000000000", To: payee}))(t)
	w.Settle()
	w.Wait(30 * 24 * time.Hour)
	w.Wait(time.Minute)
	if got := w.treasuryOf("usdt.eth"); got.Interest == "0" || got.Fees == "0" || got.GasCosts == "0" || got.Reserve == "0" || got.Payable != "0" || got.Blocked != "" {
		t.Fatalf("with a loan: %+v", got)
	}
	w.Deposit(id, "usdt.eth", ledger.PurposeRepay, 31_000_000_000)
	w.Wait(0)

	pay := func(grants ...client.Grant) client.Proposal {
		return client.Proposal{Kind: "treasury", Text: "hosting", Pool: "usdt.eth", Grants: grants}
	}
	w.expectRefusal(pay(), "grants is required")
	w.expectRefusal(pay(client.Grant{Account: id, Amount: "1.5"}), "digits only")
	w.expectRefusal(pay(client.Grant{Account: id, Amount: "1"}, client.Grant{Account: id, Amount: "2"}), "named twice")
	w.expectRefusal(pay(client.Grant{Account: id, Amount: "100000000000"}), "the treasury can pay at most")
	w.expectRefusal(pay(client.Grant{Account: strings.Repeat("0", 32), Amount: "1"}), "is not open")

	first, second := min(id, lender), max(id, lender)
	p := pay(client.Grant{Account: second, Amount: "2000000"}, client.Grant{Account: first, Amount: "1000000"})
	if answer := w.propose(t, p); answer.Code != http.StatusOK {
		t.Fatalf("%d %s", answer.Code, answer.Body)
	}
	b := check(w.client.Votes(w.ctx))(t).Proposals[0]
	if len(b.Effects) != 2 || b.Effects[0] != "pool usdt.eth: the treasury pays 1.00 USDT to account "+first || b.Proposal.Grants[1] != p.Grants[0] {
		t.Errorf("the proposal is shown as %+v", b)
	}
	w.Pass(ledger.Proposal{Kind: ledger.ProposeTreasury, Pool: "usdt.eth", Grants: []ledger.Grant{{Account: lender, Amount: fixed.New(3_000_000)}}})
	if got := w.treasuryOf("usdt.eth"); got.PaidByVotes != "3000000" {
		t.Errorf("after the vote: %+v", got)
	}
	w.expectMovements(lender, "treasury-paid")

	w.Stop("", ledger.FlagHalt)
	if got := w.treasuryOf("usdt.eth"); !strings.Contains(got.Blocked, "halted") {
		t.Errorf("during a halt: %+v", got)
	}
}

func listingWithFloor() client.Proposal {
	return client.Proposal{Kind: "asset", Text: "test", Add: &client.Addition{
		Asset: map[string]any{"ID": "usdc.eth", "Symbol": "USDC", "Decimals": 6, "Chain": "eth", "Token": "0xe7f1725E7734CE288F8367e1Bb143E90bb3F0512", "Gas": 65_000},
		Pool: map[string]any{
			"Asset": "usdc.eth", "Opt": 8000, "LTV": 7000, "LT": 8000, "Bonus": 10500, "MinSupply": "1", "MinBorrow": "1", "MinWithdraw": "1",
			"CapHourBps": 500, "CapDayBps": 2000, "CapHourFloor": "5000000000", "CapDayFloor": "9000000000",
		},
	}}
}

func TestEffectsNameChainsAndFloors(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	set := func(value string) client.Proposal {
		return client.Proposal{Kind: "set", Text: "test", Changes: []client.Setting{{Pool: "eth", Name: "max_rate", Value: value}}}
	}
	w.expectRefusal(set("5"), "max_rate of chain eth must be between")
	for want, p := range map[string]client.Proposal{
		"chain eth: max_rate 10.00 gwei → 500.00 gwei":                                                    set("500000000000"),
		"pool usdc.eth: the outflow caps have floors of 5,000.00 USDC per hour and 9,000.00 USDC per day": listingWithFloor(),
	} {
		if answer := w.propose(t, p); answer.Code != http.StatusOK {
			t.Fatalf("%d %s", answer.Code, answer.Body)
		}
		ballots := check(w.client.Votes(w.ctx))(t).Proposals
		if !slices.ContainsFunc(ballots, func(b client.Ballot) bool { return slices.Contains(b.Effects, want) }) {
			t.Errorf("no effect %q in %+v", want, ballots)
		}
	}
}

func TestRefillFloat(t *testing.T) {
	w := serve(t, apitest.NewWithLowFloats(t))
	id, by := w.borrower(), w.wallet.SignerBTC()
	refill := func() client.Action { return check(w.client.PrepareRefill(w.ctx, by.ID(), id, "usdt.eth", "max"))(t) }
	offers := check(w.client.Treasuries(w.ctx))(t).FloatOffers
	if len(offers) != 1 || offers[0].CoinPool != "eth" || offers[0].Code != "OK" || offers[0].DiscountBps != 200 {
		t.Fatalf("offers: %+v", offers)
	}
	if _, _, status := w.get("/v1/status"); !strings.Contains(fmt.Sprint(status["needs"]), "unfilled float offers") {
		t.Errorf("a low float needs %v", status["needs"])
	}
	ask := client.RenderRequest{Action: address.ActionRefillFloat, Amount: "max", Pool: "USDT", Signer: by.ID().String()}
	if _, _, got := w.post("/v1/requests/render", ask); !strings.Contains(fmt.Sprint(got["text"]), "Refill float\nAmount: max USDT\nPool: usdt.eth\n") {
		t.Errorf("rendered as %v", got)
	}
	if p := check(w.client.Preview(w.ctx, refill()))(t); p.Code != "INSUFFICIENT_BALANCE" || !strings.Contains(p.Detail, "native coin") || p.Accepted != "" {
		t.Errorf("without ETH: %s, %q, %q", p.Code, p.Detail, p.Accepted)
	}
	w.Deposit(id, "eth", ledger.PurposeSupply, 1_000_000_000_000_000_000)
	w.Wait(0)
	check(w.client.Submit(w.ctx, by, refill()))(t)
	w.expectMovements(id, "float-refilled", "tokens-bought")
	if p := check(w.client.Preview(w.ctx, refill()))(t); p.Code != "UNKNOWN_OFFER" || !strings.Contains(p.Detail, "no tokens for sale") {
		t.Errorf("after the sale: %s, %q", p.Code, p.Detail)
	}
}
