package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/history"
	"github.com/coffer-network/coffer/node/internal/archive"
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
	told := &toldActivities{records: s.records(v), history: s.history, account: a.ID, since: s.history.Since()}
	list, err := told.records.activitiesOf(ctx, a, seen, told.between)
	if err != nil {
		return nil, err
	}
	page, next, err := list.page(ctx, s, v, in)
	if err != nil {
		return nil, err
	}
	out := &client.Activities{Since: told.since, Activities: append([]client.Activity{}, page...), Next: next}
	out.SetAsOf(v.Height)
	if in.Cursor == "" {
		for _, x := range seen {
			out.Local = append(out.Local, v.seenActivity(x))
		}
	}
	return out, nil
}

// activitiesOf merges an account's deposits, payouts and simple loan with the activities from its history.
func (r records) activitiesOf(ctx context.Context, a ledger.Account, seen []client.Sighting, told source[client.Activity]) (listing[client.Activity], error) {
	l := listing[client.Activity]{
		form:   activityForm,
		id:     func(x client.Activity) string { return x.ID },
		millis: func(x client.Activity) uint64 { return uint64(x.Time.UnixMilli()) },
		compare: func(a, b client.Activity) int {
			return cmp.Or(b.Time.Compare(a.Time), cmp.Compare(b.LogIndex, a.LogIndex), cmp.Compare(b.ID, a.ID))
		},
	}
	deposits, err := r.depositsOf(ctx, a.ID)
	if err != nil {
		return l, err
	}
	payouts, err := r.payoutsOf(ctx, a.ID)
	if err != nil {
		return l, err
	}
	for _, in := range deposits.kept {
		l.kept = append(l.kept, r.inflowActivity(in, seen))
	}
	for _, o := range payouts.kept {
		x, err := r.outflowActivity(o)
		if err != nil {
			return l, err
		}
		l.kept = append(l.kept, x)
	}
	if loan := r.loan(a, seen...); loan != nil {
		l.kept = append(l.kept, r.loanActivity(a, loan))
	}
	if e := r.escrowOf(a.ID, seen); e != nil {
		x, err := r.escrowActivity(a, e)
		if err != nil && !errors.Is(err, archive.ErrGap) { // An open loan is shown without the archive.
			return l, err
		}
		l.kept = append(l.kept, x)
	}
	l.sources = []source[client.Activity]{ // The history comes last, so that the others limit how far back it is read.
		converted(deposits.sources[0], func(in ledger.Inflow) (client.Activity, error) { return r.inflowActivity(in, seen), nil }),
		converted(payouts.sources[0], r.outflowActivity),
		converted(payouts.sources[1], r.outflowActivity),
		told,
	}
	l.find = func(id string) (x client.Activity, ok bool, err error) {
		switch kind, name, _ := strings.Cut(id, ":"); kind {
		case "inflow":
			if in, ok, err := deposits.find(name); ok || err != nil {
				return r.inflowActivity(in, seen), ok, err
			}
		case "outflow":
			o, ok, err := payouts.find(name)
			if ok {
				x, err = r.outflowActivity(o)
			}
			return x, ok, err
		}
		for x, err := range told(math.MaxUint64, 0) {
			if err != nil || x.ID == id {
				return x, err == nil, err
			}
		}
		return x, false, nil
	}
	return l, nil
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

const pledgedDeposit = "the deposit protects your loan, and becomes collateral once its pool is not paused and has a reliable price"

const tooSmallToClaim = "the deposit is too small to claim at the current network fee, and remains suspended for this account"

func (v view) inflowActivity(f ledger.Inflow, seen []client.Sighting) client.Activity {
	in := v.inflow(f, seen...)
	txid := depositTxID(in.ID)
	x := client.Activity{
		ID: "inflow:" + in.ID, Kind: in.Purpose, Status: in.Status, State: in.State, Time: in.Counted, Pool: in.Asset, Amount: in.Amount,
		Confirmations: in.Confirmations, Required: in.Required, Shortfall: in.Shortfall, Reason: in.Reason, Inflow: in.ID, Outflow: in.Sweep, TxID: txid,
		CollateralDepth: in.CollateralDepth,
	}
	switch {
	case in.Shortfall != nil && in.Shortfall.TopUp:
		x.Status = actionRequired // nothing carries it to the account before more arrives
		x.Detail = topUp
	case f.State == ledger.InflowSuspense && v.Pledged(f.Account, f.Asset):
		x.Detail = pledgedDeposit
	case f.State == ledger.InflowSuspense && x.Status == actionRequired && v.TooSmallToClaim(f.Account, f.Asset):
		x.Detail = tooSmallToClaim
	case f.State == ledger.InflowSuspense && x.Status == actionRequired:
		x.Detail = cmp.Or(v.fateInUnsignedLoan(f), "you can claim this deposit back") + ". It was not credited because " + v.whySuspended(f.Account, in.Reason)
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

// fateInUnsignedLoan says what becomes of a suspended deposit whose owner may be unable to sign a claim. It is empty
// if the owner has to claim it.
func (v view) fateInUnsignedLoan(f ledger.Inflow) string {
	l, _ := v.Loans.Get(f.Account)
	if !l.IsUnsigned() {
		return ""
	}
	returned := slices.ContainsFunc(v.Returns(f.Account), func(r ledger.ReturnView) bool { return r.Pool == f.Asset })
	switch owner, _ := address.SplitCAIP10(l.RefundTo); {
	case !returned && owner.CanSign():
		return ""
	case !returned:
		return "the loan does not return this asset, and nobody can sign for the loan to get it back"
	case l.Phase == ledger.LoanWaiting:
		return "the deposit is returned automatically after the loan's deadline, or after its repayment if the loan is granted"
	case l.Phase == ledger.LoanGranted && !l.Return.Repaid:
		return "the deposit is returned automatically once the loan is repaid"
	}
	return "the deposit is being returned automatically"
}

func (r records) outflowActivity(o ledger.Outflow) (client.Activity, error) {
	w, err := r.shown(o)
	x := client.Activity{
		ID: "outflow:" + strconv.FormatUint(w.ID, 10), Kind: outflowKind(w.Kind), Status: w.Status, State: w.State, Time: w.Created, Pool: w.Asset,
		Amount: w.Gross, Confirmations: w.Confirmations, Required: w.Required, Outflow: w.ID, TxID: w.TxID, Paid: w.Paid,
	}
	if t := w.Return; t != nil {
		x.Kind, x.Pool, x.Amount, x.Detail, x.Return = ledger.EventReturnRequested, t.FeePool, t.Fee, t.Detail, t
	}
	switch {
	case o.State == ledger.Hold:
		x.Detail = "the chain contradicts the cluster's record of this payout, so the operators must resolve it by vote"
	case w.Status == actionRequired:
		x.Reason, x.Detail = string(ledger.FeeTooHigh), "the network fee is higher than your maximum fee: wait for it to fall, or cancel the payout and request it again"
		if l, _ := r.Loans.Get(o.Account); l.IsUnsigned() {
			x.Detail = "the network fee is higher than the loan's maximum fee, so the payout waits"
		}
	case w.Paid && w.Confirmations < w.Required:
		x.Confirmations = w.Required // it is final: the ledger has let go of where
	}
	return r.named(x), err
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
	kept, _ := v.Loans.Get(a.ID)
	x := client.Activity{
		ID: "loan:" + a.ID, Kind: kindLoan, Status: l.Status, State: l.Phase, Time: at(a.Opened), Pool: l.Pool, Amount: l.Amount,
		Reason: l.Waits, Outflow: l.Outflow, Paid: v.paid(l.Outflow) || l.Outflow != 0 && slices.Contains(kept.ArchivedPaid[:], l.Outflow),
	}
	if l.Status == actionRequired {
		found := minus(kept.Collateral, v.LoanMissing(a.ID))
		x.Shortfall = &client.Short{Minimum: l.Collateral, Found: found.String(), Missing: l.Missing, TopUp: true, ValidUntil: &l.Deposit.ValidUntil, Asset: l.CollateralPool}
		x.Detail = fmt.Sprintf("send %s of collateral (pool %s) before %s", v.plainCoins(l.CollateralPool, fixed.MustParse(l.Missing)), l.CollateralPool, l.Deposit.ValidUntil.Format("2006-01-02T15:04:05Z"))
	}
	return v.named(x)
}

func (v view) seenActivity(x client.Sighting) client.Activity {
	seen := v.sighting(x)
	out := client.Activity{
		ID: "seen:" + x.TxID, Kind: kindOther, Status: seen.Status, State: stateSeen, Time: v.now(), Pool: x.Asset, Amount: x.Amount,
		Confirmations: x.Confirmations, Required: x.Required, CollateralDepth: seen.CollateralDepth, TxID: x.TxID,
	}
	if w, ok := v.Watched.Get(x.Chain + "/" + x.Address); ok {
		if out.Kind = purposeWord(w.Purpose); w.Purpose == ledger.PurposeEscrow {
			out.Kind = ledger.EventEscrowCoin
		}
	}
	switch out.Shortfall = x.Shortfall; {
	case x.Token != "":
		out.ID, out.Time = out.ID+":"+x.Address+":"+x.Token, cmp.Or(x.FirstSeen, out.Time) // one transaction can bring several tokens
		out.Chain = x.Chain
		out.Status, out.Detail = failed, "the transfer will not be credited: "+x.Ignored+". "+v.unlistedAdvice(x.Chain)
	case x.Ignored != "":
		out.Detail = "the transfer will not be credited: " + x.Ignored
	case x.Shortfall != nil:
		out.Detail = topUp
	}
	return v.named(out)
}

// toldActivities reads the activities that only an account's history has.
type toldActivities struct {
	records records
	history *history.Store
	account ledger.AccountID
	since   uint64 // the log index from which none of those read is missing; 0 if the history is unavailable
}

// historyBatch is how many records of the history are read at once. It divides maxScanned.
const historyBatch = 32

// between is a source. It reads from the account's newest record on, and at most maxScanned records.
func (t *toldActivities) between(newest, oldest uint64) iter.Seq2[client.Activity, error] {
	return func(yield func(client.Activity, error) bool) {
		below := uint64(0)
		for range maxScanned / historyBatch {
			rs, err := t.history.Find(history.ByAccount(t.account), below, historyBatch)
			if err != nil { // The ledger's own part of the list is still complete.
				t.since = 0
				return
			}
			for _, r := range rs {
				if below = r.Height; r.Millis < oldest || r.Millis <= newest && !t.each(r, yield) {
					return
				}
			}
			if len(rs) < historyBatch {
				return
			}
		}
		t.since = max(t.since, below)
	}
}

// each yields the activities of one record, and reports whether to continue.
func (t *toldActivities) each(r history.Record, yield func(client.Activity, error) bool) bool {
	var ids []string
	for i, e := range r.Entries {
		if e.Event.Account != t.account {
			continue
		}
		x, ok := t.records.toldActivity(r, e)
		if !ok {
			continue
		}
		if slices.Contains(ids, x.ID) {
			x.ID += "-" + strconv.Itoa(i) // One command can apply several assets to a loan, and ids are cursors.
		}
		ids = append(ids, x.ID)
		o, ok, err := t.records.payout(x.Outflow)
		if x.Paid = ok && t.records.final(o); !yield(x, err) {
			return false
		}
	}
	return true
}

const kindPayoutLoss = "payout-loss"

// payoutLosses says how an account has paid for the loss of an open payout, by the name of the event.
var payoutLosses = map[string]string{
	ledger.EventCoveredBySupply: "taken from your remaining supply",
	ledger.EventCoveredByDebt:   "added to your debt",
	"outflow-state":             "deducted from its refund. A payout is refunded if your account cannot cover that share or the pool has a deficit, and you can then request a new one",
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
	case ledger.EventOfferFilled, ledger.EventRemainderSettled:
		return v.fillActivity(x, e.Event)
	case ledger.EventSuspenseApplied:
		x.ID, x.Kind, x.Detail = e.Event.Name+":"+height, e.Event.Name, "a suspended deposit became collateral to protect the loan"
		if e.Event.Note == "repay" {
			x.Detail = "a suspended deposit repaid debt to protect the loan"
		}
	case ledger.EventTreasuryPaid, ledger.EventFloatRefilled, ledger.EventTokensBought:
		x.ID, x.Kind = e.Event.Name+":"+height, e.Event.Name
	case ledger.EventCustodianFee:
		if x.ID, x.Kind = e.Event.Name+":"+height, e.Event.Name; e.Event.Note != "0" {
			x.Detail = "the treasury could not pay a further " + v.coins(x.Pool, fixed.MustParse(e.Event.Note)) + ", which has lapsed"
		}
	case ledger.EventCoveredBySupply, ledger.EventCoveredByDebt, "outflow-state":
		if e.Loss == "" {
			return x, false
		}
		x.ID, x.Kind, x.Amount = kindPayoutLoss+":"+height, kindPayoutLoss, e.Loss
		x.Detail = fmt.Sprintf("the pool's lenders bore a loss while payout %d was open, and its share was %s", e.Event.Outflow, payoutLosses[e.Event.Name])
	case "repaid-from-supply":
		x.ID, x.Kind = kindRepaid+":"+height, kindRepaid
	case "credited":
		if _, kept := v.Inflows.Get(e.Inflow); kept || v.Counted(e.Inflow) { // It is in the state or in the archive.
			return x, false
		}
		in, _ := v.rememberedInflow([]history.Record{r}, e.Inflow) // pruned: final long ago
		txid := depositTxID(e.Inflow)
		x.ID, x.Kind, x.State, x.Reason, x.Inflow, x.TxID = "inflow:"+e.Inflow, in.Purpose, in.State, in.Reason, e.Inflow, txid
	default:
		return v.toldEscrowActivity(x, r, e)
	}
	return v.named(x), true
}

// depositTxID returns the transaction of a deposit, or its own ID if it was counted by its address's balance.
func depositTxID(id string) string { return cmp.Or(historyTxID(id), id) }
