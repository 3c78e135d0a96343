package ledger

import (
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// AssetSequences gives each asset on the Internet Computer its own sequence of payment numbers.
const AssetSequences = core.AssetSequences

// SequenceOf returns the sequence to which a payment number belongs. A sequence is identified by its
// first number, and 0 is the one that all assets of a vault share.
func SequenceOf(number uint64) uint64 { return payouts.SequenceOf(number) }

// TokenSequence returns the sequence of the asset on the Internet Computer that has the given AssetParam.Token.
func TokenSequence(token string) uint64 { return payouts.TokenSequence(token) }

// AnchorSequence returns the sequence of an anchor's payment number. It is 0 on all chains but the Internet Computer.
func AnchorSequence(anchor string) uint64 {
	_, text, _ := strings.Cut(anchor, ":")
	number, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return 0
	}
	return SequenceOf(number)
}

// NextNumber returns the lowest unassigned payment number of a vault's sequence.
func (s *State) NextNumber(vault Watch, sequence uint64) uint64 {
	return payoutsOf(s).NextNumber(vault, sequence)
}

// FinalBody returns the Body with which members attest that a batch on a numbered chain has paid, and reports whether
// they may do so on Solana before its transactions have expired.
func (s *State) FinalBody(b Batch) (body uint64, prompt bool) { return payoutsOf(s).FinalBody(b) }
