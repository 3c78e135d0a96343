package guardian

import (
	"context"
	"encoding/hex"
	"fmt"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/chaintest"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// vigilChain is a chain in memory whose node can fail.
type vigilChain struct {
	*chaintest.Fake
	numbered     bool
	spends       []chains.SeenSpend // reported in addition
	forked       bool
	watchFails   error
	custodyFails error
}

func (c *vigilChain) Watch(ctx context.Context, v chains.View, cursor chains.Cursor) (chains.Observations, chains.Cursor, error) {
	if c.watchFails != nil {
		return chains.Observations{}, cursor, c.watchFails
	}
	if c.numbered { // The fake knows only nonces.
		v.Anchors = nil
	}
	o, next, err := c.Fake.Watch(ctx, v, cursor)
	o.Spends, o.Forked = append(o.Spends, c.spends...), c.forked
	return o, next, err
}

func (c *vigilChain) Custody(ctx context.Context, v chains.View, cursor chains.Cursor, ask chains.Ask) (chains.Held, error) {
	if c.custodyFails != nil {
		return chains.Held{}, c.custodyFails
	}
	return c.Fake.Custody(ctx, v, cursor, ask)
}

// vigil is a cluster with deposits on four chains, and a guardian who has a snapshot of them. Its
// Patience and Notice are an hour, and pass only through elapse.
type vigil struct {
	*apitest.Cluster
	t       *testing.T
	g       *Guardian
	chains  map[string]*vigilChain
	wallet  client.Signer
	account ledger.AccountID
	coin    string // the Bitcoin deposit
	excuse  string // passed to every look
}

// vigilDeposit is the amount in each pool, in base units. The ether pool holds a billion times as much.
const vigilDeposit = 1_000_000_000

func newVigil(t *testing.T) *vigil {
	t.Helper()
	w := &vigil{t: t, chains: map[string]*vigilChain{}}
	w.Cluster = apitest.NewWithKeys(t, func(g *ledger.Genesis) {
		ether := g.Pools[0]
		ether.Asset = "eth"
		g.Pools = append(g.Pools, ether)
	}, apitest.WithSolanaAndICP)
	nodes := httptest.NewServer(api.New(w.Cluster, api.Config{}))
	t.Cleanup(nodes.Close)
	v := w.View()
	var err error
	if w.g, err = Create(t.TempDir(), Settings{Genesis: v.Cluster, Nodes: []string{nodes.URL}, Patience: Duration(time.Hour), Notice: Duration(time.Hour)}); err != nil {
		t.Fatal(err)
	}
	w.g.injected = map[string]chains.Chain{}
	for _, p := range v.Chains {
		c := &vigilChain{Fake: chaintest.NewFake(chaintest.FakeConfig{Chain: p, Assets: v.Assets, Lag: 2}), numbered: ledger.Numbered(p.Name)}
		c.Mine(110)
		w.chains[p.Name], w.g.injected[p.Name] = c, c
	}
	w.open(nodes.URL)
	w.Say(ledger.KindFloat, ledger.FloatFact{Chain: ledger.Solana, Address: w.hot(ledger.Solana), Amount: fixed.New(10 * vigilDeposit)})
	w.attestHeights()
	w.depositCoin()
	w.depositElsewhere()
	w.snapshot()
	w.expect(verdictSound, "")
	return w
}

func (w *vigil) open(url string) {
	w.t.Helper()
	c, err := client.New(url, nil)
	if err != nil {
		w.t.Fatal(err)
	}
	v := w.View()
	wallet, err := client.NewWallet(&client.Pin{Cluster: v.ClusterName(), Chains: map[string]string{address.ChainBTC: apitest.BitcoinCAIP2, address.ChainETH: apitest.EthereumCAIP2}})
	if err != nil {
		w.t.Fatal(err)
	}
	w.wallet = wallet.SignerETH()
	if _, err := c.Open(w.t.Context(), w.wallet); err != nil {
		w.t.Fatal(err)
	}
	id := address.AccountID(v.ClusterName(), w.wallet.ID())
	w.account = hex.EncodeToString(id[:])
}

func (w *vigil) hot(chain string) string {
	vault, _ := w.View().Vault(chain, address.RoleHot)
	return vault.PaidAt()
}

func (w *vigil) depositAddress(chain string) string {
	at, _ := w.View().AddressOf(w.account, chain, ledger.PurposeSupply)
	return at.Address
}

// depositCoin makes a Bitcoin deposit that both the chain and the ledger have.
func (w *vigil) depositCoin() {
	btc, to := w.chains[ledger.Bitcoin], w.depositAddress(ledger.Bitcoin)
	w.coin = btc.Deposit(to, "btc", fixed.New(vigilDeposit))
	btc.Mine(1)
	w.Say(ledger.KindInflow, ledger.InflowFact{Chain: ledger.Bitcoin, ID: w.coin, Address: to, Asset: "btc", Amount: fixed.New(vigilDeposit), Height: btc.Height(), Block: "block"})
	btc.Mine(20)
	w.attestHeights()
}

// depositElsewhere fills the other pools, has the deposits swept, and funds the vaults accordingly.
func (w *vigil) depositElsewhere() {
	w.t.Helper()
	assets := []string{"eth", "usdt.eth", "sol", "usdc.sol", "icp", "usdc.icp"}
	w.refresh()
	for _, id := range assets {
		a, _ := w.View().Asset(id)
		tip, _ := w.View().Tips.Get(a.Chain)
		f := ledger.InflowFact{Chain: a.Chain, ID: id, Address: w.depositAddress(a.Chain), Asset: id, Amount: fixed.New(vigilDeposit), Height: tip.Height, Block: "block"}
		if id == "eth" {
			f.ID, f.Amount = ledger.NativeID(f.Address, f.Height), fixed.New(vigilDeposit*vigilDeposit)
		}
		w.Say(ledger.KindInflow, f)
	}
	for range 6 {
		w.refresh()
		w.Settle()
	}
	v := w.View()
	for _, id := range assets {
		a, _ := v.Asset(id)
		if p, _ := v.Pools.Get(id); p.Cash.IsZero() {
			w.t.Fatalf("the deposit of %s was not credited", id)
		}
		w.chains[a.Chain].Deposit(w.hot(a.Chain), id, v.Books(id))
	}
	w.mine()
}

// refresh attests the prices, fee rates and recent block that planning needs.
func (w *vigil) refresh() {
	w.Tick(time.Second)
	w.Prices(map[string]uint64{"btc": 50_000, "eth": 2_500, "usdt.eth": 1, "sol": 100, "usdc.sol": 1, "icp": 5, "usdc.icp": 1})
	w.Say(ledger.KindFee, []ledger.FeeReport{
		{Chain: ledger.Bitcoin, Rate: 1_000}, {Chain: ledger.Ethereum, Rate: 1e9, Tip: 1e9}, {Chain: ledger.ICP, Rate: 1}, {Chain: ledger.Solana, Rate: 1, Tip: 1},
	})
	recent, _ := w.View().Blocks.Get(ledger.Solana)
	w.Say(ledger.KindRecent, ledger.RecentFact{Chain: ledger.Solana, Height: recent.Height + ledger.RecentEvery, Hash: apitest.USDCMint})
}

// mine makes every waiting transaction final, and brings each chain beyond its attested height.
func (w *vigil) mine() {
	for name, c := range w.chains {
		attested, _ := w.View().Tips.Get(name)
		c.Mine(int(attested.Height-min(attested.Height, c.Height())) + 7)
	}
}

// attestHeights has the members attest the newest final block of each chain.
func (w *vigil) attestHeights() {
	for name, c := range w.chains {
		w.Say(ledger.KindHeight, []ledger.HeightReport{{Chain: name, Height: c.Height() - 2, Hash: "block"}})
	}
}

// snapshot gives the guardian the cluster's state as its snapshot.
func (w *vigil) snapshot() { w.g.books, w.g.replayed = w.View(), nil }

// deliverLog gives the guardian the cluster's state as its replayed state.
func (w *vigil) deliverLog() { w.g.replayed = w.View() }

// withdraw has a withdrawal planned and returns its batch.
func (w *vigil) withdraw(asset, to string, units uint64) ledger.Batch {
	w.t.Helper()
	w.refresh()
	v := w.View()
	a, _ := v.Asset(asset)
	p, _ := v.Chain(a.Chain)
	payee, _ := address.SplitCAIP10(p.CAIP2 + ":" + to)
	account, _ := v.Accounts.Get(w.account)
	grammar := v.Grammar()
	text := grammar.Render(&address.Command{
		Action: address.ActionWithdraw, Pool: asset, Amount: grammar.Amount(asset, fmt.Sprint(units)), To: payee, MaxFee: grammar.Amount(asset, fmt.Sprint(units/10)),
		Account: address.AccountID(v.ClusterName(), w.wallet.ID()), Signer: w.wallet.ID(), Cluster: v.ClusterName(), Nonce: account.Nonce, Expires: int64(v.Time() + 300),
	})
	signature, err := w.wallet.Sign(text)
	if err != nil {
		w.t.Fatal(err)
	}
	command := ledger.Marshal(ledger.Command{Intent: &ledger.Intent{Text: text, Scheme: w.wallet.Scheme(), Signature: signature}})
	if o, err := w.Submit(w.t.Context(), command); err != nil || o.Code != ledger.OK {
		w.t.Fatal(o, err)
	}
	for range 12 {
		w.Tick(5 * time.Second)
		w.refresh()
		for id, b := range w.View().Batches.All() {
			if _, old := v.Batches.Get(id); !old && b.Chain == a.Chain {
				return b
			}
		}
	}
	w.t.Fatalf("the withdrawal of %s was not planned", asset)
	return ledger.Batch{}
}

// rob takes base units from a hot vault without using a nonce, number or marker.
func (w *vigil) rob(asset string, units fixed.Int) {
	a, _ := w.View().Asset(asset)
	w.chains[a.Chain].Rob(w.hot(a.Chain), asset, units)
	w.mine()
}

// elapse moves everything that the guardian has recorded more than an hour into the past.
func (w *vigil) elapse() {
	w.t.Helper()
	const by = -61 * time.Minute
	r, err := w.g.lastLook()
	if err != nil {
		w.t.Fatal(err)
	}
	r.Time, r.Began = r.Time.Add(by), r.Began.Add(by)
	for key, d := range r.Doubts {
		d.Since = d.Since.Add(by)
		r.Doubts[key] = d
	}
	if err := writeJSON(w.g.at(lookFile), r); err != nil {
		w.t.Fatal(err)
	}
	var n notice
	if readJSON(w.g.at(noticeFile), &n) != nil {
		return
	}
	n.Since = n.Since.Add(by)
	if err := writeJSON(w.g.at(noticeFile), n); err != nil {
		w.t.Fatal(err)
	}
}

// expect makes a look and checks its verdict, its reason, and that evidence exists only after a theft.
func (w *vigil) expect(want verdict, reason string) finding {
	w.t.Helper()
	f, err := w.g.inspect(w.t.Context(), w.g.latest(), w.excuse)
	if err != nil || f.verdict != want || !strings.Contains(f.reason, reason) {
		w.t.Fatalf("verdict %d (%s), want %d (%s): %v", f.verdict, f.reason, want, reason, err)
	}
	if _, err := os.Stat(w.g.at(theftFile)); (err == nil) != (want == verdictTheft) {
		w.t.Fatalf("evidence with verdict %d: %v", want, err)
	}
	return f
}

// expectTheft checks that a loss is unproven at first, and a theft once Patience has passed.
func (w *vigil) expectTheft(reason string) *Theft {
	w.t.Helper()
	w.expect(verdictUnproven, reason)
	w.elapse()
	return w.expect(verdictTheft, reason).theft
}

// expectUnproven checks that a loss or a failure stays unproven after Patience.
func (w *vigil) expectUnproven(reason string) {
	w.t.Helper()
	for range 2 {
		w.expect(verdictUnproven, reason)
		w.elapse()
	}
	w.expectRefusal("has not found a theft")
}

// expectRefusal checks why the guardian may not sign a slash. An empty reason means that it may.
func (w *vigil) expectRefusal(reason string) {
	w.t.Helper()
	if err := w.g.maySlash(); (err == nil) != (reason == "") || err != nil && !strings.Contains(err.Error(), reason) {
		w.t.Fatalf("maySlash: %v, want %q", err, reason)
	}
}

// spendOf returns the spend of a coin or nonce in the last look.
func (w *vigil) spendOf(chain, anchor string) chains.SeenSpend {
	w.t.Helper()
	spends := w.g.observed[chain].Spends
	i := slices.IndexFunc(spends, func(p chains.SeenSpend) bool { return p.Anchor == anchor })
	if i < 0 {
		w.t.Fatalf("no spend of %s was observed", anchor)
	}
	return spends[i]
}
