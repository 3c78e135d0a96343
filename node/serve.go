package node

import (
	"context"
	"crypto/ed25519"
	"errors"
	"log/slog"
	"os"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/tss/keystore"
)

// Serve runs an opened node until ctx ends or the node must stop, and then closes it. Each signal
// reloads node.toml. When consensus rewinds the log, the node is opened again within the process.
// The keystore stays open meanwhile, so that the passphrase is not needed again.
func Serve(ctx context.Context, n *Node, g ledger.Genesis, log *slog.Logger, reloads <-chan os.Signal) error {
	for {
		running, stop := context.WithCancel(ctx)
		go n.ReloadAt(running, reloads)
		err := n.Run(running)
		stop()
		if !errors.Is(err, consensus.ErrRewind) || ctx.Err() != nil {
			return errors.Join(err, n.Close())
		}
		n.log.Warn("restarting the node", slog.Any("reason", err))
		if n, err = n.reopen(g, log); err != nil {
			return err
		}
	}
}

func (n *Node) reopen(g ledger.Genesis, log *slog.Logger) (*Node, error) {
	cfg, keys, key := n.settings.Config(), n.keys, n.key
	if err := n.closeAllButKeys(); err != nil {
		return nil, errors.Join(err, keys.Close())
	}
	taken := false
	next, err := open(cfg, g, log, func() (*keystore.Keystore, ed25519.PrivateKey, error) {
		taken = true
		return keys, key, nil
	})
	if !taken {
		err = errors.Join(err, keys.Close())
	}
	return next, err
}
