//go:build unix

package chaos

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/internal/mishap"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/testnet/host"
)

const (
	// A slow disk takes slowSync for each sync, and nodes reject requests while syncs take longer than syncLimit.
	slowSync, syncLimit = 400 * time.Millisecond, 300 * time.Millisecond
	// reshareLimit is the time in which the last committee change must complete after the faults have ended.
	reshareLimit = 10 * time.Minute
)

// clockSteps are the clock errors: a wrong time zone, and slightly more than members tolerate.
var clockSteps = []time.Duration{8 * time.Hour, -8 * time.Hour, 20 * time.Second, -20 * time.Second}

func (r *chaosRun) troubleFile(i int) string {
	return filepath.Join(r.net.Dir, "trouble-"+host.NodeName(i))
}

// honestCommand returns the command that starts an honest node, or nil for the default.
func (r *chaosRun) honestCommand(i int) []string {
	if !r.troubled {
		return nil
	}
	return []string{"chaos", "node", "--trouble", r.troubleFile(i)}
}

// prepareTrouble restarts each node so that its clock and its disk follow a file.
func (r *chaosRun) prepareTrouble(ctx context.Context) error {
	r.troubled = true
	for i, np := range r.net.Nodes {
		cfg, err := config.Load(r.net.NodeDir(i))
		if err != nil {
			return err
		}
		cfg.Disk.SyncP99 = config.Duration(syncLimit)
		if err := errors.Join(np.Proc().Stop(ctx), cfg.Save()); err != nil {
			return err
		}
		if err := r.net.StartNode(ctx, i, r.honestCommand(i)...); err != nil {
			return err
		}
		if err := host.Poll(within(ctx, restLimit), func() (bool, error) { return r.back(ctx, i), nil }); err != nil {
			return fmt.Errorf("%s did not return: %w", np.Name, err)
		}
	}
	return nil
}

// trouble applies a wrong clock or a slow disk to a node while wait runs.
func (r *chaosRun) trouble(i int, t mishap.Trouble, wait func()) error {
	b, err := json.Marshal(t)
	if err == nil {
		err = atomicfile.Write(r.troubleFile(i), b)
	}
	if err != nil {
		return err
	}
	wait()
	return atomicfile.Write(r.troubleFile(i), []byte("{}"))
}

// reshare has the members vote for new key shares, unless a change is under way. The faults that
// follow then hit the resharing.
func (r *chaosRun) reshare(ctx context.Context, proposer int) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	if changing, err := r.changing(ctx, proposer); err != nil || changing {
		return
	}
	said, err := client.NewControl(r.net.NodeDir(proposer)).Propose(ctx, client.Proposal{
		Kind: "refresh", Text: fmt.Sprintf("chaos after %.0f s", time.Since(r.begun).Seconds()), Seats: &client.Seats{},
	})
	for votes, i := 1, proposer; err == nil && votes < r.net.Genesis.Epoch.Q(); votes++ {
		i = (i + 1) % chaosNodes
		err = host.Poll(ctx, func() (bool, error) {
			_, err := client.NewControl(r.net.NodeDir(i)).Vote(ctx, said.Hash, true)
			return err == nil, nil // The node may not have the proposal yet.
		})
	}
	if err != nil {
		r.say("%6.1fs the vote for new key shares failed: %v", time.Since(r.begun).Seconds(), err)
	}
}

// changing reports whether a change of the committee is under way, or will begin without another vote.
func (r *chaosRun) changing(ctx context.Context, i int) (bool, error) {
	st, err := r.net.Nodes[i].Client.Status(ctx)
	if err != nil {
		return false, err
	}
	return st.Next != nil || slices.ContainsFunc(st.Changes, func(c client.PendingChange) bool { return !strings.Contains(c.Why, "another vote") }), nil
}

// settleCommittee waits until the committee has changed at least once and is not changing. A change
// that the faults have spoiled too often is abandoned, and needs another vote.
func (r *chaosRun) settleCommittee(ctx context.Context) {
	var epoch uint64
	err := host.Poll(within(ctx, reshareLimit), func() (bool, error) {
		st, err := r.net.Nodes[0].Client.Status(ctx)
		if err != nil {
			return false, nil
		}
		if epoch = st.Epoch; epoch <= r.firstEpoch {
			r.reshare(ctx, 0)
			return false, nil
		}
		changing, err := r.changing(ctx, 0)
		return err == nil && !changing, nil
	})
	if err != nil {
		r.breach("the change of the committee did not complete within %s of the last fault", reshareLimit)
		return
	}
	r.say("%6.1fs the committee is in epoch %d, and began in epoch %d", time.Since(r.begun).Seconds(), epoch, r.firstEpoch)
}
