package notify

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// borrower is a wallet without an account, on a cluster with liquidity.
type borrower struct {
	*apitest.Cluster
	t      *testing.T
	node   *client.Client
	signer client.Signer
}

func newBorrower(t *testing.T) *borrower {
	b := &borrower{Cluster: apitest.NewWithKeys(t), t: t}
	first := b.serve(nil)
	pin := must(client.NewPin(must(first.Cluster(t.Context()))))
	wallet := must(client.NewWallet(pin))
	b.node, b.signer = must(client.New(first.URL(), pin)), wallet.SignerBTC()
	b.Deposit(must(b.node.Open(t.Context(), wallet.SignerETH())).ID, "usdt.eth", ledger.PurposeSupply, 100_000_000_000)
	return b
}

// serve starts a node. If loans returns a list, the node claims that those are the wallet's loans.
func (b *borrower) serve(loans func() []string) *client.Client {
	h := api.New(b.Cluster, api.Config{History: b.History()})
	return must(client.New(httpServer(b.t, func(w http.ResponseWriter, r *http.Request) {
		if loans != nil && strings.HasPrefix(r.URL.Path, "/v1/wallets/") {
			if ids := loans(); ids != nil {
				_ = json.NewEncoder(w).Encode(client.WalletAccounts{Loans: ids})
				return
			}
		}
		h.ServeHTTP(w, r)
	}).URL, nil))
}

// open opens a loan of so many USDT against 1 BTC.
func (b *borrower) open(usdt int) string {
	return must(b.node.Submit(b.t.Context(), b.signer, must(b.node.PrepareLoan(b.t.Context(), b.signer.ID(), client.LoanTerms{
		Collateral: "100000000", CollateralPool: "btc", Amount: fmt.Sprint(usdt, "000000"), Pool: "usdt.eth",
		To: "0x71C7656EC7ab88b098defB751B7401B5f6d8976F", RefundTo: b.signer.ID().Address,
	})))).Account
}

func (b *borrower) fund(id string) string {
	b.Deposit(id, "btc", ledger.PurposeSupply, 100_000_000)
	b.Prices(map[string]uint64{"btc": 50_000, "eth": 2_500, "usdt.eth": 1})
	b.Tick(20 * time.Second)
	b.Settle()
	return id
}

// watch runs a notifier for the wallet until the test ends.
func (b *borrower) watch(interval time.Duration, accounts []string, nodes ...*client.Client) (messages <-chan string, stateFile string) {
	in := newInbox(b.t)
	config := Config{
		Nodes: nodes, Accounts: accounts, Wallets: []string{b.signer.ID().Address}, Levels: client.DefaultLevels(), Destinations: []Destination{in.Destination},
		StateFile: filepath.Join(b.t.TempDir(), "state"), Queued: func(Message) {}, Failed: func(error) {}, interval: interval,
	}
	done := make(chan error, 1)
	go func() { done <- Run(b.t.Context(), config) }()
	b.t.Cleanup(func() {
		if err := <-done; err != nil {
			b.t.Error(err)
		}
	})
	return in.messages, config.StateFile
}

// The deposit is suspended after the stream has begun, but before the notifier learns of the loan.
func TestALoanThatIsOpenedLaterIsWatchedFromItsBeginning(t *testing.T) {
	b := newBorrower(t)
	lookups, done := make(chan []string), b.t.Context().Done()
	messages, file := b.watch(100*time.Millisecond, nil, b.serve(func() (ids []string) {
		select {
		case ids = <-lookups:
		case <-done:
		}
		return ids
	}))
	lookups <- []string{}
	id := b.open(35_000)
	b.Stop("btc", ledger.FlagFrozen)
	b.Deposit(id, "btc", ledger.PurposeSupply, 1_000_000)
	for passed := false; !passed; time.Sleep(10 * time.Millisecond) { // The stream has passed the deposit.
		for _, n := range must(loadState(file)).Nodes {
			passed = n.Cursor >= b.View().Height
		}
	}
	close(lookups)
	contains(t, receive(t, messages), "was suspended", id, "--account")
}

func TestALyingNodeCannotHideOrCrowdOutALoan(t *testing.T) {
	b := newBorrower(t)
	var invented []string
	for nonce := range uint64(MaxAccounts) {
		id := address.LoanID(b.node.Pin().Cluster, b.signer.ID(), 1+nonce)
		invented = append(invented, hex.EncodeToString(id[:]))
	}
	var lies atomic.Int32
	liar := b.serve(func() []string { lies.Add(1); return invented })
	messages, _ := b.watch(100*time.Millisecond, nil, liar, b.serve(nil))
	for lies.Load() < 2 { // The first lie has been acted on.
		time.Sleep(10 * time.Millisecond)
	}
	id := b.fund(b.open(35_000))
	contains(t, receive(t, messages), "below 1.2\n", id)
}

func TestLoansWithDebtComeFirst(t *testing.T) {
	b := newBorrower(t)
	b.open(1_000)
	b.open(1_000)
	safe, risky := b.fund(b.open(1_000)), b.fund(b.open(35_000))
	for room, want := range map[int][]string{0: nil, 1: {risky}, 2: {risky, safe}} {
		n := notifier{Config: Config{Accounts: make([]string, MaxAccounts-room), Wallets: []string{b.signer.ID().String()}}}
		slices.Sort(want)
		if got, overflow, err := n.chooseLoans(context.Background(), b.node, nil); err != nil || !overflow || !slices.Equal(got, want) {
			t.Errorf("room for %d: %v, want %v; overflow %t, %v", room, got, want, overflow, err)
		}
	}
	messages, _ := b.watch(pollEvery, slices.Repeat([]string{safe}, MaxAccounts), b.serve(nil))
	contains(t, receive(t, messages), "some loans are not watched")
}

// report lets a node answer for its loans with the same health, and returns all messages.
func (s *scene) report(node string, h *client.Health) []Message {
	answer := snapshot{s.Nodes[node].Height + 1, pools(false), map[string]*client.Health{account: {}}, nil, nil, true}
	for _, id := range s.Nodes[node].Loans {
		answer.accounts[id] = h
	}
	return append(s.polled(node, answer, s.now), s.review(s.now)...)
}

func health(hundredths string) *client.Health {
	wad := hundredths + strings.Repeat("0", 16)
	return &client.Health{HealthFactor: &wad}
}

func TestAPrunedLoanIsNotReportedAsUnknown(t *testing.T) {
	s := newScene(t)
	for _, node := range s.nodes {
		s.listed(node, []string{"loan"}, 1)
	}
	for _, node := range s.nodes {
		if got := s.report(node, nil); len(got) > 0 {
			t.Errorf("%+v", got)
		}
	}
}

func TestALoanWarningIsNotRepeatedAfterARestart(t *testing.T) {
	s := newScene(t)
	s.listed("a", []string{"loan"}, 1)
	if got := s.report("a", health("110")); len(got) != 1 {
		t.Fatalf("the warning: %+v", got)
	}
	s.restart()
	s.listed("a", []string{"loan"}, 1)
	if got := s.report("a", health("110")); len(got) > 0 {
		t.Errorf("after the restart: %+v", got)
	}
	if got := s.report("a", health("300")); len(got) != 1 || got[0].Kind != "health-recovered" {
		t.Errorf("nodes that do not list the loan held up its recovery: %+v", got)
	}
}

func TestInventedLoansShareOneMessageLimit(t *testing.T) {
	s := newScene(t)
	loans := strings.Split("a b c d e f g h", " ")
	s.listed("a", loans, 1)
	if got := s.report("a", health("110")); len(got) != messagesPerHour {
		t.Errorf("one node caused %d messages", len(got))
	}
	s.listed("b", loans, 1)
	if got := s.report("a", health("110")); len(got) != len(loans)-messagesPerHour {
		t.Errorf("%d further messages once a second node lists the loans", len(got))
	}
}

// serveExcept starts a node that fails with the code that problem returns for a path, if any.
func (b *borrower) serveExcept(problem func(path string) (code string)) *client.Client {
	h := api.New(b.Cluster, api.Config{History: b.History()})
	return must(client.New(httpServer(b.t, func(w http.ResponseWriter, r *http.Request) {
		if code := problem(r.URL.Path); code != "" {
			w.WriteHeader(http.StatusNotFound)
			_, _ = io.WriteString(w, `{"code":"`+code+`","retryable":false}`)
			return
		}
		h.ServeHTTP(w, r)
	}).URL, nil))
}

// serveHiding starts a node that lists no loans once hidden is set, as after pruning has opened a long gap in the nonces.
func (b *borrower) serveHiding(hidden *atomic.Bool) *client.Client {
	h := api.New(b.Cluster, api.Config{History: b.History()})
	return must(client.New(httpServer(b.t, func(w http.ResponseWriter, r *http.Request) {
		if hidden.Load() && strings.HasPrefix(r.URL.Path, "/v1/wallets/") {
			_, _ = io.WriteString(w, "{}")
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

func TestAWatchedLoanWithDebtIsNotDropped(t *testing.T) {
	b := newBorrower(t)
	id := b.fund(b.open(35_000))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var pruned atomic.Bool
	n := b.notifier()
	n.followLoans(ctx, "a", b.serveHiding(&pruned), func() {
		pruned.Store(true)
		time.AfterFunc(200*time.Millisecond, cancel) // The list does not change again, and many lookups follow.
	})
	if got := n.tracker.watched("a"); !slices.Equal(got, []string{id}) {
		t.Errorf("watching %v, want %s", got, id)
	}
}

func TestAWaitingLoanIsNotDropped(t *testing.T) {
	b := newBorrower(t)
	id := b.open(35_000)
	var pruned atomic.Bool
	node := b.serveHiding(&pruned)
	n := b.notifier()
	var watched []string
	lookUp := func() {
		var err error
		if watched, _, err = n.chooseLoans(t.Context(), node, watched); err != nil {
			t.Fatal(err)
		}
	}
	if lookUp(); !slices.Contains(watched, id) {
		t.Fatal("the loan was never watched")
	}
	pruned.Store(true)
	lookUp()
	b.fund(id)
	if lookUp(); !slices.Contains(watched, id) {
		t.Errorf("the loan has debt, but the watch list is %v", watched)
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
