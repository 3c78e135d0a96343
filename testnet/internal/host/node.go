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
func Poll(ctx context.Context, done func() (bool, error)) error {
	tick := time.NewTicker(PollEvery)
	defer tick.Stop()
	for {
		ok, err := done()
		if ok || err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("gave up waiting: %w", ctx.Err())
		case <-tick.C:
		}
	}
}
