package docs

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

var (
	// numberedVersion matches "version 6", "versions below 4" and "vote rules 7", but not a release such as "version 1.26".
	numberedVersion = regexp.MustCompile(`(?i)\b(?:versions?|rules)\s+(?:(?:above|after|before|below|from)\s+)?[1-9]\d*\b(?:[^.]|\.\D)`)
	// mayNameVersions matches the pages that describe the history of the protocol, and the licenses of the app's libraries.
	mayNameVersions = regexp.MustCompile(`^(?:releases/|protocol/|upgrade\.md$|\.\./CHANGELOG\.md$|\.\./web/dist/)`)
)

// The manual describes the newest protocol version, so a number in it is either outdated or soon will be.
func TestPagesNameNoProtocolVersion(t *testing.T) {
	files, err := exec.Command("git", "ls-files", "-co", "--exclude-standard", "--", "../*.md").Output()
	if err != nil {
		t.Skipf("not a checkout: %v", err)
	}
	for page := range strings.FieldsSeq(string(files)) {
		if _, err := os.Stat(page); err != nil || mayNameVersions.MatchString(page) {
			continue
		}
		text := pageText(t, page)
		for _, at := range numberedVersion.FindAllStringIndex(text, -1) {
			line := 1 + strings.Count(text[:at[0]], "\n")
			t.Errorf("%s:%d: %q names a protocol version, which belongs in the release notes, upgrade.md or protocol/", page, line, text[at[0]:at[1]])
		}
	}
}
