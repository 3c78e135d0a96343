package probetest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// AdapterMethods returns the remote methods that the adapter in the working directory uses outside
// its tests and doctor.go. These are the strings that it passes, directly or by name, to a parameter
// or field called "method", or to go-ethereum's CallContext.
func AdapterMethods(t *testing.T) []string {
	t.Helper()
	names, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	var nodes []ast.Node
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") || name == "doctor.go" {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		nodes = slices.AppendSeq(nodes, ast.Preorder(file))
	}
	positions, values := declarations(nodes)
	var methods []string
	add := func(e ast.Expr) {
		candidates := []ast.Expr{e}
		if name, ok := e.(*ast.Ident); ok {
			candidates = values[name.Name]
		}
		for _, e := range candidates {
			if literal, ok := e.(*ast.BasicLit); ok && literal.Kind == token.STRING {
				method, _ := strconv.Unquote(literal.Value) // The parser accepted it.
				methods = append(methods, method)
			}
		}
	}
	for _, n := range nodes {
		switch n := n.(type) {
		case *ast.KeyValueExpr:
			if strings.EqualFold(lastName(n.Key), "method") {
				add(n.Value)
			}
		case *ast.CallExpr:
			for _, i := range positions[lastName(n.Fun)] {
				if i < len(n.Args) {
					add(n.Args[i])
				}
			}
		}
	}
	if len(methods) == 0 {
		t.Fatal("found no method in the adapter's source")
	}
	return slices.Compact(slices.Sorted(slices.Values(methods)))
}

// declarations returns the positions of the parameter "method" by function name, and the values that
// are assigned to each name.
func declarations(nodes []ast.Node) (positions map[string][]int, values map[string][]ast.Expr) {
	positions, values = map[string][]int{"CallContext": {2}}, map[string][]ast.Expr{}
	for _, n := range nodes {
		switch n := n.(type) {
		case *ast.FuncDecl:
			var params []string
			for _, field := range n.Type.Params.List {
				for _, name := range field.Names {
					params = append(params, name.Name)
				}
			}
			if i := slices.Index(params, "method"); i >= 0 {
				positions[n.Name.Name] = append(positions[n.Name.Name], i)
			}
		case *ast.ValueSpec:
			for i, value := range n.Values {
				values[n.Names[i].Name] = append(values[n.Names[i].Name], value)
			}
		case *ast.AssignStmt:
			for i, value := range n.Rhs {
				name := lastName(n.Lhs[i])
				values[name] = append(values[name], value)
			}
		}
	}
	return positions, values
}

// lastName returns b for both b and a.b, and "" for any other expression.
func lastName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}
