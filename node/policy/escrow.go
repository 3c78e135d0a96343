package policy

import (
	"fmt"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/escrow"
)

// escrowOf returns the further questions about the payout of an escrow loan: its collateral, and the address that
// receives the surplus of a liquidation. This is the only time that they are screened.
func escrowOf(v *ledger.State, o ledger.Outflow) (questions []screened) {
	e, ok := v.Escrows.Get(o.Account)
	if !ok || e.Outflow != o.ID {
		return nil
	}
	btc, _ := v.Native(ledger.Bitcoin)
	for _, k := range e.Counted {
		questions = append(questions, screened{"in", ledger.Bitcoin, btc.ID, e.Address, fmt.Sprint(k.Sats), k.Outpoint})
	}
	refund := e.Contract.Terms.RefundAddress()
	return append(questions, screened{"out", ledger.Bitcoin, btc.ID, refund, fmt.Sprint(escrow.Sum(e.Counted)), fmt.Sprintf("%d/refund", o.ID)})
}
