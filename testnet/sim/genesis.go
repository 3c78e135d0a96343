package sim

import (
	"cmp"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/chaintest"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// The simulated network. Periods are short against a real network's, so that
// deadlines, expiry and finality all happen many times within one run.
const (
	startMillis = 1_760_000_000_000

	queueSeconds  = 240
	attemptMillis = 15_000

	loanWindowSeconds = 120

	bitcoinCAIP2  = "bip122:0f9188f13cb7b2c71f2a335e3a4fc328" // regtest
	litecoinCAIP2 = "bip122:530827f38f93b43ed12af0b3ad25a288" // regtest
	ethereumCAIP2 = "eip155:1337"
	solanaCAIP2   = "solana:EtWTRABZaYq6iMfeYKouRu166VU2xqa1"
	icpCAIP2      = "icp:test"
	token         = "0x5FbDB2315678afecb367f032d93F642f64180aa3"
	solanaToken   = "4zMMC9srt5Ri5X14GAgXhaHii3GnPAEERYPJgZJDncDU"

	// Reorganisations stay below finality, and often exceed the depth at which a
	// deposit counts (spec: outflows §8.3).
	bitcoinFinal     = 6
	blockSubsidy     = 320_000_000 // sats: most deposits count at two confirmations
	ethereumLag      = 6           // blocks between head and finality
	maxEthereumReorg = 3
	sweepDepth       = 4

	satPerKVB = 2_000
	gwei      = 1_000_000_000

	minUSDT   = 1_000_000
	poolSats  = 900_000 // float of the pool vault
	boostSats = 20_000  // smallest withdrawal

	minSats = 200_000 // below: suspense

	ether  = 1_000_000_000_000_000_000
	minWei = ether / 100
)

var floatWei = fixed.MustParse("10000000000000000000")

const floatLamports = 10_000_000_000

// secret is 32 bytes that only this seed has.
func (s *sim) secret(what string, n uint64) [32]byte {
	b := binary.BigEndian.AppendUint64([]byte("coffer sim "+what+" "), s.cfg.Seed)
	return sha256.Sum256(binary.BigEndian.AppendUint64(b, n))
}

// spares are nodes beside the genesis members, that votes may let in.
const spares = 3

// found makes genesis, members, chains and clients.
func (s *sim) found() {
	n, f := 4, 1
	switch {
	case s.cfg.Seed%16 == 15:
		n, f = 7, 2
	case s.cfg.Seed%4 == 3:
		n = 5
	}
	s.rep.Members = n
	var ms []ledger.Member
	for i := range n + spares {
		seed := s.secret("member", uint64(i))
		m := &member{s: s, i: i, key: ed25519.NewKeyFromSeed(seed[:])}
		m.id = ledger.MemberID(m.key.Public().(ed25519.PublicKey))
		m.skew = int64(s.between(-900, 900))
		s.members = append(s.members, m)
		if i < n {
			ms = append(ms, m.line())
		}
	}
	if s.cfg.Seed%3 != 0 {
		for _, i := range s.rng.Perm(n)[:f] {
			s.members[i].liar = true
		}
	}
	slices.SortFunc(ms, func(a, b ledger.Member) int { return slices.Compare(a.ID[:], b.ID[:]) })
	e := ledger.Epoch{Members: ms, F: f, M: 3}
	e.FactQuorum = e.Q()
	p := ledger.DefaultParams()
	p.BoostSeconds, p.LoanWindowSeconds = 30, loanWindowSeconds
	p.AdmitSeconds, p.SeatSeconds, p.RollbackSeconds, p.ReshareSeconds, p.TrySeconds = 10, 30, 60, 120, 45
	p.AttemptMillis, p.QueueSeconds, p.ExpirySeconds = attemptMillis, queueSeconds, 120
	p.LiftSeconds, p.SetSeconds, p.LowerSeconds, p.StepSeconds, p.SocialiseSeconds, p.ProposalSeconds = 10, 20, 40, 20, 20, 120
	usdt := ledger.PoolParam{Asset: "usdt.eth", Base: 200, Opt: 9200, S1: 700, S2: 30_000, RF: 1000, LTV: 6500, LT: 7400, Bonus: 10_500, LiqFee: 1000}
	usdt.MinSupply, usdt.MinBorrow, usdt.MinWithdraw = fixed.New(20*minUSDT), fixed.New(20*minUSDT), fixed.New(20*minUSDT)
	btc := ledger.PoolParam{Asset: "btc", Opt: 4500, S1: 400, S2: 30_000, RF: 2000, LTV: 7500, LT: 8000, Bonus: 10_500, LiqFee: 1000}
	btc.MinSupply, btc.MinBorrow, btc.MinWithdraw = fixed.New(minSats), fixed.New(minSats), fixed.New(boostSats)
	eth := btc
	eth.Asset, eth.Opt, eth.S1, eth.S2, eth.RF = "eth", 8000, 380, 8000, 1500
	eth.MinSupply, eth.MinBorrow, eth.MinWithdraw = fixed.New(minWei), fixed.New(minWei), fixed.New(minWei)
	if s.cfg.Seed%2 == 0 { // all that is there may leave in an hour, and they bind now and then
		usdt.CapHourBps, usdt.CapDayBps, btc.CapHourBps, btc.CapDayBps = 10_000, 20_000, 10_000, 20_000
		eth.CapHourBps, eth.CapDayBps = 10_000, 20_000
	}
	s.genesis = ledger.Genesis{
		Version: cmp.Or(s.cfg.Rules, ledger.NewestRules), Name: "sim", Brand: "coffer.sim", Millis: startMillis, Epoch: e,
		Chains: []ledger.ChainParam{
			{Name: ledger.Bitcoin, CAIP2: bitcoinCAIP2, Final: bitcoinFinal, MinRate: satPerKVB, MaxRate: 10 * satPerKVB, BlockSubsidy: blockSubsidy, Float: fixed.New(poolSats)},
			{Name: ledger.Ethereum, CAIP2: ethereumCAIP2, Sweep: sweepDepth, MinRate: gwei, MaxRate: 20 * gwei, MinTip: gwei, Float: floatWei},
		},
		Assets: []ledger.AssetParam{
			{ID: "btc", Symbol: "BTC", Decimals: 8, Chain: ledger.Bitcoin},
			{ID: "eth", Symbol: "ETH", Decimals: 18, Chain: ledger.Ethereum, Gas: 21_000},
			{ID: "usdt.eth", Symbol: "USDT", Decimals: 6, Chain: ledger.Ethereum, Token: token, Gas: 100_000, Stable: true},
		},
		Pools:  []ledger.PoolParam{btc, eth, usdt},
		Params: p,
	}
	s.genesis.Chains[0].Taproot = s.genesis.Version >= 2 && s.cfg.Seed%3 != 1
	if s.cfg.Escrows {
		s.offerEscrows()
	}
	if s.cfg.Custodians {
		s.genesis.Params.CustodianShareBps, s.genesis.Params.CustodianReturnSeconds = custodianShareBps, new(uint64(returnSeconds))
		s.genesis.Params.OutageGraceSeconds = returnSeconds // The default would postpone reimbursements beyond the run.
	}
	twoChains := s.genesis
	if cmp.Or(s.cfg.Chains, []int{4, 2}[s.cfg.Seed%2]) == 4 {
		s.listNumbered(eth)
	}
	if s.cfg.Chains != 2 || s.cfg.litecoin {
		s.listLitecoin(btc)
	}
	if s.cfg.Rollup != "" {
		s.listRollup()
	}
	for _, p := range s.genesis.Pools {
		s.pools = append(s.pools, p.Asset)
	}
	s.listing = s.genesis.Listing()
	old := s.genesis.Version < ledger.NewestRules-1 // It cannot list all chains.
	if old || s.cfg.Chains == 0 && s.cfg.Seed%3 == 2 || s.cfg.Rollup != "" && s.cfg.Seed%2 == 1 {
		s.additions, s.genesis = additions(twoChains, s.genesis), twoChains
	}
	s.reference = must(ledger.NewState(s.genesis))
	for _, c := range s.listing.Chains {
		if ledger.Numbered(c.Name) {
			s.numbered = append(s.numbered, newNumbered(s, c.Name))
			continue
		}
		if ledger.IsUTXO(c.Name) {
			s.startUTXO(c)
			continue
		}
		f := chaintest.NewFake(chaintest.FakeConfig{Chain: c, Assets: s.listing.Assets, Lag: ethereumLag})
		if c.Name == ledger.Ethereum {
			s.eth = f
		} else {
			s.rollup = newRollup(f, c.Kind)
		}
	}
	s.btc = s.fake(ledger.Bitcoin)
	s.dealer = newDealer(s)
	s.world.found(s)
	for _, m := range s.members {
		m.disk = newDisk()
		m.boot(must(ledger.NewState(s.genesis)))
	}
	s.log.leader, s.log.since = s.rng.IntN(n), map[uint64]uint64{}
	s.auditor = newAuditor(s)
	s.foundClients()
	if s.cfg.Custodians {
		s.foundCustodians()
	}
}

// listNumbered adds Solana and the Internet Computer, with pools like another one.
func (s *sim) listNumbered(like ledger.PoolParam) {
	g := &s.genesis
	g.Assets, g.Pools = slices.Clone(g.Assets), slices.Clone(g.Pools) // They are sorted below.
	g.Chains = append(g.Chains,
		ledger.ChainParam{Name: ledger.ICP, CAIP2: icpCAIP2, MinRate: 1, MaxRate: 1},
		ledger.ChainParam{Name: ledger.Solana, CAIP2: solanaCAIP2, MinRate: 1, MaxRate: 1_000_000, MinTip: 1, Float: fixed.New(floatLamports)},
	)
	for _, a := range []ledger.AssetParam{
		{ID: "icp", Symbol: "ICP", Decimals: 8, Chain: ledger.ICP, Gas: icpLedgerFee},
		{ID: "sol", Symbol: "SOL", Decimals: 9, Chain: ledger.Solana},
		{ID: "usdc.sol", Symbol: "USDC", Decimals: 6, Chain: ledger.Solana, Token: solanaToken, Stable: true},
	} {
		like.Asset = a.ID
		least := fixed.New(unitsOf(a.ID, 2_000_000)) // two dollars
		like.MinSupply, like.MinBorrow, like.MinWithdraw = least, least, least
		g.Assets, g.Pools = append(g.Assets, a), append(g.Pools, like)
	}
	slices.SortFunc(g.Assets, func(a, b ledger.AssetParam) int { return cmp.Compare(a.ID, b.ID) })
	slices.SortFunc(g.Pools, func(a, b ledger.PoolParam) int { return cmp.Compare(a.Asset, b.Asset) })
}

// chain is what a run needs of a world.
type chain interface {
	chains.Chain
	Height() uint64
	Deposit(to, asset string, amount fixed.Int) (inflow string)
	Balance(at, asset string) fixed.Int
	Payments() []chaintest.Payment
}

// chain is the one world of a chain's name.
func (s *sim) chain(name string) chain {
	for _, c := range s.numbered {
		if c.name == name {
			return c
		}
	}
	return s.fake(name)
}

// fake is a chain of coins or accounts.
func (s *sim) fake(name string) *chaintest.Fake {
	if u := s.utxo(name); u != nil {
		return u.Fake
	}
	if name == rollupName {
		return s.rollup.Fake
	}
	return s.eth
}
