package testnet

import (
	"context"
	"errors"
	"io"
	"path/filepath"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/testnet/internal/demo"
)

// The results of the demos are declared and documented in package internal/demo.
type (
	Result  = demo.Result  // of the lending demo; the other results embed it
	Step    = demo.Step    // one step of a demo
	Insured = demo.Insured // of the insurance demo
	Bore    = demo.Bore    // what one party had before the theft and after the compensation
	Rekeyed = demo.Rekeyed // of the key rotation demo

	Reconciled = demo.Reconciled // of the networks demo
	Holding    = demo.Holding    // one asset in the ledger and on its chain
	Escrowed   = demo.Escrowed   // of the escrow demo
	Reimbursed = demo.Reimbursed // of the custodians demo
	Recovered  = demo.Recovered  // of the recovery demo
)

// Demo makes loans across the network's chains, checks every step on the chain nodes, and prints it to say.
func (n *Network) Demo(ctx context.Context, say io.Writer) (Result, error) {
	return runDemo(ctx, n, demo.Lending, say)
}

// DemoTheft has three of four operators steal the pools, and guardians pay the depositors from the external bonds.
func (n *Network) DemoTheft(ctx context.Context, say io.Writer) (Insured, error) {
	return runDemo(ctx, n, demo.Theft, say)
}

// DemoRekey rotates leaked keys under a running loan.
func (n *Network) DemoRekey(ctx context.Context, say io.Writer) (Rekeyed, error) {
	return runDemo(ctx, n, demo.Rekey, say)
}

// DemoNetworks borrows on a rollup, credits a deposit that was sent over the other network, and returns a stray token.
func (n *Network) DemoNetworks(ctx context.Context, say io.Writer) (Reconciled, error) {
	return runDemo(ctx, n, demo.Networks, say)
}

// DemoEscrow shows four endings of an escrow loan. It needs Options.Escrow, and leaves no node running.
func (n *Network) DemoEscrow(ctx context.Context, say io.Writer) (Escrowed, error) {
	return runDemo(ctx, n, demo.Escrow, say)
}

// DemoCustodians has two strangers hold a coin of the pool each. One defaults, and the other returns it.
func (n *Network) DemoCustodians(ctx context.Context, say io.Writer) (Reimbursed, error) {
	return runDemo(ctx, n, demo.Custodians, say)
}

// DemoRecovery deletes every node's data directory while payouts are in flight, and recovers the cluster.
func (n *Network) DemoRecovery(ctx context.Context, say io.Writer) (Recovered, error) {
	if !n.Backups {
		return Recovered{}, errors.New("the recovery demo deletes the nodes' data, and therefore requires Options.Backups")
	}
	return runDemo(ctx, n, demo.Recovery, say)
}

// MakeGuardians creates the guardians' keys that DemoTheft needs in Options.Guardians.
func MakeGuardians(dir string) (keys []string, err error) { return demo.MakeGuardians(dir) }

func runDemo[R any](ctx context.Context, n *Network, run func(context.Context, *demo.Network, io.Writer) (R, error), say io.Writer) (result R, _ error) {
	if n.Litecoin != nil {
		n.Progress.Say("This network lists Litecoin, but the demo does not use LTC.")
	}
	err := n.whileProgressing(ctx, func(ctx context.Context) (err error) {
		result, err = run(ctx, n.forDemo(), say)
		return err
	})
	return result, err
}

func (n *Network) forDemo() *demo.Network {
	d := &demo.Network{
		Dir: n.Dir, PassphraseFile: filepath.Join(n.Dir, passphraseFile), M: n.M, Built: n.Built, Genesis: n.Genesis,
		Nodes: n.Nodes, Venues: venueURLs(n.Prices.URL()), Bitcoin: n.Bitcoin, Ethereum: n.Ethereum,
		ChainURLs: n.chainURLs(), Fund: n.Fund, StartNode: n.StartNode,
		WaitReady: func(ctx context.Context) error { return n.until(ctx, "the nodes to accept requests", takesRequests) }, SetPrice: n.SetPrice,
		Price:   func(asset string) string { price, _ := n.Prices.Get(asset); return price },
		Recover: func(ctx context.Context) error { return n.Recover(ctx, nil) },
	}
	for _, g := range n.EscrowGuardians {
		d.EscrowGuardians = append(d.EscrowGuardians, g.Proc())
	}
	if n.Solana != nil {
		d.SolanaUSDC = n.Solana.Mint
	}
	if n.ICP != nil {
		d.ICPBalance = n.ICP.Balance
	}
	if len(n.Rollups) > 0 {
		d.Rollup, d.RollupName = n.Rollups[0], n.Rollups[0].Name
	}
	return d
}

// chainURLs returns the addresses of the running chain nodes other than Bitcoin's and Litecoin's, by chain.
func (n *Network) chainURLs() map[string]string {
	urls := map[string]string{ledger.Ethereum: n.Ethereum.URL()}
	if n.Solana != nil {
		urls[ledger.Solana] = n.Solana.URL
	}
	if n.ICP != nil {
		urls[ledger.ICP] = n.ICP.URL
	}
	for _, r := range n.Rollups {
		urls[r.Name] = r.URL()
	}
	return urls
}
