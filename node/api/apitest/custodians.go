package apitest

import "github.com/coffer-network/coffer/ledger"

// WithCustodians gives custodians a share of 20%, and ten minutes to return a coin.
func WithCustodians(g *ledger.Genesis) {
	g.Params.CustodianShareBps, g.Params.CustodianReturnSeconds = 2_000, new(uint64(600))
}

// SpendPlacement has the members attest that a custodian's coin is spent.
func (c *Cluster) SpendPlacement(id ledger.AccountID) {
	c.t.Helper()
	p, _ := c.View().Placements.Get(id)
	c.Say(ledger.KindPlacementSpent, ledger.PlacementSpent{Account: id, Outpoint: p.Outpoint})
}
