package cluster

import (
	"os"
	"path/filepath"
)

// trustLoopbackProxy gives the stopped nodes of an older release's testnet the setting that a new one has.
func (c *change) trustLoopbackProxy() {
	c.t.Helper()
	files, err := filepath.Glob(filepath.Join(c.dir, "node-*", "node.toml"))
	if err != nil {
		c.t.Fatal(err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err == nil {
			err = os.WriteFile(file, append([]byte("proxies = ['127.0.0.1']\n"), text...), 0o600)
		}
		if err != nil {
			c.t.Fatal(err)
		}
	}
}

// withstandsAGreedyClient checks that one client is answered, and its payouts are signed, while another exhausts its limits.
func (c *change) withstandsAGreedyClient() {
	c.t.Helper()
	bench := command(c.ctx, "bench", "limits", "--dir", c.dir, "--duration", "5s")
	if err := bench.Run(); err != nil {
		c.t.Fatalf("coffer bench limits: %v\n%s%s", err, bench.err.String(), logs(c.dir))
	}
	c.step("one client is served beside a greedy one\n" + bench.out.String())
}
