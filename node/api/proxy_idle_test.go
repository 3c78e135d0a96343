package api_test

import (
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
)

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
		go func() { _ = srv.Serve(api.Bound(l)) }()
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
