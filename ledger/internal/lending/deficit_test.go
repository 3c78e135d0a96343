package lending

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/accounts"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// The second term of socialise keeps I1 where rounding the claims up would
// exceed the assets: here 2.5 units are claimed, 1.5 are there and the claims
// count as 3 (spec: lending §9).
func TestSocialise(t *testing.T) {
	s := lendingState(t)
	socialise := func(s *fixture) core.Code { return s.state().Socialise("btc") }
	want(t, s, core.NoDeficit, socialise)
	one := fixed.New(1)
	p := s.Pools.At("btc")
	p.SupplyShares, p.DebtShares, p.Deficit = one, one, one
	p.SupplyIndex, p.BorrowIndex = n("2500000000000000000000000000"), n("1500000000000000000000000000")
	s.Pools.Put("btc", p)
	s.Accounts.Put("lender", accounts.Account{ID: "lender", Positions: []accounts.Position{{Pool: "btc", Supply: one}}})
	s.Accounts.Put("debtor", accounts.Account{ID: "debtor", Positions: []accounts.Position{{Pool: "btc", Debt: one}}})
	want(t, s, core.OK, socialise)
	if p = s.Pools.At("btc"); p.SupplyIndex != n("1500000000000000000000000000") || !p.Deficit.IsZero() {
		t.Errorf("index %s, deficit %s", p.SupplyIndex, p.Deficit)
	}
	p.Deficit = fixed.New(2)
	s.Pools.Put("btc", p)
	want(t, s, core.Insolvent, socialise)
}

// impaired is a state whose USDT pool lost more than half a per cent: alice's
// loan was liquidated below its worth. Three lenders hold 40, 40 and 20 % of it.
func impaired(t *testing.T) *fixture {
	t.Helper()
	s := lendingState(t)
	supplied(t, s, "bob", "usdt.eth", "40000000000")
	supplied(t, s, "carol", "usdt.eth", "40000000000")
	supplied(t, s, "dave", "usdt.eth", "20000000000")
	supplied(t, s, "alice", "btc", "100000000")
	want(t, s, core.OK, borrows("alice", "usdt.eth", "37000000000"))
	price(s, "btc", "3000000000000")
	want(t, s, core.OK, liquidates("bob", "alice", "usdt.eth", "btc"))
	if p := s.Pools.At("usdt.eth"); !p.Frozen || !p.Impaired.Open || p.Deficit.IsZero() {
		t.Fatalf("frozen %v, %+v, deficit %s", p.Frozen, p.Impaired, p.Deficit)
	}
	return s
}

// most is the largest withdrawal that is accepted, and that one unit more is
// refused for the limit.
func mostUnderLimit(t *testing.T, s *fixture, who string) fixed.Int {
	t.Helper()
	most := s.state().MaxWithdraw(who, "usdt.eth")
	want(t, s.clone(), core.DeficitLimit, withdraws(who, "usdt.eth", must(fixed.Add(most, fixed.New(1000))).String()))
	return most
}

// "total withdrawals until cover or socialise are limited per user to balance ·
// (1 − Deficit/supply) of the balance held at that moment" (spec: lending §8.4).
func TestDeficitLimit(t *testing.T) {
	s := impaired(t)
	m, p := s.Pools.At("usdt.eth").Impaired, s.Pools.At("usdt.eth")
	limit := func(balance string) fixed.Int {
		return must(fixed.MulDivFloor(n(balance), must(fixed.Sub(m.Claims, p.Deficit)), m.Claims))
	}
	if got := mostUnderLimit(t, s, "carol"); got != limit("40000000000") {
		t.Errorf("carol may withdraw %s, want %s", got, limit("40000000000"))
	}
	if got := mostUnderLimit(t, s, "dave"); got != limit("20000000000") {
		t.Errorf("dave may withdraw %s, want %s", got, limit("20000000000"))
	}
	want(t, s.clone(), core.DeficitLimit, func(s *fixture) core.Code {
		_, code := s.state().Withdraw("carol", "usdt.eth", fixed.Int{}, true)
		return code
	})

	// In parts it is no more, and a refund gives back what it took.
	want(t, s, core.OK, withdraws("carol", "usdt.eth", "10000000000"))
	o := s.Outflows.At(s.NextOutflow)
	if got := mostUnderLimit(t, s, "carol"); got != must(fixed.Sub(limit("40000000000"), n("10000000000"))) {
		t.Errorf("after a part, %s more", got)
	}
	w := s.clone()
	want(t, w, core.OK, func(s *fixture) core.Code {
		code := s.state().OutflowFail(o)
		o.State = core.Refunded
		s.Outflows.Put(o.ID, o)
		return code
	})
	if got := mostUnderLimit(t, w, "carol"); got != limit("40000000000") {
		t.Errorf("after a refund, %s", got)
	}
	w = s.clone()
	old := o
	old.ID = 0 // as if it had been withdrawn before the freeze
	w.state().returned(old, n("10000000000"))
	if got := mostUnderLimit(t, w, "carol"); got != must(fixed.Sub(limit("40000000000"), n("10000000000"))) {
		t.Errorf("a refund from before the freeze raised the limit to %s", got)
	}

	// New coins raise nothing: they go to suspense.
	w = s.clone()
	if reason, code := w.state().Supply("dave", "usdt.eth", n("50000000000")); reason != string(core.Frozen) || code != core.OK {
		t.Errorf("supply into a frozen pool: %s %s", reason, code)
	}
	if got := mostUnderLimit(t, w, "dave"); got != limit("20000000000") {
		t.Errorf("new coins raised the limit to %s", got)
	}

	// Claims that change hands by a liquidation carry no right to leave with them.
	w = s.clone()
	a, b := w.Accounts.At("carol"), w.Accounts.At("dave") // who has not touched anything yet
	from, to := a.Position("usdt.eth"), b.Position("usdt.eth")
	var c fixed.Calc
	q := w.Pools.At("usdt.eth")
	moved := n("20000000000")
	from.Supply, to.Supply = c.Sub(from.Supply, moved), c.Add(to.Supply, moved)
	if w.state().Store(&c, a, from, q) != core.OK || w.state().Store(&c, b, to, q) != core.OK {
		t.Fatal("not stored")
	}
	if got := mostUnderLimit(t, w, "dave"); got != limit("20000000000") {
		t.Errorf("claims gained raised the limit to %s", got)
	}

	// In a run on the pool, the lenders together receive no more than the remaining funds.
	w = s.clone()
	total := n("10000000000")
	for _, who := range []string{"carol", "bob", "dave"} {
		most := w.state().MaxWithdraw(who, "usdt.eth")
		if most.IsZero() {
			continue
		}
		want(t, w, core.OK, withdraws(who, "usdt.eth", most.String()))
		total = must(fixed.Add(total, most))
	}
	if most := must(fixed.Sub(m.Claims, p.Deficit)); most.Less(total) {
		t.Errorf("%s left of %s", total, most)
	}

	// Cover or socialise ends it; the vote that lifts the freeze is another thing.
	for name, end := range map[string]func(*fixture) core.Code{
		"socialise": func(s *fixture) core.Code { return s.state().Socialise("usdt.eth") },
		"cover": func(s *fixture) core.Code {
			_, code := s.state().CoverDeficit("carol", "usdt.eth", fixed.Max)
			return code
		},
	} {
		w := s.clone()
		want(t, w, core.OK, end)
		p := w.Pools.At("usdt.eth")
		if p.Impaired.Open || !p.Frozen {
			t.Errorf("%s: open %v, frozen %v", name, p.Impaired.Open, p.Frozen)
		}
		want(t, w, core.OK, func(s *fixture) core.Code { // the whole balance
			gross, code := s.state().Withdraw("dave", "usdt.eth", fixed.Int{}, true)
			open(s, core.Outflow{Kind: core.OutflowWithdraw, Account: "dave", Asset: "usdt.eth", Gross: gross})
			return code
		})
		if got := w.Accounts.At("dave"); len(got.Held) != 0 {
			t.Errorf("%s: still noted: %+v", name, got.Held)
		}
	}
	s.Params.FreezeDeficitBps = 0
	want(t, s, core.OK, withdraws("dave", "usdt.eth", "20000000000"))
}

// A second impairment is about what is held then.
func TestDeficitLimitOfASecondTime(t *testing.T) {
	s := impaired(t)
	want(t, s, core.OK, withdraws("dave", "usdt.eth", "5000000000"))
	want(t, s, core.OK, func(s *fixture) core.Code { return s.state().Socialise("usdt.eth") })
	p := s.Pools.At("usdt.eth")
	p.Deficit, p.Frozen = n("1000000000"), false // of some 90,000: above 50 bps, covered by as much cash less
	p.Cash, p.FeeLosses = must(fixed.Sub(p.Cash, p.Deficit)), must(fixed.Add(p.FeeLosses, p.Deficit))
	s.Pools.Put("usdt.eth", p)
	want(t, s, core.OK, func(*fixture) core.Code { return core.OK }) // refreshes the rates, as every command does
	if p = s.Pools.At("usdt.eth"); p.Impaired.Epoch != 2 || !p.Impaired.Open {
		t.Fatalf("%+v", p.Impaired)
	}
	held := must(fixed.MulDivFloor(s.state().SupplyShares("dave", "usdt.eth"), p.SupplyIndex, fixed.Ray))
	limit := must(fixed.MulDivFloor(held, must(fixed.Sub(p.Impaired.Claims, p.Deficit)), p.Impaired.Claims))
	if got := mostUnderLimit(t, s, "dave"); got != limit {
		t.Errorf("%s, want %s: what was withdrawn the first time does not count", got, limit)
	}
}

// The bound of the freeze is exact: at 50 bps nothing happens.
func TestFreezeOnDeficitBound(t *testing.T) {
	for deficit, freezes := range map[string]bool{"0": false, "500": false, "501": true} {
		p := Pool{SupplyShares: n("100000"), SupplyIndex: fixed.Ray, Deficit: n(deficit)}
		if q := p.impair(50, 7); q.Frozen != freezes || q.Impaired.Open != freezes || freezes && (q.Impaired.First != 7 || q.Impaired.Claims != n("100000")) {
			t.Errorf("deficit %s: %+v", deficit, q.Impaired)
		}
		if q := p.impair(0, 7); q.Frozen {
			t.Error("frozen with the rule off")
		}
	}
	p := Pool{SupplyShares: n("100000"), SupplyIndex: fixed.Ray, Deficit: n("600")}.impair(50, 7)
	p.Deficit = n("501")
	if !p.mend(50).Impaired.Open {
		t.Error("mended above the bound")
	}
	p.Deficit = n("500")
	if p.mend(50).Impaired.Open {
		t.Error("not mended at the bound")
	}
}
