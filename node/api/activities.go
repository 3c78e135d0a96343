package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/history"
)

// Kinds of activities that are neither a deposit's nor a payout's.
const (
	kindRepaid     = "repay-from-supply"
	kindLiquidated = "liquidated"
	kindLiquidates = "liquidates"
	kindLoan       = "loan"
	kindOther      = "other"
)

// maxScanned bounds the records that one answer reads. What is older and left no
// trace in the ledger is in the account's history.
const maxScanned = 4096

// activities joins what the ledger keeps with what this node remembers: the
// ledger knows how far each came, the memory has what left no trace in it. An
// operation is listed where it began, so that it never moves between pages.
func (s *server) activities(ctx context.Context, _ view, in *pageInput) (*client.Activities, error) {
	v, seen := s.withSightings(in.ID)
	a, err := s.find(v, in.ID)
	if err != nil {
		return nil, err
	}
	list, err := v.keptActivities(ctx, a, seen)
	if err != nil {
		return nil, err
	}
	told, since, err := s.toldActivities(v, a.ID)
	if err != nil && !errors.Is(err, history.ErrUnavailable) {
		return nil, err
	}
	list = append(list, told...)
	slices.SortFunc(list, func(a, b client.Activity) int {
		return cmp.Or(b.Time.Compare(a.Time), cmp.Compare(b.LogIndex, a.LogIndex), cmp.Compare(b.ID, a.ID))
	})
	page, next, err := cut(s, list, in, activityForm, func(x client.Activity) string { return x.ID })
	if err != nil {
		return nil, err
	}
	out := &client.Activities{Since: since, Activities: append([]client.Activity{}, page...), Next: next}
	out.SetAsOf(v.Height)
	if in.Cursor == "" {
		for _, x := range seen {
			out.Local = append(out.Local, v.seenActivity(x))
		}
	}
	return out, nil
}

// keptActivities are those that the ledger itself knows of.
func (v view) keptActivities(ctx context.Context, a ledger.Account, seen []Sighting) (out []client.Activity, err error) {
	err = scan(ctx, v.Inflows.All(), func(f ledger.Inflow) {
		if f.Account == a.ID {
			out = append(out, v.inflowActivity(f, seen))
		}
	})
	if err != nil {
		return nil, err
	}
	err = scan(ctx, v.Outflows.All(), func(o ledger.Outflow) {
		if o.Account == a.ID {
			out = append(out, v.outflowActivity(o))
		}
	})
	if l := v.loan(a, seen...); l != nil {
		out = append(out, v.loanActivity(a, l))
	}
	return out, err
}

// named fills in the asset.
func (v view) named(x client.Activity) client.Activity {
	if a, ok := v.Asset(x.Pool); ok {
		x.Symbol, x.Decimals = a.Symbol, a.Decimals
	}
	return x
}

const topUp = "send the missing amount to the same address, and the total will be credited"

const undone = "a chain reorganization removed the deposit, so its credit was reversed; it is credited again if the transaction confirms again"

const tooSmallToClaim = "the deposit is too small to claim at the current network fee, and remains suspended for this account"

func (v view) inflowActivity(f ledger.Inflow, seen []Sighting) client.Activity {
	in := v.inflow(f, seen...)
	txid := ledger.DepositTransaction(in.ID)
	x := client.Activity{
		ID: "inflow:" + in.ID, Kind: in.Purpose, Status: in.Status, State: in.State, Time: in.Counted, Pool: in.Asset, Amount: in.Amount,
		Confirmations: in.Confirmations, Required: in.Required, Shortfall: in.Shortfall, Reason: in.Reason, Inflow: in.ID, Outflow: in.Sweep, TxID: txid,
	}
	switch {
	case in.Shortfall != nil && in.Shortfall.TopUp:
		x.Status = actionRequired // nothing carries it to the account before more arrives
		x.Detail = topUp
	case f.State == ledger.InflowSuspense && v.Pledged(f.Account, f.Asset):
		x.Detail = "the deposit protects your loan, and becomes collateral once its pool is not paused and has a reliable price"
	case f.State == ledger.InflowSuspense && x.Status == actionRequired && v.TooSmallToClaim(f.Account, f.Asset):
		x.Detail = tooSmallToClaim
	case f.State == ledger.InflowSuspense && x.Status == actionRequired:
		x.Detail = "you can claim this deposit back. It was not credited because " + advice[ledger.Code(in.Reason)]
	case f.MergedInto != "":
		x.Detail = merged + f.MergedInto
	case f.State == ledger.InflowSmall:
		x.Detail = "the deposit is worth less than the network fee to spend it: send at least the minimum in a single transfer"
	case f.State == ledger.InflowUndone:
		x.Detail = undone
	case f.State == ledger.InflowHeld:
		x.Detail = "the transfer to the vault reverted twice, so the operators must resolve this deposit by vote"
	}
	return v.named(x)
}

func (v view) outflowActivity(o ledger.Outflow) client.Activity {
	w := v.outflow(o)
	x := client.Activity{
		ID: "outflow:" + strconv.FormatUint(w.ID, 10), Kind: outflowKind(w.Kind), Status: w.Status, State: w.State, Time: w.Created, Pool: w.Asset,
		Amount: w.Gross, Confirmations: w.Confirmations, Required: w.Required, Outflow: w.ID, TxID: w.TxID, Paid: w.Paid,
	}
	switch {
	case o.State == ledger.Hold:
		x.Detail = "the chain contradicts the cluster's record of this payout, so the operators must resolve it by vote"
	case w.Status == actionRequired:
		x.Reason, x.Detail = string(ledger.FeeTooHigh), "the network fee is higher than your maximum fee: wait for it to fall, or cancel the payout and request it again"
	case w.Paid && w.Confirmations < w.Required:
		x.Confirmations = w.Required // it is final: the ledger has let go of where
	}
	return v.named(x)
}

// outflowKind is a payout's kind in the words of activities.
func outflowKind(kind string) string {
	switch kind {
	case ledger.OutflowBorrow.String(), ledger.OutflowWithdraw.String():
		return kind
	case ledger.OutflowRefund.String():
		return "claim"
	}
	return kindOther
}

func (v view) loanActivity(a ledger.Account, l *client.Loan) client.Activity {
	x := client.Activity{
		ID: "loan:" + a.ID, Kind: kindLoan, Status: l.Status, State: l.Phase, Time: at(a.Opened), Pool: l.Pool, Amount: l.Amount,
		Reason: l.Waits, Outflow: l.Outflow, Paid: v.paid(l.Outflow),
	}
	if l.Status == actionRequired {
		kept, _ := v.Loans.Get(a.ID)
		found := minus(kept.Collateral, v.LoanMissing(a.ID))
		x.Shortfall = &client.Short{Minimum: l.Collateral, Found: found.String(), Missing: l.Missing, TopUp: true, ValidUntil: &l.Deposit.ValidUntil, Asset: l.CollateralPool}
		x.Detail = fmt.Sprintf("send %s of collateral (pool %s) before %s", v.plainCoins(l.CollateralPool, fixed.MustParse(l.Missing)), l.CollateralPool, l.Deposit.ValidUntil.Format("2006-01-02T15:04:05Z"))
	}
	return v.named(x)
}

func (v view) seenActivity(x Sighting) client.Activity {
	seen := sighting(x)
	out := client.Activity{
		ID: "seen:" + x.TxID, Kind: kindOther, Status: seen.Status, State: stateSeen, Time: v.now(), Pool: x.Asset, Amount: x.Amount,
		Confirmations: x.Confirmations, Required: x.Required, TxID: x.TxID,
	}
	if w, ok := v.Watched.Get(x.Chain + "/" + x.Address); ok {
		out.Kind = purposeWord(w.Purpose)
	}
	switch out.Shortfall = x.Shortfall; {
	case x.Token != "":
		out.ID, out.Time = out.ID+":"+x.Address+":"+x.Token, cmp.Or(x.FirstSeen, out.Time) // one transaction can bring several tokens
		out.Status, out.Detail = failed, "the transfer will not be credited: "+x.Ignored+". Coffer cannot return unlisted tokens"
	case x.Ignored != "":
		out.Detail = "the transfer will not be credited: " + x.Ignored
	case x.Shortfall != nil:
		out.Detail = topUp
	}
	return v.named(out)
}

// toldActivities are those that only the records tell, and from which LogIndex
// on none is missing.
func (s *server) toldActivities(v view, id ledger.AccountID) (out []client.Activity, since uint64, err error) {
	rs, err := s.history.Find(history.ByAccount(id), 0, maxScanned)
	if err != nil {
		return nil, 0, err
	}
	if since = s.history.Since(); len(rs) == maxScanned {
		since = max(since, rs[len(rs)-1].Height)
	}
	for _, r := range rs {
		first := len(out)
		for i, e := range r.Entries {
			if e.Event.Account == id {
				if x, ok := v.toldActivity(r, e); ok {
					if slices.ContainsFunc(out[first:], func(other client.Activity) bool { return other.ID == x.ID }) {
						x.ID += "-" + strconv.Itoa(i) // One command can apply several assets to a loan, and ids are cursors.
					}
					out = append(out, x)
				}
			}
		}
	}
	return out, since, nil
}

// toldActivity is what an entry tells of that the ledger keeps nothing of.
func (v view) toldActivity(r history.Record, e history.Entry) (client.Activity, bool) {
	x := client.Activity{Status: completed, Time: at(r.Millis), LogIndex: r.Height, Pool: e.Event.Asset, Amount: e.Event.Amount}
	height := strconv.FormatUint(r.Height, 10)
	switch e.Event.Name {
	case ledger.EventLiquidated:
		x.ID, x.Kind, x.Liquidation = kindLiquidated+":"+height, kindLiquidated, r.Height
		if l := r.Liquidation(); l.CollPool != "" {
			x.Detail = v.coins(l.CollPool, l.Seizure.Seized) + " of collateral was seized"
		}
	case ledger.EventLiquidates:
		x.ID, x.Kind, x.Liquidation, x.Outflow = kindLiquidates+":"+height, kindLiquidates, r.Height, e.Event.Outflow
		x.Paid = v.paid(x.Outflow)
	case ledger.EventOfferFilled:
		return v.fillActivity(x, e.Event)
	case ledger.EventSuspenseApplied:
		x.ID, x.Kind, x.Detail = e.Event.Name+":"+height, e.Event.Name, "a suspended deposit became collateral to protect the loan"
		if e.Event.Note == "repay" {
			x.Detail = "a suspended deposit repaid debt to protect the loan"
		}
	case ledger.EventTreasuryPaid, ledger.EventFloatRefilled, ledger.EventTokensBought:
		x.ID, x.Kind = e.Event.Name+":"+height, e.Event.Name
	case "repaid-from-supply":
		x.ID, x.Kind = kindRepaid+":"+height, kindRepaid
	case "credited":
		if _, kept := v.Inflows.Get(e.Inflow); kept {
			return x, false
		}
		in, _ := v.rememberedInflow([]history.Record{r}, e.Inflow) // pruned: final long ago
		txid := ledger.DepositTransaction(e.Inflow)
		x.ID, x.Kind, x.State, x.Reason, x.Inflow, x.TxID = "inflow:"+e.Inflow, in.Purpose, in.State, in.Reason, e.Inflow, txid
	default:
		return x, false
	}
	return v.named(x), true
}
