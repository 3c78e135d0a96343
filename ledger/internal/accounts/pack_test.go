package accounts

import (
	"encoding/hex"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/internal/alloctest"
	"github.com/coffer-network/coffer/internal/fuzztest"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// fill sets every field below v to something that is not zero, different each
// time.
func fill(t *testing.T, v reflect.Value, next *uint64) {
	t.Helper()
	*next++
	switch {
	case v.Type() == reflect.TypeFor[fixed.Int]():
		v.Set(reflect.ValueOf(fixed.New(*next)))
	case v.Kind() == reflect.Uint64:
		v.SetUint(*next)
	case v.Kind() == reflect.Uint8:
		v.SetUint(*next % 256)
	case v.Kind() == reflect.String:
		v.SetString(fmt.Sprint("text ", *next))
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		for i := range 2 {
			fill(t, v.Index(i), next)
		}
	case v.Kind() == reflect.Array:
		for i := range v.Len() {
			fill(t, v.Index(i), next)
		}
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(t, v.Elem(), next)
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			fill(t, v.Field(i), next)
		}
	default:
		t.Fatalf("a field of kind %s: teach fill and packing what it is", v.Kind())
	}
}

// A field that Account.fields forgets would be lost at the next fold.
func TestPackedAccount(t *testing.T) {
	var a Account
	next := uint64(0)
	fill(t, reflect.ValueOf(&a).Elem(), &next)
	packed := string(Pack(nil, a))
	back, err := Unpack(packed)
	if err != nil {
		t.Fatal(err)
	}
	back.ID = a.ID // is the key
	for i := range reflect.TypeFor[Account]().NumField() {
		if name := reflect.TypeFor[Account]().Field(i).Name; !reflect.DeepEqual(reflect.ValueOf(a).Field(i).Interface(), reflect.ValueOf(back).Field(i).Interface()) {
			t.Errorf("%s: put %+v, got %+v: is there a line for it in Account.fields?", name, reflect.ValueOf(a).Field(i), reflect.ValueOf(back).Field(i))
		}
	}
	if got := string(Pack(nil, back)); got != packed {
		t.Error("packing again gives other bytes")
	}
	for i := range len(packed) {
		if _, err := Unpack(packed[:i]); err == nil {
			t.Fatalf("the first %d of %d bytes are read as an account", i, len(packed))
		}
	}
	if _, err := Unpack(packed + "\x00"); err == nil {
		t.Error("a byte too many is read")
	}
	empty := string(Pack(nil, Account{}))
	if a, err := Unpack(empty); err != nil || !reflect.DeepEqual(a, Account{}) {
		t.Errorf("the empty account: %+v, %v", a, err)
	}
	for name, spoilt := range map[string]string{
		"long varint":     "\x80\x00" + empty[1:],
		"a flag of 2":     strings.Replace(string(Pack(nil, Account{Credited: true})), "\x01", "\x02", 1),
		"a known name":    strings.Replace(string(Pack(nil, Account{Positions: []Position{{Pool: "btx", Supply: fixed.New(1)}}})), "btx", "btc", 1),
		"leading zero":    strings.Replace(string(Pack(nil, Account{Positions: []Position{{Pool: "btc", Supply: fixed.New(7)}}})), "\x01\x07", "\x02\x00\x07", 1),
		"a huge list":     "\xff\xff\xff\xff\x0f" + empty[1:],
		"an unknown name": strings.Replace(string(Pack(nil, Account{Positions: []Position{{Pool: "usdc.sol", Supply: fixed.New(7)}}})), "\x07\x01\x07", "\x7f\x01\x07", 1),
	} {
		if _, err := Unpack(spoilt); err == nil {
			t.Errorf("%s: read as an account", name)
		}
	}
}

// Whatever is read packs to the same bytes again, and CBOR agrees about it.
func FuzzPackedAccount(f *testing.F) {
	var seeds [][]byte
	for _, borrower := range []string{ // each with three positions and a wallet
		"030208dd1648180cbf80000005050a0b48e6c00007000508f141ad2e0001336569703135353a313a3078306638383761633639383662303062626465346161393161306238323433306137383265393336303200baf8bcf7a73180d095ffbc310001000000",
		"03010003272c350200080e403dda6099d955060501f3211980000001526269703132323a30303030303030303030313964363638396330383561653136353833316539333a6263317164626638623538646563333032343264643365316136343333316239646163646235386366611a008b82ebf9a53180d095ffbc310001000000",
		"03030540715fa300000405452c24815500070005074864e1b40001336569703135353a313a3078646562643563383863373063353438323036363564303333373366316462336566653435353531660900c4a1c0f3a63180d095ffbc310001000000",
		"030200080abdd2c92e9e9e8003000515a0202dfb07050483da7000000001526269703132323a30303030303030303030313964363638396330383561653136353833316539333a6263317130613630333262653535306432616536323835356363333238393764326464313637373536301100aef6d2eaae3180d095ffbc310001000000",
	} {
		seeds = append(seeds, storage.Must(hex.DecodeString(borrower)))
	}
	rare := Account{Wallets: []string{"a", ""}, Results: []Stored{{Nonce: 1, Code: core.OK}}, Unfinal: []Unfinal{{Pool: "x", Chain: "btc"}}}
	fuzztest.Add(f, 1000, append(seeds, Pack(nil, Account{}), Pack(nil, rare))...)
	f.Fuzz(func(t *testing.T, b []byte) {
		alloctest.Within(t, 256*len(b), func() { _, _ = Unpack(string(b)) })
		a, err := Unpack(string(b))
		if !fuzztest.Accepted(t, err) {
			return
		}
		if string(Pack(nil, a)) != string(b) {
			t.Fatalf("%x read as %+v", b, a)
		}
		var back Account
		if err := storage.DecMode.Unmarshal(storage.Marshal(a), &back); err != nil {
			return // a text that is no UTF-8: CBOR refuses it, and so would a snapshot's other tables
		}
		if string(Pack(nil, back)) != string(b) {
			t.Fatalf("%x: CBOR gives %+v, packed was %+v", b, back, a)
		}
	})
}
