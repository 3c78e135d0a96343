package userfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"unicode/utf16"
)

type testState struct {
	Through uint64 `json:"through"`
	Place   int    `json:"place"`
}

var output = Output("a report", func(old []byte) bool { return strings.HasPrefix(string(old), "Report") })

var testStateFile = State[testState]("a test's state", "through", "place")

// replaced writes over a file with the given name and content, and reports whether that succeeded.
func replaced(t *testing.T, name, old string, p Policy) bool {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(old), 0o600); err != nil {
		t.Fatal(err)
	}
	checked, err := p.Check(path), Write(path, []byte("new"), p)
	now, _ := os.ReadFile(path)
	switch {
	case (checked == nil) != (err == nil):
		t.Errorf("Check returned %v, but Write returned %v", checked, err)
	case err == nil && string(now) != "new", err != nil && string(now) != old:
		t.Errorf("the file has %q after the result %v", now, err)
	case err != nil && (!errors.Is(err, fs.ErrExist) || len(old) > 8 && strings.Contains(err.Error(), old[2:])):
		t.Errorf("the refusal is %v", err)
	}
	return err == nil
}

func TestNoPolicyForOutputReplacesWhatIsValuable(t *testing.T) {
	key := strings.Repeat("5a", 32)
	wallet := `{"version": 1, "bitcoinKey": "` + key + `"}`
	var wide []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + wallet)) {
		wide = append(wide, byte(unit), byte(unit>>8))
	}
	for name, content := range map[string]string{
		"wallet":              wallet,
		"wallet in UTF-16":    string(wide),
		"pin":                 `{"cluster": "c", "keys": [{"masterPub": "02` + key + `"}]}`,
		"guardian":            key + "\n",
		"watcher":             `{"guardian": "g", "secret": "q83vASNFZ4mrze8BI0VniavN7wEjRWeJq83v+SNF/4k="}`,
		"exported":            "cVpF924EspNh8KjYsfhgY96mmxvT6DgdWiTYMtMjuM74hJaU5psW\n",
		"phrase":              strings.Repeat("abandon ", 11) + "about",
		"identity":            "# created: 2027\nAGE-SECRET-KEY-1QQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQQ\n",
		"solana":              "[" + strings.Repeat("17,", 63) + "17]",
		"backup":              "coffer-backup/1\n\x00\x00\x01\x20header",
		"share":               "\xa3\x01\x02\x03\x58\x20 ciphertext",
		"link":                "Hello,\n> https://node.example/%23/receipt/Q29mZmVyIGFza3MgeW91IHRvIGF1\n> dGhvcmlzZQ",
		"typed receipt":       "Action: Open loan\n  Salt: " + key[:32],
		"numbered phrase":     strings.Repeat("1. Abandon\r\n", 12),
		"environment":         "API=http://127.0.0.1:7001\nSIGNER=0x" + key,
		"raw key":             strings.Repeat("\xc3\xff", 16),
		"raw key like UTF-16": "\x00" + strings.Repeat("\x9e", 31),
		"passphrase":          "correct horse battery staple\n",
		"notify.secret":       "ntfy://ntfy.example/topic\n",
		"n1-passphrase.txt":   "correct horse battery staple\n",
	} {
		for _, p := range []Policy{New, Unused, output, output.Public(), testStateFile} {
			if replaced(t, name, content, p) {
				t.Errorf("the file %q was replaced", name)
			}
		}
	}
}

func TestPolicies(t *testing.T) {
	for _, tc := range []struct {
		old                            string
		created, unused, output, state bool
	}{
		{old: "", unused: true, output: true, state: true},
		{old: "\r\n", unused: true, output: true, state: true},
		{old: "A note of mine.\n" + strings.Repeat("-", 40), output: true},
		{old: "Report of the cluster " + strings.Repeat("5a", 32), output: true},
		{old: "<!doctype html><p>Seed: 1", output: true},
		{old: `{"through": 7, "place": 0}`, output: true, state: true},
		{old: `{"through": 7}`, output: true, state: true},
		{old: `{"through": 7, "place": 0, "later": true}`, output: true, state: true},
		{old: `{"through": 7, "name": "x"}`, output: true},
		{old: `{"through": "Paris", "place": 0}`, output: true},
		{old: `{"through": 7, "pla`, output: true},
		{old: `[1, 2]`, output: true},
	} {
		got := [4]bool{replaced(t, "f", tc.old, New), replaced(t, "f", tc.old, Unused), replaced(t, "f", tc.old, output), replaced(t, "f", tc.old, testStateFile)}
		if want := [4]bool{tc.created, tc.unused, tc.output, tc.state}; got != want {
			t.Errorf("%q: New, Unused, Output and State gave %v, want %v", tc.old, got, want)
		}
	}
}

func TestLinkToAWalletIsNotFollowedOverIt(t *testing.T) {
	dir := t.TempDir()
	wallet, link := filepath.Join(dir, "wallet.json"), filepath.Join(dir, "report.html")
	if err := errors.Join(os.WriteFile(wallet, []byte(strings.Repeat("5a", 32)), 0o600), os.Symlink(wallet, link)); err != nil {
		t.Fatal(err)
	}
	if err := Write(link, []byte("page"), output.Public()); err == nil || !strings.Contains(err.Error(), "may be a wallet") {
		t.Errorf("got %v", err)
	}
}

func TestOnlyOneOfManyWritersCreatesAFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "wallet.json")
	var created atomic.Int32
	var filling, writers sync.WaitGroup
	filling.Add(8)
	for range 8 {
		writers.Go(func() {
			if Create(path, func(*os.File) error { filling.Done(); filling.Wait(); return nil }) == nil {
				created.Add(1)
			}
		})
	}
	writers.Wait()
	if left, _ := os.ReadDir(filepath.Dir(path)); created.Load() != 1 || len(left) != 1 {
		t.Errorf("%d writers succeeded, and the directory has %v", created.Load(), left)
	}
}
