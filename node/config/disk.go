package config

import (
	"cmp"
	"fmt"
	"time"

	"github.com/coffer-network/coffer/node/internal/logarchive"
)

// DiskLimits are the thresholds at which a node rejects clients' requests to protect its disk (spec: consensus §9).
// They can be lowered but not disabled, because a node with a full disk stops.
type DiskLimits struct {
	LowMiB  int      `toml:"low_mib"`           // with less free space, own clients are rejected; default 2048
	FullMiB int      `toml:"full_mib"`          // with less, a leader accepts only attestations; default 512
	SyncP99 Duration `toml:"sync_p99"`          // both apply while the 10 s p99 of log writes is higher; default 200 ms
	LogMiB  int      `toml:"log_mib,omitempty"` // size limit of the log archive for guardians; default 2048
}

// MiB is the number of bytes in a mebibyte. As a count of MiB, it is also the upper limit of each size setting.
const MiB = 1 << 20

// DiskDefaults returns l with the default for each limit that is not set.
func DiskDefaults(l DiskLimits) DiskLimits {
	l.LowMiB = cmp.Or(l.LowMiB, 2048)
	l.FullMiB = cmp.Or(l.FullMiB, min(512, l.LowMiB))
	l.LogMiB = cmp.Or(l.LogMiB, logarchive.DefaultMiB)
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

// String describes the limits for the output of --check.
func (l DiskLimits) String() string {
	l = DiskDefaults(l)
	return fmt.Sprintf("client requests are rejected below %d MiB of free space; as leader, the node accepts only attestations below %d MiB; both apply while 1%% of writes take more than %s",
		l.LowMiB, l.FullMiB, time.Duration(l.SyncP99))
}
