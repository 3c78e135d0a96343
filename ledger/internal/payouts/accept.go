package payouts

import (
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/accounts"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// MaxPayees limits an account's payout list, which every payout searches.
const MaxPayees = 64

// MaxIdlePayees is the bound, from protocol version 3 on, until the account is credited. Such
// accounts are free, and 200,000 full lists would exceed the 1 GiB of a snapshot frame.
const MaxIdlePayees = 4

// PutPayouts stores an account's payout settings. It deletes empty settings, so that snapshots are canonical.
func (s *State) PutPayouts(id core.AccountID, p accounts.Payouts) {
	if !p.Required && len(p.Payees) == 0 {
		s.Payouts.Delete(id)
		return
	}
	s.Payouts.Put(id, p)
}

// Payment describes a payout that is requested for an account.
type Payment struct {
	Kind    core.OutflowKind // OutflowBorrow, OutflowWithdraw, or OutflowRefund to claim suspended deposits
	Account core.AccountID
	Pool    string
	Amount  fixed.Int
	Max     bool // for OutflowWithdraw: withdraw the whole supply
	MaxFee  fixed.Int
	To      address.CAIP10
	Refused bool // parsing found that To is not a payable address

	BesideSupply bool // for a simple loan: from protocol version 3 on, supply of the asset does not cause SAME_ASSET
}

// PayOut accepts and queues a payout. Every payout of an account starts here, whether it comes from a
// request, a liquidation or a simple loan. It checks the pool's flags and minimum, then the destination,
// the limits and the fee, and then applies the lending operation (spec: lending §6.3–6.5, §8.4).
func (x *Execution) PayOut(p Payment) (core.Outflow, core.Code) {
	s := x.State
	o := core.Outflow{Kind: p.Kind, Account: p.Account, Asset: p.Pool, Gross: p.Amount, MaxFee: p.MaxFee, To: p.To.Address}
	pool, ok := s.Pools.Get(p.Pool)
	if !ok {
		return o, core.UnknownPool
	}
	if code := s.mayPay(p, pool); code != core.OK {
		return o, code
	}
	if s.Lending.HoldsRecoverable(p.Account) || p.Kind == core.OutflowBorrow && s.Lending.AwaitsRecovery(p.Account) ||
		p.Kind == core.OutflowRefund && s.Lending.BarsClaims(p.Account) {
		return o, core.HasDebt
	}
	if a, _ := s.Asset(p.Pool); p.Refused || !a.Knows(p.To.Address) || s.RefusedDestination(p.Account, p.To) {
		return o, core.DestinationRefused
	}
	if !s.Payouts.At(p.Account).Allows(p.To.String(), s.Millis) {
		return o, core.DestinationNotList
	}
	if *s.OutflowsHalt != "" || s.Custody.HaltOf(p.Pool) != "" {
		return o, core.Halted
	}
	if s.Accounts.At(p.Account).Outflows >= MaxAccountOpen {
		return o, core.OutflowCap
	}
	most := s.finalPart(p)
	if p.Kind == core.OutflowWithdraw && most != fixed.Max {
		o.Gross, p.Max = most, false
	}
	known := p.Kind != core.OutflowRefund && !p.Max // Otherwise the operation determines the amount.
	if known {
		if code := s.Affordable(o); code != core.OK {
			return o, code
		}
	}
	var code core.Code
	switch p.Kind {
	case core.OutflowBorrow:
		o.Minted, code = s.Lending.BorrowBeside(p.Account, p.Pool, p.Amount, p.BesideSupply && s.Version >= 3)
	case core.OutflowWithdraw:
		code = s.Lending.AcceptWithdrawal(&o, p.Max)
	case core.OutflowRefund:
		if hour, _ := s.Capacities(p.Pool); !hour.IsZero() {
			most = most.Min(hour)
		}
		o.Gross, code = s.Lending.ClaimUpTo(p.Account, p.Pool, most)
	}
	if code != core.OK {
		return o, code
	}
	if !known {
		if code := s.Affordable(o); code != core.OK {
			return o, code
		}
	}
	o = x.NewOutflow(o) // Its ID must precede any freeze that refreshing the rates causes.
	if p.Kind == core.OutflowBorrow && !p.BesideSupply {
		if o = x.lending().NetOwnSupply(o); !o.Netted.IsZero() {
			s.Outflows.Put(o.ID, o)
		}
	}
	s.Lending.RefreshRates()
	return o, x.trimQueue(o)
}

// finalPart returns the part of a whole balance that a payment takes if it leaves out unfinal dust, or else fixed.Max.
func (s *State) finalPart(p Payment) fixed.Int {
	whole := p.Kind == core.OutflowRefund || p.Kind == core.OutflowWithdraw && p.Max
	if !s.Has(core.FinalPayouts) || !whole {
		return fixed.Max
	}
	unfinal := s.Lending.Host.UnfinalCredit(p.Account).In(p.Pool)
	if unfinal.IsZero() {
		return fixed.Max
	}
	s.Lending.Sync()
	balance := s.Suspense.At(p.Account + "/" + p.Pool).Amount
	if p.Kind == core.OutflowWithdraw { // A reversal takes the suspended balance first.
		balance, unfinal = s.Lending.SuppliedIn(p.Account, p.Pool), minus(unfinal, balance)
	}
	if part := lending.WithoutUnfinalDust(s.Pools.Row(p.Pool), balance, unfinal); part != balance {
		return part
	}
	return fixed.Max
}

// mayPay runs the checks of the lending operation that precede those of the destination.
func (s *State) mayPay(p Payment, pool lending.Pool) core.Code {
	switch p.Kind {
	case core.OutflowBorrow:
		return s.Lending.Borrowable(pool, p.Amount)
	case core.OutflowWithdraw:
		return lending.Withdrawable(pool, p.Amount, p.Max)
	}
	return core.OK
}

// Affordable checks that a payout fits the hourly outflow cap, that the current fee is within its
// Max fee, and that the amount left after the Max fee is worth sending.
func (s *State) Affordable(o core.Outflow) core.Code {
	if s.OverHour(o.Asset, o.Gross) {
		return core.OutflowCap
	}
	fee, _, code := s.Quote(o.Asset, o.To, o.Gross)
	switch {
	case code != core.OK:
		return code
	case o.MaxFee.Less(fee):
		return core.FeeTooHigh
	case !s.paysEnough(o.Asset, o.Gross, o.MaxFee):
		return core.BelowMin
	}
	return core.OK
}

// paysEnough reports whether the amount left after the Max fee is worth sending.
func (s *State) paysEnough(asset string, gross, maxFee fixed.Int) bool {
	left, err := fixed.Sub(gross, maxFee)
	if err != nil || left.IsZero() {
		return false
	}
	a, _ := s.Asset(asset)
	return a.Token != "" || !left.Less(fixed.New(address.FamilyOf(a.Chain).Least))
}

// Limits on the payouts and transactions that are open at once (spec: consensus §9, outflows §4.7).
const (
	MaxOpenOutflows   = 10_000
	MaxAccountOpen    = 16
	MaxSenderInFlight = 16
)
