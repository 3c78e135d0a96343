package released

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// The formatter of the SDK starts every export on a line of its own, in one of these forms.
var (
	exportedDeclaration = regexp.MustCompile(`(?m)^export (?:async )?(function|class|const|interface|type)\*? (\w+)`)
	exportedList        = regexp.MustCompile(`(?m)^export (type )?\{([^}]*)\}`)
	exportedModule      = regexp.MustCompile(`(?m)^export \* from '(.+)\.js'`)
)

// TestReleasedSDK checks that every name that a release of the TypeScript SDK exported can
// still be imported from the same entry point. It does not compare signatures.
func TestReleasedSDK(t *testing.T) {
	dir := filepath.Join(root(t), "sdk")
	b, err := os.ReadFile(filepath.Join(dir, "package.json"))
	if err != nil {
		t.Fatal(err)
	}
	var manifest struct {
		Name    string
		Exports map[string]string
	}
	if err := json.Unmarshal(b, &manifest); err != nil {
		t.Fatal(err)
	}
	f := Facts{}
	for entry, built := range manifest.Exports {
		module := strings.TrimSuffix(strings.TrimPrefix(built, "./dist/"), ".js")
		addExports(t, f, manifest.Name+strings.TrimPrefix(entry, "."), filepath.Join(dir, module))
	}
	Check(t, "sdk", f)
}

// addExports notes the names that a TypeScript module exports, and which of them exist at run time.
func addExports(t *testing.T, f Facts, subject, module string) {
	t.Helper()
	b, err := os.ReadFile(module + ".ts")
	if err != nil {
		t.Fatal(err)
	}
	source := string(b)
	add := func(name string, typeOnly bool) {
		if typeOnly {
			f.Add(subject, name)
		} else {
			f.Add(subject, name, "value")
		}
	}
	for _, m := range exportedDeclaration.FindAllStringSubmatch(source, -1) {
		add(m[2], m[1] == "interface" || m[1] == "type")
	}
	for _, m := range exportedList.FindAllStringSubmatch(source, -1) {
		for item := range strings.SplitSeq(m[2], ",") {
			if words := strings.Fields(item); len(words) > 0 {
				add(words[len(words)-1], m[1] != "" || words[0] == "type")
			}
		}
	}
	for _, m := range exportedModule.FindAllStringSubmatch(source, -1) {
		addExports(t, f, subject, filepath.Join(filepath.Dir(module), m[1]))
	}
}
