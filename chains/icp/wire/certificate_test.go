package wire

import (
	"encoding/hex"
	"strings"
	"testing"
)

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
