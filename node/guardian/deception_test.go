package guardian

import (
	"encoding/hex"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// In these tests a quorum of members uses true facts, their timing or a vote to hide a loss.

// quietMinute publishes a new root without any attestation about the chains.
func (c *servedCluster) quietMinute() {
	c.t.Helper()
	c.Tick(60_000)
	c.publish()
}

// withEthereumFunds returns a guardian whose snapshot has swept deposits of ether and of a token.
func (c *servedCluster) withEthereumFunds() *Guardian {
	c.t.Helper()
	g, _, account := c.funded()
	c.deposit(account, "eth", "100000000000000000000")
	c.deposit(account, "usdt.eth", "50000000000")
	for range 5 {
		c.minute()
	}
	if r := c.advances(g); r.Claims < 699_000_000 {
		c.t.Fatalf("the claims are %d sats", r.Claims)
	}
	return g
}

// awaitBatch runs the cluster until an outflow of an asset from an address is planned.
func (c *servedCluster) awaitBatch(asset, from string) ledger.Batch {
	c.t.Helper()
	for range 40 {
		for _, b := range c.Live() {
			if b.Kind != ledger.BatchPay {
				continue
			}
			if o, _ := c.State.Outflows.Get(b.Outflows[0]); o.Asset == asset && o.From == from {
				return b
			}
		}
		c.round()
		c.Tick(15_000)
	}
	c.t.Fatalf("no outflow of %s from %s was planned", asset, from)
	return ledger.Batch{}
}

func TestADepositThatIsAttestedAfterItsTheftIsALoss(t *testing.T) {
	c := newServedCluster(t)
	g, _, account := c.funded()
	bitcoin, f := c.chains[ledger.Bitcoin], c.Inflow(account, "btc", oneBitcoin, "b")
	f.ID = c.deposit(account, "btc", oneBitcoin)
	bitcoin.Mine(1)
	bitcoin.Foreign(f.ID)
	bitcoin.Mine(200)
	c.advances(g)
	c.All(ledger.KindInflow, f)
	c.quietMinute()
	if r := c.look(g); r.Theft == nil || r.Claims != 100_000_000 {
		t.Errorf("a coin that was spent a day ago enters the books: %+v", r)
	}
}

func TestAnOldDepositCannotBeFalselyReversed(t *testing.T) {
	c := newServedCluster(t)
	g, _, _ := c.funded()
	c.chains[ledger.Bitcoin].Mine(200)
	c.advances(g)
	in := c.State.RecentInflows(ledger.Bitcoin)[0]
	c.All(ledger.KindReversed, ledger.ReversedFact{ID: in.ID, Block: in.Block})
	c.quietMinute()
	c.stops(g, "the reversal of deposit")
}

func TestARootWithAFactThatWasTakenBackNeverBecomesTheBooks(t *testing.T) {
	c := newServedCluster(t)
	g, _, account := c.funded()
	f := c.Inflow(account, "btc", oneBitcoin, "b")
	c.All(ledger.KindInflow, f)
	c.quietMinute()
	c.stops(g, "does not confirm deposit")
	c.All(ledger.KindReversed, ledger.ReversedFact{ID: f.ID, Block: f.Block})
	c.oracle["btc"] = 53_000 // The guardian has to fall back to an older root.
	c.minute()
	for _, g := range []*Guardian{g, c.reopen(g)} {
		if r := c.stops(g, "price of BTC"); r.Claims != 100_000_000 {
			t.Fatalf("the books have an invented deposit: %+v", r)
		}
	}
	c.oracle["btc"] = 50_000
	c.minute()
	c.advances(g)
}

func TestACoinInCustodyCannotBeCreditedAsADeposit(t *testing.T) {
	c := newServedCluster(t)
	g, w, account := c.funded()
	c.withdraw(w)
	c.minute()
	c.minute()
	before := c.advances(g)
	f := c.Inflow(account, "btc", oneBitcoin, "b")
	for id := range c.State.Coins.All() {
		if c.State.Unspent(id) && !c.State.Counted(id) {
			f.ID = id
		}
	}
	c.All(ledger.KindInflow, f)
	c.quietMinute()
	if r := c.look(g); r.Claims != before.Claims || r.Alarm+r.Waiting == "" {
		t.Errorf("the change of a payout is credited: %+v", r)
	}
}

// The solvency check leaves out whatever arrived above its block, so the swept funds would never be missed.
func TestAnOutcomeInAFutureBlockStopsTheBooks(t *testing.T) {
	c := newServedCluster(t)
	g, _, account := c.funded()
	c.distort = func(body any) any {
		if f, ok := body.(ledger.FinalFact); ok {
			f.Height += 1_000_000
			return f
		}
		return body
	}
	c.deposit(account, "usdt.eth", "50000000000")
	for range 4 {
		c.minute()
	}
	c.stops(g, "does not confirm the outcome")
}

func TestAVoteThatASweepWasPaidIsDisputed(t *testing.T) {
	c := newServedCluster(t, func(g *ledger.Genesis) { g.Params.LiftSeconds = 1 })
	g, _, account := c.funded()
	f := c.Inflow(account, "usdt.eth", "50000000000", "b")
	c.All(ledger.KindInflow, f)
	b := c.awaitBatch("usdt.eth", f.Address)
	c.All(ledger.KindFinal, ledger.FinalFact{Batch: b.ID, Body: b.Newest().Body, Outcome: ledger.OutcomeUnclear, TxID: "t", Height: f.Height, Block: "b"})
	c.vote(ledger.Proposal{Kind: ledger.ProposeLeaveHold, Text: "it has arrived", Act: &ledger.OutflowAct{
		Batch: b.ID, Body: b.Newest().Body, Outcome: ledger.VotePaid, TxID: "t", Height: f.Height + 1_000_000,
	}})
	c.quietMinute()
	if in, _ := c.State.Inflows.Get(f.ID); in.State != ledger.InflowCredited {
		t.Fatalf("the invented deposit is in state %v", in.State)
	}
	c.stops(g, "dispute: the members voted")
}

func TestALogWithoutCertifiedRootsRaisesAnAlarm(t *testing.T) {
	c := newServedCluster(t)
	g, _, _ := c.funded()
	var r Report
	for range 5 {
		c.Tick(10 * 60_000)
		p := c.nextPage()
		p.Certificate.Approval.Root = ledger.Hash{1}
		p.Certificate = signedBy(c.Keys[:3], p.Certificate.Approval)
		c.ok(c.log.Append(p))
		c.set(func() { c.time = ledgerTime(c.State) })
		r = c.look(g)
	}
	if !strings.Contains(r.Alarm, "no newer state root") {
		t.Errorf("the books have stopped without an alarm: %+v", r)
	}
	c.minute()
	c.advances(g)
}

func TestAnOldGenesisDoesNotMakeAForgedSnapshotTrusted(t *testing.T) {
	c := newServedCluster(t, func(g *ledger.Genesis) { g.Version = 3 })
	c.funded()
	forged := c.puppetSnapshot()
	c.set(func() { c.noLog, c.snapshot = true, forged })
	newcomer := c.guardian()
	if r, err := newcomer.Look(t.Context()); err == nil || newcomer.Books() != nil {
		t.Errorf("a new guardian takes the forged snapshot: %+v", r)
	}
}

func TestAKeyRotationIsNoLoss(t *testing.T) {
	c := newServedCluster(t)
	g := c.withEthereumFunds()
	late := c.guardian()
	c.advances(late)
	old, _ := c.State.Vault(ledger.Ethereum, address.RoleHot)
	c.Rekey()
	rotated := c.State.Frozen()
	for range 32 {
		c.round()
		c.Tick(15_000)
		c.publish()
		if r := c.look(g); r.Alarm != "" {
			t.Fatalf("an alarm during the moves: %+v", r)
		}
	}
	if unmoved := c.State.Unmoved(); len(unmoved) > 0 {
		t.Fatalf("funds are still under the old keys on %v", unmoved)
	}
	c.minute()
	c.advances(g)
	c.advances(late)

	// Beside a shortage, the old key's use is a loss as long as the snapshot has funds under it.
	for books, want := range map[*ledger.State]int{rotated: 2, g.books: 1} {
		s := survey{chain: ledger.Ethereum, books: books, state: c.State, losses: []loss{{Theft: Theft{Asset: "usdt.eth"}}}}
		s.seen.Spends = []chains.SeenSpend{{Anchor: old.Address + ":9", Foreign: true, Final: true}}
		if s.findSpends(s.view()); len(s.losses) != want {
			t.Errorf("losses with the snapshot at height %d: %v", books.Height, s.losses)
		}
	}
}

func TestAPlannedMoveHidesNoTheft(t *testing.T) {
	c := newServedCluster(t)
	g := c.withEthereumFunds()
	vault, _ := c.State.Vault(ledger.Ethereum, address.RoleHot)
	c.Rekey()
	move := c.awaitBatch("usdt.eth", vault.Address)
	c.quietMinute()
	c.advances(g)
	ethereum := c.chains[ledger.Ethereum]
	ethereum.Foreign(move.Anchor)
	ethereum.Rob(vault.Address, "usdt.eth", ethereum.Balance(vault.Address, "usdt.eth"))
	ethereum.Mine(5)
	c.quietMinute()
	if r := c.look(g); r.Theft == nil {
		t.Errorf("the vault was emptied with the nonce of its move: %+v", r)
	}
}

func TestATheftAtARetiredVaultThatMembersAttestIsStillFound(t *testing.T) {
	w := newVigil(t)
	old := w.hot(ledger.Ethereum)
	w.Rekey()
	w.snapshot()
	ethereum := w.chains[ledger.Ethereum]
	ethereum.Foreign(old + ":0")
	ethereum.Rob(old, "usdt.eth", w.View().Books("usdt.eth"))
	w.mine()
	w.Say(ledger.KindForeign, ledger.ForeignFact{Chain: ledger.Ethereum, Resource: old + ":0", TxID: "thief", Height: ethereum.Height() - 6, Block: "block"})
	w.deliverLog()
	if theft := w.expectTheft(""); theft.Coin != old+":0" {
		t.Errorf("evidence: %+v", theft)
	}
}

func TestAPayoutThatIsNeverSentHidesNoShortage(t *testing.T) {
	w := newVigil(t)
	w.withdraw("icp", vigilICPPayee, 20_000_000)
	w.Tick(disputeAfter)
	w.deliverLog()
	w.expect(verdictSound, "")
	w.rob("icp", fixed.New(5_000_000))
	w.expectUnproven("of icp are missing")
}

func TestALargerPayoutDoesNotWithdrawEvidenceOfAShortage(t *testing.T) {
	w := newVigil(t)
	w.rob("icp", fixed.New(5_000_000))
	w.attestHeights()
	w.deliverLog()
	found := w.expectTheft("of icp are missing").Found
	b := w.withdraw("icp", vigilICPPayee, 20_000_000)
	w.deliverLog()
	w.expect(verdictTheft, "of icp are missing")

	icp := w.chains[ledger.ICP]
	icp.spends = []chains.SeenSpend{{Anchor: b.Anchor, Batch: b.ID, Height: icp.Height() + 1, Final: true, Outcome: ledger.OutcomePaid}}
	w.rob("icp", fixed.New(20_000_000))
	w.elapse()
	if theft := w.expect(verdictTheft, "of icp are missing").theft; !theft.Found.Equal(found) {
		t.Errorf("the notice period began again at %s", theft.Found)
	}
	w.expectRefusal("")

	icp.Deposit(w.hot(ledger.ICP), "icp", fixed.New(5_000_000))
	w.mine()
	w.expect(verdictSound, "")
}

func TestAcceptKeepsEvidenceWhileCoinsAreMissing(t *testing.T) {
	c := newServedCluster(t)
	g, _, _ := c.funded()
	c.chains[ledger.Bitcoin].Foreign(c.State.RecentInflows(ledger.Bitcoin)[0].ID)
	c.minute()
	c.minute()
	r := c.look(g)
	if r.Theft == nil {
		t.Fatalf("no theft: %+v", r)
	}
	c.ok(g.Accept(t.Context(), r.NewestRoot))
	for range 2 {
		c.minute()
		if r := c.look(g); r.Theft == nil || g.maySlash() != nil {
			t.Fatalf("the evidence does not outlast a root that has booked the loss: %+v", r)
		}
	}
}

// The later payouts spend change that the guardian does not know while the log is withheld.
func TestALogThatWasWithheldForDaysIsConfirmedUnaided(t *testing.T) {
	c := newServedCluster(t)
	g, w, _ := c.funded()
	c.set(func() { c.noLog = true })
	for range 3 {
		c.withdraw(w)
		c.minute()
		c.minute()
	}
	c.chains[ledger.Bitcoin].Mine(200)
	c.set(func() { c.snapshot = snapshot{} })
	g.every = time.Hour // It has been running all the time.
	if r := c.look(g); r.Theft == nil {
		t.Fatalf("a missing log excuses the spend: %+v", r)
	}
	c.set(func() { c.noLog = false })
	c.minute()
	c.advances(g)
}

// No attestation that puts a batch on hold is compared with the chain, and the vote that ends the hold
// changes the ledger.
func TestAVoteThatEndsAHoldIsDisputed(t *testing.T) {
	c := newServedCluster(t, func(g *ledger.Genesis) { g.Params.LiftSeconds = 1 })
	g, w, _ := c.funded()
	in := c.State.RecentInflows(ledger.Bitcoin)[0]
	c.withdraw(w)
	b := c.awaitBatch("btc", "")
	c.All(ledger.KindReversed, ledger.ReversedFact{ID: in.ID, Block: in.Block})
	c.All(ledger.KindConflict, ledger.ConflictFact{Batch: b.ID, TxID: "t", Height: in.Height, Block: "other"})
	c.vote(ledger.Proposal{Kind: ledger.ProposeLeaveHold, Text: "its anchor is gone", Act: &ledger.OutflowAct{Batch: b.ID, Outcome: ledger.VoteRefund, TxID: "t"}})
	c.quietMinute()
	if c.State.Counted(in.ID) {
		t.Fatal("the deposit was not taken back")
	}
	c.stops(g, "dispute: the members voted")
}

// Under a key that it trusts, the Solana adapter takes any payment with a batch's number for that
// batch. Thieves could pay a depositor's withdrawal to themselves, and the claim would be gone.
func TestASolanaPayoutMustReachItsPayee(t *testing.T) {
	w := newVigil(t)
	s := survey{chain: ledger.Solana, books: w.View(), state: w.View()}
	if !s.view().IsRetired(w.hot(ledger.Solana)) {
		t.Error("the adapter is not asked to compare the vault's payments with their plans")
	}
}

// The signer of a Solana transaction chooses its priority fee, which goes to a validator. The ledger books
// what the float cannot pay as the vault's debt, so no shortage appears.
func TestFeesBeyondTheFloatAreMissingFromCustody(t *testing.T) {
	w := newVigil(t)
	b := w.withdraw("usdc.sol", "4Nd1mBQtrMJVYVfKf2PJy9NZUZdTAsp7D4xWLs4gDB4T", 20_000_000)
	w.Say(ledger.KindFinal, ledger.FinalFact{
		Batch: b.ID, Body: b.Newest().Body, Outcome: ledger.OutcomePaid, TxID: "t", Fee: w.View().Books("sol"), Height: w.chains[ledger.Solana].Height(), Block: "b",
	})
	if left := w.View().Books("sol"); !left.IsZero() {
		t.Fatalf("%s lamports are left", left)
	}
	const pool = 200_000 // sats, for one SOL
	if excess, _, err := excessOfClaims(w.View()); err != nil || excess < pool*9/10 {
		t.Errorf("the claims exceed custody by %d sats: %v", excess, err)
	}
}

// The ledger keeps deposits, coins and bonds in separate tables, and refuses a repeated ID only within one.
func TestAnInventedFactCannotBorrowTheIDOfATrueOne(t *testing.T) {
	t.Run("a bond", func(t *testing.T) {
		c := newServedCluster(t, func(g *ledger.Genesis) {
			g.Params.Guardians, g.Params.GuardianQuorum = []string{bondKeyOf(t, 1), bondKeyOf(t, 2), bondKeyOf(t, 3)}, 2
			slices.Sort(g.Params.Guardians)
		})
		g, _, account := c.funded()
		c.Say(0, ledger.KindBondKey, ledger.BondKey{Key: bondKeyOf(t, 4)})
		f := c.Inflow(account, "btc", "100000000000", "b")
		f.ID = c.State.RecentInflows(ledger.Bitcoin)[0].ID
		for at := range c.State.Vouchers.All() {
			f.Address = at
		}
		c.All(ledger.KindInflow, f)
		if _, counted := c.State.External.Get(f.ID); !counted {
			t.Fatal("the bond was not counted")
		}
		c.quietMinute()
		c.stops(g, "dispute: the members counted")
	})
	t.Run("a deposit at a retired address", func(t *testing.T) {
		c := newServedCluster(t)
		g, w, account := c.funded()
		c.withdraw(w)
		c.minute()
		c.minute()
		c.advances(g)
		f := c.Inflow(account, "btc", "80000000", "b")
		for id := range c.State.Coins.All() {
			f.ID = id // the change of the payout
		}
		c.Rekey()
		c.All(ledger.KindInflow, f)
		c.quietMinute()
		c.stops(g, "dispute: the members counted")
	})
}

func bondKeyOf(t *testing.T, seed int) string {
	return hex.EncodeToString(plantest.WalletOf(t, seed).Key.PubKey().SerializeCompressed()[1:])
}

// reverse has the members take back a deposit that is still in its block. It returns the true fact.
func (c *servedCluster) reverse(recent ledger.RecentInflow) ledger.InflowFact {
	c.t.Helper()
	in, _ := c.State.Inflows.Get(recent.ID)
	c.All(ledger.KindReversed, ledger.ReversedFact{ID: in.ID, Block: recent.Block})
	return ledger.InflowFact{Chain: in.Chain, ID: in.ID, Address: in.Address, Asset: in.Asset, Amount: in.Amount, Height: in.Height, Block: recent.Block}
}

func TestAFalseReversalThatIsTakenBackMustDoNoHarm(t *testing.T) {
	t.Run("nothing has changed", func(t *testing.T) {
		c := newServedCluster(t)
		g, _, _ := c.funded()
		c.All(ledger.KindInflow, c.reverse(c.State.RecentInflows(ledger.Bitcoin)[0]))
		c.minute()
		if r := c.advances(g); r.Claims != 100_000_000 {
			t.Errorf("the claims are %d sats", r.Claims)
		}
	})
	t.Run("the deposit is suspended", func(t *testing.T) {
		c := newServedCluster(t)
		g, _, _ := c.funded()
		c.vote(ledger.Proposal{Kind: ledger.ProposeStop, Text: "maintenance", Pool: "btc", Flag: ledger.FlagFrozen})
		c.All(ledger.KindInflow, c.reverse(c.State.RecentInflows(ledger.Bitcoin)[0]))
		c.minute()
		c.stops(g, "dispute: the members reversed")
	})
	t.Run("the depositor is liquidated", func(t *testing.T) {
		c := newServedCluster(t)
		g, borrower, account := c.funded()
		lender, funds := c.depositor(plantest.LenderSeed)
		c.deposit(funds, "eth", "100000000000000000000")
		c.deposit(account, "btc", oneBitcoin)
		c.minute()
		c.minute()
		grammar := c.State.Grammar()
		payee, err := address.ParseCAIP10(plantest.EVMCAIP2 + ":" + plantest.Payee)
		c.ok(err)
		c.Ask(borrower, address.Command{
			Action: address.ActionBorrow, Pool: "eth", Amount: grammar.Amount("eth", "18000000000000000000"), To: payee, MaxFee: grammar.Amount("eth", "10000000000000000"),
		})
		c.minute()
		c.advances(g)
		f := c.reverse(c.State.RecentInflows(ledger.Bitcoin)[0])
		c.distort = func(body any) any {
			if _, ok := body.(ledger.InflowFact); ok {
				return ledger.InflowFact{}
			}
			return body
		}
		for tries, code := 0, ledger.Malformed; code != ledger.OK; tries++ {
			if tries == 10 {
				t.Fatalf("the liquidation is rejected with %s", code)
			}
			c.minute()
			code = c.Run(c.Intent(lender, address.Command{
				Action: address.ActionLiquidate, Pool: "eth", CollateralPool: "btc", Amount: grammar.MaxAmount("eth"), MaxFee: grammar.Amount("btc", "0"),
				Borrower: address.AccountID(c.State.ClusterName(), borrower.ID),
			}))
		}
		c.minute()
		c.look(g)
		c.All(ledger.KindInflow, f)
		c.minute()
		c.stops(c.reopen(g), "dispute: the members reversed")
	})
}

// A hold needs no vote, and leaves the payout in its account's claim.
func TestAPaidWithdrawalOnHoldKeepsItsClaim(t *testing.T) {
	c := newServedCluster(t)
	g, w, _ := c.funded()
	c.distort = func(body any) any {
		switch f := body.(type) {
		case ledger.FinalFact:
			f.Outcome = ledger.OutcomeUnclear
			return f
		case ledger.ForeignFact: // Honest members no longer know the held batch's transaction.
			return ledger.ForeignFact{Chain: f.Chain}
		}
		return body
	}
	c.withdraw(w)
	for range 3 {
		c.minute()
		c.advances(g)
	}
	if r := c.look(g); c.State.OnHold.Len() != 1 || r.Claims != 100_000_000 {
		t.Errorf("the claims are %d sats with %d batches on hold", r.Claims, c.State.OnHold.Len())
	}
}

func TestAFalsePriceOfTheTreasurysCashHidesNoLoss(t *testing.T) {
	c := newServedCluster(t)
	g, _, account := c.funded()
	c.vote(ledger.Proposal{Kind: ledger.ProposeStop, Text: "maintenance", Pool: "usdt.eth", Flag: ledger.FlagFrozen})
	c.deposit(account, "usdt.eth", "50000000000") // It is suspended, and the treasury gets its fee.
	for range 5 {
		c.minute()
	}
	c.advances(g)
	c.oracle["usdt.eth"] = 1_000_000
	coin := c.State.RecentInflows(ledger.Bitcoin)[0]
	c.All(ledger.KindForeign, ledger.ForeignFact{Chain: ledger.Bitcoin, Resource: coin.ID, TxID: "t", Height: coin.Height, Block: "b"})
	c.minute()
	c.stops(g, "price of USDT")
}

// The shortage check leaves out unswept ether above its block, so its theft would never be missed.
func TestAnEtherDepositInAFutureBlockStopsTheBooks(t *testing.T) {
	c := newServedCluster(t)
	g, _, account := c.funded()
	c.distort = func(body any) any {
		if f, ok := body.(ledger.InflowFact); ok {
			f.Height += 1_000_000
			f.ID = ledger.NativeID(f.Address, f.Height)
			return f
		}
		return body
	}
	c.deposit(account, "eth", tenEther)
	c.minute()
	c.minute()
	c.stops(g, "does not confirm deposit")
}

// No guardian compares a float with the chain, so members can invent one.
func TestTheFloatOfAnotherVaultHidesNoFees(t *testing.T) {
	w := newVigil(t)
	gas, _ := w.View().Vault(ledger.Ethereum, address.RoleGas)
	w.Say(ledger.KindFloat, ledger.FloatFact{Chain: ledger.Ethereum, Address: gas.Address, Amount: fixed.MustParse(tenEther)})
	b := w.withdraw("usdt.eth", plantest.Payee, 200_000_000)
	hot, _ := w.View().Senders.Get(w.hot(ledger.Ethereum))
	var c fixed.Calc
	w.Say(ledger.KindFinal, ledger.FinalFact{
		Batch: b.ID, Body: b.Newest().Body, Outcome: ledger.OutcomePaid, TxID: "t", Height: w.chains[ledger.Ethereum].Height(), Block: "b",
		Fee: c.Add(hot.Float, fixed.New(vigilDeposit*vigilDeposit)),
	})
	const pool = 5_000_000 // sats, for one ether
	if excess, _, err := excessOfClaims(w.View()); err != nil || excess < pool*9/10 {
		t.Errorf("the claims exceed custody by %d sats: %v", excess, err)
	}
}

// A bond counts as cover for a number of blocks from its height, so a later height would let it
// count after its operator has taken it back.
func TestACoinMustHaveAboutItsAttestedHeight(t *testing.T) {
	c := newServedCluster(t)
	g, _, account := c.funded()
	f := c.Inflow(account, "btc", oneBitcoin, "b")
	f.ID = c.deposit(account, "btc", oneBitcoin)
	c.chains[ledger.Bitcoin].Mine(200)
	f.Height = c.chains[ledger.Bitcoin].Height()
	c.All(ledger.KindInflow, f)
	c.quietMinute()
	c.stops(g, "does not confirm deposit")
}

// A delegation (EIP-7702) moves ether without a transaction of its address, so only a balance shows it.
func TestAnOpenSweepHidesNoTheftOfEther(t *testing.T) {
	const deposit = "100000000000000000000" // more than the floats
	for _, mined := range []bool{false, true} {
		c := newServedCluster(t)
		g, _, account := c.funded()
		at, _ := c.State.AddressOf(account, ledger.Ethereum, ledger.PurposeSupply)
		c.deposit(account, "eth", deposit)
		c.awaitBatch("eth", at.Address)
		c.quietMinute()
		c.advances(g)
		ethereum, holder := c.chains[ledger.Ethereum], at.Address
		if mined { // The members never attest its outcome.
			c.distort = func(body any) any {
				if _, ok := body.(ledger.FinalFact); ok {
					return ledger.FinalFact{}
				}
				return body
			}
			c.minute()
			vault, _ := c.State.Vault(ledger.Ethereum, address.RoleHot)
			holder = vault.Address
			c.advances(g)
		}
		ethereum.Rob(holder, "eth", fixed.MustParse("90000000000000000000"))
		ethereum.Mine(5)
		c.quietMinute()
		if r := c.look(g); !strings.Contains(r.Alarm, "of eth are missing") {
			t.Errorf("with the sweep mined: %t, the ether is not missed: %+v", mined, r)
		}
	}
}

// An honest member approves whatever a quorum has attested, so its signature vouches for no fact.
func TestAWithheldLogCannotCarryFalseFactsPastARunningGuardian(t *testing.T) {
	c := newServedCluster(t)
	g, _, account := c.funded()
	g.every = time.Hour // It has been running all the time.
	c.set(func() { c.noLog = true })
	c.Some(3, ledger.KindInflow, c.Inflow(account, "btc", oneBitcoin, "b"))
	c.Tick(10 * 60_000)
	c.quietMinute()
	r := c.look(g)
	if r.Claims != 100_000_000 || !strings.HasPrefix(r.Alarm, "dispute: no server had the log") {
		t.Fatalf("an invented deposit passes: %+v", r)
	}
	c.ok(g.Accept(t.Context(), r.NewestRoot))
	c.set(func() { c.noLog = false })
	c.quietMinute()
	c.advances(g)
}
