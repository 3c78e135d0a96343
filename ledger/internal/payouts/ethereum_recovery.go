package payouts

import "github.com/coffer-network/coffer/ledger/internal/core"

// A key rotation can retire a vault whose nonces a disaster recovery has yet to use up (spec:
// outflows §11.5).

// MovesSettled reports whether a retired vault has no open transaction, and no ether that is yet to
// be counted or moved. empty says that the books have no token there either.
func (s *State) MovesSettled(vault string) (settled, empty bool) {
	native, listed := s.Native(core.Ethereum)
	from := s.Senders.At(vault)
	etherPending := listed && (from.GasOpen > 0 || from.Holding(native.ID).Recount || !s.movableEther(vault).IsZero())
	return !etherPending && !s.vaultBusy(vault), len(s.tokensAt(vault)) == 0
}

// FuelNonces reports whether a retired vault whose moves are settled can pay for a transfer with
// each of its nonces below end. If not, it sends the gas, because no vote can add to that float.
func (x *Execution) FuelNonces(vault string, end uint64) bool {
	s := x.State
	from := s.Senders.At(vault)
	if from.Next >= end {
		return true
	}
	wei, code := s.gasCost(core.Ethereum, (end-from.Next)*TransferGas)
	if code != core.OK || s.aboveMaxRate(core.Ethereum) {
		return false
	}
	if _, listed := s.Native(core.Ethereum); listed && from.Float.Less(wei) {
		x.sendGas(vault, wei, 0)
	}
	return !from.Float.Less(wei)
}
