package apitest

import (
	"context"
	"fmt"
	"math/big"
	"slices"
	"testing"
	"time"

	"github.com/coffer-network/coffer/internal/ledgerdriver"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/client"
)

// The network that WithBase adds, and the token of SendUnlisted.
const (
	Base      = "base"
	BaseCAIP2 = "eip155:1338"
	// BaseUSDC is also the address of USDT on Ethereum, so that tests notice when networks are confused.
	BaseUSDC      = Token
	UnlistedToken = "0xfB6916095ca1df60bB79Ce92cE3Ea74c37c5d359"
)

// WithBase lists an OP Stack rollup named base, with pools for eth.base and usdc.base. NewWithKeys, Wait and
// Deposit then serve that network too.
func WithBase(g *ledger.Genesis) {
	g.Chains = append(g.Chains, ledger.ChainParam{
		Name: Base, CAIP2: BaseCAIP2, Kind: address.KindOP, Sweep: 1, MinRate: 1, MaxRate: 10_000_000_000, MinTip: 1, Float: ether,
	})
	coin, token := g.Pools[0], g.Pools[len(g.Pools)-1]
	coin.Asset, coin.MinWithdraw, token.Asset = "eth.base", fixed.New(1_000_000_000_000), "usdc.base"
	g.Pools = append(g.Pools, coin, token)
	g.Assets = append(g.Assets,
		ledger.AssetParam{ID: "eth.base", Symbol: "ETH", Decimals: 18, Chain: Base, Gas: 21_000},
		ledger.AssetParam{ID: "usdc.base", Symbol: "USDC", Decimals: 6, Chain: Base, Token: BaseUSDC, Gas: 65_000, Stable: true},
	)
	ledgerdriver.SortGenesis(g)
}

// NewWithBase is NewWithKeys with WithBase.
func NewWithBase(t testing.TB, change ...func(*ledger.Genesis)) *Cluster {
	t.Helper()
	return NewWithKeys(t, append([]func(*ledger.Genesis){WithBase}, change...)...)
}

// startBase attests the first height and the floats of base, if it is listed.
func (c *Cluster) startBase() {
	if _, listed := c.View().Chain(Base); !listed {
		return
	}
	c.Mine(Base, 100)
	c.renewBase()
	if !ledgerdriver.FundFloats(c.View(), Base, ether, c.Say) {
		c.t.Fatal("a vault of base is missing")
	}
}

// renewBase attests the prices and the fee rate of base, if it is listed. It does not raise the height, so
// the network stalls an hour after the last call of Mine.
func (c *Cluster) renewBase() {
	if _, listed := c.View().Chain(Base); listed {
		c.Prices(map[string]uint64{"eth.base": 2_500, "usdc.base": 1})
		c.Say(ledger.KindFee, []ledger.FeeReport{{Chain: Base, Rate: 10_000_000, Tip: 1_000_000, Data: 1_000_000_000_000}})
	}
}

// holding identifies a token at an address.
type holding struct{ chain, token, holder string }

// SendUnlisted has the node see base units of UnlistedToken arrive at an account's deposit address on an EVM
// network, and returns that address. The token claims the symbol STRAY and 18 decimals.
func (c *Cluster) SendUnlisted(account, chain string, units uint64) string {
	c.t.Helper()
	v := c.View()
	w, ok := v.AddressOf(account, chain, ledger.PurposeSupply)
	if !ok {
		c.t.Fatalf("account %s has no address on %s", account, chain)
	}
	c.Report(chain, UnlistedToken, w.Address, api.ReportedBalance{Units: new(big.Int).SetUint64(units), Symbol: "STRAY", Decimals: new(uint8(18))})
	c.mu.Lock()
	defer c.mu.Unlock()
	c.blocks++
	if c.seen == nil {
		c.seen = map[ledger.AccountID][]client.Sighting{}
	}
	c.seen[account] = append(slices.Clip(c.seen[account]), client.Sighting{
		Chain: chain, Address: w.Address, Token: UnlistedToken, TxID: fmt.Sprintf("0x%064x", c.blocks),
		Ignored: "unlisted token " + UnlistedToken, FirstSeen: time.UnixMilli(int64(v.Millis)).UTC(),
	})
	return w.Address
}

// Report sets what a token's contract answers about a holder.
func (c *Cluster) Report(chain, token, holder string, b api.ReportedBalance) {
	c.reported.Store(holding{chain, token, holder}, b)
}

// UnlistedBalance returns what Report or SendUnlisted has set.
func (c *Cluster) UnlistedBalance(_ context.Context, chain, token, holder string) (api.ReportedBalance, error) {
	stored, _ := c.reported.Load(holding{chain, token, holder})
	b, _ := stored.(api.ReportedBalance)
	return b, nil
}

// PaidToOn returns what Pay has set for the transaction's ID in the form of address.OnNetwork.
func (c *Cluster) PaidToOn(ctx context.Context, chain, txid string) (string, uint64, error) {
	return c.PaidTo(ctx, address.OnNetwork(chain, txid))
}

// EndReturns settles the open returns and their gas transfers. Each return's transaction has the given outcome,
// and with ledger.OutcomePaid the token then reports a balance of zero.
func (c *Cluster) EndReturns(outcome ledger.Outcome) {
	c.t.Helper()
	open := c.View().OpenReturns()
	for range 3 {
		c.settle(func(b ledger.Batch) ledger.Outcome {
			if slices.ContainsFunc(open, func(o ledger.Outflow) bool { return slices.Contains(b.Outflows, o.ID) }) {
				return outcome
			}
			return ledger.OutcomePaid
		})
	}
	for _, o := range open {
		if a, _ := c.View().Asset(o.Asset); outcome == ledger.OutcomePaid {
			b, _ := c.UnlistedBalance(c.t.Context(), a.Chain, o.Return.Token, o.From)
			b.Units = new(big.Int)
			c.Report(a.Chain, o.Return.Token, o.From, b)
		}
	}
}
