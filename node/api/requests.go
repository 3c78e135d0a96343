package api

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/history"
	"github.com/coffer-network/coffer/node/internal/admission"
	"github.com/danielgtaylor/huma/v2"
)

func (s *server) requests(api huma.API) {
	huma.Register(api, huma.Operation{
		OperationID: "post-request", Method: http.MethodPost, Path: "/v1/requests",
		Summary:      "Submit a signed request",
		Description:  "The call waits until this node has applied the request. Submitting is idempotent: the same signed message counts as one request, on any node and with any signature.",
		MaxBodyBytes: maxBody, Errors: []int{400, 401, 403, 404, 409, 413, 422, 500, 503},
		Responses: map[string]*huma.Response{"202": {Description: "The request has not been applied yet. Poll the URL in the Location header."}},
	}, s.postRequest)
	huma.Register(api, huma.Operation{
		OperationID: "render-request", Method: http.MethodPost, Path: "/v1/requests/render",
		Summary:      "Render the message to sign for a request",
		Description:  "This endpoint is a convenience. Never sign a message from a node without checking it: render the message yourself and compare the two.",
		MaxBodyBytes: maxBody, Errors: []int{400, 404, 413},
	}, s.renderRequest)
	huma.Register(api, huma.Operation{
		OperationID: "preview-request", Method: http.MethodPost, Path: "/v1/requests/preview",
		Summary:      "Preview the result of a request, ignoring its signature, nonce and expiry",
		MaxBodyBytes: maxBody, Errors: []int{400, 404, 413},
	}, s.previewRequest)
	huma.Register(api, huma.Operation{
		OperationID: "get-request", Method: http.MethodGet, Path: "/v1/requests/{id}",
		Summary: "Get the result of a request", Errors: []int{400, 404, 503},
	}, s.getRequest)
}

type postInput struct {
	Wait string `query:"wait" doc:"The maximum time to wait, up to 30s." example:"5s"`
	Body client.Submission
}

type postReply struct {
	Status   int
	Location string `header:"Location"`
	Body     client.Request
}

// flight is one text on its way through Submit. Whoever posts it meanwhile
// waits for the same one.
type flight struct {
	done    chan struct{}
	outcome Outcome
	err     error
}

// wait reports whether the flight ended before ctx did.
func (f *flight) wait(ctx context.Context) bool {
	defer admission.Idle(ctx)()
	select {
	case <-f.done:
		return true
	case <-ctx.Done():
		return false
	}
}

func (s *server) fly(ctx context.Context, id ledger.Hash, in ledger.Intent) (*flight, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if f, ok := s.flights[id]; ok {
		return f, nil
	}
	if len(s.flights) >= maxFlights {
		return nil, &Overloaded{Limit: fmt.Sprintf("%d pending requests on this node", maxFlights), After: time.Second}
	}
	f := &flight{done: make(chan struct{})}
	s.flights[id] = f
	// The client may leave; the command is on its way all the same, and the
	// next who asks for it finds it here.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), maxWait)
	go func() {
		defer cancel()
		f.outcome, f.err = s.b.Submit(ctx, ledger.Marshal(ledger.Command{Intent: &in}))
		s.mu.Lock()
		delete(s.flights, id)
		s.mu.Unlock()
		close(f.done)
	}()
	return f, nil
}

func (s *server) pending(q ledger.Request) *postReply {
	account := accountID(q.Command)
	r := &postReply{Status: http.StatusAccepted, Location: "/v1/requests/" + q.ID.String() + "?account=" + account}
	r.Body = client.Request{ID: q.ID.String(), Account: account, Nonce: q.Nonce, Phase: phasePending}
	r.Body.AsOf = s.b.View().Height
	return r
}

const (
	phasePending = "pending"
	phaseApplied = "applied"
)

// applied is the answer to a request whose outcome is known.
func (s *server) applied(v view, q ledger.Request, o Outcome) (*postReply, error) {
	if o.Code != ledger.OK {
		p := s.refusal(v, q, s.logged(v, q, o), "")
		_, kept := v.result(accountID(q.Command), q.ID)
		p.Retryable = p.Retryable && !kept
		p.LogIndex, p.AsOf = o.Height, v.Height
		return nil, s.withID(p, q.ID)
	}
	r := &postReply{Status: http.StatusOK, Body: v.request(q.Command, q.ID, o)}
	_ = s.records(v).addPayoutStatus(&r.Body) // A gap must not make an accepted request look failed.
	r.Body.AsOf = v.Height
	return r, nil
}

// addPayoutStatus sets the status of a request's payout, which may have been archived.
func (r records) addPayoutStatus(request *client.Request) error {
	o, ok, err := r.payout(request.Outflow)
	if ok {
		request.Status, request.Paid = r.outflowStatus(o), r.final(o)
	}
	return err
}

// logged is why the ledger refused a request, with the numbers of that moment. Where this
// node does not remember them, or the nonce was not used up, they are those of the view.
func (s *server) logged(v view, q ledger.Request, o Outcome) ledger.RefusalRecord {
	if old, ok := s.history.Request(q.ID); ok && old.Height == o.Height {
		if x, ok := refusalIn(old); ok {
			return x
		}
	}
	return v.Refusal(q, o.Code)
}

func (s *server) withID(err error, id ledger.Hash) error {
	if p, ok := err.(*client.Problem); ok {
		p.RequestID = id.String()
	}
	return err
}

// lasts reports whether no newer view takes a code back, or it is the ledger's to say.
func lasts(code ledger.Code, in ledger.Intent) bool {
	switch code {
	case ledger.Malformed, ledger.WrongCluster, ledger.Expired, ledger.BadSignature, ledger.BadNonce:
		return true
	case ledger.SchemeUnsupported: // a vote may have enabled the scheme
		byVote := func(scheme string) bool {
			return scheme == address.SchemeEIP712 || scheme == address.SchemeICDelegation
		}
		return !byVote(in.Scheme) && (in.Co == nil || !byVote(in.Co.Scheme))
	}
	return false
}

// asked has the node's own pool judge signatures: ledger.Verdicts for one request.
type asked struct {
	ctx context.Context
	b   Backend
	err error // nothing that was judged with it counts
}

func (a *asked) Verdict(c ledger.SignatureCheck) bool {
	good, err := a.b.Verdict(a.ctx, c)
	a.err = errors.Join(a.err, err)
	return good
}

// early: what is refused now is good once other requests of the account, which may be on
// their way, are applied, or is good by now, since they were.
func (v view) early(q ledger.Request, code ledger.Code) bool {
	if code != ledger.BadNonce {
		return false
	}
	acc, exists := v.account(accountID(q.Command))
	return v.Early(q) || exists && acc.Nonce == q.Nonce
}

// getInput asks for one request.
type getInput struct {
	ID      string `path:"id" doc:"The request ID: the SHA-256 hash of the signed message, in hex."`
	Account string `query:"account" doc:"The request's account. It is needed if this node has not seen the request since it started."`
	Wait    string `query:"wait" doc:"The maximum time to wait for the request to be applied and for minIndex, up to 30s." example:"20s"`

	MinIndex    uint64 `query:"minIndex" doc:"Wait until this node has applied this log index."`
	Consistency string `query:"consistency" doc:"Set this to linearizable for a response that includes every write that any node acknowledged before the call." example:"linearizable"`
}

func (s *server) getRequest(ctx context.Context, in *getInput) (*reply[client.Request], error) {
	wait, err := s.wait(in.Wait, 0)
	if err != nil {
		return nil, err
	}
	raw, err := hex.DecodeString(in.ID)
	if err != nil || len(raw) != len(ledger.Hash{}) {
		return nil, s.problem(ledger.Malformed, "id: expected 64 hex digits")
	}
	id := ledger.Hash(raw)
	until := time.Now().Add(wait) // of both waits: the line is closed soon after the longest
	v, err := s.fresh(ctx, &ReadInput{MinIndex: in.MinIndex, Wait: in.Wait, Consistency: in.Consistency})
	if err != nil {
		return nil, s.answer(err)
	}
	ctx, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	for ; ; v = s.view() {
		r, known := s.lookUp(v, id, in.Account)
		if known && r.Phase == phaseApplied {
			if err := s.records(v).addPayoutStatus(&r); err != nil {
				return nil, s.withID(s.answer(err), id)
			}
			r.AsOf = v.Height
			return &reply[client.Request]{r}, nil
		}
		if err := s.longPoll(ctx, v.Height+1); err != nil {
			if refusal, ok := errors.AsType[*admission.Refusal](err); ok {
				return nil, s.withID(s.refused(refusal), id)
			}
			if !known {
				return nil, s.withID(s.problem(unknownRequest, ""), id)
			}
			r.AsOf = v.Height
			return &reply[client.Request]{r}, nil
		}
	}
}

// lookUp finds a request in the ledger's stored results, else in this node's
// own history.
func (s *server) lookUp(v view, id ledger.Hash, account string) (client.Request, bool) {
	old, applied := s.history.Request(id)
	w, known := s.posted.find(id)
	if applied && old.Height <= w.after {
		// The text was posted again, as a receipt is to restore its loan. Only a later result answers that post.
		newest, _ := s.history.Find(history.ByRequest(id), 0, 1) // Without a readable result, it is pending.
		if applied = len(newest) > 0 && newest[0].Height > w.after; applied {
			old = newest[0]
		}
	}
	switch {
	case applied:
		account = old.Account
	case known:
		account = w.account
	}
	if r, ok := v.result(account, id); ok {
		return v.stored(account, r), true
	}
	if !applied && !known {
		return client.Request{}, false
	}
	r := client.Request{ID: id.String(), Account: account, Nonce: w.nonce, Phase: phasePending}
	if applied {
		r.Nonce, r.Phase, r.Code, r.LogIndex = old.Nonce, phaseApplied, string(old.Code), old.Height
		for _, e := range old.Entries {
			if e.Event.Name == "outflow" {
				r.Outflow = e.Event.Outflow
			}
		}
		if o, ok := v.Outflows.Get(r.Outflow); ok {
			r.Status, r.Paid = v.outflowStatus(o), v.paid(o.ID)
		}
	}
	return r, true
}

type renderInput struct{ Body client.RenderRequest }

func (s *server) renderRequest(ctx context.Context, in *renderInput) (*reply[client.Text], error) {
	v, b := s.view(), in.Body
	c := &address.Command{Action: sentence(b.Action)}
	err := v.renderSigner(c, b)
	if err != nil {
		return nil, s.problem(ledger.Malformed, err.Error())
	}
	signer := c.Signer
	for _, f := range []struct {
		name string
		at   *string
	}{{"amount", &b.Amount}, {"maxFee", &b.MaxFee}, {"collateral", &b.Collateral}} {
		units, ok := baseUnits(*f.at)
		if !ok {
			return nil, s.problem(ledger.Malformed, fmt.Sprintf("%s %s: expected base units, written with digits only", f.name, typed.Shown(*f.at)))
		}
		*f.at = units
	}
	for _, pool := range []*string{&b.Pool, &b.CollateralPool} {
		id, ok := v.poolNamed(*pool)
		if !ok {
			return nil, s.unknownPool(v, *pool)
		}
		*pool = id
	}
	if err := cmp.Or(v.renderCustody(c.Action, &b), v.renderEscrow(c, &b)); err != nil {
		return nil, s.problem(ledger.Malformed, err.Error())
	}
	c.Pool = b.Pool
	if !b.Expires.IsZero() {
		c.Expires = b.Expires.Unix()
	}
	if b.Account != "" {
		if c.Account, err = client.ParseAccount(b.Account); err != nil {
			return nil, s.problem(ledger.Malformed, err.Error())
		}
	} else {
		c.Account = address.AccountID(v.ClusterName(), signer)
	}
	if !b.FeeOnTop { // A fee cannot be added to max.
		b.Amount = v.resolveMax(c, b.Amount)
	}
	g := v.Grammar()
	for _, f := range []struct {
		name, text, pool, units string
		at                      *address.CAIP10
	}{
		{"to", b.To, b.Pool, b.Amount, &c.To}, {"refundTo", b.RefundTo, b.CollateralPool, "", &c.RefundTo},
		{"autoWithdrawTo", b.AutoWithdrawTo, b.CollateralPool, "", &c.AutoWithdrawTo},
		{"overpaymentTo", b.OverpaymentTo, b.Pool, "", &c.OverpaymentTo},
	} {
		if f.text == "" {
			continue
		}
		if *f.at, err = v.payee(f.text, f.pool, f.units); err != nil {
			code := ledger.DestinationRefused
			if _, err := address.SplitCAIP10(f.text); err != nil {
				code = ledger.Malformed
			}
			return nil, s.problem(code, f.name+": "+err.Error())
		}
	}
	for _, f := range []struct {
		name, text string
		at         *address.CAIP10
	}{{"newWallet", b.NewWallet, &c.NewWallet}, {"wallet", b.Wallet, &c.Wallet}} {
		if f.text == "" {
			continue
		}
		if *f.at, err = v.walletAddress(f.text); err != nil {
			return nil, s.problem(ledger.Malformed, f.name+": "+err.Error())
		}
	}
	if err := s.addFee(ctx, v, c, &b); err != nil {
		return nil, err
	}
	c.CollateralPool, c.Collateral = b.CollateralPool, g.Amount(b.CollateralPool, b.Collateral)
	if c.Action == address.ActionOpenEscrow { // Its text names no collateral pool.
		c.CollateralPool = ""
	}
	c.Outflow, c.On = b.Outflow, b.On
	if err := v.renderOffer(c, b); err != nil {
		return nil, s.problem(ledger.Malformed, err.Error())
	}
	if err := v.renderReturn(c, &b); err != nil {
		return nil, s.problem(ledger.Malformed, err.Error())
	}
	c.AutoReturn = b.AutoReturn || c.Unsigned
	if why := badAutoReturn(c); why != "" {
		return nil, s.problem(ledger.Malformed, why)
	}
	feePool, paid := b.Pool, c.To
	if c.Action == address.ActionLiquidate {
		feePool, paid = b.CollateralPool, c.AutoWithdrawTo
		if c.Borrower, err = client.ParseAccount(b.Borrower); err != nil {
			return nil, s.problem(ledger.Malformed, "borrower: "+err.Error())
		}
		_, escrowed := v.Escrows.Get(hex.EncodeToString(c.Borrower[:])) // The borrower pays a collection's fee.
		if b.MaxFee == "" && (escrowed || paid == (address.CAIP10{})) {
			b.MaxFee = "0"
		}
	}
	if b.MaxFee == "" && paid != (address.CAIP10{}) { // none would be refused
		gross := fixed.Int{} // of what is claimed or seized nobody says how much it is
		if c.Action != address.ActionLiquidate {
			gross, _ = fixed.Parse(b.Amount)
		}
		quote := quoted(s.quoteFor(ctx, v, feePool, paid.Address, gross))
		if quote.Unknown == string(ledger.DestinationRefused) {
			return nil, s.problem(ledger.DestinationRefused, client.WouldFail(feePool, paid.Address))
		}
		b.MaxFee = quote.Suggested
		if x, ok := v.Suspense.Get(accountID(c) + "/" + feePool); ok && c.Action == address.ActionClaim {
			b.MaxFee = quote.OfClaimTo(paid, x.Amount.String())
		}
	}
	c.MaxFee = g.Amount(feePool, b.MaxFee)
	if c.Amount = g.Amount(b.Pool, b.Amount); b.Amount == typed.Max {
		c.Amount = g.MaxAmount(b.Pool)
	}
	if b.Nonce != nil {
		c.Nonce = *b.Nonce
	}
	text, err := g.Compose(c, v.composing(b.Nonce, signer))
	if err != nil {
		return nil, s.problem(ledger.Malformed, err.Error())
	}
	q, err := v.Read(text)
	if q.Command == nil {
		return nil, s.problem(ledger.Malformed, err.Error())
	}
	if err != nil { // the text is well-formed, and coins may not go where it says
		return nil, s.problem(ledger.DestinationRefused, err.Error())
	}
	if _, refused := v.Preview(q); refused.Code == ledger.DestinationRefused {
		return nil, s.refusal(v, q, refused, "")
	}
	out := client.Text{Text: text, ID: q.ID.String(), PayeeWarnings: v.payeeWarnings(c, b)}
	if out.Notice = v.signingNotice(c); c.Unsigned {
		out.Notice = client.UnsignedLoanNoticeFor(c.RefundTo)
	}
	if b.Scheme = typed.Scheme(b.Scheme); b.Scheme != "" {
		if !v.TakesScheme(b.Scheme, signer.Namespace) {
			return nil, s.problem(ledger.SchemeUnsupported, b.Scheme)
		}
		if b.Scheme == address.SchemeEIP712 {
			data, ok := g.TypedData(signer, c)
			if !ok {
				return nil, s.problem(ledger.SchemeUnsupported, b.Scheme+" on "+signer.Chain())
			}
			out.TypedData = string(data)
		}
	}
	out.AsOf = v.Height
	return &reply[client.Text]{out}, nil
}

// composing is what a request of signer ends with. nonce, if given, is the one he wants.
func (v view) composing(nonce *uint64, signer address.CAIP10) address.Now {
	return address.Now{
		Cluster: v.ClusterName(), Seconds: int64(v.Time()), After: int64(v.VoidUntil(signer.IsMultisig()) / 1000),
		Nonce: func(account [16]byte) (uint64, bool, error) {
			if nonce != nil {
				return *nonce, false, nil
			}
			acc, exists := v.account(hex.EncodeToString(account[:]))
			return acc.Nonce, exists, nil
		},
	}
}

// sentence is an action as the texts write it: a capital at its beginning alone.
func sentence(action string) string {
	s := strings.ToLower(typed.Clean(action))
	if s == "" {
		return s
	}
	return strings.ToUpper(s[:1]) + s[1:]
}

type previewInput struct{ Body client.PreviewRequest }

// previewRequest runs the ledger's own code on a copy that is thrown away.
func (s *server) previewRequest(ctx context.Context, in *previewInput) (*reply[client.Preview], error) {
	v := s.view()
	c, err := v.Read(requestText(in.Body.Text))
	if c.Command == nil {
		return nil, s.problem(ledger.Malformed, "render the message again: "+err.Error())
	}
	state, refused := v.Preview(c)
	after, code := view{state}, refused.Code
	out := client.Preview{Code: string(code), Limit: refused.Limit, Found: refused.Found, PayeeWarnings: client.WarningsOf(c.Command)}
	out.AsOf = v.Height
	account := accountID(c.Command)
	if acc, ok := v.account(account); ok {
		h := v.health(acc)
		out.Before = &h
	}
	if code != ledger.OK {
		p := s.refusal(v, c, refused, "")
		out.Detail, out.Accepted, out.Limit, out.Found = p.Detail, p.Accepted, p.Limit, p.Found
	} else if e, ok := after.Escrows.Get(account); ok && c.Action == address.ActionOpenEscrow {
		out.Escrow, out.LiquidationPenalty = after.previewedEscrow(e), new(e.Contract.Terms.Bonus-10_000)
	} else if acc, ok := after.account(account); ok {
		if c.Action == address.ActionOpenLoan {
			out.Loan = after.loan(acc)
			if granted, ok := after.Granted(account); ok {
				after = view{granted}
				acc, _ = after.account(account)
			}
		}
		h := after.health(acc)
		out.After, out.Offer = &h, after.previewedOffer(c.Command)
		out.LiquidationPenalty = after.liquidationPenalty(acc)
		if c.Action == address.ActionLiquidate {
			out.BadDebtShare = unlessZero(badDebtShare(v, after, acc.Position(c.Pool)))
			seized, _ := after.Escrows.Get(hex.EncodeToString(c.Borrower[:]))
			out.Collection = collectionOf(seized)
		}
		if c.Action == address.ActionBorrow || c.Action == address.ActionTakeCustody {
			out.RepaidFromSupply = unlessZero(minus(v.supplied(account, c.Pool), after.supplied(account, c.Pool)))
		}
	}
	if out.PoolBefore = v.figures(c.Pool); out.PoolBefore != nil {
		out.Pool = c.Pool
		if code == ledger.OK && out.Escrow == nil {
			out.PoolAfter = after.figures(c.Pool)
		}
	}
	if c.Action == address.ActionReturnToken {
		if fee, _, code := v.QuoteReturn(c.From.Address, c.Pool); code == ledger.OK {
			out.Fee = fee.String()
		}
	} else if o, ok := previewedPayout(v, after, out.Escrow); ok {
		out.Gross, out.MinNet = o.Gross.String(), minus(o.Gross, o.MaxFee).String()
		if out.Escrow == nil {
			out.ExpectedAfterCaps = atOrNil(after.ExpectedAfterCaps(o))
		}
		if fee, _, code := s.quoteFor(ctx, v, o.Asset, o.To, o.Gross); code == ledger.OK {
			out.Fee, out.Net = fee.String(), minus(o.Gross, fee).String()
		}
	}
	return &reply[client.Preview]{out}, nil
}

// previewedPayout returns the payout that a request would create, at once or when its escrow is funded.
func previewedPayout(before, after view, opened *client.EscrowPreview) (ledger.Outflow, bool) {
	if opened == nil {
		return after.newest(before)
	}
	e, _ := after.Escrows.Get(opened.Terms.Account)
	to, _ := address.SplitCAIP10(e.To) // The ledger has parsed it.
	return ledger.Outflow{Asset: opened.Terms.Asset, To: to.Address, Gross: opened.Terms.Amount, MaxFee: e.MaxFee}, true
}

// supplied is an account's supply in a pool at ledger time.
func (v view) supplied(account ledger.AccountID, pool string) fixed.Int {
	positions, _ := v.PositionOf(account)
	for _, p := range positions {
		if p.Pool == pool {
			return p.Supplied
		}
	}
	return fixed.Int{}
}

// refusal is a problem with the numbers that are known for it.
func (s *server) refusal(v view, q ledger.Request, x ledger.RefusalRecord, about string) *client.Problem {
	c, code := q.Command, x.Code
	p := s.problem(code, about)
	p.Limit, p.Found = x.Limit, x.Found
	p.Retryable = p.Retryable || v.early(q, code)
	p.Accepted = v.wouldAccept(c, x)
	if why := v.because(c, x); why != "" && about == "" {
		p.Detail = why
	}
	if about == "" {
		v.explainEscrow(p, q, code)
		v.explainCustody(p, q, code)
	}
	if p.Pool = c.Pool; code == ledger.SupplyCap {
		p.Pool = c.CollateralPool
	}
	return p
}

// wouldAccept says what would be accepted instead of c, as far as numbers decided.
func (v view) wouldAccept(c *address.Command, x ledger.RefusalRecord) string {
	if x.Limit == "" && x.Found == "" || c.Action == address.ActionRefillFloat {
		return ""
	}
	code := x.Code
	a, _ := v.Asset(c.Pool)
	pool, _ := v.Pools.Get(c.Pool)
	w := &client.RequestWhy{Action: c.Action, Pool: c.Pool, Amount: c.Amount.Units, Symbol: a.Symbol, Decimals: a.Decimals, Limit: x.Limit, Found: x.Found}
	acc, _ := v.account(accountID(c))
	w.NextNonce = acc.Nonce
	if v.lacksCash(c, x) {
		code, w.Limit = ledger.NoLiquidity, pool.Cash.String()
		if c.Action == address.ActionOpenEscrow {
			w.Limit = v.EscrowRoom(c.Pool).String()
		}
	}
	words := accepted(code, w)
	if words == advice[code] {
		return ""
	}
	// Neither a ratio nor the cap is an amount that this account can request.
	if code == ledger.HealthFactor || code == ledger.MaxLTV || code == ledger.BelowMinCollateral || x.Code == ledger.OutflowCap && exceedsHourlyCap(x.Limit, x.Found) {
		most := fixed.Int{}
		switch c.Action {
		case address.ActionBorrow:
			most = v.BorrowLimit(accountID(c), c.Pool).Amount
		case address.ActionWithdraw:
			most = v.WithdrawLimit(accountID(c), c.Pool).Amount
		}
		if !most.IsZero() {
			words += ". The largest possible amount is currently " + v.plainCoins(c.Pool, most)
		}
	}
	return words
}

// lacksCash: a loan was refused for a cap that follows from what the pool holds, and
// that is what is short.
func (v view) lacksCash(c *address.Command, x ledger.RefusalRecord) bool {
	pool, _ := v.Pools.Get(c.Pool)
	asked, err := fixed.Parse(x.Found)
	return x.Code == ledger.OutflowCap && (c.Action == address.ActionBorrow || opensLoan(c.Action)) && err == nil && pool.Cash.Less(asked)
}

// because is the cause of a refusal where its code stands for several, "" where the
// advice says enough.
func (v view) because(c *address.Command, x ledger.RefusalRecord) string {
	if v.lacksCash(c, x) {
		return advice[ledger.NoLiquidity]
	}
	if c.Action == address.ActionRefillFloat {
		return refillAdvice(x.Code)
	}
	if isOfferAction(c.Action) {
		return offerAdvice(x.Code)
	}
	if c.Action == address.ActionReturnToken {
		if why := v.returnAdvice(c, x.Code); why != "" {
			return why
		}
	}
	if a, _ := v.Asset(c.Pool); x.Code == ledger.Halted && v.HaltOfChain(a.Chain) != "" {
		return "chain " + a.Chain + " is halted, so its assets cannot be paid out or spent until the operators vote to resume it"
	}
	if a, _ := v.Asset(c.Pool); x.Code == ledger.Halted && v.Stalled(a.Chain) {
		chain, _ := v.Chain(a.Chain)
		return networkName(chain) + " has an outage, so nothing can be paid out there until it finalizes blocks again"
	}
	if x.Code != ledger.DestinationRefused {
		return ""
	}
	for _, paid := range []struct {
		pool string
		to   address.CAIP10
	}{{c.Pool, c.To}, {c.CollateralPool, c.RefundTo}, {c.CollateralPool, c.AutoWithdrawTo}, {c.Pool, c.OverpaymentTo}} {
		if a, _ := v.Asset(paid.pool); !a.Knows(paid.to.Address) {
			return unknownTo(a, paid.to).Error()
		}
	}
	to := c.To
	if c.Action == address.ActionLiquidate {
		to = c.AutoWithdrawTo
	}
	if opensLoan(c.Action) && v.ours(to) == "" {
		if to = c.RefundTo; v.ours(c.OverpaymentTo) != "" {
			to = c.OverpaymentTo
		}
	}
	if why := v.ours(to); why != "" {
		return "coins cannot be sent to " + to.Address + ", which is " + why + ". Use an address of your own wallet"
	}
	acc, _ := v.account(accountID(c))
	if slices.ContainsFunc(acc.Refused, func(r ledger.Refused) bool { return r.To == to.Address }) {
		return to.Address + " rejected a payout within the last day: use another address"
	}
	return v.lostPayee(c)
}

// ours says what an address is that the cluster itself has to do with.
func (v view) ours(to address.CAIP10) string {
	for _, c := range v.Chains {
		if c.CAIP2 != to.Chain() {
			continue
		}
		if a, token := v.TokenAsset(c.Name, to.Address); token {
			return "the contract of " + a.Symbol
		}
		if w, ok := v.WatchedAt(c.Name, to.Address); ok && w.Account != "" {
			return "a deposit address of this cluster"
		} else if w.Purpose == ledger.PurposeEscrow {
			return "the address of an escrow loan"
		} else if ok {
			return "one of the cluster's own addresses"
		}
	}
	return ""
}

// opensLoan reports whether an action opens an account of its own for one loan.
func opensLoan(action string) bool {
	return action == address.ActionOpenLoan || action == address.ActionOpenEscrow
}

func accountID(c *address.Command) ledger.AccountID { return hex.EncodeToString(c.Account[:]) }

func writeProblem(w http.ResponseWriter, p *client.Problem) {
	maps.Copy(w.Header(), p.GetHeaders())
	w.Header().Set("Content-Type", p.ContentType(""))
	w.WriteHeader(p.Status)
	json.NewEncoder(w).Encode(p) // the caller has gone if this fails
}
