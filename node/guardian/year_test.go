package guardian

import (
	"crypto/ed25519"
	"strings"
	"testing"
	"testing/cryptotest"
	"time"

	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// Operators and guardians follow docs/operate/guardians.md and docs/operate/committee.md for a year, at constant prices. The cover is so
// close to its limit that deposits are suspended as soon as one bond does not count. Every step makes a deposit.
func TestInsuranceLastsThroughAYear(t *testing.T) {
	series.LongTest(t, "follows a year of Bitcoin blocks")
	if testing.Short() {
		t.Skip("this test is too slow under the race detector")
	}
	cryptotest.SetGlobalRandom(t, 1) // for the guardians' keys
	c := newInsuredCluster(t)
	c.launch()
	c.lendForElevenMonths()

	c.runUntil(70)
	c.replaceGuardian()

	c.runUntil(130)
	former := c.replaceMemberBondFirst()
	c.rotateKeys()

	c.runUntil(300)
	c.require(c.bondCounts(former) == 0, "the loan has not outlasted the former member's bond")
	c.repayLoan()

	c.runUntil(365)
	t.Logf("%d renewals cost %d sats, and the cover is %d bps", c.renewals, c.feeSats, c.State.TheftCoverBps())
	c.stealBitcoin()
	c.awaitNotice()
	c.compensate()
	c.returnExcess()
}

// launch locks the external bonds and the loss cover, and supplies 100,000 USDT and 0.5 BTC.
func (c *insuredCluster) launch() {
	for _, node := range c.Keys {
		c.lockBond(node)
	}
	c.skip(2 * time.Hour)
	c.requireCoverThroughout()
	operator := c.openAccount(10)
	c.deposit(operator, usdt, "7000000000")
	c.deposit(c.openAccount(plantest.LenderSeed), usdt, "100000000000")
	c.saver = c.openAccount(11)
	c.save(wholeCoin / 2)
	c.minutes(3)
	c.step(2 * time.Hour)
	c.Ask(c.wallets[operator], address.Command{
		Action: address.ActionLockBond, Pool: usdt, Member: plantest.IDOf(c.Keys[0]), Amount: c.State.Grammar().Amount(usdt, "6900000000"),
	})
}

func (c *insuredCluster) lendForElevenMonths() {
	c.termBlocks = escrow.MaxBlocks
	c.open()
	c.fund(wholeCoin)
	c.step(2 * time.Hour)
	c.signs(c.cosigners[0])
	c.signs(c.cosigners[1])
	c.relay()
	c.minutes(2)
	c.wantPhase(ledger.EscrowActive)
}

// replaceGuardian needs nothing from the guardian who leaves, and only a vote from the operators.
func (c *insuredCluster) replaceGuardian() {
	c.startWatcher(c.t.TempDir())
	g := c.guardians
	to := address.BondTerms{Guardians: guardianKeys(c.t, g[0].dir, g[1].dir, g[2].dir), Quorum: 2}
	c.vote(ledger.Proposal{Kind: ledger.ProposeSet, Text: "a guardian has left", Changes: []ledger.Change{
		{Name: "guardians", Value: strings.Join(to.Guardians, ",")},
	}})
	c.step(6 * oneDay)
	c.step(2 * oneDay) // The vote takes effect.
	for _, m := range c.State.Epoch().Members {
		o := c.order(g[0].NewHandover(c.t.Context(), m.ID, to))
		for _, signer := range g[:2] {
			_, err := signer.SignHandover(c.t.Context(), o, to)
			c.ok(err)
		}
		c.send(o)
		c.depositUntilFinal()
	}
	c.guardians = []*Guardian{g[2], g[0]} // The new guardian creates and signs all later orders.
}

func (c *insuredCluster) replaceMemberBondFirst() (former ledger.MemberID) {
	former, node := plantest.IDOf(c.Keys[3]), ed25519.NewKeyFromSeed(plantest.SeedOf("newcomer", 0))
	in := ledger.Member{ID: plantest.IDOf(node), Name: "node-5", Operator: "operator-5", Addr: "/ip4/127.0.0.1/tcp/4105"}
	c.renew(former)
	c.depositUntilFinal()
	c.vote(ledger.Proposal{Kind: ledger.ProposeReplace, Text: "an operator retires", Seats: &ledger.Seats{In: &in, Out: former, Row: c.State.Epoch().Row()}})
	c.step(oneDay)
	c.lockBond(node)
	c.step(6 * oneDay) // The first quarantine ends.
	c.seat(node)
	c.step(2 * time.Hour)
	c.step(oneWeek) // The second quarantine ends.
	return former
}

// rotateKeys makes the former member's key shares worthless before their bond stops counting.
func (c *insuredCluster) rotateKeys() {
	c.Rekey()
	for range 3 { // The first deposit still goes to the retired address.
		c.step(2 * time.Hour)
	}
}

func (c *insuredCluster) repayLoan() {
	c.wantPhase(ledger.EscrowActive)
	at, _ := c.State.AddressOf(c.id, ledger.Ethereum, ledger.PurposeRepay)
	c.chains[ledger.Ethereum].Deposit(at.Address, usdt, fixed.New(27_000_000_000))
	c.minutes(3)
	c.wantPhase(ledger.EscrowClosed)
}

// stealBitcoin spends all coins in custody with the cluster's key.
func (c *insuredCluster) stealBitcoin() {
	c.distort = nil
	tx, sats := &ledger.BitcoinTx{Fee: 10_000}, uint64(0)
	for _, k := range c.State.Coins.All() {
		w, _ := c.State.Watched.Get(ledger.Bitcoin + "/" + k.Address)
		tx.Inputs = append(tx.Inputs, ledger.BitcoinIn{Outpoint: k.Outpoint, Sats: k.Sats, Pub: w.Pub, Path: w.Path, Taproot: true})
		sats += k.Sats
	}
	tx.Outputs = []ledger.BitcoinOut{{Address: plantest.WalletOf(c.t, 99).ID.Address, Sats: sats - tx.Fee}}
	c.spend(ledger.KeyID(ledger.CurveSecp256k1, 2), ledger.Attempt{Bitcoin: tx})
}

// awaitNotice has the watchers find the loss, prove the theft after a day, and confirm it three days later.
func (c *insuredCluster) awaitNotice() {
	c.alarmAfter(2*time.Hour, "unproven")
	c.require(c.State.OutflowsHalt != "", "payouts are not halted")
	c.alarmAfter(oneDay, "theft")
	c.alarmAfter(3*oneDay, "theft")
}

func (c *insuredCluster) alarmAfter(d time.Duration, alarm string) {
	c.t.Helper()
	c.skip(d)
	for i, g := range c.guardians {
		r := c.look(g)
		c.require(strings.HasPrefix(r.Alarm, alarm), "guardian %d reports %q, want %s", i, r.Alarm, alarm)
	}
}

// compensate pays every depositor's claim in full.
func (c *insuredCluster) compensate() {
	g := c.guardians[0]
	for _, w := range c.wallets {
		in, err := Request(g.Books(), bitcoinSigner{w}, "", w.ID.Address)
		c.ok(err)
		_, err = g.TakeRequest(in)
		c.ok(err)
	}
	c.execute(c.order(g.NewSlash(c.t.Context())))
	claims, err := g.Claims()
	c.ok(err)
	// The saver has paid for one sweep from a retired address, and up to a satoshi of rounding for each deposit.
	c.require(c.savedSats-claims[c.saver] < 300, "the saver deposited %d sats, and has a claim of %d", c.savedSats, claims[c.saver])
	for id, w := range c.wallets {
		got := c.chain.holds(c.script(w.ID.Address))
		c.require(got == claims[id], "a claim of %d sats is paid with %d", claims[id], got)
	}
}

// returnExcess leaves each operator with a loss of 125%/m of the coins in custody, which exceed the claims.
func (c *insuredCluster) returnExcess() {
	c.alarmAfter(2*time.Hour, "theft")
	o := c.order(c.guardians[0].NewExcessReturn(c.t.Context(), 0))
	for _, g := range c.guardians {
		_, err := g.SignExcessReturn(c.t.Context(), o, o.Custody)
		c.ok(err)
	}
	c.send(o)
	custodySats := c.savedSats + 109_000*wholeCoin/c.oracle["btc"] // 107,000 USDT supplied, 25,000 lent and 27,000 repaid
	want := custodySats * modelCoverBps / ledger.FullCoverBps / 3
	for _, m := range c.State.Epoch().Members {
		at, err := address.P2TR(address.Regtest, c.operators[m.ID].SerializeCompressed())
		c.ok(err)
		lost := yearBondSats - c.chain.holds(c.script(at))
		c.t.Logf("%s forfeits %d of %d sats", m.Name, lost, yearBondSats)
		c.require(max(lost, want)-min(lost, want) < 10_000, "%s forfeits %d sats, want %d apart from fees", m.Name, lost, want)
	}
}
