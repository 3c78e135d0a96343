package ledger

import (
	"errors"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// PlacementFeeBlocks is the period for which a custodian is paid, about a day.
const PlacementFeeBlocks = 144

// EventCustodianFee is emitted for each fee that is due. Its Amount is what the treasury paid, and its Note what lapsed.
const EventCustodianFee = "custodian-fee"

// maxFeesPaid bounds the payments of one accrual, each of which values the treasury. A full table takes four minutes.
const maxFeesPaid = 64

// payCustodians pays the fee for the periods that kept coins have completed. It waits while a price is unreliable,
// because that says nothing about what the treasury can afford.
func (x *execution) payCustodians() {
	s := x.s
	pool, tip, paid := s.CustodianTerms().FeePool, s.Tips.at(Bitcoin).Height, 0
	for _, id := range s.Placements.keys() {
		p := s.Placements.at(id)
		until := min(tip, p.Kept+PlacementTermBlocks)
		if p.Phase != PlacementKept || until < p.PaidTo+PlacementFeeBlocks {
			continue
		}
		if paid++; paid > maxFeesPaid || lendingOf(s).Fresh(Account{}, s.Params.LiquidationAge, placedPool, pool) != OK ||
			errors.Is(s.TreasuryBlocked(pool), errLoansUnpriced) {
			return
		}
		blocks := (until - p.PaidTo) / PlacementFeeBlocks * PlacementFeeBlocks
		p.PaidTo += blocks
		s.Placements.put(id, p)
		x.payCustodian(id, pool, s.custodianFee(id, pool, p.FeeBps, blocks))
	}
}

// payCustodian pays as much of a fee as the treasury can. The rest lapses.
func (x *execution) payCustodian(id AccountID, pool string, fee fixed.Int) {
	amount, events := fee.Min(x.s.Treasury(pool).Payable), x.events
	if amount.IsZero() || x.try(func(x *execution) Code {
		if x.payFromTreasury(pool, []Grant{{Account: id, Amount: amount}}) != nil {
			return BadParam
		}
		return lendingOf(x.s).RefreshRates()
	}) != OK {
		amount = fixed.Int{}
	}
	x.events = events // Clients present the treasury's own event as a vote's payment.
	x.emit(Event{Name: EventCustodianFee, Account: id, Asset: pool, Amount: amount.String(), Note: subFloored(fee, amount).String()})
}

// custodianFee returns the fee on the value of an account's debt for a number of blocks, in base units of a stablecoin.
// The stablecoin counts as at least a dollar, so that its fall does not drain the treasury.
func (s *State) custodianFee(id AccountID, pool string, feeBps, blocks uint64) fixed.Int {
	var c fixed.Calc
	bitcoin, stable := lendingOf(s).EmptyLeg(placedPool, lending.Cautious), lendingOf(s).EmptyLeg(pool, lending.Cautious)
	value := c.Int(bitcoin.CollValue(lendingOf(s).Owed(id, placedPool)))
	fee := c.MulDivFloor(value, fixed.New(feeBps*blocks), fixed.New(core.BpsScale*core.BlocksPerYear))
	return must(c.MulDivFloor(fee, c.Pow10(stable.Decimals), stable.High.Max(lending.OneUSD)), c.Err())
}
