package client

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"math/big"
	"net/http"
	"net/url"
	"time"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
)

// Signer signs requests as one controller of an account. What it signs is
// address.Grammar.Message: the text, but for eip712. One of the Internet Computer also has PublicKeyDER() []byte.
// A signer that detects its scheme reports it after Sign, and can also have Extras() address.Extras.
type Signer interface {
	ID() address.CAIP10
	Scheme() string
	Sign(message string) (signature string, err error)
}

// Action is a request, rendered here, before it is signed.
type Action struct {
	Command address.Command
	Text    string
	ID      string // SHA-256 of Text
	Warning string // the LinkWarning for its destinations, which the user should read before signing

	grammar *address.Grammar // that rendered it
	longest bool             // it is a result of WithLongestExpiry
	intent  intent
	placed  uint64  // the nonce that the client chose
	earlier *record // see Repeats
}

// Payout is what Borrow, Withdraw and Claim ask for. Amounts are base units.
type Payout struct {
	Pool   string
	Amount string // "max" for the most that is possible now; unused by Claim
	To     string // CAIP-10, or an address of the pool's chain
	MaxFee string // "": what the node suggests now

	// FeeOnTop adds the maximum fee to Amount, so that To receives at least Amount. A payment link
	// with an amount implies it. The default of MaxFee is then close to the current fee.
	FeeOnTop bool
}

// AccountOf is the account that a signer opens in the cluster of this client.
func (c *Client) AccountOf(ctx context.Context, signer address.CAIP10) (string, error) {
	cl, err := c.Cluster(ctx)
	if err != nil {
		return "", err
	}
	return (&Pin{Cluster: cl.Cluster}).AccountOf(signer), nil
}

// Prepare completes cmd with the account, cluster, nonce and expiry, and renders it. With an error that is
// address.ErrDestination the Action is complete all the same, but the ledger will reject its destination.
//
// The nonce is the account's next one, unless an earlier payment has ended with an error. A payment then keeps that
// nonce until a certified proof shows that it was used, so Prepare may wait for a few seconds. If the earlier payment
// was executed, the same terms yield its message again (see Action.Repeats), and other terms an *AlreadyDone.
func (c *Client) Prepare(ctx context.Context, cmd address.Command) (Action, error) {
	return c.prepare(ctx, cmd, intent{})
}

// PrepareAgain is Prepare for the Command of an earlier action, whose idempotency key and requested amount it keeps.
func (c *Client) PrepareAgain(ctx context.Context, a Action) (Action, error) {
	return c.prepare(ctx, a.Command, a.intent)
}

// compose renders cmd with the nonce that the node reports.
func (c *Client) compose(ctx context.Context, cmd address.Command) (Action, *Cluster, error) {
	if err := cmp.Or(typed.CheckSigner(cmd.Signer), typed.CheckSigner(cmd.NewWallet)); err != nil {
		return Action{}, nil, err
	}
	g, err := c.Grammar(ctx)
	if err != nil {
		return Action{}, nil, err
	}
	cl, err := c.Cluster(ctx)
	if err != nil {
		return Action{}, nil, err
	}
	cmd.Expires = 0 // one of before is over
	now := cl.composing(cmd.Signer, func(account [16]byte) (uint64, bool, error) {
		a, err := c.Account(ctx, hex.EncodeToString(account[:]))
		if opensLoan(cmd.Action) && IsCode(err, "UNKNOWN_ACCOUNT") {
			return 0, false, nil
		}
		if err != nil {
			return 0, false, err
		}
		return a.NextNonce, true, nil
	})
	text, err := g.Compose(&cmd, now)
	return Action{Command: cmd, Text: text, ID: TextID(text), grammar: g}, cl, err
}

// maxLifetimeSeconds bounds the life that a node can have a request given, because the node could hold the signed
// request back for that long.
const maxLifetimeSeconds = 24 * 60 * 60

// WithLongestExpiry renders a prepared action again with the latest expiry that the ledger allows, for a signer who
// needs time. It changes nothing if it was applied to the action before.
func (c *Client) WithLongestExpiry(ctx context.Context, a Action) (Action, error) {
	if a.longest {
		return a, nil
	}
	cl, err := c.Cluster(ctx)
	if err != nil {
		return a, err
	}
	seconds := cl.MaxExpirySeconds
	if a.Command.Signer.IsMultisig() {
		seconds = cl.MaxMultisigExpirySeconds
	}
	now := cl.composing(a.Command.Signer, nil)
	a.Command.Expires = max(now.Seconds+int64(min(seconds, maxLifetimeSeconds)), now.After+1)
	a.Text = a.grammar.Render(&a.Command)
	a.ID, a.longest = TextID(a.Text), true
	c.payments.notePrepared(a)
	return a, nil
}

// composing is what a request of signer to this cluster ends with.
func (c *Cluster) composing(signer address.CAIP10, nonce func(account [16]byte) (next uint64, exists bool, err error)) address.Now {
	now, after := address.Now{Cluster: c.Cluster, Seconds: c.LedgerTime.Unix(), Nonce: nonce}, c.ExpireAfter
	if c.ExpireAfterSeveral != nil && signer.IsMultisig() {
		after = c.ExpireAfterSeveral
	}
	if after != nil {
		now.After = after.Unix()
	}
	return now
}

// TextID is the id of a request.
func TextID(text string) string {
	h := sha256.Sum256([]byte(text))
	return hex.EncodeToString(h[:])
}

// PreparePayout prepares one of Borrow, Withdraw and Claim. account "" is the
// one that the signer opens.
func (c *Client) PreparePayout(ctx context.Context, action string, signer address.CAIP10, account string, p Payout) (Action, error) {
	g, err := c.Grammar(ctx)
	if err != nil {
		return Action{}, err
	}
	if err := knownPools(g, p.Pool); err != nil {
		return Action{}, err
	}
	units := p.Amount
	if action == address.ActionClaim {
		units = ""
	}
	to, refused := c.destination(ctx, p.To, p.Pool, units)
	if to == (address.CAIP10{}) {
		return Action{}, refused
	}
	asked := intent{TypedMax: p.Amount == typed.Max}
	if p.FeeOnTop || typed.NamesAmount(p.To, to.Chain()) {
		asked.PayeeAmount = p.Amount
		if p.Amount, p.MaxFee, err = c.addFee(ctx, action, p.Pool, to, p.Amount, p.MaxFee, p.FeeOnTop); err != nil {
			return Action{}, err
		}
	}
	if p.Amount, err = c.resolveMax(ctx, action, signer, account, p); err != nil {
		return Action{}, err
	}
	fee := p.MaxFee
	if fee == "" {
		quote, err := c.PayoutFee(ctx, p.Pool, to.Address, p.Amount)
		if err != nil {
			return Action{}, err
		}
		fee = quote.Suggested
		if action == address.ActionClaim {
			if fee, err = c.claimFee(ctx, account, signer, to, p.Pool, quote); err != nil {
				return Action{}, err
			}
		}
	}
	cmd := address.Command{Action: action, Pool: p.Pool, To: to, MaxFee: g.Amount(p.Pool, fee), Signer: signer}
	if action != address.ActionClaim {
		cmd.Amount = amountOrMax(g, p.Pool, p.Amount)
	}
	if account != "" {
		if cmd.Account, err = ParseAccount(account); err != nil {
			return Action{}, err
		}
	}
	return c.prepareRefused(ctx, cmd, asked, refused, p.To)
}

// destination reads an address on the pool's chain, in any of its spellings. units
// are what is to be sent there, "" where that is not known: a payment link may ask
// for another amount. With an error that is address.ErrDestination comes what was
// written, where a request can say it.
func (c *Client) destination(ctx context.Context, to, pool, units string) (address.CAIP10, error) {
	assets, err := c.Assets(ctx)
	if err != nil {
		return address.CAIP10{}, err
	}
	a := assets[pool]
	p, err := typed.ReadListed(to, typed.Listed{Name: a.Chain, CAIP2: a.CAIP2})
	if err == nil {
		err = p.FitsAsset(units, a.Token, a.Decimals, a.Symbol)
	}
	if err == nil && units == "" && typed.NamesAmount(to, a.CAIP2) {
		err = typed.ErrLinkAmount
	}
	if err == nil {
		return p.CAIP10, nil
	}
	id, unwritable := address.SplitCAIP10(to)
	if unwritable != nil {
		id, unwritable = address.SplitCAIP10(a.CAIP2 + ":" + to)
	}
	if unwritable != nil {
		id = address.CAIP10{}
	}
	return id, fmt.Errorf("%w: %w", address.ErrDestination, err)
}

// prepareRefused is Prepare with what is known against where the request pays to.
func (c *Client) prepareRefused(ctx context.Context, cmd address.Command, asked intent, refused error, destinations ...string) (Action, error) {
	a, err := c.prepare(ctx, cmd, asked)
	a.Warning = c.LinkWarning(&cmd, destinations...)
	if refused != nil && (err == nil || errors.Is(err, address.ErrDestination)) {
		err = refused // it says more
	}
	return a, err
}

// PayoutFee is what a payment costs now, and the Max fee that leaves room for the rate to
// rise. units may be "" or "max".
func (c *Client) PayoutFee(ctx context.Context, pool, to, units string) (FeeQuote, error) {
	q := url.Values{}
	if to != "" {
		if q.Set("to", to); units != "" && units != "max" {
			q.Set("amount", units)
		}
	}
	var d PoolDetail
	if err := c.Get(ctx, "/v1/pools/"+url.PathEscape(pool), q, &d); err != nil {
		return FeeQuote{}, err
	}
	switch d.PayoutFee.Unknown {
	case "":
	case "DESTINATION_REFUSED":
		return FeeQuote{}, fmt.Errorf("%w: %s", address.ErrDestination, WouldFail(pool, to))
	default:
		if cl, err := c.Cluster(ctx); err == nil && cl.Chain(d.Chain).Stalled {
			return FeeQuote{}, fmt.Errorf("%s has an outage, so %s cannot be paid out until it finalizes blocks again", cl.Chain(d.Chain).Title, pool)
		}
		return FeeQuote{}, fmt.Errorf("no fee quote for %s is available at the moment (%s): try again, or set --max-fee", pool, d.PayoutFee.Unknown)
	}
	return d.PayoutFee, nil
}

// WouldFail says that a payment is not worth asking for now.
func WouldFail(pool, to string) string {
	return fmt.Sprintf("a payout of %s to %s would currently fail: the receiving contract or the token contract rejects the transfer", pool, to)
}

// LoanTerms are what a simple loan fixes. Amounts are base units.
type LoanTerms struct {
	Collateral     string // the least that will be sent
	CollateralPool string
	Amount         string
	Pool           string
	To             string // CAIP-10, or an address of the pool's chain
	MaxFee         string // of the payout, in the borrowed asset; "": what the node suggests now
	RefundTo       string // CAIP-10, or an address of the collateral's chain

	AutoReturn    bool   // the collateral goes to RefundTo once the debt is repaid
	OverpaymentTo string // with AutoReturn: CAIP-10, or an address of the pool's chain; "": it stays in the account

	// FeeOnTop adds the maximum fee to Amount, so that To receives at least Amount. A payment link
	// with an amount implies it.
	FeeOnTop bool
}

// PrepareLoan prepares Open loan for the signer's next free loan.
func (c *Client) PrepareLoan(ctx context.Context, signer address.CAIP10, t LoanTerms) (Action, error) {
	return c.prepareLoan(ctx, address.Command{Action: address.ActionOpenLoan, Signer: signer, CollateralPool: t.CollateralPool}, t)
}

// opensLoan reports whether an action opens an account of its own for one loan.
func opensLoan(action string) bool {
	return action == address.ActionOpenLoan || action == address.ActionOpenEscrow
}

// prepareLoan completes Open loan or Open escrow with the terms that both have.
func (c *Client) prepareLoan(ctx context.Context, cmd address.Command, t LoanTerms) (Action, error) {
	g, err := c.Grammar(ctx)
	if err != nil {
		return Action{}, err
	}
	if err := knownPools(g, t.Pool, t.CollateralPool); err != nil {
		return Action{}, err
	}
	to, refused := c.destination(ctx, t.To, t.Pool, t.Amount)
	if to == (address.CAIP10{}) {
		return Action{}, refused
	}
	var asked intent
	if t.FeeOnTop || typed.NamesAmount(t.To, to.Chain()) {
		asked.PayeeAmount = t.Amount
		if t.Amount, t.MaxFee, err = c.addFee(ctx, cmd.Action, t.Pool, to, t.Amount, t.MaxFee, t.FeeOnTop); err != nil {
			return Action{}, err
		}
	}
	if t.MaxFee == "" {
		quote, err := c.PayoutFee(ctx, t.Pool, t.To, t.Amount)
		if err != nil {
			return Action{}, err
		}
		t.MaxFee = quote.Suggested
	}
	cmd.Collateral, cmd.To = g.Amount(t.CollateralPool, t.Collateral), to
	cmd.Amount, cmd.Pool, cmd.MaxFee = g.Amount(t.Pool, t.Amount), t.Pool, g.Amount(t.Pool, t.MaxFee)
	var back error
	if cmd.RefundTo, back = c.destination(ctx, t.RefundTo, t.CollateralPool, ""); cmd.RefundTo == (address.CAIP10{}) {
		return Action{}, back
	}
	if err := c.askAutoReturn(ctx, &cmd, t); err != nil {
		return Action{}, err
	}
	return c.prepareRefused(ctx, cmd, asked, errors.Join(refused, back), t.To, t.RefundTo, t.OverpaymentTo)
}

// claimFee is the most to offer for a claim.
func (c *Client) claimFee(ctx context.Context, account string, signer, to address.CAIP10, pool string, q FeeQuote) (string, error) {
	if account == "" {
		var err error
		if account, err = c.AccountOf(ctx, signer); err != nil {
			return "", err
		}
	}
	a, err := c.Account(ctx, account)
	if err != nil {
		return "", err
	}
	for _, p := range a.Health.Positions {
		if p.Pool == pool && p.Suspense != nil {
			return q.OfClaimTo(to, p.Suspense.Amount), nil
		}
	}
	return q.Suggested, nil
}

// OfClaim is the most to offer for claiming that many base units, which may be few: an
// offer that could eat them up is refused before anything moves.
func (q FeeQuote) OfClaim(units string) string { return q.OfClaimTo(address.CAIP10{}, units) }

// OfClaimTo is OfClaim for a payee. On a UTXO chain, it leaves the payee that chain's dust limit.
func (q FeeQuote) OfClaimTo(to address.CAIP10, units string) string {
	dust := uint64(address.BitcoinDust)
	if chain := to.Family(); chain.UTXO != nil {
		dust = chain.Least
	}
	suggested, ok1 := new(big.Int).SetString(q.Suggested, 10)
	now, ok2 := new(big.Int).SetString(q.Fee, 10)
	most, ok3 := new(big.Int).SetString(units, 10)
	if !ok1 || !ok2 || !ok3 {
		return q.Suggested
	}
	if most.Sub(most, new(big.Int).SetUint64(dust)); most.Cmp(suggested) < 0 && most.Cmp(now) >= 0 {
		return most.String()
	}
	return q.Suggested
}

// ParseAccount reads an account id, with or without 0x, in small letters or capitals.
func ParseAccount(s string) (id [16]byte, err error) {
	b, err := typed.Hex(s, len(id))
	if err != nil {
		return id, fmt.Errorf("account %w", err)
	}
	return [16]byte(b), nil
}

// AccountID is an account id in its one spelling.
func AccountID(s string) (string, error) {
	id, err := ParseAccount(s)
	return hex.EncodeToString(id[:]), err
}

// Submit signs a and waits until it is applied. A refusal is a *Problem.
func (c *Client) Submit(ctx context.Context, s Signer, a Action) (*Request, error) {
	return c.SubmitCosigned(ctx, s, nil, a)
}

// SubmitCosigned is Submit for a text that a second wallet signs as well, which
// is Link wallet. co nil: nobody does.
func (c *Client) SubmitCosigned(ctx context.Context, s, co Signer, a Action) (*Request, error) {
	out, err := c.Sign(s, co, a)
	if err != nil {
		return nil, err
	}
	return c.SubmitText(ctx, out, hex.EncodeToString(a.Command.Account[:]))
}

// Sign has the wallets sign a, for SubmitText. Keep what it returns until the result is
// known: only the same text counts once.
func (c *Client) Sign(s, co Signer, a Action) (Submission, error) {
	from := &origin{payments: c.payments, intent: a.intent, own: a.Command.Nonce == a.placed, earlier: a.earlier}
	if a.earlier != nil {
		out := a.earlier.Submission
		out.origin = from
		return out, nil
	}
	consent, err := c.consent(&a.Command)
	if err != nil {
		return Submission{}, err
	}
	signed, err := sign(s, a)
	out := Submission{Text: a.Text, Signed: signed, AllowDoubtfulPayee: consent, origin: from}
	if err != nil || co == nil {
		return out, err
	}
	second, err := sign(co, a)
	out.CoSignature = &second
	return out, err
}

// origin is what Sign knows of a submission, for whichever client sends it.
type origin struct {
	payments *Payments
	intent   intent
	own      bool    // a client has chosen its nonce
	earlier  *record // see Action.Repeats
}

// recorded calls send once the message is on record, and then records the answer.
func (c *Client) recorded(ctx context.Context, s Submission, send func(context.Context, Submission) (*Request, error)) (r *Request, err error) {
	asked, prepared := c.payments.intentOf(TextID(s.Text))
	from := cmp.Or(s.origin, &origin{payments: c.payments, intent: asked, own: prepared})
	s.origin = nil
	next := newRecord(s, from.intent)
	if next.Relayed = !from.own; next.Relayed {
		next.intent = next.in(ctx)
	}
	end, err := from.payments.begin(ctx, next)
	if IsCode(err, "BAD_NONCE") { // A message that has succeeded is off the record, but may be submitted again.
		r, query := new(Request), url.Values{"account": {next.account}, "wait": {"1s"}}
		if c.Get(context.WithValue(ctx, linearizable{}, true), "/v1/requests/"+next.id, query, r) == nil && r.succeeded() {
			r.Account = next.account
			return r, nil
		}
	}
	if err != nil {
		return nil, err
	}
	s.origin = from
	if from.earlier == nil || from.earlier.Outcome == nil {
		r, err = send(ctx, s)
	} else {
		r = new(*from.earlier.Outcome)
		c.SawWrite(r.LogIndex)
		if known, _ := c.lookUp(ctx, []record{*from.earlier}); known != nil {
			r.Status, r.Paid = known.Outcome.Status, known.Outcome.Paid
		}
	}
	if end(err); err == nil && from.earlier != nil && from.earlier.Key == "" && !from.earlier.Rejected {
		return nil, &AlreadyDone{Text: s.Text, Result: r}
	}
	return r, err
}

// Unsettled is the error of a request whose result is not known. Post its Submission again, with SubmitText.
type Unsettled struct {
	Submission Submission
	Account    string
	err        error

	preparedByCall bool // Repeating a call such as Borrow is safe only with the same Payments.
}

func (u *Unsettled) Error() string { return u.err.Error() }
func (u *Unsettled) Unwrap() error { return u.err }

// sign has a wallet sign and checks what it gave.
func sign(s Signer, a Action) (Signed, error) {
	message, ok := a.grammar.Message(s.Scheme(), s.ID(), &a.Command)
	if !ok {
		return Signed{}, fmt.Errorf("sign request %s: %s cannot sign with the scheme %s", a.ID, s.ID(), s.Scheme())
	}
	sig, extras, err := SignMessage(s, string(message))
	if err != nil {
		return Signed{}, fmt.Errorf("sign request %s: %w", a.ID, err)
	}
	return Signed{
		Scheme: s.Scheme(), Signature: sig,
		PublicKey: hex.EncodeToString(extras.PublicKeyDER), ApplicationDomain: extras.ApplicationDomain, Format: extras.Format,
	}, nil
}

// SignMessage has a wallet sign a message, and verifies the signature under the scheme that the wallet then reports.
func SignMessage(s Signer, message string) (signature string, extras address.Extras, err error) {
	if signature, err = s.Sign(message); err != nil {
		return "", extras, err
	}
	switch k := s.(type) {
	case interface{ Extras() address.Extras }:
		extras = k.Extras()
	case interface{ PublicKeyDER() []byte }:
		extras.PublicKeyDER = k.PublicKeyDER()
	}
	if !address.VerifySigner(s.Scheme(), s.ID(), []byte(message), signature, extras) {
		return "", extras, fmt.Errorf("the wallet's %s signature does not verify for %s", s.Scheme(), s.ID())
	}
	return signature, extras, nil
}

// maxBusySeconds bounds what a node may have a client wait; an honest one asks for a minute at most.
const maxBusySeconds = 60

// ErrPending: the node took the request and does not know yet what becomes of it.
var ErrPending = errors.New("the request has not been applied yet")

// Post posts a signed text once. After any error that Retryable names, the same text may be posted again, here or
// elsewhere: it counts once.
func (c *Client) Post(ctx context.Context, s Submission) (*Request, error) {
	return c.recorded(ctx, s, c.postOnce)
}

func (c *Client) postOnce(ctx context.Context, s Submission) (*Request, error) {
	var r Request
	status, err := c.post(ctx, "/v1/requests?wait="+askWait.String(), s, &r)
	switch {
	case err == nil && r.succeeded():
		c.SawWrite(r.LogIndex)
		return &r, nil
	case err == nil && status == http.StatusOK: // A node reports a rejection as a problem.
		return nil, fmt.Errorf("%s returned neither the request's success nor its rejection", c.name)
	case err == nil:
		return nil, ErrPending
	}
	if p, ok := errors.AsType[*Problem](err); ok && !p.Retryable {
		c.SawWrite(p.LogIndex)
	}
	return nil, err
}

// Retryable reports whether the call that failed with err may be made again as it was. That is never true
// for the *Unsettled of a call that prepares its own text, such as Borrow or Withdraw.
func Retryable(err error) bool {
	if u, ok := errors.AsType[*Unsettled](err); ok && u.preparedByCall {
		return false
	}
	return errors.Is(err, ErrPending) || errors.Is(err, ErrUncertified) || retryable(err)
}

// SubmitText posts a signed text until it is known to be applied or refused, or
// the context ends, then with an *Unsettled. Posting it again is safe: a text counts once.
// An unreadable answer or an internal error of the node yields an *Unsettled immediately.
func (c *Client) SubmitText(ctx context.Context, s Submission, account string) (*Request, error) {
	return c.recorded(ctx, s, func(ctx context.Context, s Submission) (*Request, error) { return c.postUntilAnswered(ctx, s, account) })
}

func (c *Client) postUntilAnswered(ctx context.Context, s Submission, account string) (*Request, error) {
	id := TextID(s.Text)
	pause := 50 * time.Millisecond // an election takes about a second
	for {
		r, err := c.postOnce(ctx, s)
		if signed, malformed := AccountID(account); err == nil && malformed == nil {
			r.Account = signed // Callers derive deposit addresses from it, so it must not come from the node.
		}
		if err == nil || isRejection(err) {
			return r, err
		}
		if !Retryable(err) { // The node may have the request, although the call was interrupted or failed.
			return nil, &Unsettled{Submission: s, Account: account, err: err}
		}
		if werr := sleep(ctx, max(pause, busyFor(err))); werr != nil {
			return nil, &Unsettled{Submission: s, Account: account, err: fmt.Errorf("request %s of account %s: %w: %w", id, account, werr, err)}
		}
		pause = min(2*pause, 2*time.Second)
	}
}

// busyFor is how long an overloaded node asks to be left alone. Other refusals name a
// second as well, and an election is often over sooner.
func busyFor(err error) time.Duration {
	var p *Problem
	if !errors.As(err, &p) || p.Code != "OVERLOADED" {
		return 0
	}
	return time.Duration(min(max(p.After, 0), maxBusySeconds)) * time.Second
}

// Open opens the account of a signer, or returns the one it has. One without wallets was
// dropped, and coins have come for it since: it is opened again.
func (c *Client) Open(ctx context.Context, s Signer) (*Account, error) {
	id, err := c.AccountOf(ctx, s.ID())
	if err != nil {
		return nil, err
	}
	a, err := c.Account(ctx, id)
	if err == nil && len(a.Controllers) > 0 || err != nil && !IsCode(err, "UNKNOWN_ACCOUNT") {
		return a, err
	}
	action, err := c.Prepare(ctx, address.Command{Action: address.ActionOpenAccount, Signer: s.ID()})
	if err != nil {
		return nil, err
	}
	if _, err := c.Submit(ctx, s, action); err != nil && !IsCode(err, "ACCOUNT_EXISTS") {
		return nil, err
	}
	return c.Account(ctx, id)
}

// Borrow, Withdraw and Claim prepare, sign and submit a request. Concurrent calls for one account take turns, and so get
// consecutive nonces. After an error, repeating Borrow or Withdraw on this client pays at most once.

func (c *Client) Borrow(ctx context.Context, s Signer, account string, p Payout) (*Request, error) {
	return c.payout(ctx, address.ActionBorrow, s, account, p)
}

func (c *Client) Withdraw(ctx context.Context, s Signer, account string, p Payout) (*Request, error) {
	return c.payout(ctx, address.ActionWithdraw, s, account, p)
}

func (c *Client) Claim(ctx context.Context, s Signer, account string, p Payout) (*Request, error) {
	return c.payout(ctx, address.ActionClaim, s, account, p)
}

func (c *Client) payout(ctx context.Context, action string, s Signer, account string, p Payout) (*Request, error) {
	id, err := AccountID(account)
	if account == "" {
		id, err = c.AccountOf(ctx, s.ID())
	}
	if err != nil {
		return nil, err
	}
	release, err := c.payments.queue(ctx, id)
	if err != nil {
		return nil, err
	}
	defer release()
	a, err := c.fillingGaps(ctx, s, id, func() (Action, error) { return c.PreparePayout(ctx, action, s.ID(), id, p) })
	if err != nil {
		return nil, err
	}
	r, err := c.Submit(ctx, s, a)
	if u, ok := errors.AsType[*Unsettled](err); ok {
		u.preparedByCall = true
	}
	return r, err
}

// Preview asks what a would do now.
func (c *Client) Preview(ctx context.Context, a Action) (*Preview, error) {
	var p Preview
	_, err := c.post(ctx, "/v1/requests/preview", PreviewRequest{Text: a.Text}, &p)
	return &p, err
}

// IsCode reports whether err is a refusal with this code.
func IsCode(err error, code string) bool {
	if _, done := errors.AsType[*AlreadyDone](err); done {
		return code == "ALREADY_DONE"
	}
	var p *Problem
	return errors.As(err, &p) && p.Code == code
}

// ErrNoAutoReturn is never returned.
//
// Deprecated: Every cluster offers the automatic return.
var ErrNoAutoReturn = errors.New("this cluster does not offer the automatic return of collateral")

// askAutoReturn adds the automatic return of the terms, if they have one, to an Open loan.
func (c *Client) askAutoReturn(ctx context.Context, cmd *address.Command, t LoanTerms) (err error) {
	if !t.AutoReturn {
		if t.OverpaymentTo != "" {
			return errors.New("an overpayment address requires the automatic return of collateral")
		}
		return nil
	}
	cmd.AutoReturn = true
	if t.OverpaymentTo != "" {
		cmd.OverpaymentTo, err = c.destination(ctx, t.OverpaymentTo, t.Pool, "")
	}
	return err
}
