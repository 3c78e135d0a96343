package ledger_test

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/fxamacker/cbor/v2"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// These tests cover the conditions of Take custody, and the settings of custodians.

// refusesCustody fails unless a request is rejected with a code, with numbers, and with an explanation that has some words.
func (c custodyCluster) refusesCustody(w Wallet, cmd address.Command, code Code, limit, words string) {
	c.T.Helper()
	r, _ := c.State.Read(c.Text(w, cmd))
	if why := c.State.WhyNoCustody(r, code); !strings.Contains(why, words) || words == "" && why != "" {
		c.T.Errorf("the explanation is %q, want one with %q", why, words)
	}
	if got := c.rejects(w, cmd, code); limit != "" && (got.Limit != limit || got.Found != cmd.Amount.Units) {
		c.T.Errorf("the rejection is %+v, want the limit %s and the requested amount", got, limit)
	}
}

func (c custodyCluster) hasRoom(sats uint64) {
	c.T.Helper()
	if room := unitsOf(c.State.CustodyRoom()); room != sats {
		c.T.Errorf("custodians have room for %d sat, want %d", room, sats)
	}
}

func TestCustodyEntryConditions(t *testing.T) {
	base := newCustodyCluster(t)
	borrowBTC := base.Payout(address.ActionBorrow, "btc", "1000000", PayeeBTC(1), "10000")
	for name, test := range map[string]func(c custodyCluster){
		"a share of zero": func(c custodyCluster) {
			c.set(core.SettingCustodianShare, 0)
			c.refusesCustody(c.kim, c.request(c.kim, coinSats), NotAllowed, "", "have not voted")
			c.hasRoom(0)
		},
		"a simple loan": func(c custodyCluster) {
			if code := c.Run(Command{Intent: c.kim.Sign(c.LoanText(c.kim, 0))}); code != OK {
				c.T.Fatal(code)
			}
			loan := func(cmd *address.Command) {
				cmd.Account, cmd.Nonce = Must(core.HexBytes16(LoanOf(c.Cluster, c.kim, 0))), At(&c.State.Accounts, LoanOf(c.Cluster, c.kim, 0)).Nonce
			}
			if code := c.Ask(c.kim, c.request(c.kim, coinSats), loan); code != NotAllowed {
				c.T.Errorf("the request is %s", code)
			}
		},
		"a second coin": func(c custodyCluster) {
			c.Accepts(c.kim, c.request(c.kim, MinPlacementSats))
			c.refusesCustody(c.kim, c.request(c.kim, MinPlacementSats), NotAllowed, "", "already holds")
		},
		"debt": func(c custodyCluster) {
			c.Accepts(c.alice, c.BorrowUSDT("100000000"))
			c.Settle()
			c.refusesCustody(c.alice, c.request(c.alice, coinSats), NotAllowed, "", "with debt")
		},
		"a repaid borrow whose payout is open": func(c custodyCluster) {
			c.Accepts(c.kim, borrowBTC)
			c.All(KindInflow, c.InflowTo(c.id(c.kim), "btc", PurposeRepay, "1000000"))
			c.within("the debt", c.owed(c.kim), 0, 0)
			c.refusesCustody(c.kim, c.request(c.kim, coinSats), NotAllowed, "", "still being paid out")
		},
		"another person's address": func(c custodyCluster) {
			c.refusesCustody(c.kim, c.request(c.mallory, coinSats), DestinationRefused, "", "wallet of this account")
		},
		"an address of another chain": func(c custodyCluster) {
			mustLink(c.Cluster, c.kim, ETHWallet(9))
			cmd := c.request(c.kim, coinSats)
			cmd.To = ETHWallet(9).ID
			c.refusesCustody(c.kim, cmd, DestinationRefused, "", "a Bitcoin address")
		},
		"a linked address": func(c custodyCluster) {
			mustLink(c.Cluster, c.kim, TaprootWallet(9))
			c.Accepts(c.kim, c.request(TaprootWallet(9), coinSats))
			if p := c.placement(c.kim); p.To != TaprootWallet(9).ID.Address {
				c.T.Errorf("the placement is %+v", p)
			}
		},
		"the minimum": func(c custodyCluster) {
			c.refusesCustody(c.kim, c.request(c.kim, MinPlacementSats-1), BelowMin, "1000000", "")
			c.Accepts(c.kim, c.request(c.kim, MinPlacementSats))
		},
		"the share": func(c custodyCluster) {
			c.hasRoom(22_000_000)
			c.Accepts(c.mallory, c.request(c.mallory, coinSats))
			c.hasRoom(12_000_000)
			c.refusesCustody(c.kim, c.request(c.kim, 12_000_001), NoLiquidity, "12000000", "within their share")
			c.Accepts(c.kim, c.request(c.kim, 12_000_000))
			c.hasRoom(0)
		},
		"the share with a loan and a queued withdrawal": func(c custodyCluster) {
			c.Accepts(c.mallory, borrowBTC)
			c.WithdrawBTC(c.alice, "60000000")
			c.refusesCustody(c.kim, c.request(c.kim, 9_000_001), NoLiquidity, "9000000", "within their share")
		},
		"an optimal utilization below the share": func(c custodyCluster) {
			c.Voted(SetProposal("btc", "opt", "1000"))
			c.RefreshFees()
			c.refusesCustody(c.kim, c.request(c.kim, 11_000_001), NoLiquidity, "11000000", "within their share")
		},
		"too little collateral": func(c custodyCluster) { // 7,800 USD can be borrowed.
			if r := c.rejects(c.kim, c.request(c.kim, 16_000_000), MaxLTV); r.Limit == "" || r.Found == "" {
				c.T.Errorf("the rejection has no numbers: %+v", r)
			}
		},
		"a coin that the account's own supply would pay for": func(c custodyCluster) {
			c.Deposit(c.id(c.kim), "btc", PurposeSupply, "9950000")
			c.refusesCustody(c.kim, c.request(c.kim, coinSats), SameAsset, "", "")
		},
		"a halt": func(c custodyCluster) {
			c.Voted(StopProposal("", FlagHalt))
			c.refusesCustody(c.kim, c.request(c.kim, coinSats), Halted, "", "")
			c.hasRoom(0)
		},
		"a full table": func(c custodyCluster) {
			c.Broken = true // The other placements have no accounts.
			for i := range uint64(MaxPlacements - 1) {
				PlacementRows(&c.State.Placements).Put(Decimal(i), Placement{})
			}
			c.Accepts(c.mallory, c.request(c.mallory, coinSats))
			c.refusesCustody(c.kim, c.request(c.kim, coinSats), NotAllowed, "", "1000 custodians")
			c.hasRoom(0)
		},
	} {
		t.Run(name, func(t *testing.T) { test(base.fork(t)) })
	}
}

func TestCustodyLeavesHalfOfTheDailyAllowance(t *testing.T) {
	c := newCustodyCluster(t, func(g *Genesis) { g.Pools[0].CapHourBps, g.Pools[0].CapDayBps = 2_000, 2_000 })
	_, day := c.State.Capacities("btc")
	half := unitsOf(day) / 2
	c.hasRoom(half)
	c.WithdrawBTC(c.bob, "3000000")
	_, day = c.State.Capacities("btc")
	left := unitsOf(day)/2 - 3_000_000
	c.refusesCustody(c.kim, c.request(c.kim, left+1), OutflowCap, Decimal(left), "half of the daily")
	c.Tick(1000) // The withdrawal is planned, so it counts as drawn and no longer as queued.
	c.within("the room", unitsOf(c.State.CustodyRoom()), left, left+1_000)
	c.Accepts(c.kim, c.request(c.kim, left))
}

// The request names no pool, so it can be read in a cluster that has none for Bitcoin.
func TestCustodyWithoutABitcoinPool(t *testing.T) {
	usual := newCustodyCluster(t)
	c := custodyCluster{seats: seated(t, func(g *Genesis) { g.Pools = g.Pools[1:] })}
	c.Open(usual.kim)
	c.refusesCustody(usual.kim, usual.request(usual.kim, coinSats), UnknownPool, "", "")
	c.hasRoom(0)
	if code := c.Propose(0, SetProposal("", core.SettingCustodianShare, "2000")); code != BadParam {
		t.Errorf("a vote for custodians is %s", code)
	}
}

func TestCustodianCannotBorrow(t *testing.T) {
	c := newCustodyCluster(t)
	c.keep(c.kim)
	c.rejects(c.kim, c.Payout(address.ActionBorrow, "btc", "1000000", PayeeBTC(1), "10000"), NotAllowed)
	c.rejects(c.kim, c.BorrowUSDT("100000000"), NotAllowed)
	if limit := c.State.BorrowLimit(c.id(c.kim), "btc"); !limit.Amount.IsZero() || limit.By != NotAllowed {
		t.Errorf("the borrow limit is %+v", limit)
	}
	c.repay(c.kim, c.owed(c.kim))
	c.Accepts(c.kim, c.Payout(address.ActionBorrow, "btc", "1000000", PayeeBTC(1), "10000"))
}

var custodianSettings = map[string]string{
	"custodian_share_bps": "2000", "custodian_fee_bps": "0", "custodian_fee_pool": "usdt.eth", "custodian_return_seconds": "60",
}

// The other tests of custodians are skipped under released protocol versions. This one gives the differential test an
// entry for each version check: the request, the attestation and the votes.
func TestCustodiansAreUnknownBeforeVersion6(t *testing.T) {
	c, _, w := Lent(t, UnderRules(5))
	if code := c.Ask(w, c.Payout(address.ActionTakeCustody, "btc", "10000000", w.ID.Address, "10000")); code != Malformed {
		t.Errorf("Take custody is %s", code)
	}
	if code := c.Say(0, KindPlacementSpent, PlacementSpent{Account: AccountOf(c, w), Outpoint: "coin:0"}); code != Malformed {
		t.Errorf("the attestation is %s", code)
	}
	for _, name := range slices.Sorted(maps.Keys(custodianSettings)) {
		if code := c.Propose(0, SetProposal("", name, custodianSettings[name])); code != BadParam {
			t.Errorf("a vote on %s is %s", name, code)
		}
		g := c.State.Genesis
		setParam(&g.Params, name, custodianSettings[name])
		if _, err := NewState(g); err == nil || !strings.Contains(err.Error(), "protocol version 6") {
			t.Errorf("a genesis with %s: %v", name, err)
		}
	}
	if LatestRules() < core.Custodians.Since() {
		return
	}
	c.VoteRules(LatestRules())
	if code := c.Ask(w, c.Payout(address.ActionTakeCustody, "btc", "10000000", w.ID.Address, "10000")); code != NotAllowed {
		t.Errorf("after the upgrade, Take custody is %s without a vote for custodians", code)
	}
	if code := c.Propose(0, SetProposal("", core.SettingCustodianShare, "2000")); code != OK {
		t.Errorf("after the upgrade, a vote for custodians is %s", code)
	}
}

func setParam(p *Params, name, value string) bool {
	all := p.Settings()
	return all[slices.IndexFunc(all, func(v core.Param) bool { return v.Name == name })].Set(value)
}

func TestCustodianSettingsAreAbsentWhileUnused(t *testing.T) {
	NeedsRules(t, core.Custodians.Since())
	c := Running(t, UnderRules(NewestRules))
	if got, want := c.State.CustodianTerms(), (CustodianTerms{FeeBps: 50, FeePool: "usdt.eth", ReturnSeconds: 172_800}); got != want || c.State.Params.CustodianShareBps != 0 {
		t.Errorf("the defaults are %+v with a share of %d bps, want %+v", got, c.State.Params.CustodianShareBps, want)
	}
	c.State.Settings() // Neither reading the settings nor changing another one may store a default.
	c.Carried(SetProposal("", "insurance_bps", "1"))
	c.Tick(61_000)
	has := func(v any, key uint64) bool {
		var fields map[uint64]cbor.RawMessage
		if err := cbor.Unmarshal(Marshal(v), &fields); err != nil {
			t.Fatal(err)
		}
		return fields[key] != nil
	}
	for key := uint64(90); key <= 93; key++ {
		if has(c.State.Params, key) || c.State.Params.InsuranceBps != 1 {
			t.Errorf("the parameters %+v have the field %d", c.State.Params, key)
		}
	}

	used := newCustodyCluster(t)
	used.keep(used.kim)
	const placements = 252
	held := has(used.State, placements)
	used.repay(used.kim, used.owed(used.kim))
	if !held || has(used.State, placements) || has(c.State, placements) {
		t.Error("the state must have the table of placements exactly while there is one")
	}
}

func TestCustodianSettingsHaveBounds(t *testing.T) {
	c := newCustodyCluster(t, FourChains)
	for _, tc := range []struct {
		name           string
		valid, invalid []string
	}{
		{"custodian_share_bps", []string{"0", "3000"}, []string{"3001", "-1"}},
		{"custodian_fee_bps", []string{"0", "200"}, []string{"201", "050", "0x10", "5 0", ""}},
		{"custodian_return_seconds", []string{"60", "2592000"}, []string{"0", "59", "2592001", "18446744073709551616"}},
		{"custodian_fee_pool", []string{"usdc.sol"}, []string{"btc", "eth", "dai.eth", "usdc.sol ", ""}},
	} {
		for _, value := range slices.Concat(tc.valid, tc.invalid) {
			valid, g, before := slices.Contains(tc.valid, value), c.State.Genesis, Marshal(c.State.Params)
			if code := CheckProposal(c.State, SetProposal("", tc.name, value)); (code == OK) != valid {
				t.Errorf("a vote for %s = %q is %s", tc.name, value, code)
			}
			if accepted := setParam(&g.Params, tc.name, value) && g.Validate() == nil; accepted != valid {
				t.Errorf("a genesis with %s = %q is accepted: %v", tc.name, value, accepted)
			}
			if !bytes.Equal(Marshal(c.State.Params), before) {
				t.Fatalf("trying %s = %q has changed the state", tc.name, value)
			}
		}
	}
	for _, pool := range []string{"btc", "usdt.eth"} {
		g := c.State.Genesis
		if g.Pools = slices.DeleteFunc(slices.Clone(g.Pools), func(p PoolParam) bool { return p.Asset == pool }); g.Validate() == nil {
			t.Errorf("a genesis with custodians is valid without the pool %s", pool)
		}
	}
}

func TestRaisingTheCustodianShareTakesSevenDays(t *testing.T) {
	base := newCustodyCluster(t, func(g *Genesis) { g.Params.CustodianShareBps = 0 })
	raise := SetProposal("", core.SettingCustodianShare, "2000")
	base.Carried(raise)
	for name, vetoed := range map[string]bool{"without objections": false, "against the depositors": true} {
		t.Run(name, func(t *testing.T) {
			c := base.fork(t)
			want, how := uint64(2_000), DecidedDone
			if vetoed {
				c.Accepts(c.alice, object(raise.Hash()))
				want, how = 0, DecidedVetoed
			}
			waitForDelay(c.Cluster, 7*86_400-60)
			c.within("the share before the delay ends", c.State.Params.CustodianShareBps, 0, 0)
			if c.Tick(60_000); c.State.Params.CustodianShareBps != want || c.LastDecided().How != how {
				t.Errorf("the share is %d bps, and the proposal is %s", c.State.Params.CustodianShareBps, c.LastDecided().How)
			}
		})
	}
}

func TestLoweringTheCustodianShareIsImmediate(t *testing.T) {
	c := newCustodyCluster(t, func(g *Genesis) { g.Params.SetSeconds = 172_800 })
	c.keep(c.kim) // The utilization is 9.1%.
	c.Carried(SetProposal("", core.SettingCustodianShare, "610"))
	c.within("the share", c.State.Params.CustodianShareBps, 610, 610)
	c.accrue()
	c.inPhase(c.kim, PlacementKept, "")
	c.Carried(SetProposal("", core.SettingCustodianShare, "600"))
	c.accrue()
	c.inPhase(c.kim, PlacementDue, RecallUtilization)
}

// A kept coin is debt like any other when the stakes of a veto are added up.
func TestKeptCoinCountsAsDebtInAVeto(t *testing.T) {
	c := newCustodyCluster(t)
	c.keep(c.kim)
	raise := SetProposal("", core.SettingCustodianShare, "3000")
	c.Carried(raise)
	c.Accepts(c.alice, object(raise.Hash()))
	// Alice has 40,000 of 55,000 + 24,000 - 5,000 USD.
	c.within("the objections in bps", c.State.ObjectedBps(At(&c.State.Ballots, raise.Hash().String())), 5_400, 5_410)
}

func TestPlacementKeepsTheTermsOfItsRequest(t *testing.T) {
	c := newCustodyCluster(t)
	c.fundTreasury(1_000_000)
	c.keep(c.kim)
	c.set("custodian_fee_bps", 0)
	c.set("custodian_return_seconds", 60)
	c.RefreshFees()
	c.keep(c.mallory)
	c.mine(PlacementFeeBlocks)
	for w, want := range map[Wallet]struct{ fee, seconds uint64 }{c.kim: {68_493, returnSeconds}, c.mallory: {0, 60}} {
		c.within("the fee", unitsOf(c.feesOf(w).paid), want.fee, want.fee)
		c.spend(w)
		c.within("the time to return the coin", c.placement(w).Deadline-c.State.Millis, want.seconds*1000, want.seconds*1000)
	}
}
