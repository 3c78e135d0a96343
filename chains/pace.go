package chains

import "time"

const (
	soonest = 500 * time.Millisecond
	// latest is the longest pause. It is short for a block time of ten minutes, and long for a transient failure.
	latest = 15 * time.Second
)

// Pace decides when a follower polls its chain node again: twice per observed block time, and less often
// while the node fails. Providers charge for requests or limit them.
type Pace struct {
	head  uint64
	since time.Time     // when the head last changed
	block time.Duration // moving average of the time between blocks
	fails time.Duration // the last pause after a failure
}

// Next returns how long to wait after a step of Watch.
func (p *Pace) Next(now time.Time, o Observations, err error) time.Duration {
	if err != nil {
		p.fails = min(max(2*p.fails, soonest), latest/2)
		return p.fails
	}
	p.fails = 0
	if head := o.Head.Height; head != p.head {
		if head > p.head && p.head != 0 {
			p.block = (p.block + now.Sub(p.since)/time.Duration(head-p.head)) / 2
		}
		p.head, p.since = head, now
	}
	switch {
	case o.Behind > 0:
		return 0
	case o.Again > 0 && o.Stuck == nil:
		return soonest
	}
	return min(max(p.block/2, now.Sub(p.since)/2, soonest), latest)
}
