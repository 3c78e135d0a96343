package history

import (
	"encoding/json"
	"maps"
	"math/big"
	"slices"

	"github.com/coffer-network/coffer/ledger"
)

// Movement is a change of one balance of an account.
type Movement struct {
	// Kind names a movement that is not the amount of an entry. It is one of the constants
	// below, or the name of the event that caused it.
	Kind    string
	Entry   int // if Kind is empty: index of the record's entry whose amount moved
	Asset   string
	Balance Balance
	Amount  *big.Int // base units; positive if the account gains
	Price   string   // USD · 10⁸ per whole token; empty if unknown
	Outflow uint64
}

// Kinds of movements that have no event of their own.
const (
	KindInterest           = "interest"
	KindRounding           = "rounding"
	KindSeized             = "collateral-seized"
	KindLiquidationPayment = "liquidation-payment"
	KindRefundAdjustment   = "refund-adjustment" // the fee of a payout that failed, or interest that was waived or earned in the queue
	KindSocialisedLoss     = "socialised-loss"
	KindAdjustment         = "adjustment" // no event explains it

	// These three are computed for each reading, and differ in the next one.
	KindAccruedInterest = "accrued-interest"
	KindPendingPayout   = "pending-payout"
	KindOpeningBalance  = "opening-balance"
)

// payoutBalance is the balance that a payout is debited from, by its kind.
var payoutBalance = map[string]Balance{
	ledger.OutflowWithdraw.String(): Supplied, ledger.OutflowBorrow.String(): Debt, ledger.OutflowRefund.String(): Suspense,
}

// attribution divides what one command did to an account's holdings into movements. Events state
// the exact amounts of those that it knows. The remainder is named after the closest other event,
// so a new kind of event needs no code here.
type attribution struct {
	record    Record
	account   ledger.AccountID
	left      tally        // the change that no movement accounts for yet
	explained map[int]bool // entries whose amount is accounted for
	out       []Movement
}

// movements returns an account's movements in one command, oldest first. A record that is not Tracked has
// only those that its events state.
func (r Record) movements(account ledger.AccountID) []Movement {
	a := &attribution{record: r, account: account, left: tally{}, explained: map[int]bool{}}
	for _, h := range r.Holdings {
		if h.Account == account {
			a.left[h.Asset] = h.value(h.After).minus(h.value(h.Before))
		}
	}
	// Deposits come last: what the other events leave shows which balances they changed.
	for _, step := range []func(int, Entry) bool{a.payout, a.event, a.deposit} {
		for i, e := range r.Entries {
			if e.Event.Account == account && step(i, e) {
				a.explained[i] = true
			}
		}
	}
	if r.Tracked {
		a.remainder()
	}
	return a.out
}

// payout accounts for the events of a payout. The ledger debits a payout when it accepts it, but
// it is a movement only once it is paid. One that is refunded leaves only what it cost.
func (a *attribution) payout(i int, e Entry) bool {
	balance, ok := payoutBalance[e.Kind]
	switch {
	case !ok:
		return false
	case e.Event.Name == "outflow":
		a.left.of(e.Event.Asset).add(balance, number(e.Event.Amount))
		return true
	case e.isState(ledger.Refunded):
		a.left.of(e.Event.Asset).sub(balance, number(e.Gross))
		a.book(Movement{Kind: KindSocialisedLoss, Asset: e.Event.Asset, Amount: negated(number(e.Loss)), Outflow: e.Event.Outflow})
	case e.isState(ledger.Paid):
		a.out = append(a.out, Movement{Entry: i, Asset: e.Event.Asset, Balance: balance, Amount: negated(number(e.Gross))})
		return true
	}
	return false
}

func (e Entry) isState(state ledger.OutflowState) bool {
	return e.Event.Name == "outflow-state" && e.Event.Note == state.String()
}

// event accounts for the events that state an amount and its balance.
func (a *attribution) event(i int, e Entry) bool {
	amount := number(e.Event.Amount)
	switch e.Event.Name {
	case "repaid-from-supply":
		// The event also tells a bond's owner that the bond has paid its own debt.
		if !a.record.Tracked || a.left.of(e.Event.Asset)[Debt].Sign() > 0 {
			a.spread(i, negated(amount), Supplied)
			a.spread(i, amount, Debt)
		}
	case "covered", "bond-locked", ledger.EventClaimSettled, ledger.EventFloatRefilled, ledger.EventCoveredBySupply:
		a.spread(i, negated(amount), Supplied)
	case ledger.EventTreasuryPaid, ledger.EventTokensBought, ledger.EventCustodianFee:
		a.spread(i, amount, Supplied)
	case "bond-released", "bond-deposit-forwarded", ledger.EventEscrowRefunded:
		a.spread(i, amount, Suspense, Supplied)
	case ledger.EventSuspenseApplied:
		to := Supplied
		if e.Event.Note == "repay" {
			to = Debt
		}
		a.spread(i, negated(amount), Suspense)
		a.spread(i, amount, to)
	case ledger.EventOfferFilled, ledger.EventRemainderSettled:
		f, err := ledger.ParseOfferFill(e.Event.Note)
		if err != nil {
			return false
		}
		if f.Borrower == a.account {
			a.spread(i, amount, Debt)
			a.book(Movement{Kind: e.Event.Name, Asset: f.CollPool, Amount: negated(number(f.Sold.String()))})
		} else {
			a.book(Movement{Kind: e.Event.Name, Asset: f.DebtPool, Amount: negated(number(f.Repaid.String()))})
			a.spread(i, amount, Supplied)
		}
	case ledger.EventReturnRequested, ledger.EventEscrowSeizes:
		a.spread(i, negated(amount), Suspense, Supplied)
	case ledger.EventPayoutDebited:
		a.spread(i, negated(amount), Suspense, Supplied, Debt)
	case ledger.EventWrittenOff, ledger.EventEscrowSeized:
		a.spread(i, amount, Debt)
	case ledger.EventLossRecovered:
		from := Supplied
		if e.Event.Note == ledger.RecoveredSuspense {
			from = Suspense
		}
		a.spread(i, negated(amount), from)
	case ledger.EventReinstated, ledger.EventClaimOverpaid, ledger.EventEscrowUndone, ledger.EventCoveredByDebt:
		a.spread(i, negated(amount), Debt)
	case ledger.EventLiquidated:
		l := a.record.Liquidation()
		a.spread(i, amount, Debt)
		a.book(Movement{Kind: KindSeized, Asset: l.CollPool, Amount: negated(number(l.Seizure.Seized.String())), Price: legPrice(l, l.CollPool)})
		for _, b := range l.BadDebt {
			a.book(Movement{Kind: ledger.EventWrittenOff, Asset: b.Pool, Balance: Debt, Amount: number(b.Debt.String()), Price: legPrice(l, b.Pool)})
		}
	case ledger.EventLiquidates:
		l := a.record.Liquidation()
		suspended := number(l.FromSuspended.String())
		supplied := new(big.Int).Sub(number(l.Seizure.Repaid.String()), suspended)
		a.book(Movement{Kind: KindLiquidationPayment, Asset: l.DebtPool, Amount: negated(supplied), Price: legPrice(l, l.DebtPool)})
		a.book(Movement{Kind: KindLiquidationPayment, Asset: l.DebtPool, Balance: Suspense, Amount: negated(suspended), Price: legPrice(l, l.DebtPool)})
		a.spread(i, amount, Supplied)
	case ledger.EventEscrowOpened, ledger.EventEscrowCoin, ledger.EventEscrowCoinGone, ledger.EventEscrowGranted,
		ledger.EventEscrowPermitted, ledger.EventEscrowCollected: // An escrow's coins are in no balance, and its loan has a payout.
	case ledger.EventPlacement: // Its amount is the debt, which does not change.
	default:
		return false
	}
	return true
}

// deposit accounts for the events of a deposit, which do not say which balances it changed.
func (a *attribution) deposit(i int, e Entry) bool {
	amount := number(e.Event.Amount)
	switch e.Event.Name {
	case "credited":
		switch {
		case e.Event.Note != e.Inflow+" ": // a reason follows
			a.spread(i, amount, Suspense, Debt, Suspense)
		case e.Kind == "repay" && !a.record.Tracked:
			a.spread(i, amount, Debt)
		default:
			a.spread(i, amount, Debt, Supplied)
		}
	case "suspended":
		a.spread(i, amount, Suspense)
	case "reversed":
		a.spread(i, negated(amount), Suspense, Debt, Supplied)
	default:
		return false
	}
	return true
}

// Liquidation is the one that the command made. It is zero if there is none, or if its note cannot be read.
func (r Record) Liquidation() (l ledger.LiquidationRecord) {
	for _, e := range r.Entries {
		if e.Event.Name == ledger.EventLiquidated && json.Unmarshal([]byte(e.Event.Note), &l) == nil {
			return l
		}
	}
	return ledger.LiquidationRecord{}
}

func legPrice(l ledger.LiquidationRecord, pool string) string {
	for _, leg := range l.Legs {
		if leg.Pool == pool {
			return leg.Low.String()
		}
	}
	return ""
}

// spread books the signed amount of an entry. Each balance but the last takes as much as it
// really changed in that direction, and the last takes the rest.
func (a *attribution) spread(entry int, amount *big.Int, balances ...Balance) {
	asset := a.record.Entries[entry].Event.Asset
	for n, b := range balances {
		part := amount
		if changed := &a.left.of(asset)[b]; n < len(balances)-1 {
			if !a.record.Tracked || changed.Sign() != amount.Sign() {
				continue
			}
			if changed.CmpAbs(amount) < 0 && !a.isRounding(asset, new(big.Int).Sub(amount, changed)) {
				part = new(big.Int).Set(changed)
			}
		}
		a.book(Movement{Entry: entry, Asset: asset, Balance: b, Amount: part})
		amount = new(big.Int).Sub(amount, part)
	}
}

func (a *attribution) book(m Movement) {
	if m.Amount.Sign() == 0 {
		return
	}
	if h, ok := a.record.holding(a.account, m.Asset); ok {
		m.Price = h.Price
	}
	a.left.of(m.Asset).sub(m.Balance, m.Amount)
	a.out = append(a.out, m)
}

// isRounding reports whether the conversions between amounts and shares can explain a difference.
// Each event loses at most a share and a base unit.
func (a *attribution) isRounding(asset string, difference *big.Int) bool {
	h, _ := a.record.holding(a.account, asset)
	events := int64(1)
	for _, e := range a.record.Entries {
		if e.Event.Account == a.account && e.Event.Asset == asset {
			events++
		}
	}
	debtIndex := slices.MaxFunc([]*big.Int{h.debtIndex(h.Before), h.debtIndex(h.After)}, (*big.Int).Cmp)
	most := new(big.Int).Add(number(h.SupplyIndex), debtIndex)
	most.Div(most, ray).Add(most, big.NewInt(1))
	return difference.CmpAbs(most.Mul(most, big.NewInt(events))) <= 0
}

// remainder books the change that the events' amounts leave.
func (a *attribution) remainder() {
	for _, asset := range slices.Sorted(maps.Keys(a.left)) {
		for b := range balanceCount {
			m := Movement{Kind: KindRounding, Asset: asset, Balance: b, Amount: new(big.Int).Set(&a.left[asset][b])}
			shared := slices.ContainsFunc(a.record.Entries, func(e Entry) bool { return lowersIndex(e.Event.Name) && e.Event.Asset == asset })
			if shared && b == Supplied { // Supply that moved before the index fell bears less of the loss, or more.
				m.Kind = KindSocialisedLoss
			} else if m.Amount.Sign() != 0 && !a.isRounding(asset, m.Amount) {
				m.Kind, m.Outflow = a.cause(asset)
			}
			a.book(m)
		}
	}
}

// cause names the unexplained event that is closest to a change of the account in an asset.
func (a *attribution) cause(asset string) (kind string, outflow uint64) {
	kind, best := KindAdjustment, -1
	for i, e := range a.record.Entries {
		refund := e.isState(ledger.Refunded) && e.Event.Account == a.account && e.Event.Asset == asset
		if a.explained[i] || e.Event.Account == "" || e.Event.Amount == "" && !refund || e.Event.Name == "loan-granted" {
			continue
		}
		score := 0
		if e.Event.Account == a.account {
			score += 2
		}
		if e.Event.Asset == asset {
			score++
		}
		// A bond's payment or debt names its owner instead of its account, and can follow the events of the loss that it covers.
		if bond := (e.Event.Name == "bond-paid" || e.Event.Name == "bond-owes") && e.Event.Account != a.account; score < best || score == best && !bond {
			continue
		}
		if kind, outflow, best = e.Event.Name, 0, score; refund {
			kind, outflow = KindRefundAdjustment, e.Event.Outflow
		}
	}
	return kind, outflow
}
