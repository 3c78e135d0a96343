package guardian

import (
	"fmt"
	"time"

	"github.com/coffer-network/coffer/ledger"
)

// Theft is a loss of funds in custody that the ledger does not explain. It is an unplanned
// transaction (Coin), a shortage (Asset), or a guardian's own judgement (Judged).
type Theft struct {
	Chain   string    `json:"chain,omitempty"`
	Coin    string    `json:"coin,omitempty"` // txid:vout on Bitcoin, sender:number on other chains
	TxID    string    `json:"txid,omitempty"`
	Asset   string    `json:"asset,omitempty"`
	Missing string    `json:"missing,omitempty"` // of Asset, in base units
	Height  uint64    `json:"height,omitempty"`
	Block   string    `json:"block,omitempty"`
	Judged  string    `json:"judged,omitempty"` // why this guardian considers the pool lost
	Found   time.Time `json:"found"`

	// Releases up to 0.3.0 wrote the remaining fields. They are read, but never trusted.
	Told bool           `json:"told,omitempty"`
	Paid []uint64       `json:"paid,omitempty"`
	Late []ledger.Claim `json:"late,omitempty"`
}

func (t Theft) String() string {
	switch {
	case t.Judged != "":
		return "declared by this guardian: " + t.Judged
	case t.Asset != "":
		return fmt.Sprintf("%s base units of %s are missing from custody at block %d", t.Missing, t.Asset, t.Height)
	}
	return fmt.Sprintf("transaction %s spent %s, and the ledger did not plan it", t.TxID, t.Coin)
}

// key identifies a loss across looks and across guardians.
func (t Theft) key() string {
	switch {
	case t.Judged != "":
		return "judgement"
	case t.Asset != "":
		return "shortage/" + t.Asset
	}
	return "spend/" + t.Coin
}
