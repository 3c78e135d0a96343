package ledger

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// planEpoch moves the committee on: the first keys, quarantines, deadlines, and
// the next change.
func (x *execution) planEpoch() {
	s := x.s
	if s.Epoch().Number == 0 {
		x.committee().PlanFirstEpoch()
		return
	}
	x.endQuarantines()
	x.committee().LateReshare()
	if x.s.Quenched != nil {
		x.followQuench()
	}
	if x.s.Next == nil && !x.s.Catching {
		x.committee().PlanChange()
	}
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
