package released

import (
	"fmt"
	"go/ast"
	"go/constant"
	"go/types"
	"maps"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

const module = "github.com/coffer-network/coffer/"

// Source is the parsed source of a package. What a program prints or reads is derived from its source,
// because sample output would omit the fields that happen to be empty.
type Source struct {
	pkg   *packages.Package
	decls map[types.Object]*ast.FuncDecl
	flows map[types.Object][]flow // the values assigned to variables and fields
}

// flow is an expression assigned to a variable, or to the map key that below names.
type flow struct {
	below string
	value ast.Expr
}

// Load parses the packages of this module that a space-separated list of directories or patterns names.
// They form one source, so values can be followed between them. Types are looked up in the topmost one.
func Load(t *testing.T, dirs string) *Source {
	t.Helper()
	var patterns []string
	for dir := range strings.FieldsSeq(dirs) {
		patterns = append(patterns, module+dir)
	}
	ps := load(t, packages.LoadSyntax, patterns...)
	slices.SortFunc(ps, func(a, b *packages.Package) int { return strings.Compare(a.PkgPath, b.PkgPath) })
	top := ps[0]
	for _, p := range ps[1:] {
		top.Syntax = append(top.Syntax, p.Syntax...)
		top.Imports[p.PkgPath] = p
		maps.Copy(top.Imports, p.Imports)
		maps.Copy(top.TypesInfo.Types, p.TypesInfo.Types)
		maps.Copy(top.TypesInfo.Defs, p.TypesInfo.Defs)
		maps.Copy(top.TypesInfo.Uses, p.TypesInfo.Uses)
	}
	return newSource(top)
}

func load(t *testing.T, mode packages.LoadMode, patterns ...string) []*packages.Package {
	t.Helper()
	ps, err := packages.Load(&packages.Config{Dir: root(t), Mode: mode}, patterns...)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range ps {
		if len(p.Errors) > 0 {
			t.Fatalf("load %s: %v", p.PkgPath, p.Errors[0])
		}
	}
	return ps
}

func newSource(p *packages.Package) *Source {
	s := &Source{p, map[types.Object]*ast.FuncDecl{}, map[types.Object][]flow{}}
	for _, f := range p.Syntax {
		ast.Inspect(f, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				s.decls[p.TypesInfo.Defs[n.Name]] = n
			case *ast.AssignStmt:
				for i, to := range n.Lhs {
					if len(n.Lhs) == len(n.Rhs) {
						s.give(to, n.Rhs[i])
					}
				}
			case *ast.ValueSpec:
				for i, v := range n.Values {
					s.give(n.Names[i], v)
				}
			case *ast.KeyValueExpr:
				if k, ok := n.Key.(*ast.Ident); ok {
					s.give(k, n.Value) // a field of a struct
				}
			}
			return true
		})
	}
	return s
}

func (s *Source) give(to, value ast.Expr) {
	below := ""
	if at, ok := to.(*ast.IndexExpr); ok {
		key := s.pkg.TypesInfo.Types[at.Index].Value
		if key == nil || key.Kind() != constant.String {
			return
		}
		to, below = at.X, "."+constant.StringVal(key)
	}
	if o := s.object(to); o != nil {
		s.flows[o] = append(s.flows[o], flow{below, value})
	}
}

// object returns the variable, field or function that an expression names.
func (s *Source) object(e ast.Expr) types.Object {
	switch e := ast.Unparen(e).(type) {
	case *ast.Ident:
		return s.pkg.TypesInfo.ObjectOf(e)
	case *ast.SelectorExpr:
		return s.pkg.TypesInfo.ObjectOf(e.Sel)
	}
	return nil
}

// Words returns the string constants that this package assigns to a field, TYPE.FIELD, of the package in dir.
func (s *Source) Words(dir, field string) ([]string, error) {
	f, err := s.field(dir, field)
	if err != nil {
		return nil, err
	}
	w := &words{Source: s, seen: map[any]bool{}}
	w.given(f)
	return w.found, nil
}

// words traces assigned values back to string constants.
type words struct {
	*Source
	found []string
	seen  map[any]bool
}

func (w *words) given(o types.Object) {
	if w.seen[o] {
		return
	}
	w.seen[o] = true
	for _, x := range w.flows[o] {
		w.read(x.value, "")
	}
}

func (w *words) read(e ast.Expr, more string) {
	e = ast.Unparen(e)
	if v := w.pkg.TypesInfo.Types[e].Value; v != nil && v.Kind() == constant.String {
		w.found = append(w.found, constant.StringVal(v)+more)
		return
	}
	switch e := e.(type) {
	case *ast.BinaryExpr:
		w.read(e.X, "…") // the prefix of a concatenation
	case *ast.CallExpr:
		if d := w.decls[w.object(e.Fun)]; d != nil && !w.seen[d] {
			w.seen[d] = true
			for _, r := range returns(d) {
				w.read(r, more)
			}
		}
	default:
		if o := w.object(e); o != nil {
			w.given(o)
		}
	}
}

// returns lists the first result of each return statement of a function.
func returns(d *ast.FuncDecl) (out []ast.Expr) {
	ast.Inspect(d.Body, func(n ast.Node) bool {
		if r, ok := n.(*ast.ReturnStmt); ok && len(r.Results) > 0 {
			out = append(out, r.Results[0])
		}
		_, inner := n.(*ast.FuncLit)
		return !inner
	})
	return out
}

// Keys adds the keys of the map that this package assigns to a field, TYPE.FIELD, of the package in dir. It
// describes responses that have no type.
func (s *Source) Keys(f Facts, subject, dir, field string) error {
	o, err := s.field(dir, field)
	if err != nil {
		return err
	}
	w := &printed{Source: s, facts: f, subject: subject, calls: s.allCalls(), seen: map[string]bool{}}
	w.flows(o, "")
	return nil
}

func (s *Source) field(dir, field string) (types.Object, error) {
	p := s.pkg
	if p.PkgPath != module+dir {
		p = p.Imports[module+dir]
	}
	if p == nil {
		return nil, fmt.Errorf("%s does not import %s", s.pkg.PkgPath, dir)
	}
	typeName, name, _ := strings.Cut(field, ".")
	if o := p.Types.Scope().Lookup(typeName); o != nil {
		if f, _, _ := types.LookupFieldOrMethod(o.Type(), true, p.Types, name); f != nil {
			return f, nil
		}
	}
	return nil, fmt.Errorf("no field %s in %s", field, dir)
}

// Constants returns the values of the package's exported string constants.
func (s *Source) Constants() (texts []string) {
	for _, name := range s.pkg.Types.Scope().Names() {
		if c, ok := s.pkg.Types.Scope().Lookup(name).(*types.Const); ok && c.Exported() && c.Val().Kind() == constant.String {
			texts = append(texts, constant.StringVal(c.Val()))
		}
	}
	return texts
}

// Environment returns the environment variables that the package reads.
func (s *Source) Environment() (names []string) {
	for _, c := range s.allCalls() {
		if f, ok := s.object(c.Fun).(*types.Func); ok && f.FullName() == "os.Getenv" {
			if v := s.pkg.TypesInfo.Types[c.Args[0]].Value; v != nil {
				names = append(names, constant.StringVal(v))
			}
		}
	}
	return names
}

func (s *Source) allCalls() (out []*ast.CallExpr) {
	for _, f := range s.pkg.Syntax {
		ast.Inspect(f, func(n ast.Node) bool {
			if c, ok := n.(*ast.CallExpr); ok {
				out = append(out, c)
			}
			return true
		})
	}
	return out
}
