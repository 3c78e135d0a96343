package ledger_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// This file is what the whole-ledger test demands after every command and step.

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

// violate reports a violation that only the repaired rules must be free of. Under earlier rules
// the run goes on, and the cluster must recover once it has voted for the newest rules.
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
	if err := w.s.Check(); err != nil {
		w.fail("Check fails", "%v", err)
	}
	for _, path := range custody.Vaults() {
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
