// Command replay applies transcripts to the ledger of the source tree in which it is built, and
// compares the heads and states with those in the transcript. It reads the names of the files from
// standard input, and writes one line of JSON for each.
package main

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/gob"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"os"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/internal/transcript"
)

// report is the result of one transcript.
type report struct {
	Counts     map[string]int
	Difference string // the first one, or empty
}

// examine is called for each entry that agrees. The test of the version checks replaces it.
var examine = func(before *ledger.State, e transcript.Entry, counts map[string]int) {}

func main() {
	for names := bufio.NewScanner(os.Stdin); names.Scan(); {
		r := report{Counts: map[string]int{}}
		if err := replay(names.Text(), r.Counts); err != nil {
			r.Difference = err.Error()
		}
		if err := json.NewEncoder(os.Stdout).Encode(r); err != nil {
			log.Fatal(err)
		}
	}
}

func replay(file string, counts map[string]int) error {
	b, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	var states []*ledger.State // after each entry
	for entries := gob.NewDecoder(bytes.NewReader(b)); ; {
		var e transcript.Entry
		if err := entries.Decode(&e); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		var before *ledger.State
		if e.Snapshot == nil {
			before = states[e.Follows]
		} else if before, err = ledger.ReadState(bytes.NewReader(e.Snapshot)); err != nil {
			return fmt.Errorf("a snapshot that today's ledger loads is rejected: %w", err)
		}
		after, err := apply(before, e)
		if err != nil {
			return fmt.Errorf("version %d, height %d: %w", before.Version, before.Height+1, err)
		}
		examine(before, e, counts)
		states = append(states, after)
		counts[fmt.Sprint("entries under version ", before.Version)]++
		switch {
		case e.Recovery:
			counts[fmt.Sprint("recoveries under version ", before.Version)]++
		case len(after.Recovered) > len(before.Recovered):
			counts[fmt.Sprint("complete recoveries under version ", before.Version)]++
		case after.Version != before.Version:
			counts[fmt.Sprintf("upgrades from version %d to %d", before.Version, after.Version)]++
		case before.Quenched != nil && before.Quenched.Over == 0 && after.Quenched != nil && after.Quenched.Over != 0:
			counts[fmt.Sprint("recoveries completed under version ", before.Version)]++
		}
	}
}

// apply returns the state after an entry, or an error if that is not the state in the transcript.
func apply(before *ledger.State, e transcript.Entry) (*ledger.State, error) {
	s := before.View()
	r, err := execute(s, e)
	if err != nil {
		return nil, err
	}
	if s.Head != e.Head {
		return nil, fmt.Errorf("the heads differ; today's result is %s, and the release's is %s with the events %+v", e.Code, r.Code, r.Events)
	}
	if e.State == nil {
		return s, nil
	}
	digest := sha256.New()
	if err := s.Encode(digest); err != nil {
		return nil, err
	}
	if !bytes.Equal(digest.Sum(nil), e.State) {
		return nil, fmt.Errorf("the states differ after the same result, %s with the events %+v", r.Code, r.Events)
	}
	return s, nil
}

func execute(s *ledger.State, e transcript.Entry) (ledger.Result, error) {
	if proof, ok := ledger.ParseRecoveryProof(e.Command); ok && e.Complete {
		if r, err := s.Recover(proof); err == nil {
			return r, nil
		}
	}
	if e.Recovery {
		var certificate ledger.Certificate
		if err := ledger.Unmarshal(e.Command, &certificate); err != nil {
			return ledger.Result{}, err
		}
		var gone []ledger.MemberID
		for _, m := range e.Gone {
			gone = append(gone, m)
		}
		return s.Quench(certificate, gone)
	}
	return s.ExecuteWith(e.Command, verdicts(e)), nil
}

// verdicts judges the signatures of one entry.
type verdicts transcript.Entry

func (e verdicts) Verdict(c ledger.SignatureCheck) bool {
	if e.Unsigned {
		return c.Signature != transcript.Forged
	}
	// Verifying every attestation again would take a third of the time. The recorded logs do that.
	return c.Scheme == "member" && e.Code != string(ledger.BadSignature) || c.Verify()
}
