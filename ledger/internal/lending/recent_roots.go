package lending

import (
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/proofs"
)

// keptRoots is how many of the newest state roots stay available. Extra roots are at least two seconds apart, so
// a certificate may lag by six seconds. Each root retains the pages and tree blocks that have changed since.
const keptRoots = 4

// recentRoots holds the commitments that a certificate may still name. It is replaced, never modified.
type recentRoots struct {
	newest  [keptRoots]*proofs.Commitment // newest first
	regular *proofs.Commitment            // of the last root that was not an extra one
}

func (r *recentRoots) find(root core.Hash) *proofs.Commitment {
	if r == nil {
		return nil
	}
	for _, c := range append(r.newest[:], r.regular) {
		if c != nil && c.Root == root {
			return c
		}
	}
	return nil
}

// KeepRecent keeps a commitment available for the next few roots and, if it is regular, until the next regular one.
func (t *Accounts) KeepRecent(c *proofs.Commitment, regular bool) {
	var next recentRoots
	if t.roots != nil {
		copy(next.newest[1:], t.roots.newest[:])
		next.regular = t.roots.regular
	}
	if next.newest[0] = c; regular {
		next.regular = c
	}
	t.roots = &next
}

// ForgetRecentRoots drops what KeepRecent has kept. The state in a commitment must call it, or each state would
// retain all earlier ones.
func (t *Accounts) ForgetRecentRoots() { t.roots = nil }
