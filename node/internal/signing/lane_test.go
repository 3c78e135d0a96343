package signing

import (
	"context"
	"crypto/ed25519"
	"crypto/sha512"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"filippo.io/edwards25519"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/icp"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/testnet/icpnode"
)

var icpLedgers = map[string]string{"icp": icpnode.ICP, "usdc.icp": icpnode.Token}

// icpMember is a signer with a real ledger and adapter, on a network with ICP and one token.
type icpMember struct {
	*plantest.Cluster
	network    *icpnode.Node
	chain      *icp.Chain
	signer     *Signer
	tokenFails atomic.Bool
	nanos      atomic.Int64 // the network's clock
	seen       chains.Observations
	cursor     chains.Cursor
}

func (*icpMember) Blind(string) string { return "" }

func (m *icpMember) Picture(string) chains.Observations { return m.seen }

func (m *icpMember) check(err error) {
	m.T.Helper()
	if err != nil {
		m.T.Fatal(err)
	}
}

func newICPMember(t *testing.T, version uint64) *icpMember {
	param := ledger.ChainParam{Name: ledger.ICP, CAIP2: "icp:test", MinRate: 1, MaxRate: 1}
	m := &icpMember{Cluster: plantest.Running(t, func(g *ledger.Genesis) {
		pool, token := g.Pools[0], g.Pools[0]
		pool.Asset, token.Asset = "icp", "usdc.icp"
		g.Version, g.Chains, g.Wallets, g.Pools = version, append(g.Chains, param), g.Wallets[1:], slices.Insert(g.Pools, 1, pool, token)
		g.Assets = slices.Insert(g.Assets, 2,
			ledger.AssetParam{ID: "icp", Symbol: "ICP", Decimals: 8, Chain: ledger.ICP, Gas: 10_000},
			ledger.AssetParam{ID: "usdc.icp", Symbol: "USDC", Decimals: 6, Chain: ledger.ICP, Token: icpnode.Token, Gas: 10_000, Stable: true})
	})}
	m.nanos.Store(int64(m.State.Millis) * 1e6)
	now := func() time.Time { return time.Unix(0, m.nanos.Add(1)) }
	var err error
	m.network, err = icpnode.New(icpnode.Config{Seed: []byte("seed"), Now: now})
	m.check(err)
	for _, canister := range icpLedgers {
		m.check(m.network.SetFee(canister, 80_000)) // as the cluster's members estimate it
	}
	server := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		if m.tokenFails.Load() && strings.Contains(r.URL.Path, icpnode.Token) {
			out.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		m.network.ServeHTTP(out, r)
	}))
	t.Cleanup(server.Close)
	m.chain, err = icp.New(icp.Config{Chain: param, Assets: m.State.Assets, URL: server.URL, RootKey: m.network.RootKey(), Now: now})
	m.check(err)
	member := workertest.New(m.Cluster, 0)
	member.Chains[ledger.ICP] = m.chain
	m.signer = NewSigner(member, Needs{Observer: m})
	return m
}

// observe reads the chain and attests its height.
func (m *icpMember) observe() {
	m.nanos.Add(int64(5 * time.Second))
	var err error
	m.seen, m.cursor, err = m.chain.Watch(m.T.Context(), plan.ChainView(m.State, ledger.ICP), nil)
	m.check(err)
	m.All(ledger.KindHeight, []ledger.HeightReport{m.seen.Tip})
	m.All(ledger.KindFee, []ledger.FeeReport{*m.seen.Fee})
}

func (m *icpMember) maySign(b ledger.Batch) error {
	return errors.Join(m.signer.checkView(m.State, b), m.signer.checkFence(m.T.Context(), m.State, b, []string{b.Anchor}))
}

// sign signs with the vault's key. To keep it short, the key is also the nonce, which reveals it.
func (m *icpMember) sign(in chains.ToSign) chains.Signature {
	master, _ := m.State.Keys.Get(ledger.KeyEd255191)
	child, _, err := address.ChainOf(ledger.ICP).Derive("icp:test", ledger.KeyEd255191, master.Pub, in.Path)
	m.check(err)
	scalar := func(s *edwards25519.Scalar, err error) *edwards25519.Scalar { m.check(err); return s }
	seed, hash := sha512.Sum512(plantest.SeedOf("ed25519", 0)), sha512.Sum512(slices.Concat(in.Pub, in.Pub, in.Message))
	slices.Reverse(child.Delta[:])
	key := scalar(edwards25519.NewScalar().SetBytesWithClamping(seed[:32]))
	key.Add(key, scalar(edwards25519.NewScalar().SetCanonicalBytes(child.Delta[:])))
	s := scalar(edwards25519.NewScalar().SetUniformBytes(hash[:]))
	return chains.Signature{R: [32]byte(in.Pub), S: [32]byte(s.MultiplyAdd(s, key, key).Bytes())}
}

func (m *icpMember) send(a ledger.Attempt) {
	u, err := m.chain.Build(a)
	m.check(err)
	raw, err := m.chain.Finish(u, []chains.Signature{m.sign(u.Inputs[0])})
	m.check(err)
	m.check(m.chain.Broadcast(m.T.Context(), raw.Bytes))
}

func (m *icpMember) pay(b ledger.Batch) {
	m.check(m.maySign(b))
	m.send(b.Newest())
	m.observe()
	if m.attest(); !m.Batch(b.ID).Done {
		m.T.Fatalf("the batch is not settled by the spends %+v", m.seen.Spends)
	}
}

// attest has every member attest what it plans from the last observation.
func (m *icpMember) attest() {
	for i, key := range m.Keys {
		w := plan.World{Self: plantest.IDOf(key), CaughtUp: true, Seen: map[string]chains.Observations{ledger.ICP: {Spends: m.seen.Spends}}}
		for _, s := range plan.Attestations(m.State, w) {
			m.Say(i, s.Kind, s.Body)
		}
	}
}

// withdrawal deposits and sweeps an asset, and returns the planned withdrawal of a part of it.
func (m *icpMember) withdrawal(asset string) ledger.Batch {
	wallet := plantest.WalletOf(m.T, plantest.HolderSeed)
	at, _ := m.State.AddressOf(m.Open(wallet), ledger.ICP, ledger.PurposeSupply)
	for _, canister := range []string{icpnode.ICP, icpnode.ICP, icpLedgers[asset]} { // The height 0 cannot be attested.
		_, err := m.network.Fund(canister, at.PaidAt(), 100_0000_0000)
		m.check(err)
	}
	m.observe()
	m.All(ledger.KindPrice, []ledger.PriceReport{{Asset: asset, Round: m.State.Time() / 15, Price: fixed.New(5_0000_0000), Observed: m.State.Millis}})
	m.All(ledger.KindInflow, m.seen.Inflows[2].Fact)
	m.Tick(1000)
	m.Tick(1000)
	m.pay(m.Payment())
	payee, err := address.ICPPrincipalOf(m.Keys[0][ed25519.SeedSize:])
	m.check(err)
	to, err := address.SplitCAIP10("icp:test:" + address.Principal(payee))
	m.check(err)
	g := m.State.Grammar()
	m.Ask(wallet, address.Command{Action: address.ActionWithdraw, Amount: g.Amount(asset, "100000000"), Pool: asset, To: to, MaxFee: g.Amount(asset, "100000")})
	m.Tick(1000)
	m.Tick(1000)
	return m.Payment()
}

func TestICPIsPaidWhileATokenFails(t *testing.T) {
	m := newICPMember(t, ledger.NewestRules)
	m.tokenFails.Store(true)
	b := m.withdrawal("icp")
	m.pay(b)
	if o, _ := m.State.Outflows.Get(b.Outflows[0]); o.State != ledger.Paid || !slices.Equal(m.seen.Unreadable, []string{"usdc.icp"}) {
		t.Errorf("the payout is %s, unreadable: %v", o.State, m.seen.Unreadable)
	}
}

// inFlight returns a withdrawal that a protocol version has planned, in a cluster that has migrated since if it had to.
func inFlight(t *testing.T, version uint64, asset string) (*icpMember, ledger.Batch) {
	m := newICPMember(t, version)
	b := m.withdrawal(asset)
	if m.State.NeedsMigration() {
		m.Migrate()
	}
	return m, b
}

func TestSharedNumbersWaitForAFailingToken(t *testing.T) {
	m, b := inFlight(t, 4, "icp")
	m.tokenFails.Store(true)
	if m.observe(); m.signer.checkView(m.State, b) == nil || m.signer.checkFence(t.Context(), m.State, b, []string{b.Anchor}) == nil {
		t.Error("the token is left out")
	}
	m.tokenFails.Store(false)
	m.observe()
	m.pay(b)
}

func TestSharedNumberIsPaidOnceAcrossAMigration(t *testing.T) {
	for _, version := range []uint64{2, 4} {
		for asset := range icpLedgers {
			for _, stage := range []string{"planned", "executed", "delayed"} {
				t.Run(fmt.Sprint(version, " ", asset, " ", stage), func(t *testing.T) {
					m := newICPMember(t, version)
					b := m.withdrawal(asset)
					if ledger.AnchorSequence(b.Anchor) != 0 {
						t.Fatalf("%s is not in the shared sequence", b.Anchor)
					}
					if stage == "executed" {
						m.send(b.Newest())
					}
					m.Migrate()
					if stage == "delayed" { // The first envelope expires, and a retry pays under the same number.
						m.nanos.Add(int64(10 * time.Minute))
						m.Tick(uint64(m.nanos.Load())/1e6 - m.State.Millis)
					}
					m.payAll()
					o, _ := m.State.Outflows.Get(b.Outflows[0])
					if got := m.balance(o.To, asset); o.State != ledger.Paid || got != o.Net || m.State.HaltCause("") != "" {
						t.Errorf("the payout of %s is %s, the payee has %s, halt %q", o.Net, o.State, got, m.State.HaltCause(""))
					}
					if o.Batch != b.ID {
						t.Errorf("batch %d was planned, and batch %d paid", b.ID, o.Batch)
					}
				})
			}
		}
	}
}

// balance returns what an account holds on the network.
func (m *icpMember) balance(account, asset string) fixed.Int {
	var height uint64
	for range 2 { // A token's balance is read between two blocks of ICP.
		var err error
		height, err = m.network.Fund(icpnode.ICP, icpnode.Token, 1)
		m.check(err)
		m.observe()
	}
	held, err := m.chain.Custody(m.T.Context(), chains.View{Vaults: []string{account}}, m.cursor, chains.Ask{Asset: asset, Height: height - 1})
	m.check(err)
	return held.Amount
}

// payAll runs a few rounds in which the members attest what they see, and send whatever they may sign.
func (m *icpMember) payAll() {
	for range 5 {
		m.observe()
		for _, b := range m.Live() {
			if b.Chain == ledger.ICP && b.Newest().Numbered.Expiry > uint64(m.nanos.Load())/1e6 && m.maySign(b) == nil {
				m.send(b.Newest())
			}
		}
		m.attest()
		m.Tick(5000)
	}
}

// The node has restarted from old data, and the forgotten history made the same payout under another number.
func TestFenceFindsAForgottenPayoutInEitherSequence(t *testing.T) {
	for _, version := range []uint64{4, ledger.NewestRules} {
		for _, sequence := range []uint64{0, ledger.TokenSequence("")} {
			m, b := inFlight(t, version, "icp")
			m.tokenFails.Store(version > 4)
			forgotten := *b.Newest().Numbered
			forgotten.Number = sequence + 3
			m.send(ledger.Attempt{Numbered: &forgotten})
			if err := m.maySign(b); !errors.Is(err, ErrFence) {
				t.Errorf("version %d, sequence %#x: %v", version, sequence, err)
			}
		}
	}
}

// The outdated ledger has given the forgotten payout's number to a sweep, which pays from another account.
func TestFenceFindsAForgottenPayoutUnderASweepsNumber(t *testing.T) {
	for _, version := range []uint64{4, ledger.NewestRules} {
		m := newICPMember(t, version)
		b := m.withdrawal("icp")
		o, _ := m.State.Outflows.Get(b.Outflows[0])
		at, _ := m.State.AddressOf(o.Account, ledger.ICP, ledger.PurposeSupply)
		height, err := m.network.Fund(icpnode.ICP, at.PaidAt(), 100_0000_0000)
		m.check(err)
		m.observe()
		deposit := slices.IndexFunc(m.seen.Inflows, func(in chains.Seen) bool { return in.Fact.Height == height })
		m.All(ledger.KindInflow, m.seen.Inflows[deposit].Fact)
		m.Tick(1000)
		m.Tick(1000)
		forgotten := *b.Newest().Numbered
		forgotten.Number++
		if slices.Contains(m.State.FreeAnchors(ledger.ICP), ledger.NumberedAnchor(forgotten.Payer.Address, forgotten.Number)) {
			t.Fatal("the sweep has not been planned")
		}
		m.send(ledger.Attempt{Numbered: &forgotten})
		if m.State.NeedsMigration() {
			m.Migrate()
		}
		m.observe()
		if err := m.maySign(b); !errors.Is(err, ErrFence) {
			t.Errorf("version %d repeats the payout: %v", version, err)
		}
	}
}

// hangingToken answers no question about the token's numbers until it is released.
type hangingToken struct{ hangingChain }

func (c hangingToken) Consumed(ctx context.Context, resources []string) ([]string, error) {
	if ledger.AnchorSequence(resources[0]) != ledger.TokenSequence(icpnode.Token) {
		return nil, nil
	}
	return c.hangingChain.Consumed(ctx, resources)
}

func TestHangingTokenDelaysNoOtherAssetsFence(t *testing.T) {
	c, payout := plantest.Paying(t)
	hanging, m := hangingToken{hangingChain{asked: make(chan struct{}), release: make(chan struct{})}}, workertest.New(c, 0)
	m.Chains[ledger.ICP] = hanging
	w := NewSigner(m, Needs{Observer: emptyPicture{}})
	check := func(token string) error {
		b := payout
		b.Chain, b.Anchor = ledger.ICP, ledger.NumberedAnchor("vault", ledger.TokenSequence(token))
		return w.checkFence(t.Context(), c.State, b, []string{b.Anchor})
	}
	var job sync.WaitGroup
	defer job.Wait()
	defer close(hanging.release)
	job.Go(func() { _ = check(icpnode.Token) })
	<-hanging.asked
	if err := check(""); err != nil { // With one lane, it never returns.
		t.Error(err)
	}
}
