package config

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/node/datadir/datadirtest"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

func TestTOMLErrors(t *testing.T) {
	const chain = "[[chain]]\nurl = 'https://example.org/hunter2'\n"
	var manyKeys strings.Builder
	for i := range 20_000 {
		fmt.Fprintf(&manyKeys, "k%d=1\n", i)
	}
	for text, want := range map[string]string{
		chain + "usr = 'coffer'\npassword = 'hunter2'\n": "line 3: unknown key usr in the table chain",
		chain + "[chian]\npassword = 'hunter2'\n":        "line 3: unknown key chian",
		chain + "\"a\\u0062\" = 'hunter2'\n":             "line 3: unknown key",
		chain + "https://example.org/hunter2?key=1\n":    "line 3 is not valid TOML",
		chain + "hunter2==\n":                            "line 3 is not valid TOML",
		chain + "Xhunter2Zq81=1\n":                       "line 3: unknown key",
		chain + "password = 'hunter2\n":                  "line 3 (password) is not valid TOML: expected text in quotes",
		chain + `password = "\hunter2"`:                  "single quotes",
		chain + "password = 2026-01-01\n":                "line 3 (password): expected text in quotes",
		chain + "password = 99999999999\n":               "line 3 (password): expected text in quotes",
		chain + "url = 'hunter2'\n":                      "line 3 (url): this key or table is already defined",
		"prices = [\n'hunter2'\n'hunter2']\n":            "line 3 (prices) is not valid TOML",
		"\nprices = 'hunter2'\n":                         "line 2 (prices): expected a list",
		"[chain]\npassword = 'hunter2'\n":                "line 1: expected tables with [[name]] headers",
		"# a\rapi = 'hunter2'\r":                         "line endings",
		"```toml\n":                                      "code fence",
		"raft_millis = '500'\n":                          "without quotes",
		"a = " + strings.Repeat("[", 100_000):            "nested more than 16",
		"a = " + strings.Repeat("{a=", 50_000):           "nested more than 16",
		strings.Repeat("a.", 100_000) + "a = 1":          "more than 5000 keys",
		manyKeys.String():                                "more than 5000 keys",
		strings.Repeat("#", 300_000):                     "256 KiB",
	} {
		_, err := loadText(t, []byte(text))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") || strings.Contains(err.Error(), "9999999999") {
			t.Errorf("%.90q: got %v, want %q and no value", text, err, want)
		}
	}
	brackets := strings.Repeat("[{", 20)
	c, err := loadText(t, []byte("log_level = 'INFO' # "+brackets+"\n"+chain+"user = '"+brackets+"'\npassword = \"\"\"\\\""+brackets+"\"\"\"\n"))
	if err != nil || c.Chains[0].Password != `"`+brackets || c.validateLog() != nil {
		t.Errorf("brackets in strings and comments, and a level in uppercase: %v", err)
	}
}

// A secret is pasted as the value of each key of the template in turn.
func TestNoSettingRevealsASecret(t *testing.T) {
	g, keys := plantest.Genesis(plantest.Start)
	dir := datadirtest.Dir(t, keys[0], "p")
	model, err := settingsModel()
	if err != nil {
		t.Fatal(err)
	}
	uncomment := regexp.MustCompile(`(?m)^# (\[|\w+ = )`)
	value := regexp.MustCompile(`(?m)^(?:# )?(\w+ = \[?)('[^']*'|\d+)`)
	sections, rejected := strings.Split(string(model), "\n\n"), 0
	for i, section := range sections {
		section = uncomment.ReplaceAllString(section, "$1")
		for _, at := range value.FindAllStringSubmatchIndex(section, -1) {
			for _, secret := range []string{"hunter2", "~hunter2", "a:hunter2", "https://user:hunter2@example.org/hunter2", "ftp://example.org/hunter2?hunter2", "http://hunter2:1/2@example.org", `/hunter2/"`} {
				changed := section[:at[4]] + "'" + secret + "'" + section[at[5]:]
				c, err := loadText(t, []byte(strings.Join(sections[:i], "\n\n")+"\n\n"+changed+"\n\n"+strings.Join(sections[i+1:], "\n\n")))
				var notes []string
				if c.Dir = dir; err == nil {
					notes, err = c.Check(g)
				}
				if err != nil {
					rejected++
				}
				if said := fmt.Sprint(notes, err); strings.Contains(said, "hunter2") {
					t.Errorf("%s%s: %s", section[at[2]:at[3]], secret, said)
				}
			}
		}
	}
	if rejected < 100 {
		t.Errorf("only %d files were rejected, so the test misses most keys", rejected)
	}
}

func TestListenersNeedTheirOwnPorts(t *testing.T) {
	g, _ := plantest.Genesis(plantest.Start)
	for _, tc := range []struct{ listen, api, operator, want string }{
		{"/ip4/127.0.0.1/tcp/7101", "127.0.0.1:7001", "127.0.0.1:7101", "operator and listen both use port 7101"},
		{"/ip4/0.0.0.0/tcp/7101", "127.0.0.1:7101", "", "api and listen both use port 7101"},
		{"/ip4/127.0.0.1/tcp/7101", "127.0.0.1:7001", "localhost:7001", "api and operator both use port 7001"},
		{"/ip4/127.0.0.1/tcp/7101", ":7001", "[::1]:7001", "api and operator both use port 7001"},
		{"/ip4/203.0.113.1/tcp/7101", "127.0.0.1:7001", "127.0.0.1:7101", ""},
		{"/ip4/127.0.0.1/tcp/0", "127.0.0.1:0", "127.0.0.1:0", ""},
	} {
		c := testConfig("")
		c.Listen, c.API, c.Operator = tc.listen, tc.api, tc.operator
		if err := c.Validate(g); (err == nil) != (tc.want == "") || err != nil && !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%+v: got %v", tc, err)
		}
	}
}
