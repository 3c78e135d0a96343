package released

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

const exported = packages.LoadTypes | packages.NeedExportFile

// CheckGo compares the exported names of a Go package, and of the module's packages that its signatures refer
// to, with the record of each release.
func CheckGo(t *testing.T, dir string) {
	t.Helper()
	for todo, done := []string{module + dir}, map[string]bool{}; len(todo) > 0; {
		at := todo[0]
		if todo = todo[1:]; done[at] {
			continue
		}
		done[at] = true
		p := load(t, exported, at)[0].Types
		text, names := outline(p)
		for _, other := range names {
			if strings.HasPrefix(other, module) {
				todo = append(todo, other)
			}
		}
		check(t, "go."+strings.ReplaceAll(strings.TrimPrefix(at, module), "/", "."), text, func(old string) ([]Break, error) {
			return compareGo(t, old, at)
		})
	}
}

func compareGo(t *testing.T, old, at string) ([]Break, error) {
	t.Helper()
	ps := load(t, exported, append(imports(old), at)...)
	i := slices.IndexFunc(ps, func(p *packages.Package) bool { return p.PkgPath == at })
	was, err := read(old, ps[i].Types, ps)
	if err != nil {
		return nil, err
	}
	var bs []Break
	for _, c := range apidiff.Changes(was, ps[i].Types).Changes {
		if c.Compatible {
			continue
		}
		what, how, ok := strings.Cut(strings.TrimPrefix(c.Message, "./"), ": ")
		if !ok {
			return nil, fmt.Errorf("apidiff says %q", c.Message)
		}
		bs = append(bs, Break{strings.TrimPrefix(at, module) + "." + what, how})
	}
	return bs, nil
}

// imports returns the import paths of an outline.
func imports(text string) []string {
	f, err := parser.ParseFile(token.NewFileSet(), "", text, parser.ImportsOnly)
	if err != nil {
		return nil // read reports the error.
	}
	var out []string
	for _, i := range f.Imports {
		p, _ := strconv.Unquote(i.Path.Value)
		out = append(out, p)
	}
	return out
}

// read type-checks an outline against the current versions of its imports.
func read(text string, now *types.Package, with []*packages.Package) (*types.Package, error) {
	fset := token.NewFileSet()
	f, err := parser.ParseFile(fset, "outline.go", text, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	for _, d := range f.Decls {
		if function, ok := d.(*ast.FuncDecl); ok {
			function.Body = &ast.BlockStmt{} // The type checker rejects a generic function without a body.
		}
	}
	var errs []error
	conf := types.Config{
		Importer: importer(func(name string) (*types.Package, error) {
			for _, p := range with {
				if p.PkgPath == name {
					return p.Types, nil
				}
			}
			return nil, fmt.Errorf("%s is not there any more", name)
		}),
		IgnoreFuncBodies: true,
		Error:            func(err error) { errs = append(errs, err) },
	}
	p, _ := conf.Check(now.Path(), fset, []*ast.File{f}, nil) // Its error is also in errs.
	return p, errors.Join(errs...)
}

type importer func(string) (*types.Package, error)

func (i importer) Import(name string) (*types.Package, error) { return i(name) }

// outline returns a package's exported declarations as Go source without bodies, and the packages that they
// refer to. Unlike the compiler's export data, it can be reviewed.
func outline(p *types.Package) (text string, names []string) {
	o := outliner{p: p, imports: map[string]string{}, done: map[types.Object]bool{}}
	for _, name := range p.Scope().Names() {
		if ob := p.Scope().Lookup(name); ob.Exported() {
			o.object(ob)
		}
	}
	for len(o.todo) > 0 { // unexported types that appear in exported declarations
		ob := o.todo[0]
		o.todo = o.todo[1:]
		o.object(ob)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "package %s\n", p.Name())
	for _, i := range slices.Sorted(maps.Keys(o.imports)) {
		fmt.Fprintf(&b, "\nimport %s %q", o.imports[i], i)
	}
	return b.String() + "\n" + o.String(), slices.Sorted(maps.Keys(o.imports))
}

type outliner struct {
	strings.Builder
	p       *types.Package
	imports map[string]string
	todo    []types.Object
	done    map[types.Object]bool
}

func (o *outliner) object(ob types.Object) {
	if o.done[ob] {
		return
	}
	o.done[ob] = true
	switch ob := ob.(type) {
	case *types.Const:
		kind := ""
		if b, ok := ob.Type().(*types.Basic); !ok || b.Info()&types.IsUntyped == 0 {
			kind = " " + o.text(ob.Type())
		}
		fmt.Fprintf(o, "\nconst %s%s = %s\n", ob.Name(), kind, ob.Val().ExactString())
	case *types.Var:
		fmt.Fprintf(o, "\nvar %s %s\n", ob.Name(), o.text(ob.Type()))
	case *types.Func:
		fmt.Fprintf(o, "\nfunc %s%s\n", ob.Name(), strings.TrimPrefix(o.text(ob.Type()), "func"))
	case *types.TypeName:
		if ob.IsAlias() {
			fmt.Fprintf(o, "\ntype %s = %s\n", ob.Name(), o.text(types.Unalias(ob.Type())))
			return
		}
		n := ob.Type().(*types.Named)
		fmt.Fprintf(o, "\ntype %s %s\n", ob.Name(), o.underlying(n.Underlying()))
		for _, m := range slices.SortedFunc(n.Methods(), func(a, b *types.Func) int { return strings.Compare(a.Name(), b.Name()) }) {
			if m.Exported() {
				fmt.Fprintf(o, "func (%s) %s%s\n", o.text(m.Signature().Recv().Type()), m.Name(), strings.TrimPrefix(o.text(m.Type()), "func"))
			}
		}
	}
}

// underlying formats a type with one field per line. Of unexported fields it keeps only their visible effect,
// which is whether values are comparable.
func (o *outliner) underlying(t types.Type) string {
	s, ok := t.(*types.Struct)
	if !ok {
		return o.text(t)
	}
	var b strings.Builder
	b.WriteString("struct {\n")
	hidden, comparable := false, true
	for i := range s.NumFields() {
		f := s.Field(i)
		if !f.Exported() && !f.Embedded() {
			hidden, comparable = true, comparable && types.Comparable(f.Type())
			continue
		}
		name := f.Name() + " "
		if f.Embedded() {
			name = ""
		}
		fmt.Fprintf(&b, "\t%s%s\n", name, o.text(f.Type()))
	}
	if hidden && comparable {
		b.WriteString("\t_ int\n")
	} else if hidden {
		b.WriteString("\t_ []int\n")
	}
	b.WriteByte('}')
	return b.String()
}

// text formats a type.
func (o *outliner) text(t types.Type) string {
	o.follow(t)
	return types.TypeString(t, func(p *types.Package) string {
		if p == o.p {
			return ""
		}
		if o.imports[p.Path()] == "" {
			o.imports[p.Path()] = alias(p, o.imports)
		}
		return o.imports[p.Path()]
	})
}

// alias returns a package's name, prefixed with its parent directory if the name is taken.
func alias(p *types.Package, taken map[string]string) string {
	for _, name := range taken {
		if name == p.Name() {
			return path.Base(path.Dir(p.Path())) + "_" + p.Name()
		}
	}
	return p.Name()
}

// follow queues the unexported types that t refers to, so that they are written too.
func (o *outliner) follow(t types.Type) {
	named := func(ob *types.TypeName) {
		if ob.Pkg() == o.p && !ob.Exported() {
			o.todo = append(o.todo, ob)
		}
	}
	switch t := t.(type) {
	case *types.Named:
		named(t.Obj())
	case *types.Alias:
		named(t.Obj())
	case *types.Map:
		o.follow(t.Key())
		o.follow(t.Elem())
	case interface{ Elem() types.Type }:
		o.follow(t.Elem())
	case *types.Tuple:
		for v := range t.Variables() {
			o.follow(v.Type())
		}
	case *types.Signature:
		o.follow(t.Params())
		o.follow(t.Results())
	case *types.Struct:
		for f := range t.Fields() {
			o.follow(f.Type())
		}
	case *types.Interface:
		for m := range t.Methods() {
			o.follow(m.Type())
		}
	}
}
