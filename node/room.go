package node

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/internal/worker"
)

// room knows whether the disk takes more. It looks once a second; what is asked
// of it between costs nothing.
type room struct {
	limits  atomic.Pointer[config.DiskLimits]
	free    func() (uint64, error) // bytes of the data directory that this process may still write
	syncP99 func() time.Duration   // of the raft log
	log     *slog.Logger

	bytes atomic.Uint64
	slow  atomic.Int64 // syncP99
	trend trend
	blind atomic.Bool // the last look failed: bytes is older
}

// openRoom looks once, so that the limits hold from the first command on.
func openRoom(limits config.DiskLimits, free func() (uint64, error), syncP99 func() time.Duration, log *slog.Logger) (*room, error) {
	r := &room{free: free, syncP99: syncP99, log: log}
	r.limit(limits)
	if err := r.look(); err != nil {
		return nil, fmt.Errorf("check free disk space: %w", err)
	}
	return r, nil
}

func (r *room) limit(l config.DiskLimits) { l = config.DiskDefaults(l); r.limits.Store(&l) }

func (r *room) look() error {
	r.slow.Store(int64(r.syncP99()))
	b, err := r.free()
	if err == nil {
		r.bytes.Store(b)
		r.trend.note(time.Now(), b)
	}
	if r.blind.Swap(err != nil) != (err != nil) && err != nil {
		r.log.Warn("cannot determine free disk space, using the last known value", slog.Any("err", err))
	}
	return err
}

func (r *room) watch(ctx context.Context) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for worker.Wait(ctx, tick.C) {
		_ = r.look() // logged
	}
}

// admits is consensus.Config.Room.
func (r *room) admits(own bool) error {
	limits := r.limits.Load()
	least := limits.FullMiB
	if own {
		least = limits.LowMiB
	}
	switch {
	case r.bytes.Load() < uint64(least)*config.MiB:
		return &consensus.Overload{Limit: consensus.LimitDisk}
	case r.slow.Load() > int64(limits.SyncP99):
		return &consensus.Overload{Limit: consensus.LimitSync}
	}
	return nil
}

// daysLeft are those until this node refuses its clients for want of disk, as it fills now.
func (r *room) daysLeft() (float64, bool) {
	return r.trend.days(time.Now(), r.bytes.Load(), uint64(r.limits.Load().LowMiB)*config.MiB)
}

// notReady says what clients are refused for here.
func (r *room) notReady() (why []string) {
	limits := r.limits.Load()
	if free := r.bytes.Load() / config.MiB; free < uint64(limits.LowMiB) {
		why = append(why, fmt.Sprintf("only %d MiB of disk space are free: requests are rejected below %d MiB", free, limits.LowMiB))
	}
	if slow := time.Duration(r.slow.Load()); slow > time.Duration(limits.SyncP99) {
		why = append(why, fmt.Sprintf("disk writes take %s: requests are rejected above %s", slow.Round(time.Millisecond), time.Duration(limits.SyncP99)))
	}
	if r.blind.Load() {
		why = append(why, "free disk space cannot be determined")
	}
	return why
}

// FreeDisk is how many bytes a process without privileges may still write in dir.
func FreeDisk(dir string) (uint64, error) {
	free, err := freeDisk(dir)
	if err != nil {
		return 0, fmt.Errorf("statfs %s: %w", dir, err)
	}
	return free, nil
}

// trend forecasts when the disk will be full from the history of its free space. It measures the whole disk,
// because other programs fill it too.
type trend struct {
	mu   sync.Mutex
	seen []sighted // hourly samples of at most a week, oldest first
}

type sighted struct {
	at   time.Time
	free uint64
}

const (
	trendEvery = time.Hour
	trendKeeps = 7 * 24
)

func (t *trend) note(now time.Time, free uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if n := len(t.seen); n > 0 && now.Sub(t.seen[n-1].at) < trendEvery {
		return
	}
	t.seen = append(t.seen, sighted{now, free})
	t.seen = t.seen[max(0, len(t.seen)-trendKeeps):]
}

// days returns the number of days until only least bytes are free. It returns false if there is too little history,
// or the disk is not filling up.
func (t *trend) days(now time.Time, free, least uint64) (float64, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.seen) == 0 || now.Sub(t.seen[0].at) < trendEvery || free >= t.seen[0].free {
		return 0, false
	}
	perDay := float64(t.seen[0].free-free) / (now.Sub(t.seen[0].at).Hours() / 24)
	return float64(free-min(least, free)) / perDay, true
}
