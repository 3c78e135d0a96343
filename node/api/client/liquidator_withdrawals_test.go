package client_test

import (
	"context"
	"encoding/json"
	"fmt"
	"math/big"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

const capitalSats = 200_000_000

// withdrawalHunt is a liquidator that withdraws seized BTC, and also supplies BTC as its capital.
type withdrawalHunt struct {
	*hunt
	withdrawn []client.Withdrawn
	postponed []string // codes
}

func withWithdrawals(base *hunt) *withdrawalHunt {
	h := &withdrawalHunt{hunt: base}
	h.feed("btc", capitalSats)
	h.bot.WithdrawTo = map[string]string{"btc": h.wallet.SignerP2TR().ID().String()}
	h.bot.OnWithdraw = func(w client.Withdrawn) { h.withdrawn = append(h.withdrawn, w) }
	return h
}

// newCappedHunt has 0.8963 BTC to seize, and an hourly cap of 0.4 BTC.
func newCappedHunt(t *testing.T) *withdrawalHunt {
	t.Helper()
	return withWithdrawals(unhealthyLoan(t, apitest.NewWithKeys(t, func(g *ledger.Genesis) { g.Pools[0].CapHour = fixed.New(40_000_000) })))
}

func (h *withdrawalHunt) run(ctx context.Context) error {
	h.took = nil
	return h.bot.Round(ctx, func(l client.Liquidated) { h.took = append(h.took, l) }, func(s client.Skipped) {
		if s.Withdrawal == "btc" {
			h.postponed = append(h.postponed, s.Code)
		}
	})
}

// expect runs a round, and compares the number of all separate withdrawals.
func (h *withdrawalHunt) expect(withdrawals int) {
	h.t.Helper()
	if err := h.run(h.ctx); err != nil || len(h.withdrawn) != withdrawals {
		h.t.Fatalf("withdrew %+v, want %d withdrawals; postponed by %v; %v", h.withdrawn, withdrawals, h.postponed, err)
	}
}

// waitAndPay lets the hourly cap refill, and pays the open payout.
func (h *withdrawalHunt) waitAndPay() {
	h.Wait(time.Hour)
	h.Settle()
}

func (h *withdrawalHunt) expectSupply(sats int64) {
	h.t.Helper()
	if got := h.supplied(h.bot.Account, "btc"); got != sats {
		h.t.Errorf("%d sats are supplied, want %d, after %+v", got, sats, h.withdrawn)
	}
}

func TestLiquidatorWithdrawsInPartsAndLeavesItsCapital(t *testing.T) {
	h := newCappedHunt(t)
	h.expect(0)
	h.expect(0) // The liquidation's own payout is still open.
	h.feed("btc", 50_000_000)
	for _, withdrawals := range []int{1, 2, 2} {
		h.waitAndPay()
		h.expect(withdrawals)
	}
	h.expectSupply(capitalSats + 50_000_000)
	if first, last := h.withdrawn[0], h.withdrawn[1]; first.Amount != "40000000" || first.Remaining != last.Amount || last.Remaining != "0" {
		t.Errorf("withdrew %+v", h.withdrawn)
	}
}

func TestLiquidatorDoesNotWithdrawWhatTheOperatorHasWithdrawn(t *testing.T) {
	h := newCappedHunt(t)
	h.expect(0)
	h.waitAndPay()
	if _, err := h.bot.Client.Withdraw(h.ctx, h.bot.Signer, h.bot.Account, client.Payout{Pool: "btc", Amount: "40000000", To: h.bot.WithdrawTo["btc"]}); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		h.waitAndPay()
		h.expect(1)
	}
	h.expectSupply(capitalSats)
}

func TestRestartedLiquidatorWithdrawsNothingFromBefore(t *testing.T) {
	h := newCappedHunt(t)
	h.expect(0)
	supplied := h.supplied(h.bot.Account, "btc")
	if left := h.bot.AwaitingWithdrawal()["btc"]; left != fmt.Sprint(supplied-capitalSats) {
		t.Errorf("%s of %d sats await withdrawal", left, supplied)
	}
	h.bot = &client.Liquidator{Client: h.bot.Client, Signer: h.bot.Signer, Account: h.bot.Account, WithdrawTo: h.bot.WithdrawTo, OnWithdraw: h.bot.OnWithdraw}
	h.waitAndPay()
	h.expect(0)
	h.expectSupply(supplied)
}

func TestLiquidatorWithdrawsARefundAgain(t *testing.T) {
	h := withWithdrawals(unhealthyLoan(t, apitest.NewWithKeys(t)))
	h.expect(0)
	h.expectSupply(capitalSats)
	liquidated := h.took[0]
	h.Tick(time.Duration(h.View().Params.QueueSeconds+60) * time.Second)
	if o, _ := h.View().Outflows.Get(liquidated.Outflow); o.State != ledger.Refunded {
		t.Fatalf("the payout is %s", o.State)
	}
	h.expect(0) // The fee rate is out of date.
	h.Wait(0)
	h.expect(1)
	h.expectSupply(capitalSats)
	if h.withdrawn[0].Amount != liquidated.Gained || len(h.postponed) != 1 {
		t.Errorf("withdrew %+v of %+v, postponed by %v", h.withdrawn, liquidated, h.postponed)
	}
}

func TestLiquidatorWithdrawsFromOffersOnceTheAmountIsWorthTheFee(t *testing.T) {
	offers := newOfferHunt(t)
	offers.offering(20, 10_000_000, client.OfferTerms{DiscountBps: 100})
	offers.feed("usdt.eth", 10_000_000_000)
	h := withWithdrawals(offers.hunt)
	h.expect(0)
	h.expect(0)
	if len(offers.fills) != 1 || !slices.Equal(h.postponed, []string{client.SkipWithdrawalFee}) {
		t.Fatalf("filled %+v, postponed by %v", offers.fills, h.postponed)
	}
	offers.offering(200, 10_000_000, client.OfferTerms{DiscountBps: 100})
	h.expect(1)
	h.expectSupply(capitalSats)
}

// The liquidator seizes BTC and spends part of it on the debt of a second borrower.
func TestLiquidatorDoesNotWithdrawWhatItHasSpent(t *testing.T) {
	h := withWithdrawals(newHunt(t, apitest.NewWithKeys(t)))
	h.lend(60_000)
	h.borrower(35_000, map[string]uint64{"btc": 100_000_000})
	signer, id := h.person(map[string]uint64{"usdt.eth": 40_000_000_000})
	if _, err := h.bot.Client.Borrow(h.ctx, signer, id, client.Payout{Pool: "btc", Amount: "30000000", To: h.bot.WithdrawTo["btc"]}); err != nil {
		t.Fatal(err)
	}
	h.Settle()
	h.feed("usdt.eth", 60_000_000_000)
	h.Stop("btc", ledger.FlagWithdrawOff)
	h.fall(41_000)
	h.believed()
	h.expect(0)
	if len(h.took) != 1 || h.took[0].Kept == "" || !slices.Equal(h.postponed, []string{h.took[0].Kept}) {
		t.Fatalf("took %+v, postponed by %v", h.took, h.postponed)
	}
	seized := bigInt(t, h.took[0].Gained)
	h.fall(110_000)
	h.believed()
	h.fall(110_000)
	h.before(func(r *http.Request) { // New capital hides the payment from the next reading of the account.
		if r.URL.Path == "/v1/requests" {
			h.feed("btc", 50_000_000)
		}
	})
	h.expect(0)
	if len(h.took) != 1 || !near(bigInt(t, h.bot.AwaitingWithdrawal()["btc"]), seized-bigInt(t, h.took[0].Repaid), 10) {
		t.Errorf("of %d seized sats, %v await withdrawal after %+v", seized, h.bot.AwaitingWithdrawal(), h.took)
	}
}

func TestWithdrawalThatFailsAfterItsPreviewDoesNotPreventTheLiquidation(t *testing.T) {
	h := withWithdrawals(unhealthyLoan(t, apitest.NewWithKeys(t)))
	stop := sync.OnceFunc(func() { h.Stop("btc", ledger.FlagWithdrawOff) })
	h.before(func(r *http.Request) {
		if r.URL.Path == "/v1/requests" {
			stop()
		}
	})
	h.expect(0)
	if len(h.took) != 1 || h.took[0].Kept == "" || h.took[0].MaxFee != "" || h.bot.AwaitingWithdrawal()["btc"] != h.took[0].Gained {
		t.Errorf("took %+v, and %v awaits withdrawal", h.took, h.bot.AwaitingWithdrawal())
	}
}

func TestWithdrawalWithAnUnknownResultCountsOnce(t *testing.T) {
	h := withWithdrawals(unhealthyLoan(t, apitest.NewWithKeys(t)))
	h.bot.Least = big.NewInt(1_750*dollar - dollar/10) // The liquidation leaves the collateral supplied.
	ctx, cancel := context.WithCancel(h.ctx)
	defer cancel()
	var posts atomic.Int32
	lost := make(chan client.Submission, 1)
	h.before(func(r *http.Request) {
		if r.URL.Path == "/v1/requests" && posts.Add(1) == 2 {
			var s client.Submission
			if err := json.NewDecoder(r.Body).Decode(&s); err != nil {
				t.Error(err)
			}
			lost <- s
			cancel()
			panic(http.ErrAbortHandler)
		}
	})
	if err := h.run(ctx); err == nil {
		t.Fatal("the round was not interrupted")
	}
	if _, err := h.bot.Client.SubmitText(h.ctx, <-lost, h.bot.Account); err != nil { // It arrives late.
		t.Fatal(err)
	}
	h.feed("btc", 100_000_000)
	h.expect(1)
	h.waitAndPay()
	h.expect(1)
	h.expectSupply(capitalSats + 100_000_000)
}
