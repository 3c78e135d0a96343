package compat

import (
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
)

const openAPIFile = "sdk/openapi.json"

type document struct {
	Paths      map[string]map[string]operation
	Components struct{ Schemas map[string]*schema }
}

type operation struct {
	Parameters  []parameter
	RequestBody message
	Responses   map[string]message
}

type parameter struct {
	Name, In string
	Required bool
	Schema   *schema
}

type message struct {
	Content map[string]struct{ Schema *schema }
	Headers map[string]any
}

type schema struct {
	Ref        string `json:"$ref"`
	Type       any    // a name or a list of names
	Enum       []any
	Required   []string
	Properties map[string]*schema
	Items      *schema
	OneOf      []*schema
	// AdditionalProperties is a boolean, or the schema of a map's values.
	AdditionalProperties json.RawMessage
}

// apiComparison follows both documents from their routes, so that renaming a schema is no break.
type apiComparison struct {
	breaks
	old, now document
	codes    inventory
	visited  map[string]bool
}

func (b breaks) openAPI(t *testing.T, old, now *tree) {
	c := apiComparison{breaks: b, codes: errorCodes(t, old), visited: map[string]bool{}}
	must(t, json.Unmarshal([]byte(old.files[openAPIFile]), &c.old))
	must(t, json.Unmarshal([]byte(now.files[openAPIFile]), &c.now))
	for route, methods := range c.old.Paths {
		for method, was := range methods {
			name := strings.ToUpper(method) + " " + route
			if is, ok := c.now.Paths[route][method]; ok {
				c.operation(name, was, is)
			} else {
				b[name] = "removed"
			}
		}
	}
}

func (c apiComparison) operation(route string, old, now operation) {
	c.schema(route+"?", parameterSchema(old), parameterSchema(now), true)
	c.message(route, old.RequestBody, now.RequestBody, true)
	for status, was := range old.Responses {
		if is, ok := now.Responses[status]; ok {
			c.message(route, was, is, false)
		} else if status < "400" { // An error that no longer occurs breaks nothing.
			c.breaks[route+" "+status] = "removed"
		}
	}
}

// parameterSchema describes an operation's parameters as the fields of an object.
func parameterSchema(op operation) *schema {
	s := &schema{Properties: map[string]*schema{}}
	for _, p := range op.Parameters {
		s.Properties[p.Name] = p.Schema
		if p.Required {
			s.Required = append(s.Required, p.Name)
		}
	}
	return s
}

func (c apiComparison) message(route string, old, now message, input bool) {
	for header := range old.Headers {
		if now.Headers[header] == nil {
			c.breaks[route+" "+header] = "removed"
		}
	}
	for mediaType, was := range old.Content {
		c.schema(route+" "+mediaType, was.Schema, now.Content[mediaType].Schema, input)
	}
}

// schema compares what a client sends if input is true, and otherwise what it receives.
func (c apiComparison) schema(name string, old, now *schema, input bool) {
	if old == nil {
		return
	}
	if now == nil {
		c.breaks[name] = "removed"
		return
	}
	if old.Ref != "" {
		pair := fmt.Sprint(old.Ref, now.Ref, input)
		if now.Ref != "" && c.visited[pair] {
			return
		}
		c.visited[pair] = true
	}
	was, is := c.old.resolve(old), c.now.resolve(now)
	sent, accepted := is.types(), was.types()
	if input {
		sent, accepted = accepted, sent
	}
	if len(accepted) > 0 && slices.ContainsFunc(sent, func(kind string) bool { return !slices.Contains(accepted, kind) }) {
		c.breaks[name] = fmt.Sprintf("changed from %v to %v", was.types(), is.types())
		return
	}
	if old.Ref != "" {
		name = path.Base(old.Ref)
	}
	for _, value := range was.Enum {
		if is.Enum != nil && !slices.Contains(is.Enum, value) {
			if c.codes[fmt.Sprint(value)] != "" { // Many schemas list the error codes.
				c.breaks[fmt.Sprint(value)] = "removed"
			} else {
				c.breaks[fmt.Sprint(name, "=", value)] = "removed"
			}
		}
	}
	c.fields(name, was, is, input)
	c.schema(name, was.Items, is.Items, input)
	c.schema(name, was.mapValues(), is.mapValues(), input)
	for i, variant := range was.OneOf {
		c.schema(name+" "+path.Base(variant.Ref), variant, is.variant(variant.Ref, i), input)
	}
}

func (c apiComparison) fields(name string, old, now *schema, input bool) {
	if !strings.HasSuffix(name, "?") {
		name += "."
	}
	for key, was := range old.Properties {
		if !input && slices.Contains(old.Required, key) && !slices.Contains(now.Required, key) {
			c.breaks[name+key] = "can now be absent"
		}
		c.schema(name+key, was, now.Properties[key], input)
	}
	for _, key := range now.Required {
		if input && !slices.Contains(old.Required, key) {
			c.breaks[name+key] = "newly required"
		}
	}
}

func (d document) resolve(s *schema) *schema {
	if s.Ref != "" {
		return d.Components.Schemas[path.Base(s.Ref)]
	}
	return s
}

// types returns the JSON types that a schema allows, or nothing if it allows any.
func (s *schema) types() (names []string) {
	if s.Type != nil {
		names = matches(`(\w+)`, fmt.Sprint(s.Type))
	}
	for _, variant := range s.OneOf {
		if names = append(names, variant.types()...); variant.Ref != "" {
			names = append(names, "object")
		}
	}
	return names
}

func (s *schema) mapValues() (values *schema) {
	if json.Unmarshal(s.AdditionalProperties, &values) != nil {
		return nil
	}
	return values
}

// variant returns the alternative with the given reference, or else the one at the given position.
func (s *schema) variant(ref string, position int) *schema {
	if i := slices.IndexFunc(s.OneOf, func(v *schema) bool { return v.Ref == ref }); i >= 0 {
		return s.OneOf[i]
	}
	if position < len(s.OneOf) {
		return s.OneOf[position]
	}
	return nil
}

func errorCodes(t *testing.T, tr *tree) inventory {
	var codes inventory
	must(t, json.Unmarshal([]byte(tr.files["sdk/src/codes.json"]), &codes))
	for code := range codes {
		codes[code] = "code" // Its description may change.
	}
	return codes
}
