package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/ledger"
)

// A node whose ledger needs a migration replays, takes part in Raft, keeps its journal, backups and archives, and votes
// for the migration. It follows no chain, and attests, approves and signs nothing. That also applies while a node of a
// current cluster replays the cluster's early history.

// awaitMigration returns true once this release operates under the ledger's protocol version, or false if ctx ends first.
func (n *member) awaitMigration(ctx context.Context) bool {
	for waited := false; ; waited = true {
		v, changed := n.app.now()
		if !v.NeedsMigration() {
			if waited {
				n.log.Info("the ledger has reached a protocol version under which this release operates", slog.Uint64("version", v.Version))
			}
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}

// awaitsMigration explains why a node does not work yet, or returns an empty string.
func awaitsMigration(v *ledger.State) string {
	if !v.NeedsMigration() {
		return ""
	}
	return fmt.Sprintf("the ledger has protocol version %d and must migrate to version %d", v.Version, ledger.NewestRules)
}

// mayApprove withholds approvals until the migration, because the node checks neither custody nor plans meanwhile.
func (n *backend) mayApprove(a ledger.Approval) ([]byte, error) {
	if why := awaitsMigration(n.View()); why != "" {
		return nil, errors.New(why)
	}
	return n.approver.MayApprove(a)
}

// migrationCheck keeps a node from voting for a migration that might fail, because there is no way back from it. Until
// the vote the previous release can still run, so this also serves as the operator's trial.
type migrationCheck struct {
	tried *ledger.State
	err   error
}

// obstacle says why this node does not vote for the migration of v, or returns an empty string.
func (c *migrationCheck) obstacle(v *ledger.State, s consensus.Status) string {
	if s.Contradicted > 0 {
		return fmt.Sprintf("this node does not vote, because its replay differs from what it approved at height %d: run the previous release again", s.Contradicted)
	}
	if v.Height < s.Promised || s.Unapplied > maxReadyLag {
		return "this node is still replaying its log"
	}
	if c.tried != v {
		c.tried, c.err = v, v.TryMigration()
	}
	if c.err != nil {
		return fmt.Sprintf("this node does not vote, because a trial of the migration failed (%.300s): run the previous release again, and report this", c.err)
	}
	return ""
}
