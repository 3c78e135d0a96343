package bench

import (
	"context"
	"errors"
	"fmt"
	"math/big"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/testnet/internal/chainrpc"
	"github.com/ethereum/go-ethereum/common"
)

// checkSafety ends every measurement. It waits until the payouts are final, and fails unless each destination has
// received exactly its payout according to the chain's own node. It also fails if a member reports a halt or a shortfall
// of custody, or if its history differs from the others'.
func (n *scaleNet) checkSafety(ctx context.Context, ids []uint64) error {
	var payouts []client.Outflow
	for _, id := range ids {
		d, err := n.awaitPayout(ctx, n.Nodes[0].Client, id, isPaid)
		if err != nil {
			return err
		}
		payouts = append(payouts, d.Outflow)
	}
	bitcoin, err := n.Bitcoin.RPC().Receipts(ctx)
	if err != nil {
		return err
	}
	if err := checkReceipts(payouts, func(o client.Outflow) (*big.Int, error) { return n.received(ctx, o, bitcoin) }); err != nil {
		return err
	}
	for i, member := range n.Nodes {
		st, err := member.Client.Status(ctx)
		if err != nil {
			return err
		}
		if err := checkStatus(st); err != nil {
			return err
		}
		forked, err := n.metric(ctx, i, "coffer_forked_height", "")
		if err != nil {
			return err
		}
		if forked > 0 {
			return fmt.Errorf("the history of %s differs from the others' at height %.0f", member.Name, forked)
		}
	}
	return nil
}

func checkStatus(st *client.Status) error {
	if st.Halted != "" {
		return fmt.Errorf("%s reports that payouts are halted: %s", st.Name, st.Halted)
	}
	for _, c := range st.Custody {
		if c.Halted != "" || c.Missing != "" && c.Missing != "0" {
			return fmt.Errorf("%s reports a problem with the custody of %s: %s base units are missing, and the halt is %q", st.Name, c.Asset, c.Missing, c.Halted)
		}
	}
	return nil
}

func checkReceipts(payouts []client.Outflow, received func(client.Outflow) (*big.Int, error)) error {
	for _, o := range payouts {
		got, err := received(o)
		if err != nil {
			return fmt.Errorf("read the balance of %s: %w", o.To, err)
		}
		if got.String() != o.Net {
			return fmt.Errorf("payout %d should have paid %s base units of %s to %s, which received %s", o.ID, o.Net, o.Symbol, o.To, got)
		}
	}
	return nil
}

// received returns all that the destination of a payout has received, in base units.
func (n *scaleNet) received(ctx context.Context, o client.Outflow, bitcoin map[string]int64) (*big.Int, error) {
	switch o.Chain {
	case ledger.Bitcoin:
		script, err := address.ScriptOf(address.Regtest, o.To)
		return big.NewInt(bitcoin[string(script)]), err
	case ledger.Ethereum:
		return n.Ethereum.Client().BalanceAt(ctx, common.HexToAddress(o.To), nil)
	case ledger.Solana:
		return n.solanaBalance(ctx, o.To)
	case ledger.ICP:
		balance, err := n.ICP.Balance(o.To)
		return new(big.Int).SetUint64(balance), err
	}
	return nil, errors.New("the chain " + o.Chain + " is unknown")
}

// solanaBalance asks again after a failure, because the node limits its calls per second.
func (n *scaleNet) solanaBalance(ctx context.Context, of string) (*big.Int, error) {
	var balance struct{ Value uint64 }
	var last error
	err := n.await(ctx, func() bool {
		last = chainrpc.CallSolana(ctx, n.Solana.URL, &balance, "getBalance", of)
		return last == nil
	})
	return new(big.Int).SetUint64(balance.Value), errors.Join(err, last)
}
