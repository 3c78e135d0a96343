package bench

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/testnet"
	"github.com/coffer-network/coffer/testnet/host"
	"github.com/ethereum/go-ethereum/common"
	"golang.org/x/sync/errgroup"
)

// LimitBench measures what one client notices while another uses everything that the API's limits allow.
type LimitBench struct {
	Dir      string        // of a running testnet; if empty, Run starts one with four nodes
	Duration time.Duration // of each of the two measurements, at least
	Self     string        // the coffer binary
	Progress host.Progress
	Log      *slog.Logger
}

// LimitFigures holds the ordinary client's latencies, alone and beside the greedy client.
type LimitFigures struct {
	Alone  Latencies `json:"alone"`
	Beside Latencies `json:"beside"`

	GreedyAdmitted int64 `json:"greedy_admitted"` // calls, at all nodes together
	GreedyRefused  int64 `json:"greedy_refused"`
	Nodes          int   `json:"nodes"`
	Cores          int   `json:"cores"`
}

// Latencies holds the results of one measurement.
type Latencies struct {
	Reads    Latency `json:"reads"`
	Requests Latency `json:"requests"` // from posting a signed request until it is applied
	Payouts  Latency `json:"payouts"`  // from an accepted withdrawal until the chain has its transaction
}

// Latency summarises the durations of one kind of call.
type Latency struct {
	Count  int     `json:"count"`
	Median float64 `json:"median_ms"`
	Max    float64 `json:"max_ms"`
}

const (
	// Callers on loopback have no limits, so the two clients identify themselves with X-Forwarded-For, as a proxy
	// would. Nothing is sent to these addresses, which are reserved for documentation.
	greedyAddress, ordinaryAddress = "192.0.2.1", "192.0.2.2"

	usdtPool = "usdt.eth"

	limitBenchTimeout = 5 * time.Minute
	payoutWithin      = time.Minute
	// historyRecords is the length of the account history that the greedy client exports.
	historyRecords = 1000
	// greedyHeadStart lets the greedy client fill its shares before the measurement begins.
	greedyHeadStart = 2 * time.Second
)

// Run fails if a call of the ordinary client is rejected, or if one of its payouts is not signed.
func (b LimitBench) Run(ctx context.Context) (f LimitFigures, err error) {
	if b.Duration < time.Second || b.Duration > time.Minute {
		return f, fmt.Errorf("duration %s: want 1s to 1m", b.Duration)
	}
	if b.Dir == "" {
		dir, err := os.MkdirTemp("", "coffer-bench-")
		if err != nil {
			return f, err
		}
		defer os.RemoveAll(dir)
		b.Dir = filepath.Join(dir, "net")
		net, err := testnet.Start(ctx, testnet.Options{Dir: b.Dir, N: 4, M: 3, F: 1, Chains: twoChains, Self: b.Self, Progress: b.Progress, Log: b.Log})
		if err != nil {
			return f, err
		}
		defer net.Stop()
	}
	ctx, cancel := context.WithTimeout(ctx, limitBenchTimeout)
	defer cancel()
	return b.measure(ctx)
}

func (b LimitBench) measure(ctx context.Context) (f LimitFigures, err error) {
	apis, err := testnet.APIs(b.Dir)
	if err != nil {
		return f, err
	}
	f.Nodes, f.Cores = len(apis), runtime.NumCPU()
	g := newGreedyClient(apis)
	defer g.http.CloseIdleConnections()
	if err := g.checkLimited(ctx); err != nil {
		return f, err
	}
	task := b.Progress.Begin("Preparing a deposit and an account history", host.Size{Expected: 30 * time.Second})
	o, err := b.prepare(ctx, apis[0], g)
	task.End(err)
	if err != nil {
		return f, err
	}
	defer o.proxy.Close()

	task = b.Progress.Begin("Measuring one client alone, then beside a greedy client", host.Size{Expected: 2*b.Duration + greedyHeadStart})
	defer func() { task.End(err) }()
	if f.Alone, err = o.measure(ctx, b.Duration); err != nil {
		return f, fmt.Errorf("the ordinary client alone: %w", err)
	}
	stop := g.start(ctx)
	time.Sleep(greedyHeadStart)
	f.Beside, err = o.measure(ctx, b.Duration)
	stop()
	if err != nil {
		return f, fmt.Errorf("the ordinary client beside the greedy one: %w", err)
	}
	if f.GreedyAdmitted, f.GreedyRefused = g.admitted.Load(), g.refused.Load(); f.GreedyAdmitted == 0 || f.GreedyRefused == 0 {
		return f, fmt.Errorf("the greedy client did not reach its limits: %d calls were admitted and %d refused", f.GreedyAdmitted, f.GreedyRefused)
	}
	return f, nil
}

// ordinaryClient calls one node through a reverse proxy.
type ordinaryClient struct {
	proxy   *httptest.Server
	refused chan error // the first call that failed; the Go client would retry it unnoticed
	lender  *benchUser // withdraws
	asker   *benchUser // posts other requests
	rules   *address.Grammar
	cluster string
}

// prepare opens the accounts, supplies USDT for the payouts, and gives the greedy client's account a history.
func (b LimitBench) prepare(ctx context.Context, api string, g *greedyClient) (*ordinaryClient, error) {
	direct, err := client.New(api, nil)
	if err != nil {
		return nil, err
	}
	cluster, err := direct.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	pin, err := client.NewPin(cluster)
	if err != nil {
		return nil, err
	}
	if direct, err = client.New(api, pin); err != nil {
		return nil, err
	}
	o := &ordinaryClient{refused: make(chan error, 1), cluster: cluster.Cluster}
	if o.rules, err = direct.Grammar(ctx); err != nil {
		return nil, err
	}
	var greedy *benchUser
	for _, u := range []**benchUser{&o.lender, &o.asker, &greedy} {
		if *u, err = openBenchUser(ctx, direct, pin, o.cluster); err != nil {
			return nil, fmt.Errorf("open account: %w", err)
		}
	}
	work, workCtx := errgroup.WithContext(ctx)
	work.Go(func() error { return b.supply(workCtx, o.lender) })
	work.Go(func() (err error) {
		g.account = accountHex(greedy.account)
		for range historyRecords {
			if err := greedy.submit(workCtx, o.rules, o.cluster); err != nil {
				return fmt.Errorf("make a history: %w", err)
			}
		}
		if g.forged, err = greedy.next(o.rules, o.cluster); err != nil {
			return err
		}
		other, err := greedy.next(o.rules, o.cluster)
		g.forged.Signature = other.Signature
		return err
	})
	if err := work.Wait(); err != nil {
		return nil, err
	}
	return o, o.connect(api, pin)
}

func openBenchUser(ctx context.Context, api *client.Client, pin *client.Pin, cluster string) (*benchUser, error) {
	w, err := client.NewWallet(pin)
	if err != nil {
		return nil, err
	}
	signer := w.SignerETH()
	_, err = api.Open(ctx, signer)
	return &benchUser{api: api, signer: signer, account: address.AccountID(cluster, signer.ID()), nonce: 1}, err
}

// supply deposits 60,000 USDT and waits until it is credited.
func (b LimitBench) supply(ctx context.Context, u *benchUser) error {
	asset, err := u.api.AssetNamed(ctx, usdtPool)
	if err != nil {
		return err
	}
	err = host.Poll(ctx, func() (bool, error) {
		at, err := u.api.DepositAddress(ctx, accountHex(u.account), asset, client.Supply)
		if err == nil {
			err = faucet(ctx, b.Dir, "USDT", at.Pay(), "60000")
		} else if errors.Is(err, client.ErrNoAddress) || errors.Is(err, client.ErrKeysUnconfirmed) {
			return false, nil // New keys were activated a moment ago.
		}
		return true, err
	})
	if err != nil {
		return err
	}
	supplied := func(p client.Position) bool { return p.Pool == usdtPool && p.Collateral != "0" }
	return host.Poll(ctx, func() (bool, error) {
		a, err := u.api.Account(ctx, accountHex(u.account))
		return err == nil && slices.ContainsFunc(a.Health.Positions, supplied), nil
	})
}

// connect moves the client's accounts behind a proxy that names them as ordinaryAddress.
func (o *ordinaryClient) connect(api string, pin *client.Pin) error {
	target, err := url.Parse(api)
	if err != nil {
		return err
	}
	o.proxy = httptest.NewServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(target)
			r.Out.Header.Set("X-Forwarded-For", ordinaryAddress)
		},
		ModifyResponse: func(r *http.Response) error {
			if r.StatusCode == http.StatusTooManyRequests || r.StatusCode >= http.StatusInternalServerError {
				return errors.New(r.Status)
			}
			return nil
		},
		ErrorHandler: func(w http.ResponseWriter, r *http.Request, err error) {
			select {
			case o.refused <- fmt.Errorf("%s %s: %w", r.Method, r.URL.Path, err):
			default:
			}
			w.WriteHeader(http.StatusBadGateway)
		},
	})
	proxied, err := client.New(o.proxy.URL, pin)
	if err != nil {
		o.proxy.Close()
	}
	o.lender.api, o.asker.api = proxied, proxied
	return err
}

// measure reads ten times a second, posts a request every second, and withdraws continuously.
func (o *ordinaryClient) measure(ctx context.Context, d time.Duration) (l Latencies, err error) {
	account := "/v1/accounts/" + accountHex(o.lender.account)
	paths := []string{account, "/v1/pools", account + "/activities", "/v1/status", account + "/history", "/healthz"}
	end := time.Now().Add(d)
	work, ctx := errgroup.WithContext(ctx)
	repeat := func(into *Latency, pause time.Duration, call func(n int) (time.Duration, error)) {
		work.Go(func() error {
			var millis []float64
			for time.Now().Before(end) {
				took, err := call(len(millis))
				if err != nil {
					return err
				}
				millis = append(millis, float64(took.Microseconds())/1000)
				*into = Latency{Count: len(millis), Median: median(millis), Max: slices.Max(millis)}
				time.Sleep(pause)
			}
			return nil
		})
	}
	repeat(&l.Reads, 100*time.Millisecond, func(n int) (time.Duration, error) {
		return timed(func() error { return o.lender.api.Get(ctx, paths[n%len(paths)], nil, &struct{}{}) })
	})
	repeat(&l.Requests, time.Second, func(int) (time.Duration, error) {
		return timed(func() error { return o.asker.submit(ctx, o.rules, o.cluster) })
	})
	repeat(&l.Payouts, 0, func(int) (time.Duration, error) { return o.payout(ctx) })
	err = work.Wait()
	select {
	case err = <-o.refused:
	default:
	}
	return l, err
}

func timed(f func() error) (time.Duration, error) {
	began := time.Now()
	err := f()
	return time.Since(began), err
}

// payout withdraws 100 USDT, and returns the time from its acceptance until the chain has its signed transaction.
func (o *ordinaryClient) payout(ctx context.Context) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, payoutWithin)
	defer cancel()
	var to common.Address
	_, _ = rand.Read(to[:]) // It never fails.
	u := o.lender
	payout := client.Payout{Pool: usdtPool, Amount: "100000000", To: to.Hex()}
	text, err := u.api.PreparePayout(ctx, address.ActionWithdraw, u.signer.ID(), accountHex(u.account), payout)
	if err != nil {
		return 0, err
	}
	r, err := u.api.Submit(ctx, u.signer, text)
	if err != nil {
		return 0, err
	}
	return timed(func() error {
		_, err := u.api.WaitOutflow(ctx, r.Outflow, host.PollEvery, func(d *client.OutflowDetail) bool { return d.Paid || len(d.Local.Sent) > 0 })
		if err != nil {
			return fmt.Errorf("a payout was not signed: %w", err)
		}
		return nil
	})
}
