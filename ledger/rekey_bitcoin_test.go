package ledger_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/internal/series"
	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

func withTaproot(g *Genesis) { g.Chains[0].Taproot = true }

func TestBitcoinMovesBothVaultsDuringHaltAndPause(t *testing.T) {
	w := newBitcoinWorld(t, withTaproot)
	w.receive(w.supplyAddresses()[1], 50_000_000)
	w.blocks(6)
	w.stopPayouts()
	w.Some(1, KindPause, Pause{Seconds: 3_600})
	w.rotate()
	if r, _ := w.State.Rotation(); len(w.payments()) != 2 || len(w.minterMove().Newest().Bitcoin.Inputs) != 4 || r.Moved != 0 {
		t.Fatalf("rotation %+v with the batches %+v", r, w.payments())
	}
	poolFee := w.moves(address.RolePool)[0].Newest().Bitcoin.Fee
	fees := poolFee + w.minterMove().Newest().Bitcoin.Fee
	for range 3 { // signed, mined and final
		w.reconcile()
		w.blocks(3)
	}
	w.evacuated()
	pool, _ := w.State.Vault(Bitcoin, address.RolePool)
	if coins := PayoutsOf(w.State).SpareCoins(pool); len(coins) != 1 || coins[0].Sats != PoolFloat-poolFee {
		t.Errorf("the pool has %+v", coins)
	}
	if booked := At(&w.State.Pools, "btc").FeeLosses; booked != fixed.New(fees) {
		t.Errorf("fees of %d sats were booked as %s", fees, booked)
	}
}

func TestBitcoinMovesLargestCoinsFirstAndLeavesDust(t *testing.T) {
	w := newBitcoinWorld(t)
	for i := range uint64(payouts.MaxInputs) {
		w.receive(w.supplyAddresses()[0], 10_000+i)
	}
	dust := w.receive(w.supplyAddresses()[0], 1_000)
	w.blocks(6)
	w.rate = 15_000
	w.FeeRate(Bitcoin, w.rate, 0)
	w.rotate()
	w.plan(1000)
	moves := w.moves(address.RoleMinter)
	if len(moves) != 2 || len(moves[0].Newest().Bitcoin.Inputs) != payouts.MaxInputs {
		t.Fatalf("%d moves", len(moves))
	}
	if got := At(&w.State.Outflows, moves[1].Outflows[0]).Gross; got != fixed.New(30_003) {
		t.Errorf("the second move has %s sats, want the three smallest coins", got)
	}
	w.drain()
	w.evacuated(dust.ID)

	// Ordinary payouts never touch the coin that is left, and it moves once fees have fallen.
	w.Refresh()
	id := w.Small(w.client, "1000000", 1, "20000")
	w.rate = 1_500
	w.drain()
	w.paidOut(id)
	w.evacuated()
}

func TestBitcoinMoveIsBumpedWithinTheFeeLimit(t *testing.T) {
	w := newBitcoinWorld(t)
	w.stopPayouts()
	w.rotate()
	for range 20 {
		w.MineSlowly(Bitcoin, payouts.FirstBumpBlocks)
		w.plan(1000)
	}
	b := w.minterMove()
	if rate := b.Newest().Bitcoin.Rate; b.Bodies() < 5 || rate > w.State.Chains[0].MaxRate || b.Stuck == 0 {
		t.Fatalf("%d transactions, the last at %d sat/kvB, stuck since %d", b.Bodies(), rate, b.Stuck)
	}
	first := b.Attempts[0].Bitcoin
	w.confirm(signedTx{batch: b.ID, tx: first})
	w.drain()
	w.evacuated()
	if o := At(&w.State.Outflows, b.Outflows[0]); o.Fee != fixed.New(first.Fee) || o.Net != fixed.New(first.Outputs[0].Sats) {
		t.Errorf("the outflow does not describe the transaction that confirmed: %+v", o)
	}
}

func TestOpenBitcoinPayoutsArePaidOnceAfterRotation(t *testing.T) {
	for _, paymentsWin := range []bool{false, true} {
		w := newBitcoinWorld(t)
		ids := []uint64{w.Small(w.client, "150000000", 1, "10000"), w.Small(w.client, "30000", 2, "10000"), w.Small(w.client, "40000", 3, "10000")}
		w.boostRound()
		before, old := slices.Clone(w.signed), w.payments()
		if len(old) != 3 {
			t.Fatalf("want a standard payout, a boosted batch and a recoup, got %+v", old)
		}
		reusable := At(&w.State.Coins, old[0].Newest().Bitcoin.Inputs[1].Outpoint) // as after twelve hours
		reusable.State, reusable.Batch, reusable.Frozen = CoinReusable, 0, 0
		CustodyOf(w.State).Coins.Put(reusable.Outpoint, reusable)
		w.stopPayouts()
		w.rotate()
		for _, b := range old {
			if now, a := w.Newest(b); !a.Cancels() || now.Anchor != b.Anchor || len(a.Bitcoin.Inputs) != len(b.Newest().Bitcoin.Inputs) {
				t.Fatalf("batch %d was not cancelled with all its coins: %+v", b.ID, a.Bitcoin)
			}
		}
		if paymentsWin {
			for _, s := range before {
				w.confirm(s)
			}
		}
		w.drain()
		w.evacuated()
		if got := w.StateOf(ids[0]); (got == Paid) != paymentsWin {
			t.Errorf("during the halt the payout became %s", got)
		}
		w.Unhalt()
		w.drain()
		w.paidOut(append(ids, old[2].Outflows...)...)
		w.evacuated()
		w.reconcile()
	}
}

func TestBitcoinPayoutAtTheFeeLimitIsCancelledByRotation(t *testing.T) {
	w := newBitcoinWorld(t)
	w.rate = w.State.Chains[0].MaxRate
	w.FeeRate(Bitcoin, w.rate, 0)
	id := w.Small(w.client, "1000000", 1, "10000")
	w.plan(1000)
	w.rotate()
	if got := w.StateOf(id); got != Cancelling {
		t.Fatalf("the payout is %s", got)
	}
	w.drain()
	w.paidOut(id)
	w.evacuated()
}

func TestHeirsGetSuccessorsInTheNextRotation(t *testing.T) {
	w := newBitcoinWorld(t)
	ids := []uint64{w.Small(w.client, "20000", 1, "10000"), w.Small(w.client, "25000", 2, "10000")}
	w.boostRound()
	w.stopPayouts()
	w.rotate()
	w.drain()
	heirs := []string{At(&w.State.Outflows, ids[0]).Heir, At(&w.State.Outflows, ids[1]).Heir}

	// Payouts resume before the third keys are proven, and must spend neither the heirs nor other coins.
	w.VoteRekey()
	w.Tick(1000)
	w.ActivateNext()
	w.Unhalt()
	standard := w.Small(w.client, "1000000", 3, "10000")
	if w.plan(1000); len(w.payments()) != 0 {
		t.Fatalf("planned under retired keys: %+v", w.payments())
	}
	w.ProveKeys()
	w.plan(1000)
	var cancels []string
	for i, id := range ids {
		b := w.BatchOf(id)
		if heirs[i] == "" || b.Anchor != heirs[i] || !w.State.Evacuates(b) {
			t.Fatalf("outflow %d has the heir %q and the batch %+v", id, heirs[i], b)
		}
		cancels = append(cancels, b.Newest().Bitcoin.TxID())
	}
	w.drain()
	w.paidOut(ids[0], ids[1], standard)
	for i, id := range ids {
		if b := w.BatchOf(id); !strings.HasPrefix(b.Anchor, cancels[i]) || b.Key != "ecdsa-3" {
			t.Errorf("outflow %d was paid from %s under %s", id, b.Anchor, b.Key)
		}
	}
	w.evacuated()
}

func TestSecondRotationRedirectsBitcoinMoves(t *testing.T) {
	for _, earlierWin := range []bool{false, true} {
		w := newBitcoinWorld(t)
		id := w.Small(w.client, "1000000", 1, "10000")
		w.plan(1000)
		w.rotate()
		late := w.receive(w.supplyAddresses()[0], 70_000)
		w.Mine(Bitcoin, 5)
		w.plan(1000)
		earlier := slices.Clone(w.signed[1:])
		w.rotate()
		for _, b := range w.payments() {
			if !w.State.Evacuates(b) {
				t.Fatalf("batch %d still pays %+v", b.ID, b.Newest().Bitcoin.Outputs)
			}
		}
		if earlierWin {
			for _, s := range earlier {
				w.confirm(s)
			}
		}
		w.drain()
		w.paidOut(id)
		w.evacuated()
		if in := At(&w.State.Inflows, late.ID); in.State != InflowCredited {
			t.Errorf("the deposit is %+v", in)
		}
	}
}

func TestRemainingBitcoinMovesAfterALostRace(t *testing.T) {
	for _, stolen := range [][]int{{0}, {1}, {0, 1}} { // input 0 is the anchor
		w := newBitcoinWorld(t)
		w.rotate()
		for _, i := range stolen {
			w.steal(w.minterMove().Newest().Bitcoin.Inputs[i].Outpoint)
		}
		w.drain()
		w.evacuated()
		if w.State.OutflowsHalt == "" || w.State.OnHold.Len() != 0 {
			t.Errorf("inputs %v: halt %q, %d batches on hold", stolen, w.State.OutflowsHalt, w.State.OnHold.Len())
		}
		w.reconcile()
	}
}

func TestCoinsOfAHeldBitcoinPayoutMoveBeforeTheVote(t *testing.T) {
	w := newBitcoinWorld(t)
	id := w.Small(w.client, "150000000", 1, "10000")
	w.plan(1000)
	b := w.Payment()
	w.steal(b.Anchor)
	w.blocks(6)
	w.rotate()
	w.drain()
	w.evacuated()
	if got := w.StateOf(id); got != Hold {
		t.Fatalf("the payout is %s without a vote", got)
	}
	w.Agreed(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: VoteRequeue, TxID: "theft"})
	w.Unhalt()
	w.drain()
	w.paidOut(id)
	w.evacuated()
}

func TestFurtherInputsMoveWhenABitcoinAnchorIsReversed(t *testing.T) {
	w := newBitcoinWorld(t)
	anchor := w.receive(w.supplyAddresses()[0], 200_000_000)
	w.blocks(6)
	w.Small(w.client, "250000000", 1, "10000")
	w.plan(1000)
	delete(w.unspent, anchor.ID)
	w.Undo(anchor)
	w.rotate()
	w.drain()
	if left := w.retired(); len(left) != 0 || w.State.OnHold.Len() != 1 {
		t.Errorf("retired keys control %v, and %d batches are on hold", left, w.State.OnHold.Len())
	}
}

func TestDepositToARetiredBitcoinAddressIsCreditedOnce(t *testing.T) {
	w := newBitcoinWorld(t, withTaproot)
	w.rotate()
	w.drain()
	supplied, losses := w.supplied(), At(&w.State.Pools, "btc").FeeLosses
	dust := w.receive(w.supplyAddresses()[0], 600)
	f := w.receive(w.supplyAddresses()[1], 1_000_000)
	w.Undo(f)
	w.All(KindInflow, f)
	w.Restart()
	for range 5 {
		w.blocks(2)
		w.reconcile()
		if w.supplied() != supplied || slices.Contains(w.State.Unmoved(), Bitcoin) {
			t.Fatalf("an unmoved deposit is in the books: %+v", At(&w.State.Inflows, f.ID))
		}
	}
	w.drain()
	w.All(KindInflow, f)
	in := At(&w.State.Inflows, f.ID)
	o := At(&w.State.Outflows, in.Outflow)
	if in.State != InflowCredited || in.Fee.IsZero() || in.Fee != o.Fee || w.supplied() != Must(fixed.Add(supplied, o.Net)) {
		t.Errorf("deposit %+v with the move %+v took the supply from %s to %s", in, o, supplied, w.supplied())
	}
	if now := At(&w.State.Pools, "btc").FeeLosses; now != losses {
		t.Errorf("the pool's fees rose from %s to %s", losses, now)
	}
	w.evacuated(dust.ID)
	w.reconcile()
}

func TestDepositToARetiredBitcoinAddressIsLostWithoutAHalt(t *testing.T) {
	for _, planned := range []bool{false, true} {
		w := newBitcoinWorld(t)
		w.rotate()
		w.drain()
		supplied := w.supplied()
		f, other := w.receive(w.supplyAddresses()[0], 1_000_000), w.receive(w.supplyAddresses()[0], 900_000)
		if planned {
			w.blocks(5)
		}
		if w.steal(f.ID); (At(&w.State.Inflows, f.ID).State == InflowSweeping) != planned {
			t.Fatalf("the deposit is %+v", At(&w.State.Inflows, f.ID))
		}
		w.drain()
		w.All(KindInflow, f)
		if in := At(&w.State.Inflows, f.ID); in.State != InflowLost || w.State.OutflowsHalt != "" || w.supplied() != Must(fixed.Add(supplied, At(&w.State.Inflows, other.ID).Amount)) {
			t.Errorf("deposit %+v, halt %q, supply %s after %s", in, w.State.OutflowsHalt, w.supplied(), supplied)
		}
		w.evacuated()
		w.reconcile()
	}
}

func TestDepositThatIsReversedDuringItsMoveWaitsForAVote(t *testing.T) {
	for _, act := range []OutflowAct{{Outcome: VoteResume}, {Outcome: VoteRequeue, TxID: "reorganization"}} {
		w := newBitcoinWorld(t)
		w.rotate()
		w.drain()
		supplied := w.supplied()
		f := w.receive(w.supplyAddresses()[0], 1_000_000)
		w.blocks(5)
		b := w.minterMove()
		w.Undo(f)
		if w.Restart(); !Has(&w.State.OnHold, b.ID) {
			t.Fatal("the move stays open, and no vote can end it")
		}
		w.plan(1000)
		act.Batch = b.ID
		w.Agreed(ProposeLeaveHold, act)
		w.Unhalt()
		want, credit := InflowCredited, fixed.New(b.Newest().Bitcoin.Outputs[0].Sats)
		if act.Outcome == VoteRequeue {
			want, credit = InflowLost, fixed.Int{}
			delete(w.unspent, f.ID)
		}
		w.drain()
		w.evacuated()
		if in := At(&w.State.Inflows, f.ID); in.State != want || w.supplied() != Must(fixed.Add(supplied, credit)) {
			t.Errorf("%s: deposit %+v took the supply from %s to %s", act.Outcome, in, supplied, w.supplied())
		}
	}
}

func TestBitcoinMovesOnceWhenNodesRestartAtEveryStep(t *testing.T) {
	w := newBitcoinWorld(t)
	id := w.Small(w.client, "1000000", 1, "10000")
	w.plan(1000)
	var late InflowFact
	deposit := func() { late = w.receive(w.supplyAddresses()[0], 70_000) }
	steps := []func(){w.VoteRekey, func() { w.Tick(1000) }, w.ActivateNext, deposit, w.ProveKeys, func() { w.plan(1000) }}
	for _, step := range append(steps, slices.Repeat([]func(){w.block}, 14)...) {
		step()
		w.Restart()
	}
	w.paidOut(id)
	w.evacuated()
	if in := At(&w.State.Inflows, late.ID); in.State != InflowCredited {
		t.Errorf("the deposit is %+v", in)
	}
}

func TestMovedFloatIsNotBookedAgain(t *testing.T) {
	NeedsRules(t, Rekey.Since())
	c, _ := Tiers(t, 0)
	part := c.VaultCoin(address.RolePool, 1, "400000")
	c.All(KindInflow, part)
	c.Mine(Bitcoin, 6)
	c.Rekey()
	c.Tick(1000)
	i := slices.IndexFunc(c.Payments(), func(b Batch) bool { return b.Vault == address.RolePool })
	tx := c.Payments()[i].Newest().Bitcoin
	moved, late := part, part
	moved.ID, moved.Address, moved.Amount = tx.TxID()+":0", tx.Outputs[0].Address, fixed.New(tx.Outputs[0].Sats)
	late.ID = strings.Repeat("0f", 32) + ":0"
	if code := c.Say(0, KindInflow, moved); code != DuplicateInflow {
		t.Errorf("the output of a move as float: %s", code)
	}
	if code := c.Say(0, KindInflow, late); code != NotAllowed {
		t.Errorf("float at a retired vault: %s", code)
	}
}

func TestExemptTransactionMustPayTheNewestVault(t *testing.T) {
	w := newBitcoinWorld(t)
	old, _ := w.State.Vault(Bitcoin, address.RoleMinter)
	id := w.Small(w.client, "1000000", 1, "10000")
	w.plan(1000)
	w.stopPayouts()
	w.rotate()
	for _, b := range []Batch{w.BatchOf(id), w.minterMove()} {
		for _, to := range []string{old.Address, PayeeBTC(1)} {
			spends, pays := Reads(w.Cluster, b)
			pays[0].To = to
			if err := w.State.VerifySpend(b.ID, b.Newest().K, spends, pays); err == nil || !strings.Contains(err.Error(), "not a vault of the newest keys") {
				t.Errorf("batch %d paying %s: %v", b.ID, to, err)
			}
		}
	}
	w.Unhalt()
	for w.StateOf(id) != Planned && w.height() < 300 {
		w.block()
	}
	b := w.BatchOf(id)
	spends, pays := Reads(w.Cluster, b)
	pays[1].To = old.Address
	if err := w.State.VerifySpend(b.ID, b.Newest().K, spends, pays); err == nil || !strings.Contains(err.Error(), "retired vault") {
		t.Errorf("change to the retired vault: %v", err)
	}
}

func TestDisasterRecoverySpendsRetiredBitcoin(t *testing.T) {
	w := newBitcoinWorld(t)
	id := w.Small(w.client, "1000000", 1, "10000")
	w.plan(1000)
	w.rotate()
	before := Keys(&w.State.Coins)
	w.VoteRekey() // The second rotation has planned nothing when the disaster strikes.
	w.Tick(1000)
	w.ActivateNext()
	c := &seats{Cluster: w.Cluster}
	c.quenched()
	c.Tick(6_000)
	c.ActivateNext()
	c.ProveKeys()
	for _, role := range address.ChainOf(Ethereum).Vaults { // for the transactions that use up its nonces
		vault, _ := c.State.Vault(Ethereum, role)
		c.All(KindFloat, FloatFact{Chain: Ethereum, Address: vault.Address, Amount: TenEther})
	}
	if paid := c.settled(); len(paid) != 1 || paid[0].ID != id {
		t.Errorf("paid %+v", paid)
	}
	over := slices.IndexFunc(c.Emitted, func(e Event) bool { return e.Name == "quench-over" })
	for _, e := range c.Emitted[over:] {
		if o := At(&c.State.Outflows, e.Outflow); o.Kind == OutflowMove && o.Asset == "btc" {
			t.Errorf("payouts resumed before move %d was final", o.ID)
		}
	}
	for outpoint, k := range c.State.Coins.All() {
		if slices.Contains(before, outpoint) || c.State.RetiredAt(Bitcoin, k.Address) {
			t.Errorf("coin %+v was not spent", k)
		}
	}
}

// Keys rotate once or twice among payouts, deposits, halts and changing fees, and miners confirm any
// transaction that was ever signed. In every other run a thief holds the retired keys.
func TestBitcoinRotationAtRandomMoments(t *testing.T) {
	t.Parallel()
	for seed := range uint64(max(Enough(series.Of(4, 12)), 2)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 38))
			w := newBitcoinWorld(t, func(g *Genesis) { g.Chains[0].Taproot = r.IntN(2) == 0 })
			w.random = r
			const steps = 60
			rotations, thief := []int{r.IntN(steps / 2), r.IntN(steps)}, seed%2 == 1
			for step := range steps {
				if slices.Contains(rotations, step) {
					w.rotate()
				}
				w.randomStep(thief)
			}
			w.rate = 2_000
			w.drain()
			w.evacuated()
			for _, id := range Keys(&w.State.OnHold) {
				w.Agreed(ProposeLeaveHold, OutflowAct{Batch: id, Outcome: VoteRequeue, TxID: "theft"})
			}
			if w.State.OutflowsHalt != "" {
				w.Unhalt()
			}
			for range 3 { // Boosted payouts may need change, or their recoup.
				w.boostRound()
				w.drain()
			}
			w.evacuated()
			w.reconcile()
			if !thief && w.State.Queue.Len() != 0 {
				t.Errorf("outflows %v are still queued", Keys(&w.State.Queue))
			}
		})
	}
}

func (w *bitcoinWorld) randomStep(thief bool) {
	w.T.Helper()
	switch r := w.random; r.IntN(12) {
	case 0, 1: // A halted cluster refuses the request.
		sats := []uint64{10_000, 45_000, 2_000_000, 30_000_000}[r.IntN(4)]
		w.Ask(w.client, w.Payout(address.ActionWithdraw, "btc", fmt.Sprint(sats), PayeeBTC(r.IntN(9)), "8000"))
		w.plan(1000)
	case 2, 3:
		all := w.State.AllAddressesOf(w.account, Bitcoin, PurposeSupply)
		w.receive(all[r.IntN(len(all))], 20_000+r.Uint64N(50_000_000))
	case 4:
		if w.State.OutflowsHalt == "" {
			w.stopPayouts()
		} else {
			w.Unhalt()
		}
	case 5:
		w.rate = 1_500 + r.Uint64N(10_000)
		w.Mine(Bitcoin, r.Uint64N(7)) // without our transactions, so that they are bumped
		w.plan(1000)
	case 6:
		if coins := w.retired(); thief && len(coins) > 0 {
			w.steal(coins[r.IntN(len(coins))])
		}
	case 7:
		if len(w.stolen) == 0 {
			w.reconcile()
		}
	default:
		w.block()
	}
}
