package custodian_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/internal/custodian"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// scene is a pool with 2 BTC, and a custodian with 12,000 USDT and the supply for fees.
type scene struct {
	*apitest.Cluster
	t      *testing.T
	keeper custodian.Keeper
	now    time.Time
	paid   []int64

	// serve replaces the node's handler, if it is set.
	serve func(node http.Handler, w http.ResponseWriter, r *http.Request)
}

func newScene(t *testing.T) *scene {
	s := &scene{Cluster: apitest.NewWithKeys(t, apitest.WithCustodians), t: t, now: time.Unix(1_800_000_000, 0)}
	node := api.New(s.Cluster, api.Config{History: s.History()})
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.serve != nil {
			s.serve(node, w, r)
		} else {
			node.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(srv.Close)
	pin := must(client.Meet(t.Context(), must(client.New(srv.URL, nil))))
	c, wallet := must(client.New(srv.URL, pin)), must(client.NewWallet(pin))
	c.KeepPayments(client.NewPayments(nil))
	s.Deposit(must(c.Open(t.Context(), wallet.SignerETH())).ID, "btc", ledger.PurposeSupply, 2e8)
	id := must(c.Open(t.Context(), wallet.SignerBTC())).ID
	s.Deposit(id, "usdt.eth", ledger.PurposeSupply, 12_000e6)
	s.Deposit(id, "btc", ledger.PurposeSupply, custodian.FeeReserveSats)
	s.Wait(0)
	s.keeper = custodian.Keeper{
		Client: c, Signer: wallet.SignerBTC(), Account: id, Records: filepath.Join(t.TempDir(), "wallet"), Pay: s.pay,
		Bitcoin: must(c.AssetNamed(t.Context(), "btc")), Now: func() time.Time { return s.now },
	}
	return s
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func (s *scene) pay(_ context.Context, to string, sats int64) error {
	if at, _ := s.View().AddressOf(s.keeper.Account, ledger.Bitcoin, ledger.PurposeRepay); to != at.Address {
		s.t.Errorf("the wallet was asked to pay %s, which is not the repay address %+v", to, at)
	}
	s.paid = append(s.paid, sats)
	return nil
}

// round runs a round on a copy of the keeper, so that every round is also a restart.
func (s *scene) round(kind, text string) {
	s.t.Helper()
	k := s.keeper
	if e, err := k.Round(s.t.Context()); err != nil || e.Kind != kind || !strings.Contains(e.Text, text) {
		s.t.Fatalf("the round reports %+v, %v; want %s with %q", e, err, kind, text)
	}
}

func (s *scene) account() *client.Account {
	return must(s.keeper.Client.Account(s.t.Context(), s.keeper.Account))
}

func (s *scene) keep() *scene {
	s.t.Helper()
	s.round(custodian.Taken, "sends a coin")
	s.round(custodian.Holding, "on its way")
	s.Settle()
	s.round(custodian.Holding, "earns the fee")
	return s
}

func (s *scene) recall() *scene {
	s.Params(func(p *ledger.Params) { p.CustodianShareBps = 0 })
	s.Wait(0)
	return s
}

func (s *scene) wantPayments(n int) {
	s.t.Helper()
	if len(s.paid) != n {
		s.t.Fatalf("the wallet was asked for %v, want %d payments", s.paid, n)
	}
}

func TestACoinIsTakenKeptAndReturnedOnce(t *testing.T) {
	s := newScene(t).keep()
	p := s.account().Placement
	if *p.HealthFactorShown < "1.5" || *p.HealthFactorShown > "1.6" {
		t.Errorf("the health factor is %s, want about 1.5", *p.HealthFactorShown)
	}
	s.wantPayments(0)
	s.recall().round(custodian.Returning, "has sent")
	s.round(custodian.Returning, "has sent")
	s.wantPayments(1)
	if left := must(strconv.ParseInt(p.Amount, 10, 64)) - s.paid[0]; left < 25_000 {
		t.Errorf("the coin leaves %d sat for the return's network fee", left)
	}
	s.now = s.now.Add(2 * time.Hour)
	s.round(custodian.Warning, "raise its network fee")
	s.Deposit(s.keeper.Account, "btc", ledger.PurposeRepay, uint64(s.paid[0]))
	s.round(custodian.Waiting, "have not voted")
	if s.wantPayments(1); s.account().HasDebt() {
		t.Errorf("debt remains: %+v", s.account().Health.Positions)
	}
}

func TestAnUnhealthyCoinIsReturned(t *testing.T) {
	s := newScene(t).keep()
	s.MoveBitcoinPrice(60_000)
	s.round(custodian.Holding, "earns the fee")
	s.MoveBitcoinPrice(65_000)
	s.round(custodian.Returning, "has sent")
	s.wantPayments(1)
}

func TestNothingIsSentDuringAHalt(t *testing.T) {
	s := newScene(t).keep().recall()
	s.Stop("btc", ledger.FlagHalt)
	s.round(custodian.Warning, "halted")
	s.wantPayments(0)
}

func TestARequestWhoseAnswerIsLostTakesOneCoin(t *testing.T) {
	s := newScene(t)
	ctx, kill := context.WithCancel(t.Context())
	s.serve = func(node http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost || r.URL.Path != "/v1/requests" {
			node.ServeHTTP(w, r)
			return
		}
		node.ServeHTTP(httptest.NewRecorder(), r)
		kill()
		panic(http.ErrAbortHandler)
	}
	if e, err := s.keeper.Round(ctx); err == nil {
		t.Fatalf("the round has succeeded without an answer: %+v", e)
	}
	s.round(custodian.Holding, "on its way")
	if n := s.account().Outflows; n != 1 {
		t.Errorf("the account has %d payouts", n)
	}
}

func TestAReturnWithAnUnknownResultIsNotRepeated(t *testing.T) {
	for name, pay := range map[string]func(context.Context, string, int64) error{
		"killed": func(context.Context, string, int64) error { panic("killed") },
		"failed": func(context.Context, string, int64) error { return errors.New("no connection") },
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t).keep().recall()
			func() {
				defer func() { _ = recover() }()
				k := s.keeper
				k.Pay = pay
				if e, _ := k.Round(t.Context()); e.Kind != custodian.Warning {
					t.Errorf("a failed payment gives %+v", e)
				}
			}()
			s.round(custodian.Warning, "you must return the coin yourself")
			s.wantPayments(0)

			if err := os.Remove(must(filepath.Glob(s.keeper.Records + ".return-*"))[0]); err != nil { // The warning suggests this.
				t.Fatal(err)
			}
			s.round(custodian.Returning, "has sent")
			s.wantPayments(1)
		})
	}
}

func TestNothingIsSentWithoutARecordOrToAFalseAddress(t *testing.T) {
	s := newScene(t).keep().recall()
	k := s.keeper
	k.Records = filepath.Join(os.DevNull, "wallet")
	if e, err := k.Round(t.Context()); err == nil {
		t.Errorf("without a record: %+v", e)
	}

	repay, _ := s.View().AddressOf(k.Account, ledger.Bitcoin, ledger.PurposeRepay)
	other, _ := s.View().AddressOf(k.Account, ledger.Bitcoin, ledger.PurposeSupply)
	s.serve = func(node http.Handler, w http.ResponseWriter, r *http.Request) {
		honest := httptest.NewRecorder()
		node.ServeHTTP(honest, r)
		w.Header().Set("Content-Type", honest.Header().Get("Content-Type"))
		w.WriteHeader(honest.Code)
		_, _ = strings.NewReplacer(repay.Address, other.Address).WriteString(w, honest.Body.String())
	}
	if e, err := s.keeper.Round(t.Context()); err == nil {
		t.Errorf("with a false address: %+v", e)
	}
	s.wantPayments(0)
}

func TestTheNextCoinNeedsANewSupplyForFees(t *testing.T) {
	s := newScene(t)
	s.keeper.MaxSats = 2_000_000
	s.keep().SpendPlacement(s.keeper.Account)
	s.round(custodian.Returning, "has sent")
	s.Deposit(s.keeper.Account, "btc", ledger.PurposeRepay, uint64(s.paid[0]))
	s.round(custodian.Warning, "for network fees")
	s.Deposit(s.keeper.Account, "btc", ledger.PurposeSupply, custodian.FeeReserveSats)
	s.Wait(0)
	s.keep().recall().round(custodian.Returning, "has sent")
	if s.wantPayments(2); s.paid[1] > s.keeper.MaxSats {
		t.Errorf("the second coin needed %d sat, which is more than the limit", s.paid[1])
	}
}
