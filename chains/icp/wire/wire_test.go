package wire

import (
	"bytes"
	"encoding/hex"
	"math/big"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/internal/alloctest"
	"github.com/coffer-network/coffer/internal/fuzztest"
	"github.com/coffer-network/coffer/internal/iccert"
)

func TestCandid(t *testing.T) {
	big256 := new(big.Int).Lsh(big.NewInt(1), 255)
	block := map[string]any{"phash": []byte{1, 2}, "ts": uint64(5), "tx": map[string]any{"op": "xfer", "amt": big256, "to": []any{[]byte{3}, []byte{4}}}, "none": []any{}}
	values := []any{
		nil, true, "text", []byte{1, 2, 3}, uint8(7), uint16(8), uint32(9), uint64(10), big256, Int{big.NewInt(-65)}, Int{big.NewInt(64)}, Principal{4},
		Opt{}, Some(Rec(map[string]any{"owner": Principal{}, "e8s": uint64(1)})), Case("Ok", big.NewInt(5)), Func{Principal{1}, "get"},
		[]any{Some("a"), Opt{}}, Value(block),
	}
	b := Encode(values...)
	got, err := Decode(b)
	if err != nil || !reflect.DeepEqual(got, values) {
		t.Fatalf("%v\n%#v\n%#v", err, got, values)
	}
	back, err := Block(got[len(got)-1])
	if err != nil {
		t.Fatal(err)
	}
	if h, err := Hash(back); err != nil || h != must(Hash(block)) {
		t.Errorf("%x, %v", h, err)
	}
	for i := range b {
		_, _ = Decode(b[:i])
		if v, err := Decode(append(bytes.Clone(b), b[:i+1]...)); err == nil {
			t.Fatalf("with %d bytes behind: %v", i+1, v)
		}
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// The example is from the Internet Computer's interface specification.
func TestHash(t *testing.T) {
	h, err := Hash(map[string]any{
		"request_type": "call", "sender": []byte{4}, "ingress_expiry": uint64(1685570400000000000),
		"canister_id": []byte{0, 0, 0, 0, 0, 0, 4, 0xd2}, "method_name": "hello", "arg": []byte("DIDL\x00\xfd*"),
	})
	if err != nil || hex.EncodeToString(h[:]) != "1d1091364d6bb8a6c16b203ee75467d59ead468f523eb058880ae8ec80e2b101" {
		t.Errorf("%x, %v", h, err)
	}
	if _, err := Hash(nil); err == nil {
		t.Error("nothing has a hash")
	}
}

// No input causes a panic, or takes memory out of proportion to its length.
func FuzzCandid(f *testing.F) {
	fuzztest.Add(f, 1000, Encode("a", Some(uint64(1)), []any{Rec(map[string]any{"x": nil})}), Encode(Value(map[string]any{"tx": []any{"a", uint64(1)}})))
	f.Add([]byte("DIDL\x01\x6c\x01\x00\x00\x01\x00"))                                                     // a record that contains itself
	f.Add([]byte("DIDL\x01\x6d\x7f\x01\x00\xff\xff\xff\xff\xff\xff\x0f"))                                 // a huge vector of nulls
	f.Add(append([]byte("DIDL\x02\x6d\x01\x6c\x01\x00\x7f\x01\x00\x80\x80\x04"), make([]byte, 1<<14)...)) // records that take no bytes
	f.Fuzz(func(t *testing.T, b []byte) {
		alloctest.Within(t, 512*len(b), func() { _, _ = Decode(b) })
		values, err := Decode(b)
		if err != nil {
			return
		}
		for _, v := range values {
			_ = Get(v, "Ok", "blocks")
			_, _ = Block(v)
		}
	})
}

func FuzzCertificate(f *testing.F) {
	fuzztest.Add(f, 1000, []byte{0xa2, 0x64, 't', 'r', 'e', 'e', 0x83, 2, 0x41, 1, 0x82, 3, 0x41, 2, 0x69, 's', 'i', 'g', 'n', 'a', 't', 'u', 'r', 'e', 0x40})
	f.Fuzz(func(t *testing.T, b []byte) {
		alloctest.Within(t, 256*len(b), func() { _, _ = Verify(b, []byte(iccert.KeyPrefix), []byte{1}) })
		if _, err := Verify(b, []byte(iccert.KeyPrefix), []byte{1}); err == nil {
			t.Fatal("a certificate without a key")
		}
	})
}

func TestIndefiniteLength(t *testing.T) {
	var r struct {
		Status string               `cbor:"status"`
		Reply  struct{ Arg []byte } `cbor:"reply"`
	}
	reply := "d9d9f7bf66737461747573677265706c696564657265706c79a163617267474449444c00017fff"
	if err := Decoder.Unmarshal(must(hex.DecodeString(reply)), &r); err != nil || r.Status != "replied" || len(r.Reply.Arg) != 7 {
		t.Errorf("%+v, %v", r, err)
	}
	for name, text := range map[string]string{
		"no end":            strings.TrimSuffix(reply, "ff"),
		"a duplicate key":   "bf616101616102ff",
		"too deep":          strings.Repeat("9f", 257) + strings.Repeat("ff", 257),
		"too many elements": "9f" + strings.Repeat("00", 1<<17+1) + "ff",
	} {
		var v any
		if Decoder.Unmarshal(must(hex.DecodeString(text)), &v) == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

func TestLargeResponsesHaveAFixedLimit(t *testing.T) {
	nulls := append(AppendLEB([]byte("DIDL\x01\x6d\x7f\x01\x00"), 2<<20), make([]byte, 1<<20)...)
	alloctest.Within(t, 0, func() { _, _ = Decode(nulls) })
	maps := []byte("\xa1\x64tree\x99\xff\xff" + strings.Repeat("\xa1\x00\x00", 0xffff))
	alloctest.Within(t, 0, func() { _, _ = Verify(maps, []byte(iccert.KeyPrefix), []byte{1}) })
}

func TestAFullPageOfShortBlocksFitsTheBudget(t *testing.T) {
	account := []any{[]byte{1}}
	block := Value(map[string]any{"ts": uint64(1), "fee": uint64(1), "tx": map[string]any{"op": "xfer", "amt": uint64(1), "from": account, "to": account}})
	if _, err := Decode(Encode(slices.Repeat([]any{block}, 2000))); err != nil {
		t.Error(err)
	}
}
