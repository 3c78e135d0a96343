package ledger

import (
	"errors"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// Request is a parsed request. Parsing depends only on the text and the cluster's grammar.
type Request struct {
	*address.Command      // nil if the text is not a request
	ID               Hash // RequestID of the text

	text    string
	grammar *address.Grammar // the grammar that parsed it
	account AccountID
	refused bool // parsing found that the destination is not payable
}

// Read parses the text of a request, and returns the errors of Grammar.Parse. With address.ErrMalformed
// the Request has no Command. With address.ErrDestination it has one, which is processed like any other.
func (s *State) Read(text string) (Request, error) {
	g := s.Grammar()
	c, err := g.Parse(text)
	r := Request{Command: c, ID: RequestID(text), text: text, grammar: g, refused: errors.Is(err, address.ErrDestination)}
	if c != nil {
		r.account = core.Hex16(c.Account)
	}
	return r, err
}

// Message returns the bytes that the wallet by signs for the request under a scheme, or false if it
// cannot use the scheme.
func (r Request) Message(scheme string, by address.CAIP10) ([]byte, bool) {
	if scheme != address.SchemeEIP712 {
		return []byte(r.text), address.SchemeFits(scheme, by.Namespace) // Parse accepts only rendered text.
	}
	return r.grammar.Message(scheme, by, r.Command)
}

// opens reports whether the request creates its account.
func (r Request) opens() bool {
	return r.Action == address.ActionOpenAccount || r.opensLoan()
}

// opensLoan reports whether the request creates an account for one loan, whose nonce is a part of its ID.
func (r Request) opensLoan() bool {
	return r.Action == address.ActionOpenLoan || r.Action == address.ActionOpenEscrow
}

// pays reports whether the request can lead to a payout.
func (r Request) pays() bool {
	return r.Action == address.ActionBorrow || r.Action == address.ActionWithdraw || r.Action == address.ActionClaim ||
		r.Action == address.ActionTakeCustody || r.opensLoan() || r.AutoWithdrawTo.Address != ""
}

// Judge runs the checks that Apply would run now on in, whose text was parsed as r, before it
// consumes the nonce. OK means that the nonce would be consumed, whatever the operation's result.
// stored is the result that is kept for the same text, or nil. Judge does not change s.
func (s *State) Judge(r Request, in *Intent, v Verdicts) (refused RefusalRecord, stored *Stored) {
	x := &execution{s: s, verdicts: v}
	stored, code := x.prelude(r, in)
	if code != OK {
		return s.Refusal(r, code), stored
	}
	return RefusalRecord{Code: OK}, stored
}

// Early reports whether the request's nonce is higher than the account's next one.
func (s *State) Early(r Request) bool { return !r.opens() && r.Nonce > s.dueNonce(r) }

// prelude runs the checks that precede the consumption of the nonce, and changes nothing. The
// stored result of the same text, which it returns, applies only with the code OK.
func (x *execution) prelude(r Request, in *Intent) (*Stored, Code) {
	s := x.s
	if r.Command == nil {
		return nil, Malformed
	}
	if r.Cluster != s.ClusterName() {
		return nil, WrongCluster
	}
	link := r.Action == address.ActionLinkWallet
	switch {
	case in.Co != nil && !link:
		return nil, Malformed // An unneeded second signature would be a second encoding of the request.
	case r.Unsigned && hasSignature(in):
		return nil, Malformed
	case !r.Unsigned && !s.TakesScheme(in.Scheme, r.Signer.Namespace):
		return nil, SchemeUnsupported
	case in.Co != nil && !s.TakesScheme(in.Co.Scheme, r.NewWallet.Namespace):
		return nil, SchemeUnsupported
	}
	stored := s.answered(r)
	if s.Catching {
		return stored, CatchingUp
	}
	if s.Epoch().Number == 0 {
		return stored, Halted // Without keys, accounts could have no addresses.
	}
	if stored != nil {
		return stored, OK
	}
	if code := s.mayAsk(r); code != OK {
		return nil, code
	}
	limit := s.longestExpiry(r.Signer.IsMultisig())
	switch {
	case s.restores(r):
	case r.Expires < 0 || uint64(r.Expires) < s.Time():
		return nil, Expired
	case uint64(r.Expires) > s.Time()+limit:
		return nil, ExpiryTooFar
	case s.voids(uint64(r.Expires), limit):
		return nil, Lost
	}
	if !r.Unsigned && !x.signedBy(r, r.Signer, in.Scheme, in.Signature, in.Extras) {
		return nil, BadSignature
	}
	if link && !x.cosigned(r, in.Co) {
		return nil, BadSignature
	}
	if r.Nonce != s.dueNonce(r) && !r.opensLoan() {
		return nil, BadNonce
	}
	if s.full(r) {
		return nil, Limit // The nonce is not consumed, so the same text may be sent again.
	}
	return nil, OK
}

// answered returns the stored result of the same text, or nil.
func (s *State) answered(r Request) *Stored {
	acc := s.Accounts.at(r.account)
	i := slices.IndexFunc(acc.Results, func(t Stored) bool { return t.Text == r.ID })
	if i < 0 {
		return nil
	}
	return &acc.Results[i]
}

// mayAsk checks that the account exists and the signer controls it, or that the request may open it.
func (s *State) mayAsk(r Request) Code {
	acc, exists := s.Accounts.get(r.account)
	open := r.opens()
	switch {
	case open && len(acc.Wallets) > 0: // An account without a wallet only holds coins that arrived after its pruning.
		return AccountExists
	case s.OpensSecond(r.Command):
		return AccountLinked
	case !open && !exists:
		return UnknownAccount
	case !open && !slices.Contains(Controllers(acc), r.Signer.String()):
		return SignerNotLinked
	}
	return OK
}

// dueNonce returns the nonce that the request must carry.
func (s *State) dueNonce(r Request) uint64 {
	if r.opens() {
		return 0
	}
	return s.Accounts.at(r.account).Nonce
}

// full reports whether there is no room for the account or the payout that the request creates.
// From protocol version 3 on, trimQueue decides about payouts.
func (s *State) full(r Request) bool {
	if r.Action == address.ActionOpenEscrow {
		return !s.roomForEscrow()
	}
	return r.opens() && !s.room(r.Action == address.ActionOpenLoan) || r.pays() && s.Version < 3 && s.Queue.len()+s.Live.len() >= MaxOpenOutflows
}

// cosigned reports whether the wallet that is to be linked signed the text too,
// with the scheme that it declares.
func (x *execution) cosigned(r Request, co *CoSignature) bool {
	return co != nil && x.signedBy(r, r.NewWallet, co.Scheme, co.Signature, co.Extras)
}

// multisigExpirySeconds is the longest life of a multisig request, whose signers need more time.
const multisigExpirySeconds = 86_400

// longestExpiry returns the longest life of a request in seconds. several selects that of a multisig request.
func (s *State) longestExpiry(several bool) uint64 {
	if several {
		return multisigExpirySeconds
	}
	return s.Params.ExpirySeconds
}

// Preview simulates a request now, ignoring its signature, nonce and expiry. It returns the
// resulting state, and the code with its details. It does not change s.
func (s *State) Preview(r Request) (*State, RefusalRecord) {
	if r.Command == nil {
		return s, s.Refusal(r, Malformed)
	}
	if r.Cluster != s.ClusterName() {
		return s, s.Refusal(r, WrongCluster)
	}
	if code := s.mayAsk(r); code != OK {
		return s, s.Refusal(r, code)
	}
	if s.full(r) {
		return s, s.Refusal(r, Limit)
	}
	x := &execution{s: s.View(), verdicts: computed{}}
	code := x.guard("preview", func(x *execution) Code {
		return x.try(func(x *execution) Code { return x.operateOnFinalFunds(r) })
	})
	if code != OK {
		return s, s.Refusal(r, code)
	}
	return x.s, RefusalRecord{Code: OK}
}

// Granted previews the state after a waiting simple loan is granted, as if its collateral had
// arrived. It returns false if the loan's terms cannot be met now, and does not change s.
func (s *State) Granted(id AccountID) (*State, bool) {
	l, ok := s.Loans.get(id)
	if !ok || l.Phase != LoanWaiting {
		return s, false
	}
	x := &execution{s: s.View(), verdicts: computed{}}
	code := x.guard("preview", func(x *execution) Code {
		return x.try(func(x *execution) Code {
			_, code := x.tryTerms(id, l)
			return code
		})
	})
	return x.s, code == OK
}

// Decoded is a log entry that was decoded once for all of a node's uses. It must not be modified.
type Decoded struct {
	Command
	Err error // why the bytes are not a valid log entry

	request *Request // set for an Intent
}

// Decode decodes a log entry and parses its request, if it has one.
func (s *State) Decode(raw []byte) (d *Decoded) {
	d = &Decoded{}
	if len(raw) > MaxCommand {
		d.Err = fmt.Errorf("the log entry has %d bytes, but the limit is %d", len(raw), MaxCommand)
		return d
	}
	if d.Err = Unmarshal(raw, &d.Command); d.Err == nil && !d.Single() {
		d.Err = errors.New("a log entry must be exactly one request, attestation or protocol version change")
	}
	if d.Err == nil && d.Intent != nil {
		defer func() { _ = recover() }() // The same panic recurs in Execute, which handles it.
		r, _ := s.Read(d.Intent.Text)
		d.request = &r
	}
	return d
}

// ExecuteDecoded is ExecuteWith for a log entry that a state of this cluster has decoded, at any height.
// Only requests are reused. The state keeps parts of attestations, so it must decode its own copy.
func (s *State) ExecuteDecoded(raw []byte, d *Decoded, v Verdicts) Result {
	x := &execution{s: s, verdicts: v}
	if d.request != nil && d.request.grammar == s.Grammar() {
		x.request, x.decoded = d.request, d
	}
	return x.execute(raw)
}
