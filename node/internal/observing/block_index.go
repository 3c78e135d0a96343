package observing

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/internal/atomicfile"
)

// A chain's index of recent blocks is saved only when its follower stops. Bitcoin's takes about 45 MB, so saving it
// with each cursor would cost far more than downloading the blocks once after a crash.

func (n *Observer) indexPath(chain string) string { return filepath.Join(n.dir, "block-index-"+chain) }

func (n *Observer) loadIndex(chain string, index chains.BlockIndex) {
	data, err := os.ReadFile(n.indexPath(chain))
	if err == nil {
		err = index.UnmarshalBinary(data)
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		n.Log().Info("starting without the saved index of recent blocks", slog.String("chain", chain), slog.Any("err", err))
	}
}

func (n *Observer) saveIndex(chain string, index chains.BlockIndex) {
	data, err := index.MarshalBinary()
	if err == nil {
		err = atomicfile.Write(n.indexPath(chain), data)
	}
	if err != nil {
		n.Log().Warn("cannot save the index of recent blocks", slog.String("chain", chain), slog.Any("err", err))
	}
}
