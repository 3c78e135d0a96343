package observing

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// forgettingChain notes whether a follower would have been allowed to forget one deposit.
type forgettingChain struct {
	chains.Chain
	deposit string
	forgot  atomic.Bool
	// uncertified is the number of uncertified addresses in the last view.
	uncertified atomic.Uint64
}

func (c *forgettingChain) Watch(_ context.Context, v chains.View, _ chains.Cursor) (chains.Observations, chains.Cursor, error) {
	c.uncertified.Store(v.Uncertified)
	if v.Counted != nil && v.Counted(c.deposit) {
		c.forgot.Store(true)
	}
	return chains.Observations{}, nil, chains.ErrTransport
}

// lateProof has a certificate for one head, once certified is set.
type lateProof struct {
	worker.Proof
	head      ledger.Hash
	certified atomic.Bool
}

func (p *lateProof) Vouched() bool                    { return true }
func (p *lateProof) Head(uint64) (ledger.Hash, error) { return p.head, nil }
func (p *lateProof) Certificate(uint64) (ledger.Certificate, bool) {
	return ledger.Certificate{}, p.certified.Load()
}

// A rewind can take back the entry that counted a deposit. The member must then attest it again.
func TestDepositIsRememberedUntilItsCreditIsCertified(t *testing.T) {
	c := apitest.NewWithKeys(t)
	id := openAccount(t, c)
	at, _ := c.View().AddressOf(id, ledger.Bitcoin, ledger.PurposeSupply)
	c.Mine(ledger.Bitcoin, 10)
	tip, _ := c.View().Tips.Get(ledger.Bitcoin)
	deposit := ledger.InflowFact{Chain: ledger.Bitcoin, ID: ledger.Hash{1}.String() + ":0", Address: at.Address, Asset: "btc",
		Amount: fixed.New(1_000_000), Height: tip.Height - 8, Block: ledger.Hash{2}.String()}
	c.Say(ledger.KindInflow, deposit)
	v := c.View()
	if !v.Counted(deposit.ID) {
		t.Fatal("the deposit was not counted")
	}
	for name, head := range map[string]ledger.Hash{"this history": v.Head, "another history": {9}} {
		synctest.Test(t, func(t *testing.T) {
			chain, p := &forgettingChain{deposit: deposit.ID}, &lateProof{head: head}
			o := observerOf(t, v, p, chain, nil)
			go o.Follow(t.Context(), ledger.Bitcoin)
			time.Sleep(time.Minute)
			if chain.forgot.Load() {
				t.Fatal("the deposit was forgotten without a certificate")
			}
			p.certified.Store(true)
			time.Sleep(5 * time.Minute)
			if got := chain.forgot.Load(); got != (head == v.Head) {
				t.Errorf("with a certificate of %s, forgotten: %t", name, got)
			}
			if got := chain.uncertified.Load(); (got == 0) != (head == v.Head) {
				t.Errorf("with a certificate of %s, %d addresses are uncertified", name, got)
			}
		})
	}
}

// After a start the ledger is at its snapshot. A follower that is shown that state forgets the old spends of coins
// that the ledger has not replayed yet.
func TestChainIsNotReadBeforeTheLedgerIsReplayed(t *testing.T) {
	c := plantest.Running(t)
	snapshot := c.State.Frozen()
	deposit := c.Inflow(c.Open(plantest.WalletOf(t, 1)), "btc", "100000000", "block")
	c.All(ledger.KindInflow, deposit)
	synctest.Test(t, func(t *testing.T) {
		chain := &forgettingChain{deposit: deposit.ID}
		o := observerOf(t, snapshot, &lateProof{}, chain, nil)
		o.Approved = func() uint64 { return c.State.Height }
		go o.Follow(t.Context(), ledger.Bitcoin)
		if time.Sleep(time.Minute); chain.uncertified.Load() != 0 {
			t.Fatal("the chain was read against the snapshot")
		}
		workertest.Of(o.Member).Show(c.State.Frozen())
		if time.Sleep(time.Second); chain.uncertified.Load() == 0 {
			t.Error("the chain is not read after the replay")
		}
	})
}

type obsoleteChain struct {
	chains.Chain
	arrival ledger.InflowFact
	forgot  atomic.Bool
}

func (c *obsoleteChain) Watch(_ context.Context, v chains.View, _ chains.Cursor) (chains.Observations, chains.Cursor, error) {
	if v.Obsolete != nil && v.Obsolete(c.arrival) {
		c.forgot.Store(true)
	}
	return chains.Observations{}, nil, chains.ErrTransport
}

// A rewind can take back the entry that booked the float. The member must then attest it again.
func TestFloatIsRememberedUntilItsBookingIsCertified(t *testing.T) {
	c := plantest.Running(t, func(g *ledger.Genesis) { g.Chains[0].Float = fixed.New(100_000_000) })
	c.All(ledger.KindHeight, []ledger.HeightReport{{Chain: ledger.Bitcoin, Height: 5_000, Hash: "b"}})
	pool, _ := c.State.Vault(ledger.Bitcoin, address.RolePool)
	float := ledger.InflowFact{Chain: ledger.Bitcoin, ID: ledger.Hash{1}.String() + ":0", Address: pool.Address, Asset: "btc",
		Amount: fixed.New(100_000_000), Height: 3_000, Block: ledger.Hash{2}.String()}
	c.Some(3, ledger.KindInflow, float)
	if c.State.FloatWanted(pool) {
		t.Fatal("setup: the float is not booked")
	}
	synctest.Test(t, func(t *testing.T) {
		chain := &obsoleteChain{arrival: float}
		o := observerOf(t, c.State.Frozen(), &lateProof{}, chain, nil)
		go o.Follow(t.Context(), ledger.Bitcoin)
		if time.Sleep(time.Minute); chain.forgot.Load() {
			t.Error("the float was forgotten without a certificate")
		}
	})
}
