package lending

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/accounts"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
	"pgregory.net/rapid"
)

// Accounts does what a map does, and its copies stay as they are.
func TestAccountsLikeAMap(t *testing.T) {
	type copied struct {
		table *Accounts
		model map[core.AccountID]accounts.Account
	}
	ids := []core.AccountID{"a", "b", "bb", "whale"}
	for i := range 300 {
		ids = append(ids, numberedID(i))
	}
	rapid.Check(t, func(r *rapid.T) {
		table, model := &Accounts{}, map[core.AccountID]accounts.Account{}
		var copies []copied
		for range rapid.IntRange(1, 400).Draw(r, "steps") {
			id := rapid.SampledFrom(ids).Draw(r, "id")
			switch rapid.SampledFrom([]string{"put", "put", "put", "delete", "fold", "copy", "command", "reload"}).Draw(r, "op") {
			case "put":
				a := table.At(id)
				a.ID = id
				a.Nonce++
				a.Wallets = append(slices.Clone(a.Wallets), strings.Repeat("w", rapid.IntRange(0, 90).Draw(r, "wallet")))
				a.Positions = []accounts.Position{{Pool: "btc", Supply: fixed.New(rapid.Uint64().Draw(r, "supply"))}, {Pool: "new", Debt: fixed.New(a.Nonce)}}
				table.Put(id, a)
				model[id] = a
			case "delete":
				table.Delete(id)
				delete(model, id)
			case "fold":
				table.Fold()
			case "copy":
				table.Share()
				c := *table
				copies = append(copies, copied{&c, maps.Clone(model)})
				if rapid.Bool().Draw(r, "go on with the copy") {
					again := c
					table = &again
				}
			case "command":
				was := table.Begin()
				for range rapid.IntRange(0, 3).Draw(r, "reads") { // what is kept of them is never another's
					read := rapid.SampledFrom(ids).Draw(r, "read")
					if a, ok := table.Get(read); ok != table.Has(read) || !reflect.DeepEqual(a, model[read]) {
						r.Fatalf("a command reads %+v, want %+v", a, model[read])
					}
				}
				a := accounts.Account{ID: id, Nonce: 77}
				if rapid.Bool().Draw(r, "put") {
					table.Put(id, a)
				} else if a = table.At(id); !table.Has(id) {
					*table = was
					continue
				}
				if rapid.Bool().Draw(r, "fold") {
					table.Fold()
				}
				if rapid.Bool().Draw(r, "keep") {
					table.End(&was)
					model[id] = a
				} else {
					*table = was
				}
			case "reload":
				var back Accounts
				if err := storage.Unmarshal(storage.Marshal(*table), &back); err != nil {
					r.Fatal(err)
				}
				table = &back
			}
		}
		for i, c := range append(copies, copied{table, model}) {
			got := map[core.AccountID]accounts.Account{}
			var order []core.AccountID
			var supply, debt fixed.Wide
			for id, a := range c.table.All() {
				got[id] = a
				order = append(order, accounts.Key(id))
				for _, p := range a.Positions {
					supply, debt = storage.Must(supply.Add(p.Supply.Wide())), storage.Must(debt.Add(p.Debt.Wide()))
				}
			}
			if !reflect.DeepEqual(got, c.model) || c.table.Len() != len(c.model) || !slices.IsSorted(order) {
				r.Fatalf("copy %d of %d: %d accounts, %d by len, want %d, sorted %v", i, len(copies), len(got), c.table.Len(), len(c.model), slices.IsSorted(order))
			}
			for _, id := range ids {
				a, ok := c.table.Get(id)
				if want, has := c.model[id]; ok != has || !reflect.DeepEqual(a, want) {
					r.Fatalf("copy %d: %s is %+v, want %+v", i, id, a, want)
				}
			}
			s1, d1 := c.table.holds("btc")
			s2, d2 := c.table.holds("new")
			if storage.Must(s1.Add(s2)) != supply || storage.Must(d1.Add(d2)) != debt {
				r.Fatalf("copy %d: holds %s and %s of supply, accounts %s", i, s1, s2, supply)
			}
			if f := c.table.folded(); f.book != nil {
				if err := f.book.rows.Check(); err != nil {
					r.Fatal(err)
				}
				if f.book.rows.Count != len(c.model) {
					r.Fatalf("%d rows counted of %d", f.book.rows.Count, len(c.model))
				}
			}
		}
	})
}

// A forged row in a snapshot does not become an account.
func TestAccountsRefuse(t *testing.T) {
	row := func(key string, a accounts.Account) storage.PackedRow {
		return storage.PackedRow{Key: []byte(key), Packed: accounts.Pack(nil, a)}
	}
	one, two := accounts.Key(numberedID(0)), accounts.Key(numberedID(1))
	if two < one {
		one, two = two, one
	}
	for name, list := range map[string][]storage.PackedRow{
		"out of order": {row(two, accounts.Account{}), row(one, accounts.Account{})},
		"doubled":      {row(one, accounts.Account{}), row(one, accounts.Account{})},
		"no key":       {row("", accounts.Account{})},
		"hex as text":  {row(accounts.KeyOfText+numberedID(0), accounts.Account{})},
		"other bytes":  {{Key: []byte(one), Packed: []byte{1}}},
		"another tag":  {row("\x02"+one[1:], accounts.Account{})},
		"short key":    {row(one[:16], accounts.Account{})},
	} {
		var a Accounts
		if err := storage.Unmarshal(storage.Marshal(list), &a); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
	var a Accounts
	if err := storage.Unmarshal(storage.Marshal([]storage.PackedRow{row(one, accounts.Account{}), row(two, accounts.Account{})}), &a); err != nil || a.Len() != 2 {
		t.Errorf("two accounts: %d, %v", a.Len(), err)
	}
}

func numberedID(i int) core.AccountID {
	h := sha256.Sum256(fmt.Append(nil, "account", i))
	return hex.EncodeToString(h[:16])
}
