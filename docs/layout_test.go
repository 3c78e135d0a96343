package docs

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func pageText(t *testing.T, page string) string {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestPagesThatTheCodeNamesExist(t *testing.T) {
	if err := exec.Command("git", "rev-parse").Run(); err != nil {
		t.Skipf("not a checkout: %v", err)
	}
	found, err := exec.Command("git", "-C", "..", "grep", "--no-color", "-IoE", `docs/[A-Za-z0-9./-]+\.md`, "--", ":!web/dist").Output()
	if err != nil {
		t.Fatal(err)
	}
	for mention := range strings.FieldsSeq(string(found)) {
		file, page, _ := strings.Cut(mention, ":docs/")
		if _, err := os.Stat(page); err != nil {
			t.Errorf("%s names docs/%s: %v", file, page, err)
		}
	}
}

func TestEveryPageAndPictureIsReachableFromTheREADME(t *testing.T) {
	reached := map[string]bool{}
	var visit func(page string)
	visit = func(page string) {
		if reached[page] {
			return
		}
		reached[page] = true
		if filepath.Ext(page) != ".md" {
			return
		}
		for _, m := range link.FindAllStringSubmatch(pageText(t, filepath.Join("..", page)), -1) {
			if file, _, _ := strings.Cut(m[1], "#"); file != "" && !strings.Contains(file, "://") {
				visit(filepath.Join(filepath.Dir(page), file))
			}
		}
	}
	visit("README.md")
	err := filepath.WalkDir(".", func(file string, _ fs.DirEntry, err error) error {
		content := filepath.Ext(file) == ".md" || filepath.Ext(file) == ".png"
		if content && !reached[filepath.Join("docs", file)] {
			t.Errorf("no link leads to docs/%s", file)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
