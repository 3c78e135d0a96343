package ledger

import (
	"errors"
	"fmt"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/lending"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

type (
	// Grant is the part of a treasury payment that goes to one account.
	Grant = core.Grant
	// TreasuryView is a pool's treasury at ledger time.
	TreasuryView = lending.TreasuryView
	// FloatOffer is the sale of the tokens that users paid for gas.
	FloatOffer = payouts.FloatOffer
)

// The treasury vote, and the events of its payments and of the sales that refill a float.
const (
	ProposeTreasury    = core.ProposeTreasury
	MaxGrants          = core.MaxGrants
	TreasuryReserveBps = lending.TreasuryReserveBps
	EventTreasuryPaid  = lending.EventTreasuryPaid
	EventFloatRefilled = payouts.EventFloatRefilled
	EventTokensBought  = payouts.EventTokensBought
)

// Treasury describes the treasury of a pool, which must exist.
func (s *State) Treasury(pool string) TreasuryView { return lendingOf(s).TreasuryOf(pool) }

var errLoansUnpriced = errors.New("the pool's loans cannot be valued, because a price is stale or suspect")

// TreasuryBlocked returns the reason why a pool's treasury can pay nothing now, or nil.
func (s *State) TreasuryBlocked(pool string) error {
	p, ok := s.Pools.get(pool)
	switch {
	case !s.Has(core.TreasuryVote):
		return fmt.Errorf("paying from a treasury requires protocol version %d, and this cluster runs version %d", core.TreasuryVote.Since(), s.Version)
	case !ok:
		return fmt.Errorf("there is no pool %.40q", pool)
	case !p.Deficit.IsZero() || !p.Missing.IsZero():
		return errors.New("the pool has a deficit")
	case address.FamilyOf(p.Chain).Float && !s.hotSender(p.Chain).Due.IsZero():
		return errors.New("the chain's float has a deficit")
	case s.OutflowsHalt != "" || s.HaltOf(pool) != "" || s.quenching() || p.Paused || p.WithdrawOff:
		return errors.New("the pool's payouts are halted")
	}
	switch t := s.Treasury(pool); {
	case !t.Priced:
		return errLoansUnpriced
	case t.Reserve.Less(t.Shortfall):
		return fmt.Errorf("the pool's loans exceed their collateral by %s, which is more than the reserve of %s", s.written(pool, t.Shortfall), s.written(pool, t.Reserve))
	}
	return nil
}

func (s *State) hotSender(chain string) Sender {
	vault, _ := s.Vault(chain, address.RoleHot)
	return s.Senders.at(vault.Address)
}

// MayPayFromTreasury returns the reason why a treasury cannot pay these grants now, or nil.
func (s *State) MayPayFromTreasury(pool string, grants []Grant) error {
	return (&execution{s: s.View()}).payFromTreasury(pool, grants)
}

// carryOutTreasury carries out a treasury vote. A doubtful price is usually over within minutes, so
// the vote waits for it, up to ProposalSeconds: TIMELOCK until next.
func (x *execution) carryOutTreasury(b Ballot) (next uint64, code Code) {
	s := x.s
	switch err := x.payFromTreasury(b.Proposal.Pool, b.Proposal.Grants); {
	case errors.Is(err, errLoansUnpriced) && s.Millis < b.Passed+b.Delay+s.Params.ProposalSeconds*1000:
		return s.Millis + ballotRetryMillis, Timelock
	case err != nil:
		return 0, BadParam
	}
	return 0, lendingOf(s).RefreshRates()
}

// payFromTreasury credits the grants. An error may leave the state half changed.
func (x *execution) payFromTreasury(pool string, grants []Grant) error {
	s := x.s
	if err := s.TreasuryBlocked(pool); err != nil {
		return err
	}
	var total fixed.Int
	for _, g := range grants {
		total = addCapped(total, g.Amount)
		if len(s.Accounts.at(g.Account).Wallets) == 0 || s.Loans.has(g.Account) || s.Escrows.has(g.Account) {
			return fmt.Errorf("account %s is not open, or belongs to a simple loan, an escrow loan or a bond", g.Account)
		}
	}
	if payable := s.Treasury(pool).Payable; payable.Less(total) {
		return fmt.Errorf("the treasury can pay at most %s now", s.written(pool, payable))
	}
	lendingOf(s).Sync()
	for _, g := range grants {
		if code := x.lending().PayFromTreasury(pool, g); code != OK {
			return fmt.Errorf("account %s cannot be credited (%s)", g.Account, code)
		}
		a := s.Accounts.at(g.Account)
		a.Credited = true // It holds funds now, so it must not be pruned.
		s.putActive(a)
	}
	if s.Params.LossCoverBps > 0 && s.CoverBps() < s.Params.LossCoverBps {
		return errors.New("the first-loss cover would be below the minimum that borrowing requires (loss_cover_bps)")
	}
	return nil
}

// written is an amount of a pool's asset as a request spells it. It needs no cached grammar, so
// that readers can share the state.
func (s *State) written(pool string, amount fixed.Int) string {
	a, _ := s.Asset(pool)
	return address.Amount{Units: amount.String(), Decimals: a.Decimals, Symbol: a.Symbol}.String()
}

// FloatOffers lists the tokens that are for sale to refill a float, by pool.
func (s *State) FloatOffers() []FloatOffer { return payoutsOf(s.synced("")).FloatOffers() }

// refillFloat buys tokens from a FloatOffer with the account's supply of the chain's coin.
func (x *execution) refillFloat(r Request) Code {
	return x.payouts().RefillFloat(r.account, r.Pool, requestedFill(r), r.Amount.Max)
}

// ExpectedAfterCaps is the ledger time at which the outflow caps are expected to let a queued payout
// pass, or 0 if it does not have to wait for them.
func (s *State) ExpectedAfterCaps(o Outflow) uint64 { return payoutsOf(s).ExpectedAfterCaps(o) }

// RefundDue is the ledger time after which a queued payout is refunded unless it waits for a cap.
func (s *State) RefundDue(o Outflow) uint64 { return payoutsOf(s).RefundDue(o) }
