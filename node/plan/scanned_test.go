package plan_test

import (
	"slices"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

func bitcoinAt(height uint64) []ledger.HeightReport {
	return []ledger.HeightReport{{Chain: ledger.Bitcoin, Height: height, Hash: "b"}}
}

// readToTip returns the chain view of a follower that has read Bitcoin up to the attested height.
func readToTip(c *plantest.Cluster, arrivals ...ledger.InflowFact) chains.Observations {
	tip := bitcoinAt(c.Height(ledger.Bitcoin))[0]
	o := chains.Observations{Tip: tip, Head: tip, Scanned: &chains.Scan{Height: tip.Height, Addresses: uint64(c.State.Watched.Len())}}
	for _, f := range arrivals {
		o.Inflows = append(o.Inflows, chains.Seen{Fact: f, Depth: tip.Height - f.Height + 1})
	}
	return o
}

// reportScanned has a member report what it has scanned, and returns the number of its attestations.
func reportScanned(c *plantest.Cluster, member int, o chains.Observations, screened map[string]bool) int {
	w := plan.World{Self: plantest.IDOf(c.Keys[member]), CaughtUp: true, Screened: screened, Seen: map[string]chains.Observations{ledger.Bitcoin: o}}
	said := plan.Scanned(c.State, w)
	for _, s := range said {
		c.Say(member, s.Kind, s.Body)
	}
	return len(said)
}

func TestScannedHeightStaysBelowWhatTheLedgerLacks(t *testing.T) {
	c := plantest.Running(t, func(g *ledger.Genesis) { g.Chains[0].Float = fixed.New(100_000_000) })
	account := c.Open(plantest.WalletOf(t, 1))
	c.All(ledger.KindHeight, bitcoinAt(3_000))
	covered := uint64(c.State.Watched.Len())
	c.Open(plantest.WalletOf(t, 2))
	deposit, dust, counted := c.Inflow(account, "btc", "1000000", "b"), c.Inflow(account, "btc", "1", "b"), c.Inflow(account, "btc", "1000000", "b")
	c.All(ledger.KindInflow, dust)
	c.All(ledger.KindInflow, counted)
	pool, _ := c.State.Vault(ledger.Bitcoin, address.RolePool)
	float := deposit
	float.Address = pool.Address
	smallFloat, gift := float, float
	smallFloat.Amount = fixed.New(1)
	for _, role := range address.ChainOf(ledger.Bitcoin).Vaults {
		if w, _ := c.State.Vault(ledger.Bitcoin, role); role != address.RolePool {
			gift.Address = w.Address
		}
	}
	c.All(ledger.KindHeight, bitcoinAt(10_000))
	with := func(change func(*chains.Observations)) chains.Observations {
		o := readToTip(c)
		change(&o)
		return o
	}
	const high, low = 9_792, 2_880
	for name, test := range map[string]struct {
		o        chains.Observations
		screened map[string]bool
		want     uint64
	}{
		"an uncounted deposit":   {o: readToTip(c, deposit), want: low},
		"a screened deposit":     {o: readToTip(c, deposit), screened: map[string]bool{deposit.ID: true}, want: low},
		"a withheld deposit":     {o: readToTip(c, deposit), screened: map[string]bool{}, want: high},
		"the float":              {o: readToTip(c, float), want: low},
		"nothing that can count": {o: readToTip(c, counted, dust, smallFloat, gift), want: high},
		"a rescan":               {o: with(func(o *chains.Observations) { o.Scanned.Height = 3_000 }), want: low},
		"a new account":          {o: with(func(o *chains.Observations) { o.Scanned.Addresses = covered }), want: low - 144},
		"an unbooked spend":      {o: with(func(o *chains.Observations) { o.Spends = []chains.SeenSpend{{Height: 3_024}} }), want: low},
		"an expiry":              {o: with(func(o *chains.Observations) { o.Spends = []chains.SeenSpend{{Batch: 1}} }), want: high},
		"unattested blocks":      {o: with(func(o *chains.Observations) { o.Scanned.Height, o.Tip.Height = 20_000, 20_000 }), want: high},
	} {
		reportScanned(c, 0, readToTip(c), nil)
		reportScanned(c, 0, test.o, test.screened)
		if got := c.State.ScannedBy(plantest.IDOf(c.Keys[0]), ledger.Bitcoin); got != test.want {
			t.Errorf("with %s: %d, want %d", name, got, test.want)
		}
	}
	for name, o := range map[string]chains.Observations{
		"catches up":           with(func(o *chains.Observations) { o.Behind = 1 }),
		"polls balances":       with(func(o *chains.Observations) { o.Scanned = nil }),
		"cannot read a token":  with(func(o *chains.Observations) { o.Unreadable = []string{"x"} }),
		"has lost final block": with(func(o *chains.Observations) { o.Forked = true }),
	} {
		if reportScanned(c, 1, o, nil) > 0 {
			t.Errorf("a follower that %s reports a height", name)
		}
	}
}

func TestScannedHeightsAreRare(t *testing.T) {
	c := plantest.Running(t)
	reports := 0
	for height := uint64(1_000); height < 1_144; height++ {
		c.All(ledger.KindHeight, bitcoinAt(height))
		o := readToTip(c)
		reports += reportScanned(c, 0, o, nil)
		o.Scanned.Height -= 145 // the search for a new account
		reports += reportScanned(c, 0, o, nil)
	}
	if reports != 2 {
		t.Errorf("%d reports in a day, want 2", reports)
	}
}

func TestFaultyMemberCannotMoveTheFirstBlock(t *testing.T) {
	c := plantest.Running(t)
	account := c.Open(plantest.WalletOf(t, 1))
	c.All(ledger.KindHeight, bitcoinAt(3_000))
	deposit := c.Inflow(account, "btc", "1000000", "b")
	c.All(ledger.KindHeight, bitcoinAt(10_000))
	reportScanned(c, 0, readToTip(c, deposit), nil)
	reportScanned(c, 1, readToTip(c, deposit), nil)
	reportScanned(c, 2, readToTip(c), map[string]bool{})
	for _, lie := range []uint64{1_000_000, 0} {
		c.Say(3, ledger.KindScanned, []ledger.HeightReport{{Chain: ledger.Bitcoin, Height: lie}})
		if got := plan.FirstBlock(c.State, ledger.Bitcoin); got != 2_880-1_008 {
			t.Errorf("with a report of %d, a follower begins at %d", lie, got)
		}
	}
}

func TestFirstBlockIsBelowOpenBatches(t *testing.T) {
	c, b := plantest.Paying(t)
	c.All(ledger.KindScanned, []ledger.HeightReport{{Chain: ledger.Bitcoin, Height: 10_000}, {Chain: ledger.Ethereum, Height: 10_000}})
	if got := plan.FirstBlock(c.State, ledger.Bitcoin); got != 0 {
		t.Errorf("Bitcoin begins at %d, but a batch was planned at %d", got, b.Tip)
	}
	if got := plan.FirstBlock(c.State, ledger.Ethereum); got != 10_000-144 {
		t.Errorf("Ethereum begins at %d", got)
	}
}

func TestFollowedCoins(t *testing.T) {
	c := plantest.Running(t)
	account := c.Open(plantest.WalletOf(t, 1))
	coin := c.Inflow(account, "btc", "1000000", "b")
	c.All(ledger.KindInflow, coin)
	certified := c.State.Frozen()
	c.Rekey()
	atRetired := coin
	atRetired.ID = ledger.Hash{9}.String() + ":0"
	c.All(ledger.KindInflow, atRetired)
	var got []string
	for k, covered := range plan.FollowedCoins(c.State, certified) {
		got = append(got, k.Outpoint)
		if k.Sats != 1_000_000 || k.Address != coin.Address || k.Height != coin.Height || covered != (k.Outpoint == coin.ID) {
			t.Errorf("%+v, certified: %t", k, covered)
		}
	}
	if want := []string{coin.ID, atRetired.ID}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestOldAndLateFollowersReconcile(t *testing.T) {
	c := plantest.Running(t)
	c.All(ledger.KindInflow, c.Inflow(c.Open(plantest.WalletOf(t, 1)), "btc", "1000000", "b"))
	c.Mine()
	k := c.AskNow("btc")
	for member, gift := range []uint64{5_000, 0, 5_000, 0} {
		held := chains.Held{Block: "b", Amount: fixed.New(1_000_000), Strangers: fixed.New(gift)}
		if row, _ := c.State.Solvency.Get("btc"); row.Open != nil {
			c.Say(member, ledger.KindBalance, plan.BalanceOf("btc", k, held))
		}
	}
	if row, _ := c.State.Solvency.Get("btc"); row.Open != nil || row.Newest.Amount != fixed.New(1_000_000) {
		t.Errorf("the members did not agree: %+v", row)
	}
}
