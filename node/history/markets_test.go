package history

import (
	"testing"

	"github.com/coffer-network/coffer/ledger"
)

// Minute samples are kept in memory and restored by a replay, and hourly samples are on disk. Neither makes a command
// without effect appear in the event records.
func TestMinutesAndHours(t *testing.T) {
	cfg := Config{Dir: t.TempDir(), Cluster: ledger.Hash{1}}
	var log []Record
	for i := range uint64(180) {
		log = append(log, Record{Height: i + 1, Millis: 1_000*hour + i*minute, Markets: []Market{{Pool: "btc"}}})
	}
	count := func(s *Store, step uint64) int {
		t.Helper()
		rs, err := s.Markets(1_000*hour, step)
		if err != nil {
			t.Fatal(err)
		}
		return len(rs)
	}
	s := Open(cfg)
	s.Applied(log...)
	if minutes, hours := count(s, minute), count(s, hour); minutes != 180 || hours != 3 {
		t.Errorf("%d minutes and %d hours of three", minutes, hours)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s = Open(cfg)
	defer s.Close()
	if minutes, hours := count(s, minute), count(s, hour); minutes != 3 || hours != 3 {
		t.Errorf("after a restart %d minutes and %d hours, want the three that begin an hour", minutes, hours)
	}
	s.Applied(log[150:]...)
	if minutes := count(s, minute); minutes != 33 {
		t.Errorf("after a replay of half an hour %d minutes", minutes)
	}
	s.Cut(151)
	if minutes := count(s, minute); minutes != 3 {
		t.Errorf("after a cut %d minutes", minutes)
	}
}
