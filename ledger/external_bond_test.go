package ledger

import (
	"fmt"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// Keys of nobody: points of the curve in ascending order.
var bondKeys = []string{
	"2f8bde4d1a07209355b4a7250a5c5128e88b84bddc619ab7cba8d569b240efe4",
	"79be667ef9dcbbac55a06295ce870b07029bfcdb2dce28d959f2815b16f81798",
	"c6047f9441ed7d6d3045406e95c07cd85c778e4b8cef3ca7abac09b95c709ee5",

	"e493dbf1c10d80f3581e4904930b1404cc6c13900ee0758474fa94abe8c4cd13",
	"f9308a019258c31049344f85f89d5229b531c845836f99b08601f113bce036f9",
	"fff97bd5755eeea420453a14355235d382f6472f8568a18b2f057a1460297556",
	"d7924d4f7d43ea965a465ae3095ff41131e5946f3c85f79e44adbcf8e27e080e",
}

func guarded(g *Genesis) { g.Params.Guardians, g.Params.GuardianQuorum = bondKeys[:3], 2 }

// vouch locks Bitcoin for a member outside the pool.
func (c *cluster) vouch(i int, sats uint64) InflowFact {
	c.t.Helper()
	if code := c.say(i, KindBondKey, BondKey{Key: bondKeys[3+i]}); code != OK {
		c.t.Fatalf("key of member %d: %s", i, code)
	}
	at := ""
	for a, v := range c.s.Vouchers.All() {
		if v.Member == c.s.Epoch().Members[i].ID {
			at = a
		}
	}
	f := InflowFact{
		Chain: Bitcoin, ID: fmt.Sprintf("%064x:%d", c.s.Height, i), Address: at, Asset: "btc", Amount: fixed.New(sats), Height: c.s.Tips.at(Bitcoin).Height, Block: "b",
	}
	c.all(KindInflow, f)
	return f
}

func TestExternalBonds(t *testing.T) {
	c, _, _ := lent(t, quick, guarded)
	if c.s.Epoch().M != 3 {
		t.Fatalf("m is %d", c.s.Epoch().M)
	}
	before := c.s.Books("btc")
	var coins []InflowFact
	for i, sats := range []uint64{40_000_000, 10_000_000, 20_000_000} {
		coins = append(coins, c.vouch(i, sats))
	}
	worth := func(c *cluster, sats uint64) {
		t.Helper()
		want := must(fixed.MulDivFloor(c.s.Prices.at("btc").Low, fixed.New(sats), fixed.New(100_000_000)))
		if w := c.s.TheftCover(); w != want {
			t.Errorf("the three smallest are worth %s, want %s", w, want)
		}
	}
	worth(c, 30_000_000) // the fourth has nothing at stake
	coins = append(coins, c.vouch(3, 80_000_000))
	worth(c, 70_000_000)
	if got := c.s.Books("btc"); got != before || !c.s.Unspent(coins[0].ID) || c.s.Coins.has(coins[0].ID) {
		t.Errorf("custody has %s, had %s", got, before)
	}
	c.mine(Bitcoin, address.BondBlocks-lastBondBlocks-1)
	if c.s.TheftCover().IsZero() {
		t.Error("they do not count a block before 30 days before they open")
	}
	spent := c.apart()
	spent.all(KindForeign, ForeignFact{Chain: Bitcoin, Resource: coins[1].ID, TxID: "t", Height: 1, Block: "b"})
	worth(spent, 60_000_000)
	if spent.s.OutflowsHalt != "" {
		t.Errorf("a bond that is taken back halts: %s", spent.s.OutflowsHalt)
	}
	other := c.apart()
	other.voted(Proposal{Kind: ProposeSet, Text: "x", Changes: []Change{{Name: "guardians", Value: bondKeys[0] + "," + bondKeys[2]}}})
	if !other.s.TheftCover().IsZero() {
		t.Error("they count although other guardians are in force")
	}
	c.mine(Bitcoin, 1)
	if w := c.s.TheftCover(); !w.IsZero() {
		t.Errorf("they count until they open: %s", w)
	}
	if err := c.s.Check(); err != nil {
		t.Error(err)
	}
}

// Where nothing is there yet, bonds let the first deposit in.
func TestFirstDepositIsCovered(t *testing.T) {
	c := running(t, quick, guarded, func(g *Genesis) { g.Params.TheftCoverBps = 5_000 })
	id := c.open(btcWallet(8))
	if n := c.s.TheftCoverBps(); n != 0 {
		t.Errorf("%d without bonds", n)
	}
	c.deposit(id, "btc", PurposeSupply, "100000000")
	if s := c.s.Suspense.at(id + "/btc"); s.Reason != string(Uncovered) {
		t.Errorf("without bonds: %+v", s)
	}
	for i := range 4 {
		c.vouch(i, 100_000_000)
	}
	c.deposit(id, "btc", PurposeSupply, "100000001")
	if lendingOf(c.s).SuppliedIn(id, "btc").IsZero() {
		t.Error("the first deposit is not taken, although bonds cover it")
	}
}

func TestBondKeyRequests(t *testing.T) {
	c, _, _ := lent(t, quick, guarded)
	c.vouch(0, minBondSats)
	at, _, _ := c.s.Vouchers.first()
	for name, tc := range map[string]struct {
		kind Kind
		body any
		by   int
		code Code
	}{
		"again":                 {KindBondKey, BondKey{bondKeys[3]}, 0, OK},
		"another member's":      {KindBondKey, BondKey{bondKeys[3]}, 1, NotAllowed},
		"a guardian's":          {KindBondKey, BondKey{bondKeys[0]}, 1, BadParam},
		"no key":                {KindBondKey, BondKey{"x"}, 1, BadParam},
		"dust beside the bond":  {KindInflow, InflowFact{Chain: Bitcoin, ID: "x:0", Address: at, Asset: "btc", Amount: fixed.New(minBondSats - 1)}, 1, BelowMin},
		"a spend of no coin":    {KindForeign, ForeignFact{Chain: Bitcoin, Resource: "x:0"}, 1, OK},
		"another asset's chain": {KindInflow, InflowFact{Chain: Bitcoin, ID: "x:0", Address: at, Asset: "usdt.eth", Amount: fixed.New(minBondSats)}, 1, UnknownPool},
	} {
		if code := c.apart().say(tc.by, tc.kind, tc.body); code != tc.code {
			t.Errorf("%s: %s, want %s", name, code, tc.code)
		}
	}
	old, _, _ := lent(t, quick, firstRules)
	if code := old.say(0, KindBondKey, BondKey{bondKeys[3]}); code != Malformed {
		t.Errorf("under the first rules: %s", code)
	}
	if code := old.propose(0, setting1("", "theft_cover_bps", "1")); code != BadParam {
		t.Errorf("a limit under the first rules: %s", code)
	}
}

// Below what a vote asked for, supply is not taken, or nobody borrows; who has something leaves as ever.
func TestCoverageLimits(t *testing.T) {
	c, lender, borrower := lent(t, quick, guarded)
	c.deposit(c.open(btcWallet(9)), "usdt.eth", PurposeSupply, "1000000000")
	theft, loss := c.apart(), c.apart()
	theft.voted(setting1("", "theft_cover_bps", "100"))
	loss.voted(setting1("", "loss_cover_bps", "2000"))
	theft.refresh()
	loss.refresh()

	id := accountOf(theft, lender)
	had := lendingOf(theft.s).SuppliedIn(id, "usdt.eth")
	theft.deposit(id, "usdt.eth", PurposeSupply, "1000000000")
	if s := theft.s.Suspense.at(id + "/usdt.eth"); s.Reason != string(Uncovered) || had.Less(lendingOf(theft.s).SuppliedIn(id, "usdt.eth")) {
		t.Errorf("supply without cover: %+v", s)
	}
	theft.accepts(borrower, theft.borrowUSDT("1000000000"))
	for i := range 4 {
		theft.vouch(i, 1_000_000_000)
	}
	theft.deposit(id, "usdt.eth", PurposeSupply, "1000000000")
	if !had.Less(lendingOf(theft.s).SuppliedIn(id, "usdt.eth")) {
		t.Error("covered supply is not taken")
	}

	if code := loss.ask(borrower, loss.borrowUSDT("1000000000")); code != Uncovered {
		t.Errorf("a loan without cover: %s", code)
	}
	loss.accepts(lender, loss.payout(address.ActionWithdraw, "usdt.eth", "1000000000", payeeETH, "100000000"))
	loss.accepts(lender, loss.lock(0, "usdt.eth", "40000000000"))
	loss.accepts(borrower, loss.borrowUSDT("1000000000"))
}
