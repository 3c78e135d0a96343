package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/testnet"
	"github.com/coffer-network/coffer/testnet/host"
)

// Recovered is the result of the recovery demo. DoublePayments and Votes are counted in its last step.
type Recovered struct {
	Result
	DoublePayments  int            `json:"double_payments"`  // destinations that received more than the ledger paid them
	Votes           int            `json:"votes"`            // proposals that reached the ledger during the demo
	Payouts         int            `json:"payouts"`          // that were compared with the chains
	InFlight        map[string]int `json:"in_flight"`        // payouts at the loss of the disks, by "chain/stage"
	DroppedRequests int            `json:"dropped_requests"` // that had reached no journal, and so were never signed
	RecoverySeconds float64        `json:"recovery_seconds"` // from the loss of the disks until those payouts were final
}

// disaster is one run of the demo.
type disaster struct {
	*demo
	out     *Recovered
	routes  []route
	payouts []*trackedPayout
	earlier []string // the proposals of a resumed network
	epoch   uint64   // before the loss
	lost    time.Time
}

// Recovery deletes every data directory while payouts are in flight, and recovers from backups and journals.
func Recovery(ctx context.Context, n *testnet.Network, say io.Writer) (Recovered, error) {
	if !n.Backups {
		return Recovered{}, errors.New("the recovery demo deletes the nodes' data, and therefore requires Options.Backups")
	}
	r := Recovered{InFlight: map[string]int{}}
	d := &disaster{demo: newDemo(n, say, &r.Result), out: &r}
	for _, route := range recoveryRoutes {
		if _, listed := n.Genesis.Listing().Chain(route.chain); listed {
			d.routes = append(d.routes, route)
		}
	}
	fmt.Fprintln(say)
	err := d.perform(ctx, d.run)
	return r, err
}

func (d *disaster) run(ctx context.Context) error {
	return d.carryOut(ctx, []demoStep{
		{"loan", ledger.Ethereum, d.lend},
		{"loss", "", d.loseDisks},
		{"recover", "", d.recoverNodes},
		{"resume", "", d.resume},
		{"repay", ledger.Ethereum, d.repay},
		{"withdraw", ledger.Bitcoin, d.withdraw},
		{"audit", "", d.audit},
	})
}

func (d *disaster) lend(ctx context.Context, s *Step) (err error) {
	if err := d.openAccounts(ctx); err != nil {
		return err
	}
	if d.earlier, err = d.proposals(ctx); err != nil {
		return err
	}
	supplies := slices.DeleteFunc(slices.Clone(d.routes), func(r route) bool { return r.supply == 0 })
	for _, r := range supplies {
		if err := d.fund(ctx, d.lender, r.pool, r.supply); err != nil {
			return fmt.Errorf("supply %s: %w", r.pool, err)
		}
	}
	o, err := d.openLoan(ctx, 20_000*usdt)
	if err != nil {
		return err
	}
	d.payouts = append(d.payouts, &trackedPayout{Outflow: o.Outflow, stage: stageFinal})
	for _, r := range supplies {
		if _, err := d.credited(ctx, d.lender, r.pool, "supply", strconv.FormatUint(r.supply, 10)); err != nil {
			return err
		}
	}
	s.what = fmt.Sprintf("Bob supplies assets on %d chains. Alice deposits 1 BTC and borrows 20,000 USDT.", len(d.routes))
	return d.ethereumSigners(ctx, s, o)
}

func (d *disaster) loseDisks(ctx context.Context, s *Step) error {
	st, err := d.follower.Status(ctx)
	if err != nil {
		return err
	}
	if err := host.Poll(ctx, func() (bool, error) { return d.keepInFlight(ctx) }); err != nil {
		return fmt.Errorf("wait until payouts are in flight on every chain: %w", err)
	}
	var kills sync.WaitGroup
	for _, np := range d.Nodes {
		kills.Go(np.Proc().Kill)
	}
	kills.Wait()
	d.epoch, d.lost = st.Epoch, time.Now()
	for i := range d.Nodes {
		if err := os.RemoveAll(d.NodeDir(i)); err != nil {
			return err
		}
	}
	stages := map[stage]int{}
	for _, p := range d.payouts {
		if p.stage != stageFinal {
			stages[p.stage]++
			d.out.InFlight[p.Chain+"/"+string(p.stage)]++
		}
	}
	s.what = fmt.Sprintf("While Bob withdraws on every chain, all %d nodes are killed and their data directories are deleted. "+
		"The payouts in flight: %d signed but unconfirmed, %d being signed, and %d planned or queued.",
		len(d.Nodes), stages[stageSigned], stages[stageSigning], stages[stagePlanned]+stages[stageQueued])
	return nil
}

func (d *disaster) recoverNodes(ctx context.Context, s *Step) error {
	if err := d.Recover(ctx, nil); err != nil {
		return err
	}
	// The old clients would wait for log entries that may have been lost.
	for _, p := range []*person{d.lender, d.borrower} {
		var err error
		if p.Client, err = client.New(p.URL(), p.Pin()); err != nil {
			return err
		}
	}
	s.what = `Each operator runs "coffer node recover" with their backup. The journals prove the history complete, and the nodes start again.`
	return nil
}

func (d *disaster) resume(ctx context.Context, s *Step) error {
	err := host.Poll(ctx, func() (bool, error) {
		st, err := d.follower.Status(ctx)
		if err != nil {
			return false, nil // The node may be busy, and the context bounds the wait.
		}
		host.ReachedStatus(ctx, st)
		return st.Epoch >= d.epoch+2, nil // The recovery and the refresh take one epoch each.
	})
	if err != nil {
		return fmt.Errorf("wait for the refresh of the key shares: %w", err)
	}
	if err := d.WaitReady(ctx); err != nil {
		return err
	}
	if err := d.markDropped(ctx); err != nil {
		return err
	}
	if err := d.awaitPayouts(ctx); err != nil {
		return err
	}
	d.out.RecoverySeconds = time.Since(d.lost).Seconds()
	s.what = fmt.Sprintf("The cluster refreshes its key shares and resumes. Bob's payouts are final %.0f s after the loss.", d.out.RecoverySeconds)
	if d.out.DroppedRequests > 0 {
		s.what += fmt.Sprintf(" The journals lack %d of the last requests, for which nothing was signed or debited.", d.out.DroppedRequests)
	}
	for _, r := range d.routes { // The audit checks that every chain also pays new requests.
		if err := host.Poll(ctx, func() (bool, error) { return d.request(ctx, r) }); err != nil {
			return err
		}
	}
	return nil
}

func (d *disaster) audit(ctx context.Context, s *Step) error {
	if err := d.awaitPayouts(ctx); err != nil {
		return err
	}
	proposals, err := d.proposals(ctx)
	if err != nil {
		return err
	}
	d.out.Votes = len(slices.DeleteFunc(proposals, func(hash string) bool { return slices.Contains(d.earlier, hash) }))
	d.out.Payouts = len(d.payouts) - d.out.DroppedRequests
	if d.out.DoublePayments, err = countOverpaid(ctx, d.payouts, d.received); err != nil {
		return err
	}
	if d.out.Votes > 0 {
		return errors.New("the operators have voted during the recovery")
	}
	for _, r := range d.routes {
		if _, err := d.reconciled(ctx, r.pool, d.lost.Add(time.Duration(d.out.RecoverySeconds)*time.Second)); err != nil {
			return fmt.Errorf("reconcile %s: %w", r.pool, err)
		}
	}
	s.what = fmt.Sprintf("According to the chains, each of %d payouts arrived exactly once. Custody passes reconciliation, and the ledger records no vote.", d.out.Payouts)
	return nil
}

// proposals returns the hashes of the ledger's pending and decided proposals.
func (d *disaster) proposals(ctx context.Context) (hashes []string, _ error) {
	votes, err := d.follower.Votes(ctx)
	if err != nil {
		return nil, err
	}
	for _, p := range votes.Proposals {
		hashes = append(hashes, p.Hash)
	}
	for _, p := range votes.Decided {
		hashes = append(hashes, p.Hash)
	}
	return hashes, nil
}
