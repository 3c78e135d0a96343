// Package demo holds the demos of coffer testnet --demo: [Lending], [Theft], [Rekey], [Networks], [Escrow], [Custodians] and
// [Recovery]. Each drives a running [Network], checks its steps on the chain nodes, prints them as they pass, and returns
// a result that prints a summary.
package demo

import (
	"context"
	"math/big"
	"path/filepath"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/testnet/internal/chainrpc"
	"github.com/coffer-network/coffer/testnet/internal/host"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/ethclient"
)

// Network describes a running testnet for the demos.
type Network struct {
	Dir            string
	PassphraseFile string    // unlocks the keystore of every node
	M              int       // the signing threshold
	Built          time.Time // when the chain nodes had been built; the demos' times count from it
	Genesis        ledger.Genesis
	Nodes          []*host.NodeProc
	Venues         []string // URLs of the price feed

	EscrowGuardians []*host.Proc
	Price           func(asset string) string
	SetPrice        func(asset, price string) error // for the members and the escrow guardians

	Bitcoin    Bitcoin
	Ethereum   Ethereum
	Rollup     Ethereum // the first rollup, or nil
	RollupName string
	ChainURLs  map[string]string // of the running chain nodes other than Bitcoin's and Litecoin's, by chain
	SolanaUSDC string            // the mint
	ICPBalance func(account string) (uint64, error)

	Fund      func(ctx context.Context, symbol, to string, units uint64) (string, error) // sends SOL, USDC or ICP
	StartNode func(ctx context.Context, i int, as ...string) error
	WaitReady func(context.Context) error // returns when every node accepts requests
	Recover   func(context.Context) error // recovers the stopped nodes from their backups and journals, and starts them
}

// Bitcoin is the Bitcoin node with its faucet.
type Bitcoin interface {
	RPC() chainrpc.Bitcoin
	Mine(ctx context.Context, n int) (height int64, err error)
	Fund(ctx context.Context, address string, sats int64) (txid string, err error)
}

// Ethereum is the Ethereum node with its faucet and its test token.
type Ethereum interface {
	Client() *ethclient.Client
	Token() common.Address
	TokenBalance(ctx context.Context, of common.Address) (*big.Int, error)
	BalanceOf(ctx context.Context, token, of common.Address) (*big.Int, error)
	SendStrayToken(ctx context.Context, to common.Address, units *big.Int) (token common.Address, err error)
	FundETH(ctx context.Context, to common.Address, wei *big.Int) (common.Hash, error)
	FundToken(ctx context.Context, to common.Address, units *big.Int) (common.Hash, error)
}

func (n *Network) nodeDir(i int) string { return filepath.Join(n.Dir, host.NodeName(i)) }

// finalBlocks returns the number of confirmations after which a Bitcoin transaction is final.
func (n *Network) finalBlocks() int {
	c, _ := n.Genesis.Listing().Chain(ledger.Bitcoin)
	return int(c.Final)
}

// pass has a quorum of the members vote for a proposal.
func (n *Network) pass(ctx context.Context, p client.Proposal) error {
	said, err := client.NewControl(n.nodeDir(0)).Propose(ctx, p)
	if err != nil {
		return err
	}
	for i := 1; i < n.Genesis.Epoch.Q(); i++ {
		err := host.Poll(ctx, func() (bool, error) {
			st, err := n.Nodes[i].Client.Status(ctx)
			return err == nil && st.Applied >= said.LogIndex, nil
		})
		if err != nil {
			return err
		}
		if _, err := client.NewControl(n.nodeDir(i)).Vote(ctx, said.Hash, true); err != nil {
			return err
		}
	}
	return nil
}
