package testnet

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"time"

	"github.com/coffer-network/coffer/testnet/host"
	"github.com/coffer-network/coffer/testnet/solana"
)

// SolanaBlockEvery is the duration of a slot, as on the real chain.
const SolanaBlockEvery = 200 * time.Millisecond

// solanaRate is how many calls of one method the node answers in ten seconds. A public endpoint
// allows each client 40. Here all members and the faucet share one allowance.
const solanaRate = "1000"

// Solana is the testnet's Solana node with its faucet.
type Solana struct {
	*host.Proc
	URL  string
	Mint string // of the faucet's token, which has 6 decimals like USDC
}

// StartSolana starts the node on loopback and resumes the chain that is stored in dir. It returns solana.ErrNoNode if
// Node.js is missing, in which case a testnet can run without this chain.
func StartSolana(ctx context.Context, dir string, port int) (*Solana, error) {
	node, script, err := solana.Command(ctx)
	if err != nil {
		return nil, fmt.Errorf("start solana: %w", err)
	}
	if dir, err = filepath.Abs(dir); err != nil { // The node has another working directory.
		return nil, fmt.Errorf("start solana: %w", err)
	}
	s := &Solana{URL: "http://" + host.Loopback(port)}
	s.Proc, err = host.StartProc(ctx, host.ProcConfig{
		Name: "solana", Path: node, Dir: dir,
		Args:  []string{script, "--port", strconv.Itoa(port), "--slot", strconv.FormatInt(SolanaBlockEvery.Milliseconds(), 10), "--rate", solanaRate, "--state", filepath.Join(dir, "solana")},
		Ready: func(ctx context.Context) error { return solana.Call(ctx, s.URL, &s.Mint, "faucet_mint") },
	})
	if err != nil {
		return nil, err
	}
	return s, nil
}

// Fund sends lamports, or base units of the token if mint is set, and waits until a block includes the transfer.
// It returns the transaction's signature.
func (s *Solana) Fund(ctx context.Context, mint, to string, units uint64) (id string, err error) {
	method := "requestAirdrop"
	if mint != "" {
		method = "faucet_token"
	}
	if mint != "" && mint != s.Mint {
		return "", fmt.Errorf("the faucet has no token %.50q", mint)
	}
	if err := solana.Call(ctx, s.URL, &id, method, to, units); err != nil {
		return "", fmt.Errorf("fund %.50q: %w", to, err)
	}
	ctx, cancel := context.WithTimeout(ctx, inclusionTimeout)
	defer cancel()
	for {
		var known struct{ Value []*struct{ Err any } }
		if err := solana.Call(ctx, s.URL, &known, "getSignatureStatuses", []string{id}); err != nil {
			return "", fmt.Errorf("fund %.50q: %w", to, err)
		}
		if len(known.Value) == 1 && known.Value[0] != nil {
			if known.Value[0].Err != nil {
				return "", fmt.Errorf("fund %.50q: %v", to, known.Value[0].Err)
			}
			return id, nil
		}
		select {
		case <-ctx.Done():
			return "", errors.Join(fmt.Errorf("fund %.50q: transaction %s was not included in a block", to, id), ctx.Err())
		case <-time.After(inclusionPoll):
		}
	}
}
