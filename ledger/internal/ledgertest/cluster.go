package ledgertest

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"testing"

	"github.com/coffer-network/coffer/internal/ledgerdriver"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
	"github.com/coffer-network/coffer/ledger/internal/transcript"
	"github.com/decred/dcrd/dcrec/secp256k1/v4"
)

const (
	StartMillis   = ledgerdriver.StartMillis // ledger time at genesis
	TokenContract = ledgerdriver.USDTContract
	PayeeETH      = "0x71C7656EC7ab88b098defB751B7401B5f6d8976F"
	BitcoinCAIP2  = ledgerdriver.BitcoinCAIP2
	EthereumCAIP2 = ledgerdriver.EthereumCAIP2
	Gwei          = 1_000_000_000
)

var TenEther = Num("10000000000000000000")

// Cluster drives one replica through Execute with real signatures. It has four members, f = 1 and m = 3, and the pools
// of the worked example.
type Cluster struct {
	T          testing.TB
	State      *ledger.State
	Keys       []ed25519.PrivateKey // sorted by member id
	ECDSA      *secp256k1.PrivateKey
	Ed25519    ed25519.PrivateKey
	Seq        uint64
	Last       ledger.Result
	Log        [][]byte                   // every log entry so far, including rejected ones
	Emitted    []ledger.Event             // the events of those entries
	Broken     bool                       // the state is invalid on purpose, so Check is skipped
	tape       *tape                      // shared by all copies
	Estimating bool                       // members are estimating
	Gas        func(ledger.GasAsk) uint64 // the members' estimate; nil gives 21,000, or 80,000 with call data
}

const seeds ledgerdriver.Seeds = "coffer/test"

func SeedOf(what string, i int) []byte { return seeds.Seed(what, i) }

func MemberKey(i int) ed25519.PrivateKey { return seeds.Ed25519("member", i) }

func IDOf(k ed25519.PrivateKey) ledger.MemberID { return ledgerdriver.MemberID(k) }

func NewMembers(count int) (keys []ed25519.PrivateKey, members []ledger.Member) {
	keys, members = seeds.Members(count, "operator-")
	for i := range members {
		members[i].Addr = fmt.Sprint("/ip4/127.0.0.1/tcp/", 4100+i)
	}
	return keys, members
}

func NewGenesis() (ledger.Genesis, []ed25519.PrivateKey) {
	keys, members := NewMembers(4)
	g := ledgerdriver.Genesis(
		ledgerdriver.Pool("btc", 5_100, ledger.PoolParam{Opt: 4500, S1: 400, S2: 30_000, RF: 2000, LTV: 7500, LT: 8000, Bonus: 10_500, LiqFee: 1000}),
		ledgerdriver.Pool("usdt.eth", 1_000_000, ledger.PoolParam{Base: 200, Opt: 9200, S1: 700, S2: 30_000, RF: 1000, LTV: 6500, LT: 7400, Bonus: 10_500, LiqFee: 1000}),
	)
	g.Version, g.Epoch.Members, g.Chains[0].Start = *InitialVersion, members, 100
	return g, keys
}

// NewCluster returns a cluster that has applied nothing but its genesis.
func NewCluster(t testing.TB, change ...func(*ledger.Genesis)) *Cluster {
	t.Helper()
	g, keys := NewGenesis()
	for _, f := range change {
		f(&g)
	}
	g.Version = InitialRules(g.Version)
	s, err := ledger.NewState(g)
	if err != nil {
		t.Fatal(err)
	}
	return &Cluster{T: t, State: s, Keys: keys, ECDSA: seeds.Secp256k1("ecdsa", 0), Ed25519: seeds.Ed25519("ed25519", 0), tape: newTape(t, g)}
}

// Running returns a cluster with active keys, fee rates, heights, floats and prices: BTC at 50,000, ETH at 2,500 and
// USDT at 1 USD.
func Running(t testing.TB, change ...func(*ledger.Genesis)) *Cluster {
	t.Helper()
	c := NewCluster(t, change...)
	c.Tick(1000)
	c.Tick(1000)
	c.Keygen()
	c.Flip()
	c.Tick(15_000)
	c.All(ledger.KindHeight, []ledger.HeightReport{{Chain: ledger.Bitcoin, Height: 200, Hash: "b"}, {Chain: ledger.Ethereum, Height: 100, Hash: "e"}})
	c.All(ledger.KindFee, []ledger.FeeReport{{Chain: ledger.Bitcoin, Rate: 2_000}, {Chain: ledger.Ethereum, Rate: Gwei, Tip: Gwei}})
	c.Prices("5000000000000", "250000000000", "100000000")
	if !ledgerdriver.FundFloats(c.State, ledger.Ethereum, TenEther, c.All) {
		t.Fatal("an Ethereum vault is missing")
	}
	return c
}

// Log entries.

// Run applies a log entry. For a request, it also checks that Judge predicts the result.
func (c *Cluster) Run(cmd ledger.Command) ledger.Code {
	c.T.Helper()
	if cmd.Intent == nil || !cmd.Single() {
		return c.Raw(ledger.Marshal(cmd))
	}
	r, _ := c.State.Read(cmd.Intent.Text)
	judged, stored := c.State.Judge(r, cmd.Intent, verifying{})
	code := c.Raw(ledger.Marshal(cmd))
	if judged.Code != ledger.OK && judged.Code != code || judged.Code == ledger.OK && stored != nil && stored.Code != code {
		c.T.Errorf("judged as %s with the answer %+v, applied as %s:\n%s", judged.Code, stored, code, cmd.Intent.Text)
	}
	return code
}

// Preview parses a request's text and previews it.
func (c *Cluster) Preview(text string) (*ledger.State, ledger.Code) {
	r, _ := c.State.Read(text)
	after, refused := c.State.Preview(r)
	return after, refused.Code
}

func (c *Cluster) Raw(b []byte) ledger.Code {
	c.T.Helper()
	return c.rawWith(b, verifying{})
}

func (c *Cluster) rawWith(b []byte, verdicts ledger.Verdicts) ledger.Code {
	c.T.Helper()
	before := c.State.Head
	c.Last = Transcribed(c.State, transcript.Entry{Command: b}, func() ledger.Result { return c.State.ExecuteWith(b, verdicts) })
	c.tape.add(before, b, c.State.Head)
	c.Log = append(c.Log, b)
	c.Emitted = append(c.Emitted, c.Last.Events...)
	if !c.Broken && !Transcribing() {
		if err := c.State.Check(); err != nil {
			c.T.Fatalf("after %s at height %d: %v", c.Last.Code, c.State.Height, err)
		}
	}
	if !c.Estimating {
		c.Estimating = true
		last := c.Last
		for of, ask := range ledgerdriver.GasAsks(c.State) {
			c.Estimate(of, ask)
		}
		c.Last, c.Estimating = last, false
	}
	return c.Last.Code
}

// Estimate has members attest the gas that a transaction needs, until enough of them have.
func (c *Cluster) Estimate(of string, ask ledger.GasAsk) {
	c.T.Helper()
	need := uint64(payouts.TransferGas)
	if len(ask.Data) > 0 {
		need = 80_000
	}
	if c.Gas != nil {
		need = c.Gas(ask)
	}
	for _, k := range c.Keys {
		if c.State.WantsGas(IDOf(k), of) {
			c.Seq++
			c.Run(ledger.Command{Attestation: ledger.NewAttestation(k, c.State.Cluster, c.Seq, ledger.KindGas, []ledger.GasReport{{Of: of, Gas: need}})})
		}
	}
}

// Say has member i attest body.
func (c *Cluster) Say(i int, kind ledger.Kind, body any) ledger.Code {
	c.T.Helper()
	c.Seq++
	a := ledger.NewAttestation(c.Keys[i], c.State.Cluster, c.Seq, kind, body)
	return c.rawWith(ledger.Marshal(ledger.Command{Attestation: a}), ownSignature(a.Sig[:]))
}

// verifying verifies every signature.
type verifying struct{}

func (verifying) Verdict(c ledger.SignatureCheck) bool { return c.Verify() }

// ownSignature accepts the signature that Say has just made, and verifies any other. Verifying
// those would take a fifth of the time of the ledger's tests.
type ownSignature string

func (own ownSignature) Verdict(c ledger.SignatureCheck) bool {
	return c.Signature == string(own) || c.Verify()
}

// Some has the first count members attest body, and expects OK for each.
func (c *Cluster) Some(count int, kind ledger.Kind, body any) {
	c.T.Helper()
	for i := range count {
		if code := c.Say(i, kind, body); code != ledger.OK {
			c.T.Fatalf("member %d, kind %d, %+v: %s", i, kind, body, code)
		}
	}
}

// All has every member attest body. It accepts DUPLICATE_INFLOW, which members get after a deposit's quorum.
func (c *Cluster) All(kind ledger.Kind, body any) {
	c.T.Helper()
	for i := range c.Keys {
		if code := c.Say(i, kind, body); code != ledger.OK && code != ledger.DuplicateInflow {
			c.T.Fatalf("member %d, kind %d, %+v: %s", i, kind, body, code)
		}
	}
}

// Tick advances ledger time by ms, in steps that the ledger allows.
func (c *Cluster) Tick(ms uint64) {
	c.T.Helper()
	for ms > 0 {
		step := min(ms, 10_000)
		c.All(ledger.KindClock, ledger.Clock{Millis: c.State.Millis + step})
		ms -= step
	}
}

// Prices closes a price round.
func (c *Cluster) Prices(btc, eth, usdt string) {
	c.T.Helper()
	round := c.State.Time() / 15
	for _, asset := range []string{"btc", "eth", "usdt.eth"} { // Each call needs a new round.
		if p := At(&c.State.Prices, asset); p.Round >= round && p.Round != 0 {
			c.Tick(15_000)
			round = c.State.Time() / 15
		}
	}
	c.All(ledger.KindPrice, []ledger.PriceReport{
		{Asset: "btc", Round: round, Price: Num(btc), Observed: c.State.Millis},
		{Asset: "eth", Round: round, Price: Num(eth), Observed: c.State.Millis},
		{Asset: "usdt.eth", Round: round, Price: Num(usdt), Observed: c.State.Millis},
	})
}

// Refresh attests the current prices again, so that none is stale.
func (c *Cluster) Refresh() {
	c.T.Helper()
	c.Prices(At(&c.State.Prices, "btc").Low.String(), At(&c.State.Prices, "eth").Low.String(), At(&c.State.Prices, "usdt.eth").Low.String())
}

func (c *Cluster) Sign(key string, digest ledger.Hash) []byte { return c.master().Sign(key, digest) }

func (c *Cluster) ShareReady(key string) ledger.ShareReady {
	return c.master().ShareReady(c.State, c.NextKey(key))
}

func (c *Cluster) NextKey(key string) ledger.NextKey {
	for _, k := range c.State.Next.Keys {
		if k.Key == key {
			return k
		}
	}
	c.T.Fatalf("key %s is not being made", key)
	return ledger.NextKey{}
}

// Keygen takes the planned keys to the opening of their epoch.
func (c *Cluster) Keygen() {
	c.T.Helper()
	c.master().OpenEpoch(func() *ledger.State { return c.State }, c.All)
}

// FlipCertificate certifies the opened epoch with the given members.
func (c *Cluster) FlipCertificate(signers ...ed25519.PrivateKey) ledger.Certificate {
	c.T.Helper()
	if c.State.Opening == nil {
		c.T.Fatal("no epoch is opened")
	}
	return ledgerdriver.CertifyOpening(c.State, signers)
}

func (c *Cluster) Flip() {
	c.T.Helper()
	if code := c.Say(0, ledger.KindFlip, c.FlipCertificate(c.Keys[:3]...)); code != ledger.OK || c.State.Epoch().Number != 1 {
		c.T.Fatalf("flip: %s, epoch %d", code, c.State.Epoch().Number)
	}
}

// Clients.

// Wallet signs requests with a scheme.
type Wallet = ledgerdriver.Wallet

func BTCWallet(i int) Wallet { return seeds.BitcoinWallet(i) }

func TaprootWallet(i int) Wallet {
	k := seeds.Secp256k1("wallet", i)
	a := Must(address.P2TR("regtest", k.PubKey().SerializeCompressed()))
	return Wallet{Key: k, ID: Must(address.ParseCAIP10(BitcoinCAIP2 + ":" + a)), Scheme: address.SchemeBIP322}
}

func ETHWallet(i int) Wallet {
	k := seeds.Secp256k1("wallet", i)
	a := address.EthereumAddress(Must(address.EthereumOf(k.PubKey().SerializeCompressed())))
	return Wallet{Key: k, ID: Must(address.ParseCAIP10(EthereumCAIP2 + ":" + a)), Scheme: address.SchemeEIP191}
}

func AccountOf(c *Cluster, w Wallet) ledger.AccountID {
	id := address.AccountID(c.State.Genesis.ClusterName(), w.ID)
	return hex.EncodeToString(id[:])
}

// Text renders a request with the wallet's own account, the expected nonce and an expiry in five minutes. The changes
// may make it invalid.
func (c *Cluster) Text(w Wallet, cmd address.Command, change ...func(*address.Command)) string {
	cmd.Account = address.AccountID(c.State.Genesis.ClusterName(), w.ID)
	ledgerdriver.CompleteRequest(c.State, &cmd, w.ID, 300)
	for _, f := range change {
		f(&cmd)
	}
	return c.State.Grammar().Render(&cmd)
}

func (c *Cluster) Ask(w Wallet, cmd address.Command, change ...func(*address.Command)) ledger.Code {
	c.T.Helper()
	return c.Run(ledger.Command{Intent: w.Sign(c.Text(w, cmd, change...))})
}

// Accepts sends a request and expects OK.
func (c *Cluster) Accepts(w Wallet, cmd address.Command, change ...func(*address.Command)) {
	c.T.Helper()
	if code := c.Ask(w, cmd, change...); code != ledger.OK {
		c.T.Fatalf("%s: %s", cmd.Action, code)
	}
}

func (c *Cluster) Open(w Wallet) ledger.AccountID {
	c.T.Helper()
	c.Accepts(w, address.Command{Action: address.ActionOpenAccount})
	return AccountOf(c, w)
}

func (c *Cluster) Payout(action, pool, units, to, maxFee string) address.Command {
	g := c.State.Grammar()
	chain, addr := BitcoinCAIP2, to
	switch {
	case pool == ledger.Litecoin:
		chain = ledgerdriver.LitecoinCAIP2
	case pool == "sol", pool == "usdc.sol", pool == "icp":
		chain = g.Pools[pool].Chain
	case pool != "btc":
		chain = EthereumCAIP2
	}
	return address.Command{
		Action: action, Amount: g.Amount(pool, units), Pool: pool, To: Must(address.SplitCAIP10(chain + ":" + addr)), MaxFee: g.Amount(pool, maxFee),
	}
}

func (c *Cluster) BorrowUSDT(units string) address.Command {
	return c.Payout(address.ActionBorrow, "usdt.eth", units, PayeeETH, "10000000")
}

// PayeeBTC returns a Bitcoin address that belongs to no account.
func PayeeBTC(i int) string { return BTCWallet(1000 + i).ID.Address }

// PayeeLTC is PayeeBTC on Litecoin.
func PayeeLTC(i int) string {
	return Must(address.P2WPKH(address.LitecoinRegtest, BTCWallet(1000+i).Key.PubKey().SerializeCompressed()))
}

// InflowTo returns the fact of a deposit. Deposits at different log heights are different transactions.
func (c *Cluster) InflowTo(account ledger.AccountID, asset string, purpose ledger.Purpose, units string) ledger.InflowFact {
	c.T.Helper()
	f, ok := ledgerdriver.Deposit(c.State, account, asset, purpose, Num(units))
	if !ok {
		c.T.Fatalf("account %s has no address on %s", account, f.Chain)
	}
	id := sha256.Sum256(fmt.Append(nil, account, asset, purpose, units, c.State.Height))
	f.ID, f.Block = hex.EncodeToString(id[:])+":0", "block-1"
	if ledger.IsUTXO(f.Chain) {
		f.ID = address.OnNetwork(f.Chain, f.ID)
	}
	return f
}

// Deposit makes a deposit that is attested, final and, where necessary, swept.
func (c *Cluster) Deposit(account ledger.AccountID, asset string, purpose ledger.Purpose, units string) ledger.InflowFact {
	c.T.Helper()
	f := c.InflowTo(account, asset, purpose, units)
	c.All(ledger.KindInflow, f)
	c.Mine(f.Chain, 12)
	for range 4 { // gas and sweep, each planned at a tick
		if in := At(&c.State.Inflows, f.ID); in.State != ledger.InflowWaiting && in.State != ledger.InflowSweeping {
			break
		}
		c.Tick(1000)
		for _, b := range c.Payments() {
			c.Pay(b)
		}
	}
	return f
}

// Mine raises a chain's attested height.
func (c *Cluster) Mine(chain string, blocks uint64) {
	c.T.Helper()
	h := At(&c.State.Tips, chain).Height + blocks
	c.All(ledger.KindHeight, []ledger.HeightReport{{Chain: chain, Height: h, Hash: fmt.Sprint(chain, h)}})
}

// MineSlowly is Mine after the members have had time to sign the chain's open transactions, so that they can be bumped.
func (c *Cluster) MineSlowly(chain string, blocks uint64) {
	c.T.Helper()
	for _, b := range c.Payments() {
		if b.Chain != chain || !c.State.Has(core.TimeToSign) {
			continue
		}
		if until := b.Planned + payouts.SigningMillis(b.Newest()); c.State.Millis < until {
			c.Tick(until - c.State.Millis)
		}
	}
	c.Mine(chain, blocks)
}

// Payments returns the open payment batches, oldest first.
func (c *Cluster) Payments() []ledger.Batch { return ledgerdriver.Payments(c.State) }

func (c *Cluster) Payment() ledger.Batch {
	c.T.Helper()
	bs := c.Payments()
	if len(bs) != 1 {
		c.T.Fatalf("%d open payments, want 1", len(bs))
	}
	return bs[0]
}

func (c *Cluster) SpentFact(b ledger.Batch) ledger.SpentFact {
	return ledgerdriver.Spent(c.FinalFact(b, ledger.OutcomePaid))
}

func (c *Cluster) FinalFact(b ledger.Batch, how ledger.Outcome) ledger.FinalFact {
	txid := sha256.Sum256(fmt.Append(nil, "tx", b.ID, b.Newest().Body))
	return ledgerdriver.Final(b, ledger.FinalFact{
		Outcome: how, TxID: hex.EncodeToString(txid[:]), Fee: fixed.New(50_000 * Gwei), Height: At(&c.State.Tips, b.Chain).Height + 1, Block: "block-2",
	})
}

// Pay attests that a batch's newest attempt spent its anchor, is final and paid.
func (c *Cluster) Pay(b ledger.Batch) {
	c.T.Helper()
	spent, final := c.SpentFact(b), c.FinalFact(b, ledger.OutcomePaid)
	c.All(ledger.KindSpent, spent)
	c.Mine(b.Chain, 12)
	c.All(ledger.KindFinal, final)
}

func UnderFirstRules(g *ledger.Genesis) { g.Version = ledger.FirstRules }

// Soon shortens the delays for lifting a flag and for socializing a loss to five seconds.
func Soon(g *ledger.Genesis) { g.Params.LiftSeconds, g.Params.SocialiseSeconds = 5, 5 }

// Lent returns a running cluster in which a lender supplies 100,000 USDT and a borrower 1 BTC.
func Lent(t testing.TB, change ...func(*ledger.Genesis)) (c *Cluster, lender, borrower Wallet) {
	t.Helper()
	c, lender, borrower = Running(t, change...), ETHWallet(1), BTCWallet(2)
	l, b := c.Open(lender), c.Open(borrower)
	c.Deposit(l, "usdt.eth", ledger.PurposeSupply, "100000000000")
	c.Deposit(b, "btc", ledger.PurposeSupply, "100000000")
	if LendingOf(c.State).SupplyShares(l, "usdt.eth").IsZero() || LendingOf(c.State).SupplyShares(b, "btc").IsZero() {
		t.Fatal("the deposits were not credited")
	}
	c.Refresh()
	return c, lender, borrower
}

// Frame encodes the state without the fields that every log entry changes: the height, the head, the root and the
// members' sequence numbers.
func Frame(s *ledger.State, also ...func(*ledger.State)) string {
	v := s.View()
	v.Height, v.Head, v.RootHeight, v.Root = 0, ledger.Hash{}, 0, ledger.Hash{}
	v.Rooting = ledger.State{}.Rooting
	for _, k := range Keys(&v.Seats) {
		seat := At(&v.Seats, k)
		seat.Seq = 0
		CommitteeOf(v).Seats.Put(k, seat)
	}
	for _, f := range also {
		f(v)
	}
	return string(ledger.Marshal(v))
}

// ApartFrom makes Frame ignore what even a rejected request changes: an account's nonce, stored results and time of
// last activity.
func ApartFrom(id ledger.AccountID) func(*ledger.State) {
	return func(s *ledger.State) {
		if a, ok := s.Accounts.Get(id); ok {
			a.Nonce, a.Results, a.Active = 0, nil, 0
			LendingOf(s).Accounts.Put(id, a)
		}
	}
}

// Enough scales down the number of cases that a random test must reach, because rapid makes a fifth of its runs with
// -short.
func Enough(n int) int {
	if testing.Short() {
		return n / 8
	}
	return n
}
