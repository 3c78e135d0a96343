package config

import (
	"cmp"
	"fmt"
	"time"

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

const MiB = 1 << 20

// DiskDefaults returns l with the default for each limit that is not set.
func DiskDefaults(l DiskLimits) DiskLimits {
	if l.LowMiB == 0 {
		l.LowMiB = 2048
	}
	if l.FullMiB == 0 {
		l.FullMiB = min(512, l.LowMiB)
	}
	if l.LogMiB == 0 {
		l.LogMiB = logarchive.DefaultMiB
	}
	l.SyncP99 = cmp.Or(l.SyncP99, Duration(200*time.Millisecond))
	return l
}

func (l DiskLimits) validate() error {
	l = DiskDefaults(l)
	switch {
	case l.FullMiB < 1 || l.LowMiB < l.FullMiB || l.LowMiB > MiB: // a TiB
		return fmt.Errorf("disk: low_mib is %d and full_mib is %d, but they must satisfy 1 ≤ full_mib ≤ low_mib ≤ %d", l.LowMiB, l.FullMiB, MiB)
	case l.SyncP99 < Duration(time.Millisecond) || l.SyncP99 > Duration(10*time.Second):
		return fmt.Errorf("disk: sync_p99 is %s, but must be between 1ms and 10s", time.Duration(l.SyncP99))
	case l.LogMiB < logarchive.MinMiB || l.LogMiB > MiB:
		return fmt.Errorf("disk: log_mib is %d, but must be between %d and %d", l.LogMiB, logarchive.MinMiB, MiB)
	}
	return nil
}

// String says them in words, for --check.
func (l DiskLimits) String() string {
	l = DiskDefaults(l)
	return fmt.Sprintf("client requests are rejected below %d MiB of free space; as leader, the node accepts only attestations below %d MiB; both apply while 1%% of writes take more than %s",
		l.LowMiB, l.FullMiB, time.Duration(l.SyncP99))
}
