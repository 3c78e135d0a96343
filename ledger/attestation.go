package ledger

import (
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// Command is one entry of the log: exactly one of the three.
type Command struct {
	Intent      *Intent        `cbor:"1,keyasint,omitempty"`
	Attestation *Attestation   `cbor:"2,keyasint,omitempty"`
	Rules       *RulesDecision `cbor:"3,keyasint,omitempty"`
}

// Single reports whether c says one thing.
func (c Command) Single() bool {
	n := 0
	for _, is := range []bool{c.Intent != nil, c.Attestation != nil, c.Rules != nil} {
		if is {
			n++
		}
	}
	return n == 1
}

// Intent is what a client's wallet signed: the text is the command.
type Intent struct {
	Scheme    string         `cbor:"1,keyasint"`
	Text      string         `cbor:"2,keyasint"`
	Signature string         `cbor:"3,keyasint"` // as on the wire of the scheme
	Extras    address.Extras `cbor:"4,keyasint"`
	Co        *CoSignature   `cbor:"5,keyasint,omitempty"` // of the wallet to be linked, over the same text
}

// CoSignature is a second wallet's signature with the scheme it declares.
type CoSignature struct {
	Scheme    string         `cbor:"1,keyasint"`
	Signature string         `cbor:"2,keyasint"`
	Extras    address.Extras `cbor:"3,keyasint"`
}

// Clock is a member's clock, Unix milliseconds.
type Clock struct {
	Millis uint64 `cbor:"1,keyasint"`
}

// ReversedFact says that the block from which a deposit was counted left the best
// chain and that the deposit is in no other.
type ReversedFact struct {
	ID    string `cbor:"1,keyasint"`
	Block string `cbor:"2,keyasint"`
}

// DeepForkFact says that a chain's best branch leaves the one that was final.
type DeepForkFact struct {
	Chain string `cbor:"1,keyasint"`
}

// ForeignFact says that a final transaction that was never planned consumed a
// coin, or a sequence, of ours.
type ForeignFact struct {
	Chain    string `cbor:"1,keyasint"`
	Resource string `cbor:"2,keyasint"` // as anchors are named
	TxID     string `cbor:"3,keyasint"`
	Height   uint64 `cbor:"4,keyasint"`
	Block    string `cbor:"5,keyasint"`
}

// FloatFact says that a vault address held this much of the native asset at a
// final height, when its genesis float was looked for.
type FloatFact struct {
	Chain   string    `cbor:"1,keyasint"`
	Address string    `cbor:"2,keyasint"`
	Amount  fixed.Int `cbor:"3,keyasint"`
}
