package ledger

import (
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// maxPayees bounds an account's payout list: every payment looks through it.
const maxPayees = 64

// maxIdlePayees is the bound, from rules version 3 on, until the account is credited. Such
// accounts are free, and 200,000 full lists would exceed the 1 GiB of a snapshot frame.
const maxIdlePayees = 4

// putPayouts stores rules, and none where there are none, so that snapshots are
// canonical.
func (s *State) putPayouts(id AccountID, p Payouts) {
	if !p.Required && len(p.Payees) == 0 {
		s.Payouts.delete(id)
		return
	}
	s.Payouts.put(id, p)
}

// addPayee lists an address, which may be paid after the delay: whoever stole a
// key is seen before he is paid. One that is listed keeps its time. Codes:
// DESTINATION_REFUSED as for a payment, NOT_ALLOWED beyond 64.
func (x *execution) addPayee(r Request) Code {
	s, to := x.s, r.To.String()
	if r.refused || s.refusedDestination(r.account, r.To) {
		return DestinationRefused
	}
	p := s.Payouts.at(r.account)
	if p.Find(to) >= 0 {
		return OK
	}
	if len(p.Payees) >= maxPayees || s.Version >= 3 && len(p.Payees) >= maxIdlePayees && isIdle(s.Accounts.at(r.account)) {
		return NotAllowed
	}
	p.Payees = append(slices.Clone(p.Payees), Payee{To: to, From: s.Millis + s.Params.PayoutDelaySeconds*1000})
	slices.SortFunc(p.Payees, func(a, b Payee) int { return strings.Compare(a.To, b.To) })
	s.putPayouts(r.account, p)
	x.emit(Event{Name: "payee-added", Account: r.account, Note: to})
	return OK
}

// removePayee takes an address off the list at once. DESTINATION_NOT_LISTED if
// it is not on it.
func (x *execution) removePayee(r Request) Code {
	s, to := x.s, r.To.String()
	p := s.Payouts.at(r.account)
	i := p.Find(to)
	if i < 0 {
		return DestinationNotList
	}
	p.Payees = slices.Delete(slices.Clone(p.Payees), i, i+1)
	s.putPayouts(r.account, p)
	x.emit(Event{Name: "payee-removed", Account: r.account, Note: to})
	return OK
}

// requirePayees turns the list on at once, or off after the delay. Saying the
// same again changes nothing: a pending end keeps its time, and "yes" takes it
// back.
func (x *execution) requirePayees(r Request) Code {
	s := x.s
	p := s.Payouts.at(r.account)
	note := "yes"
	switch on := p.Requires(s.Millis); {
	case r.On:
		p.Required, p.Off = true, 0
	case !on:
		p.Required, p.Off, note = false, 0, "no"
	case p.Off == 0:
		p.Off, note = s.Millis+s.Params.PayoutDelaySeconds*1000, "no"
	}
	s.putPayouts(r.account, p)
	x.emit(Event{Name: "payout-list", Account: r.account, Note: note})
	return OK
}

// payment is coins that are to leave for an account.
type payment struct {
	kind    OutflowKind // OutflowBorrow, OutflowWithdraw or OutflowRefund, which takes the whole suspense
	account AccountID
	pool    string
	amount  fixed.Int
	max     bool // OutflowWithdraw: all there is
	maxFee  fixed.Int
	to      address.CAIP10
	refused bool // to is no address that can be paid, as Parse found

	besideSupply bool // OutflowBorrow of a simple loan: from rules version 3 on, a gift of the asset is no SAME_ASSET
}

// payment is what a request asks to be paid.
func (r Request) payment(kind OutflowKind) (payment, Code) {
	p := payment{kind: kind, account: r.account, pool: r.Pool, to: r.To, refused: r.refused, max: r.Amount.Max}
	var err error
	if p.maxFee, err = fixed.Parse(r.MaxFee.Units); err != nil {
		return p, Malformed
	}
	if kind != OutflowRefund && !p.max {
		if p.amount, err = fixed.Parse(r.Amount.Units); err != nil {
			return p, Malformed
		}
	}
	return p, OK
}

// payOut is the only way coins begin to leave for an account, whoever asks: a
// request, a liquidation, a loan that gives back. First the flags and the
// minimum, then where the coins go and whether there is room and fee enough,
// then the operation (spec: lending §6.3–6.5, §8.4).
func (x *execution) payOut(p payment) (Outflow, Code) {
	s := x.s
	o := Outflow{Kind: p.kind, Account: p.account, Asset: p.pool, Gross: p.amount, MaxFee: p.maxFee, To: p.to.Address}
	pool, ok := s.Pools.get(p.pool)
	if !ok {
		return o, UnknownPool
	}
	if code := s.mayPay(p, pool); code != OK {
		return o, code
	}
	if a, _ := s.Asset(p.pool); p.refused || !a.Knows(p.to.Address) || s.refusedDestination(p.account, p.to) {
		return o, DestinationRefused
	}
	if !s.Payouts.at(p.account).Allows(p.to.String(), s.Millis) {
		return o, DestinationNotList
	}
	if s.OutflowsHalt != "" || s.HaltOf(p.pool) != "" {
		return o, Halted
	}
	if s.Accounts.at(p.account).Outflows >= MaxAccountOpen {
		return o, OutflowCap
	}
	known := p.kind != OutflowRefund && !p.max // else only the operation says how much it is
	if known {
		if code := s.affordable(o); code != OK {
			return o, code
		}
	}
	var code Code
	switch p.kind {
	case OutflowBorrow:
		o.Minted, code = s.lending().BorrowBeside(p.account, p.pool, p.amount, p.besideSupply && s.Version >= 3)
	case OutflowWithdraw:
		o.Gross, code = s.lending().Withdraw(p.account, p.pool, p.amount, p.max)
	case OutflowRefund:
		most, _ := s.Capacities(p.pool)
		if most.IsZero() {
			most = fixed.Max
		}
		o.Gross, code = s.lending().ClaimUpTo(p.account, p.pool, most)
	}
	if code != OK {
		return o, code
	}
	if !known {
		if code := s.affordable(o); code != OK {
			return o, code
		}
	}
	o = x.newOutflow(o) // before the rates: its id is older than a freeze that it brings about
	s.lending().RefreshRates()
	return o, x.trimQueue(o)
}

// mayPay are the operation's first checks, which come before the destination's.
func (s *State) mayPay(p payment, pool Pool) Code {
	switch p.kind {
	case OutflowBorrow:
		return s.lending().Borrowable(pool, p.amount)
	case OutflowWithdraw:
		return lending.Withdrawable(pool, p.amount, p.max)
	}
	return OK
}

// affordable: the quote is within the most that the client pays, and what that
// leaves is worth sending.
func (s *State) affordable(o Outflow) Code {
	if s.overHour(o.Asset, o.Gross) {
		return OutflowCap
	}
	fee, _, code := s.Quote(o.Asset, o.To, o.Gross)
	switch {
	case code != OK:
		return code
	case o.MaxFee.Less(fee):
		return FeeTooHigh
	case !s.paysEnough(o.Asset, o.Gross, o.MaxFee):
		return BelowMin
	}
	return OK
}

// paysEnough: what is left after the largest fee must be worth sending.
func (s *State) paysEnough(asset string, gross, maxFee fixed.Int) bool {
	left, err := fixed.Sub(gross, maxFee)
	if err != nil || left.IsZero() {
		return false
	}
	a, _ := s.Asset(asset)
	return a.Token != "" || !left.Less(fixed.New(address.ChainOf(a.Chain).Least))
}

// refusedDestination: an address of ours, a token's contract, or one that
// reverted a payout of the account lately. From rules version 3 on, it is also any
// address that no user controls.
func (s *State) refusedDestination(id AccountID, to address.CAIP10) bool {
	if s.Version >= 3 && s.Uncontrolled(to) != "" {
		return true
	}
	for _, c := range s.Chains {
		if c.CAIP2 != to.Chain() {
			continue
		}
		_, token := s.TokenAsset(c.Name, to.Address)
		if _, own := s.WatchedAt(c.Name, to.Address); token || own {
			return true
		}
	}
	if s.Senders.has(to.Address) {
		return true
	}
	return slices.ContainsFunc(s.Accounts.at(id).Refused, func(f Refused) bool {
		return f.To == to.Address && s.Millis-f.Millis < refusedDestinationMillis
	})
}
