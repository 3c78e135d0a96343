package payouts

import (
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Outflows is the table of all outflows. It keeps the total that open outflows reserve of each
// asset, so that invariant I5 can be checked after every log entry without a scan.
type Outflows struct {
	storage.Table[uint64, core.Outflow]
	reserved []reserve // ascending by asset
	Own      bool      // no copy of the table shares the reserved slice
}

type reserve struct {
	asset       string
	amount      fixed.Wide
	withdrawals fixed.Wide // the part of amount that was taken from supply
}

// count adds an open outflow to the sums of its asset, or subtracts it.
func (t *Outflows) count(o core.Outflow, apply func(sum, gross fixed.Wide) (fixed.Wide, error)) {
	if !o.Reserves() {
		return
	}
	r := t.reserve(o.Asset)
	r.amount = storage.Must(apply(r.amount, o.Gross.Wide()))
	r.withdrawals = storage.Must(apply(r.withdrawals, o.FromSupply().Wide()))
}

func (t *Outflows) Put(id uint64, o core.Outflow) {
	old, was := t.Table.Get(id)
	if !t.Own {
		t.reserved, t.Own = slices.Clone(t.reserved), true
	}
	t.count(o, fixed.Wide.Add)
	if was {
		t.count(old, fixed.Wide.Sub)
	}
	t.Table.Put(id, o)
}

func (t *Outflows) Delete(id uint64) {
	t.Put(id, core.Outflow{ID: id})
	t.Table.Delete(id)
}

func (t *Outflows) reserve(asset string) *reserve {
	i, found := slices.BinarySearchFunc(t.reserved, asset, func(r reserve, a string) int { return strings.Compare(r.asset, a) })
	if !found {
		t.reserved = slices.Insert(t.reserved, i, reserve{asset: asset})
	}
	return &t.reserved[i]
}

// Reserves returns what all open outflows reserve of an asset.
func (t *Outflows) Reserves(asset string) fixed.Wide {
	for _, r := range t.reserved {
		if r.asset == asset {
			return r.amount
		}
	}
	return fixed.Wide{}
}

// Withdrawals returns the sum of the open withdrawals of an asset.
func (t *Outflows) Withdrawals(asset string) fixed.Wide {
	for _, r := range t.reserved {
		if r.asset == asset {
			return r.withdrawals
		}
	}
	return fixed.Wide{}
}

// ReservedSince appends the assets whose reserved sum differs from that of an earlier copy of the table.
func (t *Outflows) ReservedSince(before *Outflows, assets []string) []string {
	for i, r := range t.reserved {
		if was := before.reserved; i >= len(was) || was[i].asset != r.asset || was[i].amount != r.amount {
			assets = append(assets, r.asset)
		}
	}
	return assets
}

// Share prepares the table to be copied; see storage.Table.Share.
func (t *Outflows) Share() {
	t.Table.Share()
	t.Own = false
}

// UnmarshalCBOR reads the rows and adds up what they reserve.
func (t *Outflows) UnmarshalCBOR(b []byte) error {
	err := t.Table.UnmarshalCBOR(b)
	t.Reindex()
	return err
}

// Reindex adds up what the rows that were loaded reserve.
func (t *Outflows) Reindex() {
	*t = Outflows{Table: t.Table, Own: true}
	for _, o := range t.All() {
		t.count(o, fixed.Wide.Add)
	}
}
