package released

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// clientPackages may export new names without a reason, because other programs are meant to use them.
var clientPackages = []string{"node/api/client", "ledger/address"}

// checkAdditions rejects the exported names that no release has, unless additions.txt gives their reason.
func checkAdditions(t *testing.T, now *goAPI) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join("records", "*", "go.txt"))
	if err != nil {
		t.Fatal(err)
	}
	var records []Facts
	for _, file := range files {
		if filepath.Base(filepath.Dir(file)) == *record { // The list still explains the names of this release.
			continue
		}
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		facts, err := parse(string(text))
		if err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		records = append(records, facts)
	}
	list, err := os.ReadFile("additions.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, problem := range unexplained(now.additions(records), string(list)) {
		t.Error(problem)
	}
}

// additions lists the names outside clientPackages that the next release would promise for the first time. These
// include the fields and methods of internal types that other modules reach through an alias or a signature.
// A new type is listed without its members.
func (api *goAPI) additions(records []Facts) []string {
	promised := Facts{}
	for _, record := range records {
		for subject, names := range record {
			for name := range names {
				promised.Add(api.translate(subject), name)
			}
		}
	}
	var added []string
	for subject, names := range api.facts {
		path, isPackage := strings.CutPrefix(subject, "package ")
		if !isPackage {
			path = strings.Trim(subject[:strings.LastIndex(subject, ".")], "<")
		}
		if slices.Contains(clientPackages, path) {
			continue
		}
		for name := range names {
			_, old := promised[subject][name]
			switch {
			case old || api.ofClients[subject+name]:
			case isPackage:
				added = append(added, path+"."+name)
			case promised[subject] != nil:
				added = append(added, strings.Trim(subject, "<>")+"."+name)
			case name == "(type)" && path == "hidden": // Any other new type is a new name of its package.
				added = append(added, strings.Trim(subject, "<>"))
			}
		}
	}
	slices.Sort(added)
	return added
}

// noteOrigin remembers a type or member that one of clientPackages declares, wherever it is embedded.
func (api *goAPI) noteOrigin(subject, name string, declared types.Object) {
	if ours(declared.Pkg()) && slices.Contains(clientPackages, relative(declared.Pkg())) {
		api.ofClients[subject+name] = true
	}
}

// namesOfOtherSystems returns the exported declarations of a file that build constraints exclude from p, if p lacks them.
// The records describe only one system. It does not compare the fields or interface methods of a type that both systems
// declare. The source is read from the file if it is nil.
func namesOfOtherSystems(t *testing.T, p *types.Package, file string, source any) (names []string) {
	t.Helper()
	if !importable(p) || !strings.HasSuffix(file, ".go") || strings.HasSuffix(file, "_test.go") {
		return nil
	}
	f, err := parser.ParseFile(token.NewFileSet(), file, source, 0)
	if err != nil {
		t.Fatal(err)
	}
	ast.Inspect(f, func(n ast.Node) bool {
		var declared []*ast.Ident
		switch n := n.(type) {
		case *ast.FuncDecl:
			if n.Recv == nil {
				declared = []*ast.Ident{n.Name}
				break
			}
			receiver, _, _ := strings.Cut(strings.TrimPrefix(types.ExprString(n.Recv.List[0].Type), "*"), "[")
			if ob := p.Scope().Lookup(receiver); ob != nil && ob.Exported() && n.Name.IsExported() {
				if method, _, _ := types.LookupFieldOrMethod(ob.Type(), true, p, n.Name.Name); method == nil {
					names = append(names, receiver+"."+n.Name.Name)
				}
			}
		case *ast.TypeSpec:
			declared = []*ast.Ident{n.Name}
		case *ast.ValueSpec:
			declared = n.Names
		default:
			return true
		}
		for _, id := range declared {
			if id.IsExported() && p.Scope().Lookup(id.Name) == nil {
				names = append(names, id.Name)
			}
		}
		return false
	})
	return names
}

// unexplained compares the added names with a list in the format of additions.txt.
func unexplained(added []string, list string) (problems []string) {
	listed := map[string]bool{}
	for line := range strings.Lines(list) {
		if line = strings.TrimSpace(line); line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		names, _, hasReason := strings.Cut(line, " -- ")
		if !hasReason || strings.HasSuffix(line, " -- REASON") {
			problems = append(problems, fmt.Sprintf("node/released/additions.txt: %q gives no reason; the format is NAME -- REASON", line))
			continue
		}
		for name := range strings.FieldsSeq(strings.ReplaceAll(names, ",", " ")) {
			listed[name] = true
		}
	}
	for _, name := range added {
		if !listed[name] {
			problems = append(problems, fmt.Sprintf("%s is a new exported name, which the next release would promise forever. "+
				"Unexport it, move it to an internal package, or add this line to node/released/additions.txt:\n%[1]s -- REASON", name))
		}
		delete(listed, name)
	}
	for _, name := range slices.Sorted(maps.Keys(listed)) {
		problems = append(problems, fmt.Sprintf("%s is not a new exported name: remove it from node/released/additions.txt", name))
	}
	return problems
}

func TestAdditionsAreFound(t *testing.T) {
	describe := func(changed, addition string) *goAPI {
		var pkgs []*types.Package
		for _, p := range []struct{ path, source string }{
			{"internal/q", `package q; type Aliased struct{}; type Returned struct{}; type Private struct{}`},
			{"node/api/client", `package client; type Embedded struct{}; type hidden struct{}`},
			{"p", `package p; import ("internal/q"; "node/api/client"); type A = q.Aliased; type T struct{ client.Embedded }; func F() (r q.Returned) { return }`},
			{"p/new", `package new; import "internal/q"; var _ q.Private`},
			{"cmd/x", `package main`},
		} {
			if p.path == changed {
				p.source += "; " + addition
			}
			pkgs = append(pkgs, compile(t, p.path, p.source, pkgs...))
		}
		return describeGo(pkgs)
	}
	record, err := parse(describe("", "").facts.String())
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct{ path, addition, want string }{
		{"p", `func G() {}; const C = 1; var V int`, "p.C p.G p.V"},
		{"p", `func (T) M() {}`, "p.T.M"},
		{"p", `type U struct{ X int }; func (U) M() {}`, "p.U"},
		{"p", `type E = client.Embedded`, "p.E"},
		{"p", `func G() (p q.Private) { return }`, "hidden.private p.G"},
		{"p", `func g() {}; type u struct{ X int }; func (T) m() {}`, ""},
		{"p/new", `func G() {}`, "p/new.G"},
		{"internal/q", `func (Aliased) M() {}; func (Returned) M() {}`, "hidden.returned.M p.A.M"},
		{"internal/q", `func G() {}; func (Private) M() {}`, ""},
		{"node/api/client", `func G() (h hidden) { return }; func (Embedded) M() {}`, ""},
		{"cmd/x", `func G() {}`, ""},
	} {
		if got := strings.Join(describe(tc.path, tc.addition).additions([]Facts{record}), " "); got != tc.want {
			t.Errorf("%s in %s: got %q, want %q", tc.addition, tc.path, got, tc.want)
		}
	}
}

func TestAdditionsNeedAReason(t *testing.T) {
	for list, want := range map[string]string{
		"# A comment.\n\np.F -- package node calls it\r\np.T.M -- so does this": "",
		"p.F, p.T.M -- package node calls them":                                 "",
		"p.F -- package node calls it":                                          "p.T.M is a new exported name",
		"p.F p.T.M p.G -- package node calls them":                              "p.G is not a new exported name",
		"p.F p.T.M":           "gives no reason",
		"p.F p.T.M -- ":       "gives no reason",
		"p.F p.T.M -- REASON": "gives no reason",
	} {
		got := strings.Join(unexplained([]string{"p.F", "p.T.M"}, list), "\n")
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%q: got %q, want %q", list, got, want)
		}
	}
}

func TestNamesOfOtherSystemsAreFound(t *testing.T) {
	p := compile(t, "p", `package p; type T struct{}; func (T) M() {}; func F() {}`)
	const other = `package p; func F() { var Local int }; func G() {}; func g() {}; type U int; var V, v int; func (T) M() {}; func (*T) N() {}`
	if got, want := strings.Join(namesOfOtherSystems(t, p, "p_other.go", other), " "), "G U V T.N"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
