package history

import (
	"context"
	"math/big"
	"slices"

	"github.com/coffer-network/coffer/ledger"
)

// Cause is the reason for a change of an account's collateral or debt, in the terms that a borrower uses.
type Cause string

// These are the causes. The API reports them under the same names.
const (
	CauseUnknown    Cause = "unknown" // The history lacks the records.
	CauseDeposited  Cause = "deposited"
	CauseBorrowed   Cause = "borrowed"
	CauseFees       Cause = "fees"
	CauseInterest   Cause = "interest"
	CauseRefunded   Cause = "refunded"
	CauseRepaid     Cause = "repaid"
	CauseSold       Cause = "sold"
	CauseLiquidated Cause = "liquidated"
	CauseWrittenOff Cause = "written-off"
	CauseReinstated Cause = "reinstated"
	CauseLoss       Cause = "loss"
	CauseOther      Cause = "other"
	CauseWithdrawn  Cause = "withdrawn"

	CauseCustodianFee Cause = "custodian-fee" // It is income, unlike CauseFees.
)

// Causes returns all causes, in the order in which they are shown.
func Causes() []Cause {
	return []Cause{
		CauseUnknown, CauseDeposited, CauseBorrowed, CauseFees, CauseInterest, CauseCustodianFee, CauseRefunded, CauseRepaid, CauseSold,
		CauseLiquidated, CauseWrittenOff, CauseReinstated, CauseLoss, CauseOther, CauseWithdrawn,
	}
}

// causes has the cause of a movement by its kind or its event, unless it depends on the balance.
var causes = map[string]Cause{
	KindOpeningBalance: CauseUnknown,
	KindInterest:       CauseInterest, KindAccruedInterest: CauseInterest, KindRounding: CauseInterest,
	KindSeized: CauseLiquidated, ledger.EventLiquidated: CauseLiquidated,
	ledger.EventEscrowSeized: CauseLiquidated, ledger.EventEscrowUndone: CauseLiquidated,
	ledger.EventWrittenOff: CauseWrittenOff, ledger.EventReinstated: CauseReinstated,
	KindSocialisedLoss: CauseLoss, ledger.EventCoveredBySupply: CauseLoss, ledger.EventCoveredByDebt: CauseLoss,
	"repaid-from-supply": CauseRepaid, ledger.EventSuspenseApplied: CauseRepaid, ledger.EventLossRecovered: CauseRepaid,
	ledger.EventReturnRequested: CauseFees, ledger.EventCustodianFee: CauseCustodianFee,
}

// maxSummarySteps bounds the work for one summary. A loan has a few dozen steps.
const maxSummarySteps = 4096

// Side is an account's debt in an asset, or its collateral. Here, collateral includes suspended deposits.
type Side struct {
	Asset string
	Debt  bool
}

// Summary explains an account's balances.
type Summary struct {
	// Changes add up to the balance of each side, in base units. A positive change increases the collateral or the debt.
	Changes map[Side]map[Cause]*big.Int
	// Sales are newest first.
	Sales []Sale
	// Ending is what removed the last of the debt. It is empty while the account has debt, or if it is not known to have had any.
	Ending Cause
	// Complete reports that the summary covers the account's whole life.
	Complete bool
}

// Summary totals the statement of an account by cause.
func (s *Store) Summary(ctx context.Context, v *ledger.State, account ledger.AccountID) (Summary, error) {
	sum := Summary{Changes: map[Side]map[Cause]*big.Int{}}
	for asset, h := range holdingsOf(v, account) { // Every balance is unknown until movements explain it.
		now := currentValue(v, asset, h).value(h)
		for b := range balanceCount {
			sum.add(asset, b, CauseUnknown, &now[b])
		}
	}
	steps, opened := 0, uint64(0)
	loan, _ := v.Loans.Get(account)
	neverPaid := func(e Entry) bool { return e.Event.Outflow == loan.Outflow && e.refundsLoan() }
	err := s.Statement(ctx, v, account, 0, func(step Step) bool {
		sales := step.sales(v, account)
		sum.Sales = append(sum.Sales, sales...)
		sum.addStep(step, account, len(sales) > 0)
		if sum.Ending == "" && step.Height >= s.Since() { // Another debt may have ended in a later gap.
			sum.Ending = step.DebtEnding(account)
		}
		if sum.Ending == CauseSold && loan.Return.Settled && slices.ContainsFunc(step.Entries, neverPaid) {
			sum.Ending = CauseRefunded // The sale has only settled what the refund left.
		}
		if step.hasEvent(account, "account", "loan-opened", ledger.EventEscrowOpened) {
			opened = step.Height
		}
		steps++
		return steps < maxSummarySteps
	})
	since := s.Since()
	sum.Complete = steps < maxSummarySteps && since != 0 && since <= max(opened, 1)
	sum.finish(v, account)
	return sum, err
}

func (sum *Summary) finish(v *ledger.State, account ledger.AccountID) {
	loan, _ := v.Loans.Get(account)
	borrowed := loan.Phase == ledger.LoanGranted
	for side, changes := range sum.Changes {
		borrowed = borrowed || side.Debt
		sum.Complete = sum.Complete && changes[CauseUnknown] == nil
	}
	switch a, _ := v.Accounts.Get(account); {
	case a.Indebted() || !borrowed:
		sum.Ending = ""
	case sum.Ending == "", sum.Ending == CauseRepaid && !sum.Complete: // The missing records may hold a liquidation.
		sum.Ending = CauseUnknown
	}
}

// add adds a signed amount, which is positive if the account gains.
func (sum *Summary) add(asset string, b Balance, cause Cause, gain *big.Int) {
	if gain.Sign() == 0 {
		return
	}
	side, total := Side{asset, b == Debt}, new(big.Int).Set(gain)
	if side.Debt {
		total.Neg(total)
	}
	if sum.Changes[side] == nil {
		sum.Changes[side] = map[Cause]*big.Int{}
	}
	changes := sum.Changes[side]
	if before := changes[cause]; before != nil {
		total.Add(total, before)
	}
	if changes[cause] = total; total.Sign() == 0 {
		delete(changes, cause)
	}
}

// move attributes an amount to another cause, so the balance stays the same.
func (sum *Summary) move(asset string, b Balance, from, to Cause, gain *big.Int) {
	sum.add(asset, b, from, negated(gain))
	sum.add(asset, b, to, gain)
}

func (sum *Summary) addStep(step Step, account ledger.AccountID, sold bool) {
	for _, m := range step.Movements {
		sum.move(m.Asset, m.Balance, CauseUnknown, step.causeOf(m, sold), m.Amount)
	}
	// Movements are net of deposit fees and of refunds. A borrower expects to see what they sent and borrowed.
	for _, e := range step.Entries {
		switch {
		case e.Event.Account != account:
		case e.Kind == "supply":
			sum.move(e.Event.Asset, Supplied, CauseFees, CauseDeposited, number(e.DepositFee))
		case e.refundsLoan():
			sum.move(e.Event.Asset, Debt, CauseBorrowed, CauseRefunded, number(e.Gross))
		}
	}
}

// causeOf classifies a movement of the step. sold indicates that the step sold collateral of the movement's account.
func (s *Step) causeOf(m Movement, sold bool) Cause {
	kind := m.Kind
	if kind == "" {
		kind = s.Entries[m.Entry].Event.Name
	}
	either := func(collateral, debt Cause) Cause {
		if m.Balance == Debt {
			return debt
		}
		return collateral
	}
	switch {
	case kind == "credited", kind == "suspended", kind == "reversed":
		return either(CauseDeposited, CauseRepaid)
	case kind == "outflow-state", kind == KindPendingPayout, kind == ledger.EventPayoutDebited:
		return either(CauseWithdrawn, CauseBorrowed)
	case kind == KindRefundAdjustment && m.Amount.Sign() < 0:
		return either(CauseFees, CauseRefunded)
	case kind == KindRefundAdjustment:
		return CauseRefunded
	case (kind == ledger.EventOfferFilled || kind == ledger.EventRemainderSettled) && sold:
		return CauseSold
	case causes[kind] != "":
		return causes[kind]
	}
	return CauseOther
}

// DebtEnding returns the cause by which a record cleared a debt of an account, or "" if it cleared none.
func (r Record) DebtEnding(account ledger.AccountID) Cause {
	cleared := slices.ContainsFunc(r.Holdings, func(h HoldingChange) bool {
		return h.Account == account && h.Before.DebtShares != "" && h.After.DebtShares == ""
	})
	switch {
	case !cleared:
		return ""
	case r.hasEvent(account, ledger.EventLiquidated, ledger.EventEscrowSeized):
		return CauseLiquidated
	case r.hasEvent(account, ledger.EventWrittenOff):
		return CauseWrittenOff
	case r.hasEvent(account, ledger.EventOfferFilled, ledger.EventRemainderSettled):
		return CauseSold
	case slices.ContainsFunc(r.Entries, func(e Entry) bool { return e.Event.Account == account && e.refundsLoan() }):
		return CauseRefunded
	}
	return CauseRepaid
}

func (r Record) hasEvent(account ledger.AccountID, names ...string) bool {
	return slices.ContainsFunc(r.Entries, func(e Entry) bool { return e.Event.Account == account && slices.Contains(names, e.Event.Name) })
}

func (e Entry) refundsLoan() bool {
	return e.isState(ledger.Refunded) && e.Kind == ledger.OutflowBorrow.String()
}
