package ledger

import (
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// BondKey is a member's word that what is locked under a key, in hex, is its own bond.
type BondKey struct {
	Key string `cbor:"1,keyasint"`
}

// Vouched is an address of external bonds, by the guardians in force when it was made.
type Vouched struct {
	Member MemberID          `cbor:"1,keyasint"`
	Terms  address.BondTerms `cbor:"2,keyasint"`
}

// ExternalBond is a coin at such an address.
type ExternalBond struct {
	Address string `cbor:"1,keyasint"`
	Sats    uint64 `cbor:"2,keyasint"`
	Height  uint64 `cbor:"3,keyasint"` // of its block
}

const (
	maxBondKeys = 8         // of one member
	minBondSats = 1_000_000 // a stranger's dust would else fill the table
	// lastBondBlocks before a bond opens it does not count any more, 30 days: who sees that can
	// leave while a theft is still answered for.
	lastBondBlocks = 4_320
)

// bondKey has followers watch the address of a member's bonds.
//
// Why the first word about an address counts: another member could claim it later, but an
// operator sends nothing there before his own word is in force.
func (x *execution) bondKey(m MemberID, k BondKey) Code {
	s := x.s
	if s.Version < 2 {
		return Malformed // as to 6dae4d2, which does not know it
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

// bondCoin counts a coin at a bond's address, which Q members saw become final.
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

// bondSpent takes off what was taken back, renewed or slashed.
func (x *execution) bondSpent(m MemberID, f ForeignFact) Code {
	if s := x.s; x.committee().CountFact(m, KindForeign, f, s.Epoch().Q()) {
		b := s.External.at(f.Resource)
		s.External.delete(f.Resource)
		x.emit(Event{Name: "external-bond-spent", Asset: custody.BtcAsset, Amount: fixed.New(b.Sats).String(), Note: f.TxID})
	}
	return OK
}

// IsBond reports whether a coin lies at an address of bonds and is worth counting.
func (s *State) IsBond(f InflowFact) bool {
	w, ok := s.Watched.get(f.Chain + "/" + f.Address)
	sats, small := f.Amount.Uint64()
	return ok && w.Purpose == PurposeBond && small && sats >= minBondSats
}

// BondCounts is how many more blocks an external bond counts; 0: it does not any more, or
// other guardians are in force.
func (s *State) BondCounts(b ExternalBond) uint64 {
	t := s.Vouchers.at(b.Address).Terms
	if uint64(t.Quorum) != s.Params.GuardianQuorum || !slices.Equal(t.Guardians, s.Params.Guardians) {
		return 0
	}
	end := b.Height + address.BondBlocks - lastBondBlocks
	return end - min(end, s.Tips.at(Bitcoin).Height)
}

// TheftCover is what those members stand to lose at least who could take everything
// together, USD · 10⁸: the sum of the m smallest external bonds. Old KeyShares sign for
// ever, so the members of every epoch since the keys were made are asked, and the least counts.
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

// checkExternal: every coin lies at an address of a member.
func (s *State) checkExternal() error {
	for id, b := range s.External.All() {
		if !s.Vouchers.has(b.Address) || b.Sats < minBondSats {
			return fmt.Errorf("external bond %s: %+v", id, b)
		}
	}
	return nil
}
