package api_test

import (
	"bufio"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"runtime"
	"testing"
	"time"

	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/internal/admission"
)

// Idle connections of one address lock out nobody, not even that address. A connection with a call in progress is not
// closed for a new one.
func TestIdleConnectionsShutNobodyOut(t *testing.T) {
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	c := apitest.NewWithKeys(t)
	srv := api.HTTPServer(api.New(c, api.Config{History: c.History()}), slog.New(slog.DiscardHandler))
	go func() { _ = srv.Serve(admission.Bound(l)) }()
	defer srv.Close()

	dial := func(from string) net.Conn {
		t.Helper()
		d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
		conn, err := d.DialContext(t.Context(), "tcp4", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		_ = conn.SetDeadline(time.Now().Add(20 * time.Second)) // ends a failing test
		return conn
	}
	ask := func(conn net.Conn, path string) *http.Response {
		t.Helper()
		if _, err := conn.Write([]byte("GET " + path + " HTTP/1.1\r\nHost: localhost\r\n\r\n")); err != nil {
			t.Fatal(err)
		}
		r, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatalf("%s from %s: %v", path, conn.LocalAddr(), err)
		}
		return r
	}
	busy := dial("127.0.0.1")
	stream := ask(busy, "/v1/events?topics=markets")
	for range 1023 { // after a call the server waits a minute for the next
		ask(dial("127.0.0.1"), "/healthz")
	}
	sources := []string{"127.0.0.2", "127.0.0.1"}
	if runtime.GOOS != "linux" {
		sources = sources[1:] // Other systems have only one IPv4 loopback address.
	}
	for _, from := range sources {
		if r := ask(dial(from), "/readyz"); r.StatusCode != http.StatusOK {
			t.Errorf("from %s: %s", from, r.Status)
		}
	}
	if _, err := stream.Body.Read(make([]byte, 1)); err != nil {
		t.Errorf("a stream was closed for an idle connection: %v", err)
	}
}

// The IPv6 addresses of one customer share a connection limit, and a proxy that node.toml names has a larger one.
func TestSharesOfConnections(t *testing.T) {
	proxies, err := api.ParseProxies([]string{"10.0.0.0/8"})
	if err != nil {
		t.Fatal(err)
	}
	h := api.New(apitest.NewWithKeys(t), api.Config{Proxies: proxies})
	for name, x := range map[string]struct {
		from []string
		most int
	}{
		"a stranger":             {[]string{"192.0.2.1"}, 128},
		"two strangers":          {[]string{"192.0.2.1", "192.0.2.2"}, 256},
		"one customer of IPv6":   {[]string{"2001:db8::1", "2001:db8::2"}, 128},
		"a proxy":                {[]string{"10.1.2.3"}, 1000},
		"a user of this machine": {[]string{"127.0.0.1"}, 768},
	} {
		srv, open := api.HTTPServer(h, slog.New(slog.DiscardHandler)), 0
		for i := range 1000 {
			from := netip.MustParseAddr(x.from[i%len(x.from)])
			open++
			srv.ConnState(&fakeConn{from: net.TCPAddrFromAddrPort(netip.AddrPortFrom(from, 1)), open: &open}, http.StateNew)
		}
		if open != x.most {
			t.Errorf("%s holds %d connections, want %d", name, open, x.most)
		}
	}
}

type fakeConn struct {
	net.Conn
	from net.Addr
	open *int
}

func (c *fakeConn) RemoteAddr() net.Addr { return c.from }
func (c *fakeConn) Close() error         { *c.open--; return nil }
