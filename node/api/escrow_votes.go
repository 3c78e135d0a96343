package api

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/escrow"
)

// escrowParamsAfter returns the cluster's parameters after changes, and whether any of those is about escrow loans.
// The error names a setting of escrow loans that does not exist or cannot have its value.
func (v view) escrowParamsAfter(changes []ledger.Change) (p ledger.Params, concerned bool, err error) {
	p = v.Params
	settings := p.Settings()
	for _, c := range changes {
		known := false
		for _, s := range settings {
			if c.Pool == "" && s.Name == c.Name {
				if known = true; !s.Set(c.Value) && c.OfEscrows() {
					return p, true, fmt.Errorf("%s: expected a whole number, written with digits only", c.Name)
				}
			}
		}
		if !known && strings.HasPrefix(c.Name, "escrow") {
			return p, true, fmt.Errorf("%s is not a parameter: escrow loans have %s, which apply to the whole cluster", c.Name, strings.Join(escrowSettingNames(p, false), ", "))
		}
		concerned = concerned || c.OfEscrows()
	}
	return p, concerned, nil
}

// escrowSettingNames lists the settings of escrow loans, or only the required ones without a value.
func escrowSettingNames(p ledger.Params, unset bool) (names []string) {
	for _, s := range p.Settings() {
		missing := s.Name != ledger.SettingEscrowFixedRate && (s.Text() == "" || s.Text() == "0")
		if (ledger.Change{Name: s.Name}).OfEscrows() && (!unset || missing) {
			names = append(names, s.Name)
		}
	}
	return names
}

// maySetEscrows returns the reason why changes would leave the settings of escrow loans invalid.
func (v view) maySetEscrows(changes []ledger.Change) error {
	p, concerned, err := v.escrowParamsAfter(changes)
	if err != nil || !concerned {
		return err
	}
	if err = p.Validate(); err == nil {
		return nil
	}
	if unset := escrowSettingNames(p, true); !v.OffersEscrow() && len(unset) > 0 {
		return fmt.Errorf("the proposal that enables escrow loans must also set %s", strings.Join(unset, ", "))
	}
	if len(p.EscrowGuardians) == 0 || p.EscrowQuorum == 0 {
		return fmt.Errorf("to stop new escrow loans, set escrow_debt_cap=0, or clear both escrow_guardians and escrow_quorum: %w", err)
	}
	return err
}

// escrowEffects explains the conditions of escrow loans after changes, if any of those is about them.
func (v view) escrowEffects(changes []ledger.Change) []string {
	p, concerned, err := v.escrowParamsAfter(changes)
	if err != nil || !concerned {
		return nil
	}
	const kept = "escrow loans: open ones keep their guardians and ratios"
	if p.EscrowQuorum == 0 || p.EscrowDebtCap == 0 || p.EscrowMaxLoan == 0 {
		return []string{"escrow loans: no new ones can be opened, because there are no guardians or a cap is 0", kept}
	}
	usd := func(n uint64) string { return "$" + readableAmount(strconv.FormatUint(n, 10), 0, "") }
	chain, _ := v.Chain(ledger.Bitcoin)
	lines := []string{
		fmt.Sprintf("escrow loans: at most %s each and %s in total", usd(p.EscrowMaxLoan), usd(p.EscrowDebtCap)),
		fmt.Sprintf("escrow loans: LTV limit %s, liquidation threshold %s, liquidation bonus %s; a liquidation collects interest of at most %s a year",
			percent(p.EscrowLTV), percent(p.EscrowLT), percent(p.EscrowBonus-min(p.EscrowBonus, 10_000)), percent(p.EscrowRateBps)),
	}
	rate := "the rate of their pool at its optimal utilization, up to that limit"
	if p.EscrowFixedRateBps != 0 {
		rate = percent(p.EscrowFixedRateBps) + " a year"
	}
	lines = append(lines, "escrow loans: new ones pay "+rate+", which is fixed when they open")
	if slices.ContainsFunc(changes, ledger.Change.ChangesGuardians) && escrow.CheckGuardians(p.EscrowGuardians, p.EscrowQuorum) == nil {
		fee := escrow.Terms{Guardians: p.EscrowGuardians, Quorum: p.EscrowQuorum, FeeRate: chain.MaxRate}.CollectionFee(1)
		lines = append(lines, fmt.Sprintf("escrow loans: a liquidation needs %d of %d guardians and a fee of %s; if they do not sign before the exit height, lenders lose the loan",
			p.EscrowQuorum, len(p.EscrowGuardians), readableAmount(satoshi(fee), 0, "sat")))
	}
	if v.OffersEscrow() {
		lines = append(lines, kept)
	}
	return lines
}
