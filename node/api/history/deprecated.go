// Package history forwards to the package that stores the results of log entries.
//
// Deprecated: Use package github.com/coffer-network/coffer/node/history.
package history

import (
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/history"
)

// These are the types of package node/history.
type (
	Config = history.Config
	Entry  = history.Entry
	Key    = history.Key
	Record = history.Record
	Store  = history.Store
)

// These are the limits of package node/history.
const (
	MaxSegments  = history.MaxSegments
	SegmentBytes = history.SegmentBytes
)

// These are the errors of package node/history.
var (
	ErrForgotten   = history.ErrForgotten
	ErrUnavailable = history.ErrUnavailable
)

// ByAccount returns the key of the records of an account.
func ByAccount(id ledger.AccountID) Key { return history.ByAccount(id) }

// ByInflow returns the key of the records of a deposit.
func ByInflow(id string) Key { return history.ByInflow(id) }

// ByName returns the key of the records of an event name.
func ByName(event string) Key { return history.ByName(event) }

// ByOutflow returns the key of the records of a payout.
func ByOutflow(id uint64) Key { return history.ByOutflow(id) }

// ByRequest returns the key of the records of a request.
func ByRequest(id ledger.Hash) Key { return history.ByRequest(id) }

// ByTx returns the key of the records of a transaction.
func ByTx(id string) Key { return history.ByTx(id) }

// Open opens a store.
func Open(cfg Config) *Store { return history.Open(cfg) }

// Of returns the record of a command, given its result and the state that it left. The command
// is nil if it could not be decoded.
func Of(s *ledger.State, c *ledger.Command, r ledger.Result) Record {
	if r.Request == nil && c != nil && c.Intent != nil {
		request, _ := s.Read(c.Intent.Text) // A malformed request is recorded by its ID alone.
		r.Request = &request
	}
	return history.Of(s, r)
}
