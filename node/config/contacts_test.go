package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/node/plan/plantest"
)

func TestContactsAreValidated(t *testing.T) {
	const member = "[[contact]]\nmember = 'node-1'\n"
	const named = member + "name = 'Opérateur 1 (test)'\n"
	guardian := "guardian = '" + strings.Repeat("ab", 32) + "'\n"
	model, err := settingsModel()
	if err != nil {
		t.Fatal(err)
	}
	g, _ := plantest.Genesis(plantest.Start)
	dir := t.TempDir()
	for _, tc := range []struct{ text, want string }{
		{named + "website = 'https://example.org/coffer'\nemail = 'a+b@example.org'\n[[contact]]\nname = 'G'\n" + guardian, ""},
		{named + guardian, "either member or guardian"},
		{named + named, "same member"},
		{strings.Repeat(named, maxContacts+1), "the limit is"},
		{"[[contact]]\nname = 'G'\nguardian = 'ab'", "64 lowercase"},
		{member, "name must"},
		{member + `name = "a\u202eb"`, "name must"},
		{member + "name = '" + strings.Repeat("1", 26) + "'", "name must"},
		{member + "name = 'a" + strings.Repeat(" a", 20) + "'", "name must"},
		{named + "website = 'http://example.org'", "website must"},
		{named + "website = 'javascript:void(0)'", "website must"},
		{named + "website = 'https://example.org@example.com'", "website must"},
		{named + "website = 'https://example.org/" + strings.Repeat("a", 100) + "'", "at most 100"},
		{named + "email = 'a@example.org?body=pay'", "email must"},
		{named + "email = '" + strings.Repeat("a", 32) + "@example.org'", "in a row"},
		{named + "website = 'https://" + strings.Repeat("a", 32) + ".example.org'", "in a row"},
	} {
		if err := os.WriteFile(filepath.Join(dir, "node.toml"), []byte(string(model)+tc.text), 0o600); err != nil {
			t.Fatal(err)
		}
		c, err := Load(dir)
		if err == nil {
			err = c.Validate(g)
		}
		if (err == nil) != (tc.want == "") || err != nil && !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%.200s: got %v, want %q", tc.text, err, tc.want)
		}
	}
}
