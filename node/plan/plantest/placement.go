package plantest

import (
	"github.com/coffer-network/coffer/internal/ledgerdriver"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// WithCustodians gives custodians a share of 30%, and ten minutes to return a coin.
func WithCustodians(g *ledger.Genesis) {
	g.Params.CustodianShareBps, g.Params.CustodianReturnSeconds = 3_000, new(uint64(600))
}

// TakeCustody opens a wallet's account, supplies 12,000 USDT and takes 0.1 BTC. It returns the account and the batch
// of its payout. The floats must be funded, and the pool must have room.
func (c *Cluster) TakeCustody(w Wallet) (ledger.AccountID, ledger.Batch) {
	c.T.Helper()
	id, g := c.Open(w), c.State.Grammar()
	c.sweep(c.Inflow(id, "usdt.eth", "12000000000", "e"))
	c.Ask(w, address.Command{Action: address.ActionTakeCustody, Amount: g.Amount("btc", "10000000"), To: w.ID, MaxFee: g.Amount("btc", "10000")})
	c.Tick(1000)
	return id, c.Payment()
}

// SettleBitcoin attests twelve more blocks, and that the first of them has the newest transaction of a Bitcoin batch.
func (c *Cluster) SettleBitcoin(b ledger.Batch) {
	c.T.Helper()
	f := ledgerdriver.Final(b, ledger.FinalFact{Outcome: ledger.OutcomePaid, TxID: b.Newest().Bitcoin.TxID(), Height: c.Height(ledger.Bitcoin) + 1, Block: "b"})
	c.Mine()
	c.All(ledger.KindSpent, ledgerdriver.Spent(f))
	c.All(ledger.KindFinal, f)
}

// Placement returns an account's placement, and ends the test unless it is in the given phase.
func (c *Cluster) Placement(id ledger.AccountID, phase ledger.PlacementPhase) ledger.Placement {
	c.T.Helper()
	p, _ := c.State.Placements.Get(id)
	if p.Phase != phase {
		c.T.Fatalf("the placement is %+v, want %s", p, phase)
	}
	return p
}
