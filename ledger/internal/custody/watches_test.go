package custody

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/committee"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
	"pgregory.net/rapid"
)

// someWatch is an address of an account, or of anything else.
func someWatch(r *rapid.T) Watch {
	id := [16]byte(rapid.SliceOfN(rapid.Byte(), 16, 16).Draw(r, "id"))
	twenty := rapid.SliceOfN(rapid.Byte(), 20, 20).Draw(r, "address")
	w := Watch{
		Key: committee.KeyECDSA1, Pub: rapid.SliceOfN(rapid.Byte(), 33, 33).Draw(r, "pub"), Account: core.Hex16(id),
		Purpose: rapid.SampledFrom([]core.Purpose{core.PurposeSupply, core.PurposeRepay, core.PurposeVault}).Draw(r, "purpose"),
		From:    rapid.SampledFrom([]uint64{0, 1, 127, 128, 1 << 40}).Draw(r, "from"),
	}
	switch rapid.SampledFrom([]string{"eth", "btc", "btc", "taproot", "text"}).Draw(r, "kind") {
	case "eth":
		w.Chain, w.Address = core.Ethereum, address.EthereumAddress([20]byte(twenty))
	case "btc":
		network := rapid.SampledFrom([]string{address.Mainnet, address.Testnet, address.Regtest}).Draw(r, "network")
		w.Chain, w.Address = core.Bitcoin, storage.Must(address.AddressOf(network, append([]byte{0, 20}, twenty...)))
	case "taproot":
		w.Chain, w.Address = core.Bitcoin, storage.Must(address.AddressOf(address.Testnet, append([]byte{opTaproot, 32}, w.Pub[1:]...)))
	default:
		w.Chain, w.Address = rapid.SampledFrom([]string{"eth", "btc", "sol"}).Draw(r, "chain"), rapid.StringMatching("[0-9a-zA-Z/]{1,60}").Draw(r, "text")
	}
	w.Path = AccountPath(id, w.Chain, w.Purpose)
	w.Path.Counter = rapid.SampledFrom([]uint64{0, 0, 1, 300}).Draw(r, "counter")
	switch rapid.IntRange(0, 9).Draw(r, "unusual") {
	case 0:
		w.Path.Role = address.RoleHot
	case 1:
		w.Account = ""
	case 2:
		w.Key = "ecdsa-2"
	case 3:
		w.Pub = w.Pub[:32]
	case 4:
		w.Account = strings.ToUpper(w.Account)
	}
	return w
}

// A registered address is found by name and by number in every later copy, and in no earlier one. A table
// that is read back is unchanged.
func TestWatches(t *testing.T) {
	usual, other := 0, 0
	rapid.Check(t, func(r *rapid.T) {
		var table Watches
		var list []Watch
		was := map[int]Watches{}
		for range rapid.IntRange(0, 60).Draw(r, "addresses") {
			if w := someWatch(r); !table.Has(w.Chain + "/" + w.Address) {
				table.Put(w)
				list = append(list, w)
				if packWatch(w)[0] == usualWatch {
					usual++
				} else {
					other++
				}
			}
			switch rapid.IntRange(0, 5).Draw(r, "copy") {
			case 0:
				table.Share()
				was[len(list)] = table
			case 1: // a copy that goes its own way
				table.Share()
				c := table
				c.Put(Watch{Chain: "sol", Address: "nobody's"})
			case 2: // and one in whose place the table comes
				table.Share()
				c := table
				table = c
			}
		}
		was[len(list)] = table
		for n, c := range was {
			if c.Len() != n || c.Check() != nil {
				r.Fatalf("%d addresses, want %d: %v", c.Len(), n, c.Check())
			}
			i := 0
			for name, w := range c.All() {
				if i >= n || fmt.Sprint(w) != fmt.Sprint(list[i]) || name != w.Chain+"/"+w.Address {
					r.Fatalf("number %d: %s %+v", i, name, w)
				}
				i++
			}
			for i, w := range list {
				name, ok := c.Number(uint64(i))
				got, found := c.Get(w.Chain + "/" + w.Address)
				if ok != (i < n) || found != ok || ok && (name != w.Chain+"/"+w.Address || fmt.Sprint(got) != fmt.Sprint(w)) {
					r.Fatalf("number %d of %d: %q %v, %+v %v", i, n, name, ok, got, found)
				}
			}
			if c.Has("sol/nobody's") || c.Has("") {
				r.Fatal("an address of nobody")
			}
			var back Watches
			if err := storage.Unmarshal(storage.Marshal(c), &back); err != nil || back.head != c.head || back.Check() != nil || !bytes.Equal(storage.Marshal(back), storage.Marshal(c)) {
				r.Fatalf("read back: %v", err)
			}
		}
	})
	if least := enough(300); usual < least || other < least {
		t.Errorf("%d usual, %d others: the test proves nothing", usual, other)
	}
}

// enough scales the number of cases that a random test must reach, because rapid makes only a fifth of its
// runs with -short.
func enough(n int) int {
	if testing.Short() {
		return n / 8
	}
	return n
}
