package guardian

import (
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// hiding makes the members attest everything but a coin.
func (c *escrowCluster) hiding(coin escrow.Coin) {
	c.distort = func(body any) any {
		if f, ok := body.(ledger.InflowFact); ok && f.ID == coin.Outpoint {
			f.Amount = fixed.New(1) // The ledger rejects it.
			return f
		}
		return body
	}
}

func TestGuardiansAcknowledgeAnEscrowAndSignItsCollection(t *testing.T) {
	c := newEscrowCluster(t)
	g := c.cosigners[0]
	c.open()
	c.minute()
	if r, sent := c.answer(g); sent > 0 || r.Escrows.Followed > 0 || r.Alarm != "" || r.Warning != "" {
		t.Fatalf("%d signatures for an escrow without coins: %+v", sent, r)
	}
	c.lend()
	c.fund(5_000_000)
	c.prices(33_000, 33_500)
	c.liquidate()
	c.fund(escrow.MinCoin) // Neither the borrower nor a stranger can prevent the collection with a small coin.
	c.fund(600)
	c.minute()
	c.cosign()
	want := c.escrow().Collection
	c.collect()
	c.minutes(2)
	c.wantPhase(ledger.EscrowClosed)
	payee, err := scriptOf(c.State, c.lender.ID.Address)
	c.ok(err)
	if len(want.Coins) != 2 || c.chain.holds(payee) != want.Sats {
		t.Errorf("the liquidator holds %d sat after %+v", c.chain.holds(payee), want)
	}
	if r, sent := c.answer(g); sent > 0 || r.Escrows.Followed > 0 {
		t.Errorf("%d signatures after the collection: %+v", sent, r.Escrows)
	}
}

func TestAnInventedCoinIsNotAcknowledged(t *testing.T) {
	c := newEscrowCluster(t)
	c.open()
	c.minute()
	c.invent(strings.Repeat("ab", 32)+":0", c.escrow().Address)
	c.minute()
	c.declines(c.cosigners[0], "refused: the acknowledgment")
}

func TestEscrow02_GuardiansRefuseFalsePrices(t *testing.T) {
	c := newEscrowCluster(t)
	c.lend()
	c.prices(33_000, 50_000)
	c.liquidate()
	g := c.cosigners[0]
	c.declines(g, "the loan is healthy")
	c.prices(33_000, 35_000) // The loan is unhealthy, but the liquidator would get too much.
	c.declines(g, "more than the debt")
	c.prices(33_000, 34_000)
	c.signs(g)
}

func TestEscrow02_GuardiansSeeAHiddenTopUp(t *testing.T) {
	c := newEscrowCluster(t)
	c.lend()
	c.hiding(c.fund(wholeCoin))
	c.prices(33_000, 33_000)
	c.liquidate()
	c.declines(c.cosigners[0], "the loan is healthy")
	c.declines(c.cosigners[2], "the loan is healthy") // It has never looked before.
}

func TestEscrow04_ARestartedGuardianRefusesAnotherAnchor(t *testing.T) {
	c := newEscrowCluster(t)
	c.lend()
	other := c.fund(1_000_000)
	c.prices(33_000, 33_000)
	c.liquidate()
	first := *c.escrow().Collection
	c.signs(c.cosigners[0])
	c.takePosted()

	// The members keep that signature, and reverse the anchor so that the other coin takes its place.
	for _, recent := range c.State.RecentInflows(ledger.Bitcoin) {
		if recent.ID == first.Coins[0].Outpoint {
			c.All(ledger.KindReversed, ledger.ReversedFact{ID: recent.ID, Block: recent.Block})
		}
	}
	c.minute()
	c.liquidate()
	if second := c.escrow().Collection; second.Coins[0] != other || len(second.Coins) != 2 {
		t.Fatalf("the second collection spends %v", second.Coins)
	}
	c.ok(os.Remove(c.cosigners[0].at(escrowsFile)))
	c.declines(c.restart(c.cosigners[0]), "has signed a collection with the anchor "+first.Coins[0].Outpoint)
	c.signs(c.cosigners[1])
}

func TestNothingIsSignedWithoutTheRecordOfAnchors(t *testing.T) {
	c := newEscrowCluster(t)
	c.lend()
	c.prices(33_000, 33_000)
	c.liquidate()
	g := c.cosigners[0]
	c.ok(os.WriteFile(g.at(cosignedFile), []byte(`{"anch`), 0o600))
	c.declines(g, cosignedFile)
}

func TestEscrow08_GuardiansRefuseAfterAReboundAndSignTheNextLiquidation(t *testing.T) {
	series.LongTest(t, "follows a cluster through an hour or more")
	c := newEscrowCluster(t)
	c.lend()
	c.prices(33_000, 33_000)
	c.liquidate()
	c.signs(c.cosigners[0])
	c.relay()
	c.prices(40_000, 40_000)
	c.declines(c.cosigners[1], "the loan is healthy")
	c.awaitUndo()
	if r, sent := c.answer(c.cosigners[1]); sent > 0 || r.Escrows.alarm() != "" {
		t.Fatalf("%d signatures after the undo: %+v", sent, r.Escrows)
	}
	c.prices(32_000, 32_000)
	c.liquidate()
	c.cosign()
	c.collect()
}

func TestARefusalEndsWithItsCause(t *testing.T) {
	c := newEscrowCluster(t)
	c.lend()
	c.prices(33_000, 33_000)
	c.liquidate()
	g := c.cosigners[0]

	c.chain.setDown(true)
	c.declines(g, "cannot co-sign: follow the escrows")
	c.chain.setDown(false)

	c.prices(33_000, 0)
	c.declines(g, "has no price of BTC")
	c.prices(33_000, 33_000)

	c.set(func() { c.rejects = true })
	c.declines(g, "no node has accepted the signatures")
	c.set(func() { c.rejects = false })

	g.clock = func() time.Time { return c.now().Add(ledger.CosignMillis * time.Millisecond) }
	c.declines(g, "copy of the ledger is more than")
	g.clock = func() time.Time { return c.now().Add(-ledger.CosignMillis * time.Millisecond) }
	c.declines(g, "ahead of its clock")
	g.clock = c.now

	// Neither a node that drops what it accepts nor a dispute holds up the collection.
	dropping := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer dropping.Close()
	g.Nodes = []string{dropping.URL, c.api}
	g.audit.dispute(dispute{Reason: "a test"})
	c.signs(g)
	c.signs(g)

	c.ok(g.Judge("a test"))
	c.declines(g, "holds evidence of a theft")
}

func TestOneVenueOfTwoIsNoPrice(t *testing.T) {
	c := newEscrowCluster(t)
	c.open()
	c.fund(wholeCoin)
	c.minutes(3)
	g := c.cosigners[0]
	g.Venues, g.sources = append(g.Venues, c.url+"/missing/{asset}"), nil
	c.ok(g.EnableCosigning())
	c.declines(g, "1 of its 2 venues")
	g.Venues, g.sources = nil, nil
	if err := g.EnableCosigning(); err == nil || !strings.Contains(err.Error(), "--venues") {
		t.Errorf("co-signing without venues: %v", err)
	}
}

func TestATopUpThatLeavesTheChainStopsCounting(t *testing.T) {
	c := newEscrowCluster(t)
	c.lend()
	c.prices(33_000, 33_000)
	c.liquidate()
	g, fork := c.cosigners[0], c.chain.height()
	c.fund(wholeCoin)
	c.chain.mine(5)
	c.declines(g, "the loan is healthy")
	c.dropBlocks(fork)
	c.chain.mine(7)
	c.declines(g, "reorganized beyond finality")
	c.chain.mine(6)
	c.signs(g)
}

func TestAGuardianThatJoinsLateSeesAnEarlierSpend(t *testing.T) {
	c := newEscrowCluster(t)
	c.lend()
	older := c.id
	stolen := c.fund(1_000_000)
	c.hiding(stolen)
	c.sweep(escrow.Release, stolen)
	c.chain.mine(2 * dayBlocks)
	c.minute()
	c.lend()

	// This guardian follows only the newer escrow at first, so it has to read the older blocks backward.
	g, newer := c.cosigners[2], c.escrow()
	_, err := g.followEscrows(t.Context(), c.State, []ledger.Escrow{newer})
	c.ok(err)
	c.id = older
	c.prices(33_000, 33_000)
	c.liquidate()
	c.declines(g, "coin "+stolen.Outpoint+" has been spent")
	c.declines(c.cosigners[0], "coin "+stolen.Outpoint+" has been spent")
}
