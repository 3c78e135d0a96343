package payouts

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// HaltChain is Halt for a cause that concerns one chain. about is the cause's argument.
func (x *Execution) HaltChain(chain, cause, about string) {
	why := x.State.Custody.Cause(cause, about)
	x.State.Custody.HaltChain(custody.ChainHalt{Chain: chain, Cause: "HALT: " + why, Forked: cause == core.CauseForked})
	x.Emit(core.Event{Name: "halt", Note: why})
}

// ProofInDoubt reports whether a queued payout was proven unpaid by a chain that is now halted. A fork may have
// removed that proof, so the payout must not be refunded.
func (s *State) ProofInDoubt(o core.Outflow) bool {
	return o.Binding != 0 && s.Custody.OnHaltedChain(o.Asset)
}

// ReliesOnHaltedChain reports whether only the balances of a halted chain secure a borrow or a withdrawal.
func (s *State) ReliesOnHaltedChain(o core.Outflow) bool {
	return len(*s.Custody.HaltedChains) > 0 && o.Account != "" && o.Kind != core.OutflowRefund &&
		s.Lending.BackedWithoutHaltedChains(o.Account) != core.OK
}

// SigningHalt returns the halt for which the newest attempt of a batch must not be signed, or "". Unlike
// HaltOfBatch, it covers a payment on a healthy chain that is about to be canceled.
func (s *State) SigningHalt(b batches.Batch) string {
	why := s.HaltOfBatch(b)
	relies := func(id uint64) bool { return s.ReliesOnHaltedChain(s.Outflows.At(id)) }
	if why == "" && slices.ContainsFunc(b.Outflows, relies) && !b.Newest().Cancels() {
		return "a payout of this transaction depends on collateral or a repayment on a halted chain"
	}
	return why
}
