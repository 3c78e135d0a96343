package plantest

import (
	"fmt"

	"github.com/coffer-network/coffer/internal/ledgerdriver"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// FundFloats attests the floats of the Ethereum vaults.
func (c *Cluster) FundFloats() {
	if !ledgerdriver.FundFloats(c.State, ledger.Ethereum, fixed.New(10e18), c.All) {
		c.T.Fatal("an Ethereum vault is missing")
	}
}

// prices attests prices in whole USD, each in its own log entries.
func (c *Cluster) prices(usd map[string]uint64) {
	c.T.Helper()
	for _, r := range ledgerdriver.Prices(c.State, c.State.Time()/15, usd) {
		c.All(ledger.KindPrice, []ledger.PriceReport{r})
	}
}

// Height returns a chain's attested height.
func (c *Cluster) Height(chain string) uint64 {
	tip, _ := c.State.Tips.Get(chain)
	return tip.Height
}

// Mine attests twelve more blocks of Bitcoin and Ethereum.
func (c *Cluster) Mine() {
	b, e := c.Height(ledger.Bitcoin)+12, c.Height(ledger.Ethereum)+12
	c.All(ledger.KindHeight, []ledger.HeightReport{{Chain: ledger.Bitcoin, Height: b, Hash: "b"}, {Chain: ledger.Ethereum, Height: e, Hash: "e"}})
}

// Refresh reshares every key among the same members and activates the new epoch. It does not make
// the test signatures that follow.
func (c *Cluster) Refresh() {
	c.T.Helper()
	c.Reseat(ledger.Proposal{Kind: ledger.ProposeRefresh, Text: fmt.Sprint("after epoch ", c.State.Epoch().Number), Seats: &ledger.Seats{Row: c.State.Epoch().Row()}})
}

// Reseat passes a committee change with the votes of the first three members, and activates its epoch.
func (c *Cluster) Reseat(p ledger.Proposal) {
	c.T.Helper()
	c.Say(0, ledger.KindVote, ledgerdriver.VoteFor(p))
	for i := 1; c.State.Next == nil && i < 3; i++ {
		if _, open := c.State.Ballots.Get(p.Hash().String()); open {
			c.Say(i, ledger.KindVote, ledger.Vote{Hash: p.Hash(), Yes: true})
		}
	}
	if c.Tick(2_000); c.State.Next == nil { // The change has waited for the first clock of a new member.
		c.Tick(1_000)
	}
	c.prepareNext(c.AllNext)
	if c.State.Opening == nil {
		c.T.Fatal("the next epoch is not opened")
	}
	c.Say(0, ledger.KindFlip, c.Flip())
}

// prepareNext has the members attest their key shares of the next epoch, and then its test signatures.
func (c *Cluster) prepareNext(attest func(ledger.Kind, any)) {
	c.T.Helper()
	c.master().OpenEpoch(func() *ledger.State { return c.State }, attest)
}

// AllNext has every member of the next epoch attest body.
func (c *Cluster) AllNext(kind ledger.Kind, body any) {
	c.T.Helper()
	for i, k := range c.Keys {
		if n := c.State.Next; n != nil && n.Epoch.Has(IDOf(k)) {
			c.Say(i, kind, body)
		}
	}
}

// ProveTests makes the test signatures that are open.
func (c *Cluster) ProveTests() {
	c.T.Helper()
	for _, b := range c.Live() {
		if b.Kind == ledger.BatchTest {
			c.Say(0, ledger.KindTestSig, c.Test(b.ID))
		}
	}
}

// sweep has a deposit of a token credited.
func (c *Cluster) sweep(f ledger.InflowFact) {
	c.T.Helper()
	c.All(ledger.KindInflow, f)
	c.Mine()
	for range 2 { // The gas transfer and the sweep.
		c.settlePayments()
	}
}

func (c *Cluster) settlePayments() {
	c.T.Helper()
	c.Tick(1000)
	for _, b := range c.Live() {
		if b.Chain == ledger.Ethereum {
			b.Attempts = b.Attempts[:1] // The payment wins, even if a falling price has led to a cancel.
			c.Settle(b, ledger.OutcomePaid)
		}
	}
}

// Migrate has all members decide the newest protocol version, in a cluster that needs a migration.
func (c *Cluster) Migrate() {
	c.T.Helper()
	s := c.State
	d := ledger.RulesDecision{Change: ledger.RulesChange{Cluster: s.Cluster, Epoch: s.Epoch().Number, From: s.Version, To: ledger.NewestRules, Text: "test"}}
	for _, k := range c.Keys {
		d.Votes = append(d.Votes, d.Change.Vote(k, s.Millis+ledger.RulesVoteMillis))
	}
	if code := c.Run(ledger.Command{Rules: &d}); s.Version != ledger.NewestRules {
		c.T.Fatalf("the cluster did not migrate: %s", code)
	}
}
