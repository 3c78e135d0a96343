package custodian_test

import (
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/internal/custodian"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
)

// next runs a round, whatever its outcome.
func (s *scene) next() custodian.Event {
	k := s.keeper
	return must(k.Round(s.t.Context()))
}

// withModelRates restores the default return time, and gives the pool the model's steep slope.
func (s *scene) withModelRates() *scene {
	s.Params(func(p *ledger.Params) { p.CustodianReturnSeconds = nil })
	s.Pass(ledger.Proposal{Kind: ledger.ProposeSet, Changes: []ledger.Change{{Pool: "btc", Name: "s2", Value: "30000"}}})
	s.Wait(0)
	return s
}

// drain has a new account borrow all of the pool's bitcoin, and returns its ID.
func (s *scene) drain() string {
	c, borrower, id := s.depositor(100_000)
	s.Deposit(id, "usdt.eth", ledger.PurposeSupply, 500_000e6)
	s.Wait(0)
	cash := must(c.Pool(s.t.Context(), "btc")).Cash
	must(c.Borrow(s.t.Context(), borrower, id, client.Payout{Pool: "btc", Amount: cash, To: borrower.ID().String()}))
	s.Settle()
	s.Wait(0)
	return id
}

func TestACoinIsReturnedAfterTheBorrowIndexHasDoubled(t *testing.T) {
	s := newScene(t).withModelRates()
	borrower := s.drain()
	s.Wait(90 * 24 * time.Hour) // Ten years at 7% have the same effect.
	s.Deposit(borrower, "btc", ledger.PurposeRepay, 5e8)
	s.Wait(0)
	s.Deposit(s.keeper.Account, "btc", ledger.PurposeSupply, 1_000)
	s.Wait(0)
	s.keep().recall()
	if e := s.next(); len(s.paid) != 1 {
		pool, _ := s.View().Pools.Get("btc")
		t.Errorf("at the borrow index %s, the daemon takes a coin and does not return it: %s", pool.BorrowIndex, e.Text)
	}
}

// The daemon is stopped after it has paid. Later, its operator takes a coin by hand and starts it again.
func TestTheRecordOfAnEarlierReturnDoesNotBlockTheNextCoin(t *testing.T) {
	s := newScene(t).keep()
	s.SpendPlacement(s.keeper.Account)
	s.round(custodian.Returning, "has sent")
	s.Deposit(s.keeper.Account, "btc", ledger.PurposeRepay, uint64(s.paid[0]))
	s.now = s.now.Add(30 * 24 * time.Hour)
	s.Wait(0)

	s.takeByHand(5_000_000)
	if e := s.next(); e.Kind != custodian.Holding {
		t.Errorf("about a coin that is %s, the daemon says: %s", s.placement().Phase, e.Text)
	}
	s.recall().next()
	s.wantPayments(2)
}

func TestTheQuoteOfANodeDoesNotChangeThePayment(t *testing.T) {
	s := newScene(t).keep().recall()
	s.rewrite(func(a *client.Account) {
		for _, at := range a.Health.Positions {
			if at.Repayment != nil {
				at.Repayment.Amount = "1000"
			}
		}
	})
	s.next()
	s.Deposit(s.keeper.Account, "btc", ledger.PurposeRepay, uint64(s.paid[0]))
	if p := s.placement(); p.Phase != "" {
		t.Errorf("a payment of %d sat leaves %+v", s.paid[0], p)
	}
}

// The debt bears interest during a halt, and can outgrow the coin.
func TestAReturnThatDoesNotSufficeCausesAWarning(t *testing.T) {
	s := newScene(t).withModelRates().keep()
	s.drain()
	s.Stop("", ledger.FlagHalt)
	s.Wait(7 * 24 * time.Hour)
	s.Pass(ledger.Proposal{Kind: ledger.ProposeLift, Flag: ledger.FlagHalt, Halt: s.View().HaltCause("")})
	s.round(custodian.Warning, "has outgrown the coin")
	s.Deposit(s.keeper.Account, "btc", ledger.PurposeRepay, uint64(s.paid[0]))
	s.now = s.now.Add(61 * time.Minute)
	s.round(custodian.Warning, "has not ended the placement")
}

func TestACustodianInDefaultIsNotToldToAddCollateral(t *testing.T) {
	s := newScene(t).keep()
	for s.recall(); s.placement().Phase == ledger.PlacementDue; {
		s.Wait(time.Minute)
	}
	s.Stop("", ledger.FlagHalt)
	if e := s.next(); strings.Contains(e.Text, "Add collateral") {
		t.Errorf("no collateral cures a default, but the daemon says: %s", e.Text)
	}
}
