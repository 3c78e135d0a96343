package testnet

import (
	"bytes"
	"context"
	"crypto/subtle"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/big"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"

	"github.com/ethereum/go-ethereum/common"
)

// controlFile lies in the testnet's directory while the testnet runs, and tells the other terminal where it is.
const controlFile = "testnet.json"

const (
	bitcoinDecimals = 8
	etherDecimals   = 18
)

// controlConfig is what the control server acts upon.
type controlConfig struct {
	Dir     string
	Bitcoin interface {
		Fund(ctx context.Context, address string, sats int64) (txid string, err error)
		Mine(ctx context.Context, n int) (height int64, err error)
	}
	Ethereum interface {
		FundETH(ctx context.Context, to common.Address, wei *big.Int) (common.Hash, error)
		FundToken(ctx context.Context, to common.Address, units *big.Int) (common.Hash, error)
	}
	Prices interface { // the members' feed
		Set(asset, price string) error
	}
	Network interface {
		Fund(ctx context.Context, asset, to string, units uint64) (id string, err error)
		SetPrice(asset, price string) error
		End(ctx context.Context, name string, kill bool) error
		Begin(ctx context.Context, name string) error
		rollupNamed(name string) (*Rollup, error)
		evmNamed(name string) (*Ethereum, error)
	}
}

// Control lets `coffer testnet faucet|price|mine|stop|start` in another terminal reach the running testnet, and the app in a
// browser. Who can read the directory's testnet.json, or has the link that the testnet printed, may use it; no other web page can.
type Control struct {
	cfg    controlConfig
	server *loopbackServer
	path   string
	token  string
	desk   atomic.Pointer[desk] // nil: the network is not ready
}

type controlAddress struct {
	URL   string `json:"url"`
	Token string `json:"token"`
}

// FaucetRequest asks for coins: Asset is a symbol such as BTC, or a rollup's asset such as usdc.base. Amount is a
// decimal number of whole coins.
type FaucetRequest struct {
	Asset   string `json:"asset"`
	Address string `json:"address"`
	Amount  string `json:"amount"`
}

type faucetAnswer struct {
	TxID string `json:"txid"`
}

type priceRequest struct {
	Asset string `json:"asset"`
	Price string `json:"price"`

	MembersOnly bool `json:"membersOnly,omitempty"` // leaves the escrow guardians' price unchanged
}

type mineRequest struct {
	Blocks int `json:"blocks"`
}

type nodeRequest struct {
	Node string `json:"node"`
	Kill bool   `json:"kill"`
}

type mineAnswer struct {
	Height int64 `json:"height"`
}

// startControl serves on a random port of loopback and records it in the directory.
func startControl(cfg controlConfig) (*Control, error) {
	c := &Control{cfg: cfg, path: filepath.Join(cfg.Dir, controlFile), token: hex.EncodeToString(randomSecret())}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /faucet", action(c.faucet))
	mux.HandleFunc("POST /price", action(c.price))
	mux.HandleFunc("POST /mine", action(c.mine))
	mux.HandleFunc("POST /outage", action(c.outage))
	mux.HandleFunc("POST /stray", action(c.stray))
	mux.HandleFunc("POST /stop", action(c.stop))
	mux.HandleFunc("POST /start", action(c.start))
	mux.HandleFunc("POST /wallet", c.atDesk(func(d *desk) http.HandlerFunc { return action(d.wallet.show) }))
	mux.HandleFunc("POST /sign", c.atDesk(func(d *desk) http.HandlerFunc { return action(d.wallet.sign) }))
	all := http.NewServeMux()
	all.Handle("/", c.authorized(mux))
	all.HandleFunc("GET /", c.atDesk(func(d *desk) http.HandlerFunc { return d.pages.ServeHTTP }))
	var err error
	if c.server, err = serveLoopback(0, all); err != nil {
		return nil, fmt.Errorf("serve testnet commands: %w", err)
	}
	text, err := json.Marshal(controlAddress{URL: c.server.url, Token: c.token})
	if err == nil {
		err = writeFile(c.path, append(text, '\n'))
	}
	if err != nil {
		return nil, errors.Join(err, c.server.stop(context.Background()))
	}
	return c, nil
}

// Stop ends the server and removes its record.
func (c *Control) Stop(ctx context.Context) error {
	return errors.Join(os.Remove(c.path), c.server.stop(ctx))
}

// Link opens the app with what lets it command the testnet. A fragment is sent to no server.
func (c *Control) Link() string { return c.server.url + "/#/?t=" + c.token }

// atDesk waits for nobody: before the network is ready it says so.
func (c *Control) atDesk(of func(*desk) http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		d := c.desk.Load()
		if d == nil {
			writeProblem(w, http.StatusServiceUnavailable, errors.New("the network is not ready yet"))
			return
		}
		of(d)(w, r)
	}
}

func (c *Control) authorized(next http.Handler) http.Handler {
	want := []byte("Bearer " + c.token)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if subtle.ConstantTimeCompare([]byte(r.Header.Get("Authorization")), want) != 1 {
			writeProblem(w, http.StatusUnauthorized, errors.New("wrong token: this is another testnet's directory"))
			return
		}
		next.ServeHTTP(w, r)
	})
}

// action turns a function into a handler: JSON in, JSON or a problem out.
func action[In, Out any](do func(context.Context, In) (Out, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var in In
		if err := readJSON(w, r, &in); err != nil {
			writeProblem(w, http.StatusBadRequest, err)
			return
		}
		out, err := do(r.Context(), in)
		if err != nil {
			writeProblem(w, statusOf(err), err)
			return
		}
		writeJSON(w, http.StatusOK, out)
	}
}

func (c *Control) faucet(ctx context.Context, req FaucetRequest) (answer faucetAnswer, err error) {
	if strings.Contains(req.Asset, ".") {
		return c.faucetRollup(ctx, req)
	}
	switch req.Asset {
	case "BTC":
		sats, err := parseAmount(req.Amount, bitcoinDecimals)
		if err != nil {
			return answer, err
		}
		if !sats.IsInt64() {
			return answer, fmt.Errorf("%s BTC is more than the faucet can send", req.Amount)
		}
		answer.TxID, err = c.cfg.Bitcoin.Fund(ctx, req.Address, sats.Int64())
		return answer, err
	case "ETH":
		return c.faucetEthereum(ctx, req, etherDecimals, c.cfg.Ethereum.FundETH)
	case "USDT":
		return c.faucetEthereum(ctx, req, TokenDecimals, c.cfg.Ethereum.FundToken)
	case "SOL", "USDC", "ICP", "LTC":
		units, err := parseAmount(req.Amount, map[string]int{"SOL": 9, "USDC": 6, "ICP": 8, "LTC": 8}[req.Asset])
		if err != nil {
			return answer, err
		}
		if !units.IsUint64() {
			return answer, fmt.Errorf("%s %s is more than the faucet can send", req.Amount, req.Asset)
		}
		answer.TxID, err = c.cfg.Network.Fund(ctx, req.Asset, req.Address, units.Uint64())
		return answer, err
	}
	return answer, fmt.Errorf("the faucet has no %.20q: it gives BTC, ETH, USDT, SOL, USDC, ICP and LTC", req.Asset)
}

func (c *Control) faucetEthereum(ctx context.Context, req FaucetRequest, decimals int,
	fund func(context.Context, common.Address, *big.Int) (common.Hash, error)) (answer faucetAnswer, err error) {
	if !common.IsHexAddress(req.Address) {
		return answer, fmt.Errorf("%.80q is not an Ethereum address", req.Address)
	}
	units, err := parseAmount(req.Amount, decimals)
	if err != nil {
		return answer, err
	}
	hash, err := fund(ctx, common.HexToAddress(req.Address), units)
	answer.TxID = hash.Hex()
	return answer, err
}

func parseAmount(text string, decimals int) (*big.Int, error) {
	units, err := parseDecimal(text, decimals)
	if err != nil {
		return nil, fmt.Errorf("amount: %w", err)
	}
	if units.Sign() == 0 {
		return nil, errors.New("amount: 0")
	}
	return units, nil
}

func (c *Control) price(_ context.Context, req priceRequest) (struct{}, error) {
	if req.MembersOnly {
		return struct{}{}, c.cfg.Prices.Set(req.Asset, req.Price)
	}
	return struct{}{}, c.cfg.Network.SetPrice(req.Asset, req.Price)
}

func (c *Control) mine(ctx context.Context, req mineRequest) (answer mineAnswer, err error) {
	answer.Height, err = c.cfg.Bitcoin.Mine(ctx, req.Blocks)
	return answer, err
}

func (c *Control) stop(ctx context.Context, req nodeRequest) (struct{}, error) {
	return struct{}{}, c.cfg.Network.End(ctx, req.Node, req.Kill)
}

func (c *Control) start(ctx context.Context, req nodeRequest) (struct{}, error) {
	return struct{}{}, c.cfg.Network.Begin(ctx, req.Node)
}

// ControlClient reaches a running testnet from another process.
type ControlClient struct {
	dir     string
	address controlAddress
}

// DialControl finds the testnet that runs in the directory. Whether it still does shows at the first call.
func DialControl(dir string) (*ControlClient, error) {
	text, err := os.ReadFile(filepath.Join(dir, controlFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, noTestnet(dir)
	}
	if err != nil {
		return nil, fmt.Errorf("find the testnet: %w", err)
	}
	c := &ControlClient{dir: dir}
	if err := json.Unmarshal(text, &c.address); err != nil {
		return nil, fmt.Errorf("find the testnet: %s: %w", controlFile, err)
	}
	return c, nil
}

func noTestnet(dir string) error {
	return fmt.Errorf("no testnet is running in %s: start one with `coffer testnet --dir %s`, or give the --dir it prints", dir, dir)
}

// Faucet sends coins and returns the transaction's id.
func (c *ControlClient) Faucet(ctx context.Context, req FaucetRequest) (txid string, err error) {
	var answer faucetAnswer
	err = c.post(ctx, "/faucet", req, &answer)
	return answer.TxID, err
}

// SetPrice changes an asset's price at all venues, in dollars.
func (c *ControlClient) SetPrice(ctx context.Context, asset, price string) error {
	return c.post(ctx, "/price", priceRequest{Asset: asset, Price: price}, nil)
}

// SetMembersPrice changes an asset's price at the members' venues, but not at those of the escrow guardians.
func (c *ControlClient) SetMembersPrice(ctx context.Context, asset, price string) error {
	return c.post(ctx, "/price", priceRequest{Asset: asset, Price: price, MembersOnly: true}, nil)
}

// Mine makes Bitcoin blocks and returns the new height.
func (c *ControlClient) Mine(ctx context.Context, blocks int) (height int64, err error) {
	var answer mineAnswer
	err = c.post(ctx, "/mine", mineRequest{Blocks: blocks}, &answer)
	return answer.Height, err
}

// StopNode ends a node, at its own pace or with SIGKILL.
func (c *ControlClient) StopNode(ctx context.Context, name string, kill bool) error {
	return c.post(ctx, "/stop", nodeRequest{Node: name, Kill: kill}, nil)
}

// StartNode starts a node that ended, and returns when it answers.
func (c *ControlClient) StartNode(ctx context.Context, name string) error {
	return c.post(ctx, "/start", nodeRequest{Node: name}, nil)
}

func (c *ControlClient) post(ctx context.Context, path string, request, result any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return fmt.Errorf("ask the testnet: %w", err)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, c.address.URL+path, bytes.NewReader(body))
	if err != nil {
		return fmt.Errorf("ask the testnet: %w", err)
	}
	req.Header.Set("Authorization", "Bearer "+c.address.Token)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		if ctx.Err() != nil {
			return fmt.Errorf("ask the testnet: %w", ctx.Err())
		}
		return noTestnet(c.dir) // its record outlived it
	}
	defer resp.Body.Close()
	answer := io.LimitReader(resp.Body, maxRequestBytes)
	if resp.StatusCode != http.StatusOK {
		var refusal problem
		if err := json.NewDecoder(answer).Decode(&refusal); err != nil || refusal.Error == "" {
			return fmt.Errorf("ask the testnet: %s", resp.Status)
		}
		return errors.New(refusal.Error)
	}
	if result == nil {
		return nil
	}
	if err := json.NewDecoder(answer).Decode(result); err != nil {
		return fmt.Errorf("read the testnet's answer: %w", err)
	}
	return nil
}

// maxDecimalDigits bounds an amount's text on either side of the point: 2^128 has 39 digits.
const maxDecimalDigits = 39

// parseDecimal reads "1.5" as an exact number of units of the given decimals: no sign, no exponent, nothing
// rounded off.
func parseDecimal(text string, decimals int) (*big.Int, error) {
	whole, fraction, dotted := strings.Cut(text, ".")
	switch {
	case !isDigits(whole) || (dotted && !isDigits(fraction)):
		return nil, fmt.Errorf("%.40q is not a decimal number", text)
	case len(whole) > maxDecimalDigits:
		return nil, fmt.Errorf("%.40q… has more than %d digits", text, maxDecimalDigits)
	case len(fraction) > decimals:
		return nil, fmt.Errorf("%.40q has more than %d decimals", text, decimals)
	}
	units, _ := new(big.Int).SetString(whole+fraction+strings.Repeat("0", decimals-len(fraction)), 10) // These are only digits.
	return units, nil
}

func isDigits(s string) bool {
	return s != "" && strings.Trim(s, "0123456789") == ""
}
