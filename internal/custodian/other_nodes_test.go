package custodian_test

import (
	"context"
	"net/http"
	"net/http/httptest"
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

// withOtherNodes gives the daemon the two further honest nodes that the manual asks for.
func (s *scene) withOtherNodes() *scene {
	for range 2 {
		srv := httptest.NewServer(api.New(s.Cluster, api.Config{History: s.History()}))
		s.t.Cleanup(srv.Close)
		s.keeper.Others = append(s.keeper.Others, must(client.New(srv.URL, s.keeper.Client.Pin())))
	}
	return s
}

func TestTheCoinIsReturnedWhileTheFirstNodeIsDown(t *testing.T) {
	s := newScene(t).keep().withOtherNodes().recall()
	stale := api.New(cutOff{s.Cluster, s.View()}, api.Config{History: s.History()})
	s.serve = func(_ http.Handler, w http.ResponseWriter, r *http.Request) { stale.ServeHTTP(w, r) }
	var err error
	for s.placement().Phase == ledger.PlacementDue && len(s.paid) == 0 {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		_, err = s.keeper.Round(ctx)
		cancel()
		s.Wait(4 * time.Minute)
	}
	if len(s.paid) == 0 {
		t.Errorf("two nodes confirm the recall, but nothing was paid, and the placement is %s: %v", s.placement().Phase, err)
	}
}

func TestOneOfThreeNodesCannotInventALowHealthFactor(t *testing.T) {
	s := newScene(t).keep().withOtherNodes()
	s.rewrite(func(a *client.Account) { a.Placement.HealthFactor = new("1100000000000000000") })
	if e, _ := s.keeper.Round(t.Context()); len(s.paid) > 0 {
		t.Errorf("a healthy coin that is %s was returned: %s", s.placement().Phase, e.Text)
	}
}

func TestOneOfThreeNodesCannotHideALowHealthFactor(t *testing.T) {
	s := newScene(t).keep().withOtherNodes()
	s.rewrite(func(a *client.Account) { a.Placement.HealthFactor = nil })
	for _, usd := range []uint64{57_000, 65_000, 70_000, 77_000} {
		s.MoveBitcoinPrice(usd)
	}
	if e, err := s.keeper.Round(t.Context()); err == nil && e.Kind == custodian.Holding {
		t.Errorf("at a health factor of %s, the daemon says: %s", *s.account().Placement.HealthFactorShown, e.Text)
	}
}

// The daemon knows that it has not paid, and three nodes confirm that the placement goes on.
func TestAPendingReturnThatIsNeverCreditedCausesAWarning(t *testing.T) {
	s := newScene(t).keep().withOtherNodes().recall()
	s.rewrite(func(a *client.Account) {
		for _, at := range a.Health.Positions {
			if at.Repayment != nil {
				at.Repayment.Incoming = a.Placement.Owed
			}
		}
	})
	var last custodian.Event
	for range 30 {
		if last = s.next(); last.Kind != custodian.Returning || len(s.paid) > 0 {
			return
		}
		s.Wait(5 * time.Minute)
		s.now = s.now.Add(5 * time.Minute)
	}
	t.Errorf("after two hours, the placement is %s and nothing was paid, but the daemon says %s: %s", last.Placement.Phase, last.Kind, last.Text)
}

// replaying is a faulty node that presents an old state as current.
type replaying struct {
	*apitest.Cluster
	last *ledger.State
}

func (n replaying) View() *ledger.State { return n.last }

func (n replaying) ReadIndex(context.Context) (uint64, error) { return n.last.Height, nil }

func TestOneOfThreeNodesCannotHaveTheCoinSentToARetiredKey(t *testing.T) {
	s := newScene(t).keep().withOtherNodes()
	s.SpendPlacement(s.keeper.Account)
	old := api.New(replaying{s.Cluster, s.View()}, api.Config{History: s.History()})
	retired, _ := s.View().AddressOf(s.keeper.Account, ledger.Bitcoin, ledger.PurposeRepay)
	s.Rekey()
	for range 3 {
		s.Wait(0)
	}
	current, _ := s.View().AddressOf(s.keeper.Account, ledger.Bitcoin, ledger.PurposeRepay)
	if current.Address == retired.Address || current.Address == "" {
		t.Fatalf("the repay address is %+v after the rotation", current)
	}
	s.serve = func(_ http.Handler, w http.ResponseWriter, r *http.Request) { old.ServeHTTP(w, r) }
	s.keeper.Pay = func(_ context.Context, to string, sats int64) error {
		if to == retired.Address {
			t.Errorf("%d sat go to the retired address %s, although two nodes name %s", sats, to, current.Address)
		}
		return nil
	}
	s.round(custodian.Returning, current.Address)
}

// takeByHand is coffer custodian take.
func (s *scene) takeByHand(sats int64) {
	k := s.keeper
	coin := client.Payout{Pool: "btc", Amount: strconv.FormatInt(sats, 10), To: k.Signer.ID().String()}
	must(k.Client.Submit(s.t.Context(), k.Signer, must(k.Client.PreparePayout(s.t.Context(), address.ActionTakeCustody, k.Signer.ID(), k.Account, coin))))
	s.Settle()
}

// An operator who wants a smaller coin next time restarts the daemon with a lower limit.
func TestACoinThatTheDaemonWillNotReturnCausesAWarningBeforeItsRecall(t *testing.T) {
	s := newScene(t)
	s.takeByHand(10_000_000)
	s.keeper.MaxSats = 5_000_000
	before := s.next()
	if after := s.recall().next(); len(s.paid) == 0 && before.Kind != custodian.Warning {
		t.Errorf("the daemon says %q until the recall, and then %q", before.Text, after.Text)
	}
}

// One member withholds its signature of the key notice, so the daemon cannot verify its repay address.
func TestNoCoinIsTakenOrKeptQuietlyWithoutAVerifiedRepayAddress(t *testing.T) {
	s := newScene(t).withOtherNodes()
	s.RekeyUnannounced()
	for i := range 3 {
		s.SignKeyNotice(i)
	}
	for range 6 {
		s.Wait(0)
		s.Mine(ledger.Bitcoin, 6)
		s.Settle()
	}
	for _, want := range []string{custodian.Taken, custodian.Holding} {
		if e, err := s.keeper.Round(t.Context()); err != nil || e.Kind == custodian.Warning {
			t.Log(e.Text, err)
			return
		} else if e.Kind != want {
			t.Fatalf("the round reports %+v", e)
		}
		s.Settle()
	}
	var err error
	for s.recall(); s.placement().Phase == ledger.PlacementDue && len(s.paid) == 0; s.Wait(4 * time.Minute) {
		_, err = s.keeper.Round(t.Context())
	}
	if len(s.paid) == 0 {
		t.Errorf("the daemon has taken and kept a coin without a warning, and is now %s: %v", s.placement().Phase, err)
	}
}
