package committee

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// A key rotation generates one new key for each curve. The keys of one rotation form a key
// generation, and the first keys are generation 1. Older keys are retired, but they are still
// reshared, because deposits can arrive at their addresses at any time.

// MaxKeyGenerations bounds the keys of a cluster. Every resharing and every backup includes all
// of them, and every account has addresses under each.
const MaxKeyGenerations = 8

const (
	ecdsaPrefix   = "ecdsa-"
	ed25519Prefix = "ed25519-"
)

// KeyID returns the name of a generation's key on a curve.
func KeyID(curve string, generation uint64) string {
	if curve == CurveEd25519 {
		return ed25519Prefix + strconv.FormatUint(generation, 10)
	}
	return ecdsaPrefix + strconv.FormatUint(generation, 10)
}

// KeyGenerationOf returns the generation of a key, or 0 if id names no key.
func KeyGenerationOf(id string) uint64 {
	_, number, _ := strings.Cut(id, "-")
	generation, _ := strconv.ParseUint(number, 10, 64)
	return generation
}

// NewestGeneration returns the generation of the keys that hold custody, or 0 if there are no keys.
func NewestGeneration(keys *storage.Table[string, Key]) uint64 { return uint64(keys.Len() / 2) }

// Expires reports whether the epoch is dropped at its deadline, or when a key has no try left.
func (n *NextEpoch) Expires() bool { return n.Kind == NextReshare || n.Kind == NextRekey }

func (n *NextEpoch) keepsKeys() bool { return n.Kind == NextReshare || n.Kind == NextRollback }

// makesShares reports whether a batch makes the key shares of an epoch that expires.
func (s *State) makesShares(b batches.Batch) bool {
	return b.Kind == batches.BatchReshare || b.Kind == batches.BatchKeygen && (*s.Next).Kind == NextRekey
}

func (s *State) hasKey(pub []byte) bool {
	for _, k := range s.Keys.All() {
		if bytes.Equal(k.Pub, pub) {
			return true
		}
	}
	return false
}

func (s *State) mayRekey(c core.Seats) *refusal {
	queued := slices.ContainsFunc(*s.Changes, func(c SeatChange) bool { return c.Kind == ChangeRekey })
	switch e := s.Epoch(); {
	case e.Number == 0:
		return refuse(core.NotAllowed, core.NoKeys1)
	case c.Row != e.Row():
		return refuse(core.BadParam, "a key rotation cannot change n, m, f or the fact quorum")
	case queued || *s.Next != nil && (*s.Next).Kind == NextRekey:
		return refuse(core.NotAllowed, "a key rotation has already been decided")
	case NewestGeneration(s.Keys) >= MaxKeyGenerations:
		return refuse(core.Limit, "a cluster can have at most %d key generations", MaxKeyGenerations)
	}
	return nil
}

// queueRekey puts a key rotation at the head of the queue. A change that replaces an offline
// member still passes it, because a rotation waits for every member.
func (x *Execution) queueRekey() {
	s := x.State
	c := SeatChange{Kind: ChangeRekey, Row: s.Epoch().Row(), Since: s.Millis, From: s.Millis}
	*s.Changes = append([]SeatChange{c}, *s.Changes...)
	x.Emit(core.Event{Name: "change-" + c.Kind.String()})
}

// Rotation is the state of the latest key rotation.
type Rotation struct {
	Epoch  uint64 // the epoch that introduced the newest keys
	Proven bool   // the newest keys have made their test signatures, so funds may move to them
	Moved  uint64 // ledger time when the retired keys were emptied, ms; 0 until then
}

// Rotation returns the latest key rotation, or false if the cluster still has its first keys.
func (s *State) Rotation() (r Rotation, ok bool) {
	if NewestGeneration(s.Keys) < 2 {
		return r, false
	}
	for _, e := range slices.Backward(s.Epochs) {
		info := s.Infos.At(e.Number)
		r.Proven = r.Proven || info.Proven != 0
		if info.Kind == NextRekey {
			r.Epoch, r.Moved = e.Number, info.Moved
			return r, true
		}
	}
	return r, false
}

// CompleteRotation records that the retired keys hold nothing that is worth its fee.
func (x *Execution) CompleteRotation(r Rotation) {
	info := x.State.Infos.At(r.Epoch)
	info.Moved = x.State.Millis
	x.State.Infos.Put(r.Epoch, info)
	x.Emit(core.Event{Name: "rekey-complete", Note: strconv.FormatUint(NewestGeneration(x.State.Keys), 10)})
}

// ExposedEpochs returns the epochs whose members have held shares of a key that controls funds:
// all epochs with keys, or those since the latest completed key rotation.
func (s *State) ExposedEpochs() []core.Epoch {
	for i := len(s.Epochs) - 1; i > 1; i-- {
		if s.Infos.At(s.Epochs[i].Number).Moved != 0 {
			return s.Epochs[i:]
		}
	}
	return s.Epochs[1:]
}
