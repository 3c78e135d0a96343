package custody

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/committee"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// VaultPaths returns the derivation paths of the vaults of the listed chains (spec: signing §4).
//
// Each EVM network has its own vaults. Ether that an address pays to a rollup's contract on Ethereum uses up
// a nonce of that address on the rollup, so with a shared vault any withdrawal could take one of its nonces.
func (s *State) VaultPaths() (all []address.Path) {
	var names []string
	for _, c := range address.Chains() {
		names = append(names, c.Name)
	}
	for _, c := range s.Chains {
		if c.Kind != "" {
			names = append(names, c.Name)
		}
	}
	for _, name := range names {
		for _, role := range address.FamilyOf(name).Vaults {
			all = append(all, address.Path{Chain: name, Role: role})
		}
	}
	return all
}

// FindVaults caches the addresses of the vaults, because deriving one takes longer than most log
// entries. The cache is not part of a snapshot.
func (s *State) FindVaults() {
	*s.VaultKeys = map[string][]string{}
	var poolAt []string
	for _, p := range s.VaultPaths() {
		if _, ok := s.Chain(p.Chain); !ok || !s.Keys.Has(committee.KeyECDSA1) {
			continue
		}
		for _, w := range s.derive(p.Chain, p) {
			of := p.Chain + "/" + p.Role
			if s.Retired(w.Key) {
				of += retiredSuffix
			}
			(*s.VaultKeys)[of] = append((*s.VaultKeys)[of], p.Chain+"/"+w.Address)
			if p.Role == address.RolePool {
				poolAt = append(poolAt, w.Address)
			}
		}
	}
	s.Coins.reindex(poolAt)
}

// OfPool reports whether an address belongs to Bitcoin's pool vault. Coins at all other addresses are the minter's.
func (s *State) OfPool(addr string) bool { return s.Coins.ofPool(addr) }

// IsVault reports whether an address belongs to a chain's vault with the given role.
func (s *State) IsVault(chain, role, addr string) bool {
	w, ok := s.Watched.Get(chain + "/" + addr)
	return ok && w.Purpose == core.PurposeVault && w.Path.Role == role
}

// VaultAt returns the vault with an address, on whichever chain it is.
func (s *State) VaultAt(addr string) (Watch, bool) {
	for _, c := range s.Chains {
		if w := s.Watched.At(c.Name + "/" + addr); w.Purpose == core.PurposeVault {
			return w, true
		}
	}
	return Watch{}, false
}

// WatchVaults registers the addresses of the vaults on the given chains.
func (x *Execution) WatchVaults(on []core.ChainParam) {
	x.State.FindVaults()
	for _, p := range x.State.VaultPaths() {
		if !slices.ContainsFunc(on, func(c core.ChainParam) bool { return c.Name == p.Chain }) {
			continue
		}
		for _, w := range x.State.derive(p.Chain, p) {
			if x.State.Retired(w.Key) && x.State.Watched.Has(p.Chain+"/"+w.Address) {
				continue
			}
			w.Purpose, w.From = core.PurposeVault, x.State.Tips.At(p.Chain).Height
			x.State.Watch(w)
			if !core.IsUTXO(p.Chain) {
				x.State.Senders.Put(w.Address, Sender{Address: w.Address})
			}
		}
	}
}

// Watch registers an address unless it is already registered. Chain followers track their progress
// by its number, so a number is never reused.
func (s *State) Watch(w Watch) {
	if !s.Watched.Has(w.Chain + "/" + w.Address) {
		s.Watched.Put(w)
	}
}

// WatchAccount registers an account's deposit and repay addresses. It reports
// whether there were any before.
func (x *Execution) WatchAccount(id core.AccountID) (before bool) {
	for _, c := range x.State.Chains {
		if x.WatchAccountOn(id, c.Name) {
			before = true
		}
	}
	return before
}

func (x *Execution) WatchAccountOn(id core.AccountID, chain string) (before bool) {
	raw := storage.Must(core.HexBytes16(id))
	for _, purpose := range []core.Purpose{core.PurposeSupply, core.PurposeRepay} {
		for _, w := range x.State.derive(chain, AccountPath(raw, chain, purpose)) {
			if x.State.Watched.Has(chain + "/" + w.Address) {
				before = true
				continue
			}
			w.Account, w.Purpose, w.From = id, purpose, x.State.Tips.At(chain).Height
			x.State.Watch(w)
		}
	}
	return before
}

// derive returns the addresses at a path under every key generation, oldest first. Deposits to all of them are always
// credited. A new account gets addresses under retired keys too, because a client with an old pin derives those.
func (s *State) derive(chain string, p address.Path) (all []Watch) {
	for generation := uint64(1); generation <= max(s.KeyGeneration(), 1); generation++ {
		all = append(all, s.deriveUnder(generation, chain, p)...)
	}
	return all
}

// deriveUnder returns the address at a path under one key generation, followed by the P2TR one if
// the chain has Taproot.
func (s *State) deriveUnder(generation uint64, chain string, p address.Path) []Watch {
	param, _ := s.Chain(chain)
	c := address.FamilyOf(chain)
	all := []Watch{s.deriveAs(generation, c, param, p)}
	if param.Taproot {
		all = append(all, s.deriveAs(generation, c.Taproot(), param, p))
	}
	return all
}

func (s *State) deriveAs(generation uint64, c address.Chain, param core.ChainParam, p address.Path) Watch {
	id := committee.KeyID(committee.CurveSecp256k1, generation)
	if c.Key == address.KeyEd25519 {
		id = committee.KeyID(committee.CurveEd25519, generation)
	}
	child, at, err := c.Derive(param.CAIP2, id, s.Keys.At(id).Pub, p)
	return Watch{Chain: param.Name, Address: storage.Must(at, err), Path: child.Path, Key: id, Pub: child.Pub}
}

// BitcoinNetwork returns the name of a UTXO chain's network.
func BitcoinNetwork(c core.ChainParam) (string, error) {
	_, network, err := address.UTXONetwork(c.CAIP2)
	return network, err
}

// Vault returns the address at which the vault of a role receives change, which is the last of
// VaultsOf. It returns false if there are no keys yet.
func (s *State) Vault(chain, role string) (Watch, bool) {
	keys := (*s.VaultKeys)[chain+"/"+role]
	if len(keys) == 0 {
		return Watch{}, false
	}
	return s.Watched.Get(keys[len(keys)-1])
}

// VaultsOf returns the addresses of a vault, as AddressesOf does those of an account.
func (s *State) VaultsOf(chain, role string) (all []Watch) {
	for _, key := range (*s.VaultKeys)[chain+"/"+role] {
		if w, ok := s.Watched.Get(key); ok {
			all = append(all, w)
		}
	}
	return all
}

// AddressOf returns an account's address on a chain for a purpose. It is the first of AddressesOf.
func (s *State) AddressOf(id core.AccountID, chain string, purpose core.Purpose) (Watch, bool) {
	all := s.AddressesOf(id, chain, purpose)
	if len(all) == 0 {
		return Watch{}, false
	}
	return all[0], true
}

// AddressesOf returns an account's addresses on a chain for a purpose: none, one, or on Bitcoin a
// P2WPKH and then a P2TR one. They are those of the newest keys, so an account has none until
// its turn has come after a key rotation.
func (s *State) AddressesOf(id core.AccountID, chain string, purpose core.Purpose) []Watch {
	return s.AddressesUnder(s.KeyGeneration(), id, chain, purpose)
}

// AllAddressesOf is AddressesOf for every key generation, newest first.
func (s *State) AllAddressesOf(id core.AccountID, chain string, purpose core.Purpose) (all []Watch) {
	for generation := s.KeyGeneration(); generation > 0; generation-- {
		all = append(all, s.AddressesUnder(generation, id, chain, purpose)...)
	}
	return all
}

// AddressesUnder is AddressesOf for one key generation.
func (s *State) AddressesUnder(generation uint64, id core.AccountID, chain string, purpose core.Purpose) (all []Watch) {
	raw, err := core.HexBytes16(id)
	if _, listed := s.Chain(chain); !listed || err != nil || generation == 0 || generation > s.KeyGeneration() {
		return nil
	}
	for _, w := range s.deriveUnder(generation, chain, AccountPath(raw, chain, purpose)) {
		if w, ok := s.Watched.Get(chain + "/" + w.Address); ok {
			all = append(all, w)
		}
	}
	return all
}

// VaultOf is the vault whose coins a batch spends.
func (s *State) VaultOf(b batches.Batch) (Watch, bool) { return s.Vault(b.Chain, b.Vault) }
