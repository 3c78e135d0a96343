package plantest

import (
	"testing"

	"github.com/coffer-network/coffer/internal/ledgerdriver"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// WithLitecoin lists Litecoin with a pool.
func WithLitecoin(g *ledger.Genesis) { ledgerdriver.AddLitecoin(g, g.Pools[0]) }

// RunningLitecoin is Running with WithLitecoin. Litecoin is at height 1,000, far above Bitcoin, and LTC costs $100.
func RunningLitecoin(t testing.TB, change ...func(*ledger.Genesis)) *Cluster {
	t.Helper()
	c := Running(t, append(change, WithLitecoin)...)
	c.All(ledger.KindHeight, []ledger.HeightReport{{Chain: ledger.Litecoin, Height: 1_000, Hash: "l"}})
	c.All(ledger.KindFee, []ledger.FeeReport{{Chain: ledger.Litecoin, Rate: 10_000}})
	c.prices(map[string]uint64{ledger.Litecoin: 100})
	return c
}

// Twins credits an account with one BTC and one LTC, whose coins have the same outpoint on their chains.
func (c *Cluster) Twins(account ledger.AccountID) (btc, ltc ledger.InflowFact) {
	c.T.Helper()
	btc, ltc = c.Inflow(account, ledger.Bitcoin, "100000000", "b"), c.Inflow(account, ledger.Litecoin, "100000000", "l")
	ltc.ID = address.OnNetwork(ledger.Litecoin, btc.ID)
	for _, f := range []ledger.InflowFact{btc, ltc} {
		c.All(ledger.KindInflow, f)
		c.All(ledger.KindHeight, []ledger.HeightReport{{Chain: f.Chain, Height: f.Height + 24, Hash: "tip"}})
	}
	return btc, ltc
}

// WithdrawCoin asks for a tenth of a UTXO chain's coin.
func (c *Cluster) WithdrawCoin(w Wallet, chain string) {
	c.T.Helper()
	p, _ := c.State.Chain(chain)
	_, network, _ := address.UTXONetwork(p.CAIP2)
	payee, err := address.P2WPKH(network, WalletOf(c.T, 99).Key.PubKey().SerializeCompressed())
	if err != nil {
		c.T.Fatal(err)
	}
	to, _ := address.SplitCAIP10(p.CAIP2 + ":" + payee)
	g := c.State.Grammar()
	c.Ask(w, address.Command{Action: address.ActionWithdraw, Pool: chain, Amount: g.Amount(chain, "10000000"), To: to, MaxFee: g.Amount(chain, "100000")})
}
