package api

import (
	"errors"
	"fmt"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
)

// renderEscrow reads the fields that only Open escrow has. Its amounts and addresses are read as those of a simple
// loan against bitcoin.
func (v view) renderEscrow(c *address.Command, b *client.RenderRequest) (err error) {
	switch {
	case c.Action != address.ActionOpenEscrow:
		return nil
	case !v.Has(ledger.Escrows):
		return errors.New(v.requires(address.ActionOpenEscrow, ledger.Escrows.Since()))
	case b.CollateralPool != "" && b.CollateralPool != client.EscrowPool:
		return errors.New("collateralPool: the collateral of an escrow loan is always bitcoin")
	}
	b.CollateralPool, c.Blocks = client.EscrowPool, b.Blocks
	if c.Key, err = client.ParseEscrowKey(b.Key); err != nil {
		return fmt.Errorf("key: %w", err)
	}
	return nil
}

// previewedEscrow returns the loan that a WAITING escrow would give for one coin of its signed collateral.
func (v view) previewedEscrow(e ledger.Escrow) *client.EscrowPreview {
	t := e.Contract.Terms
	collateral := t.Collateral([]escrow.Coin{{Sats: e.Collateral}})
	asset, _ := v.Asset(t.Asset)
	bitcoin, _ := v.Prices.Get(client.EscrowPool)
	borrowed, _ := v.Prices.Get(t.Asset)
	var c fixed.Calc // The ledger has just computed the same values, so none overflows.
	sats, threshold, coin := fixed.New(collateral), fixed.New(t.Threshold), c.Pow10(8)
	debt := c.Mul(c.MulDivCeil(t.Amount, borrowed.High, c.Pow10(asset.Decimals)), fixed.Bps)
	health := c.MulDivFloor(c.Mul(c.MulDivFloor(sats, bitcoin.Low, coin), threshold), c.Pow10(18), debt)
	return &client.EscrowPreview{
		Terms: t, DueHeight: t.Due(), DueAt: v.blockTime(t.Due()), Until: at(e.Until),
		Collateral: satoshi(collateral), FeeReserve: satoshi(e.Collateral - collateral), Ceiling: t.Ceiling(t.Due()).String(),
		LTV: e.LTV, HealthFactor: health.String(), HealthShown: ledger.DisplayHF(&health),
		LiquidationPrice: c.MulDivFloor(debt, coin, c.Mul(sats, threshold)).String(),
	}
}
