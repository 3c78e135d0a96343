package api_test

import (
	"maps"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
)

func TestTheTotalShownIsTheDebtAtTheDueHeight(t *testing.T) {
	w := serveEscrows(t, func(g *ledger.Genesis) { g.Params.EscrowFixedRateBps = 900 })
	action := check(w.client.PrepareEscrow(w.ctx, w.wallet.SignerBTC().ID(), w.ask()))(t)
	const mostDue = "25184931507" // 25,000 USDT at 9% for 30 days
	if p := check(w.client.Preview(w.ctx, action))(t).Escrow; p.FixedRate != 900 || p.TotalDue != mostDue {
		t.Errorf("before signing: %+v", p)
	}
	if e := w.open(w.ask()).loan(); e.FixedRate != 900 || e.TotalDue != mostDue {
		t.Errorf("before funding: %+v", e)
	}
	w.GrantEscrow(w.id)
	for _, p := range check(w.client.Account(w.ctx, w.id))(t).Health.Positions {
		if p.Pool == "usdt.eth" && p.BorrowAPY != "9"+strings.Repeat("0", 25) {
			t.Errorf("the position has the rate %s", p.BorrowAPY)
		}
	}
	granted := w.loan()
	w.Mine("btc", granted.DueHeight-granted.Height)
	if debt := w.loan().Debt; debt != granted.TotalDue || fixed.MustParse(mostDue).Less(fixed.MustParse(debt)) {
		t.Errorf("the debt is %s, but %s was shown", debt, granted.TotalDue)
	}
}

func TestTheLiquidityShownIsTheLargestEscrowLoan(t *testing.T) {
	w := serveEscrows(t, func(g *ledger.Genesis) {
		for i := range g.Pools {
			g.Pools[i].Opt = 2_000
		}
	})
	most := check(w.client.Escrows(w.ctx, "", 1))(t).ByPool[0].Liquidity
	r := w.ask()
	r.Amount = check(fixed.Add(fixed.MustParse(most), fixed.New(1)))(t).String()
	p := check(w.client.Preview(w.ctx, check(w.client.PrepareEscrow(w.ctx, w.wallet.SignerBTC().ID(), r))(t)))(t)
	if p.Code != "NO_LIQUIDITY" || p.Limit != most || !strings.Contains(p.Detail, "20.00%") {
		t.Errorf("above %s: %+v", most, p)
	}
	r.Amount = most
	w.GrantEscrow(w.open(r).id)
}

func TestTheQuoteClosesAnEscrowLoanDespiteFastBlocks(t *testing.T) {
	w := activeEscrow(t)
	quoted := check(strconv.ParseUint(w.loan().Repayment.Amount, 10, 64))(t)
	w.Mine("btc", 3_000) // 100 minutes on the testnet
	w.Wait(24 * time.Hour)
	w.Deposit(w.id, "usdt.eth", ledger.PurposeRepay, quoted)
	if e := w.loan(); e.Phase != client.EscrowClosed {
		t.Errorf("a debt of %s remains", e.Debt)
	}
	wantRows(t, w.explainedStatement(w.id), "interest debt -57.")
}

func TestStatementsAddUpAcrossTheConversionToFixedRates(t *testing.T) {
	for name, blocks := range map[string]uint64{"below the ceiling": 500, "above the ceiling": 1} {
		t.Run(name, func(t *testing.T) {
			w := serveVariableRateEscrows(t)
			w.GrantEscrow(w.open(w.ask()).id)
			w.Mine("btc", blocks)
			w.tickTo("2023-12-01")
			w.Upgrade(ledger.NewestRules)
			w.Mine("btc", 1_000)
			w.tickTo("2023-12-02")
			debt := w.loan().Debt
			w.Mine("btc", 100)
			w.tickTo("2023-12-03")
			w.explainedStatement(w.lender)
			rows := w.explainedStatement(w.id)
			wantRows(t, rows, "interest debt -", "accrued-interest debt -20.9")
			if writtenOff := strings.Contains(strings.Join(rows, " "), "debt-written-off"); writtenOff != (blocks == 1) {
				t.Errorf("the rows are %q", rows)
			}
			first, second := check(w.periodOf(w.id, "", "2023-12-01"))(t), check(w.periodOf(w.id, "2023-12-02", ""))(t)
			if first.closing["usdt.eth debt"] != "-"+debt || !maps.Equal(first.closing, second.opening) {
				t.Errorf("the periods close with %v and open with %v, but the debt was %s", first.closing, second.opening, debt)
			}
		})
	}
}

func TestTheLossOfAQueuedWithdrawalIsReported(t *testing.T) {
	for state, amount := range map[string]string{"PAID": "10000000000", "REFUNDED": "24000000000"} {
		t.Run(state, func(t *testing.T) {
			w := activeEscrow(t)
			signer := w.wallet.SignerP2TR()
			id := check(w.client.Open(w.ctx, signer))(t).ID
			w.Wait(0)
			w.Deposit(id, "usdt.eth", ledger.PurposeSupply, 25_000_000_000)
			w.Wait(0)
			r := check(w.client.Withdraw(w.ctx, signer, id, client.Payout{Pool: "usdt.eth", Amount: amount, To: payee}))(t)
			e := w.loan()
			w.Mine("btc", e.Terms.Exit-e.Height) // The pool loses a fifth.
			w.Tick(time.Second)
			w.Settle()
			o := check(w.client.Outflow(w.ctx, r.Outflow))(t)
			if o.State != state || o.Loss == "" {
				t.Fatalf("the payout is %s with the loss %q", o.State, o.Loss)
			}
			wantRows(t, w.activityKinds(id), "payout-loss")
			rows := w.explainedStatement(id)
			w.explainedStatement(w.lender)
			lost := 0.0
			for _, row := range rows {
				if cells := strings.Fields(row); cells[0] == "socialised-loss" {
					lost -= check(strconv.ParseFloat(cells[2], 64))(t)
				}
			}
			if lost < 4_990 || lost > 5_040 { // The loan's interest is lost too.
				t.Errorf("the losses add up to %v in %q", lost, rows)
			}
		})
	}
}
