package payouts

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// Payment numbers are divided into sequences of 2^40, each of which is identified by its first number.
// Sequence 0 is shared by all assets of a vault, and its counter is the vault's Sender.Next. With
// AssetSequences, each asset on the Internet Computer uses a sequence of its own instead. Its counter
// is a further row of Senders, whose key consists of the vault and the sequence.
const sequenceLength = 1 << 40

// SequenceOf returns the sequence to which a payment number belongs.
func SequenceOf(number uint64) uint64 { return number - number%sequenceLength }

// TokenSequence returns the sequence of the asset with the given AssetParam.Token. It is derived from
// the token alone, so that histories which list assets in different orders agree on it. One pair of
// tokens in eight million has the same sequence, and then also shares the counter.
func TokenSequence(token string) uint64 {
	const sequences = 1<<23 - 1 // Numbers stay below 2^63.
	hash := sha256.Sum256([]byte(token))
	return (1 + binary.BigEndian.Uint64(hash[:])%sequences) * sequenceLength
}

// counterKey returns the row of Senders that counts the used numbers of a vault's sequence.
func counterKey(vault custody.Watch, sequence uint64) string {
	if sequence == 0 {
		return vault.Address
	}
	return batches.NumberedAnchor(vault.Address, sequence)
}

// NextNumber returns the lowest unassigned number of a vault's sequence.
//
// Whenever LoseNumbers advances the shared sequence, all others advance with it. That includes
// the sequences that only the lost history used, after a listing or a protocol upgrade.
func (s *State) NextNumber(vault custody.Watch, sequence uint64) uint64 {
	shared := s.Senders.At(vault.Address).Next
	if sequence == 0 {
		return shared
	}
	skipped := shared - shared%LostNumbers
	return sequence + skipped + s.Senders.At(counterKey(vault, sequence)).Next
}

// sequenceFor returns the sequence that numbers new transfers of an asset.
func (s *State) sequenceFor(a core.AssetParam) uint64 {
	if address.ChainOf(a.Chain).TokenLedgers && s.Has(core.AssetSequences) {
		return TokenSequence(a.Token)
	}
	return 0
}

// useNumber marks the next number of a vault's sequence as assigned.
func (s *State) useNumber(vault custody.Watch, sequence uint64) {
	counter := s.Senders.At(counterKey(vault, sequence))
	counter.Next++
	s.Senders.Store(counter)
}
