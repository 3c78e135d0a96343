package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

func TestUnsignedLoanReturnsOnceWithOtherFeatures(t *testing.T) {
	rotate := func(u unsignedLoan) { u.prune(); rekeyAccounts(u.Cluster); u.Rounds(6) }
	payOldAddress := func(u unsignedLoan) {
		f := u.InflowTo(AccountOf(u.Cluster, u.lender), "btc", PurposeSupply, "40000000") // A pruned loan has no new address.
		f.Address = CustodyOf(u.State).AddressesUnder(1, u.id, Bitcoin, PurposeSupply)[0].Address
		u.All(KindInflow, f)
		u.Mine(Bitcoin, 12)
		u.Rounds(4)
	}
	reorganize := func(u unsignedLoan) {
		u.skip(core.DayMillis + 1)
		f := u.InflowTo(u.id, "btc", PurposeSupply, "40000000")
		u.All(KindInflow, f)
		beat(u.Cluster)
		u.Undo(f)
		beat(u.Cluster)
		u.Restart()
		f.Block = "block-again"
		u.All(KindInflow, f)
	}
	for name, run := range map[string]func(unsignedLoan){
		"rotation, then receipt, then coins": func(u unsignedLoan) { rotate(u); u.submit(OK); payOldAddress(u) },
		"rotation, then coins, then receipt": func(u unsignedLoan) { rotate(u); payOldAddress(u); u.submit(OK) },
		"reorganization":                     reorganize,
		"reorganization of suspended coins": func(u unsignedLoan) {
			u.changePool("btc", func(p *Pool) { p.Frozen = true })
			reorganize(u)
		},
		"liquidation": func(u unsignedLoan) {
			u.fund("100000000")
			for range 6 {
				u.Prices("2300000000000", "250000000000", "100000000")
			}
			cmd := liquidateCommand(u.Cluster, u.owner, "max", "", "0")
			cmd.Borrower = Must(core.HexBytes16(u.id))
			u.Accepts(u.lender, cmd)
		},
	} {
		t.Run(name, func(t *testing.T) {
			u := openUnsigned(t)
			run(u)
			u.Mine(Bitcoin, 12)
			u.Rounds(10)
			u.expectReturned()
			u.skip(2 * core.DayMillis)
			u.skip(2 * core.DayMillis)
			u.Restart()
			u.expect(ReturnComplete, "", 0) // The payout has been archived, and must not count as refunded.
			u.fund("1000000")
			u.Rounds(3)
			u.expectReturned()
		})
	}
}
