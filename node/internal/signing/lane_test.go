package signing

import (
	"context"
	"crypto/ed25519"
	"crypto/sha512"
	"errors"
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

// icpMember is a signer with a real ledger and adapter, on a network with ICP and one token.
type icpMember struct {
	*plantest.Cluster
	network    *icpnode.Node
	chain      *icp.Chain
	signer     *Signer
	tokenFails atomic.Bool
	nanos      atomic.Int64 // the network's clock
	seen       chains.Observations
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
		pool := g.Pools[0]
		pool.Asset = "icp"
		g.Version, g.Chains, g.Wallets, g.Pools = version, append(g.Chains, param), g.Wallets[1:], slices.Insert(g.Pools, 1, pool)
		g.Assets = slices.Insert(g.Assets, 2,
			ledger.AssetParam{ID: "icp", Symbol: "ICP", Decimals: 8, Chain: ledger.ICP, Gas: 10_000},
			ledger.AssetParam{ID: "usdc.icp", Symbol: "USDC", Decimals: 6, Chain: ledger.ICP, Token: icpnode.Token, Gas: 10_000, Stable: true})
	})}
	m.nanos.Store(int64(m.State.Millis) * 1e6)
	now := func() time.Time { return time.Unix(0, m.nanos.Add(1)) }
	var err error
	m.network, err = icpnode.New(icpnode.Config{Seed: []byte("seed"), Now: now})
	m.check(err)
	m.check(m.network.SetFee(icpnode.ICP, 80_000)) // as the cluster's members estimate it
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
	m.seen, _, err = m.chain.Watch(m.T.Context(), plan.ChainView(m.State, ledger.ICP), nil)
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
	if len(m.seen.Spends) != 1 {
		m.T.Fatalf("spends: %+v", m.seen.Spends)
	}
	s := m.seen.Spends[0]
	m.All(ledger.KindFinal, ledger.FinalFact{Batch: s.Batch, Outcome: s.Outcome, TxID: s.TxID, Fee: s.Fee, Height: s.Height, Block: s.Block})
}

// withdrawal deposits and sweeps ICP, and returns the planned withdrawal of a part of it.
func (m *icpMember) withdrawal() ledger.Batch {
	wallet := plantest.WalletOf(m.T, plantest.HolderSeed)
	at, _ := m.State.AddressOf(m.Open(wallet), ledger.ICP, ledger.PurposeSupply)
	for range 2 { // The first block has the height 0, which cannot be attested.
		_, err := m.network.Fund(icpnode.ICP, at.PaidAt(), 100_0000_0000)
		m.check(err)
	}
	m.observe()
	m.All(ledger.KindPrice, []ledger.PriceReport{{Asset: "icp", Round: m.State.Time() / 15, Price: fixed.New(5_0000_0000), Observed: m.State.Millis}})
	m.All(ledger.KindInflow, m.seen.Inflows[1].Fact)
	m.Tick(1000)
	m.Tick(1000)
	m.pay(m.Payment())
	payee, err := address.ICPPrincipalOf(m.Keys[0][ed25519.SeedSize:])
	m.check(err)
	to, err := address.SplitCAIP10("icp:test:" + address.Principal(payee))
	m.check(err)
	g := m.State.Grammar()
	m.Ask(wallet, address.Command{Action: address.ActionWithdraw, Amount: g.Amount("icp", "100000000"), Pool: "icp", To: to, MaxFee: g.Amount("icp", "100000")})
	m.Tick(1000)
	m.Tick(1000)
	return m.Payment()
}

func TestICPIsPaidWhileATokenFails(t *testing.T) {
	m := newICPMember(t, 5)
	m.tokenFails.Store(true)
	b := m.withdrawal()
	m.pay(b)
	if o, _ := m.State.Outflows.Get(b.Outflows[0]); o.State != ledger.Paid || !slices.Equal(m.seen.Unreadable, []string{"usdc.icp"}) {
		t.Errorf("the payout is %s, unreadable: %v", o.State, m.seen.Unreadable)
	}
	b.Anchor = ledger.NumberedAnchor(b.Newest().Numbered.Payer.Address, 7)
	if m.signer.checkView(m.State, b) == nil {
		t.Error("a batch from before the upgrade does not wait for the token")
	}
}

func TestSharedNumbersWaitForAFailingToken(t *testing.T) {
	m := newICPMember(t, 4)
	b := m.withdrawal()
	m.tokenFails.Store(true)
	if _, _, err := m.chain.Watch(t.Context(), plan.ChainView(m.State, ledger.ICP), nil); err == nil || m.maySign(b) == nil {
		t.Error("the token is left out")
	}
}

// The node has restarted from old data, and the forgotten history made the same payout under another number.
func TestFenceFindsAForgottenPayoutInEitherSequence(t *testing.T) {
	for _, version := range []uint64{4, ledger.NewestRules} {
		for _, sequence := range []uint64{0, ledger.TokenSequence("")} {
			m := newICPMember(t, version)
			m.tokenFails.Store(version > 4)
			b := m.withdrawal()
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
		b := m.withdrawal()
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
