package testnet

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Every row of the table "Who can do what" in docs/security.md names a test, and that test exists.
func TestSecurityTableNamesTests(t *testing.T) {
	exists, declared := map[string]bool{}, regexp.MustCompile(`(?m)^func (Test\w+)\(`)
	if err := filepath.WalkDir("..", func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Name() == "node_modules" {
			return fs.SkipDir
		}
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(path)
		for _, m := range declared.FindAllSubmatch(source, -1) {
			exists[string(m[1])] = true
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile("../docs/security.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "\n## Who can do what\n")
	section, _, _ = strings.Cut(section, "\n## ")
	rows := regexp.MustCompile(`(?m)^\|([^|]*)\|.*\|([^|]*)\|[ \t\r]*$`).FindAllStringSubmatch(section, -1)
	if len(rows) < 3 {
		t.Fatal(`the section "Who can do what" has no table`)
	}
	named := regexp.MustCompile(`Test\w+`)
	for _, row := range rows[2:] { // after the heading and its rule
		who, tests := strings.TrimSpace(row[1]), named.FindAllString(row[2], -1)
		if len(tests) == 0 {
			t.Errorf("the row %q names no test in its last column", who)
		}
		for _, name := range tests {
			if !exists[name] {
				t.Errorf("the row %q names %s, which does not exist", who, name)
			}
		}
	}
}
