package polling

import (
	"bytes"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/solana"
	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/ledger"
	double "github.com/coffer-network/coffer/testnet/solana"
)

// network is the testnet's Solana node under a virtual clock, behind a proxy that counts requests.
type network struct {
	url, counted string
	requests     atomic.Int64
	now          time.Time
}

func startNetwork(t *testing.T) *network {
	at, stop, err := double.Start(t.Context(), "--slot", "0")
	if errors.Is(err, double.ErrNoNode) && os.Getenv("CI") == "" {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	target, err := url.Parse(at)
	if err != nil {
		t.Fatal(err)
	}
	n, proxy := &network{url: at, now: start}, httputil.NewSingleHostReverseProxy(target)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		n.requests.Add(1)
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	n.counted = server.URL
	return n
}

// call makes a request that is not counted.
func (n *network) call(t *testing.T, method string, params ...any) any {
	t.Helper()
	body, _ := json.Marshal(map[string]any{"jsonrpc": "2.0", "id": 1, "method": method, "params": append([]any{}, params...)})
	resp, err := http.Post(n.url, "application/json", bytes.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	var answer struct{ Result, Error any }
	if err := json.NewDecoder(resp.Body).Decode(&answer); err != nil || answer.Error != nil {
		t.Fatalf("%s: %v, %v", method, err, answer.Error)
	}
	return answer.Result
}

// member follows the network as a node does: it steps when its schedule says so, and reports the
// custody of both assets once a minute.
type member struct {
	*network
	t        *testing.T
	hints    Hints
	schedule *Schedule
	chain    *solana.Chain
	accounts *population
	view     chains.View
	cursor   chains.Cursor
	seen     chains.Observations
	mined    time.Time
	weighed  time.Time
}

func (n *network) join(t *testing.T, p *population) *member {
	chain, err := solana.New(solana.Config{
		URL: n.counted, Chain: ledger.ChainParam{Name: ledger.Solana, CAIP2: "solana:EtWTRABZaYq6iMfeYKouRu166VU2xqa1"},
		Assets: []ledger.AssetParam{{ID: "sol", Chain: ledger.Solana}, {ID: "usdc.sol", Chain: ledger.Solana, Token: n.call(t, "faucet_mint").(string)}},
	})
	if err != nil {
		t.Fatal(err)
	}
	vault := addressOf(-1, int(n.now.Unix())) // a new one, whose history is not pruned
	n.call(t, "requestAirdrop", vault, 1_000_000_000)
	n.call(t, "faucet_token", vault, 1_000_000)
	n.call(t, "clock_advance", 100)
	m := &member{network: n, t: t, chain: chain, accounts: p, view: chains.View{Watched: p, Vaults: []string{vault}}, mined: n.now, weighed: n.now}
	m.schedule = NewSchedule(&m.hints, n.now)
	return m
}

func (m *member) tick() {
	m.now = m.now.Add(tick)
	focus, due := m.schedule.Plan(m.now, m.accounts)
	if !due {
		return
	}
	const block = 200 * time.Millisecond
	blocks := m.now.Sub(m.mined) / block
	m.call(m.t, "clock_advance", blocks)
	m.mined, m.view.Focus = m.mined.Add(blocks*block), focus
	ctx, asked := m.schedule.Metered(m.t.Context()), m.seen.Head.Height
	var err error
	if m.seen, m.cursor, err = m.chain.Watch(ctx, m.view, m.cursor); err != nil {
		m.t.Fatal(err)
	}
	m.schedule.Done(m.now, m.seen)
	if m.now.Sub(m.weighed) < time.Minute {
		return
	}
	m.weighed = m.weighed.Add(time.Minute)
	for _, asset := range []string{"sol", "usdc.sol"} {
		if _, err := m.chain.Custody(ctx, m.view, m.cursor, chains.Ask{Asset: asset, Height: asked}); err != nil {
			m.t.Fatal(err)
		}
	}
}

func TestRequestsADay(t *testing.T) {
	series.LongTest(t, "simulates the polling of up to 100,000 accounts")
	n := startNetwork(t)
	for _, c := range []struct {
		name              string
		accounts, debtors int
		flooded           bool
		most              int64
	}{
		{"1,000 accounts, 100 with debt", 1_000, 100, false, 60_000},
		{"1,000 accounts, 100 with debt, flooded", 1_000, 100, true, 100_000},
		{"1,000 accounts, all with debt, flooded", 1_000, 1_000, true, 100_000},
		{"100,000 accounts, 1,000 with debt", 100_000, 1_000, false, 250_000},
	} {
		m := n.join(t, newPopulation(c.accounts, c.debtors))
		run := func(d time.Duration) int64 {
			before := n.requests.Load()
			for range d / tick {
				if c.flooded {
					flood(&m.hints, n.now, c.accounts)
				}
				m.tick()
			}
			return n.requests.Load() - before
		}
		// A busy member spends its allowance once, and is then in the state that is measured.
		var saved int64
		if c.most > 60_000 {
			m.schedule.allowance, saved = 0, maxAllowance
		}
		run(time.Minute)
		const measured = 4 * time.Minute
		day := run(measured)*int64(24*time.Hour/measured) + saved
		if t.Logf("%s: %d requests a day", c.name, day); day > c.most {
			t.Errorf("%s: more than %d requests", c.name, c.most)
		}
	}
}

// One member's API shows an old account's address. Another member, whose allowance a flood has used
// up, must see a deposit to it in time, whenever it is made.
func TestDepositToAHandedOutAddressIsSeenIn15Seconds(t *testing.T) {
	const accounts = 100_000
	n := startNetwork(t)
	m := n.join(t, newPopulation(accounts, 1_000))
	m.schedule.allowance = -maxOverdraft
	var asked Hints
	run := func(d time.Duration, until func() bool) time.Duration {
		began := n.now
		for n.now.Sub(began) < d && !until() {
			flood(&asked, n.now, accounts)
			flood(&m.hints, n.now, accounts/2)
			tell(t, n.now, &asked, 1, &m.hints)
			m.tick()
		}
		return n.now.Sub(began)
	}
	var longest time.Duration
	for i, delay := range []time.Duration{0, 0, 3 * time.Second, 0, 12 * time.Second} {
		account := accounts - 1 - 1_000*i
		asked.HandedOut(n.now, "user", idOf(account))
		run(delay, func() bool { return false })
		to := addressOf(account, 0)
		n.call(t, "requestAirdrop", to, 1_000_000_000)
		longest = max(longest, run(time.Minute, func() bool {
			return slices.ContainsFunc(m.seen.Inflows, func(in chains.Seen) bool { return in.Fact.Address == to })
		}))
	}
	if t.Logf("the longest wait was %s", longest); longest > 15*time.Second {
		t.Error("a deposit was not seen within 15 seconds")
	}
}
