package testnet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/big"
	"path/filepath"
	"time"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/testnet/host"
	"github.com/coffer-network/coffer/testnet/icpnode"
)

const (
	icpFile = "icp.ledgers"
	// ICPBlockEvery is the time between blocks of the ICP ledger. The real ledger has a transfer every few seconds, and
	// a chain's time advances only with its blocks.
	ICPBlockEvery = 2 * time.Second

	// icpNobody is the anonymous principal. It receives the mints that produce those blocks.
	icpNobody = "2vxsx-fae"
)

// ICP is the testnet's Internet Computer, with the ICP ledger and token ledgers. Every testnet uses the same keys,
// which protect only test coins on loopback.
type ICP struct {
	URL string

	node   *icpnode.Node
	server *loopbackServer
	stop   context.CancelFunc
	done   chan error
}

// StartICP serves the emulated network on loopback. It resumes the ledgers that are stored in dir.
func StartICP(dir string, port int) (*ICP, error) {
	node, err := icpnode.New(icpnode.Config{Seed: []byte("coffer testnet"), Path: filepath.Join(dir, icpFile)})
	if err != nil {
		return nil, fmt.Errorf("start the Internet Computer: %w", err)
	}
	server, err := serveLoopback(port, node)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("serve the Internet Computer: %w", err), node.Close())
	}
	ctx, stop := context.WithCancel(context.Background())
	i := &ICP{URL: server.url, node: node, server: server, stop: stop, done: make(chan error, 1)}
	go func() { i.done <- i.tick(ctx) }()
	return i, nil
}

func (i *ICP) tick(ctx context.Context) (err error) {
	host.Until(ctx, ICPBlockEvery, func() bool {
		_, err = i.node.Fund(icpnode.ICP, icpNobody, 1)
		return err != nil
	})
	return err
}

// RootKey returns the DER-encoded key that verifies the network's certificates.
func (i *ICP) RootKey() []byte { return i.node.RootKey() }

// Fund mints base units to an account. token names the ledger's canister, or is empty for ICP.
// It returns the transfer's ID, which consists of the ledger and the block index.
func (i *ICP) Fund(token, account string, units uint64) (id string, err error) {
	token = cmp.Or(token, icpnode.ICP)
	block, err := i.node.Fund(token, account, units)
	if err != nil {
		return "", fmt.Errorf("fund %.80q: %w", account, err)
	}
	return fmt.Sprintf("%s/%d", token, block), nil
}

// Moves returns the transfer in each block of a token's ledger.
func (i *ICP) Moves(token string) []icpnode.Move { return i.node.Moves(token) }

// Balance returns the ICP balance of an account, which may be written in any of its formats.
func (i *ICP) Balance(account string) (uint64, error) {
	a, err := address.ParseICPAccount(account)
	sum := new(big.Int)
	for _, m := range i.Moves(icpnode.ICP) {
		if m.To == a.ID {
			sum.Add(sum, m.Amount)
		}
		if m.From == a.ID {
			sum.Sub(sum, new(big.Int).Add(m.Amount, m.Fee))
		}
	}
	return sum.Uint64(), err
}

// Stop stops the network and keeps its blocks on disk.
func (i *ICP) Stop(ctx context.Context) error {
	i.stop()
	return errors.Join(<-i.done, i.server.stop(ctx), i.node.Close())
}
