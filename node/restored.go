package node

import (
	"fmt"
	"sync"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/tss/keystore"
)

// restored knows whether this node's keystore was restored, and has no KeyShares of its own yet.
type restored struct {
	*member
	keys *keystore.Keystore

	mu    sync.Mutex
	why   string // "": it was not, or has them
	began bool   // by a Quench: it only signs nothing with KeyShares of the backup
}

func newRestored(m *member, keys *keystore.Keystore) (*restored, error) {
	r := &restored{member: m, keys: keys}
	return r, r.load()
}

// learner reports whether this node neither signs, approves nor votes; why is for people. If
// nobody knows, it is one.
func (r *restored) learner() (is bool, why string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.why != "" && !r.began, r.why
}

// marked: the keystore was restored, and no KeyShares made here are in force yet.
func (r *restored) marked() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.why != ""
}

func (r *restored) beginAnew() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.began = true
}

// load reads the keystore's mark.
func (r *restored) load() error {
	mark, marked, err := r.keys.Restored()
	if err != nil {
		return fmt.Errorf("read the keystore's restore marker: %w", err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.why = ""
	if marked {
		r.why = fmt.Sprintf("this node was restored from a backup of epoch %d on %s and does not sign, approve or vote until the next resharing (coffer vote refresh)",
			mark.Epoch, time.UnixMilli(int64(mark.Millis)).UTC().Format(time.DateOnly))
	}
	return nil
}

// end asks the keystore whether the epoch in force has KeyShares made here, and if so
// this node is a full member again.
func (r *restored) end(v *ledger.State) {
	if !r.marked() {
		return
	}
	if err := r.keys.EndRestored(planActivations(v)); err != nil {
		r.log.Debug("restored node is still waiting for new key shares", "why", err)
		return
	}
	if err := r.load(); err != nil {
		r.log.Error("cannot read the keystore's restore marker", "err", err)
		return
	}
	if !r.marked() {
		r.log.Info("restored node has new active key shares and is a full member again")
	}
}
