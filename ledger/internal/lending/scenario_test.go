package lending

import (
	"encoding/json"
	"testing"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// scenario drives the operations as Apply does, below prelude and policy: one
// price, no clock clamp, the Intent nonce kept around the operation.
type scenario struct {
	t *testing.T
	s *fixture
}

func newScenario(t *testing.T, in fields) *scenario {
	in.t = t
	var ps core.Params
	if in.has("options") {
		o := in.sub("options")
		ps.PriceMaxAge, ps.LiquidationAge = o.u64("stale"), o.u64("stale_liq")
	}
	s := &fixture{Millis: in.u64("genesis_ts") * 1000, NextOutflow: 1}
	s.Params = ps
	for _, p := range in.list("pools") {
		param := paramOf(p.sub("params"))
		param.Asset = p.str("pool")
		if err := param.Validate(); err != nil {
			t.Fatalf("pool %s: %v", param.Asset, err)
		}
		asset := core.AssetParam{ID: param.Asset, Decimals: uint8(p.u64("decimals"))}
		s.Assets = append(s.Assets, asset)
		s.Genesis.Pools = append(s.Genesis.Pools, param)
		s.Pools.Put(param.Asset, NewPool(param, asset, s.time()))
	}
	return &scenario{t: t, s: s}
}

func runScenario(t *testing.T, v vector) {
	sc := newScenario(t, v.In)
	var out struct {
		Steps []struct {
			Op     string
			Now    fixed.Int
			Args   fields
			Expect map[string]json.RawMessage
		}
	}
	if err := json.Unmarshal(v.Out, &out); err != nil {
		t.Fatal(err)
	}
	for i, step := range out.Steps {
		step.Args.t = t
		before := storage.Marshal(sc.s)
		w := sc.s.clone()
		now, _ := step.Now.Uint64()
		w.Millis = now * 1000
		ok, code := (&scenario{t: t, s: w}).do(step.Op, now, step.Args)
		if code == core.OK {
			w.state().RefreshRates()
			sc.s = w
		} else if string(before) != string(storage.Marshal(sc.s)) {
			t.Errorf("step %d %s: a refusal changed the state", i, step.Op) // I28
		}
		what := v.ID + " step " + fixed.New(uint64(i)).String() + " " + step.Op
		if code == core.OK {
			same(t, what, answer{"ok": ok}, wrap(step.Expect))
		} else {
			same(t, what, answer{"err": code}, wrap(step.Expect))
		}
		same(t, what+" state", sc.snapshot(), step.Expect["state"])
		same(t, what+" health", sc.health(), step.Expect["health"])
		if err := sc.s.check(); err != nil {
			t.Errorf("%s: %v", what, err)
		}
		if t.Failed() {
			return
		}
	}
	t.Logf("%d steps", len(out.Steps))
}

// wrap is the expected result without state and health.
func wrap(expect map[string]json.RawMessage) json.RawMessage {
	m := map[string]json.RawMessage{}
	for _, k := range []string{"ok", "err"} {
		if v, ok := expect[k]; ok {
			m[k] = v
		}
	}
	b, _ := json.Marshal(m)
	return b
}

func (sc *scenario) do(op string, now uint64, f fields) (any, core.Code) {
	s := sc.s
	switch op { // facts and ticks
	case "price":
		s.Prices.Put(f.str("pool"), core.Price{Low: f.int("price"), High: f.int("price"), Millis: s.Millis})
		s.state().Sync()
		return answer{}, core.OK
	case "tick":
		s.state().Sync()
		return answer{}, core.OK
	case "set":
		var n PoolChange
		for k, to := range map[string]**bool{"paused": &n.Paused, "frozen": &n.Frozen, "borrow_enabled": &n.BorrowEnabled} {
			if f.has(k) {
				b := f.flag(k)
				*to = &b
			}
		}
		return answer{}, s.state().SetPool(f.str("pool"), n)
	case "supply", "repay":
		return sc.inflow(op, f)
	case "outflow_done", "outflow_fail":
		return sc.settle(op, f)
	case "socialise":
		code := s.state().Socialise(f.str("pool"))
		return answer{"liquidity_index": s.Pools.At(f.str("pool")).SupplyIndex}, code
	}

	user := f.str("user") // Intents
	a, ok := s.Accounts.Get(user)
	switch {
	case !ok:
		return nil, core.UnknownAccount
	case f.has("expiry") && f.u64("expiry") < now:
		return nil, core.Expired
	case f.has("expiry") && f.u64("expiry") > now+600:
		return nil, core.ExpiryTooFar
	case f.has("nonce") && f.u64("nonce") != a.Nonce:
		return nil, core.BadNonce
	case f.has("pool") && !s.Pools.Has(f.str("pool")):
		return nil, core.UnknownPool
	}
	out, code := sc.intent(op, user, f)
	if code == core.OK && f.has("nonce") {
		a = s.Accounts.At(user)
		a.Nonce++
		s.Accounts.Put(user, a)
	}
	return out, code
}

func (sc *scenario) intent(op, user string, f fields) (any, core.Code) {
	s := sc.s
	all := f.has("amount") && string(f.m["amount"]) == `"max"`
	var amount fixed.Int
	if f.has("amount") && !all {
		amount = f.int("amount")
	}
	switch op {
	case "borrow":
		minted, code := s.state().Borrow(user, f.str("pool"), amount)
		return sc.outflow(core.Outflow{Kind: core.OutflowBorrow, Account: user, Asset: f.str("pool"), Gross: amount, Minted: minted}, minted), code
	case "withdraw":
		held := s.state().SupplyShares(user, f.str("pool"))
		gross, code := s.state().Withdraw(user, f.str("pool"), amount, all)
		if code != core.OK {
			return nil, code
		}
		burnt := must(fixed.Sub(held, s.state().SupplyShares(user, f.str("pool"))))
		return sc.outflow(core.Outflow{Kind: core.OutflowWithdraw, Account: user, Asset: f.str("pool"), Gross: gross}, burnt), core.OK
	case "claim":
		gross, code := s.state().ClaimUpTo(user, f.str("pool"), fixed.Max)
		return sc.outflow(core.Outflow{Kind: core.OutflowRefund, Account: user, Asset: f.str("pool"), Gross: gross}, fixed.Int{}), code
	case "liquidate":
		if all {
			amount = fixed.Max
		}
		l, code := s.state().Liquidate(user, f.str("borrower"), f.str("debt_pool"), f.str("coll_pool"), amount)
		if code != core.OK {
			return nil, code
		}
		bad := answer{}
		for _, b := range l.BadDebt {
			bad[b.Pool] = answer{"bad_debt": b.Debt, "covered_by_treasury": b.Covered}
		}
		return answer{
			"close_factor_bps": fixed.New(l.CloseFactor), "debt_repaid": l.Repaid, "coll_total": l.Seized, "fee": l.Fee,
			"coll_to_liquidator":       must(fixed.Sub(l.Seized, l.Fee)),
			"liquidator_shares_burned": l.LiquidatorBurnt, "debt_shares_burned": l.DebtBurnt,
			"coll_shares_seized": l.SharesSeized, "coll_shares_to_liquidator": l.SharesToActor, "bad_debt": bad,
		}, core.OK
	case "cover_deficit":
		held := s.state().SupplyShares(user, f.str("pool"))
		covered, code := s.state().CoverDeficit(user, f.str("pool"), amount)
		if code != core.OK {
			return nil, code
		}
		return answer{"covered": covered, "shares": must(fixed.Sub(held, s.state().SupplyShares(user, f.str("pool"))))}, core.OK
	}
	sc.t.Fatalf("unknown operation %q", op)
	return nil, ""
}

// outflow does what the command does after the operation: it creates the
// outflow.
func (sc *scenario) outflow(o core.Outflow, shares fixed.Int) any {
	o.ID, o.State = sc.s.NextOutflow, core.Queued
	sc.s.NextOutflow++
	sc.s.Outflows.Put(o.ID, o)
	return answer{"outflow": fixed.New(o.ID), "amount": o.Gross, "shares": shares}
}

func (sc *scenario) inflow(op string, f fields) (any, core.Code) {
	s, user, pool, amount := sc.s, f.str("user"), f.str("pool"), f.int("amount")
	if f.has("inflow") {
		if s.Inflows.Has(f.str("inflow")) {
			return nil, core.DuplicateInflow
		}
		s.Inflows.Put(f.str("inflow"), core.Inflow{})
	}
	held := s.state().SupplyShares(user, pool)
	credit := func(amount fixed.Int, reason string) answer {
		if reason != "" {
			return answer{"suspense": amount, "reason": reason}
		}
		return answer{"shares": must(fixed.Sub(s.state().SupplyShares(user, pool), held))}
	}
	if op == "supply" {
		reason, code := s.state().Supply(user, pool, amount)
		if code != core.OK {
			return nil, code
		}
		return credit(amount, reason), core.OK
	}
	w := s.clone()
	w.state().Sync()
	burnt, paid, _ := w.state().payDebt(user, pool, amount)
	_, reason, code := s.state().Repay(user, pool, amount)
	if code != core.OK {
		return nil, code
	}
	out := answer{"repaid": paid, "shares": burnt}
	if excess := must(fixed.Sub(amount, paid)); !excess.IsZero() {
		out["excess"], out["excess_credit"] = excess, credit(excess, reason)
	}
	return out, core.OK
}

func (sc *scenario) settle(op string, f fields) (any, core.Code) {
	s := sc.s
	o, ok := s.Outflows.Get(f.u64("outflow"))
	if !ok || o.State == core.Paid || o.State == core.Refunded {
		return nil, core.UnknownOutflow
	}
	if op == "outflow_done" {
		code := s.state().OutflowDone(o.Asset, o.Gross)
		o.State = core.Paid
		s.Outflows.Put(o.ID, o)
		return answer{}, code
	}
	r, _ := s.clone().state().refund(o, fixed.Int{}, true)
	code := s.state().OutflowFail(o)
	o.State = core.Refunded
	s.Outflows.Put(o.ID, o)
	out := answer{}
	switch o.Kind {
	case core.OutflowWithdraw:
		out["refund_shares"] = r.Minted
	case core.OutflowBorrow:
		out["burned_debt_shares"], out["interest_waived"] = r.Burnt, r.Waived
		if !r.Minted.IsZero() {
			out["excess_supply_shares"] = r.Minted
		}
	}
	return out, code
}

func (sc *scenario) snapshot() any {
	s := sc.s
	pools, users, suspense := answer{}, answer{}, answer{}
	for id, p := range s.Pools.All() {
		pools[id] = answer{
			"cash": p.Cash, "reserved": p.Reserved, "deficit": p.Deficit, "supply_shares": p.SupplyShares,
			"treasury_shares": p.TreasuryShares, "debt_shares": p.DebtShares, "liquidity_index": p.SupplyIndex,
			"borrow_index": p.BorrowIndex, "supply_rate": p.SupplyRate, "borrow_rate": p.BorrowRate, "ts": fixed.New(p.LastSync),
		}
	}
	for id, a := range s.Accounts.All() {
		supply, debt := answer{}, answer{}
		for _, p := range a.Positions {
			if !p.Supply.IsZero() {
				supply[p.Pool] = p.Supply
			}
			if !p.Debt.IsZero() {
				debt[p.Pool] = p.Debt
			}
		}
		users[id] = answer{"nonce": fixed.New(a.Nonce), "supply_shares": supply, "debt_shares": debt}
	}
	for key, e := range s.Suspense.All() {
		suspense[key] = e.Amount
	}
	return answer{"now": fixed.New(s.time()), "pools": pools, "users": users, "suspense": suspense}
}

func (sc *scenario) health() any {
	out := answer{}
	for id := range sc.s.Accounts.All() {
		h, code := sc.s.state().Health(id)
		if code != core.OK {
			sc.t.Errorf("health of %s: %s", id, code)
		}
		out[id] = answer{"coll_value": h.CollValue, "debt_value": h.DebtValue, "hf": h.HF}
	}
	return out
}
