package guardian

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/logarchive"
)

const (
	// firstLogVersion is the first protocol version under which every node has kept the log for guardians. A stored
	// snapshot of an earlier version may have no log after it.
	firstLogVersion = 4
	// offerLasts is how long the snapshot beyond a gap stays the same, so that people can compare it.
	offerLasts = 6 * time.Hour
	// archiveLag is how far an honest node's archive may trail a snapshot that any server offers. The
	// node's next write may stop at an older strong certificate, and only the write after it covers
	// everything that was certified. Two more intervals allow for its journal, and for the approvals' delivery and the disk.
	archiveLag = 4 * logarchive.FlushEvery
)

// trusts reports whether a snapshot can be trusted without its log: it is signed by more members than the
// signing threshold, or by all, of the genesis or of the last accepted root. Later epochs do not count,
// because thieves can certify an epoch of their own keys.
func (g *Guardian) trusts(s snapshot) bool {
	epochs := []ledger.Epoch{s.state.Genesis.Epoch}
	if g.audit.Trusted != nil {
		epochs = append(epochs, *g.audit.Trusted)
	}
	for _, e := range epochs {
		var known ledger.Certificate
		for _, sig := range s.cert.Signatures {
			if e.Has(sig.Member) {
				known.Signatures = append(known.Signatures, sig)
			}
		}
		if known.Strong(e) {
			return true
		}
	}
	return false
}

// expectsLog reports whether the nodes must serve the log that follows the guardian's state: they have
// served one before, or the state has guardians, bonds or escrows, for which every node keeps an archive. Below
// firstLogVersion, the only node that has served one may be faulty or gone.
func (g *Guardian) expectsLog() bool {
	v := g.latest()
	guarded := len(v.Params.Guardians) > 0 || v.Vouchers.Len() > 0 || len(v.Params.EscrowGuardians) > 0 || v.EscrowWakes.Len() > 0
	return v.Version >= firstLogVersion && (g.audit.HadLog || v.Height > 0 && guarded)
}

// start gives a new guardian its first state. A trusted snapshot is as safe here as across a gap, and
// saves the replay of weeks. Otherwise the replay begins at the genesis.
func (g *Guardian) start(ctx context.Context) (why, err error) {
	s, why := g.newest(ctx)
	var genesis ledger.Genesis
	switch {
	case s.state != nil && g.trusts(s):
		return nil, g.adopt(s)
	case s.state != nil:
		genesis = s.state.Genesis
	default:
		var problem error
		if genesis, problem = g.downloadGenesis(ctx); problem != nil {
			return errors.Join(why, problem), nil
		}
	}
	state, why := ledger.NewState(genesis)
	if why == nil {
		g.replayed, g.audit.ExcessSats = state.Frozen(), new(uint64)
	}
	return why, nil
}

// bridgeGap continues at a newer snapshot when no server has the log that leads to it.
func (g *Guardian) bridgeGap(ctx context.Context, p *progress) error {
	s, _ := g.newest(ctx) // The caller reports why there is no log.
	if s.state == nil {
		return nil
	}
	// An outage may have ended since the log was requested, and a replay cannot return from beyond a gap.
	again, err := g.readLog(ctx)
	if err == nil && again.served && !again.advanced && g.trusts(s) {
		select {
		case <-time.After(archiveLag):
			again, err = g.readLog(ctx)
		case <-ctx.Done():
		}
	}
	if err != nil || again.advanced || ctx.Err() != nil {
		*p = again
		return err
	}
	if q, old := s.state.Quenched, g.latest().Quenched; q != nil && (old == nil || old.Epoch != q.Epoch) {
		g.audit.dispute(dispute{Height: s.state.Height, Reason: "the operators have performed a disaster recovery", Fork: true})
	}
	if !g.trusts(s) {
		return g.offer(s, p, "too few members that this guardian knows have signed")
	}
	// An honest member approves whatever a quorum has attested, and the facts in a gap are never checked.
	// Thieves could otherwise withhold the log whenever it suits them. They can also keep a guardian from
	// catching up, so an absence excuses only a gap that began before its end.
	expected := g.expectsLog() || g.audit.HadLog && s.state.Version >= firstLogVersion // The migration may lie in the gap.
	unexcused := expected && (!g.audit.Away || ledgerTime(g.latest()).After(g.audit.Returned))
	// Crossing such a gap does not advance the guardian's snapshot, and only keeps the gap's payouts from
	// looking like theft. That can wait while a server may still deliver the log.
	if unexcused && again.unanswered && g.now().Sub(ledgerTime(g.latest())) < time.Duration(g.Patience)/2 {
		return g.offer(s, p, "this guardian is waiting for servers that have failed to answer before it continues at")
	}
	g.disputeChanges(g.latest(), s.state)
	if unexcused {
		g.audit.dispute(dispute{Height: s.state.Height, Reason: fmt.Sprintf(
			"no server had the log from height %d to %d although this guardian was running, so its facts are unchecked", g.latest().Height+1, s.state.Height)})
	}
	p.advanced, p.problem = true, nil
	return g.adopt(s)
}

// disputeChanges finds, in two states, the votes whose log entries would have raised a dispute.
func (g *Guardian) disputeChanges(before, after *ledger.State) {
	if before.Height == 0 {
		g.audit.ExcessSats = nil // As with any first snapshot.
		return
	}
	for id, now := range after.Pools.All() {
		switch was, listed := before.Pools.Get(id); {
		case !listed:
			g.audit.dispute(dispute{Height: after.Height, Reason: fmt.Sprintf("the asset %s was listed before height %d", id, after.Height)})
		case now.SupplyIndex.Less(was.SupplyIndex):
			g.audit.dispute(dispute{Height: after.Height, Reason: fmt.Sprintf("a loss of %s was spread over its depositors before height %d", id, after.Height)})
		}
	}
}

// offer stores a snapshot for Accept. The reason why the guardian does not adopt it precedes its root in the alarm.
// An earlier offer stays only if it is as trusted as s, because the reason must be true of it too.
func (g *Guardian) offer(s snapshot, p *progress, reason string) error {
	old, err := g.readSnapshot(offeredFile)
	if info, statErr := os.Stat(g.at(offeredFile)); err == nil && statErr == nil &&
		old.state.Height > g.latest().Height && time.Since(info.ModTime()) < offerLasts && g.trusts(old) == g.trusts(s) {
		s = old
	} else if err := g.writeSnapshot(offeredFile, s); err != nil {
		return err
	}
	p.gap = fmt.Sprintf("no server has the log after height %d, and %s state root %s at height %d",
		g.latest().Height, reason, s.root(), s.state.Height)
	return nil
}

// adopt continues the replay at a snapshot that the guardian has not computed itself.
func (g *Guardian) adopt(s snapshot) error {
	g.candidates = nil
	g.audit.Height, g.audit.Stalled = s.state.Height, ""
	for i, f := range g.audit.Facts {
		g.audit.Facts[i].Missed = !f.Contradicted // A gap does not undo what the guardian has seen.
	}
	g.restartFrom(s)
	if g.books == nil {
		g.first, g.audit.Facts = s.state, nil
		if err := g.writeSnapshot(hourFile, s); err != nil {
			return err
		}
	}
	return g.saveReplica()
}
