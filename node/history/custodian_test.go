package history

import (
	"encoding/hex"
	"fmt"
	"maps"
	"math/big"
	"testing"

	"github.com/coffer-network/coffer/internal/ledgerdriver"
	"github.com/coffer-network/coffer/internal/testsig"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// custodianRun records the history of a cluster, from a replica that follows its log.
type custodianRun struct {
	*plantest.Cluster
	replica *ledger.State
	store   *Store
}

// totals are signed base units under names such as "btc debt interest".
type totals map[string]int64

func (t totals) add(asset string, debt bool, what string, n *big.Int) {
	name := fmt.Sprint(asset, map[bool]string{false: " supply ", true: " debt "}[debt], what)
	if t[name] += n.Int64(); t[name] == 0 {
		delete(t, name)
	}
}

// pass lets time go by at constant prices.
func (r *custodianRun) pass(minutes int) {
	for range 4 * minutes {
		r.Tick(15_000)
		r.All(ledger.KindPrice, ledgerdriver.Prices(r.State, r.State.Time()/15, map[string]uint64{"btc": 50_000, "usdt.eth": 1}))
		r.All(ledger.KindFee, []ledger.FeeReport{{Chain: ledger.Bitcoin, Rate: 2_000}, {Chain: ledger.Ethereum, Rate: plantest.Gwei, Tip: plantest.Gwei}})
	}
}

// read returns an account's movements by kind, and its summary by cause. Both must explain all of its balances.
func (r *custodianRun) read(id ledger.AccountID) (kinds, causes totals, ending Cause) {
	r.T.Helper()
	recorder := NewRecorder(r.replica.Frozen())
	for _, raw := range r.Log[r.replica.Height:] {
		r.store.Applied(recorder.Record(r.replica, r.replica.ExecuteWith(raw, testsig.Verdicts{})))
	}
	v, kinds, causes := r.State.Frozen(), totals{}, totals{}
	balances, stated, summed := totals{}, totals{}, totals{}
	positions, _ := v.PositionOf(id)
	for _, p := range positions {
		balances.add(p.Pool, false, "", number(p.Supplied.String()))
		balances.add(p.Pool, true, "", negated(number(p.Owed.String())))
	}
	err := r.store.Statement(r.T.Context(), v, id, 0, func(step Step) bool {
		for _, m := range step.Movements {
			kind := m.Kind
			switch kind {
			case "":
				kind = step.Entries[m.Entry].Event.Name
			case KindInterest, KindAccruedInterest, KindRounding:
				kind = KindInterest
			case KindOpeningBalance, KindAdjustment, ledger.EventPlacement, ledger.EventCustodianFee:
				r.T.Errorf("no event states the movement %+v", m)
			}
			kinds.add(m.Asset, m.Balance == Debt, kind, m.Amount)
			stated.add(m.Asset, m.Balance == Debt, "", m.Amount)
		}
		return true
	})
	if err != nil {
		r.T.Fatal(err)
	}
	sum, err := r.store.Summary(r.T.Context(), v, id)
	if err != nil {
		r.T.Fatal(err)
	}
	for side, changes := range sum.Changes {
		for cause, n := range changes {
			if causes.add(side.Asset, side.Debt, string(cause), n); side.Debt {
				n = negated(n)
			}
			summed.add(side.Asset, side.Debt, "", n)
		}
	}
	if !maps.Equal(stated, balances) || !maps.Equal(summed, balances) || !sum.Complete {
		r.T.Errorf("the balances are %v, the statement has %v, and the summary %v (complete: %t)", balances, kinds, causes, sum.Complete)
	}
	return kinds, causes, sum.Ending
}

// One custodian defaults, and the liquidation gives the treasury the means to pay the other, who then returns the coin.
func TestHistoryOfCustodiansAddsUp(t *testing.T) {
	const coin = 10_000_000
	r := &custodianRun{Cluster: plantest.Running(t, plantest.WithCustodians), replica: plantest.New(t, plantest.WithCustodians).State, store: Open(Config{})}
	defer r.store.Close()
	want := func(what string, in totals, name string, least, most int64) {
		t.Helper()
		if n := in[name]; n < least || n > most {
			t.Errorf("%s: %s is %d, want %d to %d, in %v", what, name, n, least, most, in)
		}
	}
	spend := func(id ledger.AccountID) {
		r.All(ledger.KindPlacementSpent, ledger.PlacementSpent{Account: id, Outpoint: r.Placement(id, ledger.PlacementKept).Outpoint})
	}
	lender := plantest.WalletOf(t, plantest.LenderSeed)
	r.FundFloats()
	r.All(ledger.KindInflow, r.Inflow(r.Open(lender), "btc", "100000000", "b"))
	r.Mine()
	thief, payout := r.TakeCustody(plantest.WalletOf(t, 3))
	r.SettleBitcoin(payout)
	honest, payout := r.TakeCustody(plantest.WalletOf(t, 4))
	spend(thief)

	r.pass(8)
	r.Placement(honest, ledger.PlacementSending)
	kinds, causes, _ := r.read(honest)
	want("SENDING", kinds, "btc debt pending-payout", -coin, -coin)
	want("SENDING", causes, "btc debt interest", 3, 6) // 3.5% a year

	r.SettleBitcoin(r.Batch(payout.ID))
	_, causes, _ = r.read(honest)
	interest := causes["btc debt interest"]
	r.pass(8)
	r.Placement(thief, ledger.PlacementDefaulted)
	borrower, _ := hex.DecodeString(thief)
	g := r.State.Grammar()
	r.Ask(lender, address.Command{
		Action: address.ActionLiquidate, Amount: g.MaxAmount("btc"), Pool: "btc", CollateralPool: "usdt.eth", Borrower: [16]byte(borrower), MaxFee: g.Amount("usdt.eth", "0"),
	})
	_, causes, ending := r.read(thief)
	want("after the default", causes, "btc debt liquidated", -coin-15, -coin-8)
	want("after the default", causes, "usdt.eth supply liquidated", -5_250_010_000, -5_250_000_000)
	if ending != CauseLiquidated {
		t.Errorf("the default ends as %q", ending)
	}

	for range ledger.PlacementFeeBlocks / 12 {
		r.Mine()
	}
	r.pass(1)
	const fee = 68_493 // 0.5% a year of $5,000 for a day
	kinds, causes, _ = r.read(honest)
	want("KEPT", causes, "btc debt interest", interest, interest)
	want("KEPT", kinds, "usdt.eth supply custodian-fee", fee, fee)
	want("KEPT", causes, "usdt.eth supply custodian-fee", fee, fee)

	spend(honest)
	r.pass(8)
	r.Placement(honest, ledger.PlacementDue)
	_, causes, _ = r.read(honest)
	want("DUE", causes, "btc debt interest", interest+3, interest+6)

	returned := r.Inflow(honest, "btc", "10100000", "b")
	to, _ := r.State.AddressOf(honest, ledger.Bitcoin, ledger.PurposeRepay)
	returned.Address = to.Address
	r.All(ledger.KindInflow, returned)
	r.Mine()
	_, causes, ending = r.read(honest)
	owed := coin + causes["btc debt interest"]
	want("after the return", causes, "btc debt repaid", -owed, -owed)
	if ending != CauseRepaid {
		t.Errorf("the return ends as %q", ending)
	}
}
