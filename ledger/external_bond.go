package ledger

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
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

// SpentBond is a bond coin whose spend was attested before any coin that renews it. Members attest the
// two separately, so it counts until that coin arrives, for renewalMillis at most.
type SpentBond struct {
	Coin  ExternalBond `cbor:"1,keyasint"`
	TxID  string       `cbor:"2,keyasint"` // that spent it
	Until uint64       `cbor:"3,keyasint"` // ledger time, ms
}

// LastingCover is the feature that keeps the theft cover through routine changes.
const LastingCover = core.LastingCover

const (
	maxBondKeys = 8         // per member
	minBondSats = 1_000_000 // keeps a stranger's dust from filling the table
	// lastBondBlocks is how long before its release a bond stops counting, about 30 days.
	// Depositors can thus leave while a theft is still covered.
	lastBondBlocks = 4_320
	// renewalMillis is one block's time. It adds little to the confirmations for which a slashed bond counts anyway.
	renewalMillis = 600_000
	// ampleSats is more than any bond: all bitcoin.
	ampleSats = 21_000_000 * 100_000_000
)

// bondKey starts watching the address of a member's external bonds. The first member to claim an address keeps it.
// Another member could claim it too, so an operator funds it only after their own claim is in force.
func (x *execution) bondKey(m MemberID, k BondKey) Code {
	s := x.s
	if s.Version < 2 {
		return Malformed // Protocol version 1 does not have this kind.
	}
	at, terms, ok := s.bondAddress(k.Key)
	if !ok {
		return BadParam
	}
	if v, known := s.Vouchers.get(at); known {
		if v.Member != m {
			return NotAllowed
		}
		return OK
	}
	if code := s.mayClaimBondKey(m, k.Key); code != OK {
		return code
	}
	x.watchBonds(at, Vouched{Member: m, Terms: terms})
	return OK
}

// bondAddress returns the address and the terms of an operator's key under the present guardians.
func (s *State) bondAddress(key string) (at string, terms address.BondTerms, ok bool) {
	terms = address.BondTerms{Operator: key, Guardians: s.Params.Guardians, Quorum: int(s.Params.GuardianQuorum)}
	c, ok := s.Chain(Bitcoin)
	if !ok || terms.Check() != nil {
		return "", terms, false
	}
	return must(terms.Address(must(custody.BitcoinNetwork(c)))), terms, true
}

// mayClaimBondKey checks a member's claim of a new address. From protocol version 5 on, a key belongs to
// one member and counts once towards its limit, under however many sets of guardians.
func (s *State) mayClaimBondKey(m MemberID, key string) Code {
	var own []string
	taken := false
	for _, v := range s.Vouchers.All() {
		if v.Member == m {
			own = append(own, v.Terms.Operator)
		}
		taken = taken || v.Terms.Operator == key
	}
	if s.Has(core.LastingCover) {
		switch {
		case slices.Contains(own, key):
			return OK
		case taken:
			return NotAllowed
		}
		slices.Sort(own)
		own = slices.Compact(own)
	}
	if len(own) >= maxBondKeys {
		return Limit
	}
	return OK
}

func (x *execution) watchBonds(at string, v Vouched) {
	s := x.s
	s.Vouchers.put(at, v)
	custodyOf(s).Watch(Watch{Chain: Bitcoin, Address: at, Purpose: PurposeBond, From: s.Tips.at(Bitcoin).Height})
	x.emit(Event{Name: "bond-key", Note: at})
}

// carryBondKeys registers the keys of all members and admitted nodes under the present guardians, so that guardians
// can move the bonds without the operators. Earlier addresses stay registered, because they may hold coins.
func (x *execution) carryBondKeys() {
	s := x.s
	// Before protocol version 5, two members could claim one key under different guardians. The earlier claim wins.
	claims := slices.SortedStableFunc(slices.Values(s.Vouchers.keys()), func(a, b string) int {
		return cmp.Compare(s.Watched.at(Bitcoin+"/"+a).From, s.Watched.at(Bitcoin+"/"+b).From)
	})
	for _, claim := range claims {
		v := s.Vouchers.at(claim)
		if at, terms, ok := s.bondAddress(v.Terms.Operator); ok && !s.Vouchers.has(at) && s.MaySay(v.Member, KindBondKey) {
			x.watchBonds(at, Vouched{Member: v.Member, Terms: terms})
		}
	}
}

func sameGuardians(a, b *Params) bool {
	return a.GuardianQuorum == b.GuardianQuorum && slices.Equal(a.Guardians, b.Guardians)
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
		s.awaitRenewals()
		x.emit(Event{Name: "external-bond", Asset: core.BtcAsset, Amount: f.Amount.String(), Note: f.ID})
	}
	return OK
}

// bondSpent removes a bond coin once a quorum has attested that it was withdrawn, renewed or slashed.
func (x *execution) bondSpent(m MemberID, f ForeignFact) Code {
	if s := x.s; x.committee().CountFact(m, KindForeign, f, s.Epoch().Q()) {
		b := s.External.at(f.Resource)
		s.External.delete(f.Resource)
		if s.Has(core.LastingCover) && s.BondCounts(b) > 0 {
			s.awaitRenewals(SpentBond{Coin: b, TxID: f.TxID, Until: s.Millis + renewalMillis})
		}
		x.emit(Event{Name: "external-bond-spent", Asset: core.BtcAsset, Amount: fixed.New(b.Sats).String(), Note: f.TxID})
	}
	return OK
}

// awaitRenewals adds to SpentBonds, and drops those that have expired or been renewed under the same operator's key.
func (s *State) awaitRenewals(spent ...SpentBond) {
	operator := func(b ExternalBond) string { return s.Vouchers.at(b.Address).Terms.Operator }
	s.SpentBonds = slices.DeleteFunc(slices.Concat(s.SpentBonds, spent), func(old SpentBond) bool {
		for id, b := range s.External.From(old.TxID + ":") {
			if DepositTransaction(id) != old.TxID {
				break
			}
			if operator(b) == operator(old.Coin) {
				return true
			}
		}
		return old.Until <= s.Millis
	})
}

// IsBond reports whether a coin is at an external bond address and large enough to count.
func (s *State) IsBond(f InflowFact) bool {
	w, ok := s.Watched.get(f.Chain + "/" + f.Address)
	sats, small := f.Amount.Uint64()
	return ok && w.Purpose == PurposeBond && small && sats >= minBondSats
}

// coverBasis is what a calculation of the theft cover assumes.
type coverBasis struct {
	guardians []string // who would sign a slash
	quorum    uint64
	epochs    []Epoch  // whose members could steal
	blocks    uint64   // that pass without a renewal
	ample     MemberID // if set, a member whose bond is taken to exceed all others
}

func (s *State) coverBasis() coverBasis {
	return coverBasis{guardians: s.Params.Guardians, quorum: s.Params.GuardianQuorum, epochs: s.ExposedEpochs()}
}

// slashable reports whether the guardians of a basis can form a bond's quorum. That quorum is a majority, so the
// former guardians cannot form it too. Before protocol version 5, the two sets must be identical.
func (s *State) slashable(basis coverBasis, t address.BondTerms) bool {
	if !s.Has(core.LastingCover) {
		return uint64(t.Quorum) == basis.quorum && slices.Equal(t.Guardians, basis.guardians)
	}
	signers := 0
	for _, key := range t.Guardians {
		if slices.Contains(basis.guardians, key) {
			signers++
		}
	}
	return signers >= t.Quorum
}

// BondCounts returns for how many more blocks an external bond counts. It returns 0 if the bond is
// too close to its release, or if the present guardians cannot slash it.
func (s *State) BondCounts(b ExternalBond) uint64 { return s.bondCounts(s.coverBasis(), b) }

func (s *State) bondCounts(basis coverBasis, b ExternalBond) uint64 {
	if !s.slashable(basis, s.Vouchers.at(b.Address).Terms) {
		return 0
	}
	end := b.Height + address.BondBlocks - lastBondBlocks
	return end - min(end, s.Tips.at(Bitcoin).Height)
}

// bondedSats returns the sum of each member's bonds that count.
func (s *State) bondedSats(basis coverBasis) map[MemberID]uint64 {
	of := map[MemberID]uint64{}
	if basis.ample != (MemberID{}) {
		of[basis.ample] = ampleSats
	}
	add := func(b ExternalBond) {
		if s.bondCounts(basis, b) > basis.blocks {
			of[s.Vouchers.at(b.Address).Member] += b.Sats
		}
	}
	for _, b := range s.External.All() {
		add(b)
	}
	for _, spent := range s.SpentBonds {
		if spent.Until > s.Millis {
			add(spent.Coin)
		}
	}
	return of
}

// TheftCover returns the least that m colluding members would forfeit by a theft, in USD · 10⁸: the
// sum of the m smallest external bonds. Old key shares remain able to sign, so it takes the minimum
// over all epochs since the keys were made.
func (s *State) TheftCover() fixed.Int { return s.theftCover(s.coverBasis()) }

func (s *State) theftCover(basis coverBasis) fixed.Int {
	price := s.Prices.at(core.BtcAsset).Low
	if len(basis.epochs) == 0 || s.Vouchers.len() == 0 || price.IsZero() {
		return fixed.Int{}
	}
	of := s.bondedSats(basis)
	least := ^uint64(0)
	for _, e := range basis.epochs {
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
	for _, b := range s.SpentBonds {
		if !s.Vouchers.has(b.Coin.Address) {
			return fmt.Errorf("spent external bond: %+v", b)
		}
	}
	return nil
}
