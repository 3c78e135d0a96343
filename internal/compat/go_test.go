package compat

import (
	"errors"
	"go/ast"
	"go/types"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/exp/apidiff"
)

const (
	apitestDir     = "node/api/apitest"
	goExamplesFile = "node/api/client/example_test.go"
)

// documentedPackages are promised in full.
var documentedPackages = []string{"node/api/client", "node/api/client/escrowwallet", apitestDir, "ledger/address", "node/api/display"}

// goPackages compares the documented packages, and the types of other packages that they expose. The types that only
// apitest exposes, such as the ledger's state, must keep their declared names, but may move and change their members.
func (b breaks) goPackages(t *testing.T, old, now *tree) {
	exposed := map[*types.TypeName]bool{}
	for _, dir := range documentedPackages {
		p := old.load(t, dir)
		b.apidiff(t, p.Package, now, func(string) bool { return true })
		for _, name := range p.Scope().Names() {
			if object := p.Scope().Lookup(name); object.Exported() && dir != apitestDir {
				addExposed(exposed, object.Type())
			}
		}
	}
	byPackage := map[*types.Package][]string{}
	for name := range exposed {
		if !slices.Contains(documentedPackages, strings.TrimPrefix(name.Pkg().Path(), module)) {
			byPackage[name.Pkg()] = append(byPackage[name.Pkg()], name.Name())
		}
	}
	for p, names := range byPackage {
		b.apidiff(t, p, now, func(name string) bool { return slices.Contains(names, name) })
	}
}

// apidiff reports the incompatible changes of a package's promised top-level names and their members.
func (b breaks) apidiff(t *testing.T, old *types.Package, now *tree, promised func(name string) bool) {
	dir := strings.TrimPrefix(old.Path(), module)
	p := now.load(t, dir)
	if p == nil {
		b[dir] = "removed"
		return
	}
	for _, change := range apidiff.Changes(old, p.Package).Changes {
		subject, what, _ := strings.Cut(change.Message, ": ")
		subject, _, _ = strings.Cut(subject, ", method set of ")
		subject = strings.NewReplacer("(*", "", ")", "").Replace(subject)
		_, isType := old.Scope().Lookup(subject).(*types.TypeName)
		if top, _, _ := strings.Cut(subject, "."); !change.Compatible && promised(top) && (isType || !onlyMoved(what)) {
			b[old.Name()+"."+subject] = what
		}
	}
}

var qualifier = regexp.MustCompile(regexp.QuoteMeta(module) + `[\w/]+\.`)

// onlyMoved reports whether apidiff describes two signatures that differ only in the packages of their types. The move
// of a promised type is reported once, for the type itself.
func onlyMoved(change string) bool {
	from, to, ok := strings.Cut(qualifier.ReplaceAllString(change, ""), " to ")
	return ok && from == "changed from "+to
}

// addExposed adds the module's types that a program can reach from a value of the given type.
func addExposed(found map[*types.TypeName]bool, typ types.Type) {
	switch typ := types.Unalias(typ).(type) {
	case *types.Named:
		if name := typ.Obj(); !found[name] && name.Pkg() != nil && strings.HasPrefix(name.Pkg().Path(), module) {
			found[name] = true
			addExposed(found, typ.Underlying())
			addExposedMembers(found, slices.Collect(typ.Methods()))
		}
	case *types.Struct:
		addExposedMembers(found, slices.Collect(typ.Fields()))
	case *types.Interface:
		addExposedMembers(found, slices.Collect(typ.Methods()))
	case *types.Signature:
		for _, v := range slices.AppendSeq(slices.Collect(typ.Params().Variables()), typ.Results().Variables()) {
			addExposed(found, v.Type())
		}
	case interface{ Elem() types.Type }:
		addExposed(found, typ.Elem())
	}
}

func addExposedMembers[T types.Object](found map[*types.TypeName]bool, members []T) {
	for _, member := range members {
		if member.Exported() {
			addExposed(found, member.Type())
		}
	}
}

// goExamples type-checks the release's examples against today's packages. A break has the name of what is undefined,
// or else of the example's function.
func (b breaks) goExamples(t *testing.T, old, now *tree) {
	file := old.parse(t, goExamplesFile)
	config := types.Config{Importer: now.importer(t), Error: func(err error) {
		problem, _ := errors.AsType[types.Error](err)
		name, undefined := strings.CutPrefix(problem.Msg, "undefined: ")
		if !undefined {
			name = goExamplesFile
			for _, decl := range file.Decls {
				if f, ok := decl.(*ast.FuncDecl); ok && f.Pos() <= problem.Pos && problem.Pos < f.End() {
					name = f.Name.Name
				}
			}
		}
		b[name] = "the release's example does not compile: " + err.Error()
	}}
	_, _ = config.Check("examples", fset, []*ast.File{file}, nil) // Error has received every error.
}

// genesisSettings lists the keys of genesis.toml. It finds their type through a documented function, so that it may move.
func genesisSettings(t *testing.T, tr *tree) inventory {
	option, ok := tr.load(t, apitestDir).Scope().Lookup("WithEscrows").(*types.Func)
	if !ok {
		t.Fatal("apitest.WithEscrows is needed to find the type of the genesis")
	}
	keys := inventory{}
	for key, kind := range encodedFields(option.Signature().Params().At(0).Type(), "toml") {
		keys["genesis.toml "+key] = kind
	}
	return keys
}

// webhookFields lists the fields of the alerts that a node posts.
func webhookFields(t *testing.T, tr *tree) inventory {
	fields := inventory{}
	for field, kind := range encodedFields(tr.load(t, "node/alert").Scope().Lookup("Alert").Type(), "json") {
		fields["webhook ."+field] = kind
	}
	return fields
}

// encodedFields lists the dotted paths that a type has in JSON or TOML. The elements of a list have the list's path.
// outer holds the enclosing structs, which ends the recursion.
func encodedFields(typ types.Type, encoding string, outer ...types.Type) inventory {
	fields := inventory{}
	if encodedKind(typ) == "custom" || slices.Contains(outer, typ.Underlying()) {
		return fields
	}
	switch typ := typ.Underlying().(type) {
	case interface{ Elem() types.Type }:
		return encodedFields(typ.Elem(), encoding, outer...)
	case *types.Struct:
		for i := range typ.NumFields() {
			field := typ.Field(i)
			key, options, _ := strings.Cut(reflect.StructTag(typ.Tag(i)).Get(encoding), ",")
			if key == "-" || !field.Exported() && !field.Embedded() {
				continue
			}
			below := encodedFields(field.Type(), encoding, append(outer, typ)...)
			if key == "" && field.Embedded() {
				maps.Copy(below, fields) // The struct's own fields hide the embedded ones.
				fields = below
				continue
			}
			if key == "" {
				key = field.Name()
			}
			fields[key] = encodedKind(field.Type())
			if strings.Contains(options, "string") {
				fields[key] = "string"
			}
			if encoding == "json" && strings.Contains(options, "omit") {
				fields[key] += optional
			}
			for path, kind := range below {
				fields[key+"."+path] = kind
			}
		}
	}
	return fields
}

func encodedKind(typ types.Type) string {
	for _, method := range []string{"MarshalText", "MarshalJSON"} {
		if found, _, _ := types.LookupFieldOrMethod(typ, true, nil, method); found != nil {
			return "custom"
		}
	}
	switch typ := typ.Underlying().(type) {
	case *types.Pointer:
		return encodedKind(typ.Elem())
	case *types.Slice, *types.Array:
		return "list"
	case *types.Basic:
		if typ.Info()&types.IsNumeric != 0 {
			return "number"
		}
		return typ.Name()
	}
	return "object"
}
