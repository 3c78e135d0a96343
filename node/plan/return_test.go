package plan

import (
	"crypto/ed25519"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/decred/dcrd/dcrec/secp256k1/v4"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// A member restored from a backup receives new key shares after a vote. It attests a clock when the change
// waits only for it, and it still comes last in the rosters of payouts.
func TestRestoredMemberIsDealtIn(t *testing.T) {
	c := running(t)
	restored := plantest.IDOf(c.Keys[3])
	tick := func(ms uint64) { // without the restored member
		t.Helper()
		for ; ms > 0; ms -= 500 {
			at := c.State.Millis + 500
			for i := range 3 {
				c.Say(i, ledger.KindClock, ledger.Clock{Millis: at})
			}
		}
	}
	w := World{Self: restored, Returns: true, CaughtUp: true, Vouched: true, Clock: 0}
	borrower := plantest.WalletOf(t, plantest.HolderSeed)
	id := c.Open(borrower)
	c.Some(3, ledger.KindInflow, c.Inflow(id, "btc", "100000000", "block-1"))
	c.Some(3, ledger.KindHeight, []ledger.HeightReport{{Chain: ledger.Bitcoin, Height: 212, Hash: "b"}})
	tick(20_000)
	expect(t, "nothing waits", c.plan(w))
	p := ledger.Proposal{Kind: ledger.ProposeRefresh, Text: "a restored node", Seats: &ledger.Seats{Row: c.State.Epoch().Row()}}
	c.Say(0, ledger.KindVote, ledger.Vote{Hash: p.Hash(), Yes: true, Proposal: &p})
	c.Some(3, ledger.KindVote, ledger.Vote{Hash: p.Hash(), Yes: true})
	tick(1_000)
	if len(c.State.Changes) != 1 || c.State.Next != nil {
		t.Fatalf("%d changes wait, next %v", len(c.State.Changes), c.State.Next)
	}
	behind := w
	behind.CaughtUp = false
	expect(t, "behind the log", c.plan(behind))
	unready := w
	unready.Returns = false
	expect(t, "without pre-parameters", c.plan(unready))
	words := c.plan(w)
	expect(t, "the change waits for it", words, ledger.KindClock)
	if len(words) == 1 {
		c.Say(3, words[0].Kind, words[0].Body)
	}
	expect(t, "it was heard", c.plan(w))
	tick(1_000)
	if c.State.Next == nil {
		t.Fatalf("the change has not begun: %s", c.State.WhyWaits(c.State.Changes[0]))
	}
	expect(t, "the change has begun", c.plan(w))

	tick(6_000)
	g := c.State.Grammar()
	for range 6 { // to cover different roster orders
		c.Ask(borrower, address.Command{
			Action: address.ActionWithdraw, Amount: g.Amount("btc", "1000000"), Pool: "btc", To: plantest.WalletOf(t, 99).ID, MaxFee: g.Amount("btc", "10000"),
		})
		tick(500)
	}
	paid := 0
	for _, b := range c.Live() {
		if b.Kind != ledger.BatchPay {
			continue
		}
		paid++
		if at := slices.Index(b.Newest().Roster, restored); at != 3 {
			t.Errorf("payout %d is to be signed by %v, the restored one is no. %d", b.ID, b.Newest().Roster, at)
		}
	}
	if paid == 0 {
		t.Error("payouts wait for a change of the committee")
	}
}

// A restored member attests no clock while another member is absent too, because the change could not begin.
func TestRestoredMemberWaitsForOthers(t *testing.T) {
	c := running(t)
	tick := func(members int, ms uint64) {
		t.Helper()
		for ; ms > 0; ms -= 500 {
			c.Some(members, ledger.KindClock, ledger.Clock{Millis: c.State.Millis + 500})
		}
	}
	tick(3, 20_000)
	p := ledger.Proposal{Kind: ledger.ProposeRefresh, Text: "a restored node", Seats: &ledger.Seats{Row: c.State.Epoch().Row()}}
	c.Say(0, ledger.KindVote, ledger.Vote{Hash: p.Hash(), Yes: true, Proposal: &p})
	c.Some(3, ledger.KindVote, ledger.Vote{Hash: p.Hash(), Yes: true})
	w := World{Self: plantest.IDOf(c.Keys[3]), Returns: true, CaughtUp: true, Vouched: true}
	tick(2, 20_000)
	expect(t, "two are missing", c.plan(w))
	together := w
	together.Connected = []ledger.MemberID{plantest.IDOf(c.Keys[2]), w.Self}
	expect(t, "the other one is restored too", c.plan(together), ledger.KindClock)
	tick(3, 500)
	expect(t, "it alone is missing", c.plan(w), ledger.KindClock)
}

// Its clock would only make signers wait for it, because the change cannot begin without the bond.
func TestRestoredMemberWaitsForANewcomersBond(t *testing.T) {
	publicKey := func(i byte) string {
		return hex.EncodeToString(secp256k1.PrivKeyFromBytes([]byte{i}).PubKey().SerializeCompressed()[1:])
	}
	for limit, want := range map[uint64][]ledger.Kind{0: {ledger.KindClock}, 12_500: nil} {
		c := running(t, func(g *ledger.Genesis) {
			g.Params.Guardians = slices.Sorted(slices.Values([]string{publicKey(1), publicKey(2), publicKey(3)}))
			g.Params.GuardianQuorum, g.Params.TheftCoverBps = 2, limit
		})
		for i := range c.Keys {
			c.Say(i, ledger.KindBondKey, ledger.BondKey{Key: publicKey(byte(4 + i))})
		}
		for i, at := range slices.Sorted(maps.Keys(maps.Collect(c.State.Vouchers.All()))) {
			c.All(ledger.KindInflow, ledger.InflowFact{
				Chain: ledger.Bitcoin, ID: fmt.Sprintf("%064x:0", i), Address: at, Asset: "btc", Amount: fixed.New(1e8), Height: c.Height(ledger.Bitcoin), Block: "b",
			})
		}
		in, row := ledger.Member{ID: plantest.IDOf(ed25519.NewKeyFromSeed(plantest.SeedOf("newcomer", 0))), Name: "node-5", Operator: "operator-5"}, c.State.Epoch().Row()
		row.N++
		for range 40 {
			c.Some(3, ledger.KindClock, ledger.Clock{Millis: c.State.Millis + 500})
		}
		p := ledger.Proposal{Kind: ledger.ProposeAdmit, Text: "a new operator", Seats: &ledger.Seats{In: &in, Row: row}}
		c.Say(0, ledger.KindVote, ledger.Vote{Hash: p.Hash(), Yes: true, Proposal: &p})
		c.Some(3, ledger.KindVote, ledger.Vote{Hash: p.Hash(), Yes: true})
		c.State.Changes[0].From = c.State.Millis
		w := World{Self: plantest.IDOf(c.Keys[3]), Returns: true, CaughtUp: true, Vouched: true, Connected: []ledger.MemberID{in.ID}}
		expect(t, fmt.Sprint("cover limit ", limit), c.plan(w), want...)
	}
}
