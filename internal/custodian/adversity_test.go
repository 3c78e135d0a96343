package custodian_test

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/coffer-network/coffer/internal/custodian"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// cutOff is an honest node that has lost its peers. It keeps its last state, and admits that it is not ready.
type cutOff struct {
	*apitest.Cluster
	last *ledger.State
}

func (n cutOff) View() *ledger.State { return n.last }

func (cutOff) ReadIndex(context.Context) (uint64, error) { return 0, errors.New("no leader") }

func (n cutOff) Status() api.NodeStatus {
	status := n.Cluster.Status()
	status.Leader, status.NotReady = "", []string{"no leader is known"}
	return status
}

func (s *scene) placement() ledger.Placement {
	p, _ := s.View().Placements.Get(s.keeper.Account)
	return p
}

// depositor opens an account that supplies bitcoin, and returns a client of its own.
func (s *scene) depositor(sats uint64) (*client.Client, client.Signer, string) {
	srv := httptest.NewServer(api.New(s.Cluster, api.Config{History: s.History()}))
	s.t.Cleanup(srv.Close)
	c := must(client.New(srv.URL, s.keeper.Client.Pin()))
	c.KeepPayments(client.NewPayments(nil))
	signer := must(client.NewWallet(c.Pin())).SignerBTC()
	id := must(c.Open(s.t.Context(), signer)).ID
	s.Deposit(id, "btc", ledger.PurposeSupply, sats)
	s.Wait(0)
	return c, signer, id
}

func TestANodeThatStandsStillDoesNotHideARecall(t *testing.T) {
	s := newScene(t).keep()
	stale := api.New(cutOff{s.Cluster, s.View()}, api.Config{History: s.History()})
	s.serve = func(_ http.Handler, w http.ResponseWriter, r *http.Request) { stale.ServeHTTP(w, r) }
	s.now = time.UnixMilli(int64(s.View().Millis))
	s.recall()
	var last custodian.Event
	for s.placement().Phase == ledger.PlacementDue {
		s.Wait(45 * time.Second)
		s.now = time.UnixMilli(int64(s.View().Millis))
		var err error
		if last, err = s.keeper.Round(t.Context()); err != nil || last.Kind != custodian.Holding {
			return
		}
	}
	t.Errorf("the placement is %s, and the daemon has never warned. It says %q", s.placement().Phase, last.Text)
}

// rewrite has the node change its answers about the account.
func (s *scene) rewrite(change func(*client.Account)) {
	s.serve = func(node http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/accounts/"+s.keeper.Account {
			node.ServeHTTP(w, r)
			return
		}
		honest := httptest.NewRecorder()
		node.ServeHTTP(honest, r)
		var a client.Account
		if err := json.Unmarshal(honest.Body.Bytes(), &a); err != nil {
			s.t.Error(err)
		}
		change(&a)
		w.Header().Set("Content-Type", honest.Header().Get("Content-Type"))
		_ = json.NewEncoder(w).Encode(a)
	}
}

func TestOtherNodesExposeALieAboutTheCoin(t *testing.T) {
	s := newScene(t).keep()
	honest := httptest.NewServer(api.New(s.Cluster, api.Config{History: s.History()}))
	t.Cleanup(honest.Close)
	s.keeper.Others = []*client.Client{must(client.New(honest.URL, s.keeper.Client.Pin()))}
	s.round(custodian.Holding, "earns the fee")
	s.recall()
	for name, lie := range map[string]func(*client.Account){
		"no recall":      func(a *client.Account) { a.Placement.Phase = client.PlacementKept },
		"no coin":        func(a *client.Account) { a.Placement = nil },
		"a halt":         func(a *client.Account) { a.Placement.ReturnsHalted = true },
		"a smaller coin": func(a *client.Account) { a.Placement.Amount = "200000" },
		"another coin":   func(a *client.Account) { a.Placement.Outflow++ },
	} {
		s.rewrite(lie)
		if e, err := s.keeper.Round(t.Context()); !errors.Is(err, client.ErrNodesDisagree) {
			t.Errorf("%s: %+v, %v", name, e, err)
		}
	}
	s.wantPayments(0)
	s.serve = nil
	s.round(custodian.Returning, "has sent")
}

func TestTheWalletPaysNoMoreThanTheLimit(t *testing.T) {
	s := newScene(t)
	s.keeper.MaxSats = 10_000_000
	s.keep().recall().rewrite(func(a *client.Account) { a.Placement.Amount = "500000000" })
	s.round(custodian.Warning, "larger than the limit")
	s.wantPayments(0)
}

// The daemon and the manual tell a custodian to send nothing during a halt, so the halt must not cost their collateral.
func TestACustodianWhoWaitsForAHaltIsNotLiquidated(t *testing.T) {
	s := newScene(t).keep()
	c, liquidator, id := s.depositor(30_000_000)
	s.Stop("", ledger.FlagHalt)
	for _, usd := range []uint64{57_000, 65_000, 70_000, 77_000} {
		s.MoveBitcoinPrice(usd)
		s.Say(ledger.KindFee, []ledger.FeeReport{{Chain: "btc", Rate: 1_000}, {Chain: "eth", Rate: 1e9, Tip: 1e9}})
	}
	s.round(custodian.Warning, "Add collateral")
	g := must(c.Grammar(t.Context()))
	liquidation := must(c.Prepare(t.Context(), address.Command{
		Action: address.ActionLiquidate, Signer: liquidator.ID(), Account: must(client.ParseAccount(id)),
		Borrower: must(client.ParseAccount(s.keeper.Account)), Pool: "btc", Amount: g.MaxAmount("btc"),
		CollateralPool: "usdt.eth", MaxFee: g.Amount("usdt.eth", "0"),
	}))
	before := s.account().Placement.CollateralValue
	if _, err := c.Submit(t.Context(), liquidator, liquidation); !client.IsCode(err, "GRACE") {
		t.Errorf("a liquidation during the halt gives %v, and the collateral goes from %s to %s", err, before, s.account().Placement.CollateralValue)
	}
}

// The manual recommends a wallet that makes no other payments, so it holds only the coin.
func TestTheDaemonAsksForNoMoreThanTheCoin(t *testing.T) {
	s := newScene(t)
	s.Params(func(p *ledger.Params) { p.CustodianReturnSeconds = nil })
	s.Pass(ledger.Proposal{Kind: ledger.ProposeSet, Text: "The model's slope", Changes: []ledger.Change{{Pool: "btc", Name: "s2", Value: "30000"}}})
	s.Wait(0)
	s.keep()
	coin := int64(s.placement().Sats)
	c, borrower, id := s.depositor(100_000)
	s.Deposit(id, "usdt.eth", ledger.PurposeSupply, 200_000e6)
	s.Wait(0)
	cash := must(c.Pool(t.Context(), "btc")).Cash
	must(c.Borrow(t.Context(), borrower, id, client.Payout{Pool: "btc", Amount: cash, To: borrower.ID().String()}))
	s.Settle()
	s.Wait(0)
	s.Wait(36 * time.Hour) // The daemon's machine or its node is down.
	if p := s.placement(); p.Phase != ledger.PlacementDue {
		t.Fatalf("the placement is %+v", p)
	}
	s.keeper.Pay = func(ctx context.Context, to string, sats int64) error {
		if sats >= coin {
			return errors.New("the wallet has less than " + strconv.FormatInt(sats, 10) + " sat")
		}
		return s.pay(ctx, to, sats)
	}
	s.round(custodian.Returning, "has sent")
	s.Deposit(s.keeper.Account, "btc", ledger.PurposeRepay, uint64(s.paid[0]))
	s.round(custodian.Warning, "coffer repay") // The placement has ended.
}

// A record that cannot be written stops the return, so the daemon must find that out before it takes a coin.
func TestNoCoinIsTakenIfItsReturnCannotBeRecorded(t *testing.T) {
	s := newScene(t)
	unmounted := filepath.Join(t.TempDir(), "records") // Like a read-only directory, but also for root.
	if err := os.Symlink(filepath.Join(t.TempDir(), "absent"), unmounted); err != nil {
		t.Fatal(err)
	}
	s.keeper.Records = filepath.Join(unmounted, "wallet")
	if e, err := s.keeper.Round(t.Context()); err == nil || s.View().Placements.Len() > 0 {
		t.Errorf("the daemon has taken a coin that it cannot return: %+v, %v", e, err)
	}
}
