package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
)

// postRequest submits once however often the text is posted.
func (s *server) postRequest(ctx context.Context, in *postInput) (*postReply, error) {
	wait, err := s.wait(in.Wait, postWait)
	if err != nil {
		return nil, err
	}
	intent, err := intentOf(in.Body)
	if err != nil {
		return nil, s.problem(ledger.Malformed, err.Error())
	}
	intent, r, err := s.view().asSigned(intent)
	if err != nil {
		return nil, s.withID(s.problem(ledger.Malformed, err.Error()), r.ID)
	}
	// However short the caller waits, the signature is judged before the text is on its way.
	judging, judged := context.WithTimeout(ctx, max(wait, postWait))
	defer judged()
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	v, refused, stored, err := s.courtesy(judging, r, &intent)
	switch {
	case err != nil:
		return nil, s.answer(err)
	case stored != nil:
		return s.applied(v, r, Outcome{Height: stored.Height, Code: stored.Code})
	case refused.Code != ledger.OK && refused.Code != ledger.ExpiryTooFar && !v.early(r, refused.Code): // those two may be good when they are applied
		if old := s.executedBefore(v, r, refused.Code); old != nil {
			return old, nil
		}
		return nil, s.notLogged(v, r, intent, refused)
	}
	id, account := r.ID, accountID(r.Command)
	if err := s.checkPayees(v, r, in.Body.AllowDoubtfulPayee); err != nil {
		return nil, err
	}
	// Counted behind the signature: before it, anybody could use up another's.
	if hasLimits(ctx) {
		if after, ok := s.byAccount.take(account, time.Now()); !ok {
			return nil, s.withID(s.tooMany(fmt.Sprintf("%d request per second per account", accountPerSecond), after), id)
		}
	}
	if p := s.limitOpens(ctx, r.Action); p != nil {
		return nil, s.withID(p, id)
	}
	s.posted.add(id, waiting{account: account, nonce: r.Nonce, after: v.Height})
	f, err := s.fly(ctx, id, intent)
	if err != nil {
		return nil, s.answer(err)
	}
	if !f.wait(ctx) {
		return s.pending(r), nil
	}
	if f.err != nil {
		if errors.Is(f.err, context.DeadlineExceeded) {
			return s.pending(r), nil
		}
		return nil, s.withID(s.answer(f.err), id)
	}
	v = s.view()
	if old := s.executedBefore(v, r, f.outcome.Code); old != nil { // This node was behind when it forwarded the request.
		return old, nil
	}
	return s.applied(v, r, f.outcome)
}

// executedBefore returns the earlier result of a request that is now rejected with code, or nil. The
// ledger keeps only an account's last results, and rejecting an older request would make its sender sign again.
// An unsigned loan's terms are meant to be executed again after pruning, so their earlier result does not count.
func (s *server) executedBefore(v view, r ledger.Request, code ledger.Code) *postReply {
	if r.Unsigned || code == ledger.OK || code == ledger.BadSignature || code == ledger.Malformed {
		return nil
	}
	old, known := s.lookUp(v, r.ID, accountID(r.Command))
	if !known || old.Phase != phaseApplied || old.Code != string(ledger.OK) {
		return nil
	}
	_ = s.records(v).addPayoutStatus(&old) // A gap must not make an accepted request look failed.
	old.AsOf = v.Height
	return &postReply{Status: http.StatusOK, Body: old}
}

// intentOf is the command that a submission asks for.
func intentOf(b client.Submission) (ledger.Intent, error) {
	by, x, err := signed(b.Signed)
	if err != nil {
		return ledger.Intent{}, err
	}
	in := ledger.Intent{Scheme: by.Scheme, Text: b.Text, Signature: by.Signature, Extras: x}
	if b.CoSignature != nil {
		co, x, err := signed(*b.CoSignature)
		if err != nil {
			return ledger.Intent{}, fmt.Errorf("coSignature: %w", err)
		}
		in.Co = &ledger.CoSignature{Scheme: co.Scheme, Signature: co.Signature, Extras: x}
	}
	return in, nil
}

// courtesy has a request judged as the ledger will judge it, so that what it would refuse
// is not logged. What an older view could not know is judged again on one as new as the
// question. It replaces in with the canonical intent under the detected schemes.
func (s *server) courtesy(ctx context.Context, q ledger.Request, in *ledger.Intent) (v view, refused ledger.RefusalRecord, stored *ledger.Stored, err error) {
	declared := *in
	judge := func() {
		by := asked{ctx: ctx, b: s.b}
		v = s.view()
		*in, refused, stored = v.judgeDetecting(q, declared, &by)
		err = by.err
	}
	judge()
	if err != nil || stored != nil || refused.Code == ledger.OK || lasts(refused.Code, *in) {
		return v, refused, stored, err
	}
	index, err := s.b.ReadIndex(ctx)
	if err != nil {
		return v, refused, nil, fmt.Errorf("read index: %w", err)
	}
	if err := s.b.WaitHeight(ctx, index); err != nil {
		return v, refused, nil, fmt.Errorf("wait for log index %d: %w", index, err)
	}
	judge()
	return v, refused, stored, err
}

// notLogged is the answer to a request that the ledger does not get to see.
func (s *server) notLogged(v view, q ledger.Request, in ledger.Intent, refused ledger.RefusalRecord) error {
	about := ""
	switch refused.Code {
	case ledger.Malformed:
		about = "coSignature is allowed only for Link wallet"
		if q.Signer.Address == "" {
			about = "submit the terms of an unsigned loan without a scheme or a signature"
		}
	case ledger.SchemeUnsupported:
		if about = in.Scheme; v.TakesScheme(in.Scheme, q.Signer.Namespace) {
			about = in.Co.Scheme
		}
	case ledger.Halted:
		about = "the cluster has no keys yet"
	case ledger.AccountExists, ledger.UnknownAccount:
		about = accountID(q.Command)
	case ledger.AccountLinked:
		about = "it controls account " + v.LinkedTo(q.Signer)
	}
	p := s.refusal(v, q, refused, about)
	if refused.Code == ledger.BadSignature {
		s.log.Debug("api: bad signature", "request", q.ID.String(), "scheme", in.Scheme, "signer", q.Signer.String())
		if why := v.badSignature(q, in); why != "" {
			p.Detail = "the signature is invalid: " + why
		}
	}
	p.AsOf = v.Height
	return s.withID(p, q.ID)
}
