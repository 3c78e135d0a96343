package guardian

import (
	"errors"
	"io/fs"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// lookRecord is the state that a guardian keeps from one look to the next.
type lookRecord struct {
	// Time and BitcoinHeight describe the last look that read the guardian's Bitcoin node.
	Time          time.Time `json:"time"`
	BitcoinHeight uint64    `json:"bitcoinHeight"`
	// Began is when the last look began, and Upheld is the key of the evidence that it upheld.
	Began  time.Time `json:"began"`
	Upheld string    `json:"upheld,omitempty"`
	// Snapshot is the log height of the snapshot against which the doubts arose.
	Snapshot uint64           `json:"snapshot"`
	Doubts   map[string]doubt `json:"doubts,omitempty"` // by Theft.key
}

// doubt is a loss that no look has explained yet.
type doubt struct {
	Chain string    `json:"chain"`
	Coin  string    `json:"coin,omitempty"`
	Asset string    `json:"asset,omitempty"`
	Since time.Time `json:"since"`
	// Covered means that the log has reached a block with the loss. No later entry can explain it.
	Covered bool `json:"covered,omitempty"`

	// The remaining fields are the measurement of a shortage that later looks try to explain.
	Missing     fixed.Int `json:"missing,omitzero"`
	ChainHeight uint64    `json:"chainHeight,omitempty"`
	LogHeight   uint64    `json:"logHeight,omitempty"`
}

// lastLook returns the zero value if there was no look yet. It needs no chain node.
func (g *Guardian) lastLook() (lookRecord, error) {
	var r lookRecord
	if err := readJSON(g.at(lookFile), &r); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return r, err
	}
	return r, nil
}

// doubtAbout returns the doubt about a loss, which continues an earlier one if it is the same loss.
//
// The replayed state lags behind the chains, so every look at a busy cluster can find a shortage,
// each time because of other payouts. A shortage is therefore the same loss only while the payouts
// that were planned since its measurement cannot explain it. Once the log has reached the measured
// block, no further payout can, and the newest measurement takes its place.
func (r lookRecord) doubtAbout(l loss, v *ledger.State, now time.Time) doubt {
	attested, _ := v.Tips.Get(l.Chain)
	d := doubt{Chain: l.Chain, Coin: l.Coin, Asset: l.Asset, Since: now, Covered: attested.Height >= l.Height}
	old, known := r.Doubts[l.key()]
	if l.Asset == "" {
		if known {
			d.Since = old.Since
		}
		return d
	}
	d.Missing, d.ChainHeight, d.LogHeight = l.certain, l.Height, v.Height
	switch {
	case known && l.persists:
		d.Since, d.Covered = old.Since, true
	case !known || !v.PlannedSince(l.Asset, old.LogHeight).Less(old.Missing):
	case attested.Height < old.ChainHeight:
		return old
	case l.recent: // Payouts in a missing segment may have explained the old shortage.
	default:
		d.Since, d.Covered = old.Since, true
	}
	return d
}

// established returns the assets with a shortage that no later log entry can explain.
func (r lookRecord) established() map[string]bool {
	assets := map[string]bool{}
	for _, d := range r.Doubts {
		if d.Asset != "" && d.Covered {
			assets[d.Asset] = true
		}
	}
	return assets
}

// suspectedCoins returns the stolen outputs that may be in neither state: a coin that arrived
// after the snapshot leaves the replayed state when members attest its theft. Accepting another
// snapshot forgets them, except for the coin of the guardian's evidence while its pool has a deficit.
func (r lookRecord) suspectedCoins(books, v *ledger.State, evidence *Theft) map[string]bool {
	coins := map[string]bool{}
	if evidence != nil {
		stolen, _ := v.Native(address.ChainOfOutpoint(evidence.Coin))
		pool, _ := v.Pools.Get(stolen.ID)
		_, open := r.Doubts[evidence.key()]
		coins[evidence.Coin] = open && !pool.Deficit.IsZero()
	}
	for _, d := range r.Doubts {
		if ledger.IsUTXO(d.Chain) && r.Snapshot == books.Height {
			coins[d.Coin] = true
		}
	}
	if _, coin, ok := v.Unplanned(); ok && v.OutflowsHalt != books.OutflowsHalt {
		coins[coin] = true
	}
	return coins
}
