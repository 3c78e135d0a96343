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

// input is one signature that a transaction needs, with its place.
type input struct {
	chains.ToSign
	place int
}

// task is what one session signs: one input, or all of Taproot coins.
type task []input

// tasksOf splits what a transaction needs into sessions of m members, in the order of their first
// inputs. All members split alike: a session is named after what it signs.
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

// first is the input by which a session is known.
func (t task) first() int { return t[0].place }

// keys name the signatures of a transaction.
func (t task) keys(batch, body uint64) []inputKey {
	ks := make([]inputKey, len(t))
	for i, in := range t {
		ks[i] = inputKey{batch, body, in.place}
	}
	return ks
}

// each is what a session of several signatures is told, under children of a key.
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

// derivedPub checks that an input's key is the one its path derives.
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
