package api_test

import (
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

func serveCapped(t *testing.T, hourlyUSDT uint64) *world {
	t.Helper()
	return serve(t, apitest.NewWithKeys(t, func(g *ledger.Genesis) {
		g.Pools[1].CapHour = fixed.New(hourlyUSDT * 1_000_000)
	}))
}

func (w *world) previewBorrow(account, units string) *client.Preview {
	w.t.Helper()
	p := client.Payout{Pool: "usdt.eth", Amount: units, To: payee}
	a := check(w.client.PreparePayout(w.ctx, address.ActionBorrow, w.wallet.SignerBTC().ID(), account, p))(w.t)
	return check(w.client.Preview(w.ctx, a))(w.t)
}

func TestAPayoutThatWaitsForACapHasAnExpectedTime(t *testing.T) {
	w := serveCapped(t, 10_000)
	id := w.borrower()
	borrow := func() uint64 {
		return check(w.client.Borrow(w.ctx, w.wallet.SignerBTC(), id, client.Payout{Pool: "usdt.eth", Amount: "10000000000", To: payee}))(t).Outflow
	}
	if p := w.previewBorrow(id, "10000000000"); p.Code != "OK" || p.ExpectedAfterCaps != nil {
		t.Errorf("with room: %s, expected at %v", p.Code, p.ExpectedAfterCaps)
	}
	borrow()
	w.Settle()
	expected := w.previewBorrow(id, "10000000000").ExpectedAfterCaps
	if expected == nil || expected.Sub(time.UnixMilli(int64(w.View().Millis))).Round(5*time.Minute) != time.Hour {
		t.Fatalf("expected at %v", expected)
	}
	why := check(w.client.Why(w.ctx, borrow()))(t)
	if why.ExpectedAfterCaps == nil || !why.ExpectedAfterCaps.Equal(*expected) || !strings.Contains(why.WaitingFor[0].Need, expected.Format(time.RFC3339)) {
		t.Errorf("the preview said %v, and why says %+v", expected, why)
	}
	if why.Next != nil {
		t.Errorf("next is %+v", why.Next)
	}
}

func TestARequestAboveTheCapIsToldTheLargestAmount(t *testing.T) {
	// The collateral carries 37,500 USDT.
	for hourly, want := range map[uint64]string{10_000: "10000 USDT", 50_000: "37500 USDT"} {
		w := serveCapped(t, hourly)
		id := w.borrower()
		for _, units := range []string{"60000000000", "600000000000"} { // The pool has less than the second.
			if p := w.previewBorrow(id, units); p.Code != "OUTFLOW_CAP" || !strings.HasSuffix(p.Accepted, "The largest possible amount is currently "+want) {
				t.Errorf("%s under a cap of %d: %s, %q", units, hourly, p.Code, p.Accepted)
			}
		}
	}
}

func TestABorrowNetsTheAccountsOwnSupply(t *testing.T) {
	for _, gift := range []uint64{300_000_000, 3_000_000_000} { // less and more than the loan
		w := serve(t, apitest.NewWithKeys(t))
		id := w.borrower()
		w.Deposit(id, "usdt.eth", ledger.PurposeSupply, gift)
		w.Wait(0)
		netted := fixed.MustParse(w.previewBorrow(id, "1000000000").RepaidFromSupply)
		if want := min(gift-1_000_000, 1_000_000_000); netted.Less(fixed.New(want)) {
			t.Errorf("the preview nets %s, want at least %d", netted, want)
		}
		check(w.client.Borrow(w.ctx, w.wallet.SignerBTC(), id, client.Payout{Pool: "usdt.eth", Amount: "1000000000", To: payee}))(t)
		w.Settle()
		w.expectMovements(id, "repay-from-supply")
	}
}
