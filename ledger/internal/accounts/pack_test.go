package accounts

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger/fixed"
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
