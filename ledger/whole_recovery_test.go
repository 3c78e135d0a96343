package ledger_test

import (
	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/internal/committee"
)

// recoverFromDisaster has the operators adopt the state as it is, and usually refresh the key shares.
func (w *wholeWorld) recoverFromDisaster() {
	next, err := w.s.AfterQuench(nil)
	if err != nil {
		return
	}
	cert := Certificate{Approval: w.s.QuenchApproval(next)}
	for _, m := range committee.MemberIDs(w.s.Epoch()) {
		cert.Signatures = append(cert.Signatures, SignApproval(wholeNodes[m], cert.Approval))
	}
	if recoverWith(w.s, cert, nil) == nil && !w.oneIn(4) {
		w.pass(6_000)
		w.finishEpoch()
	}
}

// rotateDuringRecovery has a key rotation overlap a disaster recovery. Members often give up the
// nonces of a retired vault.
func (w *wholeWorld) rotateDuringRecovery() {
	if !w.s.Has(Rekey) {
		return
	}
	w.note("   the operators recover from a disaster")
	w.recoverFromDisaster()
	w.rotateKeys()
	if !w.oneIn(3) {
		w.decideAct(ProposeAbandon, OutflowAct{Address: pickOne(w, w.s.AwaitedVaults()...).Address})
	}
}

// finishRecovery lets a disaster recovery run until it has ended or members have to vote, and
// reports whether it has ended.
func (w *wholeWorld) finishRecovery() bool {
	const rounds = 10
	for round := 0; w.s.Quenching(); round++ {
		if round == rounds {
			return false
		}
		w.advanceEpoch()
		w.recountRetiredVaults() // Members attest balances every minute, and a raced vault waits for that.
		w.progress(15_000)
	}
	if until := w.s.VoidUntil(false); until > w.s.Millis {
		w.pass(until - w.s.Millis)
	}
	return len(w.repairs()) == 0
}
