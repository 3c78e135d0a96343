package datadir

import (
	"cmp"
	"slices"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/tss/keystore"
)

// InForce is this node's note of the KeyShares that the cluster signs with. It is
// for whoever opens the keystore while no ledger runs: no record of a KeyShare
// tells, since after a rollback the older ones sign again.
type InForce struct {
	Epoch  uint64             `cbor:"1,keyasint"`
	Height uint64             `cbor:"2,keyasint"` // of the ledger, where Epoch came into force
	Shares []keystore.ShareID `cbor:"3,keyasint"` // this member's, one a key; none: it holds no seat in Epoch
}

// InForceName is the keystore record that holds the note.
const InForceName = "in-force"

// ReadInForce returns the newest note; Epoch 0: there is none that can be read.
func ReadInForce(ks *keystore.Keystore) (f InForce) {
	if b, err := ks.Get(InForceName); err != nil || len(b) == 0 || ledger.Unmarshal(b, &f) != nil {
		return InForce{}
	}
	return f
}

// NewestInForce guesses without a note: wrong after a rollback.
func NewestInForce(states map[keystore.ShareID]keystore.ShareState) (f InForce) {
	for _, id := range EverInForce(states) { // newer ones later
		f.Epoch = max(f.Epoch, id.Epoch)
		f.Shares = append(slices.DeleteFunc(f.Shares, func(old keystore.ShareID) bool { return old.Key == id.Key }), id)
	}
	return f
}

// EverInForce are those of epochs that came into force, in order of key and epoch.
func EverInForce(states map[keystore.ShareID]keystore.ShareState) []keystore.ShareID {
	return SharesOf(states, func(_ keystore.ShareID, s keystore.ShareState) bool {
		return s == keystore.Active || s == keystore.Retired
	})
}

// SharesOf returns the key shares that want accepts, sorted by key, epoch and try.
func SharesOf(states map[keystore.ShareID]keystore.ShareState, want func(keystore.ShareID, keystore.ShareState) bool) (ids []keystore.ShareID) {
	for id, s := range states {
		if want(id, s) {
			ids = append(ids, id)
		}
	}
	slices.SortFunc(ids, func(a, b keystore.ShareID) int {
		return cmp.Or(cmp.Compare(a.Key, b.Key), cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.Try, b.Try))
	})
	return ids
}
