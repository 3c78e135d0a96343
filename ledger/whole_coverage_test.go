package ledger_test

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// This file defines what the runs of the whole-ledger test must reach together.

// wholeCoverage is the set of commands that succeeded, and of events and defects that occurred.
type wholeCoverage map[string]bool

const delegationCovered = "a request signed with ic-delegation"

func actionCovered(action string) string    { return "action " + action }
func attestationCovered(k Kind) string      { return fmt.Sprint("attestation ", uint8(k)) }
func proposalCovered(k ProposalKind) string { return fmt.Sprint("proposal ", uint8(k)) }
func rulesCovered(from, to uint64) string   { return fmt.Sprintf("rules %d to %d", from, to) }

// tookEffect reports whether an attestation did more than count toward a quorum. The code OK does not show that,
// because it also answers a fact that is out of date.
func tookEffect(before, after *State) bool {
	withoutTallies := func(s *State) {
		for _, key := range Keys(&s.Tally) {
			CommitteeOf(s).DropTally(key)
		}
	}
	return Frame(before, withoutTallies) != Frame(after, withoutTallies)
}

// wantedCoverage maps everything that must be reached to its name. The kinds of commands come
// from the constants in the source, so a new one fails the test until an operation draws it.
func wantedCoverage(t *testing.T) map[string]string {
	wanted := map[string]string{delegationCovered: delegationCovered}
	for _, c := range declaredConstants(t, "address") {
		if strings.HasPrefix(c.name, "Action") {
			wanted[actionCovered(Must(strconv.Unquote(c.literal)))] = c.name
		}
	}
	kinds := 0
	for _, c := range slices.Concat(declaredConstants(t, "."), declaredConstants(t, "internal/*")) {
		if c.typeName != "Kind" && c.typeName != "ProposalKind" {
			continue
		}
		kinds++
		number, err := strconv.ParseUint(c.literal, 0, 8)
		if err != nil {
			t.Fatalf("the constant %s needs an explicit number: %v", c.name, err)
		}
		if c.typeName == "Kind" {
			wanted[attestationCovered(Kind(number))] = c.name
		} else {
			wanted[proposalCovered(ProposalKind(number))] = c.name
		}
	}
	if kinds < 50 {
		t.Fatalf("only %d kinds of attestations and proposals were found in the source", kinds)
	}
	for from := FirstRules; from < NewestRules; from++ {
		for to := from + 1; to <= NewestRules; to++ {
			wanted[rulesCovered(from, to)] = rulesCovered(from, to)
		}
	}
	for _, name := range []string{"account-pruned", "epoch-dropped", "loan-returned", "recovered", "rules-called-off", EventBadDebtShared, EventLossRecovered, EventPayoutRecorded} {
		wanted["event "+name] = "event " + name
	}
	for _, name := range []string{reachedCoveredDebt, reachedLastSupply, reachedGradualFall, reachedArchive, reachedRescanned} {
		wanted[name] = name
	}
	for _, name := range []string{reachedPayoutBesideHalt, reachedMergedVote, "event proposal-" + DecidedCancelled, "event proposal-" + DecidedSuperseded} {
		wanted[name] = name
	}
	for _, name := range slices.Concat(networkGoals, returnGoals, escrowGoals, liquidationGoals, unsignedGoals, guardianGoals, litecoinGoals, custodianGoals) {
		wanted[name] = name
	}
	return wanted
}

type declaredConstant struct{ name, typeName, literal string }

// declaredConstants lists the constants of the package in a directory.
func declaredConstants(t *testing.T, dir string) (all []declaredConstant) {
	for _, path := range Must(filepath.Glob(filepath.Join(dir, "*.go"))) {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		for _, d := range Must(parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)).Decls {
			if d, ok := d.(*ast.GenDecl); ok && d.Tok == token.CONST {
				all = append(all, constantsOf(d)...)
			}
		}
	}
	if len(all) == 0 {
		t.Fatalf("no constants found in %s", dir)
	}
	return all
}

func constantsOf(d *ast.GenDecl) (all []declaredConstant) {
	for _, spec := range d.Specs {
		v := spec.(*ast.ValueSpec)
		for i, name := range v.Names {
			c := declaredConstant{name: name.Name}
			switch typ := v.Type.(type) {
			case *ast.Ident:
				c.typeName = typ.Name
			case *ast.SelectorExpr:
				c.typeName = typ.Sel.Name
			}
			if i < len(v.Values) {
				if literal, ok := v.Values[i].(*ast.BasicLit); ok {
					c.literal = literal.Value
				}
			}
			all = append(all, c)
		}
	}
	return all
}
