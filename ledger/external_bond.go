package ledger

import (
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// BondKey is a member's attestation that the coins locked under a key, given in hex, are its external bond.
type BondKey struct {
	Key string `cbor:"1,keyasint"`
}

// Vouched records the member of an external bond address, and its terms with the guardians at the time of its creation.
type Vouched struct {
	Member MemberID          `cbor:"1,keyasint"`
	Terms  address.BondTerms `cbor:"2,keyasint"`
}

// ExternalBond is a coin at an external bond address.
type ExternalBond struct {
	Address string `cbor:"1,keyasint"`
	Sats    uint64 `cbor:"2,keyasint"`
	Height  uint64 `cbor:"3,keyasint"` // of its block
}

const (
	maxBondKeys = 8         // per member
	minBondSats = 1_000_000 // keeps a stranger's dust from filling the table
	// lastBondBlocks is how long before its release a bond stops counting, about 30 days.
	// Depositors can thus leave while a theft is still covered.
	lastBondBlocks = 4_320
)

// bondKey starts watching the address of a member's external bonds. The first member to claim an address keeps it.
// Another member could claim it too, so an operator funds it only after their own claim is in force.
func (x *execution) bondKey(m MemberID, k BondKey) Code {
	s := x.s
	if s.Version < 2 {
		return Malformed // Protocol version 1 does not have this kind.
	}
	t := address.BondTerms{Operator: k.Key, Guardians: s.Params.Guardians, Quorum: int(s.Params.GuardianQuorum)}
	c, ok := s.Chain(Bitcoin)
	if !ok || t.Check() != nil {
		return BadParam
	}
	at := must(t.Address(must(custody.BitcoinNetwork(c))))
	if v, known := s.Vouchers.get(at); known {
		if v.Member != m {
			return NotAllowed
		}
		return OK
	}
	own := 0
	for _, v := range s.Vouchers.All() {
		if v.Member == m {
			own++
		}
	}
	if own == maxBondKeys {
		return Limit
	}
	s.Vouchers.put(at, Vouched{Member: m, Terms: t})
	custodyOf(s).Watch(Watch{Chain: Bitcoin, Address: at, Purpose: PurposeBond, From: s.Tips.at(Bitcoin).Height})
	x.emit(Event{Name: "bond-key", Note: at})
	return OK
}

// bondCoin counts an attestation of a final coin at a bond address, and records the coin at the quorum.
func (x *execution) bondCoin(m MemberID, f InflowFact) Code {
	s := x.s
	sats, ok := f.Amount.Uint64()
	switch {
	case s.External.has(f.ID):
		return DuplicateInflow
	case !ok || sats < minBondSats:
		return BelowMin
	}
	if x.committee().CountFact(m, KindInflow, f, s.Epoch().Q()) {
		s.External.put(f.ID, ExternalBond{Address: f.Address, Sats: sats, Height: f.Height})
		x.emit(Event{Name: "external-bond", Asset: custody.BtcAsset, Amount: f.Amount.String(), Note: f.ID})
	}
	return OK
}

// bondSpent removes a bond coin once a quorum has attested that it was withdrawn, renewed or slashed.
func (x *execution) bondSpent(m MemberID, f ForeignFact) Code {
	if s := x.s; x.committee().CountFact(m, KindForeign, f, s.Epoch().Q()) {
		b := s.External.at(f.Resource)
		s.External.delete(f.Resource)
		x.emit(Event{Name: "external-bond-spent", Asset: custody.BtcAsset, Amount: fixed.New(b.Sats).String(), Note: f.TxID})
	}
	return OK
}

// IsBond reports whether a coin is at an external bond address and large enough to count.
func (s *State) IsBond(f InflowFact) bool {
	w, ok := s.Watched.get(f.Chain + "/" + f.Address)
	sats, small := f.Amount.Uint64()
	return ok && w.Purpose == PurposeBond && small && sats >= minBondSats
}

// BondCounts returns for how many more blocks an external bond counts. It returns 0 if the bond is
// too close to its release, or if the guardians have changed.
func (s *State) BondCounts(b ExternalBond) uint64 {
	t := s.Vouchers.at(b.Address).Terms
	if uint64(t.Quorum) != s.Params.GuardianQuorum || !slices.Equal(t.Guardians, s.Params.Guardians) {
		return 0
	}
	end := b.Height + address.BondBlocks - lastBondBlocks
	return end - min(end, s.Tips.at(Bitcoin).Height)
}

// TheftCover returns the least that m colluding members would forfeit by a theft, in USD · 10⁸: the
// sum of the m smallest external bonds. Old key shares remain able to sign, so it takes the minimum
// over all epochs since the keys were made.
func (s *State) TheftCover() fixed.Int {
	price := s.Prices.at(custody.BtcAsset).Low
	if len(s.Epochs) < 2 || s.External.len() == 0 || price.IsZero() {
		return fixed.Int{}
	}
	of := map[MemberID]uint64{}
	for _, b := range s.External.All() {
		if s.BondCounts(b) > 0 {
			of[s.Vouchers.at(b.Address).Member] += b.Sats
		}
	}
	least := ^uint64(0)
	for _, e := range committeeOf(s).ExposedEpochs() {
		var sats []uint64
		for _, m := range e.Members {
			sats = append(sats, of[m.ID])
		}
		slices.Sort(sats)
		sum := uint64(0)
		for _, n := range sats[:e.M] {
			sum += n
		}
		least = min(least, sum)
	}
	var c fixed.Calc
	worth := c.MulDivFloor(fixed.New(least), price, c.Pow10(8))
	if c.Err() != nil {
		return fixed.Int{}
	}
	return worth
}

// checkExternal verifies that every bond coin is at a member's address and meets the minimum.
func (s *State) checkExternal() error {
	for id, b := range s.External.All() {
		if !s.Vouchers.has(b.Address) || b.Sats < minBondSats {
			return fmt.Errorf("external bond %s: %+v", id, b)
		}
	}
	return nil
}
