// Package protocol contains the protocol specification, with one page per topic. Comments in the
// code cite its sections. Its only code is tests that check those citations and compare the pages
// with the code.
package protocol

import (
	"bytes"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const pageNames = `lending|liquidation|outflows|deposits|requests|signing|consensus|committee|chains`

// continuations names the page that holds some of another page's sections under their original numbers.
// A citation of the first page also resolves in the second.
var continuations = map[string]string{"lending": "liquidation", "outflows": "deposits"}

var (
	// "spec: outflows §3.1" and "spec outflows §10" begin a citation; what follows is read on by ref.
	cite = regexp.MustCompile(`\bspecs?:? (` + pageNames + `)\b`)
	// One more reference of the same citation: another page, a section, a rule or a row of the section before.
	ref = regexp.MustCompile(`^(?:[,;.]? (?:and )?|–)(?:(` + pageNames + `)\b|§?(\d+(?:\.\d+)*)\b|([A-Z]-?\d+[a-z]?)\b|(?:step|steps|fault|trap|row) (\d+)\b)`)
	// Where a page says it: "### 3.1 Title", "* **4.2 Gap.** …", "| **R3** | …", "* **R3 Approval.** …", "| 47 | …", "3. …".
	heading = regexp.MustCompile(`^(?:#+ |[*-] \*\*)(\d+(?:\.\d+)*)\.? `)
	rule    = regexp.MustCompile(`^(?:[*-] |\| ?)?\*{0,2}([A-Z]-?\d+[a-z]?)\b`)
	row     = regexp.MustCompile(`^(?:\| ?\*{0,2}(\d+)\b|(\d+)\. )`)
)

// places are the sections and rules of a page, and the rows below each section as "10, 47".
func places(page []byte) map[string]bool {
	at, section := map[string]bool{}, ""
	for line := range strings.Lines(string(page)) {
		if m := heading.FindStringSubmatch(line); m != nil {
			section = m[1]
			at[section] = true
		} else if m := rule.FindStringSubmatch(line); m != nil {
			at[m[1]] = true
		} else if m := row.FindStringSubmatch(line); m != nil {
			at[section+", "+m[1]+m[2]] = true
		}
	}
	return at
}

// Every "(spec: outflows §3.1)" in the code and the manual leads to a section, rule or row of docs/protocol.
func TestCitationsLeadSomewhere(t *testing.T) {
	pages := map[string]map[string]bool{}
	files, err := exec.Command("git", "ls-files", "-co", "--exclude-standard", "../..").Output()
	if err != nil {
		t.Skipf("not a checkout: %v", err)
	}
	found := 0
	for name := range strings.FieldsSeq(string(files)) {
		if !slices.ContainsFunc([]string{".go", ".md", ".sh", "/run", ".toml", ".ts", ".svelte"}, func(end string) bool { return strings.HasSuffix(name, end) }) || strings.HasSuffix(name, "citations_test.go") {
			continue
		}
		b, err := os.ReadFile(name)
		if err != nil {
			continue // removed and not yet committed
		}
		// A citation may go over the end of a line of a comment.
		text := regexp.MustCompile(`\n\s*(?://|#)?\s*`).ReplaceAll(b, []byte(" "))
		for _, at := range cite.FindAllSubmatchIndex(text, -1) {
			found++
			page, section, rest := string(text[at[2]:at[3]]), "", text[at[1]:]
			look := func(place string) {
				if pages[page] == nil {
					b, err := os.ReadFile(page + ".md")
					if err != nil {
						t.Errorf("%s cites a page that is not there: %v", name, err)
					}
					pages[page] = places(b)
					if next, ok := continuations[page]; ok {
						b, err := os.ReadFile(next + ".md")
						if err != nil {
							t.Fatal(err)
						}
						maps.Copy(pages[page], places(b))
					}
				}
				if place != "" && !pages[page][place] {
					t.Errorf("%s: %s.md has no %s (%s)", name, page, place, bytes.TrimSpace(text[at[0]:min(at[1]+40, len(text))]))
				}
			}
			look("")
			for afterRow := false; ; {
				m := ref.FindSubmatch(rest)
				if m == nil {
					break
				}
				all := string(m[0])
				switch {
				case m[1] != nil:
					page, section = string(m[1]), ""
					look("")
				case m[2] != nil && (strings.Contains(all, "§") || section == ""):
					if !strings.Contains(all, "§") {
						goto next // a number of the sentence
					}
					section = string(m[2])
					look(section)
				case m[2] != nil && strings.HasPrefix(all, "–") && !afterRow: // §6.3–6.5, but not steps 1–8
					look(string(m[2]))
				case m[2] != nil:
					look(section + ", " + string(m[2]))
				case m[3] != nil:
					look(string(m[3]))
				case section != "":
					look(section + ", " + string(m[4]))
				}
				afterRow, rest = m[4] != nil, rest[len(all):]
			}
		next:
		}
	}
	if found < 400 {
		t.Errorf("%d citations: the test looks at the wrong place", found)
	}
}
