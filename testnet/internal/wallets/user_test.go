package wallets

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/testnet"
	"github.com/coffer-network/coffer/testnet/host"
)

// patiently makes a command of coffer wait, but give its own explanation before the test would kill it.
var patiently = "--timeout=" + (hangLimit - time.Minute).String()

// user runs programs in a home directory of their own. Any error ends the test.
type user struct {
	*testing.T
	ctx  context.Context
	net  *testnet.Network
	home string
	env  []string
}

func newUser(ctx context.Context, t *testing.T, net *testnet.Network) *user {
	home := t.TempDir()
	return &user{t, ctx, net, home, []string{"HOME=" + home, "PATH=" + os.Getenv("PATH"), "NODE_PATH=" + os.Getenv("NODE_PATH")}}
}

func (u *user) check(err error) {
	u.Helper()
	if err != nil {
		u.Fatal(errors.Join(context.Cause(u.ctx), err))
	}
}

// run returns a program's standard output. It never logs that output, which can contain a wallet's seed.
func (u *user) run(program string, args ...string) string {
	u.Helper()
	ctx, cancel := context.WithTimeout(u.ctx, hangLimit)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Env, cmd.Stderr, cmd.WaitDelay = u.home, u.env, &stderr, 10*time.Second
	out, err := cmd.Output()
	u.check(u.ctx.Err())
	if err != nil {
		u.Fatalf("%s %q: %v\n%s", program, args, err, &stderr)
	}
	if stderr.Len() > 0 {
		u.Log(&stderr)
	}
	return strings.TrimSpace(string(out))
}

func (u *user) coffer(args ...string) string {
	u.Helper()
	u.Log("coffer", strings.Join(args, " "))
	out := u.run(u.net.Self, append(args, "--api", u.net.Nodes[0].API)...)
	if !json.Valid([]byte(out)) {
		u.Log(out)
	}
	return out
}

func decode[T any](u *user, text string) (v T) {
	u.Helper()
	u.check(json.Unmarshal([]byte(text), &v))
	return v
}

func (u *user) read(path string) string {
	u.Helper()
	text, err := os.ReadFile(path)
	u.check(err)
	return string(text)
}

// write creates a file in the home directory, and returns its path.
func (u *user) write(name, text string) string {
	u.Helper()
	path := filepath.Join(u.home, name)
	u.check(os.MkdirAll(filepath.Dir(path), 0o700))
	u.check(os.WriteFile(path, []byte(text), 0o600))
	return path
}

func (u *user) await(what string, done func() bool) {
	u.Helper()
	ctx, cancel := context.WithTimeout(u.ctx, hangLimit)
	defer cancel()
	if !host.Until(ctx, time.Second, done) {
		u.Fatalf("wait for %s: %v", what, context.Cause(ctx))
	}
}

func (u *user) awaitAccount(id, what string, done func(*client.Account) bool) (a *client.Account) {
	u.Helper()
	u.await(what, func() bool {
		var err error
		a, err = u.net.Nodes[0].Client.Account(u.ctx, id)
		return err == nil && done(a)
	})
	return a
}

func (u *user) assertNoWalletFile() {
	u.check(filepath.WalkDir(u.home, func(path string, entry fs.DirEntry, _ error) error {
		if entry.Type().IsRegular() {
			if _, err := client.LoadWallet(path); err == nil {
				u.Errorf("coffer has created the wallet file %s", path)
			}
		}
		return nil
	}))
}
