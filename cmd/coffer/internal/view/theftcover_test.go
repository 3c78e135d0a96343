package view

import (
	"testing"

	"github.com/coffer-network/coffer/node/api/client"
)

func TestTheftCoverText(t *testing.T) {
	room := "1000000000000"
	for want, b := range map[string]client.Bonds{
		"external bonds cover 130% of deposits; room for $10,000.00 of new supply":                  {TheftCoverBps: 13_000, Insured: true, CoverRoom: &room},
		"not insured, because external bonds cover only 99.99% of deposits":                         {TheftCoverBps: 9_999},
		"not insured, because the cluster does not limit supply to what the bonds cover (now 130%)": {TheftCoverBps: 13_000},
		"not insured, because the cover limit is effective only from protocol version 4 on":         {TheftCoverBps: 13_000, CoverLimitBps: 12_500},
	} {
		if got := TheftCoverText(&b); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
