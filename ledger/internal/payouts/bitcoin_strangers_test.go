package payouts_test

import (
	"fmt"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

func modelMaxRate(g *Genesis) { g.Chains[0].MaxRate = 200_000 }

func depositCoins(c *Cluster, id AccountID, n int, sats string) {
	for range n {
		c.Some(3, KindInflow, c.InflowTo(id, "btc", PurposeSupply, sats))
	}
	c.Mine(Bitcoin, 12)
}

// passHour advances the ledger by an hour, and plans at the given fee rate. It jumps, because an hour of clock
// attestations would use up the entries that the differential test takes from a test.
func passHour(c *Cluster, rate uint64) {
	c.Later(3_600_000)
	c.FeeRate(Bitcoin, rate, 0)
	c.Refresh()
	c.Tick(1000)
}

func TestDustDoesNotBlockConsolidation(t *testing.T) {
	for _, dust := range []int{100, 0} {
		t.Run(fmt.Sprint(dust), func(t *testing.T) {
			c, w := Running(t, modelMaxRate), BTCWallet(2)
			depositCoins(c, c.Open(w), 150, "1000000")
			depositCoins(c, c.Open(BTCWallet(3)), dust, "546")
			c.FeeRate(Bitcoin, 5_000, 0)
			c.Refresh()
			o := c.Small(w, "120000000", 1, "1000000")
			for range 26 {
				for _, b := range c.Payments() {
					c.Pay(b)
				}
				if At(&c.State.Outflows, o).State == Paid {
					return
				}
				passHour(c, 5_000)
			}
			t.Errorf("the payout is %v", At(&c.State.Outflows, o).State)
		})
	}
}

// A stranger keeps both large coins busy. Small coins must not cost an older payout its place in the queue.
func TestSmallCoinsDoNotStarveAPayout(t *testing.T) {
	for _, small := range []int{40, 0} {
		t.Run(fmt.Sprint(small), func(t *testing.T) {
			c, w, stranger := Running(t, modelMaxRate), BTCWallet(2), BTCWallet(3)
			id := c.Open(stranger)
			depositCoins(c, c.Open(w), 1, "100000000")
			depositCoins(c, id, 1, "12000000")
			c.Refresh()
			c.Small(stranger, "200000", 2, "2000")
			c.Small(stranger, "200000", 2, "2000")
			c.Tick(1000)
			o := c.Small(w, "100000", 1, "1500") // five times the usual fee
			depositCoins(c, id, small, "3000")
			for range 26 {
				passHour(c, 2_000)
				c.Small(stranger, "200000", 2, "2000")
				c.Small(stranger, "200000", 2, "2000")
				c.Tick(1000)
				for _, b := range c.Payments()[:2] {
					c.Pay(b)
				}
				if At(&c.State.Outflows, o).State == Paid {
					return
				}
			}
			t.Errorf("the payout is %v", At(&c.State.Outflows, o).State)
		})
	}
}

// A stranger has exchanged small coins for a part of a large one. A payout that needs them must not take the large coins
// from all other payouts for as long as the merges last.
func TestMergesForOnePayoutDoNotStarveTheOthers(t *testing.T) {
	c := Running(t, modelMaxRate)
	large, user, stranger := BTCWallet(2), BTCWallet(4), BTCWallet(3)
	depositCoins(c, c.Open(large), 1, "100000000")
	depositCoins(c, c.Open(user), 1, "300000")
	depositCoins(c, c.Open(stranger), 300, "5100")
	c.FeeRate(Bitcoin, 2_000, 0)
	c.Refresh()
	c.Small(stranger, "1500000", 2, "2000")
	c.Tick(1000)
	c.Pay(c.Payment())
	passHour(c, 2_000)
	big := c.Small(large, "100000000", 1, "1000000")
	o := c.Small(user, "250000", 3, "2000")
	c.Tick(1000)
	if small, big := At(&c.State.Outflows, o).State, At(&c.State.Outflows, big).State; small != Planned || big != Queued {
		t.Errorf("the small payout is %s, and the one that needs merges is %s", small, big)
	}
}
