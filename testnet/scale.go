package testnet

import (
	"context"

	"github.com/coffer-network/coffer/testnet/internal/bench"
)

// The benchmark of coffer bench scale and its results are declared and documented in package internal/bench.
type (
	ScaleBench     bench.ScaleBench // measures how a cluster's cost grows with its accounts, payouts and members
	ScaleCommittee = bench.Committee
	ScaleFigures   = bench.ScaleFigures
)

// Check returns an error if the sizes cannot be measured.
func (b ScaleBench) Check() error { return bench.ScaleBench(b).Check() }

// Run continues after a measurement has failed, and records the failure in the figures.
func (b ScaleBench) Run(ctx context.Context) (ScaleFigures, error) {
	return bench.ScaleBench(b).Run(ctx, b.start)
}

func (b ScaleBench) start(ctx context.Context, dir string, n, m, f int, chains []string) (*bench.ScaleNetwork, error) {
	o := Options{Dir: dir, N: n, M: m, F: f, Chains: chains, Self: b.Self, Progress: b.Progress, Log: b.Log}
	net, err := Start(ctx, o)
	if err != nil {
		return nil, err
	}
	s := &bench.ScaleNetwork{
		Network:   bench.Network{Genesis: net.Genesis, Nodes: net.Nodes, Procs: net.procs(), Stop: net.Stop},
		StartNode: func(ctx context.Context, i int) error { return net.StartNode(ctx, i) },
		Faucet: func(ctx context.Context, asset, address, amount string) error {
			_, err := net.control.faucet(ctx, FaucetRequest{Asset: asset, Address: address, Amount: amount})
			return err
		},
		Bitcoin: net.Bitcoin.RPC(), Ethereum: net.Ethereum.Client(),
	}
	if net.Solana != nil {
		s.SolanaURL = net.Solana.URL
	}
	if net.ICP != nil {
		s.ICPBalance = net.ICP.Balance
	}
	return s, nil
}
