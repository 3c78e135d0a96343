package recorded

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/testnet/sim"
)

var (
	record = flag.Uint64("record", 0, "rules version whose logs are to be recorded")
	taped  = flag.String("tapes", "", "folder that the tests of the ledger already filled with -tapes; empty: run them now")
	whole  = flag.String("whole", "^TestRules", "regular expression for tests that are recorded to their end, and not only up to their last new answer")
)

// enough is how many results of one kind the logs keep. More would only add clock attestations.
const enough = 4

// longest limits the length of a path. Cases that tests reach only after hours of clock attestations would take more
// space than all others together.
const longest = 1_200

// TestRecord writes the logs of a protocol version. They come from the ledger's tests, run under that version, and from
// one run of the simulator.
func TestRecord(t *testing.T) {
	v := *record
	if v == 0 {
		t.Skip("records on demand: go test ./ledger/recorded -run TestRecord -record VERSION")
	}
	if !ledger.KnowsRules(v) {
		t.Fatalf("this program knows rules %d to %d", ledger.FirstRules, ledger.NewestRules)
	}
	if _, err := os.Stat(fileOf(v)); err == nil && v <= released {
		t.Fatalf("a release contains rules version %d: what it computes stands for ever, and so does %s", v, fileOf(v))
	}
	r := recorder{reached: map[ledger.Hash]reached{}, answers: map[string]int{}}
	kept, err := regexp.Compile(*whole)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range append(paths(tapes(t, v)), simulated(t, v)) {
		p.whole = p.whole || kept.MatchString(p.name)
		if err := r.play(p); err != nil {
			t.Fatalf("%s: %v", p.name, err)
		}
	}
	if err := os.MkdirAll("testdata", 0o755); err != nil {
		t.Fatal(err)
	}
	if err := write(fileOf(v), r.logs); err != nil {
		t.Fatal(err)
	}
}

// tape holds the log entries of one cluster of a test, as package ledgertest writes them.
type tape struct {
	Name    string         `cbor:"1,keyasint"`
	Genesis ledger.Genesis `cbor:"2,keyasint"`
	Told    []taping       `cbor:"3,keyasint"`
}

type taping struct {
	Before  ledger.Hash `cbor:"1,keyasint"`
	Command []byte      `cbor:"2,keyasint"`
	After   ledger.Hash `cbor:"3,keyasint"`
}

func tapes(t *testing.T, version uint64) []tape {
	t.Helper()
	dir := *taped
	if dir == "" {
		dir = t.TempDir()
		cmd := exec.Command("go", slices.Concat([]string{"test", "-count=1", "-short", "-timeout=30m"}, scenarioPackages,
			[]string{"-rules", fmt.Sprint(version), "-tapes", dir, "-rapid.seed", "1"})...)
		cmd.Dir, cmd.Env = repository, withLongTests()
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", cmd, err, out)
		}
	}
	files, err := filepath.Glob(filepath.Join(dir, "*.cbor"))
	if err != nil || len(files) == 0 {
		t.Fatalf("the tests of the ledger left nothing: %v", err)
	}
	var all []tape
	for _, f := range files {
		b, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		var p tape
		if err := ledger.Unmarshal(b, &p); err != nil {
			t.Fatalf("%s: %v", f, err)
		}
		all = append(all, p)
	}
	return all
}

// path is one branch of a tape, from the genesis to the test's last entry.
type path struct {
	name    string
	genesis []byte
	told    []taping
	whole   bool // kept to its end, whatever it shows
	untaped bool // a simulator run: it has no heads to compare, and no limit on its length
}

// simulated returns a simulator run that is long enough to compute a state root at its regular height.
func simulated(t *testing.T, version uint64) path {
	t.Helper()
	const length = ledger.RootInterval + 100
	g, log, err := sim.Log(sim.Config{Seed: 3, Steps: 1_200, Rules: version, Chains: 4, Escrows: version >= ledger.Escrows.Since()})
	if err != nil || len(log) < length {
		t.Fatalf("simulator: %d commands: %v", len(log), err)
	}
	p := path{name: "simulator", genesis: ledger.Marshal(g), whole: true, untaped: true}
	for _, c := range log[:length] {
		p.told = append(p.told, taping{Command: c})
	}
	return p
}

// paths returns the paths of all tapes, shortest first, so that long paths are kept only for what short ones lack.
func paths(tapes []tape) []path {
	var ps []path
	for _, p := range tapes {
		by, inner := map[ledger.Hash]taping{}, map[ledger.Hash]bool{}
		for _, x := range p.Told {
			by[x.After], inner[x.Before] = x, true
		}
		genesis := ledger.Marshal(p.Genesis)
		for _, x := range p.Told {
			if inner[x.After] {
				continue
			}
			way := []taping{x}
			for x.Before != p.Genesis.Hash() {
				before, ok := by[x.Before]
				if !ok { // The test changed the state directly.
					way = nil
					break
				}
				x = before
				way = append(way, x)
			}
			slices.Reverse(way)
			if way != nil {
				ps = append(ps, path{name: p.Name, genesis: genesis, told: way})
			}
		}
	}
	slices.SortFunc(ps, func(a, b path) int {
		return cmp.Or(cmp.Compare(len(a.told), len(b.told)), cmp.Compare(a.name, b.name),
			slices.CompareFunc(a.told, b.told, func(x, y taping) int { return slices.Compare(x.After[:], y.After[:]) }))
	})
	return ps
}

// recorder turns paths into logs.
type recorder struct {
	logs    []Log
	reached map[ledger.Hash]reached // by head
	answers map[string]int          // how many results of each kind the logs contain
}

// reached is a state that a log reaches.
type reached struct {
	place
	s *ledger.State
}

// play records a path from where it leaves the existing logs up to the last kind of result that they lack. The path
// ends where a test changed the state directly, because no log reproduces that.
func (r *recorder) play(p path) error {
	l := Log{Name: p.name, Genesis: p.genesis}
	replica, err := newReplica(p.genesis)
	if err != nil {
		return err
	}
	told := p.told
	for i, x := range slices.Backward(told) {
		if from, ok := r.reached[x.After]; ok {
			l.Genesis, l.From, l.Shared = nil, from.log, from.height
			replica.s, told = from.s.View(), told[i+1:]
			break
		}
	}
	var states []reached // after each of l.Steps
	var kinds []string
	fresh := map[string]int{}
	keep := 0
	for _, x := range told {
		if !p.untaped && replica.s.Height >= longest {
			break
		}
		st, res := replica.step(x.Command, false)
		if !p.untaped && replica.s.Head != x.After {
			break
		}
		kind := kindOf(replica.s, st, res)
		l.Steps, kinds = append(l.Steps, st), append(kinds, kind)
		states = append(states, reached{place{uint64(len(r.logs)), replica.s.Height}, replica.s.View()})
		if p.whole || r.answers[kind]+fresh[kind] < enough {
			keep = len(l.Steps)
		}
		fresh[kind]++
	}
	if keep == 0 {
		return nil
	}
	l.Steps = l.Steps[:keep]
	l.Steps[keep-1].State = hashOf(states[keep-1].s)
	for i, at := range states[:keep] {
		r.reached[at.s.Head] = at
		r.answers[kinds[i]]++
	}
	r.logs = append(r.logs, l)
	return nil
}

// kindOf classifies a log entry by its type, its code, and its events with the words of their notes. Each entry that
// cannot be parsed is a kind of its own, because a later binary might learn to parse it.
func kindOf(s *ledger.State, st Step, res ledger.Result) string {
	command := st.Command
	switch res.Code {
	case ledger.Malformed, ledger.BadParam, ledger.SchemeUnsupported, ledger.DestinationRefused:
		return string(command)
	}
	what := "no command"
	var c ledger.Command
	if ledger.Unmarshal(command, &c) == nil {
		switch {
		case c.Attestation != nil:
			what = fmt.Sprint("attestation ", c.Attestation.Kind, carriedOut(s, res))
		case c.Intent != nil:
			what = "request"
			if r, _ := s.Grammar().Parse(c.Intent.Text); r != nil {
				what = r.Action + " " + c.Intent.Scheme
			}
		}
	}
	effects := map[string]bool{}
	for _, e := range res.Events {
		words := slices.DeleteFunc(strings.Fields(e.Note), func(w string) bool { return strings.ContainsAny(w, "0123456789") })
		effects[e.Name+" "+e.Asset+" "+strings.Join(words, " ")] = true
	}
	return fmt.Sprint(s.Version, what, res.Code, planned(s, st.Plans), slices.Sorted(maps.Keys(effects)))
}
