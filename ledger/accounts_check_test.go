package ledger_test

import (
	"bytes"
	"encoding/binary"
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// A command that leaves an account which Check would reject is undone at once.
func TestCommandsCheckTheAccountsTheyWrite(t *testing.T) {
	base, lender, _ := Lent(t, UnderRules(3))
	base.Accepts(lender, lockCommand(base, 0, "usdt.eth", "1000000"))
	bond, loan := base.State.BondID(base.State.Epoch().Members[0].ID, "usdt.eth"), openLoan(base, BTCWallet(50), 1)
	edit := func(id AccountID, change func(*Account)) func(*State) {
		return func(s *State) {
			a := At(&s.Accounts, id)
			change(&a)
			LendingOf(s).Accounts.Put(id, a)
		}
	}
	idle := base.Open(ETHWallet(51))
	for name, mistake := range map[string]func(*State){
		"a bond with a wallet":       edit(bond, func(a *Account) { a.Wallets, a.Credited = []string{"w"}, true }),
		"a funded loan in no index":  edit(loan, func(a *Account) { a.Credited = true }),
		"an idle account moved":      edit(idle, func(a *Account) { a.Active++ }),
		"a list beyond its bound":    edit(idle, func(a *Account) { a.Refused = refusedList(payouts.MaxRefused+1, 1) }),
		"a loan without its account": func(s *State) { LendingOf(s).Accounts.Delete(loan) },
	} {
		for version, want := range map[uint64]Code{2: OK, 3: Broken} {
			x := NewExecution(base.State.View())
			x.State().Version = version
			if code := x.Guard("test", func(x *Execution) Code { mistake(x.State()); return OK }); code != want {
				t.Errorf("%s under rules %d: %s, want %s", name, version, code, want)
			}
		}
	}
}

func TestRefusedDestinationsAreBounded(t *testing.T) {
	const requests = 3 * payouts.MaxRefused
	for version, want := range map[uint64]int{2: requests, 3: payouts.MaxRefused} {
		e := NewEthers(t, UnderRules(version))
		w := ETHWallet(7)
		id := e.Open(w)
		at := e.At(id, PurposeSupply)
		e.Give(at, OneEther)
		e.Counts(at)
		e.Settle()
		e.Gas = func(GasAsk) uint64 { return 0 }
		var last address.Command
		for i := range requests {
			contract := address.EthereumAddress([20]byte(SeedOf("contract", i)[:20]))
			last = e.Payout(address.ActionWithdraw, "eth", "5000000000000000", contract, "1000000000000000")
			e.Accepts(w, last)
			e.Tick(1000)
		}
		if got := len(At(&e.State.Accounts, id).Refused); got != want {
			t.Errorf("rules %d: %d refused destinations, want %d", version, got, want)
		}
		if code := e.Ask(w, last); code != DestinationRefused {
			t.Errorf("rules %d: the newest destination again: %s", version, code)
		}
	}
}

// Under rules 2, one refused payout a second for a day makes an account larger than a frame.
func TestOversizedAccountLoadsUntilItIsConverted(t *testing.T) {
	c, lender, _ := Lent(t, UnderRules(2))
	c.Broken = true // Check would unpack the account after every command.
	a := At(&c.State.Accounts, AccountOf(c, lender))
	a.Refused = refusedList(86_400, c.State.Millis)
	LendingOf(c.State).Accounts.Put(a.ID, a)
	LendingOf(c.State).Accounts.Fold()
	c.Restart()

	read := func(s *State, spoil func([]byte) []byte) error {
		var file bytes.Buffer
		if err := s.Encode(&file); err != nil {
			t.Fatal(err)
		}
		_, err := ReadState(bytes.NewReader(spoil(file.Bytes())))
		return err
	}
	hostile := func(b []byte) []byte { return binary.BigEndian.AppendUint32(b[:len(b)-4], MaxUnconvertedChunk+1) }
	if err := read(c.State, hostile); err == nil || !strings.Contains(err.Error(), "at most") {
		t.Errorf("a frame above the bound of rules 2: %v", err)
	}
	unconverted := c.State.View()
	unconverted.Version = 3
	if err := read(unconverted, bytes.Clone); err == nil || !strings.Contains(err.Error(), "at most") {
		t.Errorf("the same account under rules 3: %v", err)
	}

	c.VoteRules(3)
	c.Restart()
	if got := At(&c.State.Accounts, a.ID).Refused; len(got) != payouts.MaxRefused || got[payouts.MaxRefused-1] != a.Refused[len(a.Refused)-1] {
		t.Errorf("%d refused destinations are left, want the newest %d", len(got), payouts.MaxRefused)
	}
}

// Two bonds of one member each owe the other's asset. Adding to one pays the other's debt
// with all of it, and leaves it with nothing but its own debt.
func TestBondWithOnlyDebtLoadsAndIsWrittenOff(t *testing.T) {
	c, lender, saver := Lent(t, UnderRules(2))
	member := c.State.Epoch().Members[0].ID
	c.Accepts(lender, lockCommand(c, 0, "usdt.eth", "100000000"))
	c.Accepts(saver, lockCommand(c, 0, "btc", "10000000"))
	for _, loss := range []struct{ pool, units string }{{"btc", "1000"}, {"usdt.eth", "500000000"}} {
		p := At(&c.State.Pools, loss.pool)
		p.Cash, p.Deficit, p.FeeLosses = Must(fixed.Sub(p.Cash, Num(loss.units))), Num(loss.units), Must(fixed.Add(p.FeeLosses, Num(loss.units)))
		LendingOf(c.State).Pools.Put(loss.pool, p)
		NewExecution(c.State).Lending().TakeOver(loss.pool, Num(loss.units))
	}
	outpoint, coin, _ := CustodyOf(c.State).Coins.First() // Custody has lost the same 1,000 sat.
	coin.Sats -= 1000
	CustodyOf(c.State).Coins.Put(outpoint, coin)
	c.Accepts(lender, lockCommand(c, 0, "usdt.eth", "1000000"))
	bond := c.State.BondID(member, "usdt.eth")
	if a := At(&c.State.Accounts, bond); !LendingOf(c.State).SupplyShares(bond, "usdt.eth").IsZero() || !a.Indebted() {
		t.Fatalf("the bond has %+v", a.Positions)
	}
	c.Restart()

	c.VoteRules(3)
	c.Restart()
	cmd := liquidateCommand(c, saver, "max", "", "0")
	cmd.Borrower, cmd.Pool, cmd.Amount = Must(core.HexBytes16(bond)), "btc", c.State.Grammar().MaxAmount("btc")
	c.Accepts(lender, cmd)
	if Has(&c.State.Bonds, bond) {
		t.Errorf("after the write-off the bond has %+v", At(&c.State.Accounts, bond).Positions)
	}
}
