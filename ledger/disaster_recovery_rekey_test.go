package ledger_test

import (
	"fmt"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// Payouts of the lost history halt a disaster recovery, and add to the nonces that it has to use up.
// The members take them for a theft and rotate the keys, so the vault is emptied during the halt.
func TestRotationDuringAHaltedDisasterRecovery(t *testing.T) {
	base := newEVMWorld(t)
	hot := base.vault(address.RoleHot)
	base.beginRecovery()
	base.landLostPayouts(hot, 6)
	base.Rekey()
	for _, moveIsFinal := range []bool{false, true} {
		t.Run(fmt.Sprint("the move of ether is final: ", moveIsFinal), func(t *testing.T) {
			w := base.copy(t)
			w.until("the token has moved", func() bool { return w.holds(hot, evmToken).IsZero() })
			if moveIsFinal {
				w.until("everything has moved", w.moved)
			}
			w.Unhalt()
			w.until("the recovery is over", func() bool {
				w.Mine(Bitcoin, 6)
				return !w.State.Quenching()
			})
			w.until("everything has moved", w.moved)
			w.wantRetiredVaultsEmpty()
			payout := w.withdraw(evmToken, thousandUSDT)
			w.until("a payout is made", func() bool { return w.StateOf(payout) == Paid })
			w.wantExactBooks()
		})
	}
}
