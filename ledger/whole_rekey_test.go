package ledger_test

import (
	. "github.com/coffer-network/coffer/ledger"
)

// signKeyNotice has a member sign the notice of the newest keys, whether or not the ledger awaits it.
func (w *wholeWorld) signKeyNotice() {
	m := w.member()
	n, _ := w.s.KeyNotice(w.s.KeyGeneration())
	w.say(m, KindKeyNotice, SignKeyNotice(n, wholeNodes[m]))
}

// rotateKeys votes for new keys, and usually activates them.
func (w *wholeWorld) rotateKeys() {
	w.losses = true // the pools pay for the moves
	w.propose(seatProposal(ProposeRekey, Seats{Row: w.s.Epoch().Row()}))
	if !w.oneIn(4) {
		w.finishEpoch()
	}
}
