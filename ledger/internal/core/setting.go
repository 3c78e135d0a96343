package core

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/ledger/fixed"
)

// Param is a parameter that votes may change, under the name by which
// proposals and operators call it. To is a *uint64, *bool, *fixed.Int, *[]AccountID or an optional.
type Param struct {
	Name string
	To   any
}

// optional is a setting with a default. It is absent from the state until it is set, and can then be zero.
type optional[T uint64 | string] struct {
	at       **T
	fallback T
}

// textValue is the interface of every optional.
type textValue interface {
	text() string
	set(text string)
}

func (o optional[T]) text() string { return fmt.Sprint(valueOr(*o.at, o.fallback)) }

// set replaces the pointer, because copies of the state share its value. Param.Set detects a text that is not valid.
func (o optional[T]) set(text string) {
	var v T
	if _, err := fmt.Sscan(text, &v); err == nil {
		*o.at = &v
	}
}

func valueOr[T any](v *T, fallback T) T {
	if v == nil {
		return fallback
	}
	return *v
}

// Settings of one pool. Asset is its id; MinDebt and EmodeID are reserved.
func (p *PoolParam) Settings() []Param {
	return []Param{
		{"base", &p.Base}, {"opt", &p.Opt}, {"s1", &p.S1}, {"s2", &p.S2}, {"rf", &p.RF},
		{SettingLTV, &p.LTV}, {SettingLT, &p.LT}, {"bonus", &p.Bonus}, {"liq_fee", &p.LiqFee},
		{SettingSupplyCap, &p.SupplyCap}, {settingBorrowCap, &p.BorrowCap},
		{"same_asset", &p.SameAsset}, {"same_asset_dust", &p.SameAssetDust},
		{settingCapHourBps, &p.CapHourBps}, {settingCapDayBps, &p.CapDayBps}, {settingCapHour, &p.CapHour}, {settingCapDay, &p.CapDay},
		{settingCapHourFloor, &p.CapHourFloor}, {settingCapDayFloor, &p.CapDayFloor},
		{"min_supply", &p.MinSupply}, {"min_borrow", &p.MinBorrow}, {"min_withdraw", &p.MinWithdraw},
	}
}

// Settings of the whole cluster. Not among them: RoundSeconds, by which oracle
// rounds are numbered, and numbers must not fall (I8); AllowNoFaultTolerance,
// which comes with an epoch; the delays of votes and of payout lists, which are
// what users rely on when they decide to stay; quarantines and the time for going
// back, or m members could make them nothing for their own newcomer; and the window and slippage of
// simple loans, which a signer took into account.
func (p *Params) Settings() []Param {
	return append([]Param{
		{"presence_millis", &p.PresenceMillis}, {"attempt_millis", &p.AttemptMillis}, {"fee_max_age_millis", &p.FeeMaxAgeMillis},
		{"price_max_age", &p.PriceMaxAge}, {"liquidation_age", &p.LiquidationAge}, {"deviation_bps", &p.DeviationBps},
		{"twap_alert_bps", &p.TWAPAlertBps},
		{"expiry_seconds", &p.ExpirySeconds}, {"queue_seconds", &p.QueueSeconds},
		{"min_coin", &p.MinCoin}, {"sweep_multiple", &p.SweepMultiple}, {SettingEIP712, &p.EIP712},
		{"first_dip_seconds", &p.FirstDipSeconds}, {"repay_grace_sec", &p.RepayGraceSec}, {"not_closing", &p.NotClosing},
		{"freeze_deficit_bps", &p.FreezeDeficitBps}, {"target_hf", &p.TargetHF}, {"one_price", &p.OnePrice},
		{"unfinal_counts", &p.UnfinalCounts}, {"liquidator_sec", &p.LiquidatorSec},
		{"boost_seconds", &p.BoostSeconds}, {"blame_seconds", &p.BlameSeconds}, {"reshare_seconds", &p.ReshareSeconds}, {"try_seconds", &p.TrySeconds},
		{"insurance_bps", &p.InsuranceBps}, {"insurance", &p.Insurance},
		{SettingGuardians, &p.Guardians}, {SettingGuardianQuorum, &p.GuardianQuorum}, {SettingTheftCover, &p.TheftCoverBps}, {SettingLossCover, &p.LossCoverBps},
		{SettingDepositorVeto, &p.DepositorVeto}, {SettingOutageGrace, &p.OutageGraceSeconds}, {settingFloatDiscount, &p.FloatDiscountBps},
	}, append(p.escrowSettings(), p.custodianSettings()...)...)
}

// Settings whose direction decides how long a change waits.
const (
	SettingLTV       = "ltv"
	SettingLT        = "lt"
	SettingSupplyCap = "supply_cap"
	settingBorrowCap = "borrow_cap"
	SettingEIP712    = "eip712"

	SettingOutageGrace = "outage_grace_seconds"

	SettingGuardians      = "guardians"
	SettingGuardianQuorum = "guardian_quorum"
	SettingTheftCover     = "theft_cover_bps"
	SettingLossCover      = "loss_cover_bps"
	SettingDepositorVeto  = "depositor_veto"

	settingCapHourBps = "cap_hour_bps"
	settingCapDayBps  = "cap_day_bps"
	settingCapHour    = "cap_hour"
	settingCapDay     = "cap_day"

	settingCapHourFloor  = "cap_hour_floor"
	settingCapDayFloor   = "cap_day_floor"
	settingFloatDiscount = "float_discount_bps"
)

// IsCap: a bound of which 0 means none, so 0 is the highest there is.
func IsCap(name string) bool {
	switch name {
	case SettingSupplyCap, settingBorrowCap, settingCapHourBps, settingCapDayBps, settingCapHour, settingCapDay:
		return true
	}
	return false
}

func SettingNamed(all []Param, name string) (Param, bool) {
	for _, v := range all {
		if v.Name == name {
			return v, true
		}
	}
	return Param{}, false
}

// Text is the one spelling of its value: digits, true and false, or account ids
// joined by commas.
func (v Param) Text() string {
	switch to := v.To.(type) {
	case *uint64:
		return strconv.FormatUint(*to, 10)
	case *bool:
		return strconv.FormatBool(*to)
	case *fixed.Int:
		return to.String()
	case *[]AccountID:
		return strings.Join(*to, ",")
	case textValue:
		return to.text()
	}
	panic("ledger: a setting of no known type: " + v.Name)
}

// Set reads a value in its one spelling.
func (v Param) Set(text string) bool {
	switch to := v.To.(type) {
	case *uint64:
		n, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return false
		}
		*to = n
	case *bool:
		*to = text == "true"
	case *fixed.Int:
		n, err := fixed.Parse(text)
		if err != nil {
			return false
		}
		*to = n
	case *[]AccountID:
		*to = nil // a new list: the old one is shared
		if text != "" {
			*to = strings.Split(text, ",")
		}
	case textValue:
		to.set(text)
	}
	return v.Text() == text
}

// Falls reports whether text is less than the present value. A cap of 0 is none:
// the highest there is.
func (v Param) Falls(text string) bool {
	old, err := fixed.Parse(v.Text())
	n, err2 := fixed.Parse(text)
	if err != nil || err2 != nil {
		return false
	}
	if IsCap(v.Name) {
		return !n.IsZero() && (old.IsZero() || n.Less(old))
	}
	return n.Less(old)
}

// Step is the value that a falling ratio takes today: the wanted one, or one
// step down.
func (v Param) Step(want string) string {
	old := *v.To.(*uint64)
	low := old - min(old, MaxStepBps)
	if n, err := strconv.ParseUint(want, 10, 64); err != nil || n < low {
		return strconv.FormatUint(low, 10)
	}
	return want
}

// Setting is a parameter and its value, for showing.
type Setting struct{ Pool, Name, Value string }
