package api_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/internal/admission"
)

// getFrom serves one GET from an address, with headers given as name and value in turn.
func getFrom(ctx context.Context, h http.Handler, w http.ResponseWriter, from, path string, headers ...string) {
	r := httptest.NewRequestWithContext(ctx, http.MethodGet, path, nil)
	r.RemoteAddr = net.JoinHostPort(from, "1000")
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	h.ServeHTTP(w, r)
}

// slowReader takes a successful answer only once end is closed.
type slowReader struct {
	*httptest.ResponseRecorder
	reading func()
	end     chan struct{}
}

func (w slowReader) Write(b []byte) (int, error) {
	if w.reading(); w.Code == http.StatusOK {
		<-w.end
	}
	return len(b), nil
}

// readSlowly begins a call whose answer is not read until the test ends, and returns its status.
func readSlowly(t *testing.T, h http.Handler, from, path string, headers ...string) int {
	status, end, done := make(chan int), make(chan struct{}), make(chan struct{})
	rec := httptest.NewRecorder()
	go func() {
		defer close(done)
		getFrom(t.Context(), h, slowReader{rec, sync.OnceFunc(func() { status <- rec.Code }), end}, from, path, headers...)
	}()
	t.Cleanup(func() {
		close(end)
		<-done
	})
	return <-status
}

// Guardians depend on ledger downloads.
func TestOneAddressDoesNotHoldAllPlacesForTheBooks(t *testing.T) {
	c := apitest.NewWithKeys(t)
	c.FoldRoot()
	for _, greedy := range [][2]string{{"192.0.2.1", "192.0.2.1"}, {"2001:db8::1", "2001:db8::2"}} {
		h := api.New(c, api.Config{History: c.History()})
		for i, want := range []int{http.StatusOK, http.StatusTooManyRequests} {
			if got := readSlowly(t, h, greedy[i], "/v1/books"); got != want {
				t.Fatalf("download %d, from %s: status %d, want %d", i+1, greedy[i], got, want)
			}
		}
		w := httptest.NewRecorder()
		if getFrom(t.Context(), h, w, "192.0.2.2", "/v1/books"); w.Code != http.StatusOK {
			t.Errorf("a guardian, while one other address reads: %d %s", w.Code, w.Body)
		}
	}
}

// All spellings of an export count against one share, and slow readers hold up no other call.
func TestExportsOfOneAddressAreLimited(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	account := "/v1/accounts/" + w.borrower()
	h := api.New(w.Cluster, api.Config{History: w.History()})
	exports := []string{account + "/history", account + "/statement", account + "/statement/", account + "%2Fhistory/"}
	for _, want := range []int{http.StatusOK, http.StatusTooManyRequests} {
		for _, path := range exports {
			if got := readSlowly(t, h, "192.0.2.1", path, "Accept", "text/csv"); got != want {
				t.Fatalf("%s: status %d, want %d", path, got, want)
			}
		}
	}
	for from, path := range map[string]string{"192.0.2.1": account + "/history", "192.0.2.2": account + "/statement"} {
		rec := httptest.NewRecorder()
		if getFrom(t.Context(), h, rec, from, path); rec.Code != http.StatusOK {
			t.Errorf("%s from %s: %d %s", path, from, rec.Code, rec.Body)
		}
	}
}

type countedEndpoint struct {
	*apitest.Cluster
	asked atomic.Int64
}

func (b *countedEndpoint) EstimateGas(ctx context.Context, ask ledger.GasAsk) (uint64, error) {
	b.asked.Add(1)
	return b.Cluster.EstimateGas(ctx, ask)
}

func TestQuotesAskTheEndpointWithinItsLimit(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	w.borrower()
	synctest.Test(t, func(t *testing.T) {
		b := &countedEndpoint{Cluster: w.Cluster}
		h := api.New(b, api.Config{History: w.History()})
		for i, want := range []int64{20, 40, 50, 50} { // 20 for each address, and 50 for all
			for range 200 {
				rec := httptest.NewRecorder()
				getFrom(t.Context(), h, rec, fmt.Sprint("192.0.2.", i+1), "/v1/pools/usdt.eth?amount=100000000&to="+payee)
				if rec.Code != http.StatusOK || !strings.Contains(rec.Body.String(), `"suggestedMaxFee"`) {
					t.Fatalf("no fee is quoted: %d %s", rec.Code, rec.Body)
				}
			}
			if got := b.asked.Load(); got != want {
				t.Errorf("after %d addresses the endpoint was asked %d times, want %d", i+1, got, want)
			}
		}
	})
}

// Within its rate limit, one caller sends as many calls that do not end as the node has
// connections. The proxy opens a connection for each.
func TestOneCallerBehindAProxyLeavesConnectionsToOthers(t *testing.T) {
	const headers = " HTTP/1.1\r\nHost: node\r\nConnection: close\r\nX-Forwarded-For: 192.0.2.1\r\n"
	for name, call := range map[string]string{
		"long polls of a LogIndex": "GET /v1/assets?minIndex=999999999&wait=30s" + headers + "\r\n",
		"long polls of a request":  "GET /v1/requests/" + strings.Repeat("ab", 32) + "?wait=30s" + headers + "\r\n",
		"posts without their body": "POST /v1/requests" + headers + "Content-Length: 100\r\n\r\n",
		"preflights with a body":   "OPTIONS /v1/requests" + headers + "Content-Length: 100\r\n\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				proxies, err := api.ParseProxies([]string{"127.0.0.1"})
				if err != nil {
					t.Fatal(err)
				}
				c, l := apitest.NewWithKeys(t), &proxyListener{conns: make(chan net.Conn, 2048), closed: make(chan struct{})}
				srv := api.HTTPServer(api.New(c, api.Config{History: c.History(), Proxies: proxies}), slog.New(slog.DiscardHandler))
				go func() { _ = srv.Serve(admission.Bound(l)) }()
				defer srv.Close()
				began, most := time.Now(), int64(0)
				for i := range 1024 {
					time.Sleep(time.Until(began.Add(time.Duration(i-180) * time.Second / 48)))
					l.send(call)
					synctest.Wait()
					most = max(most, l.open.Load())
				}
				if most > 128 {
					t.Errorf("one caller held %d connections, want at most 128", most)
				}
				answer := l.send("GET /readyz HTTP/1.1\r\nHost: node\r\nConnection: close\r\nX-Forwarded-For: 192.0.2.2\r\n\r\n")
				synctest.Wait()
				if len(answer) == 0 || !strings.HasPrefix(<-answer, "HTTP/1.1 200") {
					t.Error("another caller gets no answer")
				}
			})
		})
	}
}

// proxyListener has connections in memory that come from 127.0.0.1.
type proxyListener struct {
	conns  chan net.Conn
	closed chan struct{}
	open   atomic.Int64
}

type proxyConn struct{ net.Conn }

func (proxyConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1000} }

func (l *proxyListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *proxyListener) Close() error   { close(l.closed); return nil }
func (l *proxyListener) Addr() net.Addr { return proxyConn{}.RemoteAddr() }

// send makes a call on a new connection, and delivers the answer when the server has closed it.
func (l *proxyListener) send(call string) <-chan string {
	ours, theirs := net.Pipe()
	answer := make(chan string, 1)
	l.open.Add(1)
	l.conns <- proxyConn{theirs}
	go func() {
		defer l.open.Add(-1)
		_, _ = io.WriteString(ours, call) // A failure shows as an empty answer.
		b, _ := io.ReadAll(ours)
		answer <- string(b)
	}()
	return answer
}

// The library sets a deadline of five seconds for reading a body, which must not end a longer wait.
func TestAPostWaitsAsLongAsItAsks(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	text, err := w.client.Prepare(w.ctx, address.Command{Action: address.ActionOpenAccount, Signer: w.wallet.SignerETH().ID()})
	if err != nil {
		t.Fatal(err)
	}
	signed, err := w.client.Sign(w.wallet.SignerETH(), nil, text)
	if err != nil {
		t.Fatal(err)
	}
	body, err := json.Marshal(signed)
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		l := &proxyListener{conns: make(chan net.Conn, 1), closed: make(chan struct{})}
		srv := api.HTTPServer(api.New(leaderless{w.Cluster}, api.Config{}), slog.New(slog.DiscardHandler))
		go func() { _ = srv.Serve(l) }()
		defer srv.Close()
		began := time.Now()
		answer := <-l.send(fmt.Sprintf("POST /v1/requests?wait=20s HTTP/1.1\r\nHost: node\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s", len(body), body))
		if took := time.Since(began); took != 20*time.Second || !strings.HasPrefix(answer, "HTTP/1.1 202") {
			t.Errorf("after %s: %s", took, answer)
		}
		time.Sleep(time.Minute) // The submission continues without its caller.
	})
}

// leaderless never orders a command.
type leaderless struct{ *apitest.Cluster }

func (leaderless) Submit(ctx context.Context, _ []byte) (api.Outcome, error) {
	<-ctx.Done()
	return api.Outcome{}, ctx.Err()
}

// A proxy that does not buffer answers cannot reuse a connection before its client has read the
// answer. For the node that call has ended as soon as the kernel took the bytes, so it counts
// against nobody, and the proxy opens another connection for the caller's next call.
func TestIdleConnectionsOfAProxyShutNobodyOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		proxies, err := api.ParseProxies([]string{"127.0.0.1"})
		if err != nil {
			t.Fatal(err)
		}
		c, l := apitest.NewWithKeys(t), &proxyListener{conns: make(chan net.Conn, 2048), closed: make(chan struct{})}
		srv := api.HTTPServer(api.New(c, api.Config{History: c.History(), Proxies: proxies}), slog.New(slog.DiscardHandler))
		go func() { _ = srv.Serve(admission.Bound(l)) }()
		defer srv.Close()
		for range 1024 {
			time.Sleep(time.Second / 48) // within the rate limit
			l.send("GET /v1/assets HTTP/1.1\r\nHost: node\r\nX-Forwarded-For: 192.0.2.1\r\n\r\n")
		}
		synctest.Wait()
		answer := l.send("GET /readyz HTTP/1.1\r\nHost: node\r\nConnection: close\r\nX-Forwarded-For: 192.0.2.2\r\n\r\n")
		synctest.Wait()
		if len(answer) == 0 || !strings.HasPrefix(<-answer, "HTTP/1.1 200") {
			t.Error("another caller gets no answer")
		}
		time.Sleep(2 * time.Minute) // The remaining connections time out.
	})
}
