package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

func TestShieldNamesHarmfulRequestsUnderOlderRules(t *testing.T) {
	c, bond, owner, rival := bondBeforeListing(t, 2)
	shielded := func(s *State, text string) bool {
		r, _ := s.Read(text)
		return s.Shield(r) != ""
	}
	borrower := BTCWallet(50)
	c.RefreshFees()
	c.Refresh()
	loan := openLoan(c.Cluster, borrower, 1)
	fromLoan := func(a *address.Command) { a.Account = Must(core.HexBytes16(loan)) }
	withdraw := c.Text(ETHWallet(8), c.Payout(address.ActionWithdraw, "usdt.eth", "20000000", PayeeETH, "10000000"))
	replace := c.Text(rival, lockCommand(c.Cluster, 0, "usdt.eth", "2000000"))
	for _, text := range []string{withdraw, replace, c.Text(rival, liquidateCommand(c.Cluster, BTCWallet(2), "max", "", "0"))} {
		if shielded(c.State, text) {
			t.Errorf("a harmless request is kept out of the log:\n%s", text)
		}
	}

	sendICP(&c, bond, "200000")
	a := At(&c.State.Accounts, owner)
	a.Refused = refusedList(ShieldRefused, c.State.Millis)
	LendingOf(c.State).Accounts.Put(owner, a)
	newer, tomorrow := c.State.View(), c.State.View()
	newer.Version, tomorrow.Millis = 3, c.State.Millis+payouts.RefusedDestinationMillis
	for _, text := range []string{withdraw, replace, c.Text(borrower, liquidateCommand(c.Cluster, BTCWallet(2), "max", "", "0"), fromLoan)} {
		if !shielded(c.State, text) || shielded(newer, text) {
			t.Errorf("kept out under rules 2: %v, under rules 3: %v:\n%s", shielded(c.State, text), shielded(newer, text), text)
		}
	}
	if shielded(tomorrow, withdraw) {
		t.Error("refusals that have expired still stop a withdrawal")
	}
}
