package guardian

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/coffer-network/coffer/ledger"
)

// Accept makes the state under a root the guardian's snapshot without any check, and ends the disputes up to
// it. The root can be a recent one of the guardian's own replay, or that of a snapshot that a server offers
// beyond a gap in the log. Evidence of a theft stays until a look finds that no loss remains.
func (g *Guardian) Accept(ctx context.Context, root ledger.Hash) error {
	unlock, err := g.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	s, replayed := g.findRoot(ctx, root)
	if s.state == nil {
		return fmt.Errorf("this guardian has no certified state under root %s: choose a root that coffer guardian watch has printed here, "+
			"or add a guardian that has accepted it to the nodes in %s", root, g.at(settingsFile))
	}
	excess, _, err := excessOfClaims(s.state)
	if err != nil {
		return fmt.Errorf("the claims under root %s cannot be computed: %w", root, err)
	}
	upTo := s.state.Height
	if replayed {
		// The newest root must be stored before the guardian's snapshot can move back below it.
		if newest := g.newestRoot(); len(g.candidates) == 0 && newest.state.Height > upTo {
			g.candidates = []snapshot{newest}
			if g.replayed == nil {
				g.replayed, g.replayedRoot = newest.state.Frozen(), newest.root()
			}
		}
		err = g.saveReplica()
	} else {
		upTo = ^uint64(0) // Nothing that was found in the abandoned history matters any more.
		err = g.abandonReplay(s)
	}
	if err != nil {
		return err
	}
	if err := g.keep(s); err != nil {
		return err
	}
	a, epoch := &g.audit, s.state.Epoch()
	a.ExcessSats, a.Trusted, a.WaitingSince = &excess, &epoch, time.Time{}
	a.Facts = slices.DeleteFunc(a.Facts, func(f fact) bool { return f.Height <= upTo })
	a.Liquidations = slices.DeleteFunc(a.Liquidations, func(l liquidation) bool { return l.Height <= upTo })
	a.Disputes = slices.DeleteFunc(a.Disputes, func(d dispute) bool { return d.Height <= upTo })
	a.PassedOver = slices.DeleteFunc(a.PassedOver, func(r heightRange) bool { return r.From <= upTo })
	a.Accepted = g.now()
	return g.saveReplica()
}

// findRoot returns the snapshot under a root, and whether it belongs to the replayed history.
func (g *Guardian) findRoot(ctx context.Context, root ledger.Hash) (s snapshot, replayed bool) {
	for _, c := range append(slices.Clone(g.candidates), snapshot{g.books, g.cert}) {
		if c.state != nil && c.root() == root {
			return c, true
		}
	}
	for _, r := range g.audit.Roots {
		if r.Root == root && ledger.Unmarshal(r.Certificate, &s.cert) == nil {
			if s.state = g.recompute(root, r.Height, r.Height); s.state != nil {
				return s, true
			}
		}
	}
	s, err := g.readSnapshot(offeredFile)
	if err != nil || s.root() != root {
		s, _ = g.download(ctx, func(s snapshot) bool { return s.root() == root }) // The caller reports that none has it.
	}
	return s, s.state != nil && g.recompute(root, s.state.Height, s.state.Height) != nil
}

// abandonReplay discards the log and the states that the guardian has computed, and continues at s.
func (g *Guardian) abandonReplay(s snapshot) (err error) {
	// Verified segments stay, because nobody may serve them again. Those of another history must not fill a gap.
	if slices.ContainsFunc(g.audit.Disputes, func(d dispute) bool { return d.Fork }) {
		err = os.RemoveAll(g.at(archiveDir))
	}
	for _, name := range []string{replayedFile, logDir, closingLogDir, hourFile, previousHourFile, offeredFile} {
		err = errors.Join(err, os.RemoveAll(g.at(name)))
	}
	if err != nil {
		return err
	}
	if err := g.openLog(); err != nil {
		return err
	}
	g.replayed, g.replayedRoot, g.candidates, g.stored = nil, ledger.Hash{}, nil, ledger.Hash{}
	a := &g.audit
	a.Height, a.Stalled, a.Roots, a.BaseTime, a.BaseHeights = s.state.Height, "", nil, time.Time{}, [2]uint64{}
	return nil
}
