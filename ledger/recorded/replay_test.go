package recorded

import (
	"bytes"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/ledger"
)

// TestRecordedLogs replays the logs of every released version and compares the results. Do not fix a difference by
// recording the log again: members that run that release would diverge from the others at this entry.
func TestRecordedLogs(t *testing.T) {
	files, err := filepath.Glob(filepath.Join("testdata", "rules-*.cbor.gz"))
	if err != nil || len(files) < released {
		t.Fatalf("%d recorded versions, want %d: %v", len(files), released, err)
	}
	for _, file := range files {
		number, _, _ := strings.Cut(strings.TrimPrefix(filepath.Base(file), "rules-"), ".")
		version, err := strconv.ParseUint(number, 10, 64)
		if err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		t.Run(fmt.Sprint("rules ", version), func(t *testing.T) {
			if version < released {
				series.LongTest(t, "replays the logs of a release before the last one")
			}
			logs, err := read(file)
			if err != nil {
				t.Fatal(err)
			}
			seen := newCoverage()
			if err := replay(logs, version, seen); err != nil {
				t.Fatal(err)
			}
			t.Log(seen)
			for _, gap := range seen.gaps(version) {
				t.Error(gap)
			}
		})
	}
}

// replay executes the logs. A log that continues another starts from a snapshot of that point, and any other is
// restored from a snapshot halfway. A restored state must produce the same bytes as the one that recorded the log.
func replay(logs []Log, version uint64, seen *coverage) error {
	snapshots := map[place][]byte{}
	for _, l := range logs {
		if l.Shared > 0 {
			snapshots[place{l.From, l.Shared}] = nil
		}
	}
	for i, l := range logs {
		var r *replica
		var err error
		if l.Shared == 0 {
			r, err = newReplica(l.Genesis)
		} else {
			r, err = restored(snapshots[place{l.From, l.Shared}])
		}
		if err != nil {
			return fmt.Errorf("%s: %w", l.Name, err)
		}
		if r.s.Genesis.Version > version {
			return fmt.Errorf("%s: begins with rules version %d", l.Name, r.s.Genesis.Version)
		}
		compared := l.Shared
		for n, want := range l.Steps {
			if l.Shared == 0 && n == len(l.Steps)/2 {
				if r, err = restored(snapshot(r.s)); err != nil {
					return fmt.Errorf("%s: height %d: %w", l.Name, n, err)
				}
			}
			what := words(r.s, want.Command)
			under := r.s.Version
			got, res := r.step(want.Command, want.State != nil)
			if d := difference(want, got); d != "" {
				return fmt.Errorf("%s: height %d, %s: %s", l.Name, r.s.Height, what, d)
			}
			if !bytes.Equal(want.State, got.State) {
				return fmt.Errorf("%s: the same answers, and another state after one of the heights %d to %d; the last of them: %s",
					l.Name, compared+1, r.s.Height, what)
			}
			if want.State != nil {
				compared = r.s.Height
			}
			if under == version {
				seen.add(r.s, got, res)
			} else if r.s.Version == version {
				seen.upgrades[under]++
			}
			here := place{uint64(i), r.s.Height}
			if _, ok := snapshots[here]; ok {
				snapshots[here] = snapshot(r.s)
			}
		}
	}
	return nil
}

// words describes a log entry for an error message.
func words(s *ledger.State, raw []byte) string {
	var c ledger.Command
	if err := ledger.Unmarshal(raw, &c); err != nil {
		return fmt.Sprintf("no command, %d bytes %.40x", len(raw), raw)
	}
	switch {
	case c.Intent != nil && c.Attestation == nil:
		return fmt.Sprintf("request under %s %.300q", c.Intent.Scheme, c.Intent.Text)
	case c.Attestation != nil && c.Intent == nil:
		a := c.Attestation
		who := fmt.Sprintf("stranger %.8s", a.Member)
		for _, m := range s.Epoch().Members {
			if m.ID == a.Member {
				who = m.Name
			}
		}
		return fmt.Sprintf("%s attests kind %d under number %d, body %.80x", who, a.Kind, a.Seq, a.Body)
	}
	return "neither or both of request and attestation"
}

// difference describes the first difference between the results and plans of two steps, or returns "".
func difference(want, got Step) string {
	if !bytes.Equal(want.Answer, got.Answer) {
		return fmt.Sprintf("\n\twant %s\n\tgot  %s", answered(want.Answer), answered(got.Answer))
	}
	if len(want.Plans) != len(got.Plans) {
		return fmt.Sprintf("%d attempts planned, want %d", len(got.Plans), len(want.Plans))
	}
	for i, w := range want.Plans {
		g := got.Plans[i]
		at := fmt.Sprintf("batch %d attempt %d", w.Batch, w.Attempt)
		switch {
		case w.Batch != g.Batch || w.Attempt != g.Attempt:
			return fmt.Sprintf("planned batch %d attempt %d, want %s", g.Batch, g.Attempt, at)
		case !bytes.Equal(w.Bytes, g.Bytes):
			return fmt.Sprintf("%s: transaction\n\twant %x\n\tgot  %x", at, w.Bytes, g.Bytes)
		case fmt.Sprint(w.Digests) != fmt.Sprint(g.Digests):
			return fmt.Sprintf("%s: digests\n\twant %x\n\tgot  %x", at, w.Digests, g.Digests)
		case w.Refused != g.Refused:
			return fmt.Sprintf("%s: VerifySpend refuses: %t, want %t", at, g.Refused, w.Refused)
		}
	}
	return ""
}

// answered formats a code and its events, one on each line.
func answered(b []byte) string {
	var a struct {
		_      struct{} `cbor:",toarray"`
		Code   ledger.Code
		Events []ledger.Event
	}
	if err := ledger.Unmarshal(b, &a); err != nil {
		return fmt.Sprintf("%x (%v)", b, err)
	}
	out := string(a.Code)
	for _, e := range a.Events {
		out += fmt.Sprintf("\n\t\t%+v", e)
	}
	return out
}
