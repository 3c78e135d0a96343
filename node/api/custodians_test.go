package api_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// custodyWorld is a cluster in which the wallet's Ethereum key lends 1.1 BTC, and each of its two Bitcoin keys has
// supplied 12,000 USDT.
type custodyWorld struct {
	*world
	kim, mallory client.Signer
}

func serveCustodians(t *testing.T) custodyWorld {
	w := custodyWorld{world: serve(t, apitest.NewWithKeys(t, apitest.WithCustodians))}
	w.kim, w.mallory = w.wallet.SignerBTC(), w.wallet.SignerP2TR()
	w.Deposit(check(w.client.Open(w.ctx, w.wallet.SignerETH()))(t).ID, "btc", ledger.PurposeSupply, 110_000_000)
	for _, s := range []client.Signer{w.kim, w.mallory} {
		w.Deposit(check(w.client.Open(w.ctx, s))(t).ID, "usdt.eth", ledger.PurposeSupply, 12_000e6)
	}
	w.Wait(0)
	return w
}

func (w custodyWorld) id(s client.Signer) string { return w.wallet.Pin().AccountOf(s.ID()) }

func (w custodyWorld) request(action string, s client.Signer, sats string, to client.Signer) client.Action {
	w.t.Helper()
	p := client.Payout{Pool: "btc", Amount: sats, To: to.ID().String(), MaxFee: "10000"}
	return check(w.client.PreparePayout(w.ctx, action, s.ID(), w.id(s), p))(w.t)
}

func (w custodyWorld) take(s client.Signer) {
	w.t.Helper()
	check(w.client.Submit(w.ctx, s, w.request(address.ActionTakeCustody, s, "10000000", s)))(w.t)
}

func (w custodyWorld) account(s client.Signer) *client.Account {
	w.t.Helper()
	return check(w.client.Account(w.ctx, w.id(s)))(w.t)
}

func TestCustodiansAreListedInEveryPhase(t *testing.T) {
	w := serveCustodians(t)
	if all := check(w.client.Custodians(w.ctx, "", 10))(t); all.Room != "22000000" || all.RecallBps != 3_000 || all.FeeBps != 50 || all.Count != 0 {
		t.Fatalf("the terms are %+v", all)
	}
	w.take(w.kim)
	if p := w.account(w.kim).Placement; p.Phase != client.PlacementSending || p.Outpoint != "" {
		t.Errorf("before the payout: %+v", p)
	}
	w.Settle()
	w.take(w.mallory)
	w.Settle()
	w.SpendPlacement(w.id(w.mallory))
	if p := w.account(w.mallory).Placement; p.Phase != client.PlacementDue || p.Reason != "spent" || !strings.Contains(p.Detail, p.Deadline.Format(time.RFC3339)) {
		t.Errorf("after the spend: %+v", p)
	}
	for range 12 {
		w.Wait(time.Minute)
	}

	first := check(w.client.Custodians(w.ctx, "", 1))(t)
	second := check(w.client.Custodians(w.ctx, first.Next, 1))(t)
	listed := slices.Concat(first.Placements, second.Placements)
	if len(listed) != 2 || second.Next != "" || first.Count != 2 || first.Owed < "20000000" {
		t.Fatalf("the pages are %+v and %+v", first, second)
	}
	for _, p := range listed {
		want := map[string]string{w.id(w.kim): client.PlacementKept, w.id(w.mallory): client.PlacementDefaulted}[p.Account]
		if p.Phase != want || p.Outpoint == "" || !strings.HasPrefix(p.CollateralValue, "11999") || (*p.HealthFactor == "0") != (want == client.PlacementDefaulted) {
			t.Errorf("got %+v, want %s", p, want)
		}
	}
	for _, at := range w.account(w.kim).Health.Positions {
		if at.MaxBorrow != "0" || at.Pool == "btc" && at.BorrowAPY != "0" {
			t.Errorf("a kept coin costs interest, or allows a loan: %+v", at)
		}
	}
	if _, _, body := w.get("/v1/liquidations"); len(body["accounts"].([]any)) != 1 {
		t.Errorf("the default is not offered to liquidators: %v", body)
	}
	status, header, body := w.get("/v1/custodians?cursor=x")
	w.problem(status, header, body, 400, "MALFORMED")
}

func TestAFeeThatLapsesIsExplained(t *testing.T) {
	w := serveCustodians(t)
	w.take(w.kim)
	w.Settle()
	w.Mine(ledger.Bitcoin, 20*ledger.PlacementFeeBlocks) // The treasury has only the fees of two deposits.
	w.Wait(0)
	w.Wait(0)
	all := check(w.client.Activities(w.ctx, w.id(w.kim), "", 50))(t).Activities
	if i := slices.IndexFunc(all, func(a client.Activity) bool { return a.Kind == "custodian-fee" }); i < 0 || !strings.Contains(all[i].Detail, "has lapsed") {
		t.Errorf("the activities are %+v", all)
	}
}

func TestRejectedCustodyIsExplained(t *testing.T) {
	w := serveCustodians(t)
	rejects := func(s client.Signer, a client.Action, code, words string) {
		t.Helper()
		if p := check(w.client.Preview(w.ctx, a))(t); p.Code != code || !strings.Contains(p.Detail+p.Accepted, words) {
			t.Errorf("the preview says %s, %q and %q; want %s with %q", p.Code, p.Detail, p.Accepted, code, words)
		}
		_, err := w.client.Submit(w.ctx, s, a)
		if p, _ := errors.AsType[*client.Problem](err); p == nil || p.Code != code || !strings.Contains(p.Detail+p.Accepted, words) {
			t.Errorf("the result is %+v (%v); want %s with %q", p, err, code, words)
		}
	}
	const take = address.ActionTakeCustody
	rejects(w.kim, w.request(take, w.kim, "999999", w.kim), "BELOW_MIN", "0.01 BTC")
	rejects(w.kim, w.request(take, w.kim, "10000000", w.mallory), "DESTINATION_REFUSED", "wallet of th")
	rejects(w.kim, w.request(take, w.kim, "23000000", w.kim), "NO_LIQUIDITY", "0.22 BTC")
	w.take(w.kim)
	rejects(w.kim, w.request(take, w.kim, "1000000", w.kim), "NOT_ALLOWED", "a coin")
	rejects(w.kim, w.request(address.ActionBorrow, w.kim, "1000000", w.kim), "NOT_ALLOWED", "custodian cannot borrow")
}
