package consensus

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"
)

// stuckLog is a store that blocks writes until it is released.
type stuckLog struct {
	Store
	gate atomic.Pointer[chan struct{}]
}

func (l *stuckLog) StoreLogs(es []*raft.Log) error {
	if gate := l.gate.Load(); gate != nil {
		<-*gate
	}
	return l.Store.StoreLogs(es)
}

// A restarted node knows exactly how far behind it is: from its own log before it hears a leader, and from the leader
// before its log is complete. The test fails with Raft's own indexes.
func TestLagAfterRestart(t *testing.T) {
	virtual(t, 3, Settings{}, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		m := c.members[0]
		for i := range 20 {
			c.submit(c.leader(c.members...), fmt.Sprint("before ", i))
		}
		c.agree(20, c.members...)
		for _, x := range c.members {
			c.eventually(fmt.Sprintf("member %d is not behind", x.n), func() bool { return x.Status().Unapplied == 0 })
		}
		c.stop(m)
		for i := range 20 {
			c.submit(c.leader(c.others(m)...), fmt.Sprint("meanwhile ", i))
		}

		log := &stuckLog{Store: m.log}
		gate := make(chan struct{})
		log.gate.Store(&gate)
		open := sync.OnceFunc(func() { close(gate) })
		defer open()
		m.log = log
		m.cut.Store(true)
		c.start(m)
		release := sync.OnceFunc(m.app.hold())
		defer release()
		if n := m.Status().Unapplied; n < 20 || n > 25 {
			t.Errorf("alone with its log: %d entries behind, want those of 20 commands", n)
		}
		c.cut(m, false)
		c.eventually("it hears from the leader how far the log goes", func() bool { return m.Status().Unapplied >= 40 })
		open()
		release()
		c.agree(40, c.members...)
		c.eventually("it is not behind", func() bool { return m.Status().Unapplied == 0 })
	})
}
