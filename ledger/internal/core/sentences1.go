package core

import "fmt"

// The messages of protocol version 1. They are part of the events and states of clusters that began with it,
// and so of their heads, and must never be reworded. Better wording belongs in the code that displays them.

// Sentence1 returns the message of protocol version 1 for the cause of a halt (custody/halt.go).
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

// The reasons why an accepted committee change became void.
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

// A cause says why payouts are halted or a batch is on hold. It is a keyword followed by the arguments that
// are listed here, and the code that displays it supplies the sentence. Causes are covered by the head, so
// with sentences, as in protocol version 1, two programs that worded one differently would diverge.
const (
	CauseForeignSpend   = "foreign-spend"   // the anchor
	CauseNoPayment      = "no-payment"      // the transaction that succeeded without paying
	CauseAnchorUndone   = "anchor-undone"   // the anchor
	CauseAnchorConsumed = "anchor-consumed" // the consuming transaction
	CauseDepositUndone  = "deposit-undone"  // the deposit, whose spend is final
	CauseForked         = "forked"          // the chain that forked beyond finality
	CauseUnplanned      = "unplanned-spend" // the transaction, and the coin or nonce that it spent
	CauseStruck         = "struck"          // operators struck out a log entry
	CauseQuenched       = "quenched"        // the chain on which a lost history may have paid
	// The arguments are the height, the balance in custody, its part that is not counted yet, and
	// the amounts that are leaving, owed, unattributed, missing, and possibly in transit.
	CauseShort = "short-of-its-book"
)
