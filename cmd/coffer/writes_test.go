package main

import (
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// A new flag that names a file gets the protection of package userfile only if it writes through it.
func TestCommandsWriteFilesOnlyThroughOneFunction(t *testing.T) {
	direct := regexp.MustCompile(`\b(os\.(WriteFile|Create|OpenFile|Rename|Truncate)|atomicfile\.(Write|Create|Rename))\b`)
	for _, root := range []string{".", "../../node/api/client"} {
		err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			if call := direct.FindString(readFile(t, path)); call != "" {
				t.Errorf("%s calls %s: use userfile.Write", path, call)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}
