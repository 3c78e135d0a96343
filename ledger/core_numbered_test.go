package ledger

import (
	"crypto/ed25519"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

const (
	solCAIP2 = "solana:EtWTRABZaYq6iMfeYKouRu166VU2xqa1"
	icpCAIP2 = "icp:test"
	ckUSDC   = "xevnm-gaaaa-aaaar-qafnq-cai"
	usdcMint = "EPjFWdd5AufqSSqeM2qN1xzybapC8G4wEGGkZwyTDt1v"
	payeeSOL = "7S3P4HxJpyyigGzodYwHtCxZyUQe9JiBMHyRWXArAaKv"

	icpFee    = 10_000
	tokenFee  = 12_000 // of ckUSDC here: another than ICP's
	markerFor = 655_320
	rent      = 890_880
)

var payeeICP = address.Principal(must(address.ICPPrincipalOf(memberKey(9).Public().(ed25519.PublicKey))))

// fourChains lists Solana and the Internet Computer too: SOL at 150, ICP at 5 USD.
func fourChains(g *Genesis) {
	g.Version = max(*rules, 2)
	g.Chains = append(g.Chains,
		ChainParam{Name: ICP, CAIP2: icpCAIP2, MinRate: 1, MaxRate: 1},
		ChainParam{Name: Solana, CAIP2: solCAIP2, MinRate: 1, MaxRate: 10_000_000, MinTip: 1, Float: fixed.New(10_000_000_000)},
	)
	assets := []AssetParam{
		{ID: "icp", Symbol: "ICP", Decimals: 8, Chain: ICP, Gas: icpFee},
		{ID: "sol", Symbol: "SOL", Decimals: 9, Chain: Solana},
		{ID: "usdc.icp", Symbol: "USDC", Decimals: 6, Chain: ICP, Token: ckUSDC, Gas: tokenFee, Stable: true},
		{ID: "usdc.sol", Symbol: "USDC", Decimals: 6, Chain: Solana, Token: usdcMint, Stable: true},
	}
	for _, a := range assets {
		p := g.Pools[0]
		p.Asset, p.MinSupply, p.MinBorrow, p.MinWithdraw = a.ID, fixed.New(100_000), fixed.New(100_000), fixed.New(100_000)
		g.Assets, g.Pools = append(g.Assets, a), append(g.Pools, p)
	}
	slices.SortFunc(g.Assets, func(a, b AssetParam) int { return strings.Compare(a.ID, b.ID) })
	slices.SortFunc(g.Pools, func(a, b PoolParam) int { return strings.Compare(a.Asset, b.Asset) })
}

type numbered struct {
	*cluster
	block uint64
}

func onFourChains(t *testing.T, change ...func(*Genesis)) numbered {
	t.Helper()
	c, _, _ := lent(t, append([]func(*Genesis){fourChains, soon}, change...)...)
	x := numbered{c, 1_000}
	c.gas = func(a GasAsk) uint64 {
		switch {
		case a.Chain == ICP && len(a.Data) > 0:
			return tokenFee
		case a.Chain == ICP:
			return icpFee
		case a.Chain == Solana:
			return markerFor + 10_000
		case len(a.Data) > 0:
			return 80_000
		}
		return payouts.TransferGas
	}
	hot, ok := c.s.Vault(Solana, address.RoleHot)
	if !ok {
		t.Fatal("no vault on Solana")
	}
	x.time(1000)
	c.all(KindFloat, FloatFact{Chain: Solana, Address: hot.Address, Amount: fixed.New(10_000_000_000)})
	return x
}

// time lets ledger time pass, while both chains and their prices go on.
func (c *numbered) time(ms uint64) {
	c.t.Helper()
	for ms > 0 {
		step := min(ms, 5_000)
		c.block += RecentEvery
		c.all(KindHeight, []HeightReport{{Chain: ICP, Height: c.block, Hash: "i"}, {Chain: Solana, Height: c.block, Hash: "s"}})
		c.all(KindFee, []FeeReport{{Chain: ICP, Rate: 1}, {Chain: Solana, Rate: 1_000, Tip: markerFor}})
		c.all(KindRecent, RecentFact{Chain: Solana, Height: c.block, Hash: address.SolanaAddress(seedOf("block", int(c.block)))})
		c.tick(step)
		ms -= step
		if round := c.s.Time() / 15; c.s.Prices.at("icp").Round < round {
			var all []PriceReport
			for asset, price := range map[string]string{"btc": "5000000000000", "eth": "250000000000", "usdt.eth": "100000000", "icp": "500000000", "sol": "15000000000", "usdc.sol": "100000000", "usdc.icp": "100000000"} {
				all = append(all, PriceReport{Asset: asset, Round: round, Price: n(price), Observed: c.s.Millis})
			}
			slices.SortFunc(all, func(a, b PriceReport) int { return strings.Compare(a.Asset, b.Asset) })
			c.all(KindPrice, all)
		}
	}
}

// lands has a batch's payment final, at what the chain took.
func (c *numbered) lands(b Batch, fee uint64) {
	c.t.Helper()
	f := FinalFact{Batch: b.ID, Outcome: OutcomePaid, TxID: fmt.Sprint("tx-", b.ID), Fee: fixed.New(fee), Height: c.block + 1, Block: "x"}
	c.all(KindFinal, f)
}

// supplied is an account with a deposit that was swept.
func (c *numbered) supplied(w wallet, asset, units string, fee uint64) AccountID {
	c.t.Helper()
	id := accountOf(c.cluster, w)
	if !c.s.Accounts.has(id) {
		c.open(w)
	}
	f := c.inflowTo(id, asset, PurposeSupply, units)
	c.all(KindInflow, f)
	c.time(1000)
	b := c.payment()
	if o := c.s.Outflows.at(b.Outflows[0]); o.Kind != OutflowSweep {
		c.t.Fatalf("%+v, want a sweep", o)
	}
	c.lands(b, fee)
	if got := c.s.Inflows.at(f.ID); got.State != InflowCredited {
		c.t.Fatalf("%s: %+v", asset, got)
	}
	return id
}

func (c *numbered) withdraws(w wallet, pool, units, to, maxFee string) Outflow {
	c.t.Helper()
	id, g := c.s.NextOutflow, c.s.Grammar()
	cmd := address.Command{
		Action: address.ActionWithdraw, Amount: g.Amount(pool, units), Pool: pool, To: must(address.SplitCAIP10(g.Pools[pool].Chain + ":" + to)), MaxFee: g.Amount(pool, maxFee),
	}
	if code := c.ask(w, cmd); code != OK {
		c.t.Fatalf("withdraw from %s: %s", pool, code)
	}
	c.time(1000)
	return c.s.Outflows.at(id)
}

// ICP is collateral for native Bitcoin, and goes back to who owns it. What arrives at the
// vault is credited: the deposit less the ledger's fee.
func TestICPAsCollateral(t *testing.T) {
	c := onFourChains(t)
	w := ethWallet(7)
	id := c.supplied(w, "icp", "100000000000", icpFee)
	if got := c.s.Pools.at("icp").Cash; got != n("99999990000") {
		t.Errorf("cash %s", got)
	}
	borrow := c.payout(address.ActionBorrow, "btc", "1000000", payeeBTC(3), "50000")
	if code := c.ask(w, borrow); code != OK {
		t.Fatalf("borrow BTC against ICP: %s", code)
	}
	if h := c.s.Accounts.at(id); h.Position("btc").Debt.IsZero() {
		t.Error("owes nothing")
	}

	o := c.withdraws(w, "icp", "10000000000", payeeICP, "20000")
	if o.State != Planned || o.Fee != fixed.New(icpFee) || o.Net != n("9999990000") {
		t.Fatalf("%+v", o)
	}
	b := c.s.Batches.at(o.Batch)
	tx := b.Newest().Numbered
	if tx.To != payeeICP || tx.Amount != o.Net || tx.Fee != o.Fee || b.Key != KeyEd255191 || c.s.VerifySpend(b.ID, 0, []string{b.Anchor}, []Payment{{Asset: "icp", To: payeeICP, Amount: o.Net}}) != nil {
		t.Errorf("%+v, %v", tx, c.s.VerifySpend(b.ID, 0, []string{b.Anchor}, []Payment{{Asset: "icp", To: payeeICP, Amount: o.Net}}))
	}
	if c.s.VerifySpend(b.ID, 0, []string{"another:1"}, []Payment{{Asset: "icp", To: payeeICP, Amount: o.Net}}) == nil {
		t.Error("a payment without its number is signed")
	}
	c.lands(b, icpFee)
	if got := c.s.Outflows.at(o.ID); got.State != Paid {
		t.Errorf("%+v", got)
	}
}

// A retry has the same number and time, and lives longer; the batch keeps it alone.
func TestNumberedRetries(t *testing.T) {
	c := onFourChains(t)
	w := ethWallet(7)
	c.supplied(w, "icp", "100000000000", icpFee)
	c.supplied(w, "sol", "20000000000", markerFor+10_000)
	for _, pool := range []string{"icp", "sol"} {
		to := map[string]string{"icp": payeeICP, "sol": payeeSOL}[pool]
		o := c.withdraws(w, pool, "10000000000", to, "4000000")
		first := c.s.Batches.at(o.Batch)
		c.time(first.Newest().Deadline - c.s.Millis + 5_000)
		b := c.s.Batches.at(o.Batch)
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
		c.lands(b, icpFee)
	}
}

// Members attest that every attempt is dead while another is planned: that word is void, and
// the one about the newest counts. Seen failing with the body not compared: refunded, and
// then paid.
func TestFault64_RetryWhileAllAreCalledDead(t *testing.T) {
	c := onFourChains(t)
	w := ethWallet(7)
	c.supplied(w, "sol", "20000000000", markerFor+10_000)
	o := c.withdraws(w, "sol", "10000000000", payeeSOL, "4000000")
	old := c.s.Batches.at(o.Batch)
	dead := FinalFact{Batch: old.ID, Body: old.Newest().Body, Outcome: OutcomeExpired, Height: c.block, Block: "x"}
	c.some(2, KindFinal, dead)
	c.time(40_000)
	again := c.s.Batches.at(o.Batch)
	if again.Newest().Body == old.Newest().Body {
		t.Fatal("no retry")
	}
	c.say(2, KindFinal, dead)
	c.say(3, KindFinal, dead)
	if got := c.s.Outflows.at(o.ID); got.State != Planned {
		t.Fatalf("%s, while an attempt may still pay", got.State)
	}
	c.lands(again, markerFor+10_000)
	if got := c.s.Outflows.at(o.ID); got.State != Paid {
		t.Errorf("%+v", got)
	}
}

// What never lands is tried under another number, and then given back whole.
func TestNumberedPaymentThatNeverLands(t *testing.T) {
	c := onFourChains(t)
	w := ethWallet(7)
	id := c.supplied(w, "sol", "20000000000", markerFor+10_000)
	before := lendingOf(c.s).SupplyShares(id, "sol")
	o := c.withdraws(w, "sol", "10000000000", payeeSOL, "4000000")
	seen := map[string]bool{}
	for range payouts.MaxReverts + 2 {
		b := c.s.Batches.at(c.s.Outflows.at(o.ID).Batch)
		if c.s.Outflows.at(o.ID).State != Planned {
			break
		}
		if seen[b.Anchor] {
			t.Fatalf("%s a second time", b.Anchor)
		}
		seen[b.Anchor] = true
		c.all(KindFinal, FinalFact{Batch: b.ID, Body: b.Newest().Body, Outcome: OutcomeExpired, Height: c.block, Block: "x"})
		c.time(1000)
	}
	if got := c.s.Outflows.at(o.ID); got.State != Refunded || len(seen) != payouts.MaxReverts+1 {
		t.Errorf("%s after %d numbers", got.State, len(seen))
	}
	if after := lendingOf(c.s).SupplyShares(id, "sol"); after.Less(before) {
		t.Errorf("%s shares, had %s", after, before)
	}
}

// A token's payment and every sweep take lamports of the float; what an address needs to be
// stays there once, and is not credited.
func TestSolanaFloat(t *testing.T) {
	c := onFourChains(t)
	w := ethWallet(7)
	hot, _ := c.s.Vault(Solana, address.RoleHot)
	float := func() fixed.Int { return c.s.Senders.at(hot.Address).Float }
	before, charge := float(), uint64(0)
	if c.s.Version >= 3 {
		charge = markerFor + 10_000 // a deposit of SOL repays the float its estimate
	}
	id := c.supplied(w, "sol", "20000000000", 700_000)
	if got := c.s.Pools.at("sol").Cash; got != fixed.New(20_000_000_000-rent-charge) {
		t.Errorf("credited %s", got)
	}
	c.supplied(w, "sol", "20000000000", 700_000)
	if got := c.s.Pools.at("sol").Cash; got != fixed.New(40_000_000_000-rent-2*charge) {
		t.Errorf("after a second deposit %s", got)
	}
	c.supplied(w, "usdc.sol", "5000000000", 700_000)
	o := c.withdraws(w, "usdc.sol", "1000000000", payeeSOL, "4000000")
	c.lands(c.s.Batches.at(o.Batch), 700_000)
	if got := must(fixed.Sub(before, float())); got != fixed.New(4*700_000-2*charge) {
		t.Errorf("the float paid %s", got)
	}
	// 665,320 lamports at 150 USD.
	if o.Fee != fixed.New(99_798) {
		t.Errorf("fee %s", o.Fee)
	}
	if c.s.Accounts.at(id).Outflows != 0 {
		t.Error("an outflow is open")
	}
}

// A payment that landed is gone from custody a minute before its cost is known: the balance
// asked for meanwhile is good. Seen failing with it counted as unsure: where one payout
// follows the other no balance would ever be, and after ten minutes nobody signs.
func TestNumberedPaymentIsLeaving(t *testing.T) {
	c := onFourChains(t)
	w := ethWallet(7)
	c.supplied(w, "sol", "20000000000", markerFor+10_000)
	o := c.withdraws(w, "sol", "10000000000", payeeSOL, "4000000")
	b := c.s.Batches.at(o.Batch)
	c.all(KindSpent, SpentFact{Batch: b.ID, Height: c.block, Block: "x"})
	if got := c.s.Outflows.at(o.ID); got.State != Mined {
		t.Fatalf("%s", got.State)
	}
	c.time(60_000)
	k := c.s.Solvency.at("sol").Open
	if k == nil {
		t.Fatal("no balance is asked for")
	}
	books, _ := payoutsOf(c.s).Liabilities(must(c.asset("sol")))
	left := must(fixed.Sub(books, must(fixed.Add(o.Net, fixed.New(markerFor+10_000)))))
	c.some(3, KindBalance, BalanceFact{Asset: "sol", Asked: k.Asked, Height: k.Height, Block: "x", Amount: left})
	if got := c.s.Solvency.at("sol"); got.Newest.Asked != k.Asked || got.Good != k.Asked || got.Halt != "" {
		t.Errorf("%+v", got)
	}
}

func (c *numbered) asset(id string) (AssetParam, error) {
	a, ok := c.s.Asset(id)
	if !ok {
		return a, fmt.Errorf("no asset %s", id)
	}
	return a, nil
}

// After operators adopted a history, what the other one paid on a numbered chain leaves no
// coin to be spent back: its numbers are not used again, and a vote has to let payouts go on.
func TestQuenchOnNumberedChains(t *testing.T) {
	c := onFourChains(t)
	hot, _ := c.s.Vault(Solana, address.RoleHot)
	before := c.s.Senders.at(hot.Address).Next
	next, err := c.s.AfterQuench(nil)
	if err != nil {
		t.Fatal(err)
	}
	cert := Certificate{Approval: c.s.QuenchApproval(next)}
	for _, k := range c.keys[:3] {
		cert.Signatures = append(cert.Signatures, SignApproval(k, cert.Approval))
	}
	if err := recoverWith(c.s, cert, nil); err != nil {
		t.Fatal(err)
	}
	if c.s.HaltOf("sol") == "" || c.s.HaltOf("icp") == "" || c.s.HaltOf("btc") != "" {
		t.Errorf("halted: sol %q, icp %q, btc %q", c.s.HaltOf("sol"), c.s.HaltOf("icp"), c.s.HaltOf("btc"))
	}
	if got := c.s.Senders.at(hot.Address).Next; got < before+payouts.LostNumbers {
		t.Errorf("number %d after %d", got, before)
	}
}

// Members find that a sweep of two deposits would fail: they go one by one, and both arrive.
// Seen failing with the waiting one forgotten when the other was planned.
func TestSweepsOneByOneOnNumberedChains(t *testing.T) {
	c := onFourChains(t, underRules(2)) // later rules keep them together: TestPauseOfATokenHoldsNoDeposit
	w := ethWallet(7)
	id := c.open(w)
	usual, fails := c.gas, true
	c.gas = func(a GasAsk) uint64 {
		if fails {
			fails = false
			return 0
		}
		return usual(a)
	}
	var all []InflowFact
	for _, units := range []string{"5000000000", "6000000000"} {
		f := c.inflowTo(id, "usdc.sol", PurposeSupply, units)
		c.all(KindInflow, f)
		all = append(all, f)
	}
	fails = true
	for range 20 {
		c.time(5_000)
		for _, b := range c.payments() {
			c.lands(b, 700_000)
		}
	}
	for _, f := range all {
		if got := c.s.Inflows.at(f.ID); got.State != InflowCredited {
			t.Errorf("%s units: state %d", f.Amount, got.State)
		}
	}
}

// A first sweep of SOL that never landed left nothing behind: the next one does. Seen failing
// with the rest taken for kept: a stranger's lamport would make every further sweep fail.
func TestSweepThatExpiredKeepsNothing(t *testing.T) {
	c := onFourChains(t)
	w := ethWallet(7)
	f := c.inflowTo(c.open(w), "sol", PurposeSupply, "20000000000")
	c.all(KindInflow, f)
	c.time(1000)
	b := c.payment()
	c.all(KindFinal, FinalFact{Batch: b.ID, Body: b.Newest().Body, Outcome: OutcomeExpired})
	c.time(5_000)
	o := c.s.Outflows.at(c.payment().Outflows[0])
	if o.Kind != OutflowSweep || o.Fee != fixed.New(rent) {
		t.Errorf("leaves %s at %+v", o.Fee, o)
	}
}

// One address of an account takes ICP and a token alike. Each goes its own way into its own pool, at its own
// ledger's fee, and what one has is no cover for the other.
func TestTokenBesideICP(t *testing.T) {
	c := onFourChains(t)
	lender, w := ethWallet(7), ethWallet(8)
	id := c.supplied(lender, "usdc.icp", "5000000000", tokenFee)
	at, _ := c.s.AddressOf(id, ICP, PurposeSupply)
	coins, tokens := c.inflowTo(id, "icp", PurposeSupply, "100000000000"), c.inflowTo(id, "usdc.icp", PurposeSupply, "7000000")
	if coins.Address != at.Address || tokens.Address != at.Address {
		t.Fatalf("%s and %s, want %s", coins.Address, tokens.Address, at.Address)
	}
	c.all(KindInflow, coins)
	c.all(KindInflow, tokens)
	c.time(1000)
	ledgers := map[string]Batch{}
	for _, b := range c.payments() {
		ledgers[b.Newest().Numbered.Token] = b
	}
	for token, want := range map[string]NumberedTx{"": {Amount: n("99999990000"), Fee: n("10000")}, ckUSDC: {Amount: n("6988000"), Fee: n("12000")}} {
		tx := ledgers[token].Newest().Numbered
		if tx == nil || tx.Owner.Path.Subaccount != at.Path.Subaccount || tx.Amount != want.Amount || tx.Fee != want.Fee || tx.To != tx.Owner.Address {
			t.Fatalf("ledger %q: %+v", token, tx)
		}
		c.lands(ledgers[token], 1)
	}
	for pool, want := range map[string]string{"icp": "99999990000", "usdc.icp": "5006976000"} {
		if got := c.s.Pools.at(pool).Cash; got != n(want) {
			t.Errorf("%s in the pool of %s, want %s", got, pool, want)
		}
	}

	// Borrowed, and paid to whom the token's ledger can have.
	id = c.supplied(w, "icp", "100000000000", icpFee)
	identifier := must(address.ParseICPAccount(payeeICP)).ID
	ask := func(to string) Code {
		g := c.s.Grammar()
		return c.ask(w, address.Command{
			Action: address.ActionBorrow, Amount: g.Amount("usdc.icp", "1000000000"), Pool: "usdc.icp",
			To: must(address.SplitCAIP10(icpCAIP2 + ":" + to)), MaxFee: g.Amount("usdc.icp", "50000"),
		})
	}
	if code := ask(identifier); code != DestinationRefused {
		t.Errorf("a token to an account identifier: %s", code)
	}
	if code := ask(ckUSDC); code != DestinationRefused {
		t.Errorf("a token to its own ledger: %s", code)
	}
	for _, own := range []string{at.Address, at.PaidAt()} {
		if code := ask(own); code != DestinationRefused {
			t.Errorf("to an address of ours, %s: %s", own, code)
		}
	}
	o := c.s.NextOutflow
	if code := ask(payeeICP); code != OK {
		t.Fatalf("borrow: %s", code)
	}
	c.time(1000)
	b := c.s.Batches.at(c.s.Outflows.at(o).Batch)
	if tx := b.Newest().Numbered; tx == nil || tx.Token != ckUSDC || tx.Amount != n("999988000") || tx.Fee != n("12000") {
		t.Fatalf("%+v", tx)
	}
	for asset, want := range map[string]string{"icp": "0", "usdc.icp": "1000000000"} {
		if a, _ := c.s.Asset(asset); payoutsOf(c.s).MostTaken(b, a) != n(want) {
			t.Errorf("it takes %s of %s", payoutsOf(c.s).MostTaken(b, a), asset)
		}
	}
	c.lands(b, tokenFee)

	// Repaid with the token, not with ICP.
	c.all(KindInflow, c.inflowTo(id, "usdc.icp", PurposeRepay, "1100000000"))
	c.time(1000)
	c.lands(c.payment(), tokenFee)
	if owed := c.s.Accounts.at(id).Position("usdc.icp").Debt; !owed.IsZero() {
		t.Errorf("still owes %s", owed)
	}
	if o := c.withdraws(w, "icp", "10000000000", identifier, "20000"); o.State != Planned {
		t.Errorf("ICP to an account identifier: %+v", o)
	}

	// A token pays its fee itself.
	custodyOf(c.s).SetHalt("icp", "coins are missing")
	if c.s.HaltOf("usdc.icp") != "" || c.s.HaltOf("icp") == "" {
		t.Errorf("halted: ICP %q, the token %q", c.s.HaltOf("icp"), c.s.HaltOf("usdc.icp"))
	}
}
