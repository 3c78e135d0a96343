package ledger_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// This file checks what must hold after every log entry and step of the whole-ledger test.

// wholeFailure ends a run. Failures of the same kind have the same cause, as far as the test can tell.
type wholeFailure struct{ kind, detail string }

func (w *wholeWorld) fail(kind, format string, args ...any) {
	panic(wholeFailure{kind, fmt.Sprintf(format, args...)})
}

// repairedRules is the first version without the defects below. The earlier versions keep them,
// because their results are fixed.
const repairedRules = 3

const (
	defectBondDeposit  = "a bond holds a deposit"
	defectLoanUnlisted = "a pruned loan holds coins and is in no index"
	defectSweepBreaks  = "the final fact of a sweep breaks the ledger"
)

// violate reports a violation that only the repaired rules must be free of. Under earlier rules the run
// continues, and the cluster must recover once it has voted for the newest rules.
func (w *wholeWorld) violate(version uint64, kind, format string, args ...any) {
	if version >= repairedRules {
		w.fail(kind, format, args...)
	}
	w.reached[kind] = true
}

// checkResult verifies that a command, applied under the given rules, broke nothing.
func (w *wholeWorld) checkResult(what string, version uint64, r Result) {
	w.checkInsurance(r)
	w.checkTreasuryPayment(r)
	w.checkSinglePayment(r)
	if r.Code != Broken && len(r.Panics) == 0 && !slices.ContainsFunc(r.Events, func(e Event) bool { return e.Name == "broken" }) {
		return
	}
	kind := what + " breaks the ledger"
	if o := At(&w.s.Outflows, w.settling); o.Kind == OutflowSweep && r.Code == Broken {
		kind = defectSweepBreaks
	}
	w.violate(version, kind, "%s under rules %d: %q: %+v", r.Code, version, r.Panics, r.Events)
	w.brokeEarlier = true
}

// checkDefects looks for the states that Check must tolerate under earlier rules.
func (w *wholeWorld) checkDefects() {
	s := w.s
	if s.Converting != nil {
		return // the accounts are being repaired
	}
	for id, b := range s.Bonds.All() {
		if a := At(&s.Accounts, id); slices.ContainsFunc(a.Positions, func(p Position) bool { return p.Pool != b.Pool && !p.Supply.IsZero() }) {
			w.violate(s.Version, defectBondDeposit, "bond %+v: %+v", b, a.Positions)
		}
	}
	for id, l := range s.Loans.All() {
		if s.LoanUnindexed(At(&s.Accounts, id), l) {
			w.violate(s.Version, defectLoanUnlisted, "loan %s: %+v", id, l)
		}
	}
}

func (w *wholeWorld) checkInvariants() {
	w.checkDefects()
	w.checkReturns()
	w.checkReturningAddresses()
	w.checkEscrowCoins()
	w.checkFixedDebts()
	w.checkCustodianRates()
	w.checkRestoredShares()
	if err := w.s.Check(); err != nil {
		w.fail("Check fails", "%v", err)
	}
	for _, path := range CustodyOf(w.s).VaultPaths() {
		vault, _ := w.s.Vault(path.Chain, path.Role)
		if open := CustodyOf(w.s).Senders.At(vault.Address).Open; open > 0 && !w.s.Quenching() && !w.s.BusyOn(path.Chain) && w.s.Genesis.Version >= repairedRules {
			w.fail("a vault has lost a slot", "%d transactions of the %s vault on %s count as open, and none is", open, path.Role, path.Chain)
		}
	}
	for _, asset := range append(LendingOf(w.s).Pools.Keys(), "") {
		if cause := w.s.HaltCause(asset); strings.Contains(cause, string(Broken)) && !w.brokeEarlier {
			w.fail("a halt is BROKEN", "%q: %s", asset, cause)
		}
	}
}

// checkState verifies the invariants, and that a node could restart from a snapshot.
func (w *wholeWorld) checkState() {
	w.checkInvariants()
	var snapshot bytes.Buffer
	if err := w.s.Encode(&snapshot); err != nil {
		w.fail("the state does not encode", "%v", err)
	}
	loaded, err := ReadState(&snapshot)
	if err != nil {
		w.fail("the state does not load", "%v", err)
	}
	if got, want := RootOf(loaded), RootOf(w.s.View()); got != want {
		w.fail("the loaded state has another root", "%s, want %s", got, want)
	}
}

// The operations below try to have a payout paid twice.

// reverseAnchor removes the deposit under a new payout on a UTXO chain, and may have members vote on it.
func (w *wholeWorld) reverseAnchor() {
	chain := w.utxoChain()
	if !Has(&w.s.Pools, chain) {
		return
	}
	recent := func() (RecentInflow, bool) {
		return pickWhere(w, w.s.RecentInflows(chain), func(r RecentInflow) bool {
			return At(&w.s.Batches, At(&w.s.Coins, r.ID).Batch).Anchor == r.ID
		})
	}
	if _, ok := recent(); !ok {
		u, sats := w.user(), fixed.New(2*BoostLimit+w.rng.Uint64N(1_000_000_000))
		w.supply(u.id, chain, sats)
		w.ask(u, w.plainPayout(address.ActionWithdraw, chain, w.payable(chain, LessOrZero(sats, fixed.New(10_000))), payeePlain))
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
	chain := address.ChainOfOutpoint(r.Outpoint)
	// A key rotation may have moved another input of the batch, whose transaction then cannot confirm.
	if b, height := At(&w.s.Batches, r.Batch), w.heights[chain]; w.oneIn(3) && PayoutsOf(w.s).HoldsAll(b, b.Newest()) {
		txid := b.Newest().Bitcoin.TxID()
		w.attest(KindForeign, ForeignFact{Chain: chain, Resource: r.Outpoint, TxID: txid, Height: height, Block: w.block(chain)})
	} else {
		w.attest(KindConflict, ConflictFact{Batch: r.Batch, TxID: w.txID(), Height: height, Block: w.block(chain)})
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
