package ledger

import (
	"github.com/coffer-network/coffer/ledger/internal/lending"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
	"github.com/coffer-network/coffer/ledger/internal/testhook"
)

func init() {
	testhook.Of = func(state any) testhook.Internals { return (*testHost)(state.(*State)) }
}

// testHost implements testhook.Internals without exporting its methods on State.
type testHost State

func (h *testHost) Lending() *lending.State       { return lendingOf((*State)(h)) }
func (h *testHost) Execution() *payouts.Execution { return (&execution{s: (*State)(h)}).payouts() }
func (h *testHost) ComputeRoot() Hash             { return (*State)(h).root() }
func (h *testHost) CheckProposal(p Proposal) Code { return (*State)(h).possible(p) }
