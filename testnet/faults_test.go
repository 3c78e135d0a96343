package testnet

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// Every fault scenario and crash point of the payout protocol has a test that is named after its number.
func TestEveryFaultScenarioHasATest(t *testing.T) {
	page, err := os.ReadFile("../docs/protocol/outflows.md")
	if err != nil {
		t.Fatal(err)
	}
	var tests strings.Builder
	if err := filepath.WalkDir("..", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(path, "_test.go") && !strings.Contains(path, "chaintest") {
			return err
		}
		b, err := os.ReadFile(path)
		tests.Write(b)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	_, scenarios, _ := strings.Cut(string(page), "\n## 10")
	scenarios, _, _ = strings.Cut(scenarios, "\n## ")
	for _, table := range []struct {
		text, row, name string
		least           int
	}{
		{scenarios, `(?m)^\| (\d+) \|`, "Fault%02d_", 66},
		{string(page), `(?m)^\| C(\d+) \|`, "CrashC%02d_", 12},
	} {
		rows := regexp.MustCompile(table.row).FindAllStringSubmatch(table.text, -1)
		if len(rows) < table.least {
			t.Errorf("%d rows match %s, want at least %d", len(rows), table.row, table.least)
		}
		for _, row := range rows {
			number, _ := strconv.Atoi(row[1])
			name := fmt.Sprintf(table.name, number)
			if name == "Fault05_" { // this scenario refers to the crash points
				continue
			}
			named := func(prefix string) bool { return strings.Contains(tests.String(), prefix+name) }
			if !named("func Test") && !named("func Benchmark") && !named(`t.Run("`) {
				t.Errorf("no test is named %s…", name)
			}
		}
	}
}
