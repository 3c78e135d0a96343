package coffer_test

import (
	"go/ast"
	"go/token"
	"slices"
	"testing"
)

// Cancelling a context does not wait for the goroutines that use it, so they can outlive their test.
func TestTestsAwaitTheirGoroutines(t *testing.T) {
	for _, f := range repository(t) {
		if !f.test() {
			continue
		}
		for _, at := range unawaitedGoroutines(f) {
			t.Errorf("%s: nothing waits for this goroutine; start it with Go of internal/background", at)
		}
	}
}

func TestUnawaitedGoroutinesAreRecognized(t *testing.T) {
	for body, want := range map[string]int{
		`go x.Run(ctx)`:                      1,
		`go run(t.Context(), 1)`:             1,
		`go func() { x.Run(ctx) }()`:         1,
		`go func() { _ = x.Run(ctx) }()`:     1,
		`go func() { done <- x.Run(ctx) }()`: 0,
		`go x.Run(ctx); synctest.Wait()`:     0,
		`go server.Serve(l)`:                 0,
	} {
		f := parse(t, token.NewFileSet(), "x/x_test.go", "package x; func f() { "+body+" }")
		if got := len(unawaitedGoroutines(f)); got != want {
			t.Errorf("%s: %d findings, want %d", body, got, want)
		}
	}
}

// unawaitedGoroutines returns the positions of go statements that only make one call with a
// context. It skips functions that use synctest, because a bubble awaits its goroutines.
func unawaitedGoroutines(f source) (positions []string) {
	for _, decl := range f.ast.Decls {
		var found []string
		bubble := false
		ast.Inspect(decl, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.Ident:
				bubble = bubble || n.Name == "synctest"
			case *ast.GoStmt:
				if call, ok := soleExpression(n).(*ast.CallExpr); ok && slices.ContainsFunc(call.Args, isContext) {
					found = append(found, f.at(n))
				}
			}
			return true
		})
		if !bubble {
			positions = append(positions, found...)
		}
	}
	return positions
}

// soleExpression returns the expression that a goroutine evaluates, or nil if it does more.
func soleExpression(g *ast.GoStmt) ast.Expr {
	literal, ok := g.Call.Fun.(*ast.FuncLit)
	if !ok {
		return g.Call
	}
	if len(literal.Body.List) == 1 {
		switch s := literal.Body.List[0].(type) {
		case *ast.ExprStmt:
			return s.X
		case *ast.AssignStmt:
			return s.Rhs[0]
		}
	}
	return nil
}

// isContext reports whether e has the form ctx or x.Context().
func isContext(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name == "ctx"
	case *ast.CallExpr:
		method, ok := e.Fun.(*ast.SelectorExpr)
		return ok && method.Sel.Name == "Context"
	}
	return false
}
