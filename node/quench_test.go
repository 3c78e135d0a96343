package node

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/consensus/malice"
	"github.com/coffer-network/coffer/consensus/raftlog"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/datadir/datadirtest"
	"github.com/coffer-network/coffer/node/history"
	"github.com/coffer-network/coffer/node/recovery"
	"github.com/coffer-network/coffer/tss/keystore"
)

// docs/operate/disaster-recovery.md: "If histories contradict each other ... name the one to go on from with
// --history NAME". Two seats hold, and have promised, different commands at height 1. (This
// ledger has no keys, so ReadQuench fails later for that reason; only ErrHistories counts.)
func TestQuench_NamedHistorySettlesAContradiction(t *testing.T) {
	g, keys := testGenesis(testStart)
	var dirs, files []string
	for i, command := range []string{"one", "another"} {
		dir := datadirtest.Dir(t, keys[i], "p")
		c := testConfig(dir)
		if err := errors.Join(SaveGenesis(dir, g), c.Save(), os.MkdirAll(filepath.Join(dir, "raft"), 0o700)); err != nil {
			t.Fatal(err)
		}
		log, err := raftlog.Open(filepath.Join(dir, "raft", "log"))
		if err != nil {
			t.Fatal(err)
		}
		entry := &malice.Entry{Index: 1, Term: 1, Data: ledger.Marshal([][]byte{[]byte(command)})}
		if err := errors.Join(log.StoreLog(entry), log.Close()); err != nil {
			t.Fatal(err)
		}
		s, err := ledger.NewState(g)
		if err != nil {
			t.Fatal(err)
		}
		promise := consensus.Promise{Height: 1, Head: s.Execute([]byte(command)).Header.Head(), Term: 1, Index: 1}
		ks, err := keystore.Open(filepath.Join(dir, "keystore"), []byte("p"), keystore.Options{Node: idOf(keys[i])})
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(ks.SavePromise(ledger.Marshal(promise)), ks.Close()); err != nil {
			t.Fatal(err)
		}
		file := filepath.Join(t.TempDir(), fmt.Sprintf("n%d.seat", i))
		if _, err := WriteHistory(dir, []byte("p"), file); err != nil {
			t.Fatal(err)
		}
		dirs, files = append(dirs, dir), append(files, file)
	}
	for _, x := range []struct {
		what  string
		dir   string
		files []string
	}{
		{"at the named seat, with all files", dirs[0], files},
		{"at the other seat, with all files", dirs[1], files},
		{"at the other seat, without its own file", dirs[1], files[:1]},
	} {
		q, err := ReadQuench(x.dir, []byte("p"), x.files, nil, idOf(keys[0]).String())
		if err == nil {
			q.Close()
		}
		if errors.Is(err, recovery.ErrHistories) {
			t.Errorf("--history %s: %v", x.what, err)
		}
	}
}

// ruin is four stopped nodes of a cluster with active keys.
type ruin struct {
	*cluster
	genesis ledger.Genesis
	dirs    [4]string
	term    uint64 // that journals record
}

func noError(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// newRuin gives each seat its key shares and no log, like a restored backup.
func newRuin(t *testing.T) *ruin { return ruinOf(t, running(t)) }

func ruinOf(t *testing.T, c *cluster) *ruin {
	r := &ruin{cluster: c, genesis: c.State.Genesis}
	info, _ := r.State.Infos.Get(r.State.Epoch().Number)
	for i, key := range r.keys {
		r.dirs[i] = datadirtest.Dir(t, key, "p")
		noError(t, SaveGenesis(r.dirs[i], r.genesis), testConfig(r.dirs[i]).Save())
		r.stopped(i, func(n *recovery.StoppedNode) {
			for _, k := range info.Keys {
				id := keystore.ShareID{Key: k.Key, Epoch: k.Epoch, Try: k.Try}
				noError(t, n.Keys.StageKeyShare(keystore.KeyShare{ID: id, Curve: "test", M: 3, Pub: []byte{1}, Secret: []byte{1}}))
			}
		})
	}
	return r
}

func (r *ruin) stopped(i int, f func(*recovery.StoppedNode)) {
	r.t.Helper()
	n, err := openStopped(r.dirs[i], []byte("p"))
	noError(r.t, err)
	defer n.Keys.Close()
	f(n)
}

// holds stores commands in member i's log after the entry at index after.
func (r *ruin) holds(i int, after uint64, commands ...[]byte) {
	r.t.Helper()
	log, err := raftlog.Open(filepath.Join(r.dirs[i], "raft", "log"))
	noError(r.t, err)
	var ls []*malice.Entry
	for n, tx := range commands {
		ls = append(ls, &malice.Entry{Index: after + 1 + uint64(n), Term: 1 + after<<32, Data: ledger.Marshal([][]byte{tx})})
	}
	noError(r.t, log.StoreLogs(ls), log.Close())
}

func (r *ruin) promises(i int, s *ledger.State) {
	r.stopped(i, func(n *recovery.StoppedNode) {
		p := consensus.Promise{Epoch: s.Epoch().Number, Height: s.Height, Head: s.Head, Term: 1, Index: s.Height}
		noError(r.t, n.Keys.SavePromise(ledger.Marshal(p)))
	})
}

// forks makes member i store and approve the common log, followed by commands of its own.
func (r *ruin) forks(i int, commands ...[]byte) {
	all := slices.Concat(r.Log, commands)
	s, err := ledger.NewState(r.genesis)
	noError(r.t, err)
	for _, tx := range all {
		s.Execute(tx)
	}
	r.holds(i, 0, all...)
	r.promises(i, s)
}

func (r *ruin) files(seats ...int) (files []string) {
	r.t.Helper()
	for _, i := range seats {
		h, err := WriteHistory(r.dirs[i], []byte("p"), filepath.Join(r.t.TempDir(), "seat"))
		noError(r.t, err)
		files = append(files, h.File)
	}
	return files
}

// step is one run of coffer node quench.
type step struct {
	files, gone []string
	history     string
	signatures  []string
}

func (r *ruin) read(i int, s *step, f func(*recovery.Quench, []ledger.MemberSig) error) error {
	q, err := ReadQuench(r.dirs[i], []byte("p"), s.files, s.gone, s.history)
	if err != nil {
		return err
	}
	defer q.Close()
	sigs, err := q.Counts(s.signatures)
	if err != nil {
		return err
	}
	return f(q, sigs)
}

func (r *ruin) sign(i int, s *step) error {
	return r.read(i, s, func(q *recovery.Quench, sigs []ledger.MemberSig) error {
		line, err := q.Sign(sigs)
		if err == nil {
			s.signatures = append(s.signatures, line)
		}
		return err
	})
}

// begin completes the recovery on the given members, checks that they agree, and returns their state.
func (r *ruin) begin(s *step, seats ...int) (state *ledger.State) {
	r.t.Helper()
	for _, i := range seats {
		noError(r.t, r.read(i, s, func(q *recovery.Quench, sigs []ledger.MemberSig) error {
			head, _, err := q.Begin(sigs)
			if state != nil && head != state.Head {
				r.t.Errorf("seat %d begins at another head", i)
			}
			state = q.State
			return err
		}))
	}
	return state
}

// start starts seat i and stops it again.
func (r *ruin) start(i int) error {
	n, err := Open(testConfig(r.dirs[i]), r.genesis, []byte("p"), slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	if height := n.cons.Status().Contradicted; height != 0 {
		r.t.Errorf("seat %d contradicts its promise at height %d", i, height)
	}
	return n.Close()
}

// Two seats have promised a longer history than the one that the operators choose.
func TestQuench_NamedHistoryOverridesTheOthers(t *testing.T) {
	r := newRuin(t)
	r.forks(0, []byte("one"))
	for i := 1; i <= 2; i++ {
		r.forks(i, []byte("another"), []byte("and"), []byte("more"))
	}
	s := &step{files: r.files(0, 1, 2, 3)}
	if err := r.sign(0, s); !errors.Is(err, recovery.ErrHistories) {
		t.Fatalf("without --history: %v", err)
	}
	s.history = "node-1"
	noError(t, r.read(1, s, func(q *recovery.Quench, _ []ledger.MemberSig) error {
		if len(q.Overridden) != 2 || !strings.HasPrefix(q.Overridden[0], "node-2 has approved") || len(q.Holders) != 4 {
			t.Errorf("%d seats hold key shares, warnings: %q", len(q.Holders), q.Overridden)
		}
		return nil
	}))
	noError(t, r.sign(1, s), r.sign(2, s), r.sign(0, s))
	if err := r.start(1); err == nil || !strings.Contains(err.Error(), "coffer node disaster-recovery") {
		t.Errorf("started on the old log after signing: %v", err)
	}
	records := history.Config{Dir: filepath.Join(r.dirs[1], "history"), Cluster: r.State.Cluster}
	store := history.Open(records)
	for i := range uint64(4) {
		store.Applied(history.Record{Height: r.State.Height + i, Request: ledger.Hash{1}})
	}
	noError(t, store.Close())
	r.begin(s, 0, 1, 1, 2, 3) // repeating it is harmless until the node has started
	store = history.Open(records)
	if last, _ := store.Now(); last != r.State.Height {
		t.Errorf("the accounts' histories end at height %d, the common log at %d", last, r.State.Height)
	}
	noError(t, store.Close(), r.start(0), r.start(1), r.start(3))
	for _, err := range []error{r.sign(1, s), r.read(1, s, func(q *recovery.Quench, sigs []ledger.MemberSig) error {
		_, _, err := q.Begin(sigs)
		return err
	})} {
		if err == nil || !strings.Contains(err.Error(), "already run") {
			t.Errorf("went back to the quench after running on: %v", err)
		}
	}
}

func TestQuench_SeatGivenUp(t *testing.T) {
	r := newRuin(t)
	r.forks(0)
	if err := r.sign(0, &step{files: r.files(0, 1)}); !errors.Is(err, recovery.ErrSharesLost) {
		t.Errorf("with the key shares of two seats: %v", err)
	}
	s := &step{files: r.files(0, 1, 2), gone: []string{"node-4"}}
	noError(t, r.sign(0, s), r.sign(1, s), r.sign(2, s))
	if e := r.begin(s, 0, 1, 2).Epoch(); e.N() != 3 || e.Has(idOf(r.keys[3])) {
		t.Errorf("goes on with %+v", e.Members)
	}
	noError(t, r.start(2))
}

// A history that begins with a snapshot carries a state that its owner could have made up.
func TestQuench_WhoCanVerifyASnapshot(t *testing.T) {
	r := newRuin(t)
	r.forks(0)
	r.forks(1)
	first := &step{files: r.files(0, 1, 2, 3)}
	noError(t, r.sign(0, first), r.sign(1, first), r.sign(2, first))
	r.State, r.Log = r.begin(first, 0, 2), nil // seats 0 and 2 now have a snapshot
	snapshot := consensus.Checkpoint{Height: r.State.Height, Head: r.State.Head}
	r.Tick(90_000) // passes a full minute, where a root is folded
	r.holds(0, snapshot.Height, r.Log...)
	r.holds(2, snapshot.Height, []byte("another"))
	files := r.files(0, 1, 2, 3)
	sign := func(i int) error { return r.sign(i, &step{files: files, history: "node-1"}) }
	checkpoint := func(i int, p consensus.Checkpoint) {
		c := testConfig(r.dirs[i])
		c.Checkpoints = []consensus.Checkpoint{p}
		noError(t, c.Save())
	}

	noError(t, sign(2)) // its log differs, but only behind the snapshot
	if err := sign(1); !errors.Is(err, recovery.ErrUnseen) {
		t.Errorf("a survivor older than the snapshot: %v", err)
	}
	for _, p := range []consensus.Checkpoint{snapshot, {Height: r.State.Height, Head: ledger.Hash{1}}} {
		if checkpoint(3, p); !errors.Is(sign(3), recovery.ErrUnseen) {
			t.Errorf("a restored seat signs with checkpoint %s", p)
		}
	}
	checkpoint(3, consensus.Checkpoint{Height: r.State.Height, Head: r.State.Head})
	r.promises(1, r.State) // as a seat that lost its log and kept its keystore
	noError(t, sign(3), sign(1))
}
