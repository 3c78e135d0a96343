package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

func TestSuspendedDepositIsNotReturnedBeforeItIsFinal(t *testing.T) {
	for _, name := range []string{"signed loan", "unsigned loan"} {
		t.Run(name, func(t *testing.T) {
			r := borrowReturning(t)
			if name == "unsigned loan" {
				u := openUnsigned(t)
				u.fund("100000000")
				r = u.returningLoan
			}
			r.repay()
			r.Rounds(5)
			r.changePool("btc", func(p *Pool) { p.Frozen = true })
			f := r.InflowTo(r.id, "btc", PurposeSupply, "4000000")
			r.All(KindInflow, f)
			for range 8 {
				r.skip(60_000)
			}
			r.Undo(f)
			r.Rounds(6)
			if a := At(&r.State.Accounts, r.id); a.Indebted() {
				t.Errorf("the payout of a reversed deposit is %s, and leaves unsecured debt: %+v", r.returned("btc")[1].State, a.Position("btc"))
			}
		})
	}
}
