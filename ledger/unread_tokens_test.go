package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

func TestUnreadTokenGetsGraceOnlyWithoutAQuorum(t *testing.T) {
	NeedsRules(t, 5)
	c := OnFourChains(t)
	inGrace := func(pool string) bool { return At(&c.State.Pools, pool).LiqGraceUntil > c.State.Time() }
	for member, want := range []bool{false, true} {
		code := c.Say(member, KindFee, []FeeReport{{Chain: ICP, Rate: 1, Unread: "usdc.icp"}})
		if code != OK || inGrace("usdc.icp") != want || inGrace("icp") {
			t.Errorf("report %d: %s, grace for the token: %t, for ICP: %t", member, code, inGrace("usdc.icp"), inGrace("icp"))
		}
	}
}

func TestUnreadTokensAreValidated(t *testing.T) {
	NeedsRules(t, 5)
	for version, reports := range map[uint64][]FeeReport{
		4: {{Chain: ICP, Unread: "usdc.icp"}},
		NewestRules: {
			{Chain: ICP, Unread: "icp"}, {Chain: ICP, Unread: "usdc.sol"}, {Chain: ICP, Unread: " "},
			{Chain: ICP, Unread: "usdc.icp usdc.icp"}, {Chain: Solana, Unread: "usdc.sol"},
		},
	} {
		c := OnFourChains(t, UnderRules(version))
		for _, r := range reports {
			if code := c.Say(0, KindFee, []FeeReport{r}); code != Malformed {
				t.Errorf("version %d, %+v: %s", version, r, code)
			}
		}
	}
}
