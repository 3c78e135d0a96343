package datadir

import (
	"cmp"
	"slices"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/tss/keystore"
)

// InForce records which key shares the cluster signs with, for tools that open the keystore without a running
// ledger. The shares' own records cannot tell, because older shares sign again after a rollback.
type InForce struct {
	Epoch  uint64             `cbor:"1,keyasint"`
	Height uint64             `cbor:"2,keyasint"` // ledger height at which Epoch was activated
	Shares []keystore.ShareID `cbor:"3,keyasint"` // this member's share of each key; empty if it is not in Epoch
}

// InForceName is the name of the keystore record that holds InForce.
const InForceName = "in-force"

// ReadInForce returns the stored record, or the zero value if it is missing or unreadable.
func ReadInForce(ks *keystore.Keystore) (f InForce) {
	if b, err := ks.Get(InForceName); err != nil || len(b) == 0 || ledger.Unmarshal(b, &f) != nil {
		return InForce{}
	}
	return f
}

// NewestInForce infers the record from the states of the key shares. The result is wrong after a rollback.
func NewestInForce(states map[keystore.ShareID]keystore.ShareState) (f InForce) {
	for _, id := range EverInForce(states) { // Newer shares come later.
		f.Epoch = max(f.Epoch, id.Epoch)
		f.Shares = append(slices.DeleteFunc(f.Shares, func(old keystore.ShareID) bool { return old.Key == id.Key }), id)
	}
	return f
}

// EverInForce returns the key shares of all epochs that were activated, sorted by key and epoch.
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
