package ledgertest

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"testing"

	"github.com/coffer-network/coffer/internal/ledgerdriver"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

func (c *Cluster) Propose(i int, p ledger.Proposal) ledger.Code {
	c.T.Helper()
	return c.Say(i, ledger.KindVote, ledgerdriver.VoteFor(p))
}

func (c *Cluster) Yes(i int, p ledger.Proposal) ledger.Code {
	c.T.Helper()
	return c.Say(i, ledger.KindVote, ledger.Vote{Hash: p.Hash(), Yes: true})
}

// Carried has members 0 to 2, which are Q, vote for p.
func (c *Cluster) Carried(p ledger.Proposal) {
	c.T.Helper()
	if code := c.Propose(0, p); code != ledger.OK {
		c.T.Fatalf("propose %+v: %s", p, code)
	}
	for i := 1; i < 3; i++ {
		if !Has(&c.State.Ballots, p.Hash().String()) {
			return
		}
		if code := c.Yes(i, p); code != ledger.OK {
			c.T.Fatalf("vote %d on %+v: %s", i, p, code)
		}
	}
}

func SetProposal(pool, name, value string) ledger.Proposal {
	return ledger.Proposal{Kind: ledger.ProposeSet, Text: "because", Changes: []ledger.Change{{Pool: pool, Name: name, Value: value}}}
}

func StopProposal(pool string, f ledger.Flag) ledger.Proposal {
	return ledger.Proposal{Kind: ledger.ProposeStop, Text: "because", Pool: pool, Flag: f}
}

func LiftProposal(pool string, f ledger.Flag) ledger.Proposal {
	return ledger.Proposal{Kind: ledger.ProposeLift, Text: "because", Pool: pool, Flag: f}
}

func (c *Cluster) LastDecided() ledger.Decided {
	c.T.Helper()
	if len(c.State.Decided) == 0 {
		return ledger.Decided{}
	}
	return c.State.Decided[len(c.State.Decided)-1]
}

// VoteRules returns after the log entry with which a protocol version takes effect.
func (c *Cluster) VoteRules(version uint64) {
	c.T.Helper()
	if code := c.Decide(c.RulesChange(version, false)); code != ledger.OK {
		c.T.Fatalf("vote for rules version %d: %s", version, code)
	}
	if c.State.Version == version { // A migration does not wait.
		return
	}
	c.Tick(c.State.NewRules.Due - c.State.Millis - 1)
	for i, due := 0, c.State.NewRules.Due; c.State.Version < version; i++ {
		c.Say(i, ledger.KindClock, ledger.Clock{Millis: due})
	}
}

// Apart returns an independent copy of the cluster.
func (c *Cluster) Apart() *Cluster {
	w := *c
	w.State = c.State.View()
	return &w
}

// Voted has a quorum vote for a proposal, and waits until it takes effect.
func (c *Cluster) Voted(p ledger.Proposal) {
	c.T.Helper()
	c.Carried(p)
	if Has(&c.State.Ballots, p.Hash().String()) {
		c.Tick(6_000)
	}
	if d := c.LastDecided(); d.Proposal.Hash() != p.Hash() || d.How != ledger.DecidedDone {
		c.T.Fatalf("%+v: %s %s", p, d.How, d.Code)
	}
}

// Settle plans and pays all payments.
func (c *Cluster) Settle() {
	c.T.Helper()
	c.Tick(1000)
	for _, b := range c.Payments() {
		c.Pay(b)
	}
}

// Pass advances ledger time by a long period, a sixteenth of the remainder with each clock attestation.
func (c *Cluster) Pass(seconds uint64) {
	c.T.Helper()
	for end := c.State.Millis + seconds*1000; c.State.Millis < end; {
		c.Some(3, ledger.KindClock, ledger.Clock{Millis: end})
	}
	c.All(ledger.KindClock, ledger.Clock{Millis: c.State.Millis})
	c.All(ledger.KindFee, []ledger.FeeReport{{Chain: ledger.Bitcoin, Rate: 2_000}, {Chain: ledger.Ethereum, Rate: Gwei, Tip: Gwei}})
	c.Refresh()
}

func ActProposal(k ledger.ProposalKind, a ledger.OutflowAct) ledger.Proposal {
	return ledger.Proposal{Kind: k, Text: "because", Act: &a}
}

// Agreed has Q members vote for an action on an outflow, waits until it takes effect, and returns the outcome.
func (c *Cluster) Agreed(k ledger.ProposalKind, a ledger.OutflowAct) ledger.Decided {
	c.T.Helper()
	p := ActProposal(k, a)
	c.Carried(p)
	if k == ledger.ProposeBook {
		c.Tick(6_000)
		for i := range 3 {
			if code := c.Yes(i, p); code != ledger.OK {
				c.T.Fatalf("second vote: %s", code)
			}
		}
	}
	if Has(&c.State.Ballots, p.Hash().String()) {
		c.Tick(6_000)
	}
	if Has(&c.State.Ballots, p.Hash().String()) {
		c.T.Fatalf("%+v is still open", a)
	}
	c.Backed()
	return c.LastDecided()
}

// Unhalt lifts the global halt and those of chains, with one vote each.
func (c *Cluster) Unhalt() {
	c.T.Helper()
	for range 1 + len(c.State.HaltedChains) {
		c.Carried(ledger.Proposal{Kind: ledger.ProposeLift, Text: "looked at", Flag: ledger.FlagHalt, Halt: c.State.HaltCause("")})
		if c.Tick(6_000); c.State.HaltCause("") == "" {
			return
		}
	}
	c.T.Fatalf("halted: %s", c.State.HaltCause(""))
}

// ForeignHold returns a cluster with a payout on HOLD, because a final foreign transaction consumed its anchor.
func ForeignHold(t *testing.T) (c *Cluster, w Wallet, o ledger.Outflow, b ledger.Batch) {
	c, w, o, b = PlannedWithdrawal(t)
	c.Deposit(AccountOf(c, w), "btc", ledger.PurposeSupply, "90000000")
	c.All(ledger.KindSpent, ledger.SpentFact{Batch: b.ID, Foreign: true, Height: At(&c.State.Tips, ledger.Bitcoin).Height, Block: "block-2"})
	if At(&c.State.Outflows, o.ID).State != ledger.Hold {
		t.Fatal("no HOLD")
	}
	return c, w, o, At(&c.State.Batches, b.ID)
}

// VaultCoin returns the fact of a coin that a third party sent to a vault.
func (c *Cluster) VaultCoin(role string, i int, units string) ledger.InflowFact {
	c.T.Helper()
	w, ok := c.State.Vault(ledger.Bitcoin, role)
	if !ok {
		c.T.Fatalf("no vault %s", role)
	}
	return ledger.InflowFact{
		Chain: ledger.Bitcoin, ID: custody.Outpoint(fmt.Sprintf("%064x", 0xbeef00+i), 0), Address: w.Address, Asset: "btc", Amount: Num(units), Height: At(&c.State.Tips, ledger.Bitcoin).Height, Block: "block-v",
	}
}

func More(a string, by uint64) string { return Must(fixed.Add(Num(a), fixed.New(by))).String() }

// RulesChange returns the change of the protocol version on which members would vote now.
func (c *Cluster) RulesChange(to uint64, off bool) ledger.RulesChange {
	return ledger.RulesChange{Cluster: c.State.Cluster, Epoch: c.State.Epoch().Number, From: c.State.Version, To: to, Off: off, Text: "a new release"}
}

func (c *Cluster) Decision(ch ledger.RulesChange, by ...ed25519.PrivateKey) *ledger.RulesDecision {
	d := &ledger.RulesDecision{Change: ch}
	for _, k := range by {
		d.Votes = append(d.Votes, ch.Vote(k, c.State.Millis+ledger.RulesVoteMillis))
	}
	return d
}

func (c *Cluster) Decide(ch ledger.RulesChange) ledger.Code {
	c.T.Helper()
	return c.Run(ledger.Command{Rules: c.Decision(ch, c.Keys[:3]...)})
}

// UnderRules starts a cluster with a protocol version that a vote can change within a minute.
func UnderRules(version uint64) func(*ledger.Genesis) {
	return func(g *ledger.Genesis) { g.Version, g.Params.SetSeconds = version, 60 }
}

// Restart replaces the state with a copy that is loaded as a guardian loads it, and must have the same root.
func (c *Cluster) Restart() {
	c.T.Helper()
	root := RootOf(c.State.View())
	a := c.Certified().Approval
	a.Root, a.RootHeight = root, c.State.Height
	cert := ledgerdriver.Certify(a, c.Keys)
	var file bytes.Buffer
	if err := ledger.WriteBooks(&file, c.State, cert); err != nil {
		c.T.Fatal(err)
	}
	loaded, _, err := ledger.ReadBooks(&file, c.State.Cluster)
	if err != nil {
		c.T.Fatalf("the state cannot be loaded: %.200s", err)
	}
	c.State = loaded
}
