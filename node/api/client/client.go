package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/secret"
)

const (
	// maxAnswer bounds what a node may make a client hold. The largest answer is
	// a page of 200 outflows.
	maxAnswer = 4 << 20
	// readWait is how long a read may wait for this client's own last write.
	readWait = 10 * time.Second
	// askWait is how long one call waits for a request to be applied; a node
	// allows 30 s.
	askWait = 20 * time.Second
)

// transport keeps a connection for each of many concurrent calls to one node:
// the library's keeps two, and the others are dialled anew.
var transport = func() *http.Transport {
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.MaxIdleConns, t.MaxIdleConnsPerHost = 1024, 256
	return t
}()

// Client talks to one node. It is safe for concurrent use.
type Client struct {
	base string
	name string // of base what may be shown: what opens a node's proxy can stand in the rest
	http *http.Client

	pin      atomic.Pointer[Pin]
	pinning  sync.Mutex // held while the pin advances
	storePin func(*Pin) error

	mu      sync.Mutex
	seen    uint64 // LogIndex of the last write: later reads are not older
	grammar *address.Grammar
	assets  map[string]Asset

	payments *Payments
	others   []*Client // see ConfirmWith

	allowedPayees sync.Map // of address.CAIP10: see AllowDoubtfulPayee

	filtersText atomic.Bool // see FilterText
}

// New returns a client of the node at base, such as http://127.0.0.1:7001. With
// a pin, whatever the node says about itself is compared with it first.
func New(base string, pin *Pin) (*Client, error) {
	u, err := url.Parse(base)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		if strings.Contains(base, "@") { // there may be a password before it
			return nil, errors.New("API address: expected http://user:password@host:port")
		}
		return nil, fmt.Errorf("API address %q: expected http://host:port", base)
	}
	c := &Client{
		base: strings.TrimRight(base, "/"),
		name: u.Scheme + "://" + u.Host,
		http: &http.Client{Timeout: time.Minute, Transport: transport},

		payments: NewPayments(nil),
	}
	c.pin.Store(pin)
	return c, nil
}

// URL is the address of the node.
func (c *Client) URL() string { return c.base }

// Seen is the LogIndex that reads of this client are at least at.
func (c *Client) Seen() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.seen
}

// SawWrite tells the client of a write made through another node.
func (c *Client) SawWrite(logIndex uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.seen = max(c.seen, logIndex)
}

// Get reads path into out, at least as fresh as the client's own writes.
func (c *Client) Get(ctx context.Context, path string, query url.Values, out any) error {
	q, seen := url.Values{}, c.Seen()
	if ctx.Value(linearizable{}) != nil { // It needs no log index, with which a node could silence the others.
		q.Set("consistency", "linearizable")
	} else if seen > 0 {
		q = url.Values{"minIndex": {strconv.FormatUint(seen, 10)}, "wait": {readWait.String()}}
	}
	waits := q.Has("minIndex") && !query.Has("minIndex")
	target := path
	if maps.Copy(q, query); len(q) > 0 {
		target += "?" + q.Encode()
	}
	_, err := c.do(ctx, http.MethodGet, target, nil, out)
	if waits && IsCode(err, "TIMEOUT") && c.forgetFalseIndex(ctx, seen) {
		q.Set("minIndex", strconv.FormatUint(c.Seen(), 10))
		_, err = c.do(ctx, http.MethodGet, path+"?"+q.Encode(), nil, out)
	} else if waits && errors.Is(err, context.DeadlineExceeded) { // The caller's deadline is shorter than the node's wait.
		go c.forgetFalseIndex(context.WithoutCancel(ctx), seen)
	}
	return err
}

// forgetFalseIndex lowers Seen if a linearizable read shows that the log has not reached it. Otherwise one false
// report would make every later read time out.
func (c *Client) forgetFalseIndex(ctx context.Context, seen uint64) bool {
	var head Meta
	if _, err := c.do(ctx, http.MethodGet, "/v1/cluster?consistency=linearizable&wait=2s", nil, &head); err != nil || head.AsOf >= seen {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.seen == seen {
		c.seen = head.AsOf
	}
	return true
}

func (c *Client) post(ctx context.Context, path string, in, out any) (status int, err error) {
	body, err := json.Marshal(in)
	if err != nil {
		return 0, fmt.Errorf("encode body of %s: %w", path, err)
	}
	return c.do(ctx, http.MethodPost, path, body, out)
}

func (c *Client) do(ctx context.Context, method, path string, body []byte, out any) (status int, err error) {
	defer bounded.Contain(&err)
	r, err := http.NewRequestWithContext(ctx, method, c.base+path, bytes.NewReader(body))
	if err != nil {
		return 0, fmt.Errorf("call %s: %w", c.name, secret.Hide(err))
	}
	if body != nil {
		r.Header.Set("Content-Type", "application/json")
	}
	a, err := c.http.Do(r)
	if err != nil {
		return 0, fmt.Errorf("call node: %w", secret.Hide(err)) // names method and address
	}
	defer a.Body.Close()
	b, err := io.ReadAll(io.LimitReader(a.Body, maxAnswer+1))
	if err != nil {
		return a.StatusCode, fmt.Errorf("read response from %s%s: %w", c.name, path, err)
	}
	if len(b) > maxAnswer {
		return a.StatusCode, fmt.Errorf("the response from %s%s exceeds %d bytes", c.name, path, maxAnswer)
	}
	if a.StatusCode >= 300 {
		p := decodeProblem(a.StatusCode, b)
		if p == nil {
			return a.StatusCode, fmt.Errorf("%s%s returned %s without a problem document", c.name, path, AbbreviateAddresses(a.Status))
		}
		c.filterAnswer(p, path, body)
		return a.StatusCode, p
	}
	if raw, ok := out.(*rawAnswer); ok {
		raw.body = b
		return a.StatusCode, nil
	}
	if err := bounded.JSON(b, out); err != nil {
		if c.filtersText.Load() { // The decoder's error quotes the answer.
			err = errors.New("it does not have the expected format")
		}
		return a.StatusCode, fmt.Errorf("decode response from %s%s: %w", c.name, path, err)
	}
	c.filterAnswer(out, path, body)
	return a.StatusCode, nil
}

// Cluster is what the node says about the cluster, compared with the pin.
func (c *Client) Cluster(ctx context.Context) (*Cluster, error) {
	cl, err := get[Cluster](ctx, c, "/v1/cluster")
	if err != nil {
		return nil, err
	}
	if pin := c.Pin(); pin != nil {
		if err := pin.Check(c.name, cl); err != nil {
			return nil, err
		}
	}
	return cl, nil
}

// Assets are the listed assets by id.
func (c *Client) Assets(ctx context.Context) (map[string]Asset, error) {
	_, assets, err := c.rules(ctx)
	return assets, err
}

// Grammar is how this cluster's requests are spelled.
func (c *Client) Grammar(ctx context.Context) (*address.Grammar, error) {
	g, _, err := c.rules(ctx)
	return g, err
}

// optionalToken matches a token's address on any chain, but no sentence. Callers print it beside deposit addresses.
var optionalToken = regexp.MustCompile(`^[0-9A-Za-z-]{0,63}$`)

// rules reads once what only a vote changes.
func (c *Client) rules(ctx context.Context) (*address.Grammar, map[string]Asset, error) {
	c.mu.Lock()
	g, assets := c.grammar, c.assets
	c.mu.Unlock()
	if g != nil {
		return g, assets, nil
	}
	cl, err := c.Cluster(ctx)
	if err != nil {
		return nil, nil, err
	}
	var list Assets
	if err := c.Get(ctx, "/v1/assets", nil, &list); err != nil {
		return nil, nil, err
	}
	g = &address.Grammar{Brand: cl.Brand, Wallets: cl.Wallets, Pools: map[string]address.Asset{}}
	for _, ch := range cl.Chains {
		g.Chains = append(g.Chains, ch.CAIP2)
	}
	assets = map[string]Asset{}
	for _, a := range list.Assets {
		if listed := cl.Chain(a.Chain); listed.Name == "" || listed.CAIP2 != a.CAIP2 { // Cluster has compared the chains with the pin.
			return nil, nil, fmt.Errorf("node %s places asset %q on %q (%q), which is not among the cluster's chains: try again, or use another node", c.name, AbbreviateAddresses(a.ID), a.Chain, AbbreviateAddresses(a.CAIP2))
		}
		for _, name := range []string{strings.ToLower(a.ID), strings.ToLower(a.Symbol)} { // Users name an asset by either.
			if address.IsUTXO(name) && address.IsUTXO(a.Chain) && name != a.Chain {
				return nil, nil, fmt.Errorf("node %s places asset %s on chain %s: do not use this node", c.name, name, a.Chain)
			}
		}
		if !optionalToken.MatchString(a.Token) || a.Token != "" && address.IsUTXO(a.Chain) {
			return nil, nil, fmt.Errorf("node %s lists a token whose address is invalid: do not use this node", c.name)
		}
		assets[a.ID] = a
		if a.Pool {
			g.Pools[a.ID] = address.Asset{Symbol: a.Symbol, Decimals: a.Decimals, Chain: a.CAIP2}
		}
	}
	if err := g.Validate(); err != nil {
		return nil, nil, fmt.Errorf("node %s returned an invalid description of its chains and assets: %w", c.name, quotingError{err})
	}
	c.mu.Lock()
	c.grammar, c.assets = g, assets
	c.mu.Unlock()
	return g, assets, nil
}

// AssetNamed finds an asset by id, or by symbol where only one has it. It fails if the node places the asset on
// another network than the name means.
func (c *Client) AssetNamed(ctx context.Context, name string) (Asset, error) {
	assets, err := c.Assets(ctx)
	if err != nil {
		return Asset{}, err
	}
	name = typed.Clean(name)
	if a, ok := assets[strings.ToLower(name)]; ok {
		return a, c.checkNetwork(a.ID, a)
	}
	var found []Asset
	for _, a := range assets {
		if strings.EqualFold(a.Symbol, name) {
			found = append(found, a)
		}
	}
	if len(found) > 1 {
		var choices []string
		for _, a := range found {
			choices = append(choices, a.ID+" ("+address.NetworkTitle(a.Chain, a.CAIP2)+")")
		}
		slices.Sort(choices)
		return Asset{}, fmt.Errorf("asset %q is ambiguous: write %s", name, strings.Join(choices, " or "))
	}
	if len(found) != 1 {
		return Asset{}, fmt.Errorf("asset %q: expected one of %s", name, strings.Join(slices.Sorted(maps.Keys(assets)), ", "))
	}
	return found[0], c.checkNetwork(strings.ToLower(name), found[0])
}

// Account reads an account. The result has the requested ID, whatever the node answers, because
// callers derive deposit addresses from it. Its Addresses include the NetworkAddresses, and the
// ChainAddresses on chains that this release knows. If id is a wallet's address,
// a client with a pin checks the answer with VerifyLink.
func (c *Client) Account(ctx context.Context, id string) (*Account, error) {
	a, err := get[Account](ctx, c, "/v1/accounts/"+url.PathEscape(id))
	if err != nil {
		return nil, err
	}
	if requested, err := AccountID(id); err == nil {
		a.ID = requested
	} else if c.Pin() != nil {
		if err := c.verifyAccountOf(ctx, id, a); err != nil {
			return nil, err
		}
	}
	if a.Escrow != nil {
		if err := a.Escrow.check(id, nil); err != nil {
			return nil, fmt.Errorf("node %s returned %w: do not use this node", c.name, err)
		}
	}
	a.Addresses, a.NetworkAddresses = append(a.Addresses, a.NetworkAddresses...), nil
	for _, at := range a.ChainAddresses {
		if address.ChainOf(at.Chain).Name != "" {
			a.Addresses = append(a.Addresses, at)
		}
	}
	a.ChainAddresses = nil
	return a, nil
}

// Proof reads an account's place under a certified root. It is not checked here.
func (c *Client) Proof(ctx context.Context, id string) (*Proof, error) {
	return get[Proof](ctx, c, "/v1/accounts/"+url.PathEscape(id)+"/proof")
}

// Inflows reads the newest deposits of an account.
func (c *Client) Inflows(ctx context.Context, account string) (*Inflows, error) {
	return get[Inflows](ctx, c, "/v1/accounts/"+url.PathEscape(account)+"/inflows")
}

// maxPage is what a node puts into one answer.
const maxPage = 200

// History reads what happened to an account, newest first; cursor "" is the newest,
// limit 0 all there is. What does not fit into one answer is put together from several.
func (c *Client) History(ctx context.Context, account, cursor string, limit int) (*History, error) {
	all := new(History)
	return all, pages(ctx, c, account, "history", cursor, limit, func(h *History) (int, string) {
		if all.Rows == nil {
			*all = *h
		} else {
			all.Rows, all.Next, all.Since = append(all.Rows, h.Rows...), h.Next, max(all.Since, h.Since)
		}
		return len(all.Rows), all.Next
	})
}

// maxListBytes limits the JSON of all pages of a list. A short page counts as leastPageBytes, so that a node cannot send
// pages indefinitely.
const maxListBytes, leastPageBytes = 256 << 20, 32 << 10

// pages reads a list of an account until it has so many entries, 0: all there are. add
// says how many there are so far, and where the next page begins.
func pages[T any](ctx context.Context, c *Client, account, list, cursor string, limit int, add func(*T) (have int, next string)) error {
	for have, size := 0, 0; ; {
		page := maxPage
		if limit > 0 {
			page = min(page, limit-have)
		}
		answer, err := getPage[T](ctx, c, "/v1/accounts/"+url.PathEscape(account)+"/"+list, cursor, page)
		if err != nil {
			return err
		}
		if have, cursor = add(answer); cursor == "" || limit > 0 && have >= limit {
			return nil
		}
		encoded, _ := json.Marshal(answer) // Unlike the response, this also counts the fields that the node has omitted.
		if size += max(len(encoded), leastPageBytes); size > maxListBytes {
			return fmt.Errorf("the list %q from %s exceeds %d MiB: read it in parts, with a limit", list, c.name, maxListBytes>>20)
		}
	}
}

// Search asks what an address, txid, hash, account, number or name stands for. The results are not
// verified: see VerifyLink.
func (c *Client) Search(ctx context.Context, q string) (*Finds, error) {
	var f Finds
	err := c.Get(ctx, "/v1/search", url.Values{"q": {q}}, &f)
	return &f, err
}

// Activities reads what an account did, as History does. If a limit is given and the node lacks the older
// part of the list, the result has fewer activities than the limit and yet a Next.
func (c *Client) Activities(ctx context.Context, account, cursor string, limit int) (*Activities, error) {
	all := new(Activities)
	listed := map[string]bool{} // The open activities of an incomplete first page appear again later.
	err := pages(ctx, c, account, "activities", cursor, limit, func(l *Activities) (int, string) {
		l.Activities = slices.DeleteFunc(l.Activities, func(x Activity) bool { return listed[x.ID] })
		for _, x := range l.Activities {
			listed[x.ID] = true
		}
		if all.Activities == nil {
			*all = *l
		} else {
			all.Activities, all.Next = append(all.Activities, l.Activities...), l.Next
			if all.Since = max(all.Since, l.Since); l.Since == 0 { // unreadable by now
				all.Since = 0
			}
		}
		return len(all.Activities), all.Next
	})
	if p, ok := errors.AsType[*Problem](err); ok && p.Code == "UNAVAILABLE" && limit > 0 && all.Next != "" {
		return all, nil
	}
	return all, err
}

// Outflows reads the newest payouts of an account.
func (c *Client) Outflows(ctx context.Context, account string) (*Outflows, error) {
	return get[Outflows](ctx, c, "/v1/accounts/"+url.PathEscape(account)+"/outflows")
}

// Outflow reads one payout.
func (c *Client) Outflow(ctx context.Context, id uint64) (*OutflowDetail, error) {
	return get[OutflowDetail](ctx, c, "/v1/outflows/"+strconv.FormatUint(id, 10))
}

// Why asks what a payout waits for.
func (c *Client) Why(ctx context.Context, id uint64) (*Why, error) {
	return get[Why](ctx, c, "/v1/outflows/"+strconv.FormatUint(id, 10)+"/why")
}

// Pools reads all pools.
func (c *Client) Pools(ctx context.Context) (*Pools, error) { return get[Pools](ctx, c, "/v1/pools") }

// Pool reads one.
func (c *Client) Pool(ctx context.Context, id string) (*PoolDetail, error) {
	return get[PoolDetail](ctx, c, "/v1/pools/"+url.PathEscape(id))
}

// Status reads the node's account of itself. It is never waited for.
func (c *Client) Status(ctx context.Context) (*Status, error) {
	var s Status
	_, err := c.do(ctx, http.MethodGet, "/v1/status", nil, &s)
	return &s, err
}

// Sessions reads the signing sessions the node takes part in now.
func (c *Client) Sessions(ctx context.Context) (*Sessions, error) {
	return get[Sessions](ctx, c, "/v1/sessions")
}

// Request reads what became of a request of an account.
func (c *Client) Request(ctx context.Context, id, account string, wait time.Duration) (*Request, error) {
	q := url.Values{}
	if account != "" {
		q.Set("account", account)
	}
	if wait > 0 {
		q.Set("wait", wait.String())
	}
	var r Request
	path := "/v1/requests/" + url.PathEscape(id)
	if len(q) > 0 {
		path += "?" + q.Encode()
	}
	_, err := c.do(ctx, http.MethodGet, path, nil, &r)
	if err == nil && r.succeeded() {
		c.payments.answer(ctx, id, nil)
	}
	return &r, err
}

func get[T any](ctx context.Context, c *Client, path string) (*T, error) {
	out := new(T)
	if err := c.Get(ctx, path, nil, out); err != nil {
		return nil, err
	}
	return out, nil
}

// getPage reads one page of a list. An empty cursor selects the first page.
func getPage[T any](ctx context.Context, c *Client, path, cursor string, limit int) (*T, error) {
	q := url.Values{"limit": {strconv.Itoa(limit)}}
	if cursor != "" {
		q.Set("cursor", cursor)
	}
	out := new(T)
	if err := c.Get(ctx, path, q, out); err != nil {
		return nil, err
	}
	return out, nil
}

// WaitOutflow asks until done says so, or the context ends.
func (c *Client) WaitOutflow(ctx context.Context, id uint64, every time.Duration, done func(*OutflowDetail) bool) (*OutflowDetail, error) {
	for {
		o, err := c.Outflow(ctx, id)
		switch {
		case err == nil && done(o):
			return o, nil
		case err != nil && !retryable(err):
			return nil, err
		}
		if err := sleep(ctx, every); err != nil {
			return o, fmt.Errorf("wait for payout %d: %w", id, err)
		}
	}
}

// Settled reports whether nothing more will happen to o by itself.
func Settled(o *OutflowDetail) bool {
	return o.Paid || o.State == "PAID" || o.State == "REFUNDED" || o.State == "HOLD"
}

// retryable: the same call may be made again. What is no problem document is
// the network's.
func retryable(err error) bool {
	if p, ok := errors.AsType[*Problem](err); ok {
		return p.Retryable
	}
	var u *url.Error
	return errors.As(err, &u) && !errors.Is(err, context.Canceled) && !errors.Is(err, context.DeadlineExceeded)
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// decodeProblem returns the problem in an unsuccessful response, or nil if the body is not a node's. Nodes always
// send the field retryable. An error without it comes from a proxy, which may have forwarded the call.
func decodeProblem(status int, body []byte) *Problem {
	var p Problem
	var optional struct {
		Retryable *bool `json:"retryable"`
	}
	if bounded.JSON(body, &p) != nil || bounded.JSON(body, &optional) != nil || p.Code == "" || optional.Retryable == nil {
		return nil
	}
	p.Status = status
	return &p
}
