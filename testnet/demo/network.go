// Package demo holds the demos of coffer testnet --demo: [Lending], [Theft], [Rekey], [Networks], [Escrow], [Custodians] and
// [Recovery]. Each drives a running [testnet.Network], checks its steps on the chain nodes, prints them as they pass, and returns
// a result that prints a summary.
package demo

import (
	"context"
	"io"
	"math/big"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/testnet"
	"github.com/coffer-network/coffer/testnet/host"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/ethclient"
)

// evmNode is the node of Ethereum or of a rollup, with its faucet and its test token.
type evmNode interface {
	Client() *ethclient.Client
	Token() common.Address
	TokenBalance(ctx context.Context, of common.Address) (*big.Int, error)
	FundETH(ctx context.Context, to common.Address, wei *big.Int) (common.Hash, error)
	FundToken(ctx context.Context, to common.Address, units *big.Int) (common.Hash, error)
}

// newDemo begins a run that prints its steps to say and records them in result.
func newDemo(n *testnet.Network, say io.Writer, result *Result) *demo {
	if n.Litecoin != nil {
		n.Progress.Say("This network lists Litecoin, but the demo does not use LTC.")
	}
	*result = Result{Steps: []Step{}, FinalSeconds: map[string]float64{}, ReadySeconds: time.Since(n.Built).Seconds()}
	return &demo{Network: n, evm: n.Ethereum, say: say, result: result}
}

// perform calls run until it ends or stops making progress, and completes the result.
func (d *demo) perform(ctx context.Context, run func(context.Context) error) error {
	err := d.WhileProgressing(ctx, run)
	d.result.OK, d.result.TotalSeconds = err == nil, time.Since(d.Built).Seconds()
	return err
}

// bitcoinPrice returns the price that the members' venues quote, in dollars.
func (d *demo) bitcoinPrice() string {
	price, _ := d.Prices.Get("BTC")
	return price
}

// finalBlocks returns the number of confirmations after which a Bitcoin transaction is final.
func (d *demo) finalBlocks() int {
	c, _ := d.Genesis.Listing().Chain(ledger.Bitcoin)
	return int(c.Final)
}

// pass has a quorum of the members vote for a proposal.
func (d *demo) pass(ctx context.Context, p client.Proposal) error {
	said, err := client.NewControl(d.NodeDir(0)).Propose(ctx, p)
	if err != nil {
		return err
	}
	for i := 1; i < d.Genesis.Epoch.Q(); i++ {
		err := host.Poll(ctx, func() (bool, error) {
			st, err := d.Nodes[i].Client.Status(ctx)
			return err == nil && st.Applied >= said.LogIndex, nil
		})
		if err != nil {
			return err
		}
		if _, err := client.NewControl(d.NodeDir(i)).Vote(ctx, said.Hash, true); err != nil {
			return err
		}
	}
	return nil
}
