package ledger

import (
	"bytes"
	"encoding/binary"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// A command that leaves an account which Check would reject is undone at once.
func TestCommandsCheckTheAccountsTheyWrite(t *testing.T) {
	base, lender, _ := lent(t, underRules(3))
	base.accepts(lender, base.lock(0, "usdt.eth", "1000000"))
	bond, loan := base.s.BondID(base.s.Epoch().Members[0].ID, "usdt.eth"), base.openLoan(btcWallet(50), 1)
	edit := func(id AccountID, change func(*Account)) func(*State) {
		return func(s *State) {
			a := s.Accounts.at(id)
			change(&a)
			s.Accounts.put(id, a)
		}
	}
	idle := base.open(ethWallet(51))
	for name, mistake := range map[string]func(*State){
		"a bond with a wallet":       edit(bond, func(a *Account) { a.Wallets, a.Credited = []string{"w"}, true }),
		"a funded loan in no index":  edit(loan, func(a *Account) { a.Credited = true }),
		"an idle account moved":      edit(idle, func(a *Account) { a.Active++ }),
		"a list beyond its bound":    edit(idle, func(a *Account) { a.Refused = refusedList(payouts.MaxRefused+1, 1) }),
		"a loan without its account": func(s *State) { s.Accounts.rw.Delete(loan) },
	} {
		for version, want := range map[uint64]Code{2: OK, 3: Broken} {
			x := &execution{s: base.s.View()}
			x.s.Version = version
			if code := x.guard("test", func(x *execution) Code { mistake(x.s); return OK }); code != want {
				t.Errorf("%s under rules %d: %s, want %s", name, version, code, want)
			}
		}
	}
}

func TestRefusedDestinationsAreBounded(t *testing.T) {
	const requests = 3 * payouts.MaxRefused
	for version, want := range map[uint64]int{2: requests, 3: payouts.MaxRefused} {
		e := newEthers(t, underRules(version))
		w := ethWallet(7)
		id := e.open(w)
		at := e.at(id, PurposeSupply)
		e.give(at, oneEther)
		e.counts(at)
		e.settle()
		e.gas = func(GasAsk) uint64 { return 0 }
		var last address.Command
		for i := range requests {
			contract := address.EthereumAddress([20]byte(seedOf("contract", i)[:20]))
			last = e.payout(address.ActionWithdraw, "eth", "5000000000000000", contract, "1000000000000000")
			e.accepts(w, last)
			e.tick(1000)
		}
		if got := len(e.s.Accounts.at(id).Refused); got != want {
			t.Errorf("rules %d: %d refused destinations, want %d", version, got, want)
		}
		if code := e.ask(w, last); code != DestinationRefused {
			t.Errorf("rules %d: the newest destination again: %s", version, code)
		}
	}
}

// Under rules 2, one refused payout a second for a day makes an account larger than a frame.
func TestOversizedAccountLoadsUntilItIsConverted(t *testing.T) {
	c, lender, _ := lent(t, underRules(2))
	c.broken = true // Check would unpack the account after every command.
	a := c.s.Accounts.at(accountOf(c, lender))
	a.Refused = refusedList(86_400, c.s.Millis)
	c.s.Accounts.put(a.ID, a)
	c.s.Accounts.rw.Fold()
	c.restart()

	read := func(s *State, spoil func([]byte) []byte) error {
		var file bytes.Buffer
		if err := s.Encode(&file); err != nil {
			t.Fatal(err)
		}
		_, err := ReadState(bytes.NewReader(spoil(file.Bytes())))
		return err
	}
	hostile := func(b []byte) []byte { return binary.BigEndian.AppendUint32(b[:len(b)-4], maxUnconvertedChunk+1) }
	if err := read(c.s, hostile); err == nil || !strings.Contains(err.Error(), "at most") {
		t.Errorf("a frame above the bound of rules 2: %v", err)
	}
	unconverted := c.s.View()
	unconverted.Version = 3
	if err := read(unconverted, bytes.Clone); err == nil || !strings.Contains(err.Error(), "at most") {
		t.Errorf("the same account under rules 3: %v", err)
	}

	c.voteRules(3)
	c.restart()
	if got := c.s.Accounts.at(a.ID).Refused; len(got) != payouts.MaxRefused || got[payouts.MaxRefused-1] != a.Refused[len(a.Refused)-1] {
		t.Errorf("%d refused destinations are left, want the newest %d", len(got), payouts.MaxRefused)
	}
}

// Two bonds of one member each owe the other's asset. Adding to one pays the other's debt
// with all of it, and leaves it with nothing but its own debt.
func TestBondWithOnlyDebtLoadsAndIsWrittenOff(t *testing.T) {
	c, lender, saver := lent(t, underRules(2))
	member := c.s.Epoch().Members[0].ID
	c.accepts(lender, c.lock(0, "usdt.eth", "100000000"))
	c.accepts(saver, c.lock(0, "btc", "10000000"))
	for _, loss := range []struct{ pool, units string }{{"btc", "1000"}, {"usdt.eth", "500000000"}} {
		p := c.s.Pools.at(loss.pool)
		p.Cash, p.Deficit, p.FeeLosses = must(fixed.Sub(p.Cash, n(loss.units))), n(loss.units), must(fixed.Add(p.FeeLosses, n(loss.units)))
		c.s.Pools.put(loss.pool, p)
		(&execution{s: c.s}).lending().TakeOver(loss.pool, n(loss.units))
	}
	outpoint, coin, _ := c.s.Coins.first() // Custody has lost the same 1,000 sat.
	coin.Sats -= 1000
	c.s.Coins.put(outpoint, coin)
	c.accepts(lender, c.lock(0, "usdt.eth", "1000000"))
	bond := c.s.BondID(member, "usdt.eth")
	if a := c.s.Accounts.at(bond); !lendingOf(c.s).SupplyShares(bond, "usdt.eth").IsZero() || !a.Indebted() {
		t.Fatalf("the bond has %+v", a.Positions)
	}
	c.restart()

	c.voteRules(3)
	c.restart()
	cmd := c.liquidate(saver, "max", "", "0")
	cmd.Borrower, cmd.Pool, cmd.Amount = must(core.HexBytes16(bond)), "btc", c.s.Grammar().MaxAmount("btc")
	c.accepts(lender, cmd)
	if c.s.Bonds.has(bond) {
		t.Errorf("after the write-off the bond has %+v", c.s.Accounts.at(bond).Positions)
	}
}
