package ledger

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/internal/core"
)

const (
	completenessDomain = "coffer/completeness/1"
	recoveryPrefix     = "coffer/recovery/1"
)

// RecoveryWitness is a member's statement that its own records lie within the history of a recovery.
type RecoveryWitness struct {
	Signature MemberSig `cbor:"1,keyasint"`
	// Disk means that the records are the member's original disk, with its whole log and its persisted
	// approval. Otherwise they are its journal.
	Disk bool `cbor:"2,keyasint,omitempty"`
}

// SignCompleteness signs a witness's statement with a node's identity key. a is the history's QuenchApproval.
func SignCompleteness(key ed25519.PrivateKey, a Approval, disk bool) RecoveryWitness {
	return RecoveryWitness{Disk: disk, Signature: MemberSig{
		Member: MemberID(key.Public().(ed25519.PublicKey)),
		Sig:    core.Sign(key, completenessDomain, Marshal([]any{a, disk})),
	}}
}

// Verify reports whether the witness has signed its statement for the approval a.
func (w RecoveryWitness) Verify(a Approval) bool {
	return w.Signature.Member.Verify(completenessDomain, Marshal([]any{a, w.Disk}), w.Signature.Sig)
}

// CheckWitnesses returns nil if the witnesses prove that no signature was planned after this state. That must hold in
// the committee in force, in one that is being prepared, and in one that a rollback could restore. It does not verify
// signatures, and ignores members of no such committee.
func (s *State) CheckWitnesses(ws []RecoveryWitness) error {
	errs := []error{checkWitnessesOf(s.Epoch(), "the current committee", ws)}
	if s.Next != nil {
		errs = append(errs, checkWitnessesOf(s.Next.Epoch, "the committee that is being prepared", ws))
	}
	if n := len(s.Epochs); n > 1 {
		previous := s.Epochs[n-2]
		rollback := Proposal{Kind: ProposeRollback, Seats: &Seats{Epoch: previous.Number, Row: previous.Row()}}
		if committeeOf(s).PossibleSeats(rollback) == nil {
			errs = append(errs, checkWitnessesOf(previous, "the committee that a rollback could restore", ws))
		}
	}
	return errors.Join(errs...)
}

// checkWitnessesOf requires an honest witness among any m signers, or an honest disk among any Q approvers.
func checkWitnessesOf(e Epoch, committee string, ws []RecoveryWitness) error {
	var missing []string
	disks := 0
	for _, m := range e.Members {
		switch {
		case slices.ContainsFunc(ws, func(w RecoveryWitness) bool { return w.Signature.Member == m.ID && w.Disk }):
			disks++
		case !slices.ContainsFunc(ws, func(w RecoveryWitness) bool { return w.Signature.Member == m.ID }):
			missing = append(missing, m.Name)
		}
	}
	witnesses, needWitnesses, needDisks := e.N()-len(missing), e.N()-e.M+e.F+1, e.N()-e.Q()+e.F+1
	if witnesses >= needWitnesses || disks >= needDisks {
		return nil
	}
	return fmt.Errorf("%s (epoch %d) needs %d witnesses or %d original disks, but has %d and %d; these members are not witnesses: %s",
		committee, e.Number, needWitnesses, needDisks, witnesses, disks, strings.Join(missing, ", "))
}

// RecoveryProof is the operators' decision to continue from a history, with the proof that it is complete.
type RecoveryProof struct {
	Certificate Certificate       `cbor:"1,keyasint"` // of the QuenchApproval, with at least Q signatures
	Gone        []MemberID        `cbor:"2,keyasint,omitempty"`
	Witnesses   []RecoveryWitness `cbor:"3,keyasint,omitempty"`
}

// Command returns the bytes whose hash is the Command of the recovery's header. All members must therefore apply
// the same proof, with its lists in the same order. Execute rejects these bytes as malformed.
func (p RecoveryProof) Command() []byte { return append([]byte(recoveryPrefix), Marshal(p)...) }

// ParseRecoveryProof decodes the result of Command. It returns false for any other log entry.
func ParseRecoveryProof(command []byte) (p RecoveryProof, ok bool) {
	body, ok := bytes.CutPrefix(command, []byte(recoveryPrefix))
	if !ok || len(command) > MaxCommand || Unmarshal(body, &p) != nil {
		return RecoveryProof{}, false
	}
	return p, true
}
