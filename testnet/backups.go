package testnet

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"

	"filippo.io/age"
	"golang.org/x/sync/errgroup"

	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/testnet/host"
)

// backupKeyFile decrypts the backups of every node.
const backupKeyFile = "backup.key"

func (n *Network) backupDir(i int) string { return filepath.Join(n.Dir, "backups", host.NodeName(i)) }

// configureBackups gives each stopped node automatic backups, and a journal unless it has one.
func (n *Network) configureBackups(nodes int) error {
	key, err := n.backupKey()
	if err != nil {
		return err
	}
	for i := range nodes {
		c, err := config.Load(n.NodeDir(i))
		if err != nil {
			return err
		}
		c.BackupTo.Folder, c.BackupTo.Recipients = n.backupDir(i), []string{key.Recipient().String()}
		if c.BackupTo.Journal == "" {
			c.BackupTo.Journal = filepath.Join(n.Dir, "journals", host.NodeName(i))
			err = os.MkdirAll(c.BackupTo.Journal, 0o700)
		}
		if err := errors.Join(err, os.MkdirAll(c.BackupTo.Folder, 0o700), c.Save()); err != nil {
			return err
		}
	}
	return nil
}

func (n *Network) backupKey() (*age.X25519Identity, error) {
	path := filepath.Join(n.Dir, backupKeyFile)
	text, err := os.ReadFile(path)
	if err == nil {
		return age.ParseX25519Identity(string(bytes.TrimSpace(text)))
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	key, err := age.GenerateX25519Identity()
	if err != nil {
		return nil, err
	}
	return key, writeFile(path, []byte(key.String()+"\n"))
}

// Recover runs "coffer node recover" for all nodes at once, and then starts them. The nodes must be stopped. One that
// has lost its data is restored from its newest backup, which requires Options.Backups. flags holds further arguments
// by the index of the node.
func (n *Network) Recover(ctx context.Context, flags map[int][]string) error {
	for _, step := range []func(context.Context, int) error{
		func(ctx context.Context, i int) error { return n.recoverNode(ctx, i, flags[i]) },
		func(ctx context.Context, i int) error { return n.StartNode(ctx, i) },
	} {
		operators, ctx := errgroup.WithContext(ctx)
		for i := range n.Nodes {
			operators.Go(func() error { return step(ctx, i) })
		}
		if err := operators.Wait(); err != nil {
			return err
		}
	}
	return nil
}

func (n *Network) recoverNode(ctx context.Context, i int, flags []string) error {
	args := slices.Concat([]string{"node", "recover", "--dir", n.NodeDir(i), "--passphrase-file", n.PassphraseFile(), "--yes"}, flags)
	if _, err := datadir.LoadGenesis(n.NodeDir(i)); err != nil {
		backups, _ := fs.Glob(os.DirFS(n.backupDir(i)), "*.backup") // The pattern is valid, and the names sort by time.
		if len(backups) == 0 {
			return fmt.Errorf("%s has no backup in %s", host.NodeName(i), n.backupDir(i))
		}
		args = append(args, "--from", filepath.Join(n.backupDir(i), slices.Max(backups)), "--identity-file", filepath.Join(n.Dir, backupKeyFile))
	}
	log, err := os.OpenFile(filepath.Join(n.Dir, "logs", host.NodeName(i)+"-recover.log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	path, args := n.Place.command(i, n.Self, args)
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = log, log, host.ChildAttributes()
	runtime.LockOSThread() // The child is killed when the thread that started it ends.
	defer runtime.UnlockOSThread()
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("recover %s: %w; log: %s", host.NodeName(i), errors.Join(ctx.Err(), err), log.Name())
	}
	return nil
}
