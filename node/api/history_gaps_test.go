package api_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/history"
)

// withoutRecords returns a node that has the ledger of w, but has missed the records between two dates. It also has no
// price rounds, as after compaction.
func (w *world) withoutRecords(from, to string) *world {
	missed, _ := client.ParsePeriod(from, to)
	records, last, err := w.History().After(0, 1<<20)
	if err != nil {
		w.t.Fatal(err)
	}
	cfg := history.Config{Dir: w.t.TempDir()}
	store, next := history.Open(cfg), uint64(1)
	for _, r := range append(records, history.Record{Height: last, Millis: w.View().Millis}) {
		if millis := int64(r.Millis); millis < missed.From.UnixMilli() || millis >= missed.To.UnixMilli() {
			for ; next < r.Height; next++ {
				store.Applied(history.Record{Height: next})
			}
			store.Applied(r.WithoutPrices())
		}
		next = r.Height + 1
	}
	if err := store.Close(); err != nil {
		w.t.Fatal(err)
	}
	store = history.Open(cfg)
	w.t.Cleanup(func() { _ = store.Close() })
	w.Remember(store)
	return serve(w.t, w.Cluster)
}

// The borrower's shares are equal on both sides of the gap, so no opening balance reveals it.
func TestAStatementNamesAGapInEveryFormat(t *testing.T) {
	w, id, _, _ := twoYears(t)
	want, _ := w.periodOf(id, "2025", "2025")
	w = w.withoutRecords("2024-06-01 00:01", "2024")
	const missing = "2024-06-01T00:00:00Z/2025-01-01T00:00:01Z"
	if rows := w.statementOf(id); !strings.HasPrefix(rows[0], "missing-history supplied 0") || strings.Contains(fmt.Sprint(rows), "opening") {
		t.Errorf("the statement is %q", rows)
	}
	first, err := w.client.History(w.ctx, id, "", 1)
	if err != nil || first.Rows[0].Note != missing || first.Rows[0].Final {
		t.Fatalf("the first page is %+v: %v", first, err)
	}
	if rest, err := w.client.History(w.ctx, id, first.Next, 0); err != nil || rest.Rows[0].Kind != history.KindAccruedInterest {
		t.Errorf("the second page is %+v: %v", rest, err)
	}
	if rows, _ := w.table(id, ""); !strings.Contains(fmt.Sprint(rows[0]), missing) {
		t.Errorf("the CSV history begins with %v", rows[0])
	}
	if s, err := w.periodOf(id, "", "2025-05"); err != nil || !strings.Contains(s.notes, missing) {
		t.Errorf("a period with an open start has the notes %q: %v", s.notes, err)
	}
	if _, err := w.periodOf(id, "2024", "2024"); !client.IsCode(err, "UNAVAILABLE") || !strings.Contains(err.Error(), strings.Replace(missing, "/", " to ", 1)) {
		t.Errorf("a period with the gap: %v", err)
	}
	if s, err := w.periodOf(id, "2025-02", "2025"); err != nil || strings.Contains(s.notes, missing) || fmt.Sprint(s.closing) != fmt.Sprint(want.closing) {
		t.Errorf("a later period is %+v: %v", s, err)
	}
}

func TestANewMemberNamesOnlyWhatAnAccountLacks(t *testing.T) {
	w, id, _, _ := twoYears(t)
	want, _ := w.periodOf(id, "2024", "2024")
	w = w.withoutRecords("2020", "2023-11")
	if s, err := w.periodOf(id, "", ""); err != nil || !strings.HasPrefix(s.notes, "2023-11-14T22:13:42Z/2023-12-01T00:00:01Z") {
		t.Errorf("the notes are %q: %v", s.notes, err)
	}
	if s, err := w.periodOf(id, "2024", "2024"); err != nil || fmt.Sprint(s) != fmt.Sprint(want) {
		t.Errorf("the year after the start is %+v, want %+v: %v", s, want, err)
	}
	later, err := w.client.Open(w.ctx, w.wallet.SignerETH())
	if err != nil {
		t.Fatal(err)
	}
	if rows := w.statementOf(later.ID); slices.ContainsFunc(rows, func(x string) bool { return strings.HasPrefix(x, client.KindMissingHistory) }) {
		t.Errorf("a later account has the rows %q", rows)
	}
	if _, err := w.client.History(w.ctx, strings.Repeat("1", 32), "", 1); !client.IsCode(err, "UNKNOWN_ACCOUNT") {
		t.Errorf("an unknown account: %v", err)
	}
}
