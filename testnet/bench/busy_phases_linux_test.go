package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/coffer-network/coffer/testnet"
	"github.com/coffer-network/coffer/testnet/demo"
	"github.com/coffer-network/coffer/testnet/host"
	"golang.org/x/sync/errgroup"
)

// burstPayouts is the size of the burst. Each payout needs one signature, so any further ones count as overhead.
const burstPayouts = 20

// burstUsers share the burst, because an account can have only 16 pending payouts.
const burstUsers = 2

// phaseCosts holds the duration and the members' processor time of each phase of BenchmarkBusyMachine.
type phaseCosts map[string]phaseCost

type phaseCost struct{ Seconds, CPUSeconds float64 }

// measurePhases runs the phases on a network that has just started. It prints each phase as it ends, with its ratios if
// idle has figures for it.
func measurePhases(b *testing.B, n *scaleNet, idle phaseCosts) phaseCosts {
	ctx, began := b.Context(), n.Built
	m, phases := meter{n, map[*host.Proc]counters{}}, phaseCosts{}
	var before counters
	ended := func(name string, failure error) {
		after, err := m.read(ctx)
		c := phaseCost{time.Since(began).Seconds(), after.cpuSeconds - before.cpuSeconds}
		line := fmt.Sprintf("%s: %-7s %6.1f s, processor %6.1f s, sessions: %d completed, %d failed",
			b.Name(), name, c.Seconds, c.CPUSeconds, after.signed-before.signed, after.failed-before.failed)
		b.ReportMetric(c.Seconds, name+"-s")
		if base, ok := idle[name]; ok {
			line += fmt.Sprintf("; ratios to idle: time %.2f, processor %.2f", c.Seconds/base.Seconds, c.CPUSeconds/base.CPUSeconds)
			b.ReportMetric(c.Seconds/base.Seconds, name+"-ratio")
		}
		fmt.Println(line)
		if err := errors.Join(failure, err); err != nil {
			b.Fatalf("%s: %v", name, err)
		}
		phases[name], before, began = c, after, time.Now()
	}
	watched := func(work func(context.Context) error) error { return host.WhileProgressing(ctx, host.StallLimit, work) }

	ended("start", nil)
	ended("demo", m.during(ctx, func(ctx context.Context) error {
		_, err := demo.Lending(ctx, n.Network, os.Stdout)
		return err
	}))
	ended("deposit", watched(n.fundBurst))
	ended("refresh", watched(func(ctx context.Context) error { return n.timeRefresh(ctx, &CommitteeFigures{}) }))
	ended("payouts", watched(n.payBurst))

	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(before.signed), "completed-sessions")
	b.ReportMetric(float64(before.failed), "failed-sessions")
	b.ReportMetric(phases["payouts"].CPUSeconds/burstPayouts, "cpu-s/signature")
	if base, ok := idle["payouts"]; ok {
		b.ReportMetric(phases["payouts"].CPUSeconds/base.CPUSeconds, "cpu/signature-ratio")
	}
	return phases
}

func (n *scaleNet) fundBurst(ctx context.Context) error {
	ether := etherCoin
	ether.deposit = "10"
	deposits, ctx := errgroup.WithContext(ctx)
	for i := range burstUsers {
		deposits.Go(func() error { return n.deposit(ctx, n.user(i, 0), []coin{ether}) })
	}
	return deposits.Wait()
}

// payBurst requests all payouts without waiting for any, and then checks them on the chain.
func (n *scaleNet) payBurst(ctx context.Context) (err error) {
	ids := make([]uint64, burstPayouts)
	for i := range ids {
		if ids[i], err = n.user(i%burstUsers, 0).withdraw(ctx, etherCoin, etherCoin.withdrawal); err != nil {
			return err
		}
	}
	return n.checkSafety(ctx, ids)
}

// meter adds up the members' counters across restarts, because the demo kills a member.
type meter struct {
	net    *scaleNet
	latest map[*host.Proc]counters
}

func (m meter) read(ctx context.Context) (total counters, failures error) {
	for i, member := range m.net.Nodes {
		process := member.Proc()
		c, err := m.net.memberCounters(ctx, i)
		if err == nil && process == member.Proc() {
			m.latest[process] = c
		}
		failures = errors.Join(failures, err)
	}
	for _, c := range m.latest {
		total = counters{total.cpuSeconds + c.cpuSeconds, total.signed + c.signed, total.failed + c.failed}
	}
	return total, failures
}

// during samples the counters while work runs, so that only the last seconds of a killed member are lost.
func (m meter) during(ctx context.Context, work func(context.Context) error) error {
	var sampler sync.WaitGroup
	defer sampler.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	sampler.Go(func() { host.Every(ctx, 5*time.Second, func() { _, _ = m.read(ctx) }) })
	return work(ctx)
}

func (n *scaleNet) memberCounters(ctx context.Context, i int) (counters, error) {
	alone := scaleNet{Network: &testnet.Network{Nodes: n.Nodes[i : i+1]}}
	u, usageErr := alone.membersUsage()
	signed, signedErr := n.metric(ctx, i, "coffer_session_total", `outcome="signed"`)
	failed, failedErr := n.metric(ctx, i, "coffer_session_total", `outcome="failed"`)
	return counters{u.cpuSeconds, int(signed), int(failed)}, errors.Join(usageErr, signedErr, failedErr)
}
