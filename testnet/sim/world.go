package sim

import (
	"maps"
	"slices"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// world is what happens outside the cluster: blocks, prices, fees, and
// whoever keeps signed transactions to send them at the worst time.
type world struct {
	prices    map[string]uint64 // USD · 10⁸
	trends    map[string]trend  // by asset
	crash     int               // step until which BTC is down
	congested int               // step until which blocks are full; 0: they are not
	hoarded   []held
	variants  map[inputKey]int // signatures made of one input
	funded    bool
	solFunded bool
	hastened  bool                // Bitcoin has had its burst of blocks for the custodians' fee
	floor     map[string]uint64   // chain → height that no reorganisation goes below
	coins     []ledger.OutflowAct // on a UTXO chain at a vault, sent by strangers and operators
}

type held struct {
	chain string
	raw   []byte
}

// base prices, at which a run begins and comes to rest.
var base = map[string]uint64{
	"btc": 50_000e8, "eth": 3_000e8, "icp": 5e8, "ltc": 100e8, "sol": 150e8, "usdc.sol": 1e8, "usdt.eth": 1e8, rollupCoin: 3_000e8, rollupToken: 1e8,
}

func (w *world) found(s *sim) {
	w.prices, w.trends = maps.Clone(base), map[string]trend{}
	w.variants, w.floor = map[inputKey]int{}, map[string]uint64{}
	for _, u := range s.utxos {
		u.Mine(3)
	}
	s.eth.Mine(3)
}

// hoard keeps a signed transaction: anyone may have it, anyone may send it
// (spec: outflows R-5).
func (w *world) hoard(chain string, raw []byte) {
	w.hoarded = append(w.hoarded, held{chain, slices.Clone(raw)})
}

func (w *world) turn(s *sim) {
	w.fund(s)
	w.fundSolana(s)
	w.movePrices(s)
	if s.trouble(3) {
		for _, u := range s.utxos {
			u.SetFees(uint64(s.between(int(u.rate), 2*int(u.rate))), 0)
		}
		s.eth.SetFees(uint64(s.between(gwei, 2*gwei)), uint64(s.between(gwei, 2*gwei)))
	}
	w.congest(s)
	if s.rest && s.step%100 == 0 {
		w.replaceMissingCoins(s)
	}
	if w.funded && s.trouble(max(2, s.cfg.votes/4)) {
		w.give(s)
	}
	if len(w.hoarded) > 0 && s.trouble(15) {
		h := w.hoarded[s.rng.IntN(len(w.hoarded))]
		_ = s.chain(h.chain).Broadcast(ctx, h.raw) // whatever the answer
	}
	moved := false
	for _, u := range s.utxos {
		moved = w.mine(s, u.name, u.blocks, int(u.final)-1) || moved
	}
	moved = w.mine(s, ledger.Ethereum, 28, maxEthereumReorg) || moved
	if s.rollup != nil {
		moved = s.rollup.turn(s) || moved
	}
	for _, c := range s.numbered {
		if s.trouble(0.5) {
			c.Forget()
		}
		moved = c.turn() || moved
	}
	if moved {
		s.auditChains()
	}
}

// replaceMissingCoins supplies what a payout lacks after a reorganization has reversed one of its inputs. If its pool
// has no other coins, the payout waits for the next deposit, and clients make none in the calm steps.
func (w *world) replaceMissingCoins(s *sim) {
	v := s.reference
	for id := range v.Live.All() {
		b, _ := v.Batches.Get(id)
		if p, _ := v.Pools.Get(b.Chain); !v.Holds(b) && !p.Missing.IsZero() {
			missing, _ := p.Missing.Uint64()
			s.deposit(v, s.clients[0], b.Chain, ledger.PurposeSupply, missing+minSats)
		}
	}
}

// auditChains must be called after every new block.
func (s *sim) auditChains() {
	if err := s.auditor.chains(); err != nil {
		s.fail("auditor at bitcoin %d, ethereum %d: %w", s.btc.Height(), s.eth.Height(), err)
	}
}

// congest fills the blocks of the chains for a while: what pays too little
// waits, and members learn of the price before the congestion is over.
func (w *world) congest(s *sim) {
	switch {
	case w.congested == 0 && !s.rest && s.trouble(1.5):
		w.congested = s.step + s.between(40, 160)
		times := uint64(s.between(2, 6))
		for _, u := range s.utxos {
			u.Congest(times * u.rate)
		}
		s.eth.Congest(times * gwei)
		for _, c := range s.numbered {
			c.floor = times * microLamports
		}
		s.rep.Congestions++
	case w.congested != 0 && s.step >= w.congested-30 && s.step < w.congested && s.trouble(30):
		for _, u := range s.utxos {
			u.SetFees(8*u.rate, 0)
		}
		s.eth.SetFees(3*gwei, 2*gwei)
		for _, c := range s.numbered {
			c.price = 6 * microLamports
		}
	case w.congested != 0 && s.step >= w.congested:
		w.congested = 0
		for _, u := range s.utxos {
			u.Congest(0)
		}
		s.eth.Congest(0)
		for _, c := range s.numbered {
			c.price, c.floor = microLamports, 0
		}
	}
}

func (w *world) mine(s *sim, chain string, percent float64, deepest int) bool {
	c := s.fake(chain)
	switch {
	case s.trouble(0.5):
		c.Forget() // every mempool is empty; who holds the bytes sends them again
		return false
	case s.trouble(1):
		depth := min(s.between(1, deepest), int(c.Height()-min(c.Height(), w.floor[chain])))
		if depth == 0 {
			return false
		}
		s.rep.Reorgs++
		s.rep.Blocks += depth + 1
		c.Reorg(depth)
		return true
	case s.chance(percent):
		s.rep.Blocks++
		c.Mine(1)
		return true
	}
	return false
}

// fund pays the genesis floats to the two vaults, as soon as there are any. No
// reorganisation takes them away again.
func (w *world) fund(s *sim) {
	if w.funded || s.reference.Epoch().Number == 0 {
		return
	}
	for _, role := range []string{address.RoleHot, address.RoleGas} {
		v, _ := s.reference.Vault(ledger.Ethereum, role)
		s.eth.Deposit(v.Address, "eth", floatWei)
	}
	pool, _ := s.reference.Vault(ledger.Bitcoin, address.RolePool)
	for range 3 {
		s.btc.Deposit(pool.Address, "btc", fixed.New(poolSats/3))
	}
	s.btc.Mine(1)
	s.eth.Mine(1)
	w.funded, w.floor[ledger.Ethereum], w.floor[ledger.Bitcoin] = true, s.eth.Height(), s.btc.Height()
	s.auditor.fund()
}

// fundSolana pays the float to Solana's vault, which may only exist after a vote.
func (w *world) fundSolana(s *sim) {
	if v, ok := s.reference.Vault(ledger.Solana, address.RoleHot); ok && w.funded && !w.solFunded {
		s.chain(ledger.Solana).Deposit(v.Address, "sol", fixed.New(floatLamports))
		w.solFunded = true
	}
}

// give sends something straight to a vault: a stranger's coins, or operators' later
// float.
func (w *world) give(s *sim) {
	s.rep.Gifts++
	if n := len(s.numbered); n > 0 && s.chance(30) {
		c := s.numbered[s.rng.IntN(n)]
		if v, ok := s.reference.Vault(c.name, address.RoleHot); ok {
			c.Deposit(v.Address, c.name, fixed.New(uint64(s.between(1, 1_000_000_000))))
		}
		return
	}
	chain := s.anyNetwork()
	switch s.rng.IntN(4) {
	case 0:
		u := s.anyUTXO(s.reference)
		v, _ := s.reference.Vault(u.name, u.vaults[s.rng.IntN(len(u.vaults))])
		sats := fixed.New(uint64(s.between(600, 300_000)))
		w.coins = append(w.coins, ledger.OutflowAct{Coin: u.Deposit(v.Address, u.name, sats), Amount: sats})
	case 1:
		role := []string{address.RoleHot, address.RoleGas}[s.rng.IntN(2)]
		v, _ := s.reference.Vault(chain, role)
		s.fake(chain).Deposit(v.Address, tokenOf(chain), fixed.New(uint64(s.between(1, 500*minUSDT))))
	default:
		role := []string{address.RoleHot, address.RoleGas}[s.rng.IntN(2)]
		v, _ := s.reference.Vault(chain, role)
		s.fake(chain).Deposit(v.Address, coinOf(chain), fixed.New(uint64(s.between(1, ether))))
	}
}

// trend moves a price in one direction for a while.
type trend struct {
	bps   int // per step
	until int // step
}

// trendBps moves a price by about 3 % in a price round of 30 steps. That is too slow to make it
// suspect, and takes a borrower from the maximum LTV to liquidation in two to four rounds.
const trendBps = 10

func (w *world) movePrices(s *sim) {
	if s.rest {
		return
	}
	for _, a := range s.listing.Assets { // in one order, for one seed
		if w.waitsForLedger(s, a.ID) {
			continue
		}
		band := uint64(5) // percent
		if !a.Stable {
			band = 40
			if s.step >= w.trends[a.ID].until {
				w.trends[a.ID] = trend{bps: w.direction(s, a.ID) * trendBps, until: s.step + s.between(40, 120)}
			}
		}
		p := w.prices[a.ID] * uint64(s.between(9980, 10_020)+w.trends[a.ID].bps) / 10_000
		w.prices[a.ID] = min(max(p, base[a.ID]*(100-band)/100), base[a.ID]*(100+band)/100)
	}
	switch {
	case s.cfg.lending && s.step == s.cfg.Steps*6/10:
		w.crash = s.cfg.Steps // long enough for the price to be trusted, so that bad debt arises
	case !s.cfg.lending && s.step > w.crash && s.chance(0.2):
		w.crash = s.step + s.between(60, 240)
	}
}

// waitsForLedger reports whether a price should stand still because the ledger has none yet, is
// 3 % behind, or suspects it. Otherwise every outage would end in a jump, and liquidations would
// be suspended for most of a run.
func (w *world) waitsForLedger(s *sim, asset string) bool {
	p, _ := s.reference.Prices.Get(asset)
	closed, _ := p.Low.Uint64()
	now := w.price(s, asset)
	return s.reference.Suspected(p) || now > closed*103/100 || now < closed*97/100
}

// direction is -1, 0 or 1. It mostly goes against the client with the lowest health factor.
func (w *world) direction(s *sim, asset string) int {
	var weakest []ledger.PositionView
	lowest := fixed.Max
	for _, c := range s.clients {
		if ps, h := s.reference.PositionOf(c.account); h.HF != nil && h.Healthy && h.HF.Less(lowest) {
			weakest, lowest = ps, *h.HF
		}
	}
	if i := slices.IndexFunc(weakest, func(p ledger.PositionView) bool { return p.Pool == asset }); i >= 0 && s.chance(85) {
		return weakest[i].Owed.Cmp(weakest[i].Collateral)
	}
	return s.between(-1, 1)
}

// price is an asset's true price, USD · 10⁸.
func (w *world) price(s *sim, asset string) uint64 {
	if asset == "btc" && s.step < w.crash {
		return w.prices[asset] * 3 / 10
	}
	return w.prices[asset]
}

// quote is what one member's venues say.
func (w *world) quote(s *sim, asset string) fixed.Int {
	p := w.price(s, asset)
	if !s.rest {
		p = p * uint64(s.between(9990, 10_010)) / 10_000
	}
	return fixed.New(p)
}

func (w *world) calm(s *sim) {
	for a, p := range base {
		w.prices[a] = p
	}
	w.crash, w.congested = 0, 0
	for _, u := range s.utxos {
		u.Congest(0)
		u.SetFees(u.rate, 0)
	}
	s.eth.Congest(0)
	s.eth.SetFees(gwei, gwei)
	if s.rollup != nil {
		s.rollup.calm()
	}
	for _, c := range s.numbered {
		c.price, c.floor = microLamports, 0
	}
}
