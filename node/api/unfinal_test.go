package api_test

import (
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/internal/ledgerdriver"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// depositUnfinal makes a deposit of bitcoin that has two confirmations.
func (w *world) depositUnfinal(id string, purpose ledger.Purpose, sats uint64) {
	f, _ := ledgerdriver.Deposit(w.View(), id, "btc", purpose, fixed.New(sats))
	f.ID, f.Block = strings.Repeat("ab", 32)+":0", "block"
	w.Say(ledger.KindInflow, f)
	w.Mine(ledger.Bitcoin, 1)
}

// refusedUntilFinal locks as a bond the collateral that a fresh repayment has freed.
func refusedUntilFinal(t *testing.T, reached map[ledger.Code]bool) {
	s := newScene(t, reached, apitest.NewWithKeys(t))
	btc, eth := s.wallet.SignerBTC(), s.wallet.SignerETH()
	s.account(btc, "btc", 100_000_000)
	id := s.account(eth, "usdt.eth", 50_000_000_000)
	check(s.client.Borrow(s.ctx, eth, id, client.Payout{Pool: "btc", Amount: "50000000", To: btc.ID().String()}))(t)
	s.Settle()
	s.depositUnfinal(id, ledger.PurposeRepay, 50_001_000)
	lock := address.Command{Action: address.ActionLockBond, Pool: "usdt.eth", Member: s.View().Epoch().Members[0].ID, Amount: s.grammar.Amount("usdt.eth", "40000000000")}
	s.refuse(refusal{account: id, by: eth, cmd: lock, code: ledger.NotFinal})
}

func TestPayoutSaysThatItWaitsForAFinalDeposit(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	id := w.borrower()
	w.depositUnfinal(id, ledger.PurposeSupply, 50_000_000)
	for _, p := range check(w.client.Account(w.ctx, id))(t).Health.Positions {
		if p.Pool == "btc" && (p.Unfinal != "50000000" || p.LiquidationFunds().String() != "100000000") {
			t.Errorf("%s of %s are not final, and %s can pay for liquidations", p.Unfinal, p.Supplied, p.LiquidationFunds())
		}
	}
	to := w.wallet.SignerBTC().ID().String()
	done := check(w.client.Withdraw(w.ctx, w.wallet.SignerBTC(), id, client.Payout{Pool: "btc", Amount: "120000000", To: to}))(t)
	w.Tick(10 * time.Second)
	waits := check(w.client.Why(w.ctx, done.Outflow))(t).WaitingFor
	if len(waits) != 1 || waits[0].What != "final deposit" || waits[0].Have != "0.50 BTC has 2 of 6 confirmations" {
		t.Errorf("%+v", waits)
	}
}
