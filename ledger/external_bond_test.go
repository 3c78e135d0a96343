package ledger_test

import (
	"fmt"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// These keys belong to no one. They are points of the curve in ascending order.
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
func vouch(c *Cluster, i int, sats uint64) InflowFact {
	c.T.Helper()
	if code := c.Say(i, KindBondKey, BondKey{Key: bondKeys[3+i]}); code != OK {
		c.T.Fatalf("key of member %d: %s", i, code)
	}
	at := ""
	for a, v := range c.State.Vouchers.All() {
		if v.Member == c.State.Epoch().Members[i].ID {
			at = a
		}
	}
	f := InflowFact{
		Chain: Bitcoin, ID: fmt.Sprintf("%064x:%d", c.State.Height, i), Address: at, Asset: "btc", Amount: fixed.New(sats), Height: At(&c.State.Tips, Bitcoin).Height, Block: "b",
	}
	c.All(KindInflow, f)
	return f
}

func TestExternalBonds(t *testing.T) {
	c, _, _ := Lent(t, quick, guarded)
	if c.State.Epoch().M != 3 {
		t.Fatalf("m is %d", c.State.Epoch().M)
	}
	before := c.State.Books("btc")
	var coins []InflowFact
	for i, sats := range []uint64{40_000_000, 10_000_000, 20_000_000} {
		coins = append(coins, vouch(c, i, sats))
	}
	worth := func(c *Cluster, sats uint64) {
		t.Helper()
		want := Must(fixed.MulDivFloor(At(&c.State.Prices, "btc").Low, fixed.New(sats), fixed.New(100_000_000)))
		if w := c.State.TheftCover(); w != want {
			t.Errorf("the three smallest are worth %s, want %s", w, want)
		}
	}
	worth(c, 30_000_000) // the fourth has nothing at stake
	coins = append(coins, vouch(c, 3, 80_000_000))
	worth(c, 70_000_000)
	if got := c.State.Books("btc"); got != before || !c.State.Unspent(coins[0].ID) || Has(&c.State.Coins, coins[0].ID) {
		t.Errorf("custody has %s, had %s", got, before)
	}
	c.Mine(Bitcoin, address.BondBlocks-LastBondBlocks-1)
	if c.State.TheftCover().IsZero() {
		t.Error("they do not count a block before 30 days before they open")
	}
	spent := c.Apart()
	spent.All(KindForeign, ForeignFact{Chain: Bitcoin, Resource: coins[1].ID, TxID: "t", Height: 1, Block: "b"})
	spent.Later(600_000) // No renewal follows.
	worth(spent, 60_000_000)
	if spent.State.OutflowsHalt != "" {
		t.Errorf("a bond that is taken back halts: %s", spent.State.OutflowsHalt)
	}
	other := c.Apart()
	other.Voted(Proposal{Kind: ProposeSet, Text: "x", Changes: []Change{{Name: "guardians", Value: bondKeys[0] + "," + bondKeys[6]}}})
	if !other.State.TheftCover().IsZero() {
		t.Error("they count although other guardians are in force")
	}
	c.Mine(Bitcoin, 1)
	if w := c.State.TheftCover(); !w.IsZero() {
		t.Errorf("they count until they open: %s", w)
	}
	if err := c.State.Check(); err != nil {
		t.Error(err)
	}
}

// Bonds admit the first deposit into an empty cluster.
func TestFirstDepositIsCovered(t *testing.T) {
	c := Running(t, quick, guarded, func(g *Genesis) { g.Params.TheftCoverBps = 5_000 })
	id := c.Open(BTCWallet(8))
	if n := c.State.TheftCoverBps(); n != 0 {
		t.Errorf("%d without bonds", n)
	}
	c.Deposit(id, "btc", PurposeSupply, "100000000")
	if s := At(&c.State.Suspense, id+"/btc"); s.Reason != string(Uncovered) {
		t.Errorf("without bonds: %+v", s)
	}
	for i := range 4 {
		vouch(c, i, 100_000_000)
	}
	c.Deposit(id, "btc", PurposeSupply, "100000001")
	if LendingOf(c.State).SuppliedIn(id, "btc").IsZero() {
		t.Error("the first deposit is not taken, although bonds cover it")
	}
}

func TestBondKeyRequests(t *testing.T) {
	c, _, _ := Lent(t, quick, guarded)
	vouch(c, 0, MinBondSats)
	at := Keys(&c.State.Vouchers)[0]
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
		"dust beside the bond":  {KindInflow, InflowFact{Chain: Bitcoin, ID: "x:0", Address: at, Asset: "btc", Amount: fixed.New(MinBondSats - 1)}, 1, BelowMin},
		"a spend of no coin":    {KindForeign, ForeignFact{Chain: Bitcoin, Resource: "x:0"}, 1, OK},
		"another asset's chain": {KindInflow, InflowFact{Chain: Bitcoin, ID: "x:0", Address: at, Asset: "usdt.eth", Amount: fixed.New(MinBondSats)}, 1, UnknownPool},
	} {
		if code := c.Apart().Say(tc.by, tc.kind, tc.body); code != tc.code {
			t.Errorf("%s: %s, want %s", name, code, tc.code)
		}
	}
	old, _, _ := Lent(t, quick, UnderFirstRules)
	if code := old.Say(0, KindBondKey, BondKey{bondKeys[3]}); code != Malformed {
		t.Errorf("under the first rules: %s", code)
	}
	if code := old.Propose(0, SetProposal("", "theft_cover_bps", "1")); code != BadParam {
		t.Errorf("a limit under the first rules: %s", code)
	}
}

// If the cover is below the voted minimum, the ledger accepts no supply or no borrows. Withdrawals are unaffected.
func TestCoverageLimits(t *testing.T) {
	c, lender, borrower := Lent(t, quick, guarded)
	c.Deposit(c.Open(BTCWallet(9)), "usdt.eth", PurposeSupply, "1000000000")
	theft, loss := c.Apart(), c.Apart()
	theft.Voted(SetProposal("", "theft_cover_bps", "100"))
	loss.Voted(SetProposal("", "loss_cover_bps", "2000"))
	theft.Refresh()
	loss.Refresh()

	id := AccountOf(theft, lender)
	had := LendingOf(theft.State).SuppliedIn(id, "usdt.eth")
	theft.Deposit(id, "usdt.eth", PurposeSupply, "1000000000")
	if s := At(&theft.State.Suspense, id+"/usdt.eth"); s.Reason != string(Uncovered) || had.Less(LendingOf(theft.State).SuppliedIn(id, "usdt.eth")) {
		t.Errorf("supply without cover: %+v", s)
	}
	theft.Accepts(borrower, theft.BorrowUSDT("1000000000"))
	for i := range 4 {
		vouch(theft, i, 1_000_000_000)
	}
	theft.Deposit(id, "usdt.eth", PurposeSupply, "1000000000")
	if !had.Less(LendingOf(theft.State).SuppliedIn(id, "usdt.eth")) {
		t.Error("covered supply is not taken")
	}

	if code := loss.Ask(borrower, loss.BorrowUSDT("1000000000")); code != Uncovered {
		t.Errorf("a loan without cover: %s", code)
	}
	loss.Accepts(lender, loss.Payout(address.ActionWithdraw, "usdt.eth", "1000000000", PayeeETH, "100000000"))
	loss.Accepts(lender, lockCommand(loss, 0, "usdt.eth", "40000000000"))
	loss.Accepts(borrower, loss.BorrowUSDT("1000000000"))
}
