package node

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/node/internal/logarchive"
)

// DiskLimits are when this node's disk takes no more commands of clients (spec:
// consensus §9). They can be low and not off: a node whose disk is full ends.
type DiskLimits struct {
	LowMiB  int      `toml:"low_mib"`           // free of the data directory; below, clients of this node are refused; default 2048
	FullMiB int      `toml:"full_mib"`          // below, as leader it orders attestations only, whoever sends the rest; default 512
	SyncP99 Duration `toml:"sync_p99"`          // of the raft log over ten seconds; above, as with both; default 200 ms, at most 10 s
	LogMiB  int      `toml:"log_mib,omitempty"` // the most that the log archive for guardians may take; default 2048
}

const mib = 1 << 20

func (l DiskLimits) orDefault() DiskLimits {
	if l.LowMiB == 0 {
		l.LowMiB = 2048
	}
	if l.FullMiB == 0 {
		l.FullMiB = min(512, l.LowMiB)
	}
	if l.LogMiB == 0 {
		l.LogMiB = logarchive.DefaultMiB
	}
	l.SyncP99 = Duration(l.SyncP99.or(200 * time.Millisecond))
	return l
}

func (l DiskLimits) validate() error {
	l = l.orDefault()
	switch {
	case l.FullMiB < 1 || l.LowMiB < l.FullMiB || l.LowMiB > mib: // a TiB
		return fmt.Errorf("disk: low_mib is %d and full_mib is %d, but they must satisfy 1 ≤ full_mib ≤ low_mib ≤ %d", l.LowMiB, l.FullMiB, mib)
	case l.SyncP99 < Duration(time.Millisecond) || l.SyncP99 > Duration(10*time.Second):
		return fmt.Errorf("disk: sync_p99 is %s, but must be between 1ms and 10s", time.Duration(l.SyncP99))
	case l.LogMiB < logarchive.MinMiB || l.LogMiB > mib:
		return fmt.Errorf("disk: log_mib is %d, but must be between %d and %d", l.LogMiB, logarchive.MinMiB, mib)
	}
	return nil
}

// String says them in words, for --check.
func (l DiskLimits) String() string {
	l = l.orDefault()
	return fmt.Sprintf("client requests are rejected below %d MiB of free space; as leader, the node accepts only attestations below %d MiB; both apply while 1%% of writes take more than %s",
		l.LowMiB, l.FullMiB, time.Duration(l.SyncP99))
}

// room knows whether the disk takes more. It looks once a second; what is asked
// of it between costs nothing.
type room struct {
	limits  atomic.Pointer[DiskLimits]
	free    func() (uint64, error) // bytes of the data directory that this process may still write
	syncP99 func() time.Duration   // of the raft log
	log     *slog.Logger

	bytes atomic.Uint64
	slow  atomic.Int64 // syncP99
	trend trend
	blind atomic.Bool // the last look failed: bytes is older
}

// openRoom looks once, so that the limits hold from the first command on.
func openRoom(limits DiskLimits, free func() (uint64, error), syncP99 func() time.Duration, log *slog.Logger) (*room, error) {
	r := &room{free: free, syncP99: syncP99, log: log}
	r.limit(limits)
	if err := r.look(); err != nil {
		return nil, fmt.Errorf("check free disk space: %w", err)
	}
	return r, nil
}

func (r *room) limit(l DiskLimits) { l = l.orDefault(); r.limits.Store(&l) }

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
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			_ = r.look() // logged
		}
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
	case r.bytes.Load() < uint64(least)*mib:
		return &consensus.Overload{Limit: consensus.LimitDisk}
	case r.slow.Load() > int64(limits.SyncP99):
		return &consensus.Overload{Limit: consensus.LimitSync}
	}
	return nil
}

// daysLeft are those until this node refuses its clients for want of disk, as it fills now.
func (r *room) daysLeft() (float64, bool) {
	return r.trend.days(time.Now(), r.bytes.Load(), uint64(r.limits.Load().LowMiB)*mib)
}

// notReady says what clients are refused for here.
func (r *room) notReady() (why []string) {
	limits := r.limits.Load()
	if free := r.bytes.Load() / mib; free < uint64(limits.LowMiB) {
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
