package docs

import (
	"encoding/json"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/internal/series"
)

// exerciseRun is a test command of contribute/README.md.
type exerciseRun struct {
	command string
	output  string            // what the page says that it prints
	files   map[string]string // the edits so far, by path in the repository
}

// TestContributorExercise follows contribute/README.md without changing the checkout. The quick suite only checks
// that the page's edits apply.
func TestContributorExercise(t *testing.T) {
	runs := readExercise(t)
	passes := []bool{false, true, true} // before the change, after it, and the replay
	if len(runs) != len(passes) {
		t.Fatalf("the page has %d test commands, want %d", len(runs), len(passes))
	}
	t.Run("commands", func(t *testing.T) {
		series.LongTest(t, "compiles the ledger's tests twice")
		// The test cache does not see what a child process reads, so list those directories here.
		if err := filepath.WalkDir("../ledger", func(_ string, _ fs.DirEntry, err error) error { return err }); err != nil {
			t.Fatal(err)
		}
		for i, run := range runs {
			cmd := exec.CommandContext(t.Context(), "sh", "-c", run.command+` -overlay "$1"`, "sh", writeOverlay(t, run.files))
			cmd.Dir = ".."
			out, err := cmd.CombinedOutput()
			shown := run.output != "" && strings.Contains(string(out), run.output)
			if (err == nil) != passes[i] || !shown || strings.Contains(string(out), "no tests to run") {
				t.Fatalf("%s: error %v, want success %v and the output %q:\n%s", run.command, err, passes[i], run.output, out)
			}
		}
	})
}

// readExercise interprets the page's blocks. A go block creates the file that the text has named last, a diff block
// adds lines to that file, and a text block is the output of the preceding test command.
func readExercise(t *testing.T) (runs []exerciseRun) {
	t.Helper()
	blocks := regexp.MustCompile("(?s)```(\\w+)\n(.*?)```|`(ledger/[\\w/]+\\.go)`")
	files, path := map[string]string{}, ""
	for _, m := range blocks.FindAllStringSubmatch(pageText(t, "contribute/README.md"), -1) {
		switch language, body := m[1], m[2]; {
		case m[3] != "":
			path = m[3]
		case language == "go":
			files[path] = body
		case language == "diff":
			if files[path] == "" {
				files[path] = pageText(t, "../"+path)
			}
			files[path] = addLines(t, files[path], body)
		case language == "sh" && strings.Contains(body, "go test"):
			runs = append(runs, exerciseRun{command: strings.TrimSpace(body), files: maps.Clone(files)})
		case language == "text" && len(runs) > 0:
			runs[len(runs)-1].output = strings.TrimSpace(body)
		}
	}
	return runs
}

// addLines applies a diff that only adds lines.
func addLines(t *testing.T, source, diff string) string {
	t.Helper()
	var before, after strings.Builder
	for line := range strings.Lines(diff) {
		if line[0] != '+' {
			before.WriteString(line[1:])
		}
		after.WriteString(line[1:])
	}
	if strings.Count(source, before.String()) != 1 || strings.Contains(source, after.String()) {
		t.Fatalf("this edit of the exercise does not match exactly one place, or is already applied:\n%s", diff)
	}
	return strings.Replace(source, before.String(), after.String(), 1)
}

// writeOverlay returns a file for the go command's flag -overlay.
func writeOverlay(t *testing.T, files map[string]string) string {
	t.Helper()
	write := func(text string) string {
		path := filepath.Join(t.TempDir(), "overlay")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	replace := map[string]string{}
	for path, text := range files {
		replace[path] = write(text)
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		t.Fatal(err)
	}
	return write(string(overlay))
}

// TestFileMapsAreComplete compares the files that a package comment names with those of its directory.
func TestFileMapsAreComplete(t *testing.T) {
	for _, dir := range []string{"../ledger", "../ledger/internal/lending"} {
		named := regexp.MustCompile(`[\w/]+\.go\b`).FindAllString(pageText(t, dir+"/doc.go"), -1)
		for _, name := range named {
			if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
				t.Errorf("%s/doc.go names a missing file: %v", dir, err)
			}
		}
		sources, err := filepath.Glob(dir + "/*.go")
		if err != nil {
			t.Fatal(err)
		}
		for _, source := range sources {
			name := filepath.Base(source)
			if name != "doc.go" && !strings.HasSuffix(name, "_test.go") && !slices.Contains(named, name) {
				t.Errorf("%s/doc.go does not list %s", dir, name)
			}
		}
	}
}
