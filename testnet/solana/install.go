// Package solana provides the testnet's Solana node, which is a Node.js program, and installs it in
// the user's cache directory. The comment at the top of node.mjs explains which parts are real and
// which are emulated.
package solana

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	_ "embed"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/testnet/internal/chainrpc"
)

var (
	//go:embed package.json
	manifest string
	//go:embed package-lock.json
	lock string
	//go:embed node.mjs
	program string
)

// ErrNoNode means that Node.js or npm is missing, or that Node.js is too old.
var ErrNoNode = errors.New("the Solana node needs Node.js 20 or later with npm")

const leastNode = 20 // the lowest major version on which LiteSVM runs

// Command returns the path of Node.js and of the script that it must run, and installs the script if needed. The
// comment at the top of node.mjs lists the further arguments.
func Command(ctx context.Context) (node, script string, err error) {
	if node, err = exec.LookPath("node"); err != nil {
		return "", "", ErrNoNode
	}
	version, err := exec.CommandContext(ctx, node, "--version").Output()
	var major int
	if _, e := fmt.Sscanf(string(version), "v%d.", &major); err != nil || e != nil || major < leastNode {
		return "", "", fmt.Errorf("%w, and %s is %.20q", ErrNoNode, node, bytes.TrimSpace(version))
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", "", err
	}
	dir := filepath.Join(cache, "coffer", "solana-"+short(manifest+lock))
	if _, err := os.Stat(dir); err != nil {
		if err := install(ctx, dir); err != nil {
			return "", "", fmt.Errorf("install the Solana node: %w", err)
		}
	}
	script = filepath.Join(dir, "node-"+short(program)+".mjs")
	if _, err := os.Stat(script); err == nil {
		return node, script, nil
	}
	if err := atomicfile.Write(script, []byte(program)); err != nil {
		return "", "", fmt.Errorf("install the Solana node: %w", err)
	}
	return node, script, nil
}

func short(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:6])
}

// Start runs a node for one test, with the arguments that node.mjs lists. stop kills it.
func Start(ctx context.Context, args ...string) (url string, stop func(), err error) {
	node, script, err := Command(ctx)
	if err != nil {
		return "", nil, err
	}
	cmd := exec.Command(node, append([]string{script, "--tied"}, args...)...)
	cmd.Stderr = os.Stderr
	if _, err := cmd.StdinPipe(); err != nil { // The pipe closes however this process ends.
		return "", nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return "", nil, err
	}
	if err := cmd.Start(); err != nil {
		return "", nil, err
	}
	stop = func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}
	line, err := bufio.NewReader(out).ReadString('\n')
	port, ok := strings.CutPrefix(strings.TrimSpace(line), "listening on ")
	if !ok {
		stop()
		return "", nil, fmt.Errorf("the Solana node said %q: %w", line, err)
	}
	return "http://127.0.0.1:" + port, stop, nil
}

// Archive returns the URL at which the node at url serves its whole history, without a rate limit
// and without a lagging replica. It is for audits of what happened on the chain, not for adapters.
func Archive(url string) string { return strings.TrimSuffix(url, "/") + "/archive" }

// Call calls a JSON-RPC method of the node at url and decodes the result into out.
func Call(ctx context.Context, url string, out any, method string, params ...any) error {
	return chainrpc.CallSolana(ctx, url, out, method, params...)
}

// install runs npm in a temporary directory and then renames that to dir. If several processes install at once, the
// first rename wins.
func install(ctx context.Context, dir string) error {
	npm, err := exec.LookPath("npm")
	if err != nil {
		return ErrNoNode
	}
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		return err
	}
	work, err := os.MkdirTemp(filepath.Dir(dir), "solana-new-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(work) }()
	for name, text := range map[string]string{"package.json": manifest, "package-lock.json": lock} {
		if err := os.WriteFile(filepath.Join(work, name), []byte(text), 0o644); err != nil {
			return err
		}
	}
	cmd := exec.CommandContext(ctx, npm, "ci", "--ignore-scripts", "--no-audit", "--no-fund", "--silent")
	cmd.Dir = work
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("npm: %w: %.500s", err, out)
	}
	if err := os.Rename(work, dir); err != nil {
		if _, there := os.Stat(dir); there != nil {
			return err
		}
	}
	return nil
}
