package ledger

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"slices"
	"strings"
	"testing"

	"github.com/btcsuite/btcd/btcutil/base58"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/decred/dcrd/dcrec/secp256k1/v4/ecdsa"
)

// What other tests reach by writing to the state, these reach by commands alone, as a
// cluster does: the recorded logs (package recorded) are made of what tests tell.

// quick is for clusters whose votes and lists take effect within seconds.
func quick(g *Genesis) {
	soon(g)
	p := &g.Params
	p.SetSeconds, p.LowerSeconds, p.StepSeconds, p.PayoutDelaySeconds = 5, 5, 5, 5
}

// apart is a copy that goes its own way.
func (c *cluster) apart() *cluster {
	w := *c
	w.s = c.s.View()
	return &w
}

// voted has a proposal carried and waits until it takes effect.
func (c *cluster) voted(p Proposal) {
	c.t.Helper()
	c.carried(p)
	if c.s.Ballots.has(p.Hash().String()) {
		c.tick(6_000)
	}
	if d := c.lastDecided(); d.Proposal.Hash() != p.Hash() || d.How != DecidedDone {
		c.t.Fatalf("%+v: %s %s", p, d.How, d.Code)
	}
}

func (c *cluster) cover(pool, units string) address.Command {
	return address.Command{Action: address.ActionCoverDeficit, Pool: pool, Amount: c.s.Grammar().Amount(pool, units)}
}

// settle has all payments planned and made.
func (c *cluster) settle() {
	c.t.Helper()
	c.tick(1000)
	for _, b := range c.payments() {
		c.pay(b)
	}
}

// Every refusal of a borrow that stands on what members voted or said.
func TestBorrowRefusedAfterVotes(t *testing.T) {
	base, lender, borrower := lent(t, quick)
	empty := ethWallet(7)
	base.open(empty)
	for name, tc := range map[string]struct {
		before func(*cluster)
		by     *wallet
		code   Code
	}{
		"a paused pool":    {func(c *cluster) { c.voted(stop("usdt.eth", FlagPaused)) }, nil, Paused},
		"a frozen pool":    {func(c *cluster) { c.voted(stop("usdt.eth", FlagFrozen)) }, nil, Frozen},
		"no borrowing":     {func(c *cluster) { c.voted(stop("usdt.eth", FlagBorrowOff)) }, nil, BorrowDisabled},
		"none anywhere":    {func(c *cluster) { c.voted(stop("", FlagBorrowOff)) }, nil, BorrowDisabled},
		"a cap":            {func(c *cluster) { c.voted(setting1("usdt.eth", "borrow_cap", "5")) }, nil, BorrowCap},
		"old prices":       {func(c *cluster) { c.tick(130_000) }, nil, PriceStale},
		"nothing supplied": {func(*cluster) {}, &empty, NoCollateral},
		"borrowing on again": {func(c *cluster) {
			c.voted(stop("", FlagBorrowOff))
			c.voted(lift("", FlagBorrowOff))
		}, nil, OK},
	} {
		t.Run(name, func(t *testing.T) {
			c := base.apart()
			c.t = t
			tc.before(c)
			by := borrower
			if tc.by != nil {
				by = *tc.by
			}
			if code := c.ask(by, c.borrowUSDT("1000000000")); code != tc.code {
				t.Errorf("%s, want %s", code, tc.code)
			}
		})
	}
	c := base.apart()
	c.voted(setting1("btc", "supply_cap", "5"))
	if code := c.run(Command{Intent: lender.sign(c.loanText(lender, 5))}); code != SupplyCap {
		t.Errorf("a simple loan above the cap of its collateral: %s", code)
	}
}

// A jump of prices that no one liquidates on, and a liquidation that would leave its
// borrower worse off.
func TestLiquidationRefusedAfterVotes(t *testing.T) {
	c, lender, borrower := lent(t, quick)
	c.accepts(borrower, c.borrowUSDT("37000000000"))
	c.settle()
	c.prices("4300000000000", "250000000000", "100000000")
	if code := c.ask(lender, c.liquidate(borrower, "10000000000", "", "0")); code != PriceSuspect {
		t.Errorf("after a jump: %s", code)
	}
	c, lender, borrower = dipped(t, "3800000000000", quick)
	c.voted(setting1("", "not_closing", "true"))
	c.refresh()
	if code := c.ask(lender, c.liquidate(borrower, "1000000000", "", "0")); code != NotClosing {
		t.Errorf("a part that lowers HF: %s", code)
	}
}

// A pool that lost: who may leave, who may cover, and what a vote spreads.
func TestDeficitByCommands(t *testing.T) {
	c, lender, borrower := dipped(t, "3000000000000", quick)
	if code := c.ask(lender, c.cover("usdt.eth", "1000000")); code != NotAllowed {
		t.Errorf("not insurance: %s", code)
	}
	other := ethWallet(8)
	id := c.open(other)
	c.deposit(id, "usdt.eth", PurposeSupply, "50000000000")
	insurance := slices.Sorted(slices.Values([]AccountID{id, accountOf(c, borrower)}))
	c.voted(setting1("", "insurance", strings.Join(insurance, ",")))
	c.refresh()
	if code := c.ask(other, c.cover("usdt.eth", "1000000")); code != NoDeficit {
		t.Errorf("no deficit: %s", code)
	}
	c.inheritDeficit(lender, borrower)
	if p := c.s.Pools.at("usdt.eth"); p.Deficit.IsZero() || !p.Frozen {
		t.Fatalf("deficit %s, frozen %v", p.Deficit, p.Frozen)
	}
	if code := c.ask(lender, c.payout(address.ActionWithdraw, "usdt.eth", "70000000000", payeeETH, "10000000")); code != DeficitLimit {
		t.Errorf("more than the pool has for him: %s", code)
	}
	covered := c.apart()
	if code := covered.ask(other, c.cover("usdt.eth", "40000000000")); code != OK || !covered.s.Pools.at("usdt.eth").Deficit.IsZero() {
		t.Errorf("cover: %s, deficit %s", code, covered.s.Pools.at("usdt.eth").Deficit)
	}
	p := Proposal{Kind: ProposeSocialise, Text: "because", Pool: "usdt.eth"}
	c.carried(p)
	if code := c.yes(0, p); code != Timelock {
		t.Errorf("a second vote at once: %s", code)
	}
	c.tick(6_000)
	for i := range 3 {
		if code := c.yes(i, p); code != OK {
			t.Fatalf("second vote: %s", code)
		}
	}
	c.tick(6_000)
	if q := c.s.Pools.at("usdt.eth"); !q.Deficit.IsZero() || !q.SupplyIndex.Less(fixed.Ray) {
		t.Fatalf("deficit %s, index %s", q.Deficit, q.SupplyIndex)
	}
}

// A quorum may say that more came than there is. What cannot be counted is refused, or
// breaks the command, which halts outflows and ends no process.
func TestMoreUnitsThanThereAre(t *testing.T) {
	c, _, _ := lent(t)
	rich := ethWallet(9)
	id := c.open(rich)
	const most = "340282366920938463463374607431768211455"
	c.deposit(id, "usdt.eth", PurposeSupply, most[:len(most)-1])
	c.refresh()
	if code := c.ask(rich, c.payout(address.ActionBorrow, "btc", "1000000", payeeBTC(1), "10000")); code != Arith {
		t.Errorf("worth more than can be said: %s", code)
	}
	c.all(KindInflow, c.inflowTo(id, "usdt.eth", PurposeSupply, most))
	c.mine(Ethereum, 12)
	c.settle() // gas for the sweep
	c.tick(1000)
	b := c.payment()
	c.all(KindSpent, c.spentFact(b))
	c.mine(Ethereum, 12)
	final := c.finalFact(b, OutcomePaid)
	c.some(2, KindFinal, final)
	if code := c.say(2, KindFinal, final); code != Broken {
		t.Errorf("%s: %+v", code, c.last.Events)
	}
}

// An insurance account that owes something covers nothing.
func TestIndebtedInsurance(t *testing.T) {
	c, lender, borrower := dipped(t, "3000000000000", quick)
	second := btcWallet(8)
	id := c.open(second)
	c.deposit(id, "btc", PurposeSupply, "100000000")
	c.refresh()
	c.accepts(second, c.borrowUSDT("1000000000"))
	c.voted(setting1("", "insurance", id))
	c.refresh()
	c.inheritDeficit(lender, borrower)
	if code := c.ask(second, c.cover("usdt.eth", "1000000")); code != HasDebt {
		t.Error(code)
	}
}

// A pool whose suppliers would have nothing left is not socialised.
func TestInsolventPool(t *testing.T) {
	c := running(t, quick, func(g *Genesis) { g.Params.DeviationBps = 10_000 })
	lender, borrower := btcWallet(1), ethWallet(2)
	c.deposit(c.open(lender), "btc", PurposeSupply, "100000000")
	c.deposit(c.open(borrower), "usdt.eth", PurposeSupply, "100000000000")
	c.refresh()
	c.accepts(borrower, c.payout(address.ActionBorrow, "btc", "100000000", payeeBTC(1), "10000"))
	c.settle()
	c.prices("5000000000000", "250000000000", "1000") // a hundred thousand tokens for a dollar
	liquidate := c.liquidate(borrower, "max", "", "0")
	liquidate.Pool, liquidate.CollateralPool = "btc", "usdt.eth"
	liquidate.Amount, liquidate.MaxFee = c.s.Grammar().MaxAmount("btc"), c.s.Grammar().Amount("usdt.eth", "0")
	c.accepts(lender, liquidate)
	if code := c.propose(0, Proposal{Kind: ProposeSocialise, Text: "because", Pool: "btc"}); code != Insolvent {
		t.Errorf("%s: %+v", code, c.s.Pools.at("btc"))
	}
}

// Requests that need what genesis or time must bring.
func TestRareRequests(t *testing.T) {
	c, lender, borrower := lent(t, quick, func(g *Genesis) { g.Pools[1].SameAsset, g.Params.RepayGraceSec = true, 1800 })
	id := accountOf(c, lender)
	c.accepts(lender, c.borrowUSDT("1000000000"))
	c.settle()
	if code := c.ask(lender, address.Command{Action: address.ActionRepayFromSupply, Pool: "usdt.eth", Amount: c.s.Grammar().Amount("usdt.eth", "400000000")}); code != OK {
		t.Errorf("repay from supply: %s", code)
	}
	f := c.inflowTo(id, "usdt.eth", PurposeRepay, "100000000")
	c.some(3, KindRepaySeen, RepaySeenFact{Chain: f.Chain, ID: f.ID, Address: f.Address, Asset: f.Asset, Amount: f.Amount})

	c.deposit(accountOf(c, borrower), "btc", PurposeSupply, "5000") // below the minimum
	c.deposit(accountOf(c, borrower), "btc", PurposeSupply, "5000")
	if code := c.ask(borrower, c.payout(address.ActionClaim, "btc", "0", payeeBTC(1), "4000")); code != OK {
		t.Errorf("claim: %s", code)
	}
	c.settle()

	to := payee(payeeETH)
	for _, action := range []string{address.ActionAddPayoutAddress, address.ActionRemovePayoutAddress} {
		if code := c.payees(borrower, action, to); code != OK {
			t.Errorf("%s: %s", action, code)
		}
	}
	if code := c.say(0, KindPause, Pause{Seconds: 600}); code != OK {
		t.Fatal(code)
	}
	c.voted(Proposal{Kind: ProposeResume, Text: "because"})
}

// Each scheme opens an account and is heard again under the next nonce.
func TestEverySchemeThroughTheLog(t *testing.T) {
	const solana, icp = "solana:EtWTRABZaYq6iMfeYKouRu166VU2xqa1", "icp:test"
	c := running(t, func(g *Genesis) { g.Wallets, g.Params.EIP712 = []string{icp, solana}, true })
	key := btcWallet(1).key
	edwards := ed25519.NewKeyFromSeed(seedOf("wallet", 1))
	pub := edwards.Public().(ed25519.PublicKey)
	principal := func(head string, key []byte) (address.CAIP10, address.Extras) {
		der := append(unhex(t, head), key...)
		h := sha256.Sum224(der)
		return must(address.ParseCAIP10(icp + ":" + address.Principal(append(h[:], 2)))), address.Extras{PublicKeyDER: der}
	}
	onSolana := must(address.ParseCAIP10(solana + ":" + base58.Encode(pub)))
	envelope := func(parts ...[]byte) string {
		return base58.Encode(ed25519.Sign(edwards, append([]byte("\xffsolana offchain"), bytes.Join(parts, nil)...)))
	}
	size := func(text string) []byte { return binary.LittleEndian.AppendUint16(nil, uint16(len(text))) }
	domain := base58.Encode(seedOf("domain", 0))
	ed, edExtras := principal("302a300506032b6570032100", pub)
	koblitz, koblitzExtras := principal("3056301006072a8648ce3d020106052b8104000a034200", key.PubKey().SerializeUncompressed())
	for scheme, by := range map[string]struct {
		id     address.CAIP10
		extras address.Extras
		sign   func(text string) string
	}{
		address.SchemeBIP322: {id: btcWallet(3).id, sign: func(text string) string { return btcWallet(3).sign(text).Signature }},
		address.SchemeEIP191: {id: ethWallet(3).id, sign: func(text string) string { return ethWallet(3).sign(text).Signature }},
		address.SchemeEIP712: {id: ethWallet(4).id, sign: func(text string) string { return ethWallet(4).signed712(c, text).Signature }},
		address.SchemeBIP137: {id: btcWallet(1).id, sign: func(text string) string {
			digest := address.BIP137Digest([]byte(text))
			sig := ecdsa.SignCompact(key, digest[:], true)
			sig[0] += 8 // a segwit address
			return base64.StdEncoding.EncodeToString(sig)
		}},
		address.SchemeSolana: {id: onSolana, sign: func(text string) string { return base58.Encode(ed25519.Sign(edwards, []byte(text))) }},
		address.SchemeSolanaV0: {onSolana, address.Extras{ApplicationDomain: domain}, func(text string) string {
			return envelope([]byte{0}, seedOf("domain", 0), []byte{1, 1}, pub, size(text), []byte(text))
		}},
		address.SchemeSolanaV1: {id: onSolana, sign: func(text string) string { return envelope([]byte{1, 1}, pub, []byte(text)) }},
		address.SchemeSolanaLedger: {id: onSolana, sign: func(text string) string {
			return envelope([]byte{0, 1}, size(text), []byte(text))
		}},
		address.SchemeICEd25519: {ed, edExtras, func(text string) string { return hex.EncodeToString(ed25519.Sign(edwards, []byte(text))) }},
		address.SchemeICSecp256k1: {koblitz, koblitzExtras, func(text string) string {
			digest := sha256.Sum256([]byte(text))
			return hex.EncodeToString(ecdsa.SignCompact(key, digest[:], false)[1:])
		}},
	} {
		w := c.apart()
		for _, action := range []string{address.ActionOpenAccount, address.ActionCancel} {
			text := w.text(wallet{id: by.id}, address.Command{Action: action})
			in := &Intent{Scheme: scheme, Text: text, Signature: by.sign(text), Extras: by.extras}
			if code := w.run(Command{Intent: in}); code != OK {
				t.Errorf("%s, %s: %s", scheme, action, code)
			}
		}
	}
}

// On Ethereum too a payment is priced anew when members find its fee absurd, and
// cancelled when they vote for it.
func TestEthereumReplacementsByCommands(t *testing.T) {
	c, _, _, b := borrowed(t)
	c.all(KindFee, []FeeReport{{Chain: Ethereum, Rate: 5 * gweiCore, Tip: 2 * gweiCore}})
	c.some(2, KindFeeAbsurd, FeeAbsurd{Batch: b.ID, Body: b.Newest().Body})
	c.tick(1000)
	if _, a := c.newest(b); a.Kind != AttemptReprice {
		t.Errorf("attempt %s after absurd fees", a.Kind)
	}
	c.carried(act(ProposeCancel, OutflowAct{Batch: b.ID, Outcome: VoteRefund}))
	c.tick(6_000)
	if _, a := c.newest(b); a.Kind != AttemptCancel {
		t.Errorf("attempt %s after the vote", a.Kind)
	}
	c.all(KindFinal, c.finalFact(c.s.Batches.at(b.ID), OutcomeSelf))
}

// pass lets ledger time go on by much, a sixteenth of what is left with each clock.
func (c *cluster) pass(seconds uint64) {
	c.t.Helper()
	for end := c.s.Millis + seconds*1000; c.s.Millis < end; {
		c.some(3, KindClock, Clock{Millis: end})
	}
	c.all(KindClock, Clock{Millis: c.s.Millis})
	c.all(KindFee, []FeeReport{{Chain: Bitcoin, Rate: 2_000}, {Chain: Ethereum, Rate: gweiCore, Tip: gweiCore}})
	c.refresh()
}

// Two days and what they bring: loans whose coins were too few or never came, an account
// that nobody paid for, insurance.
func TestDaysByCommands(t *testing.T) {
	c, lender, borrower := lent(t, quick, func(g *Genesis) { g.Params.LoanWindowSeconds = 600 })
	c.accepts(borrower, c.borrowUSDT("37000000000"))
	c.settle()
	c.voted(setting1("", "insurance", accountOf(c, lender)))
	idle := c.open(ethWallet(31))
	short, empty := c.openLoan(btcWallet(50), 0), c.openLoan(btcWallet(51), 0)
	c.send(short, "50000000")
	c.mine(Bitcoin, 12)
	c.pass(700)
	c.beat()
	if l := c.loan(short); l.Phase != LoanReturned {
		t.Errorf("a loan with too few coins: %+v", l)
	}
	c.settle()
	c.pass(43_200)
	c.beat()
	if p := c.s.Pools.at("usdt.eth"); !p.Uninsured.IsZero() && p.Uninsured == p.TreasuryShares {
		t.Errorf("nothing of %s was swept", p.TreasuryShares)
	}
	c.pass(50 * 3_600)
	c.beat()
	if c.s.Accounts.has(idle) || c.s.Loans.has(empty) {
		t.Error("what nobody paid for is still there")
	}
}

// A stranger's transaction takes the anchor of a payout that is under way.
func TestAnchorConsumedByCommands(t *testing.T) {
	c, _, o, b := planned(t)
	c.all(KindForeign, ForeignFact{Chain: Bitcoin, Resource: b.Anchor, TxID: "thief", Height: c.s.Tips.at(Bitcoin).Height, Block: "b"})
	if got := c.s.Outflows.at(o.ID).State; got != Hold || c.s.OutflowsHalt == "" {
		t.Errorf("outflow %s, halt %q", got, c.s.OutflowsHalt)
	}
}

// A deposit leaves the chain after what it paid for was final.
func TestSpentDepositIsUndoneByCommands(t *testing.T) {
	c, w, f := deposited(t, PurposeSupply)
	c.withdrawBTC(w, "140000000") // more than is there without it
	c.tick(1000)
	b := c.payment()
	c.all(KindSpent, c.spentFact(b))
	c.all(KindFinal, c.finalFact(b, OutcomePaid))
	c.undo(f)
	if !strings.Contains(c.s.OutflowsHalt, f.ID) {
		t.Errorf("halt %q", c.s.OutflowsHalt)
	}
}

// Of two changes that were decided, the first makes the second impossible.
func TestChangeIsVoidByCommands(t *testing.T) {
	c := seated(t)
	target := c.members()[3]
	others := c.members(target)
	c.decide(seatProposal(ProposeEvict, Seats{Out: target, Row: c.row(3, 0, 2, 2)}), others)
	c.decide(seatProposal(ProposeRefresh, Seats{Row: c.row(4, 1, 3, 3)}), c.members())
	c.wait(6_000)
	c.reshare()
	c.inForce(others)
	c.proveTests()
	c.wait(10_000)
	if !slices.ContainsFunc(c.emitted, func(e Event) bool { return e.Name == "change-void" }) {
		t.Errorf("changes %+v", c.s.Changes)
	}
}
