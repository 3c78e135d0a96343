package api

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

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
		FixedRate:        v.EscrowRate(e), TotalDue: v.totalDue(e),
	}
}

// noSecondLoan is the reason why an escrow loan's account cannot do what other accounts can.
const noSecondLoan = "the account of an escrow loan holds only that loan: it can repay and claim, but cannot borrow again or use supply. Use another account"

// escrowAdvice replaces the advice for the codes that mean something else for Open escrow. It stands in where the
// request's fields, or the state that rejected it, are no longer known.
var escrowAdvice = map[ledger.Code]string{
	ledger.NotAllowed:         "the cluster does not offer escrow loans",
	ledger.BadParam:           "an escrow loan needs a stablecoin, a term of 4320 to 48240 blocks, and a valid public key that is not a guardian's",
	ledger.BorrowCap:          "the loan exceeds a cap of escrow loans or of its pool: request less",
	ledger.DestinationRefused: "the loan and the refund must go to valid addresses of your own, and the refund to a Bitcoin address",
	ledger.HealthFactor:       tooLittleInEscrow,
	ledger.MaxLTV:             tooLittleInEscrow,
	ledger.NoLiquidity:        "the pool has too little liquidity for this escrow loan: request less, or try again later",
	ledger.NoCollateral:       tooLittleInEscrow,
}

const tooLittleInEscrow = "the loan is too large for its collateral, after the reserve for the fee of a liquidation: send more bitcoin, or borrow less"

// acceptedEscrow is accepted for the rejections of Open escrow whose numbers are not those of a borrow.
func acceptedEscrow(code ledger.Code, w *client.RequestWhy) string {
	switch {
	case w.Action != address.ActionOpenEscrow:
	case code == ledger.BelowMin && w.Limit == satoshi(escrow.MinCoin) && w.Found != w.Amount:
		return "the collateral must be at least " + plainAmount(w.Limit, 8, "BTC")
	case w.Limit == "":
		return escrowAdvice[code]
	}
	return ""
}

// explainEscrow names the cause of a rejection that concerns an escrow loan.
func (v view) explainEscrow(p *client.Problem, q ledger.Request, code ledger.Code) {
	_, own := v.Escrows.Get(accountID(q.Command))
	borrower, liquidates := v.Escrows.Get(hex.EncodeToString(q.Borrower[:]))
	switch {
	case q.Action == address.ActionOpenEscrow:
		if code == ledger.DestinationRefused && p.Detail != advice[code] { // It names the address already.
			return
		}
		p.Detail = cmp.Or(clause(v.WhyNoEscrow(q, code)), escrowAdvice[code], p.Detail)
	case own && code == ledger.NotAllowed && barredByEscrow(q.Action):
		p.Detail = noSecondLoan
	case liquidates && q.Action == address.ActionLiquidate:
		if why := v.whyNotSeized(q.Command, borrower, code); why != "" {
			p.Detail, p.Accepted, p.Limit, p.Found = why, "", "", ""
		}
	}
}

func barredByEscrow(action string) bool {
	return slices.Contains([]string{
		address.ActionBorrow, address.ActionWithdraw, address.ActionLockBond, address.ActionLiquidate,
		address.ActionRepayWithCollateral, address.ActionFillOffer,
	}, action)
}

// clause gives one of the ledger's sentences the form of a problem's detail.
func clause(sentence string) string {
	if sentence == "" {
		return ""
	}
	return strings.ToLower(sentence[:1]) + strings.TrimSuffix(sentence[1:], ".")
}

// whyNotSeized explains the rejected liquidation of an escrow loan, unless the usual advice does.
func (v view) whyNotSeized(c *address.Command, e ledger.Escrow, code ledger.Code) string {
	t := e.Contract.Terms
	switch {
	case code == ledger.NotAllowed && e.Phase != ledger.EscrowActive:
		return "only an ACTIVE escrow loan can be liquidated, and this one is " + e.Phase.String()
	case code == ledger.NotAllowed && v.bitcoinHeight() >= t.Exit:
		return "the escrow has reached its exit height, so its coins can no longer be collected"
	case code == ledger.NotAllowed:
		return fmt.Sprintf("an escrow loan is liquidated whole: the amount must be max, the pool %s, and the collateral pool %s", t.Asset, client.EscrowPool)
	case code == ledger.DestinationRefused && c.AutoWithdrawTo.Address == "":
		return "the liquidation of an escrow loan pays out on Bitcoin, so it needs an address in Auto-withdraw to"
	case code == ledger.Healthy:
		return fmt.Sprintf("the escrow loan is healthy, with its debt limited to the ceiling, and is not due before Bitcoin block %d", t.Due())
	case code == ledger.NoCollateral:
		return "the escrow's coins are worth less than the fee of collecting them"
	case code == ledger.InsufficientBalance:
		if quote, code := v.QuoteCollection(e.ID()); code == ledger.OK {
			return fmt.Sprintf("an escrow loan is liquidated whole, which takes a supply of %s, and the account has %s",
				v.plainCoins(t.Asset, quote.Repaid), v.plainCoins(t.Asset, plus(v.supplied(accountID(c), t.Asset), v.SuspendedForLiquidations(accountID(c), t.Asset))))
		}
	}
	return ""
}
