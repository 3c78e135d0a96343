package bench

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/testnet/host"
)

const (
	// greedyRate is 20% above the number of calls per second that a node allows one address.
	greedyRate = 60
	// greedyHolders exceeds the number of streams, and of long polls, that one address may hold open.
	greedyHolders = 36
	// greedySenders is the number of calls whose bodies never end. It leaves room for the other calls within an
	// address's limit of 128.
	greedySenders = 32
)

// greedyClient uses everything that the limits allow one address, at every node of a testnet.
type greedyClient struct {
	apis    []string
	http    *http.Client
	account string            // has a long history
	forged  client.Submission // a request of that account with the signature of another text

	admitted, refused atomic.Int64
}

func newGreedyClient(apis []string) *greedyClient {
	return &greedyClient{apis: apis, http: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 256}}}
}

func (g *greedyClient) do(ctx context.Context, method, url string, body io.Reader) (*http.Response, error) {
	r, err := http.NewRequestWithContext(ctx, method, url, body)
	if err != nil {
		return nil, err
	}
	r.Header.Set("X-Forwarded-For", greedyAddress)
	if strings.HasSuffix(url, "/history") {
		r.Header.Set("Accept", "text/csv")
	}
	return g.http.Do(r)
}

// checkLimited fails unless every node counts the client by its forwarded address.
func (g *greedyClient) checkLimited(ctx context.Context) error {
	for i, api := range g.apis {
		a, err := g.do(ctx, http.MethodGet, api+"/healthz", nil)
		if err != nil {
			return err
		}
		a.Body.Close()
		if a.Header.Get("RateLimit-Limit") == "" {
			return fmt.Errorf("%s applies no limits to this machine: add proxies = [%q] to its node.toml, and restart it", host.NodeName(i), host.LoopbackIP)
		}
	}
	return nil
}

// call makes one call and reads its answer. Only its effect on the node matters.
func (g *greedyClient) call(ctx context.Context, method, url string, body io.Reader) {
	a, err := g.do(ctx, method, url, body)
	if err != nil {
		return
	}
	defer a.Body.Close()
	if a.StatusCode == http.StatusTooManyRequests {
		g.refused.Add(1)
	} else {
		g.admitted.Add(1)
	}
	_, _ = io.Copy(io.Discard, a.Body)
}

// start starts the calls. stop cancels them and returns when all have ended.
func (g *greedyClient) start(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var all sync.WaitGroup
	for _, api := range g.apis {
		g.hold(ctx, &all, api)
		all.Go(func() { g.compute(ctx, &all, api) })
	}
	return func() {
		cancel()
		all.Wait()
	}
}

// hold keeps as many calls open as the node lets it.
func (g *greedyClient) hold(ctx context.Context, all *sync.WaitGroup, api string) {
	again := func(n int, call func()) {
		for range n {
			all.Go(func() {
				for ctx.Err() == nil {
					call()
					select {
					case <-ctx.Done():
					case <-time.After(5 * time.Second):
					}
				}
			})
		}
	}
	for _, path := range []string{"/v1/events?after=1&topics=markets,cluster,account:" + g.account, "/v1/assets?minIndex=999999999&wait=30s"} {
		again(greedyHolders, func() { g.call(ctx, http.MethodGet, api+path, nil) })
	}
	again(greedySenders, func() {
		body, sender := io.Pipe()
		ctx, cancel := context.WithTimeout(ctx, 10*time.Second) // A node waits no longer for a body.
		defer cancel()
		context.AfterFunc(ctx, func() { sender.CloseWithError(ctx.Err()) })
		g.call(ctx, http.MethodPost, api+"/v1/requests", body)
	})
}

// compute spends the rate limit on the calls that cost a node most.
func (g *greedyClient) compute(ctx context.Context, all *sync.WaitGroup, api string) {
	account := "/v1/accounts/" + g.account
	submission, _ := json.Marshal(g.forged) // Strings always encode.
	preview, _ := json.Marshal(client.PreviewRequest{Text: g.forged.Text})
	calls := []struct {
		method, path string
		body         []byte
	}{
		{http.MethodGet, account + "/statement", nil},
		{http.MethodGet, account + "/history", nil},
		{http.MethodHead, account + "/history", nil},
		{http.MethodGet, account + "/activities", nil},
		{http.MethodGet, account + "/proof", nil},
		{http.MethodGet, "/v1/books", nil},
		{http.MethodGet, "/v1/certificates/1", nil},
		{http.MethodGet, "/v1/pools/" + usdtPool + "?amount=100000000&to=0x71C7656EC7ab88b098defB751B7401B5f6d8976F", nil},
		{http.MethodGet, "/v1/search?q=0x" + strings.Repeat("ab", 32), nil},
		{http.MethodPost, "/v1/requests/preview", preview},
		{http.MethodPost, "/v1/requests", submission},
	}
	n := 0
	host.Every(ctx, time.Second/greedyRate, func() {
		c := calls[n%len(calls)]
		n++
		all.Go(func() { g.call(ctx, c.method, api+c.path, bytes.NewReader(c.body)) })
	})
}
