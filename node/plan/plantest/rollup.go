package plantest

import (
	"testing"

	"github.com/coffer-network/coffer/internal/ledgerdriver"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// The network and assets that WithRollup lists, and a token that it does not.
const (
	Rollup        = "base"
	RollupCAIP2   = "eip155:1338"
	RollupEther   = "eth.base"
	RollupToken   = "usdt0.base"
	UnlistedToken = "0xfB6916095ca1df60bB79Ce92cE3Ea74c37c5d359"
)

// RollupFee is the fee report of Rollup.
var RollupFee = ledger.FeeReport{Chain: Rollup, Rate: Gwei / 100, Tip: Gwei / 1000, Data: 3_000 * Gwei}

// WithRollup lists an OP Stack network with two pools. Its token has the same contract address as the one on
// Ethereum, and is priced as that token.
func WithRollup(g *ledger.Genesis) {
	l := g.Listing().With(
		[]ledger.ChainParam{{Name: Rollup, Kind: address.KindOP, CAIP2: RollupCAIP2, Sweep: 1, MinRate: 1, MinTip: 1, MaxRate: 20 * Gwei, Float: fixed.New(Gwei * Gwei)}},
		[]ledger.AssetParam{
			{ID: RollupEther, Symbol: "ETH", Decimals: 18, Chain: Rollup, Gas: 21_000},
			{ID: RollupToken, Symbol: "USDT0", PricedAs: "USDT", Decimals: 6, Chain: Rollup, Token: Token, Gas: 100_000, Stable: true},
		})
	ether, token := g.Pools[0], g.Pools[0]
	ether.Asset, token.Asset = RollupEther, RollupToken
	g.Chains, g.Assets, g.Pools = l.Chains, l.Assets, append(g.Pools, ether, token)
	ledgerdriver.SortGenesis(g)
}

// RunningRollup is Running with WithRollup, and with the floats of both EVM networks.
func RunningRollup(t testing.TB) *Cluster {
	t.Helper()
	c := Running(t, WithRollup)
	c.FundFloats()
	c.All(ledger.KindHeight, []ledger.HeightReport{{Chain: Rollup, Height: 100, Hash: "r"}})
	c.All(ledger.KindFee, []ledger.FeeReport{RollupFee})
	c.prices(map[string]uint64{RollupEther: 2_500, RollupToken: 1})
	if !ledgerdriver.FundFloats(c.State, Rollup, fixed.New(Gwei*Gwei), c.All) {
		t.Fatal("a vault of the rollup is missing")
	}
	return c
}

// SupplyOnRollup opens a wallet's account, and has one ether credited and swept on Rollup. It returns the
// account's deposit address.
func (c *Cluster) SupplyOnRollup(w Wallet) string {
	c.T.Helper()
	f := c.Inflow(c.Open(w), RollupEther, "1000000000000000000", "r")
	f.ID = ledger.NativeIDOn(Rollup, f.Address, f.Height)
	c.All(ledger.KindInflow, f)
	c.Tick(10_000)
	c.Settle(c.Payment(), ledger.OutcomePaid)
	return f.Address
}

// Settle attests that the newest transaction of a batch on an EVM network is final in the next block.
func (c *Cluster) Settle(b ledger.Batch, outcome ledger.Outcome) {
	c.T.Helper()
	height := c.Height(b.Chain) + 1
	c.All(ledger.KindHeight, []ledger.HeightReport{{Chain: b.Chain, Height: height, Hash: "r"}})
	c.All(ledger.KindSpent, ledger.SpentFact{Batch: b.ID, Body: b.Newest().Body, Height: height, Block: "r"})
	c.All(ledger.KindFinal, ledger.FinalFact{Batch: b.ID, Body: b.Newest().Body, Outcome: outcome, TxID: b.Anchor, Fee: fixed.New(Gwei), Height: height, Block: "r"})
}

// ReturnRequest asks for 777 base units of UnlistedToken at an address on Rollup to be sent to Payee.
func (c *Cluster) ReturnRequest(at string) address.Command {
	_, most, _ := c.State.QuoteReturn(at, RollupEther)
	from, _ := address.SplitCAIP10(RollupCAIP2 + ":" + at)
	to, _ := address.SplitCAIP10(RollupCAIP2 + ":" + Payee)
	return address.Command{
		Action: address.ActionReturnToken, From: from, Token: UnlistedToken, Units: "777", To: to, Pool: RollupEther, MaxFee: c.State.Grammar().Amount(RollupEther, most.String()),
	}
}

// Return makes a ReturnRequest, settles its gas transfer, and returns the batch of the return itself.
func (c *Cluster) Return(w Wallet, at string) ledger.Batch {
	c.T.Helper()
	c.Ask(w, c.ReturnRequest(at))
	c.Settle(c.Payment(), ledger.OutcomePaid)
	c.Tick(1000)
	return c.Payment()
}
