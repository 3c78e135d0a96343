package ledger

import (
	"fmt"
	"iter"
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/escrows"
)

// The records of escrow loans, which docs/protocol/escrow.md specifies.
type (
	// Escrow is the record of an escrow loan.
	Escrow = escrows.Escrow
	// EscrowPhase is the state of an escrow loan.
	EscrowPhase = escrows.Phase
	// EscrowEnding is the reason why an escrow is CLOSED or EXPIRED.
	EscrowEnding = escrows.Ending
	// EscrowCoin is a recorded coin of an escrow, with its permit.
	EscrowCoin = escrows.Coin
	// Collection is the liquidation of an escrow loan, and the transaction that pays for it.
	Collection = escrows.Collection
	// Cosign is the body of KindCosign.
	Cosign = escrows.Cosign
	// EscrowSigned is the body of KindEscrowSigned.
	EscrowSigned = escrows.Signed
	// EscrowSigning is the plan of an attempt of a BatchEscrow.
	EscrowSigning = batches.EscrowSigning
	// EscrowDigests is what the members sign for a BatchEscrow.
	EscrowDigests = escrows.Signing
)

// The names of escrow loans.
const (
	Escrows          = core.Escrows
	PurposeEscrow    = core.PurposeEscrow
	BatchEscrow      = batches.BatchEscrow
	KindCosign       = core.KindCosign
	KindEscrowSigned = core.KindEscrowSigned
	CosignMillis     = escrows.CosignMillis

	EscrowWaiting    = escrows.Waiting
	EscrowActive     = escrows.Active
	EscrowSeized     = escrows.Seized
	EscrowCollecting = escrows.Collecting
	EscrowClosed     = escrows.Closed
	EscrowExpired    = escrows.Expired

	EscrowEndRepaid    = escrows.EndRepaid
	EscrowEndCollected = escrows.EndCollected
	EscrowEndLapsed    = escrows.EndLapsed
	EscrowEndCancelled = escrows.EndCancelled
	EscrowEndExit      = escrows.EndExit
	EscrowEndSpent     = escrows.EndSpent

	EventEscrowOpened       = escrows.EventOpened
	EventEscrowCoin         = escrows.EventCoin
	EventEscrowCoinGone     = escrows.EventCoinGone
	EventEscrowAcknowledged = escrows.EventAcknowledged
	EventEscrowGranted      = escrows.EventGranted
	EventEscrowDue          = escrows.EventDue
	EventEscrowSeized       = escrows.EventSeized
	EventEscrowSeizes       = escrows.EventSeizes
	EventEscrowCollecting   = escrows.EventCollecting
	EventEscrowCollected    = escrows.EventCollected
	EventEscrowUndone       = escrows.EventUndone
	EventEscrowRefunded     = escrows.EventRefunded
	EventEscrowPermitted    = escrows.EventPermitted
	EventEscrowClosed       = escrows.EventClosed
	EventEscrowExpired      = escrows.EventExpired
)

// OffersEscrow reports whether the genesis or a vote has enabled escrow loans. Their caps may still leave no room.
func (s *State) OffersEscrow() bool { return escrowsOf(s).Offered() }

// WhyNoEscrow explains to the user why an Open escrow request is rejected with a code. It returns "" if the code
// has the same meaning as for a borrow.
func (s *State) WhyNoEscrow(r Request, code Code) string {
	e, rejected := escrowsOf(s).Draft(r.Command, r.refused)
	switch {
	case rejected != nil && rejected.Code == code:
		return rejected.Why
	case rejected == nil && code == NoLiquidity:
		opt := s.Pools.at(r.Pool).Param.Opt
		return fmt.Sprintf("A fixed-rate loan is granted only if at most %d.%02d%% of the pool is lent afterwards. Borrow less, or try again later.", opt/100, opt%100)
	case rejected == nil && (code == HealthFactor || code == MaxLTV || code == NoCollateral):
		return fmt.Sprintf("The loan can be at most %d.%02d%% of the collateral's value, after a reserve of %d sat for the fee of a liquidation. Send more bitcoin or borrow less.",
			e.MaxLTV/100, e.MaxLTV%100, e.Contract.Terms.CollectionFee(1))
	}
	return ""
}

// EscrowAt returns the escrow with a Bitcoin address.
func (s *State) EscrowAt(address string) (Escrow, bool) { return escrowsOf(s).At(address) }

// CoinsOfEscrow returns the recorded coins of an account's escrow, by name.
func (s *State) CoinsOfEscrow(id AccountID) []EscrowCoin { return escrowsOf(s).CoinsAt(id) }

// LentEscrows iterates over the ACTIVE, SEIZED and COLLECTING escrows, by due height.
func (s *State) LentEscrows() iter.Seq[Escrow] { return s.listedEscrows(&s.EscrowLoans) }

// OpenCollections iterates over the SEIZED and COLLECTING escrows.
func (s *State) OpenCollections() iter.Seq[Escrow] { return s.listedEscrows(&s.Collections) }

func (s *State) listedEscrows(index *textByName) iter.Seq[Escrow] {
	return func(yield func(Escrow) bool) {
		for _, id := range index.All() {
			if !yield(s.Escrows.at(id)) {
				return
			}
		}
	}
}

// WantsEscrowCoin reports whether the ledger would record a transfer as an escrow's coin once it is final. If it
// would not, it never will, unless the coin is recorded now and a fork reverses it.
func (s *State) WantsEscrowCoin(f InflowFact) bool { return escrowsOf(s).Admits(f) == OK }

// WantsCosign reports whether the ledger would record a guardian's signatures now. If not, the code is OK for
// valid signatures that it has already or no longer needs.
func (s *State) WantsCosign(c Cosign) (bool, Code) { return escrowsOf(s).WantsCosign(c) }

// EscrowStopped returns the reason why a pause or a halt keeps the members from signing a BatchEscrow, or "".
func (s *State) EscrowStopped(b Batch) string {
	return escrowsOf(s).Stopped(*b.Newest().Escrow)
}

// VerifyEscrow returns what a member signs for attempt k of a BatchEscrow, or why it must not. A member signs
// nothing else with an escrow's key.
func (s *State) VerifyEscrow(batch, k uint64) (EscrowDigests, error) {
	return escrowsOf(s).Verify(batch, k)
}

// DigestsOfEscrow is VerifyEscrow for checking finished signatures, which no stop or retry invalidates.
func (s *State) DigestsOfEscrow(batch uint64) (EscrowDigests, error) {
	return escrowsOf(s).SigningOf(batch)
}

// EscrowDebt returns the debt of an escrow loan at ledger time.
func (s *State) EscrowDebt(e Escrow) fixed.Int {
	return lendingOf(s).OwedIn(e.ID(), e.Contract.Terms.Asset)
}

// EscrowLiquidationPrice returns the highest price of bitcoin at which an escrow loan is unhealthy, in USD · 10⁸,
// or nil if there is none.
func (s *State) EscrowLiquidationPrice(id AccountID) *fixed.Int {
	return lendingOf(s).EscrowLiquidationPrice(id)
}

// QuoteCollection returns what a liquidator would pay and receive for an escrow loan now, or the code with which
// any liquidation would be rejected.
func (s *State) QuoteCollection(id AccountID) (Collection, Code) {
	v := s.synced(id)
	v.Suspense = s.Suspense
	return escrowsOf(v).Quote(s.Escrows.at(id))
}

// EscrowsAtRisk returns the ACTIVE escrow loans that are due or were unhealthy at the last evaluation, ascending.
// AtRisk leaves them out, because they are liquidated differently.
func (s *State) EscrowsAtRisk() (ids []AccountID) {
	for e := range s.LentEscrows() {
		if e.Contract.Terms.Due() > s.Tips.at(Bitcoin).Height {
			break
		}
		ids = append(ids, e.ID())
	}
	ids = slices.DeleteFunc(append(ids, s.Dips.keys()...), func(id AccountID) bool { return s.Escrows.at(id).Phase != EscrowActive })
	slices.Sort(ids)
	return slices.Compact(ids)
}

// EscrowBacking returns what an escrow adds to the funds that back the claims, in satoshi at this state's prices.
// That is its debt, up to its collateral, and what the liquidator of an open collection has paid.
func (s *State) EscrowBacking(e Escrow) (sats uint64) {
	t := e.Contract.Terms
	if e.Liquidating() {
		sats = s.ClaimSats(t.Asset, e.Collection.Repaid)
	}
	if collateral := t.Collateral(e.Counted); e.Lent() && sats < collateral {
		sats = min(sats+s.ClaimSats(t.Asset, lendingOf(s).Owed(e.ID(), t.Asset)), collateral)
	}
	return sats
}

// awaitingCollection returns the supply of a pool that liquidators have paid, and get back unless they get coins.
func (s *State) awaitingCollection(pool string) (amount fixed.Int) {
	for e := range s.OpenCollections() {
		if e.Contract.Terms.Asset == pool {
			amount = addCapped(amount, e.Collection.FromSupply())
		}
	}
	return amount
}

func (h *lendingHost) HeldForCollections(pool string) (amount fixed.Int) {
	for _, id := range h.Collections.All() {
		// The checks of an untrusted snapshot call this before they have verified the index.
		if e := h.Escrows.row(id); e != nil && e.Collection != nil && e.Contract.Terms.Asset == pool {
			amount = addCapped(amount, e.Collection.Suspended.Amount)
		}
	}
	return amount
}

// hasRetiredEscrows reports whether a loan depends on a retired key. An escrow's coins cannot be moved to a new one.
func (s *State) hasRetiredEscrows() bool {
	for e := range s.LentEscrows() {
		if s.Retired(e.Contract.Terms.KeyID()) {
			return true
		}
	}
	return false
}
