package core

import "github.com/coffer-network/coffer/ledger/fixed"

// Seat holds the latest attestations of one member.
type Seat struct {
	Seq     uint64         `cbor:"1,keyasint"` // highest attestation number
	Millis  uint64         `cbor:"2,keyasint"` // last attested clock, or 0 if there is none
	Heard   uint64         `cbor:"3,keyasint"` // ledger time of that attestation
	Raised  uint64         `cbor:"4,keyasint"` // open tallies that this member started
	Reports []PriceReport  `cbor:"5,keyasint"` // newest per asset, sorted by asset
	Fees    []FeeReport    `cbor:"6,keyasint"` // newest per chain, sorted by chain
	Heights []HeightReport `cbor:"7,keyasint"` // newest per chain, sorted by chain

	Scanned []HeightReport `cbor:"8,keyasint,omitempty"` // how far it has read each chain, sorted by chain; from protocol version 4 on
}

// Price is a closed oracle round of one asset, USD · 10⁸ per whole token.
type Price struct {
	Low     fixed.Int `cbor:"1,keyasint"` // lower median, which values collateral
	High    fixed.Int `cbor:"2,keyasint"` // upper median, which values debt
	Millis  uint64    `cbor:"3,keyasint"` // ledger time when it closed
	Round   uint64    `cbor:"4,keyasint"`
	Suspect uint64    `cbor:"5,keyasint"` // ledger time when it became suspect, or 0 (spec: lending §12.4)
	SusLow  fixed.Int `cbor:"6,keyasint"` // the price before it became suspect
	SusHigh fixed.Int `cbor:"7,keyasint"`

	JumpMillis uint64    `cbor:"10,keyasint"` // ledger time of the newest jump while suspect
	JumpLow    fixed.Int `cbor:"11,keyasint"` // the price after that jump, which a later round must confirm
	JumpHigh   fixed.Int `cbor:"12,keyasint"`
	TWAP       fixed.Int `cbor:"13,keyasint"` // average of the previous 30 minutes, or 0 (spec: lending §12.5)
	Alert      uint64    `cbor:"14,keyasint"` // ledger time since when it is far from TWAP, or 0
}

// FeeRate is the agreed price of a chain's block space. Bitcoin: Rate in
// sat/kvB. Ethereum: Rate is the base fee and Tip the priority fee, in wei.
type FeeRate struct {
	Rate       uint64 `cbor:"1,keyasint"`
	Tip        uint64 `cbor:"2,keyasint"`
	Millis     uint64 `cbor:"3,keyasint"`
	BaseRate   uint64 `cbor:"4,keyasint"` // Rate when the window began; it may double or halve per window
	BaseTip    uint64 `cbor:"5,keyasint"`
	BaseMillis uint64 `cbor:"6,keyasint"`

	Data uint64 `cbor:"7,keyasint,omitempty"` // the median of FeeReport.Data
}

// ChainTip is the largest height that a FactQuorum attested.
type ChainTip struct {
	Height uint64 `cbor:"1,keyasint"`
	Millis uint64 `cbor:"2,keyasint"` // ledger time when it was reached
}

// PriceReport is one member's median over its price sources for one oracle round.
type PriceReport struct {
	Asset    string    `cbor:"1,keyasint"`
	Round    uint64    `cbor:"2,keyasint"`
	Price    fixed.Int `cbor:"3,keyasint"` // USD · 10⁸
	Observed uint64    `cbor:"4,keyasint"` // ledger time, ms, no later than the member has seen
}

// FeeReport is one member's estimate of a chain's fees.
type FeeReport struct {
	Chain  string `cbor:"1,keyasint"`
	Rate   uint64 `cbor:"2,keyasint"`
	Tip    uint64 `cbor:"3,keyasint"`
	Millis uint64 `cbor:"4,keyasint"` // ledger time when it arrived; 0 in the attestation

	// Data is what a rollup charges now for the largest transaction that the cluster sends, beyond the gas
	// of its execution. It is wei on the OP Stack, including the operator fee, and gas on Arbitrum.
	Data uint64 `cbor:"5,keyasint,omitempty"`

	// Unread lists the tokens whose deposits the member has not been able to see for some minutes, sorted and
	// separated by spaces. It needs AssetSequences, and is a string so that reports stay comparable.
	Unread string `cbor:"6,keyasint,omitempty"`
}

// HeightReport is a member's best block of a chain (Ethereum: finalized).
type HeightReport struct {
	Chain  string `cbor:"1,keyasint"`
	Height uint64 `cbor:"2,keyasint"`
	Hash   string `cbor:"3,keyasint"`
}

// FromTWAP returns the larger distance of Low and High from the time-weighted average price, in bps
// rounded up. ok is false if there is no average.
func (p Price) FromTWAP() (bps uint64, ok bool) {
	if p.TWAP.IsZero() {
		return 0, false
	}
	var c fixed.Calc
	far := c.Sub(p.Low.Max(p.TWAP), p.Low.Min(p.TWAP)).Max(c.Sub(p.High.Max(p.TWAP), p.High.Min(p.TWAP)))
	bps, ok = c.MulDivCeil(far, fixed.Bps, p.TWAP).Uint64()
	return bps, ok && c.Err() == nil
}
