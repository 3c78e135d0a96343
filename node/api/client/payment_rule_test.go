package client_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// hostileAccount is a funded account whose client calls hostileNodes.
type hostileAccount struct {
	*client.Client
	t      *testing.T
	nodes  *hostileNodes
	signer client.Signer
	id     string
}

// newHostileAccount starts a cluster whose genesis has the version. It migrates if it must.
func newHostileAccount(t *testing.T, version uint64) hostileAccount {
	t.Helper()
	cluster := apitest.NewWithKeys(t, func(g *ledger.Genesis) { g.Version = version })
	if cluster.View().NeedsMigration() {
		cluster.Upgrade(ledger.NewestRules)
	}
	net := exampleNetwork{httptest.NewServer(api.New(cluster, api.Config{})), cluster}
	defer net.Close()
	net.fundedAccount("usdt.eth", 30_000_000_000)
	c, signer, id := net.fundedAccount("btc", 100_000_000)
	a := hostileAccount{t: t, nodes: newHostileNodes(cluster), signer: signer, id: id}
	a.Client = a.clientOf(a.nodes, c.Pin())
	return a
}

func (a hostileAccount) clientOf(node http.Handler, pin *client.Pin) *client.Client {
	server := httptest.NewServer(node)
	a.t.Cleanup(server.Close)
	return orPanic(client.New(server.URL, pin))
}

// borrow gives up when the client keeps asking for a proof.
func (a hostileAccount) borrow(c conduct, usdt int) (*client.Request, error) {
	ctx, cancel := context.WithCancel(a.t.Context())
	defer cancel()
	a.nodes.behave(c, cancel)
	return a.Borrow(ctx, a.signer, a.id, client.Payout{Pool: "usdt.eth", Amount: strconv.Itoa(usdt * 1_000_000), To: loanPayee})
}

func (a hostileAccount) expectLoans(want int) {
	a.t.Helper()
	a.nodes.behave(conduct{}, nil)
	if got := len(orPanic(a.Outflows(a.t.Context(), a.id)).Outflows); got != want {
		a.t.Errorf("the account has %d loans, want %d", got, want)
	}
}

const (
	tooMuch  = 1_000_000 // USDT
	withheld = 1         // a conduct's Proof
)

func TestConcurrentBorrowsGetConsecutiveNonces(t *testing.T) {
	a := newHostileAccount(t, ledger.NewestRules)
	nonces := make([]uint64, 5)
	var calls sync.WaitGroup
	for i := range nonces {
		calls.Go(func() { nonces[i] = orPanic(a.Borrow(t.Context(), a.signer, a.id, smallLoan)).Nonce })
	}
	calls.Wait()
	if slices.Sort(nonces); !slices.Equal(nonces, []uint64{1, 2, 3, 4, 5}) {
		t.Errorf("the nonces are %v", nonces)
	}
}

func TestOnlyAPaymentWaitsForTheProofOfARejection(t *testing.T) {
	a := newHostileAccount(t, ledger.NewestRules)
	if _, err := a.borrow(conduct{}, tooMuch); err == nil {
		t.Fatal("the loan was granted")
	}
	if _, err := a.borrow(conduct{Proof: withheld, Version: 5}, 100); !errors.Is(err, client.ErrUncertified) || !client.Retryable(err) {
		t.Errorf("without a proof: %v", err)
	}
	a.nodes.behave(conduct{Proof: withheld}, nil)
	g := orPanic(a.Grammar(t.Context()))
	repay := address.Command{Action: address.ActionRepayFromSupply, Signer: a.signer.ID(), Pool: "btc", Amount: g.MaxAmount("btc")}
	if action, err := a.Prepare(t.Context(), repay); err != nil || action.Command.Nonce != 2 {
		t.Errorf("a repayment gets nonce %d: %v", action.Command.Nonce, err)
	}
	orPanic(a.borrow(conduct{}, 100))
	a.expectLoans(1)
}

// The genesis and the pin are those of a migrated cluster, so nothing contradicts the version that the node claims.
func TestANodeThatClaimsAnOldVersionGetsNoPaymentWithoutProof(t *testing.T) {
	for name, lie := range map[string]conduct{
		"a false rejection": {Version: 5, Proof: withheld, Lookup: "HEALTH_FACTOR"},
		"a far nonce":       {Version: 5, Proof: withheld, Nonce: farAhead},
	} {
		t.Run(name, func(t *testing.T) {
			a := newHostileAccount(t, 5)
			pin := *a.Pin()
			pin.Protocol = 0
			a.Client = a.clientOf(a.nodes, &pin)
			if lie.Lookup != "" {
				_, _ = a.borrow(conduct{Version: 5, Answer: lie.Lookup}, 100) // It is executed.
			}
			before := len(a.nodes.messages())
			if _, err := a.borrow(lie, 100); !errors.Is(err, client.ErrUncertified) || len(a.nodes.messages()) != before {
				t.Errorf("%d messages were signed: %v", len(a.nodes.messages())-before, err)
			}
			a.expectLoans(before)
		})
	}
}

func TestANodeThatWaitsForTheMigrationIsRetriedOrPassedOver(t *testing.T) {
	a := newHostileAccount(t, ledger.NewestRules)
	waiting := a.clientOf(api.New(apitest.NewWithKeys(t, func(g *ledger.Genesis) { g.Version = 5 }), api.Config{}), a.Pin())
	_, err := waiting.Borrow(t.Context(), a.signer, a.id, smallLoan)
	if !client.IsCode(err, "UNAVAILABLE") || !client.Retryable(err) || !strings.Contains(err.Error(), "migrate") {
		t.Errorf("a payment at that node: %v", err)
	}
	signed := orPanic(a.Sign(a.signer, nil, orPanic(a.PreparePayout(t.Context(), address.ActionBorrow, a.signer.ID(), a.id, smallLoan))))
	if _, err := waiting.Post(t.Context(), signed); !client.IsCode(err, "UNAVAILABLE") || !client.Retryable(err) {
		t.Errorf("a signed message at that node: %v", err)
	}
	a.ConfirmWith(waiting)
	if _, err := a.borrow(conduct{}, tooMuch); err == nil {
		t.Fatal("the loan was granted")
	}
	orPanic(a.borrow(conduct{}, 100)) // It needs the proof of that rejection.
	a.expectLoans(1)
}

func TestAFarNonceIsNotSigned(t *testing.T) {
	a := newHostileAccount(t, ledger.NewestRules)
	if _, err := a.borrow(conduct{Nonce: 17, Holds: true}, 100); !errors.Is(err, client.ErrUncertified) || len(a.nodes.messages()) > 0 {
		t.Errorf("%d messages were signed: %v", len(a.nodes.messages()), err)
	}
}

func TestAnEvictedResultIsReportedAsUnknown(t *testing.T) {
	a := newHostileAccount(t, ledger.NewestRules)
	_, _ = a.borrow(conduct{Answer: "HEALTH_FACTOR"}, 100)
	a.nodes.behave(conduct{}, nil)
	other := a.clientOf(a.nodes, a.Pin())
	for range 16 {
		orPanic(other.Submit(t.Context(), a.signer, orPanic(other.Prepare(t.Context(), address.Command{Action: address.ActionCancel, Signer: a.signer.ID()}))))
	}
	_, err := a.borrow(conduct{Lookup: "HEALTH_FACTOR"}, 100)
	if done, ok := errors.AsType[*client.AlreadyDone](err); !ok || done.Result != nil || !client.IsCode(err, "ALREADY_DONE") {
		t.Errorf("the repetition: %v", err)
	}
	a.expectLoans(1)
	orPanic(a.borrow(conduct{}, 100)) // The warning is given once.
	a.expectLoans(2)
}

func TestAKeyOutlastsManyLaterRequests(t *testing.T) {
	a := newHostileAccount(t, ledger.NewestRules)
	keyed := client.WithIdempotencyKey(t.Context(), "invoice")
	first := orPanic(a.Borrow(keyed, a.signer, a.id, smallLoan))
	for range 20 {
		orPanic(a.Submit(t.Context(), a.signer, orPanic(a.Prepare(t.Context(), address.Command{Action: address.ActionRequirePayoutList, Signer: a.signer.ID()}))))
	}
	if again, err := a.Borrow(keyed, a.signer, a.id, smallLoan); err != nil || again.Outflow != first.Outflow {
		t.Errorf("the repetition yields %+v, %v", again, err)
	}
	a.expectLoans(1)
}

func TestTwoKeysWithTheSameTermsAreTwoPayments(t *testing.T) {
	a := newHostileAccount(t, ledger.NewestRules)
	pay := func(key string) error {
		_, err := a.Borrow(client.WithIdempotencyKey(t.Context(), key), a.signer, a.id, smallLoan)
		return err
	}
	a.nodes.behave(conduct{Holds: true, Answer: "OK"}, nil)
	err := pay("first")
	a.nodes.behave(conduct{}, nil)
	if err := errors.Join(err, pay("second"), pay("first"), pay("second")); err != nil {
		t.Fatal(err)
	}
	a.expectLoans(2)
}

// Released programs pass an unsettled submission to any client, or poll for its result.
func TestSuccessThroughAnotherCallClosesTheRecord(t *testing.T) {
	a := newHostileAccount(t, ledger.NewestRules)
	other := a.clientOf(a.nodes, a.Pin())
	for i, learn := range []func(client.Submission){
		func(s client.Submission) { orPanic(other.SubmitText(t.Context(), s, a.id)) },
		func(s client.Submission) { // as if it had been stored
			orPanic(other.SubmitText(t.Context(), client.Submission{Text: s.Text, Signed: s.Signed}, a.id))
		},
		func(s client.Submission) { orPanic(other.Request(t.Context(), client.TextID(s.Text), a.id, 0)) },
		func(s client.Submission) { orPanic(a.Request(t.Context(), client.TextID(s.Text), a.id, 0)) },
	} {
		_, err := a.borrow(conduct{Answer: "INTERNAL"}, 100)
		u, ok := errors.AsType[*client.Unsettled](err)
		if !ok {
			t.Fatal(err)
		}
		a.nodes.behave(conduct{}, nil)
		learn(u.Submission)
		orPanic(a.borrow(conduct{}, 100))
		a.expectLoans(2 * (i + 1))
	}
}

func TestWatchTriesEveryNodeBeforeItGivesUp(t *testing.T) {
	a := newHostileAccount(t, ledger.NewestRules)
	broken := a.clientOf(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusInternalServerError)
		orPanic(w.Write([]byte(`{"code":"INTERNAL","retryable":false}`)))
	}), nil)
	net := startExampleNetwork()
	defer net.Close()
	received := errors.New("a frame has arrived")
	watch := func(nodes ...*client.Client) error {
		return client.Watch(t.Context(), nodes, []string{"cluster"}, 0, func(client.Frame) error { return received })
	}
	if err := watch(broken, orPanic(client.New(net.URL, nil))); !errors.Is(err, received) {
		t.Errorf("with a healthy second node: %v", err)
	}
	if err := watch(broken, broken); !client.IsCode(err, "INTERNAL") {
		t.Errorf("with two broken nodes: %v", err)
	}
}

func TestConfirmedNeedsFPlusOneEqualAnswers(t *testing.T) {
	a := newHostileAccount(t, ledger.NewestRules)
	for _, c := range []struct {
		answers      []string // "" is a node that is down
		want         string
		verified, ok bool
	}{
		{[]string{"lie"}, "lie", false, true},
		{[]string{"lie", "truth"}, "", false, false},
		{[]string{"", "truth"}, "", false, false},
		{[]string{"lie", "", "truth", "truth"}, "truth", true, true},
	} {
		answers := map[*client.Client]string{}
		var nodes []*client.Client
		for _, answer := range c.answers {
			node := a.clientOf(a.nodes, a.Pin())
			nodes, answers[node] = append(nodes, node), answer
		}
		got, verified, err := client.Confirmed(t.Context(), append(nodes, nodes[0]), a.id, func(_ context.Context, node *client.Client) (string, error) {
			if answers[node] == "" {
				return "", errors.New("the node is down")
			}
			return answers[node], nil
		})
		if got != c.want || verified != c.verified || (err == nil) != c.ok {
			t.Errorf("%q yield %q, verified: %t, %v", c.answers, got, verified, err)
		}
	}
}

func TestASupplyAddressNeedsTheProofOfItsAccount(t *testing.T) {
	a := newHostileAccount(t, ledger.NewestRules)
	btc := orPanic(a.AssetNamed(t.Context(), "btc"))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	a.nodes.behave(conduct{Proof: withheld}, cancel)
	orPanic(a.DepositAddress(ctx, a.id, btc, client.Repay))
	if at, err := a.DepositAddress(ctx, a.id, btc, client.Supply); err == nil || at.Address != "" {
		t.Errorf("without a proof, the address is %q: %v", at.Address, err)
	}
	a.nodes.behave(conduct{}, nil)
	orPanic(a.DepositAddress(t.Context(), a.id, btc, client.Supply))
}

func TestStatus200IsNotAlwaysASuccess(t *testing.T) {
	for _, answer := range []string{`{"phase":"applied","code":"HEALTH_FACTOR"}`, `{"phase":"pending"}`, `{"error":"upstream timed out"}`} {
		t.Run(answer, func(t *testing.T) {
			a := newHostileAccount(t, ledger.NewestRules)
			c := a.clientOf(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/v1/requests" && answer != "" {
					_, _ = io.WriteString(w, answer)
					answer = ""
					return
				}
				a.nodes.ServeHTTP(w, r)
			}), a.Pin())
			if r, err := c.Borrow(t.Context(), a.signer, a.id, smallLoan); err == nil && r.Code != "OK" {
				t.Errorf("Borrow succeeded with phase %q and code %q, and nothing was paid", r.Phase, r.Code)
			}
		})
	}
}

func TestALowerMaxFeeIsSigned(t *testing.T) {
	a := newHostileAccount(t, ledger.NewestRules)
	loan := smallLoan
	loan.MaxFee = "50000000"
	a.nodes.behave(conduct{Holds: true, Answer: "INTERNAL"}, nil)
	_, _ = a.Borrow(t.Context(), a.signer, a.id, loan)
	a.nodes.behave(conduct{}, nil)
	loan.MaxFee = "4000000"
	again := orPanic(a.PreparePayout(t.Context(), address.ActionBorrow, a.signer.ID(), a.id, loan))
	if got := again.Command.MaxFee.Units; got != loan.MaxFee {
		t.Errorf("the caller set a maximum fee of %s, and the message has %s", loan.MaxFee, got)
	}
}

// A program of 0.5.0 finishes an unsettled payment after a pause, and meanwhile makes another with the same terms.
func TestTwoSuccessesAreTwoPayments(t *testing.T) {
	a := newHostileAccount(t, ledger.NewestRules)
	_, err := a.borrow(conduct{Answer: "INTERNAL"}, 100)
	u, ok := errors.AsType[*client.Unsettled](err)
	if !ok {
		t.Fatal(err)
	}
	if _, err := a.borrow(conduct{}, 100); !client.IsCode(err, "ALREADY_DONE") {
		t.Fatalf("the second payment: %v", err)
	}
	orPanic(a.SubmitText(t.Context(), u.Submission, u.Account))
	orPanic(a.borrow(conduct{}, 100))
	a.expectLoans(2)
}

// All nodes are honest, and none has ever reported a rejection. The error is a proxy's.
func TestAnEvictedResultIsNoRejection(t *testing.T) {
	a := newHostileAccount(t, ledger.NewestRules)
	a.ConfirmWith(a.clientOf(a.nodes, a.Pin()), a.clientOf(a.nodes, a.Pin()))
	keyed := client.WithIdempotencyKey(t.Context(), "invoice")
	a.nodes.behave(conduct{Answer: "proxy"}, nil)
	if _, err := a.Borrow(keyed, a.signer, a.id, smallLoan); err == nil {
		t.Fatal("the proxy did not fail")
	}
	a.nodes.behave(conduct{}, nil)
	other := a.clientOf(a.nodes, a.Pin())
	for range 16 {
		orPanic(other.Submit(t.Context(), a.signer, orPanic(other.Prepare(t.Context(), address.Command{Action: address.ActionCancel, Signer: a.signer.ID()}))))
	}
	if _, err := a.Borrow(keyed, a.signer, a.id, smallLoan); !client.IsCode(err, "ALREADY_DONE") {
		t.Errorf("the repetition: %v", err)
	}
	a.expectLoans(1)
}
