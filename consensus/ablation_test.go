package consensus

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// The switches are unexported, so only this package could set one. Its other files may read a switch in a condition
// or return it, and may not name the field or its type in any other way.
func TestOnlyTestsSetAblations(t *testing.T) {
	mention := regexp.MustCompile(`\bablation\b|\.off\b|\boff: `)
	allowed := regexp.MustCompile(`^\s*//.*|^type ablation struct|^\toff ablation$|` +
		`(if|case|return|&&|\|\|) !?(\w\.)?c\.cfg\.off\.\w+($|\)|:| [{>|&])`)
	files, err := filepath.Glob("*.go")
	if err != nil || len(files) == 0 {
		t.Fatalf("no source files: %v", err)
	}
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for i, line := range strings.Split(string(source), "\n") {
			if mention.MatchString(allowed.ReplaceAllString(line, "")) {
				t.Errorf("%s:%d could switch off a safety rule: %s", file, i+1, line)
			}
		}
	}
}
