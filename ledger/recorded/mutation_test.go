package recorded

import (
	"flag"
	"fmt"
	"go/ast"
	"go/format"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/internal/series"
)

var (
	mutation       = flag.Bool("mutation", false, "measure which version checks the differential test notices")
	mutationChecks = flag.String("mutation.checks", "", "regular expression that selects the version checks to mutate")
	mutationTests  = flag.String("mutation.tests", "", "regular expression that selects the tests whose log entries are used")
)

// mustNotice are version checks that decide amounts of money and that the recorded logs miss. Each
// feature must be noticed too.
var mustNotice = []string{
	"escrow_loan.go escrowAttestation: x.s.Has(core.Escrows)",          // the attestations of escrow loans
	"inflow.go inflow: s.Version >= 3",                                 // the credited account
	"internal/lending/health.go Leg: s.Version >= 3",                   // collateral value
	"internal/lending/health.go Quote: s.Version >= 3",                 // collateral value
	"internal/lending/liquidation.go Liquidate: s.Version < 3",         // the grace period
	"internal/payouts/bitcoin_plan.go bitcoinPlan: s.Version >= 3 (2)", // Bitcoin inputs
	"internal/payouts/bitcoin_plan.go bitcoinPlan: s.Version >= 3 (3)", // Bitcoin change
	"internal/payouts/settle.go settle: s.Version >= 3 (2)",            // waived interest
	"placement_phases.go placementSpent: s.Has(core.Custodians)",       // the attestation of a custodian's spent coin
}

// TestVersionChecksAreNoticed shows what TestSameResultsAsRelease catches. It lets one version check of
// the ledger at a time behave as under the newest version, as if the check had been forgotten, and
// looks for a log entry whose head or state then differs from the transcript.
func TestVersionChecksAreNoticed(t *testing.T) {
	if !*mutation || !series.Long() && *mutationChecks == "" {
		t.Skip("this test takes minutes; run it with COFFER_LONG=1 and -mutation")
	}
	source := t.TempDir()
	copyDirectories(t, source, "ledger", "internal")
	for from, to := range map[string]string{
		filepath.Join(repository, "go.mod"): "go.mod",
		filepath.Join(repository, "go.sum"): "go.sum",
		"testdata/mutants/core.go.txt":      "ledger/internal/core/mutants.go",
		"testdata/mutants/replay.go.txt":    replayProgram + "/mutants.go",
	} {
		run(t, ".", "cp", from, filepath.Join(source, to))
	}
	selected := regexp.MustCompile(*mutationChecks)
	checks := mutateChecks(t, filepath.Join(source, "ledger"), selected)
	if len(checks) == 0 {
		t.Fatalf("no version check matches %q", selected)
	}
	counts := replayAll(t, buildReplay(t, source), transcribe(t, *mutationTests))

	noticed, features := 0, map[string]bool{}
	for _, c := range checks {
		caught := counts["noticed "+c.name] > 0
		if c.feature != "" {
			features[c.feature] = features[c.feature] || caught
		}
		if caught {
			noticed++
			t.Logf("noticed: %s", c.name)
		} else {
			t.Logf("not noticed in %d tries: %s", counts["reached "+c.name], c.name)
		}
	}
	t.Logf("%d of %d version checks are noticed", noticed, len(checks))
	for feature, caught := range features {
		if !caught {
			t.Errorf("no entry differs when %s applies too early", feature)
		}
	}
	for _, name := range mustNotice {
		if !selected.MatchString(name) {
			continue
		}
		if !slices.ContainsFunc(checks, func(c check) bool { return c.name == name }) {
			t.Errorf("there is no check %q: update mustNotice", name)
		} else if counts["noticed "+name] == 0 {
			t.Errorf("no entry differs without the check %q", name)
		}
	}
}

// check is a place where the ledger asks for its version.
type check struct {
	name    string // "file function: text", with a number from its second occurrence on
	feature string // empty if the check compares the version with a number
}

// mutateChecks passes the selected version checks in the sources of the ledger through core.Mutate.
func mutateChecks(t *testing.T, ledgerDir string, selected *regexp.Regexp) (checks []check) {
	t.Helper()
	table, err := os.ReadFile(filepath.Join(ledgerDir, "internal", "core", "version.go"))
	if err != nil {
		t.Fatal(err)
	}
	features := map[string]bool{}
	for _, row := range regexp.MustCompile(`(\w+) +Feature = \d`).FindAllSubmatch(table, -1) {
		features[string(row[1])] = true
	}
	root, _ := filepath.Glob(filepath.Join(ledgerDir, "*.go"))
	subjects, _ := filepath.Glob(filepath.Join(ledgerDir, "internal", "*", "*.go"))
	for _, path := range append(root, subjects...) {
		if dir := filepath.Base(filepath.Dir(path)); strings.HasSuffix(path, "_test.go") || dir == "core" || dir == "ledgertest" {
			continue
		}
		fset := token.NewFileSet()
		file, err := parser.ParseFile(fset, path, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		name, _ := filepath.Rel(ledgerDir, path)
		found := mutateFile(filepath.ToSlash(name), file, features, selected)
		if len(found) == 0 {
			continue
		}
		checks = append(checks, found...)
		var text strings.Builder
		if err := format.Node(&text, fset, file); err != nil {
			t.Fatal(err)
		}
		clause, rest, _ := strings.Cut(text.String(), "\n")
		const imports = "\nimport mutants \"github.com/coffer-network/coffer/ledger/internal/core\"\n"
		if err := os.WriteFile(path, []byte(clause+imports+rest), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return checks
}

func mutateFile(name string, file *ast.File, features map[string]bool, selected *regexp.Regexp) (checks []check) {
	seen := map[string]int{}
	for _, declaration := range file.Decls {
		function, ok := declaration.(*ast.FuncDecl)
		if !ok {
			continue
		}
		// mutate returns the call that replaces a check, which has the value newest under the newest version.
		mutate := func(n ast.Expr, feature, newest string) ast.Expr {
			text := types.ExprString(n)
			c := check{fmt.Sprintf("%s %s: %s", name, function.Name.Name, text), feature}
			if seen[c.name]++; seen[c.name] > 1 {
				c.name += fmt.Sprintf(" (%d)", seen[c.name])
			}
			if !selected.MatchString(c.name) {
				return ast.NewIdent("(" + text + ")")
			}
			checks = append(checks, c)
			return ast.NewIdent(fmt.Sprintf("mutants.Mutate(%q, %s, %s)", c.name, text, newest))
		}
		ast.Inspect(function, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.BinaryExpr: // s.Version >= 3
				field, isField := n.X.(*ast.SelectorExpr)
				if number, isNumber := n.Y.(*ast.BasicLit); isField && isNumber && field.Sel.Name == "Version" {
					newest := fmt.Sprintf("mutants.NewestRules %s %s", n.Op, number.Value)
					*n = ast.BinaryExpr{X: mutate(n, "", newest), Op: token.EQL, Y: ast.NewIdent("true")}
				}
			case *ast.CallExpr: // s.Has(core.Rekey)
				if method, ok := n.Fun.(*ast.SelectorExpr); ok && method.Sel.Name == "Has" && len(n.Args) == 1 {
					if feature := strings.TrimPrefix(types.ExprString(n.Args[0]), "core."); features[feature] {
						*n = ast.CallExpr{Fun: ast.NewIdent("bool"), Args: []ast.Expr{mutate(n, feature, "true")}}
					}
				}
			}
			return true
		})
	}
	return checks
}
