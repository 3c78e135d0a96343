package host

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/coffer-network/coffer/node/api/client"
)

// NodeProc is one Coffer node of a network.
type NodeProc struct {
	Name   string
	API    string // base URL
	Client *client.Client

	mu   sync.Mutex
	proc *Proc
}

// NodeName returns the name of node i and of its directory.
func NodeName(i int) string { return "node-" + strconv.Itoa(i+1) }

// StartNode starts a process for the node and waits until its API answers. It sets Name and Ready of cfg.
func StartNode(ctx context.Context, np *NodeProc, cfg ProcConfig) error {
	cfg.Name = np.Name
	cfg.Ready = func(ctx context.Context) error {
		_, err := np.Client.Status(ctx)
		return err
	}
	p, err := StartProc(ctx, cfg)
	if err != nil {
		return err
	}
	np.mu.Lock()
	defer np.mu.Unlock()
	np.proc = p
	return nil
}

// Proc returns the node's latest process, or nil if it has never been started.
func (p *NodeProc) Proc() *Proc {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.proc
}

// PollEvery is the interval of [Poll].
const PollEvery = 100 * time.Millisecond

// Poll calls done until it returns true or an error, or until ctx ends.
func Poll(ctx context.Context, done func() (bool, error)) (err error) {
	ended := func() (ok bool) {
		ok, err = done()
		return ok || err != nil
	}
	if !Until(ctx, PollEvery, ended) {
		return fmt.Errorf("gave up waiting: %w", ctx.Err())
	}
	return err
}

// Until calls done now and then once per interval, until it returns true. It returns false if ctx ends first.
func Until(ctx context.Context, interval time.Duration, done func() bool) bool {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for !done() {
		select {
		case <-ctx.Done():
			return false
		case <-tick.C:
		}
	}
	progressed(ctx)
	return true
}

// Every calls f at the end of each interval, until ctx ends.
func Every(ctx context.Context, interval time.Duration, f func()) {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			f()
		}
	}
}
