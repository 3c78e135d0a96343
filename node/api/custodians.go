package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
)

type custodiansInput struct {
	ReadInput
	Cursor string `query:"cursor" doc:"The value of next from the previous page."`
	Limit  int    `query:"limit" minimum:"1" maximum:"200" default:"50"`
}

func (s *server) custodians(_ context.Context, v view, in *custodiansInput) (*client.Custodians, error) {
	if _, err := client.ParseAccount(in.Cursor); in.Cursor != "" && err != nil {
		return nil, s.problem(ledger.Malformed, "cursor: "+err.Error())
	}
	t := v.CustodianTerms()
	out := &client.Custodians{
		Pool: client.CustodyPool, ShareBps: v.Params.CustodianShareBps, RecallBps: v.RecallBps(), FeeBps: t.FeeBps, FeePool: t.FeePool,
		ReturnSeconds: t.ReturnSeconds, Minimum: strconv.Itoa(ledger.MinPlacementSats), Room: v.CustodyRoom().String(),
		Count: v.Placements.Len(), Owed: v.PlacedDebt().String(), Placements: []client.Placement{},
	}
	for id := range v.Placements.From(in.Cursor) {
		if id == in.Cursor {
			continue
		}
		if n := len(out.Placements); n == min(max(in.Limit, 1), maxPage) {
			out.Next = out.Placements[n-1].Account
			break
		}
		out.Placements = append(out.Placements, *v.placement(id))
	}
	return out, nil
}

// placement describes the coin that an account holds as a custodian, or returns nil.
func (v view) placement(id ledger.AccountID) *client.Placement {
	p, ok := v.Placements.Get(id)
	if !ok {
		return nil
	}
	out := &client.Placement{
		Account: id, Pool: client.CustodyPool, Phase: string(p.Phase), Reason: string(p.Reason), Detail: v.placementDetail(p), Address: p.To,
		Outflow: p.Outflow, Outpoint: p.Outpoint, Amount: unlessZero(fixed.New(p.Sats)), Owed: v.PlacedDebt(id).String(), FeeBps: p.FeeBps,
		Deadline: atOrNil(p.Deadline), ReturnsHalted: v.ReturnsHalted(),
	}
	h, code := v.Health(id)
	if out.CollateralValue = h.CollValue.String(); code == ledger.OK && h.HF != nil {
		out.HealthFactor, out.HealthFactorShown = new(h.HF.String()), new(ledger.DisplayHF(h.HF))
	}
	if p.Phase == ledger.PlacementKept {
		out.TermHeight = p.Kept + ledger.PlacementTermBlocks
	}
	return out
}

var recallReasons = map[ledger.RecallReason]string{
	ledger.RecallSpent:       "The coin was spent",
	ledger.RecallUtilization: "The pool needs its bitcoin back",
	ledger.RecallTerm:        "The coin's term has ended",
	ledger.RecallSettlement:  "A part of the debt was settled without the coin",
	ledger.RecallUnbacked:    "The cluster knows no coin for a part of the debt",
}

func (v view) placementDetail(p ledger.Placement) string {
	switch {
	case p.Phase == ledger.PlacementSending:
		return "The coin is on its way to the custodian. The debt bears interest until the payout is final."
	case p.Phase == ledger.PlacementKept:
		return "The coin is unspent, so it earns the fee. The custodian can return it at any time."
	case p.Phase == ledger.PlacementDefaulted:
		return "The coin was not returned in time. Until it is, any depositor can exchange BTC supply for the custodian's collateral, with the liquidation bonus."
	case v.ReturnsHalted():
		return recallReasons[p.Reason] + ", but Bitcoin payouts are halted. The custodian must send nothing now, and the deadline starts again after the halt."
	}
	return fmt.Sprintf("%s, so the debt bears interest. The custodian's repayment must be confirmed by %s.", recallReasons[p.Reason], at(p.Deadline).Format(time.RFC3339))
}

// renderCustody completes the fields of a Take custody request, which names no pool.
func (v view) renderCustody(action string, b *client.RenderRequest) error {
	switch {
	case action != address.ActionTakeCustody:
		return nil
	case b.Pool != "" && b.Pool != client.CustodyPool:
		return errors.New("pool: custodians hold only bitcoin")
	}
	b.Pool = client.CustodyPool
	return nil
}

const noLoanForCustodian = "a custodian cannot borrow until their coin is returned. Use another account"

// custodyAdvice replaces the advice for the codes that mean something else for Take custody. It stands in where the
// state that rejected the request is no longer known.
var custodyAdvice = map[ledger.Code]string{
	ledger.NotAllowed:         "taking custody needs an ordinary account without debt or a coin, in a cluster that has room for custodians",
	ledger.DestinationRefused: "the coin must go to a Bitcoin address that is a wallet of the account",
	ledger.SameAsset:          "the account's own BTC supply would pay for the coin, so withdraw that supply first",
}

// acceptedCustody is accepted for the rejections of Take custody whose numbers are not those of a borrow.
func acceptedCustody(code ledger.Code, w *client.RequestWhy) string {
	limit, err := strconv.ParseUint(w.Limit, 10, 64)
	switch {
	case w.Action != address.ActionTakeCustody:
		return ""
	case err != nil || w.Found != w.Amount || code != ledger.NoLiquidity && code != ledger.OutflowCap:
		return custodyAdvice[code]
	case limit < ledger.MinPlacementSats:
		return "there is no room for another coin now"
	}
	return largest + plainAmount(w.Limit, w.Decimals, w.Symbol)
}

// explainCustody names the cause of a rejection that concerns a custodian.
func (v view) explainCustody(p *client.Problem, q ledger.Request, code ledger.Code) {
	if q.Action == address.ActionTakeCustody {
		p.Detail = cmp.Or(clause(v.WhyNoCustody(q, code)), custodyAdvice[code], p.Detail)
	}
	if _, holds := v.Placements.Get(accountID(q.Command)); holds && q.Action == address.ActionBorrow && code == ledger.NotAllowed {
		p.Detail = noLoanForCustodian
	}
}

// custodianEffects explains what a new share means for the coins that custodians hold.
func (v view) custodianEffects(changes []ledger.Change) (lines []string) {
	for _, c := range changes {
		if share, err := strconv.ParseUint(c.Value, 10, 16); err == nil && c.Name == "custodian_share_bps" {
			after := v.View()
			after.Params.CustodianShareBps = share
			lines = append(lines, "custodians: all their coins are recalled while the utilization of the Bitcoin pool is above "+percent(after.RecallBps()))
		}
	}
	return lines
}
