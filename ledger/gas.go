package ledger

import (
	"slices"
	"strconv"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// Gas is what the chain says it costs, from rules version 2 on: before a transaction
// is planned, members have their own nodes estimate it, and the plan takes the middle
// of what 2f+1 of them say, with room.
//
// Why not a limit in the genesis: what a payment needs depends on who is paid (a new
// account, a contract wallet, the first holder of a token) and on the chain's fork.

const (
	tooMuch       = ^uint64(0) // what a transaction needs that would fail
	maxGasAsks    = 64         // open at once; the next ones come with the next tick
	gasGoodMillis = 600_000    // for so long an estimate may be planned with
	gasFailMillis = 60_000     // and what would fail is asked about anew after this
	MaxGas        = 2_000_000  // of a transaction, more than any wallet's code takes; what needs more is not sent
	maxReverts    = 3          // of a token payout; then it is given back
)

// GasAsk is a transaction that is planned as soon as members have said what gas it
// needs.
type GasAsk struct {
	Millis uint64    `cbor:"1,keyasint"` // ledger time when they were asked
	From   string    `cbor:"2,keyasint"`
	To     string    `cbor:"3,keyasint"` // of a token its contract
	Value  fixed.Int `cbor:"4,keyasint"`
	Data   []byte    `cbor:"5,keyasint"`
	Words  []GasWord `cbor:"6,keyasint"` // sorted by member
	Gas    uint64    `cbor:"7,keyasint"` // agreed limit; 0: none yet
	Fails  bool      `cbor:"8,keyasint"` // agreed: sent now, it would fail

	Chain string `cbor:"9,keyasint,omitempty"` // a numbered one: To is the payee, Data the token's name, and Gas all that the payment costs; empty: Ethereum

	// From rules version 3 on (estimates.go).
	Asset    string `cbor:"10,keyasint,omitempty"` // whose slots it uses
	Repeated bool   `cbor:"11,keyasint,omitempty"` // an earlier request failed or got no answer
	Failures uint64 `cbor:"12,keyasint,omitempty"` // earlier requests that failed
}

// GasWord is one member's estimate; 0: the transaction would fail.
type GasWord struct {
	Member MemberID `cbor:"1,keyasint"`
	Gas    uint64   `cbor:"2,keyasint"`
}

// GasReport is what a member attests: an estimate by its own node.
type GasReport struct {
	Of  string `cbor:"1,keyasint"` // key of the GasAsk
	Gas uint64 `cbor:"2,keyasint"` // 0: the transaction would fail
}

// most is what no transaction needs.
func (a GasAsk) most() uint64 {
	if a.Chain == "" {
		return MaxGas
	}
	return address.ChainOf(a.Chain).Most
}

func (a GasAsk) open() bool { return a.Gas == 0 && !a.Fails }

// GasAsks are the transactions that members are to estimate now.
func (s *State) GasAsks() map[string]GasAsk {
	var out map[string]GasAsk
	for of, a := range s.Gas.all() {
		if a.open() && !a.lapsed(s.Millis) {
			if out == nil {
				out = map[string]GasAsk{}
			}
			out[of] = a
		}
	}
	return out
}

// WantsGas reports whether a member's estimate is still to be heard.
func (s *State) WantsGas(m MemberID, of string) bool {
	a, ok := s.Gas.get(of)
	return ok && a.open() && !slices.ContainsFunc(a.Words, func(w GasWord) bool { return w.Member == m })
}

// gasKey names the ask of an outflow. That of deposits to be swept is the first one's id.
func gasKey(outflow uint64) string { return strconv.FormatUint(outflow, 10) }

// gasOf is the gas limit to plan an outflow with. False: members are to be asked, and
// it is the least that any transaction needs.
func (s *State) gasOf(o Outflow, a AssetParam) (uint64, bool) {
	switch {
	case s.Version < 2 && a.Token != "":
		return a.Gas, true
	case s.Version < 2:
		return transferGas, true
	case o.Gas != 0:
		return o.Gas, true
	}
	return s.estimated(gasKey(o.ID))
}

func (s *State) estimated(of string) (uint64, bool) {
	if a, ok := s.Gas.get(of); ok && a.Gas != 0 {
		return a.Gas, true
	}
	return transferGas, false
}

// planNow plans an outflow, or has members asked what gas it needs. room is for so many
// further asks.
func (x *execution) planNow(o Outflow, room *int) Code {
	return x.asked(o, x.try(func(x *execution) Code { return x.plan(o) }), room)
}

// PayoutCall is the transaction that would pay somebody now, for who estimates it; false:
// of another chain, or none of the first rules' business.
func (s *State) PayoutCall(asset, to string, gross fixed.Int) (GasAsk, bool) {
	a, ok := s.Asset(asset)
	from, has := s.Vault(a.Chain, address.RoleHot)
	if _, err := address.ParseEthereum(to); !ok || !has || a.Chain == Bitcoin || s.Version < 2 || a.Chain == Ethereum && err != nil {
		return GasAsk{}, false
	}
	return callOf(from.Address, to, a, gross.Max(fixed.New(1))), true // nothing makes no account and no holder
}

// tryPlan is planNow on a copy.
func (x *execution) tryPlan(o Outflow, room *int) Code { return x.asked(o, x.trial().plan(o), room) }

func (x *execution) asked(o Outflow, code Code, room *int) Code {
	if code != GasUnknown {
		return code
	}
	x.askGas(gasKey(o.ID), x.s.callOfOutflow(o), room)
	return code
}

// callOfOutflow is the transaction that members estimate for an outflow.
func (s *State) callOfOutflow(o Outflow) GasAsk {
	a, _ := s.Asset(o.Asset)
	from, _ := s.custody().SenderOf(o)
	if a.Numbered() {
		from, _ = s.Vault(a.Chain, address.RoleHot)
	}
	return callOf(from.Address, o.To, a, o.Gross)
}

// askGas has members estimate a payment of an asset.
func (x *execution) askGas(of string, ask GasAsk, room *int) {
	s := x.s
	if s.Gas.has(of) || *room <= 0 {
		return
	}
	*room--
	ask.Millis = s.Millis
	s.Gas.put(of, ask)
}

// gasRoom is how many transactions more members may be asked about now.
func (s *State) gasRoom() int { return maxGasAsks - len(s.GasAsks()) }

func callOf(from, to string, a AssetParam, amount fixed.Int) GasAsk {
	if a.Numbered() {
		return GasAsk{Chain: a.Chain, From: from, To: to, Value: amount, Data: []byte(a.Token)}
	}
	if a.Token == "" {
		return GasAsk{From: from, To: to, Value: amount}
	}
	return GasAsk{From: from, To: a.Token, Data: transferData(must(address.ParseEthereum(to)), amount)}
}

// forgetGas drops estimates that are too old to plan with, and what nobody answered. From
// rules version 3 on, renewEstimates takes its place.
func (x *execution) forgetGas() {
	if x.s.Version >= 3 {
		return
	}
	for _, of := range x.s.Gas.keys() {
		a, good := x.s.Gas.at(of), uint64(gasGoodMillis)
		if a.Gas == 0 {
			good = gasFailMillis
		}
		if x.s.Millis-a.Millis > good {
			x.s.Gas.delete(of)
		}
	}
}

// gas takes a member's estimates. Once 2f+1 are there for a transaction, the upper
// middle counts, and what waited for it is planned.
func (x *execution) gas(m MemberID, reports []GasReport) Code {
	s := x.s
	if s.Version < 2 || len(reports) == 0 || len(reports) > core.MaxReports {
		return Malformed
	}
	e, agreed := s.Epoch(), false
	for _, r := range reports {
		if len(r.Of) > core.MaxTextInFacts {
			return Malformed
		}
		if !s.WantsGas(m, r.Of) {
			continue
		}
		a := s.Gas.at(r.Of)
		a.Words = append(slices.Clone(a.Words), GasWord{m, r.Gas})
		slices.SortFunc(a.Words, func(a, b GasWord) int { return slices.Compare(a.Member[:], b.Member[:]) })
		var said []uint64
		for _, w := range a.Words {
			switch {
			case !e.Has(w.Member):
			case w.Gas == 0 || w.Gas > a.most():
				said = append(said, tooMuch) // dearer than any
			default:
				said = append(said, w.Gas)
			}
		}
		if len(said) >= 2*e.F+1 {
			slices.Sort(said)
			need := said[len(said)/2]
			agreed, a.Millis = true, s.Millis
			if a.Fails = need == tooMuch; !a.Fails {
				a.Gas = need // exact on numbered chains
				if a.Chain == "" {
					a.Gas = withRoom(need)
				}
			}
		}
		s.Gas.put(r.Of, a)
		if _, payout := outflowOfAsk(r.Of); s.Version >= 3 && !payout && !a.open() {
			s.sweepEstimated(r.Of, a.Fails)
		} else if a.Fails {
			x.wouldFail(r.Of)
		}
		s = x.s
	}
	if agreed {
		x.tick()
	}
	return OK
}

// withRoom is the limit for an estimate: the chain may ask for more by the time the
// transaction is in a block, but not of a plain transfer.
func withRoom(gas uint64) uint64 {
	if gas <= transferGas {
		return transferGas
	}
	return min(gas+gas/4, MaxGas)
}

// wouldFail is told of a transaction that is not sent, since it would fail. Ether that a
// recipient's code refuses goes back at once, and costs nothing. A token that pauses, or
// has somebody on its list, may take the payment later: it waits in the queue for as
// long as any does. Deposits go on one by one, since one of them may not be there.
func (x *execution) wouldFail(of string) {
	s := x.s
	if id, payout := outflowOfAsk(of); payout {
		o := s.Outflows.at(id)
		if a, _ := s.Asset(o.Asset); o.State == Queued && (o.OwnCoin(a) || a.Numbered()) {
			x.avoid(o)
			x.refund(o, fixed.Int{}, true)
		}
		return
	}
	in, ok := s.Inflows.get(of)
	if !ok || in.State != InflowWaiting {
		return
	}
	key := in.Address + "/" + in.Asset
	ids, rest := s.nextSweep(s.Waiting.at(key))
	for _, id := range ids {
		in := s.Inflows.at(id)
		in.Reverts = max(in.Reverts, 1)
		s.Inflows.put(id, in)
	}
	s.Waiting.put(key, slices.Concat(ids[1:], rest, ids[:1])) // the first has been asked about
}

// avoid has an account's destination refused for a day.
func (x *execution) avoid(o Outflow) {
	s := x.s
	acc := s.Accounts.at(o.Account)
	recent := slices.DeleteFunc(slices.Clone(acc.Refused), func(r Refused) bool { return s.Millis-r.Millis >= refusedDestinationMillis })
	acc.Refused = append(recent, Refused{To: o.To, Millis: s.Millis})
	if s.Version >= 3 {
		acc.Refused = newestRefused(acc.Refused)
	}
	s.Accounts.put(acc.ID, acc)
}

// maxRefused is how many refused destinations an account remembers from rules version 3
// on: one for each payout that it can have open.
const maxRefused = MaxAccountOpen

func newestRefused(list []Refused) []Refused { return list[max(len(list)-maxRefused, 0):] }

// refusedByToken reports whether a queued payout is one that its token would not take
// now: then it may be given back even if it was planned before.
func (s *State) refusedByToken(o Outflow) bool {
	a, ok := s.Gas.get(gasKey(o.ID))
	return ok && a.Fails
}
