package plan

import (
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// A member signs the open batches whose anchor is not known to be spent and whose roster includes it. It
// signs no payout while payouts are halted.
func TestPlanSigning(t *testing.T) {
	c := newCluster(t)
	c.Tick(1000)
	c.Tick(1000)
	if got := Signing(c.State, plantest.IDOf(c.Keys[0])); len(got) != 0 {
		t.Errorf("a keygen is no signature: %+v", got)
	}
	for _, k := range c.State.Next.Keys {
		c.All(ledger.KindShareReady, c.Ready(k))
	}
	jobs := map[ledger.MemberID]int{}
	for _, b := range c.Live() {
		if len(b.Newest().Roster) != 3 {
			t.Fatalf("test %+v", b)
		}
	}
	for _, k := range c.Keys {
		for _, j := range Signing(c.State, plantest.IDOf(k)) {
			if j.Batch.Kind != ledger.BatchTest || !slices.Contains(j.Attempt.Roster, plantest.IDOf(k)) {
				t.Errorf("job %+v", j)
			}
			jobs[plantest.IDOf(k)]++
		}
	}
	total := 0
	for m, n := range jobs {
		if n < 2 {
			t.Errorf("%s signs %d tests, want one of each key at least", m, n)
		}
		total += n
	}
	if len(jobs) != 4 || total != 4*3 {
		t.Errorf("%d members with %d jobs", len(jobs), total)
	}

	c, b := paying(t)
	for i, k := range c.Keys {
		js := Signing(c.State, plantest.IDOf(k))
		if len(js) != 1 || js[0].Batch.ID != b.ID || js[0].Attempt.K != 0 {
			t.Errorf("member %d: %+v", i, js)
		}
	}
	if got := Signing(c.State, ledger.MemberID{1}); len(got) != 0 {
		t.Error("a stranger has work")
	}
	if got := Broadcasts(c.State); len(got) != 1 || got[0].ID != b.ID {
		t.Errorf("broadcasts %+v", got)
	}
	c.Some(2, ledger.KindGaveUp, ledger.GaveUp{Batch: b.ID})
	if js := Signing(c.State, plantest.IDOf(c.Keys[0])); len(js) != 1 || js[0].Batch.ID != b.ID || js[0].Attempt.K != 1 {
		t.Errorf("after a retry %+v", js)
	}
	for _, chain := range []string{ledger.Bitcoin, ledger.Ethereum} {
		forked := c.State.View()
		forked.HaltedChains = []ledger.ChainHalt{{Chain: chain, Cause: "test"}}
		if signs := len(Signing(forked, plantest.IDOf(c.Keys[0]))) == 1; signs != (chain != b.Chain) {
			t.Errorf("while %s is halted, a payment on %s is signed: %v", chain, b.Chain, signs)
		}
	}
	halted := c.State.View()
	halted.OutflowsHalt = "test"
	if len(Signing(halted, plantest.IDOf(c.Keys[0]))) != 0 {
		t.Error("work while outflows are halted")
	}
	c.Say(2, ledger.KindPause, ledger.Pause{Seconds: 60})
	if len(Signing(c.State, plantest.IDOf(c.Keys[0]))) != 0 || len(Broadcasts(c.State)) != 1 {
		t.Error("a session while paused, or no more broadcasts of what is signed")
	}
	c.Say(2, ledger.KindPause, ledger.Pause{})
	f := ledger.SpentFact{Batch: b.ID, Height: 213, Block: "block-a"}
	c.Some(3, ledger.KindSpent, f)
	if len(Signing(c.State, plantest.IDOf(c.Keys[0]))) != 0 || len(Broadcasts(c.State)) != 0 {
		t.Error("work for an anchor that is seen spent")
	}
	c.Some(3, ledger.KindUnmined, ledger.UnminedFact{Batch: b.ID, Block: f.Block})
	if len(Signing(c.State, plantest.IDOf(c.Keys[0]))) != 1 || len(Broadcasts(c.State)) != 1 {
		t.Error("no work after a reorganisation")
	}
	c.Some(3, ledger.KindSpent, ledger.SpentFact{Batch: b.ID, Foreign: true, Height: 213, Block: "block-b"})
	if len(Signing(c.State, plantest.IDOf(c.Keys[0]))) != 0 {
		t.Error("work for a batch on hold")
	}
}

func TestPlanKeygens(t *testing.T) {
	c := newCluster(t)
	if got := Keygens(c.State, plantest.IDOf(c.Keys[0])); len(got) != 0 {
		t.Errorf("before any plan %+v", got)
	}
	c.Tick(1000)
	c.Tick(1000)
	if got := Keygens(c.State, plantest.IDOf(c.Keys[0])); len(got) != 2 {
		t.Fatalf("%d keygens", len(got))
	}
	if got := Keygens(c.State, ledger.MemberID{1}); len(got) != 0 {
		t.Errorf("a stranger makes keys: %+v", got)
	}
	c.Say(0, ledger.KindShareReady, c.Ready(c.State.Next.Keys[0]))
	if got := Keygens(c.State, plantest.IDOf(c.Keys[0])); len(got) != 1 || got[0].Key.Key != c.State.Next.Keys[1].Key {
		t.Errorf("after one share %+v", got)
	}
	c = running(t)
	if got := Keygens(c.State, plantest.IDOf(c.Keys[0])); len(got) != 0 {
		t.Errorf("keygens after the flip %+v", got)
	}
}
