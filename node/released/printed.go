package released

import (
	"fmt"
	"go/ast"
	"go/constant"
	"go/token"
	"go/types"
	"strings"
)

// printed traces the values that a command passes to its JSON encoder back to where they were built, because
// the type of a map does not show its keys.
type printed struct {
	*Source
	facts   Facts
	subject string
	calls   []*ast.CallExpr // the calls that the command can reach
	seen    map[string]bool
}

// Commands holds the places where a package creates cobra commands.
type Commands struct {
	*Source
	made []made
}

type made struct {
	example string // only its beginning if it is concatenated
	whole   bool
	from    ast.Node // contains everything that the command runs
}

// Commands finds the package's commands. It identifies them by their examples, which are unique.
func (s *Source) Commands() *Commands {
	c := &Commands{Source: s}
	for _, f := range s.pkg.Syntax {
		var above []ast.Node
		ast.Inspect(f, func(n ast.Node) bool {
			if n == nil {
				above = above[:len(above)-1]
				return true
			}
			above = append(above, n)
			lit, ok := n.(*ast.CompositeLit)
			if !ok || s.pkg.TypesInfo.TypeOf(lit).String() != "github.com/spf13/cobra.Command" {
				return true
			}
			m := made{from: scope(above)}
			for _, e := range lit.Elts {
				kv, ok := e.(*ast.KeyValueExpr)
				if k, isName := kv.Key.(*ast.Ident); !ok || !isName || k.Name != "Example" {
					continue
				}
				x := kv.Value
				for {
					if v := s.pkg.TypesInfo.Types[x].Value; v != nil {
						m.example, m.whole = constant.StringVal(v), x == kv.Value
						break
					}
					sum, ok := x.(*ast.BinaryExpr)
					if !ok || sum.Op != token.ADD {
						break
					}
					x = sum.X
				}
			}
			c.made = append(c.made, m)
			return true
		})
	}
	return c
}

// scope returns the call to which a command is passed together with the function that it runs, or else the
// function that creates the command.
func scope(above []ast.Node) ast.Node {
	at := len(above) - 2
	if u, ok := above[at].(*ast.UnaryExpr); ok && u.Op == token.AND {
		at--
	}
	if call, ok := above[at].(*ast.CallExpr); ok {
		return call
	}
	for ; at > 0; at-- {
		if f, ok := above[at].(*ast.FuncDecl); ok {
			return f
		}
	}
	return above[0]
}

// Printed adds the JSON fields that the command with this example prints.
func (c *Commands) Printed(f Facts, subject, example string) error {
	var best *made
	for i, m := range c.made {
		if m.example == "" || m.whole && m.example != example || !strings.HasPrefix(example, m.example) {
			continue
		}
		if best == nil || len(m.example) > len(best.example) {
			best = &c.made[i]
		}
	}
	if best == nil {
		return fmt.Errorf("no command is made with the example %q", example)
	}
	return c.printedFrom(f, subject, best.from)
}

// PrintedBy adds the JSON fields that a function prints.
func (c *Commands) PrintedBy(f Facts, subject, function string) error {
	d := c.decls[c.pkg.Types.Scope().Lookup(function)]
	if d == nil {
		return fmt.Errorf("no function %s", function)
	}
	return c.printedFrom(f, subject, d)
}

func (c *Commands) printedFrom(f Facts, subject string, from ast.Node) error {
	w := &printed{Source: c.Source, facts: f, subject: subject, seen: map[string]bool{}}
	w.reach(from, map[ast.Node]bool{})
	found := false
	for _, call := range w.calls {
		fun, ok := c.object(call.Fun).(*types.Func)
		if ok && fun.FullName() == "(*encoding/json.Encoder).Encode" {
			w.value(call.Args[0], "")
			found = true
		}
	}
	if !found {
		return fmt.Errorf("%s prints no JSON", subject)
	}
	return nil
}

// reach collects the calls below a node and in all functions of this package that it refers to. It skips the
// constructors of other commands, which return a command without taking one.
func (w *printed) reach(n ast.Node, done map[ast.Node]bool) {
	if done[n] {
		return
	}
	done[n] = true
	ast.Inspect(n, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.CallExpr:
			w.calls = append(w.calls, n)
		case *ast.Ident:
			f, ok := w.pkg.TypesInfo.Uses[n].(*types.Func)
			if d := w.decls[f]; ok && d != nil && !makesCommand(f) {
				w.reach(d, done)
			}
		}
		return true
	})
}

func makesCommand(f *types.Func) bool {
	is := func(t *types.Tuple) bool {
		for i := range t.Len() {
			if strings.HasSuffix(t.At(i).Type().String(), "cobra.Command") {
				return true
			}
		}
		return false
	}
	s := f.Signature()
	return is(s.Results()) && !is(s.Params())
}

// value records an expression by its type if that determines its fields, and otherwise by how it was built.
func (w *printed) value(e ast.Expr, path string) {
	e = ast.Unparen(e)
	t := w.pkg.TypesInfo.TypeOf(e)
	if !open(t) {
		w.typed(t, path)
		return
	}
	switch e := e.(type) {
	case *ast.CompositeLit:
		for _, x := range e.Elts {
			kv, ok := x.(*ast.KeyValueExpr)
			if !ok {
				w.value(x, path+"[]")
				continue
			}
			if key := w.pkg.TypesInfo.Types[kv.Key].Value; key != nil && key.Kind() == constant.String {
				w.value(kv.Value, path+"."+constant.StringVal(key))
			}
		}
		return
	case *ast.Ident, *ast.SelectorExpr:
		if o := w.object(e); o != nil {
			w.flows(o, path)
			return
		}
	case *ast.CallExpr:
		w.result(e, path)
		return
	}
	w.facts.Add(w.subject, path, "anything")
}

// flows records the values assigned to a variable, a field or a parameter.
func (w *printed) flows(o types.Object, path string) {
	key := fmt.Sprint(path, " ", o.Pos())
	if w.seen[key] {
		return
	}
	w.seen[key] = true
	known := false
	for _, x := range w.Source.flows[o] {
		w.value(x.value, path+x.below)
		known = true
	}
	for _, c := range w.calls {
		f, ok := w.object(c.Fun).(*types.Func)
		if !ok || w.decls[f] == nil {
			continue
		}
		p := f.Signature().Params()
		for i := range p.Len() {
			if p.At(i) == o && i < len(c.Args) {
				w.value(c.Args[i], path)
				known = true
			}
		}
	}
	if !known {
		w.facts.Add(w.subject, path, "anything")
	}
}

// result records the values that a call returns.
func (w *printed) result(c *ast.CallExpr, path string) {
	o := w.object(c.Fun)
	if b, ok := o.(*types.Builtin); ok && b.Name() == "append" {
		w.value(c.Args[0], path)
		for _, x := range c.Args[1:] {
			w.value(x, path+"[]")
		}
		return
	}
	d := w.decls[o]
	if d == nil {
		w.facts.Add(w.subject, path, "anything")
		return
	}
	for _, r := range returns(d) {
		w.value(r, path)
	}
}

func (w *printed) typed(t types.Type, path string) {
	if b, ok := t.(*types.Basic); ok && b.Kind() == types.UntypedNil {
		return
	}
	s := shape{w.facts, w.subject, "json"}
	if path != "" {
		s.note(t, path, nil)
		return
	}
	// At the top level, a type of the client package is recorded by name, and other types by their fields.
	if p, ok := t.Underlying().(*types.Pointer); ok {
		t = p.Elem()
	}
	if _, ok := t.Underlying().(*types.Struct); ok && !strings.HasPrefix(types.TypeString(t, nil), clientPath+".") {
		s.fields(t.Underlying(), "", []types.Type{t})
		return
	}
	s.note(t, "document", nil)
}

// open reports whether a type is an interface, or a map or slice of interfaces, whose content depends on the value.
func open(t types.Type) bool {
	switch u := t.Underlying().(type) {
	case *types.Interface:
		return true
	case *types.Map:
		return open(u.Elem())
	case *types.Slice:
		return open(u.Elem())
	}
	return false
}
