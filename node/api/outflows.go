package api

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/history"
	"github.com/danielgtaylor/huma/v2"
)

// Status words of operations (spec: requests §6). "expired" belongs to deposit
// windows of simple loans.
const (
	actionRequired = "action_required"
	processing     = "processing"
	confirming     = "confirming"
	active         = "active"
	completed      = "completed"
	failed         = "failed"
	expired        = "expired"
)

func (s *server) outflows(api huma.API) {
	route(s, api, "get-outflows", "/v1/outflows", "List all pending payouts, oldest first", s.openOutflows)
	route(s, api, "get-outflow", "/v1/outflows/{id}", "Get a payout with its state, fee, attempts, signing sessions and transaction", s.outflowDetail)
	route(s, api, "get-outflow-why", "/v1/outflows/{id}/why", "Explain what a payout is waiting for", s.why)
}

type outflowInput struct {
	ReadInput
	ID uint64 `path:"id"`
}

func (v view) outflowStatus(o ledger.Outflow) string {
	if v.final(o) {
		if o.Kind == ledger.OutflowBorrow && v.owes(o.Account, o.Asset) {
			return active
		}
		return completed
	}
	switch o.State {
	case ledger.Queued:
		if fee, _, code := v.quote(o.Asset, o.To, o.Gross); o.Account != "" && code == ledger.OK && o.MaxFee.Less(fee) {
			return actionRequired
		}
		return processing
	case ledger.Planned, ledger.Cancelling:
		return processing
	case ledger.Mined:
		return confirming
	case ledger.UnpaidProven, ledger.Refunded:
		return failed
	}
	return actionRequired // HOLD
}

// final reports whether the payee has the payment for good. Numbered chains report only final blocks, but a payout on
// Solana that was retried settles later, when the cost of all its attempts is known.
func (v view) final(o ledger.Outflow) bool {
	a, _ := v.Asset(o.Asset)
	return o.State == ledger.Paid || o.State == ledger.Mined && ledger.Numbered(a.Chain)
}

// paid reports whether the transaction of a payout in the state is final.
func (v view) paid(outflow uint64) bool {
	o, ok := v.Outflows.Get(outflow)
	return ok && v.final(o)
}

func (v view) owes(account ledger.AccountID, pool string) bool {
	a, _ := v.account(account)
	return slices.ContainsFunc(a.Positions, func(p ledger.Position) bool { return p.Pool == pool && !p.Debt.IsZero() })
}

// outflow shows a payout with its batch, which is zero if it has none.
func (v view) outflow(o ledger.Outflow, b ledger.Batch) client.Outflow {
	asset, _ := v.Asset(o.Asset)
	chain, _ := v.Chain(asset.Chain)
	out := client.Outflow{
		ID: o.ID, Kind: o.Kind.String(), Account: ownerOf(o), Asset: o.Asset, Symbol: asset.Symbol, Decimals: asset.Decimals,
		State: o.State.String(), Status: v.outflowStatus(o), Paid: v.final(o), Gross: o.Gross.String(), MaxFee: o.MaxFee.String(),
		To: o.To, Chain: asset.Chain, Batch: o.Batch, Binding: o.Binding, TxID: o.TxID,
		Required: max(chain.Final, 1), Created: at(o.Created), Closed: atOrNil(o.Closed),
	}
	out.Boosted, out.Return = o.Boosted, v.tokenReturn(o)
	if sub, ok := o.MappedSubaccount(); ok {
		if b, err := sub.Encode(); err == nil {
			out.Subaccount = hexOf(b[:])
		}
	}
	if o.Batch != 0 { // fee and net are fixed when it is planned
		out.Fee, out.Net = o.Fee.String(), o.Net.String()
	}
	if out.Anchor = b.Anchor; b.Spent != nil {
		out.Confirmations = v.confirmations(b.Chain, b.Spent.Height)
	}
	return out
}

// openOutflows are those that are queued or in a batch that is not settled, on HOLD too, oldest first.
func (v view) openOutflows() (out []ledger.Outflow) {
	add := func(id uint64) {
		if o, ok := v.Outflows.Get(id); ok {
			out = append(out, o)
		}
	}
	for id := range v.Queue.All() {
		add(id)
	}
	for id := range v.Live.All() {
		b, _ := v.Batches.Get(id)
		for _, o := range b.Outflows {
			add(o)
		}
	}
	for id := range v.OnHold.All() {
		b, _ := v.Batches.Get(id)
		for _, o := range b.Outflows {
			if x, _ := v.Outflows.Get(o); x.State == ledger.Hold { // a vote may have settled others of the batch
				out = append(out, x)
			}
		}
	}
	slices.SortFunc(out, func(a, b ledger.Outflow) int { return cmp.Compare(a.ID, b.ID) })
	return out
}

// openOutflows goes on by number, since the last one shown may be paid meanwhile.
func (s *server) openOutflows(_ context.Context, v view, in *listInput) (*client.Outflows, error) {
	after := uint64(0)
	if in.Cursor != "" {
		var err error
		if after, err = strconv.ParseUint(in.Cursor, 10, 64); err != nil {
			return nil, s.badCursor()
		}
	}
	out := &client.Outflows{Outflows: []client.Outflow{}}
	for _, o := range v.openOutflows() {
		if o.ID <= after {
			continue
		}
		if n := len(out.Outflows); n == min(max(in.Limit, 1), maxPage) {
			out.Next = strconv.FormatUint(out.Outflows[n-1].ID, 10)
			break
		}
		b, _ := v.Batches.Get(o.Batch)
		out.Outflows = append(out.Outflows, v.outflow(o, b))
	}
	return out, nil
}

func (s *server) findOutflow(v view, id uint64) (ledger.Outflow, error) {
	o, ok, err := s.records(v).payout(id)
	if err == nil && !ok {
		err = s.problem(ledger.UnknownOutflow, strconv.FormatUint(id, 10))
	}
	return o, err
}

var attemptKinds = map[ledger.AttemptKind]string{
	ledger.AttemptFirst: "first", ledger.AttemptRetry: "retry", ledger.AttemptBump: "bump",
	ledger.AttemptReprice: "reprice", ledger.AttemptCancel: "cancel",
}

func (s *server) outflowDetail(_ context.Context, v view, in *outflowInput) (*client.OutflowDetail, error) {
	o, err := s.findOutflow(v, in.ID)
	if err != nil {
		return nil, err
	}
	b, err := s.records(v).batchOf(o)
	if err != nil {
		return nil, err
	}
	out := &client.OutflowDetail{Outflow: v.outflow(o, b), Attempts: []client.Attempt{}}
	out.Request, out.Loss, out.Steps = s.steps(o.ID)
	out.Local = client.OutflowSessions{Signed: []client.SignedSession{}, Running: []client.Session{}, Sent: []client.SentTransaction{}}
	if b.ID == 0 {
		return out, nil
	}
	for _, a := range b.Attempts {
		out.Attempts = append(out.Attempts, client.Attempt{
			Attempt: a.K, Kind: attemptKinds[a.Kind], LogIndex: a.Height, At: a.At.String(),
			Planned: at(a.Millis), Deadline: at(a.Deadline), Epoch: a.Epoch, M: a.M,
			Roster: v.names(a.Roster), GaveUp: v.names(a.Gave),
		})
	}
	for _, x := range s.b.Signed(b.ID) {
		x.Parties, x.Finished = list(x.Parties), x.Finished.UTC()
		out.Local.Signed = append(out.Local.Signed, x)
	}
	out.Local.Running = s.running(b.ID)
	for _, x := range s.b.Sent(b.ID) {
		x.Time = x.Time.UTC()
		out.Local.Sent = append(out.Local.Sent, x)
	}
	return out, nil
}

// steps are what this node remembers of an outflow: the request that asked for it, its loss, and when
// it came to which state. Where nothing can be read, the ledger's own part is whole all the
// same.
func (s *server) steps(id uint64) (request, loss string, out []client.OutflowStep) {
	var lost fixed.Int
	out = []client.OutflowStep{}
	rs, _ := s.history.Find(history.ByOutflow(id), 0, maxScanned)
	for _, r := range slices.Backward(rs) {
		for _, e := range r.Entries {
			if part, err := fixed.Parse(e.Loss); err == nil && e.Event.Outflow == id {
				lost = plus(lost, part)
			}
			state := e.Event.Note
			switch {
			case e.Event.Outflow != id:
				continue
			case e.Event.Name == "outflow":
				state = ledger.Queued.String()
				if r.Request != (ledger.Hash{}) {
					request = r.Request.String()
				}
			case e.Event.Name != "outflow-state":
				continue
			}
			out = append(out, client.OutflowStep{State: state, LogIndex: r.Height, Time: at(r.Millis)})
		}
	}
	return request, unlessZero(lost), out
}

// running are this node's sessions of a batch; 0: all.
func (s *server) running(batch uint64) []client.Session {
	out := []client.Session{}
	for _, x := range s.b.Sessions() {
		if batch != 0 && x.Batch != batch {
			continue
		}
		x.Parties, x.Waiting, x.Since = list(x.Parties), list(x.Waiting), x.Since.UTC()
		out = append(out, x)
	}
	return out
}

// list is never null in JSON.
func list(s []string) []string {
	if s == nil {
		return []string{}
	}
	return s
}

func hexOf(b []byte) string { return hex.EncodeToString(b) }

// why names what an outflow waits for (spec: committee §10), most of it from
// the ledger; peers and rounds are this node's own.
func (s *server) why(ctx context.Context, v view, in *outflowInput) (*client.Why, error) {
	out, err := s.waits(ctx, v, in)
	if err == nil {
		out.Waits, out.Passed = out.WaitingFor, out.PassedOver // the names of the first release stay beside the better ones
	}
	return out, err
}

func (s *server) waits(_ context.Context, v view, in *outflowInput) (*client.Why, error) {
	o, err := s.findOutflow(v, in.ID)
	if err != nil {
		return nil, err
	}
	out := &client.Why{Outflow: o.ID, State: o.State.String(), WaitingFor: []client.Waiting{}}
	wait := func(w client.Waiting) { out.WaitingFor = append(out.WaitingFor, w) }
	switch o.State {
	case ledger.Paid, ledger.Refunded:
		return out, nil
	case ledger.Hold:
		wait(client.Waiting{What: "halt", Have: "the chain contradicts the cluster's record of this transfer", Need: "a vote that decides the outcome"})
		return out, nil
	}
	if halt := v.halted(o.Asset); halt != "" {
		wait(client.Waiting{What: "halt", Have: halt})
	} else if o.State == ledger.Queued && v.ReliesOnHaltedChain(o) {
		wait(client.Waiting{What: "halt", Have: "this payout depends on collateral or a repayment on a halted chain"})
	} else if v.AwaitsRefresh() {
		wait(client.Waiting{What: "halt", Have: v.QuenchWaits()})
	} else if b, ok := v.Batches.Get(o.Batch); ok && o.State == ledger.Planned && v.Unproven(b) != "" {
		wait(client.Waiting{What: "balance", Have: v.Unproven(b), Need: "an attested custody balance that covers what the ledger owes"})
	}
	if p := v.paused(); p != nil {
		wait(client.Waiting{What: "pause", Peer: p.By, Have: "until " + p.Until.Format(time.RFC3339)})
	}
	if v.Catching {
		wait(client.Waiting{What: "catching up"})
	}
	asset, _ := v.Asset(o.Asset)
	if w, stalled := v.outageWaiting(asset.Chain); stalled {
		wait(w)
	}
	if v.Opening != nil {
		wait(client.Waiting{What: "flip certificate"})
	}
	st := s.b.Status()
	if st.Leader == "" {
		wait(client.Waiting{What: "no leader"})
	}
	unable, stopped := v.signerWaits(st, asset.Chain)
	b, bound := v.Batches.Get(o.Batch)
	switch {
	case o.State == ledger.Queued || !bound || len(b.Attempts) == 0:
		s.whyQueued(v, o, wait)
		out.ExpectedAfterCaps = atOrNil(v.ExpectedAfterCaps(o))
		if o.Account != "" && !keptForCap(out.WaitingFor) && !v.InDoubt(o) {
			out.Next = &client.Next{What: "a refund if no transaction has been planned", At: at(v.RefundDue(o))}
		}
		if stopped {
			out.WaitingFor = append(out.WaitingFor, unable...)
		}
	case o.State == ledger.Mined && b.Spent != nil:
		c, _ := v.Chain(b.Chain)
		have := v.confirmations(b.Chain, b.Spent.Height)
		wait(client.Waiting{What: "confirmations", Have: strconv.FormatUint(have, 10), Need: strconv.FormatUint(max(c.Final, 1), 10)})
	default:
		if signed := s.whyPlanned(v, b, out, wait); !signed {
			out.WaitingFor = append(out.WaitingFor, unable...)
		}
	}
	return out, nil
}

func (s *server) whyQueued(v view, o ledger.Outflow, wait func(client.Waiting)) {
	if before, ok := v.Outflows.Get(o.After); ok && before.State != ledger.Paid {
		wait(client.Waiting{What: "prior outflow", Have: fmt.Sprintf("outflow %d is not paid yet", before.ID)})
		return
	}
	if v.InDoubt(o) || v.AwaitsDebit(o.Account) {
		wait(client.Waiting{What: "condition", Have: "the operators are checking which payouts were made before the disaster recovery"})
		return
	}
	if v.AwaitsFinality(o) {
		wait(v.finalityWaiting(o))
		return
	}
	if o.Boosted && !v.Two.Booked {
		wait(client.Waiting{What: "pool float", Have: v.coins(o.Asset, fixed.New(v.Two.Float))})
		return
	}
	if o.Boosted {
		every := v.Params.BoostSeconds
		wait(client.Waiting{What: waitBoostedRound, Need: at((v.Time()/every + 1) * every * 1000).Format(time.RFC3339)})
	}
	w, capped := v.capWaiting(o)
	if capped {
		wait(w)
	}
	fee, _, code := v.quote(o.Asset, o.To, o.Gross)
	switch a, _ := v.Asset(o.Asset); {
	case v.Stalled(a.Chain): // The outage is already named as the cause.
	case code == ledger.PriceStale:
		wait(client.Waiting{What: "price", Have: "the price is out of date"})
	case code != ledger.OK:
		wait(client.Waiting{What: "fee rate", Have: "no current fee rate is available"})
	case o.Account != "" && o.MaxFee.Less(fee):
		wait(client.Waiting{What: "fee rate", Have: "a fee of " + v.coins(o.Asset, fee), Need: "at most " + v.coins(o.Asset, o.MaxFee)})
	case !capped:
		wait(v.planWaiting(o))
	}
}

// finalityWaiting says which deposit a queued payout depends on. It names the newest one, so the wait may be shorter.
func (v view) finalityWaiting(o ledger.Outflow) client.Waiting {
	pool, amount, height := v.UnfinalCredit(o.Account)
	a, _ := v.Asset(pool)
	c, _ := v.Chain(a.Chain)
	return client.Waiting{
		What: "final deposit",
		Have: fmt.Sprintf("%s has %d of %d confirmations", v.coins(pool, amount), v.confirmations(a.Chain, height), c.Final),
	}
}

// planWaiting says why no transaction is planned for a payout that nothing else holds up.
func (v view) planWaiting(o ledger.Outflow) client.Waiting {
	w := v.WaitsForPlan(o)
	a, _ := v.Asset(o.Asset)
	switch {
	case w.Code == ledger.OK:
		return client.Waiting{What: "tick", Have: "the transfer is ready, and its transaction will be planned next"}
	case w.Code == ledger.OutflowCap && ledger.IsUTXO(a.Chain):
		return client.Waiting{What: "prior outflow", Have: "the vault's coins are too small for a single transaction and are being consolidated"}
	case w.Code == ledger.OutflowCap:
		return client.Waiting{What: "prior outflow", Have: "the vault already has the maximum number of pending transactions"}
	case w.Code != ledger.NoLiquidity:
		return client.Waiting{What: "condition", Have: advice[w.Code] + " (" + string(w.Code) + ")"}
	case w.Asset != o.Asset:
		need := v.coins(w.Asset, w.Need)
		if v.unfilledOffers(w.Asset) != "" {
			need += ", " + v.floatSource(w.Asset)
		}
		return client.Waiting{What: "gas float", Have: v.coins(w.Asset, w.Have) + " in the hot vault", Need: need}
	case !w.Unswept.IsZero():
		return client.Waiting{
			What: "coins", Have: v.coins(w.Asset, w.Have) + " in the hot vault, and " + v.coins(w.Asset, w.Unswept) + " at deposit addresses, waiting to be swept",
			Need: v.coins(w.Asset, w.Need) + " in the hot vault",
		}
	}
	return client.Waiting{What: "coins", Have: v.coins(w.Asset, w.Have) + " available, with the rest in pending transactions", Need: v.coins(w.Asset, w.Need) + ", of which a part must be final"}
}

// whyPlanned adds the waits of a planned batch, and reports whether this node holds a signature for it.
func (s *server) whyPlanned(v view, b ledger.Batch, out *client.Why, wait func(client.Waiting)) (signed bool) {
	a := b.Attempts[len(b.Attempts)-1]
	out.Attempt, out.PassedOver = &a.K, v.names(v.State.PassedOver(a))
	out.Next = &client.Next{What: fmt.Sprintf("attempt %d with a different group of signers", a.K+1), At: at(a.Deadline)}
	for _, r := range a.Refused {
		wait(client.Waiting{What: "refusal", Peer: v.name(r.Member), Have: r.Reason})
	}
	for _, x := range s.running(b.ID) {
		if x.Attempt != a.K {
			continue
		}
		turn, since := x.Turn, x.Since
		out.Session, out.Turn = x.Session, &turn
		for _, peer := range x.Waiting {
			what := "session message" // the round is not known
			if x.Round > 0 {
				what = fmt.Sprintf("round %d message", x.Round)
			}
			wait(client.Waiting{Peer: peer, What: what, Since: &since})
		}
		if len(x.Waiting) == 0 {
			wait(client.Waiting{What: "session", Have: "in progress among " + strings.Join(x.Parties, ", "), Since: &since})
		}
		return false
	}
	for _, x := range s.b.Signed(b.ID) {
		if x.Signature != "" {
			c, _ := v.Chain(b.Chain)
			out.Next = nil
			wait(client.Waiting{What: "confirmations", Have: "0", Need: strconv.FormatUint(max(c.Final, 1), 10)})
			return true
		}
	}
	e := v.Epoch()
	if _, _, certified := s.b.Certificate(a.Height); !certified {
		wait(client.Waiting{What: "certificate", Have: fmt.Sprintf("no certificate covers log index %d yet", a.Height), Need: fmt.Sprintf("approvals from %d of %d members", e.Q(), e.N())})
	}
	wait(client.Waiting{What: "signature", Have: "this node is not in a signing session for this transfer", Need: fmt.Sprintf("%d of %d members", a.M, len(a.Roster))})
	return false
}

// Names of waits, which are part of the API.
const (
	waitOutflowCap   = "outflow cap"
	waitBoostedRound = "round of boosted payouts"
)

// capWaiting says which outflow cap a queued payout waits for, and until when.
func (v view) capWaiting(o ledger.Outflow) (client.Waiting, bool) {
	w, capped := v.WaitsForCap(o)
	expected := v.ExpectedAfterCaps(o)
	if !capped && expected == 0 {
		return client.Waiting{}, false
	}
	expected = cmp.Or(expected, w.Until)
	out := client.Waiting{What: waitOutflowCap, Need: "more capacity, expected by " + at(expected).Format(time.RFC3339)}
	drawn, most := v.coins(o.Asset, w.Drawn), v.coins(o.Asset, w.Capacity)
	window := map[string]string{"hour": "hourly", "day": "daily"}[w.Window]
	switch {
	case !capped:
		out.Have = "earlier payouts need the remaining capacity"
	case w.Share:
		out.Have = fmt.Sprintf("the account has used %s of the %s cap of %s", drawn, window, most)
		out.Need = "a share of at most 25% while other accounts are waiting"
	default:
		out.Have = fmt.Sprintf("%s of the %s cap of %s is in use", drawn, window, most)
	}
	return out, true
}

// keptForCap reports whether a queued payout with these waits is safe from the refund, because it
// waits only for an outflow cap.
func keptForCap(waits []client.Waiting) bool {
	isCap := func(w client.Waiting) bool { return w.What == waitOutflowCap }
	isOther := func(w client.Waiting) bool { return !isCap(w) && w.What != waitBoostedRound }
	return slices.ContainsFunc(waits, isCap) && !slices.ContainsFunc(waits, isOther)
}

// exceedsHourlyCap reports whether the numbers of an OUTFLOW_CAP rejection are about the amount. The
// other causes are too many pending payouts of the account, and a full queue.
func exceedsHourlyCap(limit, found string) bool {
	hourly, err := fixed.Parse(limit)
	if err != nil || hourly.IsZero() || limit == strconv.Itoa(ledger.MaxAccountOpen) {
		return false
	}
	asked, err := fixed.Parse(found)
	return err != nil || hourly.Less(asked) // A liquidation's amount is not recorded.
}

// floorEffects describes the floors of a pool that a proposal lists.
func floorEffects(t ledger.AssetParam, p ledger.PoolParam) []string {
	if !p.HasFloors() {
		return nil
	}
	amount := func(units fixed.Int) string { return readableAmount(units.String(), t.Decimals, t.Symbol) }
	return []string{fmt.Sprintf("pool %s: the outflow caps have floors of %s per hour and %s per day", t.ID, amount(p.CapHourFloor), amount(p.CapDayFloor))}
}
