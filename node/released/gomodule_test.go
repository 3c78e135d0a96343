package released

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

// TestReleasedGo compares every package that another module can import with every release. It rejects
// removed and changed names, and new ones that have no reason.
// It reads the compiler's export data, which "go test ./..." has already built.
func TestReleasedGo(t *testing.T) {
	var pkgs []*types.Package
	for _, p := range load(t, exported|packages.NeedFiles, module+"...") {
		// The go command reuses a test result until a file that the test looked at changes.
		for _, file := range slices.Concat(p.GoFiles, p.IgnoredFiles, []string{p.Dir}) {
			if _, err := os.Stat(file); err != nil {
				t.Fatal(err)
			}
		}
		pkgs = append(pkgs, p.Types)
		for _, file := range p.IgnoredFiles {
			for _, name := range namesOfOtherSystems(t, p.Types, file, nil) {
				t.Errorf("%s exports %s only on some systems, where no record can protect it: unexport it", file, name)
			}
		}
	}
	now := describeGo(pkgs)
	check(t, "go", now.facts.String(), func(old string) ([]Break, error) {
		f, err := parse(old)
		return now.compare(f), err
	})
	checkAdditions(t, now)
}

// goAPI describes the exported Go names of the module. It has one subject for each importable
// package, and one for each type whose fields and methods other modules can reach.
//
// A type may move to another package if an alias stays behind, which apidiff does not follow.
// Therefore, each type of the module is written as a label in angle brackets, and the labels of
// a record are translated into today's before the comparison. The label is a name under which
// the type can be imported. A type without such a name is labelled "<hidden.name>".
//
// The values of constants are not described, because limits and version numbers change.
type goAPI struct {
	facts   Facts
	labels  map[*types.TypeName]string
	current map[string]string // from every label that a type may have in a record to today's
	pending []*types.Named    // labelled types whose members are not described yet

	ofClients map[string]bool // by subject and name: the types and members that clientPackages declare
}

func describeGo(pkgs []*types.Package) *goAPI {
	api := &goAPI{facts: Facts{}, labels: map[*types.TypeName]string{}, current: map[string]string{}, ofClients: map[string]bool{}}
	slices.SortFunc(pkgs, func(a, b *types.Package) int { return strings.Compare(a.Path(), b.Path()) })
	var objects []types.Object
	for _, p := range pkgs {
		if !importable(p) {
			continue
		}
		for _, name := range p.Scope().Names() {
			if ob := p.Scope().Lookup(name); ob.Exported() {
				objects = append(objects, ob)
			}
		}
	}
	for _, ob := range objects {
		if name, ok := ob.(*types.TypeName); ok {
			api.label(name)
		}
	}
	for _, ob := range objects {
		var text string
		switch ob := ob.(type) {
		case *types.Const:
			text = "const " + api.text(ob.Type())
		case *types.Var:
			text = "var " + api.text(ob.Type())
		case *types.Func:
			text = api.text(ob.Type())
		case *types.TypeName:
			if named := denoted(ob); named != nil {
				text = "type " + api.name(named)
			} else {
				text = "type " + api.text(ob.Type())
			}
		}
		api.facts.Add("package "+relative(ob.Pkg()), ob.Name(), text)
	}
	for len(api.pending) > 0 {
		named := api.pending[0]
		api.pending = api.pending[1:]
		api.members(named)
	}
	return api
}

func importable(p *types.Package) bool {
	return ours(p) && p.Name() != "main" && !strings.Contains(p.Path()+"/", "/internal/")
}

func ours(p *types.Package) bool { return p != nil && strings.HasPrefix(p.Path()+"/", module) }

func relative(p *types.Package) string { return strings.TrimPrefix(p.Path(), module) }

// denoted returns the defined type that a name stands for. It returns nil for an alias of
// a type literal, or of one instance of a generic type.
func denoted(name *types.TypeName) *types.Named {
	named, ok := types.Unalias(name.Type()).(*types.Named)
	if !ok {
		return nil
	}
	if alias, ok := name.Type().(*types.Alias); ok && alias.TypeParams().Len() != named.TypeArgs().Len() {
		return nil
	}
	return named.Origin()
}

// label registers an importable name of a type. The name of its declaration is preferred.
func (api *goAPI) label(name *types.TypeName) {
	named := denoted(name)
	if named == nil {
		return
	}
	label := func(ob *types.TypeName) string { return "<" + relative(ob.Pkg()) + "." + ob.Name() + ">" }
	if declared := named.Obj(); ours(declared.Pkg()) && api.labels[declared] == "" {
		if declared.Exported() && importable(declared.Pkg()) {
			api.labels[declared] = label(declared)
		} else {
			api.labels[declared] = label(name)
			api.current[hidden(declared)] = label(name)
		}
		api.pending = append(api.pending, named)
	}
	api.current[label(name)] = api.name(named)
}

// hidden labels a type that other modules cannot name. The label survives a move to another
// package, which may export the type. Hidden types of the same name share their description.
func hidden(ob *types.TypeName) string { return "<hidden." + strings.ToLower(ob.Name()) + ">" }

// name returns the label of a type of the module, and the full name of any other type.
func (api *goAPI) name(named *types.Named) string {
	ob := named.Obj()
	if ob.Pkg() == nil {
		return ob.Name()
	}
	if !ours(ob.Pkg()) {
		return ob.Pkg().Path() + "." + ob.Name()
	}
	if api.labels[ob] == "" {
		api.labels[ob] = hidden(ob)
		api.pending = append(api.pending, named.Origin())
	}
	return api.labels[ob]
}

// members describes the exported fields and methods of a type, including promoted ones.
func (api *goAPI) members(named *types.Named) {
	subject := api.name(named)
	kind := api.typeParams(named.TypeParams())
	receiver := types.Type(types.NewPointer(named))
	var duty []string
	switch u := named.Underlying().(type) {
	case *types.Struct:
		kind += "struct"
		for _, name := range fieldNames(u, map[*types.Struct]bool{}) {
			ob, index, _ := types.LookupFieldOrMethod(named, true, nil, name)
			if field, ok := ob.(*types.Var); ok {
				api.noteOrigin(subject, name, field)
				api.facts.Add(subject, name, "field "+api.text(field.Type()))
				if len(index) == 1 { // Only such a field can be set in a composite literal.
					api.facts.Add(subject, name, "direct")
				}
			}
		}
	case *types.Interface:
		kind += "interface"
		receiver = named
		// Other modules can implement an interface unless it has an unexported method.
		if !slices.ContainsFunc(slices.Collect(u.Methods()), func(m *types.Func) bool { return !m.Exported() }) {
			duty = []string{Required}
			api.facts.Add(subject, "(type)", "implementable")
		}
	default:
		kind += api.text(u)
	}
	api.noteOrigin(subject, "(type)", named.Obj())
	api.facts.Add(subject, "(type)", kind)
	if types.Comparable(named) {
		api.facts.Add(subject, "(type)", "comparable")
	}
	ofValue := types.NewMethodSet(named)
	for m := range types.NewMethodSet(receiver).Methods() {
		if name := m.Obj().Name(); m.Obj().Exported() {
			api.noteOrigin(subject, name, m.Obj())
			api.facts.Add(subject, name, api.text(m.Type()))
			api.facts.Add(subject, name, duty...)
			if receiver != named && ofValue.Lookup(nil, name) != nil {
				api.facts.Add(subject, name, "value receiver")
			}
		}
	}
}

// fieldNames lists the exported fields of a struct and of the structs that it embeds.
func fieldNames(s *types.Struct, seen map[*types.Struct]bool) []string {
	seen[s] = true
	var names []string
	for f := range s.Fields() {
		if f.Exported() {
			names = append(names, f.Name())
		}
		t := f.Type().Underlying()
		if p, ok := t.(*types.Pointer); ok {
			t = p.Elem().Underlying()
		}
		if inner, ok := t.(*types.Struct); ok && f.Embedded() && !seen[inner] {
			names = append(names, fieldNames(inner, seen)...)
		}
	}
	return names
}

// text writes a type without aliases and without the names of parameters.
func (api *goAPI) text(t types.Type) string {
	var parts []string
	switch t := types.Unalias(t).(type) {
	case *types.Basic:
		return types.Typ[t.Kind()].Name()
	case *types.Named:
		for arg := range t.TypeArgs().Types() {
			parts = append(parts, api.text(arg))
		}
		return api.name(t) + bracketed(parts)
	case *types.TypeParam:
		return fmt.Sprintf("T%d", t.Index())
	case *types.Pointer:
		return "*" + api.text(t.Elem())
	case *types.Slice:
		return "[]" + api.text(t.Elem())
	case *types.Array:
		return fmt.Sprintf("[%d]%s", t.Len(), api.text(t.Elem()))
	case *types.Map:
		return "map[" + api.text(t.Key()) + "]" + api.text(t.Elem())
	case *types.Chan:
		return [...]string{types.SendRecv: "chan ", types.SendOnly: "chan<- ", types.RecvOnly: "<-chan "}[t.Dir()] + api.text(t.Elem())
	case *types.Tuple:
		for v := range t.Variables() {
			parts = append(parts, api.text(v.Type()))
		}
		return "(" + strings.Join(parts, ", ") + ")"
	case *types.Signature:
		text := "func" + api.typeParams(t.TypeParams()) + api.text(t.Params())
		if t.Variadic() {
			text += "..."
		}
		if t.Results().Len() > 0 {
			text += " " + api.text(t.Results())
		}
		return text
	case *types.Struct:
		for f := range t.Fields() {
			parts = append(parts, f.Name()+" "+api.text(f.Type()))
		}
		return "struct{" + strings.Join(parts, "; ") + "}"
	case *types.Interface:
		if !t.IsMethodSet() {
			return t.String()
		}
		for m := range t.Methods() {
			parts = append(parts, m.Name()+" "+api.text(m.Type()))
		}
		return "interface{" + strings.Join(parts, "; ") + "}"
	default:
		return t.String()
	}
}

func (api *goAPI) typeParams(list *types.TypeParamList) string {
	var parts []string
	for p := range list.TypeParams() {
		parts = append(parts, api.text(p.Constraint()))
	}
	return bracketed(parts)
}

func bracketed(parts []string) string {
	if len(parts) == 0 {
		return ""
	}
	return "[" + strings.Join(parts, ", ") + "]"
}

var labelPattern = regexp.MustCompile(`<[\w/][\w/.-]*>`)

// translate replaces the labels in a text of a record with today's.
func (api *goAPI) translate(text string) string {
	return labelPattern.ReplaceAllStringFunc(text, func(label string) string {
		// A label that is still in use stays, even if an aliased type has the same hidden name.
		if now, ok := api.current[label]; ok && api.facts[label] == nil {
			return now
		}
		return label
	})
}

// compare lists what a record has and today's module lacks.
func (api *goAPI) compare(record Facts) []Break {
	old, now := Facts{}, maps.Clone(api.facts)
	for subject, names := range record {
		if api.replacedGeneric(record, subject) {
			continue // Its members are compared for each field that was an instance of it.
		}
		if members, ok := api.facts[api.translate(subject)]; ok {
			now[subject] = members
		}
		for name, words := range names {
			for _, word := range words {
				word = api.translate(word)
				instance := instancePattern.FindStringSubmatch(word)
				if instance == nil || !api.replacedGeneric(record, instance[1]) {
					old.Add(subject, name, word)
					continue
				}
				// Other modules could not name the field's type, so any hidden type with the same members serves them.
				members := subject + "." + name
				for _, today := range now[subject][name] {
					if label, ok := strings.CutPrefix(today, "field <hidden."); ok {
						now[members] = api.facts["<hidden."+label]
					}
				}
				if now[members] == nil {
					delete(now, members)
					old.Add(subject, name, word)
					continue
				}
				arguments := strings.NewReplacer("T0", instance[2], "T1", instance[3], "[cmp.Ordered, interface{}]", "")
				for member, words := range record[instance[1]] {
					for _, word := range words {
						old.Add(members, member, arguments.Replace(api.translate(word)))
					}
				}
			}
		}
	}
	return Compare(old, now)
}

// instancePattern matches a field whose type is a hidden generic type with two arguments.
var instancePattern = regexp.MustCompile(`^field (<hidden\.\w+>)\[([^,]+), (.+)\]$`)

// replacedGeneric reports whether a label is that of a hidden generic type which no longer exists.
func (api *goAPI) replacedGeneric(record Facts, label string) bool {
	return strings.HasPrefix(label, "<hidden.") && api.facts[label] == nil &&
		slices.ContainsFunc(record[label]["(type)"], func(kind string) bool { return strings.HasPrefix(kind, "[") })
}

// compile type-checks a package of the module. It imports its dependencies by their paths within the module.
func compile(t *testing.T, path, source string, dependencies ...*types.Package) *types.Package {
	t.Helper()
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, "p.go", source, 0)
	if err != nil {
		t.Fatal(err)
	}
	conf := types.Config{Importer: importer(func(path string) (*types.Package, error) {
		return dependencies[slices.IndexFunc(dependencies, func(p *types.Package) bool { return relative(p) == path })], nil
	})}
	p, err := conf.Check(module+path, fset, []*ast.File{file}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// TestGoBreaks shows which changes the comparison reports, for a package whose type T has
// moved behind an alias.
func TestGoBreaks(t *testing.T) {
	const moved = `type Moved struct{ A int }; func (Moved) M(n int) {}; `
	const kept = `type I interface{ M(int) }; func F(t *T) {}; `
	release := compile(t, "p", "package p; "+strings.ReplaceAll(moved, "Moved", "T")+kept)
	record, err := parse(describeGo([]*types.Package{release}).facts.String())
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct{ from, to, want string }{
		{"n int", "count int", ""},
		{"A int", "A, B int", ""},
		{"A int", "B int", "<p.T>: A"},
		{"A int", "A uint", "<p.T>: A"},
		{"A int", "A int; b []int", "<p.T>: (type)"},
		{"n int", "n int, more ...int", "<p.T>: M"},
		{"(Moved)", "(*Moved)", "<p.T>: M"},
		{"M(int)", "M(int); N()", "<p.I>: N"},
		{"M(int)", "M(int); n()", "<p.I>: (type)"},
		{"func F", "func G", "package p: F"},
		{"t *T", "t T", "package p: F"},
	} {
		change := strings.NewReplacer(tc.from, tc.to).Replace
		for _, path := range []string{"internal/q", "q"} {
			q := compile(t, path, "package q; "+change(moved))
			p := compile(t, "p", `package p; import "`+path+`"; type T = q.Moved; `+change(kept), q)
			var got []string
			for _, b := range describeGo([]*types.Package{p, q}).compare(record) {
				got = append(got, b.What)
			}
			if strings.Join(got, ", ") != tc.want {
				t.Errorf("%q instead of %q, type moved to %s: %q, want %q", tc.to, tc.from, path, got, tc.want)
			}
		}
	}
}
