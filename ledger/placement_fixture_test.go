package ledger_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// This file has the fixture of the tests of custodians. Its cluster runs State.Check after every log entry.

const (
	coinSats      = 10_000_000 // 5,000 USD
	returnSeconds = 1_800
)

// custodyCluster has two depositors with 0.8 and 0.3 BTC, and two accounts with 12,000 USDT each. Custodians may take
// 20% of the pool, which is enough for two coins of coinSats.
type custodyCluster struct {
	*seats
	alice, bob   Wallet
	kim, mallory Wallet
}

func withCustodians(g *Genesis) {
	g.Params.CustodianShareBps, g.Params.CustodianReturnSeconds = 2_000, new(uint64(returnSeconds))
	g.Params.DeviationBps, g.Params.SetSeconds, g.Params.OutageGraceSeconds = 10_000, 5, 60
}

func newCustodyCluster(t *testing.T, change ...func(*Genesis)) custodyCluster {
	t.Helper()
	NeedsRules(t, core.Custodians.Since())
	c := custodyCluster{seated(t, append([]func(*Genesis){withCustodians, Soon}, change...)...), BTCWallet(1), BTCWallet(2), BTCWallet(3), TaprootWallet(4)}
	c.Deposit(c.Open(c.alice), "btc", PurposeSupply, "80000000")
	c.Deposit(c.Open(c.bob), "btc", PurposeSupply, "30000000")
	c.Deposit(c.Open(c.kim), "usdt.eth", PurposeSupply, "12000000000")
	c.Deposit(c.Open(c.mallory), "usdt.eth", PurposeSupply, "12000000000")
	c.RefreshFees()
	t.Cleanup(func() { c.unbroken() })
	return c
}

// unbroken fails if the ledger has contained a panic, which a clock attestation's code would not show.
func (c custodyCluster) unbroken() {
	if i := slices.IndexFunc(c.Emitted, func(e Event) bool { return e.Name == "broken" }); i >= 0 {
		c.T.Errorf("the ledger broke: %+v", c.Emitted[i])
	}
}

// fork returns an independent copy for a subtest.
func (c custodyCluster) fork(t *testing.T) custodyCluster {
	c.seats = &seats{c.Apart(), c.known}
	c.T, c.Log, c.Emitted = t, nil, nil
	t.Cleanup(c.unbroken)
	return c
}

func (c custodyCluster) id(w Wallet) AccountID { return AccountOf(c.Cluster, w) }

func (c custodyCluster) placement(w Wallet) Placement { return At(&c.State.Placements, c.id(w)) }

func (c custodyCluster) owed(w Wallet) uint64 {
	return unitsOf(LendingOf(c.State).OwedIn(c.id(w), "btc"))
}

func (c custodyCluster) supplied(w Wallet, pool string) uint64 {
	return unitsOf(supplyIn(c.State, c.id(w), pool))
}

// request asks for a coin at the wallet's own address.
func (c custodyCluster) request(w Wallet, sats uint64) address.Command {
	return c.Payout(address.ActionTakeCustody, "btc", Decimal(sats), w.ID.Address, "10000")
}

// Pay is Cluster.Pay with the real ID of a Bitcoin transaction, by which the ledger finds a custodian's coin.
func (c custodyCluster) Pay(b Batch) {
	c.T.Helper()
	final := c.FinalFact(b, OutcomePaid)
	if tx := b.Newest().Bitcoin; tx != nil {
		final.TxID = tx.TxID()
	}
	c.Mine(b.Chain, 12)
	c.All(KindFinal, final)
}

// Settle plans and pays all payments.
func (c custodyCluster) Settle() {
	c.T.Helper()
	c.Tick(1000)
	for _, b := range c.Payments() {
		c.Pay(b)
	}
}

// keep has a wallet take a coin of coinSats, and makes its payout final.
func (c custodyCluster) keep(w Wallet) {
	c.T.Helper()
	c.Accepts(w, c.request(w, coinSats))
	c.Settle()
	c.inPhase(w, PlacementKept, "")
}

// inPhase fails unless a wallet's placement has a phase and a reason. An ended one has no record.
func (c custodyCluster) inPhase(w Wallet, phase PlacementPhase, why RecallReason) {
	c.T.Helper()
	p, ok := c.State.Placements.Get(c.id(w))
	if !ok {
		p.Phase = PlacementEnded
	}
	if p.Phase != phase || p.Reason != why || ok && phase == PlacementEnded {
		c.T.Fatalf("the placement is %+v with a debt of %d sat, want %s %s", p, c.owed(w), phase, why)
	}
}

func (c custodyCluster) spentFact(w Wallet) PlacementSpent {
	return PlacementSpent{Account: c.id(w), Outpoint: c.placement(w).Outpoint}
}

// spend has members attest that a wallet's coin is spent.
func (c custodyCluster) spend(w Wallet) {
	c.T.Helper()
	c.All(KindPlacementSpent, c.spentFact(w))
	c.inPhase(w, PlacementDue, RecallSpent)
}

// steal has a wallet spend its coin and miss the deadline.
func (c custodyCluster) steal(w Wallet) {
	c.T.Helper()
	c.spend(w)
	c.RunFor(returnSeconds + 15)
	c.inPhase(w, PlacementDefaulted, RecallSpent)
}

func (c custodyCluster) repay(w Wallet, sats uint64) InflowFact {
	c.T.Helper()
	return c.Deposit(c.id(w), "btc", PurposeRepay, Decimal(sats))
}

// accrue lets one accrual pass.
func (c custodyCluster) accrue() {
	c.T.Helper()
	c.Tick(15_000)
}

// mine adds blocks to Bitcoin, and lets one accrual pass with fresh prices.
func (c custodyCluster) mine(blocks uint64) {
	c.T.Helper()
	c.RefreshFees()
	c.Mine(Bitcoin, blocks)
	c.accrue()
}

func (c custodyCluster) btcAt(usd uint64) { btcAt(c.Cluster, Decimal(usd*1e8)) }

// liquidation is the request to repay all of a wallet's debt that can be liquidated, for its USDT.
func (c custodyCluster) liquidation(of Wallet) address.Command {
	g := c.State.Grammar()
	return address.Command{
		Action: address.ActionLiquidate, Borrower: Must(core.HexBytes16(c.id(of))), Pool: "btc", Amount: g.MaxAmount("btc"),
		CollateralPool: "usdt.eth", MaxFee: g.Amount("usdt.eth", "0"),
	}
}

// liquidate has Bob liquidate a wallet, and returns the record after checking it.
func (c custodyCluster) liquidate(of Wallet) LiquidationRecord {
	c.T.Helper()
	c.Accepts(c.bob, c.liquidation(of))
	e, _ := c.Event(EventLiquidated)
	r := Must(ParseLiquidation(e.Note))
	if _, err := ExplainLiquidation(r); err != nil {
		c.T.Error(err)
	}
	return r
}

// rejects fails unless a request is rejected with a code and changes nothing. It returns the numbers of the rejection.
func (c custodyCluster) rejects(w Wallet, cmd address.Command, want Code) (r RefusalRecord) {
	c.T.Helper()
	before := Frame(c.State, ApartFrom(c.id(w)))
	if code := c.Ask(w, cmd); code != want {
		c.T.Fatalf("%s: %s, want %s", cmd.Action, code, want)
	}
	if e, _ := c.Event(EventRefused); json.Unmarshal([]byte(e.Note), &r) != nil || len(c.Last.Events) != 1 {
		c.T.Errorf("the rejection has the events %+v", c.Last.Events)
	}
	if Frame(c.State, ApartFrom(c.id(w))) != before {
		c.T.Errorf("a rejected %s has changed the state", cmd.Action)
	}
	return r
}

// eventsOf returns the events of a name that concern a wallet's account.
func (c custodyCluster) eventsOf(w Wallet, name string) []Event {
	return slices.DeleteFunc(slices.Clone(c.Emitted), func(e Event) bool { return e.Name != name || e.Account != c.id(w) })
}

// fundTreasury gives the USDT treasury an income that it can pay out.
func (c custodyCluster) fundTreasury(units uint64) {
	p, amount := At(&c.State.Pools, "usdt.eth"), fixed.New(units)
	p.Cash, p.Credited, p.Treasury.Fees = AddCapped(p.Cash, amount), AddCapped(p.Credited, amount), AddCapped(p.Treasury.Fees, amount)
	p.TreasuryShares = AddCapped(p.TreasuryShares, Must(fixed.MulDivFloor(amount, fixed.Ray, p.SupplyIndex)))
	LendingOf(c.State).Pools.Put("usdt.eth", p)
}

func (c custodyCluster) set(name string, value any) {
	c.T.Helper()
	c.Voted(SetProposal("", name, fmt.Sprint(value)))
}

// within fails unless a number is in a range.
func (c custodyCluster) within(what string, got, least, most uint64) {
	c.T.Helper()
	if got < least || got > most {
		c.T.Errorf("%s: %d, want %d to %d", what, got, least, most)
	}
}
