package payouts

import (
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// freeNumbers is how many of the next payment numbers a member checks to be unused before it signs.
// This detects a cluster that was restored from old data.
const freeNumbers = 100

// FreeAnchors returns the next anchors of a numbered chain's vault, which must be unused on the chain.
// It covers every sequence under every protocol version, because old data may predate an upgrade.
func (s *State) FreeAnchors(chain string) (names []string) {
	hot, ok := s.Custody.Vault(chain, address.RoleHot)
	if !ok {
		return nil
	}
	signer, sequences := s.signer(hot).Address, []uint64{0}
	for _, a := range s.Assets {
		if a.Chain == chain && address.ChainOf(chain).TokenLedgers {
			sequences = append(sequences, TokenSequence(a.Token))
		}
	}
	for _, sequence := range sequences {
		next := s.NextNumber(hot, sequence)
		for n := next; n < next+freeNumbers; n++ {
			names = append(names, batches.NumberedAnchor(signer, n))
		}
	}
	return names
}

// LostNumbers exceeds the count of payment numbers that a lost history can have used.
const LostNumbers = 100_000

// LoseNumbers skips the payment numbers that a lost history may have used, and halts every asset on a numbered
// chain. On these chains a lost transaction cannot be invalidated and leaves no identifiable missing coin, but a
// withheld one expires. Operators compare the vault's transactions with the ledger before they vote to resume.
func (x *Execution) LoseNumbers() {
	s := x.State
	for _, a := range s.Assets {
		if a.Numbered() {
			s.Custody.SetHalt(a.ID, "HALT: "+s.Custody.Cause(core.CauseQuenched, a.Chain))
		}
	}
	for _, c := range s.Chains {
		if !core.Numbered(c.Name) {
			continue
		}
		for _, vault := range s.allVaults(c.Name) {
			sender := s.Senders.At(vault.Address)
			sender.Next += LostNumbers // NextNumber applies this to the sequences of all assets.
			s.Senders.Put(sender.Address, sender)
		}
	}
}
