package released

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// The parts of an OpenAPI document that programs can rely on.
type (
	document struct {
		Paths      map[string]map[string]operation
		Components struct{ Schemas map[string]schema }
	}
	operation struct {
		Parameters []struct {
			Name, In string
			Required bool
			Schema   schema
		}
		RequestBody *struct {
			Required bool
			Content  map[string]media
		}
		Responses map[string]struct {
			Headers map[string]struct{ Schema schema }
			Content map[string]media
		}
	}
	media  struct{ Schema schema }
	schema struct {
		Ref                  string `json:"$ref"`
		Type                 any    // a type name, or a list of names that includes null
		Format               string
		Enum                 []any
		Default              any
		Items                *schema
		Properties           map[string]schema
		AdditionalProperties any
		Required             []string
		OneOf                []schema
		Minimum, Maximum     *float64
		MinLength, MaxLength *float64
		MinItems, MaxItems   *float64
	}
)

// OpenAPI adds the routes and types of a document. It records each type separately for requests and for
// responses, because an optional field is a guarantee in a request and a burden in a response.
func (f Facts) OpenAPI(text []byte) error {
	var d document
	if err := json.Unmarshal(text, &d); err != nil {
		return fmt.Errorf("read OpenAPI document: %w", err)
	}
	w := walker{f, d.Components.Schemas, map[string]bool{}}
	for path, methods := range d.Paths {
		for method, op := range methods {
			w.operation(strings.ToUpper(method)+" "+path, op)
		}
	}
	return nil
}

type walker struct {
	Facts
	schemas map[string]schema
	done    map[string]bool
}

func (w walker) operation(route string, op operation) {
	for _, p := range op.Parameters {
		words := w.words(p.Schema, true)
		if p.Required {
			words = append(words, Required)
		}
		w.Add(route, p.In+" "+p.Name, words...)
	}
	if b := op.RequestBody; b != nil {
		for kind, m := range b.Content {
			words := w.words(m.Schema, true)
			if b.Required {
				words = append(words, Required)
			}
			w.Add(route, "body "+kind, words...)
		}
	}
	for status, r := range op.Responses {
		if !strings.HasPrefix(status, "2") {
			for _, m := range r.Content {
				// This records only the type, because the ledger determines a route's rejections.
				w.words(m.Schema, false)
			}
			continue
		}
		w.Add(route, "answer "+status)
		for name, h := range r.Headers {
			w.Add(route, "answer "+status+" header "+name, w.words(h.Schema, false)...)
		}
		for kind, m := range r.Content {
			w.Add(route, "answer "+status+" "+kind, w.words(m.Schema, false)...)
		}
	}
}

// words describes a schema, and records the named types that it refers to.
func (w walker) words(s schema, sent bool) []string {
	if len(s.OneOf) > 0 && !orNull(s) {
		var out []string
		for _, x := range s.OneOf {
			out = append(out, w.words(x, sent)...)
		}
		return out
	}
	name, null := w.typeOf(s, sent)
	out := []string{name}
	if null && !sent {
		out = append(out, Null)
	}
	if null && sent {
		out = append(out, "null is taken")
	}
	for _, v := range s.Enum {
		out = append(out, fmt.Sprintf("%q", fmt.Sprint(v)))
	}
	if !sent {
		return out
	}
	if len(s.Enum) > 0 {
		out = append(out, OnlyListed)
	}
	if s.Default != nil {
		out = append(out, fmt.Sprint("default ", s.Default))
	}
	for _, n := range []*float64{s.Maximum, s.MaxLength, s.MaxItems} {
		if n != nil {
			out = append(out, atMost+strconv.FormatFloat(*n, 'f', -1, 64))
		}
	}
	for _, n := range []*float64{s.Minimum, s.MinLength, s.MinItems} {
		if n != nil {
			out = append(out, atLeast+strconv.FormatFloat(*n, 'f', -1, 64))
		}
	}
	return out
}

// orNull reports whether a schema is a choice between one type and null.
func orNull(s schema) bool {
	return len(s.OneOf) == 2 && len(s.OneOf[1].Enum) == 1 && s.OneOf[1].Enum[0] == nil
}

func (w walker) typeOf(s schema, sent bool) (name string, null bool) {
	if orNull(s) {
		name, _ = w.typeOf(s.OneOf[0], sent)
		return name, true
	}
	if ref, ok := strings.CutPrefix(s.Ref, "#/components/schemas/"); ok {
		w.component(ref, sent)
		return ref, false
	}
	switch t := s.Type.(type) {
	case string:
		name = t
	case []any:
		for _, x := range t {
			if x == "null" {
				null = true
			} else {
				name = fmt.Sprint(x)
			}
		}
	default:
		return "anything", false
	}
	of := func(s schema) string {
		name, null := w.typeOf(s, sent)
		if null {
			name += "?"
		}
		return name
	}
	switch more, _ := s.AdditionalProperties.(map[string]any); {
	case name == "array" && s.Items != nil:
		name = "list of " + of(*s.Items)
	case name == "object" && more != nil:
		var values schema
		b, _ := json.Marshal(more) // It was decoded from JSON.
		_ = json.Unmarshal(b, &values)
		name = "map of " + of(values)
	case s.Format != "":
		name += " " + s.Format
	}
	return name, null
}

// component records the fields of a named type, once for requests and once for responses.
func (w walker) component(name string, sent bool) {
	subject := "answered " + name
	if sent {
		subject = "sent " + name
	}
	if w.done[subject] {
		return
	}
	w.done[subject] = true
	s := w.schemas[name]
	w.Add(subject, "type", w.words(schema{Type: s.Type, Enum: s.Enum}, sent)...)
	for _, field := range slices.Sorted(maps.Keys(s.Properties)) {
		words := w.words(s.Properties[field], sent)
		switch must := slices.Contains(s.Required, field); {
		case must && sent:
			words = append(words, Required)
		case !must && !sent:
			words = append(words, Absent)
		}
		w.Add(subject, "field "+field, words...)
	}
}
