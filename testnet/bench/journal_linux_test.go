package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/coffer-network/coffer/node"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/testnet/host"
)

const (
	journalPayouts = 3 // of each coin, for each destination and round
	journalRest    = 2 * time.Minute
	journalPoll    = 20 * time.Millisecond
)

// journalCoins have the fastest and the slowest signature.
var journalCoins = []coin{icpCoin, etherCoin}

// journalDestination holds the measurements of one kind of journal.
type journalDestination struct {
	name, location, credentials string

	seconds map[string][]float64 // from a request to its broadcast, by pool
	metrics map[string]float64
}

// BenchmarkJournal measures what a journal adds to a payout, and what it writes at rest. Each iteration is one round
// without a journal, with a directory and with a bucket.
func BenchmarkJournal(b *testing.B) {
	bucket := os.Getenv("COFFER_TEST_BUCKET")
	if bucket == "" {
		b.Skip("this benchmark needs a server: run it through .ci/bucket.sh")
	}
	n := startNetwork(b, buildCoffer(b), cmp.Or(*keep, b.TempDir()))
	run := func(work func(context.Context) error) {
		b.Helper()
		if err := host.WhileProgressing(b.Context(), host.StallLimit, work); err != nil {
			b.Fatal(err)
		}
	}
	destinations := []*journalDestination{
		{name: "none"},
		{name: "directory", location: filepath.Join(n.Dir, "journals")},
		{name: "bucket", location: bucket + "/" + filepath.Base(n.Dir), credentials: os.Getenv("COFFER_TEST_BUCKET_CREDENTIALS")},
	}
	for _, d := range destinations {
		d.seconds, d.metrics = map[string][]float64{}, map[string]float64{}
	}
	run(func(ctx context.Context) error { return n.deposit(ctx, n.user(depositor, 0), journalCoins) })
	for round := 0; b.Loop(); round++ {
		for _, d := range destinations {
			run(func(ctx context.Context) error { return n.switchJournals(ctx, d, round) })
			run(func(ctx context.Context) error {
				return n.addJournalMetrics(ctx, d.metrics, func() error { return n.timeBroadcasts(ctx, d.seconds) })
			})
		}
	}
	rest := map[string]float64{}
	run(func(ctx context.Context) error {
		return n.addJournalMetrics(ctx, rest, func() error { time.Sleep(journalRest); return nil })
	})

	for _, d := range destinations {
		for _, c := range journalCoins {
			times, base := d.seconds[c.pool], destinations[0].seconds[c.pool]
			slices.Sort(times)
			middle := len(times) / 2
			fmt.Printf("%-9s %s: median %.3f s, from %.3f to %.3f s, ratio %.2f\n", d.name, c.symbol, times[middle], times[0], slices.Max(times), times[middle]/base[middle])
		}
		if d.location != "" {
			b.ReportMetric(1000*d.metrics["wait_seconds_sum"]/d.metrics["wait_seconds_count"], d.name+"-wait-ms")
		}
	}
	perNodeAndDay := float64(24*time.Hour/journalRest) / float64(len(n.Nodes))
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(rest["requests_total"]*perNodeAndDay, "requests/day")
	b.ReportMetric(rest["written_bytes_total"]*perNodeAndDay/1e6, "MB/day")
}

// switchJournals gives every member a new journal, and makes a payout that waits for their first snapshots.
func (n *scaleNet) switchJournals(ctx context.Context, d *journalDestination, round int) error {
	for i := range n.Nodes {
		cfg, err := config.Load(n.NodeDir(i))
		if err != nil {
			return err
		}
		if cfg.BackupTo.Journal = ""; d.location != "" {
			cfg.BackupTo.Journal, cfg.BackupTo.JournalCredentials = fmt.Sprintf("%s/%s-%d", d.location, host.NodeName(i), round), d.credentials
		}
		if filepath.IsAbs(d.location) {
			err = os.MkdirAll(cfg.BackupTo.Journal, 0o700)
		}
		if err := errors.Join(err, cfg.Save()); err != nil {
			return err
		}
		if _, err := node.Reload(ctx, cfg.Dir); err != nil {
			return err
		}
	}
	_, err := n.timeBroadcast(ctx, icpCoin)
	return err
}

func (n *scaleNet) timeBroadcasts(ctx context.Context, seconds map[string][]float64) error {
	for _, c := range slices.Repeat(journalCoins, journalPayouts) {
		took, err := n.timeBroadcast(ctx, c)
		if err != nil {
			return err
		}
		seconds[c.pool] = append(seconds[c.pool], took.Seconds())
	}
	return nil
}

// timeBroadcast returns the time from a request to its broadcast.
func (n *scaleNet) timeBroadcast(ctx context.Context, c coin) (time.Duration, error) {
	u, began := n.user(depositor, 0), time.Now()
	id, err := u.withdraw(ctx, c, c.withdrawal)
	if err != nil {
		return 0, err
	}
	host.Until(ctx, journalPoll, func() bool {
		d, err := u.api.Outflow(ctx, id)
		return err == nil && isSent(d)
	})
	return time.Since(began), ctx.Err()
}

// addJournalMetrics adds to totals how much the members' journal metrics grow while work runs.
func (n *scaleNet) addJournalMetrics(ctx context.Context, totals map[string]float64, work func() error) error {
	add := func(sign float64) (failures error) {
		for i := range n.Nodes {
			for _, name := range []string{"requests_total", "written_bytes_total", "wait_seconds_sum", "wait_seconds_count"} {
				value, err := n.metric(ctx, i, "coffer_journal_"+name, "")
				totals[name] += sign * value
				failures = errors.Join(failures, err)
			}
		}
		return failures
	}
	return errors.Join(add(-1), work(), add(1))
}
