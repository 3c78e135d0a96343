package released

import (
	"slices"
	"strings"
	"testing"
)

// Each kind of breaking change is reported, and additions pass.
func TestCompare(t *testing.T) {
	old, err := parse(`GET /v1/x
	answer 200 application/json = X
	query after = integer | at most 200
	query kind = string | "a" | "b" | only these
answered X
	field id = string
	field note = string | may lack
sent Y
	field text = string | required
`)
	if err != nil {
		t.Fatal(err)
	}
	if text := old.String(); !strings.Contains(text, "\tquery after = integer | at most 200\n") {
		t.Errorf("written again: %s", text)
	}
	if bs := Compare(old, old); len(bs) != 0 {
		t.Errorf("breaks of nothing: %v", bs)
	}
	for _, tc := range []struct {
		change string // the part of the record that is replaced
		with   string
		want   string // the reported break, or empty
	}{
		{"GET /v1/x\n", "GET /v2/x\n", "GET /v1/x is gone"},
		{"\tquery after = integer | at most 200\n", "", "GET /v1/x: query after is gone"},
		{"at most 200", "at most 100", "GET /v1/x: query after was `integer | at most 200`, is `integer | at most 100`"},
		{"at most 200", "at most 500", ""},
		{" | at most 200", "", ""},
		{"integer", "string", "GET /v1/x: query after was `integer | at most 200`, is `string | at most 200`"},
		{`"a" | `, "", "GET /v1/x: query kind was `string | \"a\" | \"b\" | only these`, is `string | \"b\" | only these`"},
		{`"a" | `, `"a" | "c" | `, ""},
		{" | only these", "", ""},
		{"query kind", "query mode = string | required\n\tquery kind", "GET /v1/x: query mode is new and required"},
		{"query kind", "query mode = string\n\tquery kind", ""},
		{"id = string", "id = string | may lack", "answered X: field id was `string`, is `string | may lack`"},
		{"id = string", "id = string | may be null", "answered X: field id was `string`, is `string | may be null`"},
		{"string | may lack", "string", ""},
		{"text = string | required", "text = string", ""},
		{"sent Y", "sent Z\n\tfield a = string | required\nsent Y", ""},
	} {
		now, err := parse(strings.Replace(old.String(), tc.change, tc.with, 1))
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, b := range Compare(old, now) {
			got += b.What + " " + b.How
		}
		if got != tc.want {
			t.Errorf("%q for %q: %q, want %q", tc.with, tc.change, got, tc.want)
		}
	}
}

// An optional or nullable field is a guarantee in a request and a burden in a response.
func TestOpenAPI(t *testing.T) {
	f := Facts{}
	err := f.OpenAPI([]byte(`{"paths":{"/x":{"post":{
		"parameters":[{"name":"n","in":"query","schema":{"type":"integer","format":"int64","minimum":1,"default":50}}],
		"requestBody":{"required":true,"content":{"application/json":{"schema":{"$ref":"#/components/schemas/T"}}}},
		"responses":{"200":{"content":{"application/json":{"schema":{"$ref":"#/components/schemas/T"}}}},
			"404":{"content":{"application/problem+json":{"schema":{"$ref":"#/components/schemas/P"}}}}}}}},
		"components":{"schemas":{"P":{"type":"object"},"T":{"type":"object","required":["a"],"properties":{
			"a":{"type":["array","null"],"items":{"$ref":"#/components/schemas/T"}},
			"b":{"type":"string","enum":["x"]},"c":{"type":"object","additionalProperties":{"type":"boolean"}}}}}}}`))
	if err != nil {
		t.Fatal(err)
	}
	want := `POST /x
	answer 200
	answer 200 application/json = T
	body application/json = T | required
	query n = integer int64 | default 50 | at least 1
answered P
	type = object
answered T
	field a = list of T | may be null
	field b = string | "x" | may lack
	field c = map of boolean | may lack
	type = object
sent T
	field a = list of T | null is taken | required
	field b = string | "x" | only these
	field c = map of boolean
	type = object
`
	if f.String() != want {
		t.Errorf("%s\nwant\n%s", f, want)
	}
}

func TestCorrections(t *testing.T) {
	list := "# a comment\n\n1.0 http.public: GET /x: answer 200 -- it was never sent\n1.0 cli: coffer a: --b -- c\n"
	got, err := corrections(list, "http.public")
	if want := entry("1.0", "http.public", "GET /x: answer 200"); err != nil || len(got) != 1 || got[want] == "" {
		t.Errorf("%v (%v)", got, err)
	}
	for _, bad := range []string{"1.0 cli: x", "1.0 cli: x -- ", "cli: x -- y", "x -- y"} {
		if _, err := corrections(bad, "cli"); err == nil {
			t.Errorf("%q is taken", bad)
		}
	}
}

// The JSON output of commands is derived without running them. Maps are described by their keys, wherever
// those are set.
func TestPrinted(t *testing.T) {
	s := Load(t, "cmd/coffer/...")
	f := Facts{}
	if err := s.Commands().Printed(f, "x", "  coffer testnet faucet BTC bcrt1q… 1 --dir ./net\n  coffer testnet faucet USDT 0x71C7… 50000 --dir ./net"); err != nil {
		t.Fatal(err)
	}
	if got := f.String(); got != "x\n\t.ok = boolean\n\t.txid = string\n" {
		t.Error(got)
	}
	if err := s.Commands().Printed(f, "x", "  coffer nothing"); err == nil {
		t.Error("an unknown command prints")
	}
	if got := s.Environment(); !slices.Contains(got, "COFFER_API") {
		t.Error(got)
	}
}
