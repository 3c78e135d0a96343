package ledger_test

import (
	"fmt"
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// blockchain is what is unspent on Bitcoin at scripts of ours, by outpoint, sats.
type blockchain map[string]uint64

// chainOf is a chain that has what the ledger has.
func chainOf(c *Cluster) blockchain {
	on := blockchain{}
	for p, k := range c.State.Coins.All() {
		on[p] = k.Sats
	}
	return on
}

// confirms spends what a transaction of ours consumes and makes what it leaves us.
func (on blockchain) confirms(s *State, tx *BitcoinTx) {
	for _, in := range tx.Inputs {
		delete(on, in.Outpoint)
	}
	for i, o := range tx.Outputs {
		if o.Outflow == 0 || At(&s.Outflows, o.Outflow).Account == "" {
			on[custody.Outpoint(tx.TxID(), i)] = o.Sats
		}
	}
}

// word is what a member with a replica says, as its adapter counts: strangers' is
// whatever does not count.
func (on blockchain) word(replica *State, k Check) BalanceFact {
	f := BalanceFact{Asset: "btc", Asked: k.Asked, Height: k.Height, Block: "block-s"}
	ours := replica.Ours(k)
	for p, sats := range on {
		if ours(p) {
			f.Amount = Must(fixed.Add(f.Amount, fixed.New(sats)))
		} else {
			f.Strangers = Must(fixed.Add(f.Strangers, fixed.New(sats)))
		}
	}
	return f
}

// weighs has a quorum say what a chain shows to members of today.
func weighs(c *Cluster, on blockchain, k Check) Solvency {
	c.T.Helper()
	c.Some(3, KindBalance, on.word(c.State, k))
	row := At(&c.State.Solvency, "btc")
	if row.Open != nil || row.Newest.Asked != k.Asked {
		c.T.Fatalf("did not count: %+v", row)
	}
	return row
}

// What a stranger sends to a vault on Bitcoin, or an operator without a vote, or a
// client below the least coin, is a number of its own and makes up for nothing: a
// coin of the books that is gone is a breach beside any of them, of the same amount
// or a greater one. Once the spend is final its loss is booked, and after a lift the
// next balance is good without anybody's coin. Planted: Ours that admits whatever is
// there, as the balance once was. Seen: "a theft of as much: not halted".
func TestStrangersOnBitcoin(t *testing.T) {
	for _, gift := range []uint64{1, 100_000_000, 2_000_000_000} {
		c, _, _ := Lent(t)
		c.Mine(Bitcoin, 20)
		on := chainOf(c)
		on["stranger:0"] = gift
		row := weighs(c, on, c.Asked("btc"))
		if row.Good != row.Newest.Asked || row.Unattributed != fixed.New(gift) || row.Newest.Amount != Num("100000000") || !row.Newest.Nobodys.IsZero() {
			t.Errorf("a gift of %d: %+v", gift, row)
		}
		if e, ok := c.Event("unattributed"); !ok || e.Amount != fmt.Sprint(gift) {
			t.Errorf("nobody is told: %+v", e)
		}
		delete(on, "stranger:0") // it comes and goes, by a fork or with its key: nobody's coin is missed
		if row = weighs(c, on, c.Asked("btc")); row.Halt != "" || !row.Unattributed.IsZero() {
			t.Errorf("the gift is gone: %+v", row)
		}
		on["stranger:0"] = gift
		stolen := Keys(&c.State.Coins)[0]
		delete(on, stolen)
		if row = weighs(c, on, c.Asked("btc")); row.Halt == "" || !strings.HasSuffix(row.Halt, " 100000000 0") {
			t.Errorf("a theft of as much: not halted: %+v", row)
			continue
		}
		c.All(KindForeign, ForeignFact{Chain: Bitcoin, Resource: stolen, TxID: "thief", Height: At(&c.State.Tips, Bitcoin).Height, Block: "b"})
		p := LiftProposal("btc", FlagHalt)
		p.Halt = row.Halt
		c.Carried(p)
		c.Tick(c.State.Params.LiftSeconds*1000 + 1000)
		if row = weighs(c, on, c.Asked("btc")); row.Halt != "" || row.Good != row.Newest.Asked || !row.Newest.Books.IsZero() {
			t.Errorf("after the lift: %+v", row)
		}
	}
}

// Once a vote has booked it, a stranger's coin is one of the books, and its loss a
// breach; before members saw it final nothing is.
func TestStrangersCoinIsBooked(t *testing.T) {
	c, _, _ := Lent(t, Soon)
	on := chainOf(c)
	f := c.VaultCoin(address.RoleMinter, 1, "700000")
	on[f.ID] = 700_000
	if row := weighs(c, on, c.Asked("btc")); row.Good != row.Newest.Asked || row.Unattributed != f.Amount {
		t.Fatalf("%+v", row)
	}
	if d := c.Agreed(ProposeBook, OutflowAct{Coin: f.ID, Amount: f.Amount}); d.How != DecidedDone {
		t.Fatalf("%+v", d)
	}
	c.Some(3, KindInflow, f)
	c.Mine(Bitcoin, 20)
	if row := weighs(c, on, c.Asked("btc")); row.Good != row.Newest.Asked || !row.Unattributed.IsZero() || row.Newest.Amount != Num("100700000") {
		t.Fatalf("booked: %+v", row)
	}
	delete(on, f.ID)
	if row := weighs(c, on, c.Asked("btc")); row.Halt == "" {
		t.Errorf("gone: %+v", row)
	}
}

// What our own transactions leave at vaults counts from the block that has it, be
// they under way, on HOLD or final: nothing is halted for it, and no stranger's coin
// stands in for it. A payment of which the change is gone, its block attested or not,
// is a breach. Planted: openOutputs without batches on HOLD. Seen: "on HOLD". Without
// any: "mined, not attested".
func TestSolvencyOfOwnChange(t *testing.T) {
	c, _, _, b := PlannedWithdrawal(t)
	tx := b.Newest().Bitcoin
	change := custody.Outpoint(tx.TxID(), 1)
	on := chainOf(c)
	on["stranger:0"] = 100_000_000
	c.Mine(Bitcoin, 20)
	on.confirms(c.State, tx)
	if on[change] == 0 {
		t.Fatal("no change")
	}
	good := func(what string) {
		t.Helper()
		row := weighs(c, on, c.Asked("btc"))
		if row.Halt != "" || row.Good != row.Newest.Asked || row.Unattributed != Num("100000000") {
			t.Fatalf("%s: %+v", what, row)
		}
	}
	robbed := func(what string) {
		t.Helper()
		before, kept := c.State.View(), on[change]
		delete(on, change)
		if row := weighs(c, on, c.Asked("btc")); row.Halt == "" {
			t.Errorf("%s: %+v", what, row)
		}
		c.State, on[change] = before, kept
	}
	if row := weighs(c, on, c.Asked("btc")); row.Halt != "" || row.Short == 0 || row.Unattributed != Num("100000000") {
		t.Fatalf("mined, not attested: %+v", row)
	}
	robbed("mined, not attested, and its change is gone")
	spent, final := c.SpentFact(b), c.FinalFact(b, OutcomePaid)
	spent.Height -= 10
	final.Height, final.TxID = spent.Height, tx.TxID()
	c.All(KindSpent, spent)
	good("attested")
	robbed("attested, and its change is gone")

	held := c.State
	c.State = held.View()
	ExecutionOf(c.State).Hold(At(&c.State.Batches, b.ID), HeldFork, spent.Height, "a test")
	good("on HOLD")
	robbed("on HOLD, and its change is gone")
	for name := range PayoutsOf(c.State).OpenOutputs() { // payouts too; seen failing with custody's own outputs alone
		if !PayoutsOf(c.State).KnownCoin(name) {
			t.Errorf("a vote may book %s of what is on HOLD", name)
		}
	}
	if n := len(PayoutsOf(c.State).OpenOutputs()); n < len(tx.Outputs) || !PayoutsOf(c.State).KnownCoin(change) || !PayoutsOf(c.State).KnownCoin(custody.Outpoint(tx.TxID(), 0)) {
		t.Errorf("a vote may book an output of what is on HOLD: %d are known", n)
	}

	c.State = held
	c.All(KindFinal, final)
	good("final")
	robbed("final, and its change is gone")
}

// Members look at different moments, and say the same whatever was counted in
// between: what came in since the question is in nobody's balance. What left the books
// since, by a payment above the block, is missed by those alone that had applied it,
// and is unsure until the next minute; no such moment halts anything. Planted: numbers
// that Ours does not look at. Seen: "they say different things". Planted: coinGone that
// notes nothing. Seen: "those who had applied it: halted". Planted: Strangers taken as
// said. Seen: "what was ours is said to be nobody's", and by the auditor of seed 2026.
// Planted: what left before the question is sure. Seen by the auditor of seed 408.
func TestSolvencyWhileMembersLook(t *testing.T) {
	c, w, _, b := PlannedWithdrawal(t)
	id := AccountOf(c, w)
	tx := b.Newest().Bitcoin
	on := chainOf(c)
	c.Mine(Bitcoin, 20)
	k := c.Asked("btc")
	early := c.State.View()
	f := c.InflowTo(id, "btc", PurposeSupply, "30000000")
	f.Height = k.Height - 15
	c.All(KindInflow, f)
	on[f.ID] = 30_000_000
	one, two := on.word(early, k), on.word(c.State, k)
	if one != two || one.Amount != Num("100000000") {
		t.Errorf("they say different things: %+v, %+v", one, two)
	}
	if row := weighs(c, on, k); row.Good != k.Asked || row.Newest.Books != Num("100000000") {
		t.Errorf("%+v", row)
	}
	if row := weighs(c, on, c.Asked("btc")); row.Good != row.Newest.Asked || row.Newest.Amount != Num("130000000") {
		t.Errorf("a minute later: %+v", row)
	}

	k = c.Asked("btc")
	early = c.State.View()
	spent, final := c.SpentFact(b), c.FinalFact(b, OutcomePaid)
	final.TxID = tx.TxID()
	c.All(KindSpent, spent)
	c.All(KindFinal, final)
	sooner, later := on.word(early, k), on.word(c.State, k) // the block has not got the payment
	if sooner.Amount != Num("130000000") || later.Amount != Num("30000000") {
		t.Fatalf("%+v, %+v", sooner, later)
	}
	before := c.State.View()
	if row := weighs(c, on, k); row.Halt != "" || row.Short == 0 {
		t.Errorf("those who had applied it: halted: %+v", row)
	} else if !row.Unattributed.IsZero() {
		t.Errorf("what was ours is said to be nobody's: %+v", row)
	}
	// The tip may lag so far that the question comes when all have applied it.
	c.State = before.View()
	if row := weighs(c, on, c.Asked("btc")); row.Halt != "" || row.Short == 0 {
		t.Errorf("all had applied it: halted: %+v", row)
	}
	c.State = before
	c.Some(3, KindBalance, sooner)
	if row := At(&c.State.Solvency, "btc"); row.Good != k.Asked || row.Newest.Books != Num("130000000") {
		t.Errorf("those who had not: %+v", row)
	}
	on.confirms(c.State, tx)
	c.Mine(Bitcoin, 12)
	if row := weighs(c, on, c.Asked("btc")); row.Good != row.Newest.Asked || row.Short != 0 {
		t.Errorf("a minute later: %+v", row)
	}
}

// What strangers sent to a vault on Ethereum is told from what is owed by amounts
// alone: it hides no theft once a balance saw it, makes no book until a vote, and
// then it is the treasury's. Planted: Missing without Nobodys, as it once was. Seen:
// "a theft of as much: not halted". Planted: a lift that remembers it. Seen: "after
// the lift".
func TestStrangersOnEthereum(t *testing.T) {
	c, _, _ := Lent(t, Soon)
	books := c.State.Books("usdt.eth").String()
	weigh := func(units string) Solvency { t.Helper(); return c.Counts("usdt.eth", c.Asked("usdt.eth"), units) }
	book := ActProposal(ProposeBook, OutflowAct{Asset: "usdt.eth", Amount: Num("700")})
	if code := c.Propose(0, book); code != NotArrived {
		t.Errorf("nothing is there: %s", code)
	}
	for name, a := range map[string]OutflowAct{
		"an asset of Bitcoin": {Asset: "btc", Amount: Num("7")}, "no pool": {Asset: "eth", Amount: Num("7")}, "no asset": {Asset: "doge", Amount: Num("7")},
	} {
		if code := c.Propose(0, ActProposal(ProposeBook, a)); code != UnknownPool {
			t.Errorf("%s: %s", name, code)
		}
	}
	if ActProposal(ProposeBook, OutflowAct{Asset: "usdt.eth", Coin: "x:0", Amount: Num("7")}).WellFormed() || ActProposal(ProposeBTCFloat, OutflowAct{Asset: "usdt.eth", Amount: Num("7")}).WellFormed() {
		t.Error("a coin and an asset, or a float that names one, is well formed")
	}
	if row := weigh(More(books, 1_000)); row.Good != row.Newest.Asked || row.Unattributed != Num("1000") || c.State.Books("usdt.eth").String() != books {
		t.Fatalf("%+v", row)
	}
	treasury := At(&c.State.Pools, "usdt.eth")
	if d := c.Agreed(ProposeBook, *book.Act); d.How != DecidedDone {
		t.Fatalf("%+v", d)
	}
	if p := At(&c.State.Pools, "usdt.eth"); Must(fixed.Sub(p.Cash, treasury.Cash)) != Num("700") || !treasury.TreasuryShares.Less(p.TreasuryShares) || p.SupplyShares != treasury.SupplyShares {
		t.Errorf("pool %+v", p)
	}
	if row := weigh(More(books, 1_000)); row.Good != row.Newest.Asked || row.Unattributed != Num("300") {
		t.Fatalf("300 of 1000 are left: %+v", row)
	}
	row := weigh(More(books, 999))
	if row.Halt == "" || !strings.HasSuffix(row.Halt, " 300 1 0") {
		t.Fatalf("a theft of as much: not halted: %+v", row)
	}
	p := LiftProposal("usdt.eth", FlagHalt)
	p.Halt = row.Halt
	c.Carried(p)
	c.Tick(c.State.Params.LiftSeconds*1000 + 1000)
	if row = weigh(More(books, 700)); row.Halt != "" || row.Good != row.Newest.Asked {
		t.Errorf("after the lift %+v", row)
	}
}

// What a balance must not take for a stranger's: a sweep that has arrived and is not
// final here, what came in above its block, a genesis float that is not booked, and
// what lies at deposit addresses, which is counted up to what is owed there and no
// further. Planted, one each: beyondBooks without the sweeps under way ("a sweep that
// arrived"), without Booked ("a genesis float"), Beyond left out of Missing ("a deposit
// hides a theft").
func TestWhatIsNoStrangers(t *testing.T) {
	c, _, w := Lent(t)
	id := AccountOf(c, w)
	books := c.State.Books("usdt.eth").String()
	none := func(what string, row Solvency) {
		t.Helper()
		if row.Halt != "" || row.Good != row.Newest.Asked || !row.Unattributed.IsZero() {
			t.Errorf("%s: %+v", what, row)
		}
	}
	PayoutsOf(c.State).Rates.Delete(Ethereum) // no sweep is planned yet
	f := c.InflowTo(id, "usdt.eth", PurposeSupply, "500000000")
	f.Height = At(&c.State.Tips, Ethereum).Height
	c.All(KindInflow, f)
	k := c.Asked("usdt.eth")
	if len(k.At) == 0 || k.Owed != Num("500000000") {
		t.Fatalf("asked %+v", k)
	}
	say := func(k Check, units, waiting string) Solvency {
		t.Helper()
		c.Some(3, KindBalance, BalanceFact{Asset: "usdt.eth", Asked: k.Asked, Height: k.Height, Block: "block-s", Amount: Num(units), Waiting: Num(waiting)})
		return At(&c.State.Solvency, "usdt.eth")
	}
	none("a deposit that waits", say(k, More(books, 500_000_000), "500000000"))
	fresh, err := DecodeState(Marshal(c.State))
	if err != nil {
		t.Fatal(err)
	}
	k = c.Asked("usdt.eth")
	if row := say(k, More(books, 500_000_000), "500000001"); row.Halt == "" || row.Newest.Beyond != Num("1") {
		t.Errorf("a deposit hides a theft: %+v", row)
	}
	c.State = fresh
	c.FeeRate(Ethereum, Gwei, Gwei)
	c.Refresh()
	c.Tick(1000)
	for range 3 { // gas, then the sweep
		for _, b := range c.Payments() {
			if o := At(&c.State.Outflows, b.Outflows[0]); o.Kind == OutflowSweep {
				none("a sweep that arrived", c.Counts("usdt.eth", c.Asked("usdt.eth"), More(books, 500_000_000)))
			}
			c.Pay(b)
		}
		c.Tick(1000)
	}
	if got := c.State.Books("usdt.eth").String(); got != More(books, 500_000_000) {
		t.Fatalf("books %s", got)
	}
	none("swept", c.Counts("usdt.eth", c.Asked("usdt.eth"), More(books, 500_000_000)))
	gas, _ := c.State.Vault(Ethereum, address.RoleGas)
	v := CustodyOf(c.State).Senders.At(gas.Address)
	v.Booked = false
	CustodyOf(c.State).Senders.Put(gas.Address, v)
	none("a genesis float", c.Counts("eth", c.Asked("eth"), More(c.State.Books("eth").String(), 5_000)))
	if code := c.Say(0, KindBalance, BalanceFact{Asset: "eth", Asked: 1, Block: "b", Amount: Num("1"), Waiting: Num("2")}); code != Malformed {
		t.Errorf("more waits than there is: %s", code)
	}
}

// A coin that a vote let in and that lies above a balance's block is in no book of that
// block: members that answer late, as after an outage, do not halt the asset. Seen
// failing without the move ("insolvent: … 700000 missing").
func TestVoteCoinAboveABalance(t *testing.T) {
	c, _ := Tiers(t, 4)
	k := c.Asked("btc")
	books := c.State.Books("btc").String()
	c.Mine(Bitcoin, 12)
	for _, kind := range []ProposalKind{ProposeBTCFloat, ProposeBook} {
		f := c.VaultCoin(address.RolePool, int(kind), "700000")
		if d := c.Agreed(kind, OutflowAct{Coin: f.ID, Amount: f.Amount}); d.How != DecidedDone {
			t.Fatalf("%+v", d)
		}
		row := At(&c.State.Solvency, "btc")
		row.Open = &k // the votes took longer than a minute
		CustodyOf(c.State).Solvency.Put("btc", row)
		c.All(KindInflow, f)
		if row := c.Counts("btc", k, books); row.Halt != "" || row.Newest.Books.String() != books {
			t.Errorf("%+v", row)
		}
	}
}
