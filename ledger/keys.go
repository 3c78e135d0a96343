package ledger

import (
	"crypto/sha256"
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// keygenMillis is the deadline of one keygen attempt: with three members
// computing on one core each it takes about one minute.
const keygenMillis = 600_000

// planEpoch moves the committee on: the first keys, quarantines, deadlines, and
// the next change.
func (x *execution) planEpoch() {
	s := x.s
	if s.Epoch().Number == 0 {
		x.planFirstEpoch()
		return
	}
	x.endQuarantines()
	x.lateReshare()
	if x.s.Quenched != nil {
		x.followQuench()
	}
	if x.s.Next == nil && !x.s.Catching {
		x.planChange()
	}
}

// planFirstEpoch begins the first epoch with keys as soon as every genesis member
// has attested its clock (spec: signing §6).
func (x *execution) planFirstEpoch() {
	s := x.s
	if s.Next != nil {
		return
	}
	for _, m := range s.Epoch().Members {
		if s.Seats.at(m.ID.String()).Millis == 0 {
			return
		}
	}
	next := s.Epoch()
	next.Number = 1
	s.LastEpoch = 1
	s.Next = &NextEpoch{Epoch: next, Keys: []NextKey{{Key: KeyECDSA1}, {Key: KeyEd255191}}}
	for i := range s.Next.Keys {
		x.planKeygen(i)
	}
}

// planKeygen plans the next try of a key's generation by all members.
func (x *execution) planKeygen(i int) {
	x.planTry(i, BatchKeygen, Attempt{Deadline: x.s.Millis + keygenMillis})
}

// nextTry plans another try of a key that is being made or reshared.
func (x *execution) nextTry(i int) {
	if x.s.Next.Kind == NextReshare {
		x.planReshare(i)
		return
	}
	x.planKeygen(i)
}

// planTry plans a key's next session by all members of the next epoch. What an
// earlier try left behind is forgotten here; its staged KeyShares are wiped
// under a certificate alone.
func (x *execution) planTry(i int, kind BatchKind, a Attempt) {
	s := x.s
	k, e := s.Next.Keys[i], s.Next.Epoch
	b, ok := s.Batches.get(k.Batch)
	if !ok {
		b = Batch{ID: s.NextBatch, Kind: kind, Key: k.Key}
		s.NextBatch++
	}
	for _, t := range k.Tests {
		s.closeBatch(t)
	}
	k = NextKey{Key: k.Key, Batch: b.ID, Epoch: e.Number, Try: k.Try + 1, Blamed: k.Blamed}
	s.setNextKey(i, k)
	b.Attempts, b.Done = nil, false
	a.K, a.Kind, a.Epoch, a.M, a.Try, a.Roster = k.Try, AttemptFirst, e.Number, e.M, k.Try, memberIDs(e)
	x.openAttempt(b, a)
}

// planTests plans test signatures of a staged key so that every member signs in
// at least one.
func (x *execution) planTests(i int) {
	s := x.s
	k := s.Next.Keys[i]
	k.Tests, k.Tested = nil, nil
	old := s.Epoch()
	fresh := func(m MemberID) bool { return s.Next.Kind == NextReshare && (!old.Has(m) || s.Quarantined(m)) }
	for _, roster := range testRosters(s.Next.Epoch, fresh) {
		id := x.planTest(k.generation(s.Next), s.Next.Epoch, roster)
		k.Tests = append(k.Tests, id)
		k.Tested = append(k.Tested, TestSeen{Batch: id})
	}
	s.setNextKey(i, k)
}

// planActiveTests plans them once more after the flip, with the activated
// KeyShares: the proof that older generations may be wiped.
func (x *execution) planActiveTests() {
	e := x.s.Epoch()
	info := x.s.Infos.at(e.Number)
	for _, g := range info.Keys {
		for _, roster := range testRosters(e, x.s.Quarantined) {
			info.Tests = append(info.Tests, x.planTest(g, e, roster))
		}
	}
	x.s.Infos.put(e.Number, info)
}

func (x *execution) planTest(g Generation, e Epoch, roster []MemberID) uint64 {
	s := x.s
	b := Batch{ID: s.NextBatch, Kind: BatchTest, Key: g.Key}
	s.NextBatch++
	// No chain can parse this as a transaction: the domain is inside the hash.
	b.Digest = sha256.Sum256(append([]byte("coffer/test-signature/1"), Marshal([]any{s.Cluster, g.Key, e.Number, s.Head, b.ID})...))
	x.openAttempt(b, Attempt{Kind: AttemptFirst, Epoch: g.Epoch, M: e.M, Try: g.Try, Roster: roster})
	return b.ID
}

// testRosters are committees of m that together hold every member, none of them
// with two that are fresh: whoever is in quarantine signs with m−1 that are not.
func testRosters(e Epoch, fresh func(MemberID) bool) [][]MemberID {
	var old, new []MemberID
	for _, m := range e.Members {
		if fresh(m.ID) {
			new = append(new, m.ID)
		} else {
			old = append(old, m.ID)
		}
	}
	var rs [][]MemberID
	covered := 0 // of old
	for _, m := range new {
		start := min(covered, max(len(old)-(e.M-1), 0))
		rs = append(rs, core.WithMember(old[start:min(start+e.M-1, len(old))], m))
		covered = max(covered, start+e.M-1)
	}
	for ; covered < len(old); covered += e.M {
		start := max(min(covered, len(old)-e.M), 0)
		rs = append(rs, old[start:min(start+e.M, len(old))])
	}
	for i, r := range rs { // fewer than m−1 are old enough: only where all are fresh
		rs[i] = slices.Clone(r)
		for _, m := range memberIDs(e) {
			if len(rs[i]) < e.M {
				rs[i] = core.WithMember(rs[i], m)
			}
		}
	}
	return rs
}

func memberIDs(e Epoch) []MemberID {
	ids := make([]MemberID, e.N())
	for i, m := range e.Members {
		ids[i] = m.ID
	}
	return ids
}

func (s *State) setNextKey(i int, k NextKey) {
	n := *s.Next
	n.Keys = slices.Clone(n.Keys)
	n.Keys[i] = k
	s.Next = &n
}

// nextReady: every member holds every key and has attested every test.
func (s *State) nextReady() bool {
	for _, k := range s.Next.Keys {
		if len(k.Ready) != s.Next.Epoch.N() || len(k.Tests) == 0 {
			return false
		}
		for _, t := range k.Tested {
			if len(t.Members) != s.Next.Epoch.N() {
				return false
			}
		}
	}
	return true
}

// vaults are the paths of a chain's (spec: signing §4).
func vaults() (all []address.Path) {
	for _, c := range address.Chains() {
		for _, role := range c.Vaults {
			all = append(all, address.Path{Chain: c.Name, Role: role})
		}
	}
	return all
}

// findVaults notes where the vaults are watched: deriving an address takes longer
// than most commands. Derived, in no snapshot.
func (s *State) findVaults() {
	s.vaultKeys, s.poolAt = map[string][]string{}, nil
	for _, p := range vaults() {
		if _, ok := s.Chain(p.Chain); !ok || !s.Keys.has(KeyECDSA1) {
			continue
		}
		of := p.Chain + "/" + p.Role
		for _, w := range s.derive(p) {
			s.vaultKeys[of] = append(s.vaultKeys[of], p.Chain+"/"+w.Address)
			if p.Chain == Bitcoin && p.Role == address.RolePool {
				s.poolAt = append(s.poolAt, w.Address)
			}
		}
	}
}

// ofPool reports whether coins at an address of ours are the pool's. All others are the
// minter's.
func (s *State) ofPool(addr string) bool { return slices.Contains(s.poolAt, addr) }

// isVault reports whether an address is one of Bitcoin's vault of a role.
func (s *State) isVault(role, addr string) bool {
	w, ok := s.Watched.get(Bitcoin + "/" + addr)
	return ok && w.Purpose == PurposeVault && w.Path.Role == role
}

// watchVaults registers the vaults on chains that had none, or not at all their addresses.
func (x *execution) watchVaults(on []ChainParam) {
	x.s.findVaults()
	for _, p := range vaults() {
		if !slices.ContainsFunc(on, func(c ChainParam) bool { return c.Name == p.Chain }) {
			continue
		}
		for _, w := range x.s.derive(p) {
			w.Purpose, w.From = PurposeVault, x.s.Tips.at(p.Chain).Height
			x.s.watch(w)
			if p.Chain != Bitcoin {
				x.s.Senders.put(w.Address, Sender{Address: w.Address})
			}
		}
	}
}

// watch registers an address of ours. Followers remember by its number how far
// they have looked, so a number is never given twice.
func (s *State) watch(w Watch) {
	if !s.Watched.has(w.Chain + "/" + w.Address) {
		s.Watched.put(w)
	}
}

// watchAccount registers an account's deposit and repay addresses. It reports
// whether there were any before.
func (x *execution) watchAccount(id AccountID) (before bool) {
	for _, c := range x.s.Chains {
		if x.watchAccountOn(id, c.Name) {
			before = true
		}
	}
	return before
}

func (x *execution) watchAccountOn(id AccountID, chain string) (before bool) {
	raw := must(core.HexBytes16(id))
	for _, purpose := range []Purpose{PurposeSupply, PurposeRepay} {
		for _, w := range x.s.derive(accountPath(raw, chain, purpose)) {
			if x.s.Watched.has(chain + "/" + w.Address) {
				before = true
				continue
			}
			w.Account, w.Purpose, w.From = id, purpose, x.s.Tips.at(chain).Height
			x.s.watch(w)
		}
	}
	return before
}

// derive gives the addresses of ours at a path of its chain's key, all of which are credited
// for ever: one, and where the chain has Taproot the P2TR one after it.
func (s *State) derive(p address.Path) []Watch {
	param, _ := s.Chain(p.Chain)
	c := address.ChainOf(p.Chain)
	all := []Watch{s.deriveAs(c, param.CAIP2, p)}
	if param.Taproot {
		all = append(all, s.deriveAs(c.Taproot(), param.CAIP2, p))
	}
	return all
}

func (s *State) deriveAs(c address.Chain, caip2 string, p address.Path) Watch {
	id := KeyECDSA1
	if c.Key == address.KeyEd25519 {
		id = KeyEd255191
	}
	child, at, err := c.Derive(caip2, id, s.Keys.at(id).Pub, p)
	return Watch{Chain: p.Chain, Address: must(at, err), Path: child.Path, Key: id, Pub: child.Pub}
}

func bitcoinNetwork(c ChainParam) (string, error) {
	return address.BitcoinNetwork(c.CAIP2[len("bip122:"):])
}

// Vault returns the vault of a role, once there are keys, at the address where its change goes: the
// last of VaultsOf.
func (s *State) Vault(chain, role string) (Watch, bool) {
	keys := s.vaultKeys[chain+"/"+role]
	if len(keys) == 0 {
		return Watch{}, false
	}
	return s.Watched.get(keys[len(keys)-1])
}

// VaultsOf returns the addresses of a vault, as AddressesOf does those of an account.
func (s *State) VaultsOf(chain, role string) (all []Watch) {
	for _, key := range s.vaultKeys[chain+"/"+role] {
		if w, ok := s.Watched.get(key); ok {
			all = append(all, w)
		}
	}
	return all
}

// AddressOf returns an account's address on a chain for a purpose. AddressesOf has it first.
func (s *State) AddressOf(id AccountID, chain string, purpose Purpose) (Watch, bool) {
	all := s.AddressesOf(id, chain, purpose)
	if len(all) == 0 {
		return Watch{}, false
	}
	return all[0], true
}

// AddressesOf returns an account's addresses on a chain for a purpose: none, one, or on Bitcoin a
// P2WPKH and then a P2TR one.
func (s *State) AddressesOf(id AccountID, chain string, purpose Purpose) (all []Watch) {
	raw, err := core.HexBytes16(id)
	if err != nil || !s.Keys.has(KeyECDSA1) {
		return nil
	}
	for _, w := range s.derive(accountPath(raw, chain, purpose)) {
		if w, ok := s.Watched.get(chain + "/" + w.Address); ok {
			all = append(all, w)
		}
	}
	return all
}
