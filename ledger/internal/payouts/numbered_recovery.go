package payouts

import (
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// freeNumbers is how many of the next numbers a member finds unused before it signs: a
// cluster put back to old data is told by the ones it gave since.
const freeNumbers = 100

// FreeAnchors are the next anchors of a numbered chain's vault.
func (s *State) FreeAnchors(chain string) (names []string) {
	hot, ok := s.Custody.Vault(chain, address.RoleHot)
	if !ok {
		return nil
	}
	next, signer := s.Senders.At(hot.Address).Next, s.signer(hot).Address
	for n := next; n < next+freeNumbers; n++ {
		names = append(names, batches.NumberedAnchor(signer, n))
	}
	return names
}

// LostNumbers is more than a history that was given up can have used.
const LostNumbers = 100_000

// LoseNumbers: on numbered chains nothing of the other history can be spent back, and what it
// paid leaves no coin that is missing by name. Its numbers are passed over, what is signed and
// withheld dies by itself, and each asset waits for a vote: people compare the vault's
// transactions with the books first.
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
			sender.Next += LostNumbers
			s.Senders.Put(sender.Address, sender)
		}
	}
}
