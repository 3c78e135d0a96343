package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// The rules whose parameter is off leave the operation alone.
func TestPolicyOff(t *testing.T) {
	s := lendingState(t)
	LendingOf(s).Tips.Put("btc", ChainTip{Height: 104})
	supplied(t, s, "lender", "usdt.eth", "100000000000")
	supplied(t, s, "alice", "btc", "100000000")
	LendingOf(s).Accounts.Put("alice", LendingOf(s).AddUnfinal(At(&s.Accounts, "alice"), Inflow{Asset: "btc", Chain: "btc", Height: 100}, Num("100000000")))
	want(t, s, NoCollateral, borrows("alice", "usdt.eth", "1000000"))
	s.Params.UnfinalCounts = true
	want(t, s, OK, borrows("alice", "usdt.eth", "1000000"))

	for one, high := range map[bool]string{false: "5030000000000", true: "5010000000000"} {
		c := Running(t)
		c.State.Params.OnePrice = one
		r := nextRound(c)
		x := NewExecution(c.State.View())
		for i, p := range []string{"5000000000000", "5030000000000", "5010000000000", "5040000000000"} {
			seat := At(&x.State().Seats, IDOf(c.Keys[i]).String())
			seat.Reports = []PriceReport{{Asset: "btc", Round: r, Price: Num(p), Observed: x.State().Millis}}
			CommitteeOf(x.State()).Seats.Put(IDOf(c.Keys[i]).String(), seat)
		}
		x.CloseRound("btc", r)
		if p := At(&x.State().Prices, "btc"); p.Low != Num("5010000000000") || p.High != Num(high) {
			t.Errorf("one price %v: %s and %s", one, p.Low, p.High)
		}
	}
}
