package insurance

import (
	"io"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/node/guardian"
)

func TestGuardianInitAddsALitecoinNode(t *testing.T) {
	dir := t.TempDir()
	for _, flags := range [][]string{
		{"--watch-only", "--genesis", strings.Repeat("ab", 32), "--node", "127.0.0.1:1", "--bitcoin", "127.0.0.1:2", "--cookie-file", "bitcoin"},
		{"--litecoin", "127.0.0.1:3"},
		{"--litecoin-cookie-file", "litecoin"},
	} {
		cmd := newGuardianInitCmd()
		cmd.SetOut(io.Discard)
		cmd.SetArgs(append(flags, "--dir", dir))
		if err := cmd.ExecuteContext(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	g, err := guardian.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	if g.Litecoin != "http://127.0.0.1:3" || g.LitecoinCookie != "litecoin" || g.Cookie != "bitcoin" {
		t.Errorf("the settings are %+v", g.Settings)
	}
}
