package released

import (
	"fmt"
	"go/types"
	"reflect"
	"slices"
	"strings"
)

// Type adds the fields of one of the package's types as they appear in an encoding, which is "json" or "toml".
func (s *Source) Type(f Facts, subject, name, encoding string) error {
	t := s.named(name)
	if t == nil {
		return fmt.Errorf("no type %s in %s", name, s.pkg.PkgPath)
	}
	shape{f, subject, encoding}.fields(t.Underlying(), "", nil)
	return nil
}

// named returns the type with this name or, for FUNCTION.VARIABLE, the type of that variable.
func (s *Source) named(name string) types.Type {
	if o := s.pkg.Types.Scope().Lookup(name); o != nil {
		return o.Type()
	}
	function, variable, _ := strings.Cut(name, ".")
	for f, d := range s.decls {
		if f.Name() != function {
			continue
		}
		for id, o := range s.pkg.TypesInfo.Defs {
			if o != nil && id.Name == variable && d.Pos() < id.Pos() && id.Pos() < d.End() {
				return o.Type()
			}
		}
	}
	return nil
}

// shape records types as they appear in JSON or TOML.
type shape struct {
	facts    Facts
	subject  string
	encoding string // the struct tag to read: json or toml
}

// clientPath is the client package. Its types are guaranteed by name, so their fields are recorded only once.
const clientPath = module + "node/api/client"

func (s shape) note(t types.Type, path string, inside []types.Type, words ...string) {
	for _, outer := range inside {
		if types.Identical(outer, t) {
			s.facts.Add(s.subject, path, append([]string{"as what it is in"}, words...)...)
			return
		}
	}
	if n, ok := types.Unalias(t).(*types.Named); ok {
		switch o := n.Obj(); {
		case o.Pkg() != nil && o.Pkg().Path() == "time" && o.Name() == "Time":
			s.facts.Add(s.subject, path, append([]string{"time"}, words...)...)
			return
		case s.has(t, "Text"):
			s.facts.Add(s.subject, path, append([]string{"string"}, words...)...)
			return
		case o.Name() == "RawMessage":
			s.facts.Add(s.subject, path, append([]string{"anything"}, words...)...)
			return
		case s.has(t, "JSON"):
			s.facts.Add(s.subject, path, append([]string{"as " + o.Pkg().Name() + "." + o.Name() + " writes itself"}, words...)...)
			return
		case o.Pkg() != nil && o.Pkg().Path() == clientPath && o.Exported() && s.encoding == "json":
			if _, isStruct := n.Underlying().(*types.Struct); !isStruct {
				break
			}
			s.facts.Add(s.subject, path, append([]string{"client." + o.Name()}, words...)...)
			subject := "client." + o.Name() + " in JSON"
			if s.facts[subject] == nil {
				s.facts[subject] = map[string][]string{} // This ends the recursion for types that contain themselves.
				shape{s.facts, subject, s.encoding}.fields(n.Underlying(), "", []types.Type{t})
			}
			return
		}
	}
	switch u := t.Underlying().(type) {
	case *types.Pointer:
		if !slices.Contains(words, Absent) {
			words = append(words, Null)
		}
		s.note(u.Elem(), path, inside, words...)
	case *types.Struct:
		s.facts.Add(s.subject, path, append([]string{"object"}, words...)...)
		s.fields(u, path, append(inside, t))
	case *types.Slice:
		if b, ok := u.Elem().Underlying().(*types.Basic); ok && b.Kind() == types.Byte {
			s.facts.Add(s.subject, path, append([]string{"string"}, words...)...)
			return
		}
		s.facts.Add(s.subject, path, append([]string{"list"}, words...)...)
		s.note(u.Elem(), path+"[]", append(inside, t))
	case *types.Array:
		s.facts.Add(s.subject, path, append([]string{"list"}, words...)...)
		s.note(u.Elem(), path+"[]", append(inside, t))
	case *types.Map:
		s.facts.Add(s.subject, path, append([]string{"map"}, words...)...)
		s.note(u.Elem(), path+"{}", append(inside, t))
	case *types.Basic:
		kind := "string"
		switch info := u.Info(); {
		case info&types.IsBoolean != 0:
			kind = "boolean"
		case info&types.IsInteger != 0:
			kind = "integer"
		case info&types.IsNumeric != 0:
			kind = "number"
		}
		s.facts.Add(s.subject, path, append([]string{kind}, words...)...)
	default:
		s.facts.Add(s.subject, path, append([]string{"anything"}, words...)...)
	}
}

func (s shape) fields(t types.Type, path string, inside []types.Type) {
	u, ok := t.(*types.Struct)
	if !ok {
		return
	}
	for i := range u.NumFields() {
		f := u.Field(i)
		name, options, _ := strings.Cut(reflect.StructTag(u.Tag(i)).Get(s.encoding), ",")
		ft := f.Type()
		if p, ok := ft.Underlying().(*types.Pointer); ok {
			ft = p.Elem()
		}
		_, nested := ft.Underlying().(*types.Struct)
		switch {
		case name == "-":
		case f.Embedded() && name == "" && nested && !s.has(ft, "Text"):
			s.fields(ft.Underlying(), path, inside)
		case f.Exported():
			if name == "" {
				name = f.Name()
			}
			var words []string
			if s.encoding == "json" && strings.Contains(options, "omit") {
				words = []string{Absent}
			}
			s.note(f.Type(), path+"."+name, inside, words...)
		}
	}
}

// has reports whether a type has a marshaling or unmarshaling method for a form, which is "Text" or "JSON".
func (s shape) has(t types.Type, form string) bool {
	for _, verb := range []string{"Marshal", "Unmarshal"} {
		o, _, _ := types.LookupFieldOrMethod(t, true, nil, verb+form)
		if _, ok := o.(*types.Func); ok {
			return true
		}
	}
	return false
}
