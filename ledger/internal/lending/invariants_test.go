package lending

import (
	"fmt"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"pgregory.net/rapid"
)

// TestLendingInvariants runs random operations and demands I1 to I5 after every
// one of them, with indices that never fall except by socialise (I8), gates
// that hold after borrow and withdraw (I10), health that supply and repay never
// lower (I11), and a Deficit that only a liquidation raises (I20).
func TestLendingInvariants(t *testing.T) {
	accepted := map[string]int{}
	amounts := []string{"1", "2", "3", "10", "100", "999", "1000", "123456", "1000000", "250000000", "40000000000", "7000000000000000000", "170141183460469231731687303715884105728"}
	users := []string{"a", "b", "c", "whale"}
	pools := []string{"btc", "eth", "usdt.eth"}
	run := func(r *rapid.T) {
		s := lendingState(t)
		s.Version = rapid.Uint64Range(core.FirstRules, core.NewestRules).Draw(r, "rules")
		for _, p := range pools {
			q := s.Pools.At(p)
			q.Param.SameAsset = rapid.Bool().Draw(r, "same asset")
			q.Param.RF = rapid.SampledFrom([]uint64{0, 1000, 5000}).Draw(r, "rf")
			q.SupplyIndex = n(rapid.SampledFrom([]string{"1000000000000000000000000000", "1000000000000000000000000001", "1267650600228229401496703205376"}).Draw(r, "index"))
			s.Pools.Put(p, q)
			if _, code := s.state().Supply("whale", p, n("90000000000000000")); code != core.OK {
				r.Fatal(code)
			}
		}
		for i, who := range users[:3] { // debtors close to their limit
			coll, debt := pools[i], pools[(i+1)%3]
			if _, code := s.state().Supply(who, coll, n([]string{"100000000", "20000000000000000000", "50000000000"}[i])); code != core.OK {
				r.Fatal(code)
			}
			w := s.clone()
			if borrows(who, debt, s.state().MaxBorrow(who, debt).String())(w) == core.OK && w.state().RefreshRates() == core.OK {
				s = w
			}
		}
		steps := rapid.IntRange(60, 100).Draw(r, "steps")
		for range steps {
			who, pool := rapid.SampledFrom(users).Draw(r, "who"), rapid.SampledFrom(pools).Draw(r, "pool")
			amount := n(rapid.SampledFrom(amounts).Draw(r, "amount"))
			w := s.clone()
			w.Millis += rapid.SampledFrom([]uint64{0, 1, 7, 60, 3600, 86400, 2592000}).Draw(r, "dt") * 1000
			for _, p := range pools { // fresh prices, so that gates are what refuses
				at := w.Prices.At(p)
				at.Millis = w.Millis
				w.Prices.Put(p, at)
			}
			w.state().Sync()
			before := w.clone()
			op, code := randomOp(r, w, who, pool, amount)
			if code == core.OK {
				code = w.state().RefreshRates()
			}
			if code != core.OK {
				continue
			}
			if !stands(r, w, op) {
				continue
			}
			accepted[op]++
			if err := monotone(before, w, op, who); err != nil {
				r.Fatalf("%s by %s in %s of %s: %v", op, who, pool, amount, err)
			}
			s = w
		}
	}
	ops := []string{"supply", "repay", "borrow", "withdraw", "liquidate", "fail", "revert", "done", "claim", "price", "socialise", "cover"}
	rare := func(op string) bool { return accepted[op] == 0 }
	for i := 0; i < 4 || i < 40 && slices.ContainsFunc(ops, rare); i++ { // with -short four are often too few
		checkRound(t, i, run)
	}
	for _, op := range ops {
		if rare(op) {
			t.Errorf("no %s was ever accepted: the test proves nothing about it", op)
		}
	}
	t.Log(accepted)
}

// checkRound gives each round cases of its own, also when all begin with one seed.
func checkRound(t *testing.T, round int, property func(*rapid.T)) {
	t.Helper()
	rapid.Check(t, func(r *rapid.T) {
		rapid.SliceOfN(rapid.Uint64(), round, round).Draw(r, "passed over")
		property(r)
	})
}

// stands checks the pools' invariants with exact sums, and reports whether the active protocol version accepts the
// state. Version 1 drops an entry that makes a pool too full (TestFullPoolIsNotBroken).
func stands(r *rapid.T, s *fixture, op string) bool {
	if s.check() == nil {
		return true
	}
	exact := s.clone()
	exact.Version = core.NewestRules
	if err := exact.check(); err != nil {
		r.Fatalf("%s: %v", op, err)
	}
	return false
}

func randomOp(r *rapid.T, s *fixture, who, pool string, amount fixed.Int) (string, core.Code) {
	ops := []string{"supply", "supply", "repay", "borrow", "borrow", "withdraw", "withdraw all", "claim", "price", "liquidate", "liquidate", "liquidate", "settle", "settle", "cover", "socialise"}
	var code core.Code
	switch op := rapid.SampledFrom(ops).Draw(r, "op"); op {
	case "supply":
		_, code = s.state().Supply(who, pool, amount)
		return op, code
	case "repay":
		_, _, code = s.state().Repay(who, pool, amount)
		return op, code
	case "borrow":
		if rapid.Bool().Draw(r, "most") {
			amount = s.state().MaxBorrow(who, pool)
		}
		return op, borrows(who, pool, amount.String())(s)
	case "withdraw":
		return op, withdraws(who, pool, amount.String())(s)
	case "withdraw all":
		gross, code := s.state().Withdraw(who, pool, fixed.Int{}, true)
		open(s, core.Outflow{Kind: core.OutflowWithdraw, Account: who, Asset: pool, Gross: gross})
		return "withdraw", code
	case "claim":
		gross, code := s.state().ClaimUpTo(who, pool, fixed.Max)
		open(s, core.Outflow{Kind: core.OutflowRefund, Account: who, Asset: pool, Gross: gross})
		return op, code
	case "price":
		p := s.Prices.At(pool)
		pct := fixed.New(rapid.SampledFrom([]uint64{90, 20, 50, 70, 97, 101, 110, 140, 300}).Draw(r, "pct"))
		p.Low = must(fixed.MulDivCeil(p.Low, pct, fixed.New(100)))
		p.High = p.Low
		s.Prices.Put(pool, p)
		return op, core.OK
	case "liquidate":
		borrower := rapid.SampledFrom([]string{"a", "b", "c"}).Draw(r, "borrower")
		coll := pool
		for _, at := range s.Accounts.At(borrower).Positions { // aim where there is something
			if !at.Debt.IsZero() {
				pool = at.Pool
			}
			if !at.Supply.IsZero() {
				coll = at.Pool
			}
		}
		if rapid.Bool().Draw(r, "all") {
			amount = fixed.Max
		}
		_, code = s.state().Liquidate("whale", borrower, pool, coll, amount)
		return op, code
	case "settle":
		for _, o := range s.Outflows.All() {
			if o.State != core.Queued {
				continue
			}
			how := rapid.SampledFrom([]string{"done", "fail", "revert"}).Draw(r, "how")
			switch how {
			case "done":
				code = s.state().OutflowDone(o.Asset, o.Gross)
			case "fail":
				code = s.state().OutflowFail(o)
			case "revert":
				code = s.state().OutflowRevert(o, must(fixed.DivFloor(o.Gross, fixed.New(7))))
			}
			o.State = map[string]core.OutflowState{"done": core.Paid, "fail": core.Refunded, "revert": core.Refunded}[how]
			s.Outflows.Put(o.ID, o)
			return how, code
		}
		return op, core.UnknownOutflow
	case "cover":
		pool = withDeficit(s, pool)
		_, code = s.state().CoverDeficit("whale", pool, amount)
		return op, code
	default:
		return op, s.state().Socialise(withDeficit(s, pool))
	}
}

// withDeficit is a pool that has one, or else.
func withDeficit(s *fixture, otherwise string) string {
	for id, p := range s.Pools.All() {
		if !p.Deficit.IsZero() {
			return id
		}
	}
	return otherwise
}

// monotone compares the state before an operation, synced, with the one after.
func monotone(before, after *fixture, op, who string) error {
	for id, q := range after.Pools.All() {
		p := before.Pools.At(id)
		if q.BorrowIndex.Less(p.BorrowIndex) || q.SupplyIndex.Less(p.SupplyIndex) && op != "socialise" {
			return fmt.Errorf("I8: an index of %s fell", id)
		}
		if p.Deficit.Less(q.Deficit) && op != "liquidate" || q.Deficit.Less(p.Deficit) && op != "cover" && op != "socialise" {
			return fmt.Errorf("I20: deficit of %s from %s to %s", id, p.Deficit, q.Deficit)
		}
		if q.SupplyRate != (fixed.Int{}) && q.BorrowRate.Less(q.SupplyRate) {
			return fmt.Errorf("I22: supply rate of %s above its borrow rate", id)
		}
	}
	switch op {
	case "borrow", "withdraw":
		if code := after.state().Gates(who); code != core.OK {
			return fmt.Errorf("I10: %s", code)
		}
	case "supply", "repay":
		b, code := before.state().WeighAccount(before.Accounts.At(who), AsClosed)
		a, code2 := after.state().WeighAccount(after.Accounts.At(who), AsClosed)
		if code == core.Arith || code2 == core.Arith {
			return nil // 2¹²⁷ units are worth more than a value can be
		}
		if code != core.OK || code2 != core.OK {
			return fmt.Errorf("health: %s, %s", code, code2)
		}
		if b.HF != nil && a.HF != nil && a.HF.Less(*b.HF) {
			return fmt.Errorf("I11: HF from %s to %s", b.HF, a.HF)
		}
	}
	return nil
}
