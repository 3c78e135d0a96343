package custody

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Inflows is the table of all attested deposits. It indexes by their account those that are not credited
// yet, those that were credited before they were final, and those that were reversed. The indexes follow from the rows, so they are in no
// snapshot and no root.
type Inflows struct {
	storage.Table[string, core.Inflow]
	incoming storage.Table[string, struct{}]    // "account/inflow"
	undone   storage.Table[string, struct{}]    // "account/inflow"
	coins    storage.Table[string, string]      // the incoming ones on UTXO chains, by coinKey
	early    storage.Table[string, BlockCredit] // those that are creditedEarly, by earlyKey
}

// BlockCredit is the total of an account's credited and suspended deposits in one block. Anybody can send an
// account thousands of them, and each of its queued payouts reads them at every tick.
type BlockCredit struct {
	Asset    string
	Height   uint64
	Amount   fixed.Int
	Deposits uint64
}

func creditedEarly(in *core.Inflow) bool {
	utxo := address.UTXOOf(in.Chain)
	return utxo != nil && !utxo.CreditsAtFinal && (in.State == core.InflowCredited || in.State == core.InflowSuspense)
}

func earlyKey(account core.AccountID, height uint64) string {
	return fmt.Sprintf("%s/%016x", account, height)
}

// CreditedSince returns an account's credit by block from a height on, oldest first, on the chain whose deposits
// are credited before they are final.
func (t *Inflows) CreditedSince(account core.AccountID, height uint64) (list []BlockCredit) {
	for key, credit := range t.early.From(earlyKey(account, height)) {
		if !strings.HasPrefix(key, account+"/") {
			break
		}
		list = append(list, credit)
	}
	return list
}

// coinKey sorts the larger deposits of a chain first.
func coinKey(in core.Inflow) string {
	sats, _ := in.Amount.Uint64()
	return fmt.Sprintf("%s/%016x/%s", in.Chain, ^sats, in.ID)
}

// UncreditedCoins iterates over a chain's deposits at retired addresses that are waiting for
// their move or are in one, largest first.
func (t *Inflows) UncreditedCoins(chain string) iter.Seq[core.Inflow] {
	return func(yield func(core.Inflow) bool) {
		for key, id := range t.coins.From(chain + "/") {
			if !strings.HasPrefix(key, chain+"/") || !yield(t.At(id)) {
				return
			}
		}
	}
}

func (t *Inflows) Put(id string, in core.Inflow) {
	t.unindex(id)
	t.index(id, in)
	t.Table.Put(id, in)
}

// Delete forgets a deposit.
func (t *Inflows) Delete(id string) {
	t.unindex(id)
	t.Table.Delete(id)
}

func (t *Inflows) unindex(id string) {
	if old := t.Row(id); old != nil && old.Incoming() {
		t.incoming.Delete(old.Account + "/" + id)
		if core.IsUTXO(old.Chain) {
			t.coins.Delete(coinKey(*old))
		}
	} else if old != nil && old.State == core.InflowUndone {
		t.undone.Delete(old.Account + "/" + id)
	} else if old != nil && creditedEarly(old) {
		key := earlyKey(old.Account, old.Height)
		b := t.early.At(key)
		b.Amount, b.Deposits = storage.Must(fixed.Sub(b.Amount, old.Amount)), b.Deposits-1
		if t.early.Put(key, b); b.Deposits == 0 {
			t.early.Delete(key)
		}
	}
}

func (t *Inflows) index(id string, in core.Inflow) {
	if in.Incoming() {
		t.incoming.Put(in.Account+"/"+id, struct{}{})
		if core.IsUTXO(in.Chain) {
			t.coins.Put(coinKey(in), id)
		}
	} else if in.State == core.InflowUndone {
		t.undone.Put(in.Account+"/"+id, struct{}{})
	} else if creditedEarly(&in) {
		key := earlyKey(in.Account, in.Height)
		b := t.early.At(key)
		t.early.Put(key, BlockCredit{Asset: in.Asset, Height: in.Height, Amount: storage.Must(fixed.Add(b.Amount, in.Amount)), Deposits: b.Deposits + 1})
	}
}

func (t *Inflows) Share() {
	t.Table.Share()
	t.incoming.Share()
	t.undone.Share()
	t.coins.Share()
	t.early.Share()
}

// UnmarshalCBOR reads the rows and builds their indexes.
func (t *Inflows) UnmarshalCBOR(b []byte) error {
	*t = Inflows{}
	err := t.Table.UnmarshalCBOR(b)
	t.Reindex()
	return err
}

// Reindex builds the indexes of rows that were loaded.
func (t *Inflows) Reindex() {
	*t = Inflows{Table: t.Table}
	for id, in := range t.All() {
		t.index(id, in)
	}
}

// DepositTombstone returns the name under which State.Tombstones remembers an archived deposit.
func DepositTombstone(id string) string { return "deposit/" + id }

// Archived reports whether a deposit was counted and has left the state.
func (s *State) Archived(id string) bool { return s.Tombstones.Has(DepositTombstone(id)) }

// Incoming returns an account's deposits that are attested and not credited yet, because they
// wait for their sweep or are in one. They are sorted by id.
func (s *State) Incoming(id core.AccountID) []core.Inflow {
	var all []core.Inflow
	for _, inflow := range storage.KeysBelow(&s.Inflows.incoming, id+"/", s.Inflows.incoming.Len()) {
		all = append(all, s.Inflows.At(inflow))
	}
	return all
}

// ExpectedBack returns an account's deposits that were reversed and usually confirm again.
func (s *State) ExpectedBack(id core.AccountID) []core.Inflow {
	return slices.DeleteFunc(s.Undone(id), func(in core.Inflow) bool { return s.Tips.At(in.Chain).Height > in.Height+core.ReversalWindow })
}

// Undone returns an account's deposits that were reversed and have not come back.
func (s *State) Undone(id core.AccountID) []core.Inflow {
	var all []core.Inflow
	for _, inflow := range storage.KeysBelow(&s.Inflows.undone, id+"/", s.Inflows.undone.Len()) {
		all = append(all, s.Inflows.At(inflow))
	}
	return all
}
