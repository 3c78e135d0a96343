package bitcoin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/endpoint"
	"github.com/coffer-network/coffer/internal/bounded"
)

const (
	// callTimeout is for the largest block from a busy node on the same host.
	callTimeout = 30 * time.Second
	// maxAnswer: a block of 4 MB in hexadecimal, and its envelope.
	maxAnswer = 9 << 20
)

// client speaks JSON-RPC 1.0 over HTTP. Why not btcd's rpcclient: it retries,
// queues and reconnects on its own, and has no limit on what it reads.
type client struct{ *endpoint.Endpoint }

func newClient(at endpoint.Address) (*client, error) {
	e, err := endpoint.New(at, callTimeout)
	return &client{e}, err
}

// limited: who rents the endpoint out refuses, and not the node, which has no codes there.
func limited(e *endpoint.RPCError) bool {
	return e.Code == http.StatusTooManyRequests || e.Code <= -32000 && e.Code > -32100
}

// call asks the node. Errors are *endpoint.RPCError, or ErrTransport, or ErrEndpoint.
func (c *client) call(ctx context.Context, out any, method string, params ...any) error {
	return c.Hide(c.ask(ctx, out, method, params...))
}

func (c *client) ask(ctx context.Context, out any, method string, params ...any) error {
	req, err := c.RPCRequest(ctx, "1.0", method, params)
	if err != nil {
		return fmt.Errorf("%s: %w", method, err)
	}
	resp, err := c.Client.Do(req)
	if err != nil {
		return fmt.Errorf("%w: %s: %w", chains.ErrTransport, method, err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer+1))
	if err != nil {
		return fmt.Errorf("%w: %s: %w", chains.ErrTransport, method, err)
	}
	if len(b) > maxAnswer {
		return fmt.Errorf("%w: %s: more than %d bytes", chains.ErrEndpoint, method, maxAnswer)
	}
	var answer endpoint.RPCResponse
	if resp.StatusCode == http.StatusUnauthorized || resp.StatusCode == http.StatusForbidden {
		return fmt.Errorf("%w: %w: %s: status %d", chains.ErrTransport, chains.ErrCredentials, method, resp.StatusCode)
	}
	switch resp.StatusCode {
	case http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		// An error object in such a response comes from a gateway and says nothing about the request.
		return fmt.Errorf("%w: %s: status %d: %.200s", chains.ErrTransport, method, resp.StatusCode, c.Hide(errors.New(string(bytes.TrimSpace(b)))))
	}
	// Core answers an RPC error with status 500 and a body, so the body counts.
	if err := json.Unmarshal(b, &answer); err != nil {
		return fmt.Errorf("%w: %s: status %d", chains.ErrTransport, method, resp.StatusCode)
	}
	if answer.Error != nil && limited(answer.Error) {
		return fmt.Errorf("%w: %s: the endpoint returned error %d: %.200s", chains.ErrTransport, method, answer.Error.Code, answer.Error.Message)
	}
	if answer.Error != nil {
		return fmt.Errorf("%s: %w", method, answer.Error)
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%w: %s: status %d", chains.ErrTransport, method, resp.StatusCode)
	}
	// Decoding null would leave a zero value. A caller for which null is an answer, as it is for a
	// spent output, decodes into a pointer.
	if string(answer.Result) == "null" && reflect.TypeOf(out).Elem().Kind() != reflect.Pointer {
		return fmt.Errorf("%w: %s: the result is null", chains.ErrEndpoint, method)
	}
	if err := bounded.JSON(answer.Result, out); err != nil {
		return fmt.Errorf("%w: %s: %w", chains.ErrEndpoint, method, err)
	}
	return nil
}

// batch calls a method once for each list of parameters, in one request. If a call fails, it returns the
// results before it with an error. Its errors may repeat the endpoint's text and must not be shown.
func batch[T any](ctx context.Context, c *client, method string, params [][]any) ([]T, error) {
	calls := make([]map[string]any, len(params))
	for i, p := range params {
		calls[i] = map[string]any{"jsonrpc": "1.0", "id": i, "method": method, "params": p}
	}
	body, err := json.Marshal(calls)
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, c.URL, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := c.Client.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	var answers []struct {
		ID *int `json:"id"`
		endpoint.RPCResponse
	}
	b, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	if err != nil {
		return nil, err
	}
	if err := bounded.JSON(b, &answers); err != nil {
		return nil, err
	}
	byID := map[int]json.RawMessage{} // Responses may come in any order.
	for _, a := range answers {
		if a.ID != nil && a.Error == nil {
			byID[*a.ID] = a.Result
		}
	}
	results := make([]T, len(params))
	for i := range results {
		if err := bounded.JSON(byID[i], &results[i]); err != nil {
			return results[:i], fmt.Errorf("call %d: %w", i, err)
		}
	}
	return results, nil
}

// asRPC returns the node's refusal inside err.
func asRPC(err error) (*endpoint.RPCError, bool) {
	var e *endpoint.RPCError
	ok := errors.As(err, &e)
	return e, ok
}
