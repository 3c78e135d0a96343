// Package chainrpc is the testnet's JSON-RPC client for its Bitcoin and Solana nodes. It shares no code with the
// adapters, whose work the demos and tests check with it.
package chainrpc

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
)

// maxAnswer leaves room for the largest answer, a Bitcoin block in hex of at most 8 MB.
const maxAnswer = 16 << 20

// Error is a chain node's rejection of a call. Its text differs between btcd and bitcoind.
type Error struct {
	Code    int    `json:"code"`
	Message string `json:"message"`
}

func (e *Error) Error() string { return fmt.Sprintf("%s (%d)", e.Message, e.Code) }

// CallSolana calls a method of the Solana node at endpoint and decodes the answer into result.
func CallSolana(ctx context.Context, endpoint string, result any, method string, params ...any) error {
	err := call(ctx, endpoint, nil, "2.0", result, method, params)
	if rejected, ok := errors.AsType[*Error](err); ok {
		err = errors.New("the Solana node says: " + rejected.Message)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", method, err)
	}
	return nil
}

// call decodes the answer into result, unless that is nil. login may be nil too.
func call(ctx context.Context, endpoint string, login *url.Userinfo, version string, result any, method string, params []any) error {
	body, err := json.Marshal(map[string]any{"jsonrpc": version, "id": 1, "method": method, "params": append([]any{}, params...)})
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, endpoint, bytes.NewReader(body))
	if err != nil {
		return err
	}
	if password, ok := login.Password(); ok {
		req.SetBasicAuth(login.Username(), password)
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	if err != nil {
		return err
	}
	var answer struct {
		Result json.RawMessage
		Error  *Error
	}
	if err := json.Unmarshal(text, &answer); err != nil {
		return fmt.Errorf("HTTP status %s: %w", resp.Status, err)
	}
	if answer.Error != nil {
		return answer.Error
	}
	if result == nil {
		return nil
	}
	return json.Unmarshal(answer.Result, result)
}
