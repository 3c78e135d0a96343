package guardian

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/btcsuite/btcd/btcec/v2"
	"github.com/btcsuite/btcd/btcec/v2/schnorr"
	"github.com/btcsuite/btcd/wire"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/bitcoin"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

const usdt = "usdt.eth"

// escrowCluster is a servedCluster that offers escrow loans and has no bond guardians. Its Bitcoin is a scriptChain,
// so the real adapter reads it and btcd's script engine checks every spend.
type escrowCluster struct {
	*servedCluster
	chain            *scriptChain
	rpc, api         string
	cosigners        []*Guardian // three, of whom two suffice
	posted           []ledger.Cosign
	rejects          bool // the API answers every signature with an error
	lender, borrower plantest.Wallet
	liquidator       ledger.AccountID // the lender's account, which supplies 100,000 USDT
	id               ledger.AccountID // of the newest escrow
	opened           uint64
	termBlocks       uint64 // of the next escrow
}

func newEscrowCluster(t *testing.T, change ...func(*ledger.Genesis)) *escrowCluster {
	t.Helper()
	c := newUnfundedEscrowCluster(t, change...)
	c.lender, c.liquidator = c.depositor(plantest.LenderSeed)
	c.deposit(c.liquidator, usdt, "100000000000")
	c.minutes(3)
	return c
}

func newUnfundedEscrowCluster(t *testing.T, change ...func(*ledger.Genesis)) *escrowCluster {
	t.Helper()
	c := &escrowCluster{chain: newScriptChain(), termBlocks: escrow.MinBlocks, borrower: plantest.WalletOf(t, plantest.HolderSeed)}
	var dirs, keys []string
	for range 3 {
		dir := t.TempDir()
		key, err := MakeKey(dir)
		if err != nil {
			t.Fatal(err)
		}
		dirs, keys = append(dirs, dir), append(keys, key)
	}
	c.servedCluster = newServedCluster(t, func(g *ledger.Genesis) {
		p := &g.Params
		p.EscrowGuardians, p.EscrowQuorum, p.EscrowDebtCap, p.EscrowMaxLoan = slices.Sorted(slices.Values(keys)), 2, 90_000, 50_000
		p.EscrowLTV, p.EscrowLT, p.EscrowBonus, p.EscrowRateBps = 6_000, 7_000, 10_800, 3_000
		p.LowerSeconds = 60 // the delay of a vote for other guardians
		for _, f := range change {
			f(g)
		}
	})
	node, api := httptest.NewServer(c.chain), httptest.NewServer(c.withSignatures(c.handler()))
	t.Cleanup(node.Close)
	t.Cleanup(api.Close)
	c.rpc, c.api = node.URL, api.URL
	c.followScriptChain()
	for _, dir := range dirs {
		g, err := Create(dir, c.settings())
		c.ok(err)
		c.cosigners = append(c.cosigners, c.restart(g))
	}
	return c
}

func (c *escrowCluster) withSignatures(rest http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", rest)
	mux.HandleFunc("POST "+heartbeatPath, func(http.ResponseWriter, *http.Request) {})
	mux.HandleFunc("POST "+signaturesPath, func(w http.ResponseWriter, r *http.Request) {
		var signed ledger.Cosign
		err := json.NewDecoder(r.Body).Decode(&signed)
		c.set(func() {
			if err != nil || c.rejects {
				w.WriteHeader(http.StatusServiceUnavailable)
				return
			}
			c.posted = append(c.posted, signed)
		})
	})
	return mux
}

func (c *escrowCluster) followScriptChain() {
	c.chain.mine(c.chains[ledger.Bitcoin].Height())
	delete(c.chains, ledger.Bitcoin)
	p, _ := c.State.Chain(ledger.Bitcoin)
	adapter, err := bitcoin.New(bitcoin.Config{Chain: p, URL: c.rpc})
	c.ok(err)
	var cursor chains.Cursor
	c.bitcoin = func() (seen chains.Observations) {
		c.chain.mine(2)
		seen, cursor, err = readToTip(c.t.Context(), adapter, p.Name, plan.ChainView(c.State, p.Name), cursor)
		c.ok(err)
		return seen
	}
}

func (c *escrowCluster) settings() Settings {
	return Settings{Genesis: c.State.Cluster, Nodes: []string{c.api}, Bitcoin: c.rpc, Venues: []string{c.url + "/price/{asset}"}}
}

// restart returns an escrow guardian as a new process has it.
func (c *escrowCluster) restart(old *Guardian) *Guardian {
	c.t.Helper()
	g := c.reopen(old)
	c.ok(g.EnableCosigning())
	return g
}

// watcher returns a guardian that only watches, as those of bonds do, with a current snapshot.
func (c *escrowCluster) watcher() *Guardian {
	c.t.Helper()
	g := c.guardian(func(s *Settings) { *s = c.settings() })
	c.advances(g)
	return g
}

func (c *escrowCluster) minutes(n int) {
	c.t.Helper()
	for range n {
		c.minute()
	}
}

func (c *escrowCluster) escrow() ledger.Escrow {
	e, _ := c.State.Escrows.Get(c.id)
	return e
}

func (c *escrowCluster) wantPhase(phase ledger.EscrowPhase) {
	c.t.Helper()
	if e := c.escrow(); e.Phase != phase {
		c.t.Fatalf("the escrow is %s (%s%s), want %s", e.Phase, e.Code, e.Ending, phase)
	}
}

// open asks for 25,000 USDT against one bitcoin.
func (c *escrowCluster) open() {
	c.t.Helper()
	c.openIn(usdt)
}

func (c *escrowCluster) openIn(asset string) {
	c.t.Helper()
	g, cluster := c.State.Grammar(), c.State.ClusterName()
	payee, err := address.ParseCAIP10(plantest.EVMCAIP2 + ":" + plantest.Payee)
	c.ok(err)
	id := address.EscrowID(cluster, c.borrower.ID, c.opened)
	text := g.Render(&address.Command{
		Action: address.ActionOpenEscrow, Collateral: g.Amount("btc", oneBitcoin), Amount: g.Amount(asset, "25000000000"), Pool: asset,
		To: payee, MaxFee: g.Amount(asset, "10000000"), RefundTo: c.borrower.ID, Key: [32]byte(schnorr.SerializePubKey(c.borrower.Key.PubKey())),
		Blocks: c.termBlocks, Account: id, Signer: c.borrower.ID, Cluster: cluster, Nonce: c.opened, Expires: int64(c.State.Time() + 300),
	})
	sig, err := address.SignBIP322Simple(c.borrower.Key, address.Regtest, c.borrower.ID.Address, []byte(text))
	c.ok(err)
	if code := c.Run(ledger.Command{Intent: &ledger.Intent{Scheme: address.SchemeBIP322, Text: text, Signature: sig}}); code != ledger.OK {
		c.t.Fatalf("the escrow is rejected with %s", code)
	}
	c.id, c.opened = hex.EncodeToString(id[:]), c.opened+1
}

// fund confirms a coin at the escrow's address.
func (c *escrowCluster) fund(sats uint64) escrow.Coin {
	return escrow.Coin{Outpoint: c.chain.fund(c.escrow().Contract.OutputScript(), sats).String() + ":0", Sats: sats}
}

// lend takes a new escrow to the payout of its loan, and returns its anchor.
func (c *escrowCluster) lend() escrow.Coin {
	c.t.Helper()
	c.open()
	anchor := c.fund(wholeCoin)
	c.minutes(3)
	c.signs(c.cosigners[0])
	c.signs(c.cosigners[1])
	c.relay()
	c.minutes(2)
	c.wantPhase(ledger.EscrowActive)
	return anchor
}

// relay has a member attest the signatures that guardians have sent.
func (c *escrowCluster) relay() {
	c.t.Helper()
	for _, signed := range c.takePosted() {
		c.Say(0, ledger.KindCosign, signed)
	}
}

func (c *escrowCluster) takePosted() (posted []ledger.Cosign) {
	c.set(func() { posted, c.posted = c.posted, nil })
	return posted
}

// answer makes an escrow guardian look, and returns its report and the number of signatures that it has sent.
func (c *escrowCluster) answer(g *Guardian) (r Report, sent int) {
	c.t.Helper()
	c.set(func() { sent = -len(c.posted) })
	r = c.look(g)
	c.set(func() { sent += len(c.posted) })
	return r, sent
}

func (c *escrowCluster) signs(g *Guardian) {
	c.t.Helper()
	if r, sent := c.answer(g); sent == 0 || r.Escrows.alarm() != "" {
		c.t.Fatalf("the guardian has not signed: %+v", r.Escrows)
	}
}

func (c *escrowCluster) declines(g *Guardian, reason string) {
	c.t.Helper()
	if r, sent := c.answer(g); sent > 0 || !strings.Contains(r.Alarm, reason) {
		c.t.Fatalf("expected no signature because of %q, but %d were sent with the alarm %q", reason, sent, r.Alarm)
	}
}

// prices sets the price of bitcoin that the members attest, and the one that the guardians' venue quotes.
func (c *escrowCluster) prices(attested, market uint64) {
	c.oracle["btc"] = attested
	c.set(func() { c.market["BTC"] = market })
}

// liquidate has the lender liquidate the loan as soon as the ledger allows it. The watchers look meanwhile.
func (c *escrowCluster) liquidate(watchers ...*Guardian) {
	c.t.Helper()
	g, code, asset := c.State.Grammar(), ledger.OK, c.escrow().Contract.Terms.Asset
	id, err := hex.DecodeString(c.id)
	c.ok(err)
	for range 30 {
		if code = c.Run(c.Intent(c.lender, address.Command{
			Action: address.ActionLiquidate, Amount: g.MaxAmount(asset), Pool: asset, CollateralPool: "btc", Borrower: [16]byte(id),
			AutoWithdrawTo: c.lender.ID, MaxFee: g.Amount("btc", "0"),
		})); code == ledger.OK {
			c.Tick(1000)
			c.publish()
			return
		}
		c.minute()
		for _, w := range watchers {
			c.look(w)
		}
	}
	c.t.Fatalf("the liquidation is rejected with %s", code)
}

// cosign has two guardians sign the collection.
func (c *escrowCluster) cosign() {
	c.t.Helper()
	c.signs(c.cosigners[0])
	c.signs(c.cosigners[1])
	c.relay()
	c.wantPhase(ledger.EscrowCollecting)
}

// awaitUndo lets the guardians' hour pass.
func (c *escrowCluster) awaitUndo() {
	c.t.Helper()
	c.minutes(ledger.CosignMillis/60_000 + 1)
	c.wantPhase(ledger.EscrowActive)
}

func (c *escrowCluster) sign(key *btcec.PrivateKey, digests [][32]byte) (sigs []escrow.Signature) {
	c.t.Helper()
	for _, d := range digests {
		sig, err := schnorr.Sign(key, d[:])
		c.ok(err)
		sigs = append(sigs, escrow.Signature(sig.Serialize()))
	}
	return sigs
}

// clusterKey returns the cluster's key for the escrow, which must be of the first generation.
func (c *escrowCluster) clusterKey() *btcec.PrivateKey {
	c.t.Helper()
	contract := c.escrow().Contract
	child, err := address.DeriveTaproot(contract.Terms.KeyID(), c.ECDSA.PubKey().SerializeCompressed(), contract.Path)
	c.ok(err)
	var scalar btcec.ModNScalar
	scalar.SetBytes(&child.Delta)
	return btcec.PrivKeyFromScalar(scalar.Add(&c.ECDSA.Key))
}

func (c *escrowCluster) confirm(raw []byte, err error) {
	c.t.Helper()
	c.ok(err)
	tx := &wire.MsgTx{}
	c.ok(tx.Deserialize(bytes.NewReader(raw)))
	c.chain.mu.Lock()
	defer c.chain.mu.Unlock()
	c.ok(c.chain.accept(tx))
}

// collect has the cluster sign the collection, and confirms it.
func (c *escrowCluster) collect() {
	c.t.Helper()
	c.Tick(16_000)
	batch := c.escrow().Batch
	signing, err := c.State.DigestsOfEscrow(batch)
	c.ok(err)
	c.Say(0, ledger.KindEscrowSigned, ledger.EscrowSigned{Batch: batch, Signatures: c.sign(c.clusterKey(), signing.Digests)})
	c.confirm(c.escrow().SignedCollection())
}

// sweep confirms the borrower's spend of a coin. For a release, the cluster's key signs whatever the ledger says.
func (c *escrowCluster) sweep(leaf escrow.Leaf, coin escrow.Coin) {
	c.t.Helper()
	contract, coins := c.escrow().Contract, []escrow.Coin{coin}
	spend, err := contract.Sweep(leaf, coins, c.borrower.ID.Address, 2_000)
	c.ok(err)
	permits, err := contract.PermitDigests(coins)
	c.ok(err)
	c.confirm(spend.Finish(escrow.Signatures{Borrower: c.sign(c.borrower.Key, spend.Digests()), Cluster: c.sign(c.clusterKey(), permits)}))
}

func (c *escrowCluster) repay() {
	c.t.Helper()
	at, _ := c.State.AddressOf(c.id, ledger.Ethereum, ledger.PurposeRepay)
	c.chains[ledger.Ethereum].Deposit(at.Address, usdt, fixed.New(25_100_000_000))
}

// dropBlocks removes the newest blocks, so that the next ones form another branch.
func (c *escrowCluster) dropBlocks(above uint64) {
	c.chain.mu.Lock()
	defer c.chain.mu.Unlock()
	c.chain.blocks = c.chain.blocks[:above+1]
}

// invent makes the members attest one bitcoin under any ID, in the best block.
func (c *escrowCluster) invent(id, at string) {
	c.t.Helper()
	best := c.bitcoin().Head
	c.All(ledger.KindInflow, ledger.InflowFact{
		Chain: ledger.Bitcoin, ID: id, Address: at, Asset: "btc", Amount: fixed.New(wholeCoin), Height: best.Height, Block: best.Hash,
	})
}
