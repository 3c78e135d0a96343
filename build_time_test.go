package coffer_test

import (
	"go/token"
	"go/types"
	"strings"
	"testing"
)

// The compiler instantiates every generic type that it can reach from an imported type, through
// fields and method signatures, with all its methods. A subject's State holds dozens of tables,
// and would add seconds to the build of each package that names ledger.State.
func TestLedgerStateDoesNotReachTheSubjects(t *testing.T) {
	ledger, err := exports(token.NewFileSet()).Import(module + "ledger")
	if err != nil {
		t.Fatal(err)
	}
	seen := map[*types.Named]bool{}
	var walk func(typ types.Type, path string)
	walk = func(typ types.Type, path string) {
		switch typ := types.Unalias(typ).(type) {
		case *types.Named:
			if o := typ.Obj(); o.Name() == "State" && strings.HasPrefix(o.Pkg().Path(), module+"ledger/internal/") {
				t.Errorf("%s reaches %s", path, typ)
			} else if !seen[typ] {
				seen[typ] = true
				for m := range typ.Methods() {
					walk(m.Type(), path+"."+m.Name())
				}
				walk(typ.Underlying(), path)
			}
		case *types.Struct:
			for f := range typ.Fields() {
				walk(f.Type(), path+"."+f.Name())
			}
		case *types.Interface:
			for m := range typ.Methods() {
				walk(m.Type(), path+"."+m.Name())
			}
		case *types.Signature:
			walk(typ.Params(), path)
			walk(typ.Results(), path)
		case *types.Tuple:
			for v := range typ.Variables() {
				walk(v.Type(), path)
			}
		case interface{ Elem() types.Type }:
			walk(typ.Elem(), path)
		}
	}
	walk(ledger.Scope().Lookup("State").Type(), "State")
}
