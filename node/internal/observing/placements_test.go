package observing

import (
	"context"
	"crypto/ed25519"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/chaintest"
	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/internal/background"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// lookupChain counts the lookups of coins, and can fail them.
type lookupChain struct {
	*chaintest.Fake
	lookups atomic.Int64
	failing atomic.Bool
}

func (c *lookupChain) Consumed(ctx context.Context, coins []string) ([]string, error) {
	if c.lookups.Add(1); c.failing.Load() {
		return nil, chains.ErrTransport
	}
	return c.Fake.Consumed(ctx, coins)
}

// custody is a ledger with one placement that is SENDING, and a chain at the same height whose mempool has the payout.
type custody struct {
	*plantest.Cluster
	chain   *lookupChain
	account ledger.AccountID
	payout  ledger.Batch
	coin    string
}

func newCustody(t *testing.T) *custody {
	c := &custody{Cluster: plantest.Running(t, plantest.WithCustodians), chain: &lookupChain{}}
	param, _ := c.State.Chain(ledger.Bitcoin)
	c.chain.Fake = chaintest.NewFake(chaintest.FakeConfig{Chain: param, Assets: c.State.Assets, Verify: func(chains.ToSign, chains.Signature) bool { return true }})
	c.FundFloats()
	deposit := c.Inflow(c.Open(plantest.WalletOf(t, plantest.LenderSeed)), "btc", "100000000", "b")
	deposit.ID = c.chain.Deposit(deposit.Address, "btc", deposit.Amount)
	c.All(ledger.KindInflow, deposit)
	c.Mine()
	c.account, c.payout = c.TakeCustody(plantest.WalletOf(t, plantest.HolderSeed))
	c.coin = c.payout.Newest().Bitcoin.TxID() + ":0"
	c.chain.Mine(int(c.Height(ledger.Bitcoin)))

	unsigned, err := c.chain.Build(c.payout.Newest())
	if err != nil {
		t.Fatal(err)
	}
	raw, err := c.chain.Finish(unsigned, make([]chains.Signature, len(unsigned.Inputs)))
	if err != nil {
		t.Fatal(err)
	}
	if err := c.chain.Broadcast(t.Context(), raw.Bytes); err != nil {
		t.Fatal(err)
	}
	return c
}

// keep makes the payout final on the chain and in the ledger.
func (c *custody) keep() {
	c.SettleBitcoin(c.payout)
	c.chain.Mine(int(c.Placement(c.account, ledger.PlacementKept).Kept - c.chain.Height()))
}

// follow starts member i's observer on a data directory. It must be called in a synctest bubble.
func (c *custody) follow(t *testing.T, i int, dir string) *Observer {
	m, proof := workertest.At(c.State.Frozen()), &lateProof{head: c.State.Head}
	proof.certified.Store(true)
	m.ID, m.Consensus, m.Chains = plantest.IDOf(c.Keys[i]), proof, map[string]chains.Chain{ledger.Bitcoin: c.chain}
	o := NewObserver(m, dir, noScales{})
	background.Go(t, func(ctx context.Context) { o.Follow(ctx, ledger.Bitcoin) })
	return o
}

// outOfTouch is the consensus of a node that has no leader.
type outOfTouch struct{ standing }

func (outOfTouch) Status() consensus.Status { return consensus.Status{} }
func (outOfTouch) Vouched() bool            { return false }

// spentFacts returns what the attestor of an observer's member would attest about placements.
func spentFacts(t *testing.T, o *Observer) []plan.Statement {
	n := NewAttestor(o.Member, Sources{
		Sender: &Sender{}, Consensus: outOfTouch{}, Observer: o,
		Facts: func(*ledger.State) plan.World { return plan.World{} }, Learner: func() (bool, string) { return false, "" },
	})
	said := plan.Attestations(o.View(), n.world(t.Context(), o.View()))
	return slices.DeleteFunc(said, func(s plan.Statement) bool { return s.Kind != ledger.KindPlacementSpent })
}

// want lets a minute pass, and checks the lookups since the last call and whether the member attests the spend.
func (c *custody) want(t *testing.T, what string, o *Observer, lookups int64, spent bool) {
	t.Helper()
	time.Sleep(time.Minute)
	if got, facts := c.chain.lookups.Swap(0), spentFacts(t, o); got != lookups || (len(facts) > 0) != spent {
		t.Fatalf("%s: %d lookups and the attestations %+v, want %d and spent: %t", what, got, facts, lookups, spent)
	}
}

// The custodian spends the coin in its payout's block, and the members miss 200 blocks. Two resume from their cursors.
// The third has replaced a member, and has no cursor.
func TestCoinSpentUnconfirmedIsRecalledAfterMissedBlocks(t *testing.T) {
	c := newCustody(t)
	dirs := map[int]string{0: t.TempDir(), 1: t.TempDir(), 3: t.TempDir()}
	synctest.Test(t, func(t *testing.T) {
		for i := range 2 {
			c.want(t, "before the payout", c.follow(t, i, dirs[i]), 0, false)
		}
	})
	c.chain.Foreign(c.coin)
	c.keep()
	c.chain.Mine(200)
	c.replace(3)
	for _, i := range []int{0, 1, 3} {
		c.Placement(c.account, ledger.PlacementKept)
		var said []plan.Statement
		synctest.Test(t, func(t *testing.T) {
			o := c.follow(t, i, dirs[i])
			c.want(t, "after the missed blocks", o, 1, true)
			said = spentFacts(t, o)
		})
		c.Say(i, said[0].Kind, said[0].Body)
	}
	if p := c.Placement(c.account, ledger.PlacementDue); p.Reason != ledger.RecallSpent {
		t.Errorf("the placement is recalled for %q", p.Reason)
	}
}

// replace gives the seat of member i to a new node, which takes its place in Keys.
func (c *custody) replace(i int) {
	key, old := ed25519.NewKeyFromSeed(plantest.SeedOf("replacement", i)), c.Keys[i]
	in := ledger.Member{ID: plantest.IDOf(key), Name: "new", Operator: "new operator", Addr: "/ip4/127.0.0.1/tcp/4102"}
	c.Keys = append(c.Keys, key)
	c.Reseat(ledger.Proposal{Kind: ledger.ProposeReplace, Text: "replace", Seats: &ledger.Seats{In: &in, Out: plantest.IDOf(old), Urgent: true, Row: c.State.Epoch().Row()}})
	c.Keys[i], c.Keys = key, c.Keys[:len(c.Keys)-1]
}

func TestKeptCoinsAreLookedUpOncePerBlock(t *testing.T) {
	c := newCustody(t)
	sending := c.State.Frozen()
	c.keep()
	kept := c.State.Frozen()
	c.All(ledger.KindPlacementSpent, ledger.PlacementSpent{Account: c.account, Outpoint: c.coin})
	due := c.State.Frozen()
	c.State = sending
	synctest.Test(t, func(t *testing.T) {
		o := c.follow(t, 0, t.TempDir())
		c.want(t, "without a kept coin", o, 0, false)
		workertest.Of(o.Member).Show(kept)
		c.want(t, "a new coin at the same block", o, 1, false)
		c.chain.Foreign(c.coin)
		c.want(t, "a spend in the mempool", o, 0, false)
		c.chain.Mine(1)
		c.want(t, "a mined spend", o, 1, true)
		c.chain.Reorg(1)
		c.want(t, "a reorganization that removes the spend", o, 1, false)
		workertest.Of(o.Member).Show(due)
		c.want(t, "after the recall", o, 0, false)
		c.chain.Mine(1)
		c.want(t, "a block after the recall", o, 0, false)
	})
}

func TestFailedLookupIsRetriedWithoutANewBlock(t *testing.T) {
	c := newCustody(t)
	c.chain.Foreign(c.coin)
	c.keep()
	c.chain.failing.Store(true)
	synctest.Test(t, func(t *testing.T) {
		o := c.follow(t, 0, t.TempDir())
		time.Sleep(keptRetry / 2) // This keeps the checks away from the moments of the retries.
		c.chain.lookups.Store(0)
		c.want(t, "while lookups fail", o, int64(time.Minute/keptRetry), false)
		if why := o.Blind(ledger.Bitcoin); why != "" {
			t.Errorf("the member stops signing: %s", why)
		}
		c.chain.failing.Store(false)
		c.want(t, "afterward", o, 1, true)
	})
}

// A chain node that lacks the payout's block does not have the coin, which must not count as a spend.
func TestChainNodeThatIsBehindIsNotAskedForKeptCoins(t *testing.T) {
	c := newCustody(t)
	c.SettleBitcoin(c.payout)
	p := c.Placement(c.account, ledger.PlacementKept)
	synctest.Test(t, func(t *testing.T) {
		o := c.follow(t, 0, t.TempDir())
		c.want(t, "behind the ledger", o, 0, false)
		c.chain.Mine(int(p.Kept - c.chain.Height()))
		c.want(t, "at the ledger's height", o, 1, false)
	})
}
