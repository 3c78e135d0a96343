package keeping

import (
	"fmt"
	"sync"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/tss/keystore"
)

// Restored knows whether this node's keystore was restored, and has no KeyShares of its own yet.
type Restored struct {
	worker.Member
	keys *keystore.Keystore

	mu    sync.Mutex
	why   string // "": it was not, or has them
	began bool   // by a Quench: it only signs nothing with KeyShares of the backup
}

func NewRestored(m worker.Member, keys *keystore.Keystore) (*Restored, error) {
	r := &Restored{Member: m, keys: keys}
	return r, r.load()
}

// Learner reports whether this node neither signs, approves nor votes; why is for people. If
// nobody knows, it is one.
func (r *Restored) Learner() (is bool, why string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.why != "" && !r.began, r.why
}

// marked: the keystore was restored, and no KeyShares made here are in force yet.
func (r *Restored) marked() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.why != ""
}

func (r *Restored) Recovered() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.began = true
}

// load reads the keystore's mark.
func (r *Restored) load() error {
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
func (r *Restored) end(v *ledger.State) {
	if !r.marked() {
		return
	}
	if err := r.keys.EndRestored(ActiveShares(v)); err != nil {
		r.Log().Debug("restored node is still waiting for new key shares", "why", err)
		return
	}
	if err := r.load(); err != nil {
		r.Log().Error("cannot read the keystore's restore marker", "err", err)
		return
	}
	if !r.marked() {
		r.Log().Info("restored node has new active key shares and is a full member again")
	}
}
