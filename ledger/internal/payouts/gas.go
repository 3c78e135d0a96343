package payouts

import (
	"slices"
	"strconv"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// From protocol version 2 on, members estimate a transaction with their own chain nodes before it is planned. The
// plan uses the median of 2f+1 estimates, plus a margin. A fixed limit in the genesis would not do, because the
// gas depends on the payee (a new account, a contract wallet, a first holder of a token) and on the chain's fork.

const (
	TooMuch       = ^uint64(0)  // the estimate of a transaction that would fail
	TooHigh       = TooMuch - 1 // the estimate of a transaction that would succeed, but costs more than GasAsk.Most
	MaxGasAsks    = 64          // requests open at once; further ones wait for a later tick
	GasGoodMillis = 600_000     // how long an estimate can be used for a plan
	gasFailMillis = 60_000      // until a failed or unanswered estimate is requested again
	MaxGas        = 2_000_000   // more than any wallet needs; a transaction that needs more is not sent
	MaxReverts    = 3           // failures of a payout after which it is refunded
)

// GasAsk is a request to the members to estimate a transaction before it is planned.
type GasAsk struct {
	Millis uint64    `cbor:"1,keyasint"` // ledger time of the request
	From   string    `cbor:"2,keyasint"`
	To     string    `cbor:"3,keyasint"` // for a token, its contract
	Value  fixed.Int `cbor:"4,keyasint"`
	Data   []byte    `cbor:"5,keyasint"`
	Words  []GasWord `cbor:"6,keyasint"` // sorted by member
	Gas    uint64    `cbor:"7,keyasint"` // the agreed limit, or 0 if there is none yet
	Fails  bool      `cbor:"8,keyasint"` // members agree that it would fail

	// Chain is empty for Ethereum itself. On a numbered chain, To is the payee, Data is the token's name,
	// and Gas is the whole cost of the payment.
	Chain string `cbor:"9,keyasint,omitempty"`

	// From protocol version 3 on (estimates.go).
	Asset    string `cbor:"10,keyasint,omitempty"` // whose slots it uses
	Repeated bool   `cbor:"11,keyasint,omitempty"` // an earlier request failed or got no answer
	Failures uint64 `cbor:"12,keyasint,omitempty"` // earlier requests that failed
}

// GasWord is one member's estimate. A Gas of 0 means that the transaction would fail.
type GasWord struct {
	Member core.MemberID `cbor:"1,keyasint"`
	Gas    uint64        `cbor:"2,keyasint"`
}

// GasReport is a member's attestation of an estimate by its own chain node.
type GasReport struct {
	Of  string `cbor:"1,keyasint"` // key of the GasAsk
	Gas uint64 `cbor:"2,keyasint"` // 0 if the transaction would fail
}

// Most returns the upper limit of an estimate for the request.
func (a GasAsk) Most() uint64 {
	if !core.Numbered(a.Chain) {
		return MaxGas
	}
	return address.FamilyOf(a.Chain).Most
}

func (a GasAsk) Open() bool { return a.Gas == 0 && !a.Fails }

// GasAsks returns the requests that members should estimate now, by key.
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

// WantsGas reports whether an open request still lacks a member's estimate.
func (s *State) WantsGas(m core.MemberID, of string) bool {
	a, ok := s.Gas.Get(of)
	return ok && a.Open() && !slices.ContainsFunc(a.Words, func(w GasWord) bool { return w.Member == m })
}

// GasKey returns the key of the request to estimate an outflow. A sweep's request uses its key in
// State.Waiting, or under protocol version 2 the ID of its first deposit.
func GasKey(outflow uint64) string { return strconv.FormatUint(outflow, 10) }

func (s *State) estimated(of string) (uint64, bool) {
	if a, ok := s.Gas.Get(of); ok && a.Gas != 0 {
		return a.Gas, true
	}
	return TransferGas, false
}

// PayoutCall returns the transaction to estimate for a payout. It returns false for a UTXO chain, for an
// unknown asset or an invalid Ethereum address, and under protocol version 1.
func (s *State) PayoutCall(asset, to string, gross fixed.Int) (GasAsk, bool) {
	a, ok := s.Asset(asset)
	from, has := s.Custody.Vault(a.Chain, address.RoleHot)
	if _, err := address.ParseEthereum(to); !ok || !has || core.IsUTXO(a.Chain) || s.Version < 2 || core.IsEVM(a.Chain) && err != nil {
		return GasAsk{}, false
	}
	return callOf(from.Address, to, a, gross.Max(fixed.New(1))), true // Zero would create no account or holder.
}

// callOfOutflow is the transaction that members estimate for an outflow.
func (s *State) callOfOutflow(o core.Outflow) GasAsk {
	a, _ := s.Asset(o.Asset)
	from, _ := s.Custody.SenderOf(o)
	if a.Numbered() {
		from, _ = s.numberingVault(o, a.Chain)
	}
	if a.Numbered() && o.Kind == core.OutflowMove {
		return callOf(from.PaidAt(), o.To, a, o.Gross) // A token's ledger reports balances only in this form.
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
		return GasAsk{Chain: askChain(a.Chain), From: from, To: to, Value: amount}
	}
	return GasAsk{Chain: askChain(a.Chain), From: from, To: a.Token, Data: transferData(storage.Must(address.ParseEthereum(to)), amount)}
}

// askChain returns the GasAsk.Chain of a request on a chain.
func askChain(chain string) string {
	if chain == core.Ethereum {
		return ""
	}
	return chain
}

// WithRoom returns the gas limit for an estimate. It adds a quarter, because the transaction may
// need more by the time it is mined. A plain transfer needs no margin.
func WithRoom(gas uint64) uint64 {
	if gas <= TransferGas {
		return TransferGas
	}
	return min(gas+gas/4, MaxGas)
}

// EstimatedTooHigh handles a transaction that would cost more than the limit. Strangers can raise an estimate, so it says
// nothing about the payee or the deposits. The request stays unanswered, and is repeated. A payout waits like one whose
// Max fee is too low, or a costly payee would let a borrower hold a pool's cash without interest.
func (s *State) EstimatedTooHigh(of string) {
	if id, payout := OutflowOfAsk(of); payout {
		s.stall(id, core.StallTerms)
	}
}

// WouldFail handles a transaction that members estimate would fail. A payout of ether or on a numbered chain is
// refunded at once, without a fee. An Ethereum token that is paused or blocks the payee may accept the payment
// later, so its payout stays queued. The deposits of a sweep are then tried one by one, since one may be missing.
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
	s.Waiting.Put(key, slices.Concat(ids[1:], rest, ids[:1])) // The first has been tried, so it goes last.
}

// refusedByToken reports whether members estimate that a queued payout would fail. It may then be
// refunded even if it was planned before.
func (s *State) refusedByToken(o core.Outflow) bool {
	a, ok := s.Gas.Get(GasKey(o.ID))
	return ok && a.Fails
}
