package core

import "fmt"

// The sentences of rules version 1. They are in effects and states of clusters that
// began with it, under their heads, so nobody rewords them; who wants to tell
// people something else says it where it is shown.

// Sentence1 is a cause (custody/halt.go).
func Sentence1(word string, about []string) string {
	switch word {
	case CauseForeignSpend:
		return "foreign spend of " + about[0]
	case CauseNoPayment:
		return "success without the expected payment in " + about[0]
	case CauseAnchorUndone:
		return "the anchor " + about[0] + " is undone"
	case CauseAnchorConsumed:
		return "its anchor was consumed by " + about[0]
	case CauseDepositUndone:
		return "deposit " + about[0] + " is undone, and what spent it is final"
	case CauseForked:
		return about[0] + " forked beyond finality"
	case CauseUnplanned:
		return "transaction " + about[0] + ", which was never planned, consumed " + about[1]
	case CauseStruck:
		return "struck out by operators"
	case CauseShort:
		return shortage1(about)
	}
	panic("ledger: no sentence for " + word)
}

func shortage1(about []string) string {
	height, amount, beyond, leaving, books, nobodys, missing, unsure := about[0], about[1], about[2], about[3], about[4], about[5], about[6], about[7]
	more, theirs := "", ""
	if beyond != "0" {
		more = fmt.Sprintf(", %s of it not counted yet", beyond)
	}
	if nobodys != "0" {
		theirs = fmt.Sprintf(" and %s beside them was nobody's", nobodys)
	}
	return fmt.Sprintf("at block %s custody holds %s%s and %s was leaving, the books have %s%s: %s missing, of which %s may be under way",
		height, amount, more, leaving, books, theirs, missing, unsure)
}

// Why a change of the committee that was voted became void.
const (
	NotPrepared1    = "epoch %d is not being prepared"
	OpenedAlready1  = "epoch %d was opened at height %d: its flip may be certified already"
	RowStays1       = "an admitted node holds no seat: the row stays %+v, the proposal says %+v"
	ChangesWait1    = "%d changes wait, at most %d"
	AdmittedBefore1 = "%s was admitted at ledger time %d ms and has no seat yet: one at a time"
	SeatedBefore1   = "%s is being given its seat in epoch %d: one at a time"
	Quarantined1    = "member %s is in quarantine until ledger time %d ms: one admission at a time"
	NoKeys1         = "there are no keys yet"
	SeatHeld1       = "%s holds a seat already"
	NoSeat1         = "%s holds no seat"
	OtherN1         = "n = %d members after it, the proposal says %d"
	FewDealers1     = "%d members would deal, the present key shares need m = %d"
	FewSeasoned1    = "%d of %d members would be in quarantine, so at most %d may sign together, m = %d"
	NoEpochBefore1  = "there is no epoch with keys before epoch %d"
	OtherBefore1    = "epoch %d is not the one before: that is %d"
	IsRollback1     = "epoch %d is itself a rollback"
	Evicted1        = "epoch %d evicted a member: there is no way back"
	WayClosed1      = "epoch %d came into force at ledger time %d ms; the way back closed at %d, now %d"
	OtherRow1       = "the row of epoch %d is %+v, the proposal says %+v"
	SharesWiped1    = "%d members have wiped their key shares %s"
	badN1           = "n = %d members, want 3 to %d"
	badF1           = "f = %d traitors do not fit n = %d"
	allSign1        = "signing threshold m = n = %d: one silent member stops all payouts, which the genesis does not allow"
	badM1           = "signing threshold m = %d, want %d to %d for n = %d, f = %d"
	badFactQuorum1  = "fact quorum %d, want %d to %d"
	unsorted1       = "members not sorted by id, or doubled"
	heldTwice1      = "member %q: name or operator %q held twice"
)

// A cause says why something halts or is on HOLD: a word and what it is about, in
// the order given here. Whoever shows it finds the sentence.
//
// Why not sentences, as under rules version 1: they are under the head, so
// programs that word one differently part.
const (
	CauseForeignSpend   = "foreign-spend"     // of an anchor
	CauseNoPayment      = "no-payment"        // in a transaction of ours that succeeded
	CauseAnchorUndone   = "anchor-undone"     // that anchor
	CauseAnchorConsumed = "anchor-consumed"   // by that transaction
	CauseDepositUndone  = "deposit-undone"    // that deposit; what spent it is final
	CauseForked         = "forked"            // that chain, beyond finality
	CauseUnplanned      = "unplanned-spend"   // by that transaction, of that coin or sequence
	CauseStruck         = "struck"            // a command, by operators
	CauseQuenched       = "quenched"          // payments of that chain in the history that was given up
	CauseShort          = "short-of-its-book" // block, custody, of it not counted yet, leaving, books, nobody's, missing, of that perhaps under way
)
