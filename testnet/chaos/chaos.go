//go:build unix

package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/coffer-network/coffer/internal/mishap"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/testnet"
	"github.com/coffer-network/coffer/testnet/host"
	"github.com/coffer-network/coffer/testnet/internal/processes"
	"github.com/coffer-network/coffer/testnet/traitor"
)

// Trial says how a cluster is to be tried.
type Trial struct {
	Seed       uint64
	Duration   time.Duration // of load and faults
	Faults     []string      // kinds to try, beside the killing of the leader; none: all that fit into Duration
	RaftMillis int           // heartbeat and election timeout of the nodes
	Untimed    bool          // times are reported and not judged: the machine has other work
	Self       string        // the coffer binary
	Say        io.Writer     // what happens, a line each
	Progress   host.Progress
	Log        *slog.Logger
}

const (
	chaosNodes, chaosM, chaosF = 4, 3, 1

	restLimit      = 90 * time.Second        // for all nodes to stand at one height again
	payoutLimit    = 180 * time.Second       // for the last payout to be final
	backSoon       = time.Second             // for the last node to follow again, before the next fault is its own
	startSoon      = 4500 * time.Millisecond // since the last fault; a node that is not up by then is killed while it starts
	sickRepeats    = 3                       // further faults for one node before the run waits for it; a long log takes longer to replay than faults are apart
	startTries     = 2                       // how often that may happen in a row
	misbehaveLimit = 40 * time.Second        // for a hostile member that has caught up to get its chance: four rounds of payouts, each signed by three of four
	headEvery      = 250 * time.Millisecond
	headsAtRest    = 6 * time.Second
	fdSlack        = 64 // open files of a node may grow by so many
)

// chaosRun is one run.
type chaosRun struct {
	Trial
	net   *testnet.Network
	place *chaosPlace
	load  *chaosLoad
	begun time.Time

	// aborted returns an error once the run is interrupted or out of time. Calls then fail through no fault of the cluster.
	aborted func() error

	mu       sync.Mutex
	heads    *heads
	breaches []string

	bringers   []*bringer
	faults     []FaultDone
	misbehaved map[string]bool     // hostile kinds that the member really carried out
	sick       int                 // node of the last fault; -1: none yet
	repeats    int                 // further faults that have hit it since
	expected   map[*host.Proc]bool // processes that a full disk may end

	troubled   bool   // the nodes' clocks and disks follow a file
	firstEpoch uint64 // in force when the load began
}

// Run tries a cluster of four nodes, of whom one may fail or lie at a time, on real chains. An error is the run's; what
// the cluster did wrong is in the report.
func (c Trial) Run(ctx context.Context) (r Report, err error) {
	skipped := map[string]string{}
	kinds, err := chooseKinds(c.Faults, c.Duration, skipped)
	if err != nil {
		return r, err
	}
	dir, err := os.MkdirTemp("", "coffer-chaos-")
	if err != nil {
		return r, err
	}
	run := &chaosRun{Trial: c, aborted: ctx.Err, misbehaved: map[string]bool{}, heads: newHeads(), sick: -1, expected: map[*host.Proc]bool{}}
	run.place = newChaosPlace(dir, chaosNodes, skipped)
	clean := sync.OnceValue(func() []string {
		if run.net != nil {
			if ctx.Err() != nil { // A graceful stop of a busy node takes up to 15 seconds.
				for _, np := range run.net.Nodes {
					np.Proc().Kill()
				}
			}
			run.net.Stop()
		}
		return append(processesNaming(dir), run.place.remove()...)
	})
	defer clean()
	for _, k := range c.Faults {
		if why := skipped[k]; why != "" {
			return r, fmt.Errorf("the fault %s is not possible on this machine: %s", k, why)
		}
	}
	run.net, err = testnet.Start(ctx, testnet.Options{
		Dir: dir, N: chaosNodes, M: chaosM, F: chaosF, Self: c.Self, RaftMillis: c.RaftMillis, Progress: c.Progress, Log: c.Log, Place: run.place.Placement,
	})
	if err != nil {
		return r, fmt.Errorf("start the network (logs in %s): %w", dir, err)
	}
	if run.net.Solana == nil {
		skipped["payouts on Solana"] = "it needs Node.js"
	}
	r = Report{Faults: map[string]int{}, Detail: Detail{
		Seed: c.Seed, Version: node.Version, N: chaosNodes, F: chaosF, M: chaosM, Q: run.net.Genesis.Epoch.Q(), RaftMillis: c.RaftMillis, Judged: !c.Untimed,
		Skipped: skipped, Refused: map[string]int{}, ByAction: map[string]int{}, Outflows: map[string]int{}, Custody: map[string]string{}, Liabilities: map[string]string{},
		Processes: map[string]ProcessSize{}, Breaches: []string{},
	}}
	for kind, why := range skipped {
		run.say("skipped: %s (%s)", kind, why)
	}
	err = run.try(ctx, &r, permitted(kinds, skipped))
	left := clean()
	if err = cmp.Or(ctx.Err(), err); err != nil {
		return r, fmt.Errorf("chaos has no verdict (logs in %s): %w", dir, err)
	}
	r.Leaks += len(left)
	for _, l := range left {
		run.breach("not cleaned up: %s", l)
	}
	r.Detail.Breaches = append(r.Detail.Breaches, run.breaches...)
	verdict(&r)
	if r.OK {
		err = os.RemoveAll(dir)
	} else {
		run.say("logs: %s", filepath.Join(dir, "logs"))
	}
	return r, err
}

func (r *chaosRun) say(format string, a ...any) { fmt.Fprintf(r.Say, format+"\n", a...) }

func (r *chaosRun) breach(format string, a ...any) {
	if r.aborted() != nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	text := fmt.Sprintf(format, a...)
	r.breaches = append(r.breaches, text)
	fmt.Fprintln(r.Say, "BREACH:", text)
}

func (r *chaosRun) try(ctx context.Context, rep *Report, kinds []string) (err error) {
	if slices.Contains(kinds, faultClockStep) || slices.Contains(kinds, faultSlowDisk) {
		if err := r.prepareTrouble(ctx); err != nil {
			return err
		}
	}
	st, err := r.net.Nodes[0].Client.Status(ctx)
	if err != nil {
		return err
	}
	r.firstEpoch = st.Epoch
	if r.load, err = newChaosLoad(ctx, r.net); err != nil {
		return err
	}
	ps, funded, err := r.people(ctx)
	if err != nil {
		return err
	}
	limits := r.limits(kinds)
	r.say("Applying faults for %s, or up to %s if a kind is still missing. The verdict follows within %s from now, usually after about %s.",
		r.Duration, limits.faults, limits.verdict, limits.usual)
	r.begun = time.Now()
	err = r.inTime(ctx, limits.verdict, func(ctx context.Context, abort func()) error {
		return r.loadAndJudge(ctx, abort, rep, kinds, ps, funded)
	})
	// Diverging heads are reported even if the other checks ran out of time.
	rep.HeadDivergence, rep.Detail.Compared = len(r.heads.breaches), r.heads.compared
	for _, b := range r.heads.breaches {
		r.breach("heads differ: %s", b)
	}
	return err
}

// loadAndJudge applies the load and the faults, lets the cluster settle, and fills the report.
func (r *chaosRun) loadAndJudge(ctx context.Context, abort func(), rep *Report, kinds []string, ps []*payer, funded []string) error {
	sizes, limits := r.sizes(), r.limits(kinds)
	defer time.AfterFunc(r.Duration, func() { r.load.overtime.Store(true) }).Stop()
	loading, endLoad := context.WithCancel(ctx)
	defer endLoad()
	answering, endAnswers := context.WithCancel(ctx) // what was posted is pursued beyond the load's end
	defer endAnswers()
	watching, endWatch := context.WithCancel(ctx)
	defer endWatch()
	var work, watch sync.WaitGroup
	lender, borrower, saver := ps[togglers], ps[togglers+1], ps[togglers+2]
	for i, p := range ps[:togglers] {
		// One after the other, so that a request comes all the time: from a fault to the next
		// request acknowledged would else be the pause between two bursts.
		turn := time.Now().Add(time.Duration(i) * toggleEvery / togglers)
		work.Go(func() {
			if sleepUntil(loading, turn) {
				r.load.toggle(loading, answering, p)
			}
		})
	}
	work.Go(func() {
		r.load.pay(loading, answering, lender, address.ActionWithdraw, usdtPool, borrowUnits, payoutEvery)
	})
	work.Go(func() {
		r.load.pay(loading, answering, borrower, address.ActionBorrow, usdtPool, borrowUnits, payoutEvery)
	})
	work.Go(func() {
		r.load.pay(loading, answering, saver, address.ActionWithdraw, btcPool, bitcoinUnits, bitcoinEach)
	})
	for _, b := range r.bringers {
		work.Go(func() { r.take(loading, answering, b) })
	}
	work.Go(func() { r.load.read(loading, ps, r.Seed) })
	watch.Go(func() { r.load.watch(watching) })
	watch.Go(func() { host.Every(watching, headEvery, func() { r.sampleHeads(watching) }) })
	work.Go(func() { host.Every(loading, 10*time.Second, r.progress) })

	defer watch.Wait()
	defer work.Wait()
	defer abort() // first, so that the clients do not take an early return for a breach

	if err := r.inject(ctx, planFaults(r.Seed, r.Duration, kinds, chaosNodes), r.begun.Add(limits.faults), r.aim, r.hit); err != nil {
		return err
	}
	sleepUntil(ctx, r.begun.Add(r.Duration))
	endLoad()
	stuck := time.AfterFunc(restLimit, endAnswers)
	work.Wait()
	stuck.Stop()
	if err := ctx.Err(); err != nil {
		return err
	}
	took := time.Since(r.begun)
	r.say("%6.1fs the load has ended; waiting for the cluster to settle", took.Seconds())
	settling, endSettling := context.WithDeadline(ctx, r.begun.Add(limits.settled))
	defer endSettling()
	if slices.Contains(kinds, faultReshare) {
		r.settleCommittee(settling)
	}
	r.rest(settling)
	r.sampleHeadsAtRest(ctx)
	r.deaths()
	endWatch()
	watch.Wait()
	r.judgeFaults(rep, kinds)
	r.judgeRequests(ctx, rep, took)
	if err := r.judgeChains(ctx, rep, funded); err != nil {
		return err
	}
	for name, was := range sizes {
		now := r.sizes()[name]
		rep.Detail.Processes[name] = ProcessSize{FDs: [2]int{was.FDs[0], now.FDs[0]}, RSSMiB: [2]float64{was.RSSMiB[0], now.RSSMiB[0]}}
		if now.FDs[0] > was.FDs[0]+fdSlack {
			rep.Leaks++
			r.breach("%s has %d open files, and had %d at the start", name, now.FDs[0], was.FDs[0])
		}
	}
	return nil
}

// people opens and funds the accounts: first those that toggle, then lender, borrower and saver.
func (r *chaosRun) people(ctx context.Context) (ps []*payer, funded []string, err error) {
	task := r.Progress.Begin("Opening accounts and making deposits", host.Size{Expected: 30 * time.Second})
	defer func() { task.End(err) }()
	r.bringers = r.newBringers()
	if err := r.bring(ctx, r.bringers); err != nil {
		return nil, nil, err
	}
	eth, btc := (*client.Wallet).SignerETH, (*client.Wallet).SignerBTC
	for i := range togglers {
		p, err := r.load.newPayer(ctx, fmt.Sprintf("toggler %d", i), i%chaosNodes, eth)
		if err != nil {
			return nil, nil, err
		}
		ps = append(ps, p)
	}
	for i, w := range []struct {
		name   string
		signer func(*client.Wallet) client.Signer
	}{{"lender", eth}, {"borrower", btc}, {"saver", btc}} {
		p, err := r.load.newPayer(ctx, w.name, i%chaosNodes, w.signer)
		if err != nil {
			return nil, nil, err
		}
		ps = append(ps, p)
	}
	if funded, err = r.load.fund(ctx, ps[togglers], ps[togglers+1], ps[togglers+2]); err != nil {
		return nil, nil, err
	}
	soon := within(ctx, sweptLimit)
	for _, b := range r.bringers {
		_ = r.load.supplied(soon, b.payer, b.pool) // else under faults
	}
	return ps, funded, nil
}

func (r *chaosRun) progress() {
	reqs := r.load.requests()
	acked := 0
	for _, p := range reqs {
		if p.acked() {
			acked++
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.say("%6.1fs %d requests posted, %d acknowledged, %d faults", time.Since(r.begun).Seconds(), len(reqs), acked, len(r.faults))
}

// aim returns the node that f hits. At most F nodes are faulty at once, so while the last one is not back, f either
// hits it again or waits for it.
func (r *chaosRun) aim(ctx context.Context, f fault) (i int, err error) {
	i = r.target(ctx, f)
	if r.repeats++; r.sick >= 0 && r.repeats > sickRepeats {
		i, err = r.afterSick(ctx, f)
		r.repeats = 0
	} else if r.sick >= 0 && r.sick != i {
		last := r.faults[len(r.faults)-1].Begun
		soon, cancel := context.WithDeadline(within(ctx, backSoon), last.Add(startSoon))
		// An error is that it is not back in time, which the next lines ask again.
		_ = host.Poll(soon, func() (bool, error) { return r.back(soon, r.sick), nil })
		cancel()
		if i = r.target(ctx, f); r.sick != i && !r.back(ctx, r.sick) {
			if i = r.sick; f.needsOwnTarget() {
				i, err = r.afterSick(ctx, f)
			}
		}
	}
	if err = cmp.Or(err, ctx.Err()); err != nil {
		return 0, err
	}
	if i != r.sick {
		r.sick, r.repeats = i, 0
	}
	return i, nil
}

// afterSick waits until the node hit last is back, however slow the machine, and says whom f hits then.
func (r *chaosRun) afterSick(ctx context.Context, f fault) (i int, err error) {
	np := r.net.Nodes[r.sick]
	for lag := uint64(math.MaxUint64); ; {
		if err = host.Poll(within(ctx, restLimit), func() (bool, error) { return r.back(ctx, r.sick), nil }); err == nil {
			return r.target(ctx, f), nil
		}
		// A replay of a long log takes longer. The node fails if it does not gain on the others.
		before := lag
		if lag = r.lag(ctx, r.sick); lag >= before {
			return 0, fmt.Errorf("%s did not gain on the other nodes for %s: %w", np.Name, restLimit, err)
		}
		r.say("%6.1fs %s is %d entries behind", time.Since(r.begun).Seconds(), np.Name, lag)
	}
}

func within(ctx context.Context, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(ctx, d)
	context.AfterFunc(ctx, cancel)
	return ctx
}

func sleepUntil(ctx context.Context, t time.Time) bool {
	timer := time.NewTimer(time.Until(t))
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return true
	}
}

func (r *chaosRun) target(ctx context.Context, f fault) int {
	if f.Kind == faultDiskFull {
		return chaosNodes - 1
	}
	if hostile(f.Kind) { // always the same one: the others may hold it against that member for the rest of the run
		return int(r.Seed % chaosNodes)
	}
	leader := r.leader(ctx)
	if f.Leader && leader >= 0 {
		return leader
	}
	if f.Target == leader {
		return (leader + 1) % chaosNodes
	}
	return f.Target
}

// leader is the node that most nodes name, or -1. Once all but one name it, the last,
// which may be the one hit before, is not waited for: the next fault is due.
func (r *chaosRun) leader(ctx context.Context) int {
	ctx, cancel := context.WithTimeout(ctx, attemptTime)
	defer cancel()
	named := make(chan int, chaosNodes)
	for _, np := range r.net.Nodes {
		go func() {
			st, err := np.Client.Status(ctx)
			named <- slices.IndexFunc(r.net.Nodes, func(other *host.NodeProc) bool { return err == nil && other.Name == st.Leader })
		}()
	}
	votes, best := make([]int, chaosNodes), -1
	for range chaosNodes {
		i := <-named
		if i < 0 {
			continue
		}
		if votes[i]++; best < 0 || votes[i] > votes[best] {
			best = i
		}
		if votes[i] == chaosNodes-1 {
			break
		}
	}
	return best
}

// back reports whether node i follows the others again.
func (r *chaosRun) back(ctx context.Context, i int) bool {
	ctx, cancel := context.WithTimeout(ctx, attemptTime)
	defer cancel()
	own, err := r.net.Nodes[i].Client.Status(ctx)
	return err == nil && own.Leader != "" && r.lag(ctx, i) <= 16
}

// lag is how many log entries node i is behind another node, or math.MaxUint64 if one does not answer.
func (r *chaosRun) lag(ctx context.Context, i int) uint64 {
	ctx, cancel := context.WithTimeout(ctx, attemptTime)
	defer cancel()
	other, err := r.net.Nodes[(i+1)%chaosNodes].Client.Cluster(ctx)
	if err != nil {
		return math.MaxUint64
	}
	own, err := r.net.Nodes[i].Client.Cluster(ctx)
	if err != nil {
		return math.MaxUint64
	}
	return other.LogIndex - min(own.LogIndex, other.LogIndex)
}

// hit applies f to node i and ends it again. A hostile member may wait for its chance until the deadline.
func (r *chaosRun) hit(ctx context.Context, f fault, i int, deadline time.Time) error {
	np := r.net.Nodes[i]
	d := r.beginFault(f.Kind, np.Name, r.leader(ctx) == i)
	r.say("%s", d)
	p := np.Proc()
	var err error
	start := func(as ...string) error {
		if len(as) == 0 {
			as = r.honestCommand(i)
		}
		for tries := 0; ; tries++ {
			soon, cancel := ctx, context.CancelFunc(func() {})
			if tries < startTries && !r.load.overtime.Load() {
				soon, cancel = context.WithDeadline(ctx, d.Begun.Add(startSoon))
			}
			e := r.net.StartNode(soon, i, as...)
			late := soon.Err() != nil && ctx.Err() == nil
			cancel()
			switch {
			case e == nil:
				return nil
			case !late:
				return fmt.Errorf("%s did not restart: %w", np.Name, e)
			}
			r.faulted(d) // the end of soon killed it
			d = r.beginFault(faultKill, np.Name, false)
			r.say("%s, while it starts", d)
		}
	}
	wait := func() { sleepUntil(ctx, time.Now().Add(f.For)) }
	switch f.Kind {
	case faultKill:
		p.Kill()
		wait()
		err = start()
	case faultStop:
		if err = p.Signal(syscall.SIGSTOP); err == nil {
			wait()
			err = p.Signal(syscall.SIGCONT)
		}
	case faultRestart, faultHandover:
		if e := p.Stop(ctx); e != nil {
			r.breach("graceful stop: %v", e)
		}
		err = start()
	case faultPartition:
		if err = r.place.cut(i, true); err == nil {
			wait()
			err = r.place.cut(i, false)
		}
	case faultClockStep:
		err = r.trouble(i, mishap.Trouble{ClockOffset: clockSteps[f.Target%len(clockSteps)]}, wait)
	case faultSlowDisk:
		err = r.trouble(i, mishap.Trouble{SyncDelay: slowSync}, wait)
	case faultBadLink:
		err = r.place.degrade(i, wait)
	case faultReshare:
		r.reshare(ctx, i)
	case faultDiskFull:
		r.expected[p] = true
		err = r.place.fill()
		wait()
		err = errors.Join(err, r.place.unfill())
		select {
		case <-p.Done():
			err = errors.Join(err, start())
		case <-time.After(500 * time.Millisecond):
		}
	default: // faultTraitor, or a hostile kind
		if e := p.Stop(ctx); e != nil {
			r.breach("graceful stop: %v", e)
		}
		h := r.net.Genesis.Hash()
		as := []string{"chaos", "traitor", "--of", h.String()}
		marker := filepath.Join(r.net.Dir, fmt.Sprintf("misbehaved-%d", len(r.faults)))
		if hostile(f.Kind) {
			as = append(as, "--fault", f.Kind, "--marker", marker)
		}
		if err = start(as...); err == nil {
			if hostile(f.Kind) {
				r.awaitMisbehaviour(within(ctx, time.Until(deadline)), f, marker, func() bool { return r.back(ctx, i) })
			} else {
				// Where its start took long it lies for a second only: its end is the next fault.
				until, next := time.Now().Add(f.For), d.Begun.Add(startSoon)
				if soon := time.Now().Add(time.Second); next.Before(soon) {
					next = soon
				}
				if next.Before(until) {
					until = next
				}
				sleepUntil(ctx, until)
			}
			r.faulted(d)
			d = r.beginFault(faultKill, np.Name, r.leader(ctx) == i)
			r.say("%s, the Byzantine member", d)
			np.Proc().Kill()
			err = start()
		}
	}
	r.faulted(d)
	if err != nil && ctx.Err() == nil {
		r.breach("%v", err)
		return err
	}
	r.deaths()
	return ctx.Err()
}

// awaitMisbehaviour waits until the hostile member has created its marker file, and then lets it
// go on for the time of the fault. The member cannot sign while it replays its log, so that time does not count.
func (r *chaosRun) awaitMisbehaviour(ctx context.Context, f fault, marker string, caughtUp func() bool) {
	acted := func() bool {
		_, err := os.Stat(marker)
		return err == nil
	}
	host.Until(ctx, headEvery, func() bool { return acted() || caughtUp() })
	if !host.Until(within(ctx, misbehaveLimit), host.PollEvery, acted) {
		if ctx.Err() == nil {
			r.say("%6.1fs %s: the member had no chance to do it within %s", time.Since(r.begun).Seconds(), f.Kind, misbehaveLimit)
		}
		return
	}
	r.misbehaved[f.Kind] = true
	sleepUntil(ctx, time.Now().Add(f.For))
}

// awaitRewind waits until nodes show equal heads again, and forgets the heads seen before.
func (r *chaosRun) awaitRewind(ctx context.Context) {
	// Heads that still differ afterwards are a breach.
	_ = host.Poll(within(ctx, restLimit), func() (bool, error) {
		r.mu.Lock()
		r.heads = newHeads()
		r.mu.Unlock()
		r.sampleHeadsAtRest(ctx)
		r.mu.Lock()
		defer r.mu.Unlock()
		return len(r.heads.breaches) == 0, nil
	})
}

func (r *chaosRun) beginFault(kind, target string, wasLeader bool) FaultDone {
	now := time.Now()
	return FaultDone{Kind: kind, Target: target, WasLeader: wasLeader, Begun: now, Start: now.Sub(r.begun).Seconds(), Gap: -1}
}

func (r *chaosRun) faulted(d FaultDone) {
	d.End = time.Since(r.begun).Seconds()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.faults = append(r.faults, d)
}

// deaths notices nodes that ended without being asked to.
func (r *chaosRun) deaths() {
	for _, np := range r.net.Nodes {
		p := np.Proc()
		if err := p.Err(); err != nil && !r.expected[p] {
			r.expected[p] = true // said once
			r.breach("%v", err)
		}
	}
}

func (r *chaosRun) sampleHeadsAtRest(ctx context.Context) {
	for end := time.Now().Add(headsAtRest); time.Now().Before(end) && ctx.Err() == nil; time.Sleep(headEvery / 2) {
		r.sampleHeads(ctx)
	}
}

func (r *chaosRun) sampleHeads(ctx context.Context) {
	var wg sync.WaitGroup
	for _, np := range r.net.Nodes {
		wg.Go(func() {
			asked, cancel := context.WithTimeout(ctx, attemptTime)
			defer cancel()
			c, err := np.Client.Cluster(asked)
			if err != nil {
				return
			}
			r.mu.Lock()
			defer r.mu.Unlock()
			r.heads.saw(np.Name, c.LogIndex, c.Head)
		})
	}
	wg.Wait()
}

// rest waits until nothing moves any more but clocks: all payouts are final and all nodes follow.
func (r *chaosRun) rest(ctx context.Context) {
	if err := host.Poll(within(ctx, restLimit), func() (bool, error) {
		for i := range r.net.Nodes {
			if !r.back(ctx, i) {
				return false, nil
			}
		}
		return true, nil
	}); err != nil {
		r.breach("the nodes did not converge within %s of the last fault", restLimit)
	}
	open := 0
	_ = host.Poll(within(ctx, payoutLimit), func() (bool, error) { // what is still open shows in sign_completed_percent
		open = 0
		for id := range r.states(ctx) {
			if id != "PAID" && id != "REFUNDED" {
				open++
			}
		}
		return open == 0, nil
	})
	if r.misbehaved[traitor.FalseCommit] {
		r.awaitRewind(ctx)
	}
}

// states counts the acknowledged payouts by the state that the first node which answers gives them.
func (r *chaosRun) states(ctx context.Context) map[string]int {
	m := map[string]int{}
	for _, p := range r.load.requests() {
		if p.Outflow == 0 {
			continue
		}
		state := "unknown"
		for _, np := range r.net.Nodes {
			asked, cancel := context.WithTimeout(ctx, 2*attemptTime)
			o, err := np.Client.Outflow(asked, p.Outflow)
			cancel()
			if err == nil {
				state = o.State
				break
			}
		}
		if state == "MINED" && (p.Asset == solPool || p.Asset == usdcPool) {
			state = "PAID" // nothing undoes it; what it cost is known a minute later
		}
		m[state]++
	}
	return m
}

func (r *chaosRun) judgeRequests(ctx context.Context, rep *Report, took time.Duration) {
	d := &rep.Detail
	reqs := r.load.requests()
	d.Seconds, d.Sent, d.Reads = took.Seconds(), len(reqs), len(r.load.reads)
	for _, p := range reqs {
		if !p.Call.Before(r.begun) { // the accounts were opened before
			d.PerSecond += 1 / took.Seconds()
		}
		d.Retried += p.Retries
		d.ByAction[p.Kind]++
		switch {
		case !p.acked():
			d.Ambiguous++
			continue
		case p.Code != "OK":
			d.Refused[p.Code]++
		}
		rep.Acknowledged++
	}
	for _, np := range r.net.Nodes {
		next := map[string]uint64{}
		for _, p := range reqs {
			if ctx.Err() != nil {
				return
			}
			if !p.acked() {
				continue
			}
			if _, asked := next[p.Account]; !asked {
				a, err := np.Client.Account(ctx, p.Account)
				if err != nil {
					r.breach("%s does not show account %s: %v", np.Name, p.Account, err)
					continue
				}
				next[p.Account] = a.NextNonce
			}
			at := lookedUp{Next: next[p.Account], Recent: p.Nonce+16 >= next[p.Account]}
			if q, err := np.Client.Request(ctx, p.ID, p.Account, 0); err == nil && q.Phase == "applied" {
				at.Known, at.Code, at.LogIndex = true, q.Code, q.LogIndex
			} else {
				d.Unremembered++
			}
			if why := lost(p, at); why != "" && ctx.Err() == nil {
				rep.AcknowledgedLost++
				r.breach("request %s of account %s is lost on %s: %s", p.ID, p.Account, np.Name, why)
			}
		}
	}
	result, checked := porcupine.Unknown, make(chan porcupine.CheckResult, 1)
	go func() { checked <- linearizable(reqs, r.load.reads) }() // It cannot be canceled, and ends within checkFor.
	select {
	case result = <-checked:
	case <-ctx.Done():
	}
	d.History, rep.Linearizable = string(result), result == porcupine.Ok
	if !rep.Linearizable {
		r.breach("history of %d requests and %d reads: linearizable %s", len(reqs), len(r.load.reads), result)
	}
	d.Outflows = r.states(ctx)
	var seconds []float64
	asked := 0
	for _, p := range reqs {
		if p.Outflow == 0 {
			continue
		}
		asked++
		if at := r.load.signedAt(p.Outflow); !at.IsZero() {
			seconds = append(seconds, at.Sub(p.Ret).Seconds())
		}
	}
	rep.SignP99Seconds = percentile(seconds, 0.99)
	if asked > 0 {
		rep.SignCompletedPercent = 100 * float64(d.Outflows["PAID"]) / float64(asked)
	}
}

func (r *chaosRun) judgeFaults(rep *Report, kinds []string) {
	reqs := r.load.requests()
	for i := range r.faults {
		f := &r.faults[i]
		rep.Faults[f.Kind]++
		if ms, ok := firstAfter(reqs, f.Begun); ok {
			f.Gap = ms
		}
	}
	for _, k := range kinds {
		if rep.Faults[k] == 0 {
			r.breach("no fault of the kind %s, although this machine permits it", k)
		} else if hostile(k) && !r.misbehaved[k] {
			r.breach("the hostile member never carried out %s, so the run shows nothing about it", k)
		}
	}
	kills, handovers := failoverMillis(r.faults)
	rep.LeaderKillMS = Spread{P50: percentile(kills, 0.5), Max: percentile(kills, 1)}
	rep.Detail.HandoverMS = Spread{P50: percentile(handovers, 0.5), Max: percentile(handovers, 1)}
	rep.Detail.Faults, rep.Detail.LongestQuiet = r.faults, longestQuiet(r.faults)
}

// sizes are of the nodes' processes now; where the system does not tell, nothing.
func (r *chaosRun) sizes() map[string]ProcessSize {
	m := map[string]ProcessSize{}
	for _, np := range r.net.Nodes {
		var s ProcessSize
		fds, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", np.Proc().Pid()))
		if err != nil {
			continue
		}
		s.FDs[0] = len(fds)
		if b, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", np.Proc().Pid())); err == nil {
			var size, resident float64
			if n, err := fmt.Sscan(string(b), &size, &resident); err == nil && n == 2 {
				s.RSSMiB[0] = resident * float64(os.Getpagesize()) / (1 << 20)
			}
		}
		m[np.Name] = s
	}
	return m
}

// processesNaming lists processes whose command line names dir.
func processesNaming(dir string) (left []string) {
	found, err := processes.Naming(dir)
	if err != nil {
		return []string{err.Error()}
	}
	for _, line := range found {
		left = append(left, "process "+line)
	}
	return left
}
