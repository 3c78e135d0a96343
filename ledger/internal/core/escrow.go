package core

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/escrow"
)

// The attestations of escrow loans, from protocol version 4 on. Both are self-verifying.
const (
	KindCosign       Kind = 32 // a guardian's signatures
	KindEscrowSigned Kind = 33 // the cluster's signatures of permits or of a collection
)

// PurposeEscrow marks the address of an escrow loan, whose coins are not in custody.
const PurposeEscrow Purpose = 5

// The settings of escrow loans whose names the rules refer to.
const (
	SettingEscrowGuardians = "escrow_guardians"
	SettingEscrowQuorum    = "escrow_quorum"
	SettingEscrowDebtCap   = "escrow_debt_cap"
	SettingEscrowMaxLoan   = "escrow_max_loan"
	SettingEscrowFixedRate = "escrow_fixed_rate_bps"
)

// BlocksPerYear is the year of an escrow loan's interest.
const BlocksPerYear = escrow.BlocksPerYear

// maxEscrowDollars keeps the sum of the loans far from overflow.
const maxEscrowDollars = 1_000_000_000_000

func (p *Params) escrowSettings() []Param {
	return []Param{
		{SettingEscrowGuardians, &p.EscrowGuardians}, {SettingEscrowQuorum, &p.EscrowQuorum},
		{SettingEscrowDebtCap, &p.EscrowDebtCap}, {SettingEscrowMaxLoan, &p.EscrowMaxLoan},
		{"escrow_ltv", &p.EscrowLTV}, {"escrow_lt", &p.EscrowLT}, {"escrow_bonus", &p.EscrowBonus}, {"escrow_rate_bps", &p.EscrowRateBps},
		{SettingEscrowFixedRate, &p.EscrowFixedRateBps},
	}
}

// OfEscrows reports whether a change is about a setting of escrow loans.
func (c Change) OfEscrows() bool { return c.Pool == "" && strings.HasPrefix(c.Name, "escrow_") }

// ChangesGuardians reports whether a change replaces the guardians of bonds or of escrows, or their quorum.
func (c Change) ChangesGuardians() bool {
	return slices.Contains([]string{SettingGuardians, SettingGuardianQuorum, SettingEscrowGuardians, SettingEscrowQuorum}, c.Name)
}

func (p Params) namesEscrows() bool {
	return slices.ContainsFunc(p.escrowSettings(), func(v Param) bool { return v.Text() != "" && v.Text() != "0" })
}

// validateEscrows checks the settings of escrow loans. They must be complete once there are guardians.
func (p Params) validateEscrows() error {
	switch {
	case max(p.EscrowDebtCap, p.EscrowMaxLoan) > maxEscrowDollars:
		return fmt.Errorf("the limits of escrow loans (EscrowDebtCap, EscrowMaxLoan) are in whole dollars, and must be at most %d", uint64(maxEscrowDollars))
	case len(p.EscrowGuardians) == 0 && p.EscrowQuorum == 0:
		return nil
	case slices.ContainsFunc(p.EscrowGuardians, func(key string) bool { return slices.Contains(p.Guardians, key) }):
		return errors.New("an escrow guardian's key is online, so it must not also guard the bonds")
	case p.EscrowLTV == 0 || p.EscrowLTV > p.EscrowLT || p.EscrowLT > BpsScale:
		return fmt.Errorf("the loan-to-value limit of escrow loans (EscrowLTV) is %d bps, but must be above 0 and at most their liquidation threshold (EscrowLT) of %d bps", p.EscrowLTV, p.EscrowLT)
	case p.EscrowBonus < BpsScale || p.EscrowBonus > 2*BpsScale || p.EscrowLT*p.EscrowBonus > maxSeizureBps*BpsScale:
		return fmt.Errorf("the bonus of escrow loans (EscrowBonus) is %d bps including the repaid amount, but must be between %d and %d, and EscrowLT × EscrowBonus at most %d bps", p.EscrowBonus, BpsScale, 2*BpsScale, maxSeizureBps)
	case p.EscrowRateBps == 0 || p.EscrowRateBps > escrow.MaxRateBps:
		return fmt.Errorf("the rate limit of escrow loans (EscrowRateBps) is %d bps, but must be between 1 and %d", p.EscrowRateBps, escrow.MaxRateBps)
	case p.EscrowFixedRateBps > p.EscrowRateBps:
		return fmt.Errorf("the fixed rate of escrow loans (EscrowFixedRateBps) is %d bps, but must be at most their rate limit (EscrowRateBps) of %d bps", p.EscrowFixedRateBps, p.EscrowRateBps)
	}
	if err := escrow.CheckGuardians(p.EscrowGuardians, p.EscrowQuorum); err != nil {
		return fmt.Errorf("EscrowGuardians and EscrowQuorum: %w", err)
	}
	return nil
}
