package guardian

import (
	"context"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

func TestCustodyCountsEachLaterDepositOnce(t *testing.T) {
	c := newServedCluster(t)
	g, w, account := c.funded()
	c.deposit(account, "eth", tenEther)
	for range 5 {
		c.minute()
	}
	c.advances(g)
	c.ok(g.Judge("a test"))
	expect := func(when string, sats uint64) {
		t.Helper()
		c.look(g)
		got, err := c.reopen(g).custodySince(g.books, 0)
		if err != nil || got > sats || got < sats-100_000 { // A sweep costs gas.
			t.Errorf("%s, the custody is %d sats, expected %d: %v", when, got, sats, err)
		}
	}
	expect("at the snapshot", 150_000_000)

	c.deposit(account, "btc", oneBitcoin)
	c.deposit(account, "eth", tenEther)
	c.deposit(account, "usdt.eth", "50000000000")
	for range 2 {
		for _, chain := range c.chains {
			chain.Mine(10)
		}
		expect("with deposits that the members withhold", 400_000_000)
	}
	c.archiveBatch(c.payOut(w))
	expect("after their sweeps and a payout", 400_000_000)

	c.ok(g.Accept(t.Context(), c.State.Root))
	expect("under a later root", 400_000_000)

	delete(g.injected, ledger.Ethereum)
	c.chains[ledger.Bitcoin].Mine(dayBlocks + 1)
	c.look(g)
	if _, err := g.custodySince(g.books, c.chains[ledger.Bitcoin].Height()); err == nil {
		t.Error("the custody is known although a chain was not read")
	}
}

// custodyNow makes the deposits final, looks, and returns the guardian's value of custody.
func (c *servedCluster) custodyNow(g *Guardian) uint64 {
	c.t.Helper()
	for _, chain := range c.chains {
		chain.Mine(10)
	}
	c.look(g)
	sats, err := g.custodySince(g.books, 0)
	c.ok(err)
	return sats
}

func TestAcceptingACommonRootCountsDepositsOnce(t *testing.T) {
	c := newServedCluster(t)
	g, _, account := c.funded()
	common := c.State.Root
	c.minute()
	c.advances(g)
	c.ok(g.Judge("a test"))
	c.deposit(account, "btc", oneBitcoin)
	before := c.custodyNow(g)
	c.ok(g.Accept(t.Context(), common))
	if after := c.custodyNow(g); after != before {
		t.Errorf("accepting a root changed the custody from %d to %d sats", before, after)
	}
}

func TestEtherThatWasSeenStaysCountedAfterItsTheft(t *testing.T) {
	c := newServedCluster(t)
	g, _, account := c.funded()
	c.ok(g.Judge("a test"))
	at, _ := c.State.AddressOf(account, ledger.Ethereum, ledger.PurposeSupply)
	c.deposit(account, "eth", tenEther)
	c.custodyNow(g)
	c.chains[ledger.Ethereum].Rob(at.Address, "eth", fixed.MustParse(tenEther))
	if got := c.custodyNow(g); got < 149_000_000 {
		t.Errorf("the custody is %d sats, but the guardian saw 150000000", got)
	}
}

func TestUnattestedEtherAddsToSweptEther(t *testing.T) {
	c := newServedCluster(t)
	g, _, account := c.funded()
	c.ok(g.Judge("a test"))
	c.deposit(account, "eth", tenEther)
	for range 5 {
		c.minute()
	}
	c.custodyNow(g)
	c.deposit(account, "eth", tenEther)
	if got := c.custodyNow(g); got < 199_000_000 {
		t.Errorf("the custody is %d sats, but coins worth 200000000 are still there", got)
	}
}

func TestDamageIsUnknownAtAGapInTheLog(t *testing.T) {
	c := newServedCluster(t)
	g, _, _ := c.funded()
	c.ok(g.Judge("a test"))
	c.look(g)
	c.signers = c.Keys[:3]
	_, account := c.depositor(7)
	c.deposit(account, "btc", "500000000")
	c.minute()
	c.dropLog()
	c.minute()
	c.chains[ledger.Bitcoin].Mine(2 * dayBlocks)
	r := c.look(g)
	if got, err := g.custodySince(g.books, c.chains[ledger.Bitcoin].Height()); err == nil && got < 600_000_000 {
		t.Errorf("the custody is taken as %d of 600000000 sats, with the alarm %q and the warning %q", got, r.Alarm, r.Warning)
	}
}

// stalledNode repeats its first picture, and marks it as the real adapters do.
type stalledNode struct {
	chains.Chain
	last *chains.Observations
}

func (n *stalledNode) Watch(ctx context.Context, v chains.View, cur chains.Cursor) (chains.Observations, chains.Cursor, error) {
	if n.last == nil {
		o, next, err := n.Chain.Watch(ctx, v, cur)
		n.last = &o
		return o, next, err
	}
	o := *n.last
	o.MarkBlind(chains.ErrStale)
	return o, cur, nil
}

func TestDamageIsUnknownWithAStalledNode(t *testing.T) {
	c := newServedCluster(t)
	g, _, account := c.funded()
	c.ok(g.Judge("a test"))
	g.injected[ledger.Ethereum] = &stalledNode{Chain: c.chains[ledger.Ethereum]}
	c.look(g)
	c.deposit(account, "usdt.eth", "250000000000")
	c.chains[ledger.Ethereum].Mine(10)
	c.chains[ledger.Bitcoin].Mine(3 * dayBlocks)
	r := c.look(g)
	if got, err := g.custodySince(g.books, c.chains[ledger.Bitcoin].Height()); err == nil && got < 599_000_000 {
		t.Errorf("the custody is taken as %d of 600000000 sats, with the alarm %q and the warning %q", got, r.Alarm, r.Warning)
	}
}

func TestEtherOfAnAccountOpenedAfterTheSnapshot(t *testing.T) {
	c := newServedCluster(t)
	g, _, _ := c.funded()
	c.ok(g.Judge("a test"))
	_, account := c.depositor(7)
	c.minute()
	before := c.custodyNow(g)
	c.deposit(account, "eth", tenEther)
	if got := c.custodyNow(g); got < before+49_000_000 {
		t.Errorf("the custody went from %d to %d", before, got)
	}
}

func TestEtherAfterASweepThatTheSnapshotLacks(t *testing.T) {
	c := newServedCluster(t)
	g, _, account := c.funded()
	at, _ := c.State.AddressOf(account, ledger.Ethereum, ledger.PurposeSupply)
	c.deposit(account, "eth", tenEther)
	for c.State.SenderOn(ledger.Ethereum, at.Address).Received.IsZero() {
		c.AskNow("eth") // Members attest ether at the height of its reconciliation.
		c.round()
	}
	for range 4 {
		c.Tick(15_000)
	}
	c.publish()
	c.advances(g)
	c.ok(g.Judge("a test"))
	for range 5 {
		c.minute()
	}
	before := c.custodyNow(g)
	c.deposit(account, "eth", tenEther)
	if got := c.custodyNow(g); got < before+49_000_000 {
		t.Errorf("ether worth 50000000 sats arrived and is still there, and the custody went from %d to %d", before, got)
	}
}

func TestDamageIsUnknownWithoutArchivedRecords(t *testing.T) {
	c := newServedCluster(t)
	g, _, account := c.funded()
	c.ok(g.Judge("a test"))
	c.look(g)
	c.deposit(account, "eth", tenEther+"0")
	for range 5 {
		c.minute()
	}
	c.archiveBatch(0)
	c.dropLog()
	c.set(func() { c.noLinks = true })
	var r Report
	for range 3 {
		c.minute()
		r = c.look(g)
	}
	got, err := g.custodySince(g.books, c.chains[ledger.Bitcoin].Height())
	if err == nil && got < 599_000_000 {
		t.Errorf("the custody is taken as %d of 600000000 sats, with the warning %q", got, r.Warning)
	}
}
