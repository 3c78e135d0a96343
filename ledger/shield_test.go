package ledger

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

func TestShieldNamesHarmfulRequestsUnderOlderRules(t *testing.T) {
	c, bond, owner, rival := bondBeforeListing(t, 2)
	shielded := func(s *State, text string) bool {
		r, _ := s.Read(text)
		return s.Shield(r) != ""
	}
	borrower := btcWallet(50)
	c.refreshFees()
	c.refresh()
	loan := c.openLoan(borrower, 1)
	fromLoan := func(a *address.Command) { a.Account = must(core.HexBytes16(loan)) }
	withdraw := c.text(ethWallet(8), c.payout(address.ActionWithdraw, "usdt.eth", "20000000", payeeETH, "10000000"))
	replace := c.text(rival, c.lock(0, "usdt.eth", "2000000"))
	for _, text := range []string{withdraw, replace, c.text(rival, c.liquidate(btcWallet(2), "max", "", "0"))} {
		if shielded(c.s, text) {
			t.Errorf("a harmless request is kept out of the log:\n%s", text)
		}
	}

	c.sendICP(bond, "200000")
	a := c.s.Accounts.at(owner)
	a.Refused = refusedList(shieldRefused, c.s.Millis)
	c.s.Accounts.put(owner, a)
	newer, tomorrow := c.s.View(), c.s.View()
	newer.Version, tomorrow.Millis = 3, c.s.Millis+payouts.RefusedDestinationMillis
	for _, text := range []string{withdraw, replace, c.text(borrower, c.liquidate(btcWallet(2), "max", "", "0"), fromLoan)} {
		if !shielded(c.s, text) || shielded(newer, text) {
			t.Errorf("kept out under rules 2: %v, under rules 3: %v:\n%s", shielded(c.s, text), shielded(newer, text), text)
		}
	}
	if shielded(tomorrow, withdraw) {
		t.Error("refusals that have expired still stop a withdrawal")
	}
}
