package sim

import (
	"cmp"
	"slices"

	"github.com/coffer-network/coffer/chains/chaintest"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

const (
	rollupName  = "base"
	rollupCAIP2 = "eip155:1338"
	rollupCoin  = "eth.base"
	rollupToken = "usdt.base"

	// outageSeconds is short enough for most outages to stop the ledger's planning.
	outageSeconds = 30

	usualDataWei = 20_000 * gwei // on the OP Stack
	usualDataGas = 15_000        // on Arbitrum
)

// twin returns the asset on Ethereum that an asset of the rollup is a copy of, and any other asset unchanged.
func twin(asset string) string {
	switch asset {
	case rollupCoin:
		return "eth"
	case rollupToken:
		return "usdt.eth"
	}
	return asset
}

// coinOf returns the native coin of Ethereum or of the rollup.
func coinOf(chain string) string {
	if chain == rollupName {
		return rollupCoin
	}
	return "eth"
}

// tokenOf returns the listed token of Ethereum or of the rollup.
func tokenOf(chain string) string {
	if chain == rollupName {
		return rollupToken
	}
	return "usdt.eth"
}

// networks returns the EVM networks of the run.
func (s *sim) networks() []string {
	if s.rollup == nil {
		return []string{ledger.Ethereum}
	}
	return []string{ledger.Ethereum, rollupName}
}

// anyNetwork picks an EVM network whose vaults have their floats.
func (s *sim) anyNetwork() string {
	if s.rollup != nil && s.rollup.funded && s.chance(50) {
		return rollupName
	}
	return ledger.Ethereum
}

// listRollup adds a copy of Ethereum, its assets and its pools to the genesis. The depth at which a
// deposit counts stands for the safe block, below which the sequencer drops nothing.
func (s *sim) listRollup() {
	g := &s.genesis
	chain, _ := g.Listing().Chain(ledger.Ethereum)
	chain.Name, chain.CAIP2, chain.Kind, chain.OutageSeconds = rollupName, rollupCAIP2, s.cfg.Rollup, outageSeconds
	var assets []ledger.AssetParam
	g.Pools = slices.Clone(g.Pools)
	for _, id := range []string{rollupCoin, rollupToken} {
		a, _ := g.Listing().Asset(twin(id))
		p := g.Pools[slices.IndexFunc(g.Pools, func(p ledger.PoolParam) bool { return p.Asset == a.ID })]
		a.ID, a.Chain, p.Asset = id, rollupName, id
		assets, g.Pools = append(assets, a), append(g.Pools, p)
	}
	all := g.Listing().With([]ledger.ChainParam{chain}, assets)
	g.Chains, g.Assets = all.Chains, all.Assets
	slices.SortFunc(g.Pools, func(a, b ledger.PoolParam) int { return cmp.Compare(a.Asset, b.Asset) })
}

// rollup is a further EVM network and its sequencer.
type rollup struct {
	*chaintest.Fake
	usualData uint64
	funded    bool
	downUntil int  // the step at which the outage ends, or 0 if there is none
	noticed   bool // the ledger has stopped planning during this outage
}

func newRollup(f *chaintest.Fake, kind string) *rollup {
	r := &rollup{Fake: f, usualData: usualDataWei}
	if kind == address.KindNitro {
		r.usualData = usualDataGas
	}
	r.calm()
	r.Mine(3)
	return r
}

// turn moves the fees, starts and ends outages, and reports whether the chain has changed.
func (r *rollup) turn(s *sim) bool {
	r.fund(s)
	if s.trouble(3) {
		r.SetFees(uint64(s.between(gwei, 2*gwei)), uint64(s.between(gwei, 2*gwei)))
	}
	if s.trouble(3) { // Members report a change seconds later, and the ledger reserves twice what they have reported.
		r.SetDataFee(r.usualData * []uint64{1, 1, 1, 2, 3, 8}[s.rng.IntN(6)])
	}
	switch {
	case r.downUntil == 0 && r.funded && s.trouble(0.3):
		r.downUntil, r.noticed = s.step+s.between(40, 160), false
		r.Outage(true)
	case r.downUntil == 0:
		return s.world.mine(s, rollupName, 50, maxEthereumReorg)
	case s.step >= r.downUntil:
		r.downUntil = 0
		r.Outage(false)
	case !r.noticed && s.reference.Stalled(rollupName):
		r.noticed = true
		r.downUntil = max(r.downUntil, s.step+150) // Payouts on other chains need time to finish during the outage.
		s.rep.Outages++
	}
	return false
}

// fund pays the floats to the vaults, which may only exist after a vote.
func (r *rollup) fund(s *sim) {
	if _, ok := s.reference.Vault(rollupName, address.RoleHot); !ok || r.funded || !s.world.funded {
		return
	}
	for _, role := range []string{address.RoleHot, address.RoleGas} {
		v, _ := s.reference.Vault(rollupName, role)
		r.Deposit(v.Address, rollupCoin, floatWei)
	}
	r.Mine(1)
	r.funded, s.world.floor[rollupName] = true, r.Height()
}

func (r *rollup) calm() {
	r.downUntil = 0
	r.Outage(false)
	r.SetFees(gwei, gwei)
	r.SetDataFee(r.usualData)
}

// countOnNetworks counts a paid outflow for the report.
func (a *auditor) countOnNetworks(o ledger.Outflow, chain string) {
	switch r := a.s.rollup; {
	case chain == rollupName:
		if tx := a.signed[o.TxID].Ethereum; tx != nil && tx.Reserved().Less(a.fees[o.TxID]) {
			a.s.rep.ExcessFees++
		}
		if o.Account != "" {
			a.s.rep.RollupPaid++
		}
	case o.Account != "" && r != nil && r.downUntil != 0 && r.noticed:
		a.s.rep.PaidDuringOutage++
	}
}
