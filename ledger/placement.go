package ledger

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// A custodian holds one coin of the Bitcoin pool under their own key (docs/protocol/custodians.md). The placement is
// an ordinary loan with two differences: it earns a fee instead of costing interest while the coin stays unspent, and
// it has a deadline afterward. Its payout, repayment, liquidation and losses are those of every loan.

// placedPool is the only pool that has custodians.
const placedPool = core.BtcAsset

const (
	// MinPlacementSats is the smallest coin that a custodian can take.
	MinPlacementSats = 1_000_000

	// A placement ends when its debt falls below leastPlacedSats or leastPlacedBps of its principal, and the rest is an
	// ordinary loan. A custodian who returns the whole coin therefore does not default over network fees or interest,
	// which reaches 1.7% in two days at the model's highest rate.
	leastPlacedSats = 100_000
	leastPlacedBps  = 500

	// maxPlacements bounds the work of each accrual and price round, which examine every placement.
	maxPlacements = 1_000
)

// PlacementPhase is the state of a placement.
type PlacementPhase string

// The phases of a placement. A repayment ends it in any of them.
const (
	PlacementSending   PlacementPhase = "SENDING"   // its payout is not final
	PlacementKept      PlacementPhase = "KEPT"      // its coin is unspent, so it earns the fee
	PlacementDue       PlacementPhase = "DUE"       // it bears interest, and must be repaid by the deadline
	PlacementDefaulted PlacementPhase = "DEFAULTED" // anybody can liquidate it
	PlacementEnded     PlacementPhase = "ENDED"     // only in events, because the record is deleted
)

// Placement is the record of a custodian's coin. Its debt is the account's debt in the Bitcoin pool.
type Placement struct {
	Phase         PlacementPhase `cbor:"1,keyasint"`
	To            string         `cbor:"2,keyasint"`
	Outflow       uint64         `cbor:"3,keyasint"`
	FeeBps        uint64         `cbor:"4,keyasint"` // per year, as of the request
	ReturnSeconds uint64         `cbor:"5,keyasint"` // as of the request

	// These are set when it becomes KEPT.
	Outpoint  string    `cbor:"6,keyasint,omitempty"`
	Sats      uint64    `cbor:"7,keyasint,omitempty"`  // of the coin
	Principal fixed.Int `cbor:"8,keyasint,omitzero"`   // the debt at that time
	Kept      uint64    `cbor:"9,keyasint,omitempty"`  // the Bitcoin height at that time
	PaidTo    uint64    `cbor:"10,keyasint,omitempty"` // the height up to which the fee is paid or has lapsed

	// These are set when it becomes DUE.
	Reason   RecallReason `cbor:"11,keyasint,omitempty"`
	Deadline uint64       `cbor:"12,keyasint,omitempty"` // ledger time, ms

	Excused uint64 `cbor:"13,keyasint,omitempty"` // the end of the grace period that follows the last halt, in ledger time, ms
}

// CustodianTerms are the settings that apply to a new placement.
type CustodianTerms = core.CustodianTerms

// CustodianTerms returns the settings that apply to a new placement.
func (s *State) CustodianTerms() CustodianTerms { return core.CustodianTermsOf(&s.Params) }

// takeCustody borrows a coin into the account's own wallet, and records the placement.
func (x *execution) takeCustody(r Request) Code {
	s := x.s
	if !s.Pools.has(placedPool) {
		return UnknownPool
	}
	lendingOf(s).Sync()
	if code, _ := s.mayTakeCustody(r); code != OK {
		return code
	}
	x.lending().EndLapsedOffers(r.account)
	t, outflow := s.CustodianTerms(), s.NextOutflow
	if code := x.pay(r, OutflowBorrow); code != OK {
		return code
	}
	if !s.owesPlacement(r.account, Placement{}) { // The account's own supply has paid for the coin, so this is a withdrawal.
		return SameAsset
	}
	x.putPlacement(r.account, Placement{Phase: PlacementSending, To: r.To.Address, Outflow: outflow, FeeBps: t.FeeBps, ReturnSeconds: t.ReturnSeconds})
	return OK
}

// mayTakeCustody checks the conditions that a borrow does not have, and explains a rejection. The pools must be synced.
func (s *State) mayTakeCustody(r Request) (code Code, why string) {
	a, amount := s.Accounts.at(r.account), lendingOf(s).Asked(r.Command)
	borrows := func(o Outflow) bool { return o.Kind == OutflowBorrow }
	switch {
	case s.Params.CustodianShareBps == 0:
		return NotAllowed, "This cluster has no custodians, because its members have not voted for them."
	case s.Loans.has(a.ID) || s.Escrows.has(a.ID):
		return NotAllowed, "The account of a simple loan or of an escrow loan cannot take custody. Use your wallet's own account."
	case s.Placements.has(a.ID):
		return NotAllowed, "The account already holds a coin. Return it first, or use another account."
	case a.Indebted() || slices.ContainsFunc(s.openPayouts(a.ID), borrows):
		return NotAllowed, "An account with debt, or with a loan that is still being paid out, cannot take custody. Repay the debt first, or use another account."
	case s.Placements.len() >= maxPlacements:
		return NotAllowed, fmt.Sprintf("The cluster already has %d custodians, which is the limit. Try again later.", maxPlacements)
	case r.refused || !slices.Contains(Controllers(a), r.To.String()): // Any type will do: Bitcoin Core signs only with P2PKH.
		return DestinationRefused, "The coin must go to a Bitcoin address that is a wallet of this account. Sign with that address, or link it first."
	case amount.Less(fixed.New(MinPlacementSats)):
		return BelowMin, ""
	case s.roomInShare().Less(amount):
		return NoLiquidity, "Custodians can take bitcoin only while the pool's utilization stays within their share. Take less, or try again later."
	case s.roomInCaps().Less(amount):
		return OutflowCap, "A custodian's coin must leave half of the daily outflow allowance to other users. Take less, or try again later."
	}
	return OK, ""
}

// WhyNoCustody explains to the user why a Take custody request is rejected with a code. It returns "" if the code has
// the same meaning as for a borrow.
func (s *State) WhyNoCustody(r Request, code Code) string {
	if !s.Pools.has(placedPool) {
		return ""
	}
	if own, why := s.synced(r.account).mayTakeCustody(r); own == code {
		return why
	}
	return ""
}

// custodyNumbers returns the limit and the value found if mayTakeCustody rejects a request's amount.
func (s *State) custodyNumbers(r Request, code Code) (limit, found string, ok bool) {
	if r.Action != address.ActionTakeCustody || !s.Pools.has(placedPool) {
		return "", "", false
	}
	v := s.synced(r.account)
	switch own, _ := v.mayTakeCustody(r); {
	case own != code:
	case code == BelowMin:
		return strconv.Itoa(MinPlacementSats), r.Amount.Units, true
	case code == NoLiquidity:
		return v.roomInShare().String(), r.Amount.Units, true
	case code == OutflowCap:
		return v.roomInCaps().String(), r.Amount.Units, true
	}
	return "", "", false
}

// roomInShare returns how much the pool can lend before its utilization exceeds the custodians' share. A share above the
// optimal utilization gives no more room, because the coin would be recalled at once.
func (s *State) roomInShare() fixed.Int {
	p := s.Pools.at(placedPool)
	return subFloored(lending.DebtAt(p, min(s.Params.CustodianShareBps, p.Param.Opt)), p.Borrowed())
}

// roomInCaps returns how much can leave after the queued payouts, so that half of the daily allowance remains.
func (s *State) roomInCaps() fixed.Int {
	_, day := payoutsOf(s).Caps(placedPool)
	if day.Capacity.IsZero() {
		return fixed.Max
	}
	taken := day.Drawn
	for id := range s.Queue.All() {
		if o := s.Outflows.rw.Row(id); o.Asset == placedPool && o.Account != "" {
			taken = addCapped(taken, o.Gross)
		}
	}
	return subFloored(addCapped(must(fixed.DivFloor(day.Capacity, fixed.New(2))), day.Surplus), taken)
}

// CustodyRoom returns the largest coin that a custodian with enough collateral can take now, or zero if none.
func (s *State) CustodyRoom() fixed.Int {
	p, ok := s.Pools.get(placedPool)
	if !ok || s.Placements.len() >= maxPlacements || s.haltedFor(placedPool) {
		return fixed.Int{}
	}
	v := s.synced("")
	room := v.roomInShare().Min(v.roomInCaps())
	if hour, _ := v.Capacities(placedPool); !hour.IsZero() {
		room = room.Min(hour)
	}
	if !p.Param.BorrowCap.IsZero() {
		room = room.Min(subFloored(p.Param.BorrowCap, v.Pools.at(placedPool).Borrowed()))
	}
	if room.Less(fixed.New(MinPlacementSats)) || lendingOf(s).Borrowable(p, room) != OK {
		return fixed.Int{}
	}
	return room
}

// PlacedDebt returns the debt of some custodians at ledger time, or that of all if none is named.
func (s *State) PlacedDebt(ids ...AccountID) (sum fixed.Int) {
	if len(ids) == 0 {
		ids = s.Placements.keys()
	}
	v := s.synced("")
	for _, id := range ids {
		sum = addCapped(sum, must(fixed.MulDivCeil(s.Accounts.at(id).Position(placedPool).Debt, v.DebtIndex(id, placedPool), fixed.Ray)))
	}
	return sum
}

// owesPlacement reports whether an account's debt is large enough for a placement.
func (s *State) owesPlacement(id AccountID, p Placement) bool {
	return !lendingOf(s).Owed(id, placedPool).Less(p.leastDebt())
}

func (p Placement) leastDebt() fixed.Int {
	return must(fixed.MulDivFloor(p.Principal, fixed.New(leastPlacedBps), fixed.Bps)).Max(fixed.New(leastPlacedSats))
}

// Custodians implements lending.Host.
func (h *lendingHost) Custodians() []AccountID { return h.Placements.keys() }

// Defaulted implements lending.Host.
func (h *lendingHost) Defaulted(id AccountID) bool {
	p := h.Placements.row(id)
	return p != nil && p.Phase == PlacementDefaulted
}

func (s *State) checkPlacements() error {
	if n := s.Placements.len(); n > maxPlacements || n > 0 && s.Version < core.Custodians.Since() {
		return fmt.Errorf("%d placements under protocol version %d", n, s.Version)
	}
	for id, p := range s.Placements.All() {
		if err := s.checkPlacement(id, p); err != nil {
			return err
		}
	}
	return nil
}

// checkPlacement verifies that a placement has its debt, and the fields of its phase.
func (s *State) checkPlacement(id AccountID, p Placement) error {
	var valid bool
	switch p.Phase {
	case PlacementSending:
		valid = s.Outflows.at(p.Outflow).Reserves()
	case PlacementKept:
		valid = p.Outpoint != "" && p.Kept <= p.PaidTo && !p.Principal.Less(lendingOf(s).Owed(id, placedPool))
	case PlacementDue, PlacementDefaulted:
		valid = p.Deadline != 0 && p.Reason != ""
	}
	if !valid || !s.Pools.has(placedPool) || !s.owesPlacement(id, p) {
		return fmt.Errorf("account %s: invalid placement %+v", id, p)
	}
	return nil
}
