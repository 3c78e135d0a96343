// Package apitest provides an in-memory cluster for testing the API and its clients. It
// implements api.Backend on top of the real ledger, and holds the private keys of its members
// and its master keys.
//
// Every balance that it reports is computed by ledger.Execute. It has no consensus, threshold
// signing or chains: all members attest deposits and payouts as if they had observed them.
package apitest

import (
	"crypto/ed25519"
	"encoding/hex"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/coffer-network/coffer/internal/ledgerdriver"
	"github.com/coffer-network/coffer/internal/testsig"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/history"
	"github.com/coffer-network/coffer/node/internal/archive"
	"github.com/decred/dcrd/dcrec/secp256k1/v4"
)

// Chains of the test cluster.
const (
	BitcoinCAIP2  = ledgerdriver.BitcoinCAIP2
	EthereumCAIP2 = ledgerdriver.EthereumCAIP2
	Token         = ledgerdriver.USDTContract
)

const seeds ledgerdriver.Seeds = "apitest"

// Cluster is one replica whose commands are applied as they come.
type Cluster struct {
	Penniless bool // the vault has nothing to send: whoever tries a payment sees it fail

	t       testing.TB
	genesis ledger.Genesis       // before the members
	members []ed25519.PrivateKey // sorted by id
	master  ledgerdriver.MasterKeys

	mu      sync.Mutex
	state   *ledger.State
	view    *ledger.State
	applied chan struct{} // closed at the next command
	seq     uint64
	blocks  uint64
	stop    *stop
	status  api.NodeStatus
	running []client.Session
	signed  map[uint64][]client.SignedSession
	sent    map[uint64][]client.SentTransaction
	seen    map[ledger.AccountID][]client.Sighting
	paid    map[string]payment // ether, by transaction

	releases [][]byte // of escrows, as broadcast

	reported sync.Map // api.ReportedBalance by holding

	history  *history.Store
	archive  *archive.Store
	archived []Archiving
	log      [][]byte   // commands since genesis
	replicas []*Cluster // other nodes that apply them
	leader   *Cluster   // of a replica; nil: this is it
}

type payment struct {
	to     string
	height uint64
}

// stop holds up Submit.
type stop struct {
	err   error         // given at once
	until chan struct{} // waited for
}

// New is a cluster whose genesis alone is applied: no keys yet. change alters
// the genesis first.
func New(t testing.TB, change ...func(*ledger.Genesis)) *Cluster {
	t.Helper()
	g := genesis()
	for _, f := range change {
		f(&g)
	}
	return of(t, g)
}

func of(t testing.TB, g ledger.Genesis) *Cluster {
	t.Helper()
	c := &Cluster{
		t: t, genesis: g, applied: make(chan struct{}), blocks: 100,
		signed: map[uint64][]client.SignedSession{}, seen: map[ledger.AccountID][]client.Sighting{}, paid: map[string]payment{},
		status: api.NodeStatus{Name: "node-1", Version: "test", Role: "leader", Leader: "node-1"},
	}
	keys, members := seeds.Members(4, "operator node-")
	for i, m := range members {
		m.Addr = fmt.Sprintf("/ip4/127.0.0.1/tcp/%d", 4101+i)
		g.Epoch.Members = append(g.Epoch.Members, m)
	}
	c.members, c.status.Member = keys, members[0].ID
	c.master = ledgerdriver.MasterKeys{ECDSA: seeds.Secp256k1("ecdsa", 0), Ed25519: seeds.Ed25519("ed25519", 0), Seeds: seeds}
	s, err := ledger.NewState(g)
	if err != nil {
		t.Fatalf("test genesis: %v", err)
	}
	c.state, c.view = s, s.Frozen()
	c.history = history.Open(history.Config{Cluster: s.Cluster})
	c.archive = archive.Open(os.DevNull, slog.New(slog.DiscardHandler), func() {}) // It is never synced, so it stays in memory.
	return c
}

// NewWithKeys is New with keys in force, prices, fee rates and chain heights:
// BTC at $50,000, ETH at $2,500, USDT at $1.
func NewWithKeys(t testing.TB, change ...func(*ledger.Genesis)) *Cluster {
	t.Helper()
	return New(t, change...).withKeys()
}

// NewWithUSDC is NewWithKeys with a third pool, usdc.eth at $1, whose collateral
// is taken at a bonus of 18 %.
func NewWithUSDC(t testing.TB) *Cluster {
	t.Helper()
	g := genesis()
	usdc := g.Assets[2]
	usdc.ID, usdc.Symbol, usdc.Token = "usdc.eth", "USDC", "0xe7f1725E7734CE288F8367e1Bb143E90bb3F0512"
	pool := g.Pools[1]
	pool.Asset, pool.Bonus = usdc.ID, 11_800
	g.Assets, g.Pools = slices.Insert(g.Assets, 2, usdc), slices.Insert(g.Pools, 1, pool)
	c := of(t, g).withKeys()
	c.Prices(map[string]uint64{usdc.ID: 1})
	return c
}

func (c *Cluster) withKeys() *Cluster {
	c.t.Helper()
	c.Tick(time.Second)
	c.Tick(time.Second)
	c.activateNext()
	c.Tick(20 * time.Second)
	c.Say(ledger.KindHeight, []ledger.HeightReport{{Chain: "btc", Height: 100, Hash: "b"}, {Chain: "eth", Height: 100, Hash: "e"}})
	c.Say(ledger.KindFee, []ledger.FeeReport{{Chain: "btc", Rate: 1_000}, {Chain: "eth", Rate: 1_000_000_000, Tip: 1_000_000_000}})
	c.Prices(map[string]uint64{"btc": 50_000, "eth": 2_500, "usdt.eth": 1})
	ledgerdriver.FundFloats(c.View(), "eth", ether, c.Say)
	c.startBase()
	c.startLitecoin()
	return c
}

var ether = fixed.New(1_000_000_000_000_000_000)

func genesis() ledger.Genesis {
	pool := ledger.PoolParam{Opt: 8000, S1: 400, S2: 6000, RF: 1000, LTV: 7500, LT: 8000, Bonus: 10500}
	g := ledgerdriver.Genesis(ledgerdriver.Pool("btc", 10_000, pool), ledgerdriver.Pool("usdt.eth", 1_000_000, pool))
	g.Name, g.Assets[2].Gas = "coffer-test-1", 65_000
	g.Chains = []ledger.ChainParam{
		{Name: "btc", CAIP2: BitcoinCAIP2, Final: 6, Sweep: 1, MinRate: 1_000, MaxRate: 50_000, BlockSubsidy: 5_000_000_000},
		{Name: "eth", CAIP2: EthereumCAIP2, Sweep: 1, MinRate: 1, MaxRate: 10_000_000_000, MinTip: 1, Float: ether},
	}
	return g
}

// Drill is what operators print who signed with backups of the KeyShares in force.
func (c *Cluster) Drill(name string) client.Drilled {
	v := c.View()
	d := client.Drilled{Name: name, Signatures: map[string]string{}}
	for _, k := range v.Keys.All() {
		d.Signatures[k.ID] = hex.EncodeToString(c.master.Sign(k.ID, ledger.DrillMessage(v.Cluster, k.ID, k.Epoch, name)))
	}
	return d
}

// PrivateKey is the private half of one of the cluster's own addresses: what a
// quorum's sessions compute with, here in one place.
func (c *Cluster) PrivateKey(p address.Path) *secp256k1.PrivateKey {
	c.t.Helper()
	delta, err := address.Delta(address.KeyECDSA, ledger.KeyECDSA1, c.master.ECDSA.PubKey().SerializeCompressed(), p)
	if err != nil {
		c.t.Fatal(err)
	}
	return ledgerdriver.ChildKey(c.master.ECDSA, delta)
}

// flip certifies the opened epoch.
func (c *Cluster) flip() {
	v := c.View()
	if v.Opening == nil {
		c.t.Fatal("the test cluster opened no epoch")
		return
	}
	c.say(c.members[0], ledger.KindFlip, ledgerdriver.CertifyOpening(v, c.members[:v.Epoch().Q()]))
}

// EIP712 sets whether requests may be signed by that scheme, as a vote would.
func (c *Cluster) EIP712(on bool) { c.Params(func(p *ledger.Params) { p.EIP712 = on }) }

// Params sets parameters of the whole cluster at once, as votes would after
// days.
func (c *Cluster) Params(change func(*ledger.Params)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(&c.state.Params)
	c.view = c.state.Frozen()
}

// Insure makes an account the insurance account, as a vote would.
func (c *Cluster) Insure(account ledger.AccountID) {
	c.Params(func(p *ledger.Params) { p.Insurance = []ledger.AccountID{account} })
}

// Stop has a FactQuorum vote for a flag, which is in force at once. pool "" is
// the whole cluster.
func (c *Cluster) Stop(pool string, flag ledger.Flag) {
	c.t.Helper()
	c.vote(c.View().Epoch().FactQuorum, ledger.Proposal{Kind: ledger.ProposeStop, Text: "test", Pool: pool, Flag: flag})
}

// Say has every member attest body, and expects OK of each.
func (c *Cluster) Say(kind ledger.Kind, body any) {
	c.t.Helper()
	for _, k := range c.members {
		if code := c.say(k, kind, body); code != ledger.OK && code != ledger.DuplicateInflow {
			c.t.Fatalf("attest %v %+v: %s", kind, body, code)
		}
	}
}

func (c *Cluster) say(k ed25519.PrivateKey, kind ledger.Kind, body any) ledger.Code {
	c.mu.Lock()
	defer c.mu.Unlock()
	attest := func(k ed25519.PrivateKey, kind ledger.Kind, body any) ledger.Code {
		c.seq++
		a := testsig.Attest(k, c.state.Cluster, c.seq, kind, body)
		return c.execute(ledger.Marshal(ledger.Command{Attestation: a})).Code
	}
	code := attest(k, kind, body)
	for of, ask := range ledgerdriver.GasAsks(c.state) { // members' nodes answer at once
		need, _ := c.EstimateGas(c.t.Context(), ask)
		for _, k := range c.members {
			attest(k, ledger.KindGas, []ledger.GasReport{{Of: of, Gas: need}})
		}
	}
	return code
}

// Quench has the members go on from the present state by hand.
func (c *Cluster) Quench() {
	c.t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	next, err := c.state.AfterQuench(nil)
	if err != nil {
		c.t.Fatal(err)
	}
	cert := ledgerdriver.Certify(c.state.QuenchApproval(next), c.members)
	if _, err := c.state.Quench(cert, nil); err != nil {
		c.t.Fatal(err)
	}
	c.view = c.state.Frozen()
}

// FoldRoot applies commands that say nothing up to the next height that folds a root.
func (c *Cluster) FoldRoot() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.execute(nil).Header.Height%ledger.RootInterval != 0 {
	}
}

func (c *Cluster) execute(raw []byte) ledger.Result {
	recorder := history.NewRecorder(c.state.Frozen())
	r := c.state.ExecuteWith(raw, testsig.Verdicts{})
	before := c.view
	c.view = c.state.Frozen()
	if r.Archived != nil {
		c.archive.Add(before.Archive, r.Archived, c.view.Millis)
		c.archived = append(c.archived, Archiving{before, c.view, r.Archived})
	}
	c.log = append(c.log, raw)
	c.history.Applied(recorder.Record(c.state, r))
	close(c.applied)
	c.applied = make(chan struct{})
	for _, other := range c.replicas {
		other.mu.Lock()
		other.execute(raw)
		other.mu.Unlock()
	}
	return r
}

// Archive holds the records that the ledger has archived.
func (c *Cluster) Archive() *archive.Store { return c.archive }

// Archiving is a log entry that archived records, with the states around it.
type Archiving struct {
	Before, After *ledger.State
	Segment       *ledger.Segment
}

// Archived returns the log entries that have archived records, oldest first.
func (c *Cluster) Archived() []Archiving {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.archived)
}

// Log returns the commands that have been applied since the genesis.
func (c *Cluster) Log() [][]byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.log)
}

// History is what this node remembers.
func (c *Cluster) History() *history.Store { return c.history }

// Remember replaces the node's memory, before anything asked for it.
func (c *Cluster) Remember(s *history.Store) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.history = s
}

// Replica is another node of the cluster, with a state and a memory of its own:
// it applied all that this one did and goes on doing so.
func (c *Cluster) Replica() *Cluster {
	r := of(c.t, c.genesis)
	c.mu.Lock()
	defer c.mu.Unlock()
	r.leader, r.status.Name, r.status.Role = c, fmt.Sprintf("node-%d", len(c.replicas)+2), "follower"
	for _, raw := range c.log {
		r.execute(raw)
	}
	c.replicas = append(c.replicas, r)
	return r
}

// Tick moves ledger time on, in steps that it allows: of ten seconds, and through more
// than an hour in the long ones of a cluster that was down.
func (c *Cluster) Tick(d time.Duration) {
	c.t.Helper()
	for end := c.View().Millis + uint64(d.Milliseconds()); c.View().Millis < end; {
		clock := end
		if now := c.View().Millis; end-now < uint64(time.Hour.Milliseconds()) {
			clock = min(end, now+10_000)
		}
		c.Say(ledger.KindClock, ledger.Clock{Millis: clock})
	}
}

// Weigh has all members say that custody holds what the books have of an asset, less
// so many base units.
func (c *Cluster) Weigh(asset string, missing uint64) {
	c.t.Helper()
	c.Tick(11 * time.Second) // a balance is asked for in ten seconds at most once
	if code := c.say(c.members[0], ledger.KindBalance, ledger.BalanceFact{Asset: asset}); code != ledger.OK {
		c.t.Fatalf("ask for a balance of %s: %s", asset, code)
	}
	v := c.View()
	row, _ := v.Solvency.Get(asset)
	if row.Open == nil {
		c.t.Fatalf("no balance of %s is asked for", asset)
	}
	amount, err := fixed.Sub(v.Books(asset), fixed.New(missing))
	if err != nil {
		c.t.Fatal(err)
	}
	f := ledger.BalanceFact{Asset: asset, Asked: row.Open.Asked, Height: row.Open.Height, Block: "block", Amount: amount}
	if gas, _ := v.Vault(ledger.Ethereum, address.RoleGas); asset == "eth" {
		from, _ := v.Senders.Get(gas.Address)
		f.AtGas = from.Float
	}
	c.Say(ledger.KindBalance, f)
}

// Prices closes a round, in whole USD.
func (c *Cluster) Prices(usd map[string]uint64) {
	v := c.View()
	c.Say(ledger.KindPrice, ledgerdriver.Prices(v, v.Time()/v.Params.RoundSeconds, usd))
}

// Mine raises a chain's height.
func (c *Cluster) Mine(chain string, n uint64) {
	tip, _ := c.View().Tips.Get(chain)
	c.Say(ledger.KindHeight, []ledger.HeightReport{{Chain: chain, Height: tip.Height + n, Hash: fmt.Sprint(chain, tip.Height+n)}})
}

// finalize mines the blocks after which a chain's tip is final.
func (c *Cluster) finalize(chain string) {
	listed, _ := c.View().Chain(chain)
	c.Mine(chain, max(12, listed.Final))
}

// Deposit pays an account's address, and settles whatever must be swept.
func (c *Cluster) Deposit(account, asset string, purpose ledger.Purpose, units uint64) {
	c.t.Helper()
	v := c.View()
	a, _ := v.Asset(asset)
	f, ok := ledgerdriver.Deposit(v, account, asset, purpose, fixed.New(units))
	if !ok {
		c.t.Fatalf("account %s has no address on %s", account, a.Chain)
	}
	c.mu.Lock()
	c.blocks++
	txid := fmt.Sprintf("%064x:0", c.blocks)
	c.mu.Unlock()
	if a.IsNative() { // Ether is attested as the balance of an address, so units is all that it has received.
		txid = ledger.NativeIDOn(a.Chain, f.Address, f.Height)
	} else if address.IsFurtherNetwork(a.Chain) {
		txid = address.OnNetwork(a.Chain, "0x"+txid)
	} else {
		txid = address.OnNetwork(a.Chain, txid)
	}
	f.ID, f.Block = txid, "block"
	c.Say(ledger.KindInflow, f)
	c.finalize(a.Chain)
	if ledger.IsEVM(a.Chain) {
		c.Settle()
		c.Settle()
	}
}

// Settle ticks until outflows are planned and has them paid, once round.
func (c *Cluster) Settle() {
	c.t.Helper()
	c.settle(func(ledger.Batch) ledger.Outcome { return ledger.OutcomePaid })
}

func (c *Cluster) settle(outcome func(ledger.Batch) ledger.Outcome) {
	c.t.Helper()
	c.Tick(10 * time.Second)
	v := c.View()
	for _, b := range ledgerdriver.Payments(v) {
		tip, _ := v.Tips.Get(b.Chain)
		final := ledgerdriver.Final(b, ledger.FinalFact{
			Outcome: outcome(b), TxID: fmt.Sprintf("%064x", 1_000_000+b.ID), Fee: fixed.New(1_000), Height: tip.Height, Block: "block",
		})
		if tx := b.Newest().Bitcoin; tx != nil && v.Placements.Len() > 0 { // The ledger finds a custodian's coin by the real ID.
			final.TxID = tx.TxID()
		}
		c.Say(ledger.KindSpent, ledgerdriver.Spent(final))
		c.finalize(b.Chain)
		c.Say(ledger.KindFinal, final)
	}
}

// Hold makes Submit answer err; nil lets it go on.
func (c *Cluster) Hold(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stop = nil
	if err != nil {
		c.stop = &stop{err: err}
	}
}

// Stall makes Submit wait until the returned function is called.
func (c *Cluster) Stall() (release func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := &stop{until: make(chan struct{})}
	c.stop = s
	return sync.OnceFunc(func() { close(s.until) })
}

// Pay has the node's endpoint know a transaction that paid ether.
func (c *Cluster) Pay(txid, to string, height uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.paid[txid] = payment{to, height}
}

// Change sets what the node says of itself.
func (c *Cluster) Change(f func(*api.NodeStatus)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f(&c.status)
}

// Send has the node's endpoint take a batch's transactions.
func (c *Cluster) Send(batch uint64, taken ...client.SentTransaction) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sent = map[uint64][]client.SentTransaction{batch: taken}
}

// Note adds sessions and sightings that only this node knows.
func (c *Cluster) Note(running []client.Session, signed map[uint64][]client.SignedSession, seen map[ledger.AccountID][]client.Sighting) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running, c.signed, c.seen = running, signed, seen
}
