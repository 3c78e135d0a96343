package ledger

import "errors"

// ErrNoProof: the state under the certificate's root is not at hand. A state
// that was restored has it from the next root on.
var ErrNoProof = errors.New("ledger: the certified state root is not available yet")

// Prove makes the proof of an account under a certificate of this ledger's own
// chain. Errors are ErrNoProof and ErrNotThere.
func (s *State) Prove(id AccountID, c Certificate) (p AccountProof, err error) {
	r := s.Accounts.rw.Under(c.Approval.Root)
	if r == nil {
		return p, ErrNoProof
	}
	if p, err = r.Prove(id); err != nil {
		return p, err
	}
	p.Genesis, p.Certificate = s.Genesis, c
	for n, e := range s.Epochs[1:] {
		if e.Number <= c.Approval.Epoch {
			p.Epochs, p.Flips = append(p.Epochs, e), append(p.Flips, s.Flips[n])
		}
	}
	return p, nil
}
