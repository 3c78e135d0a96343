package ledger_test

import (
	"slices"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/escrows"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// This file forks chains in the whole-ledger test, and checks that their balances release nothing.

const reachedPayoutBesideHalt = "a payout is planned while another chain is halted"

// forkChain forks a chain on which a user has a position, just after they have asked for a loan.
func (w *wholeWorld) forkChain() {
	u, pool := w.user(), w.asset()
	asset, ok := w.s.Asset(pickOne(w, At(&w.s.Accounts, u.id).Positions...).Pool)
	if !ok {
		return
	}
	w.ask(u, w.plainPayout(address.ActionBorrow, pool, w.payable(pool, w.upTo(pool, w.s.MaxBorrow(u.id, pool))), payeePlain))
	w.losses = true
	global := w.s.OutflowsHalt
	w.note("   %s forks", asset.Chain)
	if w.attest(KindDeepFork, DeepForkFact{Chain: asset.Chain}); w.s.Has(core.ChainHalts) && w.s.OutflowsHalt != global {
		w.fail("a fork changes the global halt", "from %q to %q", global, w.s.OutflowsHalt)
	}
	for range 3 {
		pickOne(w, w.borrow, w.withdraw, w.liquidate, w.fillOffer, w.repayFromSupply)()
		w.pass(1_000)
	}
	w.liftSomething()
}

// checkHaltedChains verifies an entry against the chains that were halted both before and after it.
func (w *wholeWorld) checkHaltedChains(before []ChainHalt, r Result) {
	if len(before) == 0 || len(w.s.HaltedChains) == 0 {
		return
	}
	halted := func(asset string) bool {
		a, _ := w.s.Asset(asset)
		return w.s.HaltOfChain(a.Chain) != "" && slices.ContainsFunc(before, func(h ChainHalt) bool { return h.Chain == a.Chain })
	}
	for _, e := range r.Events {
		switch e.Name {
		case EventLiquidated, lending.EventOfferFilled, escrows.EventSeized, "bond-locked":
			if halted(e.Asset) {
				w.fail("a halted chain's balance is spent", "%+v", e)
			}
		case "attempt":
			w.checkAttemptBesideHalt(At(&w.s.Batches, e.Batch), halted)
		}
	}
}

func (w *wholeWorld) checkAttemptBesideHalt(b Batch, halted func(asset string) bool) {
	if b.Kind == BatchEscrow {
		plan := b.Newest().Escrow
		if plan.TxID == "" && halted(At(&w.s.Escrows, plan.Account).Contract.Terms.Asset) && w.s.EscrowStopped(b) == "" {
			w.fail("a permit can be signed for a loan on a halted chain", "%+v", plan)
		}
	}
	for _, id := range b.Outflows {
		o := At(&w.s.Outflows, id)
		if o.Account == "" || b.Newest().Cancels() {
			continue
		}
		w.reached[reachedPayoutBesideHalt] = true
		legs, _ := LendingOf(w.s).Legs(At(&w.s.Accounts, o.Account), lending.AsClosed)
		for i := range legs {
			if halted(legs[i].Pool) {
				legs[i].LT = 0
			}
		}
		if halted(o.Asset) || o.Kind != OutflowRefund && !Must(lending.SumUp(legs)).Healthy() {
			w.fail("a payout relies on a halted chain", "%+v with %+v", o, legs)
		}
	}
}
