package escrowloan

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"syscall"

	"github.com/btcsuite/btcd/btcutil"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/node/secret"
)

// maxAnswerBytes holds a scan that finds about 100,000 coins.
const maxAnswerBytes = 64 << 20

// bitcoinNode is the JSON-RPC interface of the borrower's own Bitcoin node.
type bitcoinNode struct{ url *url.URL }

func openBitcoinNode(text, cookieFile string) (*bitcoinNode, error) {
	text, err := cli.EndpointArgument("bitcoin", text)
	if err != nil {
		return nil, err
	}
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, cli.Usagef("--bitcoin: expected an address such as http://127.0.0.1:8332")
	}
	if cookieFile != "" {
		cookie, err := secret.ReadShared(cookieFile)
		if err != nil {
			return nil, fmt.Errorf("--cookie-file: %w", err)
		}
		user, password, found := strings.Cut(strings.TrimSpace(string(cookie)), ":")
		if !found {
			return nil, cli.Usagef("--cookie-file must hold one line of the form user:password")
		}
		u.User = url.UserPassword(user, password)
	}
	return &bitcoinNode{u}, nil
}

var errNoMethod = errors.New("your Bitcoin node does not support this call")

func (n *bitcoinNode) call(ctx context.Context, result any, method string, params ...any) error {
	body, err := json.Marshal(map[string]any{"jsonrpc": "1.0", "id": 1, "method": method, "params": append([]any{}, params...)})
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, n.url.String(), bytes.NewReader(body))
	if err != nil {
		return secret.Hide(err)
	}
	req.Header.Set("Content-Type", "application/json")
	direct := http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	resp, err := direct.Do(req)
	if errors.Is(err, syscall.ECONNREFUSED) {
		return fmt.Errorf("no Bitcoin node listens at %s: check that it is running, and that --bitcoin has its RPC port", n.url.Host)
	}
	if err != nil {
		return fmt.Errorf("ask your Bitcoin node: %w", secret.Hide(err))
	}
	defer func() { _ = resp.Body.Close() }()
	var answer struct {
		Result json.RawMessage
		Error  *struct {
			Code    int
			Message string
		}
	}
	err = json.NewDecoder(io.LimitReader(resp.Body, maxAnswerBytes)).Decode(&answer)
	switch {
	case resp.StatusCode == http.StatusUnauthorized || resp.StatusCode == http.StatusForbidden:
		return errors.New("your Bitcoin node rejects the credentials: pass its .cookie file, or a file with user:password, to --cookie-file")
	case err == nil && answer.Error != nil && answer.Error.Code == -32601:
		return fmt.Errorf("%s: %w", method, errNoMethod)
	case err == nil && answer.Error != nil:
		return fmt.Errorf("your Bitcoin node rejects %s: %.300s", method, answer.Error.Message)
	case err != nil || bounded.JSON(answer.Result, result) != nil:
		return fmt.Errorf("the answer to %s (status %d) is not that of a Bitcoin node: check --bitcoin", method, resp.StatusCode)
	}
	return nil
}

// height returns the node's height, if it follows the escrow's network.
func (n *bitcoinNode) height(ctx context.Context, t escrow.Terms) (height uint64, err error) {
	var genesis string
	if err := n.call(ctx, &genesis, "getblockhash", 0); err != nil {
		return 0, err
	}
	if !strings.HasPrefix(address.NamespaceBitcoin+":"+genesis, bitcoinChain(t)) {
		return 0, fmt.Errorf("the escrow is on Bitcoin's %s, but your Bitcoin node follows another network", t.Network())
	}
	err = n.call(ctx, &height, "getblockcount")
	return height, err
}

// feeRate returns the node's estimate for about an hour, in sat/kvB.
func (n *bitcoinNode) feeRate(ctx context.Context) (uint64, error) {
	var estimate struct{ FeeRate float64 }
	if err := n.call(ctx, &estimate, "estimatesmartfee", 6); err != nil || estimate.FeeRate <= 0 {
		return 0, errNoRate
	}
	return max(minFeeRate, satsOf(estimate.FeeRate)), nil
}

// scan returns the confirmed coins at the escrow's address.
func (n *bitcoinNode) scan(ctx context.Context, c escrow.Contract) (coins []escrow.Coin, err error) {
	var found struct {
		Success  bool
		Unspents []struct {
			TxID   string
			Vout   uint32
			Amount float64
		}
	}
	err = n.call(ctx, &found, "scantxoutset", "start", []string{"raw(" + hex.EncodeToString(c.OutputScript()) + ")"})
	switch {
	case errors.Is(err, errNoMethod):
		return nil, fmt.Errorf("%w: pass each coin as --coin TXID:VOUT", err)
	case err != nil:
		return nil, err
	case !found.Success:
		return nil, errors.New("your Bitcoin node did not complete its search for the coins: try again")
	}
	for _, u := range found.Unspents {
		coins = append(coins, escrow.Coin{Outpoint: fmt.Sprintf("%s:%d", u.TxID, u.Vout), Sats: satsOf(u.Amount)})
	}
	return coins, nil
}

// value returns the amount of a confirmed coin of the escrow. An unconfirmed spend of it does not matter, because
// the exit may replace that.
func (n *bitcoinNode) value(ctx context.Context, c escrow.Contract, outpoint string) (uint64, error) {
	txid, vout, _ := strings.Cut(outpoint, ":")
	var out *struct {
		Value        float64
		ScriptPubKey struct{ Hex string }
	}
	switch err := n.call(ctx, &out, "gettxout", txid, json.Number(vout), false); {
	case err != nil:
		return 0, err
	case out == nil:
		return 0, fmt.Errorf("the coin %s is spent, is not confirmed or does not exist", outpoint)
	case out.ScriptPubKey.Hex != hex.EncodeToString(c.OutputScript()):
		return 0, fmt.Errorf("the coin %s is not at the escrow's address: check the number of the output", outpoint)
	}
	return satsOf(out.Value), nil
}

// satsOf converts an amount in BTC. It returns 0, which no coin is worth, for an impossible one.
func satsOf(bitcoin float64) uint64 {
	sats, err := btcutil.NewAmount(bitcoin)
	if err != nil || sats < 0 || sats > btcutil.MaxSatoshi {
		return 0
	}
	return uint64(sats)
}
