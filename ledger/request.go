package ledger

import (
	"errors"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// Request is a client's text, taken apart. It is the same whenever it is read: how
// requests are spelled, the genesis says.
type Request struct {
	*address.Command      // nil: the text is none
	ID               Hash // RequestID of the text

	text    string
	grammar *address.Grammar // that it was read by
	account AccountID
	refused bool // the destination, found while parsing
}

// Read takes a text apart. The errors are those of Grammar.Parse: with
// address.ErrMalformed there is no Command; with address.ErrDestination there is one,
// which is judged like any other.
func (s *State) Read(text string) (Request, error) {
	g := s.Grammar()
	c, err := g.Parse(text)
	r := Request{Command: c, ID: RequestID(text), text: text, grammar: g, refused: errors.Is(err, address.ErrDestination)}
	if c != nil {
		r.account = core.Hex16(c.Account)
	}
	return r, err
}

// Message is what the wallet by signs for the request under a scheme; false where it
// cannot.
func (r Request) Message(scheme string, by address.CAIP10) ([]byte, bool) {
	if scheme != address.SchemeEIP712 {
		return []byte(r.text), address.SchemeFits(scheme, by.Namespace) // Parse takes no text but the one that Render gives
	}
	return r.grammar.Message(scheme, by, r.Command)
}

// opens reports whether the request makes its account.
func (r Request) opens() bool {
	return r.Action == address.ActionOpenAccount || r.Action == address.ActionOpenLoan
}

// pays reports whether coins may leave by the request.
func (r Request) pays() bool {
	return r.Action == address.ActionBorrow || r.Action == address.ActionWithdraw || r.Action == address.ActionClaim ||
		r.Action == address.ActionOpenLoan || r.AutoWithdrawTo.Address != ""
}

// Judge says of in, whose text was read as r, what Apply would say now before it uses up
// the nonce: it is the code that Apply runs. With the code OK the nonce would be used up,
// whatever the request came to then. stored is what the text was answered before, nil:
// nothing that is kept. s is not changed.
func (s *State) Judge(r Request, in *Intent, v Verdicts) (refused RefusalRecord, stored *Stored) {
	x := &execution{s: s, verdicts: v}
	stored, code := x.prelude(r, in)
	if code != OK {
		return s.Refusal(r, code), stored
	}
	return RefusalRecord{Code: OK}, stored
}

// Early reports whether the request's nonce is not due yet, and will be.
func (s *State) Early(r Request) bool { return !r.opens() && r.Nonce > s.dueNonce(r) }

// prelude checks what comes before the nonce is used up. It changes nothing. What the
// text was answered before counts only with the code OK.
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
		return nil, Malformed // a second signature that nobody asks for is another spelling
	case !s.TakesScheme(in.Scheme, r.Signer.Namespace):
		return nil, SchemeUnsupported
	case in.Co != nil && !s.TakesScheme(in.Co.Scheme, r.NewWallet.Namespace):
		return nil, SchemeUnsupported
	}
	stored := s.answered(r)
	if s.Catching {
		return stored, CatchingUp
	}
	if s.Epoch().Number == 0 {
		return stored, Halted // no keys yet: no address could be shown
	}
	if stored != nil {
		return stored, OK
	}
	if code := s.mayAsk(r); code != OK {
		return nil, code
	}
	limit := s.longestExpiry(r.Signer.IsMultisig())
	switch {
	case r.Expires < 0 || uint64(r.Expires) < s.Time():
		return nil, Expired
	case uint64(r.Expires) > s.Time()+limit:
		return nil, ExpiryTooFar
	case s.voids(uint64(r.Expires), limit):
		return nil, Lost
	}
	if !x.signedBy(r, r.Signer, in.Scheme, in.Signature, in.Extras) {
		return nil, BadSignature
	}
	if link && !x.cosigned(r, in.Co) {
		return nil, BadSignature
	}
	if r.Nonce != s.dueNonce(r) && r.Action != address.ActionOpenLoan { // whose nonce is part of the account's name
		return nil, BadNonce
	}
	if s.full(r) {
		return nil, Limit // nonce unchanged: the same text may be sent again
	}
	return nil, OK
}

// answered is what the text was answered before; nil: nothing that is kept.
func (s *State) answered(r Request) *Stored {
	acc := s.Accounts.at(r.account)
	i := slices.IndexFunc(acc.Results, func(t Stored) bool { return t.Text == r.ID })
	if i < 0 {
		return nil
	}
	return &acc.Results[i]
}

// mayAsk: the account is there, or is not where the request opens it, and the Signer
// controls it.
func (s *State) mayAsk(r Request) Code {
	acc, exists := s.Accounts.get(r.account)
	open := r.opens()
	switch {
	case open && len(acc.Wallets) > 0: // one without a wallet holds coins that came after it was pruned
		return AccountExists
	case s.OpensSecond(r.Command):
		return AccountLinked
	case !open && !exists:
		return UnknownAccount
	case !open && !slices.Contains(acc.Wallets, r.Signer.String()):
		return SignerNotLinked
	}
	return OK
}

// dueNonce is the one that the request must carry.
func (s *State) dueNonce(r Request) uint64 {
	if r.opens() {
		return 0
	}
	return s.Accounts.at(r.account).Nonce
}

// full: there is no room for the account that the request opens, or for what it pays. From
// rules version 3 on, trimQueue decides about payouts.
func (s *State) full(r Request) bool {
	return r.opens() && !s.room(r.Action == address.ActionOpenLoan) || r.pays() && s.Version < 3 && s.Queue.len()+s.Live.len() >= MaxOpenOutflows
}

// cosigned reports whether the wallet that is to be linked signed the text too,
// with the scheme that it declares.
func (x *execution) cosigned(r Request, co *CoSignature) bool {
	return co != nil && x.signedBy(r, r.NewWallet, co.Scheme, co.Signature, co.Extras)
}

// multisigExpirySeconds: people who sign together need longer.
const multisigExpirySeconds = 86_400

// longestExpiry is for how many seconds a request may live, several: of several signers.
func (s *State) longestExpiry(several bool) uint64 {
	if several {
		return multisigExpirySeconds
	}
	return s.Params.ExpirySeconds
}

// Preview is what a request would do now, its signature, nonce and expiry aside:
// the code, with its numbers, and the state that the operation would leave. s is not changed.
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
		return x.try(func(x *execution) Code { return x.operate(r) })
	})
	if code != OK {
		return s, s.Refusal(r, code)
	}
	return x.s, RefusalRecord{Code: OK}
}

// Granted is the state that a simple loan would leave if its collateral were there now, for
// previews; s, which holds its terms, is not changed. false: they do not hold now.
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

// Decoded is the bytes of a command, taken apart once for all that a node does with them.
// It is only to be read.
type Decoded struct {
	Command
	Err error // why the bytes are no command

	request *Request // of an Intent
}

// Decode takes the bytes of a command apart.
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
		defer func() { _ = recover() }() // what breaks here breaks in Execute, where it is answered
		r, _ := s.Read(d.Intent.Text)
		d.request = &r
	}
	return d
}

// ExecuteDecoded is ExecuteWith for bytes that a state of this cluster took apart, at
// whatever height.
//
// Why requests alone: of an attestation the state keeps parts, which are to be its own.
func (s *State) ExecuteDecoded(raw []byte, d *Decoded, v Verdicts) Result {
	x := &execution{s: s, verdicts: v}
	if d.request != nil && d.request.grammar == s.Grammar() {
		x.request, x.decoded = d.request, d
	}
	return x.execute(raw)
}
