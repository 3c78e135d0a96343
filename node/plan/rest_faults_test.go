package plan

import (
	"testing"

	"github.com/coffer-network/coffer/ledger"
)

func TestMemberThreeSecondsAheadApprovesAtRest(t *testing.T) {
	for name, change := range map[string]func(*ledger.Genesis){"without bundles": beforeBundles, "with bundles": func(*ledger.Genesis) {}} {
		t.Run(name, func(t *testing.T) { running(t, change).rest(3, []uint64{3_000, 0, 0}) })
	}
}
