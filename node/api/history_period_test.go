package api_test

import (
	"maps"
	"math/big"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/history"
)

// periodSums are the amounts of a statement in base units.
type periodSums struct {
	opening, closing, interest unitSums
	notes                      string
}

func (w *world) periodOf(id, from, to string) (periodSums, error) {
	w.t.Helper()
	p, err := client.ParsePeriod(from, to)
	if err != nil {
		w.t.Fatal(err)
	}
	s := periodSums{opening: unitSums{}, closing: unitSums{}, interest: unitSums{}}
	lines, err := w.client.Statement(w.ctx, id, p)
	if err != nil {
		return s, err
	}
	for _, x := range lines[1:] {
		if at, err := time.Parse(time.RFC3339, x[0]); err != nil || at.Before(p.From) || to != "" && !at.Before(p.To) {
			w.t.Errorf("the row %v is outside %s", x, p)
		}
		asset, _ := w.View().Asset(x[7])
		units, _ := new(big.Rat).SetString(x[3] + "e" + strconv.Itoa(int(asset.Decimals)))
		key := x[7] + " " + x[6]
		s.closing.add(key, units.RatString(), 1)
		switch x[1] {
		case "opening-balance":
			s.opening.add(key, units.RatString(), 1)
		case "interest", "accrued-interest":
			s.interest.add(key, units.RatString(), 1)
		}
		s.notes += x[10] + "\n"
	}
	return s, nil
}

// tickTo advances the ledger time to a date.
func (w *world) tickTo(date string) {
	p, _ := client.ParsePeriod(date, "")
	for end := uint64(p.From.UnixMilli()); w.View().Millis < end; { // The ledger limits each step.
		w.Say(ledger.KindClock, ledger.Clock{Millis: end})
	}
}

// twoYears has a loan from November 2023 to November 2025. It returns its debt at the start of 2024 and 2025.
func twoYears(t *testing.T) (w *world, borrower, lender string, debts []string) {
	w, borrower = debtor(t)
	lenders, err := w.client.AccountsOf(w.ctx, w.wallet.SignerETH().ID())
	if err != nil {
		t.Fatal(err)
	}
	for _, date := range []string{"2023-12", "2024", "2024-06", "2024-07", "2025", "2025-11"} {
		if w.tickTo(date); len(date) == 4 {
			positions, _ := w.View().PositionOf(borrower)
			for _, p := range positions {
				if p.Pool == "usdt.eth" {
					debts = append(debts, "-"+p.Owed.String())
				}
			}
		}
		if date == "2024-06" {
			w.Deposit(lenders[0], "btc", ledger.PurposeSupply, 1_000_000)
		}
	}
	return w, borrower, lenders[0], debts
}

func TestConsecutivePeriodsAddUpToTheWholeStatement(t *testing.T) {
	w, borrower, lender, debts := twoYears(t)
	for _, id := range []string{borrower, lender} {
		closing, interest := unitSums{}, unitSums{}
		for _, p := range [][2]string{{"2020", "2022"}, {"2023", "2023"}, {"2024", "2024-03-15 12:30"}, {"2024-03-15 12:30", "2024"}, {"2025", "2030"}} {
			s, err := w.periodOf(id, p[0], p[1])
			if err != nil || !maps.Equal(s.opening, closing) {
				t.Errorf("%v opens with %v, want %v: %v", p, s.opening, closing, err)
			}
			if estimated := strings.Contains(s.notes, "interpolated"); estimated != strings.Contains(p[0]+p[1], "12:30") {
				t.Errorf("%v has the notes %q", p, s.notes)
			}
			for key, units := range s.interest {
				interest.add(key, units, 1)
			}
			closing = s.closing
		}
		w.checkBalances(id, "the last period", closing)
		if whole, err := w.periodOf(id, "", ""); err != nil || len(interest) == 0 || !maps.Equal(interest, whole.interest) {
			t.Errorf("the periods have the interest %v, and the whole has %v: %v", interest, whole.interest, err)
		}
	}
	const debt = "usdt.eth debt"
	if s, err := w.periodOf(borrower, "2024", "2024"); err != nil || s.opening[debt] != debts[0] || s.closing[debt] != debts[1] {
		t.Errorf("2024 goes from %v to %v, but the ledger had %v: %v", s.opening, s.closing, debts, err)
	}
}

func TestPeriodsOfAnIncompleteHistory(t *testing.T) {
	w, borrower, lender, _ := twoYears(t)
	want, _ := w.periodOf(borrower, "2024", "2024")
	records, last, err := w.History().After(0, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	december, upgrade := uint64(time.Date(2023, 12, 1, 0, 0, 0, 0, time.UTC).UnixMilli()), uint64(time.Date(2024, 7, 1, 0, 0, 0, 0, time.UTC).UnixMilli())
	for name, c := range map[string]struct {
		keep                 func(r *history.Record) bool
		account, from, since string // since is the start of the history in the error, if one is expected
	}{
		"pruned before the period":      {func(r *history.Record) bool { return r.Millis >= december }, borrower, "2024", ""},
		"pruned within the period":      {func(r *history.Record) bool { return r.Millis >= december }, borrower, "2023", "2023-12-01T01:00:00Z"},
		"0.2.0 without events":          {asReleased(upgrade, true), borrower, "2024", ""},
		"0.2.0 with an event":           {asReleased(upgrade, true), lender, "2024", "2024-06-01T01:00:00Z"},
		"0.1.0 has no interest indexes": {asReleased(upgrade, false), borrower, "2024", "2024-07-01T01:00:00Z"},
	} {
		store := history.Open(history.Config{})
		for _, r := range records {
			if c.keep(&r) {
				for height, _ := store.Now(); height != 0 && height+1 < r.Height; height++ {
					store.Applied(history.Record{Height: height + 1})
				}
				store.Applied(r)
			}
		}
		for height, _ := store.Now(); height < last; height++ {
			store.Applied(history.Record{Height: height + 1})
		}
		w.Remember(store)
		got, err := serve(t, w.Cluster).periodOf(c.account, c.from, "2024")
		if c.since == "" && (err != nil || !maps.Equal(got.opening, want.opening) || !maps.Equal(got.interest, want.interest)) {
			t.Errorf("%s: %+v, want %+v: %v", name, got, want, err)
		}
		if c.since != "" && (!client.IsCode(err, "UNAVAILABLE") || !strings.Contains(err.Error(), "complete only from "+c.since)) {
			t.Errorf("%s: %v, want a history that is complete from %s", name, err, c.since)
		}
	}
}

// asReleased removes from the records before an upgrade what early releases did not store.
func asReleased(upgrade uint64, hasMarkets bool) func(*history.Record) bool {
	return func(r *history.Record) bool {
		if r.Millis < upgrade {
			if r.Tracked, r.Holdings = false, nil; !hasMarkets {
				r.Markets = nil
			}
		}
		return true
	}
}

func TestAPeriodIsNeverIgnored(t *testing.T) {
	w, id, _, _ := twoYears(t)
	for _, path := range []string{"statement?from=yesterday", "statement?from=2025&to=2024", "statement?from=2030", "history?from=2024", "history?to=2024"} {
		status, h, p := w.get("/v1/accounts/" + id + "/" + path)
		w.problem(status, h, p, 400, "MALFORMED")
	}
	var pool client.PoolHistory
	query := url.Values{"from": {"2024-01-01T00:00:00Z"}, "to": {"2024-07-01T00:00:00Z"}, "step": {"24h"}}
	if err := w.client.Get(w.ctx, "/v1/pools/btc/history", query, &pool); err != nil || len(pool.Points) == 0 {
		t.Fatalf("%d points: %v", len(pool.Points), err)
	}
	if last := pool.Points[len(pool.Points)-1].Time; last.Format("2006-01") != "2024-06" {
		t.Errorf("the last point of the first half of 2024 is at %s", last)
	}
}
