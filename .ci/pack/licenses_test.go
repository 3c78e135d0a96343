package main

import (
	"bytes"
	"encoding/json"
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

// licensesOf runs writeLicenses on the package a/b of a module with the given files.
func licensesOf(t *testing.T, names ...string) (string, error) {
	t.Helper()
	root, files := t.TempDir(), fstest.MapFS{"a/b/b.go": {}}
	for _, name := range names {
		files[name] = &fstest.MapFile{Data: []byte("text of " + name)}
	}
	if err := os.CopyFS(root, files); err != nil {
		t.Fatal(err)
	}
	list, err := json.Marshal(listedPackage{Dir: root + "/a/b", Module: &listedModule{
		Path: "example.org/old", Version: "v1.0.0", Replace: &listedModule{Path: "example.org/new", Version: "v2.0.0", Dir: root},
	}})
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	err = writeLicenses(&out, bytes.NewReader(list))
	return out.String(), err
}

func TestLicensesCoverTheLinkedCode(t *testing.T) {
	text, err := licensesOf(t, "LICENSE.md", "NOTICE", "a/COPYING", "unused/LICENSE", "license.go")
	if err != nil {
		t.Fatal(err)
	}
	for part, want := range map[string]bool{
		"example.org/new v2.0.0": true, "text of LICENSE.md": true, "text of NOTICE": true, "text of a/COPYING": true,
		"example.org/old": false, "unused": false, "license.go": false,
	} {
		if strings.Contains(text, part) != want {
			t.Errorf("contains %q: %v, want %v", part, !want, want)
		}
	}
}

func TestModuleWithoutALicenseFails(t *testing.T) {
	text, err := licensesOf(t, "NOTICE", "a/LICENSE")
	if err == nil || !strings.Contains(err.Error(), "example.org/new v2.0.0 has no license file") || text != "" {
		t.Errorf("got %q, %v", text, err)
	}
}
