package ledger_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// young is a cluster without keys, where time may leap, whose FactQuorum of 2
// is below Q = 3.
func young(t testing.TB) *Cluster {
	t.Helper()
	c := NewCluster(t, func(g *Genesis) { g.Epoch.FactQuorum = 2 })
	c.Tick(1000)
	return c
}

// leap moves the time of a young cluster on at once.
func leap(c *Cluster, seconds uint64) {
	c.T.Helper()
	to := c.State.Millis + seconds*1000
	c.All(KindClock, Clock{Millis: to})
	if c.State.Millis != to {
		c.T.Fatalf("ledger time %d, want %d", c.State.Millis, to)
	}
}

func voteNo(c *Cluster, i int, p Proposal) Code {
	c.T.Helper()
	return c.Say(i, KindVote, Vote{Hash: p.Hash()})
}

// The table of spec committee §9: who is needed, and how long it waits.
func TestVoteQuorumsAndDelays(t *testing.T) {
	const hour, day = 3_600, 86_400
	param := func(f func(PoolParam) bool) func(*State) bool {
		return func(s *State) bool { return f(At(&s.Pools, "btc").Param) }
	}
	pool := func(f func(Pool) bool) func(*State) bool {
		return func(s *State) bool { return f(At(&s.Pools, "btc")) }
	}
	change := func(f func(*Pool)) func(*State) {
		return func(s *State) { p := At(&s.Pools, "btc"); f(&p); LendingOf(s).Pools.Put("btc", p) }
	}
	capped := change(func(p *Pool) { p.Param.BorrowCap, p.Param.SupplyCap = fixed.New(500), fixed.New(500) })
	for name, tc := range map[string]struct {
		before func(*State)
		p      Proposal
		quorum int
		delay  uint64
		took   func(*State) bool
	}{
		"freeze":              {nil, StopProposal("btc", FlagFrozen), 2, 0, pool(func(p Pool) bool { return p.Frozen })},
		"pause a pool":        {nil, StopProposal("btc", FlagPaused), 2, 0, pool(func(p Pool) bool { return p.Paused })},
		"borrowing off":       {nil, StopProposal("", FlagBorrowOff), 2, 0, func(s *State) bool { return s.BorrowOff }},
		"borrowing off, pool": {nil, StopProposal("btc", FlagBorrowOff), 2, 0, pool(func(p Pool) bool { return !p.BorrowEnabled })},
		"halt":                {nil, StopProposal("", FlagHalt), 2, 0, func(s *State) bool { return s.OutflowsHalt == "vote: because" }},
		"unfreeze": {change(func(p *Pool) { p.Frozen = true }), LiftProposal("btc", FlagFrozen), 3, hour,
			pool(func(p Pool) bool { return !p.Frozen })},
		"unpause": {change(func(p *Pool) { p.Paused = true }), LiftProposal("btc", FlagPaused), 3, hour,
			pool(func(p Pool) bool { return !p.Paused })},
		"borrowing on": {func(s *State) { s.BorrowOff = true }, LiftProposal("", FlagBorrowOff), 3, hour,
			func(s *State) bool { return !s.BorrowOff }},
		"borrowing on, pool": {change(func(p *Pool) { p.BorrowEnabled = false }), LiftProposal("btc", FlagBorrowOff), 3, hour,
			pool(func(p Pool) bool { return p.BorrowEnabled })},
		"unhalt": {func(s *State) { s.OutflowsHalt = "HOLD: x" },
			Proposal{Kind: ProposeLift, Text: "looked at", Flag: FlagHalt, Halt: "HOLD: x"}, 3, hour,
			func(s *State) bool { return s.OutflowsHalt == "" }},
		"a cap up": {capped, SetProposal("btc", "borrow_cap", "501"), 3, 2 * day, param(func(p PoolParam) bool { return p.BorrowCap == fixed.New(501) })},
		"an outflow cap up": {change(func(p *Pool) { p.Param.CapHour = fixed.New(500) }), SetProposal("btc", "cap_hour", "501"), 3, 2 * day,
			param(func(p PoolParam) bool { return p.CapHour == fixed.New(501) })},
		"an outflow cap taken away": {change(func(p *Pool) { p.Param.CapHourBps = 500 }), SetProposal("btc", "cap_hour_bps", "0"), 3, 2 * day,
			param(func(p PoolParam) bool { return p.CapHourBps == 0 })},
		"an outflow cap down": {change(func(p *Pool) { p.Param.CapDayBps = 500 }), SetProposal("btc", "cap_day_bps", "400"), 3, 0,
			param(func(p PoolParam) bool { return p.CapDayBps == 400 })},
		"a cap taken away": {capped, SetProposal("btc", "supply_cap", "0"), 3, 2 * day, param(func(p PoolParam) bool { return p.SupplyCap.IsZero() })},
		"a cap down":       {capped, SetProposal("btc", "borrow_cap", "499"), 3, 0, param(func(p PoolParam) bool { return p.BorrowCap == fixed.New(499) })},
		"a first cap":      {nil, SetProposal("btc", "supply_cap", "5"), 3, 0, param(func(p PoolParam) bool { return p.SupplyCap == fixed.New(5) })},
		"ltv up":           {nil, SetProposal("btc", "ltv", "7600"), 3, 2 * day, param(func(p PoolParam) bool { return p.LTV == 7600 })},
		"lt up":            {nil, SetProposal("btc", "lt", "8100"), 3, 2 * day, param(func(p PoolParam) bool { return p.LT == 8100 })},
		"a rate":           {nil, SetProposal("btc", "s1", "500"), 3, 2 * day, param(func(p PoolParam) bool { return p.S1 == 500 })},
		"a fee":            {nil, SetProposal("btc", "liq_fee", "900"), 3, 2 * day, param(func(p PoolParam) bool { return p.LiqFee == 900 })},
		"the same asset":   {nil, SetProposal("btc", "same_asset", "true"), 3, 2 * day, param(func(p PoolParam) bool { return p.SameAsset })},
		"ltv down":         {nil, SetProposal("btc", "ltv", "7450"), 3, 7 * day, param(func(p PoolParam) bool { return p.LTV == 7450 })},
		"lt down":          {nil, SetProposal("btc", "lt", "7950"), 3, 7 * day, param(func(p PoolParam) bool { return p.LT == 7950 })},
		"one of each": {nil, Proposal{Kind: ProposeSet, Text: "x", Changes: []Change{{Pool: "", Name: "queue_seconds", Value: "1000"}, {Pool: "btc", Name: "lt", Value: "7950"}, {Pool: "btc", Name: "supply_cap", Value: "5"}}}, 3, 7 * day,
			func(s *State) bool {
				p := At(&s.Pools, "btc").Param
				return p.LT == 7950 && p.SupplyCap == fixed.New(5) && s.Params.QueueSeconds == 1000
			}},
		"a parameter of all": {nil, SetProposal("", "price_max_age", "90"), 3, 2 * day, func(s *State) bool { return s.Params.PriceMaxAge == 90 }},
		"a scheme on":        {nil, SetProposal("", "eip712", "true"), 3, 2 * day, func(s *State) bool { return s.Params.EIP712 }},
		"a scheme off":       {func(s *State) { s.Params.EIP712 = true }, SetProposal("", "eip712", "false"), 3, 0, func(s *State) bool { return !s.Params.EIP712 }},
		"resume": {func(s *State) {
			PayoutsOf(s).Pauses.Put(s.Epoch().Members[3].ID.String(), MemberPause{Until: s.Millis + 1_000_000, Began: []uint64{s.Millis}})
		},
			Proposal{Kind: ProposeResume, Text: "seen"}, 3, 0, func(s *State) bool { return s.Stopped() == "" }},
	} {
		t.Run(name, func(t *testing.T) {
			c := young(t)
			if tc.before != nil {
				tc.before(c.State)
			}
			key := tc.p.Hash().String()
			for i := range tc.quorum {
				if tc.took(c.State) || At(&c.State.Ballots, key).Passed != 0 {
					t.Fatalf("%d votes were enough, want %d", i, tc.quorum)
				}
				vote := c.Yes
				if i == 0 {
					vote = c.Propose
				}
				if code := vote(i, tc.p); code != OK {
					t.Fatalf("vote %d: %s", i, code)
				}
			}
			if tc.delay > 0 {
				if b := At(&c.State.Ballots, key); b.Passed != c.State.Millis || b.Due != c.State.Millis+tc.delay*1000 {
					t.Fatalf("passed at %d, due at %d; now %d, delay %d s", b.Passed, b.Due, c.State.Millis, tc.delay)
				}
				version := c.State.ParamsVersion
				leap(c, tc.delay-1)
				if tc.took(c.State) || c.State.ParamsVersion != version {
					t.Fatal("it took effect a second early")
				}
				leap(c, 1)
			}
			if !tc.took(c.State) || Has(&c.State.Ballots, key) || c.LastDecided().How != DecidedDone || c.State.ParamsVersion != 1 {
				t.Fatalf("no effect: %+v, version %d", c.LastDecided(), c.State.ParamsVersion)
			}
		})
	}
}

// A vote of two members who are the FactQuorum stops; it never lifts, and one
// who is no member neither proposes nor votes.
func TestVoteRefusals(t *testing.T) {
	c := young(t)
	p := SetProposal("btc", "s1", "500")
	other := p
	other.Text = "for another reason"
	long := p
	long.Text = strings.Repeat("x", core.MaxProposalText+1)
	many := p
	many.Changes = nil
	for i := range core.MaxChanges + 1 {
		many.Changes = append(many.Changes, Change{Pool: "btc", Name: fmt.Sprintf("%02d", i), Value: "1"})
	}
	body := func(p Proposal) Vote { return Vote{Hash: p.Hash(), Yes: true, Proposal: &p} }
	foreign := MemberKey(9)
	for name, tc := range map[string]struct {
		v    Vote
		code Code
	}{
		"about nothing that is open":     {Vote{Hash: p.Hash(), Yes: true}, NotAllowed},
		"a no that proposes":             {Vote{Hash: p.Hash(), Proposal: &p}, Malformed},
		"another proposal's hash":        {Vote{Hash: other.Hash(), Yes: true, Proposal: &p}, Malformed},
		"no text":                        {body(Proposal{Kind: ProposeSet, Changes: p.Changes}), Malformed},
		"a text of two lines":            {body(Proposal{Kind: ProposeSet, Text: "a\nb", Changes: p.Changes}), Malformed},
		"too long a text":                {body(long), Malformed},
		"no change":                      {body(Proposal{Kind: ProposeSet, Text: "x"}), Malformed},
		"too many changes":               {body(many), Malformed},
		"changes not sorted":             {body(Proposal{Kind: ProposeSet, Text: "x", Changes: []Change{{Pool: "btc", Name: "s2", Value: "1"}, {Pool: "btc", Name: "s1", Value: "1"}}}), Malformed},
		"a change twice":                 {body(Proposal{Kind: ProposeSet, Text: "x", Changes: []Change{{Pool: "btc", Name: "s1", Value: "1"}, {Pool: "btc", Name: "s1", Value: "2"}}}), Malformed},
		"a kind that is none":            {body(Proposal{Kind: 99, Text: "x"}), Malformed},
		"no kind":                        {body(Proposal{Text: "x"}), Malformed},
		"a set with a flag":              {body(Proposal{Kind: ProposeSet, Text: "x", Changes: p.Changes, Flag: FlagFrozen}), Malformed},
		"a stop with changes":            {body(Proposal{Kind: ProposeStop, Text: "x", Pool: "btc", Flag: FlagFrozen, Changes: p.Changes}), Malformed},
		"a freeze of no pool":            {body(StopProposal("", FlagFrozen)), Malformed},
		"a halt of no asset":             {body(StopProposal("doge", FlagHalt)), UnknownPool},
		"a lift of an asset's, no cause": {body(LiftProposal("btc", FlagHalt)), Malformed},
		"a flag that is none":            {body(StopProposal("btc", 9)), Malformed},
		"a lift of a halt, no cause":     {body(LiftProposal("", FlagHalt)), Malformed},
		"a stop with a cause":            {body(Proposal{Kind: ProposeStop, Text: "x", Flag: FlagHalt, Halt: "y"}), Malformed},
		"a lift of what is not":          {body(LiftProposal("btc", FlagFrozen)), BadParam},
		"a resume of nothing":            {body(Proposal{Kind: ProposeResume, Text: "x"}), BadParam},
		"a freeze of an unknown pool":    {body(StopProposal("doge", FlagFrozen)), UnknownPool},
		"a change of an unknown pool":    {body(SetProposal("doge", "s1", "1")), UnknownPool},
		"no deficit":                     {body(Proposal{Kind: ProposeSocialise, Text: "x", Pool: "btc"}), NoDeficit},
		"socialise where":                {body(Proposal{Kind: ProposeSocialise, Text: "x", Pool: "doge"}), UnknownPool},
		"what changes nothing":           {body(SetProposal("btc", "s1", "400")), BadParam},
		"a name that is none":            {body(SetProposal("btc", "s9", "1")), BadParam},
		"a pool's name for all":          {body(SetProposal("", "s1", "1")), BadParam},
		"the oracle's round":             {body(SetProposal("", "round_seconds", "30")), BadParam},
		"the delays":                     {body(SetProposal("", "set_seconds", "1")), BadParam},
		"another spelling":               {body(SetProposal("btc", "s1", "0500")), BadParam},
		"a sign":                         {body(SetProposal("btc", "s1", "+500")), BadParam},
		"a word":                         {body(SetProposal("btc", "same_asset", "yes")), BadParam},
		"2^64":                           {body(SetProposal("btc", "s1", "18446744073709551616")), BadParam},
		"2^128":                          {body(SetProposal("btc", "supply_cap", "340282366920938463463374607431768211456")), BadParam},
	} {
		before := Frame(c.State)
		if code := c.Say(0, KindVote, tc.v); code != tc.code || Frame(c.State) != before {
			t.Errorf("%s: %s, want %s and nothing changed", name, code, tc.code)
		}
	}
	// Nor does one who is to be a member and is not yet.
	next := c.State.Epoch()
	next.Number, next.Members = 1, append(next.Members[:len(next.Members):len(next.Members)], Member{ID: IDOf(foreign), Name: "node-9", Operator: "operator-9"})
	c.State.Next, c.Broken = &NextEpoch{Epoch: next}, true
	for _, a := range []*Attestation{
		NewAttestation(foreign, c.State.Cluster, 1, KindVote, body(p)),
		NewAttestation(foreign, c.State.Cluster, 2, KindPause, Pause{Seconds: 60}),
	} {
		if code := c.Run(Command{Attestation: a}); code != NotAllowed || c.State.Ballots.Len() != 0 || c.State.Stopped() != "" {
			t.Errorf("a coming member's word of kind %d: %s", a.Kind, code)
		}
	}
	c.State.Next, c.Broken = nil, false
	before := Frame(c.State)
	for _, a := range []*Attestation{
		NewAttestation(foreign, c.State.Cluster, 1, KindVote, body(p)),
		NewAttestation(foreign, c.State.Cluster, 1, KindPause, Pause{Seconds: 60}),
	} {
		if code := c.Run(Command{Attestation: a}); code != NotAllowed || Frame(c.State) != before {
			t.Errorf("a stranger's word of kind %d: %s", a.Kind, code)
		}
	}
}

// Every constraint of lending §3 refuses the proposal, and the present
// parameters stay.
func TestVoteConstraints(t *testing.T) {
	set := func(pool string, pairs ...string) Proposal {
		p := Proposal{Kind: ProposeSet, Text: "x"}
		for i := 0; i < len(pairs); i += 2 {
			p.Changes = append(p.Changes, Change{Pool: pool, Name: pairs[i], Value: pairs[i+1]})
		}
		return p
	}
	c := young(t)
	for name, p := range map[string]Proposal{
		"ltv above lt":              set("btc", "ltv", "8001"),
		"lt below ltv":              set("btc", "lt", "7499"),
		"lt·bonus":                  set("btc", "lt", "9100"),
		"bonus times lt":            set("btc", "bonus", "11876"),
		"bonus below one":           set("btc", "bonus", "9999"),
		"opt too low":               set("btc", "opt", "99"),
		"opt too high":              set("btc", "opt", "9901"),
		"s1 above s2":               set("btc", "s1", "30001"),
		"base + s1 + s2":            set("btc", "base", "69601"),
		"a sum that would wrap":     set("btc", "base", "18446744073709551615", "s2", "30001"),
		"rf":                        set("btc", "rf", "5001"),
		"min_supply 0":              set("btc", "min_supply", "0"),
		"min_borrow 0":              set("btc", "min_borrow", "0"),
		"min_withdraw 0":            set("btc", "min_withdraw", "0"),
		"liq_fee":                   set("btc", "liq_fee", "10001"),
		"no presence":               set("", "presence_millis", "0"),
		"an endless attempt":        set("", "attempt_millis", "18446744073709551615"),
		"no fee age":                set("", "fee_max_age_millis", "0"),
		"no price age":              set("", "price_max_age", "0"),
		"no liquidation age":        set("", "liquidation_age", "0"),
		"no deviation":              set("", "deviation_bps", "0"),
		"every deviation":           set("", "deviation_bps", "10001"),
		"an alert out of range":     set("", "twap_alert_bps", "10001"),
		"no expiry":                 set("", "expiry_seconds", "0"),
		"an endless queue":          set("", "queue_seconds", "2592001"),
		"a coin that nobody spends": set("", "min_coin", "100000001"),
		"no sweep multiple":         set("", "sweep_multiple", "0"),
	} {
		before := Frame(c.State)
		if code := c.Propose(0, p); code != BadParam || Frame(c.State) != before {
			t.Errorf("%s: %s, want BAD_PARAM and nothing changed", name, code)
		}
	}
	// Both bounds moved together are no contradiction.
	if code := c.Propose(0, set("btc", "lt", "8200", "ltv", "8100")); code != OK {
		t.Errorf("ltv and lt together: %s", code)
	}
}

// "set … validate constraints; sync at the old parameters; store; recompute
// rates": validated again when it takes effect, and BAD_PARAM keeps the old.
func TestVoteIsValidatedAgain(t *testing.T) {
	c := young(t)
	up, other := SetProposal("btc", "ltv", "8000"), SetProposal("btc", "lt", "7900")
	c.Carried(other) // due in 7 days
	leap(c, 6*86_400)
	c.Carried(up) // 48 h: one day after the other
	leap(c, 86_400)
	if p := At(&c.State.Pools, "btc").Param; p.LT != 7900 {
		t.Fatalf("lt %d", p.LT)
	}
	leap(c, 86_400)
	if p := At(&c.State.Pools, "btc").Param; p.LTV != 7500 || c.LastDecided().How != DecidedRefused || c.LastDecided().Code != BadParam || c.State.ParamsVersion != 1 {
		t.Errorf("ltv %d, %+v: above lt it must be refused and change nothing", p.LTV, c.LastDecided())
	}

	// A raise that has become a fall must wait as a fall does.
	for version, want := range map[uint64]uint64{5: 7700, NewestRules: 7600} { // Version 5 refuses it.
		c = expiringCluster(t, version)
		c.Carried(SetProposal("btc", "ltv", "7600"))
		p := At(&c.State.Pools, "btc")
		p.Param.LTV = 7700
		LendingOf(c.State).Pools.Put("btc", p)
		c.Tick(2 * voteDay)
		c.Tick(c.State.Params.LowerSeconds*1000 - 60_000)
		if p := At(&c.State.Pools, "btc").Param; p.LTV != 7700 || (c.LastDecided().Code == BadParam) != (version == 5) {
			t.Errorf("version %d: ltv %d, %+v: a fall without its notice", version, p.LTV, c.LastDecided())
		}
		if c.Tick(60_000); At(&c.State.Pools, "btc").Param.LTV != want {
			t.Errorf("version %d: ltv is not %d in the end", version, want)
		}
	}
}

// A change of rates accrues at the old ones first.
func TestVoteSyncsAtTheOldParameters(t *testing.T) {
	c, _, borrower := Lent(t)
	c.Accepts(borrower, c.BorrowUSDT("20000000000"))
	c.Tick(60_000)
	before := At(&c.State.Pools, "usdt.eth")
	c.State.Params.SetSeconds = 1
	c.Carried(SetProposal("usdt.eth", "base", "5000"))
	c.Tick(1_000)
	after := At(&c.State.Pools, "usdt.eth")
	unchanged := c.State.View()
	LendingOf(unchanged).Pools.Put("usdt.eth", before)
	LendingOf(unchanged).Sync()
	want := At(&unchanged.Pools, "usdt.eth")
	if after.BorrowIndex != want.BorrowIndex || after.Param.Base != 5000 || !before.BorrowRate.Less(after.BorrowRate) {
		t.Errorf("index %s, want %s; rate %s after %s", after.BorrowIndex, want.BorrowIndex, after.BorrowRate, before.BorrowRate)
	}
}

// "lowering LTV or LiquidationThreshold: 7 d, in steps of at most 100 bps per
// day", whoever many proposals there are for it.
func TestVoteStepsDown(t *testing.T) {
	const day = 86_400
	c := young(t)
	p := Proposal{Kind: ProposeSet, Text: "x", Changes: []Change{{Pool: "btc", Name: "lt", Value: "7750"}, {Pool: "btc", Name: "ltv", Value: "7250"}}}
	c.Carried(p)
	again := p
	again.Text = "the same at once"
	again.Changes = []Change{{Pool: "btc", Name: "ltv", Value: "7200"}}
	c.Carried(again)
	at := func(lt, ltv uint64) {
		t.Helper()
		if p := At(&c.State.Pools, "btc").Param; p.LT != lt || p.LTV != ltv {
			t.Fatalf("lt %d, ltv %d; want %d, %d", p.LT, p.LTV, lt, ltv)
		}
	}
	leap(c, 7*day-1)
	at(8000, 7500)
	leap(c, 1)
	at(7900, 7400)
	leap(c, day-1)
	at(7900, 7400)
	for range 20 { // both go on, and no day takes more than one step
		before := At(&c.State.Pools, "btc").Param
		leap(c, day)
		after := At(&c.State.Pools, "btc").Param
		if before.LTV-after.LTV > core.MaxStepBps || before.LT-after.LT > core.MaxStepBps {
			t.Fatalf("ltv %d to %d, lt %d to %d within a day", before.LTV, after.LTV, before.LT, after.LT)
		}
		if c.State.Ballots.Len() == 0 {
			break
		}
	}
	at(7750, 7200)
	if c.State.Ballots.Len() != 0 || c.LastDecided().How != DecidedDone {
		t.Errorf("%d open, %+v", c.State.Ballots.Len(), c.LastDecided())
	}
}

// socialise: "Q, twice, ≥ 24 h apart; 24 h".
func TestVoteSocialiseTwice(t *testing.T) {
	const day = 86_400
	c := young(t)
	pool := At(&c.State.Pools, "btc")
	pool.SupplyShares, pool.Cash, pool.Credited, pool.Deficit = fixed.New(1000), fixed.New(900), fixed.New(900), fixed.New(100)
	LendingOf(c.State).Pools.Put("btc", pool)
	lender := AccountOf(c, ETHWallet(1))
	LendingOf(c.State).Accounts.Put(lender, Account{ID: lender, Credited: true, Positions: []Position{{Pool: "btc", Supply: pool.SupplyShares}}})
	p := Proposal{Kind: ProposeSocialise, Text: "x", Pool: "btc"}
	key := p.Hash().String()
	c.Carried(p)
	if b := At(&c.State.Ballots, key); b.First != c.State.Millis || b.Passed != 0 || len(b.Yes) != 0 {
		t.Fatalf("after the first quorum: %+v", b)
	}
	leap(c, day-1)
	before := Frame(c.State)
	if code := c.Yes(0, p); code != Timelock || Frame(c.State) != before {
		t.Fatalf("a second vote before its day: %s", code)
	}
	leap(c, 1)
	for i := range 3 {
		if code := c.Yes(i, p); code != OK {
			t.Fatal(code)
		}
	}
	leap(c, day-1)
	if At(&c.State.Pools, "btc").Deficit.IsZero() {
		t.Fatal("socialised before its day")
	}
	leap(c, 1)
	if got := At(&c.State.Pools, "btc"); !got.Deficit.IsZero() || !got.SupplyIndex.Less(fixed.Ray) || c.LastDecided().How != DecidedDone {
		t.Errorf("deficit %s, index %s, %+v", got.Deficit, got.SupplyIndex, c.LastDecided())
	}
}

// A vote may be taken back until it counts; who is alone for it withdraws it;
// it expires after seven days.
func TestVoteMindsChangeAndProposalsExpire(t *testing.T) {
	c := young(t)
	p := SetProposal("btc", "s1", "500")
	c.Propose(0, p)
	c.Yes(1, p)
	if code := voteNo(c, 1, p); code != OK {
		t.Fatal(code)
	}
	if code := c.Yes(2, p); code != OK || At(&c.State.Ballots, p.Hash().String()).Passed != 0 {
		t.Fatalf("%s: a vote that was taken back counts", code)
	}
	if code := c.Yes(1, p); code != OK || At(&c.State.Ballots, p.Hash().String()).Passed == 0 {
		t.Fatalf("%s: three are for it", code)
	}
	if code := voteNo(c, 1, p); code != OK || At(&c.State.Ballots, p.Hash().String()).Passed == 0 {
		t.Errorf("a single no after it counted: %s", code)
	}
	if code := c.Yes(3, p); code != OK {
		t.Errorf("a late yes: %s", code)
	}

	p = SetProposal("btc", "s1", "600")
	c.Propose(0, p)
	if code := voteNo(c, 0, p); code != OK || c.LastDecided().How != DecidedWithdrawn {
		t.Errorf("%s, %+v", code, c.LastDecided())
	}

	c.Propose(0, p)
	c.Yes(1, p)
	leap(c, 7*86_400-1)
	if !Has(&c.State.Ballots, p.Hash().String()) {
		t.Fatal("expired a second early")
	}
	leap(c, 1)
	if c.LastDecided().How != DecidedExpired || At(&c.State.Pools, "btc").Param.S1 != 500 {
		t.Errorf("%+v", c.LastDecided())
	}
	if code := c.Yes(2, p); code != NotAllowed {
		t.Errorf("a vote on what expired: %s", code)
	}
}

// A member's share of what may be open is small; so is the list of what is over.
func TestVoteLimits(t *testing.T) {
	c := young(t)
	p := func(i int) Proposal { return SetProposal("btc", "s1", fmt.Sprint(1000+i)) }
	for i := range MaxOpenByMember {
		if code := c.Propose(0, p(i)); code != OK {
			t.Fatal(code)
		}
	}
	before := Frame(c.State)
	if code := c.Propose(0, p(99)); code != Limit || Frame(c.State) != before {
		t.Errorf("one more than %d: %s", MaxOpenByMember, code)
	}
	if code := c.Propose(1, p(99)); code != OK {
		t.Errorf("another member's: %s", code)
	}
	for i := 0; c.State.Ballots.Len() < MaxBallots; i++ { // as members come and go
		b := At(&c.State.Ballots, p(0).Hash().String())
		b.Proposal.Text = fmt.Sprint(i)
		BallotRows(&c.State.Ballots).Put(b.Proposal.Hash().String(), b)
	}
	if code := c.Propose(2, p(100)); code != Limit {
		t.Errorf("one more than %d in all: %s", MaxBallots, code)
	}
	leap(c, 7*86_400)
	if c.State.Ballots.Len() != 0 || len(c.State.Decided) != MaxDecided {
		t.Errorf("%d open, %d remembered, want 0 and %d", c.State.Ballots.Len(), len(c.State.Decided), MaxDecided)
	}
}

// "tested at each vote and each flip": with the epoch, who counts and how many
// are needed may change.
func TestVoteIsCountedAtAFlip(t *testing.T) {
	c := NewCluster(t)
	c.Tick(1000)
	c.Tick(1000)
	c.Keygen()
	p := StopProposal("btc", FlagFrozen)
	c.Propose(0, p)
	c.Yes(1, p)
	if At(&c.State.Pools, "btc").Frozen {
		t.Fatal("two of three froze the pool")
	}
	c.State.Opening.Epoch.FactQuorum = 2
	c.Flip()
	if !At(&c.State.Pools, "btc").Frozen {
		t.Error("two are the quorum of the new epoch")
	}

	// Who is no member any more does not count.
	c = NewCluster(t)
	c.Tick(1000)
	c.Tick(1000)
	c.Keygen()
	q := SetProposal("btc", "s1", "500")
	c.Propose(0, q)
	c.Yes(1, q)
	b := At(&c.State.Ballots, q.Hash().String())
	b.Yes = core.WithMember(b.Yes, IDOf(MemberKey(9)))
	BallotRows(&c.State.Ballots).Put(q.Hash().String(), b)
	c.Flip()
	if At(&c.State.Ballots, q.Hash().String()).Passed != 0 {
		t.Error("a stranger's vote counted")
	}
}

// A halt is lifted for the cause that was looked at, not for a later one; and
// coins of a HOLD stay frozen when the halt is over.
func TestVoteLiftsTheCauseItNames(t *testing.T) {
	c := young(t)
	c.State.OutflowsHalt = "BROKEN: accrue"
	p := Proposal{Kind: ProposeLift, Text: "fixed", Flag: FlagHalt, Halt: "BROKEN: accrue"}
	c.Carried(p)
	c.State.OutflowsHalt = "HOLD: something else"
	leap(c, 3_600)
	if c.State.OutflowsHalt == "" || c.LastDecided().Code != BadParam {
		t.Errorf("halt %q, %+v", c.State.OutflowsHalt, c.LastDecided())
	}
}

func TestVoteLeavesHeldCoinsFrozen(t *testing.T) {
	c, _, o, b := PlannedWithdrawal(t)
	c.All(KindSpent, SpentFact{Batch: b.ID, Foreign: true, Height: At(&c.State.Tips, Bitcoin).Height, Block: "block-2"})
	c.State.Params.LiftSeconds = 1
	c.Carried(Proposal{Kind: ProposeLift, Text: "looked at", Flag: FlagHalt, Halt: c.State.OutflowsHalt})
	c.Tick(1000) // Check runs after every command
	if c.State.OutflowsHalt != "" || At(&c.State.Outflows, o.ID).State != Hold || At(&c.State.Coins, b.Anchor).State != CoinFrozen {
		t.Errorf("halt %q, outflow %s, coin %d", c.State.OutflowsHalt, At(&c.State.Outflows, o.ID).State, At(&c.State.Coins, b.Anchor).State)
	}
}

// A pause stops new plans and sessions, and nothing else.
func TestPauseStopsOutflowsAlone(t *testing.T) {
	c, _, borrower := Lent(t)
	c.Accepts(borrower, c.BorrowUSDT("20000000000"))
	c.Tick(1000)
	open := c.Payment()
	o := open.Outflows[0]
	c.Accepts(borrower, c.BorrowUSDT("1000000000"))
	if code := c.Say(1, KindPause, Pause{Seconds: 600}); code != OK {
		t.Fatal(code)
	}
	by, until, paused := c.State.PausedBy()
	if !paused || by != IDOf(c.Keys[1]) || until != c.State.Millis+600_000 {
		t.Fatalf("paused %v by %s until %d", paused, by, until)
	}
	tx := open.Newest().Ethereum
	err := c.State.VerifySpend(open.ID, open.Newest().K, []string{open.Anchor}, []Payment{{Asset: "usdt.eth", To: PayeeETH, Amount: At(&c.State.Outflows, o).Net}})
	if tx == nil || err == nil || !strings.Contains(err.Error(), "paused") {
		t.Errorf("a session of a paused cluster: %v", err)
	}
	k := open.Newest().K
	c.Tick(400_000) // beyond the attempt's deadline
	c.Refresh()     // its gates pass
	c.Tick(1000)
	if got := At(&c.State.Batches, open.ID).Newest().K; got != k || len(c.Payments()) != 1 {
		t.Errorf("attempt %d after %d, %d payments: planned while paused", got, k, len(c.Payments()))
	}
	for i := range 3 { // the last words of f+1 plan nothing either
		c.Say(i, KindGaveUp, GaveUp{Batch: open.ID, Attempt: k})
	}
	if got := At(&c.State.Batches, open.ID).Newest().K; got != k {
		t.Errorf("attempt %d planned while paused", got)
	}
	c.Refresh()
	if code := c.Ask(borrower, c.BorrowUSDT("1000000000")); code != OK {
		t.Errorf("a request while paused: %s, want it to be queued", code)
	}
	// Deposits, repayments, confirmations and prices go on.
	id := AccountOf(c, borrower)
	c.All(KindInflow, c.InflowTo(id, "btc", PurposeSupply, "50000000"))
	c.All(KindSpent, c.SpentFact(open))
	c.Mine(Ethereum, 12)
	c.All(KindFinal, c.FinalFact(open, OutcomePaid))
	if At(&c.State.Outflows, o).State != Paid {
		t.Errorf("outflow %s: a confirmation waits for the pause", At(&c.State.Outflows, o).State)
	}
	if code := c.Say(1, KindPause, Pause{}); code != OK || c.State.Stopped() != "" {
		t.Fatalf("resume: %s, %s", code, c.State.Stopped())
	}
	c.Refresh()
	c.Tick(1000)
	if len(c.Payments()) == 0 {
		t.Error("nothing planned after the pause")
	}
}

// "at most 60 min, at most twice in 24 h (its own count). Lifting: by the
// pausing operator, by expiry, or by Q."
func TestPauseIsBounded(t *testing.T) {
	c := young(t)
	before := Frame(c.State)
	if code := c.Say(0, KindPause, Pause{Seconds: MaxPauseSeconds + 1}); code != BadParam || Frame(c.State) != before {
		t.Errorf("longer than an hour: %s", code)
	}
	if code := c.Say(0, KindPause, Pause{}); code != OK || Frame(c.State) != before {
		t.Errorf("resuming nothing: %s", code)
	}
	first := c.State.Millis
	c.Say(0, KindPause, Pause{Seconds: MaxPauseSeconds})
	if code := c.Say(1, KindPause, Pause{}); code != OK || c.State.Stopped() == "" {
		t.Errorf("%s: another member ended the pause", code)
	}
	leap(c, MaxPauseSeconds)
	if c.State.Stopped() != "" {
		t.Errorf("after its hour: %s", c.State.Stopped())
	}
	c.Say(0, KindPause, Pause{Seconds: 60})
	c.Say(0, KindPause, Pause{})
	before = Frame(c.State)
	if code := c.Say(0, KindPause, Pause{Seconds: 60}); code != Limit || Frame(c.State) != before {
		t.Errorf("a third in a day: %s", code)
	}
	if code := c.Say(1, KindPause, Pause{Seconds: 60}); code != OK {
		t.Errorf("another member's first: %s", code)
	}
	leap(c, (first+86_400_000-c.State.Millis)/1000-1)
	if code := c.Say(0, KindPause, Pause{Seconds: 60}); code != Limit {
		t.Errorf("a third, a second before the day is over: %s", code)
	}
	leap(c, 1)
	if code := c.Say(0, KindPause, Pause{Seconds: 60}); code != OK {
		t.Errorf("a day after the first: %s", code)
	}
}

// A proposal that breaks the books when it takes effect is over: it does not
// break them again at every tick.
func TestVoteThatBreaksIsOver(t *testing.T) {
	c := young(t)
	p := At(&c.State.Pools, "btc")
	p.TreasuryShares, p.Cash, p.Credited, p.SupplyRate, p.LastSync = fixed.New(1_000_000), fixed.New(1_000_000), fixed.New(1_000_000), fixed.Ray, c.State.Time()-86_400
	LendingOf(c.State).Pools.Put("btc", p) // the next sync credits interest that nobody pays
	freeze := StopProposal("btc", FlagFrozen)
	c.Carried(freeze)
	if c.State.Ballots.Len() != 0 || c.LastDecided().Code != Broken || !strings.HasPrefix(c.State.OutflowsHalt, string(Broken)) || At(&c.State.Pools, "btc").Frozen {
		t.Errorf("%d open, %+v, halt %q", c.State.Ballots.Len(), c.LastDecided(), c.State.OutflowsHalt)
	}
}

// Two replicas that applied the same votes are equal byte by byte, and so is one
// restored from a snapshot in between.
func TestVotesAreDeterministic(t *testing.T) {
	c := young(t)
	twin := func() *State {
		s, err := DecodeState(Marshal(c.State))
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	a := twin()
	step := func(i int, kind Kind, body any) {
		t.Helper()
		c.Seq++
		raw := Marshal(Command{Attestation: NewAttestation(c.Keys[i], c.State.Cluster, c.Seq, kind, body)})
		x := c.Raw(raw)
		if y := a.Execute(raw); y.Code != x || string(Marshal(a)) != string(Marshal(c.State)) {
			t.Fatalf("%s here, %s there", x, y.Code)
		}
		a = twin()
	}
	ps := []Proposal{
		SetProposal("btc", "ltv", "7250"), StopProposal("btc", FlagFrozen), SetProposal("usdt.eth", "s1", "800"),
		SetProposal("", "eip712", "true"), SetProposal("btc", "supply_cap", "7"), StopProposal("", FlagHalt), SetProposal("btc", "ltv", "9000"),
	}
	for n, p := range ps {
		for i := range 3 {
			step((i+n)%4, KindVote, Vote{Hash: p.Hash(), Yes: true, Proposal: &p})
		}
	}
	step(3, KindPause, Pause{Seconds: 60})
	for range 12 {
		to := c.State.Millis + 86_400_000
		for i := range 4 {
			step(i, KindClock, Clock{Millis: to})
		}
	}
	if At(&c.State.Pools, "btc").Param.LTV != 7250 || !c.State.Params.EIP712 || c.State.ParamsVersion != 8 {
		t.Errorf("ltv %d, eip712 %v, version %d", At(&c.State.Pools, "btc").Param.LTV, c.State.Params.EIP712, c.State.ParamsVersion)
	}
}

// Every parameter is either voted under one name or listed here as fixed.
func TestSettingsNameEveryParameter(t *testing.T) {
	check := func(of any, rows []core.Param, fixed ...string) {
		t.Helper()
		v := reflect.ValueOf(of).Elem()
		names := map[string]bool{}
		at := map[uintptr]bool{}
		for _, r := range rows {
			if names[r.Name] {
				t.Errorf("%s is named twice", r.Name)
			}
			to := reflect.ValueOf(r.To)
			if to.Kind() == reflect.Struct { // A setting with a default holds the address of its field.
				to = to.FieldByName("at")
			}
			names[r.Name], at[to.Pointer()] = true, true
		}
		for i := range v.NumField() {
			name := v.Type().Field(i).Name
			listed := false
			for _, f := range fixed {
				listed = listed || f == name
			}
			if at[v.Field(i).Addr().Pointer()] == listed {
				t.Errorf("%T.%s: want it among the settings, or fixed with a reason", of, name)
			}
		}
	}
	var p PoolParam
	check(&p, p.Settings(), "Asset", "MinDebt", "EmodeID")
	var all Params
	check(&all, all.Settings(), "RoundSeconds", "AllowNoFaultTolerance",
		"LiftSeconds", "SetSeconds", "LowerSeconds", "StepSeconds", "SocialiseSeconds", "ProposalSeconds",
		"PayoutDelaySeconds", "LoanWindowSeconds", "LoanSlippageBps",
		"AdmitSeconds", "SeatSeconds", "RollbackSeconds")
	c := young(t)
	for _, v := range c.State.Settings() {
		if r, ok := c.State.Setting(Change{Pool: v.Pool, Name: v.Name, Value: ""}); !ok || r.Text() != v.Value || !r.Set(v.Value) {
			t.Errorf("%+v does not read back", v)
		}
	}
}

func TestVoteChangesFeeLimitsWithinBounds(t *testing.T) {
	c := OnFourChains(t, ShortDelays)
	for _, refused := range []Change{
		{Pool: Ethereum, Name: "max_rate", Value: "20000000000001"}, {Pool: Ethereum, Name: "min_rate", Value: "0"},
		{Pool: Ethereum, Name: "min_tip", Value: "5000000001"}, {Pool: Ethereum, Name: "float", Value: fixed.Max.String()},
		{Pool: Ethereum, Name: "float", Value: "1"}, {Pool: Bitcoin, Name: "min_tip", Value: "2"}, {Pool: Bitcoin, Name: "float", Value: "2"}, {Pool: ICP, Name: "max_rate", Value: "2"},
		{Pool: USDTPool, Name: "max_rate", Value: "30000000000"}, {Name: "max_rate", Value: "30000000000"},
	} {
		if code := c.Propose(0, SetProposal(refused.Pool, refused.Name, refused.Value)); code != BadParam {
			t.Errorf("%+v: %s", refused, code)
		}
	}
	listed, _ := c.State.Chain(Ethereum)
	c.Carried(Proposal{Kind: ProposeSet, Text: "x", Changes: []Change{
		{Pool: Bitcoin, Name: "rf", Value: "7"}, {Pool: Ethereum, Name: "float", Value: "70000000000000000000"},
		{Pool: Ethereum, Name: "max_rate", Value: "900000000000"}, {Pool: Ethereum, Name: "min_rate", Value: "5000000000"},
		{Pool: Solana, Name: "min_tip", Value: "9"},
	}})
	if now, _ := c.State.Chain(Ethereum); now != listed {
		t.Errorf("before the delay: %+v", now)
	}
	c.Tick(c.State.Params.SetSeconds*1000 + 1_000)
	c.Restart()
	eth, _ := c.State.Chain(Ethereum)
	sol, _ := c.State.Chain(Solana)
	if eth.MaxRate != 900*Gwei || eth.MinRate != 5*Gwei || eth.Float != Num("70000000000000000000") || sol.MinTip != 9 || At(&c.State.Pools, "btc").Param.RF != 7 ||
		At(&c.State.Rates, Ethereum).Rate != eth.MinRate {
		t.Errorf("after it: %+v, %+v, agreed rate %+v", eth, sol, At(&c.State.Rates, Ethereum))
	}
	if original, _ := c.State.ChainAsListed(Ethereum); original != listed {
		t.Errorf("the vote changed the genesis: %+v", original)
	}
}

// Signers refuse a Bitcoin transaction above MaxRate, so a lower limit would strand an open one.
func TestLowerMaxRateWaitsForDearerTransactions(t *testing.T) {
	c, _, w := Lent(t, ShortDelays, func(g *Genesis) { g.Chains[0].MinRate, g.Chains[0].MaxRate = 30_000, 200_000 })
	c.WithdrawBTC(w, "5000000")
	c.Tick(1_000)
	c.Carried(Proposal{Kind: ProposeSet, Text: "x", Changes: []Change{{Pool: Bitcoin, Name: "max_rate", Value: "20000"}, {Pool: Bitcoin, Name: "min_rate", Value: "1000"}}})
	c.Tick(c.State.Params.SetSeconds*1000 + 1_000)
	if now, _ := c.State.Chain(Bitcoin); now.MaxRate < c.Payment().Newest().FeeRate() {
		t.Errorf("MaxRate fell to %d below an open transaction", now.MaxRate)
	}
	c.Settle()
	c.Tick(BallotRetryMillis)
	if now, _ := c.State.Chain(Bitcoin); now.MaxRate != 20_000 || At(&c.State.Rates, Bitcoin).Rate > now.MaxRate {
		t.Errorf("after the payout: %+v, agreed rate %+v", now, At(&c.State.Rates, Bitcoin))
	}
}
