package recorded

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"flag"
	"fmt"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/internal/ledgerdriver"
	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

var migrateEvery = flag.Int("migrate.every", 0, "TestRecordedStatesMigrate migrates every n-th eligible state of all logs; 1 takes minutes")

// A migrated copy follows its log for followedEntries, or for idleEntries beyond the last batch that it has inherited.
const followedEntries, idleEntries = 200, 30

// TestRecordedStatesMigrate migrates copies of recorded states, reloads them, and applies the entries that followed in
// the log. Nothing may panic, Check must pass, and a transaction that the old version planned must settle.
//
// Two kinds of entry are left out, because no honest quorum would attest them: see misnames and exceedsAnySupply.
func TestRecordedStatesMigrate(t *testing.T) {
	everyLog, everyState := series.Of(25, 1), series.Of(3, 5)
	if *migrateEvery > 0 {
		everyLog, everyState = 1, *migrateEvery
	}
	for version := ledger.NewestRules - 2; version >= ledger.FirstRules; version-- {
		t.Run(fmt.Sprint("rules ", version), func(t *testing.T) {
			t.Parallel()
			logs, err := read(fileOf(version))
			if err != nil {
				t.Fatal(err)
			}
			m := migrations{every: everyState}
			m.play(t, sampled(logs, everyLog))
			t.Logf("%d states migrated, %d following entries applied, %d left out, %d inherited batches settled, %d of them after new attestations",
				m.made, m.applied, m.leftOut, m.settled, m.reattested)
			if m.settled == 0 {
				t.Error("no inherited batch was settled")
			}
		})
	}
}

// sampled keeps every n-th log, and of the others only the steps from which those continue.
func sampled(logs []Log, n int) []Log {
	needed := make([]uint64, len(logs)) // height
	for i, l := range slices.Backward(logs) {
		if (i+1)%n != 0 || n > 1 && len(l.Steps) > longest {
			logs[i].Steps = l.Steps[:max(needed[i], l.Shared)-l.Shared]
		}
		if l.Shared > 0 && len(logs[i].Steps) > 0 {
			needed[l.From] = max(needed[l.From], l.Shared)
		}
	}
	return logs
}

type migrations struct {
	every, eligible                             int
	made, applied, leftOut, settled, reattested int
}

// branch is a state of a log, together with the migrated copies that follow the log.
type branch struct {
	old    *ledger.State
	copies []migrated
	unreal bool // the log has attested a deposit that exceedsAnySupply
}

func (b branch) fork() branch {
	b.old, b.copies = b.old.View(), slices.Clone(b.copies)
	for i := range b.copies {
		b.copies[i].s = b.copies[i].s.View()
	}
	return b
}

type migrated struct {
	s                 *ledger.State
	height, nextBatch uint64 // of the old state
	left              int    // entries to follow
}

// entry is a step of a log, with the old version's states around it.
type entry struct {
	raw           []byte
	attestation   ledger.Attestation // zero for any other entry
	verdicts      ledger.Verdicts
	before, after *ledger.State
	last          bool
}

func (m *migrations) play(t *testing.T, logs []Log) {
	forks := map[place]branch{}
	for _, l := range logs {
		if l.Shared > 0 && len(l.Steps) > 0 {
			forks[place{l.From, l.Shared}] = branch{}
		}
	}
	for i, l := range logs {
		var b branch
		switch {
		case len(l.Steps) == 0:
		case l.Shared > 0:
			b = forks[place{l.From, l.Shared}].fork()
		default:
			r, err := newReplica(l.Genesis)
			if err != nil {
				t.Fatal(err)
			}
			b.old = r.s
		}
		for n, st := range l.Steps {
			if err := m.step(&b, st, n == len(l.Steps)-1); err != nil {
				t.Errorf("%s: height %d, %s: %v", l.Name, b.old.Height, words(b.old, st.Command), err)
			}
			here := place{uint64(i), b.old.Height}
			if _, ok := forks[here]; ok {
				forks[here] = b.fork()
			}
		}
	}
}

// step applies a log entry to the old state and to its copies, and may add a copy.
func (m *migrations) step(b *branch, st Step, last bool) (err error) {
	e := entry{raw: st.Command, verdicts: ledgerdriver.SkipSignatures{}, before: b.old.View(), after: b.old, last: last}
	if bytes.Contains(st.Answer, []byte(ledger.BadSignature)) {
		e.verdicts = verifying{}
	}
	if c := decoded[ledger.Command](st.Command); c.Attestation != nil {
		e.attestation = *c.Attestation
	}
	res := b.old.ExecuteWith(e.raw, e.verdicts)
	if b.unreal = b.unreal || exceedsAnySupply(e.attestation); b.unreal {
		return nil
	}
	var kept []migrated
	for _, c := range b.copies {
		if failure := m.follow(&c, e); failure != nil {
			err = fmt.Errorf("after a migration at height %d: %w", c.height, failure)
		} else if c.left > 0 {
			kept = append(kept, c)
		}
	}
	b.copies = kept

	// Eligible are the states in which something has happened while funds are moving, and a sample of all others.
	changed := eventful(res) || b.old.Tally.Len() < e.before.Tally.Len()
	if !b.old.NeedsMigration() || !(changed && inFlight(b.old, b.old.NextBatch)) && b.old.Head[0] >= 4 {
		return err
	}
	if m.eligible++; m.eligible%m.every != 0 {
		return err
	}
	m.made++
	s, failure := migrate(b.old.View())
	if failure == nil {
		b.copies = append(b.copies, migrated{s: s, height: b.old.Height, nextBatch: b.old.NextBatch, left: followedEntries})
	}
	return errors.Join(err, failure)
}

// testKeys are the identity keys of the members in the ledger's tests.
var testKeys = func() map[ledger.MemberID]ed25519.PrivateKey {
	keys := map[ledger.MemberID]ed25519.PrivateKey{}
	for i := range 32 {
		k := ledgerdriver.Seeds("coffer/test").Ed25519("member", i)
		keys[ledgerdriver.MemberID(k)] = k
	}
	return keys
}()

// migrate migrates s, and returns it as it is loaded from a snapshot.
func migrate(s *ledger.State) (*ledger.State, error) {
	d := ledger.RulesDecision{Change: ledger.RulesChange{Cluster: s.Cluster, Epoch: s.Epoch().Number, From: s.Version, To: ledger.NewestRules, Text: "a new release"}}
	for _, member := range s.Epoch().Members {
		if k, ok := testKeys[member.ID]; ok && len(d.Votes) < s.Epoch().Q() {
			d.Votes = append(d.Votes, d.Change.Vote(k, s.Millis+ledger.RulesVoteMillis))
		}
	}
	if len(d.Votes) < s.Epoch().Q() { // The simulator's members have other keys. Any entry activates a decided migration.
		s.NewRules, s.RulesSeen = &ledger.RulesWait{To: ledger.NewestRules}, ledger.NewestRules
	}
	if err := errors.Join(defect(s.Execute(ledger.Marshal(ledger.Command{Rules: &d}))), s.Check()); err != nil {
		return nil, err
	}
	if s.Version != ledger.NewestRules {
		return nil, fmt.Errorf("protocol version %d is in force after the decision", s.Version)
	}
	r, err := restored(snapshot(s))
	return r.s, err
}

// follow applies an entry of the old log to a migrated copy.
func (m *migrations) follow(c *migrated, e entry) error {
	if c.misnames(e) {
		m.leftOut++
		return nil
	}
	m.applied++
	res := c.s.ExecuteWith(e.raw, e.verdicts)
	if err := defect(res); err != nil {
		return err
	}
	if c.left--; !inFlight(c.s, c.nextBatch) {
		c.left = min(c.left, idleEntries)
	}
	if e.attestation.Kind == ledger.KindFinal {
		return errors.Join(m.compareSettlement(c, e), c.s.Check())
	}
	if eventful(res) || e.last || c.left == 0 {
		return c.s.Check()
	}
	return nil
}

// misnames reports whether an entry attests a transaction of the old log, while the copy has planned another one under
// the same batch and index after its migration. The copy's chain could not contain the former. A transaction from
// before the migration is the same in both states, and is never left out.
func (c *migrated) misnames(e entry) bool {
	var batch, body uint64
	switch e.attestation.Kind {
	case ledger.KindSpent:
		f := decoded[ledger.SpentFact](e.attestation.Body)
		batch, body = f.Batch, f.Body
	case ledger.KindFinal:
		f := decoded[ledger.FinalFact](e.attestation.Body)
		batch, body = f.Batch, f.Body
	default:
		return false
	}
	own, planned := transaction(c.s, batch, body)
	old, _ := transaction(e.before, batch, body)
	if !planned || own.Numbered != nil && batch < c.nextBatch { // All attempts of such a batch make the same payment.
		return false
	}
	return !bytes.Equal(ledger.Marshal([]any{own.Bitcoin, own.Ethereum, own.Numbered}), ledger.Marshal([]any{old.Bitcoin, old.Ethereum, old.Numbered}))
}

// transaction returns the attempt that the ledger takes a fact to be about.
func transaction(s *ledger.State, batch, body uint64) (ledger.Attempt, bool) {
	b, ok := s.Batches.Get(batch)
	if ok && ledger.Numbered(b.Chain) {
		return b.Newest(), true
	}
	return b.Body(body)
}

// exceedsAnySupply reports whether an attestation is of a deposit of more than 10³⁶ base units. Sums of such amounts
// overflow under every protocol version, with or without a migration.
func exceedsAnySupply(a ledger.Attestation) bool {
	return a.Kind == ledger.KindInflow && mostUnits.Less(decoded[ledger.InflowFact](a.Body).Amount)
}

var mostUnits = fixed.MustParse("1000000000000000000000000000000000000")

// compareSettlement verifies that a final fact which has settled an inherited transaction in the old log also does so
// in the copy, and pays the same payouts. Members may have to attest it again, because tallies from before version 4
// expire at once, and because a fact on Solana must name the newest attempt from version 6 on.
func (m *migrations) compareSettlement(c *migrated, e entry) error {
	f := decoded[ledger.FinalFact](e.attestation.Body)
	before, _ := e.before.Batches.Get(f.Batch)
	old, _ := e.after.Batches.Get(f.Batch)
	own, _ := c.s.Batches.Get(f.Batch)
	if f.Batch >= c.nextBatch || before.Done || !old.Done {
		return nil
	}
	switch _, planned := transaction(c.s, f.Batch, f.Body); {
	case !planned: // Only the old log has made this replacement.
		return nil
	case f.Outcome == ledger.OutcomeExpired && own.Newest().Body != f.Body: // The copy has made other retries.
		return nil
	}
	s := c.s.View()
	if m.settled++; !own.Done {
		m.reattested++
		if body, _ := s.FinalBody(own); f.Outcome != ledger.OutcomeExpired {
			f.Body = max(f.Body, body)
		}
		for _, member := range s.Epoch().Members {
			seat, _ := s.Seats.Get(member.ID.String())
			a := ledger.Attestation{Cluster: s.Cluster, Member: member.ID, Seq: seat.Seq + 1, Kind: ledger.KindFinal, Body: ledger.Marshal(f)}
			if err := defect(s.ExecuteWith(ledger.Marshal(ledger.Command{Attestation: &a}), ledgerdriver.SkipSignatures{})); err != nil {
				return err
			}
		}
	}
	own, _ = s.Batches.Get(f.Batch)
	for _, id := range old.Outflows {
		want, _ := e.after.Outflows.Get(id)
		got, _ := s.Outflows.Get(id)
		if !own.Done || (got.State == ledger.Paid) != (want.State == ledger.Paid) {
			return fmt.Errorf("outflow %d is %s after %+v, but %s in the old log", id, got.State, f, want.State)
		}
	}
	return s.Check()
}

// inFlight reports whether a batch below an ID is open and moves funds.
func inFlight(s *ledger.State, below uint64) bool {
	for id := range s.Live.All() {
		if b, _ := s.Batches.Get(id); id < below && b.MovesFunds() {
			return true
		}
	}
	return false
}

// eventful reports whether an entry has done more than close a price round.
func eventful(res ledger.Result) bool {
	return slices.ContainsFunc(res.Events, func(e ledger.Event) bool { return e.Name != "price" && e.Name != "price-report" })
}

// defect returns an error if an entry has triggered a bug.
func defect(res ledger.Result) error {
	if len(res.Panics) > 0 || res.Code == ledger.Broken || slices.ContainsFunc(res.Events, func(e ledger.Event) bool { return e.Name == "broken" }) {
		return fmt.Errorf("%s with the panics %q", res.Code, res.Panics)
	}
	return nil
}

// decoded returns the value that raw encodes, or the zero value.
func decoded[T any](raw []byte) (zero T) {
	var v T
	if ledger.Unmarshal(raw, &v) != nil {
		return zero
	}
	return v
}

type verifying struct{}

func (verifying) Verdict(c ledger.SignatureCheck) bool { return c.Verify() }
