package guardian

import (
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/escrow"
)

// quietly runs the cluster, and checks that a guardian raises no alarm and ends with the newest root.
func (c *escrowCluster) quietly(g *Guardian, minutes int) {
	c.t.Helper()
	for range minutes {
		c.minute()
		if r := c.look(g); r.Alarm != "" {
			c.t.Fatalf("an alarm while the escrow is %s: %+v", c.escrow().Phase, r)
		}
	}
	c.advances(g)
}

func TestEscrow18_SoundBooksAdvanceAndCollectionsCompleteWhileKeysChange(t *testing.T) {
	series.LongTest(t, "follows a cluster through an hour or more")
	c := newEscrowCluster(t)
	g, absent := c.watcher(), c.watcher()
	released, exited := c.lend(), c.fund(1_000_000)
	repaid := c.id
	c.quietly(g, 1)
	c.lend()
	collected := c.id
	c.quietly(g, 1)

	c.Rekey()
	c.replaceEscrowGuardians()
	c.quietly(g, 8)

	c.id = repaid
	c.repay()
	c.quietly(g, 6)
	c.wantPhase(ledger.EscrowClosed)
	c.sweep(escrow.Release, released)
	c.quietly(g, 2)

	c.id = collected
	c.prices(33_000, 33_000)
	c.liquidate(g)
	c.quietly(g, 1)
	c.cosign()
	c.quietly(g, 1)
	c.collect()
	c.quietly(g, 2)
	c.wantPhase(ledger.EscrowClosed)
	c.advances(absent)

	c.id = repaid
	c.chain.mine(c.escrow().Contract.Terms.Exit - c.chain.height())
	c.sweep(escrow.Exit, exited)
	c.quietly(g, 2)
}

// replaceEscrowGuardians puts other keys in force for new escrows.
func (c *escrowCluster) replaceEscrowGuardians() {
	c.t.Helper()
	key, err := MakeKey(c.t.TempDir())
	c.ok(err)
	c.vote(ledger.Proposal{Kind: ledger.ProposeSet, Text: "a new guardian", Changes: []ledger.Change{
		{Name: "escrow_guardians", Value: key}, {Name: "escrow_quorum", Value: "1"},
	}})
	c.minutes(2)
	if !slices.Equal(c.State.Params.EscrowGuardians, []string{key}) {
		c.t.Fatal("the escrow guardians have not been replaced")
	}
}

func TestTheExitOfAnUnpaidLoanIsBadDebtAndNoTheft(t *testing.T) {
	series.LongTest(t, "follows thousands of blocks")
	c := newEscrowCluster(t)
	coin := c.lend()
	g := c.watcher()
	c.chain.mine(c.escrow().Contract.Terms.Exit - c.chain.height())
	c.sweep(escrow.Exit, coin)
	c.chain.mine(6)
	c.advances(g) // The members have not attested the exit yet.
	c.minutes(2)
	c.wantPhase(ledger.EscrowExpired)
	if r := c.advances(g); r.Claims/1_000_000 != 150 { // The lender has lost a quarter of two bitcoin's worth.
		t.Errorf("the claims are %d sats", r.Claims)
	}
}

// Members and escrow guardians could otherwise take back the collateral of their own loan, and have its debt written off.
func TestACollectionAtAFalsePriceIsDisputed(t *testing.T) {
	c := newEscrowCluster(t)
	c.lend()
	g := c.watcher()
	c.prices(20_000, 50_000)
	c.liquidate(g)
	c.prices(50_000, 50_000)
	for range 6 {
		c.minute()
		c.look(g)
	}
	c.stops(g, "dispute: the liquidation at height")
}

func TestTheReleaseOfAnOpenLoanIsATheft(t *testing.T) {
	for name, attested := range map[string]bool{"attested": true, "hidden": false} {
		t.Run(name, func(t *testing.T) {
			c := newEscrowCluster(t)
			early := c.watcher() // Its snapshot does not have the escrow.
			coin := c.lend()
			g := c.watcher()
			c.sweep(escrow.Release, coin)
			if c.chain.mine(6); attested {
				c.minutes(2)
				c.wantPhase(ledger.EscrowExpired)
			}
			for _, w := range []*Guardian{g, early, g} {
				if r := c.look(w); r.Theft == nil || r.Theft.Coin != coin.Outpoint {
					t.Fatalf("no theft of %s: %+v", coin.Outpoint, r)
				}
			}
		})
	}
}

func TestAReleaseThatIsSeenBeforeItsRepaymentIsExplained(t *testing.T) {
	c := newEscrowCluster(t)
	coin := c.lend()
	g := c.watcher()
	c.set(func() { c.noLog = true })
	g.Nodes = nil
	c.repay()
	c.minutes(3)
	c.wantPhase(ledger.EscrowClosed)
	c.sweep(escrow.Release, coin)
	c.minutes(1)
	if r := c.look(g); !strings.Contains(r.Alarm, coin.Outpoint) {
		t.Fatalf("no suspicion without the log: %+v", r)
	}
	c.set(func() { c.noLog = false })
	g.Nodes = []string{c.api}
	c.advances(g)
}

func TestFalseFactsAboutAnEscrowStopTheBooks(t *testing.T) {
	invented := strings.Repeat("ab", 32) + ":0"
	for reason, lie := range map[string]func(*escrowCluster, escrow.Coin){
		"does not confirm deposit": func(c *escrowCluster, _ escrow.Coin) { c.invent(invented, c.escrow().Address) },
		"whose ID the ledger had already": func(c *escrowCluster, _ escrow.Coin) {
			at, _ := c.State.AddressOf(c.liquidator, ledger.Bitcoin, ledger.PurposeSupply)
			script, err := scriptOf(c.State, at.Address)
			c.ok(err)
			deposit := c.chain.fund(script, wholeCoin).String() + ":0"
			c.minute()
			c.invent(deposit, c.escrow().Address)
		},
		"does not confirm the spend of escrow coin": func(c *escrowCluster, anchor escrow.Coin) {
			c.prices(33_000, 33_000)
			c.liquidate()
			c.cosign()
			c.All(ledger.KindForeign, ledger.ForeignFact{
				Chain: ledger.Bitcoin, Resource: anchor.Outpoint, TxID: c.escrow().Collection.TxID, Height: c.chain.height(), Block: "b",
			})
		},
	} {
		t.Run(reason, func(t *testing.T) {
			c := newEscrowCluster(t)
			anchor := c.lend()
			g := c.watcher()
			lie(c, anchor)
			c.minutes(2)
			c.stops(g, reason)
		})
	}
}

func TestTheReversalOfAnEscrowsCoinIsConfirmed(t *testing.T) {
	c := newEscrowCluster(t)
	c.lend()
	g, fork := c.watcher(), c.chain.height()
	topUp := c.fund(1_000_000)
	c.quietly(g, 2)
	if _, ok := g.books.EscrowCoins.Get(topUp.Outpoint); !ok {
		t.Fatal("the snapshot lacks the top-up")
	}
	height := c.chain.height()
	c.dropBlocks(fork)
	c.chain.mine(height - fork + 1)
	c.minute()
	c.look(g)
	c.quietly(g, 1)
	if _, ok := g.books.EscrowCoins.Get(topUp.Outpoint); ok {
		t.Error("the snapshot still has the top-up")
	}
}

// A permit or a collection of a lost history stays valid after the recovery, because the recovery cannot spend an
// escrow's coins as it spends those of the pools.
func TestEscrow15_ASpendThatALostHistoryMayHaveSignedIsUnproven(t *testing.T) {
	for name, openedBefore := range map[string]bool{"opened before the recovery": true, "opened after it": false} {
		t.Run(name, func(t *testing.T) {
			c := newEscrowCluster(t)
			g := c.watcher()
			seeRecovery := func() {
				recovered := c.State.Frozen()
				recovered.LostHistory = &ledger.LostHistory{Epoch: 2, Ended: c.State.Millis}
				_, err := g.inspect(t.Context(), recovered, "")
				c.ok(err)
			}
			if !openedBefore {
				seeRecovery()
				c.minute()
			}
			coin := c.lend()
			if openedBefore {
				seeRecovery()
			}
			c.advances(g) // The ledger has forgotten the recovery.
			g = c.reopen(g)
			c.sweep(escrow.Release, coin)
			c.chain.mine(6)
			r := c.look(g)
			if !strings.Contains(r.Alarm, coin.Outpoint) || openedBefore != (r.Theft == nil) || openedBefore != strings.Contains(r.Alarm, "disaster recovery") {
				t.Errorf("the report is %+v", r)
			}
		})
	}
}

// A loan can outlast an unplanned spend, while its collection can still confirm or while a recovery holds it still.
func TestAnAcceptedSpendOfAnOpenLoanIsNoLongerALoss(t *testing.T) {
	c := newEscrowCluster(t)
	c.lend()
	g := c.watcher()
	c.prices(33_000, 33_000)
	c.liquidate(g)
	c.cosign()
	late := c.fund(1_000_000)
	c.quietly(g, 2)
	c.sweep(escrow.Release, late)
	c.minutes(2)
	c.wantPhase(ledger.EscrowCollecting)
	if r := c.look(g); r.Theft == nil {
		t.Fatalf("no theft: %+v", r)
	}
	c.ok(g.Accept(t.Context(), c.State.Root))
	c.minute()
	if r := c.look(g); r.Theft != nil {
		t.Fatalf("the evidence stays: %+v", r)
	}
}
