package plan_test

import (
	"reflect"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// attestEscrow has three members attest what they plan from a view of Bitcoin, and returns the kinds of the first
// member's facts. Their screening allows nothing.
func attestEscrow(l *plantest.Escrow, o chains.Observations, signed ...ledger.EscrowSigned) (kinds []ledger.Kind) {
	l.T.Helper()
	for i, k := range l.Keys[:3] {
		w := plan.World{
			Self: plantest.IDOf(k), CaughtUp: true, Screened: map[string]bool{}, EscrowSigned: signed, Seen: map[string]chains.Observations{ledger.Bitcoin: o},
		}
		for _, s := range plan.Attestations(l.State, w) {
			if ledger.Periodic(s.Kind) || s.Kind == ledger.KindScanned || s.Kind == ledger.KindBalance {
				continue
			}
			if l.Say(i, s.Kind, s.Body); i == 0 {
				kinds = append(kinds, s.Kind)
			}
		}
	}
	return kinds
}

func wantKinds(t *testing.T, what string, got []ledger.Kind, want ...ledger.Kind) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("%s: a member attests the kinds %v, want %v", what, got, want)
	}
}

func atDepth(depth uint64, arrivals ...ledger.InflowFact) (o chains.Observations) {
	for _, f := range arrivals {
		o.Inflows = append(o.Inflows, chains.Seen{Fact: f, Depth: depth})
	}
	return o
}

func spending(l *plantest.Escrow, txid string, final bool, coins ...escrow.Coin) (o chains.Observations) {
	for _, k := range coins {
		o.Spends = append(o.Spends, chains.SeenSpend{Anchor: k.Outpoint, Foreign: true, Final: final, TxID: txid, Height: l.Height(ledger.Bitcoin), Block: "x"})
	}
	return o
}

func escrowJobs(l *plantest.Escrow) (n int) {
	for _, j := range plan.Signing(l.State, plantest.IDOf(l.Keys[0])) {
		if j.Batch.Kind == ledger.BatchEscrow {
			n++
		}
	}
	return n
}

func TestEscrowCoinIsAttestedWhenFinalAndDeepEnough(t *testing.T) {
	const btc = 100_000_000
	for name, test := range map[string]struct {
		sats, otherEscrowed, deposited, depth uint64
	}{
		"a small coin":                 {sats: escrow.MinCoin, depth: 6},
		"a large coin":                 {sats: 8 * btc, depth: 10},
		"beside another escrow's coin": {sats: btc, otherEscrowed: 7 * btc, depth: 10},
		"beside a deposit":             {sats: btc, deposited: 7 * btc, depth: 10},
	} {
		l := plantest.WaitingEscrow(t)
		coin, other := l.Arrival(test.sats), l.Arrival(test.otherEscrowed)
		deposit := l.Inflow(l.Open(plantest.WalletOf(t, 7)), "btc", "0", coin.Block)
		deposit.Amount = l.Arrival(test.deposited).Amount
		l.Mine()
		wantKinds(t, name+", one block early", attestEscrow(l, atDepth(test.depth-1, coin, other, deposit)))
		if attestEscrow(l, atDepth(test.depth, coin, other, deposit)); !l.State.Counted(coin.ID) {
			t.Errorf("%s: it is not recorded at depth %d", name, test.depth)
		}
		wantKinds(t, name+", once recorded", attestEscrow(l, atDepth(test.depth, coin, other, deposit)))
	}
}

func TestOnlyRecordableEscrowCoinsHoldTheFollowerBack(t *testing.T) {
	l := plantest.WaitingEscrow(t)
	early := l.Arrival(escrow.MinCoin)
	early.Height = l.Record().Contract.Terms.Opened
	l.All(ledger.KindHeight, bitcoinAt(1_000))
	coin, dust := l.Arrival(escrow.MinCoin), l.Arrival(escrow.MinCoin-1)
	l.All(ledger.KindHeight, bitcoinAt(3_000))
	check := func(what string, f ledger.InflowFact, awaited bool) {
		t.Helper()
		reportScanned(l.Cluster, 0, readToTip(l.Cluster, f), map[string]bool{})
		if scanned := l.State.ScannedBy(plantest.IDOf(l.Keys[0]), ledger.Bitcoin); (scanned < f.Height) != awaited {
			t.Errorf("%s in block %d: the scanned height is %d", what, f.Height, scanned)
		}
		if view := plan.ChainView(l.State, ledger.Bitcoin); view.Obsolete(f) == awaited || !view.Escrow(f) {
			t.Errorf("%s: obsolete %t, at an escrow %t", what, view.Obsolete(f), view.Escrow(f))
		}
	}
	check("a coin", coin, true)
	check("dust", dust, false)
	check("a coin from before the opening", early, false)
	wantKinds(t, "coins that cannot be recorded", attestEscrow(l, atDepth(100, dust, early)))
	l.All(ledger.KindHeight, bitcoinAt(l.Record().Contract.Terms.Exit))
	l.Tick(1000)
	check("a coin after the exit height", coin, false)
}

func TestLateFollowerIsSeededWithEscrowCoins(t *testing.T) {
	l := plantest.WaitingEscrow(t)
	before, f := l.State.Frozen(), l.Fund(escrow.MinCoin)
	for certified, state := range map[bool]*ledger.State{false: before, true: l.State} {
		got := map[ledger.Coin]bool{}
		for k, ok := range plan.FollowedCoins(l.State, state) {
			got[k] = ok
		}
		if want := map[ledger.Coin]bool{{Outpoint: f.ID, Sats: escrow.MinCoin, Address: f.Address, Height: f.Height}: certified}; !reflect.DeepEqual(got, want) {
			t.Errorf("the seeds are %+v, want %+v", got, want)
		}
	}
}

func TestEscrowWorkHurriesTheClock(t *testing.T) {
	l := plantest.WaitingEscrow(t)
	l.Tick(plan.ClockIdleMillis - l.State.Millis%plan.ClockIdleMillis)
	clocks := func() bool {
		said := plan.Attestations(l.State, plan.World{Self: plantest.IDOf(l.Keys[0]), Clock: l.State.Millis + 500})
		return slices.ContainsFunc(said, func(s plan.Statement) bool { return s.Kind == ledger.KindClock })
	}
	if clocks() {
		t.Error("a waiting escrow keeps the cluster busy")
	}
	if l.Fund(escrow.MinCoin); !clocks() {
		t.Error("a new coin waits for the idle clock")
	}
}

func TestEscrow11_ReleaseHaltsNothing(t *testing.T) {
	l := plantest.ActiveEscrow(t)
	coins := l.Record().Counted
	l.Repay()
	permits := l.Signatures()
	wantKinds(t, "permits", attestEscrow(l, chains.Observations{}, permits), ledger.KindEscrowSigned)
	wantKinds(t, "permits that the ledger has", attestEscrow(l, chains.Observations{}, permits))
	wantKinds(t, "a release that is not final", attestEscrow(l, spending(l, "release", false, coins...)))
	wantKinds(t, "a final release", attestEscrow(l, spending(l, "release", true, coins...)), ledger.KindForeign, ledger.KindForeign)
	wantKinds(t, "a recorded release", attestEscrow(l, spending(l, "release", true, coins...)))
	if l.State.OutflowsHalt != "" || l.State.EscrowCoins.Len() != 0 {
		t.Errorf("%d coins remain, and the halt is %q", l.State.EscrowCoins.Len(), l.State.OutflowsHalt)
	}
}

func TestEscrow13_CollectionCompletesDuringAHaltWithoutOneMember(t *testing.T) {
	l := plantest.ActiveEscrow(t)
	l.Seize()
	l.State.OutflowsHalt = "vote: a test"
	if l.Cosign(); l.State.OutflowsHalt == "" || escrowJobs(l) != 1 {
		t.Fatalf("%d jobs during the halt %q, want 1", escrowJobs(l), l.State.OutflowsHalt)
	}
	if l.Say(2, ledger.KindPause, ledger.Pause{Seconds: 60}); escrowJobs(l) != 0 {
		t.Error("a collection is signed during a pause")
	}
	l.Say(2, ledger.KindPause, ledger.Pause{})
	c := l.Record().Collection
	broadcasts := func(what string, o chains.Observations, want int) {
		t.Helper()
		if got := len(plan.Collections(l.State, o)); got != want {
			t.Errorf("%s: %d collections are broadcast, want %d", what, got, want)
		}
	}
	broadcasts("unsigned", chains.Observations{}, 0)
	attestEscrow(l, chains.Observations{}, l.Signatures())
	broadcasts("signed", chains.Observations{}, 1)
	broadcasts("mined", spending(l, c.TxID, false, c.Coins...), 0)
	broadcasts("defeated", spending(l, "exit", false, c.Coins[1]), 0)
	attestEscrow(l, spending(l, c.TxID, true, c.Coins...))
	broadcasts("final", chains.Observations{}, 0)
	if e := l.Record(); e.Ending != ledger.EscrowEndCollected {
		t.Errorf("the escrow is %s (%s)", e.Phase, e.Ending)
	}
}

func TestHaltDelaysPermits(t *testing.T) {
	l := plantest.ActiveEscrow(t)
	if l.Repay(); escrowJobs(l) != 1 {
		t.Fatal("the permits are not signed")
	}
	if l.All(ledger.KindDeepFork, ledger.DeepForkFact{Chain: ledger.Ethereum}); escrowJobs(l) != 0 {
		t.Error("permits are signed during a halt")
	}
}

func TestEscrow15_ForkAndRescanCountNothingTwice(t *testing.T) {
	l := plantest.WaitingEscrow(t)
	f := l.Fund(escrow.MinCoin)
	forked := chains.Observations{Blocks: map[uint64]string{f.Height: "other"}}
	if plan.Forked(l.State, ledger.Bitcoin, forked, f.Height) {
		t.Error("the fork of an escrow's coin delays the reconciliation")
	}
	wantKinds(t, "a fork", attestEscrow(l, forked), ledger.KindReversed)
	f.Block = "other"
	wantKinds(t, "the coin's return", attestEscrow(l, atDepth(6, f)), ledger.KindInflow)
	coins := l.Record().Counted
	if len(coins) != 1 {
		t.Fatalf("the collateral is %+v", coins)
	}
	wantKinds(t, "its spend", attestEscrow(l, spending(l, "spend", true, coins...)), ledger.KindForeign)
	wantKinds(t, "a rescan", attestEscrow(l, atDepth(20, f)))
}
