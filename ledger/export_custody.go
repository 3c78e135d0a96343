package ledger

import "github.com/coffer-network/coffer/ledger/internal/custody"

// This file keeps the exported names of package custody available here. They are documented there.

type (
	Watch        = custody.Watch
	Coin         = custody.Coin
	CoinState    = custody.CoinState
	Sender       = custody.Sender
	NativeWord   = custody.NativeWord
	Solvency     = custody.Solvency
	Check        = custody.Check
	BalanceWord  = custody.BalanceWord
	Balance      = custody.Balance
	Move         = custody.Move
	BalanceFact  = custody.BalanceFact
	Panics       = custody.Panics
	RecentInflow = custody.RecentInflow
	InflowFact   = custody.InflowFact
)

const (
	CoinAvailable   = custody.CoinAvailable
	CoinFrozen      = custody.CoinFrozen
	CoinSuspended   = custody.CoinSuspended
	CoinSpent       = custody.CoinSpent
	CoinReusable    = custody.CoinReusable
	CoinHeir        = custody.CoinHeir
	NativeNothing   = custody.NativeNothing
	NativeLater     = custody.NativeLater
	NativeMore      = custody.NativeMore
	NativeSmall     = custody.NativeSmall
	SolvencySeconds = custody.SolvencySeconds
)

func (s *State) Incoming(id AccountID) []Inflow { return s.custody().Incoming(id) }

func (s *State) WatchedAt(chain, text string) (Watch, bool) {
	return s.custody().WatchedAt(chain, text)
}

func NativeID(addr string, height uint64) string { return custody.NativeID(addr, height) }

func (s *State) Vault(chain, role string) (Watch, bool) { return s.custody().Vault(chain, role) }

func (s *State) VaultsOf(chain, role string) (all []Watch) { return s.custody().VaultsOf(chain, role) }

func (s *State) AddressOf(id, chain string, purpose Purpose) (Watch, bool) {
	return s.custody().AddressOf(id, chain, purpose)
}

func (s *State) AddressesOf(id, chain string, purpose Purpose) (all []Watch) {
	return s.custody().AddressesOf(id, chain, purpose)
}

func (s *State) HaltOf(asset string) string { return s.custody().HaltOf(asset) }

func (s *State) HaltCause(asset string) string { return s.custody().HaltCause(asset) }

func (s *State) RecentInflows(chain string) []RecentInflow { return s.custody().RecentInflows(chain) }
