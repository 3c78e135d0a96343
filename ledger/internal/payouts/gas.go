package payouts

import (
	"slices"
	"strconv"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Gas is what the chain says it costs, from rules version 2 on: before a transaction
// is planned, members have their own nodes estimate it, and the plan takes the middle
// of what 2f+1 of them say, with room.
//
// Why not a limit in the genesis: what a payment needs depends on who is paid (a new
// account, a contract wallet, the first holder of a token) and on the chain's fork.

const (
	TooMuch       = ^uint64(0) // what a transaction needs that would fail
	MaxGasAsks    = 64         // open at once; the next ones come with the next tick
	GasGoodMillis = 600_000    // for so long an estimate may be planned with
	gasFailMillis = 60_000     // and what would fail is asked about anew after this
	MaxGas        = 2_000_000  // of a transaction, more than any wallet's code takes; what needs more is not sent
	MaxReverts    = 3          // of a token payout; then it is given back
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
	Member core.MemberID `cbor:"1,keyasint"`
	Gas    uint64        `cbor:"2,keyasint"`
}

// GasReport is what a member attests: an estimate by its own node.
type GasReport struct {
	Of  string `cbor:"1,keyasint"` // key of the GasAsk
	Gas uint64 `cbor:"2,keyasint"` // 0: the transaction would fail
}

// Most is what no transaction needs.
func (a GasAsk) Most() uint64 {
	if a.Chain == "" {
		return MaxGas
	}
	return address.ChainOf(a.Chain).Most
}

func (a GasAsk) Open() bool { return a.Gas == 0 && !a.Fails }

// GasAsks are the transactions that members are to estimate now.
func (s *State) GasAsks() map[string]GasAsk {
	var out map[string]GasAsk
	for of, a := range s.Gas.All() {
		if a.Open() && !a.lapsed(s.Millis) {
			if out == nil {
				out = map[string]GasAsk{}
			}
			out[of] = a
		}
	}
	return out
}

// WantsGas reports whether a member's estimate is still to be heard.
func (s *State) WantsGas(m core.MemberID, of string) bool {
	a, ok := s.Gas.Get(of)
	return ok && a.Open() && !slices.ContainsFunc(a.Words, func(w GasWord) bool { return w.Member == m })
}

// GasKey names the ask of an outflow. That of deposits to be swept is the first one's id.
func GasKey(outflow uint64) string { return strconv.FormatUint(outflow, 10) }

func (s *State) estimated(of string) (uint64, bool) {
	if a, ok := s.Gas.Get(of); ok && a.Gas != 0 {
		return a.Gas, true
	}
	return TransferGas, false
}

// PayoutCall is the transaction that would pay somebody now, for who estimates it; false:
// of another chain, or none of the first rules' business.
func (s *State) PayoutCall(asset, to string, gross fixed.Int) (GasAsk, bool) {
	a, ok := s.Asset(asset)
	from, has := s.Custody.Vault(a.Chain, address.RoleHot)
	if _, err := address.ParseEthereum(to); !ok || !has || a.Chain == core.Bitcoin || s.Version < 2 || a.Chain == core.Ethereum && err != nil {
		return GasAsk{}, false
	}
	return callOf(from.Address, to, a, gross.Max(fixed.New(1))), true // nothing makes no account and no holder
}

// callOfOutflow is the transaction that members estimate for an outflow.
func (s *State) callOfOutflow(o core.Outflow) GasAsk {
	a, _ := s.Asset(o.Asset)
	from, _ := s.Custody.SenderOf(o)
	if a.Numbered() {
		from, _ = s.numberingVault(o, a.Chain)
	}
	if a.Numbered() && o.Kind == core.OutflowMove {
		return callOf(from.PaidAt(), o.To, a, o.Gross) // in the form in which a token's ledger tells its balance
	}
	if o.Kind == core.OutflowMove && a.IsNative() {
		return callOf(from.Address, o.To, a, fixed.New(1)) // The amount changes with the fee rate; the gas does not.
	}
	return callOf(from.Address, o.To, a, o.Gross)
}

func callOf(from, to string, a core.AssetParam, amount fixed.Int) GasAsk {
	if a.Numbered() {
		return GasAsk{Chain: a.Chain, From: from, To: to, Value: amount, Data: []byte(a.Token)}
	}
	if a.Token == "" {
		return GasAsk{From: from, To: to, Value: amount}
	}
	return GasAsk{From: from, To: a.Token, Data: transferData(storage.Must(address.ParseEthereum(to)), amount)}
}

// WithRoom is the limit for an estimate: the chain may ask for more by the time the
// transaction is in a block, but not of a plain transfer.
func WithRoom(gas uint64) uint64 {
	if gas <= TransferGas {
		return TransferGas
	}
	return min(gas+gas/4, MaxGas)
}

// WouldFail is told of a transaction that is not sent, since it would fail. Ether that a
// recipient's code refuses goes back at once, and costs nothing. A token that pauses, or
// has somebody on its list, may take the payment later: it waits in the queue for as
// long as any does. Deposits go on one by one, since one of them may not be there.
func (x *Execution) WouldFail(of string) {
	s := x.State
	if id, payout := OutflowOfAsk(of); payout {
		o := s.Outflows.At(id)
		if a, _ := s.Asset(o.Asset); o.State == core.Queued && o.Account != "" && (o.OwnCoin(a) || a.Numbered()) && !s.Host.InDoubt(o) {
			x.avoid(o)
			x.Refund(o, fixed.Int{}, true)
		}
		return
	}
	in, ok := s.Inflows.Get(of)
	if !ok || in.State != core.InflowWaiting {
		return
	}
	key := in.Address + "/" + in.Asset
	ids, rest := s.nextSweep(s.Waiting.At(key))
	for _, id := range ids {
		in := s.Inflows.At(id)
		in.Reverts = max(in.Reverts, 1)
		s.Inflows.Put(id, in)
	}
	s.Waiting.Put(key, slices.Concat(ids[1:], rest, ids[:1])) // the first has been asked about
}

// refusedByToken reports whether a queued payout is one that its token would not take
// now: then it may be given back even if it was planned before.
func (s *State) refusedByToken(o core.Outflow) bool {
	a, ok := s.Gas.Get(GasKey(o.ID))
	return ok && a.Fails
}
