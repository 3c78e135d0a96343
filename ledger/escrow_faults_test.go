package ledger_test

import (
	"testing"

	"github.com/coffer-network/coffer/ledger"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// The ledger forgets a permit when a fork reverses its coin, but the permit is valid again once the coin returns.
// Such a coin must not become the collateral of a loan that a lost history paid.
func TestEscrowThatHadAPermitIsNotReinstated(t *testing.T) {
	l := waitingEscrow(t)
	coin := l.fund(100_000_000)
	l.beginRecovery()
	l.finishRecovery()
	l.want("permits", l.permitsIfAsked(), 1)
	l.Undo(coin)
	l.Carried(StopProposal("btc", ledger.FlagHalt)) // It delays the next permit.
	coin.Height, coin.Block = l.tip(), "other"
	l.All(ledger.KindInflow, coin)
	l.want("recorded coins and permits", []int{len(l.State.CoinsOfEscrow(l.id)), l.permits()}, []int{1, 0})
	debited(l.Cluster, ledger.OutflowAct{Account: l.id, Asset: USDTPool, Amount: Num("25000000000"), TxID: "lost"})
	l.wantPhase(ledger.EscrowClosed)
}
