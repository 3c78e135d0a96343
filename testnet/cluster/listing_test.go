package cluster

import (
	"context"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/testnet"
)

// takesICP adds the Internet Computer to a running network with the file that the manual shows, without restarting a
// node. An existing account supplies ICP, and the returned function borrows BTC against it.
func (c *change) takesICP() (lent func()) {
	c.t.Helper()
	t := c.t
	mine := c.cli(0, "account", "--with", "eth")["id"].(string)
	genesis, err := os.ReadFile(filepath.Join(c.home(1), "genesis.cbor"))
	if err != nil {
		t.Fatal(err)
	}

	icp, err := testnet.StartICP(t.TempDir(), freePort(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = icp.Stop(context.WithoutCancel(c.ctx)) })
	_, form, _ := strings.Cut(readFile(t, "../../docs/operate/committee.md"), "```toml\n")
	form, _, _ = strings.Cut(form, "```")
	form = strings.NewReplacer("icp:mainnet", "icp:test", "Start = 38_000_000", fmt.Sprintf("RootKey = '%s'\nStart = 0", hex.EncodeToString(icp.RootKey()))).Replace(form)
	file := filepath.Join(t.TempDir(), "icp.toml")
	writeFile(t, file, form)

	early := commandOf(c.ctx, binary, "vote", "chain", file, "--text", "too early", "--dir", c.home(1))
	if err := early.Run(); err == nil || !strings.Contains(early.err.String(), "no endpoint for chain icp") {
		t.Errorf("a vote of a node without an endpoint: %v\n%s", err, early.err.String())
	}
	endpoint := func(i int) {
		t.Helper()
		f, err := os.OpenFile(filepath.Join(c.home(i), "node.toml"), os.O_APPEND|os.O_WRONLY, 0)
		if err == nil {
			_, err = fmt.Fprintf(f, "\n[[chain]]\nname = 'icp'\nurl = '%s'\n", icp.URL)
		}
		if err != nil || f.Close() != nil {
			t.Fatal(err)
		}
		var r map[string]any
		c.run(&r, nil, "node", "reload", "--dir", c.home(i))
	}
	for i := 1; i <= 3; i++ {
		endpoint(i)
	}
	c.vote([]int{1, 2, 3}, "chain", file, "--text", "ICP is wanted")
	c.vote([]int{2, 3, 1}, "asset", file, "--text", "ICP is wanted")
	c.step("voted")
	lacks := func() bool {
		return slices.ContainsFunc(c.status(0).Needs, func(n client.Need) bool {
			return strings.Contains(n.What, "chain icp") && strings.Contains(n.What, "on node-4.")
		})
	}
	c.until("the status names who does not read the chain", lacks)
	endpoint(4)
	c.until("everybody reads the chain", func() bool { return c.status(0).Member != "" && !lacks() })
	c.step("the Internet Computer is followed")

	var to string
	c.until("an old account has an address there", func() bool {
		cmd := commandOf(c.ctx, binary, "deposit-address", "icp", "--with", "eth")
		cmd.Env = append(os.Environ(), c.user(1)...)
		to = ""
		if cmd.Run() == nil {
			to = c.cli(1, "deposit-address", "icp", "--with", "eth")["address"].(string)
		}
		return to != ""
	})
	if _, err := icp.Fund("", to, 1_000_00000000); err != nil {
		t.Fatal(err)
	}
	c.until("ICP are collateral", func() bool {
		a, err := c.at[1].Account(c.ctx, mine)
		return err == nil && slices.ContainsFunc(a.Health.Positions, func(p client.Position) bool { return p.Pool == "icp" && p.Collateral != "0" })
	})
	c.step("1,000 ICP are collateral")
	if now := c.vaults(0); slices.ContainsFunc(c.vaults0, func(old string) bool { return !slices.Contains(now, old) }) {
		t.Errorf("addresses changed: %v, were %v", now, c.vaults0)
	}
	if now, err := os.ReadFile(filepath.Join(c.home(1), "genesis.cbor")); err != nil || !slices.Equal(now, genesis) {
		t.Errorf("the genesis changed: %v", err)
	}
	return func() {
		t.Helper()
		c.cli(1, "borrow", "0.02", "btc", "--to", "bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080", "--with", "eth", "--yes", "--until-paid", "--timeout", "4m")
		c.step("0.02 BTC are lent against them")
	}
}
