package testnet

import (
	"context"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/testnet/internal/bench"
)

// The benchmarks and their results are declared and documented in package internal/bench.
type (
	SignBench      = bench.SignBench // measures threshold signatures
	SignFigures    = bench.SignFigures
	RequestBench   bench.RequestBench // compares the throughput of requests with etcd and rqlite
	RequestFigures = bench.RequestFigures
	RequestRow     = bench.RequestRow
	LimitBench     bench.LimitBench // measures one client's latencies while another exhausts the API's limits
	LimitFigures   = bench.LimitFigures
	Latencies      = bench.Latencies
	Latency        = bench.Latency
	IdleBench      bench.IdleBench // compares a node at rest with an earlier release
	IdleFigures    = bench.IdleFigures
	IdleNode       = bench.IdleNode
)

// Run starts a network and measures it and the other systems in turn.
func (b RequestBench) Run(ctx context.Context) (RequestFigures, error) {
	return bench.RequestBench(b).Run(ctx, benchTestnet{Self: b.Self, Progress: b.Progress, Log: b.Log})
}

// Run fails if a call of the ordinary client is rejected, or if one of its payouts is not signed.
func (b LimitBench) Run(ctx context.Context) (LimitFigures, error) {
	return bench.LimitBench(b).Run(ctx, benchTestnet{Self: b.Self, Progress: b.Progress, Log: b.Log})
}

// Run starts a network of this program and one of the earlier release, and measures both at the same time.
func (b IdleBench) Run(ctx context.Context) (IdleFigures, error) {
	return bench.IdleBench(b).Run(ctx, benchTestnet{})
}

// benchTestnet implements [bench.Testnet].
type benchTestnet Options

func (o benchTestnet) Start(ctx context.Context, dir string, n, m, f int) (*bench.Network, error) {
	o.Dir, o.N, o.M, o.F, o.Chains = dir, n, m, f, []string{ledger.Bitcoin, ledger.Ethereum}
	net, err := Start(ctx, Options(o))
	if err != nil {
		return nil, err
	}
	return &bench.Network{Genesis: net.Genesis, Nodes: net.Nodes, Procs: net.procs(), Stop: net.Stop}, nil
}

func (benchTestnet) APIs(dir string) ([]string, error) { return APIs(dir) }

func (benchTestnet) Faucet(ctx context.Context, dir, asset, address, amount string) error {
	control, err := DialControl(dir)
	if err == nil {
		_, err = control.Faucet(ctx, FaucetRequest{Asset: asset, Address: address, Amount: amount})
	}
	return err
}
