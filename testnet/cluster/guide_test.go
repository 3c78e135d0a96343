package cluster

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// guide runs the program in docs/build/api.md as a developer would. It borrows against BTC from the faucet.
func (c *change) guide() {
	c.t.Helper()
	if _, err := exec.LookPath("npm"); err != nil && os.Getenv("CI") == "" {
		c.t.Log("SKIPPED: docs/build/api.md's program needs Node.js")
		return
	}
	folder := c.t.TempDir()
	writeFile(c.t, filepath.Join(folder, "loan.mjs"), guideProgram(c.t))
	install := exec.CommandContext(c.ctx, "npm", "install", "--no-audit", "--no-fund", "--ignore-scripts", "--silent", "ethers@6")
	install.Dir = folder
	if out, err := install.CombinedOutput(); err != nil {
		c.t.Fatalf("npm install: %v\n%s", err, out)
	}
	loan := exec.CommandContext(c.ctx, "node", "loan.mjs")
	loan.Dir, loan.Env = folder, append(os.Environ(), "COFFER_API="+c.apis[0])
	var wrong strings.Builder
	loan.Stderr = &wrong
	said, err := loan.StdoutPipe()
	if err != nil {
		c.t.Fatal(err)
	}
	if err := loan.Start(); err != nil {
		c.t.Fatal(err)
	}
	paid := false
	for lines := bufio.NewScanner(said); lines.Scan(); {
		if at, ok := strings.CutPrefix(lines.Text(), "send BTC to "); ok {
			c.cli(1, "testnet", "faucet", "BTC", at, "1", "--dir", c.dir)
			c.cli(1, "testnet", "mine", "6", "--dir", c.dir)
		}
		paid = paid || strings.HasPrefix(lines.Text(), "paid by ")
	}
	if err := loan.Wait(); err != nil || !paid {
		c.t.Fatalf("the program of docs/build/api.md: %v, paid: %v\n%s", err, paid, wrong.String())
	}
	c.step("a builder's first loan")
}

// guideProgram returns the first program in docs/build/api.md.
func guideProgram(t *testing.T) string {
	t.Helper()
	_, rest, _ := strings.Cut(readFile(t, "../../docs/build/api.md"), "```js\n")
	program, _, ok := strings.Cut(rest, "```\n")
	if !ok || !strings.Contains(program, "loan.outflow") {
		t.Fatal("docs/build/api.md begins with another program")
	}
	return program
}
