package node

import (
	"sync"
	"time"
)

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
