package guardian

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/internal/admission"
	"github.com/coffer-network/coffer/node/internal/logarchive"
	"github.com/coffer-network/coffer/web"
)

// Watch calls Look until ctx ends, passes each result to tell, and pauses for the duration every between calls. Unless
// l is nil, it also serves what depositors need once the cluster is gone: the guardian's snapshot, and a route that
// accepts claims. It serves the log and the archive to other guardians too. No request waits for a look.
func (g *Guardian) Watch(ctx context.Context, every time.Duration, l net.Listener, tell func(Report, error)) error {
	g.every = every
	if l != nil {
		s := &http.Server{
			Handler: g.handler(), ReadTimeout: 10 * time.Second, WriteTimeout: booksWithin, MaxHeaderBytes: 8 << 10,
			ConnState: admission.ShareConnections(localProxy),
		}
		stopped := make(chan error, 1)
		go func() { stopped <- s.Serve(admission.Bound(l)) }()
		defer func() {
			_ = s.Close() // This cuts off downloads that are in progress.
			<-stopped
		}()
	}
	for {
		r, err := g.Look(ctx)
		if ctx.Err() != nil {
			return nil
		}
		tell(r, err)
		select {
		case <-time.After(every): // Even after a long look, other commands must get the directory.
		case <-ctx.Done():
			return nil
		}
	}
}

// maxRequest limits the size of a depositor's request, whose text has at most 1 KiB.
const maxRequest = 8 << 10

// localProxy is trusted to name its callers. This adds no risk, because local callers have no limits anyway.
var localProxy = admission.Proxies{netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("::1/128")}

// The admission classes. Requests run one at a time, which is their total share of the processors.
var (
	classPage    = &admission.Class{Name: "pages"}
	classRequest = &admission.Class{Name: "requests", PerCaller: 16, Total: 256}
	classBooks   = &admission.Class{
		Name: "snapshot downloads", PerCaller: 4, Total: 64, Queues: true, Lasts: booksWithin, WriteWait: 30 * time.Second,
	}
)

// claimDesk answers depositors. It has its own copy of the states, because a look changes those of
// the guardian, and silent servers can make a look last for many minutes.
type claimDesk struct {
	mu   sync.Mutex               // held for one request, which may read and replace a file in redeemDir
	view atomic.Pointer[Guardian] // has only the directory and frozen states

	index func() (ClaimIndex, error) // only in a view; computed at the first request for its snapshot
}

// publish gives the desk the guardian's present states. Only the goroutine that looks may call it.
func (g *Guardian) publish() {
	view := &Guardian{dir: g.dir}
	if g.books != nil {
		view.books = g.books.Frozen()
		books := view.books
		view.cert, view.desk.index = g.cert, sync.OnceValues(func() (ClaimIndex, error) { return IndexClaims(books) })
		if last := g.desk.view.Load(); last != nil && last.books != nil && last.cert.Approval.Root == g.cert.Approval.Root {
			view.desk.index = last.desk.index
		}
	}
	g.desk.view.Store(view)
}

func (g *Guardian) handler() http.Handler {
	g.publish()
	gate := admission.NewGate(localProxy, func(w http.ResponseWriter, r *admission.Refusal) {
		w.Header().Set("Retry-After", strconv.Itoa(int(r.After.Seconds())))
		http.Error(w, r.Error(), r.Status())
	})
	mux := http.NewServeMux()
	route := func(pattern string, class *admission.Class, h http.HandlerFunc) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) { gate.Serve(class, h, w, r) })
	}
	route("GET /v1/books", classBooks, func(w http.ResponseWriter, r *http.Request) { http.ServeFile(w, r, g.at(booksFile)) })
	route("GET "+logarchive.Path, logarchive.Class, func(w http.ResponseWriter, r *http.Request) { g.log.Load().ServeHTTP(w, r) })
	route("GET "+segmentPath+"{number}", logarchive.Class, g.serveSegment)
	for pattern, file := range web.ClaimRoutes() {
		route(pattern, classPage, file.ServeHTTP)
	}
	route("GET /claims", classRequest, func(w http.ResponseWriter, r *http.Request) {
		skip, _ := strconv.Atoi(r.FormValue("skip")) // The default is 0.
		list, err := atDesk(r.Context(), &g.desk, func(view *Guardian) (claimList, error) { return view.listClaims(r.FormValue("wallet"), skip) })
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(list) // A write fails only if the client has disconnected.
	})
	route("GET /text", classRequest, func(w http.ResponseWriter, r *http.Request) {
		text, err := atDesk(r.Context(), &g.desk, func(view *Guardian) (string, error) {
			return view.textFor(r.FormValue("wallet"), r.FormValue("account"), r.FormValue("to"))
		})
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		_, _ = io.WriteString(w, text)
	})
	route("POST /redeem", classRequest, func(w http.ResponseWriter, r *http.Request) {
		var in ledger.Intent
		if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxRequest)).Decode(&in); err != nil {
			http.Error(w, "the body must be a signed request in JSON", http.StatusBadRequest)
			return
		}
		p, err := atDesk(r.Context(), &g.desk, func(view *Guardian) (Payment, error) { return view.TakeRequest(view.detectScheme(in)) })
		if err != nil {
			http.Error(w, err.Error(), http.StatusUnprocessableEntity)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(p) // The request is stored even if the client has disconnected.
	})
	return gate.Handler(mux)
}

// atDesk runs f with the desk's lock. The answer is written afterwards, so that a slow reader cannot
// hold up other depositors.
func atDesk[T any](ctx context.Context, d *claimDesk, f func(view *Guardian) (T, error)) (T, error) {
	admission.Lock(ctx, &d.mu)
	defer d.mu.Unlock()
	return f(d.view.Load())
}

// detectScheme returns a claim with the scheme under which the snapshot accepts it. If there is none, TakeRequest
// reports why.
func (g *Guardian) detectScheme(in ledger.Intent) ledger.Intent {
	if g.books == nil {
		return in
	}
	r, err := g.books.Read(in.Text)
	if err != nil {
		return in
	}
	s := typed.Signed{Scheme: typed.Scheme(in.Scheme), Signer: r.Signer, Text: in.Text, Signature: in.Signature, Extras: in.Extras}
	if g.books.TakesScheme(address.SchemeEIP712, r.Signer.Namespace) {
		s.Typed, _ = r.Message(address.SchemeEIP712, r.Signer)
	}
	candidates := s.Candidates()
	for i, c := range candidates {
		in.Scheme, in.Signature, in.Extras = c.Scheme, c.Signature, c.Extras
		if i == len(candidates)-1 { // TakeRequest verifies it anyway.
			break
		}
		if _, _, err := g.books.Redeems(in); err == nil {
			break
		}
	}
	return in
}

// textFor is Text for a wallet and an address as a user typed them. The default account is the wallet's first claim.
func (g *Guardian) textFor(wallet string, id ledger.AccountID, to string) (string, error) {
	list, err := g.listClaims(wallet, 0)
	if list.wallet.Address == "" { // A snapshot that cannot be valued still has messages.
		return "", cmp.Or(err, errors.New("wallet: the address is missing"))
	}
	if id == "" && len(list.Claims) > 0 {
		id = list.Claims[0].Account
	}
	bitcoin, _ := g.books.Chain(ledger.Bitcoin)
	payee, err := typed.Address(to, bitcoin.CAIP2)
	if err != nil {
		return "", fmt.Errorf("payout address: %w", err)
	}
	return Text(g.books, list.wallet, id, payee.Address)
}

// Books downloads the snapshot that a guardian or a node serves, and checks that a quorum of members has
// certified it. That suffices to write a request, which the guardian checks against its own snapshot.
func Books(ctx context.Context, url string, genesis ledger.Hash) (*ledger.State, error) {
	g := &Guardian{Settings: Settings{Genesis: genesis, Nodes: []string{url}}, http: &http.Client{}, wait: othersWithin}
	s, err := g.newest(ctx)
	if s.state == nil {
		return nil, errors.Join(errors.New("could not download a snapshot from the guardian"), err)
	}
	return s.state, nil
}

// Signer is a wallet that controls an account.
type Signer interface {
	ID() address.CAIP10
	Scheme() string
	Sign(text string) (string, error)
}

// requestYears is the validity of a request. The message format requires an expiry, although a claim has none.
const requestYears = 10

// Text returns the message that a wallet signs to have an account's claim paid to a Bitcoin address. An empty
// id means the account to which the wallet is linked, or else the one that it opened.
func Text(books *ledger.State, by address.CAIP10, id ledger.AccountID, to string) (string, error) {
	if id == "" {
		id, _ = books.Linked.Get(by.String())
	}
	if id == "" {
		own := address.AccountID(books.ClusterName(), by)
		id = hex.EncodeToString(own[:])
	}
	account, err := hex.DecodeString(id)
	if err != nil || len(account) != 16 {
		return "", fmt.Errorf("account %.80q: expected 32 hex digits", id)
	}
	payee, err := payable(books, to)
	if err != nil {
		return "", err
	}
	return books.Grammar().Render(&address.Command{
		Action: address.ActionRedeem, To: payee, Account: [16]byte(account), Signer: by, Cluster: books.ClusterName(),
		Expires: time.Now().AddDate(requestYears, 0, 0).Unix(),
	}), nil
}

// payable parses a Bitcoin address, and rejects one that no user controls.
func payable(books *ledger.State, to string) (address.CAIP10, error) {
	chain, _ := books.Chain(ledger.Bitcoin)
	payee, err := address.SplitCAIP10(chain.CAIP2 + ":" + to)
	if err != nil {
		return payee, err
	}
	if why := books.Uncontrolled(payee); why != "" {
		return payee, fmt.Errorf("coins sent to %s would be lost: it is %s", to, why)
	}
	return payee, nil
}

// Request builds the message that Text returns and has the wallet sign it.
func Request(books *ledger.State, by Signer, id ledger.AccountID, to string) (in ledger.Intent, err error) {
	if in.Text, err = Text(books, by.ID(), id, to); err != nil {
		return in, err
	}
	in.Scheme = by.Scheme()
	if k, ok := by.(interface{ PublicKeyDER() []byte }); ok { // an Internet Computer wallet
		in.Extras.PublicKeyDER = k.PublicKeyDER()
	}
	in.Signature, err = by.Sign(in.Text)
	return in, err
}

// Ask submits a signed request to the guardian at url.
func Ask(ctx context.Context, url string, in ledger.Intent) (p Payment, err error) {
	defer bounded.Contain(&err)
	body, err := json.Marshal(in)
	if err != nil {
		return p, err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, url+"/redeem", bytes.NewReader(body))
	if err != nil {
		return p, err
	}
	a, err := http.DefaultClient.Do(r)
	if err != nil {
		return p, err
	}
	defer a.Body.Close()
	b, err := io.ReadAll(io.LimitReader(a.Body, maxRequest))
	if err == nil && a.StatusCode != http.StatusOK {
		return p, errors.New(string(b))
	}
	err = cmp.Or(err, json.Unmarshal(b, &p))
	return p, err
}
