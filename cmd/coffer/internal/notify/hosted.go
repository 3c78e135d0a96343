package notify

import (
	"cmp"
	"context"
	"crypto/cipher"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/coffer-network/coffer/node/api/client"
	"golang.org/x/time/rate"
)

const (
	// RemoteCapacity is the number of accounts that fit into a node's limits for one caller. It takes 15
	// of the 16 streams, which leaves one for reconnecting.
	RemoteCapacity = 15 * MaxAccounts
	// MaxCapacity applies to nodes on the same machine, which do not limit the caller.
	MaxCapacity = 50 * MaxAccounts
	// readsPerInterval makes 40 requests a second for RemoteCapacity. Lookups and reconnections share
	// the other 10 that a node allows.
	readsPerInterval = 600
	// watchClosedFor is how long a closed account keeps its subscribers. A deposit that is still confirming can
	// reinstate its debt or back a new loan, and the reversal of a repayment restores the debt.
	watchClosedFor = 7 * 24 * time.Hour
)

// HostConfig describes a notifier to which anybody can subscribe.
type HostConfig struct {
	Nodes     []*client.Client
	Senders   []Destination // from ParseSenders
	Dir       string        // holds the state
	URL       string        // the notifier's public base URL, without a trailing slash
	AppURL    string        // the same for the web app
	Capacity  int           // in accounts
	ProxyHops int           // the number of reverse proxies that append to X-Forwarded-For
	// Failed is called for every error, never concurrently. No error contains a subscriber's address.
	Failed func(error)

	interval, watchClosed time.Duration // replace pollEvery and watchClosedFor in tests
}

// host runs one notifier for each group of accounts that fits into an event stream.
type host struct {
	HostConfig
	limits
	ctx      context.Context // Groups and subscriptions outlive the requests that start them.
	workers  sync.WaitGroup
	names    []string                 // of the nodes
	reads    map[string]*rate.Limiter // by node
	channels map[string]*channel      // by URL scheme
	tokens   cipher.AEAD
	bot      botStatus

	mu     sync.Mutex // serializes new subscriptions, and is taken before a group's lock
	groups []*group
}

// Serve hosts the notifier on l until the context ends.
func Serve(ctx context.Context, l net.Listener, c HostConfig) error {
	defer l.Close()
	lock, err := lockDirectory(c.Dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	ctx, cancel := context.WithCancel(ctx)
	h := newHost(ctx, c)
	defer h.workers.Wait()
	defer cancel()
	if err := h.start(); err != nil {
		return err
	}
	server := &http.Server{
		Handler: http.MaxBytesHandler(h.routes(), maxRequestBytes), MaxHeaderBytes: maxRequestBytes,
		ReadTimeout: requestTimeout, WriteTimeout: 2 * sendTimeout,
		BaseContext: func(net.Listener) context.Context { return ctx },
		ErrorLog:    log.New(io.Discard, "", 0), // It would name the callers.
	}
	h.workers.Go(func() {
		<-ctx.Done()
		_ = server.Shutdown(context.WithoutCancel(ctx)) // The timeouts above bound the wait.
	})
	if err := server.Serve(l); ctx.Err() == nil {
		return fmt.Errorf("serve subscriptions: %w", err)
	}
	return nil
}

func lockDirectory(path string) (*os.File, error) {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, fmt.Errorf("create the state directory: %w", err)
	}
	dir, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("open the state directory: %w", err)
	}
	if err := syscall.Flock(int(dir.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		dir.Close()
		return nil, fmt.Errorf("lock %s, which another notifier may be using: %w", path, err)
	}
	return dir, nil
}

func newHost(ctx context.Context, c HostConfig) *host {
	c.interval, c.watchClosed = cmp.Or(c.interval, pollEvery), cmp.Or(c.watchClosed, watchClosedFor)
	h := &host{
		HostConfig: c, limits: newLimits(), ctx: ctx, names: nodeNames(c.Nodes),
		reads: map[string]*rate.Limiter{}, channels: map[string]*channel{},
	}
	var reporting sync.Mutex
	h.Failed = func(err error) {
		reporting.Lock()
		defer reporting.Unlock()
		c.Failed(err)
	}
	reads := readsPerInterval * max(1, float64(c.Capacity)/RemoteCapacity)
	for _, name := range h.names {
		h.reads[name] = rate.NewLimiter(rate.Limit(reads/c.interval.Seconds()), MaxAccounts)
	}
	for _, sender := range c.Senders {
		h.channels[sender.url.Scheme] = newChannel(sender)
	}
	return h
}

// start resumes the stored groups. There is always one, so that the health check covers the nodes.
func (h *host) start() (err error) {
	if h.tokens, err = loadTokenKey(h.Dir); err != nil {
		return err
	}
	last := 0
	for i := range MaxCapacity / MaxAccounts {
		if _, err := os.Stat(h.groupFile(i)); err == nil {
			last = i
		}
	}
	for range last + 1 {
		if _, err := h.addGroup(); err != nil {
			return err
		}
	}
	if c := h.channels[byTelegram]; c != nil {
		h.workers.Go(func() { h.runBot(c) })
	}
	return nil
}

// eachGroup calls visit with the group's lock. The caller holds the host's lock.
func (h *host) eachGroup(visit func(*group)) {
	for _, g := range h.groups {
		g.mu.Lock()
		visit(g)
		g.mu.Unlock()
	}
}
