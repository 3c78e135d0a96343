package plan

import (
	"fmt"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/internal/ledgerdriver"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// solanaCluster has a deposit of SOL whose sweep is planned.
type solanaCluster struct {
	*plantest.Cluster
	height uint64
}

func sweepingSOL(t *testing.T) *solanaCluster {
	c := &solanaCluster{Cluster: plantest.Running(t, func(g *ledger.Genesis) {
		g.Wallets = nil
		ledgerdriver.AddSolanaAndICP(g, ledgerdriver.Pool("", 100_000, g.Pools[0]), 10_000_000, 10_000)
	})}
	c.pass(15)
	hot, _ := c.State.Vault(ledger.Solana, address.RoleHot)
	c.All(ledger.KindFloat, ledger.FloatFact{Chain: ledger.Solana, Address: hot.Address, Amount: fixed.New(1e10)})
	c.All(ledger.KindInflow, c.Inflow(c.Open(plantest.WalletOf(t, 1)), "sol", "20000000000", "x"))
	c.pass(5)
	return c
}

// pass advances the ledger and Solana by a multiple of five seconds.
func (c *solanaCluster) pass(seconds int) {
	for range seconds / 5 {
		c.height += ledger.RecentEvery
		c.All(ledger.KindHeight, []ledger.HeightReport{{Chain: ledger.Solana, Height: c.height, Hash: "s"}})
		c.All(ledger.KindFee, []ledger.FeeReport{{Chain: ledger.Solana, Rate: 1_000, Tip: 60_000}})
		c.All(ledger.KindRecent, ledger.RecentFact{Chain: ledger.Solana, Height: c.height, Hash: address.SolanaAddress(plantest.SeedOf("block", int(c.height)))})
		c.Tick(5_000)
		usd := map[string]uint64{"btc": 50_000, "eth": 2_500, "usdt.eth": 1, "icp": 5, "sol": 150, "usdc.sol": 1, "usdc.icp": 1}
		if known, _ := c.State.Prices.Get("sol"); known.Round < c.State.Time()/15 {
			c.All(ledger.KindPrice, ledgerdriver.Prices(c.State, c.State.Time()/15, usd))
		}
	}
}

// observe has all members attest what follows from a final payment of b, as their followers knew the batch.
func (c *solanaCluster) observe(b ledger.Batch) {
	sayNumbered(c.All, c.State, c.Batch(b.ID), chains.SeenSpend{
		Batch: b.ID, Attempt: b.Newest().K, Final: true, Outcome: ledger.OutcomePaid, TxID: "t", Fee: fixed.New(80_000), Height: c.height, Block: "x",
	})
}

// anchors describes the anchors of Solana's view.
func (c *solanaCluster) anchors() (text string) {
	for _, a := range ChainView(c.State, ledger.Solana).Anchors {
		text += fmt.Sprintf("[prompt=%v]", a.Prompt)
	}
	return text
}

// A member that polls only after the others have settled the sweep must still learn that the balance has changed.
func TestAPromptlySettledSweepStaysInTheView(t *testing.T) {
	want := [2]string{"[prompt=true]", "[prompt=true]"}
	c := sweepingSOL(t)
	b, open := c.Payment(), c.anchors()
	if c.observe(b); !c.Batch(b.ID).Done {
		t.Fatal("the sweep is not settled")
	}
	if c.pass(150); [2]string{open, c.anchors()} != want {
		t.Errorf("the view has %q before and %q after the settlement, want %q", open, c.anchors(), want)
	}
	if c.pass(40); c.anchors() != "" {
		t.Errorf("the view still has %s", c.anchors())
	}
}

func TestAFollowerThatMissedAnAttemptAttestsOnlyTheSpend(t *testing.T) {
	c := sweepingSOL(t)
	first := c.Payment()
	if c.pass(35); c.anchors() != "[prompt=false]" {
		t.Fatalf("after a second attempt, the view has %s", c.anchors())
	}
	if c.observe(first); c.Batch(first.ID).Done || c.Batch(first.ID).Spent == nil {
		t.Fatalf("the fee of the second attempt is unknown, and the batch is %+v", c.Batch(first.ID))
	}
	if c.observe(c.Payment()); !c.Batch(first.ID).Done {
		t.Error("the batch is not settled after both attempts have expired")
	}
}

// The Internet Computer comes before Solana, and has more payments to settle than fit into a round.
func TestABurstOnOneChainHoldsUpNothingElse(t *testing.T) {
	c := sweepingSOL(t)
	sweep, w := c.Payment(), plantest.WalletOf(t, 2)
	paid := func(b ledger.Batch, tx int) chains.SeenSpend {
		return chains.SeenSpend{Batch: b.ID, Final: true, Outcome: ledger.OutcomePaid, TxID: fmt.Sprint(tx), Height: c.height, Block: "x"}
	}
	var burst chains.Observations
	for i := range 2 * maxPerRound { // The plan does not depend on whose batches they are.
		burst.Spends = append(burst.Spends, paid(sweep, i+1))
	}
	deposit := c.Inflow(c.Open(w), "sol", "1000000000", "y")
	recent := ledger.RecentFact{Chain: ledger.Solana, Height: c.height + ledger.RecentEvery, Hash: "r"}
	said := Attestations(c.State, World{Self: plantest.IDOf(c.Keys[0]), Seen: map[string]chains.Observations{
		ledger.ICP:    burst,
		ledger.Solana: {Spends: []chains.SeenSpend{paid(sweep, 0)}, Inflows: []chains.Seen{{Fact: deposit, Depth: 1}}, Recent: &recent},
	}})
	final := ledger.FinalFact{Batch: sweep.ID, Outcome: ledger.OutcomePaid, TxID: "0", Height: c.height, Block: "x"}
	for name, want := range map[string]any{"the payment": final, "the deposit": deposit, "the recent block": recent} {
		if !slices.ContainsFunc(said, func(s Statement) bool { return s.Body == want }) {
			t.Errorf("%s on Solana is not among %d statements", name, len(said))
		}
	}
}
