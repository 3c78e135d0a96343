package api

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/history"
	"github.com/coffer-network/coffer/node/internal/archive"
	"github.com/danielgtaylor/huma/v2"
)

// whys are the machine-readable answers to "why is it stuck" that are not an
// outflow's (spec: committee §10).
func (s *server) whys(api huma.API) {
	route(s, api, "get-request-why", "/v1/requests/{id}/why", "Explain the result of a request, and what would have been accepted instead", s.requestWhy)
	route(s, api, "get-inflow", "/v1/inflows/{id}", "Get a deposit with its state and confirmations", s.inflowDetail)
	route(s, api, "get-inflow-why", "/v1/inflows/{id}/why", "Explain what a deposit is waiting for, and any amount that is missing", s.inflowWhy)
}

type requestWhyInput struct {
	ReadInput
	ID      string `path:"id" doc:"The request ID: the SHA-256 hash of the signed message, in hex."`
	Account string `query:"account" doc:"The request's account. It is needed if the request is not in this node's history."`
}

func (s *server) requestWhy(ctx context.Context, v view, in *requestWhyInput) (*client.RequestWhy, error) {
	raw, err := hex.DecodeString(in.ID)
	if err != nil || len(raw) != len(ledger.Hash{}) {
		return nil, s.problem(ledger.Malformed, "id: expected 64 hex digits")
	}
	id := ledger.Hash(raw)
	r, known := s.lookUp(v, id, in.Account)
	if !known {
		return nil, s.withID(s.problem(unknownRequest, ""), id)
	}
	out := &client.RequestWhy{Request: r.ID, Account: r.Account, Nonce: r.Nonce, State: phasePending, Code: r.Code, LogIndex: r.LogIndex}
	acc, _ := v.account(r.Account)
	out.NextNonce = acc.Nonce
	if r.Phase != phaseApplied {
		out.Detail = "this node has received the request but has not applied it yet: check again, or submit the same signed message again"
		return out, nil
	}
	code := ledger.Code(r.Code)
	if out.State = "refused"; code == ledger.OK {
		out.State = "accepted"
	}
	out.Detail = advice[code]
	_, out.NonceUsed = v.result(r.Account, id)
	old, remembered := s.history.Request(id)
	if remembered && old.Height == r.LogIndex {
		s.tell(v, old, out)
	}
	o, ok, err := s.records(v).payout(r.Outflow)
	if err != nil {
		return nil, err
	}
	if ok {
		if out.Outflow, err = s.why(ctx, v, &outflowInput{ID: o.ID}); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// tell adds what the log says of a request.
func (s *server) tell(v view, old history.Record, out *client.RequestWhy) {
	out.Time, out.Action, out.Pool, out.Amount = new(at(old.Millis)), old.Action, old.Pool, old.Amount
	out.NonceUsed = out.NonceUsed || old.Final
	if a, ok := v.Asset(old.Pool); ok {
		out.Symbol, out.Decimals = a.Symbol, a.Decimals
	}
	if old.Code == ledger.OK {
		return
	}
	x, _ := refusalIn(old)
	out.Limit, out.Found = x.Limit, x.Found
	out.Accepted = accepted(old.Code, out)
	if _, escrowed := v.Escrows.Get(old.Account); escrowed && old.Code == ledger.NotAllowed && barredByEscrow(old.Action) {
		out.Detail, out.Accepted = noSecondLoan, noSecondLoan
		return
	}
	switch old.Action {
	case address.ActionOpenEscrow:
		out.Detail = cmp.Or(escrowAdvice[old.Code], out.Detail)
	case address.ActionTakeCustody:
		out.Detail = cmp.Or(custodyAdvice[old.Code], out.Detail)
	case address.ActionRefillFloat:
		out.Detail = refillAdvice(old.Code)
	case address.ActionReturnToken:
		out.Detail = cmp.Or(returnRejections[old.Code], out.Detail)
	case address.ActionBorrow:
		out.MostNow = v.BorrowLimit(old.Account, old.Pool).Amount.String()
	case address.ActionWithdraw:
		out.MostNow = v.WithdrawLimit(old.Account, old.Pool).Amount.String()
	}
}

// refusalIn is why a request was refused, as the log has it.
func refusalIn(old history.Record) (x ledger.RefusalRecord, ok bool) {
	for _, e := range old.Entries {
		if e.Event.Name == ledger.EventRefused && json.Unmarshal([]byte(e.Event.Note), &x) == nil && x.ID == old.Request {
			return x, true
		}
	}
	return ledger.RefusalRecord{}, false
}

const largest = "the largest possible amount is "

// accepted says in a sentence what would have been accepted when a request was refused, in
// the log's numbers. Where those do not say it, advice does.
func accepted(code ledger.Code, w *client.RequestWhy) string {
	if w.Action == address.ActionRefillFloat {
		return refillAdvice(code)
	}
	if words := cmp.Or(acceptedOffer(code, w), acceptedEscrow(code, w), acceptedCustody(code, w)); words != "" {
		return words
	}
	amount := func(units string) string { return plainAmount(units, w.Decimals, w.Symbol) }
	if w.Action == address.ActionReturnToken {
		if code == ledger.InsufficientBalance && w.Found != "" {
			return "the fee is " + amount(w.Found) + ", but the account's supply is " + amount(w.Limit)
		}
		if w.Found == "" {
			return cmp.Or(returnRejections[code], advice[code])
		}
	}
	switch code {
	case ledger.BelowMin:
		return "the amount must be at least " + amount(w.Limit)
	case ledger.NoLiquidity:
		if w.Limit == "0" {
			return "the pool has no " + w.Symbol + " available until someone supplies or repays some"
		}
		return "the pool has only " + amount(w.Limit) + " available"
	case ledger.DeficitLimit:
		return largest + amount(w.Limit)
	case ledger.InsufficientBalance:
		switch {
		case w.Action == address.ActionClaim:
			return "the account has no suspended deposit to claim"
		case w.Action == address.ActionLinkWallet:
			return "a wallet can be linked only after a deposit has been credited to the account"
		case w.Limit == "0" && w.Action == address.ActionLockBond:
			return "the account has no finalized " + w.Symbol + " to lock"
		case w.Limit == "0":
			return "the account has no " + w.Symbol + " balance"
		}
		return largest + amount(w.Limit) + `, which you can also request as "max"`
	case ledger.BorrowCap:
		return largest + amount(room(w.Limit, w.Found, w.Amount))
	case ledger.HealthFactor:
		if hf, err := fixed.Parse(w.Found); err == nil && !hf.Less(fixed.Wad) {
			return "your collateral counts for less until your latest deposit is final, or until a sharp price move is confirmed"
		}
		return "the health factor must stay at 1 or above, and this request would lower it to " + shown(w.Found)
	case ledger.MaxLTV:
		return fmt.Sprintf("the LTV must stay at %s or below, and this request would raise it to %s", ofBps(w.Limit), ofBps(w.Found))
	case ledger.BelowMinCollateral:
		return "collateral worth " + usdOf(w.Limit, dollarsUp) + " must remain until the debt is repaid in full"
	case ledger.FeeTooHigh:
		if w.Action == address.ActionLiquidate { // in the collateral, which the log's row does not name
			return fmt.Sprintf("the maximum fee must be at least %s base units of the collateral", w.Found)
		}
		return "the maximum fee must be at least " + amount(w.Found)
	case ledger.OutflowCap:
		if exceedsHourlyCap(w.Limit, w.Found) {
			return "the hourly outflow cap limits a payout to " + amount(w.Limit)
		}
		if w.Limit == strconv.Itoa(ledger.MaxAccountOpen) {
			return fmt.Sprintf("an account can have at most %s pending payouts, and this account had %s", w.Limit, w.Found)
		}
	case ledger.PriceStale:
		return fmt.Sprintf("prices must be at most %s seconds old, and the oldest was %s seconds old", w.Limit, w.Found)
	case ledger.Grace:
		if w.Found != "" {
			return fmt.Sprintf("liquidation is allowed %s seconds after the health factor falls below 1, and only %s had passed", w.Limit, w.Found)
		}
	case ledger.Dust:
		return fmt.Sprintf(`a liquidation must clear the debt or the collateral, as "max" does, or leave at least %s of each. This one would leave %s`,
			usdOf(w.Limit, dollarsUp), usdOf(w.Found, dollarsDown))
	case ledger.NotClosing:
		return fmt.Sprintf("below a health factor of %s, a liquidation must clear the debt or the collateral, and the health factor was %s", shown(w.Limit), shown(w.Found))
	case ledger.SameAsset:
		return fmt.Sprintf("the account's supply of this asset was %s, which you can withdraw instead", amount(w.Found))
	case ledger.HasDebt:
		return "the account's debt was " + usdOf(w.Found, dollarsUp)
	case ledger.PriceSuspect:
		return fmt.Sprintf("the price moved by %s, and a move of more than %s must be confirmed first", ofBps(w.Found), ofBps(w.Limit))
	case ledger.Healthy:
		return "liquidation requires a health factor below 1, and it was " + shown(w.Found)
	case ledger.BadNonce:
		return fmt.Sprintf("according to this node, the account's next nonce is %d", w.NextNonce)
	}
	return advice[code]
}

// room is what a cap of limit left for amount, where both made found.
func room(limit, found, amount string) string {
	var c fixed.Calc
	l, f, a := c.Int(fixed.Parse(limit)), c.Int(fixed.Parse(found)), c.Int(fixed.Parse(amount))
	has := c.Sub(f, a)
	if c.Err() != nil || l.Less(has) {
		return "0"
	}
	return c.Sub(l, has).String()
}

func shown(wad string) string {
	hf, err := fixed.Parse(wad)
	if err != nil {
		return "unknown"
	}
	return ledger.DisplayHF(&hf)
}

func usdOf(text string, format func(fixed.Int) string) string {
	n, err := fixed.Parse(text)
	if err != nil {
		return "unknown"
	}
	return format(n)
}

func ofBps(text string) string {
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return text
	}
	return percent(n)
}

type inflowInput struct {
	ReadInput
	ID      string `path:"id" maxLength:"200" doc:"The deposit ID: the outpoint on Bitcoin and Litecoin, address@height for ether, and otherwise the transaction ID with the transfer's position. On Litecoin and on a further EVM network it begins with the chain's name and a colon. The transaction ID alone is enough if the transaction contains only one deposit."`
	Account string `query:"account" doc:"The deposit's account. It is needed for a deposit that is not attested yet."`
}

// found is a deposit with where it is known from.
type foundInflow struct {
	client.InflowDetail
	f        ledger.Inflow
	attested bool // in the ledger or its archive
}

// findInflow looks for a deposit by each id that may have been meant, its transaction's
// included.
func (s *server) findInflow(ctx context.Context, v view, in *inflowInput) (out foundInflow, err error) {
	for _, id := range v.depositIDs(in.ID) {
		named := *in
		named.ID = id
		f, why := s.inflowNamed(v, &named)
		if why == nil || errors.Is(why, archive.ErrGap) {
			return f, why
		}
		if err == nil {
			out, err = f, why
		}
	}
	if strings.ContainsAny(typed.Names(in.ID)[0], ":@") {
		return out, err
	}
	finds, e := s.search(ctx, v, &searchInput{Q: in.ID})
	if errors.Is(e, archive.ErrGap) {
		return out, e
	}
	if e != nil {
		return out, err
	}
	ids := []string{}
	for _, f := range finds.Finds {
		if f.Kind == "inflow" {
			ids = append(ids, f.ID)
		}
	}
	switch len(ids) {
	case 0:
		return out, err
	case 1:
		return s.inflowNamed(v, &inflowInput{ID: ids[0], Account: in.Account})
	}
	return out, s.problem(unknownInflow, "this transaction contains several deposits: "+strings.Join(ids, ", "))
}

// inflowNamed looks in the ledger, in this node's memory, and at what it alone
// saw at an account's addresses.
func (s *server) inflowNamed(v view, in *inflowInput) (out foundInflow, err error) {
	if in.Account != "" {
		if _, err := client.ParseAccount(in.Account); err != nil {
			return out, s.problem(ledger.Malformed, err.Error())
		}
	}
	if out.f, out.attested, err = s.records(v).deposit(in.ID); err != nil {
		return out, err
	}
	rs, err := s.history.Find(history.ByInflow(in.ID), 0, maxFinds)
	if out.attested {
		out.Inflow, out.Account = v.inflow(out.f, s.b.Sightings(out.f.Account)...), out.f.Account
		out.Credits = credits(rs, in.ID) // unreadable: the ledger's own part is whole all the same
		return out, nil
	}
	if err != nil {
		return out, s.noHistory(err)
	}
	if out.Credits = credits(rs, in.ID); len(rs) > 0 {
		out.Inflow, out.Account = v.rememberedInflow(rs, in.ID)
		return out, nil
	}
	for _, x := range s.b.Sightings(in.Account) {
		if in.Account == "" || !sameDeposit(x.TxID, in.ID) {
			continue
		}
		seen := v.sighting(x)
		out.Local, out.Account = &seen, in.Account
		out.Inflow = client.Inflow{
			ID: in.ID, Chain: x.Chain, Asset: x.Asset, Address: x.Address, Amount: x.Amount, Height: x.Height, State: stateSeen,
			Status: seen.Status, Confirmations: x.Confirmations, Required: x.Required, Reason: x.Ignored, Shortfall: x.Shortfall,
			CollateralDepth: seen.CollateralDepth,
		}
		if w, ok := v.Watched.Get(x.Chain + "/" + x.Address); ok {
			out.Purpose = purposeWord(w.Purpose)
		}
		return out, nil
	}
	return out, s.problem(unknownInflow, in.ID)
}

// sameDeposit: a transaction stands for its one deposit.
func sameDeposit(a, b string) bool {
	_, restA := address.CutNetwork(a)
	_, restB := address.CutNetwork(b)
	txA, _, wholeA := strings.Cut(restA, ":")
	txB, _, wholeB := strings.Cut(restB, ":")
	return a == b || txA == txB && !(wholeA && wholeB)
}

const merged = "many deposits were waiting at this address, so this one was added to deposit "

const tooSmallToSweep = "the deposit has arrived, but is too small to be moved to the vault: " + topUp

const stateSeen = "SEEN" // by this node, not attested by a quorum

// credits are the bookings of a deposit, oldest first.
func credits(rs []history.Record, id string) []client.Credit {
	out := []client.Credit{}
	for _, r := range slices.Backward(rs) {
		for _, e := range r.Entries {
			if e.Event.Name == "credited" && e.Inflow == id {
				_, reason, _ := strings.Cut(e.Event.Note, " ")
				out = append(out, client.Credit{LogIndex: r.Height, Time: at(r.Millis), Reason: reason})
			}
		}
	}
	return out
}

// rememberedInflow is one that the ledger has pruned: final long ago.
func (v view) rememberedInflow(rs []history.Record, id string) (client.Inflow, ledger.AccountID) {
	for _, r := range rs { // newest first: its last state
		for _, e := range r.Entries {
			if e.Inflow != id {
				continue
			}
			a, _ := v.Asset(e.Event.Asset)
			out := client.Inflow{
				ID: id, Chain: a.Chain, Asset: e.Event.Asset, Purpose: e.Kind, Amount: e.Event.Amount, State: "CREDITED", Status: completed, Counted: at(r.Millis),
			}
			if _, reason, _ := strings.Cut(e.Event.Note, " "); reason != "" {
				out.State, out.Reason = "SUSPENSE", reason
			}
			return out, e.Event.Account
		}
	}
	return client.Inflow{ID: id}, ""
}

func (s *server) inflowDetail(ctx context.Context, v view, in *inflowInput) (*client.InflowDetail, error) {
	f, err := s.findInflow(ctx, v, in)
	if err != nil {
		return nil, err
	}
	return &f.InflowDetail, nil
}

func (s *server) inflowWhy(ctx context.Context, v view, in *inflowInput) (*client.InflowWhy, error) {
	out, err := s.inflowWaits(ctx, v, in)
	if err == nil {
		out.Waits = out.WaitingFor
	}
	return out, err
}

func (s *server) inflowWaits(ctx context.Context, v view, in *inflowInput) (*client.InflowWhy, error) {
	f, err := s.findInflow(ctx, v, in)
	if err != nil {
		return nil, err
	}
	out := &client.InflowWhy{
		Inflow: f.ID, Account: f.Account, State: f.State, Status: f.Status, Confirmations: f.Confirmations, Required: f.Required,
		CollateralDepth: f.CollateralDepth, Shortfall: f.Shortfall, WaitingFor: []client.Waiting{},
	}
	wait := func(what, have, need string) {
		out.WaitingFor = append(out.WaitingFor, client.Waiting{What: what, Have: have, Need: need})
	}
	if f.Local != nil {
		s.whySeen(v, f.Local, out, wait)
		return out, nil
	}
	if !f.attested {
		out.Detail = "the deposit was processed and is final, and its record has since been pruned from the ledger"
		return out, nil
	}
	switch f.f.State {
	case ledger.InflowWaiting:
		s.whyWaiting(v, f, out, wait)
	case ledger.InflowSweeping:
		out.Detail = "the deposit is being moved to the vault, and will be credited when that transaction is final"
		if out.Sweep, err = s.why(ctx, v, &outflowInput{ID: f.f.Outflow}); err != nil {
			return nil, err
		}
	case ledger.InflowCredited:
		out.Detail = "the deposit is credited"
		if c, _ := v.Chain(f.Chain); f.Confirmations < c.Final {
			out.Detail = "the deposit is credited and earns interest; it counts as collateral once its block is final"
			wait("confirmations", strconv.FormatUint(f.Confirmations, 10), strconv.FormatUint(c.Final, 10))
		}
	case ledger.InflowSuspense:
		if out.Detail = "the deposit was suspended and has since been returned, claimed or spent"; !v.suspended(f.f) {
			break
		}
		if v.Pledged(f.Account, f.Asset) {
			out.Detail = pledgedDeposit
			break
		}
		if v.TooSmallToClaim(f.Account, f.Asset) {
			out.Detail = tooSmallToClaim
			break
		}
		if fate := v.fateInUnsignedLoan(f.f); fate != "" {
			out.Detail = fate + ". It was suspended because " + v.whySuspended(f.Account, f.Reason)
			break
		}
		out.Detail = "the deposit is suspended, and you can claim it back. It was not credited because " + v.whySuspended(f.Account, f.Reason)
		wait("claim", f.Reason, "a Claim request for "+f.Asset)
	case ledger.InflowSmall:
		out.Detail = "the deposit is worth less than the network fee to spend it, so it is not credited"
		if f.MergedInto != "" {
			out.Detail = merged + f.MergedInto
		}
	case ledger.InflowUndone:
		out.Detail = undone
	case ledger.InflowLost:
		out.Detail = "the deposit was sent to an address of a retired key, and somebody else spent it before it could be moved to the vault"
	case ledger.InflowHeld:
		out.Detail = "the transfer to the vault reverted twice, so the attested funds are not at the deposit address"
		wait("halt", "the transfer to the vault reverted twice", "a vote that decides the outcome")
	}
	return out, nil
}

// whySeen is why what this node saw is not in the ledger.
func (s *server) whySeen(v view, x *client.Sighting, out *client.InflowWhy, wait func(what, have, need string)) {
	switch {
	case x.Ignored != "":
		if out.Detail = "the transfer will not be credited: " + x.Ignored; x.Token != "" {
			out.Detail += ". " + v.unlistedAdvice(x.Chain)
		}
	case x.Shortfall != nil:
		out.Detail = tooSmallToSweep
		wait("deposit", v.coins(x.Asset, fixed.MustParse(x.Shortfall.Found)), v.coins(x.Asset, fixed.MustParse(x.Shortfall.Minimum)))
	case x.Height == 0:
		out.Detail = "this node has seen the transaction, but it is not in a block yet"
		wait("confirmations", "0", strconv.FormatUint(x.Required, 10))
	case x.Confirmations < x.Required:
		out.Detail = "the transaction is in a block, but does not have enough confirmations yet"
		wait("confirmations", strconv.FormatUint(x.Confirmations, 10), strconv.FormatUint(x.Required, 10))
	default:
		out.Detail = "this node has seen enough confirmations, and is waiting for a quorum of members to attest the deposit"
		wait("attestations", "too few so far", fmt.Sprintf("%d of %d members", v.Epoch().Q(), len(v.Epoch().Members)))
	}
}

// whyWaiting is why what lies at an account's own address is not on its way.
func (s *server) whyWaiting(v view, f foundInflow, out *client.InflowWhy, wait func(what, have, need string)) {
	out.Detail = "the deposit has arrived at the deposit address, and is waiting to be moved to the vault"
	if c, _ := v.Chain(f.Chain); ledger.IsUTXO(f.Chain) {
		out.Detail = "the deposit has arrived at an address of a retired key; it will be moved to the vault once it is final and worth the network fee"
		if f.Confirmations < c.Final {
			wait("confirmations", strconv.FormatUint(f.Confirmations, 10), strconv.FormatUint(c.Final, 10))
		}
		return
	}
	if halt := v.halted(f.Asset); halt != "" {
		wait("halt", halt, "")
	}
	if p := v.paused(); p != nil {
		wait("pause", p.By+" until "+p.Until.Format(time.RFC3339), "")
	}
	if v.Catching {
		wait("catching up", "", "")
	}
	if w, stalled := v.outageWaiting(f.Chain); stalled {
		out.WaitingFor = append(out.WaitingFor, w)
	}
	if _, _, code := v.quote(f.Asset, f.Address, f.f.Amount); code != ledger.OK {
		wait("fee rate", "the fee for the transfer to the vault is unknown ("+string(code)+")", "a current fee rate and current prices")
	}
	if x := f.Shortfall; x != nil {
		out.Detail = tooSmallToSweep
		wait("deposit", v.coins(f.Asset, fixed.MustParse(x.Found)), v.coins(f.Asset, fixed.MustParse(x.Minimum)))
	}
	if ask, ok := v.Gas.Get(f.Address + "/" + f.Asset); ok && ask.Gas == 0 && (ask.Fails || ask.Repeated) {
		wait("condition", advice[ledger.GasUnknown]+" ("+string(ledger.GasUnknown)+")", "")
	}
	if native, have, need, short := v.SweepLacksFloat(f.Address, f.Asset); short {
		wait("gas float", v.coins(native, have), v.coins(native, need)+", "+v.floatSource(native))
	}
	if sender := v.SenderOn(f.Chain, f.Address); sender.Open > 0 {
		wait("prior outflow", "an earlier sweep from this address is still pending", "")
	}
}
