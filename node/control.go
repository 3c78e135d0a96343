package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/internal/localsocket"
	"github.com/coffer-network/coffer/node/plan"
)

var _ api.Controller = (*backend)(nil)

// Say has a word of this member ordered and waits until this replica applied it.
func (n *backend) Say(ctx context.Context, kind ledger.Kind, body any) (api.Outcome, error) {
	r, err := n.voice.Send(ctx, plan.Statement{Kind: kind, Body: body})
	return n.outcome(r, err)
}

// VoteRules takes the operator's word on new rules: for them, or against.
func (n *backend) VoteRules(_ context.Context, in client.RulesWord) error {
	return n.rules.take(in)
}

// KeyShares lists what this node's keystore holds, and with audit checks each anew.
func (n *backend) KeyShares(ctx context.Context, audit bool) (client.KeyShares, error) {
	return n.keeper.List(ctx, audit)
}

// Backup seals this node's backup to a recipient, for a caller who knows the keystore's
// passphrase.
func (n *backend) Backup(recipient, proof string) error { return n.backups.SealTo(recipient, proof) }

// listenControl listens on dir's control socket, which its owner alone can open
// from the first moment: it is made in a directory that is his, given its mode,
// and moved. A socket that an earlier life left is replaced; the keystore is
// open, so no other node runs here.
func listenControl(dir string) (net.Listener, error) {
	name := filepath.Join(dir, client.ControlSocket)
	old, err := os.Lstat(name)
	switch {
	case err == nil && old.Mode().Type() != fs.ModeSocket:
		return nil, fmt.Errorf("%s already exists and is not a socket", name)
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return nil, err
	}
	private, err := os.MkdirTemp(dir, ".c") // mode 0700
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(private)
	l, err := localsocket.Listen(filepath.Join(private, "s"))
	if err != nil {
		return nil, fmt.Errorf("listen in %s: %w", dir, err)
	}
	err = os.Chmod(filepath.Join(private, "s"), 0o600)
	if err == nil {
		err = os.Rename(filepath.Join(private, "s"), name)
	}
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

// Ready returns what this node lacks in order to vote for a new chain or asset, or nil.
func (n *backend) Ready(ctx context.Context, a ledger.Addition) error {
	return config.Ready(ctx, n.settings.Config(), n.View(), a)
}
