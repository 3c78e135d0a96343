package observing

import (
	"fmt"
	"log/slog"
	"time"

	"github.com/coffer-network/coffer/chains"
)

// rescanPatience is how long an operator's rescan may be stuck at one block on all endpoints. It ends before blindAfter,
// so that the member does not stop signing for a request that it can do without.
const rescanPatience = blindAfter / 2

// stuckRescans decides when the rescans of one chain are given up. The zero value belongs to a new request.
type stuckRescans struct {
	since map[chains.StuckRescan]time.Time
	ended []string // for chains.View.EndRescans
}

// note takes the reports of a step, and returns the rescans that have to end now.
func (s *stuckRescans) note(now time.Time, stuck []chains.StuckRescan) (end []chains.StuckRescan) {
	for _, r := range stuck {
		since, known := s.since[r]
		switch {
		case !known && s.since == nil:
			s.since = map[chains.StuckRescan]time.Time{r: now}
		case !known:
			s.since[r] = now
		case now.Sub(since) >= rescanPatience:
			delete(s.since, r)
			s.ended, end = append(s.ended, r.Asset), append(end, r)
		}
	}
	return end
}

// reportEndedRescan tells the operator, in the log and in the chain's status, which blocks a rescan has left unread.
func (n *Observer) reportEndedRescan(chain string, r chains.StuckRescan, cause error) {
	blocks := "blocks"
	if r.Asset != "" {
		blocks = r.Asset + "'s blocks"
	}
	text := fmt.Sprintf("the rescan ended without %s %d to %d, because no endpoint serves block %d: add an endpoint with that history, and rescan again",
		blocks, r.First, r.Lowest-1, r.Lowest-1)
	n.Log().Warn(text, slog.String("chain", chain), slog.Any("err", cause))
	n.mu.Lock()
	defer n.mu.Unlock()
	st := n.status[chain]
	if st.Rescan != "" {
		st.Rescan += "; "
	}
	st.Rescan += text
	n.status[chain] = st
}

// Rescan requests that this node read a chain's blocks again from the given height. It finds deposits that were
// missed, or that arrived more than 144 blocks before their address was registered. They count only when a quorum
// attests them, so a quorum of operators must request the rescan.
func (n *Observer) Rescan(chain string, height uint64) error {
	if _, ok := n.Chain(chain); !ok {
		return fmt.Errorf("this node does not follow a chain named %q: use a chain name from node.toml", chain)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if h, ok := n.rescans[chain]; ok {
		height = min(height, h)
	}
	n.rescans[chain] = height
	return nil
}

// beginRescan returns the cursor with the pending Rescan request, if there is one. A rescan goes down from the
// blocks that were read, so the request waits for the follower's first step.
func (n *Observer) beginRescan(name string, chain chains.Chain, cursor chains.Cursor) (chains.Cursor, bool) {
	if len(cursor) == 0 {
		return nil, false
	}
	height, ok := n.takeRescan(name)
	if !ok {
		return nil, false
	}
	next, err := chain.Rescan(cursor, height)
	if err != nil {
		n.Log().Warn("cannot start the rescan", slog.String("chain", name), slog.Any("err", err))
	}
	return next, err == nil
}

// takeRescan returns and clears the pending Rescan request for a chain.
func (n *Observer) takeRescan(chain string) (height uint64, ok bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	height, ok = n.rescans[chain]
	delete(n.rescans, chain)
	if st := n.status[chain]; ok && st.Rescan != "" {
		st.Rescan = ""
		n.status[chain] = st
	}
	return height, ok
}
