package core

import (
	"encoding/hex"

	"github.com/coffer-network/coffer/ledger/fixed"
)

// MaxGrants is how many accounts one vote can pay from a treasury.
const MaxGrants = 16

// Grant is the part of a treasury payment that goes to one account.
type Grant struct {
	Account AccountID `cbor:"1,keyasint"`
	Amount  fixed.Int `cbor:"2,keyasint"` // base units
}

// wellFormedGrants requires positive amounts, and accounts in ascending order.
func wellFormedGrants(all []Grant) bool {
	for i, g := range all {
		id, err := HexBytes16(g.Account)
		if err != nil || hex.EncodeToString(id[:]) != g.Account || g.Amount.IsZero() || i > 0 && all[i-1].Account >= g.Account {
			return false
		}
	}
	return len(all) > 0 && len(all) <= MaxGrants
}
