package core

import (
	"fmt"
	"strings"
)

// KindPlacementSpent attests that a custodian's coin is no longer unspent, from protocol version 6 on. It needs Q members.
const KindPlacementSpent Kind = 43

// SettingCustodianShare is the setting that enables custodians.
const SettingCustodianShare = "custodian_share_bps"

const (
	defaultCustodianFeeBps        = 50
	defaultCustodianFeePool       = "usdt.eth"
	defaultCustodianReturnSeconds = 172_800

	// At the highest share, coins are recalled at a utilization of 45%, which is the model genesis's optimum.
	maxCustodianShareBps = 3_000
	// The fee comes from the operators' income, and a higher one would exceed what many borrowers pay.
	maxCustodianFeeBps        = 200
	minCustodianReturnSeconds = 60
	// Depositors may have to wait that long for their bitcoin or for a reimbursement.
	maxCustodianReturnSeconds = 30 * 86_400
)

// CustodianTerms are the settings that apply to a new placement.
type CustodianTerms struct {
	FeeBps        uint64
	FeePool       string
	ReturnSeconds uint64
}

// CustodianTermsOf returns the settings of custodians, with the defaults of those that were never set.
func CustodianTermsOf(p *Params) CustodianTerms {
	return CustodianTerms{
		FeeBps:        valueOr(p.CustodianFeeBps, defaultCustodianFeeBps),
		FeePool:       valueOr(p.CustodianFeePool, defaultCustodianFeePool),
		ReturnSeconds: valueOr(p.CustodianReturnSeconds, defaultCustodianReturnSeconds),
	}
}

func (p *Params) custodianSettings() []Param {
	return []Param{
		{SettingCustodianShare, &p.CustodianShareBps},
		{"custodian_fee_bps", optional[uint64]{&p.CustodianFeeBps, defaultCustodianFeeBps}},
		{"custodian_fee_pool", optional[string]{&p.CustodianFeePool, defaultCustodianFeePool}},
		{"custodian_return_seconds", optional[uint64]{&p.CustodianReturnSeconds, defaultCustodianReturnSeconds}},
	}
}

// ofCustodians reports whether a change is about a setting of custodians.
func (c Change) ofCustodians() bool { return c.Pool == "" && strings.HasPrefix(c.Name, "custodian_") }

func (p Params) namesCustodians() bool {
	return p.CustodianShareBps != 0 || p.CustodianFeeBps != nil || p.CustodianFeePool != nil || p.CustodianReturnSeconds != nil
}

func (p Params) validateCustodians() error {
	switch t := CustodianTermsOf(&p); {
	case p.CustodianShareBps > maxCustodianShareBps:
		return fmt.Errorf("the share of custodians (CustodianShareBps) is %d bps, but must be at most %d", p.CustodianShareBps, maxCustodianShareBps)
	case t.FeeBps > maxCustodianFeeBps:
		return fmt.Errorf("the fee of custodians (CustodianFeeBps) is %d bps, but must be at most %d", t.FeeBps, maxCustodianFeeBps)
	case t.ReturnSeconds < minCustodianReturnSeconds || t.ReturnSeconds > maxCustodianReturnSeconds:
		return fmt.Errorf("the time to return a coin (CustodianReturnSeconds) is %d seconds, but must be between %d and %d",
			t.ReturnSeconds, minCustodianReturnSeconds, maxCustodianReturnSeconds)
	}
	return nil
}

// CheckCustodianPools verifies that a cluster has the pools that its settings of custodians need. pooled returns
// the asset of a pool, and whether that pool exists.
func CheckCustodianPools(p *Params, pooled func(id string) (AssetParam, bool)) error {
	if p.CustodianShareBps == 0 && p.CustodianFeePool == nil {
		return nil
	}
	if _, ok := pooled(BtcAsset); !ok {
		return fmt.Errorf("custodians need the pool %s", BtcAsset)
	}
	pool := CustodianTermsOf(p).FeePool
	if a, ok := pooled(pool); !ok || !a.Stable {
		return fmt.Errorf("the pool that pays custodians (CustodianFeePool) is %.40q, but must be a stablecoin pool of this cluster", pool)
	}
	return nil
}
