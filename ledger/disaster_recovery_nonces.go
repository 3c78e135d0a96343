package ledger

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// Quenching.Senders lists the Ethereum vaults from which a lost history may have signed payouts,
// with the nonces that a disaster recovery has to use up. A key rotation does not change the list.

// ProposeAbandon lets a disaster recovery end without using up the nonces of a retired vault.
const ProposeAbandon = core.ProposeAbandon

// noteSequenceEnds lists the newest vaults, unless the disaster recovery in progress has its list.
func (x *execution) noteSequenceEnds() {
	if s := x.s; s.quenching() && s.Quenched.Senders == nil {
		q := *s.Quenched
		q.Senders = s.newestSequenceEnds()
		s.Quenched = &q
	}
}

func (s *State) newestSequenceEnds() (ends []SequenceEnd) {
	for _, c := range s.Chains {
		for _, role := range address.FamilyOf(c.Name).Vaults {
			if v, ok := s.Vault(c.Name, role); ok && IsEVM(c.Name) {
				ends = append(ends, SequenceEnd{v.Address, s.Senders.at(v.Address).Next + maxHidden})
			}
		}
	}
	return ends
}

// sequenceEndsWithRetired returns the list of a recovery that begins now, if it needs retired vaults:
// those that the recovery before it still waits for, and the hot vaults of unfinished key rotations,
// which the lost history may lack. Otherwise it returns nil, and the newest vaults are listed as usual.
func (s *State) sequenceEndsWithRetired() []SequenceEnd {
	ends := s.AwaitedVaults()
	for i, end := range ends { // The lost history may have finished that recovery, and paid afterwards.
		ends[i].End = max(end.End, s.Senders.at(end.Address).Next+maxHidden)
	}
	exposed := s.Infos.at(committeeOf(s).ExposedEpochs()[0].Number).Keys
	oldest := uint64(len(exposed) / 2) // A generation has one key for each curve.
	for _, c := range s.Chains {
		for _, hot := range s.RetiredVaults(c.Name, address.RoleHot) {
			if IsEVM(c.Name) && KeyGenerationOf(hot.Key) >= oldest && s.sequenceEnd(hot.Address) == 0 {
				ends = append(ends, SequenceEnd{hot.Address, s.Senders.at(hot.Address).Next + maxHidden})
			}
		}
	}
	if ends == nil {
		return nil
	}
	return append(ends, s.newestSequenceEnds()...)
}

// AwaitedVaults returns the retired vaults whose nonces a disaster recovery has yet to use up.
func (s *State) AwaitedVaults() (ends []SequenceEnd) {
	if !s.quenching() {
		return nil
	}
	for _, end := range s.Quenched.Senders {
		if vault, _ := custodyOf(s).VaultAt(end.Address); s.sequenceEnd(end.Address) != 0 && s.Retired(vault.Key) {
			ends = append(ends, end)
		}
	}
	return ends
}

// BlockedVaults returns the vaults on further networks that cannot use up their nonces for a disaster recovery.
func (s *State) BlockedVaults() (ends []SequenceEnd) {
	if !s.quenching() {
		return nil
	}
	for _, end := range s.Quenched.Senders {
		if payoutsOf(s).BlocksRecovery(end.Address) {
			ends = append(ends, end)
		}
	}
	return ends
}

// sequenceEnd returns the first nonce of a sender that no disaster recovery has to use up.
func (s *State) sequenceEnd(sender string) uint64 {
	if s.quenching() && !s.Senders.at(sender).Abandoned {
		for _, end := range s.Quenched.Senders {
			if end.Address == sender {
				return end.End
			}
		}
	}
	return 0
}

// useUpRetiredNonces continues with the AwaitedVaults. Once a vault is finished, a thief's
// transactions no longer extend its entry.
func (x *execution) useUpRetiredNonces(chain string) {
	for _, end := range x.s.AwaitedVaults() {
		if x.s.Watched.rw.Has(chain+"/"+end.Address) && x.payouts().UseUpNonces(end.Address, end.End) {
			x.setSequenceEnd(end.Address, 0)
		}
	}
}

// setSequenceEnd changes the entry of a listed vault.
func (x *execution) setSequenceEnd(vault string, end uint64) {
	q := *x.s.Quenched
	q.Senders = slices.Clone(q.Senders)
	q.Senders[slices.IndexFunc(q.Senders, func(e SequenceEnd) bool { return e.Address == vault })].End = end
	x.s.Quenched = &q
}

// hiddenAt records that a foreign transaction used a sender's nonce. The lost history may have signed
// maxHidden more after it, so the recovery has to use those up too.
func (x *execution) hiddenAt(sender string, sequence uint64) {
	if end := x.s.sequenceEnd(sender); end != 0 {
		x.setSequenceEnd(sender, max(end, sequence+1+maxHidden))
	}
}

// evacuatesAtFreeNonce reports whether a batch on Ethereum only takes funds away from retired keys,
// with a nonce that a disaster recovery does not have to use up.
func (s *State) evacuatesAtFreeNonce(b Batch) bool {
	if !IsEVM(b.Chain) || b.Held != 0 || !s.quenching() || !s.Evacuates(b) {
		return false
	}
	tx := b.Newest().Ethereum
	return tx.Sequence >= s.sequenceEnd(tx.From)
}
