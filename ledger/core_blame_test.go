package ledger_test

import (
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/internal/committee"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// word is a member's word against another about a session of a batch.
func word(culprit MemberID, b Batch, session byte) Blame {
	return Blame{Member: culprit, Evidence: Hash{1, session}, Session: Hash{2, session}, Round: 1, Check: "S1", Batch: b.ID, Attempt: b.Newest().K}
}

// firstTurns counts how often m stands in turn 0 of the next batches.
func firstTurns(c *Cluster, m MemberID, batches uint64) (n int) {
	for i := range batches {
		a := Attempt{M: c.State.Epoch().M, Roster: CommitteeOf(c.State).Roster(c.State.Epoch(), c.State.NextBatch+i, 0)}
		if len(a.Roster) != c.State.Epoch().N() {
			c.T.Fatalf("a roster of %d", len(a.Roster))
		}
		if slices.Contains(a.Committee(0), m) {
			n++
		}
	}
	return n
}

func short(g *Genesis) { g.Params.BlameSeconds = core.MinBlameSeconds }

// f words do nothing, f+1 put the member last in new rosters, also behind the
// absent, in an attempt that is planned and in a snapshot; after BlameSeconds of
// ledger time it stands where it stood, and another proof puts it last again.
// Seen failing with a quorum of f ("one word lowers"), with roster not asking
// LastUntil ("blamed, and in turn 0 of 22 batches"), with LastUntil without an end
// ("still last after 600 s") and with words about one session that name other checks
// counted apart ("blamed: {Count:0").
func TestBlamedMemberComesLast(t *testing.T) {
	c := Running(t, short)
	id := c.Open(BTCWallet(2))
	c.Deposit(id, "btc", PurposeSupply, "100000000")
	c.Refresh()
	c.WithdrawBTC(BTCWallet(2), "20000000")
	c.Tick(1000)
	b := c.Payment()
	culprit := b.Newest().Roster[0]
	honest := slices.DeleteFunc([]int{0, 1, 2, 3}, func(i int) bool { return IDOf(c.Keys[i]) == culprit })
	f := word(culprit, b, 1)
	if code := c.Say(honest[0], KindBlame, f); code != OK || c.State.Blamed.Len() != 0 || firstTurns(c, culprit, 30) == 0 {
		t.Fatalf("%s, one word lowers: %+v", code, At(&c.State.Blamed, culprit.String()))
	}
	if code := c.Say(honest[0], KindBlame, f); code != OK || c.State.Blamed.Len() != 0 {
		t.Fatalf("%s, one member's word counts twice", code)
	}
	if c.State.AwaitsBlame(IDOf(c.Keys[honest[0]]), f) || !c.State.AwaitsBlame(IDOf(c.Keys[honest[1]]), f) {
		t.Error("who has said it is to say it again, or who has not is not")
	}
	other := f
	other.Evidence, other.Check, other.Round = Hash{7}, "A2", 2 // it sent each party another bad one
	if code := c.Say(honest[1], KindBlame, other); code != OK {
		t.Fatal(code)
	}
	row := At(&c.State.Blamed, culprit.String())
	if row.Count != 1 || row.Newest != other || row.Millis != c.State.Millis || row.Height != c.State.Height {
		t.Fatalf("blamed: %+v", row)
	}
	if e := c.Last.Events; len(e) != 1 || e[0].Name != "blame" || e[0].Batch != b.ID {
		t.Errorf("events %+v", e)
	}
	if n := firstTurns(c, culprit, 30); n != 0 {
		t.Fatalf("blamed, and in turn 0 of %d batches", n)
	}
	if until := c.State.LastUntil(culprit); until != row.Millis+core.MinBlameSeconds*1000 {
		t.Errorf("last until %d", until)
	}
	c.State = Restored(t, c.State)
	if n := firstTurns(c, culprit, 30); n != 0 || At(&c.State.Blamed, culprit.String()) != row {
		t.Errorf("a snapshot has forgotten: turn 0 of %d", n)
	}

	// The open attempt keeps its roster; the next one is planned without it first.
	if a := At(&c.State.Batches, b.ID).Newest(); a.Roster[0] != culprit || len(c.State.PassedOver(a)) != 0 {
		t.Errorf("the roster of an open attempt changed: %v", a.Roster)
	}
	c.Tick(c.State.Params.AttemptMillis + 1_000)
	if a := At(&c.State.Batches, b.ID).Newest(); a.K == 0 || a.Roster[3] != culprit || !slices.Equal(c.State.PassedOver(a), []MemberID{culprit}) {
		t.Errorf("attempt %d has the roster %v, passed over %v", a.K, a.Roster, c.State.PassedOver(a))
	}

	// Behind the absent too, and never out: of four with m = 3 and one silent the
	// third is the blamed one.
	quiet := honest[2]
	for range 4 {
		for _, i := range []int{honest[0], honest[1], 0, 1, 2, 3} {
			if i != quiet {
				c.Say(i, KindClock, Clock{Millis: c.State.Millis + 5_000})
			}
		}
	}
	if r := CommitteeOf(c.State).Roster(c.State.Epoch(), 99, 0); r[3] != culprit || r[2] != IDOf(c.Keys[quiet]) {
		t.Errorf("with one absent the roster is %v", r)
	}

	c.Tick(c.State.LastUntil(culprit) - c.State.Millis)
	if n := firstTurns(c, culprit, 30); n == 0 || c.State.LastUntil(culprit) != 0 {
		t.Fatalf("still last after %d s", core.MinBlameSeconds)
	}
	if At(&c.State.Blamed, culprit.String()) != row {
		t.Error("its row is gone with its term")
	}
	again := word(culprit, At(&c.State.Batches, b.ID), 2)
	c.Say(honest[0], KindBlame, again)
	c.Say(honest[1], KindBlame, again)
	if row := At(&c.State.Blamed, culprit.String()); row.Count != 2 || firstTurns(c, culprit, 30) != 0 {
		t.Errorf("proven again: %+v", row)
	}
}

// The words of those who come after f+1, another check of the same session and
// ten more sessions in the same minute change nothing: one bad hour does not
// blame for longer than its last proof. Seen failing without the minute ("11
// proofs of one minute count") and without the session ("said late, it counts
// again").
func TestBlameCountsOnceAMinute(t *testing.T) {
	c, _, _, b := PlannedWithdrawal(t)
	culprit := IDOf(c.Keys[3])
	f := word(culprit, b, 1)
	c.Some(3, KindBlame, f)
	first := At(&c.State.Blamed, culprit.String())
	same := f
	same.Check, same.Round = "A2", 2
	c.Some(3, KindBlame, same)
	for i := range byte(10) {
		c.Some(3, KindBlame, word(culprit, b, 10+i))
	}
	if row := At(&c.State.Blamed, culprit.String()); row != first || c.State.AwaitsBlame(IDOf(c.Keys[0]), word(culprit, b, 30)) {
		t.Fatalf("%d proofs of one minute count", row.Count)
	}
	c.Tick(committee.BlameEveryMillis)
	c.Some(3, KindBlame, f)
	if row := At(&c.State.Blamed, culprit.String()); row != first {
		t.Fatalf("said late, it counts again: %+v", row)
	}
	c.Some(3, KindBlame, word(culprit, b, 40))
	if row := At(&c.State.Blamed, culprit.String()); row.Count != 2 || row.Millis <= first.Millis {
		t.Errorf("another session a minute later: %+v", row)
	}
	// f of the members can say what they like about as many as they like.
	for i := range byte(100) {
		c.Say(3, KindBlame, word(IDOf(c.Keys[0]), b, i))
	}
	if c.State.Blamed.Len() != 1 {
		t.Errorf("one member's word blames another: %d rows", c.State.Blamed.Len())
	}
}

// Each refusal has its name and leaves no tally. Seen failing without each line
// of blameCode.
func TestBlameRefusals(t *testing.T) {
	c, _, _, b := PlannedWithdrawal(t)
	culprit := IDOf(c.Keys[3])
	tallies := c.State.Tally.Len()
	for name, tc := range map[string]struct {
		change func(*Blame)
		code   Code
	}{
		"a batch nobody planned":  {func(f *Blame) { f.Batch = 9_999 }, Malformed},
		"an attempt to come":      {func(f *Blame) { f.Attempt++ }, Malformed},
		"no check":                {func(f *Blame) { f.Check = "" }, Malformed},
		"a check of no number":    {func(f *Blame) { f.Check = "SX" }, Malformed},
		"a check without an end":  {func(f *Blame) { f.Check = "S100" }, Malformed},
		"no session":              {func(f *Blame) { f.Session = Hash{} }, Malformed},
		"a member of nothing":     {func(f *Blame) { f.Member = IDOf(MemberKey(50)) }, NotAllowed},
		"the body of another":     {nil, Malformed},
		"and without any mistake": {func(*Blame) {}, OK},
	} {
		f := word(culprit, b, 1)
		var body any = Clock{}
		if tc.change != nil {
			tc.change(&f)
			body = f
		}
		if code := c.Say(0, KindBlame, body); code != tc.code {
			t.Errorf("%s: %s, want %s", name, code, tc.code)
		}
	}
	if n := c.State.Tally.Len(); n != tallies+1 {
		t.Errorf("%d tallies, want %d", n, tallies+1)
	}
	if code := c.Run(Command{Attestation: NewAttestation(MemberKey(50), c.State.Cluster, 1<<40, KindBlame, word(culprit, b, 1))}); code != NotAllowed {
		t.Errorf("a stranger's word: %s", code)
	}
	// Two retries later it is one of long ago; the one before the newest is not.
	late := word(culprit, b, 1)
	c.Tick(c.State.Params.AttemptMillis + 1_000)
	if code := c.Say(1, KindBlame, late); code != OK || c.State.Blamed.Len() != 1 {
		t.Errorf("one retry later: %s", code)
	}
	c.Tick(2*c.State.Params.AttemptMillis + 1_000)
	if code := c.Say(2, KindBlame, word(culprit, b, 3)); code != Expired {
		t.Errorf("attempt 0 when it is at %d: %s", At(&c.State.Batches, b.ID).Newest().K, code)
	}
	// A batch that is over is blamed for two hours.
	now := At(&c.State.Batches, b.ID)
	x := NewExecution(c.State.View())
	x.State().Millis = now.Newest().Millis + committee.MaxBlameMillis
	if code := CommitteeOf(x.State()).BlameCode(word(culprit, now, 4)); code != OK {
		t.Errorf("two hours after its plan: %s", code)
	}
	x.State().Millis++
	if code := CommitteeOf(x.State()).BlameCode(word(culprit, now, 4)); code != Expired {
		t.Errorf("later: %s", code)
	}
}

// A refresh keeps the row of who stays, an eviction drops the row of who goes,
// and a coming member is blamed for nothing. Seen failing without forgetBlamed
// ("is blamed and no member").
func TestBlameAcrossEpochs(t *testing.T) {
	c := seated(t)
	out, stays := c.members()[0], c.members()[1]
	id := c.Open(BTCWallet(2))
	c.Deposit(id, "btc", PurposeSupply, "100000000")
	c.Refresh()
	c.WithdrawBTC(BTCWallet(2), "20000000")
	c.wait(5_000)
	b := c.Payment()
	c.each(c.members(out)[:2], KindBlame, word(out, b, 1))
	c.each(c.members(stays)[:2], KindBlame, word(stays, b, 2))
	if c.State.Blamed.Len() != 2 {
		t.Fatalf("%d are blamed", c.State.Blamed.Len())
	}
	c.decide(seatProposal(ProposeRefresh, Seats{Row: c.row(4, 1, 3, 3)}), c.members())
	c.wait(6_000)
	c.reshare()
	c.inForce(c.members())
	c.proveTests()
	if c.State.Blamed.Len() != 2 || c.State.LastUntil(out) == 0 {
		t.Errorf("a refresh forgets: %d rows", c.State.Blamed.Len())
	}
	in := newcomer(7)
	c.decide(seatProposal(ProposeReplace, Seats{In: &in, Out: out, Row: c.row(4, 1, 3, 3), Urgent: true}), c.members(out))
	c.wait(10_000, out)
	if code := c.by(stays, KindBlame, word(in.ID, b, 3)); code != NotAllowed && code != Expired {
		t.Errorf("who is still to come is blamed: %s", code)
	}
	c.reshare()
	c.inForce(c.members(out))
	if _, ok := c.State.Blamed.Get(out.String()); ok || c.State.Blamed.Len() != 1 || c.State.LastUntil(stays) == 0 {
		t.Errorf("after the replacement %d rows, of who is gone: %v", c.State.Blamed.Len(), ok)
	}
}
