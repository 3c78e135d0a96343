package ethereum

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/ethereum/go-ethereum/rpc"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/endpoint"
	"github.com/coffer-network/coffer/internal/bounded"
)

// caller is the client of the member's endpoint. Its errors contain no credentials.
type caller struct {
	*rpc.Client
	at      *endpoint.Endpoint
	maxHeld int
}

// CallContext makes one call.
func (n caller) CallContext(ctx context.Context, result any, method string, args ...any) error {
	return n.shorten(decodeRejection(n.Client.CallContext(ctx, &nonEmpty{ctx, result}, method, args...)))
}

// shorten removes the credentials from an error, and all but the beginning of what the endpoint has sent. A batch keeps
// the error of each call.
func (n caller) shorten(err error) error {
	const maxBytes = 4 << 10
	if e, ok := errors.AsType[rpc.HTTPError](err); ok {
		e.Body = bytes.Clone(e.Body[:min(len(e.Body), maxBytes)])
		err = e
	} else if e, ok := errors.AsType[rpc.Error](err); ok {
		text := e.Error()
		err = rejection{&endpoint.RPCError{Code: e.ErrorCode(), Message: strings.Clone(text[:min(len(text), maxBytes)])}}
	}
	return n.at.Hide(err)
}

// rejection is a JSON-RPC error without its data. It implements rpc.Error.
type rejection struct{ *endpoint.RPCError }

func (r rejection) Error() string  { return r.Message }
func (r rejection) ErrorCode() int { return r.Code }

// decodeRejection returns the JSON-RPC error in a response whose HTTP status blames the content of the request, as
// gateways send it. Other statuses concern credentials, limits or the gateway itself, and say nothing about the call.
// A batch needs no decoding, because ask splits a rejected one into single calls.
func decodeRejection(err error) error {
	var response rpc.HTTPError
	if !errors.As(err, &response) || response.StatusCode != http.StatusBadRequest && response.StatusCode != http.StatusUnprocessableEntity {
		return err
	}
	var body endpoint.RPCResponse
	if bounded.JSON(response.Body, &body) != nil || body.Error == nil || body.Error.Code == 0 {
		return err
	}
	return rejection{body.Error}
}

// BatchCallContext makes several calls in one request.
func (n caller) BatchCallContext(ctx context.Context, batch []rpc.BatchElem) error {
	sent := slices.Clone(batch)
	for i := range sent {
		sent[i].Result = &nonEmpty{ctx, sent[i].Result}
	}
	err := n.shorten(n.Client.BatchCallContext(ctx, sent))
	for i := range batch {
		batch[i].Error = n.shorten(sent[i].Error)
	}
	return err
}

// nonEmpty decodes a result and rejects the empty string, which go-ethereum would read as a balance,
// a nonce or a height of zero. It deducts the result from its task's allowance.
type nonEmpty struct {
	task context.Context
	into any
}

func (r *nonEmpty) UnmarshalJSON(b []byte) error {
	switch {
	case r.into == nil:
		return nil
	case string(b) == `""`:
		return errors.New("the result is an empty string")
	}
	compact, ok := r.into.(interface{ size() int })
	if !ok {
		if err := hold(r.task, len(b)); err != nil {
			return err
		}
		return bounded.JSON(b, r.into)
	}
	if err := hold(r.task, 0); err != nil {
		return err
	}
	return cmp.Or(bounded.JSON(b, r.into), hold(r.task, compact.size()))
}

// lot tracks how many calls of one kind the chain node accepts in one request.
type lot struct {
	most int64 // the upper limit
	less atomic.Int64
	all  bool // the calls are expensive, so the rejection of one counts as a rejection of the request

	throttled atomic.Bool // the last request was answered with HTTP 429
}

// size is the number of calls that the next request may contain.
func (l *lot) size() int64 { return max(l.most-l.less.Load(), 1) }

// halve limits the next requests to half of a size that has failed.
func (l *lot) halve(size int64) { l.less.Store(l.most - size/2) }

// ask sends the calls in as few requests as the chain node accepts. The node may limit the number of calls,
// the size of the response or the execution time, and anyone can fill blocks to their limit. The rejection of
// a single call is stored in its Error.
func (n caller) ask(ctx context.Context, l *lot, questions []rpc.BatchElem) error {
	ctx = n.allow(ctx, l, len(questions))
	for len(questions) > 0 {
		size := min(int64(len(questions)), l.size())
		part := questions[:size]
		err := n.some(ctx, part, l.all)
		// The transport has already waited and retried after HTTP 429. Smaller requests would be more
		// numerous, so the size is blamed only if no request of this kind has passed since the last 429.
		var response rpc.HTTPError
		throttled := errors.As(err, &response) && rateLimited(err)
		again := l.throttled.Swap(throttled)
		switch {
		case throttled && !again:
			return transport(err)
		case err == nil:
			questions = questions[size:]
			if less := l.less.Load(); less > 0 {
				l.less.Store(less - 1)
			}
			continue
		case size == 1 || ctx.Err() != nil || errors.Is(err, errHeld) || errors.Is(transport(err), chains.ErrCredentials):
			return transport(err)
		}
		l.halve(size)
		var broken net.Error
		if errors.As(err, &broken) || throttled {
			return transport(err) // The request has already taken its time. The next step asks for less.
		}
	}
	return nil
}

func (n caller) some(ctx context.Context, part []rpc.BatchElem, all bool) error {
	if q := &part[0]; len(part) == 1 { // Some endpoints accept no batches.
		if q.Error = n.CallContext(ctx, q.Result, q.Method, q.Args...); all || !tooMuch(q.Error) {
			return q.Error
		}
		return nil
	}
	if err := n.BatchCallContext(ctx, part); err != nil {
		return err
	}
	for i := range part {
		if err := part[i].Error; err != nil && (all || !asRPC(err)) {
			return err
		}
	}
	return nil
}

// tooMuch reports whether a smaller request might succeed.
func tooMuch(err error) bool {
	var long *http.MaxBytesError
	var answer rpc.HTTPError
	if rateLimited(err) {
		return false // Splitting the request would only add load.
	}
	return asRPC(err) || limited(err) || errors.As(err, &long) || errors.As(err, &answer) && answer.StatusCode != http.StatusUnauthorized && answer.StatusCode != http.StatusForbidden
}

// asRPC reports whether the chain node rejected the call itself, as opposed to not answering or applying a limit.
func asRPC(err error) bool {
	var e rpc.Error
	return errors.As(err, &e) && !limited(err)
}

// limited reports whether a request was rejected for its size or rate rather than its content. The codes come
// from EIP-1474, go-ethereum, and providers that report limits with status 200. Two of them count only with
// go-ethereum's messages: Nethermind reports missing state as -32002, and Reth a failed call as -32003.
func limited(err error) bool {
	var e rpc.Error
	if !errors.As(err, &e) {
		return false
	}
	switch code, text := e.ErrorCode(), e.Error(); {
	case code == -32002 && strings.Contains(text, "request timed out"), code == -32003 && strings.Contains(text, "response too large"), code == -32005:
		return true
	}
	return rateLimited(err)
}

// rateLimited reports whether the endpoint rejected a request because of how often it is called.
// Some providers say so only in the text of an error. The reason of a revert is chosen by a
// contract, so it does not count.
func rateLimited(err error) bool {
	var response rpc.HTTPError
	if errors.As(err, &response) {
		return response.StatusCode == http.StatusTooManyRequests
	}
	var e rpc.Error
	if !errors.As(err, &e) {
		return false
	}
	text := strings.ToLower(e.Error())
	switch code := e.ErrorCode(); {
	case code == http.StatusTooManyRequests, code == -32007:
		return true
	case code == 3, strings.Contains(text, "revert"):
		return false
	}
	return strings.Contains(text, "rate limit") || strings.Contains(text, "too many requests")
}

// unknown reports whether the chain node does not implement the method.
func unknown(err error) bool {
	var e rpc.Error
	return errors.As(err, &e) && e.ErrorCode() == -32601
}

func transport(err error) error {
	if err == nil || asRPC(err) || errors.Is(err, chains.ErrTransport) {
		return err
	}
	var answer rpc.HTTPError
	if errors.As(err, &answer) && (answer.StatusCode == http.StatusUnauthorized || answer.StatusCode == http.StatusForbidden) {
		err = fmt.Errorf("%w: %w", chains.ErrCredentials, err)
	}
	return fmt.Errorf("%w: %w", chains.ErrTransport, err)
}

// answerLimit is the context key of an int64 that replaces maxAnswer.
type answerLimit struct{}

// limitedBody limits each response to maxAnswer bytes, or to the answerLimit of its request.
type limitedBody struct{ http.RoundTripper }

func (l limitedBody) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := l.RoundTripper.RoundTrip(req)
	if err == nil {
		limit, ok := req.Context().Value(answerLimit{}).(int64)
		if !ok {
			limit = maxAnswer
		}
		resp.Body = &checkedBody{ReadCloser: http.MaxBytesReader(nil, resp.Body, limit)}
	}
	return resp, err
}

// messageShape is what go-ethereum allocates for a response before we see it: a message, however short the
// response is, and maps and slices for the data of an error.
type messageShape struct {
	_     [128]byte
	Error struct{ Data any }
}

// checkedBody withholds a response until it has passed bounded.CheckJSON.
type checkedBody struct {
	io.ReadCloser
	checked *bytes.Reader
	err     error
}

func (c *checkedBody) Read(p []byte) (int, error) {
	if c.checked == nil {
		b, err := io.ReadAll(c.ReadCloser)
		if err == nil && bytes.HasPrefix(bytes.TrimSpace(b), []byte("[")) {
			err = bounded.CheckJSON(b, new([]*messageShape))
		} else if err == nil {
			err = bounded.CheckJSON(b, new(messageShape))
		}
		c.checked, c.err = bytes.NewReader(b), err
	}
	if c.err != nil {
		return 0, c.err
	}
	return c.checked.Read(p)
}
