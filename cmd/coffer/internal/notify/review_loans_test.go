package notify

import (
	"context"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/client"
)

// serveExcept starts a node that fails with the code that problem returns for a path, if any.
func (b *borrower) serveExcept(problem func(path string) (code string)) *client.Client {
	h := api.New(b.Cluster, api.Config{History: b.History()})
	return must(client.New(httpServer(b.t, func(w http.ResponseWriter, r *http.Request) {
		if code := problem(r.URL.Path); code != "" {
			w.WriteHeader(http.StatusNotFound)
			_, _ = io.WriteString(w, `{"code":"`+code+`"}`)
			return
		}
		h.ServeHTTP(w, r)
	}).URL, nil))
}

// notifier returns a notifier for the wallet that has a single node, "a", and is not running.
func (b *borrower) notifier() *notifier {
	return &notifier{
		Config:  Config{Wallets: []string{b.signer.ID().String()}, Queued: func(Message) {}, Failed: func(error) {}, interval: time.Millisecond},
		tracker: newTracker(state{}, []string{"a"}, nil, client.DefaultLevels(), time.Now()),
	}
}

func TestANodeThatCannotListLoansDoesNotCountAsWorking(t *testing.T) {
	b := newBorrower(t)
	b.fund(b.open(35_000))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var lookups atomic.Int32
	n := b.notifier()
	n.followLoans(ctx, "a", b.serveExcept(func(path string) string {
		if !strings.HasPrefix(path, "/v1/wallets/") {
			return ""
		}
		if lookups.Add(1) == 3 {
			cancel()
		}
		return "INTERNAL"
	}), func() {})
	if c, details := n.tracker.coverage(time.Now()); c == covered {
		t.Errorf("no loan is watched, but the borrower will not be told: %s", details)
	}
}

// An older node is probed only up to the first long gap, which pruning can open at any time.
func TestAWatchedLoanWithDebtIsNotDropped(t *testing.T) {
	b := newBorrower(t)
	var earlier []string
	for range 10 {
		earlier = append(earlier, b.open(1_000))
	}
	id := b.fund(b.open(35_000))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var pruned atomic.Bool
	n := b.notifier()
	n.followLoans(ctx, "a", b.serveExcept(func(path string) string {
		switch {
		case strings.HasPrefix(path, "/v1/wallets/"):
			return "UNKNOWN_PATH"
		case pruned.Load() && slices.Contains(earlier, strings.TrimPrefix(path, "/v1/accounts/")):
			return "UNKNOWN_ACCOUNT"
		}
		return ""
	}), func() {
		if pruned.Swap(true) {
			cancel()
		}
	})
	if got := n.tracker.watched("a"); !slices.Equal(got, []string{id}) {
		t.Errorf("watching %v, want %s", got, id)
	}
}

// The notifier starts for a wallet that has only a simple loan.
func TestAnAccountThatIsOpenedLaterIsWatched(t *testing.T) {
	b := newBorrower(t)
	b.open(1_000)
	messages, _ := b.watch(100*time.Millisecond, nil, b.serve(nil))
	id := must(b.node.Open(t.Context(), b.signer)).ID
	b.Deposit(id, "btc", ledger.PurposeSupply, 100_000_000)
	must(b.node.Borrow(t.Context(), b.signer, id, client.Payout{Pool: "usdt.eth", Amount: "35000000000", To: "0x71C7656EC7ab88b098defB751B7401B5f6d8976F"}))
	b.Settle()
	select {
	case m := <-messages:
		contains(t, m, "below 1.2\n", id)
		if strings.Contains(m, "simple loan") {
			t.Errorf("the account is called a simple loan:\n%s", m)
		}
	case <-time.After(10 * time.Second):
		t.Error("no warning")
	}
}

func TestEveryLoanIsReportedWhileTheOtherNodesAreDown(t *testing.T) {
	s := newScene(t)
	loans := strings.Split("a b c d e f g h", " ")
	s.listed("a", loans, 1)
	s.now = s.now.Add(silentAfter)
	if got := s.report("a", health("110")); len(got) != len(loans) {
		t.Errorf("%d warnings for %d loans", len(got), len(loans))
	}
}
