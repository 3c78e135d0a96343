package ledger_test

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
	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/decred/dcrd/dcrec/secp256k1/v4/ecdsa"
)

// Other tests reach these cases by writing to the state. These tests use only log entries, as a cluster does, because
// package recorded builds its logs from the entries of tests.

// quick makes votes and payout lists take effect within seconds.
func quick(g *Genesis) {
	Soon(g)
	p := &g.Params
	p.SetSeconds, p.LowerSeconds, p.StepSeconds, p.PayoutDelaySeconds = 5, 5, 5, 5
}

func coverCommand(c *Cluster, pool, units string) address.Command {
	return address.Command{Action: address.ActionCoverDeficit, Pool: pool, Amount: c.State.Grammar().Amount(pool, units)}
}

// This covers every rejection of a borrow that results from members' votes or attestations.
func TestBorrowRefusedAfterVotes(t *testing.T) {
	base, lender, borrower := Lent(t, quick)
	empty := ETHWallet(7)
	base.Open(empty)
	for name, tc := range map[string]struct {
		before func(*Cluster)
		by     *Wallet
		code   Code
	}{
		"a paused pool":    {func(c *Cluster) { c.Voted(StopProposal("usdt.eth", FlagPaused)) }, nil, Paused},
		"a frozen pool":    {func(c *Cluster) { c.Voted(StopProposal("usdt.eth", FlagFrozen)) }, nil, Frozen},
		"no borrowing":     {func(c *Cluster) { c.Voted(StopProposal("usdt.eth", FlagBorrowOff)) }, nil, BorrowDisabled},
		"none anywhere":    {func(c *Cluster) { c.Voted(StopProposal("", FlagBorrowOff)) }, nil, BorrowDisabled},
		"a cap":            {func(c *Cluster) { c.Voted(SetProposal("usdt.eth", "borrow_cap", "5")) }, nil, BorrowCap},
		"old prices":       {func(c *Cluster) { c.Tick(130_000) }, nil, PriceStale},
		"nothing supplied": {func(*Cluster) {}, &empty, NoCollateral},
		"borrowing on again": {func(c *Cluster) {
			c.Voted(StopProposal("", FlagBorrowOff))
			c.Voted(LiftProposal("", FlagBorrowOff))
		}, nil, OK},
	} {
		t.Run(name, func(t *testing.T) {
			c := base.Apart()
			c.T = t
			tc.before(c)
			by := borrower
			if tc.by != nil {
				by = *tc.by
			}
			if code := c.Ask(by, c.BorrowUSDT("1000000000")); code != tc.code {
				t.Errorf("%s, want %s", code, tc.code)
			}
		})
	}
	c := base.Apart()
	c.Voted(SetProposal("btc", "supply_cap", "5"))
	if code := c.Run(Command{Intent: lender.Sign(c.LoanText(lender, 5))}); code != SupplyCap {
		t.Errorf("a simple loan above the cap of its collateral: %s", code)
	}
}

// No liquidation is accepted on a price jump, or if it would leave the borrower worse off.
func TestLiquidationRefusedAfterVotes(t *testing.T) {
	c, lender, borrower := Lent(t, quick)
	c.Accepts(borrower, c.BorrowUSDT("37000000000"))
	c.Settle()
	c.Prices("4300000000000", "250000000000", "100000000")
	if code := c.Ask(lender, liquidateCommand(c, borrower, "10000000000", "", "0")); code != PriceSuspect {
		t.Errorf("after a jump: %s", code)
	}
	c, lender, borrower = dipped(t, "3800000000000", quick)
	c.Voted(SetProposal("", "not_closing", "true"))
	c.Refresh()
	if code := c.Ask(lender, liquidateCommand(c, borrower, "1000000000", "", "0")); code != NotClosing {
		t.Errorf("a part that lowers HF: %s", code)
	}
}

// This covers withdrawing from a pool with a deficit, covering the deficit, and socializing it by vote.
func TestDeficitByCommands(t *testing.T) {
	c, lender, borrower := dipped(t, "3000000000000", quick)
	if code := c.Ask(lender, coverCommand(c, "usdt.eth", "1000000")); code != NotAllowed {
		t.Errorf("not insurance: %s", code)
	}
	other := ETHWallet(8)
	id := c.Open(other)
	c.Deposit(id, "usdt.eth", PurposeSupply, "50000000000")
	insurance := slices.Sorted(slices.Values([]AccountID{id, AccountOf(c, borrower)}))
	c.Voted(SetProposal("", "insurance", strings.Join(insurance, ",")))
	c.Refresh()
	if code := c.Ask(other, coverCommand(c, "usdt.eth", "1000000")); code != NoDeficit {
		t.Errorf("no deficit: %s", code)
	}
	inheritDeficit(c, lender, borrower)
	if p := At(&c.State.Pools, "usdt.eth"); p.Deficit.IsZero() || !p.Frozen {
		t.Fatalf("deficit %s, frozen %v", p.Deficit, p.Frozen)
	}
	if code := c.Ask(lender, c.Payout(address.ActionWithdraw, "usdt.eth", "70000000000", PayeeETH, "10000000")); code != DeficitLimit {
		t.Errorf("more than the pool has for him: %s", code)
	}
	covered := c.Apart()
	if code := covered.Ask(other, coverCommand(c, "usdt.eth", "40000000000")); code != OK || !At(&covered.State.Pools, "usdt.eth").Deficit.IsZero() {
		t.Errorf("cover: %s, deficit %s", code, At(&covered.State.Pools, "usdt.eth").Deficit)
	}
	p := Proposal{Kind: ProposeSocialise, Text: "because", Pool: "usdt.eth"}
	c.Carried(p)
	if code := c.Yes(0, p); code != Timelock {
		t.Errorf("a second vote at once: %s", code)
	}
	c.Tick(6_000)
	for i := range 3 {
		if code := c.Yes(i, p); code != OK {
			t.Fatalf("second vote: %s", code)
		}
	}
	c.Tick(6_000)
	if q := At(&c.State.Pools, "usdt.eth"); !q.Deficit.IsZero() || !q.SupplyIndex.Less(fixed.Ray) {
		t.Fatalf("deficit %s, index %s", q.Deficit, q.SupplyIndex)
	}
}

// A quorum may attest more units than exist. An amount that overflows is rejected, or makes the entry BROKEN, which
// halts outflows but ends no process.
func TestMoreUnitsThanThereAre(t *testing.T) {
	c, _, _ := Lent(t)
	rich := ETHWallet(9)
	id := c.Open(rich)
	const most = "340282366920938463463374607431768211455"
	c.Deposit(id, "usdt.eth", PurposeSupply, most[:len(most)-1])
	c.Refresh()
	if code := c.Ask(rich, c.Payout(address.ActionBorrow, "btc", "1000000", PayeeBTC(1), "10000")); code != Arith {
		t.Errorf("worth more than can be said: %s", code)
	}
	c.All(KindInflow, c.InflowTo(id, "usdt.eth", PurposeSupply, most))
	c.Mine(Ethereum, 12)
	c.Settle() // gas for the sweep
	c.Tick(1000)
	b := c.Payment()
	c.All(KindSpent, c.SpentFact(b))
	c.Mine(Ethereum, 12)
	final := c.FinalFact(b, OutcomePaid)
	c.Some(2, KindFinal, final)
	if code := c.Say(2, KindFinal, final); code != Broken {
		t.Errorf("%s: %+v", code, c.Last.Events)
	}
}

// An insurance account that owes something covers nothing.
func TestIndebtedInsurance(t *testing.T) {
	c, lender, borrower := dipped(t, "3000000000000", quick)
	second := BTCWallet(8)
	id := c.Open(second)
	c.Deposit(id, "btc", PurposeSupply, "100000000")
	c.Refresh()
	c.Accepts(second, c.BorrowUSDT("1000000000"))
	c.Voted(SetProposal("", "insurance", id))
	c.Refresh()
	inheritDeficit(c, lender, borrower)
	if code := c.Ask(second, coverCommand(c, "usdt.eth", "1000000")); code != HasDebt {
		t.Error(code)
	}
}

// A pool's deficit is not socialized if its suppliers would have nothing left.
func TestInsolventPool(t *testing.T) {
	c := Running(t, quick, func(g *Genesis) { g.Params.DeviationBps = 10_000 })
	lender, borrower := BTCWallet(1), ETHWallet(2)
	c.Deposit(c.Open(lender), "btc", PurposeSupply, "100000000")
	c.Deposit(c.Open(borrower), "usdt.eth", PurposeSupply, "100000000000")
	c.Refresh()
	c.Accepts(borrower, c.Payout(address.ActionBorrow, "btc", "100000000", PayeeBTC(1), "10000"))
	c.Settle()
	c.Prices("5000000000000", "250000000000", "1000") // a hundred thousand tokens for a dollar
	liquidate := liquidateCommand(c, borrower, "max", "", "0")
	liquidate.Pool, liquidate.CollateralPool = "btc", "usdt.eth"
	liquidate.Amount, liquidate.MaxFee = c.State.Grammar().MaxAmount("btc"), c.State.Grammar().Amount("usdt.eth", "0")
	c.Accepts(lender, liquidate)
	if code := c.Propose(0, Proposal{Kind: ProposeSocialise, Text: "because", Pool: "btc"}); code != Insolvent {
		t.Errorf("%s: %+v", code, At(&c.State.Pools, "btc"))
	}
}

// These requests depend on a setting in the genesis or on the passage of time.
func TestRareRequests(t *testing.T) {
	c, lender, borrower := Lent(t, quick, func(g *Genesis) { g.Pools[1].SameAsset, g.Params.RepayGraceSec = true, 1800 })
	id := AccountOf(c, lender)
	c.Accepts(lender, c.BorrowUSDT("1000000000"))
	c.Settle()
	if code := c.Ask(lender, address.Command{Action: address.ActionRepayFromSupply, Pool: "usdt.eth", Amount: c.State.Grammar().Amount("usdt.eth", "400000000")}); code != OK {
		t.Errorf("repay from supply: %s", code)
	}
	f := c.InflowTo(id, "usdt.eth", PurposeRepay, "100000000")
	c.Some(3, KindRepaySeen, RepaySeenFact{Chain: f.Chain, ID: f.ID, Address: f.Address, Asset: f.Asset, Amount: f.Amount})

	c.Deposit(AccountOf(c, borrower), "btc", PurposeSupply, "5000") // below the minimum
	c.Deposit(AccountOf(c, borrower), "btc", PurposeSupply, "5000")
	if code := c.Ask(borrower, c.Payout(address.ActionClaim, "btc", "0", PayeeBTC(1), "4000")); code != OK {
		t.Errorf("claim: %s", code)
	}
	c.Settle()

	to := EthereumPayee(PayeeETH)
	for _, action := range []string{address.ActionAddPayoutAddress, address.ActionRemovePayoutAddress} {
		if code := payees(c, borrower, action, to); code != OK {
			t.Errorf("%s: %s", action, code)
		}
	}
	if code := c.Say(0, KindPause, Pause{Seconds: 600}); code != OK {
		t.Fatal(code)
	}
	c.Voted(Proposal{Kind: ProposeResume, Text: "because"})
}

// Each signature scheme opens an account, and is accepted again with the next nonce.
func TestEverySchemeThroughTheLog(t *testing.T) {
	const solana, icp = "solana:EtWTRABZaYq6iMfeYKouRu166VU2xqa1", "icp:test"
	c := Running(t, func(g *Genesis) { g.Wallets, g.Params.EIP712 = []string{icp, solana}, true })
	key := BTCWallet(1).Key
	edwards := ed25519.NewKeyFromSeed(SeedOf("wallet", 1))
	pub := edwards.Public().(ed25519.PublicKey)
	principal := func(head string, key []byte) (address.CAIP10, address.Extras) {
		der := append(unhex(t, head), key...)
		h := sha256.Sum224(der)
		return Must(address.ParseCAIP10(icp + ":" + address.Principal(append(h[:], 2)))), address.Extras{PublicKeyDER: der}
	}
	onSolana := Must(address.ParseCAIP10(solana + ":" + base58.Encode(pub)))
	envelope := func(parts ...[]byte) string {
		return base58.Encode(ed25519.Sign(edwards, append([]byte("\xffsolana offchain"), bytes.Join(parts, nil)...)))
	}
	size := func(text string) []byte { return binary.LittleEndian.AppendUint16(nil, uint16(len(text))) }
	domain := base58.Encode(SeedOf("domain", 0))
	ed, edExtras := principal("302a300506032b6570032100", pub)
	koblitz, koblitzExtras := principal("3056301006072a8648ce3d020106052b8104000a034200", key.PubKey().SerializeUncompressed())
	for scheme, by := range map[string]struct {
		id     address.CAIP10
		extras address.Extras
		sign   func(text string) string
	}{
		address.SchemeBIP322: {id: BTCWallet(3).ID, sign: func(text string) string { return BTCWallet(3).Sign(text).Signature }},
		address.SchemeEIP191: {id: ETHWallet(3).ID, sign: func(text string) string { return ETHWallet(3).Sign(text).Signature }},
		address.SchemeEIP712: {id: ETHWallet(4).ID, sign: func(text string) string { return signed712(ETHWallet(4), c, text).Signature }},
		address.SchemeBIP137: {id: BTCWallet(1).ID, sign: func(text string) string {
			digest := address.BIP137Digest([]byte(text))
			sig := ecdsa.SignCompact(key, digest[:], true)
			sig[0] += 8 // a segwit address
			return base64.StdEncoding.EncodeToString(sig)
		}},
		address.SchemeSolana: {id: onSolana, sign: func(text string) string { return base58.Encode(ed25519.Sign(edwards, []byte(text))) }},
		address.SchemeSolanaV0: {onSolana, address.Extras{ApplicationDomain: domain}, func(text string) string {
			return envelope([]byte{0}, SeedOf("domain", 0), []byte{1, 1}, pub, size(text), []byte(text))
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
		w := c.Apart()
		for _, action := range []string{address.ActionOpenAccount, address.ActionCancel} {
			text := w.Text(Wallet{ID: by.id}, address.Command{Action: action})
			in := &Intent{Scheme: scheme, Text: text, Signature: by.sign(text), Extras: by.extras}
			if code := w.Run(Command{Intent: in}); code != OK {
				t.Errorf("%s, %s: %s", scheme, action, code)
			}
		}
	}
}

// On Ethereum too, a payment is repriced when members attest that its fee is absurd, and canceled by their vote.
func TestEthereumReplacementsByCommands(t *testing.T) {
	c, _, _, b := Borrowed(t)
	c.All(KindFee, []FeeReport{{Chain: Ethereum, Rate: 5 * Gwei, Tip: 2 * Gwei}})
	c.Some(2, KindFeeAbsurd, FeeAbsurd{Batch: b.ID, Body: b.Newest().Body})
	c.Tick(1000)
	if _, a := c.Newest(b); (a.Kind == AttemptReprice) == c.State.Has(core.GasWindow) {
		t.Errorf("attempt %s after absurd fees", a.Kind)
	}
	c.Carried(ActProposal(ProposeCancel, OutflowAct{Batch: b.ID, Outcome: VoteRefund}))
	c.Tick(6_000)
	if _, a := c.Newest(b); a.Kind != AttemptCancel {
		t.Errorf("attempt %s after the vote", a.Kind)
	}
	c.All(KindFinal, c.FinalFact(At(&c.State.Batches, b.ID), OutcomeSelf))
}

// Two days pass. This covers loans with too little collateral or none, an account that was never funded, and insurance.
func TestDaysByCommands(t *testing.T) {
	c, lender, borrower := Lent(t, quick, func(g *Genesis) { g.Params.LoanWindowSeconds = 600 })
	c.Accepts(borrower, c.BorrowUSDT("37000000000"))
	c.Settle()
	c.Voted(SetProposal("", "insurance", AccountOf(c, lender)))
	idle := c.Open(ETHWallet(31))
	short, empty := openLoan(c, BTCWallet(50), 0), openLoan(c, BTCWallet(51), 0)
	sendBTC(c, short, "50000000")
	c.Mine(Bitcoin, 12)
	c.Pass(700)
	beat(c)
	if l := c.Loan(short); l.Phase != LoanReturned {
		t.Errorf("a loan with too few coins: %+v", l)
	}
	c.Settle()
	c.Pass(43_200)
	beat(c)
	if p := At(&c.State.Pools, "usdt.eth"); !p.Uninsured.IsZero() && p.Uninsured == p.TreasuryShares {
		t.Errorf("nothing of %s was swept", p.TreasuryShares)
	}
	c.Pass(50 * 3_600)
	beat(c)
	if LendingOf(c.State).Accounts.Has(idle) || Has(&c.State.Loans, empty) {
		t.Error("what nobody paid for is still there")
	}
}

// A foreign transaction consumes the anchor of a pending payout.
func TestAnchorConsumedByCommands(t *testing.T) {
	c, _, o, b := PlannedWithdrawal(t)
	c.All(KindForeign, ForeignFact{Chain: Bitcoin, Resource: b.Anchor, TxID: "thief", Height: At(&c.State.Tips, Bitcoin).Height, Block: "b"})
	if got := At(&c.State.Outflows, o.ID).State; got != Hold || c.State.HaltCause("") == "" {
		t.Errorf("outflow %s, halt %q", got, c.State.HaltCause(""))
	}
}

// A deposit is reversed after the payout that it funded became final.
func TestSpentDepositIsUndoneByCommands(t *testing.T) {
	c, w, f := deposited(t, PurposeSupply)
	c.Mine(Bitcoin, 6)
	c.WithdrawBTC(w, "140000000") // more than is there without it
	c.Tick(1000)
	b := c.Payment()
	c.All(KindSpent, c.SpentFact(b))
	c.All(KindFinal, c.FinalFact(b, OutcomePaid))
	c.Undo(f)
	if !strings.Contains(c.State.HaltCause(""), f.ID) {
		t.Errorf("halt %q", c.State.HaltCause(""))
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
	if !slices.ContainsFunc(c.Emitted, func(e Event) bool { return e.Name == "change-void" }) {
		t.Errorf("changes %+v", c.State.Changes)
	}
}
