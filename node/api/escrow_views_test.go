package api_test

import (
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

func (w *escrowWorld) wantWarnings(want ...string) {
	w.t.Helper()
	var kinds []string
	all := check(w.client.Account(w.ctx, w.id))(w.t).Escrow.Warnings
	for _, x := range all {
		kinds = append(kinds, x.Kind)
	}
	if !slices.Equal(kinds, want) {
		w.t.Errorf("warnings %+v, want %v", all, want)
	}
}

// activityKinds returns an account's activities as "kind status", and checks that pages of one give the same.
func (w *escrowWorld) activityKinds(id string) (kinds []string) {
	w.t.Helper()
	cursor := ""
	for _, x := range check(w.client.Activities(w.ctx, id, "", 0))(w.t).Activities {
		page := check(w.client.Activities(w.ctx, id, cursor, 1))(w.t)
		if cursor = page.Next; len(page.Activities) != 1 || page.Activities[0].ID != x.ID {
			w.t.Fatalf("page %+v, want %s", page, x.ID)
		}
		kinds = append(kinds, x.Kind+" "+x.Status)
	}
	return kinds
}

// explainedStatement is statementOf for an account whose every movement has an event.
func (w *escrowWorld) explainedStatement(id string) []string {
	w.t.Helper()
	w.checkPages(id)
	rows := w.statementOf(id)
	for _, row := range rows {
		if kind, _, _ := strings.Cut(row, " "); kind == "adjustment" || kind == "opening-balance" || strings.HasPrefix(kind, "escrow-") {
			w.t.Errorf("the row %q is unexplained", row)
		}
	}
	return rows
}

func TestAnEscrowAccountShowsNoAddressForCollateral(t *testing.T) {
	w := activeEscrow(t)
	a := check(w.client.Account(w.ctx, w.id))(t)
	if a.Escrow == nil || a.Loan != nil || !a.InUse() || len(a.Addresses) != 1 || a.Addresses[0].Purpose != client.Repay || a.Addresses[0].Chain != "eth" {
		t.Fatalf("account: %+v", a)
	}
	if at, err := w.client.DepositAddress(w.ctx, w.id, check(w.client.AssetNamed(w.ctx, "btc"))(t), client.Supply); err == nil {
		t.Errorf("the client offers %s for collateral", at.Address)
	}
	w.MoveBitcoinPrice(40_000)
	a = check(w.client.Account(w.ctx, w.id))(t)
	for _, p := range a.Health.Positions {
		if p.TopUp != nil || p.MaxBorrow != "0" || p.MaxBorrowLimit != "NOT_ALLOWED" {
			t.Errorf("position: %+v", p)
		}
	}
	if *a.Health.HealthFactorShown != "1.12" || a.Health.Borrowable != "0" {
		t.Errorf("health: %+v", a.Health)
	}
	w.MoveBitcoinPrice(60_000)
	if h := check(w.client.Account(w.ctx, w.id))(t).Health; h.Borrowable != "0" {
		t.Errorf("%s can still be borrowed", h.Borrowable)
	}

	w.Deposit(w.id, "btc", ledger.PurposeSupply, 5_000_000) // Somebody has derived the address anyway.
	w.wantWarnings(client.EscrowWarningClaim)
	for _, x := range check(w.client.Activities(w.ctx, w.id, "", 0))(t).Activities {
		if x.Kind == client.Supply && !strings.Contains(x.Detail, "only coins at the escrow's own address are collateral") {
			t.Errorf("activity: %+v", x)
		}
	}
}

func TestAnEscrowRepaymentThatIsADayLateLeavesNoDebt(t *testing.T) {
	w := serveEscrows(t)
	w.GrantEscrow(w.open(w.ask()).id)
	w.Wait(0)
	quote := w.loan().Repayment
	if p := check(w.client.Account(w.ctx, w.id))(t).Health.Positions[1]; p.FullRepay != quote.Amount {
		t.Errorf("the position quotes %s, and the escrow %s", p.FullRepay, quote.Amount)
	}
	plain := w.View().QuoteRepayment(w.id, "usdt.eth", nil).Send
	if !plain.Less(fixed.MustParse(quote.Amount)) {
		t.Errorf("the quote of %s adds nothing to %s", quote.Amount, plain)
	}
	w.Mine("btc", 144)
	w.Wait(24 * time.Hour)
	units, _ := fixed.MustParse(quote.Amount).Uint64()
	w.Deposit(w.id, "usdt.eth", ledger.PurposeRepay, units)
	if e := w.loan(); e.Phase != client.EscrowClosed {
		t.Errorf("%s with a debt of %s", e.Phase, e.Debt)
	}
}

func TestIncomingCollateralIsNotAskedForAgain(t *testing.T) {
	w := serveEscrows(t)
	at := w.open(w.ask()).loan().Address
	var seen []client.Sighting
	for i, want := range []string{"40000000 action_required", " confirming"} {
		seen = append(seen, client.Sighting{Chain: "btc", Address: at, Asset: "btc", TxID: fmt.Sprintf("%064x:0", 0xab+i), Amount: "60000000", Height: 113, Confirmations: 1, Required: 6})
		w.Note(nil, nil, map[ledger.AccountID][]client.Sighting{w.id: seen})
		if e := w.loan(); e.Missing+" "+e.Status != want || len(e.Local) != i+1 {
			t.Errorf("after %d transfers: %+v", i+1, e)
		}
	}
	if local := check(w.client.Activities(w.ctx, w.id, "", 0))(t).Local; len(local) != 2 || local[0].Kind != "escrow-coin" {
		t.Errorf("local activities: %+v", local)
	}
	w.wantFound(fmt.Sprintf("%064x", 0xab))
}

func TestAnEscrowWarnsItsBorrower(t *testing.T) {
	w := activeEscrow(t)
	w.wantWarnings()
	w.MoveBitcoinPrice(40_000)
	w.wantWarnings(client.EscrowWarningHealth)
	prices := api.HealthChanges("", w.id)(w.View())[0].LiquidationPrices
	if want := (client.LiquidationPrice{Pool: "btc", Price: w.loan().LiquidationPrice, Side: "below"}); !slices.Contains(prices, want) {
		t.Errorf("the health frame has %+v, want %+v", prices, want)
	}
	w.MoveBitcoinPrice(50_000)

	start, e := w.View().Height, w.loan()
	w.Mine("btc", e.DueHeight-e.Height-2_017)
	w.wantWarnings()
	w.Mine("btc", 1)
	w.Tick(time.Second)
	w.wantWarnings(client.EscrowWarningDueSoon)
	warned := w.View().Height
	w.Mine("btc", 2_016)
	w.wantWarnings(client.EscrowWarningDue)
	if risk := check(w.client.AtRisk(w.ctx, "", 10))(t).Escrows; len(risk) != 1 || !risk[0].Due {
		t.Errorf("at risk: %+v", risk)
	}
	w.RepayEscrow(w.id)
	w.wantWarnings(client.EscrowWarningRelease, client.EscrowWarningClaim)
	wantRows(t, w.explainedStatement(w.id), "borrow debt -", "repayment debt 25082.", "deposit set-aside 19.")

	streamed := strings.Join(frames(t, fmt.Sprintf("%s/v1/accounts/%s/events?after=%d", w.url, w.id, start), warned), "")
	if !strings.Contains(streamed, `"name":"escrow-due"`) || !strings.Contains(streamed, `"note":"2016"`) {
		t.Errorf("the stream has no warning:\n%s", streamed)
	}
}

func (w *escrowWorld) wantFound(q string) {
	w.t.Helper()
	if finds := check(w.client.Search(w.ctx, q))(w.t).Finds; len(finds) != 1 || finds[0].Kind != "escrow" || finds[0].Account != w.id {
		w.t.Errorf("%s finds %+v", q, finds)
	}
}

func TestBothPartiesSeeAnUndoneAndACollectedLiquidation(t *testing.T) {
	w := activeEscrow(t)
	w.seize()
	wantRows(t, w.activityKinds(w.lender), "escrow-seizes confirming")
	for w.Escrow(w.id).Phase == ledger.EscrowSeized { // An hour without prices would be an outage, which has a grace period.
		w.Wait(time.Minute)
	}
	w.seize()
	e := w.loan()
	for range 2 { // The ledger finds them at first, and then the history does.
		for _, q := range []string{e.Address, e.Signer, e.Collection.TxID, strings.TrimSuffix(e.Coins[0].Outpoint, ":0")} {
			w.wantFound(q)
		}
		if w.loan().Open() {
			w.CollectEscrow(w.id)
		}
	}
	wantRows(t, w.activityKinds(w.id), "escrow completed", "escrow-coin completed", "borrow", "escrow-seized completed", "escrow-undone", "escrow-coin-gone")
	wantRows(t, w.activityKinds(w.lender), "escrow-seizes completed", "escrow-refunded", "escrow-collected")
	wantRows(t, w.explainedStatement(w.id), "liquidation-repayment debt 25000 USDT", "liquidation-undone debt -25000 USDT")
	wantRows(t, w.explainedStatement(w.lender), "liquidation-payment supplied -25000 USDT", "liquidation-refund supplied 25000 USDT")
	for _, id := range []string{w.id, w.lender} {
		for _, line := range check(w.client.Statement(w.ctx, id, client.Period{}))(t) {
			if txid := line[slices.Index(client.StatementColumns, "txid")]; strings.HasPrefix(line[1], "liquidation-") && txid == "" {
				t.Errorf("the row %v does not name its collection", line)
			}
		}
	}
}

func TestTheStatementsOfAnExpiredEscrowAddUp(t *testing.T) {
	w := activeEscrow(t)
	e := w.loan()
	w.Mine("btc", e.Terms.Exit-e.Height)
	w.Tick(time.Second)
	if e = w.loan(); e.Phase != client.EscrowExpired || e.Watched || !strings.Contains(e.Detail, "recovery kit") {
		t.Fatalf("at the exit height: %+v", e)
	}
	wantRows(t, w.explainedStatement(w.id), "debt-written-off debt 25164.")
	wantRows(t, w.explainedStatement(w.lender), "socialised-loss supplied -")
}

func TestPagesOfEscrowsMissNone(t *testing.T) {
	w := serveEscrows(t)
	pooled := check(w.client.Open(w.ctx, w.wallet.SignerBTC()))(t).ID
	w.Deposit(pooled, "btc", ledger.PurposeSupply, 100_000_000)
	check(w.client.Borrow(w.ctx, w.wallet.SignerBTC(), pooled, client.Payout{Pool: "usdt.eth", Amount: "25000000000", To: payee}))(t)
	var ids []string
	for range 3 {
		r := w.ask()
		r.Collateral, r.Amount = "20000000", "5000000000"
		w.GrantEscrow(w.open(r).id)
		ids = append(ids, w.id)
	}
	slices.Sort(ids)
	w.MoveBitcoinPrice(30_000)
	for limit := 1; limit <= 4; limit++ {
		var listed, risky, accounts []string
		for cursor, more := "", true; more; more = cursor != "" {
			page := check(w.client.Escrows(w.ctx, cursor, limit))(t)
			for _, e := range page.Escrows {
				listed = append(listed, e.Account)
			}
			cursor = page.Next
		}
		for cursor, more := "", true; more; more = cursor != "" {
			page := check(w.client.AtRisk(w.ctx, cursor, limit))(t)
			for _, e := range page.Escrows {
				risky = append(risky, e.ID)
			}
			for _, a := range page.Accounts {
				accounts = append(accounts, a.ID)
			}
			cursor = page.Next
		}
		if !slices.Equal(listed, ids) || !slices.Equal(risky, ids) || !slices.Equal(accounts, []string{pooled}) {
			t.Errorf("pages of %d: escrows %v, at risk %v and %v, want %v and %s", limit, listed, risky, accounts, ids, pooled)
		}
	}
}

func TestTheStatusShowsEscrowLoansThatDelayAKeyRotation(t *testing.T) {
	w := activeEscrow(t)
	w.Rekey()
	s := check(w.client.Status(w.ctx))(t)
	if s.Escrows == nil || s.Escrows.Lent != 25_000 || !slices.Equal(s.Escrows.Guardians, apitest.EscrowGuardians()) || s.Rotation.Escrows != 1 {
		t.Errorf("escrows %+v, rotation %+v", s.Escrows, s.Rotation)
	}
}

func TestAProposalEnablesEscrowLoans(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	if list := check(w.client.Escrows(w.ctx, "", 1))(t); list.Offered || check(w.client.Cluster(w.ctx))(t).Escrows != nil {
		t.Fatalf("without a vote: %+v", list)
	}
	control := httptest.NewServer(api.NewControl(w.Member(0), api.Config{}))
	defer control.Close()
	operator := &world{t: t, url: control.URL}
	propose := func(settings ...string) string {
		p := &client.Proposal{Kind: "set", Text: "test"}
		for _, s := range settings {
			name, value, _ := strings.Cut(s, "=")
			p.Changes = append(p.Changes, client.Setting{Name: name, Value: value})
		}
		_, _, answer := operator.post("/vote", client.Vote{Proposal: p, Yes: true})
		detail, _ := answer["detail"].(string)
		return detail
	}
	all := []string{
		"escrow_guardians=" + strings.Join(apitest.EscrowGuardians(), ","), "escrow_quorum=2", "escrow_debt_cap=100000", "escrow_max_loan=25000",
		"escrow_ltv=6000", "escrow_lt=7000", "escrow_bonus=10800", "escrow_rate_bps=3000",
	}
	for want, settings := range map[string][]string{
		"must also set escrow_bonus, escrow_rate_bps": all[:6],
		"at most their rate limit":                    slices.Concat(all, []string{"escrow_fixed_rate_bps=3001"}),
		"escrow_cap is not a parameter":               {"escrow_cap=5"},
		"escrow_quorum: expected a whole number":      {"escrow_quorum=two"},
		"at most their liquidation threshold":         slices.Concat(all[:4], []string{"escrow_ltv=7100"}, all[5:]),
	} {
		if got := propose(settings...); !strings.Contains(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	}
	if got := propose(all...); got != "" {
		t.Fatal(got)
	}
	wantRows(t, check(w.client.Votes(w.ctx))(t).Proposals[0].Effects,
		"escrow loans: at most $25,000 each and $100,000 in total",
		"escrow loans: LTV limit 60%, liquidation threshold 70%, liquidation bonus 8%; a liquidation collects interest of at most 30% a year",
		"escrow loans: new ones pay the rate of their pool at its optimal utilization",
		"escrow loans: a liquidation needs 2 of 3 guardians and a fee of 12,")
}
