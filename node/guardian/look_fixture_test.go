package guardian

import (
	"crypto/ed25519"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/chaintest"
	"github.com/coffer-network/coffer/internal/testsig"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/internal/logarchive"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

const (
	oneBitcoin = "100000000"
	tenEther   = "10000000000000000000"
)

// listedLater is a token that exists on the chain, but not in the genesis.
var listedLater = ledger.AssetParam{ID: "usdc.eth", Chain: ledger.Ethereum, Token: "0x1111111111111111111111111111111111111111"}

// servedCluster is a real ledger on two chains in memory, whose members attest what they see. An
// HTTP server offers its log, its snapshots and the market's prices.
type servedCluster struct {
	*plantest.Cluster
	t       *testing.T
	chains  map[string]*chaintest.Fake
	cursors map[string]chains.Cursor
	url     string
	// bitcoin, if set, replaces that chain in memory. It mines, and returns what the members see.
	bitcoin func() chains.Observations

	signers []ed25519.PrivateKey // who certifies new pages
	oracle  map[string]uint64    // what the members report, in USD by asset
	distort func(body any) any   // if set, changes what the members attest about the chains
	archive *ledger.State        // the state after the last archived entry
	pending []logarchive.Entry

	regularSigners []ed25519.PrivateKey // if set, who certifies the pages that name a regular state root
	mergesAllPages bool                 // pages do not end at the last regular state root

	mu       sync.Mutex // guards the remaining fields, which the server reads
	log      *logarchive.Store
	snapshot snapshot
	market   map[string]uint64 // USD by symbol
	time     time.Time
	noLog    bool
	links    [][]byte // the archive's segments, as a node serves them
	noLinks  bool
}

func newServedCluster(t *testing.T, change ...func(*ledger.Genesis)) *servedCluster {
	t.Helper()
	etherPool := func(g *ledger.Genesis) {
		pool := g.Pools[0]
		pool.Asset = "eth"
		g.Pools = slices.Insert(g.Pools, 1, pool)
	}
	c := &servedCluster{
		Cluster: plantest.Running(t, append(change, etherPool)...), t: t,
		chains: map[string]*chaintest.Fake{}, cursors: map[string]chains.Cursor{},
		oracle: map[string]uint64{"btc": 50_000, "eth": 2_500, "ltc": 100, "usdt.eth": 1},
		market: map[string]uint64{"BTC": 50_000, "ETH": 2_500, "LTC": 100, "USDT": 1},
	}
	var err error
	c.archive, err = ledger.NewState(c.State.Genesis)
	c.ok(err)
	c.signers = c.Keys
	c.dropLog()
	for _, p := range c.State.Chains {
		c.chains[p.Name] = chaintest.NewFake(chaintest.FakeConfig{
			Chain: p, Assets: append([]ledger.AssetParam{listedLater}, c.State.Assets...), Lag: 2, Verify: func(chains.ToSign, chains.Signature) bool { return true },
		})
		c.chains[p.Name].Mine(200)
	}
	for _, vault := range plan.ChainView(c.State, ledger.Ethereum).Vaults {
		c.chains[ledger.Ethereum].Deposit(vault, "eth", fixed.MustParse(tenEther))
	}
	server := httptest.NewServer(c.handler())
	t.Cleanup(server.Close)
	c.url = server.URL
	c.minute()
	return c
}

func (c *servedCluster) ok(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// set changes what the server offers.
func (c *servedCluster) set(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
}

func (c *servedCluster) now() (t time.Time) {
	c.set(func() { t = c.time })
	return t
}

func (c *servedCluster) handler() http.Handler {
	genesis := hex.EncodeToString(ledger.Marshal(c.State.Genesis))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c.mu.Lock()
		defer c.mu.Unlock()
		symbol, isPrice := strings.CutPrefix(r.URL.Path, "/price/")
		segment, isSegment := strings.CutPrefix(r.URL.Path, segmentPath)
		number, _ := strconv.Atoi(segment)
		switch {
		case isPrice:
			_ = json.NewEncoder(w).Encode(map[string]any{"asset": symbol, "price": fmt.Sprint(c.market[symbol]), "time": c.time})
		case r.URL.Path == "/v1/genesis":
			_ = json.NewEncoder(w).Encode(map[string]string{"genesis": genesis})
		case r.URL.Path == "/v1/books" && c.snapshot.state != nil:
			_ = ledger.WriteBooks(w, c.snapshot.state, c.snapshot.cert)
		case r.URL.Path == logarchive.Path && !c.noLog:
			c.log.ServeHTTP(w, r)
		case isSegment && !c.noLinks && 0 < number && number <= len(c.links):
			_, _ = w.Write(c.links[number-1])
		default:
			http.NotFound(w, r)
		}
	})
}

// dropLog makes the server forget the log so far.
func (c *servedCluster) dropLog() {
	c.t.Helper()
	log, err := logarchive.Open(c.t.TempDir())
	c.ok(err)
	c.set(func() { c.log = log })
}

func signedBy(keys []ed25519.PrivateKey, a ledger.Approval) ledger.Certificate {
	cert := ledger.Certificate{Approval: a}
	for _, k := range keys {
		cert.Signatures = append(cert.Signatures, ledger.SignApproval(k, a))
	}
	return cert
}

func approvalOf(s *ledger.State) ledger.Approval {
	return ledger.Approval{
		Cluster: s.Cluster, Epoch: s.Epoch().Number, Height: s.Height, Head: s.Head, RootHeight: s.RootHeight, Root: s.Root, Members: s.Epoch().MembersHash(),
	}
}

// collect turns the commands that the ledger has applied into entries.
func (c *servedCluster) collect() {
	for _, command := range c.Log {
		previous := c.archive.Archive
		r := c.archive.ExecuteWith(command, testsig.Verdicts{})
		c.pending = append(c.pending, logarchive.Entry{Header: r.Header, Command: command})
		if r.Archived != nil {
			c.set(func() { c.links = append(c.links, link{previous, r.Archived}.encode()) })
		}
	}
	c.Log = nil
}

// nextPage certifies the entries since the last page.
func (c *servedCluster) nextPage() logarchive.Page {
	c.collect()
	p := logarchive.Page{Entries: c.pending, Certificate: signedBy(c.signers, approvalOf(c.archive))}
	if c.regularSigners != nil && c.archive.RootHeight == c.archive.Rooting.Regular {
		p.Certificate = signedBy(c.regularSigners, p.Certificate.Approval)
	}
	for i, flip := range c.archive.Flips {
		p.Activations = append(p.Activations, logarchive.Activation{Epoch: c.archive.Epochs[i+1], Certificate: flip})
	}
	c.pending = nil
	return p
}

// publish offers the new entries. Like a node, it offers a snapshot only if all members have signed.
func (c *servedCluster) publish() {
	c.t.Helper()
	p := c.nextPage()
	c.ok(c.log.Append(p))
	if !c.mergesAllPages {
		c.log.EndPagesAtRoot(c.archive.Rooting.Regular)
	}
	under, err := c.archive.BooksUnder(p.Certificate)
	c.ok(err)
	c.set(func() {
		if c.time, c.snapshot = ledgerTime(c.State), (snapshot{}); p.Certificate.Strong(under.Epoch()) {
			c.snapshot = snapshot{under, p.Certificate}
		}
	})
}

// minute runs the cluster until it has a new root, and publishes the log.
func (c *servedCluster) minute() {
	c.t.Helper()
	for range 4 {
		c.round()
		c.Tick(15_000)
	}
	c.publish()
}

// round signs and mines what is planned, and has the members attest the chains and the prices.
func (c *servedCluster) round() {
	c.t.Helper()
	for _, b := range c.Live() {
		if chain := c.chains[b.Chain]; chain != nil && b.Kind == ledger.BatchPay && b.Spent == nil {
			u, err := chain.Build(b.Newest())
			c.ok(err)
			raw, err := chain.Finish(u, make([]chains.Signature, len(u.Inputs)))
			c.ok(err)
			_ = chain.Broadcast(c.t.Context(), raw.Bytes) // It may be there already, or lack its gas.
		}
	}
	seen := map[string]chains.Observations{}
	for name, chain := range c.chains {
		chain.Mine(2)
		for first := true; first || seen[name].Behind+seen[name].Again > 0; first = false {
			var err error
			seen[name], c.cursors[name], err = chain.Watch(c.t.Context(), plan.ChainView(c.State, name), c.cursors[name])
			c.ok(err)
		}
		for i := range seen[name].Inflows {
			if !c.State.Has(ledger.EtherDuringSweeps) { // The members of such a cluster run a release without this field.
				seen[name].Inflows[i].Fact.Balance = fixed.Int{}
			}
		}
	}
	if c.bitcoin != nil {
		seen[ledger.Bitcoin] = c.bitcoin()
	}
	var reports []ledger.PriceReport
	for _, a := range c.State.Assets {
		reports = append(reports, ledger.PriceReport{
			Asset: a.ID, Round: c.State.Time() / 15, Price: fixed.New(c.oracle[a.ID] * 100_000_000), Observed: c.State.Millis,
		})
	}
	c.Some(3, ledger.KindPrice, reports)
	for _, key := range c.Keys[:3] {
		for _, s := range plan.Attestations(c.State, plan.World{Self: plantest.IDOf(key), Seen: seen, CaughtUp: true, FeeEveryMillis: 60_000}) {
			if c.Seq++; c.distort != nil {
				s.Body = c.distort(s.Body)
			}
			c.Run(ledger.Command{Attestation: testsig.Attest(key, c.State.Cluster, c.Seq, s.Kind, s.Body)})
		}
	}
}

// depositor opens an account and returns its wallet.
func (c *servedCluster) depositor(seed int) (plantest.Wallet, ledger.AccountID) {
	w := plantest.WalletOf(c.t, seed)
	return w, c.Open(w)
}

func (c *servedCluster) deposit(account ledger.AccountID, asset, units string) string {
	a, _ := c.State.Asset(asset)
	at, _ := c.State.AddressOf(account, a.Chain, ledger.PurposeSupply)
	return c.chains[a.Chain].Deposit(at.Address, asset, fixed.MustParse(units))
}

// withdraw asks for 0.1 BTC.
func (c *servedCluster) withdraw(w plantest.Wallet) {
	c.t.Helper()
	g := c.State.Grammar()
	c.Ask(w, address.Command{
		Action: address.ActionWithdraw, Pool: "btc", Amount: g.Amount("btc", "10000000"), To: plantest.WalletOf(c.t, 99).ID, MaxFee: g.Amount("btc", "10000"),
	})
}

func (c *servedCluster) vote(p ledger.Proposal) {
	c.t.Helper()
	c.Some(3, ledger.KindVote, ledger.Vote{Hash: p.Hash(), Proposal: &p, Yes: true})
}

// guardian returns a new guardian with all checks, and no patience.
func (c *servedCluster) guardian(change ...func(*Settings)) *Guardian {
	c.t.Helper()
	s := Settings{Genesis: c.State.Cluster, Nodes: []string{c.url}, Venues: []string{c.url + "/price/{asset}"}}
	for _, f := range change {
		f(&s)
	}
	g, err := Create(c.t.TempDir(), s)
	c.ok(err)
	return c.reopen(g)
}

// reopen returns the guardian of the same directory, as another process has it.
func (c *servedCluster) reopen(old *Guardian) *Guardian {
	c.t.Helper()
	g, err := Open(old.dir)
	c.ok(err)
	g.clock, g.wait, g.injected = c.now, time.Hour, map[string]chains.Chain{}
	for name, chain := range c.chains {
		g.injected[name] = chain
	}
	return g
}

// funded returns a guardian whose snapshot has a deposit of one bitcoin.
func (c *servedCluster) funded() (*Guardian, plantest.Wallet, ledger.AccountID) {
	c.t.Helper()
	g := c.guardian()
	c.advances(g)
	w, account := c.depositor(plantest.HolderSeed)
	c.deposit(account, "btc", oneBitcoin)
	c.minute()
	c.minute()
	if r := c.advances(g); r.Claims != 100_000_000 {
		c.t.Fatalf("the claims are %d sats after a deposit of one bitcoin", r.Claims)
	}
	return g, w, account
}

func (c *servedCluster) look(g *Guardian) Report {
	c.t.Helper()
	r, err := g.Look(c.t.Context())
	c.ok(err)
	return r
}

// advances checks that one look makes the cluster's newest root the guardian's snapshot, without an alarm.
func (c *servedCluster) advances(g *Guardian) Report {
	c.t.Helper()
	r := c.look(g)
	if r.Root != c.State.Root || r.Alarm != "" || r.Waiting != "" {
		c.t.Fatalf("the books are not at height %d: %+v", c.State.RootHeight, r)
	}
	return r
}

// stops checks that a look keeps the guardian's snapshot below the newest root, gives the reason and finds no theft.
func (c *servedCluster) stops(g *Guardian, reason string) Report {
	c.t.Helper()
	r := c.look(g)
	if r.Root == c.State.Root || r.Theft != nil || !strings.Contains(r.Alarm+r.Waiting, reason) {
		c.t.Fatalf("expected the books to stop because of %q: %+v", reason, r)
	}
	return r
}
