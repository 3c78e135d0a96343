package client_test

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"sync"
	"testing"

	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
)

// order is one attempt at a payment. Its amount is that payment's number in hundreds of USDT, plus some cents.
type order struct {
	Key   string `json:"key,omitempty"`
	Loan  bool   `json:"loan"`
	Cents int    `json:"cents"`
}

// ending is what a client tells its user about an order.
type ending struct {
	Paid    bool   `json:"paid"`
	Earlier string `json:"earlier"` // with ALREADY_DONE, the ID of the earlier request
	Unknown bool   `json:"unknown"` // its result is not known
	Error   string `json:"error"`
}

// payer is a real client with a wallet and a durable store.
type payer interface {
	// restart forgets everything but the store, and returns the wallet's open account.
	restart(nodes []string, pin *client.Pin) string
	pay(ctx context.Context, o order) ending
	cancel() // uses up a nonce, as another program with the same wallet would
}

const (
	loanPayee      = "0x71C7656EC7ab88b098defB751B7401B5f6d8976F"
	refundAddress  = "bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080"
	paymentsPerRun = 4
)

// step is one event of a history. A history depends only on its seed, so both clients get the same ones.
type step struct {
	kind    string
	payment int
	cents   int // changes the terms of a repetition
	conduct conduct
	choice  int
}

func oneOf[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

func script(r *rand.Rand) (steps []step) {
	for range 40 {
		s := step{payment: r.IntN(paymentsPerRun), cents: oneOf(r, 0, 0, 1, 2), choice: r.IntN(1000)}
		s.kind = oneOf(r, "pay", "pay", "pay", "pay", "pay", "pay", "deliver", "deliver", "deliver", "undo", "undo", "restart", "cancel", "switch", "certify")
		if r.IntN(120) == 0 {
			s.kind = "evict"
		}
		s.conduct = conduct{
			Nonce: oneOf(r, 0, 0, 0, 0, 1, 1, 2, -1, 1000), Loans: oneOf(r, "", "", "hidden", "invented"), Holds: r.IntN(2) == 0,
			Answer: oneOf(r, "", "", "", "OK", "BAD_NONCE", "BAD_NONCE", "EXPIRED", "BAD_SIGNATURE", "HEALTH_FACTOR", "INTERNAL", "200", "proxy", "lost"),
			Lookup: oneOf(r, "", "", "OK", "HEALTH_FACTOR"), Proof: oneOf(r, 0, 0, 0, 1, 2, 3+r.IntN(9)), Version: oneOf[uint64](r, 0, 5),
		}
		steps = append(steps, s)
	}
	return steps
}

// history is a user who repeats each payment until the client says that it was made.
type history struct {
	t       *testing.T
	nodes   *hostileNodes
	payer   payer
	orders  [paymentsPerRun]order
	done    [paymentsPerRun]bool
	unknown bool // a client has reported an unknown result
	evicted bool // more requests than a row holds have followed each other unseen
	trace   []string
}

var amountLine = regexp.MustCompile(`\nAmount: (\d)00\.`)

// paymentOf returns the number of the payment that a message is an attempt at, or -1.
func paymentOf(text string) int {
	if m := amountLine.FindStringSubmatch(text); m != nil {
		return orPanic(strconv.Atoi(m[1])) - 1
	}
	return -1
}

func (h *history) pay(payment, cents int, c conduct, patient bool) ending {
	ctx, cancel := context.WithCancel(h.t.Context())
	defer cancel()
	if h.nodes.behave(c, cancel); patient {
		h.nodes.behave(c, nil)
	}
	o := h.orders[payment]
	o.Cents += cents
	end := h.payer.pay(ctx, o)
	h.nodes.behave(conduct{}, nil)
	h.trace = append(h.trace, fmt.Sprintf("%+v at %+v: %+v", o, c, end))
	h.done[payment] = h.done[payment] || end.Paid
	h.unknown = h.unknown || end.Unknown
	for _, s := range h.nodes.messages() {
		if client.TextID(s.Text) == end.Earlier {
			h.done[paymentOf(s.Text)] = true
		}
	}
	for i := range h.done { // After an unknown result, the user looks at the account.
		h.done[i] = h.done[i] || end.Unknown && h.executions()[i] > 0
	}
	return end
}

func (h *history) executions() (count [paymentsPerRun]int) {
	h.nodes.log.change(func() {
		for _, r := range h.nodes.log.accepted {
			if i := paymentOf(r.text); i >= 0 {
				count[i]++
			}
		}
	})
	return count
}

func runHistory(t *testing.T, seed uint64, p payer) {
	t.Helper()
	net := startExampleNetwork()
	defer net.Close()
	lender, _, _ := net.fundedAccount("usdt.eth", 30_000_000_000)
	account := p.restart([]string{net.URL}, lender.Pin())
	net.cluster.Deposit(account, "btc", ledger.PurposeSupply, 100_000_000)

	r := rand.New(rand.NewPCG(seed, 0))
	h := &history{t: t, nodes: newHostileNodes(net.cluster), payer: p}
	var urls []string
	for range 1 + r.IntN(2) { // All of them lie.
		server := httptest.NewServer(h.nodes)
		defer server.Close()
		urls = append(urls, server.URL)
	}
	p.restart(urls, lender.Pin())
	for i := range h.orders {
		h.orders[i] = order{Key: oneOf(r, "", "invoice "+strconv.Itoa(i)), Loan: r.IntN(4) == 0, Cents: (i + 1) * 10_000}
	}
	log := h.nodes.log
	for _, s := range script(r) {
		h.trace = append(h.trace, s.kind)
		switch held := h.nodes.messages(); s.kind {
		case "pay":
			if !h.done[s.payment] || h.orders[s.payment].Key != "" { // A key may be repeated at any time.
				h.pay(s.payment, s.cents, s.conduct, false)
			}
		case "deliver":
			if len(held) > 0 {
				h.nodes.deliver(held[s.choice%len(held)])
			}
		case "undo":
			log.undo()
		case "restart":
			p.restart(urls, lender.Pin())
		case "cancel":
			p.cancel()
		case "evict":
			h.evicted = true
			for range 17 {
				p.cancel()
			}
		case "switch": // A message that was rejected may be accepted after an undo.
			log.change(func() { log.state.BorrowOff = !log.state.BorrowOff })
		case "certify": // This also gives the nodes a proof to replay.
			h.nodes.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/v1/accounts/"+account+"/proof", nil))
		}
	}
	h.finishHonestly()
}

// finishHonestly repeats the payments with honest nodes, delivers every message once more, and checks the counts.
func (h *history) finishHonestly() {
	h.nodes.log.change(func() { h.nodes.log.state.BorrowOff = false })
	for i, o := range h.orders {
		h.done[i] = h.done[i] && o.Key == ""
		for tries := 0; !h.done[i] && tries <= paymentsPerRun; tries++ {
			h.pay(i, 0, conduct{}, true)
		}
	}
	for range 3 { // One message can make the next one's nonce due.
		for _, s := range h.nodes.messages() {
			h.nodes.deliver(s)
		}
	}
	for i, n := range h.executions() {
		switch {
		case n > 1:
			h.t.Errorf("payment %+v was executed %d times", h.orders[i], n)
		case !h.done[i]:
			h.t.Errorf("payment %+v cannot be made with honest nodes", h.orders[i])
		case n == 0 && h.orders[i].Key != "" && (!h.unknown || !h.evicted):
			h.t.Errorf("payment %+v was never executed", h.orders[i])
		}
	}
	if h.t.Failed() {
		for _, line := range h.trace {
			h.t.Log(line)
		}
	}
}

func runHistories(t *testing.T, newPayer func(*testing.T) payer) {
	t.Helper()
	seeds := uint64(24)
	if series.Long() {
		seeds = 120
	}
	var running sync.WaitGroup
	slots := make(chan struct{}, 6) // The clients mostly pause between their calls.
	for seed := range seeds {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { runHistory(t, seed, newPayer(t)) })
		})
	}
	running.Wait()
}

// Nodes lie about nonces, results and the protocol version, hold and reorder messages, replay and forge proofs, and undo
// uncertified entries. Proxies invent errors, and the client restarts. Each payment is executed at most once. With a
// key, it is executed exactly once after the nodes have become honest.
func TestPaymentsInHostileHistories(t *testing.T) {
	runHistories(t, func(t *testing.T) payer {
		t.Helper()
		return &goPayer{store: client.PaymentFile(filepath.Join(t.TempDir(), "payments"))}
	})
}

func TestPaymentsOfTheSDKInHostileHistories(t *testing.T) {
	if os.Getenv("COFFER_SDK") == "" {
		t.Skip("build the SDK and set COFFER_SDK=1, as web/check.sh does")
	}
	runHistories(t, startSDKPayer)
}

type goPayer struct {
	store   client.PaymentStore
	signer  client.Signer
	c       *client.Client
	account string
}

func (p *goPayer) restart(nodes []string, pin *client.Pin) string {
	p.c = orPanic(client.New(nodes[0], pin))
	p.c.KeepPayments(client.NewPayments(p.store))
	for _, url := range nodes[1:] {
		p.c.ConfirmWith(orPanic(client.New(url, pin)))
	}
	if p.signer == nil {
		p.signer = orPanic(client.NewWallet(pin)).SignerETH()
		p.account = orPanic(p.c.Open(context.Background(), p.signer)).ID
	}
	return p.account
}

func (p *goPayer) pay(ctx context.Context, o order) ending {
	ctx, units := client.WithIdempotencyKey(ctx, o.Key), strconv.Itoa(o.Cents*10_000)
	var err error
	if o.Loan {
		var a client.Action
		terms := client.LoanTerms{Collateral: "10000000", CollateralPool: "btc", Amount: units, Pool: "usdt.eth", To: loanPayee, MaxFee: "5000000", RefundTo: refundAddress}
		if a, err = p.c.PrepareLoan(ctx, p.signer.ID(), terms); err == nil {
			_, err = p.c.Submit(ctx, p.signer, a)
		}
	} else {
		_, err = p.c.Borrow(ctx, p.signer, p.account, client.Payout{Pool: "usdt.eth", Amount: units, To: loanPayee, MaxFee: "5000000"})
	}
	if done, ok := errors.AsType[*client.AlreadyDone](err); ok {
		return ending{Earlier: client.TextID(done.Text), Unknown: done.Result == nil}
	}
	return ending{Paid: err == nil, Error: fmt.Sprint(err)}
}

func (p *goPayer) cancel() {
	ctx, other := context.Background(), orPanic(client.New(p.c.URL(), p.c.Pin()))
	orPanic(other.Submit(ctx, p.signer, orPanic(other.Prepare(ctx, address.Command{Action: address.ActionCancel, Signer: p.signer.ID()}))))
}

// sdkPayer runs sdk/test/payer.ts, which answers each line of JSON with one.
type sdkPayer struct {
	t   *testing.T
	mu  sync.Mutex
	in  *json.Encoder
	out *bufio.Scanner
}

func startSDKPayer(t *testing.T) payer {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "node", filepath.Join("..", "..", "..", "sdk", "dist", "test", "payer.js"))
	cmd.Stderr = os.Stderr
	p := &sdkPayer{t: t, in: json.NewEncoder(orPanic(cmd.StdinPipe())), out: bufio.NewScanner(orPanic(cmd.StdoutPipe()))}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // The context has killed it.
	return p
}

func (p *sdkPayer) tell(command map[string]any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	_ = p.in.Encode(command) // ask notices that the process has ended.
}

func (p *sdkPayer) ask(command map[string]any, answer any) {
	if p.tell(command); !p.out.Scan() || json.Unmarshal(p.out.Bytes(), answer) != nil {
		p.t.Fatalf("the SDK did not answer %v: %s", command, p.out.Text())
	}
}

func (p *sdkPayer) restart(nodes []string, pin *client.Pin) (account string) {
	p.ask(map[string]any{"nodes": nodes, "pin": pin}, &account)
	return account
}

func (p *sdkPayer) pay(ctx context.Context, o order) (end ending) {
	aborted := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		p.tell(map[string]any{"abort": true})
		close(aborted)
	})
	if p.ask(map[string]any{"order": o}, &end); !stop() {
		<-aborted // It must not hit the next order.
	}
	return end
}

func (p *sdkPayer) cancel() { p.ask(map[string]any{}, new(any)) }
