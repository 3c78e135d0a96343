// Package compensation computes what guardians pay from the operators' bonds after a theft
// (docs/protocol/committee.md, section 8). Every result is a pure function of an Estate, so all signers agree on it.
//
// A claim is the balance in the closing snapshot, and only payments from the bonds reduce it. Later payouts of the
// cluster do not, because thieves control the records that would prove them.
//
// Every order computes the same totals from the whole history, and pays the difference between a share and what
// was already received. An order that omits a claim or a bond, or that pays too little, therefore reduces nobody's
// share: the next order pays the rest.
package compensation

import (
	"errors"
	"math/bits"
	"slices"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

const dust = address.BitcoinDust

// Estate is everything that decides the next order of one set of guardians. Amounts are in satoshi.
type Estate struct {
	Network   string // of Bitcoin addresses
	Guardians address.BondTerms

	Claims map[ledger.AccountID]uint64 // in the closing snapshot
	Epochs []ledger.Epoch              // whose members could sign at that snapshot, the active one last
	Later  []ledger.Epoch              // since then; they can only raise the forfeit

	Inputs  []Coin // what the order spends
	Waiting uint64 // the bonds that do not fit into the order
	Past    []Past
}

// Past is an earlier order of any set of guardians.
type Past struct {
	Inputs   []Coin
	Payments []Payment
	Own      bool // the same guardians made it
	Recent   bool // it confirmed after the snapshot
	Settled  bool // the snapshot has already taken its payments off the claims
	Clears   bool // it returned the bond of a member whom the guardians had cleared
}

// Payment is one output of an order. Without an account or a member, it is a renewed bond or the
// remainder that guardians keep for later claims.
type Payment struct {
	Account ledger.AccountID `json:"account,omitempty"`
	To      string           `json:"to"`
	Sats    uint64           `json:"sats"`
	Fee     uint64           `json:"feeSats,omitempty"` // the account's share of the network fee, in addition to Sats
	Member  ledger.MemberID  `json:"member,omitzero"`   // whose bond is returned
}

// tally is an estate with its history summed by account.
type tally struct {
	Estate
	claimed       uint64                      // all claims, including settled
	settled       map[ledger.AccountID]uint64 // is added back to the claims, so that no share changes
	paid          map[ledger.AccountID]uint64 // by these guardians, including the accounts' shares of fees
	paidTotal     uint64
	paidElsewhere map[ledger.AccountID]uint64 // by other guardians
	funds         uint64                      // what these guardians have for claims or have paid for them
}

func (e Estate) tally() tally {
	t := tally{Estate: e, settled: map[ledger.AccountID]uint64{}, paid: map[ledger.AccountID]uint64{}, paidElsewhere: map[ledger.AccountID]uint64{}}
	for _, sats := range e.Claims {
		t.claimed += sats
	}
	for _, p := range e.Past {
		for _, pay := range p.Payments {
			switch {
			case pay.Account == "":
			case p.Own:
				t.paid[pay.Account] += pay.Sats + pay.Fee
				t.paidTotal += pay.Sats + pay.Fee
				if p.Settled {
					t.settled[pay.Account] += pay.Sats
					t.claimed += pay.Sats
				}
			case !p.Settled:
				t.paidElsewhere[pay.Account] += pay.Sats
			}
		}
	}
	t.funds = Sum(e.Inputs) + e.Waiting + t.paidTotal
	return t
}

// Size returns the size in vB of an order with that many payments, a remainder and a commitment.
func (e Estate) Size(payments int) uint64 { return VirtualSize(e.Inputs, payments+2) }

var errFee = errors.New("what is left of the bonds does not cover the network fee")

// withRemainder appends the output that the guardians keep. Dust goes to the miners.
func (e Estate) withRemainder(pays []Payment, sats uint64) ([]Payment, error) {
	if sats < dust {
		return pays, nil
	}
	kept, err := e.Guardians.Address(e.Network)
	return append(slices.Clip(pays), Payment{To: kept, Sats: sats}), err
}

// proportion returns ⌊amount · part / whole⌋. part must not exceed whole.
func proportion(amount, part, whole uint64) uint64 {
	if whole == 0 {
		return 0
	}
	hi, lo := bits.Mul64(amount, part)
	quotient, _ := bits.Div64(hi, lo, whole)
	return quotient
}

// less returns a − b, or 0 if b is larger.
func less(a, b uint64) uint64 { return a - min(a, b) }
