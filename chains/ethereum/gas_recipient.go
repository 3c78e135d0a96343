package ethereum

import (
	"context"
	"crypto/rand"
	"slices"

	"github.com/ethereum/go-ethereum/common"

	"github.com/coffer-network/coffer/chains/internal/endpoint"
	"github.com/coffer-network/coffer/chains/internal/erc20"
	"github.com/coffer-network/coffer/ledger"
)

// toEmptyRecipient returns the token transfer of ask with a recipient that has no tokens. The real
// recipient can empty its balance before the transfer is included, which then needs the gas for a
// new storage slot. It returns false for other transactions, and for transfers to the cluster's
// own vaults.
//
// The address is random, so that nobody can lower the estimate by sending tokens to it. It has no
// zero byte, so its calldata costs the same for every member, and at least as much as the real one.
func (c *Chain) toEmptyRecipient(ask ledger.GasAsk) (ledger.GasAsk, bool) {
	to, _, err := erc20.ParseCall(ask.Data)
	if vaults := c.vaults.Load(); err != nil || vaults != nil && slices.Contains(*vaults, to) {
		return ask, false
	}
	const recipientEnd = 4 + 32 // The selector, and the word that ends with the address.
	ask.Data = slices.Clone(ask.Data)
	recipient := ask.Data[recipientEnd-common.AddressLength : recipientEnd]
	_, _ = rand.Read(recipient) // It never fails.
	for i := range recipient {
		recipient[i] |= 1
	}
	return ask, true
}

// estimates reports the gas of the transactions that the ledger is about to plan, as
// [Chain.Estimate] does for one. A transaction without an answer is left out, and the ledger asks
// again in the next step.
func (c *Chain) estimates(ctx context.Context, asks map[string]ledger.GasAsk) ([]ledger.GasReport, error) {
	reports, err := c.currentEstimates(ctx, asks)
	if err != nil {
		return nil, err
	}
	emptied := map[string]ledger.GasAsk{}
	for _, r := range reports {
		if ask, ok := c.toEmptyRecipient(asks[r.Of]); ok && r.Gas != 0 {
			emptied[r.Of] = ask
		}
	}
	worst, err := c.currentEstimates(ctx, emptied)
	if err != nil {
		return nil, err
	}
	for _, w := range worst {
		r := &reports[slices.IndexFunc(reports, func(r ledger.GasReport) bool { return r.Of == w.Of })]
		r.Gas = max(r.Gas, w.Gas)
		delete(emptied, w.Of)
	}
	return slices.DeleteFunc(reports, func(r ledger.GasReport) bool {
		_, unanswered := emptied[r.Of]
		return unanswered
	}), nil
}

// Estimate returns the gas that a payment needs, or 0 if it would fail. For a token payout, this is
// at least what a recipient without tokens needs, unless the token rejects unknown recipients.
func (c *Chain) Estimate(ctx context.Context, ask ledger.GasAsk) (_ uint64, failure error) {
	defer endpoint.Contain(&failure)
	need, err := c.currentEstimate(ctx, ask)
	if err != nil || need == 0 {
		return need, err
	}
	if emptied, ok := c.toEmptyRecipient(ask); ok {
		worst, err := c.currentEstimate(ctx, emptied)
		if err != nil {
			return 0, err
		}
		need = max(need, worst)
	}
	return c.executionGas(ctx, ask, need)
}
