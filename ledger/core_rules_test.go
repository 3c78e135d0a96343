package ledger_test

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/fxamacker/cbor/v2"
)

func oldRules(g *Genesis) { g.Version, g.Params.SetSeconds = 1, 60 }

func TestRulesRiseByOneCommand(t *testing.T) {
	c := Running(t, oldRules)
	var fields map[uint64]cbor.RawMessage
	if err := cbor.Unmarshal(Marshal(c.State), &fields); err != nil || fields[97] == nil || fields[98] != nil || fields[99] != nil {
		t.Fatalf("%d fields, some that 6dae4d2 does not know (%v)", len(fields), err)
	}
	if code := c.Decide(c.RulesChange(2, false)); code != OK {
		t.Fatalf("decision: %s", code)
	}
	if w := c.State.NewRules; w == nil || w.To != 2 || w.Due != c.State.Millis+60_000 || c.State.Version != 1 || c.State.Needs() != 2 {
		t.Fatalf("after the decision: %+v, version %d, needs %d", w, c.State.Version, c.State.Needs())
	}
	if code := c.Decide(c.RulesChange(2, false)); code != Malformed {
		t.Errorf("a second change while one waits: %s", code)
	}
	c.Tick(59_000)
	if c.State.Version != 1 {
		t.Fatal("in force before its time")
	}
	c.Tick(1_000)
	if c.State.Version != 2 || c.State.NewRules != nil {
		t.Fatalf("version %d, %+v waits", c.State.Version, c.State.NewRules)
	}
	at := slices.IndexFunc(c.Emitted, func(e Event) bool { return e.Name == "rules" })
	if at < 0 || c.Emitted[at].Amount != "2" {
		t.Errorf("effects: %v", c.Emitted)
	}
	if c.State.RootHeight%RootInterval == 0 || c.State.RootHeight > c.State.Height || c.State.Height-c.State.RootHeight > 4 {
		t.Errorf("root of height %d at height %d: want one where the rules changed", c.State.RootHeight, c.State.Height)
	}
	replayed := NewCluster(t, oldRules)
	for _, raw := range c.Log {
		replayed.Raw(raw)
	}
	if replayed.State.Head != c.State.Head {
		t.Error("a replay comes to another head")
	}
}

// A decision without enough votes is MALFORMED and changes nothing, in every release since 6dae4d2.
func TestRulesWithoutVotes(t *testing.T) {
	c := Running(t, oldRules)
	stranger := ed25519.NewKeyFromSeed(SeedOf("stranger", 0))
	good := c.RulesChange(2, false)
	with := func(f func(*RulesChange)) *RulesDecision {
		ch := good
		f(&ch)
		return c.Decision(ch, c.Keys[:3]...)
	}
	spoilt := c.Decision(good, c.Keys[:3]...)
	spoilt.Votes[1].Sig[3] ^= 1
	late := &RulesDecision{Change: good}
	for _, k := range c.Keys[:3] {
		late.Votes = append(late.Votes, good.Vote(k, c.State.Millis-1))
	}
	for name, d := range map[string]*RulesDecision{
		"two votes":         c.Decision(good, c.Keys[:2]...),
		"one of them twice": c.Decision(good, c.Keys[0], c.Keys[1], c.Keys[1]),
		"a stranger's":      c.Decision(good, append(slices.Clone(c.Keys[:2]), stranger)...),
		"unsorted":          c.Decision(good, c.Keys[2], c.Keys[1], c.Keys[0]),
		"a bad signature":   spoilt,
		"over":              late,
		"another epoch":     with(func(ch *RulesChange) { ch.Epoch++ }),
		"another cluster":   with(func(ch *RulesChange) { ch.Cluster[0] ^= 1 }),
		"from other rules":  with(func(ch *RulesChange) { ch.From++ }),
		"the same rules":    with(func(ch *RulesChange) { ch.To = 1 }),
		"no text":           with(func(ch *RulesChange) { ch.Text = "" }),
		"nothing to undo":   with(func(ch *RulesChange) { ch.Off = true }),
	} {
		before := *c.State
		if code := c.Run(Command{Rules: d}); code != Malformed || len(c.Last.Events) != 0 {
			t.Errorf("%s: %s, effects %v", name, code, c.Last.Events)
		}
		after := *c.State
		after.Height, after.Head = before.Height, before.Head
		if !bytes.Equal(Marshal(&before), Marshal(&after)) {
			t.Errorf("%s: the state changed", name)
		}
	}
	in := BTCWallet(1).Sign("x")
	if code := c.Run(Command{Rules: c.Decision(good, c.Keys[:3]...), Intent: in}); code != Malformed || c.State.NewRules != nil {
		t.Errorf("beside a request: %s", code)
	}
}

func TestRulesCalledOff(t *testing.T) {
	c := Running(t, oldRules)
	c.Decide(c.RulesChange(2, false))
	old := c.Log[len(c.Log)-1]
	if code := c.Decide(c.RulesChange(2, true)); code != OK || c.State.NewRules != nil {
		t.Fatalf("called off: %s, %+v", code, c.State.NewRules)
	}
	if code := c.Raw(old); code != Malformed || c.State.NewRules != nil {
		t.Errorf("the old votes again: %s", code)
	}
	c.Tick(120_000)
	if c.State.Version != 1 || c.State.Needs() != 2 {
		t.Errorf("version %d, the log needs %d", c.State.Version, c.State.Needs())
	}
	if code := c.Decide(c.RulesChange(2, false)); code != OK {
		t.Errorf("decided anew: %s", code)
	}
}

// A log that holds a decision for version 3 needs a program that knows it, even if the members
// call it off and decide on version 2 instead.
func TestRulesNeededNeverFall(t *testing.T) {
	c := Running(t, oldRules)
	for _, off := range []bool{false, true} {
		if code := c.Decide(c.RulesChange(3, off)); code != OK {
			t.Fatalf("version 3, called off %t: %s", off, code)
		}
	}
	c.Tick(1_000)
	if code := c.Decide(c.RulesChange(2, false)); code != OK {
		t.Fatalf("version 2: %s", code)
	}
	c.Tick(60_000)
	if c.State.Version != 2 || c.State.Needs() != 3 {
		t.Errorf("version %d is in force and the log needs %d, want 2 and 3", c.State.Version, c.State.Needs())
	}
}

func TestRulesWaitForAnEpoch(t *testing.T) {
	c := NewCluster(t, oldRules)
	c.Tick(1000)
	c.Tick(1000) // the first keys are being made
	if c.State.Next == nil {
		t.Fatal("no epoch is being prepared")
	}
	if code := c.Decide(c.RulesChange(2, false)); code != OK {
		t.Fatal(code)
	}
	c.Tick(90_000)
	if c.State.Version != 1 {
		t.Fatal("in force while an epoch is being prepared")
	}
	c.Keygen()
	if c.State.Version != 1 {
		t.Fatal("in force while an epoch is opened")
	}
	c.Flip()
	if c.State.Version != 2 {
		t.Errorf("version %d after the flip", c.State.Version)
	}
}

// A binary meets a decision for a protocol version that it does not know, or a state that needs that version.
func TestTooOldForTheRules(t *testing.T) {
	c := Running(t, oldRules)
	d := Marshal(Command{Rules: c.Decision(c.RulesChange(NewestRules+1, false), c.Keys[:3]...)})
	var old *RulesError
	if err := c.State.Beyond(d); !errors.As(err, &old) || old.Needs != NewestRules+1 {
		t.Errorf("unknown rules: %v", err)
	}
	for name, raw := range map[string][]byte{
		"known rules":   Marshal(Command{Rules: c.Decision(c.RulesChange(2, false), c.Keys[:3]...)}),
		"without votes": Marshal(Command{Rules: c.Decision(c.RulesChange(NewestRules+1, false), c.Keys[:2]...)}),
		"a request":     Marshal(Command{Intent: BTCWallet(1).Sign("x")}),
		"no command":    []byte(DecisionPrefix),
	} {
		if err := c.State.Beyond(raw); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	s := *c.State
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
	for from := FirstRules; from < *InitialVersion; from++ {
		for to := from + 1; to <= *InitialVersion; to++ {
			t.Run(fmt.Sprintf("%d to %d", from, to), func(t *testing.T) {
				c, lender, borrower := Lent(t, quick, func(g *Genesis) { g.Version = from })
				var payouts []uint64
				asks := func() {
					t.Helper()
					payouts = append(payouts, c.State.NextOutflow)
					c.Accepts(borrower, c.BorrowUSDT("1000000000"))
					payouts = append(payouts, c.State.NextOutflow)
					c.Accepts(borrower, c.Payout(address.ActionWithdraw, "btc", "1000000", PayeeBTC(1), "10000"))
				}
				asks()
				deposit := c.InflowTo(AccountOf(c, lender), "usdt.eth", PurposeSupply, "5000000000")
				c.All(KindInflow, deposit)
				c.Mine(Ethereum, 12)
				c.Tick(1000)
				want := from
				if to == NewestRules && c.State.NeedsMigration() {
					want = to
				}
				if code := c.Decide(c.RulesChange(to, false)); code != OK {
					t.Fatalf("decision: %s", code)
				}
				if open := len(c.Payments()); open != 3 || c.State.Version != want {
					t.Fatalf("%d payments are open under version %d, want 3 under %d", open, c.State.Version, want)
				}
				c.Tick(6_000)
				if c.State.Version != to || c.State.Needs() != to {
					t.Fatalf("version %d is in force, and the log needs %d", c.State.Version, c.State.Needs())
				}
				c.Settle()

				estimates := 0
				c.Gas = func(GasAsk) uint64 { estimates++; return 80_000 }
				c.Refresh()
				asks()
				c.Settle()
				if estimates == 0 {
					t.Error("a new payout was planned without a gas estimate, as under version 1")
				}
				for _, id := range payouts {
					if o := At(&c.State.Outflows, id); o.State != Paid {
						t.Errorf("payout %d of %s is %s", id, o.Asset, o.State)
					}
				}
				if in := At(&c.State.Inflows, deposit.ID); in.State != InflowCredited {
					t.Errorf("the deposit is in state %d, want it credited", in.State)
				}
				var b bytes.Buffer
				if err := c.State.Encode(&b); err != nil {
					t.Fatal(err)
				}
				if _, err := ReadState(&b); err != nil {
					t.Errorf("the state does not load: %v", err)
				}
			})
		}
	}
}
