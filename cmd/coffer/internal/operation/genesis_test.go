package operation

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

func TestMostThatCanLeaveInADay(t *testing.T) {
	n := fixed.New
	for name, tc := range map[string]struct {
		pool ledger.PoolParam
		want uint64 // With a custody of 10,000; 0 means no limit.
	}{
		"shares":                          {ledger.PoolParam{CapHourBps: 500, CapDayBps: 2_000}, 4_000},
		"a floor below the share":         {ledger.PoolParam{CapHourBps: 500, CapDayBps: 2_000, CapDayFloor: n(1_000)}, 4_000},
		"a floor above the share":         {ledger.PoolParam{CapHourBps: 500, CapDayBps: 2_000, CapDayFloor: n(3_000)}, 6_000},
		"an amount below the floor":       {ledger.PoolParam{CapHourBps: 500, CapDayBps: 2_000, CapDayFloor: n(3_000), CapDay: n(700)}, 1_400},
		"a tight hourly cap":              {ledger.PoolParam{CapHourBps: 100, CapDayBps: 2_000}, 2_500},
		"only an hourly cap":              {ledger.PoolParam{CapHourBps: 100}, 2_500},
		"an hourly floor above the daily": {ledger.PoolParam{CapHourBps: 500, CapDayBps: 2_000, CapHourFloor: n(5_000)}, 7_000},
		"only a daily cap":                {ledger.PoolParam{CapDayBps: 2_000}, 0},
	} {
		if got, capped := mostInADay(tc.pool, n(10_000)); capped != (tc.want > 0) || capped && got != n(tc.want) {
			t.Errorf("%s: %s, %t; want %d", name, got, capped, tc.want)
		}
	}
}

// Every parameter that the ledger demands is named where it is missing.
func TestMissingParametersAreNamed(t *testing.T) {
	p := reflect.TypeOf(ledger.Params{})
	demanded := 0
	for i := range p.NumField() {
		params := ledger.DefaultParams()
		field := reflect.ValueOf(&params).Elem().Field(i)
		if field.Kind() != reflect.Uint64 {
			continue
		}
		field.SetUint(0)
		err, refused := badParams(params), params.Validate()
		if (err == nil) != (refused == nil) || err != nil && !strings.HasPrefix(err.Error(), fmt.Sprintf("Params.%s is missing", p.Field(i).Name)) {
			t.Errorf("%s: %v, the ledger says %v", p.Field(i).Name, err, refused)
		}
		if refused != nil {
			demanded++
		}
	}
	if demanded < 20 {
		t.Errorf("%d parameters are demanded: the test looks at the wrong ones", demanded)
	}
	if err := badParams(ledger.Params{}); err == nil || strings.Count(err.Error(), "is missing") < 20 {
		t.Errorf("none given: %v", err)
	}
}
