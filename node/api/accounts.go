package api

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/internal/admission"
	"github.com/danielgtaylor/huma/v2"
)

func (s *server) accounts(api huma.API) {
	route(s, api, "get-account", "/v1/accounts/{id}", "Get an account's controllers, next nonce, positions, health and deposit addresses", s.account)
	route(s, api, "get-summary", "/v1/accounts/{id}/summary", "Get what became of an account's collateral and debt: interest, liquidations, sales and write-offs", s.summary)
	route(s, api, "get-proof", "/v1/accounts/{id}/proof", "Get a Merkle-sum proof that an account's balances are included in a certified state", s.proof)
	route(s, api, "get-inflows", "/v1/accounts/{id}/inflows", "List an account's deposits, newest first", s.inflows)
	route(s, api, "get-account-outflows", "/v1/accounts/{id}/outflows", "List an account's payouts, newest first", s.accountOutflows)
	route(s, api, "get-activities", "/v1/accounts/{id}/activities", "List an account's activity with the status of each operation, newest first", s.activities)
}

type accountInput struct {
	ReadInput
	ID string `path:"id" doc:"The account ID: 32 lowercase hex digits."`
}

type pageInput struct {
	ReadInput
	ID     string `path:"id" doc:"The account ID: 32 lowercase hex digits."`
	Cursor string `query:"cursor" doc:"The value of next from the previous page."`
	Limit  int    `query:"limit" minimum:"1" maximum:"200" default:"50"`
}

func (s *server) find(v view, id string) (ledger.Account, error) {
	if _, err := client.ParseAccount(id); err != nil {
		return ledger.Account{}, s.problem(ledger.Malformed, err.Error())
	}
	a, ok := v.account(id)
	if !ok {
		return a, s.problem(ledger.UnknownAccount, id)
	}
	return a, nil
}

func (s *server) account(ctx context.Context, _ view, in *accountInput) (*client.Account, error) {
	v, seen := s.withSightings(in.ID)
	a, err := s.find(v, in.ID)
	if err != nil {
		return nil, err
	}
	s.b.AddressesShown(admission.Caller(ctx), a.ID)
	out := &client.Account{
		ID: a.ID, Controllers: list(ledger.Controllers(a)), NextNonce: a.Nonce, Opened: at(a.Opened), LastActive: at(a.Active),
		Outflows: a.Outflows, Health: v.health(a, seen...), Results: []client.Result{},
		PayoutList: v.payoutList(a.ID), Loan: v.loan(a, seen...), Escrow: v.escrowOf(a.ID, seen), Offers: v.offers(a.ID),
		Placement: v.placement(a.ID),
	}
	for _, at := range v.addresses(a.ID) {
		switch { // Earlier clients reject an account with an address that they cannot derive.
		case address.IsFurtherNetwork(at.Chain):
			out.NetworkAddresses = append(out.NetworkAddresses, at)
		case isRecentChain(at.Chain):
			out.ChainAddresses = append(out.ChainAddresses, at)
		default:
			out.Addresses = append(out.Addresses, at)
		}
	}
	out.SetAsOf(v.Height)
	for _, r := range a.Results {
		out.Results = append(out.Results, client.Result{
			Nonce: r.Nonce, Request: r.Text.String(), Code: string(r.Code), LogIndex: r.Height, Outflow: r.Outflow,
		})
	}
	return out, nil
}

// proof proves an account under the newest certified state root. If that fails while a newer root awaits its
// certificate, it waits for up to two seconds.
func (s *server) proof(ctx context.Context, v view, in *accountInput) (*client.Proof, error) {
	if _, err := s.find(v, in.ID); err != nil {
		return nil, err
	}
	for waits := 20; ; waits-- {
		c, _, ok := s.b.Certificate(v.RootHeight)
		if !ok {
			c, _, ok = s.b.Certificate(0) // It is the second choice because it reads more headers.
		}
		// The certificate may name a root that is newer than v.
		p, err := s.b.View().Prove(in.ID, c)
		switch {
		case ok && err == nil:
			return &client.Proof{
				Account: in.ID, RootHeight: c.Approval.RootHeight, Height: c.Approval.Height, Head: c.Approval.Head.String(), Proof: hexOf(ledger.Marshal(p)),
			}, nil
		case ok && c.Approval.Height >= v.RootHeight:
			return nil, s.problem(unknownProof, fmt.Sprintf("root %d: %s", c.Approval.RootHeight, err))
		case waits == 0 || ctx.Err() != nil:
			return nil, s.problem(unknownCertificate, strconv.FormatUint(v.RootHeight, 10))
		}
		resume := admission.Idle(ctx)
		time.Sleep(100 * time.Millisecond)
		resume()
	}
}

// payoutList is where an account's coins may go, nil where it never said.
func (v view) payoutList(id ledger.AccountID) *client.PayoutList {
	p, ok := v.Payouts.Get(id)
	if !ok {
		return nil
	}
	out := &client.PayoutList{Required: p.Requires(v.Millis), Addresses: []client.Payee{}}
	if out.Required && p.Off != 0 {
		out.Ends = new(at(p.Off))
	}
	for _, e := range p.Payees {
		out.Addresses = append(out.Addresses, client.Payee{To: e.To, From: at(e.From), Pending: v.Millis < e.From})
	}
	return out
}

// loan is an account's simple loan, nil for an ordinary account.
func (v view) loan(a ledger.Account, seen ...client.Sighting) *client.Loan {
	l, ok := v.Loans.Get(a.ID)
	if !ok {
		return nil
	}
	out := &client.Loan{
		Phase: l.Phase.String(), Collateral: l.Collateral.String(), CollateralPool: l.CollateralPool, Amount: l.Amount.String(), Pool: l.Pool,
		To: l.To, MaxFee: l.MaxFee.String(), RefundTo: l.RefundTo, RefundMaxFee: l.RefundFee.String(), SignedLTV: l.LTV, Until: at(l.Until),
		Outflow: l.Outflow, Waits: string(l.Code), AutoReturn: v.autoReturn(a.ID), Receipt: v.Receipt(a.ID), RefundFeeGrows: l.FeeGrows,
	}
	if l.Return.Ungranted {
		out.Waits = out.AutoReturn.Collateral.Waits
	}
	if l.Unsigned.Restored {
		out.Until = at(a.Opened) // It has no deposit window.
	}
	switch {
	case l.Phase == ledger.LoanGranted:
		out.Status = active
		o, ok := v.Outflows.Get(l.Outflow)
		archived := !ok && l.Outflow != 0 && v.Archive.Segments > 0 // Only closed payouts are.
		if (archived || o.Closed != 0) && !indebted(a) {
			out.Status = completed
		}
	case l.Phase != ledger.LoanWaiting || v.Millis > l.Until:
		out.Status = expired
	default:
		v.waitingLoan(out, l, v.QuoteLoanCollateral(a.ID, v.sighted(seen)))
	}
	return out
}

// waitingLoan fills in what a loan that is not granted yet waits for.
func (v view) waitingLoan(out *client.Loan, l ledger.Loan, q ledger.DepositQuote) {
	switch {
	case !q.Send.IsZero():
		out.Status, out.Missing, out.Deposit = actionRequired, q.Send.String(), v.depositQuote(l.CollateralPool, q)
	case !q.Incoming.IsZero():
		out.Status, out.Deposit = confirming, v.depositQuote(l.CollateralPool, q)
	case l.Code == ledger.InsufficientBalance:
		out.Status = confirming // it is there, and not final yet
	default:
		out.Status = processing
	}
}

func indebted(a ledger.Account) bool {
	return slices.ContainsFunc(a.Positions, func(p ledger.Position) bool { return !p.Debt.IsZero() })
}

var inflowStates = map[ledger.InflowState]struct{ name, status string }{
	ledger.InflowWaiting:  {"WAITING", processing},
	ledger.InflowSweeping: {"SWEEPING", processing},
	ledger.InflowCredited: {"CREDITED", active},
	ledger.InflowSuspense: {"SUSPENSE", actionRequired},
	ledger.InflowSmall:    {"SMALL", actionRequired},
	ledger.InflowHeld:     {"HELD", actionRequired},
	ledger.InflowUndone:   {"UNDONE", failed},
	ledger.InflowLost:     {"LOST", failed},
}

func (v view) inflow(f ledger.Inflow, seen ...client.Sighting) client.Inflow {
	st := inflowStates[f.State]
	if f.State == ledger.InflowCredited && f.Outflow != 0 {
		st.status = completed // credited, and swept into the hot address
	}
	if f.State == ledger.InflowSuspense && !v.suspended(f) {
		st.status = completed // claimed since
	}
	if f.MergedInto != "" {
		st.status = completed
	}
	total, _ := f.Amount.Uint64()
	required := v.InflowDepth(f.Chain, total)
	var depth uint64
	if f.State == ledger.InflowCredited || st.status == processing { // Other deposits do not become collateral by waiting.
		depth = v.collateralDepth(f.Chain, f.Purpose, required)
	}
	return client.Inflow{
		ID: f.ID, Chain: f.Chain, Asset: f.Asset, Purpose: purposeWord(f.Purpose), Address: f.Address,
		Amount: f.Amount.String(), Height: f.Height, State: st.name, Status: st.status,
		Confirmations: v.confirmations(f.Chain, f.Height), Required: required, CollateralDepth: depth,
		Reason: f.Reason, Shortfall: v.shortfall(f, seen...), Sweep: f.Outflow, Counted: at(f.Millis),
		Fee: unlessZero(f.Fee), MergedInto: f.MergedInto,
	}
}

// suspended reports whether what f brought may still be claimed. Claims take all
// of an asset, so nothing there means that it was; something may be a later
// deposit's.
func (v view) suspended(f ledger.Inflow) bool {
	s, ok := v.Suspense.Get(f.Account + "/" + f.Asset)
	return ok && !s.Amount.IsZero()
}

// confirmations of a block at height, the block itself counted.
func (v view) confirmations(chain string, height uint64) uint64 {
	tip, ok := v.Tips.Get(chain)
	if !ok || height == 0 || tip.Height < height {
		return 0
	}
	return tip.Height - height + 1
}

// collateralDepth returns the confirmations after which a deposit counts as collateral, or 0 if it needs no more than
// those required for its credit.
func (v view) collateralDepth(chain string, purpose ledger.Purpose, required uint64) uint64 {
	waits := purpose == ledger.PurposeEscrow || purpose == ledger.PurposeSupply && !v.Params.UnfinalCounts
	if c, _ := v.Chain(chain); waits && c.Final > required {
		return c.Final
	}
	return 0
}

func (v view) sighting(x client.Sighting) client.Sighting {
	if w, ok := v.Watched.Get(x.Chain + "/" + x.Address); ok && x.Ignored == "" {
		x.CollateralDepth = v.collateralDepth(x.Chain, w.Purpose, x.Required)
	}
	x.Status = confirming
	if x.Ignored != "" || x.Shortfall != nil {
		x.Status = actionRequired
	}
	return x
}

// autoReturn is the automatic return of an account's simple loan, or nil if it has none.
func (v view) autoReturn(id ledger.AccountID) *client.AutoReturn {
	var out *client.AutoReturn
	for _, r := range v.Returns(id) {
		leg := client.Return{Pool: r.Pool, To: r.To, MaxFee: r.MaxFee.String(), State: string(r.State), Waits: string(r.Waits), Outflow: r.Outflow, RetryAt: atOrNil(r.Retry)}
		if out == nil {
			out = &client.AutoReturn{Collateral: leg}
		} else {
			out.Overpayment = &leg
		}
	}
	if waits, owed := v.RemainderOf(id); owed {
		out.Remainder = &client.Remainder{Waits: string(waits)}
	}
	return out
}

// badAutoReturn says why the text of c would not have the automatic return that c asks for,
// or returns "".
func badAutoReturn(c *address.Command) string {
	switch {
	case c.OverpaymentTo != (address.CAIP10{}) && !c.AutoReturn:
		return "overpaymentTo requires autoReturn"
	case c.AutoReturn && c.Action != address.ActionOpenLoan:
		return "autoReturn applies only to Open loan"
	}
	return ""
}
