package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coffer-network/coffer/testnet/unit"
)

// The test binary can replace itself with a node that is confined as by a systemd unit.
func init() {
	if len(os.Args) > 3 && os.Args[1] == "under-the-unit" {
		fmt.Fprintln(os.Stderr, "confine:", become(os.Args[2], os.Args[3], os.Args[4:]))
		os.Exit(1)
	}
}

// units maps each node to its unit file: either the first release's, which an upgrade leaves in place, or today's.
var units = map[string]string{
	"node-1": "testnet/unit/testdata/6dae4d2.service", "node-2": "testnet/unit/testdata/6dae4d2.service",
	"node-3": "cmd/coffer/operator/coffer.service", "node-4": "cmd/coffer/operator/coffer.service",
}

// become replaces this process with program. A node receives its passphrase as a systemd credential instead of through
// a flag, with the file modes that different versions of systemd use.
func become(program, root string, args []string) error {
	env := os.Environ()
	if len(args) > 5 && args[0] == "node" && args[1] == "start" {
		dir, pass := args[3], args[5]
		text, err := os.ReadFile(filepath.Join(root, units[filepath.Base(dir)]))
		if err != nil {
			return err
		}
		secret, err := os.ReadFile(pass)
		if err != nil {
			return err
		}
		credentials := filepath.Join(filepath.Dir(dir), "credentials-"+filepath.Base(dir))
		mode := os.FileMode(0o440)
		if strings.Contains(dir, "node-2") || strings.Contains(dir, "node-4") {
			mode = 0o400
		}
		if err := os.MkdirAll(credentials, 0o700); err != nil {
			return err
		}
		file := filepath.Join(credentials, "coffer-passphrase")
		if _, err := os.Stat(file); err != nil { // An earlier start may have written it.
			if err := os.WriteFile(file, secret, 0o600); err != nil {
				return err
			}
		}
		if err := os.Chmod(file, mode); err != nil {
			return err
		}
		env = append(env, "CREDENTIALS_DIRECTORY="+credentials)
		args = slices.Concat(args[:4], args[6:])
		if err := unit.Confine(string(text)); err != nil {
			return err
		}
	}
	return syscall.Exec(program, append([]string{program}, args...), env)
}

// confined returns a wrapper for this program that runs each node under its unit.
func confined(t *testing.T) string {
	t.Helper()
	if !unit.Supported {
		return binary
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	script := filepath.Join(t.TempDir(), "coffer")
	text := fmt.Sprintf("#!/bin/sh\nexec '%s' under-the-unit '%s' '%s' \"$@\"\n", self, binary, root)
	if err := os.WriteFile(script, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
	return script
}

// lossAndReturn has node-4 lose its disk and come back from its backup.
func (c *change) lossAndReturn() {
	c.t.Helper()
	pass, file := filepath.Join(c.dir, "passphrase"), filepath.Join(c.dir, "node-4.backup")

	c.cli(0, "testnet", "stop", "node-4", "--dir", c.dir)
	c.run(&struct{}{}, nil, "node", "backup", "--dir", c.home(4), "--out", file, "--passphrase-file", pass, "--backup-passphrase-file", pass)
	if err := os.RemoveAll(c.home(4)); err != nil {
		c.t.Fatal(err)
	}
	c.step("node-4 has lost its disk")
	c.until("node-4 is not heard of", func() bool {
		restore := command(c.ctx, "node", "restore", "--dir", c.home(4), "--from", file, "--node", c.apis[1], "--passphrase-file", pass, "--backup-passphrase-file", pass)
		err := restore.Run()
		if err != nil && !strings.Contains(restore.err.String(), "is still running") {
			c.t.Fatalf("restore: %v\n%s", err, restore.err.String())
		}
		if err != nil {
			time.Sleep(3 * time.Second) // each try keeps a processor busy with the passphrase
		}
		return err == nil
	})
	c.cli(0, "testnet", "start", "node-4", "--dir", c.dir)
	c.step("node-4 is restored")
}
