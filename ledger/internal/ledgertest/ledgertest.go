// Package ledgertest is the fixture that the tests of packages ledger and payouts share. A [Cluster] drives
// one replica with signed log entries, and a [Market] adds simulated chains and the model genesis.
//
// Only tests may import this package. It registers the flags with which package recorded collects
// their log entries.
package ledgertest

import (
	"iter"
	"runtime/debug"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/internal/committee"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/lending"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
	"github.com/coffer-network/coffer/ledger/internal/storage"
	"github.com/coffer-network/coffer/ledger/internal/testhook"
)

// The tests allocate much and keep little, so collecting less often saves time.
func init() { debug.SetGCPercent(400) }

// These functions return a subject's part of a state, through which a test can write to its tables.
// A part is valid for one call.

func LendingOf(s *ledger.State) *lending.State     { return testhook.Of(s).Lending() }
func PayoutsOf(s *ledger.State) *payouts.State     { return ExecutionOf(s).State }
func CustodyOf(s *ledger.State) *custody.State     { return &PayoutsOf(s).Custody }
func CommitteeOf(s *ledger.State) *committee.State { return &PayoutsOf(s).Committee }

// ExecutionOf returns an execution of package payouts that changes s outside of any log entry.
func ExecutionOf(s *ledger.State) *payouts.Execution { return testhook.Of(s).Execution() }

// RootOf computes the state root.
func RootOf(s *ledger.State) ledger.Hash { return testhook.Of(s).ComputeRoot() }

// CheckProposal returns OK if the proposal can be carried out in s, and otherwise the reason why it cannot.
func CheckProposal(s *ledger.State, p ledger.Proposal) ledger.Code {
	return testhook.Of(s).CheckProposal(p)
}

// table is any table of a ledger.State.
type table[K, V any] interface {
	Get(K) (V, bool)
	All() iter.Seq2[K, V]
}

// At returns the row with a key, or the zero value.
func At[K, V any](t table[K, V], key K) V { v, _ := t.Get(key); return v }

// Has reports whether the table has a row with the key.
func Has[K, V any](t table[K, V], key K) bool { _, ok := t.Get(key); return ok }

// Keys returns the keys of a table in ascending order.
func Keys[K, V any](t table[K, V]) (keys []K) {
	for k := range t.All() {
		keys = append(keys, k)
	}
	return keys
}

// Must returns v, and panics if err is not nil.
func Must[T any](v T, err error) T { return storage.Must(v, err) }
