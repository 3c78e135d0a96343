package rollup

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"sync"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/rpc"
)

// Mode selects the kind of rollup. The values equal those of ledger.ChainParam.Kind.
type Mode string

// The modes of a proxy.
const (
	OP    Mode = "op"
	Nitro Mode = "nitro"
)

// Fees are the rollup's charges beside those for execution.
type Fees struct {
	// L1BaseFee and L1BlobBaseFee are Ethereum's prices in wei. In the mode OP they determine the L1 data fee.
	L1BaseFee, L1BlobBaseFee uint64
	// The operator fee in the mode OP is gas used × OperatorScalar × 100 + OperatorConstant wei.
	OperatorScalar   uint32
	OperatorConstant uint64
	// GasPerByte is the gas that each byte of a transaction costs in the mode Nitro.
	GasPerByte uint64
}

// DefaultFees make every component large enough to be noticed: a transfer costs about 10¹² wei extra in the mode OP,
// and about 12,000 gas extra in the mode Nitro.
func DefaultFees() Fees {
	return Fees{L1BaseFee: 20_000_000_007, L1BlobBaseFee: 5_000_000_003, OperatorScalar: 1_009, OperatorConstant: 70_000_001, GasPerByte: 101}
}

// Config describes a proxy. A limit of zero means no limit.
type Config struct {
	Mode Mode
	Node string // URL of the go-ethereum node, which must serve the eth namespace
	Fees Fees

	SafeLag, FinalLag uint64 // blocks by which the tags safe and finalized trail the latest block
	MaxLogRange       uint64 // blocks that one eth_getLogs may span
	StateBlocks       uint64 // blocks before the latest whose state can be read

	// FinalStep rounds the finalized height down to a multiple of it, unless it is zero. A real rollup's finality
	// advances in such jumps, with Ethereum's epochs.
	FinalStep uint64
}

// Outage is a failure of the rollup.
type Outage int

// The outages that [Proxy.SetOutage] simulates.
const (
	NoOutage Outage = iota
	// SequencerDown freezes the chain and rejects transactions. The missed blocks appear when it ends.
	SequencerDown
	// BatcherDown freezes only the tags safe and finalized.
	BatcherDown
	// EndpointDown answers every request with HTTP status 503.
	EndpointDown
)

// Usage counts the traffic of a proxy's clients. Each member of a batch is a call. Bytes are those of uncompressed bodies.
type Usage struct {
	Calls            int
	ByMethod         map[string]int
	Upload, Download int
}

// Proxy is an [http.Handler] that serves one request at a time. Its methods may be called concurrently.
type Proxy struct {
	server *rpc.Server
	node   *rpc.Client

	mu      sync.Mutex // guards the fields below, and is held for the whole of a request
	cfg     Config
	rules   rules
	chain   mirror
	fees    []feePeriod // in order of height
	outage  Outage
	waiting map[common.Address]map[uint64]admitted // by sender and nonce
	usage   Usage
}

// feePeriod holds the fees of the blocks from a height on.
type feePeriod struct {
	from uint64
	Fees
}

// New reads the node's chain and returns a proxy for it.
func New(ctx context.Context, cfg Config) (*Proxy, error) {
	if cfg.Mode != OP && cfg.Mode != Nitro {
		return nil, fmt.Errorf("the rollup's mode is %q, but must be %s or %s", cfg.Mode, OP, Nitro)
	}
	node, err := rpc.DialContext(ctx, cfg.Node)
	if err != nil {
		return nil, fmt.Errorf("connect to the rollup's node: %w", err)
	}
	p := &Proxy{
		server: rpc.NewServer(), node: node, cfg: cfg, rules: opRules{}, chain: newMirror(), fees: []feePeriod{{0, cfg.Fees}},
		waiting: map[common.Address]map[uint64]admitted{}, usage: Usage{ByMethod: map[string]int{}},
	}
	if err := p.start(ctx); err != nil {
		p.Close()
		return nil, fmt.Errorf("start the rollup's proxy: %w", err)
	}
	return p, nil
}

func (p *Proxy) start(ctx context.Context) error {
	var id hexutil.Big
	if err := p.node.CallContext(ctx, &id, "eth_chainId"); err != nil {
		return err
	}
	if p.cfg.Mode == Nitro {
		p.rules = nitroRules{chainID: id.ToInt()}
	}
	if err := p.server.RegisterName("eth", &methods{p}); err != nil {
		return err
	}
	return p.follow(ctx)
}

// Close releases the connection to the node.
func (p *Proxy) Close() {
	p.server.Stop()
	p.node.Close()
}

// maxRequest is go-ethereum's limit for a request's body.
const maxRequest = 5 << 20

func (p *Proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxRequest))
	if err != nil {
		http.Error(w, err.Error(), http.StatusRequestEntityTooLarge)
		return
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	p.mu.Lock()
	defer p.mu.Unlock()
	p.count(body)
	if p.outage == EndpointDown {
		http.Error(w, "the endpoint is unavailable", http.StatusServiceUnavailable)
	} else if err := p.follow(r.Context()); err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
	} else {
		p.server.ServeHTTP(countingWriter{w, &p.usage.Download}, r)
	}
}

func (p *Proxy) count(body []byte) {
	calls := make([]struct{ Method string }, 1)
	if json.Unmarshal(body, &calls[0]) != nil && json.Unmarshal(body, &calls) != nil {
		calls = nil // The server rejects the request.
	}
	p.usage.Upload += len(body)
	p.usage.Calls += len(calls)
	for _, c := range calls {
		p.usage.ByMethod[c.Method]++
	}
}

type countingWriter struct {
	http.ResponseWriter
	total *int
}

func (w countingWriter) Write(b []byte) (int, error) {
	*w.total += len(b)
	return w.ResponseWriter.Write(b)
}

// TakeUsage returns the traffic since its previous call.
func (p *Proxy) TakeUsage() Usage {
	p.mu.Lock()
	defer p.mu.Unlock()
	u := p.usage
	p.usage = Usage{ByMethod: map[string]int{}}
	return u
}

// change applies a setting after the blocks that the node has at this moment.
func (p *Proxy) change(ctx context.Context, apply func()) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.follow(ctx); err != nil {
		return err
	}
	apply()
	return nil
}

// SetOutage begins an outage, or ends it with [NoOutage].
func (p *Proxy) SetOutage(ctx context.Context, o Outage) error {
	return p.change(ctx, func() { p.outage = o })
}

// SetLags changes [Config.SafeLag] and [Config.FinalLag]. A longer lag makes a tag wait, and never moves it back.
func (p *Proxy) SetLags(ctx context.Context, safe, final uint64) error {
	return p.change(ctx, func() { p.cfg.SafeLag, p.cfg.FinalLag = safe, final })
}

// SetFees changes the fees from the next block on. The change is not stored, so a new proxy would show other blocks.
func (p *Proxy) SetFees(ctx context.Context, f Fees) error {
	return p.change(ctx, func() { p.fees = append(p.fees, feePeriod{p.chain.head() + 1, f}) })
}

func (p *Proxy) feesAt(height uint64) Fees {
	i := len(p.fees) - 1
	for p.fees[i].from > height {
		i--
	}
	return p.fees[i].Fees
}

// object is a JSON object of the node, of which the proxy changes some fields and passes on the others.
type object map[string]any

func (o object) with(fields object) object {
	maps.Copy(o, fields)
	return o
}
