package sim

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// These seeds give committees with f liars. With five and seven members, disks and journals have different thresholds.
const (
	fourMembers  = 26
	fiveMembers  = 11
	sevenMembers = 47
)

// The moments at which the liars broadcast what they have withheld. They always do so again at the end.
const (
	duringOutage = iota
	beforeRefresh
	afterRefresh
	atTheEnd
	moments
)

// targets are the transactions at whose crash points a disaster happens. An asset stands for its payout.
var targets = slices.Concat(everywhere, []string{"sweep", "permit", "collection"})

type recoveryCase struct {
	seed    uint64
	target  string
	point   point
	disks   uint // a bit for each destroyed disk
	lagging bool // an honest member misses the last plans
	hours   uint64
	release int
	twice   bool // all disks are lost again during the refresh
}

// recoveryScene is a cluster with an open escrow loan, and one depositor for each asset of everywhere.
type recoveryScene struct {
	*scene
	recoveryCase
	loan *escrowLoan
}

func newRecoveryScene(t *testing.T, c recoveryCase) *recoveryScene {
	s := newRun(Config{Seed: c.seed, Chains: 4, Escrows: true})
	s.rest, s.plainPayees, s.members = true, true, s.members[:s.rep.Members]
	sc := &recoveryScene{scene: &scene{sim: s, t: t}, recoveryCase: c}
	sc.until("keys and floats", 4000, func() bool { return s.world.funded })
	for i := range everywhere {
		s.clients[i].request(s, ledger.Account{}, address.Command{Action: address.ActionOpenAccount}, nil)
	}
	sc.turns(2)
	for i, asset := range everywhere {
		s.deposit(s.reference, s.clients[i], asset, ledger.PurposeSupply, unitsOf(asset, 20_000e6))
	}
	for i, asset := range everywhere {
		sc.until("supply", 2000, func() bool { n, _ := balances(s.reference, s.clients[i].account, asset); return n > 0 })
	}
	sc.until("escrow", 10, func() bool { // The client chooses its terms at random, and the ledger may reject them.
		s.clients[len(everywhere)].openEscrow(s, s.reference)
		sc.loan = s.escrows.loans[len(s.escrows.loans)-1]
		for range 10 {
			if sc.loan.at == "" {
				sc.turns(1)
			}
		}
		return sc.loan.at != ""
	})
	sats, _ := fixed.MustParse(sc.loan.request.Collateral.Units).Uint64()
	s.send(sc.loan.at, "btc", sats+sats/20)
	sc.until("escrow loan", 2000, func() bool { return sc.loan.granted && sc.atRest() })
	if c.target == "collection" {
		s.world.prices["btc"] = base["btc"] * 72 / 100
		sc.until("liquidation", 2000, func() bool {
			if s.step%10 == 0 {
				s.liquidateEscrow(s.reference)
			}
			return sc.loan.claim != nil
		})
	}
	return sc
}

func (sc *recoveryScene) atRest() bool {
	return sc.step%5 == 0 && !sc.reference.AwaitsRefresh() && sc.auditor.atRest() == nil && sc.caughtUp()
}

// withdraw requests a payout on every chain.
func (sc *recoveryScene) withdraw() {
	for i, asset := range everywhere {
		acc, _ := sc.reference.Accounts.Get(sc.clients[i].account)
		sc.clients[i].payout(sc.sim, sc.reference, acc, address.ActionWithdraw, asset, unitsOf(asset, 1_000e6), false)
	}
}

func (sc *recoveryScene) isTarget(b ledger.Batch) bool {
	if b.Kind == ledger.BatchEscrow {
		return sc.target == "permit" || sc.target == "collection"
	}
	o, _ := sc.reference.Outflows.Get(b.Outflows[0])
	return o.Kind == ledger.OutflowSweep && sc.target == "sweep" || o.Account != "" && o.Asset == sc.target
}

// strike starts the transactions, and stops the cluster at the target's crash point.
func (sc *recoveryScene) strike() *disaster {
	d := sc.expectDisaster()
	if sc.lagging {
		sc.members[slices.IndexFunc(sc.members, func(m *member) bool { return !m.liar && m.i != sc.log.leader })].kill()
	}
	sc.withdraw()
	if sc.target == "permit" || sc.target == "sweep" {
		to, _ := sc.reference.AddressOf(sc.loan.id, ledger.Ethereum, ledger.PurposeRepay)
		amount, _ := percentOf(sc.loan.contract.Terms.Amount, 110).Uint64()
		sc.send(to.Address, escrowAsset, amount)
	}
	sc.cfg.at = func(p point, _ *member, batch uint64) {
		if b, _ := sc.reference.Batches.Get(batch); p == sc.point && sc.isTarget(b) {
			d.crash(sc.disks)
		}
	}
	sc.until("crash", 2000, func() bool {
		if d.records == nil && len(sc.escrows.converted) > 0 { // This is pointSent of an escrow's transaction.
			d.crash(sc.disks)
		}
		return d.records != nil
	})
	sc.cfg.at = nil
	if sc.release == duringOutage {
		d.broadcastWithheld()
	}
	sc.turns(10)
	sc.now += sc.hours * 3_600_000
	return d
}

func (sc *recoveryScene) recoverFrom(d *disaster) {
	ws := d.witnesses()
	if err := d.recoverAt(d.records[ws[len(ws)-1]].height, ws); err != nil {
		sc.t.Fatal(err)
	}
}

// finish runs the recovered cluster until it is at rest, and checks that it needed no vote and lost no payout.
func (sc *recoveryScene) finish(d *disaster) {
	old := len(sc.sessions)
	if sc.release == beforeRefresh {
		d.broadcastWithheld()
	}
	if sc.twice {
		again := sc.expectDisaster()
		sc.until("test signatures", 2000, func() bool { return len(sc.sessions) > old })
		again.crash(^uint(0))
		sc.turns(10)
		sc.recoverFrom(again)
	}
	recovered := sc.reference.Epoch().Number
	clear(sc.sessions)
	sc.until("refresh", 2000, func() bool { return !sc.reference.AwaitsRefresh() })
	if sc.release == afterRefresh {
		d.broadcastWithheld()
	}
	sc.withdraw()
	sc.turns(2)
	sc.until("rest", 2000, sc.atRest)
	d.broadcastWithheld()
	sc.turns(20)
	if err := sc.auditor.atRest(); err != nil {
		sc.t.Error(err)
	}
	for _, ss := range sc.sessions {
		if ss.req.Epoch <= recovered {
			sc.t.Errorf("batch %d had a session with the restored key shares of epoch %d", ss.key.batch, ss.req.Epoch)
		}
	}
	paid := map[string]bool{}
	for _, o := range sc.reference.Outflows.All() {
		if o.Kind != ledger.OutflowWithdraw {
			continue
		}
		if paid[o.Asset] = true; o.State != ledger.Paid || o.Binding > 0 && !slices.Contains(byNumber, o.Asset) {
			sc.t.Errorf("payout %d of %s is %s after %d changes of its anchor", o.ID, o.Asset, o.State, o.Binding)
		}
	}
	for _, m := range sc.members {
		sc.compare(m)
	}
	if r := sc.rep; sc.err != nil || len(paid) != len(everywhere) || r.Votes+r.Holds+r.Cancels+r.Codes[ledger.Lost] > 0 {
		sc.t.Errorf("%v; paid %v; %v", sc.err, paid, r)
	}
	if sc.target == "permit" && sc.rep.Releases == 0 || sc.target == "collection" && sc.rep.Collections != 1 {
		sc.t.Errorf("the escrow has not ended: %+v", sc.rep.Escrows)
	}
}

// recoveryCases returns every subset of four disks at every crash point, and some cases of larger committees.
// The other choices vary with periods that make each target meet each crash point.
func recoveryCases() (cases []recoveryCase) {
	const points = int(pointSent) + 1
	for i := range 18 * points {
		c := recoveryCase{
			seed: fourMembers, target: targets[(i/points+i%points)%len(targets)], point: point(i % points), disks: uint(15-i/points) % 16,
			lagging: i%5 < 2, hours: []uint64{0, 3, 0, 0, 30}[i/2%5], release: i / 5 % moments, twice: i%11 == 4,
		}
		if i >= 16*points {
			c.seed, c.disks = []uint64{fiveMembers, sevenMembers}[i/points%2], []uint{0, 0x7f, 0x03}[i%3]
		}
		cases = append(cases, c)
	}
	return cases
}

func (c recoveryCase) run(t *testing.T) {
	t.Logf("%+v", c)
	sc := newRecoveryScene(t, c)
	d := sc.strike()
	sc.recoverFrom(d)
	t.Logf("%d log entries were dropped, and %d transactions withheld", d.dropped, len(d.withheld))
	sc.finish(d)
}

// A complete recovery satisfies the auditor without votes, although f members supply old records and withhold signatures.
func TestCompleteRecovery(t *testing.T) {
	t.Parallel()
	for p, target := range []string{"sweep", "collection", "permit", "ltc", "icp", "sol"} {
		c := recoveryCases()[13*p] // This stride gives each target another crash point and other disks.
		c.target = target
		t.Run(c.target, c.run)
	}
}

func TestCompleteRecoveryOfEverySubset(t *testing.T) {
	t.Parallel()
	series.LongTest(t, "simulates a hundred disasters")
	for i, c := range recoveryCases() {
		t.Run(fmt.Sprint(i, "-", c.target), c.run)
	}
}

// The same disaster loses a signed payout if members do not wait for their journals, or if one witness fewer suffices.
func TestCompleteRecoveryNeedsTheWaitAndEveryWitness(t *testing.T) {
	t.Parallel()
	for _, flaw := range []string{"none", "no wait", "one witness fewer"} {
		t.Run(flaw, func(t *testing.T) {
			sc := newRecoveryScene(t, recoveryCase{seed: fourMembers, target: "btc", point: pointSigned, disks: 0xf, lagging: true, release: beforeRefresh})
			sc.cfg.mistakes.hasty = flaw == "no wait"
			d := sc.strike()
			if flaw == "one witness fewer" {
				ws := d.witnesses()
				fewer, last := ws[:len(ws)-1], ws[len(ws)-1]
				old := d.records[fewer[len(fewer)-1]]
				if d.recoverAt(old.height, fewer) == nil {
					t.Fatal("the ledger accepts too few witnesses")
				}
				d.records[last] = old // A false statement stands in for a lower threshold.
			}
			if sc.recoverFrom(d); flaw == "none" {
				sc.finish(d)
				return
			}
			d.broadcastWithheld()
			sc.btc.Mine(1)
			if err := sc.auditor.chains(); err == nil || !strings.Contains(err.Error(), "never owed") && !strings.Contains(err.Error(), "nobody asked for") {
				t.Fatalf("the auditor finds no payment that the ledger lacks: %v", err)
			}
		})
	}
}
