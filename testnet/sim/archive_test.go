package sim

import "testing"

// The members still follow the chains that show the archived transfers, and must not count them again.
func TestBooksHoldAfterArchiving(t *testing.T) {
	t.Parallel()
	s := newRun(Config{Seed: fixedSeed, Steps: 400})
	if err := s.run(); err != nil {
		t.Fatal(err)
	}
	s.now += 26 * 3_600_000
	for end := s.step + 300; s.step < end && s.err == nil; s.step++ {
		s.turn()
	}
	s.cfg.Steps = s.step
	if err := s.comeToRest(); err != nil {
		t.Fatal(err)
	}
	if kept := s.auditor.archived; len(kept.inflows) == 0 || len(kept.outflows) == 0 || s.rep.Paid == 0 {
		t.Errorf("%d deposits and %d payouts were archived, and %d payouts were paid", len(kept.inflows), len(kept.outflows), s.rep.Paid)
	}
	if s.rep.Twice+s.rep.Vanished > 0 {
		t.Errorf("%d payouts were made twice, and %d are on no chain", s.rep.Twice, s.rep.Vanished)
	}
}
