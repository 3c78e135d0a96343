package ledger

import "testing"

// The rules whose parameter is off leave the operation alone.
func TestPolicyOff(t *testing.T) {
	s := lendingState(t)
	s.Tips.put("btc", ChainTip{Height: 104})
	supplied(t, s, "lender", "usdt.eth", "100000000000")
	supplied(t, s, "alice", "btc", "100000000")
	s.Accounts.put("alice", lendingOf(s).AddUnfinal(s.Accounts.at("alice"), Inflow{Asset: "btc", Chain: "btc", Height: 100}, n("100000000")))
	want(t, s, NoCollateral, borrows("alice", "usdt.eth", "1000000"))
	s.Params.UnfinalCounts = true
	want(t, s, OK, borrows("alice", "usdt.eth", "1000000"))

	for one, high := range map[bool]string{false: "5030000000000", true: "5010000000000"} {
		c := running(t)
		c.s.Params.OnePrice = one
		r := c.nextRound()
		x := &execution{s: c.s.View()}
		for i, p := range []string{"5000000000000", "5030000000000", "5010000000000", "5040000000000"} {
			seat := x.s.Seats.at(idOf(c.keys[i]).String())
			seat.Reports = []PriceReport{{Asset: "btc", Round: r, Price: n(p), Observed: x.s.Millis}}
			x.s.Seats.put(idOf(c.keys[i]).String(), seat)
		}
		x.closeRound("btc", r)
		if p := x.s.Prices.at("btc"); p.Low != n("5010000000000") || p.High != n(high) {
			t.Errorf("one price %v: %s and %s", one, p.Low, p.High)
		}
	}
}
