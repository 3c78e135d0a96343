package guardian

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// cursorOf makes a guardian look, and returns what it then stores about Bitcoin.
func (c *escrowCluster) cursorOf(g *Guardian) chains.Cursor {
	c.t.Helper()
	if r := c.look(g); r.Escrows.alarm() != "" {
		c.t.Fatal(r.Escrows.alarm())
	}
	var scan escrowScan
	c.ok(readJSON(g.at(escrowsFile), &scan))
	return scan.Cursor
}

// Anybody can send dust to an escrow. It never counts, so it must not fill the file that all escrows share: once that
// is too large to be read, the guardian signs nothing.
func TestDustDoesNotFillTheRecordOfEscrows(t *testing.T) {
	const outputs = 5_000
	c := newEscrowCluster(t)
	c.lend()
	g := c.cosigners[0]
	before := len(c.cursorOf(g))
	c.chain.fund(c.escrow().Contract.OutputScript(), slices.Repeat([]uint64{330}, outputs)...)
	if grown := len(c.cursorOf(g)) - before; grown >= outputs {
		t.Errorf("%d dust outputs have added %d bytes", outputs, grown)
	}
}

func TestOnlyTheSpendsOfEndedEscrowsAreForgotten(t *testing.T) {
	c := newEscrowCluster(t)
	g := c.cosigners[0]
	c.lend()
	stolen := c.fund(1_000_000)
	c.hiding(stolen)
	c.sweep(escrow.Release, stolen)
	open := c.id
	released := c.lend()
	c.repay()
	c.minutes(3)
	c.wantPhase(ledger.EscrowClosed)
	c.sweep(escrow.Release, released)
	if !bytes.Contains(c.cursorOf(g), []byte(released.Outpoint)) {
		t.Fatal("the guardian has not seen the release")
	}
	c.chain.mine(2 * dayBlocks)
	c.cursorOf(g)
	if bytes.Contains(c.cursorOf(g), []byte(released.Outpoint)) {
		t.Error("the guardian keeps the release")
	}
	c.id = open
	c.prices(33_000, 33_000)
	c.liquidate()
	c.declines(g, "coin "+stolen.Outpoint+" has been spent")
}

// The guardian's node stops receiving blocks but still answers. The members attest no further block either, so they
// need not attest the top-up that the borrower makes meanwhile.
func TestEscrow02_AGuardianWithAStalledNodeDoesNotMissATopUp(t *testing.T) {
	series.LongTest(t, "follows a cluster through an hour or more")
	c := newEscrowCluster(t)
	c.lend()
	g := c.cosigners[0]
	g.cosigner.steadyRegtest = true
	c.chain.time.Store(c.now().Add(2 * time.Hour).Unix())
	last := c.bitcoin()
	c.look(g)
	c.bitcoin = func() chains.Observations { return last }
	c.minutes(175)
	if r := c.look(g); r.Escrows.alarm() != "" {
		t.Fatalf("an alarm within three hours: %s", r.Escrows.alarm())
	}
	c.minutes(6)
	c.declines(g, "has had no new block")
	c.prices(33_000, 33_000)
	c.liquidate()
	c.declines(g, "has had no new block")

	c.chain.time.Store(c.now().Add(-stalledAfter - time.Minute).Unix())
	g = c.restart(g)
	g.cosigner.steadyRegtest = true
	c.declines(g, "has had no new block")
	c.signs(c.cosigners[1]) // To this guardian, the chain is an idle regtest network.

	c.chain.time.Store(c.now().Unix())
	c.chain.mine(1)
	c.signs(g)
}

// The loan is healthy with the eight coins that the guardians have acknowledged. The members make a small coin of
// their own the anchor, which pushes one of the eight out of the collateral.
func TestEscrow02_MembersCannotHideACoinByReplacingTheAnchor(t *testing.T) {
	for name, smallFirst := range map[string]bool{"after the acknowledgment": false, "before and after it": true} {
		t.Run(name, func(t *testing.T) {
			c := newEscrowCluster(t)
			c.open()
			acknowledge := func() {
				c.minutes(2)
				c.signs(c.cosigners[0])
				c.signs(c.cosigners[1])
				c.relay()
			}
			fund := func() {
				c.chain.fund(c.escrow().Contract.OutputScript(), slices.Repeat([]uint64{wholeCoin / escrow.MaxCoins}, escrow.MaxCoins)...)
			}
			var small escrow.Coin
			if smallFirst {
				small = c.fund(escrow.MinCoin)
				acknowledge()
				fund()
				c.minutes(2)
				c.reverse(func(id string) bool { return id == small.Outpoint })
				c.minute()
				c.look(c.cosigners[0])
			} else {
				fund()
				acknowledge()
				small = c.fund(escrow.MinCoin)
			}
			c.minute()
			c.wantPhase(ledger.EscrowActive)
			granted := c.escrow().Counted

			c.reverse(func(id string) bool { return id != small.Outpoint })
			c.minute()
			if e := c.escrow(); e.Counted[0] != small || len(e.Counted) != escrow.MaxCoins {
				t.Fatalf("the ledger counts %v", e.Counted)
			}
			c.prices(40_000, 40_000)
			c.liquidate()
			e := c.escrow()
			lowered := escrow.Prices{Bitcoin: fixed.New(38_800e8), Asset: fixed.New(1e8), Decimals: 6}
			if _, err := e.Contract.Terms.Seize(granted, e.Collection.Debt, c.chain.height(), lowered); !errors.Is(err, escrow.ErrHealthy) {
				t.Fatalf("the loan is not healthy with its own coins: %v", err)
			}
			g := c.restart(c.cosigners[0])
			c.declines(g, "the loan is healthy")
			c.prices(33_000, 33_000) // Another anchor does not protect a loan that is unhealthy with either.
			c.signs(g)
		})
	}
}

// reverse makes the members attest that some recent coins have left the chain. They attest them again afterward.
func (c *escrowCluster) reverse(chosen func(id string) bool) {
	c.t.Helper()
	for _, recent := range c.State.RecentInflows(ledger.Bitcoin) {
		if chosen(recent.ID) {
			c.All(ledger.KindReversed, ledger.ReversedFact{ID: recent.ID, Block: recent.Block})
		}
	}
}

// The members list a genuine stablecoin, but name ether as the source of its price. They attest one dollar for it, so
// the borrower sees an ordinary loan. The terms do not commit to that symbol.
func TestGuardiansDoNotValueAStablecoinAtThePriceOfEther(t *testing.T) {
	c := newEscrowCluster(t, func(g *ledger.Genesis) { g.Params.SetSeconds = 1 })
	c.lendListed(func(a *ledger.AssetParam) { a.PricedAs = "ETH" })
	c.prices(20_000, 50_000) // The market has not moved, and the loan-to-value ratio is 50%.
	c.liquidate()
	c.declines(c.cosigners[0], "the loan is healthy")
	c.prices(20_000, 20_000)
	c.signs(c.cosigners[0])
}

const listedCoin = "usdc.eth"

// lendListed lists a stablecoin by vote, and lends 25,000 of it against one bitcoin.
func (c *escrowCluster) lendListed(change func(*ledger.AssetParam)) {
	c.t.Helper()
	asset, pool := c.State.Assets[2], c.State.Genesis.Pools[2]
	asset.ID, asset.Symbol, asset.Token, pool.Asset = listedCoin, "USDC", listedLater.Token, listedCoin
	change(&asset)
	c.oracle[listedCoin] = 1
	c.vote(ledger.Proposal{Kind: ledger.ProposeAsset, Text: "a stablecoin", Add: &ledger.Addition{Asset: &asset, Pool: &pool}})
	c.minute()
	c.deposit(c.liquidator, listedCoin, "100000000000")
	c.minutes(3)
	c.openIn(listedCoin)
	c.fund(wholeCoin)
	c.minutes(3)
	c.signs(c.cosigners[0])
	c.signs(c.cosigners[1])
	c.relay()
	c.minutes(2)
	c.wantPhase(ledger.EscrowActive)
}
