// Package cosign decides what an escrow guardian signs (docs/operate/guardians.md).
//
// The decision is a pure function. It believes the cluster's ledger only as to what is asked and how much is owed,
// and the terms limit the latter. The address, the coins, the height and the prices are the guardian's own.
package cosign

import (
	"errors"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// priceSlackBps is by how much the guardian lowers its price of bitcoin. The market moves between a liquidation and
// the guardian's check, and the members use other venues.
const priceSlackBps = 300

// maxAssetPrice is 1.02 USD, the most at which the guardian values a stablecoin. The members name the symbol of one
// that a vote lists, and could otherwise have a debt valued at the price of ether.
const maxAssetPrice = 102_000_000

// Output is a coin that the guardian's own Bitcoin node shows at an escrow's address.
type Output struct {
	escrow.Coin
	Height       uint64
	Final, Spent bool
}

// Knowledge is what a guardian knows about an escrow without believing the members.
type Knowledge struct {
	Contract escrow.Contract // derived from the terms
	Outputs  []Output        // all that have ever arrived at the contract's address
	Height   uint64          // of the best block
	Theft    bool            // the guardian holds evidence of a theft
	Anchor   string          // of the collections that it has signed for this address, or ""

	// These are needed only for a collection.
	BitcoinPrice, AssetPrice fixed.Int   // in USD · 10⁸ per whole coin
	CountedAnchor            escrow.Coin // the largest anchor that the guardian has seen the ledger count
}

// Approval is what a guardian may sign.
type Approval struct {
	TxID    string // of a collection; empty for an acknowledgment
	Anchor  string // of a collection, which the guardian must record before it signs
	Digests [][32]byte
}

// Asked reports whether the ledger lacks a guardian's acknowledgment of a funded escrow, or its signatures of a collection.
func Asked(e ledger.Escrow, guardian string) bool {
	switch {
	case !slices.Contains(e.Contract.Terms.Guardians, guardian):
		return false
	case e.Phase == ledger.EscrowWaiting:
		return len(e.Counted) > 0 && !slices.Contains(e.Acknowledged, guardian)
	}
	return e.Phase == ledger.EscrowSeized && e.Collection != nil && !e.Collection.SignedBy(guardian)
}

// Decide returns what a guardian may sign for an escrow in its replayed ledger, or why it refuses. Any refusal can
// end when the chain or the prices change, so the caller asks again for as long as the ledger does.
func Decide(e ledger.Escrow, k Knowledge) (Approval, error) {
	switch {
	case k.Theft:
		return Approval{}, errors.New("this guardian holds evidence of a theft")
	case e.Address != k.Contract.Address():
		return Approval{}, fmt.Errorf("the ledger's address is not %s, which the terms give", k.Contract.Address())
	case e.Phase == ledger.EscrowWaiting:
		if _, err := k.counted(e.Counted); err != nil {
			return Approval{}, err
		}
		return Approval{Digests: [][32]byte{k.Contract.Terms.AckDigest()}}, nil
	case e.Phase != ledger.EscrowSeized || e.Collection == nil:
		return Approval{}, errors.New("the ledger has no collection that waits for the guardians")
	}
	return k.collection(*e.Collection)
}

// counted checks the coins that the ledger counts, and returns those that the guardian counts. Further coins are no
// reason to refuse, or anybody could prevent a collection by sending one. They only add to the collateral. Neither
// is another anchor, which can follow a fork or a disaster recovery, but it never lowers the collateral.
func (k Knowledge) counted(claimed []escrow.Coin) ([]escrow.Coin, error) {
	t := k.Contract.Terms
	var final []escrow.Coin
	for _, o := range k.Outputs {
		if o.Spent {
			return nil, fmt.Errorf("the escrow's coin %s has been spent", o.Outpoint)
		}
		if o.Final && o.Height > t.Opened && o.Sats >= escrow.MinCoin {
			final = append(final, o.Coin)
		}
	}
	// The borrower pays the fee of each input, so none may be added that the rules leave out.
	if len(claimed) == 0 || !slices.Equal(claimed, t.Counted(claimed[0], claimed)) {
		return nil, errors.New("the ledger's coins are not selected and ordered by the rules")
	}
	for _, coin := range claimed {
		if !slices.Contains(final, coin) {
			return nil, fmt.Errorf("this guardian's Bitcoin node does not show %.80q as a final coin of %d sat in the escrow", coin.Outpoint, coin.Sats)
		}
	}
	own := t.Counted(claimed[0], final)
	if earlier := t.Counted(k.CountedAnchor, final); slices.Contains(final, k.CountedAnchor) && t.Collateral(earlier) > t.Collateral(own) {
		return earlier, nil
	}
	return own, nil
}

func (k Knowledge) collection(c ledger.Collection) (Approval, error) {
	if k.Height < c.Height { // The missing blocks may have a top-up.
		return Approval{}, fmt.Errorf("this guardian's Bitcoin node has not reached block %d", c.Height)
	}
	own, err := k.counted(c.Coins)
	if err != nil {
		return Approval{}, err
	}
	anchor := c.Coins[0].Outpoint
	if k.Anchor != "" && k.Anchor != anchor {
		return Approval{}, fmt.Errorf("its anchor is %s, but this guardian has signed a collection with the anchor %s", anchor, k.Anchor)
	}
	prices := escrow.Prices{Asset: k.AssetPrice.Min(fixed.New(maxAssetPrice)), Decimals: k.Contract.Terms.Decimals}
	if prices.Bitcoin, err = fixed.MulDivFloor(k.BitcoinPrice, fixed.New(10_000-priceSlackBps), fixed.Bps); err != nil {
		return Approval{}, fmt.Errorf("lower the price of bitcoin: %w", err)
	}
	allowed, err := k.Contract.Terms.Seize(own, c.Debt, k.Height, prices)
	if err != nil {
		return Approval{}, fmt.Errorf("by this guardian's coins, height and prices, %w", err)
	}
	if c.Sats > allowed.Sats {
		return Approval{}, fmt.Errorf("it pays the liquidator %d sat, which is more than the debt, its ceiling and this guardian's prices allow", c.Sats)
	}
	spend, err := k.Contract.Collection(c.Coins, c.Payee, c.Sats)
	if err != nil {
		return Approval{}, fmt.Errorf("build the transaction: %w", err)
	}
	if spend.TxID() != c.TxID {
		return Approval{}, errors.New("its fee or its refund to the borrower does not follow from the terms")
	}
	return Approval{TxID: c.TxID, Anchor: anchor, Digests: spend.Digests()}, nil
}
