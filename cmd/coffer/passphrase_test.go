package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/node"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// A backup leaves the machine, so its passphrase must be long. A keystore still opens with a short
// passphrase that an earlier release accepted.
func TestNewPassphrasesAreLong(t *testing.T) {
	dir := t.TempDir()
	short := filepath.Join(dir, "short")
	writeFile(t, short, "hunter2\n")
	n1 := filepath.Join(dir, "n1")
	if _, err := nodeCmd(t, "init", "--dir", n1, "--passphrase-file", short); err != nil {
		t.Fatal(err)
	}
	_, err := nodeCmd(t, "backup", "--dir", n1, "--out", filepath.Join(dir, "b"), "--passphrase-file", short, "--backup-passphrase-file", short)
	if err == nil || !strings.Contains(err.Error(), "7 bytes; use at least 12, because anyone with a copy") {
		t.Errorf("a backup took 7 bytes, or gave no reason: %v", err)
	}

	// After the change, only the new passphrase opens the keystore.
	long := filepath.Join(dir, "long")
	writeFile(t, long, "correct horse battery\n")
	change := func(old, next string) error {
		_, err := nodeCmd(t, "passphrase", "--dir", n1, "--passphrase-file", old, "--new-passphrase-file", next)
		return err
	}
	if err := change(short, short); err == nil || !strings.Contains(err.Error(), "use at least 12") {
		t.Errorf("a new passphrase of 7 bytes: %v", err)
	}
	if err := change(short, long); err != nil {
		t.Fatal(err)
	}
	if err := change(short, long); cli.ExitCode(t.Context(), err) != cli.ExitPassphrase {
		t.Errorf("the old passphrase still opens: %v", err)
	}
}

func TestEveryPassphraseFileHasACommand(t *testing.T) {
	found := 0
	var visit func(*cobra.Command)
	visit = func(cmd *cobra.Command) {
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if prefix, ok := strings.CutSuffix(f.Name, "passphrase-file"); ok {
				if found++; cmd.Flags().Lookup(prefix+"passphrase-command") == nil {
					t.Errorf("%s has --%s, but no command", cmd.CommandPath(), f.Name)
				}
			}
		})
		for _, child := range cmd.Commands() {
			visit(child)
		}
	}
	if visit(newRootCmd()); found < 10 {
		t.Errorf("found only %d flags", found)
	}
}

func TestPassphraseCommand(t *testing.T) {
	dir, file := t.TempDir(), filepath.Join(t.TempDir(), "my passphrase")
	writeFile(t, file, "correct horse battery\n")
	command := "cat '" + file + "'"
	if _, err := nodeCmd(t, "init", "--dir", dir, "--passphrase-command", "sh -c 'echo different in process $$'"); err == nil || !strings.Contains(err.Error(), "a different passphrase") {
		t.Fatalf("a command whose output varies: %v", err)
	}
	if _, err := nodeCmd(t, "init", "--dir", dir, "--passphrase-command", command, "--passphrase-file", file); cli.ExitCode(t.Context(), err) != cli.ExitUsage {
		t.Fatalf("both a command and a file: %v", err)
	}
	if _, err := nodeCmd(t, "init", "--dir", dir, "--passphrase-command", command); err != nil {
		t.Fatal(err)
	}
	if err := node.CheckPassphrase(dir, []byte("correct horse battery")); err != nil {
		t.Errorf("the command's output does not open the keystore: %v", err)
	}
	saveGenesis(t, dir, testGenesis())
	if _, err := nodeCmd(t, "start", "--check", "--dir", dir, "--passphrase-command", "echo wrong"); cli.ExitCode(t.Context(), err) != cli.ExitPassphrase {
		t.Errorf("--check with a wrong passphrase: %v", err)
	}
}

func TestRepeatingTheGuideKeepsThePassphrase(t *testing.T) {
	for _, page := range []string{"operate/setup.md", "operate/committee.md"} {
		line := regexp.MustCompile(`(?m)^.*urandom.*> pass.*$`).Find(must(os.ReadFile("../../docs/" + page)))
		dir := t.TempDir()
		run := func() []byte {
			cmd := exec.Command("sh", "-c", string(line))
			cmd.Dir = dir
			_ = cmd.Run() // A refusal to overwrite is the desired result.
			return must(os.ReadFile(filepath.Join(dir, "pass")))
		}
		must(node.InitDrawn(dir, run()))
		if err := node.CheckPassphrase(dir, run()); err != nil {
			t.Errorf("%s: after the block is repeated: %v", page, err)
		}
	}
}
