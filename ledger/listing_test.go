package ledger_test

import (
	"bytes"
	"crypto/ed25519"
	"encoding/hex"
	"slices"
	"strings"
	"testing"

	"github.com/btcsuite/btcd/btcutil/base58"
	"github.com/coffer-network/coffer/internal/ledgerdriver"
	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

func addChain() Proposal {
	return Proposal{Kind: ProposeChain, Text: "ICP is wanted", Add: &Addition{Chain: &ChainParam{Name: ICP, CAIP2: ICPCAIP2, MinRate: 1, MaxRate: 1}}}
}

func addAsset() Proposal {
	return Proposal{Kind: ProposeAsset, Text: "ICP is wanted", Add: &Addition{
		Asset: &AssetParam{ID: "icp", Symbol: "ICP", Decimals: 8, Chain: ICP, Gas: ICPFee},
		Pool: &PoolParam{
			Asset: "icp", Opt: 4500, S1: 400, S2: 30_000, RF: 2000, LTV: 5000, LT: 6000, Bonus: 10_500, LiqFee: 1000,
			MinSupply: fixed.New(100_000), MinBorrow: fixed.New(100_000), MinWithdraw: fixed.New(100_000),
		},
	}}
}

// twoChains accepts wallets of two more chains, and delays votes by one minute.
func twoChains(g *Genesis) {
	g.Wallets, g.Params.SetSeconds = []string{ICPCAIP2, SolanaCAIP2}, 60
}

// A cluster of two chains lists the Internet Computer: chain and coin are voted on the same
// day. Accounts that existed before get their addresses in slices, and what one supplies
// there is collateral.
func TestChainByVote(t *testing.T) {
	c, _, borrower := Lent(t, twoChains, Soon)
	genesis, name := Marshal(c.State.Genesis), c.State.ClusterName()
	for i := range 2*AddressSlice + 5 {
		c.Open(ETHWallet(100 + i))
	}
	// One is controlled by a wallet of a chain that is about to be listed.
	key := MemberKey(7)
	sol := Must(address.ParseCAIP10(SolanaCAIP2 + ":" + address.SolanaAddress(key.Public().(ed25519.PublicKey))))
	asks := func(cmd address.Command) {
		t.Helper()
		id := address.AccountID(name, sol)
		text := c.Text(borrower, cmd, func(cmd *address.Command) {
			cmd.Signer, cmd.Account, cmd.Nonce = sol, id, At(&c.State.Accounts, hex.EncodeToString(id[:])).Nonce
		})
		in := &Intent{Scheme: address.SchemeSolana, Text: text, Signature: base58.Encode(ed25519.Sign(key, []byte(text)))}
		if code := c.Run(Command{Intent: in}); code != OK {
			t.Fatalf("%s of a Solana wallet: %s", cmd.Action, code)
		}
	}
	asks(address.Command{Action: address.ActionOpenAccount})

	if code := c.Propose(0, addAsset()); code != BadParam {
		t.Fatalf("an asset without a chain: %s", code)
	}
	c.Carried(addChain())
	c.Carried(addAsset())
	c.Tick(59_000)
	if _, ok := c.State.Chain(ICP); ok || c.State.Added != nil {
		t.Fatal("in force before its time")
	}
	c.Tick(1_000)
	if _, ok := c.State.Vault(ICP, address.RoleHot); !ok {
		t.Fatal("no vault on the new chain")
	}

	// Creating the addresses of all accounts takes several ticks, and includes accounts that are opened meanwhile.
	ids := LendingOf(c.State).Accounts.Keys()
	count := func() (n int) {
		for _, id := range ids {
			w, ok := c.State.AddressOf(id, ICP, PurposeSupply)
			if ok != !awaitsAddresses(c.State, id, ICP) || ok && w.Account != id {
				t.Fatalf("account %s: address %v, said to wait %v", id, ok, awaitsAddresses(c.State, id, ICP))
			}
			if ok {
				n++
			}
		}
		return n
	}
	before := count()
	if before == 0 || before >= len(ids) {
		t.Fatalf("%d of %d accounts have addresses after one tick", before, len(ids))
	}
	late := c.Open(ETHWallet(99))
	if _, ok := c.State.AddressOf(late, ICP, PurposeSupply); !ok {
		t.Error("a new account has no address on the new chain")
	}
	var snapshot bytes.Buffer
	if err := c.State.Encode(&snapshot); err != nil {
		t.Fatal(err)
	}
	whole := bytes.Clone(snapshot.Bytes())
	restored, err := ReadState(&snapshot)
	if err != nil {
		t.Fatal(err)
	}
	for range 3 {
		said := len(c.Log)
		if was := count(); was < len(ids) {
			c.Say(0, KindClock, Clock{Millis: c.State.Millis + 500})
			c.Say(1, KindClock, Clock{Millis: c.State.Millis + 500})
			c.Say(2, KindClock, Clock{Millis: c.State.Millis + 500})
			if now := count(); now > was+3*AddressSlice {
				t.Errorf("%d accounts at once", now-was)
			}
		}
		for _, raw := range c.Log[said:] {
			restored.Execute(raw)
		}
	}
	if got := count(); got != len(ids) || len(c.State.Added.Unaddressed) != 0 {
		t.Fatalf("%d of %d accounts have addresses, %+v", got, len(ids), c.State.Added.Unaddressed)
	}
	replayed := NewCluster(t, twoChains, Soon)
	var again bytes.Buffer
	taken := heightOf(t, whole)
	for _, raw := range c.Log {
		replayed.State.Execute(raw)
		if replayed.State.Height == taken {
			if err := replayed.State.Encode(&again); err != nil {
				t.Fatal(err)
			}
		}
	}
	if !bytes.Equal(again.Bytes(), whole) {
		t.Error("replayed and snapshotted state differ")
	}
	if restored.Head != c.State.Head || replayed.State.Head != c.State.Head || !bytes.Equal(Marshal(restored), Marshal(c.State)) {
		t.Error("a replica that began with a snapshot, or a replay, comes to another state")
	}
	if !bytes.Equal(Marshal(c.State.Genesis), genesis) || c.State.ClusterName() != name {
		t.Error("the genesis changed")
	}

	// Supplied, and borrowed against.
	c.Tick(15_000)
	if _, ok := c.State.Asset("icp"); !ok || !Has(&c.State.Pools, "icp") {
		t.Fatalf("no asset: %+v", c.LastDecided())
	}
	x := NumberedCluster{Cluster: c, Block: 1_000}
	c.Gas = func(a GasAsk) uint64 { return map[bool]uint64{true: ICPFee, false: 80_000}[a.Chain == ICP] }
	price := func() {
		round := c.State.Time()/15 + 1
		c.Tick(15_000)
		c.All(KindPrice, []PriceReport{{Asset: "btc", Round: round, Price: Num("5000000000000"), Observed: c.State.Millis}, {Asset: "icp", Round: round, Price: Num("500000000"), Observed: c.State.Millis}, {Asset: "usdt.eth", Round: round, Price: Num("100000000"), Observed: c.State.Millis}})
	}
	c.All(KindHeight, []HeightReport{{Chain: ICP, Height: 1_000, Hash: "i"}})
	c.All(KindFee, []FeeReport{{Chain: ICP, Rate: 1}})
	price()
	old := ETHWallet(100)
	f := c.InflowTo(AccountOf(c, old), "icp", PurposeSupply, "100000000000")
	c.All(KindInflow, f)
	c.Tick(1_000)
	x.Lands(c.Payment(), ICPFee)
	if got := At(&c.State.Inflows, f.ID); got.State != InflowCredited {
		t.Fatalf("a deposit to an old account: %+v", got)
	}
	price()
	if code := c.Ask(old, c.BorrowUSDT("1000000000")); code != OK {
		t.Errorf("borrow against ICP: %s", code)
	}
	asks(address.Command{Action: address.ActionCancel})
}

// heightOf is the height of the state that a snapshot holds.
func heightOf(t *testing.T, snapshot []byte) uint64 {
	t.Helper()
	s, err := ReadState(bytes.NewReader(snapshot))
	if err != nil {
		t.Fatal(err)
	}
	return s.Height
}

func TestAdditionsRefused(t *testing.T) {
	c, _, _ := Lent(t, twoChains)
	if code := c.Propose(0, addChain()); code != OK {
		t.Fatal(code)
	}
	chain := func(f func(*ChainParam)) Proposal { p := addChain(); f(p.Add.Chain); return p }
	asset := func(f func(*AssetParam, *PoolParam)) Proposal { p := addAsset(); f(p.Add.Asset, p.Add.Pool); return p }
	for name, tc := range map[string]struct {
		p    Proposal
		want string // of why
	}{
		"a chain that is listed":     {chain(func(c *ChainParam) { c.Name, c.CAIP2, c.Final, c.BlockSubsidy = Bitcoin, BitcoinCAIP2, 6, 1 }), "already listed"},
		"a chain nobody knows":       {chain(func(c *ChainParam) { c.Name = "near" }), "not known"},
		"another chain's network":    {chain(func(c *ChainParam) { c.CAIP2 = "eip155:1" }), "begin with icp:"},
		"no network":                 {chain(func(c *ChainParam) { c.CAIP2 = "icp" }), "CAIP-2"},
		"no fee floor":               {chain(func(c *ChainParam) { c.MinRate = 0 }), "MinRate must be"},
		"a cap below the floor":      {chain(func(c *ChainParam) { c.MinRate = 2 }), "MinRate must be"},
		"a challenge":                {chain(func(c *ChainParam) { c.Challenge = "51" }), "signet"},
		"a root key in other digits": {chain(func(c *ChainParam) { c.RootKey = "AB" }), "root key"},
		"a height beyond time":       {chain(func(c *ChainParam) { c.Start = 1 << 60 }), "too large for a block height"},

		"an asset that is listed": {asset(func(a *AssetParam, p *PoolParam) { a.ID, p.Asset = "btc", "btc" }), "already listed"},
		"an asset of no chain":    {asset(func(a *AssetParam, _ *PoolParam) { a.Chain = Solana }), "not listed"},
		"a coin under another name": {asset(func(a *AssetParam, p *PoolParam) {
			a.ID, p.Asset, a.Chain, a.Token = "tether", "tether", Ethereum, TokenContract
		}), "same coin"},
		"a second native coin":       {asset(func(a *AssetParam, p *PoolParam) { a.ID, p.Asset, a.Chain = "eth2", "eth2", Ethereum }), "same coin"},
		"no token's name":            {asset(func(a *AssetParam, _ *PoolParam) { a.Token = "0x1" }), "token"},
		"no ledger fee":              {asset(func(a *AssetParam, _ *PoolParam) { a.Gas = 0 }), "fee"},
		"too many decimals":          {asset(func(a *AssetParam, _ *PoolParam) { a.Decimals = 31 }), "decimals"},
		"a symbol with a blank":      {asset(func(a *AssetParam, _ *PoolParam) { a.Symbol = "I P" }), "symbol"},
		"an id with a slash":         {asset(func(a *AssetParam, p *PoolParam) { a.ID, p.Asset = "i/p", "i/p" }), "invalid name"},
		"a pool of another asset":    {asset(func(_ *AssetParam, p *PoolParam) { p.Asset = "btc" }), "different asset"},
		"a pool beyond its bounds":   {asset(func(_ *AssetParam, p *PoolParam) { p.LTV = p.LT + 1 }), "(LTV)"},
		"a pool without its minimum": {asset(func(_ *AssetParam, p *PoolParam) { p.MinSupply = fixed.Int{} }), "minimum"},
	} {
		before := Frame(c.State)
		if code := c.Propose(1, tc.p); code != BadParam || Frame(c.State) != before {
			t.Errorf("%s: %s, want %s and nothing changed", name, code, BadParam)
		}
		if err := c.State.MayAdd(*tc.p.Add); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s: %v, want %q in it", name, err, tc.want)
		}
	}
	both, bare, pool := addAsset(), addChain(), addAsset()
	both.Add.Chain, bare.Add, pool.Add.Asset = addChain().Add.Chain, nil, nil
	more := addChain()
	more.Pool = "btc"
	for _, p := range []Proposal{both, bare, pool, more, {Kind: ProposeSet, Text: "x", Changes: []Change{{Pool: "btc", Name: "ltv", Value: "7600"}}, Add: addChain().Add}} {
		if code := c.Propose(1, p); code != Malformed {
			t.Errorf("%+v: %s", p, code)
		}
	}
}

// A 65th asset would not fit in a member's price attestation.
func TestAssetsAreLimited(t *testing.T) {
	c := NewCluster(t, func(g *Genesis) {
		for len(g.Assets) < core.MaxAssets {
			a := g.Assets[2]
			a.ID, a.Token = "x"+hex.EncodeToString([]byte{byte(len(g.Assets))}), address.EthereumAddress([20]byte{byte(len(g.Assets))})
			g.Assets = append(g.Assets, a)
		}
	})
	p := addAsset()
	p.Add.Asset.Chain, p.Add.Asset.Token = Ethereum, address.EthereumAddress([20]byte{200})
	if err := c.State.MayAdd(*p.Add); err == nil || !strings.Contains(err.Error(), "listed assets has been reached") {
		t.Error(err)
	}
}

// An asset that is due before its chain waits for the chain, and is rejected if the chain's listing fails.
func TestAssetWaitsForItsChain(t *testing.T) {
	c := NewCluster(t, twoChains, func(g *Genesis) { g.Params.ProposalSeconds = 200 })
	c.Tick(1000)
	if code := c.Propose(0, addChain()); code != OK {
		t.Fatal(code)
	}
	c.Carried(addAsset())
	leap(c, 100)
	if Has(&c.State.Pools, "icp") || !Has(&c.State.Ballots, addAsset().Hash().String()) {
		t.Fatalf("after its delay: %+v", c.LastDecided())
	}
	failed := &Cluster{T: t, State: c.State.View(), Keys: c.Keys, Seq: c.Seq}
	leap(failed, 200)
	leap(failed, 20)
	if d := failed.LastDecided(); d.Proposal.Kind != ProposeAsset || d.How != DecidedRefused || d.Code != BadParam {
		t.Errorf("after the chain's vote expired: %+v", d)
	}
	c.Yes(1, addChain())
	c.Yes(2, addChain())
	leap(c, 61)
	leap(c, 20)
	if !Has(&c.State.Pools, "icp") || len(c.State.Decided) != 2 {
		t.Errorf("after its chain came into force: %+v", c.State.Decided)
	}
	c.Keygen()
	c.Flip()
	if _, ok := c.State.Vault(ICP, address.RoleHot); !ok {
		t.Error("the first keys left out the chain that was voted in before")
	}
}

// Under protocol version 1, a vote on a chain is MALFORMED from any sender, as it is in release 6dae4d2.
func TestAdditionsUnderFirstRules(t *testing.T) {
	c := Running(t, oldRules)
	stranger := &Cluster{T: t, State: c.State, Keys: []ed25519.PrivateKey{MemberKey(50)}, Seq: c.Seq}
	for _, p := range []Proposal{addChain(), addAsset()} {
		before := Frame(c.State)
		if code := c.Propose(0, p); code != Malformed || Frame(c.State) != before {
			t.Errorf("%s", code)
		}
		if code := stranger.Propose(0, p); code != NotAllowed {
			t.Errorf("of a stranger: %s", code)
		}
	}
	if err := c.State.MayAdd(*addChain().Add); err == nil || !strings.Contains(err.Error(), "protocol version 2") {
		t.Error(err)
	}
	c.Decide(c.RulesChange(2, false))
	c.Tick(60_000)
	if code := c.Propose(0, addChain()); code != OK {
		t.Errorf("after the rules rose: %s", code)
	}
	if !slices.ContainsFunc(Keys(&c.State.Ballots), func(k string) bool { return k == addChain().Hash().String() }) {
		t.Error("no ballot")
	}
}

// Clients place a plain wallet address on the pinned chain of its format, or else on the genesis's first wallet chain.
func TestListingMustNotMoveWalletsToAnotherChain(t *testing.T) {
	const later = "icp:zzz"
	listing := func(caip2 string) Proposal {
		p := addChain()
		p.Add.Chain.CAIP2 = caip2
		return p
	}
	cluster := func(version uint64) *Cluster {
		return Running(t, func(g *Genesis) {
			g.Version, g.Wallets, g.Params.SetSeconds = version, []string{ICPCAIP2, later, SolanaCAIP2}, 60
		})
	}
	since := core.FirstWalletChain.Since()
	c := cluster(since)
	for _, caip2 := range []string{later, "icp:other"} {
		p := listing(caip2)
		if code := c.Say(0, KindVote, Vote{Hash: p.Hash(), Proposal: &p, Yes: true}); code != BadParam || !strings.Contains(c.State.WhyNot(p), ICPCAIP2) {
			t.Errorf("listing %s: %s, %q", caip2, code, c.State.WhyNot(p))
		}
	}
	if err := c.State.MayAdd(*listing(ICPCAIP2).Add); err != nil {
		t.Errorf("listing the first wallet chain: %v", err)
	}

	for _, version := range []uint64{since - 1, since} {
		c, p := cluster(since-1), listing(later)
		if version == since { // The upgrade takes effect during the vote's delay.
			c.Decide(c.RulesChange(since, false))
			c.Tick(c.State.NewRules.Due - c.State.Millis - 30_000)
		}
		c.Some(3, KindVote, Vote{Hash: p.Hash(), Proposal: &p, Yes: true})
		c.Tick(61_000)
		if _, listed := c.State.Chain(ICP); listed == (version == since) {
			t.Errorf("a passed vote under version %d: listed is %t", version, listed)
		}
	}
}

func TestChainsThatMoveNoWalletsCanBeListed(t *testing.T) {
	c := Running(t, func(g *Genesis) { g.Wallets = []string{"bip122:000000000019d6689c085ae165831e93", "eip155:10"} })
	litecoin, _ := ledgerdriver.Litecoin()
	network := ChainParam{Name: "base", Kind: address.KindOP, CAIP2: "eip155:8453", Sweep: 1, MinRate: 1, MaxRate: 1_000, MinTip: 1, Float: fixed.New(1)}
	for _, chain := range []ChainParam{litecoin, network} {
		if err := c.State.MayAdd(Addition{Chain: &chain}); err != nil {
			t.Error(err)
		}
	}
}

// awaitsAddresses reports whether the walk that creates a chain's addresses has yet to reach an account.
func awaitsAddresses(s *State, id AccountID, chain string) bool {
	return s.Added != nil && slices.ContainsFunc(s.Added.Unaddressed, func(u Unaddressed) bool { return u.Chain == chain && u.From <= id })
}
