package ledger_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/internal/ledgerdriver"
	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// Coins worth ten cents must not stop the splitting of change.
func TestSmallCoinsDoNotSerializeLitecoinPayouts(t *testing.T) {
	rounds := func(small int) (n int) {
		c := newUTXOCluster(t)
		c.supply(Litecoin, 100e8)
		for range small {
			c.supply(Litecoin, 100_000) // 0.001 LTC
		}
		c.report()
		first := c.withdraw(Litecoin, 1e8)
		ids := []uint64{first}
		for range 7 {
			ids = append(ids, c.withdraw(Litecoin, 1e8))
		}
		for slices.ContainsFunc(ids, func(id uint64) bool { return At(&c.State.Outflows, id).State != Paid }) && n < 20 {
			n++
			for _, b := range c.Payments() {
				c.confirm(b, b.Newest())
			}
			c.report()
			c.Tick(1_000)
		}
		return n
	}
	if without, with := rounds(0), rounds(8); with > without {
		t.Errorf("8 payouts take %d rounds of 24 blocks, but %d beside 8 coins of 0.001 LTC", without, with)
	}
}

// Litecoin's nodes refuse every transaction that conflicts with one in their mempool.
func TestStuckLitecoinPayoutKeepsItsCoins(t *testing.T) {
	c := newUTXOCluster(t)
	c.supply(Litecoin, 3e8)
	c.supply(Litecoin, 2e8)
	c.report()
	id := c.withdraw(Litecoin, 4e8)
	broadcast := c.BatchOf(id).Newest().Bitcoin
	for range 3 {
		c.supply(Litecoin, 1e8)
	}
	for hour := range 26 {
		c.Pass(3_600)
		c.Mine(Litecoin, 24)
		c.report()
		c.Tick(1_000)
		c.Tick(1_000)
		apart := utxoCluster{&seats{c.Apart(), c.known}, c.wallet, c.account}
		next := apart.BatchOf(apart.withdraw(Litecoin, 15e7)).Newest().Bitcoin
		for _, in := range next.Inputs {
			if slices.ContainsFunc(broadcast.Inputs, func(o BitcoinIn) bool { return o.Outpoint == in.Outpoint }) {
				t.Fatalf("after %d hours, a new payout spends the coin of %d that the stuck transaction spends, although free coins suffice", hour+1, in.Sats)
			}
		}
	}
}

// An outpoint's prefix decides the chain of its coin, so Bitcoin cannot have one of Litecoin's.
func TestBitcoinDepositWithLitecoinPrefix(t *testing.T) {
	c := Running(t)
	f := c.InflowTo(c.Open(BTCWallet(2)), Bitcoin, PurposeSupply, "100000000")
	f.ID = "ltc:" + f.ID
	if code := c.Say(0, KindInflow, f); (code == Malformed) != (c.State.Version >= 5) {
		t.Errorf("%s under rules %d", code, c.State.Version)
	}
}

func TestLitecoinIsListedDuringRotationsAndRecoveries(t *testing.T) {
	for _, when := range []string{"recovery", "rotation", "unproven", "both"} {
		for _, asset := range []bool{false, true} {
			t.Run(fmt.Sprint(when, asset), func(t *testing.T) {
				c := utxoCluster{seats: seated(t, Soon, func(g *Genesis) { g.Params.SetSeconds = 5 }), wallet: BTCWallet(2)}
				c.account = c.Open(c.wallet)
				c.supply(Bitcoin, 1e8)
				switch when {
				case "recovery":
					c.quenched()
					c.refreshed()
				case "rotation":
					c.Rekey()
				case "both":
					c.Rekey()
					c.quenched()
					c.refreshed()
				case "unproven":
					c.VoteRekey()
					c.Tick(1000)
					c.ActivateNext()
				}
				chain, coin := ledgerdriver.Litecoin()
				pool := c.State.Genesis.Pools[0]
				pool.Asset = Litecoin
				c.Carried(Proposal{Kind: ProposeChain, Text: "wanted", Add: &Addition{Chain: &chain}})
				c.Tick(6_000)
				if asset {
					c.Carried(Proposal{Kind: ProposeAsset, Text: "wanted", Add: &Addition{Asset: &coin, Pool: &pool}})
					c.Tick(6_000)
				}
				if when == "unproven" {
					c.ProveKeys()
				}
				if _, ok := c.State.Chain(Litecoin); !ok || asset != Has(&c.State.Pools, Litecoin) {
					t.Fatal("not listed")
				}
				c.Tick(60_000)
				c.Mine(Litecoin, 5_000)
				vault, _ := c.State.Vault(Litecoin, address.RoleMinter)
				gift := InflowFact{Chain: Litecoin, ID: "ltc:" + strings.Repeat("cd", 32) + ":1", Address: vault.Address, Asset: Litecoin, Amount: fixed.New(4e8), Height: 4_970, Block: "b"}
				for i := range 3 {
					c.Say(i, KindInflow, gift) // Only a recovery books it, and only once there is a pool.
				}
				if asset {
					c.supply(Litecoin, 5e8)
				}
				c.Restart()
				c.drain(func() bool { return !c.State.Quenching() && !slices.ContainsFunc(c.State.Unmoved(), IsUTXO) })
				if c.State.Quenching() || c.State.OutflowsHalt != "" || c.State.Panics.Count > 0 {
					t.Errorf("%q %q %d", c.State.QuenchWaits(), c.State.OutflowsHalt, c.State.Panics.Count)
				}
			})
		}
	}
}

// The broadcast transaction spends only a coin of 1 LTC. A bump, which nodes would refuse, must not add another.
func TestLitecoinBumpLocksNoFurtherCoin(t *testing.T) {
	c := newUTXOCluster(t)
	c.supply(Litecoin, 1e8)
	large := c.supply(Litecoin, 100e8)
	c.report()
	id := c.withdraw(Litecoin, 1e8)
	if in := c.BatchOf(id).Newest().Bitcoin.Inputs; len(in) != 1 || in[0].Sats != 1e8 {
		t.Fatal(in)
	}
	pass := func(hours int) {
		for range hours {
			c.Pass(3_600)
			c.Mine(Litecoin, 24)
			c.report()
			c.Tick(1_000)
			c.Tick(1_000)
		}
	}
	pass(72)
	if k := At(&c.State.Coins, large); k.Batch != 0 {
		t.Errorf("after three days, the coin of 100 LTC is still held by batch %d", k.Batch)
	}
	next := c.withdraw(Litecoin, 5e8)
	pass(1)
	if o := At(&c.State.Outflows, next); o.Batch == 0 {
		t.Errorf("a withdrawal of 5 LTC is not planned: %v", o.State)
	}
}

// A payout without change keeps its fee when rates rise. If no mempool holds it, a vote cancels it at the current rate.
func TestAVoteCancelsAnUnderpricedLitecoinPayout(t *testing.T) {
	c := newUTXOCluster(t)
	c.supply(Litecoin, 1e8)
	c.supply(Litecoin, 100e8)
	c.report()
	id := c.withdraw(Litecoin, 1e8)
	b := c.BatchOf(id)
	const rate = 10 * litecoinRate
	c.FeeRate(Litecoin, rate, 0)
	c.All(KindFeeAbsurd, FeeAbsurd{Batch: b.ID, Body: b.Newest().Body})
	c.Tick(1_000)
	if n := c.BatchOf(id).Bodies(); n != 1 {
		t.Fatalf("the payout has %d transactions, so a replacement has locked the coin of 100 LTC", n)
	}
	c.Agreed(ProposeCancel, OutflowAct{Batch: b.ID, Outcome: VoteRequeue})
	if a := c.BatchOf(id).Newest(); !a.Cancels() || a.FeeRate() < rate {
		t.Errorf("after the vote, the newest transaction is of kind %d and pays %d, want a cancellation that pays %d", a.Kind, a.FeeRate(), rate)
	}
}
