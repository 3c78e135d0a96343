package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/node"
)

// coffer node start --check shows no password in either output format. It reports an unreachable chain
// node without failing, because systemd runs it before each start, when that node may still be starting.
func TestStartCheck(t *testing.T) {
	dir := t.TempDir()
	id, err := node.InitDrawn(dir, []byte("correct horse"))
	if err != nil {
		t.Fatal(err)
	}
	g := testGenesis()
	g.Epoch.Members[3].ID, g.Epoch.Members[3].Addr = id, "/ip4/127.0.0.1/tcp/7101"
	saveGenesis(t, dir, g)
	writeFile(t, filepath.Join(dir, "node.toml"), `
listen = "/ip4/127.0.0.1/tcp/7102"
api = "127.0.0.1:0"
[[chain]]
name = "eth"
url = "http://us:hunter2@127.0.0.1:1"
`)
	for _, x := range []struct {
		args []string
		want []string
	}{
		{nil, []string{"endpoint eth http://127.0.0.1:1: NOT USABLE NOW: the chain node is unreachable", "warning  the genesis gives this node's address as /ip4/127.0.0.1/tcp/7101"}},
		{[]string{"--offline"}, []string{"endpoint eth http://127.0.0.1:1: not checked"}},
		{[]string{"--json"}, []string{`"error":"the chain node is unreachable"`, `"ok":true`}},
	} {
		out, err := combined(t.Context(), append([]string{"node", "start", "--check", "--dir", dir}, x.args...)...)
		if err != nil {
			t.Fatalf("%v: %v\n%s", x.args, err, out)
		}
		for _, want := range x.want {
			if !strings.Contains(out, want) {
				t.Errorf("%v: want %q in\n%s", x.args, want, out)
			}
		}
		if strings.Contains(out, "hunter2") {
			t.Errorf("%v: shows the password:\n%s", x.args, out)
		}
	}
}
