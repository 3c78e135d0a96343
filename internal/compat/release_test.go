package compat

import (
	"archive/zip"
	"bytes"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

// lastRelease is the commit whose documented interfaces must keep working.
const lastRelease = "855e45a603aa3f056f133c356698f199bb53fc49"

const (
	root         = "../.."
	notesHeading = "## Breaking changes"
)

func TestLastRelease(t *testing.T) {
	old, now := released(t), workingTree(t)
	for _, file := range now.paths(`^docs/releases/\d`) {
		if _, ok := old.files[file]; !ok && file != now.notesPath() {
			t.Fatalf("%s is newer than lastRelease: set it to the commit of the newest release", file)
		}
	}
	report(t, now, compare(t, old, now))
}

// breaks maps the name of each broken interface to what happened to it.
type breaks map[string]string

func compare(t *testing.T, old, now *tree) breaks {
	b := breaks{}
	b.goPackages(t, old, now)
	b.goExamples(t, old, now)
	b.jsonOutput(t, old, now)
	b.openAPI(t, old, now)
	b.commands(old, now)
	b.literals(t, old, now)
	for _, list := range []func(*testing.T, *tree) inventory{sdkExports, errorCodes, nodeSettings, genesisSettings, webhookFields, metrics} {
		b.missing(list(t, old), list(t, now))
	}
	return b
}

// inventory maps names to their types.
type inventory map[string]string

// optional follows the type of a JSON field that can be absent.
const optional = " or absent"

// missing reports the names that are gone or have another type. It omits the members of a name that it reports.
func (b breaks) missing(old, now inventory) {
	var reported []string
	for _, name := range slices.Sorted(maps.Keys(old)) {
		kind, ok := now[name]
		if ok && (kind == old[name] || kind+optional == old[name]) || slices.ContainsFunc(reported, func(parent string) bool {
			return strings.HasPrefix(name, parent+".") || strings.HasPrefix(name, parent+"{")
		}) {
			continue
		}
		reported = append(reported, name)
		if b[name] = "removed"; ok {
			b[name] = fmt.Sprintf("changed from %s to %s", old[name], kind)
		}
	}
}

// unannounced returns the names of the breaks that the release notes do not excuse. An excuse is a row of a table
// with the name in its first column, and the upgrade step in its second.
func (b breaks) unannounced(notes string) []string {
	_, section, _ := strings.Cut(notes, "\n"+notesHeading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	named := matches("`([^`]+)`", strings.Join(matches(`(?m)^\|(.*?)\| *[^ |].*\|$`, section), " "))
	return slices.DeleteFunc(slices.Sorted(maps.Keys(b)), func(name string) bool { return slices.Contains(named, name) })
}

func report(t *testing.T, now *tree, b breaks) {
	t.Helper()
	names := b.unannounced(now.files[now.notesPath()])
	for _, name := range names {
		t.Errorf("`%s`: %s", name, b[name])
	}
	if len(names) > 0 {
		t.Logf("Undo these breaks, or give each a row with its name, exactly as above, and its upgrade step under %q in %s.", notesHeading, now.notesPath())
	}
}

// tree holds the source code and the documentation of one version.
type tree struct {
	files    map[string]string
	packages map[string]*goPackage // by directory, once they are type-checked
}

func newTree(files map[string]string) *tree { return &tree{files, map[string]*goPackage{}} }

// pathspecs select the files of a tree.
var pathspecs = []string{"*.go", "*.md", "sdk/*.json", "sdk/src"}

func readTree(from fs.FS, paths []string) (*tree, error) {
	files := map[string]string{}
	for _, file := range paths {
		if strings.HasSuffix(file, "/") || strings.HasSuffix(file, "_test.go") && file != goExamplesFile {
			continue
		}
		content, err := fs.ReadFile(from, file)
		if err == nil {
			files[file] = string(content)
		} else if !os.IsNotExist(err) { // Git lists a deleted file until the deletion is staged.
			return nil, err
		}
	}
	return newTree(files), nil
}

var readRelease = sync.OnceValues(func() (*tree, error) {
	out, err := run("git", append([]string{"archive", "--format=zip", "-0", lastRelease}, pathspecs...)...)
	if err != nil {
		return nil, err
	}
	archive, err := zip.NewReader(bytes.NewReader(out), int64(len(out)))
	if err != nil {
		return nil, err
	}
	var paths []string
	for _, file := range archive.File {
		paths = append(paths, file.Name)
	}
	return readTree(archive, paths)
})

// released returns the last release. If the clone lacks its commit, the test is skipped, except in CI.
func released(t *testing.T) *tree {
	t.Helper()
	if _, err := run("git", "cat-file", "-e", lastRelease+"^{commit}"); err != nil && os.Getenv("CI") == "" {
		t.Skipf("the last release is not in the git history: %v", err)
	}
	old, err := readRelease()
	must(t, err)
	return old
}

func workingTree(t *testing.T) *tree {
	t.Helper()
	out, err := run("git", append([]string{"ls-files", "-z", "--cached", "--others", "--exclude-standard"}, pathspecs...)...)
	must(t, err)
	now, err := readTree(os.DirFS(root), strings.FieldsFunc(string(out), func(r rune) bool { return r == 0 }))
	must(t, err)
	return now
}

// paths returns the sorted paths that match a regular expression.
func (tr *tree) paths(pattern string) []string {
	re := regexp.MustCompile(pattern)
	paths := slices.DeleteFunc(slices.Collect(maps.Keys(tr.files)), func(file string) bool { return !re.MatchString(file) })
	slices.Sort(paths)
	return paths
}

// text concatenates the files whose paths match a regular expression.
func (tr *tree) text(pattern string) string {
	var all strings.Builder
	for _, file := range tr.paths(pattern) {
		all.WriteString(tr.files[file] + "\n")
	}
	return all.String()
}

// userDocs matches all pages except those for contributors and the release notes.
const userDocs = `^(README|docs/((build|use|operate|reference|protocol)/)?[\w-]+)\.md$`

func (tr *tree) notesPath() string {
	return "docs/releases/" + strings.Join(matches(`const Version = "(.+)"`, tr.files["node/release.go"]), "") + ".md"
}

// matches returns the first group of every match of a regular expression.
func matches(pattern, text string) (groups []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		groups = append(groups, m[1])
	}
	return groups
}

// run runs a program in the repository's root, and returns its standard output.
func run(program string, args ...string) ([]byte, error) {
	var stderr bytes.Buffer
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Stderr = root, &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s %s: %w: %s", program, args[0], err, &stderr)
	}
	return out, err
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
