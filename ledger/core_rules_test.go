package ledger

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/fxamacker/cbor/v2"
)

func oldRules(g *Genesis) { g.Version, g.Params.SetSeconds = 1, 60 }

// rulesChange is what members would vote on now.
func (c *cluster) rulesChange(to uint64, off bool) RulesChange {
	return RulesChange{Cluster: c.s.Cluster, Epoch: c.s.Epoch().Number, From: c.s.Version, To: to, Off: off, Text: "a new release"}
}

func (c *cluster) decision(ch RulesChange, by ...ed25519.PrivateKey) *RulesDecision {
	d := &RulesDecision{Change: ch}
	for _, k := range by {
		d.Votes = append(d.Votes, ch.Vote(k, c.s.Millis+RulesVoteMillis))
	}
	return d
}

func (c *cluster) decide(ch RulesChange) Code {
	c.t.Helper()
	return c.run(Command{Rules: c.decision(ch, c.keys[:3]...)})
}

func TestRulesRiseByOneCommand(t *testing.T) {
	c := running(t, oldRules)
	var fields map[uint64]cbor.RawMessage
	if err := cbor.Unmarshal(Marshal(c.s), &fields); err != nil || fields[97] == nil || fields[98] != nil || fields[99] != nil {
		t.Fatalf("%d fields, some that 6dae4d2 does not know (%v)", len(fields), err)
	}
	if code := c.decide(c.rulesChange(2, false)); code != OK {
		t.Fatalf("decision: %s", code)
	}
	if w := c.s.NewRules; w == nil || w.To != 2 || w.Due != c.s.Millis+60_000 || c.s.Version != 1 || c.s.Needs() != 2 {
		t.Fatalf("after the decision: %+v, version %d, needs %d", w, c.s.Version, c.s.Needs())
	}
	if code := c.decide(c.rulesChange(2, false)); code != Malformed {
		t.Errorf("a second change while one waits: %s", code)
	}
	c.tick(59_000)
	if c.s.Version != 1 {
		t.Fatal("in force before its time")
	}
	c.tick(1_000)
	if c.s.Version != 2 || c.s.NewRules != nil {
		t.Fatalf("version %d, %+v waits", c.s.Version, c.s.NewRules)
	}
	at := slices.IndexFunc(c.emitted, func(e Event) bool { return e.Name == "rules" })
	if at < 0 || c.emitted[at].Amount != "2" {
		t.Errorf("effects: %v", c.emitted)
	}
	if c.s.RootHeight%RootInterval == 0 || c.s.RootHeight > c.s.Height || c.s.Height-c.s.RootHeight > 4 {
		t.Errorf("root of height %d at height %d: want one where the rules changed", c.s.RootHeight, c.s.Height)
	}
	replayed := newCluster(t, oldRules)
	for _, raw := range c.log {
		replayed.raw(raw)
	}
	if replayed.s.Head != c.s.Head {
		t.Error("a replay comes to another head")
	}
}

// What lacks its votes is to every program what it is to 6dae4d2: MALFORMED, and
// nothing changes.
func TestRulesWithoutVotes(t *testing.T) {
	c := running(t, oldRules)
	stranger := ed25519.NewKeyFromSeed(seedOf("stranger", 0))
	good := c.rulesChange(2, false)
	with := func(f func(*RulesChange)) *RulesDecision {
		ch := good
		f(&ch)
		return c.decision(ch, c.keys[:3]...)
	}
	spoilt := c.decision(good, c.keys[:3]...)
	spoilt.Votes[1].Sig[3] ^= 1
	late := &RulesDecision{Change: good}
	for _, k := range c.keys[:3] {
		late.Votes = append(late.Votes, good.Vote(k, c.s.Millis-1))
	}
	for name, d := range map[string]*RulesDecision{
		"two votes":         c.decision(good, c.keys[:2]...),
		"one of them twice": c.decision(good, c.keys[0], c.keys[1], c.keys[1]),
		"a stranger's":      c.decision(good, append(slices.Clone(c.keys[:2]), stranger)...),
		"unsorted":          c.decision(good, c.keys[2], c.keys[1], c.keys[0]),
		"a bad signature":   spoilt,
		"over":              late,
		"another epoch":     with(func(ch *RulesChange) { ch.Epoch++ }),
		"another cluster":   with(func(ch *RulesChange) { ch.Cluster[0] ^= 1 }),
		"from other rules":  with(func(ch *RulesChange) { ch.From++ }),
		"the same rules":    with(func(ch *RulesChange) { ch.To = 1 }),
		"no text":           with(func(ch *RulesChange) { ch.Text = "" }),
		"nothing to undo":   with(func(ch *RulesChange) { ch.Off = true }),
	} {
		before := *c.s
		if code := c.run(Command{Rules: d}); code != Malformed || len(c.last.Events) != 0 {
			t.Errorf("%s: %s, effects %v", name, code, c.last.Events)
		}
		after := *c.s
		after.Height, after.Head = before.Height, before.Head
		if !bytes.Equal(Marshal(&before), Marshal(&after)) {
			t.Errorf("%s: the state changed", name)
		}
	}
	in := btcWallet(1).sign("x")
	if code := c.run(Command{Rules: c.decision(good, c.keys[:3]...), Intent: in}); code != Malformed || c.s.NewRules != nil {
		t.Errorf("beside a request: %s", code)
	}
}

func TestRulesCalledOff(t *testing.T) {
	c := running(t, oldRules)
	c.decide(c.rulesChange(2, false))
	old := c.log[len(c.log)-1]
	if code := c.decide(c.rulesChange(2, true)); code != OK || c.s.NewRules != nil {
		t.Fatalf("called off: %s, %+v", code, c.s.NewRules)
	}
	if code := c.raw(old); code != Malformed || c.s.NewRules != nil {
		t.Errorf("the old votes again: %s", code)
	}
	c.tick(120_000)
	if c.s.Version != 1 || c.s.Needs() != 2 {
		t.Errorf("version %d, the log needs %d", c.s.Version, c.s.Needs())
	}
	if code := c.decide(c.rulesChange(2, false)); code != OK {
		t.Errorf("decided anew: %s", code)
	}
}

// A log that holds a decision for version 3 needs a program that knows it, even if the members
// call it off and decide on version 2 instead.
func TestRulesNeededNeverFall(t *testing.T) {
	c := running(t, oldRules)
	for _, off := range []bool{false, true} {
		if code := c.decide(c.rulesChange(3, off)); code != OK {
			t.Fatalf("version 3, called off %t: %s", off, code)
		}
	}
	c.tick(1_000)
	if code := c.decide(c.rulesChange(2, false)); code != OK {
		t.Fatalf("version 2: %s", code)
	}
	c.tick(60_000)
	if c.s.Version != 2 || c.s.Needs() != 3 {
		t.Errorf("version %d is in force and the log needs %d, want 2 and 3", c.s.Version, c.s.Needs())
	}
}

func TestRulesWaitForAnEpoch(t *testing.T) {
	c := newCluster(t, oldRules)
	c.tick(1000)
	c.tick(1000) // the first keys are being made
	if c.s.Next == nil {
		t.Fatal("no epoch is being prepared")
	}
	if code := c.decide(c.rulesChange(2, false)); code != OK {
		t.Fatal(code)
	}
	c.tick(90_000)
	if c.s.Version != 1 {
		t.Fatal("in force while an epoch is being prepared")
	}
	c.keygen()
	if c.s.Version != 1 {
		t.Fatal("in force while an epoch is opened")
	}
	c.flip()
	if c.s.Version != 2 {
		t.Errorf("version %d after the flip", c.s.Version)
	}
}

// A program meets a decision for rules that it does not know, or a state that needs them.
func TestTooOldForTheRules(t *testing.T) {
	c := running(t, oldRules)
	d := Marshal(Command{Rules: c.decision(c.rulesChange(NewestRules+1, false), c.keys[:3]...)})
	var old *RulesError
	if err := c.s.Beyond(d); !errors.As(err, &old) || old.Needs != NewestRules+1 {
		t.Errorf("unknown rules: %v", err)
	}
	for name, raw := range map[string][]byte{
		"known rules":   Marshal(Command{Rules: c.decision(c.rulesChange(2, false), c.keys[:3]...)}),
		"without votes": Marshal(Command{Rules: c.decision(c.rulesChange(NewestRules+1, false), c.keys[:2]...)}),
		"a request":     Marshal(Command{Intent: btcWallet(1).sign("x")}),
		"no command":    []byte(decisionPrefix),
	} {
		if err := c.s.Beyond(raw); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	s := *c.s
	s.RulesSeen = NewestRules + 1
	var b bytes.Buffer
	if err := s.Encode(&b); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadState(&b); !errors.As(err, &old) {
		t.Errorf("a state of unknown rules: %v", err)
	}
}

// A cluster votes from any version directly for any newer one. Payouts and a sweep that were
// planned before the change complete after it, and new payouts follow the rules of version 2
// even if the vote skipped that version.
func TestRulesChangeWhilePaying(t *testing.T) {
	for from := FirstRules; from < *rules; from++ {
		for to := from + 1; to <= *rules; to++ {
			t.Run(fmt.Sprintf("%d to %d", from, to), func(t *testing.T) {
				c, lender, borrower := lent(t, quick, func(g *Genesis) { g.Version = from })
				var payouts []uint64
				asks := func() {
					t.Helper()
					payouts = append(payouts, c.s.NextOutflow)
					c.accepts(borrower, c.borrowUSDT("1000000000"))
					payouts = append(payouts, c.s.NextOutflow)
					c.accepts(borrower, c.payout(address.ActionWithdraw, "btc", "1000000", payeeBTC(1), "10000"))
				}
				asks()
				deposit := c.inflowTo(accountOf(c, lender), "usdt.eth", PurposeSupply, "5000000000")
				c.all(KindInflow, deposit)
				c.mine(Ethereum, 12)
				c.tick(1000)
				if code := c.decide(c.rulesChange(to, false)); code != OK {
					t.Fatalf("decision: %s", code)
				}
				if open := len(c.payments()); open != 3 || c.s.Version != from {
					t.Fatalf("%d payments are open under version %d, want 3 under %d", open, c.s.Version, from)
				}
				c.tick(6_000)
				if c.s.Version != to || c.s.Needs() != to {
					t.Fatalf("version %d is in force, and the log needs %d", c.s.Version, c.s.Needs())
				}
				c.settle()

				estimates := 0
				c.gas = func(GasAsk) uint64 { estimates++; return 80_000 }
				c.refresh()
				asks()
				c.settle()
				if estimates == 0 {
					t.Error("a new payout was planned without a gas estimate, as under version 1")
				}
				for _, id := range payouts {
					if o := c.s.Outflows.at(id); o.State != Paid {
						t.Errorf("payout %d of %s is %s", id, o.Asset, o.State)
					}
				}
				if in := c.s.Inflows.at(deposit.ID); in.State != InflowCredited {
					t.Errorf("the deposit is in state %d, want it credited", in.State)
				}
				var b bytes.Buffer
				if err := c.s.Encode(&b); err != nil {
					t.Fatal(err)
				}
				if _, err := ReadState(&b); err != nil {
					t.Errorf("the state does not load: %v", err)
				}
			})
		}
	}
}
