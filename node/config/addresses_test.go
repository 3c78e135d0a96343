package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestSetAddresses(t *testing.T) {
	expand := strings.NewReplacer("$A", strings.Repeat("aa", 32), "$B", strings.Repeat("bb", 32),
		"$OLD", "/ip4/127.0.0.1/tcp/1", "$NEW", "/ip4/127.0.0.1/tcp/2").Replace
	for _, c := range []struct {
		name, listen, member, before string
		after                        string // It is empty if the update must fail.
	}{
		{"comments", "$NEW", "$A", "# listen = 'x'\nlisten = \"#\"  # port\n[peers] # all\n'$A' = '$OLD' # a\n$B = '$OLD'\n",
			"# listen = 'x'\nlisten = '$NEW'  # port\n[peers] # all\n'$A' = '$NEW' # a\n$B = '$OLD'\n"},
		{"new entry", "", "$A", "listen = '$OLD'\n[peers]\n[disk]\n", "listen = '$OLD'\n[peers]\n$A = '$NEW'\n[disk]\n"},
		{"new table and CRLF", "$NEW", "$A", "[[chain]]\r\nname = 'btc'", "listen = '$NEW'\r\n[[chain]]\r\nname = 'btc'\r\n\r\n[peers]\r\n$A = '$NEW'\r\n"},
		{"inline table", "", "$A", "peers = {$B = '$OLD'} # all\n", "peers = {$A = '$NEW', $B = '$OLD'} # all\n"},
		{"empty inline table", "", "$A", "peers = {}\n", "peers = {$A = '$NEW'}\n"},
		{"dotted keys", "", "$A", "peers.$B = '$OLD'\n", "peers.$B = '$OLD'\npeers.$A = '$NEW'\n"},
		{"header in a string", "", "$A", "name = '''\n[peers]\n'''\n", "name = '''\n[peers]\n'''\n\n[peers]\n$A = '$NEW'\n"},
		{"invalid address", "7101", "$A", "[peers]\n", ""},
		{"invalid member", "$NEW", "node-1", "[peers]\n", ""},
		{"invalid file", "$NEW", "$A", "unknown = 1\n", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			path := filepath.Join(dir, "node.toml")
			if err := os.WriteFile(path, []byte(expand(c.before)), 0o600); err != nil {
				t.Fatal(err)
			}
			err := SetAddresses(dir, expand(c.listen), map[string]string{expand(c.member): expand("$NEW")})
			if (err != nil) != (c.after == "") {
				t.Fatalf("unexpected result: %v", err)
			}
			if err != nil {
				c.after = c.before
			}
			if got, _ := os.ReadFile(path); string(got) != expand(c.after) {
				t.Fatalf("got %q, want %q", got, expand(c.after))
			}
		})
	}
}
