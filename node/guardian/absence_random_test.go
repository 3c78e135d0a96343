package guardian

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// disruption draws restarts and absences of a guardian, and outages, delays and gaps of the log.
type disruption struct {
	*servedCluster
	random  *rand.Rand
	g       *Guardian
	wallet  plantest.Wallet
	account ledger.AccountID
	history []string

	stopped bool      // the guardian is not running
	missed  bool      // it stopped while it was up to date, and has not been served the log since
	hidden  bool      // the cluster has run since the guardian was last served, in a time that nothing excuses
	served  time.Time // when it was last served
	lied    bool      // the members have invented a deposit
	genuine uint64    // the height below the invented deposit
	last    Report
}

func (d *disruption) fail(problem string) {
	d.t.Helper()
	d.t.Fatalf("%s after %s: %+v", problem, strings.Join(d.history, ", "), d.last)
}

// watch makes a look if the guardian is running. Its patience is over unless it may lack honest payouts
// for which it has no excuse.
func (d *disruption) watch() {
	d.t.Helper()
	if d.stopped {
		return
	}
	if d.g.Patience = 0; d.hidden {
		d.g.Patience = Duration(24 * time.Hour)
	}
	switch d.last = d.look(d.g); {
	case d.lied && d.last.Height > d.genuine:
		d.fail("the snapshot has an invented deposit")
	case !d.lied && d.last.Theft != nil:
		d.fail("there is evidence against honest members")
	case !d.lied && (len(d.g.audit.Disputes) > 0 || strings.HasPrefix(d.last.Alarm, "dispute")):
		d.fail("there is a dispute with honest members")
	}
}

// work runs the cluster for a minute. Members who have lied attest nothing that would take the lie back.
func (d *disruption) work() {
	d.t.Helper()
	if d.lied {
		d.quietMinute()
	} else {
		d.minute()
	}
}

// run lets the cluster work for some minutes. If it is not reachable, the guardian gets nothing.
func (d *disruption) run(minutes int, reachable bool) {
	d.t.Helper()
	d.skip(0)
	for range minutes {
		d.work()
		switch {
		case !reachable:
			d.set(func() { d.snapshot = snapshot{} })
		case d.random.IntN(3) == 0 && !d.lied:
			d.deposit(d.account, "btc", "10000000")
			d.withdraw(d.wallet)
		}
		d.set(func() { d.noLog = !reachable })
		if d.stopped || !reachable {
			d.hidden = d.hidden || !d.missed
		} else {
			d.missed, d.hidden, d.served = false, false, d.now()
		}
		d.watch()
	}
}

func (d *disruption) step() {
	d.t.Helper()
	note := func(what string) { d.history = append(d.history, what) }
	switch d.random.IntN(8) {
	case 0:
		note("work")
		d.run(1+d.random.IntN(3), true)
	case 1:
		note("late log")
		d.run(1+d.random.IntN(7), false)
	case 2:
		note("outage")
		d.set(func() { d.noLog, d.snapshot = true, snapshot{} })
		for range 1 + d.random.IntN(3) {
			d.set(func() { d.time = d.time.Add(4 * time.Minute) })
			d.watch()
		}
	case 3, 4:
		note("restart")
		d.g, d.stopped = d.reopen(d.g), false
		d.watch()
	case 5:
		current := d.now().Sub(d.served) <= upToDateWithin
		if d.stopped || d.lied && current { // Such an absence excuses the gap, as docs/security.md says.
			return
		}
		note("absence")
		d.stopped, d.missed = true, d.missed || current
		d.hidden = d.hidden && !d.missed
		d.set(func() { d.noLog, d.snapshot, d.time = true, snapshot{}, d.time.Add(6*time.Minute) })
	case 6:
		if d.lied || d.missed || d.g.latest().Height == d.archive.Height {
			note("pruning")
			newest, err := d.log.Read(d.archive.RootHeight)
			d.ok(err)
			d.dropLog()
			d.ok(d.log.Append(newest))
		}
	case 7:
		if d.lied { // The members offer the snapshot without its log.
			note("withheld log")
			d.skip(0)
			d.work()
			d.set(func() { d.noLog = true })
			d.watch()
		}
	}
}

func TestRandomAbsencesAndOutages(t *testing.T) {
	for seed := range series.Of[uint64](1, 6) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			c := newServedCluster(t)
			d := &disruption{servedCluster: c, random: rand.New(rand.NewPCG(seed, 0))}
			d.g, d.wallet, d.account = c.funded()
			d.served = c.now()
			settle := func() {
				for range 12 {
					d.step()
				}
				d.stopped = false
				d.run(7, true)
			}
			if settle(); d.last.Height != c.State.Rooting.Regular || d.last.Alarm != "" { // A later root is an extra one.
				d.fail("the snapshot does not advance")
			}
			d.work()
			if d.watch(); d.last.Root != c.State.Root || d.last.Alarm != "" {
				d.fail("the snapshot lacks the root of a minute without requests")
			}
			d.lied, d.genuine, d.history = true, c.State.Height, append(d.history, "an invented deposit")
			c.Some(3, ledger.KindInflow, c.Inflow(d.account, "btc", oneBitcoin, "b"))
			if settle(); len(d.g.audit.Disputes) == 0 && !slices.ContainsFunc(d.g.audit.Facts, func(f fact) bool { return f.Deposit != nil }) {
				d.fail("the invented deposit goes unnoticed")
			}
		})
	}
}
