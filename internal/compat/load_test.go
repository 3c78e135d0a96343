package compat

import (
	"fmt"
	"go/ast"
	"go/build"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

const module = "github.com/coffer-network/coffer/"

var fset = token.NewFileSet()

type goPackage struct {
	*types.Package
	files []*ast.File
	info  *types.Info
}

// load type-checks a package of the tree, and returns nil if it does not exist. This is much faster than compiling
// the release. Type errors are ignored, because the release may import a library that go.mod no longer requires.
func (tr *tree) load(t *testing.T, dir string) *goPackage {
	if p, ok := tr.packages[dir]; ok {
		return p
	}
	ctx := build.Default
	ctx.OpenFile = func(file string) (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(tr.files[file])), nil }
	p := &goPackage{info: &types.Info{}}
	for _, file := range tr.paths("^" + regexp.QuoteMeta(dir) + `/[^/]+\.go$`) {
		selected, err := ctx.MatchFile(dir, path.Base(file))
		must(t, err)
		if selected && file != goExamplesFile {
			p.files = append(p.files, tr.parse(t, file))
		}
	}
	if len(p.files) == 0 {
		return nil
	}
	config := types.Config{Importer: tr.importer(t), IgnoreFuncBodies: true, Error: func(error) {}}
	if strings.HasPrefix(dir, commandsDir) {
		config.IgnoreFuncBodies = false
		p.info = &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{}}
	}
	p.Package, _ = config.Check(module+dir, fset, p.files, p.info)
	tr.packages[dir] = p
	return p
}

func (tr *tree) parse(t *testing.T, file string) *ast.File {
	f, err := parser.ParseFile(fset, file, tr.files[file], parser.SkipObjectResolution)
	must(t, err)
	return f
}

type importerFunc func(string) (*types.Package, error)

func (f importerFunc) Import(path string) (*types.Package, error) { return f(path) }

func (tr *tree) importer(t *testing.T) importerFunc {
	return func(path string) (*types.Package, error) {
		dir, ours := strings.CutPrefix(path, module)
		if !ours {
			_, err := exportFiles()
			must(t, err)
			return libraries.Import(path)
		}
		if p := tr.load(t, dir); p != nil {
			return p.Package, nil
		}
		return nil, os.ErrNotExist
	}
}

// exportFiles locates the compiler's export data of the libraries, which "go test ./..." has already built.
var exportFiles = sync.OnceValues(func() (map[string]string, error) {
	out, err := run("go", "list", "-e", "-deps", "./cmd/coffer", "./"+apitestDir, "net/http/httptest")
	if err != nil {
		return nil, err
	}
	paths := slices.DeleteFunc(strings.Fields(string(out)), func(path string) bool { return strings.HasPrefix(path, module) })
	out, err = run("go", append([]string{"list", "-export", "-f", "{{.ImportPath}} {{.Export}}"}, paths...)...)
	files := map[string]string{}
	for line := range strings.Lines(string(out)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		files[path] = file
	}
	return files, err
})

// libraries is shared by all trees, so that a library's types are identical in them.
var libraries = importer.ForCompiler(fset, "gc", func(path string) (io.ReadCloser, error) {
	files, _ := exportFiles() // The importer has checked the error.
	if files[path] == "" {
		return nil, fmt.Errorf("exportFiles does not list %s", path)
	}
	return os.Open(files[path])
})
