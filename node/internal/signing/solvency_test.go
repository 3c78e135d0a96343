package signing

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// A member signs no payout without a good balance of the last ten minutes, of a halted asset, or if its own chain
// node disagrees (spec: committee S5, consensus R3). The reason includes the amounts.
func TestNothingIsSignedUnproven(t *testing.T) {
	c, b := plantest.Paying(t)
	n := approverOf(t, c, 0)
	refuses := func(what string, words ...string) {
		t.Helper()
		why := n.unproven(c.State, c.Batch(b.ID))
		for _, w := range words {
			if !strings.Contains(why, w) {
				t.Errorf("%s: %q does not say %q", what, why, w)
			}
		}
		if len(words) == 0 && why != "" {
			t.Errorf("%s: refused: %s", what, why)
		}
	}
	refuses("nothing was ever attested", "btc", "no reconciliation has shown")
	good := c.Weighed("btc", c.State.Books("btc"))
	refuses("good")
	n.balances["btc"] = good
	refuses("the same")
	low := good
	low.Amount = fixed.New(5)
	n.balances["btc"] = low
	refuses("its own chain shows less", "btc", fmt.Sprint("block ", good.Height), "shows 5", good.Amount.String())
	workertest.Of(n.Member).Show(c.State.Frozen())
	now := time.UnixMilli(int64(c.State.Millis))
	if _, err := n.MayApproveAt(ledger.Approval{Height: c.State.Height}, now); err == nil || !strings.Contains(err.Error(), "disputes the attested custody balance") {
		t.Errorf("approved against its own chain: %v", err)
	}
	n.balances["btc"] = good
	if _, err := n.MayApproveAt(ledger.Approval{Height: c.State.Height}, now); err != nil {
		t.Errorf("not approved: %v", err)
	}
	c.Tick(ledger.SolvencySeconds*1000 + 20_000)
	refuses("eleven minutes later", "btc", "s old, but the limit is 600")
	if len(plan.Signing(c.State, n.Self())) != 1 {
		t.Error("a payment that waits for a balance is not planned to be signed")
	}
	c.Weighed("btc", fixed.New(1))
	refuses("insolvent", "HALTED", "btc", ledger.CauseShort)
	if len(plan.Signing(c.State, n.Self())) != 0 {
		t.Error("a session of a halted asset goes on")
	}
}

// teller is a chain that answers only custody queries.
type teller struct {
	chains.Chain
	asked []chains.Ask
	err   error

	strangers fixed.Int
}

func (c *teller) Custody(_ context.Context, _ chains.View, _ chains.Cursor, ask chains.Ask) (chains.Held, error) {
	c.asked = append(c.asked, ask)
	return chains.Held{Block: "x", Amount: fixed.New(9), Strangers: c.strangers}, c.err
}

// A member whose branch lacks a counted deposit reports no balance until the deposit is reversed, because the
// balance of a branch that has passed the finality depth would look like a breach. If the deposit is mined again,
// the member reports balances from that block on.
func TestWeighAfterAFork(t *testing.T) {
	c, _ := plantest.Paying(t)
	k := c.AskNow("btc")
	r := c.State.RecentInflows(ledger.Bitcoin)[0]
	if r.Height > k.Height {
		t.Fatalf("deposit at %d, asked at %d", r.Height, k.Height)
	}
	again := func(height uint64) []chains.Seen {
		return []chains.Seen{{Fact: ledger.InflowFact{ID: r.ID, Height: height}}}
	}
	for name, x := range map[string]struct {
		block string
		shown []chains.Seen
		asked int
	}{
		"its own block":               {r.Block, nil, 1},
		"another block":               {"fork", nil, 0},
		"mined again":                 {"fork", again(k.Height), 1},
		"mined again above the ask's": {"fork", again(k.Height + 1), 0},
	} {
		n := approverOf(t, c, 0)
		chain := &teller{}
		n.Weigh(t.Context(), c.State, ledger.Bitcoin, chain, chains.View{}, chains.Observations{Blocks: map[uint64]string{r.Height: x.block}, Inflows: x.shown}, nil)
		if len(chain.asked) != x.asked {
			t.Errorf("%s: asked %d times", name, len(chain.asked))
		}
	}
}

// Each open balance request is sent to the chain until it is answered, and then not again. On Bitcoin the query
// admits only the ledger's coins, and coins that others sent are reported separately.
func TestWeigh(t *testing.T) {
	c, _ := plantest.Paying(t)
	k := c.AskNow("btc")
	n := approverOf(t, c, 0)
	chain := &teller{err: chains.ErrNoBalance, strangers: fixed.New(4)}
	for i := range 4 {
		if i == 2 {
			chain.err = nil
		}
		n.Weigh(t.Context(), c.State, ledger.Bitcoin, chain, chains.View{}, chains.Observations{}, nil)
	}
	if len(chain.asked) != 3 || chain.asked[0].Asset != "btc" || chain.asked[0].Height != k.Height {
		t.Errorf("asked %+v", chain.asked)
	}
	if f := n.balances["btc"]; f != (ledger.BalanceFact{Asset: "btc", Asked: k.Asked, Height: k.Height, Block: "x", Amount: fixed.New(9), Strangers: fixed.New(4)}) {
		t.Errorf("found %+v", f)
	}
	ours := chain.asked[0].Ours
	for name := range c.State.Coins.All() {
		if !ours(name) || ours(name+"9") {
			t.Errorf("refuses %s, or admits another", name)
		}
	}
	if c.State.Coins.Len() == 0 {
		t.Error("no coins")
	}
	if ask := plan.AskOf(c.State, ledger.Ethereum, "eth", ledger.Check{Height: 7}); ask.Ours != nil {
		t.Error("coins are asked for on Ethereum")
	}
}
