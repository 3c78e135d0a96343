package guardian

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
)

// verdict is the result of comparing the replayed state with the guardian's own chain nodes.
type verdict int

const (
	// verdictUnproven keeps the snapshot and raises an alarm. It never permits a slash.
	verdictUnproven verdict = iota
	// verdictSound means that every watched chain was read and shows no loss at any depth.
	verdictSound
	// verdictTheft means that the guardian's directory holds evidence.
	verdictTheft
)

// finding is the result of one look.
type finding struct {
	verdict verdict
	reason  string // why the verdict is not verdictSound
	theft   *Theft // set with verdictTheft
}

// inspection joins the surveys of all chains.
type inspection struct {
	state        *ledger.State // the replayed state, with the records that were archived since the snapshot
	lacksRecords bool          // some of those records are missing
	excuse       string
	losses       []loss
	doubts       map[string]doubt // by Theft.key, including those that this look could not check
	checked      map[string]bool  // chains that were read to their tip
	weighed      map[string]bool  // assets whose balance was compared
	complete     bool             // every listed chain was checked without a problem
	problems     []string
}

// inspect compares v, the newest replayed state, with the guardian's own chain nodes, and writes or
// withdraws evidence. The caller must have read the log just before. An excuse says why v may lack
// honest payouts, which makes every loss unproven. A log that is merely missing is no excuse, or
// thieves would switch their nodes off.
//
// A chain node that fails makes the verdict unproven. Errors concern only the guardian's directory.
func (g *Guardian) inspect(ctx context.Context, v *ledger.State, excuse string) (finding, error) {
	began := g.now()
	g.inspected = inspection{}
	books, err := g.checked(v)
	if err != nil {
		return finding{}, err
	}
	full, err := g.withArchived(books, v)
	if err != nil {
		return finding{}, err
	}
	record, err := g.lastLook()
	if err != nil {
		return finding{}, err
	}
	g.audit.Recovery.note(v)
	evidence, _ := g.Theft() // reviewEvidence reports a file that cannot be read.
	surveys, err := g.surveyChains(ctx, books, full, record.suspectedCoins(books, v, evidence), record.established())
	if err != nil {
		return finding{}, err
	}
	in := join(surveys, record, full, began)
	in.complete = len(in.problems) == 0 && len(surveys) == len(v.Chains)
	if in.excuse = excuse; excuse == "" && (recovering(books) || recovering(v)) {
		in.excuse = "the cluster is in disaster recovery, and the abandoned history may have planned payouts"
	}
	g.inspected, g.observed = in, map[string]chains.Observations{}
	for _, s := range surveys {
		if s.read {
			g.observed[s.chain] = s.seen
		}
	}
	theft, upheld, err := g.reviewEvidence(in, began)
	if err != nil {
		return finding{}, err
	}
	if seen, ok := g.observed[ledger.Bitcoin]; ok {
		record.Time, record.BitcoinHeight = began, seen.Head.Height
	}
	record.Snapshot, record.Doubts, record.Began, record.Upheld = books.Height, in.doubts, began, ""
	if upheld {
		record.Upheld = theft.key()
	}
	return g.conclude(in, theft), writeJSON(g.at(lookFile), record)
}

// recovering reports whether payouts of a history that the cluster gave up can still appear.
func recovering(s *ledger.State) bool { return s.Quenched != nil && s.Quenched.Over == 0 }

// surveyChains reads all chains for which the guardian has a node, at the same time.
func (g *Guardian) surveyChains(ctx context.Context, books *ledger.State, v fullState, suspected, established map[string]bool) ([]*survey, error) {
	var surveys []*survey
	var running sync.WaitGroup
	errs := make([]error, len(v.Chains))
	for i, p := range v.Chains {
		adapter, err := g.adapter(v.State, p.Name)
		if errors.Is(err, errNoEndpoint) {
			continue
		}
		s := &survey{
			chain: p.Name, adapter: adapter, cursorFile: g.at(cursorFileOf(p.Name)),
			books: books, state: v.State, suspected: suspected, established: established,
			lacksBatches: !v.complete, stale: staleSpends(g.observed[p.Name]), recovery: g.audit.Recovery,
		}
		surveys = append(surveys, s)
		if err != nil {
			s.problems = append(s.problems, err)
			continue
		}
		running.Go(func() { errs[i] = s.run(ctx) })
	}
	running.Wait()
	return surveys, errors.Join(errs...)
}

// cursorFileOf names the file with the guardian's position on a chain.
func cursorFileOf(chain string) string {
	if chain == ledger.Bitcoin {
		return cursorFile
	}
	return chain + ".cursor"
}

// join collects the losses of all chains. A doubt ends only when a look has checked it again.
func join(surveys []*survey, record lookRecord, v fullState, now time.Time) inspection {
	in := inspection{state: v.State, lacksRecords: !v.complete, doubts: map[string]doubt{}, checked: map[string]bool{}, weighed: map[string]bool{}}
	maps.Copy(in.doubts, record.Doubts)
	for _, s := range surveys {
		in.checked[s.chain] = s.read
		maps.Copy(in.weighed, s.weighed)
		for _, err := range s.problems {
			in.problems = append(in.problems, err.Error())
		}
		maps.DeleteFunc(in.doubts, func(_ string, d doubt) bool {
			return s.read && d.Chain == s.chain && (s.weighed[d.Asset] || d.Asset == "")
		})
		for _, l := range s.losses {
			if in.losses = append(in.losses, l); l.Asset == "" || !l.certain.IsZero() {
				in.doubts[l.key()] = record.doubtAbout(l, v.State, now)
			}
		}
	}
	return in
}

// unproven returns the reason why a loss is not yet a proven theft, or "" if it is one.
func (g *Guardian) unproven(in inspection, l loss) string {
	if why := cmp.Or(in.excuse, l.inconclusive); why != "" {
		return why
	}
	if due := in.doubts[l.key()].Since.Add(time.Duration(g.Patience)); g.now().Before(due) {
		return "the log may still explain it until " + due.UTC().Format(timeLayout)
	}
	return ""
}

// conclude puts the result of a look into words.
func (g *Guardian) conclude(in inspection, theft *Theft) finding {
	if theft != nil {
		return finding{verdict: verdictTheft, reason: theft.String(), theft: theft}
	}
	reasons := slices.Clone(in.problems)
	if len(in.losses) > 0 {
		first := in.losses[0]
		reason := fmt.Sprintf("%s (%s)", first, cmp.Or(g.unproven(in, first), "this guardian has no snapshot from before it"))
		if more := len(in.losses) - 1; more > 0 {
			reason += fmt.Sprintf("; further losses: %d", more)
		}
		reasons = slices.Insert(reasons, 0, reason)
	}
	if len(reasons) == 0 {
		return finding{verdict: verdictSound}
	}
	return finding{verdict: verdictUnproven, reason: strings.Join(reasons, "; ")}
}
