// Package testhook gives package ledgertest access to internals of package ledger. An export_test.go
// cannot do that, because only the tests in its own directory are compiled with it.
package testhook

import (
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/lending"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// Internals are the unexported operations on a ledger.State that the shared fixture needs.
type Internals interface {
	Lending() *lending.State
	Execution() *payouts.Execution
	ComputeRoot() core.Hash
	CheckProposal(core.Proposal) core.Code
}

// Of returns the internals of a *ledger.State. Package ledger sets it.
var Of func(state any) Internals
