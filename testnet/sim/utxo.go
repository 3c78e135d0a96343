package sim

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/chains/chaintest"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// utxo is a UTXO chain of a run. Its properties repeat those of package address, so that the auditor does not depend on them.
type utxo struct {
	*chaintest.Fake
	name    string // also the ID of its asset
	network string
	prefix  string // of every address that a run uses there
	vaults  []string
	dust    uint64  // the smallest output that its nodes relay
	rate    uint64  // the usual fee per 1,000 vbytes
	final   uint64  // Reorganizations stay below this depth.
	early   bool    // deposits are credited before they are final
	blocks  float64 // in percent of the steps
}

// The chains differ in every number, so that a value taken from the wrong one has an effect.
var (
	bitcoin = utxo{
		name: ledger.Bitcoin, network: network, prefix: "bcrt1", vaults: []string{address.RoleMinter, address.RolePool},
		dust: 546, rate: satPerKVB, final: bitcoinFinal, early: true, blocks: 14,
	}
	litecoin = utxo{
		name: ledger.Litecoin, network: address.LitecoinRegtest, prefix: "rltc1", vaults: []string{address.RoleMinter},
		dust: 5_460, rate: 10_000, final: 8, blocks: 30,
	}
)

// listLitecoin adds Litecoin to the genesis, with a pool like another one. Only the dust limit restricts small withdrawals.
func (s *sim) listLitecoin(like ledger.PoolParam) {
	g := &s.genesis
	all := g.Listing().With(
		[]ledger.ChainParam{{Name: litecoin.name, CAIP2: litecoinCAIP2, Final: litecoin.final, MinRate: litecoin.rate, MaxRate: 20 * litecoin.rate, Taproot: true}},
		[]ledger.AssetParam{{ID: litecoin.name, Symbol: "LTC", Decimals: 8, Chain: litecoin.name}},
	)
	like.Asset, like.MinWithdraw = litecoin.name, fixed.New(litecoin.dust)
	g.Chains, g.Assets, g.Pools = all.Chains, all.Assets, append(slices.Clone(g.Pools), like)
	slices.SortFunc(g.Pools, func(a, b ledger.PoolParam) int { return cmp.Compare(a.Asset, b.Asset) })
}

// startUTXO creates a listed UTXO chain. The fake derives the IDs of deposits from the CAIP-2 ID and a counter. Every
// chain gets Bitcoin's, so that the same outpoints occur on all of them.
func (s *sim) startUTXO(c ledger.ChainParam) {
	u := map[string]utxo{bitcoin.name: bitcoin, litecoin.name: litecoin}[c.Name]
	c.CAIP2 = bitcoinCAIP2
	u.Fake = chaintest.NewFake(chaintest.FakeConfig{Chain: c, Assets: s.listing.Assets})
	s.utxos = append(s.utxos, &u)
}

// utxo returns the run's UTXO chain with the name of a chain or of an asset, or nil.
func (s *sim) utxo(name string) *utxo {
	if i := slices.IndexFunc(s.utxos, func(u *utxo) bool { return u.name == name }); i >= 0 {
		return s.utxos[i]
	}
	return nil
}

// anyUTXO picks a UTXO chain whose asset is listed by now.
func (s *sim) anyUTXO(v *ledger.State) *utxo {
	if len(s.utxos) == 1 || !listed(v, litecoin.name) {
		return s.utxos[0]
	}
	return s.utxos[s.rng.IntN(len(s.utxos))]
}

// nearDust returns a withdrawal whose payout or whose change is close to the dust limit.
func (u *utxo) nearDust(s *sim, v *ledger.State, to string) uint64 {
	var coins []uint64
	for _, k := range v.Coins.All() {
		if k.Chain() == u.name && k.State == ledger.CoinAvailable && k.Sats > 4*u.dust {
			coins = append(coins, k.Sats)
		}
	}
	if len(coins) > 0 && s.chance(60) {
		return coins[s.rng.IntN(len(coins))] - uint64(s.between(1, 2*int(u.dust)))
	}
	fee, most, _ := v.Quote(u.name, to, fixed.New(10*u.dust))
	n, _ := []fixed.Int{fee, most}[s.rng.IntN(2)].Uint64()
	return n + u.dust + uint64(s.between(0, 2)) - 1
}

// checkOutput verifies that an output of the cluster has an address of this chain, and is not dust.
func (u *utxo) checkOutput(to string, amount fixed.Int) error {
	switch {
	case !strings.HasPrefix(to, u.prefix):
		return fmt.Errorf("an output on %s goes to %s, an address of another chain", u.name, to)
	case amount.Less(fixed.New(u.dust)):
		return fmt.Errorf("an output of %s to %s is dust on %s", amount, to, u.name)
	}
	return nil
}

// checkPlan verifies a planned transaction, which may never be mined: it stays on this chain, and creates no dust.
func (u *utxo) checkPlan(tx *ledger.BitcoinTx) error {
	for _, in := range tx.Inputs {
		if address.ChainOfOutpoint(in.Outpoint) != u.name || in.Path.Chain != u.name {
			return fmt.Errorf("a plan on %s spends %s with a key of %s", u.name, in.Outpoint, in.Path.Chain)
		}
	}
	for _, o := range tx.Outputs {
		if err := u.checkOutput(o.Address, fixed.New(o.Sats)); err != nil {
			return err
		}
	}
	return nil
}

// isFinal reports whether the best chain has a deposit at the finality depth.
func (u *utxo) isFinal(inflow string) bool {
	return slices.ContainsFunc(u.Payments(), func(p chaintest.Payment) bool {
		return address.OnNetwork(u.name, p.TxID+":0") == inflow && p.Height+u.final <= u.Height()+1
	})
}
