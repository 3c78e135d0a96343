package genesischeck

import (
	"errors"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger"
)

// checkEscrows finds settings of escrow loans that are valid, but allow no loan or are probably not what was meant.
func checkEscrows(g ledger.Genesis) error {
	p := g.Params
	hasPool := func(fits func(ledger.AssetParam) bool) bool {
		return slices.ContainsFunc(g.Assets, func(a ledger.AssetParam) bool {
			return fits(a) && slices.ContainsFunc(g.Pools, func(pool ledger.PoolParam) bool { return pool.Asset == a.ID })
		})
	}
	const onePercent = 100
	switch {
	case len(p.EscrowGuardians) == 0:
		return nil
	case !hasPool(func(a ledger.AssetParam) bool { return a.Chain == ledger.Bitcoin }):
		return errors.New("escrow loans need a Bitcoin pool, whose price values their collateral")
	case min(p.EscrowLTV, p.EscrowLT, p.EscrowRateBps) <= onePercent:
		return errors.New("the ratios EscrowLTV, EscrowLT and EscrowRateBps are in basis points, and one is at most 1%: write 60% as '60%' or 6000")
	case p.EscrowFixedRateBps != 0 && p.EscrowFixedRateBps < onePercent:
		return errors.New("the rate EscrowFixedRateBps is in basis points, and is below 1%: write 9% as '9%' or 900")
	case p.EscrowMaxLoan > p.EscrowDebtCap && p.EscrowDebtCap > 0:
		return fmt.Errorf("the limit on one escrow loan (EscrowMaxLoan) is $%d, which is above the limit of $%d on all of them (EscrowDebtCap)", p.EscrowMaxLoan, p.EscrowDebtCap)
	}
	return nil
}

func escrowWarnings(g ledger.Genesis) (all []string) {
	p := g.Params
	switch named := len(p.EscrowGuardians) > 0; {
	case !named && max(p.EscrowDebtCap, p.EscrowMaxLoan, p.EscrowLTV, p.EscrowLT, p.EscrowBonus, p.EscrowRateBps, p.EscrowFixedRateBps) > 0:
		all = append(all, "escrow loans stay off, because the genesis names no EscrowGuardians")
	case !named:
	case p.EscrowDebtCap == 0 || p.EscrowMaxLoan == 0:
		all = append(all, "no escrow loan can be opened until a vote raises EscrowDebtCap and EscrowMaxLoan above 0")
	case !slices.ContainsFunc(g.Assets, func(a ledger.AssetParam) bool { return a.Stable }):
		all = append(all, "no escrow loan can be opened until a vote lists a stablecoin")
	}
	if p.EscrowQuorum > 0 && p.EscrowQuorum == uint64(len(p.EscrowGuardians)) {
		all = append(all, "every escrow guardian must sign a liquidation, so lenders lose their escrow loans if one of them disappears")
	}
	return all
}
