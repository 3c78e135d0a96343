package ledger_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// voteDay is the length of a day in the clusters of this file, in milliseconds.
const voteDay = 10_000

// votingCluster has the default delays in days of ten seconds, and a BTC pool with an LTV limit of 40%
// and a liquidation threshold of 80%.
func votingCluster(t *testing.T, version uint64) *Cluster {
	t.Helper()
	c, _, _ := Lent(t, func(g *Genesis) {
		g.Version, g.Pools[0].LTV = version, 4000
		g.Params.SetSeconds, g.Params.LowerSeconds, g.Params.StepSeconds = 20, 70, 10
	})
	return c
}

func withReason(p Proposal, reason any) Proposal {
	p.Text = fmt.Sprint("reason ", reason)
	return p
}

func voteAgainst(c *Cluster, p Proposal, members ...int) {
	c.T.Helper()
	for _, i := range members {
		if code := c.Say(i, KindVote, Vote{Hash: p.Hash()}); code != OK {
			c.T.Fatalf("member %d votes no: %s", i, code)
		}
	}
}

func bitcoinParams(c *Cluster) PoolParam { return At(&c.State.Pools, "btc").Param }

func TestHaltVotesWithDifferentReasonsAddUp(t *testing.T) {
	for version, want := range map[uint64]string{4: "", NewestRules: "vote: reason 0"} {
		c := votingCluster(t, version)
		for i, member := range []int{0, 0, 1, 2} {
			if c.State.HaltCause("") != "" {
				t.Fatal("one member was counted twice")
			}
			if code := c.Propose(member, withReason(StopProposal("", FlagHalt), i)); code != OK {
				t.Fatal(code)
			}
		}
		if got := c.State.HaltCause(""); got != want {
			t.Errorf("version %d: the halt is %q, want %q", version, got, want)
		}
	}
}

func TestOnlyEqualSettingsAreMerged(t *testing.T) {
	booking := ActProposal(ProposeBook, OutflowAct{Coin: fmt.Sprintf("%064x:0", 1), Amount: Num("1000000")})
	for name, pair := range map[string][2]Proposal{
		"a booking":     {booking, booking},
		"another value": {SetProposal("btc", "base", "80"), SetProposal("btc", "base", "800")},
		"another pool":  {StopProposal("btc", FlagHalt), StopProposal("", FlagHalt)},
	} {
		c := votingCluster(t, 5)
		for i, p := range pair {
			if code := c.Propose(i, withReason(p, i)); code != OK {
				t.Fatalf("%s: %s", name, code)
			}
		}
		if c.State.Ballots.Len() != 2 {
			t.Errorf("%s was merged", name)
		}
	}
}

func TestLateProposalJoinsAPassedOneUnlessThatIsOvertaken(t *testing.T) {
	c, first := votingCluster(t, 5), SetProposal("btc", "base", "500")
	c.Carried(first)
	if code := c.Propose(3, withReason(first, "late")); code != OK || c.State.Ballots.Len() != 1 {
		t.Fatalf("%s, %d ballots", code, c.State.Ballots.Len())
	}
	c.Tick(1000)
	c.Carried(SetProposal("btc", "base", "600"))
	c.Tick(1000)
	c.Carried(withReason(first, "after all"))
	c.Tick(3 * voteDay)
	if got := bitcoinParams(c).Base; got != 500 {
		t.Errorf("the base rate is %d, but the last decision was 500", got)
	}
}

func TestQuorumCancelsAPassedProposal(t *testing.T) {
	typo := SetProposal("btc", "base", "8000")
	for _, against := range [][]int{{0, 1}, {0, 0, 3}, {0, 1, 2}, {3, 2, 1}} {
		c := votingCluster(t, 5)
		c.Carried(typo)
		voteAgainst(c, typo, against...)
		c.Tick(3 * voteDay)
		base, how := uint64(8000), DecidedDone
		if len(slices.Compact(against)) == 3 {
			base, how = 0, DecidedCancelled
		}
		if bitcoinParams(c).Base != base || c.LastDecided().How != how {
			t.Errorf("against %v: base rate %d, %s", against, bitcoinParams(c).Base, c.LastDecided().How)
		}
	}
	c := votingCluster(t, 4)
	c.Carried(typo)
	before := Frame(c.State)
	if code := c.Say(0, KindVote, Vote{Hash: typo.Hash()}); code != NotAllowed || Frame(c.State) != before {
		t.Errorf("version 4: %s", code)
	}
}

func TestCancellingKeepsCompletedSteps(t *testing.T) {
	c, cut := votingCluster(t, 4), SetProposal("btc", "lt", "4500")
	c.Carried(cut)
	twoSteps := c.State.Millis + c.State.Params.SetSeconds*1000 + 6*voteDay
	c.VoteRules(LatestRules())
	c.Tick(twoSteps - c.State.Millis)
	voteAgainst(c, cut, 0, 1)
	c.Restart()
	voteAgainst(c, cut, 3)
	c.Tick(5 * voteDay)
	if got := bitcoinParams(c).LT; got != 7800 || c.State.Ballots.Len() != 0 {
		t.Errorf("the threshold is %d after two steps, with %d ballots", got, c.State.Ballots.Len())
	}
}

func TestLaterProposalEndsEarlierSteps(t *testing.T) {
	cut := SetProposal("btc", "lt", "4500")
	start := votingCluster(t, 5)
	start.Carried(cut)
	// The later value lies above, at or below the step that the cut has reached by then. Its reason
	// varies the order of the hashes.
	for _, after := range []uint64{voteDay, 8*voteDay + 3000, 9 * voteDay} {
		for _, want := range []uint64{8100, 7900, 7200, 7100, 7000, 6900, 6500} {
			c := start.Apart()
			c.Tick(after)
			c.Carried(withReason(SetProposal("btc", "lt", Decimal(want)), after))
			c.Tick(9 * voteDay)
			if Has(&c.State.Ballots, cut.Hash().String()) {
				t.Fatalf("%d after %d ms: the cut goes on", want, after)
			}
			for c.State.Ballots.Len() > 0 {
				c.Tick(voteDay)
			}
			if got := bitcoinParams(c).LT; got != want {
				t.Errorf("%d after %d ms: the threshold ends at %d", want, after, got)
			}
		}
	}
}

func TestLaterProposalLeavesTheStepsOfOtherParameters(t *testing.T) {
	for version, wantLT := range map[uint64]uint64{4: 7500, NewestRules: 8100} {
		c, cut := votingCluster(t, version), SetProposal("btc", "lt", "7500")
		cut.Changes = append(cut.Changes, Change{Pool: "btc", Name: "ltv", Value: "3000"})
		c.Carried(cut)
		c.Tick(7 * voteDay)
		c.Carried(SetProposal("btc", "lt", "8100"))
		c.Tick(12 * voteDay)
		if p := bitcoinParams(c); p.LT != wantLT || p.LTV != 3000 {
			t.Errorf("version %d: LTV limit %d, threshold %d", version, p.LTV, p.LT)
		}
	}
}

func proposeEach(c *Cluster, p Proposal, members ...int) {
	c.T.Helper()
	for _, i := range members {
		if code := c.Propose(i, p); code != OK {
			c.T.Fatalf("member %d proposes: %s", i, code)
		}
	}
}

func TestHaltVoteNamesAWaitingLift(t *testing.T) {
	c, halt := votingCluster(t, 5), StopProposal("", FlagHalt)
	c.Carried(halt)
	c.Carried(Proposal{Kind: ProposeLift, Text: "false alarm", Flag: FlagHalt, Halt: c.State.HaltCause("")})
	if advice := c.State.WhyNot(halt); !strings.Contains(advice, "is going to lift it: vote no") {
		t.Error(advice)
	}
}

func TestCorrectionMayRepeatAnotherValue(t *testing.T) {
	c := votingCluster(t, 5)
	cut := func(lt string) Proposal {
		p := SetProposal("btc", "base", "300")
		p.Changes = append(p.Changes, Change{Pool: "btc", Name: "lt", Value: lt})
		return p
	}
	c.Carried(cut("4500"))
	c.Tick(voteDay)
	c.Carried(cut("7500"))
	c.Tick(45 * voteDay)
	if got := bitcoinParams(c).LT; got != 7500 {
		t.Errorf("the threshold is %d, want 7500; the correction was %s", got, c.State.Decided[0].How)
	}
}

func TestImmediateCapDoesNotJoinAWaitingBallot(t *testing.T) {
	c := votingCluster(t, 5)
	c.Carried(SetProposal("btc", "cap_day", "100000000"))
	c.Carried(SetProposal("btc", "cap_day", "50000000000"))
	c.Tick(2*voteDay - 1000)
	meant := SetProposal("btc", "cap_day", "500000000")
	c.Carried(meant)
	c.Tick(2000)
	delay := c.State.Terms(meant).DelayMillis
	proposeEach(c, withReason(meant, "lower it now"), 0, 1, 2)
	if got := bitcoinParams(c).CapDay.String(); got != "500000000" {
		t.Errorf("the cap is %s after a quorum lowered it with a delay of %d ms", got, delay)
	}
}

func TestCutDoesNotJoinABallotThatWillBeRefused(t *testing.T) {
	c, meant := votingCluster(t, 5), SetProposal("btc", "lt", "8200")
	c.Carried(SetProposal("btc", "lt", "8500"))
	c.Tick(voteDay)
	c.Carried(meant)
	c.Tick(voteDay + 1000)
	proposeEach(c, withReason(meant, "now as a cut"), 0, 1, 2)
	c.Tick(15 * voteDay)
	if got := bitcoinParams(c).LT; got != 8200 {
		t.Errorf("the threshold is %d, and the last proposal was %s", got, c.LastDecided().How)
	}
}

func TestOldVotesDoNotEndANewPause(t *testing.T) {
	c, resume := votingCluster(t, 5), Proposal{Kind: ProposeResume, Text: "maintenance is over"}
	pause := func(member int, seconds uint64) {
		if code := c.Say(member, KindPause, Pause{Seconds: seconds}); code != OK {
			t.Fatal(code)
		}
	}
	pause(3, 5)
	proposeEach(c, resume, 0, 1)
	c.Tick(10_000)
	pause(0, 3600)
	proposeEach(c, withReason(resume, "I see no theft"), 2)
	if _, _, paused := c.State.PausedBy(); !paused {
		t.Error("one new proposal ended the pause, with the pausing member's vote on an earlier pause")
	}
}

func TestStaggeredStepsDoNotDelayTheLaterProposal(t *testing.T) {
	c := votingCluster(t, 5)
	c.Carried(SetProposal("btc", "ltv", "500"))
	c.Tick(voteDay / 2)
	c.Carried(SetProposal("btc", "lt", "4500"))
	c.Tick(voteDay)
	later := SetProposal("btc", "lt", "6000")
	later.Changes = append(later.Changes, Change{Pool: "btc", Name: "ltv", Value: "2000"}, Change{Pool: "btc", Name: "rf", Value: "1234"})
	c.Carried(later)
	halves := 0
	for ; bitcoinParams(c).RF != 1234 && halves < 100; halves++ {
		c.Tick(voteDay / 2)
	}
	if halves > 2*9 {
		t.Errorf("a proposal with a delay of 7 days took effect after %d days", halves/2)
	}
}

func finishBallots(c *Cluster) (lowestThreshold uint64) {
	lowestThreshold = bitcoinParams(c).LT
	for c.State.Ballots.Len() > 0 {
		c.Tick(voteDay / 2)
		lowestThreshold = min(lowestThreshold, bitcoinParams(c).LT)
	}
	return lowestThreshold
}

func TestNewHaltVoteAlertsThoseWhoRejectedAnOldOne(t *testing.T) {
	c, old := votingCluster(t, 5), withReason(StopProposal("", FlagHalt), "false alarm")
	proposeEach(c, old, 0)
	voteAgainst(c, old, 1, 2)
	c.Tick(voteDay)
	proposeEach(c, withReason(old, "theft in progress"), 3)
	alerted := 0
	for _, b := range c.State.Ballots.All() {
		for _, m := range c.State.Epoch().Members {
			if c.State.AwaitsVote(b, m.ID) {
				alerted++
			}
		}
	}
	if c.State.HaltCause("") == "" && alerted == 0 {
		t.Error("the new halt vote neither halts nor alerts anyone")
	}
}

func TestRefusedProposalDoesNotEndACut(t *testing.T) {
	c := votingCluster(t, 5)
	c.Carried(SetProposal("btc", "lt", "6000"))
	c.Tick(voteDay + voteDay/2)
	later := SetProposal("btc", "cap_hour", "500000000")
	later.Changes = append(later.Changes, Change{Pool: "btc", Name: "lt", Value: "5500"})
	c.Carried(later)
	c.Carried(SetProposal("btc", "cap_day", "100000000")) // The later proposal's hourly cap is now invalid.
	if lowest := finishBallots(c); lowest > 6000 {
		t.Errorf("cuts to 6000 and 5500 passed, but the threshold stays at %d: %s, then %s", lowest, c.State.Decided[1].How, c.LastDecided().How)
	}
}

func TestEmergencyCutEndsAnEarlierRaise(t *testing.T) {
	for version, want := range map[uint64]string{5: "9000", NewestRules: "10"} {
		NeedsRules(t, version)
		c := votingCluster(t, version)
		c.Carried(SetProposal("btc", "borrow_cap", "5000"))
		c.Tick(3 * voteDay)
		raise := SetProposal("btc", "borrow_cap", "9000")
		raise.Changes = append(raise.Changes, Change{Pool: "btc", Name: "rf", Value: "1234"})
		c.Carried(raise)
		c.Carried(SetProposal("btc", "borrow_cap", "10"))
		c.Tick(3 * voteDay)
		if p := bitcoinParams(c); p.BorrowCap.String() != want || p.RF != 1234 {
			t.Errorf("version %d: the cap is %s, want %s; the reserve factor is %d", version, p.BorrowCap, want, p.RF)
		}
	}
}

func expiringCluster(t *testing.T, version uint64) *Cluster {
	NeedsRules(t, version)
	c := votingCluster(t, version)
	c.State.Params.ProposalSeconds = 7 * voteDay / 1000
	return c
}

func TestLateVoteHasItsOwnLifetime(t *testing.T) {
	for version, want := range map[uint64]bool{5: false, NewestRules: true} {
		c := expiringCluster(t, version)
		raise := SetProposal("btc", "rf", "1234")
		proposeEach(c, raise, 0)
		c.Tick(6 * voteDay)
		proposeEach(c, raise, 1)
		c.Tick(2 * voteDay) // The first vote expires.
		c.Restart()
		proposeEach(c, raise, 2)
		if b, _ := c.State.BallotFor(raise); b.Passed != 0 || slices.Contains(b.Yes, IDOf(c.Keys[0])) {
			t.Fatalf("version %d: an expired vote counts: %+v", version, b)
		}
		proposeEach(c, raise, 3)
		if b, _ := c.State.BallotFor(raise); (b.Passed != 0) != want {
			t.Errorf("version %d: %+v", version, b)
		}
	}
}

// A member who repeats their vote keeps neither the votes nor the proposals of others open.
func TestRepeatedVotesStayWithinTheirMembersLimit(t *testing.T) {
	c := expiringCluster(t, NewestRules)
	var all []Proposal
	for i := range 6 {
		all = append(all, SetProposal("btc", "rf", fmt.Sprint(100+i)))
		if code := c.Propose(i%2, all[i]); code != OK {
			t.Fatal(code)
		}
	}
	for range 4 {
		c.Tick(3 * voteDay)
		for _, p := range all {
			c.Yes(3, p)
		}
	}
	for _, b := range c.State.Ballots.All() {
		if member := IDOf(c.Keys[3]); b.By != member || !slices.Equal(b.Yes, []MemberID{member}) {
			t.Errorf("%+v", b)
		}
	}
	if c.State.Ballots.Len() != 3 {
		t.Errorf("%d proposals are open", c.State.Ballots.Len())
	}
	if c.Tick(7 * voteDay); c.State.Ballots.Len() != 0 {
		t.Error("the last votes do not expire")
	}
}

// One member repeats its vote every six days, so the veto's baseline stays at the deposits of the first day.
func TestRepeatedVoteDoesNotKeepAnOldVetoBaseline(t *testing.T) {
	for _, version := range []uint64{5, NewestRules} {
		t.Run(fmt.Sprint(version), func(t *testing.T) {
			NeedsRules(t, version)
			m := NewMarket(t, UnderRules(version))
			m.State.Params.DepositorVeto, m.State.Params.SetSeconds = true, 600
			small := m.Funded(unfinalUSDC, 1_000)
			p := SetProposal(unfinalUSDC, "supply_cap", "900000000000")
			skip := func(days uint64) {
				m.State.Millis += days * core.DayMillis
				m.State.Raw = m.State.Millis
				m.Run(MarketMinute)
			}
			say := func(member int) {
				m.Seq++
				vote := Vote{Hash: p.Hash(), Yes: true, Proposal: &p}
				a := &Attestation{Cluster: m.State.Cluster, Member: IDOf(m.Keys[member]), Seq: m.Seq, Kind: KindVote, Body: Marshal(vote)}
				m.Ok(m.State.Simulate(Command{Attestation: a}, wholeVerdicts{}).Code)
			}
			say(3)
			m.Funded(unfinalUSDC, 150_000)
			for range 10 {
				skip(6)
				say(3)
			}
			for member := range 3 {
				say(member)
			}
			m.Ok(m.Request(small, object(p.Hash())))
			if m.Run(11 * MarketMinute); m.LastDecided().How != DecidedDone {
				t.Errorf("after an objection by 0.7%% of the deposits, which were unchanged for 60 days, the proposal is %s", m.LastDecided().How)
			}
		})
	}
}

// Members correct a mistyped raise of the threshold while it waits.
func TestCorrectionOfARaiseWins(t *testing.T) {
	c := expiringCluster(t, NewestRules)
	was := bitcoinParams(c).LT
	c.Carried(SetProposal("btc", "lt", fmt.Sprint(was+900)))
	c.Tick(voteDay / 2)
	c.Carried(SetProposal("btc", "lt", fmt.Sprint(was+100)))
	for c.State.Ballots.Len() == 2 {
		c.Tick(voteDay / 2)
	}
	c.Tick(voteDay / 2)
	if cuts := c.State.ThresholdCuts(); len(cuts) != 1 || cuts[0].NextMillis != c.State.Millis+c.State.Params.LowerSeconds*1000 {
		t.Errorf("at %d, borrowers do not get the whole notice of the cut: %+v", c.State.Millis, cuts)
	}
	finishBallots(c)
	if got := bitcoinParams(c).LT; got != was+100 {
		t.Errorf("the threshold is %d, but the last passed proposal set %d, and was %s (%s)", got, was+100, c.LastDecided().How, c.LastDecided().Code)
	}
}

// Members raise both ratios, and then correct only the threshold. The two results are compatible.
func TestCorrectionKeepsTheOtherChangesOfARaise(t *testing.T) {
	c := expiringCluster(t, NewestRules)
	raise := SetProposal("btc", "lt", "8900")
	raise.Changes = append(raise.Changes, Change{Pool: "btc", Name: "ltv", Value: "8100"}, Change{Pool: "btc", Name: "rf", Value: "1234"})
	c.Carried(raise)
	c.Tick(voteDay / 2)
	c.Carried(SetProposal("btc", "lt", "8500"))
	finishBallots(c)
	if p := bitcoinParams(c); p.LT != 8500 || p.LTV != 8100 || p.RF != 1234 {
		t.Errorf("lt %d, ltv %d, rf %d; the raise was %s (%s)", p.LT, p.LTV, p.RF, c.State.Decided[0].How, c.State.Decided[0].Code)
	}
}

// The correction of a raise is canceled, so the raise is the last passed proposal.
func TestRaiseSurvivesACanceledCorrection(t *testing.T) {
	for _, version := range []uint64{5, NewestRules} {
		c := expiringCluster(t, version)
		correction := SetProposal("btc", "lt", "8100")
		c.Carried(SetProposal("btc", "lt", "8500"))
		c.Tick(voteDay)
		c.Carried(correction)
		c.Tick(voteDay + voteDay/2)
		how := c.LastDecided().How
		voteAgainst(c, correction, 0, 1, 2)
		finishBallots(c)
		if got := bitcoinParams(c).LT; got != 8500 {
			t.Errorf("version %d: the raise to 8500 is recorded as %q, but the threshold is %d", version, how, got)
		}
	}
}

func decisions(c *Cluster) (text string) {
	for _, d := range c.State.Decided {
		text += fmt.Sprintf("\n%v: %s %s", d.Proposal.Changes, d.How, d.Code)
	}
	return text
}

// A raise is refused while its correction is pending. It must not have ended an earlier cut.
func TestRefusedRaiseDoesNotEndACut(t *testing.T) {
	for _, version := range []uint64{5, NewestRules} {
		c := expiringCluster(t, version)
		cut := SetProposal("btc", "lt", "6000")
		c.Carried(cut)
		c.Tick(voteDay)
		raise := SetProposal("btc", "cap_hour", "500000000")
		raise.Changes = append(raise.Changes, Change{Pool: "btc", Name: "lt", Value: "8900"})
		c.Carried(raise)
		c.Carried(SetProposal("btc", "cap_day", "100000000")) // The raise's hourly cap is now invalid.
		c.Tick(voteDay)
		correction := SetProposal("btc", "lt", "8500")
		c.Carried(correction)
		c.Tick(voteDay + voteDay/2)
		voteAgainst(c, correction, 0, 1, 2)
		finishBallots(c)
		if got := bitcoinParams(c).LT; got != 6000 {
			t.Errorf("version %d: the threshold is %d, want 6000:%s", version, got, decisions(c))
		}
	}
}

// Members correct a raise twice. Its other changes are compatible with every value. The reason varies the order of the hashes.
func TestSecondCorrectionKeepsTheOtherChangesOfARaise(t *testing.T) {
	for reason := range 6 {
		c := expiringCluster(t, NewestRules)
		raise := SetProposal("btc", "lt", "8900")
		raise.Changes = append(raise.Changes, Change{Pool: "btc", Name: "ltv", Value: "8100"}, Change{Pool: "btc", Name: "rf", Value: "1234"})
		c.Carried(raise)
		c.Tick(voteDay / 2)
		c.Carried(withReason(SetProposal("btc", "lt", "8600"), reason))
		c.Tick(voteDay)
		c.Carried(withReason(SetProposal("btc", "lt", "8500"), reason))
		finishBallots(c)
		if p := bitcoinParams(c); p.LT != 8500 || p.LTV != 8100 || p.RF != 1234 {
			t.Errorf("reason %d: lt %d, ltv %d, rf %d:%s", reason, p.LT, p.LTV, p.RF, decisions(c))
		}
	}
}

// Members revoke a cut of the threshold, and correct a raise of the LTV limit in the same proposal.
func TestProposalThatWaitsAgainEndsAnEarlierCut(t *testing.T) {
	c := expiringCluster(t, NewestRules)
	c.Carried(SetProposal("btc", "lt", "6000"))
	c.Tick(4*voteDay + voteDay/2)
	c.Carried(SetProposal("btc", "ltv", "4500"))
	c.Tick(voteDay / 4)
	last := SetProposal("btc", "lt", "8100")
	last.Changes = append(last.Changes, Change{Pool: "btc", Name: "ltv", Value: "4200"})
	c.Carried(last)
	announced := c.State.ThresholdCuts()
	if lowest := finishBallots(c); lowest < 8000 {
		t.Errorf("the last proposal was due before the first step, and the announced cuts were %v, but the threshold fell to %d:%s", announced, lowest, decisions(c))
	}
}

// A correction has become a cut, and is invalid. It must not wait again, or it would end an earlier cut.
func TestInvalidProposalDoesNotWaitAgain(t *testing.T) {
	c := expiringCluster(t, NewestRules)
	c.Carried(SetProposal("btc", "lt", "6000"))
	c.Tick(4*voteDay + voteDay/2)
	c.Carried(SetProposal("btc", "ltv", "4500"))
	c.Tick(voteDay / 4)
	last := SetProposal("btc", "cap_hour", "500000000")
	last.Changes = append(last.Changes, Change{Pool: "btc", Name: "lt", Value: "8100"}, Change{Pool: "btc", Name: "ltv", Value: "4200"})
	c.Carried(last)
	c.Carried(SetProposal("btc", "cap_day", "100000000")) // It is below that hourly cap.
	if finishBallots(c); bitcoinParams(c).LT != 6000 {
		t.Errorf("the threshold is %d:%s", bitcoinParams(c).LT, decisions(c))
	}
}
