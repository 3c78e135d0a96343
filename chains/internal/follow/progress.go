package follow

import (
	"bytes"
	"errors"
	"sync"

	"github.com/coffer-network/coffer/chains"
)

// Transient reports whether an error casts no doubt on what was read before it: the endpoint was
// unreachable or rate limited, or one of the servers behind it lagged.
func Transient(err error) bool {
	return errors.Is(err, chains.ErrTransport) || errors.Is(err, chains.ErrBehind)
}

// Progress keeps in memory what a step had read when a transient error ended it. Watch returns the
// old cursor with an error, so an adapter that sends further requests after reading blocks would
// otherwise read the same blocks again, and under a rate limit it would never get past them.
//
// The zero value is ready to use, and it is safe for concurrent use.
type Progress struct {
	mu            sync.Mutex
	from, reached chains.Cursor
}

// Resume returns the cursor from which a step starts: the one that Keep stored for cur, or else cur.
// It forgets the stored cursor, so a step that fails for another reason discards the progress.
func (p *Progress) Resume(cur chains.Cursor) chains.Cursor {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.reached != nil && bytes.Equal(p.from, cur) {
		cur = p.reached
	}
	p.from, p.reached = nil, nil
	return cur
}

// Keep stores the cursor that a step reached from the caller's cursor before it failed.
func (p *Progress) Keep(from, reached chains.Cursor) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.from, p.reached = bytes.Clone(from), reached
}
