// Package plantest provides a ledger for tests of code that plans from one. The ledger has four
// members with known keys, and it reaches the state that a test needs only by applying log entries.
package plantest

import (
	"crypto/ed25519"
	"encoding/hex"
	"fmt"
	"testing"

	"github.com/coffer-network/coffer/internal/ledgerdriver"
	"github.com/coffer-network/coffer/internal/testsig"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/decred/dcrd/dcrec/secp256k1/v4"
)

const (
	Start        = ledgerdriver.StartMillis
	Token        = ledgerdriver.USDTContract
	Payee        = "0x71C7656EC7ab88b098defB751B7401B5f6d8976F"
	BitcoinCAIP2 = ledgerdriver.BitcoinCAIP2
	EVMCAIP2     = ledgerdriver.EthereumCAIP2
	Solana       = "EtWTRABZaYq6iMfeYKouRu166VU2xqa1"
	Gwei         = 1_000_000_000
	LenderSeed   = 1
	HolderSeed   = 2
)

// Cluster is a real ledger of four members.
type Cluster struct {
	T     testing.TB
	State *ledger.State
	Keys  []ed25519.PrivateKey // sorted by member ID
	Log   [][]byte             // every command so far
	Seq   uint64               // of the newest attestation
	ECDSA *secp256k1.PrivateKey

	ed25519 ed25519.PrivateKey
	serial  int
}

const seeds ledgerdriver.Seeds = "coffer/node/test"

func SeedOf(what string, i int) []byte { return seeds.Seed(what, i) }

func IDOf(k ed25519.PrivateKey) ledger.MemberID { return ledgerdriver.MemberID(k) }

func Genesis(start uint64) (ledger.Genesis, []ed25519.PrivateKey) {
	e, keys := epochOf(4, 1, 3)
	pool := ledger.PoolParam{Base: 200, Opt: 9200, S1: 700, S2: 30_000, RF: 1000, LTV: 7500, LT: 8000, Bonus: 10_500, LiqFee: 1000}
	g := ledgerdriver.Genesis(ledgerdriver.Pool("btc", 5_100, pool), ledgerdriver.Pool("usdt.eth", 1_000_000, pool))
	g.Millis, g.Epoch, g.Params.EIP712 = start, e, true
	g.Wallets = []string{"icp:test", "solana:" + Solana}
	return g, keys
}

// epochOf returns a first epoch of n members, and their keys in the same order.
func epochOf(n, f, m int) (ledger.Epoch, []ed25519.PrivateKey) {
	keys, members := seeds.Members(n, "operator-")
	for i := range members {
		members[i].Addr = "/ip4/127.0.0.1/tcp/4101"
	}
	return ledger.Epoch{Members: members, F: f, M: m, FactQuorum: m}, keys
}

// SevenOfTen changes a genesis to ten members, of whom seven sign and three may be faulty.
func SevenOfTen(g *ledger.Genesis) { g.Epoch, _ = epochOf(10, 3, 7) }

// New returns a cluster that has applied only its genesis.
func New(t testing.TB, change ...func(*ledger.Genesis)) *Cluster {
	t.Helper()
	g, _ := Genesis(Start)
	for _, f := range change {
		f(&g)
	}
	_, keys := epochOf(max(4, g.Epoch.N()), g.Epoch.F, g.Epoch.M)
	s, err := ledger.NewState(g)
	if err != nil {
		t.Fatal(err)
	}
	return &Cluster{T: t, State: s, Keys: keys, ECDSA: seeds.Secp256k1("ecdsa", 0), ed25519: seeds.Ed25519("ed25519", 0)}
}

// Opened returns a cluster whose first epoch is opened but not activated.
func Opened(t testing.TB, change ...func(*ledger.Genesis)) *Cluster {
	t.Helper()
	c := New(t, change...)
	c.Tick(1000)
	c.Tick(1000)
	c.prepareNext(c.All)
	if c.State.Opening == nil {
		t.Fatal("no epoch is opened")
	}
	return c
}

// Running returns a cluster with active keys, prices, fee rates and heights.
func Running(t testing.TB, change ...func(*ledger.Genesis)) *Cluster {
	t.Helper()
	c := Opened(t, change...)
	c.Say(0, ledger.KindFlip, c.Flip())
	for _, k := range c.Live() { // test signatures with the activated key shares
		c.Say(0, ledger.KindTestSig, c.Test(k.ID))
	}
	c.Tick(15_000)
	c.All(ledger.KindHeight, []ledger.HeightReport{{Chain: ledger.Bitcoin, Height: 200, Hash: "b"}, {Chain: ledger.Ethereum, Height: 100, Hash: "e"}})
	c.All(ledger.KindFee, []ledger.FeeReport{{Chain: ledger.Bitcoin, Rate: 2_000}, {Chain: ledger.Ethereum, Rate: Gwei, Tip: Gwei}})
	c.prices(map[string]uint64{"btc": 50_000, "eth": 2_500, "usdt.eth": 1})
	return c
}

func (c *Cluster) Run(cmd ledger.Command) ledger.Code {
	c.T.Helper()
	c.Log = append(c.Log, ledger.Marshal(cmd))
	code := c.State.ExecuteWith(c.Log[len(c.Log)-1], testsig.Verdicts{}).Code
	if cmd.Attestation != nil && cmd.Attestation.Kind != ledger.KindGas {
		for of := range ledgerdriver.GasAsks(c.State) {
			c.All(ledger.KindGas, []ledger.GasReport{{Of: of, Gas: 80_000}})
		}
	}
	return code
}

// Say has member i attest body.
func (c *Cluster) Say(i int, kind ledger.Kind, body any) {
	c.T.Helper()
	c.Seq++
	code := c.Run(ledger.Command{Attestation: testsig.Attest(c.Keys[i], c.State.Cluster, c.Seq, kind, body)})
	if code != ledger.OK && code != ledger.DuplicateInflow {
		c.T.Fatalf("member %d, kind %d, %+v: %s", i, kind, body, code)
	}
}

func (c *Cluster) Some(count int, kind ledger.Kind, body any) {
	c.T.Helper()
	for i := range count {
		c.Say(i, kind, body)
	}
}

func (c *Cluster) All(kind ledger.Kind, body any) { c.T.Helper(); c.Some(len(c.Keys), kind, body) }

func (c *Cluster) Tick(ms uint64) {
	c.T.Helper()
	for ms > 0 {
		step := min(ms, 10_000)
		at := ledger.Clock{Millis: c.State.Millis + step}
		for i, k := range c.Keys {
			if c.State.MaySay(IDOf(k), ledger.KindClock) { // An evicted member attests nothing.
				c.Say(i, ledger.KindClock, at)
			}
		}
		ms -= step
	}
}

func (c *Cluster) Ready(k ledger.NextKey) ledger.ShareReady { return c.master().ShareReady(c.State, k) }

func (c *Cluster) master() ledgerdriver.MasterKeys {
	return ledgerdriver.MasterKeys{ECDSA: c.ECDSA, Ed25519: c.ed25519, Seeds: seeds, Transcript: ledger.Hash{1}}
}

// Rekey rotates the keys. The next ticks plan the moves and register the accounts' addresses.
func (c *Cluster) Rekey() {
	c.T.Helper()
	c.Some(c.State.Epoch().Q(), ledger.KindVote, ledgerdriver.VoteFor(ledgerdriver.RekeyProposal(c.State)))
	c.Tick(1000)
	c.prepareNext(c.All)
	c.Say(0, ledger.KindFlip, c.Flip())
	c.master().ProveEpoch(c.State, func(kind ledger.Kind, body any) { c.Some(1, kind, body) })
}

// Test returns the test signature that a batch requires.
func (c *Cluster) Test(id uint64) ledger.TestSig { return c.master().TestSig(c.Batch(id)) }

func (c *Cluster) Flip() ledger.Certificate {
	return ledgerdriver.CertifyOpening(c.State, c.Keys[:c.State.Epoch().Q()])
}

func (c *Cluster) Batch(id uint64) ledger.Batch {
	c.T.Helper()
	b, ok := c.State.Batches.Get(id)
	if !ok {
		c.T.Fatalf("no batch %d", id)
	}
	return b
}

// Live returns the open batches, oldest first.
func (c *Cluster) Live() []ledger.Batch {
	var bs []ledger.Batch
	for id := range c.State.Live.All() {
		bs = append(bs, c.Batch(id))
	}
	return bs
}

// Payment returns the newest open payment batch.
func (c *Cluster) Payment() ledger.Batch {
	c.T.Helper()
	open := ledgerdriver.Payments(c.State)
	if len(open) == 0 {
		c.T.Fatal("no payment is planned")
	}
	return open[len(open)-1]
}

type Wallet struct {
	Key *secp256k1.PrivateKey
	ID  address.CAIP10
}

func WalletOf(t testing.TB, i int) Wallet {
	w := seeds.BitcoinWallet(i)
	return Wallet{w.Key, w.ID}
}

func (c *Cluster) Ask(w Wallet, cmd address.Command) {
	c.T.Helper()
	if code := c.Run(c.Intent(w, cmd)); code != ledger.OK {
		c.T.Fatalf("%s: %s", cmd.Action, code)
	}
}

// Intent returns cmd as a request that w has signed with the account's next nonce.
func (c *Cluster) Intent(w Wallet, cmd address.Command) ledger.Command {
	c.T.Helper()
	cmd.Account = address.AccountID(c.State.Genesis.ClusterName(), w.ID)
	return c.signed(w, cmd)
}

// signed is Intent for a command that names its account.
func (c *Cluster) signed(w Wallet, cmd address.Command) ledger.Command {
	ledgerdriver.CompleteRequest(c.State, &cmd, w.ID, 300)
	signer := ledgerdriver.Wallet{Key: w.Key, ID: w.ID, Scheme: address.SchemeBIP322}
	return ledger.Command{Intent: signer.Sign(c.State.Grammar().Render(&cmd))}
}

func (c *Cluster) Open(w Wallet) ledger.AccountID {
	c.T.Helper()
	c.Ask(w, address.Command{Action: address.ActionOpenAccount})
	id := address.AccountID(c.State.Genesis.ClusterName(), w.ID)
	return hex.EncodeToString(id[:])
}

// Inflow returns the fact of a deposit, each time with a new transaction ID.
func (c *Cluster) Inflow(account ledger.AccountID, asset, units, block string) ledger.InflowFact {
	c.T.Helper()
	f, ok := ledgerdriver.Deposit(c.State, account, asset, ledger.PurposeSupply, fixed.MustParse(units))
	if !ok {
		c.T.Fatalf("no address of %s", account)
	}
	c.serial++
	f.ID, f.Block = fmt.Sprintf("%064x:0", c.serial), block
	return f
}

// Paying returns a running cluster and the batch of a planned withdrawal of 0.4 BTC.
func Paying(t testing.TB, change ...func(*ledger.Genesis)) (*Cluster, ledger.Batch) {
	t.Helper()
	c := Running(t, change...)
	w := WalletOf(t, HolderSeed)
	id := c.Open(w)
	c.All(ledger.KindInflow, c.Inflow(id, "btc", "100000000", "block-1"))
	c.All(ledger.KindHeight, []ledger.HeightReport{{Chain: ledger.Bitcoin, Height: 212, Hash: "b"}})
	g := c.State.Grammar()
	c.Ask(w, address.Command{
		Action: address.ActionWithdraw, Amount: g.Amount("btc", "40000000"), Pool: "btc", To: WalletOf(t, 99).ID, MaxFee: g.Amount("btc", "10000"),
	})
	c.Tick(1000)
	return c, c.Payment()
}

// AskNow has a member request a reconciliation of an asset, and returns the check that the ledger opens.
func (c *Cluster) AskNow(asset string) ledger.Check {
	c.T.Helper()
	c.Tick(11_000)
	c.Say(0, ledger.KindBalance, ledger.BalanceFact{Asset: asset})
	row, _ := c.State.Solvency.Get(asset)
	if row.Open == nil {
		c.T.Fatalf("no balance of %s is asked for", asset)
	}
	return *row.Open
}

// Weighed has a quorum attest the amount of an asset in custody.
func (c *Cluster) Weighed(asset string, amount fixed.Int) ledger.BalanceFact {
	c.T.Helper()
	k := c.AskNow(asset)
	f := ledger.BalanceFact{Asset: asset, Asked: k.Asked, Height: k.Height, Block: "b", Amount: amount}
	c.Some(3, ledger.KindBalance, f)
	return f
}
