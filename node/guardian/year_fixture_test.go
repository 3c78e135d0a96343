package guardian

import (
	"crypto/ed25519"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/btcsuite/btcd/btcec/v2"
	"github.com/btcsuite/btcd/btcec/v2/schnorr"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/bitcoin"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

const (
	oneDay  = 24 * time.Hour
	oneWeek = 7 * oneDay

	modelCoverBps = 12_500
	yearBondSats  = 125_000_000 // Three of them cover between 130% and 145% of the year's supply.
	savingSats    = 100_000     // deposited in every step
)

// insuredCluster is an escrowCluster with the insurance settings of the model genesis. Its Bitcoin chain has a block
// every ten minutes. Time passes in steps, and members and guardians act at the end of each.
type insuredCluster struct {
	*escrowCluster
	adapter   *bitcoin.Chain
	guardians []*Guardian              // the running watchers: only a quorum, because each reads every block twice
	relays    map[*Guardian]func() int // of their heartbeats
	operators map[ledger.MemberID]*btcec.PublicKey
	wallets   map[ledger.AccountID]plantest.Wallet
	saver     ledger.AccountID
	savedSats uint64
	renewals  int
	feeSats   uint64 // of all renewals
}

func newInsuredCluster(t *testing.T) *insuredCluster {
	t.Helper()
	c := &insuredCluster{
		relays: map[*Guardian]func() int{}, operators: map[ledger.MemberID]*btcec.PublicKey{}, wallets: map[ledger.AccountID]plantest.Wallet{},
	}
	dirs := []string{t.TempDir(), t.TempDir(), t.TempDir()}
	c.escrowCluster = newUnfundedEscrowCluster(t, func(g *ledger.Genesis) {
		p := &g.Params
		p.Guardians, p.GuardianQuorum, p.DepositorVeto = guardianKeys(t, dirs...), 2, true
		p.TheftCoverBps, p.LossCoverBps, p.LowerSeconds = modelCoverBps, 500, ledger.DefaultParams().LowerSeconds
		g.Chains[0].Taproot, g.Chains[0].MaxRate = true, 200_000
	})
	c.bypassSockets()
	c.mineByTheClock()
	for _, dir := range dirs[:2] {
		c.startWatcher(dir)
	}
	return c
}

// guardianKeys returns the sorted keys of the directories, and creates those that are missing.
func guardianKeys(t *testing.T, dirs ...string) (keys []string) {
	t.Helper()
	for _, dir := range dirs {
		key, err := MakeKey(dir)
		if err != nil {
			t.Fatal(err)
		}
		keys = append(keys, key)
	}
	slices.Sort(keys)
	return keys
}

func (c *insuredCluster) startWatcher(dir string) {
	s := c.settings()
	s.Patience, s.Notice = Duration(oneDay), Duration(3*oneDay)
	g, err := Create(dir, s)
	c.ok(err)
	g = c.reopen(g)
	c.guardians, c.relays[g] = append(c.guardians, g), c.acceptHeartbeats(g)
}

// mineByTheClock makes every round confirm the planned transactions and mine the blocks that are due.
func (c *insuredCluster) mineByTheClock() {
	p, _ := c.State.Chain(ledger.Bitcoin)
	var err error
	c.adapter, err = bitcoin.New(bitcoin.Config{Chain: p, URL: c.rpc})
	c.ok(err)
	first, cursor := c.chain.height(), chains.Cursor(nil)
	c.bitcoin = func() (seen chains.Observations) {
		for _, b := range c.Live() {
			if b.Chain == ledger.Bitcoin && b.Kind == ledger.BatchPay && b.Spent == nil {
				c.spend(b.Key, b.Newest())
			}
		}
		c.chain.mine(less(first+uint64(c.elapsed()/(10*time.Minute)), c.chain.height()))
		seen, cursor, err = readToTip(c.t.Context(), c.adapter, p.Name, plan.ChainView(c.State, p.Name), cursor)
		c.ok(err)
		return seen
	}
}

// spend signs a transaction of Taproot coins with one of the cluster's keys, and confirms it.
func (c *insuredCluster) spend(keyID string, a ledger.Attempt) {
	u, err := c.adapter.Build(a)
	c.ok(err)
	key, _ := c.State.Keys.Get(keyID)
	var sigs []chains.Signature
	for _, in := range u.Inputs {
		child, err := address.DeriveTaproot(key.ID, key.Pub, in.Path)
		c.ok(err)
		sig := (&plantest.Escrow{Cluster: c.Cluster}).SignTweaked(key.ID, child.Delta, in.Digest)
		sigs = append(sigs, chains.Signature{R: [32]byte(sig[:32]), S: [32]byte(sig[32:])})
	}
	raw, err := c.adapter.Finish(u, sigs)
	c.confirm(raw.Bytes, err)
}

func (c *insuredCluster) elapsed() time.Duration {
	return ledgerTime(c.State).Sub(time.UnixMilli(plantest.Start))
}

func (c *insuredCluster) require(holds bool, format string, args ...any) {
	c.t.Helper()
	if !holds {
		c.t.Fatalf("day %d: %s", c.elapsed()/oneDay, fmt.Sprintf(format, args...))
	}
}

// skip advances the members' clocks, lets the ledger catch up with them, and runs it for a minute.
func (c *insuredCluster) skip(d time.Duration) {
	c.t.Helper()
	for to := c.State.Millis + uint64(d.Milliseconds()); c.State.Millis < to; {
		c.All(ledger.KindClock, ledger.Clock{Millis: to})
	}
	c.minute()
}

// step makes a deposit, lets time pass, and checks that the deposit is credited and insured.
func (c *insuredCluster) step(d time.Duration) {
	c.t.Helper()
	deposit := c.save(savingSats)
	c.skip(d)
	if in, _ := c.State.Inflows.Get(deposit); c.State.RetiredAt(in.Chain, in.Address) {
		c.skip(2 * time.Hour) // Such a deposit is credited once it has moved to the new keys.
	}
	for id, s := range c.State.Suspense.All() {
		overpaid := id == c.id+"/"+usdt // What the borrower repays beyond the debt waits here for its refund.
		c.require(overpaid, "a deposit of %s is suspended (%s) at a cover of %d bps", id, s.Reason, c.State.TheftCoverBps())
	}
	in, _ := c.State.Inflows.Get(deposit)
	c.require(in.State == ledger.InflowCredited, "the deposit is not credited: %+v", in)
	for i, g := range c.guardians {
		r := c.look(g)
		c.require(r.Root == c.State.Root && r.Alarm+r.Waiting+r.Warning == "", "guardian %d reports %+v", i, r)
	}
	for _, g := range c.guardians {
		c.relays[g]()
	}
	cover := c.State.TheftCoverBps()
	c.require(c.State.Insured() && modelCoverBps < cover && cover < 14_500, "insured is %t at a cover of %d bps", c.State.Insured(), cover)
}

// runUntil takes steps up to a day of the year. Guardians renew the bonds that count for less than 14 more days.
func (c *insuredCluster) runUntil(day time.Duration) {
	c.t.Helper()
	for c.elapsed() < day*oneDay {
		c.step(max(2*time.Hour, min(10*oneDay, day*oneDay-c.elapsed())))
		before := c.renewals
		for _, m := range c.State.Epoch().Members {
			if c.bondCounts(m.ID) < 14*dayBlocks {
				c.renew(m.ID)
			}
		}
		if c.renewals > before {
			c.step(2 * time.Hour) // The members attest the renewed bonds.
		}
	}
}

func (c *insuredCluster) renew(member ledger.MemberID) {
	c.t.Helper()
	o := c.order(c.guardians[0].NewHandover(c.t.Context(), member, address.BondTerms{}))
	c.execute(o)
	c.renewals, c.feeSats = c.renewals+1, c.feeSats+o.Fee
}

// depositUntilFinal has the members follow the last order block by block, with a deposit in each.
func (c *insuredCluster) depositUntilFinal() {
	c.t.Helper()
	for range 6 {
		c.round()
		c.save(savingSats)
	}
	c.step(2 * time.Hour)
}

// requireCoverThroughout checks the cover before each attestation about a chain, since a deposit could come at any of them.
func (c *insuredCluster) requireCoverThroughout() {
	c.distort = func(body any) any {
		cover := c.State.TheftCoverBps()
		c.require(cover > modelCoverBps, "the cover is %d bps before the attestation %+v", cover, body)
		return body
	}
}

// bondCounts returns for how many more blocks a member's only bond counts.
func (c *insuredCluster) bondCounts(member ledger.MemberID) uint64 {
	for _, b := range c.State.External.All() {
		if v, _ := c.State.Vouchers.Get(b.Address); v.Member == member {
			return c.State.BondCounts(b)
		}
	}
	return 0
}

func (c *insuredCluster) order(o *Order, _ []Payment, err error) *Order {
	c.t.Helper()
	c.require(err == nil, "no order is created: %v", err)
	return o
}

// execute has a quorum sign an order, and sends it.
func (c *insuredCluster) execute(o *Order) {
	c.t.Helper()
	for i, g := range c.guardians {
		_, err := g.Sign(c.t.Context(), o)
		c.require(err == nil, "guardian %d does not sign the %s: %v", i, o.Why, err)
	}
	c.send(o)
}

func (c *insuredCluster) send(o *Order) {
	c.t.Helper()
	_, err := c.guardians[0].Send(c.t.Context(), o)
	c.require(err == nil, "the %s is not sent: %v", o.Why, err)
}

func (c *insuredCluster) script(at string) []byte {
	script, err := address.ScriptOf(address.Regtest, at)
	c.ok(err)
	return script
}

func (c *insuredCluster) openAccount(seed int) ledger.AccountID {
	w, id := c.depositor(seed)
	c.wallets[id] = w
	return id
}

// save sends bitcoin to the saver's newest Taproot address, and returns the deposit's ID.
func (c *insuredCluster) save(sats uint64) string {
	all := c.State.AllAddressesOf(c.saver, ledger.Bitcoin, ledger.PurposeSupply)
	taproot := slices.IndexFunc(all, func(w ledger.Watch) bool { return strings.HasPrefix(w.Address, "bcrt1p") })
	c.savedSats += sats
	return c.chain.fund(c.script(all[taproot].Address), sats).String() + ":0"
}

// lockBond registers a new operator key for a node, and funds its address.
func (c *insuredCluster) lockBond(node ed25519.PrivateKey) {
	c.t.Helper()
	key := operatorKey(len(c.operators))
	c.operators[plantest.IDOf(node)] = key
	terms := address.BondTerms{Operator: hex.EncodeToString(schnorr.SerializePubKey(key)), Guardians: c.State.Params.Guardians, Quorum: 2}
	c.Seq++
	code := c.Run(ledger.Command{Attestation: ledger.NewAttestation(node, c.State.Cluster, c.Seq, ledger.KindBondKey, ledger.BondKey{Key: terms.Operator})})
	c.require(code == ledger.OK, "the bond key is rejected with %s", code)
	at, err := terms.Address(address.Regtest)
	c.ok(err)
	c.chain.fund(c.script(at), yearBondSats)
}

// seat reshares the keys to a newcomer that replaces the last member.
func (c *insuredCluster) seat(node ed25519.PrivateKey) {
	c.t.Helper()
	c.Keys = append(slices.Clone(c.Keys[:3]), node)
	c.Tick(20_000)
	c.require(c.State.Next != nil, "no resharing has begun")
	for _, k := range c.State.Next.Keys {
		c.All(ledger.KindShareReady, c.Ready(k))
	}
	for _, k := range c.State.Next.Keys {
		for _, id := range k.Tests {
			c.All(ledger.KindTestSig, c.Test(id))
		}
	}
	c.Say(0, ledger.KindFlip, c.Flip())
	c.ProveTests()
	slices.SortFunc(c.Keys, func(a, b ed25519.PrivateKey) int { return slices.Compare(a[32:], b[32:]) })
	c.signers = c.Keys
}

// bitcoinSigner signs a wallet's claim.
type bitcoinSigner struct{ wallet plantest.Wallet }

func (s bitcoinSigner) ID() address.CAIP10 { return s.wallet.ID }

func (bitcoinSigner) Scheme() string { return address.SchemeBIP322 }

func (s bitcoinSigner) Sign(text string) (string, error) {
	return address.SignBIP322Simple(s.wallet.Key, address.Regtest, s.wallet.ID.Address, []byte(text))
}

// bypassSockets answers Bitcoin calls in memory, because five followers make two calls for each of 53,000 blocks.
// It replaces the default transport, so the test must not run in parallel.
func (c *insuredCluster) bypassSockets() {
	sockets, direct := http.DefaultTransport, &http.Transport{}
	direct.RegisterProtocol("http", c)
	http.DefaultTransport = direct
	c.t.Cleanup(func() { http.DefaultTransport = sockets })
}

func (c *insuredCluster) RoundTrip(r *http.Request) (*http.Response, error) {
	if "http://"+r.URL.Host != c.rpc {
		return nil, http.ErrSkipAltProtocol
	}
	w := httptest.NewRecorder()
	c.chain.ServeHTTP(w, r)
	return w.Result(), r.Body.Close()
}
