package ledger

import (
	"bytes"
	"crypto/ed25519"
	"encoding/hex"
	"slices"
	"strings"
	"testing"

	"github.com/btcsuite/btcd/btcutil/base58"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

func addChain() Proposal {
	return Proposal{Kind: ProposeChain, Text: "ICP is wanted", Add: &Addition{Chain: &ChainParam{Name: ICP, CAIP2: icpCAIP2, MinRate: 1, MaxRate: 1}}}
}

func addAsset() Proposal {
	return Proposal{Kind: ProposeAsset, Text: "ICP is wanted", Add: &Addition{
		Asset: &AssetParam{ID: "icp", Symbol: "ICP", Decimals: 8, Chain: ICP, Gas: icpFee},
		Pool: &PoolParam{
			Asset: "icp", Opt: 4500, S1: 400, S2: 30_000, RF: 2000, LTV: 5000, LT: 6000, Bonus: 10_500, LiqFee: 1000,
			MinSupply: fixed.New(100_000), MinBorrow: fixed.New(100_000), MinWithdraw: fixed.New(100_000),
		},
	}}
}

// twoChains has wallets of two chains more, and votes wait a minute.
func twoChains(g *Genesis) {
	g.Wallets, g.Params.SetSeconds = []string{icpCAIP2, solCAIP2}, 60
}

// A cluster of two chains lists the Internet Computer: chain and coin are voted on the same
// day. Accounts that existed before get their addresses in slices, and what one supplies
// there is collateral.
func TestChainByVote(t *testing.T) {
	c, _, borrower := lent(t, twoChains, soon)
	genesis, name := Marshal(c.s.Genesis), c.s.ClusterName()
	for i := range 2*addressSlice + 5 {
		c.open(ethWallet(100 + i))
	}
	// One is controlled by a wallet of a chain that is about to be listed.
	key := memberKey(7)
	sol := must(address.ParseCAIP10(solCAIP2 + ":" + address.SolanaAddress(key.Public().(ed25519.PublicKey))))
	asks := func(cmd address.Command) {
		t.Helper()
		id := address.AccountID(name, sol)
		text := c.text(borrower, cmd, func(cmd *address.Command) {
			cmd.Signer, cmd.Account, cmd.Nonce = sol, id, c.s.Accounts.at(hex.EncodeToString(id[:])).Nonce
		})
		in := &Intent{Scheme: address.SchemeSolana, Text: text, Signature: base58.Encode(ed25519.Sign(key, []byte(text)))}
		if code := c.run(Command{Intent: in}); code != OK {
			t.Fatalf("%s of a Solana wallet: %s", cmd.Action, code)
		}
	}
	asks(address.Command{Action: address.ActionOpenAccount})

	if code := c.propose(0, addAsset()); code != BadParam {
		t.Fatalf("an asset without a chain: %s", code)
	}
	c.carried(addChain())
	c.carried(addAsset())
	c.tick(59_000)
	if _, ok := c.s.Chain(ICP); ok || c.s.Added != nil {
		t.Fatal("in force before its time")
	}
	c.tick(1_000)
	if _, ok := c.s.Vault(ICP, address.RoleHot); !ok {
		t.Fatal("no vault on the new chain")
	}

	// The way to everybody's addresses: some ticks, the same for who joins in between.
	ids := c.s.Accounts.rw.Keys()
	count := func() (n int) {
		for _, id := range ids {
			w, ok := c.s.AddressOf(id, ICP, PurposeSupply)
			if ok != !c.s.Addressless(id, ICP) || ok && w.Account != id {
				t.Fatalf("account %s: address %v, said to wait %v", id, ok, c.s.Addressless(id, ICP))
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
	late := c.open(ethWallet(99))
	if _, ok := c.s.AddressOf(late, ICP, PurposeSupply); !ok {
		t.Error("a new account has no address on the new chain")
	}
	var snapshot bytes.Buffer
	if err := c.s.Encode(&snapshot); err != nil {
		t.Fatal(err)
	}
	whole := bytes.Clone(snapshot.Bytes())
	restored, err := ReadState(&snapshot)
	if err != nil {
		t.Fatal(err)
	}
	for range 3 {
		said := len(c.log)
		if was := count(); was < len(ids) {
			c.say(0, KindClock, Clock{Millis: c.s.Millis + 500})
			c.say(1, KindClock, Clock{Millis: c.s.Millis + 500})
			c.say(2, KindClock, Clock{Millis: c.s.Millis + 500})
			if now := count(); now > was+3*addressSlice {
				t.Errorf("%d accounts at once", now-was)
			}
		}
		for _, raw := range c.log[said:] {
			restored.Execute(raw)
		}
	}
	if got := count(); got != len(ids) || len(c.s.Added.Unaddressed) != 0 {
		t.Fatalf("%d of %d accounts have addresses, %+v", got, len(ids), c.s.Added.Unaddressed)
	}
	replayed := newCluster(t, twoChains, soon)
	var again bytes.Buffer
	taken := heightOf(t, whole)
	for _, raw := range c.log {
		replayed.s.Execute(raw)
		if replayed.s.Height == taken {
			if err := replayed.s.Encode(&again); err != nil {
				t.Fatal(err)
			}
		}
	}
	if !bytes.Equal(again.Bytes(), whole) {
		t.Error("replayed and snapshotted state differ")
	}
	if restored.Head != c.s.Head || replayed.s.Head != c.s.Head || !bytes.Equal(Marshal(restored), Marshal(c.s)) {
		t.Error("a replica that began with a snapshot, or a replay, comes to another state")
	}
	if !bytes.Equal(Marshal(c.s.Genesis), genesis) || c.s.ClusterName() != name {
		t.Error("the genesis changed")
	}

	// Supplied, and borrowed against.
	c.tick(15_000)
	if _, ok := c.s.Asset("icp"); !ok || !c.s.Pools.has("icp") {
		t.Fatalf("no asset: %+v", c.lastDecided())
	}
	x := numbered{c, 1_000}
	c.gas = func(a GasAsk) uint64 { return map[bool]uint64{true: icpFee, false: 80_000}[a.Chain == ICP] }
	price := func() {
		round := c.s.Time()/15 + 1
		c.tick(15_000)
		c.all(KindPrice, []PriceReport{{Asset: "btc", Round: round, Price: n("5000000000000"), Observed: c.s.Millis}, {Asset: "icp", Round: round, Price: n("500000000"), Observed: c.s.Millis}, {Asset: "usdt.eth", Round: round, Price: n("100000000"), Observed: c.s.Millis}})
	}
	c.all(KindHeight, []HeightReport{{Chain: ICP, Height: 1_000, Hash: "i"}})
	c.all(KindFee, []FeeReport{{Chain: ICP, Rate: 1}})
	price()
	old := ethWallet(100)
	f := c.inflowTo(accountOf(c, old), "icp", PurposeSupply, "100000000000")
	c.all(KindInflow, f)
	c.tick(1_000)
	x.lands(c.payment(), icpFee)
	if got := c.s.Inflows.at(f.ID); got.State != InflowCredited {
		t.Fatalf("a deposit to an old account: %+v", got)
	}
	price()
	if code := c.ask(old, c.borrowUSDT("1000000000")); code != OK {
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
	c, _, _ := lent(t, twoChains)
	if code := c.propose(0, addChain()); code != OK {
		t.Fatal(code)
	}
	chain := func(f func(*ChainParam)) Proposal { p := addChain(); f(p.Add.Chain); return p }
	asset := func(f func(*AssetParam, *PoolParam)) Proposal { p := addAsset(); f(p.Add.Asset, p.Add.Pool); return p }
	for name, tc := range map[string]struct {
		p    Proposal
		want string // of why
	}{
		"a chain that is listed":     {chain(func(c *ChainParam) { c.Name, c.CAIP2, c.Final, c.BlockSubsidy = Bitcoin, btcCAIP2, 6, 1 }), "already listed"},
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
			a.ID, p.Asset, a.Chain, a.Token = "tether", "tether", Ethereum, coreToken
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
		before := frame(c.s)
		if code := c.propose(1, tc.p); code != BadParam || frame(c.s) != before {
			t.Errorf("%s: %s, want %s and nothing changed", name, code, BadParam)
		}
		if err := c.s.MayAdd(*tc.p.Add); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s: %v, want %q in it", name, err, tc.want)
		}
	}
	both, bare, pool := addAsset(), addChain(), addAsset()
	both.Add.Chain, bare.Add, pool.Add.Asset = addChain().Add.Chain, nil, nil
	more := addChain()
	more.Pool = "btc"
	for _, p := range []Proposal{both, bare, pool, more, {Kind: ProposeSet, Text: "x", Changes: []Change{{Pool: "btc", Name: "ltv", Value: "7600"}}, Add: addChain().Add}} {
		if code := c.propose(1, p); code != Malformed {
			t.Errorf("%+v: %s", p, code)
		}
	}
}

// The 65th asset would not fit in a member's word about prices.
func TestAssetsAreLimited(t *testing.T) {
	c := newCluster(t, func(g *Genesis) {
		for len(g.Assets) < core.MaxAssets {
			a := g.Assets[2]
			a.ID, a.Token = "x"+hex.EncodeToString([]byte{byte(len(g.Assets))}), address.EthereumAddress([20]byte{byte(len(g.Assets))})
			g.Assets = append(g.Assets, a)
		}
	})
	p := addAsset()
	p.Add.Asset.Chain, p.Add.Asset.Token = Ethereum, address.EthereumAddress([20]byte{200})
	if err := c.s.MayAdd(*p.Add); err == nil || !strings.Contains(err.Error(), "listed assets has been reached") {
		t.Error(err)
	}
}

// An asset whose time comes before its chain's waits for it, and is refused once that failed.
func TestAssetWaitsForItsChain(t *testing.T) {
	c := newCluster(t, twoChains, func(g *Genesis) { g.Params.ProposalSeconds = 200 })
	c.tick(1000)
	if code := c.propose(0, addChain()); code != OK {
		t.Fatal(code)
	}
	c.carried(addAsset())
	c.leap(100)
	if c.s.Pools.has("icp") || !c.s.Ballots.has(addAsset().Hash().String()) {
		t.Fatalf("after its delay: %+v", c.lastDecided())
	}
	failed := &cluster{t: t, s: c.s.View(), keys: c.keys, seq: c.seq}
	failed.leap(200)
	failed.leap(20)
	if d := failed.lastDecided(); d.Proposal.Kind != ProposeAsset || d.How != DecidedRefused || d.Code != BadParam {
		t.Errorf("after the chain's vote expired: %+v", d)
	}
	c.yes(1, addChain())
	c.yes(2, addChain())
	c.leap(61)
	c.leap(20)
	if !c.s.Pools.has("icp") || len(c.s.Decided) != 2 {
		t.Errorf("after its chain came into force: %+v", c.s.Decided)
	}
	c.keygen()
	c.flip()
	if _, ok := c.s.Vault(ICP, address.RoleHot); !ok {
		t.Error("the first keys left out the chain that was voted in before")
	}
}

// Under rules 1 a vote on a chain is what it is to 6dae4d2: MALFORMED, whoever sends it.
func TestAdditionsUnderFirstRules(t *testing.T) {
	c := running(t, oldRules)
	stranger := &cluster{t: t, s: c.s, keys: []ed25519.PrivateKey{memberKey(50)}, seq: c.seq}
	for _, p := range []Proposal{addChain(), addAsset()} {
		before := frame(c.s)
		if code := c.propose(0, p); code != Malformed || frame(c.s) != before {
			t.Errorf("%s", code)
		}
		if code := stranger.propose(0, p); code != NotAllowed {
			t.Errorf("of a stranger: %s", code)
		}
	}
	if err := c.s.MayAdd(*addChain().Add); err == nil || !strings.Contains(err.Error(), "protocol version 2") {
		t.Error(err)
	}
	c.decide(c.rulesChange(2, false))
	c.tick(60_000)
	if code := c.propose(0, addChain()); code != OK {
		t.Errorf("after the rules rose: %s", code)
	}
	if !slices.ContainsFunc(c.s.Ballots.keys(), func(k string) bool { return k == addChain().Hash().String() }) {
		t.Error("no ballot")
	}
}
