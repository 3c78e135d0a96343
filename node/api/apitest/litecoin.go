package apitest

import (
	"github.com/coffer-network/coffer/internal/ledgerdriver"
	"github.com/coffer-network/coffer/ledger"
)

// LitecoinCAIP2 is the network that WithLitecoin adds.
const LitecoinCAIP2 = ledgerdriver.LitecoinCAIP2

// WithLitecoin lists Litecoin's regtest with Taproot addresses, and a pool for ltc. NewWithKeys, Wait, Deposit and
// Settle then serve that chain too, with LTC at $100.
func WithLitecoin(g *ledger.Genesis) { ledgerdriver.AddLitecoin(g, g.Pools[0]) }

// startLitecoin attests Litecoin's first height, if it is listed.
func (c *Cluster) startLitecoin() {
	if chain, _ := ledgerdriver.Litecoin(); c.lists(chain.Name) {
		c.Mine(chain.Name, 100)
		c.renewLitecoin()
	}
}

// renewLitecoin attests Litecoin's price and fee rate, if it is listed.
func (c *Cluster) renewLitecoin() {
	if chain, coin := ledgerdriver.Litecoin(); c.lists(chain.Name) {
		c.Prices(map[string]uint64{coin.ID: 100})
		c.Say(ledger.KindFee, []ledger.FeeReport{{Chain: chain.Name, Rate: chain.MinRate}})
	}
}

func (c *Cluster) lists(chain string) bool {
	_, listed := c.View().Chain(chain)
	return listed
}
