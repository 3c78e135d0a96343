package storage

import (
	"encoding/hex"
	"errors"
	"testing"
)

// TestUnmarshalRefuses checks that a value has only one encoding, because two would give one fact two
// hashes.
func TestUnmarshalRefuses(t *testing.T) {
	type pair struct {
		A uint64 `cbor:"1,keyasint"`
		B []byte `cbor:"2,keyasint"`
	}
	type named struct {
		Name string  `cbor:"1,keyasint"`
		Hash [2]byte `cbor:"2,keyasint"`
	}
	good := "a20107" + "0241ff"
	var p pair
	if err := Unmarshal(unhex(t, good), &p); err != nil || p.A != 7 {
		t.Fatalf("the good bytes: %v %+v", err, p)
	}
	for name, b := range map[string]string{
		"an unknown field":           "a30107" + "0241ff" + "0301",
		"a doubled key":              "a30107" + "0107" + "0241ff",
		"keys in another order":      "a20241ff" + "0107",
		"an integer longer than due": "a2011807" + "0241ff",
		"a length longer than due":   "a20107" + "025801ff",
		"a key longer than due":      "a2180107" + "0241ff",
		"a map longer than due":      "b8020107" + "0241ff",
		"a trailing byte":            good + "00",
		"two values":                 good + good,
		"a map of open length":       "bf0107" + "0241ff" + "ff",
		"bytes of open length":       "a20107" + "025f41ffff",
		"a missing field":            "a10107",
		"null for bytes":             "a20107" + "02f6",
		"undefined for bytes":        "a20107" + "02f7",
		"null for a number":          "a201f6" + "0241ff",
		"null for all":               "f6",
		"a float for a number":       "a201f94700" + "0241ff",
		"a negative number":          "a20126" + "0241ff",
		"a big number":               "a201c24107" + "0241ff",
		"a tag":                      "c1" + good,
		"text for bytes":             "a20107" + "026161",
		"a text key":                 "a2613107" + "0241ff",
		"an array":                   "8207" + "41ff",
		"cut short":                  "a20107" + "0242ff",
		"nothing":                    "",
	} {
		if err := Unmarshal(unhex(t, b), new(pair)); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
	for name, b := range map[string]string{
		"text that is no UTF-8": "a20161ff" + "02420102",
		"a hash too short":      "a2016161" + "024101",
		"a hash too long":       "a2016161" + "0243010203",
		"a hash as array":       "a2016161" + "02820102",
		"bytes for text":        "a2014161" + "02420102",
		"text of open length":   "a2017f6161ff" + "02420102",
	} {
		if err := Unmarshal(unhex(t, b), new(named)); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
	if err := Unmarshal(unhex(t, "a10107"), new(pair)); !errors.Is(err, ErrNotCanonical) {
		t.Errorf("a missing field: %v, want %v", err, ErrNotCanonical)
	}
	// Tables are sorted rows: any other order or a doubled row is another encoding.
	for name, b := range map[string]string{"unsorted": "82" + "820201" + "820101", "doubled": "82" + "820101" + "820102"} {
		if err := Unmarshal(unhex(t, b), new(Table[uint64, uint64])); err == nil {
			t.Errorf("rows %s: accepted", name)
		}
	}
}

func unhex(t *testing.T, s string) []byte {
	t.Helper()
	b, err := hex.DecodeString(s)
	if err != nil {
		t.Fatal(err)
	}
	return b
}
