package history

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger"
)

func TestACrashAtAnyStepOfAMergeLosesNothing(t *testing.T) {
	before := t.TempDir()
	s := openManual(t, t.TempDir())
	tellPrices(s, 1, 50)
	must(t, s.rewrite(s.compactable()))
	must(t, os.CopyFS(before, os.DirFS(s.cfg.Dir)))
	old := s.compactable()
	must(t, s.rewrite(old))
	for _, changed := range []string{old[0].path, old[0].indexPath(), old[1].path, old[1].indexPath(), s.segs[1].path} {
		name := filepath.Base(changed)
		must(t, os.Remove(filepath.Join(before, name)))
		if content, err := os.ReadFile(changed); err == nil {
			must(t, os.WriteFile(filepath.Join(before, name), content, 0o600))
		}
		dir := t.TempDir()
		must(t, os.CopyFS(dir, os.DirFS(before)))
		restarted := openManual(t, dir)
		wantHistory(t, restarted, 50, 5)
		if restarted.segs[1].prev != restarted.segs[0].from {
			t.Errorf("after the change to %s, earlier releases see a gap", name)
		}
	}
}

func TestEveryMissingDepositIsInAGap(t *testing.T) {
	for seed := range uint64(5) {
		random, dir := rand.New(rand.NewPCG(seed, 0)), t.TempDir()
		s, height := openManual(t, dir), uint64(0)
		var faults []int
		for range 30 {
			fault := random.IntN(9)
			switch faults = append(faults, fault); {
			case fault == 0: // The node installs a snapshot.
				height += random.Uint64N(15)
			case fault == 1:
				must(t, s.Close())
				s = openManual(t, dir)
			case fault == 2 && len(s.segs) > 0:
				s.segs[random.IntN(len(s.segs))].bad.Store(true)
				s.flush()
			case fault == 3:
				height -= random.Uint64N(min(height, 30) + 1)
				s.Cut(height + 1)
			case fault == 4:
				compactAll(t, s)
			default:
				from := height + 1
				height += random.Uint64N(20)
				tellPrices(s, from, height)
			}
			records, err := s.Find(ByAccount(account(0)), 0, 1000)
			must(t, err)
			found := map[uint64]int{}
			for _, r := range records {
				found[r.Height]++
			}
			gaps := s.gaps(&ledger.State{Height: height, Millis: height * 1000})
			for h := uint64(10); h <= height; h += 10 {
				inGap := slices.ContainsFunc(gaps, func(g Gap) bool { return g.From <= h*1000 && h*1000 <= g.To })
				if found[h] > 1 || found[h] == 0 && !inGap {
					t.Fatalf("seed %d, faults %v: deposit %d is found %d times, and the gaps are %v", seed, faults, h, found[h], gaps)
				}
			}
		}
		must(t, s.Close())
	}
}

func TestFilesThatCannotBeOpenedAreKept(t *testing.T) {
	dir, volume := t.TempDir(), t.TempDir()
	s := openManual(t, dir)
	tellPrices(s, 1, 40)
	paths := []string{s.segs[1].path, s.segs[2].path}
	must(t, s.Close())
	// Root ignores permissions, so the files become links to a volume that is not mounted.
	mountPoint := filepath.Join(t.TempDir(), "volume")
	for _, path := range paths {
		must(t, os.Rename(path, filepath.Join(volume, filepath.Base(path))))
		must(t, os.Symlink(filepath.Join(mountPoint, filepath.Base(path)), path))
	}

	s = openManual(t, dir)
	tellPrices(s, 1, 15) // The node replays its log.
	if _, err := s.Find(ByAccount(account(0)), 0, 1); !errors.Is(err, ErrUnavailable) {
		t.Errorf("the history answers without its files: %v", err)
	}
	must(t, s.Close())

	must(t, os.Symlink(volume, mountPoint))
	wantHistory(t, openManual(t, dir), 40, 4)
}
