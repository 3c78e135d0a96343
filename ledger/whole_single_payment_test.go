package ledger_test

import (
	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// This file is the part of the whole-ledger test that tries to have a payout paid twice.

// reverseAnchor removes the deposit under a new Bitcoin payout, and may have members vote on it.
func (w *wholeWorld) reverseAnchor() {
	recent := func() (RecentInflow, bool) {
		return pickWhere(w, w.s.RecentInflows(Bitcoin), func(r RecentInflow) bool {
			return At(&w.s.Batches, At(&w.s.Coins, r.ID).Batch).Anchor == r.ID
		})
	}
	if _, ok := recent(); !ok {
		u, sats := w.user(), fixed.New(2*BoostLimit+w.rng.Uint64N(1_000_000_000))
		w.supply(u.id, custody.BtcAsset, sats)
		w.ask(u, w.plainPayout(address.ActionWithdraw, custody.BtcAsset, w.payable(custody.BtcAsset, LessOrZero(sats, fixed.New(10_000))), payeePlain))
		w.pass(1_000)
	}
	if r, ok := recent(); ok {
		w.losses = true
		w.attest(KindReversed, ReversedFact{ID: r.ID, Block: r.Block})
		if w.oneIn(3) {
			w.leaveHold()
		}
	}
}

// resolveReversal has the chain decide a reversed anchor: it is spent twice, or its batch confirms.
func (w *wholeWorld) resolveReversal() {
	if w.s.ReversedAnchors() == nil {
		w.reverseAnchor()
	}
	r := pickOne(w, w.s.ReversedAnchors()...)
	if r.Batch == 0 {
		return
	}
	if height := w.heights[Bitcoin]; w.oneIn(3) {
		txid := At(&w.s.Batches, r.Batch).Newest().Bitcoin.TxID()
		w.attest(KindForeign, ForeignFact{Chain: Bitcoin, Resource: r.Outpoint, TxID: txid, Height: height, Block: w.block(Bitcoin)})
	} else {
		w.attest(KindConflict, ConflictFact{Batch: r.Batch, TxID: w.txID(), Height: height, Block: w.block(Bitcoin)})
	}
}

// recordLostPayout has members record a payout of a lost history, whose request may be lost too.
func (w *wholeWorld) recordLostPayout() {
	if !w.s.Has(core.SinglePayment) {
		return
	}
	if w.s.LostHistory == nil {
		w.withdraw()
		w.note("   the operators recover from a disaster")
		w.recoverFromDisaster()
	}
	w.losses = true
	if id, ok := pickWhere(w, Keys(&w.s.Queue), func(id uint64) bool { return w.s.MayBeLost(At(&w.s.Outflows, id)) }); ok && !w.oneIn(3) {
		w.decideAct(ProposeLeaveHold, OutflowAct{Outflow: id, Outcome: VotePaid, TxID: w.txID()})
		return
	}
	asset := w.asset()
	w.decideAct(ProposeDebit, OutflowAct{Account: w.user().id, Asset: asset, Amount: core.Greater(w.amount(asset), fixed.New(1)), TxID: w.txID()})
}

// checkSinglePayment verifies that no vote has released a user's payout from a reversed anchor that
// can still confirm, and that a payout has not moved on while a vote on it is under way.
func (w *wholeWorld) checkSinglePayment(r Result) {
	if w.s.Genesis.Version < core.SinglePayment.Since() {
		return
	}
	for _, e := range r.Events {
		if e.Name != "batch" || e.Note != "hold-left "+VoteRefund && e.Note != "hold-left "+VoteRequeue {
			continue
		}
		b := At(&w.s.Batches, e.Batch)
		if b.Confirmed != nil || b.Held == HeldUndone && b.Conflict() == "" && At(&w.s.Outflows, b.Outflows[0]).Account != "" {
			w.fail("a payout can be paid twice", "%s: %+v", e.Note, b)
		}
	}
	for _, b := range w.s.Ballots.All() {
		if b.Proposal.RecordsPayout() && w.s.Supported(b) {
			if o := At(&w.s.Outflows, b.Proposal.Act.Outflow); o.State != Queued && !o.Recorded {
				w.fail("a payout did not wait for the vote on it", "%+v", o)
			}
		}
	}
}
