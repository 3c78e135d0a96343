package compat

import (
	"go/ast"
	"go/constant"
	"go/types"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const commandsDir = "cmd/coffer"

// jsonOutput compares the documented fields of the commands' JSON output. A field is documented if a section mentions
// --json and the command, and shows each key of the field's path as code, in quotes or in a jq filter.
func (b breaks) jsonOutput(t *testing.T, old, now *tree) {
	was, is := printedFields(t, old), printedFields(t, now)
	today, promised, present := readCommands(now), inventory{}, inventory{}
	for _, section := range jsonSections(old) {
		shown := matches("[`\".{](\\w+)", section)
		for _, filter := range matches(`\{([\w, ]+)\}`, section) {
			shown = append(shown, strings.Split(filter, ", ")...)
		}
		for command, fields := range was {
			current := today.resolve(command)
			if current == "" || !strings.Contains(section, command) {
				continue
			}
			for field, kind := range fields {
				if slices.ContainsFunc(strings.Split(field, "."), func(key string) bool { return !slices.Contains(shown, key) }) {
					continue
				}
				name := command + " --json ." + field
				promised[name] = kind
				if kind, ok := is[current][field]; ok {
					present[name] = kind
				}
			}
		}
	}
	b.missing(promised, present)
}

// jsonSections returns the sections of the user documentation that mention --json. Each begins with the first paragraph
// of its page, which may name the command.
func jsonSections(tr *tree) (found []string) {
	for _, page := range tr.paths(userDocs) {
		_, lead, _ := strings.Cut(tr.files[page], "\n\n")
		lead, _, _ = strings.Cut(lead, "\n\n")
		for section := range strings.SplitSeq(tr.files[page], "\n##") {
			if strings.Contains(section, "--json") {
				found = append(found, lead+section)
			}
		}
	}
	return found
}

// printedFields returns the fields of the structs that each command can pass to Show or Encode, and the keys of its
// maps. They are read from the source, because sample output would omit empty fields.
func printedFields(t *testing.T, tr *tree) map[string]inventory {
	type function struct {
		*ast.FuncDecl
		info *types.Info
	}
	functions, constructors := map[types.Object]function{}, map[types.Object][]string{}
	commands := readCommands(tr)
	for _, file := range tr.paths("^" + commandsDir + `/.*\.go$`) {
		p := tr.load(t, path.Dir(file))
		i := slices.IndexFunc(p.files, func(f *ast.File) bool { return fset.File(f.Pos()).Name() == file })
		if i < 0 {
			continue // The file is for another system.
		}
		for _, decl := range p.files[i].Decls {
			if f, ok := decl.(*ast.FuncDecl); ok {
				functions[p.info.Defs[f.Name]] = function{f, p.info}
				constructors[p.info.Defs[f.Name]] = commandsMadeBy(f, p.info, commands)
			}
		}
	}
	printed := map[string]inventory{}
	for constructor, names := range constructors {
		if len(names) == 0 {
			continue
		}
		fields := inventory{}
		var shown types.Type // the type that was printed last
		reached := []types.Object{constructor}
		for i := 0; i < len(reached); i++ {
			f := functions[reached[i]]
			for node := range ast.Preorder(f.FuncDecl) {
				switch node := node.(type) {
				case *ast.Ident:
					used := f.info.Uses[node]
					if functions[used].FuncDecl != nil && len(constructors[used]) == 0 && !slices.Contains(reached, used) {
						reached = append(reached, used)
					}
				case *ast.CompositeLit:
					maps.Copy(fields, mapKeys(node, f.info))
				case *ast.CallExpr:
					method, ok := node.Fun.(*ast.SelectorExpr)
					if ok && (method.Sel.Name == "Show" || method.Sel.Name == "Encode") && len(node.Args) > 0 {
						if shown = f.info.TypeOf(node.Args[0]); shown != nil {
							maps.Copy(fields, encodedFields(shown, "json"))
						}
					}
				case *ast.ReturnStmt: // An interface that is printed has the fields of the values that are returned as one.
					if len(node.Results) == 1 && shown != nil && types.IsInterface(shown) {
						results, ok := f.info.TypeOf(node.Results[0]).(*types.Tuple)
						if ok && types.AssignableTo(results.At(0).Type(), shown) {
							maps.Copy(fields, encodedFields(results.At(0).Type(), "json"))
						}
					}
				}
			}
		}
		for _, name := range names {
			printed[name] = fields
		}
	}
	return printed
}

// mapKeys returns the constant keys of a literal of type map[string]any.
func mapKeys(literal *ast.CompositeLit, info *types.Info) inventory {
	keys := inventory{}
	if literal.Type == nil || types.ExprString(literal.Type) != "map[string]any" {
		return keys
	}
	for _, element := range literal.Elts {
		if pair := element.(*ast.KeyValueExpr); info.Types[pair.Key].Value != nil && info.TypeOf(pair.Value) != nil {
			keys[constant.StringVal(info.Types[pair.Key].Value)] = encodedKind(info.TypeOf(pair.Value))
		}
	}
	return keys
}

// commandsMadeBy returns the commands whose cobra.Command a function creates. It recognizes them by their short descriptions.
func commandsMadeBy(f *ast.FuncDecl, info *types.Info, commands commandTable) (names []string) {
	for node := range ast.Preorder(f) {
		field, ok := node.(*ast.KeyValueExpr)
		if !ok || types.ExprString(field.Key) != "Short" || info.Types[field.Value].Value == nil {
			continue
		}
		for name, c := range commands {
			if c.short == constant.StringVal(info.Types[field.Value].Value) {
				names = append(names, name)
			}
		}
	}
	return names
}

// literalKinds are the names that exist only as strings in the source. Those that the pages show are promised.
var literalKinds = []struct {
	prefix, pages  string
	files, pattern string
}{
	{"", userDocs, `^(cmd|node|testnet)/.*\.go$`, `(?:Getenv|LookupEnv)\("(\w+_\w+|BTCD)"\)`},
	{"", userDocs, `^node/(api/)?\w+\.go$`, `"(?:GET )?(/metrics|/v1/node|/debug/pprof/\w+|/openapi\.json|/llms\.txt)"`},
	{"/v1/node .operator.", userDocs, `^node/.*\.go$`, `\.Operator\["(\w+)"\]`},
	{"coffer vote param ", userDocs, `^ledger/.*\.go$`, `"([a-z]+(?:_[a-z]+)+)"`},
	{"coffer liquidator --json .event=", commandsPage, `^cmd/coffer/internal/liquidation/`, `Event: +"(\w+)"`},
	{"coffer custodian run --json .event=", commandsPage, `^internal/custodian/`, `(?m)^\t[A-Z]\w+ += "(\w+)"`},
	{"", `^docs/build/`, `^(ledger|node)/.*\.go$`, `"([a-z]+(?:-[a-z]+)+)"`}, // the kinds of events, history rows and alerts
	{"screening .", settingsPage, `^node/(internal/)?policy/`, `json:"(\w+)`},
}

func (b breaks) literals(t *testing.T, old, now *tree) {
	for _, kind := range literalKinds {
		pages, present, promised := old.text(kind.pages), matches(kind.pattern, now.text(kind.files)), 0
		for _, literal := range matches(kind.pattern, old.text(kind.files)) {
			if !strings.Contains(pages, literal) {
				continue
			}
			promised++
			if !slices.Contains(present, literal) && regexp.MustCompile(`(\W|\b)`+regexp.QuoteMeta(literal)+`\b`).MatchString(pages) {
				b[kind.prefix+literal] = "removed, or no longer found by its row in literalKinds"
			}
		}
		if promised == 0 {
			t.Errorf("the pattern %s finds no documented name in the last release", kind.pattern)
		}
	}
}
