package ledger_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/decred/dcrd/dcrec/secp256k1/v4"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// bondedCluster has a cover limit of 125%, four bonds of 1 BTC, and 100,000 USDT of supply, so the cover is 150%.
func bondedCluster(t *testing.T, version uint64, change ...func(*Genesis)) (c *seats, bonds []InflowFact) {
	t.Helper()
	NeedsRules(t, version)
	limit := func(g *Genesis) { g.Version, g.Params.TheftCoverBps = min(g.Version, version), 12_500 }
	c = seated(t, append([]func(*Genesis){quick, guarded, limit}, change...)...)
	for i := range 4 {
		bonds = append(bonds, vouch(c.Cluster, i, 100_000_000))
	}
	c.Deposit(c.Open(ETHWallet(1)), USDTPool, PurposeSupply, "100000000000")
	return c, bonds
}

// spareKey returns a key that is not among bondKeys. guardianKey knows the first eight.
func spareKey(i byte) string { return XOnly(secp256k1.PrivKeyFromBytes([]byte{16 + i})) }

func appointGuardians(keys ...string) Proposal {
	return SetProposal("", "guardians", strings.Join(slices.Sorted(slices.Values(keys)), ","))
}

// bondCoinOf returns a new coin at the address of an operator's key under the present guardians.
func bondCoinOf(s *State, key string, sats uint64) InflowFact {
	f := InflowFact{Chain: Bitcoin, ID: fmt.Sprintf("b%063x:0", s.Height), Asset: "btc", Amount: fixed.New(sats), Height: At(&s.Tips, Bitcoin).Height, Block: "b"}
	for at, v := range s.Vouchers.All() {
		if v.Terms.Operator == key && slices.Equal(v.Terms.Guardians, s.Params.Guardians) && uint64(v.Terms.Quorum) == s.Params.GuardianQuorum {
			f.Address = at
		}
	}
	return f
}

// renewalOf returns the facts of a transaction that renews a bond under the present guardians, without a fee.
func renewalOf(s *State, outpoint string) (ForeignFact, InflowFact) {
	b := At(&s.External, outpoint)
	coin := bondCoinOf(s, At(&s.Vouchers, b.Address).Terms.Operator, b.Sats)
	return ForeignFact{Chain: Bitcoin, Resource: outpoint, TxID: DepositTransaction(coin.ID), Height: coin.Height, Block: coin.Block}, coin
}

// renewAllBonds renews the members' bonds, and verifies that the cover is the same after each attestation.
func renewAllBonds(c *Cluster) {
	c.T.Helper()
	before := c.State.TheftCoverBps()
	for _, id := range Keys(&c.State.External) {
		if spend, coin := renewalOf(c.State, id); c.State.Epoch().Has(At(&c.State.Vouchers, At(&c.State.External, id).Address).Member) {
			c.All(KindForeign, spend)
			wantTheftCover(c, before)
			c.All(KindInflow, coin)
			wantTheftCover(c, before)
		}
	}
}

func wantTheftCover(c *Cluster, bps uint64) {
	c.T.Helper()
	if got := c.State.TheftCoverBps(); got != bps {
		c.T.Errorf("the cover is %d bps, want %d", got, bps)
	}
}

func wantDepositCredited(c *Cluster) {
	c.T.Helper()
	c = c.Apart()
	if c.Deposit(AccountOf(c, ETHWallet(1)), "btc", PurposeSupply, "1000000"); c.State.Suspense.Len() > 0 {
		c.T.Errorf("a deposit is suspended at a cover of %d bps", c.State.TheftCoverBps())
	}
}

func TestGuardiansChangeOftenWithoutLosingCover(t *testing.T) {
	c, _ := bondedCluster(t, NewestRules)
	guardians := bondKeys[:3]
	for i := range byte(9) {
		guardians = []string{guardians[1], guardians[2], spareKey(i)}
		c.Voted(appointGuardians(guardians...))
		wantTheftCover(c.Cluster, 15_000)
		if code := c.Say(1, KindBondKey, BondKey{Key: bondKeys[3]}); code != NotAllowed {
			t.Fatalf("the claim of another member's key is %s", code)
		}
		renewAllBonds(c.Cluster)
	}
	if n := c.State.Vouchers.Len(); n != 40 || len(c.State.SpentBonds) > 0 {
		t.Errorf("%d addresses, and spent bonds %+v", n, c.State.SpentBonds)
	}
	for i, want := range []Code{OK, OK, OK, OK, OK, OK, OK, Limit} {
		if code := c.Say(0, KindBondKey, BondKey{Key: spareKey(byte(20 + i))}); code != want {
			t.Errorf("key %d is %s", i+2, code)
		}
	}
}

func TestSpentBondCountsOnlyUntilItsRenewalIsDue(t *testing.T) {
	c, bonds := bondedCluster(t, NewestRules)
	for _, b := range bonds[:2] {
		spend, coin := renewalOf(c.State, b.ID)
		c.All(KindInflow, coin)
		c.All(KindForeign, spend)
	}
	wantTheftCover(c.Cluster, 15_000)
	slash, _ := renewalOf(c.State, bonds[2].ID)
	c.All(KindForeign, slash)
	c.Restart()
	wantTheftCover(c.Cluster, 15_000)
	c.Later(600_000)
	wantTheftCover(c.Cluster, 10_000)
}

func TestCoverForecasts(t *testing.T) {
	c, _ := bondedCluster(t, NewestRules)
	in, out, row := newcomer(7), c.members()[3], c.State.Epoch().Row()
	for _, tc := range []struct {
		name    string
		p       Proposal
		bps     uint64
		changes bool
	}{
		{"one new guardian", appointGuardians(bondKeys[0], bondKeys[1], spareKey(0)), 15_000, true},
		{"two new guardians", appointGuardians(bondKeys[0], spareKey(0), spareKey(1)), 0, true},
		{"a higher quorum", SetProposal("", "guardian_quorum", "3"), 15_000, true},
		{"an invalid quorum", SetProposal("", "guardian_quorum", "1"), 15_000, false},
		{"another parameter", SetProposal("", "loss_cover_bps", "1"), 15_000, false},
		{"an admission", seatProposal(ProposeAdmit, Seats{In: &in, Row: rowFor(5)}), 10_000, true},
		{"an admission with a higher m", seatProposal(ProposeAdmit, Seats{In: &in, Row: c.row(5, 1, 4, 3)}), 15_000, true},
		{"a replacement", seatProposal(ProposeReplace, Seats{In: &in, Out: out, Row: row}), 10_000, true},
		{"an eviction", seatProposal(ProposeEvict, Seats{Out: out, Row: rowFor(3)}), 10_000, true},
		{"a refresh", seatProposal(ProposeRefresh, Seats{Row: row}), 15_000, false},
		{"an impossible m", seatProposal(ProposeRefresh, Seats{Row: c.row(4, 1, 9, 3)}), 15_000, false},
		{"no seats", Proposal{Kind: ProposeAdmit}, 15_000, false},
	} {
		if bps, changes := c.State.TheftCoverAfter(tc.p); bps != tc.bps || changes != tc.changes {
			t.Errorf("%s: %d, %v; want %d, %v", tc.name, bps, changes, tc.bps, tc.changes)
		}
	}
	const counted = address.BondBlocks - LastBondBlocks
	if last, after := c.State.TheftCoverIn(counted-1), c.State.TheftCoverIn(counted); last != 15_000 || after != 0 {
		t.Errorf("the cover is %d bps in the bonds' last block, and %d after it", last, after)
	}
}

// The operators follow the manual: bond, renew, replace, rotate. An escrow loan stays open under the retired keys.
func TestReplacingAMemberKeepsTheCover(t *testing.T) {
	c, _ := bondedCluster(t, NewestRules, WithEscrows)
	c.RefreshFees()
	l := &escrowLoan{Cluster: c.Cluster, id: EscrowOf(c.Cluster, BTCWallet(2), 0), borrower: BTCWallet(2)}
	l.wantCode(l.open(0, func(cmd *address.Command) { cmd.Blocks = 48_240 }), OK)
	l.grant()

	in, out, row, key := newcomer(7), c.members()[3], c.State.Epoch().Row(), BondKey{Key: spareKey(0)}
	l.wantCode(c.by(in.ID, KindBondKey, key), NotAllowed)
	c.decide(seatProposal(ProposeReplace, Seats{In: &in, Out: out, Row: row}), c.members())
	l.wantCode(c.by(in.ID, KindBondKey, key), OK)
	for _, sats := range []uint64{10_000_000, 90_000_000} {
		if c.wait(70_000); c.State.Next != nil {
			t.Fatalf("the newcomer is seated while their bond lacks %d sats or more", sats)
		}
		c.All(KindInflow, bondCoinOf(c.State, key.Key, sats))
	}
	renewAllBonds(c.Cluster)
	c.wait(10_000)
	c.reshare()
	c.inForce(c.members())
	c.proveTests()
	c.Keys = nil
	for _, m := range c.members() {
		c.Keys = append(c.Keys, c.known[m])
	}
	wantDepositCredited(c.Cluster)

	c.Mine(Bitcoin, 45*144)
	renewAllBonds(c.Cluster)
	late := c.Apart()
	late.Mine(Bitcoin, 15*144)
	if bps, changes := late.State.TheftCoverAfter(seatProposal(ProposeRekey, Seats{Row: row})); late.State.TheftCoverBps() >= 12_500 || bps < 12_500 || !changes {
		t.Errorf("without the former member's bond, the cover is %d bps, and %d after a rotation", late.State.TheftCoverBps(), bps)
	}
	c.RefreshFees()
	rekeyAccounts(c.Cluster)
	c.Rounds(20)
	c.Mine(Bitcoin, 15*144)
	wantDepositCredited(c.Cluster)
	l.want("exposed epochs", len(c.State.ExposedEpochs()), 1)

	l.repay(26_000)
	l.sign()
	l.want("permits", l.permits(), 1)
}

func TestOnlyRoutineChangesWaitForABond(t *testing.T) {
	base, _ := bondedCluster(t, NewestRules)
	in, out, row := newcomer(7), base.members()[3], base.State.Epoch().Row()
	base.decide(seatProposal(ProposeReplace, Seats{In: &in, Out: out, Row: row}), base.members())
	if base.wait(70_000); base.State.Next != nil || !strings.Contains(CommitteeOf(base.State).WhyWaits(base.State.Changes[0]), "external bond") {
		t.Fatal("the replacement does not wait for the bond")
	}
	for name, happen := range map[string]func(*seats){
		"the old member is lost": func(c *seats) { c.wait(c.State.Params.PresenceMillis, out) },
		"the limit allows a small bond": func(c *seats) {
			c.by(in.ID, KindBondKey, BondKey{Key: spareKey(0)})
			c.All(KindInflow, bondCoinOf(c.State, spareKey(0), MinBondSats))
			c.Voted(SetProposal("", "theft_cover_bps", "10000"))
		},
		"it becomes urgent": func(c *seats) {
			c.decide(seatProposal(ProposeReplace, Seats{In: &in, Out: out, Row: row, Urgent: true}), c.members())
		},
	} {
		c := &seats{base.Apart(), base.known}
		happen(c)
		if c.wait(5_000, out); c.State.Next == nil {
			t.Errorf("%s, and the replacement still waits", name)
		}
	}
}

// This also gives the differential test entries for the version checks.
func TestCoverUnderVersion4AndAtItsUpgrade(t *testing.T) {
	c, bonds := bondedCluster(t, 4)
	if code := c.Say(0, KindHeartbeat, heartbeatOf(c.State, bondKeys[0])); code != Malformed || !c.State.Insured() {
		t.Errorf("a heartbeat is %s, and insured is %v", code, c.State.Insured())
	}
	joining, in := &seats{c.Apart(), c.known}, newcomer(7)
	joining.decide(seatProposal(ProposeAdmit, Seats{In: &in, Row: rowFor(5)}), c.members())
	joining.wait(70_000)
	if code := joining.by(in.ID, KindBondKey, BondKey{Key: spareKey(1)}); code != NotAllowed || joining.State.Next == nil {
		t.Errorf("a newcomer's bond key is %s, and the next epoch is %+v", code, joining.State.Next)
	}
	spend, coin := renewalOf(c.State, bonds[0].ID)
	c.All(KindForeign, spend)
	wantTheftCover(c.Cluster, 10_000)
	c.All(KindInflow, coin)

	c.Mine(Bitcoin, 1)
	c.Voted(appointGuardians(bondKeys[0], bondKeys[1], spareKey(0)))
	wantTheftCover(c.Cluster, 0)
	c.Apart().Deposit(AccountOf(c.Cluster, ETHWallet(1)), "btc", PurposeSupply, "1000000")
	c.Some(1, KindBondKey, BondKey{Key: bondKeys[4]}) // It is the second member's key.
	c.Voted(appointGuardians(bondKeys[0], bondKeys[1], spareKey(1)))

	c.VoteRules(LatestRules())
	wantTheftCover(c.Cluster, 15_000)
	renewAllBonds(c.Cluster)
}

// The cover is 150%, and the limit 100%.
func TestANewcomerBondsEvenIfTheLimitWouldHold(t *testing.T) {
	c, _ := bondedCluster(t, NewestRules, func(g *Genesis) { g.Params.TheftCoverBps = 10_000 })
	wantDepositCredited(c.Cluster)
	in := newcomer(7)
	c.decide(seatProposal(ProposeAdmit, Seats{In: &in, Row: rowFor(5)}), c.members())
	if c.wait(70_000); c.State.Next != nil || !c.State.AwaitsBond(c.State.Changes[0]) {
		t.Error("the newcomer is seated without a bond")
	}
}

// One rotation follows two replacements, and the first former member's bond has stopped counting.
func TestASecondNewcomerBondsFirst(t *testing.T) {
	c, _ := bondedCluster(t, NewestRules)
	first, second, founders, row := newcomer(7), newcomer(8), c.members(), c.State.Epoch().Row()
	c.decide(seatProposal(ProposeReplace, Seats{In: &first, Out: founders[3], Row: row}), c.members())
	c.by(first.ID, KindBondKey, BondKey{Key: spareKey(0)})
	c.All(KindInflow, bondCoinOf(c.State, spareKey(0), 100_000_000))
	c.wait(70_000)
	c.completeSeating()
	c.Mine(Bitcoin, 45*144)
	renewAllBonds(c.Cluster)
	c.Mine(Bitcoin, 15*144)
	for c.State.QuarantineUntil() != 0 {
		c.wait(70_000)
	}
	rekey := seatProposal(ProposeRekey, Seats{Row: row})
	before, _ := c.State.TheftCoverAfter(rekey)
	c.decide(seatProposal(ProposeReplace, Seats{In: &second, Out: founders[2], Row: row}), c.members())
	if c.wait(70_000); c.State.Next != nil {
		c.completeSeating()
		after, _ := c.State.TheftCoverAfter(rekey)
		t.Errorf("the newcomer is seated without a bond, and the cover after a rotation falls from %d to %d bps", before, after)
	}
}

func (c *seats) completeSeating() {
	c.reshare()
	c.inForce(c.members())
	c.proveTests()
	c.Keys = nil
	for _, m := range c.members() {
		c.Keys = append(c.Keys, c.known[m])
	}
}
