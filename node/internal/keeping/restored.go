package keeping

import (
	"fmt"
	"sync"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/tss/keystore"
)

// Restored tracks whether this node's keystore was restored from a backup and has no new active key shares yet. It
// is safe for concurrent use.
type Restored struct {
	worker.Member
	keys *keystore.Keystore

	mu    sync.Mutex
	why   string // describes the restore; empty if there was none, or the node has new shares
	began bool   // set by Recovered
}

// NewRestored reads the keystore's restore marker.
func NewRestored(m worker.Member, keys *keystore.Keystore) (*Restored, error) {
	r := &Restored{Member: m, keys: keys}
	return r, r.load()
}

// Learner reports whether this node may not sign, approve or vote because it was restored. why explains the restore
// to the operator, and remains set after Recovered.
func (r *Restored) Learner() (is bool, why string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.why != "" && r.began {
		return false, "this node was restored from a backup, and signs again after the key share refresh that the recovery has started"
	}
	return r.why != "", r.why
}

// marked reports whether the keystore was restored and has no new active key shares yet.
func (r *Restored) marked() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.why != ""
}

// Recovered records that the node has gone through disaster recovery. It may then approve and vote, but still does
// not sign with key shares from the backup.
func (r *Restored) Recovered() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.began = true
}

// load reads the keystore's restore marker.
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

// end removes the restore marker if this node generated the active epoch's key shares. The node is then a full
// member again.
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
