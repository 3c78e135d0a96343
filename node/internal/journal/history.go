package journal

import (
	"errors"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/logarchive"
)

// history is a snapshot and the verified log after it.
type history struct {
	base    snapshot
	state   *ledger.State     // at the end
	headers []ledger.Header   // from the height of base, or from 1
	pages   []logarchive.Page // those after base that were passed to keep
}

func newHistory(base snapshot) *history {
	h := &history{base: base}
	h.state, h.headers = base.resume()
	return h
}

// apply verifies and replays the next page, and returns the segments that its entries archived.
// After an error, the history is unchanged.
func (h *history) apply(p *logarchive.Page) (archived []segment, err error) {
	if err := p.Verify(h.state); err != nil {
		return nil, err
	}
	state, headers := h.state.View(), h.headers
	for _, e := range p.Entries {
		before := state.Archive
		r, err := e.Replay(state)
		if err != nil {
			return nil, err
		}
		if r.Archived != nil {
			archived = append(archived, segment{before, r.Archived, state.Millis})
		}
		headers = append(headers, e.Header)
	}
	h.state, h.headers = state, headers
	return archived, nil
}

// keep retains the page that was applied last. If it certifies a newer root, that becomes the base.
func (h *history) keep(p logarchive.Page) {
	h.pages = append(h.pages, p)
	if p.Certificate.Approval.RootHeight <= h.base.state.Height {
		return
	}
	base, ok := certifiedSnapshot(h.state, p.Certificate, h.header)
	if !ok {
		return
	}
	height := base.state.Height
	h.base, h.headers = base, h.headers[height-h.headers[0].Height:]
	var later []logarchive.Page
	for _, p := range h.pages {
		if p.Last() > height {
			later = append(later, after(p, height))
		}
	}
	h.pages = later
}

func (h *history) header(height uint64) (ledger.Header, error) {
	if height > h.state.Height {
		return ledger.Header{}, errors.New("the height is not replayed yet")
	}
	return h.headers[height-h.headers[0].Height], nil
}

// after returns p without the entries up to a height, which must be below its last.
func after(p logarchive.Page, height uint64) logarchive.Page {
	p.Entries = p.Entries[max(p.First(), height+1)-p.First():]
	return p
}
