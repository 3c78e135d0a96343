package signing

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/tss"
)

// input is one signature that a transaction needs, with its position in the transaction.
type input struct {
	chains.ToSign
	place int
}

// task is the data that one session signs: a single input, or several Taproot inputs.
type task []input

// tasksOf splits a transaction's inputs into tasks for m signers, sorted by their first inputs. All members must
// split them in the same way, because a session's name depends on what it signs.
func tasksOf(ins []chains.ToSign, m int) (all []task) {
	var taproot task
	for i, in := range ins {
		if in.Taproot {
			taproot = append(taproot, input{in, i})
			continue
		}
		all = append(all, task{{in, i}})
	}
	for part := range slices.Chunk(taproot, tss.MostSigned(m)) {
		all = append(all, part)
	}
	slices.SortFunc(all, func(a, b task) int { return cmp.Compare(a.first(), b.first()) })
	return all
}

// first returns the position of the task's first input, which identifies the task.
func (t task) first() int { return t[0].place }

// keys returns the keys of the task's signatures in the given transaction.
func (t task) keys(batch, body uint64) []inputKey {
	ks := make([]inputKey, len(t))
	for i, in := range t {
		ks[i] = inputKey{batch, body, in.place}
	}
	return ks
}

// each returns the digest of each input, with the tweak that derives its key from k.
func (t task) each(k ledger.Key) ([]tss.One, error) {
	all := make([]tss.One, len(t))
	for i, in := range t {
		child, err := derivedPub(k, in.ToSign)
		if err != nil {
			return nil, err
		}
		all[i] = tss.One{Input: uint16(in.place), Digest: in.Digest, Tweak: child.Delta}
	}
	return all, nil
}

// derivedPub derives the child of k at an input's path, and checks that it is the input's key.
func derivedPub(k ledger.Key, in chains.ToSign) (child address.Child, err error) {
	switch {
	case in.Taproot:
		child, err = address.DeriveTaproot(k.ID, k.Pub, in.Path)
	case k.Curve == ledger.CurveEd25519:
		child, err = address.Derive(address.KeyEd25519, k.ID, k.Pub, in.Path)
	default:
		child, err = address.Derive(address.KeyECDSA, k.ID, k.Pub, in.Path)
	}
	if err != nil {
		return child, err
	}
	if !bytes.Equal(child.Pub, in.Pub) {
		return child, fmt.Errorf("the derived key for %s/%s does not match the planned key", in.Path.Chain, in.Path.Role)
	}
	return child, nil
}
