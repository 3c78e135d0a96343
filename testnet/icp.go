package testnet

import (
	"context"
	"errors"
	"fmt"
	"math/big"
	"path/filepath"
	"time"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/testnet/icpnode"
)

const (
	icpFile = "icp.ledgers"
	// ICPBlockEvery: the real ledger has a transfer every few seconds, and a chain without blocks has no time.
	ICPBlockEvery = 2 * time.Second

	// icpNobody is the anonymous principal, to whom the blocks between transfers go.
	icpNobody = "2vxsx-fae"
)

// ICP is the testnet's Internet Computer, with its ledgers of ICP and of a token. Its keys are the same on each
// testnet: they guard play money on loopback.
type ICP struct {
	URL string

	node   *icpnode.Node
	server *loopbackServer
	stop   context.CancelFunc
	done   chan error
}

// StartICP serves the network on loopback, as Dir has it.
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

func (i *ICP) tick(ctx context.Context) error {
	every := time.NewTicker(ICPBlockEvery)
	defer every.Stop()
	for {
		if _, err := i.node.Fund(icpnode.ICP, icpNobody, 1); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-every.C:
		}
	}
}

// RootKey vouches for the network, in DER.
func (i *ICP) RootKey() []byte { return i.node.RootKey() }

// Fund gives an account base units of ICP, or of the token whose ledger is named.
func (i *ICP) Fund(token, account string, units uint64) error {
	_, err := i.send(token, account, units)
	return err
}

// send is Fund. It returns the transfer's ID, which consists of the ledger and the block index.
func (i *ICP) send(token, account string, units uint64) (id string, err error) {
	if token == "" {
		token = icpnode.ICP
	}
	block, err := i.node.Fund(token, account, units)
	if err != nil {
		return "", fmt.Errorf("fund %.80q: %w", account, err)
	}
	return fmt.Sprintf("%s/%d", token, block), nil
}

// Moves are what the blocks of a token's ledger say, as the node has them.
func (i *ICP) Moves(token string) []icpnode.Move { return i.node.Moves(token) }

// Balance is what an account has of ICP, in any of its forms.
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

// Stop ends the network; its blocks stay.
func (i *ICP) Stop(ctx context.Context) error {
	i.stop()
	return errors.Join(<-i.done, i.server.stop(ctx), i.node.Close())
}
