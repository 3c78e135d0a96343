package bounded

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/internal/alloctest"
)

type (
	row struct {
		Name    string
		Numbers [40]uint64
	}
	skipping struct{}
	embedded struct{ Inner []row }
	document struct {
		embedded
		Rows     []row `json:"list,omitempty"`
		Pointers []*row
		Named    map[string][]row
		Numbers  []uint64
		Any      any
		Raw      json.RawMessage
		Custom   skipping
		Next     *document
	}
)

func (*skipping) UnmarshalJSON([]byte) error { return nil }

// expand replaces the first star with a long list of an element.
func expand(text, element string) []byte {
	return []byte(strings.Replace(text, "*", "["+strings.Repeat(element+",", 1<<13)+element+"]", 1))
}

var documents = []struct {
	text, element string
	want          error
}{
	{`{"list":*}`, `{}`, ErrExpands},
	{` { "x" : 1 , "LIST" : * } `, `0`, ErrExpands},
	{`{"x":"]\"}\\","\u006cist":*}`, `null`, ErrExpands},
	{`{"inner":*}`, `{}`, ErrExpands},
	{`{"pointers":*}`, `{}`, ErrExpands},
	{`{"named":{"a":*}}`, `{}`, ErrExpands},
	{`{"next":{"next":{"list":*}}}`, `{}`, ErrExpands},
	{`{"any":*}`, `{"":0}`, ErrExpands},
	{`{"list":*}`, `{"name":"a short name"}`, nil},
	{`{"pointers":*}`, `null`, nil},
	{`{"numbers":*}`, `0`, nil},
	{`{"raw":*}`, `{}`, nil},
	{`{"unknown":*}`, `{}`, nil},
	{`{"any":"*"}`, `{}`, nil},
}

func TestSkippedFieldsCostNothing(t *testing.T) {
	list := "[" + strings.Repeat("0,", 1<<22) + "0]"
	for _, field := range []string{"unknown", "raw", "custom"} {
		if err := CheckJSON([]byte(`{"`+field+`":`+list+"}"), new(document)); err != nil {
			t.Errorf("%s: %v", field, err)
		}
	}
}

func TestJSON(t *testing.T) {
	for _, d := range documents {
		if err := JSON(expand(d.text, d.element), new(document)); !errors.Is(err, d.want) {
			t.Errorf("%s of %s: got %v, want %v", d.text, d.element, err, d.want)
		}
	}
}

func FuzzJSON(f *testing.F) {
	for _, d := range documents {
		f.Add(d.text, d.element)
	}
	f.Fuzz(func(t *testing.T, text, element string) {
		b := expand(text, element[:min(len(element), 32)])
		const growth = 7 // A slice that grows by quarters leaves garbage behind.
		alloctest.Within(t, growth*(16*len(b)+1<<20), func() { _ = JSON(b, new(document)) })
	})
}
