// Package docs contains the manual. Its only code is tests that check the pages, such as that every
// relative link has a target.
package docs

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	link    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading = regexp.MustCompile(`(?m)^#+ (.*)$`)
	dropped = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// Every link of a page to another, or to one of its headings, leads there.
func TestLinksLeadSomewhere(t *testing.T) {
	files, err := exec.Command("git", "ls-files", "-co", "--exclude-standard", "--", "../*.md").Output()
	if err != nil {
		t.Skipf("not a checkout: %v", err)
	}
	found := 0
	for page := range strings.FieldsSeq(string(files)) {
		text, err := os.ReadFile(page)
		if err != nil {
			continue // removed and not yet committed
		}
		for _, m := range link.FindAllStringSubmatch(string(text), -1) {
			if strings.Contains(m[1], "://") {
				continue
			}
			found++
			file, part, _ := strings.Cut(m[1], "#")
			to := page
			if file != "" {
				to = filepath.Join(filepath.Dir(page), file)
			}
			if info, err := os.Stat(to); err != nil || part == "" {
				if err != nil {
					t.Errorf("%s: %s is not there", page, m[1])
				}
				continue
			} else if info.IsDir() {
				t.Errorf("%s: %s is a folder", page, m[1])
				continue
			}
			if !headings(t, to)[part] {
				t.Errorf("%s: no such heading: %s", page, m[1])
			}
		}
	}
	if found < 40 {
		t.Errorf("%d links: the test looks at the wrong place", found)
	}
}

// headings of a page, as links name them.
func headings(t *testing.T, page string) map[string]bool {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]bool{}
	for _, m := range heading.FindAllStringSubmatch(string(text), -1) {
		all[strings.ReplaceAll(dropped.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-")] = true
	}
	return all
}
