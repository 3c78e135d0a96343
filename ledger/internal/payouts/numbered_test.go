package payouts_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// ICP is collateral for native Bitcoin, and returns to its owner. What arrives at the vault is credited, which is the
// deposit minus the ledger canister's fee.
func TestICPAsCollateral(t *testing.T) {
	c := OnFourChains(t)
	w := ETHWallet(7)
	id := c.Supplied(w, "icp", "100000000000", ICPFee)
	if got := At(&c.State.Pools, "icp").Cash; got != Num("99999990000") {
		t.Errorf("cash %s", got)
	}
	borrow := c.Payout(address.ActionBorrow, "btc", "1000000", PayeeBTC(3), "50000")
	if code := c.Ask(w, borrow); code != OK {
		t.Fatalf("borrow BTC against ICP: %s", code)
	}
	if h := At(&c.State.Accounts, id); h.Position("btc").Debt.IsZero() {
		t.Error("owes nothing")
	}

	o := c.Withdraws(w, "icp", "10000000000", PayeeICP, "20000")
	if o.State != Planned || o.Fee != fixed.New(ICPFee) || o.Net != Num("9999990000") {
		t.Fatalf("%+v", o)
	}
	b := At(&c.State.Batches, o.Batch)
	tx := b.Newest().Numbered
	if tx.To != PayeeICP || tx.Amount != o.Net || tx.Fee != o.Fee || b.Key != KeyEd255191 || c.State.VerifySpend(b.ID, 0, []string{b.Anchor}, []Payment{{Asset: "icp", To: PayeeICP, Amount: o.Net}}) != nil {
		t.Errorf("%+v, %v", tx, c.State.VerifySpend(b.ID, 0, []string{b.Anchor}, []Payment{{Asset: "icp", To: PayeeICP, Amount: o.Net}}))
	}
	if c.State.VerifySpend(b.ID, 0, []string{"another:1"}, []Payment{{Asset: "icp", To: PayeeICP, Amount: o.Net}}) == nil {
		t.Error("a payment without its number is signed")
	}
	c.Lands(b, ICPFee)
	if got := At(&c.State.Outflows, o.ID); got.State != Paid {
		t.Errorf("%+v", got)
	}
}

// A retry has the same number and time, and a later expiry. The batch keeps only that attempt.
func TestNumberedRetries(t *testing.T) {
	c := OnFourChains(t)
	w := ETHWallet(7)
	c.Supplied(w, "icp", "100000000000", ICPFee)
	c.Supplied(w, "sol", "20000000000", MarkerFor+10_000)
	for _, pool := range []string{"icp", "sol"} {
		to := map[string]string{"icp": PayeeICP, "sol": PayeeSOL}[pool]
		o := c.Withdraws(w, pool, "10000000000", to, "4000000")
		first := At(&c.State.Batches, o.Batch)
		c.Time(first.Newest().Deadline - c.State.Millis + 5_000)
		b := At(&c.State.Batches, o.Batch)
		a := b.Newest()
		if len(b.Attempts) != 1 || a.Body != 1 || a.NumberedAnchor() != first.Anchor || a.Deadline <= first.Newest().Deadline {
			t.Fatalf("%s: %+v after %+v", pool, b, first)
		}
		if pool == "icp" && (a.Numbered.Created != first.Newest().Numbered.Created || a.Numbered.Expiry <= first.Newest().Numbered.Expiry) {
			t.Errorf("%+v after %+v", a.Numbered, first.Newest().Numbered)
		}
		if pool == "sol" && (a.Numbered.Block == first.Newest().Numbered.Block || a.Numbered.Height <= first.Newest().Numbered.Height) {
			t.Errorf("%+v after %+v", a.Numbered, first.Newest().Numbered)
		}
		c.Lands(b, ICPFee)
	}
}

// Members attest that every attempt is dead while another is being planned. That attestation is void, and only one
// about the newest attempt counts. Otherwise the payout would be refunded and then paid.
func TestFault64_RetryWhileAllAreCalledDead(t *testing.T) {
	c := OnFourChains(t)
	w := ETHWallet(7)
	c.Supplied(w, "sol", "20000000000", MarkerFor+10_000)
	o := c.Withdraws(w, "sol", "10000000000", PayeeSOL, "4000000")
	old := At(&c.State.Batches, o.Batch)
	dead := FinalFact{Batch: old.ID, Body: old.Newest().Body, Outcome: OutcomeExpired, Height: c.Block, Block: "x"}
	c.Some(2, KindFinal, dead)
	c.Time(40_000)
	again := At(&c.State.Batches, o.Batch)
	if again.Newest().Body == old.Newest().Body {
		t.Fatal("no retry")
	}
	c.Say(2, KindFinal, dead)
	c.Say(3, KindFinal, dead)
	if got := At(&c.State.Outflows, o.ID); got.State != Planned {
		t.Fatalf("%s, while an attempt may still pay", got.State)
	}
	c.Lands(again, MarkerFor+10_000)
	if got := At(&c.State.Outflows, o.ID); got.State != Paid {
		t.Errorf("%+v", got)
	}
}

// A payment that never confirms is tried under another number, and then refunded in full.
func TestNumberedPaymentThatNeverLands(t *testing.T) {
	c := OnFourChains(t)
	w := ETHWallet(7)
	id := c.Supplied(w, "sol", "20000000000", MarkerFor+10_000)
	before := LendingOf(c.State).SupplyShares(id, "sol")
	o := c.Withdraws(w, "sol", "10000000000", PayeeSOL, "4000000")
	seen := map[string]bool{}
	for range payouts.MaxReverts + 2 {
		b := At(&c.State.Batches, At(&c.State.Outflows, o.ID).Batch)
		if At(&c.State.Outflows, o.ID).State != Planned {
			break
		}
		if seen[b.Anchor] {
			t.Fatalf("%s a second time", b.Anchor)
		}
		seen[b.Anchor] = true
		c.All(KindFinal, FinalFact{Batch: b.ID, Body: b.Newest().Body, Outcome: OutcomeExpired, Height: c.Block, Block: "x"})
		c.Time(1000)
	}
	if got := At(&c.State.Outflows, o.ID); got.State != Refunded || len(seen) != payouts.MaxReverts+1 {
		t.Errorf("%s after %d numbers", got.State, len(seen))
	}
	if after := LendingOf(c.State).SupplyShares(id, "sol"); after.Less(before) {
		t.Errorf("%s shares, had %s", after, before)
	}
}

// Token payments and all sweeps take lamports from the float. An address keeps its rent once, and that amount is not
// credited.
func TestSolanaFloat(t *testing.T) {
	c := OnFourChains(t)
	w := ETHWallet(7)
	hot, _ := c.State.Vault(Solana, address.RoleHot)
	float := func() fixed.Int { return CustodyOf(c.State).Senders.At(hot.Address).Float }
	before, charge := float(), uint64(0)
	if c.State.Version >= 3 {
		charge = MarkerFor + 10_000 // a deposit of SOL repays the float its estimate
	}
	id := c.Supplied(w, "sol", "20000000000", 700_000)
	if got := At(&c.State.Pools, "sol").Cash; got != fixed.New(20_000_000_000-Rent-charge) {
		t.Errorf("credited %s", got)
	}
	c.Supplied(w, "sol", "20000000000", 700_000)
	if got := At(&c.State.Pools, "sol").Cash; got != fixed.New(40_000_000_000-Rent-2*charge) {
		t.Errorf("after a second deposit %s", got)
	}
	c.Supplied(w, "usdc.sol", "5000000000", 700_000)
	o := c.Withdraws(w, "usdc.sol", "1000000000", PayeeSOL, "4000000")
	c.Lands(At(&c.State.Batches, o.Batch), 700_000)
	if got := Must(fixed.Sub(before, float())); got != fixed.New(4*700_000-2*charge) {
		t.Errorf("the float paid %s", got)
	}
	// 665,320 lamports at 150 USD.
	if o.Fee != fixed.New(99_798) {
		t.Errorf("fee %s", o.Fee)
	}
	if At(&c.State.Accounts, id).Outflows != 0 {
		t.Error("an outflow is open")
	}
}

// A confirmed payment leaves custody a minute before its cost is known, and a balance that is requested meanwhile is
// good. If it counted as uncertain, consecutive payouts would prevent any good balance, and members would stop signing
// after ten minutes.
func TestNumberedPaymentIsLeaving(t *testing.T) {
	c := OnFourChains(t)
	w := ETHWallet(7)
	c.Supplied(w, "sol", "20000000000", MarkerFor+10_000)
	o := c.Withdraws(w, "sol", "10000000000", PayeeSOL, "4000000")
	b := At(&c.State.Batches, o.Batch)
	c.All(KindSpent, SpentFact{Batch: b.ID, Height: c.Block, Block: "x"})
	if got := At(&c.State.Outflows, o.ID); got.State != Mined {
		t.Fatalf("%s", got.State)
	}
	c.Time(60_000)
	k := At(&c.State.Solvency, "sol").Open
	if k == nil {
		t.Fatal("no balance is asked for")
	}
	books, _ := PayoutsOf(c.State).Liabilities(Must(c.Asset("sol")))
	left := Must(fixed.Sub(books, Must(fixed.Add(o.Net, fixed.New(MarkerFor+10_000)))))
	c.Some(3, KindBalance, BalanceFact{Asset: "sol", Asked: k.Asked, Height: k.Height, Block: "x", Amount: left})
	if got := At(&c.State.Solvency, "sol"); got.Newest.Asked != k.Asked || got.Good != k.Asked || got.Halt != "" {
		t.Errorf("%+v", got)
	}
}

// Members find that a sweep of two deposits would fail, so they are swept one by one. The waiting deposit must not be
// forgotten when the other is planned.
func TestSweepsOneByOneOnNumberedChains(t *testing.T) {
	c := OnFourChains(t, UnderRules(2)) // later rules keep them together: TestPauseOfATokenHoldsNoDeposit
	w := ETHWallet(7)
	id := c.Open(w)
	usual, fails := c.Gas, true
	c.Gas = func(a GasAsk) uint64 {
		if fails {
			fails = false
			return 0
		}
		return usual(a)
	}
	var all []InflowFact
	for _, units := range []string{"5000000000", "6000000000"} {
		f := c.InflowTo(id, "usdc.sol", PurposeSupply, units)
		c.All(KindInflow, f)
		all = append(all, f)
	}
	fails = true
	for range 20 {
		c.Time(5_000)
		for _, b := range c.Payments() {
			c.Lands(b, 700_000)
		}
	}
	for _, f := range all {
		if got := At(&c.State.Inflows, f.ID); got.State != InflowCredited {
			t.Errorf("%s units: state %d", f.Amount, got.State)
		}
	}
}

// A first sweep of SOL that never confirmed left no rent behind, so the next one does. If the rent counted as already
// kept, a stranger's lamport would make every further sweep fail.
func TestSweepThatExpiredKeepsNothing(t *testing.T) {
	c := OnFourChains(t)
	w := ETHWallet(7)
	f := c.InflowTo(c.Open(w), "sol", PurposeSupply, "20000000000")
	c.All(KindInflow, f)
	c.Time(1000)
	b := c.Payment()
	c.All(KindFinal, FinalFact{Batch: b.ID, Body: b.Newest().Body, Outcome: OutcomeExpired})
	c.Time(5_000)
	o := At(&c.State.Outflows, c.Payment().Outflows[0])
	if o.Kind != OutflowSweep || o.Fee != fixed.New(Rent) {
		t.Errorf("leaves %s at %+v", o.Fee, o)
	}
}

// One address of an account receives both ICP and a token. Each is swept separately into its own pool, at the fee of
// its own ledger canister, and neither balance covers the other.
func TestTokenBesideICP(t *testing.T) {
	c := OnFourChains(t)
	lender, w := ETHWallet(7), ETHWallet(8)
	id := c.Supplied(lender, "usdc.icp", "5000000000", TokenFee)
	at, _ := c.State.AddressOf(id, ICP, PurposeSupply)
	coins, tokens := c.InflowTo(id, "icp", PurposeSupply, "100000000000"), c.InflowTo(id, "usdc.icp", PurposeSupply, "7000000")
	if coins.Address != at.Address || tokens.Address != at.Address {
		t.Fatalf("%s and %s, want %s", coins.Address, tokens.Address, at.Address)
	}
	c.All(KindInflow, coins)
	c.All(KindInflow, tokens)
	c.Time(1000)
	ledgers := map[string]Batch{}
	for _, b := range c.Payments() {
		ledgers[b.Newest().Numbered.Token] = b
	}
	for token, want := range map[string]NumberedTx{"": {Amount: Num("99999990000"), Fee: Num("10000")}, CKUSDC: {Amount: Num("6988000"), Fee: Num("12000")}} {
		tx := ledgers[token].Newest().Numbered
		if tx == nil || tx.Owner.Path.Subaccount != at.Path.Subaccount || tx.Amount != want.Amount || tx.Fee != want.Fee || tx.To != tx.Owner.Address {
			t.Fatalf("ledger %q: %+v", token, tx)
		}
		c.Lands(ledgers[token], 1)
	}
	for pool, want := range map[string]string{"icp": "99999990000", "usdc.icp": "5006976000"} {
		if got := At(&c.State.Pools, pool).Cash; got != Num(want) {
			t.Errorf("%s in the pool of %s, want %s", got, pool, want)
		}
	}

	// The token is borrowed, and paid to an account that its ledger canister supports.
	id = c.Supplied(w, "icp", "100000000000", ICPFee)
	identifier := Must(address.ParseICPAccount(PayeeICP)).ID
	ask := func(to string) Code {
		g := c.State.Grammar()
		return c.Ask(w, address.Command{
			Action: address.ActionBorrow, Amount: g.Amount("usdc.icp", "1000000000"), Pool: "usdc.icp",
			To: Must(address.SplitCAIP10(ICPCAIP2 + ":" + to)), MaxFee: g.Amount("usdc.icp", "50000"),
		})
	}
	if code := ask(identifier); code != DestinationRefused {
		t.Errorf("a token to an account identifier: %s", code)
	}
	if code := ask(CKUSDC); code != DestinationRefused {
		t.Errorf("a token to its own ledger: %s", code)
	}
	for _, own := range []string{at.Address, at.PaidAt()} {
		if code := ask(own); code != DestinationRefused {
			t.Errorf("to an address of ours, %s: %s", own, code)
		}
	}
	o := c.State.NextOutflow
	if code := ask(PayeeICP); code != OK {
		t.Fatalf("borrow: %s", code)
	}
	c.Time(1000)
	b := At(&c.State.Batches, At(&c.State.Outflows, o).Batch)
	if tx := b.Newest().Numbered; tx == nil || tx.Token != CKUSDC || tx.Amount != Num("999988000") || tx.Fee != Num("12000") {
		t.Fatalf("%+v", tx)
	}
	for asset, want := range map[string]string{"icp": "0", "usdc.icp": "1000000000"} {
		if a, _ := c.State.Asset(asset); PayoutsOf(c.State).MostTaken(b, a) != Num(want) {
			t.Errorf("it takes %s of %s", PayoutsOf(c.State).MostTaken(b, a), asset)
		}
	}
	c.Lands(b, TokenFee)

	// Repaid with the token, not with ICP.
	c.All(KindInflow, c.InflowTo(id, "usdc.icp", PurposeRepay, "1100000000"))
	c.Time(1000)
	c.Lands(c.Payment(), TokenFee)
	if owed := At(&c.State.Accounts, id).Position("usdc.icp").Debt; !owed.IsZero() {
		t.Errorf("still owes %s", owed)
	}
	if o := c.Withdraws(w, "icp", "10000000000", identifier, "20000"); o.State != Planned {
		t.Errorf("ICP to an account identifier: %+v", o)
	}

	// A token pays its fee itself.
	CustodyOf(c.State).SetHalt("icp", "coins are missing")
	if c.State.HaltOf("usdc.icp") != "" || c.State.HaltOf("icp") == "" {
		t.Errorf("halted: ICP %q, the token %q", c.State.HaltOf("icp"), c.State.HaltOf("usdc.icp"))
	}
}

// Every asset on Solana and ICP is swept, withdrawn, borrowed and refunded. The refund
// misses its first deadline and is paid by the attempt that replaces it.
func TestEveryPaymentKindOnNumberedChains(t *testing.T) {
	for _, tc := range []struct {
		asset, payee, supply, amount, maxFee string
		cost                                 uint64
	}{
		{"icp", PayeeICP, "100000000000", "10000000000", "20000", ICPFee},
		{"usdc.icp", PayeeICP, "5000000000", "500000000", "24000", TokenFee},
		{"sol", PayeeSOL, "20000000000", "2000000000", "4000000", MarkerFor + 10_000},
		{"usdc.sol", PayeeSOL, "5000000000", "500000000", "4000000", MarkerFor + 10_000},
	} {
		t.Run(tc.asset, func(t *testing.T) {
			c := OnFourChains(t)
			lender, borrower := ETHWallet(7), BTCWallet(2)
			pays := func(w Wallet, action, units string, want OutflowKind) {
				t.Helper()
				id, g := c.State.NextOutflow, c.State.Grammar()
				c.Accepts(w, address.Command{
					Action: action, Pool: tc.asset, Amount: g.Amount(tc.asset, units), MaxFee: g.Amount(tc.asset, tc.maxFee),
					To: Must(address.SplitCAIP10(g.Pools[tc.asset].Chain + ":" + tc.payee)),
				})
				c.Time(1000)
				kind := AttemptFirst
				if want == OutflowRefund {
					c.Time(c.Payment().Newest().Deadline - c.State.Millis + 5_000)
					kind = AttemptReprice
				}
				b := c.Payment()
				if a := b.Newest(); a.Kind != kind || a.Numbered.To != tc.payee {
					t.Fatalf("%s: attempt %+v, want a %s", action, a, kind)
				}
				c.Lands(b, tc.cost)
				if o := At(&c.State.Outflows, id); o.Kind != want || o.State != Paid {
					t.Fatalf("%s: outflow is a %s in state %s, want a paid %s", action, o.Kind, o.State, want)
				}
			}
			c.Supplied(lender, tc.asset, tc.supply, tc.cost)
			pays(lender, address.ActionWithdraw, tc.amount, OutflowWithdraw)
			pays(borrower, address.ActionBorrow, tc.amount, OutflowBorrow)

			c.Carried(StopProposal(tc.asset, FlagFrozen)) // The next deposit is held in suspense.
			c.All(KindInflow, c.InflowTo(AccountOf(c.Cluster, lender), tc.asset, PurposeSupply, tc.amount))
			c.Time(1000)
			c.Lands(c.Payment(), tc.cost)
			pays(lender, address.ActionClaim, "0", OutflowRefund)
		})
	}
}

// A token deposit that is held in suspense is refunded on Ethereum.
func TestTokenRefundOnEthereum(t *testing.T) {
	c, _, borrower := Lent(t)
	c.Carried(StopProposal("usdt.eth", FlagFrozen))
	c.Deposit(AccountOf(c, borrower), "usdt.eth", PurposeSupply, "500000000")
	c.Refresh()
	id := c.State.NextOutflow
	c.Accepts(borrower, c.Payout(address.ActionClaim, "usdt.eth", "0", PayeeETH, "10000000"))
	c.Settle()
	if o := At(&c.State.Outflows, id); o.Kind != OutflowRefund || o.State != Paid || o.Gross.IsZero() || fixed.New(500_000_000).Less(o.Gross) {
		t.Errorf("outflow %+v, want a paid refund of at most 500 USDT", o)
	}
}
