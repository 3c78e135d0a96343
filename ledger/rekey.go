package ledger

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/internal/committee"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// Names of a key rotation.
const (
	ProposeRekey = core.ProposeRekey
	ChangeRekey  = committee.ChangeRekey
	NextRekey    = committee.NextRekey
	OutflowMove  = core.OutflowMove
)

// Rotation is the state of the latest key rotation.
type Rotation = committee.Rotation

// KeyID returns the name of a generation's key on a curve.
func KeyID(curve string, generation uint64) string { return committee.KeyID(curve, generation) }

// KeyGenerationOf returns the generation of a key, or 0 if id names no key.
func KeyGenerationOf(id string) uint64 { return committee.KeyGenerationOf(id) }

// CurveOf returns the curve of the key with an ID.
func CurveOf(id string) string { return committee.CurveOf(id) }

// KeyGeneration returns the generation of the newest keys, or 0 if there are no keys.
func (s *State) KeyGeneration() uint64 { return committee.NewestGeneration(keyByNameRows(&s.Keys)) }

// Rotation returns the latest key rotation, or false if the cluster still has its first keys.
func (s *State) Rotation() (Rotation, bool) { return committeeOf(s).Rotation() }

// ExposedEpochs returns the epochs whose members have held shares of a key that controls the pools' funds:
// all epochs with keys, or those since the latest completed key rotation. The caller must not modify them.
func (s *State) ExposedEpochs() []Epoch {
	if len(s.Epochs) < 2 {
		return nil
	}
	return slices.Clip(committeeOf(s).ExposedEpochs())
}

// Retired reports whether a key rotation has replaced the key with this ID.
func (s *State) Retired(key string) bool { return custodyOf(s).Retired(key) }

// RetiredAt reports whether an address of the cluster is under a retired key.
func (s *State) RetiredAt(chain, text string) bool { return custodyOf(s).RetiredAt(chain, text) }

// RetiredVaults returns the addresses that a vault has under retired keys, oldest first.
func (s *State) RetiredVaults(chain, role string) []Watch {
	return custodyOf(s).RetiredVaults(chain, role)
}

// AllAddressesOf is AddressesOf for every key generation, newest first.
func (s *State) AllAddressesOf(id, chain string, purpose Purpose) []Watch {
	return custodyOf(s).AllAddressesOf(id, chain, purpose)
}

// Evacuates reports whether a batch only takes funds away from retired keys. Such a batch is
// signed during a halt or pause.
func (s *State) Evacuates(b Batch) bool { return s.KeyGeneration() > 1 && payoutsOf(s).Evacuates(b) }

// Unmoved returns the chains on which retired keys still control funds that are worth their fee.
// Before protocol version 5, Bitcoin is among them while a retired key has an open escrow loan.
func (s *State) Unmoved() []string {
	chains := payoutsOf(s).Unmoved()
	if !s.Has(core.LastingCover) && !slices.Contains(chains, escrowChain) && s.KeyGeneration() > 1 && s.hasRetiredEscrows() {
		chains = append(chains, escrowChain)
		slices.Sort(chains)
	}
	return chains
}

// addressNewKeys registers the vaults of new keys at once, and the accounts' addresses in slices.
func (x *execution) addressNewKeys() {
	s := x.s
	x.noteSequenceEnds() // A disaster recovery needs the vaults that are being retired.
	x.custody().WatchVaults(s.Chains)
	x.payouts().RetireVaults()
	payoutsOf(s).DateRetiredVaults()
	payoutsOf(s).RecountEarlierThefts()
	if s.Accounts.Len() == 0 {
		return
	}
	var added Added
	if s.Added != nil {
		added = *s.Added
	}
	added.Unaddressed = nil // the new passes include whatever the unfinished ones lack
	for _, c := range s.Chains {
		added.Unaddressed = append(added.Unaddressed, Unaddressed{Chain: c.Name, From: core.Hex16([16]byte{})})
	}
	s.Added = &added
}

// rotateKeys moves funds away from retired keys, once the new keys have proven that they can sign.
func (x *execution) rotateKeys() {
	if x.s.KeyGeneration() < 2 || x.s.Catching || x.s.quenching() || x.s.AwaitsRefresh() || custodyOf(x.s).Broken() {
		return
	}
	r, _ := x.s.Rotation()
	if !r.Proven {
		return
	}
	for _, c := range x.s.Chains {
		if custodyOf(x.s).BrokenChain(c.Name) == "" {
			x.chainTask(c.Name, "rekey", func(x *execution) { x.payouts().PlanMoves(c.Name) })
		}
	}
	if r.Moved == 0 {
		x.task("rekey", func(x *execution) {
			if len(x.s.Unmoved()) == 0 {
				x.committee().CompleteRotation(r)
			}
		})
	}
}
