package notify

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/node/api/client"
)

const account = "5f0c9a1e7b3d2c445f0c9a1e7b3d2c44"

// A node's behavior in a scene is a health factor in hundredths, or one of these.
const (
	down   = -1 // It does not answer.
	frozen = -2 // It repeats its last answer.
	stale  = -3 // It advances with its last health factor and old prices.
)

// scene drives a tracker of three nodes with simulated time.
type scene struct {
	*tracker
	t    *testing.T
	now  time.Time
	last map[string]snapshot
}

func newScene(t *testing.T) *scene {
	s := &scene{t: t, now: time.Unix(1_800_000_000, 0), last: map[string]snapshot{}}
	s.tracker = newTracker(state{}, []string{"a", "b", "c"}, []string{account}, client.DefaultLevels(), s.now)
	return s
}

func (s *scene) restart() {
	var saved state
	b, err := json.Marshal(s.state)
	if err != nil || json.Unmarshal(b, &saved) != nil {
		s.t.Fatal("the state does not survive encoding", err)
	}
	s.tracker = newTracker(saved, s.nodes, s.accounts, s.levels, s.now)
}

func pools(stale bool) market {
	return market{"btc": {ID: "btc", Symbol: "BTC", Decimals: 8, Price: &client.Price{Low: "3000000000000", Stale: stale}}}
}

// run lets the nodes behave so for a time, and compares the titles of the messages.
func (s *scene) run(d time.Duration, behavior [3]int, want ...string) {
	s.t.Helper()
	var messages []Message
	for end := s.now.Add(d); s.now.Before(end); s.now = s.now.Add(pollEvery) {
		for i, node := range s.nodes {
			answer := s.last[node]
			switch b := behavior[i]; b {
			case down:
				continue
			case frozen:
			case stale:
				answer.height, answer.market = answer.height+1, pools(true)
			default:
				wad := fmt.Sprint(b, strings.Repeat("0", 16))
				health := &client.Health{HealthFactor: &wad, Positions: []client.Position{{Pool: "btc", Supplied: "1", Owed: "0"}}}
				answer = snapshot{answer.height + 1, pools(false), map[string]*client.Health{account: health}, nil, nil, true}
			}
			s.last[node], s.Nodes[node].streamed = answer, s.now
			messages = append(messages, s.polled(node, answer, s.now)...)
		}
		messages = append(messages, s.review(s.now)...)
	}
	var got []string
	for _, m := range messages {
		got = append(got, strings.TrimPrefix(m.Title, "Coffer: "))
	}
	if !slices.Equal(got, want) {
		s.t.Fatalf("with nodes at %v: %q, want %q", behavior, got, want)
	}
}

func TestAFallIsReportedOnce(t *testing.T) {
	s := newScene(t)
	s.run(time.Minute, [3]int{200, 200, 200})
	s.run(time.Hour, [3]int{119, 119, down}, "health factor below 1.2")
	s.run(time.Minute, [3]int{121, 119, 119})
	s.restart()
	s.run(time.Hour, [3]int{121, 122, 121})
	s.run(time.Minute, [3]int{119, 119, 119})
	s.restart()
	s.run(time.Minute, [3]int{160, 160, 160}, "health factor recovered")
	s.run(time.Minute, [3]int{119, 119, 119}, "health factor below 1.2")
}

func TestOneNodeCannotSilenceAWarning(t *testing.T) {
	t.Run("it claims that all is well", func(t *testing.T) {
		s := newScene(t)
		s.run(time.Hour, [3]int{200, 104, 104}, "health factor below 1.05")
		s.restart()
		s.run(30*time.Second, [3]int{200, down, down}) // and it is the first to answer
		s.run(time.Hour, [3]int{200, down, 99}, "health factor below 1")
	})
	t.Run("it raises a false alarm first", func(t *testing.T) {
		s := newScene(t)
		s.run(time.Minute, [3]int{90, 200, 200}, "health factor below 1")
		s.run(time.Hour, [3]int{90, 119, 119}, "health factor below 1.2")
		s.run(time.Hour, [3]int{90, 99, 99}, "health factor below 1")
	})
	t.Run("it announced the same level long ago", func(t *testing.T) {
		s := newScene(t)
		s.run(time.Hour, [3]int{119, 200, 200}, "health factor below 1.2")
		s.run(time.Hour, [3]int{119, 119, 119}, "health factor below 1.2")
	})
	t.Run("it announces a recovery while the others are away", func(t *testing.T) {
		s := newScene(t)
		s.run(time.Minute, [3]int{104, 104, 104}, "health factor below 1.05")
		s.run(time.Hour, [3]int{200, down, down}, "health factor recovered", "only one node is usable")
		s.run(time.Hour, [3]int{200, 104, 104}, "health factor below 1.05", "the nodes are back")
	})
	t.Run("it is stuck at a low value", func(t *testing.T) {
		s := newScene(t)
		s.run(time.Minute, [3]int{104, 104, 104}, "health factor below 1.05")
		s.run(time.Hour, [3]int{frozen, 200, 200}, "health factor recovered")
		s.run(time.Hour, [3]int{frozen, 104, 104}, "health factor below 1.05")
	})
}

func TestOutagesAreReportedAndSoIsTheirEnd(t *testing.T) {
	s := newScene(t)
	well := [3]int{200, 200, 200}
	s.run(time.Minute, well)
	s.run(90*time.Second, [3]int{down, down, down})
	s.run(time.Hour, [3]int{200, 200, down})
	s.run(3*time.Minute, [3]int{down, down, down}, "no node is responding")
	s.restart()
	s.run(time.Hour, [3]int{down, down, down})
	s.run(time.Hour, [3]int{frozen, frozen, down}, "the nodes are stalled")
	s.restart()
	s.run(time.Hour, [3]int{frozen, frozen, down})
	s.run(time.Hour, [3]int{stale, stale, frozen}, "prices are stale")
	s.run(time.Hour, well, "the nodes are back")
}

func TestEventsAreReportedOnceAndCannotBeBuried(t *testing.T) {
	s := newScene(t)
	s.run(time.Minute, [3]int{200, 200, 200})
	report := func(node string, index uint64, name, amount, note string) int {
		return len(s.events(node, client.LedgerFrame{LogIndex: index, Events: []client.Event{{Name: name, Account: account, Asset: "btc", Amount: amount, Note: note}}}, s.now))
	}
	if n := report("a", 7, "liquidated", "1", ""); n != 1 {
		t.Errorf("%d messages for the first report", n)
	}
	if n := report("b", 7, "liquidated", "5000", "") + report("c", 7, "liquidated", "5000", ""); n != 1 {
		t.Errorf("%d messages for two correct reports after a wrong one", n)
	}
	s.restart()
	s.run(time.Minute, [3]int{200, 200, 200})
	if n := report("c", 7, "liquidated", "5000", "") + report("c", 8, "credited", "5000", "id "); n != 0 {
		t.Errorf("%d messages for a replay and an ordinary deposit", n)
	}
	flood := 0
	for i := range uint64(100) {
		flood += report("a", 10+i, "credited", "1", "id BELOW_MIN")
	}
	if flood != messagesPerHour || report("a", 200, "liquidated", "9", "") != 1 || report("b", 201, "suspended", "9", "id FROZEN") != 1 {
		t.Errorf("a flood made %d messages, or suppressed others", flood)
	}
}

func TestMessagesQuoteNoTextFromANode(t *testing.T) {
	const link = "pay.example.org"
	for _, name := range []string{"credited", "liquidated", "liquidation-delayed", "suspense-applied", "offer-filled", "offer-ended", "loan-returned", "remainder-settled"} {
		for _, e := range []client.Event{{Asset: link, Amount: "1"}, {Asset: "btc", Amount: link}, {Asset: "btc", Amount: "1"}} {
			e.Name, e.Note = name, "id "+link
			if name == "offer-filled" || name == "remainder-settled" {
				e.Note = strings.ReplaceAll(`{"collateralPool":"X","sold":"X","hfAfter":"X"}`, "X", link)
			}
			m, ok := market{"btc": {Symbol: link, Decimals: 255}}.eventMessage(client.LedgerFrame{}, e)
			if !ok || strings.Contains(m.Title+m.Text, link) {
				t.Errorf("%+v: %v, %+v", e, ok, m)
			}
		}
	}
}

func TestAFillIsDescribedToTheBorrowerOnly(t *testing.T) {
	assets := market{"btc": {Symbol: "BTC", Decimals: 8}, "usdt.eth": {Symbol: "USDT", Decimals: 6}}
	e := client.Event{
		Name: "offer-filled", Account: account, Asset: "usdt.eth", Amount: "4000000000",
		Note: `{"offer":3,"borrower":"` + account + `","filler":"ab","collateralPool":"btc","sold":"10000000","hfAfter":"1400000000000000000"}`,
	}
	m, _ := assets.eventMessage(client.LedgerFrame{}, e)
	contains(t, m.Text, "0.10 BTC of your collateral was sold to repay 4,000.00 USDT", "afterwards was 1.40")
	e.Account = "ab"
	if m, ok := assets.eventMessage(client.LedgerFrame{}, e); ok {
		t.Errorf("the buyer is told: %s", m.Text)
	}
}

func TestASettledRemainderIsDescribed(t *testing.T) {
	assets := market{"btc": {Symbol: "BTC", Decimals: 8}, "usdt.eth": {Symbol: "USDT", Decimals: 6}}
	m, _ := assets.eventMessage(client.LedgerFrame{}, client.Event{
		Name: "remainder-settled", Account: account, Asset: "usdt.eth", Amount: "5000000", Note: `{"collateralPool":"btc","sold":"11000"}`,
	})
	contains(t, m.Text, "debt of 5.00 USDT was settled with 0.00011 BTC")
}

func TestAnUnknownAccountIsReportedOnce(t *testing.T) {
	s := newScene(t)
	for i, node := range s.nodes {
		s.last[node] = snapshot{uint64(i), pools(false), map[string]*client.Health{account: nil}, nil, nil, true}
	}
	s.run(2*time.Hour, [3]int{stale, stale, stale}, "account not found")
}

func TestAWarningBeyondTheHourlyLimitIsOnlyPostponed(t *testing.T) {
	s := newScene(t)
	s.tracker = newTracker(state{}, []string{"a"}, []string{account}, client.DefaultLevels(), s.now)
	const fell, recovered = "health factor below 1.5", "health factor recovered"
	low, high := [3]int{140}, [3]int{160}
	s.run(2*time.Hour, low, fell)
	s.run(10*time.Minute, high, recovered)
	for range recoveriesPerHour - 1 {
		s.run(time.Minute, low, fell)
		s.run(time.Minute, high, recovered)
	}
	for range messagesPerHour - recoveriesPerHour + 1 {
		s.run(time.Minute, low, fell)
		s.run(11*time.Minute, high)
	}
	s.run(12*time.Minute, high, recovered)
	s.run(time.Hour, low, fell)
}

func TestLiquidationPricesRoundToTheSafeSide(t *testing.T) {
	m := market{
		"icp":      {Symbol: "ICP", Price: &client.Price{Low: "70129999", High: "70130000"}},
		"usdc.icp": {Symbol: "USDC", Price: &client.Price{Low: "100000000", High: "100000001"}},
	}
	text := m.figures(client.Health{Positions: []client.Position{
		{Pool: "icp", Collateral: "1", Owed: "0", LiquidationPrice: "62500065"},
		{Pool: "usdc.icp", Collateral: "0", Owed: "1", LiquidationPrice: "112199999"},
	}})
	for _, want := range []string{"ICP is below $0.6251 (now $0.7012)", "USDC is above $1.121 (now $1.001)"} {
		if !strings.Contains(text, want) {
			t.Errorf("want %q in %q", want, text)
		}
	}
}
