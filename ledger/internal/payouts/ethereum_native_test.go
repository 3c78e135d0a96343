package payouts_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// lands has the newest transaction of a batch confirm, at the test's usual fee.
func lands(e *Ethers, b Batch, how Outcome) {
	e.T.Helper()
	b = At(&e.State.Batches, b.ID)
	tx, f := b.Newest().Ethereum, e.FinalFact(b, how)
	took := f.Fee
	if how == OutcomePaid && len(tx.Data) == 0 {
		took = Must(fixed.Add(took, tx.Value))
		e.Wei[tx.To] = Must(fixed.Add(e.Wei[tx.To], tx.Value))
	}
	e.Wei[tx.From] = Must(fixed.Sub(e.Wei[tx.From], took))
	e.All(KindSpent, e.SpentFact(b))
	e.Mine(Ethereum, 32)
	f.Height = At(&e.State.Tips, Ethereum).Height
	e.All(KindFinal, f)
}

// exact checks that the vaults and the given addresses hold exactly the wei that the ledger records.
func exact(e *Ethers, addrs ...string) {
	e.T.Helper()
	vaults := fixed.Int{}
	for _, role := range address.ChainOf(Ethereum).Vaults {
		w, _ := e.State.Vault(Ethereum, role)
		vaults = Must(fixed.Add(vaults, e.Wei[w.Address]))
	}
	if got := e.State.Books("eth"); got != vaults {
		e.T.Errorf("vaults hold %s, the books %s", vaults, got)
	}
	for _, a := range addrs {
		f := CustodyOf(e.State).Senders.At(a)
		if got := Must(fixed.Add(f.Unswept, f.Float)); got != e.Wei[a] || !f.Due.IsZero() {
			e.T.Errorf("%s holds %s, its row is %+v", a, e.Wei[a], f)
		}
	}
}

// floatAfter is the hot address's float after sweeps of ether that cost so many gwei. From rules
// version 3 on the deposits pay for them.
func floatAfter(e *Ethers, gwei uint64) fixed.Int {
	if e.State.Version >= 3 {
		return TenEther
	}
	return Must(fixed.Sub(TenEther, fixed.New(gwei*Gwei)))
}

// "Native ETH: on the cumulative received amount at a finalized height; credit the increase. Liquidity
// counts after the sweep" (spec: outflows §8.4). Every wei is where the ledger records it, before and
// after; the float bears the sweep. Seen failing without the increase (all that was ever received is
// credited again), with the sweep's gas left to the pool, with unswept coin paid out, and with the
// payout's gas taken from the float.
func TestNativeDeposit(t *testing.T) {
	e := NewEthers(t)
	w := ETHWallet(5)
	id := e.Open(w)
	addr := e.At(id, PurposeSupply)
	e.Give(addr, OneEther)
	f, _ := e.Word(addr)
	e.Some(2, KindInflow, f)
	if e.State.Counted(f.ID) {
		t.Fatal("two words are enough")
	}
	e.All(KindInflow, f)
	supplied := func() fixed.Int { return LendingOf(e.State).SupplyShares(id, "eth") }
	if supplied() != e.LessFees(id, OneEther) {
		t.Fatalf("credited %s", supplied())
	}
	exact(e, addr)
	// The same again, at another height, counts nothing.
	if f, word := e.Word(addr); word != NativeNothing || e.Say(0, KindInflow, f) != DuplicateInflow {
		t.Errorf("word %d of what is counted", word)
	}
	// Accepted at once, and not paid before the sweep.
	e.Accepts(w, e.Payout(address.ActionWithdraw, "eth", "400000000000000000", PayeeETH, "1000000000000000"))
	e.Tick(1000)
	sweep := e.Payment()
	tx := sweep.Newest().Ethereum
	if o := At(&e.State.Outflows, sweep.Outflows[0]); o.Kind != OutflowSweep || tx.From != addr || tx.To != e.Hot().Address || len(tx.Data) != 0 ||
		Must(fixed.Add(tx.Value, fixed.New(tx.Gas*tx.FeeCap))) != Num(OneEther) {
		t.Fatalf("not the sweep: %+v", tx)
	}
	// A deposit that arrives in the meantime is not mistaken for anything else.
	e.Give(addr, "300000000000000000")
	if late, word := e.Word(addr); (word == NativeMore) != e.State.Has(EtherDuringSweeps) || (e.Say(0, KindInflow, late) == OK) != (word == NativeMore) {
		t.Errorf("word %d while a sweep is under way", word)
	}
	lands(e, sweep, OutcomePaid)
	e.Wei[addr] = Must(fixed.Sub(e.Wei[addr], Num("300000000000000000")))
	exact(e, addr)
	e.Give(addr, "300000000000000000")
	e.Counts(addr)
	if supplied() != e.LessFees(id, "900000000000000000") {
		t.Errorf("supplied %s", supplied())
	}
	e.Tick(1000)
	for range 3 {
		for _, b := range e.Payments() {
			lands(e, b, OutcomePaid)
		}
		e.Tick(1000)
	}
	if len(e.Payments()) != 0 || e.State.Queue.Len() != 0 {
		t.Fatalf("%d under way, %d queued", len(e.Payments()), e.State.Queue.Len())
	}
	exact(e, addr)
	// The client paid the fee of the plan, the chain took less: the pool's gain.
	if paid := e.Wei[PayeeETH]; paid != Num("399937000000000000") {
		t.Errorf("paid %s", paid)
	}
	p := At(&e.State.Pools, "eth")
	if want := Num("13000000000000"); p.FeeGains != want || !p.FeeLosses.IsZero() {
		t.Errorf("the pool gained %s and lost %s", p.FeeGains, p.FeeLosses)
	}
	if float := CustodyOf(e.State).Senders.At(e.Hot().Address).Float; float != floatAfter(e, 2*50_000+13_000) {
		t.Errorf("float %s: it bears two sweeps, and what one did not need of its gas", float)
	}
}

// The only supplier of ETH can withdraw all of it. Gas left over from sweeps does not block the payout,
// and pays for the next sweep. Seen failing with the rest left to the pool (the payout is never planned).
func TestAllNativeCoinCanLeave(t *testing.T) {
	e := NewEthers(t)
	w := ETHWallet(5)
	addr := e.At(e.Open(w), PurposeSupply)
	for range 2 {
		e.Give(addr, OneEther)
		e.Counts(addr)
		e.Tick(1000)
		lands(e, e.Payment(), OutcomePaid)
		exact(e, addr)
	}
	all := e.Payout(address.ActionWithdraw, "eth", "1", PayeeETH, "1000000000000000")
	all.Amount = e.State.Grammar().MaxAmount("eth")
	e.Accepts(w, all)
	e.Tick(1000)
	lands(e, e.Payment(), OutcomePaid)
	if paid := e.Wei[PayeeETH]; paid != e.LessFees(AccountOf(e.Cluster, w), "1999937000000000000") {
		t.Errorf("paid %s", paid)
	}
	exact(e, addr)
	if left := CustodyOf(e.State).Senders.At(addr); left.Float != fixed.New(13_000*Gwei) || !left.Unswept.IsZero() {
		t.Errorf("after two sweeps there is %+v, want what one left of its gas", left)
	}
}

// Gas that is under way is never credited, even if members attest it, and no ether is left uncounted afterward.
func TestEtherIsCountedWhileGasIsUnderWay(t *testing.T) {
	NeedsRules(t, EtherDuringSweeps.Since())
	e := NewEthers(t)
	id := e.Open(ETHWallet(5))
	addr := e.At(id, PurposeSupply)
	e.All(KindInflow, e.InflowTo(id, "usdt.eth", PurposeSupply, "500000000"))
	e.Tick(1000)
	gas := e.Payment()
	e.Give(addr, OneEther)
	stale, _ := e.Word(addr)
	for _, stale.Balance = range []fixed.Int{Num(OneEther), {}} {
		if stale.Amount = Num(OneEther); e.Say(0, KindInflow, stale) != Halted {
			t.Errorf("with the balance %s, an amount that may include the gas is accepted", stale.Balance)
		}
	}
	first := e.Counts(addr)
	if want := LessOrZero(Num(OneEther), gas.Newest().Ethereum.Value); first.Amount != want {
		t.Fatalf("counted %s, want %s", first.Amount, want)
	}
	lands(e, gas, OutcomePaid)
	e.Tick(1000)
	lands(e, e.Payment(), OutcomePaid)
	e.Tick(1000)
	e.Counts(addr)
	if has := LendingOf(e.State).SuppliedIn(id, "eth"); has != LessOrZero(Num(OneEther), At(&e.State.Inflows, first.ID).Fee) {
		t.Errorf("supplied %s after the remainder", has)
	}
	e.Tick(1000)
	sweep := e.Payment()
	e.Give(addr, OneEther)
	second := At(&e.State.Inflows, e.Counts(addr).ID)
	lands(e, sweep, OutcomePaid)
	if unswept := At(&e.State.Pools, "eth").Unswept; unswept != second.Amount || second.Fee.IsZero() {
		t.Errorf("%s wei are unswept after the earlier sweep, but the top-up is %+v", unswept, second)
	}
	exact(e, addr)
}

// Gas that we send for a token's sweep is no deposit, before, while and after it is
// spent; nor is a deposit gas. Seen failing without Gas in NativeReceived, and
// with balances of any height (Settled).
func TestNativeBesideTokens(t *testing.T) {
	e := NewEthers(t)
	id := e.Open(ETHWallet(5))
	addr := e.At(id, PurposeSupply)
	e.All(KindInflow, e.InflowTo(id, "usdt.eth", PurposeSupply, "500000000"))
	e.Tick(1000)
	gas := e.Payment()
	tx := gas.Newest().Ethereum
	e.Give(addr, tx.Value.String()) // on the chain before any fact about it
	if f, word := e.Word(addr); word != NativeLater {
		t.Errorf("word %d of %s while gas is under way", word, f.Amount)
	}
	e.Wei[addr] = Must(fixed.Sub(e.Wei[addr], tx.Value))
	lands(e, gas, OutcomePaid)
	e.Give(addr, OneEther)
	if _, word := e.Word(addr); (word == NativeMore) != e.State.Has(EtherDuringSweeps) {
		t.Errorf("word %d while the sweep waits", word)
	}
	e.Tick(1000)
	lands(e, e.Payment(), OutcomePaid)
	f := e.Counts(addr)
	if f.Amount != Num(OneEther) || LendingOf(e.State).SupplyShares(id, "eth") != Must(fixed.Sub(Num(OneEther), At(&e.State.Inflows, f.ID).Fee)) {
		t.Fatalf("received %s, credited %s", f.Amount, LendingOf(e.State).SupplyShares(id, "eth"))
	}
	exact(e, addr)
	e.Tick(1000)
	lands(e, e.Payment(), OutcomePaid)
	exact(e, addr)
	if CustodyOf(e.State).Senders.At(addr).Float.IsZero() {
		t.Error("the sweep of the coin took what was sent for tokens")
	}
	// A height before the last transaction tells of other times.
	old := f
	old.Amount, old.Height = Num("2000000000000000000"), f.Height+1
	old.ID = NativeID(addr, old.Height)
	if code := e.Say(0, KindInflow, old); code != Halted {
		t.Errorf("a balance from before the sweep: %s", code)
	}
}

// Less than ten sweeps' worth waits at its address until more arrives, and counts
// then as one deposit; what repays goes to the repay address. Seen failing without
// the minimum.
func TestNativeWaitsForMore(t *testing.T) {
	e := NewEthers(t)
	id := e.Open(ETHWallet(5))
	addr := e.At(id, PurposeSupply)
	e.Give(addr, "629999999999999") // ten times 21,000 gas at 3 gwei, less one
	if f, word := e.Word(addr); word != NativeSmall || e.Say(0, KindInflow, f) != BelowMin {
		t.Fatalf("word %d", word)
	}
	e.Give(addr, "1")
	f := e.Counts(addr)
	if in := At(&e.State.Inflows, f.ID); in.State != InflowCredited || in.Amount != e.LessFees(id, "630000000000000") {
		t.Errorf("inflow %+v", in)
	}
	bad := f
	bad.ID = NativeID(addr, f.Height+1)
	if code := e.Say(0, KindInflow, bad); code != Malformed {
		t.Errorf("a name of another height: %s", code)
	}
	if f, word := e.Word(e.Hot().Address); word != NativeNothing || e.Say(0, KindInflow, f) == OK {
		t.Error("a vault's balance counts as a deposit")
	}
	// Gas became more expensive: the sweep waits, and nothing is lost.
	e.FeeRate(Ethereum, 5*Gwei, Gwei)
	if e.Tick(1000); len(e.Payments()) != 0 {
		t.Error("a sweep is planned that costs more than a tenth")
	}
	e.FeeRate(Ethereum, Gwei, Gwei)
	if e.Tick(15_000); len(e.Payments()) != 1 {
		t.Error("it is not planned when gas is cheap again")
	}
}

// A payout that reverts takes gas and nothing else: the client gets the rest, and the ledger still matches
// the chain. A sweep that costs more than it left for gas is sent more. Seen failing with the revert's gas
// booked as unattributed.
func TestNativeRevertAndBump(t *testing.T) {
	e := NewEthers(t)
	w := ETHWallet(5)
	id := e.Open(w)
	addr := e.At(id, PurposeSupply)
	e.Give(addr, OneEther)
	e.Counts(addr)
	e.Tick(1000)
	sweep := e.Payment()
	e.FeeRate(Ethereum, 3*Gwei, 2*Gwei)
	e.Tick(payouts.BumpMillis + 1000)
	e.FeeRate(Ethereum, 3*Gwei, 2*Gwei)
	e.Refresh()
	for range 3 {
		e.Tick(1000)
		for _, b := range e.Payments() {
			if b.ID != sweep.ID {
				lands(e, b, OutcomePaid) // gas
			}
		}
	}
	if sweep = At(&e.State.Batches, sweep.ID); len(sweep.Attempts) != 2 {
		t.Fatalf("%d transactions: no bump", len(sweep.Attempts))
	}
	lands(e, sweep, OutcomePaid)
	exact(e, addr)
	e.Refresh()
	e.FeeRate(Ethereum, Gwei, Gwei)
	held := LendingOf(e.State).SupplyShares(id, "eth")
	e.Accepts(w, e.Payout(address.ActionWithdraw, "eth", "400000000000000000", PayeeETH, "1000000000000000"))
	e.Tick(1000)
	lands(e, e.Payment(), OutcomeReverted)
	exact(e, addr)
	if lost := Must(fixed.Sub(held, LendingOf(e.State).SupplyShares(id, "eth"))); lost != fixed.New(50_000*Gwei) {
		t.Errorf("the client lost %s, want the gas", lost)
	}
}

// Gas that was sent for a more expensive sweep is not a deposit, though the cheaper one was final first.
// Seen failing without GasOpen in settled.
func TestNativeGasAfterTheSweep(t *testing.T) {
	e := NewEthers(t)
	addr := e.At(e.Open(ETHWallet(5)), PurposeSupply)
	e.Give(addr, OneEther)
	e.Counts(addr)
	e.Tick(1000)
	sweep := e.Payment()
	e.FeeRate(Ethereum, 3*Gwei, 2*Gwei)
	e.Tick(payouts.BumpMillis + 1000)
	e.FeeRate(Ethereum, 3*Gwei, 2*Gwei)
	e.Refresh()
	e.Tick(1000)
	if len(e.Payments()) != 2 {
		t.Fatalf("%d under way, want the sweep and its gas", len(e.Payments()))
	}
	gas := e.Payments()[1]
	lands(e, sweep, OutcomePaid)
	value := gas.Newest().Ethereum.Value.String()
	e.Give(addr, value)
	if f, word := e.Word(addr); word != NativeLater {
		t.Errorf("word %d of %s", word, f.Amount)
	}
	e.Wei[addr] = Must(fixed.Sub(e.Wei[addr], Num(value)))
	lands(e, gas, OutcomePaid)
	if f, word := e.Word(addr); word != NativeNothing || f.Amount != Num(OneEther) {
		t.Errorf("word %d of %s", word, f.Amount)
	}
	exact(e, addr)
}

// A balance of custody counts what lies at deposit addresses and is credited.
// Seen failing without them (nothing is asked about, and 20 of 21 ETH would pass).
func TestNativeSolvency(t *testing.T) {
	e := NewEthers(t)
	addr := e.At(e.Open(ETHWallet(5)), PurposeSupply)
	e.Give(addr, OneEther)
	e.Counts(addr)
	CustodyOf(e.State).SetHalt("eth", "so that no sweep is planned")
	credited := e.LessFees(AccountOf(e.Cluster, ETHWallet(5)), OneEther)
	for units, missing := range map[string]string{Must(fixed.Add(Num("20000000000000000000"), credited)).String(): "0", "20000000000000000000": credited.String()} {
		k := e.Asked("eth")
		if len(k.At) != 1 || k.At[0] != addr || k.Owed != credited {
			t.Fatalf("asked about %v, owed %s", k.At, k.Owed)
		}
		if row := e.Cluster.Counts("eth", k, units); row.Newest.Missing() != Num(missing) {
			t.Errorf("of %s: %+v", units, row)
		}
	}
}

// ETH is lent against BTC: the borrower's address has what was asked for less the fee,
// to the wei, the gas is the pool's to pay out of that fee and the float's never, and
// what arrives at the repay address ends the debt and is supply beyond it, swept once.
// Seen failing with the payout's gas taken from the float ("vaults hold …, the books
// …") and with the repay address's deposits taken for supply ("owes 900000000000000001").
func TestNativeBorrow(t *testing.T) {
	e := NewEthers(t)
	lender, borrower := ETHWallet(5), BTCWallet(2)
	l, id := e.Open(lender), e.Open(borrower)
	e.Deposit(id, "btc", PurposeSupply, "100000000")
	supply := e.At(l, PurposeSupply)
	e.Give(supply, "2000000000000000000")
	e.Counts(supply)
	ask := func(units string) Code {
		return e.Ask(borrower, e.Payout(address.ActionBorrow, "eth", units, PayeeETH, "1000000000000000"))
	}
	e.Refresh()
	if code := ask("900000000000000001"); code != OK {
		t.Fatalf("lent before the sweep: %s", code) // accepted against what is credited, paid when it is swept
	}
	settle := func() {
		t.Helper()
		for range 4 {
			e.Tick(1000)
			for _, b := range e.Payments() {
				lands(e, b, OutcomePaid)
			}
		}
		if len(e.Payments())+e.State.Queue.Len() != 0 {
			t.Fatalf("%d under way, %d queued", len(e.Payments()), e.State.Queue.Len())
		}
	}
	settle()
	o := At(&e.State.Outflows, e.State.NextOutflow-1)
	if o.Kind != OutflowBorrow || o.State != Paid || e.Wei[PayeeETH] != o.Net || Must(fixed.Add(o.Net, o.Fee)) != Num("900000000000000001") {
		t.Fatalf("%s has %s: %+v", PayeeETH, e.Wei[PayeeETH], o)
	}
	owed := func() fixed.Int { return LendingOf(e.State).Host.Synced(id).Accounts.At(id).Position("eth").Debt }
	if got := owed(); got.Less(Num("900000000000000001")) {
		t.Fatalf("owes %s", got)
	}
	p := At(&e.State.Pools, "eth")
	if want := Must(fixed.Sub(o.Fee, fixed.New(50_000*Gwei))); p.FeeGains != want || !p.FeeLosses.IsZero() {
		t.Errorf("the pool gained %s of a fee of %s", p.FeeGains, o.Fee)
	}
	if float := CustodyOf(e.State).Senders.At(e.Hot().Address).Float; float != floatAfter(e, 50_000+13_000) {
		t.Errorf("float %s: it bears the sweep, and what that did not need of its gas", float)
	}
	exact(e, supply)
	if code := ask("60000000000000000000"); code != NoLiquidity {
		t.Errorf("more than there is: %s", code)
	}
	repay := e.At(id, PurposeRepay)
	e.Give(repay, "1000000000000000000")
	e.Counts(repay)
	if got := owed(); !got.IsZero() {
		t.Errorf("owes %s", got)
	}
	if got := LendingOf(e.State).SuppliedIn(id, "eth"); got.Less(e.LessFees(id, "99999000000000000")) || !got.Less(Num("100000000000000000")) {
		t.Errorf("supplied %s, want what was beyond 0.9 and its interest", got)
	}
	settle()
	exact(e, supply, repay)
	have := LendingOf(e.State).SuppliedIn(id, "eth")
	e.Refresh()
	if code := e.Ask(borrower, e.Payout(address.ActionWithdraw, "eth", have.String(), PayeeETH, "1000000000000000")); code != OK {
		t.Fatalf("the excess is not to be had: %s", code)
	}
	settle()
	if got := e.Wei[PayeeETH]; got != Must(fixed.Add(o.Net, At(&e.State.Outflows, e.State.NextOutflow-1).Net)) {
		t.Errorf("%s has %s", PayeeETH, got)
	}
	exact(e, supply, repay)
}
