package api_test

import (
	"net/url"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// The preview of an unsigned loan includes the collateral that has yet to arrive, and the loan's own effect on the
// interest rate.
func TestPreviewOfASimpleLoan(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	w.borrower()
	signer := w.wallet.SignerBTC()
	ask, err := w.client.PrepareLoan(w.ctx, signer.ID(), client.LoanTerms{
		Collateral: "100000000", CollateralPool: "btc", Amount: "20000000000", Pool: "usdt.eth", To: w.wallet.SignerETH().ID().String(), RefundTo: signer.ID().String(),
	})
	if err != nil {
		t.Fatal(err)
	}
	p, err := w.client.Preview(w.ctx, ask)
	if err != nil || p.Code != "OK" || p.After == nil || p.Loan == nil || p.PoolAfter == nil {
		t.Fatalf("%+v %v", p, err)
	}
	if l := p.Loan; l.Status != "action_required" || l.Missing != "100000000" || l.Amount != "20000000000" || l.SignedLTV != 4000 || l.Until.IsZero() {
		t.Errorf("terms: %+v", l)
	}
	before, after := fixed.MustParse(p.PoolBefore.BorrowAPY), fixed.MustParse(p.PoolAfter.BorrowAPY)
	if !before.Less(after) {
		t.Errorf("interest %s → %s", before, after)
	}
	net, fee := fixed.MustParse(p.Net), fixed.MustParse(p.Fee)
	if sum, _ := fixed.Add(net, fee); p.Gross != "20000000000" || fee.IsZero() || sum.String() != p.Gross {
		t.Errorf("%s, less %s is %s", p.Gross, p.Fee, p.Net)
	}

	r, err := w.client.Submit(w.ctx, signer, ask)
	if err != nil {
		t.Fatal(err)
	}
	w.Deposit(r.Account, "btc", ledger.PurposeSupply, 100_000_000)
	w.Tick(time.Minute) // loans are checked when interest accrues
	a, err := w.client.Account(w.ctx, r.Account)
	if err != nil || a.Loan.Phase != "GRANTED" {
		t.Fatalf("%+v %v", a.Loan, err)
	}
	if is, was := a.Health, p.After; *is.HealthFactorShown != *was.HealthFactorShown || is.Collateral != was.Collateral || is.MaxLTV != was.MaxLTV {
		t.Errorf("granted it is %+v, shown was %+v", is, was)
	}
}

// A pool's minimum deposit is credited, and a clearly smaller one waits for more.
func TestTheLeastDepositIsCredited(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	id := w.borrower()
	pools, err := w.client.Pools(w.ctx)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range pools.Pools {
		least, err := strconv.ParseUint(p.MinDeposit, 10, 64)
		if err != nil {
			t.Fatalf("%s: %v", p.ID, err)
		}
		if p.ID == "usdt.eth" && !fixed.MustParse(p.MinSupply).Less(fixed.New(least)) {
			t.Errorf("%s: carrying it costs nothing, so nothing is shown: %s", p.ID, p.MinDeposit)
		}
		for _, units := range []uint64{least / 4, least} {
			w.Deposit(id, p.ID, ledger.PurposeSupply, units)
			in, err := w.client.Inflows(w.ctx, id)
			if err != nil {
				t.Fatal(err)
			}
			i := slices.IndexFunc(in.Inflows, func(f client.Inflow) bool {
				return f.Asset == p.ID && fixed.MustParse(f.Amount) == minusFee(units, f.Fee)
			})
			if credited := in.Inflows[i].State == "CREDITED"; credited != (units == least) {
				t.Errorf("%s: of a least deposit of %d, %d is %s", p.ID, least, units, in.Inflows[i].State)
			}
		}
	}
}

// minusFee returns the remainder of a deposit after the fee that the API reports for it.
func minusFee(units uint64, fee string) fixed.Int {
	if fee == "" {
		return fixed.New(units)
	}
	left, _ := fixed.Sub(fixed.New(units), fixed.MustParse(fee)) // the fee of a larger deposit may exceed it
	return left
}

// A payout shows the time of each state, its request and its transactions. All payouts in progress are listed, and one
// that is paid in the meantime does not end the paging.
func TestPayoutsUnderWay(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	w.borrower()
	signer, grammar := w.wallet.SignerBTC(), w.grammar()
	borrow := func() *client.Request {
		t.Helper()
		ask, err := w.client.Prepare(w.ctx, address.Command{
			Action: address.ActionBorrow, Amount: grammar.Amount("usdt.eth", "100000000"), Pool: "usdt.eth", To: w.wallet.SignerETH().ID(),
			MaxFee: grammar.Amount("usdt.eth", "50000000"), Signer: signer.ID(),
		})
		if err != nil {
			t.Fatal(err)
		}
		r, err := w.client.Submit(w.ctx, signer, ask)
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	asked := []*client.Request{borrow(), borrow(), borrow()}
	page := func(cursor string, want ...uint64) string {
		t.Helper()
		var l client.Outflows
		if err := w.client.Get(w.ctx, "/v1/outflows", map[string][]string{"limit": {"2"}, "cursor": {cursor}}, &l); err != nil {
			t.Fatal(err)
		}
		var got []uint64
		for _, o := range l.Outflows {
			got = append(got, o.ID)
		}
		if !slices.Equal(got, want) {
			t.Errorf("behind %q: %v, want %v", cursor, got, want)
		}
		return l.Next
	}
	next := page("", asked[0].Outflow, asked[1].Outflow)
	page(next, asked[2].Outflow)
	w.Settle()
	page(next)
	borrow()
	if status, h, p := w.get("/v1/outflows?cursor=zzz"); true {
		w.problem(status, h, p, 400, "MALFORMED")
	}

	o, err := w.client.Outflow(w.ctx, asked[1].Outflow)
	if err != nil {
		t.Fatal(err)
	}
	var states []string
	for i, s := range o.Steps {
		if states = append(states, s.State); i > 0 && (s.LogIndex <= o.Steps[i-1].LogIndex || s.Time.Before(o.Steps[i-1].Time)) {
			t.Errorf("steps out of order: %+v", o.Steps)
		}
	}
	if !slices.Equal(states, []string{"QUEUED", "PLANNED", "MINED", "PAID"}) || o.Request != asked[1].ID || !o.Steps[0].Time.Equal(o.Created) {
		t.Errorf("steps %+v, created %s; request %s, want %s", o.Steps, o.Created, o.Request, asked[1].ID)
	}
	w.Send(o.Batch, client.SentTransaction{Attempt: 1, TxID: "0xaa", Time: time.Unix(5, 0)})
	if o, err = w.client.Outflow(w.ctx, o.ID); err != nil || len(o.Local.Sent) != 1 || o.Local.Sent[0].TxID != "0xaa" {
		t.Errorf("sent %+v %v", o.Local.Sent, err)
	}

	held := borrow()
	w.Tick(time.Second)
	owed, _ := w.View().Outflows.Get(held.Outflow)
	w.Say(ledger.KindSpent, ledger.SpentFact{Batch: owed.Batch, Foreign: true, Height: 1, Block: "x"})
	if owed, _ = w.View().Outflows.Get(held.Outflow); owed.State != ledger.Hold {
		t.Fatalf("it is %s", owed.State)
	}
	page(strconv.FormatUint(held.Outflow-1, 10), held.Outflow) // The list includes a held payout.
}

func (w *world) grammar() *address.Grammar {
	w.t.Helper()
	g, err := w.client.Grammar(w.ctx)
	if err != nil {
		w.t.Fatal(err)
	}
	return g
}

// A chart has a point for each step. The newest is the pool's current state, and none is invented for earlier times.
func TestHowAPoolMoved(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	w.borrower()
	begin := w.View().Millis
	for range 10 {
		w.Tick(30 * time.Minute)
	}
	get := func(query url.Values) (h client.PoolHistory) {
		t.Helper()
		if err := w.client.Get(w.ctx, "/v1/pools/btc/history", query, &h); err != nil {
			t.Fatal(err)
		}
		return h
	}
	hours := get(nil).Points
	if n := len(hours); n != 6 {
		t.Errorf("%d points of five hours and the one that had begun", n)
	}
	last := hours[len(hours)-1]
	if p, _ := w.client.Pool(w.ctx, "btc"); last.SupplyAPY != p.SupplyAPY || last.Price != p.Price.Low || last.SupplyIndex == "" || last.LogIndex == 0 {
		t.Errorf("newest %+v, the pool is %+v", last, p)
	}
	for i := range hours[1:] {
		if d := hours[i+1].Time.Truncate(time.Hour).Sub(hours[i].Time.Truncate(time.Hour)); d != time.Hour {
			t.Errorf("%s is followed by %s", hours[i].Time, hours[i+1].Time)
		}
	}
	from := time.UnixMilli(int64(begin)).Add(4 * time.Hour).UTC().Format(time.RFC3339)
	if n := len(get(url.Values{"step": {"1m"}, "from": {from}}).Points); n < 59 || n > 61 {
		t.Errorf("%d minutes of the last hour", n)
	}
	w.Tick(24 * time.Hour) // at once, as after an outage
	for _, query := range []string{"?step=1s", "?step=x", "?from=yesterday", "?step=1m&from=2000-01-01T00:00:00Z"} {
		status, h, p := w.get("/v1/pools/btc/history" + query)
		w.problem(status, h, p, 400, "MALFORMED")
	}
	if status, h, p := w.get("/v1/pools/doge/history"); true {
		w.problem(status, h, p, 404, "UNKNOWN_POOL")
	}
}
