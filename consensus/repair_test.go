package consensus

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"os"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/ledger"
)

// The tests in this file write the damage directly, as release aa717f2 would have left it.

func (c *cluster) noError(errs ...error) {
	c.t.Helper()
	if err := errors.Join(errs...); err != nil {
		c.t.Fatal(err)
	}
}

// editKeystore changes the mark and the promise of a stopped member.
func (c *cluster) editKeystore(m *member, edit func(*raftMark, *Promise)) {
	c.t.Helper()
	mark, err := loadMark(m.keys)
	p := m.keys.promised(c.t)
	edit(&mark, &p)
	c.noError(err, m.keys.SaveRaftMark(ledger.Marshal(mark)), m.keys.SavePromise(ledger.Marshal(p)))
}

// editSnapshot changes the metadata of a stopped member's snapshot, and renames it accordingly.
func (c *cluster) editSnapshot(m *member, f snapshotFile, edit func(*fileMeta)) {
	c.t.Helper()
	b, err := os.ReadFile(m.snaps.path(f.id))
	c.noError(err, os.Remove(m.snaps.path(f.id)))
	edit(&f.meta)
	body := ledger.Marshal(f.meta)
	sum := sha256.Sum256(body)
	copy(b, append(frame(fileMagic, f.meta.Stream.format(), body), sum[:]...))
	id := fmt.Sprintf("%020d-%020d", f.meta.Stream.Index, f.meta.Term)
	c.noError(os.WriteFile(m.snaps.path(id), b, 0o600))
	if f.meta.HeadersFrom != 0 {
		c.noError(os.Rename(m.snaps.headersPath(f.id), m.snaps.headersPath(id)))
	}
}

func (c *cluster) entriesOf(m *member) (ls []*raft.Log) {
	c.t.Helper()
	first, _ := m.log.FirstIndex()
	last, _ := m.log.LastIndex()
	for i := max(first, 1); i <= last; i++ {
		l := new(raft.Log)
		c.noError(m.log.GetLog(i, l))
		ls = append(ls, l)
	}
	return ls
}

// heardTerm leaves a stopped member as after a heartbeat of that term.
func (c *cluster) heardTerm(m *member, term uint64) {
	c.noError(m.log.SetUint64(keyCurrentTerm, term))
	c.editKeystore(m, func(mark *raftMark, p *Promise) { mark.Term, p.Term = term, term })
}

// leapt leaves a stopped member as if the cluster had leapt by so many terms before its first election.
func (c *cluster) leapt(m *member, by uint64) {
	for _, l := range c.entriesOf(m) {
		if l.Index > 1 {
			l.Term += by
			c.noError(m.log.StoreLog(l))
		}
	}
	for _, f := range m.snaps.list {
		c.editSnapshot(m, f, func(meta *fileMeta) { meta.Term += by })
	}
	c.editKeystore(m, func(mark *raftMark, _ *Promise) { mark.LastTerm += by })
	c.heardTerm(m, m.term()+by)
	c.noError(m.log.SetUint64([]byte("LastVoteTerm"), m.term()+by))
}

// repairTerms repairs a stopped member, and checks that it keeps its entries and its promise.
func (c *cluster) repairTerms(m *member) {
	c.t.Helper()
	entries, promise := c.entriesOf(m), m.keys.promised(c.t)
	if found, err := RepairTerms(c.still(m), m.log.StoreLogs, time.Time{}); err != nil || possibleTerm(found) {
		c.t.Fatalf("member %d: found term %d: %v", m.n, found, err)
	}
	if !slices.EqualFunc(entries, c.entriesOf(m), func(a, b *raft.Log) bool {
		return a.Index == b.Index && bytes.Equal(a.Data, b.Data) && possibleTerm(b.Term)
	}) {
		c.t.Errorf("member %d has other entries, or impossible terms", m.n)
	}
	after := m.keys.promised(c.t)
	if after.Term = promise.Term; !reflect.DeepEqual(after, promise) {
		c.t.Errorf("member %d promised %+v, now %+v", m.n, promise, after)
	}
	if found, err := RepairTerms(c.still(m), m.log.StoreLogs, time.Time{}); found != 0 || err != nil {
		c.t.Errorf("member %d: a second repair found term %d: %v", m.n, found, err)
	}
}

// worksAgain has ms order and certify a command above height, also after a restart.
func (c *cluster) worksAgain(height uint64, ms ...*member) {
	c.t.Helper()
	for range 2 {
		r := c.submit(c.leader(ms...), "after the repair")
		if r.Height <= height {
			c.t.Fatalf("ordered at height %d, although %d was acknowledged", r.Height, height)
		}
		c.agree(c.put(toyRoots), ms...) // a member that caught up by a snapshot needs a root
		for _, m := range ms {
			c.certificate(m, r.Height)
		}
		c.stop(ms...)
		c.start(ms...)
	}
}

// stoppedWithHistory runs a cluster through two terms and stops it. Member 0 lacks the last
// commands, and member 3 is the faulty one, which stays away.
func (c *cluster) stoppedWithHistory() (honest []*member, height uint64) {
	c.start(c.members...)
	c.agree(c.put(25), c.members...)
	time.Sleep(5 * time.Second) // for snapshots, where the settings ask for them
	c.stopAll()
	c.start(c.members...)
	c.certificate(c.members[0], c.put(2))
	c.stop(c.members[0])
	height = c.put(3)
	c.certificate(c.members[1], height)
	c.stopAll()
	for _, m := range c.members {
		if c.settings == eagerSnapshots && len(m.snaps.list) == 0 {
			c.t.Fatalf("member %d has no snapshot", m.n)
		}
	}
	return c.members[:3], height
}

func TestRepair_ImpossibleTerm(t *testing.T) {
	for name, damage := range map[string]func(*cluster, *member){
		"the last term":    func(c *cluster, m *member) { c.heardTerm(m, math.MaxUint64) },
		"in the whole log": func(c *cluster, m *member) { c.leapt(m, 1<<63) },
		"wrapped to zero": func(c *cluster, m *member) {
			c.heardTerm(m, math.MaxUint64)
			c.noError(m.log.SetUint64(keyCurrentTerm, 0))
		},
	} {
		t.Run(name, func(t *testing.T) {
			virtual(t, 4, eagerSnapshots, func(t *testing.T, c *cluster) {
				honest, height := c.stoppedWithHistory()
				for _, m := range honest { // operators repair one after the other
					damage(c, m)
					if err := c.tryStart(m); !errors.Is(err, ErrImpossibleTerm) {
						t.Fatalf("member %d started: %v", m.n, err)
					}
					before := uint64(time.Now().UnixNano())
					c.repairTerms(m)
					term, _ := m.log.GetUint64(keyCurrentTerm)
					if voted, _ := m.log.GetUint64([]byte("LastVoteTerm")); term < before || voted != term {
						t.Errorf("member %d may vote a second time: term %d, voted in %d", m.n, term, voted)
					}
					c.start(m)
					time.Sleep(10 * time.Second)
				}
				c.worksAgain(height, honest...)
			})
		})
	}
}

// The members that were not hit need no repair.
func TestRepair_ImpossibleTermInOneSnapshot(t *testing.T) {
	virtual(t, 4, eagerSnapshots, func(t *testing.T, c *cluster) {
		_, height := c.stoppedWithHistory()
		m := c.members[0]
		c.editSnapshot(m, m.snaps.list[0], func(meta *fileMeta) { meta.Term = math.MaxUint64 })
		c.repairTerms(m)
		c.start(c.members...)
		c.worksAgain(height, c.members...)
	})
}

// One member was given an entry of an impossible term, and the others continued without it. Its log then
// looks the newest, although it lacks what they committed.
func TestRepair_ImpossibleTermOnAStaleMember(t *testing.T) {
	virtual(t, 4, Settings{}, func(t *testing.T, c *cluster) {
		_, height := c.stoppedWithHistory()
		m := c.members[0]
		last, _ := m.log.LastIndex()
		c.noError(m.log.StoreLog(&raft.Log{Index: last + 1, Term: math.MaxUint64, Type: raft.LogNoop}))
		c.heardTerm(m, math.MaxUint64)
		c.start(c.others(m)...)
		c.put(3)
		c.repairTerms(m)
		c.start(m)
		time.Sleep(10 * time.Second)
		for end := time.Now().Add(within); m.Height() < height && time.Now().Before(end); time.Sleep(time.Second) {
			for _, o := range c.others(m) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				_, _ = o.Submit(ctx, []byte("fact 1")) // members complain about what a leader omits
				cancel()
			}
		}
		c.worksAgain(height, c.members...)
	})
}

// failingAt counts the writes to a member's store and keystore, and fails from one of them on.
type failingAt struct {
	Store
	*keystore
	left int
}

var errInterrupted = errors.New("interrupted")

func (f *failingAt) do(write func() error) error {
	if f.left--; f.left < 0 {
		return errInterrupted
	}
	return write()
}

func (f *failingAt) Set(k, v []byte) error { return f.do(func() error { return f.Store.Set(k, v) }) }

func (f *failingAt) SetUint64(k []byte, v uint64) error {
	return f.do(func() error { return f.Store.SetUint64(k, v) })
}

func (f *failingAt) SavePromise(b []byte) error {
	return f.do(func() error { return f.keystore.SavePromise(b) })
}

func (f *failingAt) SaveRaftMark(b []byte) error {
	return f.do(func() error { return f.keystore.SaveRaftMark(b) })
}

func (f *failingAt) overwrite(ls []*raft.Log) error {
	for _, l := range ls {
		if err := f.do(func() error { return f.StoreLog(l) }); err != nil {
			return err
		}
	}
	return nil
}

func TestRepair_Interrupted(t *testing.T) {
	virtual(t, 4, eagerSnapshots, func(t *testing.T, c *cluster) {
		honest, height := c.stoppedWithHistory()
		for _, m := range honest {
			c.leapt(m, 1<<63)
			c.noError(m.log.SetUint64(keyCurrentTerm, 0))
			for attempt := 0; ; attempt++ {
				cfg, f := c.still(m), &failingAt{m.log, m.keys, 1 + attempt/40} // a single write, until it needs more
				cfg.Log, cfg.Promises, cfg.Mark = f, f, f
				time.Sleep(time.Second)
				if _, err := RepairTerms(cfg, f.overwrite, time.Time{}); !errors.Is(err, errInterrupted) {
					c.noError(err)
					break
				}
				if err := c.tryStart(m); !errors.Is(err, ErrImpossibleTerm) {
					t.Fatalf("member %d started half repaired: %v", m.n, err)
				}
			}
		}
		c.start(honest...)
		c.worksAgain(height, honest...)
	})
}

// A wrong clock must not make a node go back to terms in which it has voted.
func TestRepair_DoubtsTheClock(t *testing.T) {
	virtual(t, 4, Settings{}, func(t *testing.T, c *cluster) {
		m := c.members[0]
		c.start(m)
		c.stop(m)
		for ahead, notBefore := range map[time.Duration]time.Time{time.Minute: {}, 48 * time.Hour: time.Now().Add(47 * time.Hour)} {
			term := uint64(time.Now().Add(ahead).UnixNano())
			c.heardTerm(m, term)
			_, err := RepairTerms(c.still(m), m.log.StoreLogs, notBefore)
			if now, _ := m.log.GetUint64(keyCurrentTerm); err == nil || now != term {
				t.Errorf("a term %s ahead was replaced: %v", ahead, err)
			}
		}
	})
}

func TestLoweredTermsKeepTheirOrder(t *testing.T) {
	terms := []uint64{7, 1 << 33, 9e18, 9e18 + 1, 1 << 63, 1<<63 + 1, 1<<63 + adoptedTerms, math.MaxUint64 - 1, math.MaxUint64}
	for i, term := range terms[1:] {
		if got := lowered(term); got <= lowered(terms[i]) || got > lastLoweredTerm {
			t.Errorf("term %d becomes %d, term %d becomes %d", terms[i], lowered(terms[i]), term, got)
		}
	}
}

func TestRepair_UnfoundedBar(t *testing.T) {
	virtual(t, 4, eagerSnapshots, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		c.put(25)
		height := c.submit(c.leader(), c.decision(2, "new")).Height
		c.agree(height, c.members...)
		c.stopAll()
		honest := c.members[:3]
		for _, m := range honest {
			last, _ := m.log.LastIndex()
			forged := batch(last+1, newRulesTx(99, "refused"))
			forged.Term = m.term()
			c.noError(m.log.StoreLog(forged), m.snaps.bar(99))
			if _, old := errors.AsType[*ledger.RulesError](c.tryStart(m)); !old {
				t.Fatalf("member %d is not barred", m.n)
			}
			for _, want := range []uint64{99, 0} {
				if rules, err := RemoveUnfoundedBars(c.still(m)); rules != want || err != nil || !m.barred(2) {
					t.Fatalf("member %d: removed the bar of version %d, want %d: %v", m.n, rules, want, err)
				}
			}
		}
		c.start(honest...)
		c.worksAgain(height, honest...)
	})
}

func TestRepair_FalseIndex(t *testing.T) {
	virtual(t, 4, eagerSnapshots, func(t *testing.T, c *cluster) {
		_, height := c.stoppedWithHistory()
		m := c.members[0]
		c.editSnapshot(m, m.snaps.list[0], func(meta *fileMeta) { meta.Stream.Index = 1 << 40 })
		c.editKeystore(m, func(mark *raftMark, p *Promise) { mark.LastIndex, p.Index = 1<<40, 1<<40 })
		m.log = newMemoryLog()
		c.noError(m.log.SetUint64(keyCurrentTerm, m.term()))
		_, exported := Export(c.still(m), nil, new(bytes.Buffer))
		for _, err := range []error{c.tryStart(m), CheckStore(c.still(m)), exported} {
			if !errors.Is(err, ErrFalseIndex) {
				t.Fatalf("the false index passes: %v", err)
			}
		}
		promise := m.keys.promised(t)
		if c.noError(ForgetPosition(c.still(m))); m.keys.promised(t).Index != promise.Index {
			t.Error("a node that keeps its log forgot its position")
		}
		m.dir, m.log = t.TempDir(), newMemoryLog()
		c.noError(BeginAgain(m.log), ForgetPosition(c.still(m)))
		if p := m.keys.promised(t); p.Height != promise.Height || p.Head != promise.Head || p.Term != promise.Term {
			t.Errorf("promised %+v, now %+v", promise, p)
		}
		c.start(c.members...)
		c.submit(m, "fact 1")
		c.stop(m) // before a new promise replaces the old one
		c.start(m)
		c.stop(c.members[3])
		c.worksAgain(height, c.members[:3]...)
	})
}

func TestAdopt_AfterAnImpossibleTerm(t *testing.T) {
	for name, damage := range map[string]func(*cluster, *member){
		"the last term":        func(c *cluster, m *member) { c.heardTerm(m, math.MaxUint64) },
		"a high possible term": func(c *cluster, m *member) { c.heardTerm(m, uint64(time.Now().UnixNano())) },
		"in the whole log":     func(c *cluster, m *member) { c.leapt(m, math.MaxUint64-100) },
	} {
		t.Run(name, func(t *testing.T) {
			virtual(t, 4, eagerSnapshots, func(t *testing.T, c *cluster) {
				honest, height := c.stoppedWithHistory()
				for _, m := range honest {
					damage(c, m)
				}
				var file bytes.Buffer
				_, err := Export(c.still(honest[1]), nil, &file)
				c.noError(err)
				for _, m := range honest {
					before, _ := loadMark(m.keys)
					c.adopt(m, file.Bytes())
					c.start(m)
					if term := m.term(); !possibleTerm(term) || possibleTerm(before.Term) && term < before.Term {
						t.Errorf("member %d is in term %d after %d", m.n, term, before.Term)
					}
				}
				c.worksAgain(height, honest...)
			})
		})
	}
}

// Operators choose a history that lacks what most members have promised.
func TestAdopt_SupersedesPromises(t *testing.T) {
	virtual(t, 4, Settings{}, func(t *testing.T, c *cluster) {
		honest, _ := c.stoppedWithHistory()
		var file bytes.Buffer
		h, err := Export(c.still(honest[0]), nil, &file)
		c.noError(err)
		for _, m := range honest {
			c.adopt(m, file.Bytes())
		}
		c.start(honest...)
		c.worksAgain(h.Height, honest...)
	})
}
