package node

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/internal/archive"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/prometheus/client_golang/prometheus"
)

// archiveAsker stands for peers that all have the same archive.
type archiveAsker struct{ server *archive.Server }

func (a archiveAsker) Request(_ context.Context, _ p2p.ID, _ byte, body []byte) ([]byte, error) {
	return a.server.Answer(ledger.MemberID{}, body)
}

func TestArchiveSurvivesASnapshotAndReachesANewMember(t *testing.T) {
	c := apitest.NewWithKeys(t)
	c.Fill(c.View().Live.Len() + 1) // Open batches count as well.
	c.Settle()
	c.Mine("btc", 2000) // A deposit stays in the state while a reorganization could reverse it.
	c.Wait(26 * time.Hour)
	if len(c.Archived()) == 0 {
		t.Fatal("nothing was archived")
	}
	deposit := c.Archived()[0].Segment.Inflows[0].ID
	start := func(dir string) *app {
		a, err := newApp(c.View().Genesis, newVerifier(0, prometheus.NewRegistry()))
		if err != nil {
			t.Fatal(err)
		}
		a.records = archive.Open(dir, slog.New(slog.DiscardHandler), func() { t.Error("the archive failed") })
		return a
	}
	finds := func(a *app) bool {
		v, _ := a.now()
		_, ok, _ := a.records.At(v.Archive).Deposit(deposit)
		return ok
	}
	dir := t.TempDir()
	first := start(dir)
	if _, err := first.Apply(c.Log()); err != nil || !finds(first) {
		t.Fatalf("the deposit is not in the archive after the log was applied: %v", err)
	}
	var encoded bytes.Buffer
	s, err := first.Snapshot()
	if err == nil {
		err = s.Encode(&encoded)
	}
	if err != nil {
		t.Fatal(err)
	}
	restore := func(dir string) *app {
		a := start(dir)
		body, err := a.Decode(bytes.NewReader(encoded.Bytes()))
		if err != nil {
			t.Fatal(err)
		}
		body.Adopt()
		return a
	}
	if !finds(restore(dir)) { // as after a crash, since the first store was never closed
		t.Error("the segment was not on disk before the snapshot")
	}

	joined := restore(t.TempDir())
	if finds(joined) || joined.records.Missing() == 0 {
		t.Fatal("a new member has no gap")
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	go func() {
		defer cancel()
		for ctx.Err() == nil && joined.records.Missing() > 0 {
			time.Sleep(10 * time.Millisecond)
		}
	}()
	fetchArchive(ctx, &member{app: joined}, archiveAsker{&archive.Server{Store: first.records}})
	if !finds(joined) {
		t.Error("the new member has not fetched the segment")
	}
}

func TestDisasterRecoveryStoresTheSegmentsThatItReplays(t *testing.T) {
	r := newRuin(t)
	later := ledger.Clock{Millis: r.State.Millis + 2*ledger.ArchiveAfterMillis}
	for r.State.Millis < later.Millis { // Ledger time covers a part of the distance with each attestation.
		r.All(ledger.KindClock, later)
	}
	r.Tick(30_000)
	r.forks(0)
	s := &step{files: r.files(0, 1, 2, 3)}
	noError(t, r.sign(0, s), r.sign(1, s), r.sign(2, s))
	dir := filepath.Join(r.dirs[1], archiveDir)
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the archive was changed before the history was adopted: %v", err)
	}
	head := r.begin(s, 1).Archive
	store := archive.Open(dir, slog.New(slog.DiscardHandler), func() { t.Error("the archive failed") })
	if store.Adopt(head); head.Segments == 0 || store.Missing() > 0 {
		t.Errorf("%d of %d segments are missing", store.Missing(), head.Segments)
	}
}
