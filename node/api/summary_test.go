package api_test

import (
	"fmt"
	"io"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/history"
)

// wantSummary matches an account's summary against one regular expression for each of its lines.
func (w *world) wantSummary(id string, want ...string) {
	w.t.Helper()
	s := check(w.client.Summary(w.ctx, id))(w.t)
	lines := []string{fmt.Sprintf("ending=%s complete=%v", s.Ending, s.Complete)}
	for _, b := range s.Balances {
		line := b.Pool + " " + b.Side + ":"
		for _, x := range b.Lines {
			line += " " + x.Kind + " " + x.Amount
		}
		lines = append(lines, line+" = "+b.Total)
	}
	for _, x := range s.Sales {
		lines = append(lines, strings.TrimSpace(fmt.Sprintln(x.Kind, x.Debt, x.Collateral, x.Price, x.Penalty)))
	}
	if got, pattern := strings.Join(lines, "\n"), strings.Join(want, "\n"); !regexp.MustCompile("^" + pattern + "$").MatchString(got) {
		w.t.Errorf("the summary is\n%s\nwant\n%s", got, pattern)
	}
}

// grantedLoan returns a simple loan of 34,000 USDT against 1 BTC, whose payout is still queued.
func grantedLoan(t *testing.T) (*world, string) {
	t.Helper()
	w := serve(t, apitest.NewWithKeys(t))
	w.borrower()
	terms, _ := returningTerms(w.wallet)
	terms.Amount = "34000000000"
	a := check(w.client.PrepareLoan(w.ctx, w.wallet.SignerBTC().ID(), terms))(t)
	id := check(w.client.Submit(w.ctx, w.wallet.SignerBTC(), a))(t).Account
	w.wantSummary(id, "ending= complete=true")
	w.Deposit(id, "btc", ledger.PurposeSupply, 100_000_000)
	w.Prices(map[string]uint64{"btc": 50_000, "eth": 2_500, "usdt.eth": 1})
	w.Tick(20 * time.Second)
	return w, id
}

func (w *world) liquidateAt(usd uint64, id, amount string) {
	w.t.Helper()
	w.Settle()
	w.MoveBitcoinPrice(usd)
	w.Tick(601 * time.Second)
	check(w.liquidate(id, amount))(w.t)
}

// wantEndingEvent requires an event with this ending in an account's stream.
func (w *world) wantEndingEvent(id, ending string) {
	w.t.Helper()
	_ = client.Watch(w.ctx, []*client.Client{w.client}, []string{"account:" + id}, 1, func(f client.Frame) error {
		if strings.Contains(string(f.Data), `"ending":"`+ending+`"`) {
			ending = ""
		}
		if ending == "" || f.Through >= w.View().Height {
			return io.EOF
		}
		return nil
	})
	if ending != "" {
		w.t.Errorf("no event has the ending %s", ending)
	}
}

func TestSummaryOfALoanThatWasRepaidAfterALiquidation(t *testing.T) {
	w, id := grantedLoan(t)
	w.liquidateAt(40_000, id, "10000000000")
	const sale = "liquidated 10000000000 26250000 4000000000000 1250000" // 0.25 BTC and 5%
	w.wantSummary(id, "ending= complete=true", "btc collateral: deposited 100000000 liquidated -26250000 = 73750000",
		`usdt.eth debt: borrowed 34000000000 interest \d+ liquidated -10000000000 = 24000\d{6}`, sale)
	w.Wait(0)
	w.Deposit(id, "usdt.eth", ledger.PurposeRepay, 25_000_000_000)
	w.Tick(20 * time.Second)
	w.Settle()
	w.wantSummary(id, "ending=repaid complete=true", "btc collateral: deposited 100000000 liquidated -26250000 withdrawn -73750000 = 0",
		`usdt.eth collateral: deposited 99\d{7} .*`, `usdt.eth debt: borrowed 34000000000 interest \d+ repaid -24000\d{6} liquidated -10000000000 = 0`, sale)
	w.wantEndingEvent(id, "repaid")

	// A node that joined after the liquidation has seen only a repayment.
	records, last, err := w.History().After(check(w.client.Summary(w.ctx, id))(t).Sales[0].LogIndex, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	store := history.Open(history.Config{})
	for height := records[0].Height; height <= last; height++ {
		r := history.Record{Height: height}
		if len(records) > 0 && records[0].Height == height {
			r, records = records[0], records[1:]
		}
		store.Applied(r)
	}
	w.Remember(store)
	serve(t, w.Cluster).wantSummary(id, "ending=unknown complete=false", "btc collateral: unknown 73750000 withdrawn -73750000 = 0", ".*", ".*")
}

func TestALiquidatedLoanIsNotCalledRepaid(t *testing.T) {
	w, id := grantedLoan(t)
	w.liquidateAt(40_000, id, "max")
	w.wantSummary(id, "ending=liquidated complete=true", `btc collateral: deposited 100000000 liquidated -8925\d{4} = 1074\d{4}`,
		`usdt.eth debt: borrowed 34000000000 interest \d+ liquidated -34000\d{6} = 0`, `liquidated 34000\d{6} 8925\d{4} 4000000000000 425\d{4}`)
	w.wantEndingEvent(id, "liquidated")
}

func TestSummaryOfAWriteOff(t *testing.T) {
	w, id := grantedLoan(t)
	w.liquidateAt(31_500, id, "max")
	w.wantSummary(id, "ending=liquidated complete=true", "btc collateral: deposited 100000000 liquidated -100000000 = 0",
		`usdt.eth debt: borrowed 34000000000 interest \d+ liquidated -30000\d{6} written-off -4000\d{6} = 0`,
		`written-off 4000\d{6}`, "liquidated 30000000000 100000000 3150000000000 4761905")
}

func TestSummaryOfARefundedPayout(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	id, signer := w.borrower(), w.wallet.SignerBTC()
	r := check(w.client.Borrow(w.ctx, signer, id, client.Payout{Pool: "usdt.eth", Amount: "1000000000", To: payee}))(t)
	cancel := address.Command{Action: address.ActionCancelOutflow, Outflow: r.Outflow, Signer: signer.ID(), Account: check(client.ParseAccount(id))(t)}
	check(w.client.Submit(w.ctx, signer, check(w.client.Prepare(w.ctx, cancel))(t)))(t)
	w.wantSummary(id, "ending=refunded complete=true", "btc collateral: deposited 100000000 = 100000000",
		"usdt.eth debt: borrowed 1000000000 refunded -1000000000 = 0")
	status, h, p := w.get("/v1/accounts/" + strings.Repeat("0", 32) + "/summary")
	w.problem(status, h, p, 404, "UNKNOWN_ACCOUNT")
}

func TestDepositsReportTheDepthOfCollateral(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	id := w.borrower()
	var seen []client.Sighting
	for _, purpose := range []ledger.Purpose{ledger.PurposeSupply, ledger.PurposeRepay} {
		at, _ := w.View().AddressOf(id, "btc", purpose)
		seen = append(seen, client.Sighting{Chain: "btc", Asset: "btc", Address: at.Address, TxID: fmt.Sprint("tx:", purpose), Amount: "500000", Required: 2})
	}
	w.Note(nil, nil, map[ledger.AccountID][]client.Sighting{id: seen})
	l := check(w.client.Activities(w.ctx, id, "", 10))(t)
	for i, x := range []client.Activity{l.Activities[0], l.Local[0], l.Local[1]} {
		if want := []uint64{6, 6, 0}[i]; x.Required != 2 || x.CollateralDepth != want {
			t.Errorf("%+v, want a credit after 2 confirmations and the collateral depth %d", x, want)
		}
	}
}

func TestTheEndingOfAnEarlierDebtDoesNotHideAMissedLiquidation(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	id, signer := w.borrower(), w.wallet.SignerBTC()
	loan := client.Payout{Pool: "usdt.eth", Amount: "34000000000", To: payee}
	r := check(w.client.Borrow(w.ctx, signer, id, loan))(t)
	cancel := address.Command{Action: address.ActionCancelOutflow, Outflow: r.Outflow, Signer: signer.ID(), Account: check(client.ParseAccount(id))(t)}
	check(w.client.Submit(w.ctx, signer, check(w.client.Prepare(w.ctx, cancel))(t)))(t)
	check(w.client.Borrow(w.ctx, signer, id, loan))(t)
	soon := func() string { return time.UnixMilli(int64(w.View().Millis) + 2000).UTC().Format(time.RFC3339) }
	from := soon()
	w.liquidateAt(40_000, id, "max")
	to := soon()
	w.Wait(time.Minute)
	w.withoutRecords(from, to).wantSummary(id, "ending=unknown complete=false", ".*", ".*")
}
