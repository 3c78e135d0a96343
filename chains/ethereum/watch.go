package ethereum

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/endpoint"
	"github.com/coffer-network/coffer/chains/internal/erc20"
	"github.com/coffer-network/coffer/chains/internal/follow"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

const (
	// stepBlocks bounds one step, chunkBlocks one request of whole blocks: as a rule
	// below the 25 MB at which geth cuts a batch's answer.
	stepBlocks  = 64
	chunkBlocks = 16
	// stepRequests is the budget after which a step starts no further chunk. A chunk takes two
	// requests, and more for the receipts of blocks with deposits.
	stepRequests = 100
	// maxLead is how many blocks an endpoint may be ahead of a view that it confirms: about six minutes.
	maxLead = 32

	// callTimeout is for a batch from a busy node on the same host.
	callTimeout = 30 * time.Second
	// maxAnswer limits the size of a response. It covers the receipts of a block of about 70 million gas.
	maxAnswer = 64 << 20
)

// Config is a member's own node and what the ledger lists on the chain.
type Config struct {
	Chain  ledger.ChainParam // CAIP-2 names the chain id
	Assets []ledger.AssetParam
	URL    string // HTTP

	User, Password string // may stand in URL instead
}

// Chain is Ethereum or a further EVM network. It implements chains.Chain.
type Chain struct {
	name    string
	param   ledger.ChainParam
	chainID uint64
	signer  types.Signer
	tokens  map[string]string // contract → asset id
	native  string            // asset id; empty: none is listed
	rpc     caller
	rollup  *rollup     // the follower on the kinds op and nitro; else nil
	known   atomic.Bool // the node is of this chain
	best    atomic.Uint64
	word    atomic.Pointer[word]
	rich    atomic.Pointer[rich]
	small   atomic.Pointer[map[string]chains.Seen] // by address, as each was met last
	last    atomic.Pointer[block]
	vaults  atomic.Pointer[[]string] // of the latest view

	freshness follow.Freshness

	progress follow.Progress
	index    *follow.Index
	payments payments
	longest  atomic.Int64 // the length of the longest list of logs that the endpoint has returned

	whole, events, state, pair lot // blocks, logs, balances, and the questions of word
	receipts                   lot // of single transactions
}

// New returns the adapter for a node reached by HTTP; it talks to nobody yet.
func New(cfg Config) (*Chain, error) {
	at, err := endpoint.New(endpoint.Address{URL: cfg.URL, User: cfg.User, Password: cfg.Password}, callTimeout)
	if err != nil {
		return nil, fmt.Errorf("ethereum: %w", err)
	}
	at.Client.Transport = limitedBody{at.Client.Transport}
	client, err := rpc.DialOptions(context.Background(), at.URL, rpc.WithHTTPClient(at.Client))
	if err != nil {
		return nil, fmt.Errorf("ethereum: %w", err)
	}
	reference, _ := strings.CutPrefix(cfg.Chain.CAIP2, address.NamespaceEthereum+":")
	id, err := strconv.ParseUint(reference, 10, 64)
	if err != nil || address.NamespaceEthereum+":"+strconv.FormatUint(id, 10) != cfg.Chain.CAIP2 {
		return nil, fmt.Errorf("ethereum: chain %.40q is not of namespace %s", cfg.Chain.CAIP2, address.NamespaceEthereum)
	}
	c := &Chain{
		name: cfg.Chain.Name, param: cfg.Chain, chainID: id, rpc: caller{client, at, maxHeld}, tokens: map[string]string{},
		signer: types.LatestSignerForChainID(new(big.Int).SetUint64(id)),
		whole:  lot{most: chunkBlocks, all: true}, events: lot{most: chunkBlocks}, state: lot{most: custodyBatch}, pair: lot{most: 2},
		receipts: lot{most: custodyBatch, all: true},
	}
	for _, a := range cfg.Assets {
		if a.Chain != cfg.Chain.Name {
			continue
		}
		if a.Token == "" {
			c.native = a.ID
			continue
		}
		if _, err := address.ParseEthereum(a.Token); err != nil {
			return nil, fmt.Errorf("ethereum: token of %s: %w", a.ID, err)
		}
		if other, ok := c.tokens[a.Token]; ok {
			return nil, fmt.Errorf("ethereum: %s and %s are the same token", other, a.ID)
		}
		c.tokens[a.Token] = a.ID
	}
	if cfg.Chain.IsRollup() {
		c.rollup = &rollup{Chain: c, now: time.Now}
	}
	// After the fallback to listed contracts, a block's parties are complete only for the tokens listed then.
	c.index = follow.NewIndex(fmt.Sprint(cfg.Chain.CAIP2, slices.Sorted(maps.Keys(c.tokens))), party)
	c.index.AddSource(at.URL)
	return c, nil
}

// ShareIndex makes the adapter use the index of recent blocks of another endpoint's adapter for the same
// chain. Adapters that take turns would otherwise download each other's blocks for a new account. It must
// be called before Watch.
func (c *Chain) ShareIndex(other chains.Chain) {
	if o, ok := other.(*Chain); ok {
		c.index = o.index
		c.index.AddSource(c.rpc.at.URL)
	}
}

// BlockIndex implements chains.Indexer.
func (c *Chain) BlockIndex() chains.BlockIndex {
	if c.rollup != nil {
		return nil
	}
	return c.index
}

// Watch implements chains.Chain.
func (c *Chain) Watch(ctx context.Context, v chains.View, cur chains.Cursor) (chains.Observations, chains.Cursor, error) {
	watch := c.watch
	if c.rollup != nil {
		watch = c.rollup.watch
	}
	o, next, err := watch(ctx, v, cur)
	if err != nil {
		return chains.Observations{}, cur, fmt.Errorf("watch %s: %w", c.name, err)
	}
	return o, next, nil
}

func (c *Chain) watch(ctx context.Context, v chains.View, cur chains.Cursor) (o chains.Observations, _ chains.Cursor, err error) {
	defer endpoint.Contain(&err)
	s, err := follow.Load(c.progress.Resume(cur), c.param.CAIP2, c.param.Start)
	if err != nil {
		return o, nil, err
	}
	s.Begin(v.First)
	anchors := map[string]bool{}
	for _, a := range v.Anchors {
		anchors[a.Name] = true
	}
	unplanned := func(p follow.Spend) bool { return beyond(v.Sequence, p.Resource) }
	open := func(p follow.Spend) bool { return anchors[p.Resource] || unplanned(p) || v.KeepsSpendsAt(p.Height) }
	defer func() {
		if follow.Transient(err) {
			s.Prune(v, s.Final, open)
			c.progress.Keep(cur, s.Cursor())
		}
	}()
	if err := c.checkChain(ctx); err != nil {
		return o, nil, err
	}
	// A chunk is lost as a whole, so it shrinks with the requests that the endpoint accepts.
	chunk := uint64(min(c.whole.size(), c.events.size()))
	behind, err := s.Step(ctx, v, c, follow.Limits{
		Start: c.param.Start, Steps: stepBlocks, Chunk: chunk, Exhausted: c.rpc.at.Budget(stepRequests), Index: c.index,
	})
	if err != nil {
		return o, nil, err
	}
	if err := c.finalize(ctx, s); err != nil {
		return o, nil, fmt.Errorf("finalized block: %w", err)
	}
	s.Prune(v, s.Final, open)

	o = s.Observe(c.name, behind)
	if hash := s.Hash(s.Final); hash != "" && s.Final > 0 {
		o.Tip = ledger.HeightReport{Chain: c.name, Height: s.Final, Hash: hash}
	}
	o.Spends, err = s.Match(v, c.payload, func(seen *chains.SeenSpend, p follow.Spend, by *ledger.Attempt) error {
		err := c.conclude(ctx, s, seen, p, by)
		if c.receiptsPruned(err, p.Height) { // The spend stays undecided until an endpoint has the receipt.
			seen.Final, o.Stuck = false, errors.Join(o.Stuck, fmt.Errorf("receipt of %s: %w", p.TxID, err))
			return nil
		}
		return err
	}, unplanned)
	if err != nil {
		return o, nil, err
	}
	if o.Fee, err = c.fee(ctx, s, behind); err != nil {
		return o, nil, fmt.Errorf("fee: %w", err)
	}
	c.vaults.Store(&v.Vaults)
	if o.Gas, err = c.estimates(ctx, v.Gas); err != nil {
		return o, nil, fmt.Errorf("gas: %w", err)
	}
	if behind == 0 {
		if err := c.observeBalances(ctx, s, v, &o, s.Asked); err != nil {
			return o, nil, err
		}
		c.checkNonces(ctx, s, v, &o)
	}
	if w := c.word.Load(); w != nil {
		o.MarkBlind(c.checkFinality(time.Now(), w.finalized()))
	}
	return o, s.Cursor(), nil
}

// Rescan implements chains.Chain.
func (c *Chain) Rescan(cur chains.Cursor, height uint64) (chains.Cursor, error) {
	if c.rollup != nil {
		return c.rollup.rescan(cur, height)
	}
	return follow.Again(cur, c.param.CAIP2, c.param.Start, height)
}

// beyond reports whether a resource is a sequence that the ledger has not
// assigned yet: whoever used it was not we.
func beyond(next func(string) (uint64, bool), name string) bool {
	if next == nil {
		return false
	}
	_, from, sequence, ok := parseResource(name)
	first, ours := next(from)
	return ours && ok && sequence >= first
}

// payload: what is signed. Two signatures of one payload give two transaction
// ids and are one attempt (spec: outflows §4.3).
func (c *Chain) payload(a ledger.Attempt) (string, error) {
	u, err := c.Build(a)
	if err != nil {
		return "", err
	}
	return hexutil.Encode(u.Inputs[0].Digest[:]), nil
}

// word is what a node says beside its blocks. It is asked once for each head: what was final
// and usual stays so until there is another block.
type word struct {
	head  string
	final *struct {
		Number hexutil.Uint64 `json:"number"`
		Hash   common.Hash    `json:"hash"`
		Time   hexutil.Uint64 `json:"timestamp"`
	}
	tip *hexutil.Big
}

// finalized returns the height and time of the finalized block, or zeros if there is none.
func (w *word) finalized() header {
	if w.final == nil {
		return header{}
	}
	return header{Height: uint64(w.final.Number), Time: uint64(w.final.Time)}
}

func (c *Chain) says(ctx context.Context, head string) (*word, error) {
	if w := c.word.Load(); w != nil && w.head == head {
		return w, nil
	}
	w := &word{head: head}
	ask := []rpc.BatchElem{
		{Method: "eth_getBlockByNumber", Args: []any{"finalized", false}, Result: &w.final},
		{Method: "eth_maxPriorityFeePerGas", Result: &w.tip},
	}
	if err := c.rpc.ask(ctx, &c.pair, ask); err != nil {
		return nil, err
	}
	for _, q := range ask {
		if q.Error != nil && !asRPC(q.Error) { // a refusal: nothing is final yet, or there is no opinion
			return nil, transport(q.Error)
		}
	}
	c.word.Store(w)
	return w, nil
}

// finalize moves Final, and checks that our chain goes through it.
func (c *Chain) finalize(ctx context.Context, s *follow.State) error {
	head, ok := s.Head()
	if !ok {
		return nil
	}
	w, err := c.says(ctx, head.Hash)
	if err != nil || w.final == nil {
		return err
	}
	height := uint64(w.final.Number)
	if ours := s.Hash(height); ours != "" && ours != w.final.Hash.Hex() {
		return fmt.Errorf("%w: block %d is %s, but this node has %s", chains.ErrEndpoint, height, w.final.Hash, ours)
	}
	// The node's canonical chain was ours up to the head at this step's start,
	// and is final up to height: so is what is below both.
	s.Final = max(s.Final, min(height, head.Height))
	return nil
}

// conclude tells a spend's end once it is final, from its receipt; asked once.
func (c *Chain) conclude(ctx context.Context, s *follow.State, seen *chains.SeenSpend, p follow.Spend, by *ledger.Attempt) error {
	if p.Height > s.Final {
		return nil
	}
	seen.Final = true
	if by == nil {
		return nil
	}
	if p.Outcome == 0 {
		r, err := c.receipt(ctx, p.TxID, p.Block)
		if err != nil {
			return err
		}
		if p.Outcome, p.Kept, err = c.outcome(r, by.Ethereum); err != nil {
			return err
		}
		if p.Fee, err = cost(r); err != nil {
			return err
		}
		s.Spends[p.Resource] = p
	}
	seen.Outcome, seen.Fee, seen.Kept = p.Outcome, p.Fee, p.Kept
	return nil
}

// outcome judges a receipt by what the transaction was to do. Status 1 without
// the log is no payment and no proof of none (spec: outflows §4.6). A token may keep a
// part for itself, as USDT can: then the amount left us, and the recipient has the rest.
func (c *Chain) outcome(r *receipt, tx *ledger.EthereumTx) (_ ledger.Outcome, kept fixed.Int, _ error) {
	switch {
	case uint64(r.Status) != types.ReceiptStatusSuccessful:
		return ledger.OutcomeReverted, kept, nil
	case len(tx.Data) == 0 && tx.Value.IsZero() && tx.To == tx.From:
		return ledger.OutcomeSelf, kept, nil
	case len(tx.Data) == 0:
		return ledger.OutcomePaid, kept, nil
	}
	to, amount, err := erc20.ParseCall(tx.Data)
	if err != nil {
		return 0, kept, err
	}
	var sum fixed.Calc
	var left, arrived fixed.Int
	for _, l := range r.transfers {
		t, ok := parseTransfer(&l)
		if !ok || t.token != tx.To || t.from != tx.From || !t.fits {
			continue
		}
		if left = sum.Add(left, t.amount); t.to == to {
			arrived = sum.Add(arrived, t.amount)
		}
	}
	if sum.Err() != nil || arrived.IsZero() || left != amount {
		return ledger.OutcomeUnclear, kept, nil
	}
	if kept = sum.Sub(left, arrived); amount.Less(sum.Mul(kept, fixed.New(100))) || sum.Err() != nil {
		return ledger.OutcomeUnclear, fixed.Int{}, nil // more than a hundredth is no fee
	}
	if _, listed := c.tokens[tx.To]; !listed {
		kept = fixed.Int{} // No pool bears what a returned token keeps.
	}
	return ledger.OutcomePaid, kept, nil
}

func cost(r *receipt) (fixed.Int, error) {
	if r.EffectiveGasPrice == nil {
		return fixed.Int{}, fmt.Errorf("%w: receipt without a gas price", chains.ErrEndpoint)
	}
	wei := new(big.Int).Mul(new(big.Int).SetUint64(r.gasUsed), r.EffectiveGasPrice.ToInt())
	return fixed.FromBytes(wei.Bytes())
}

func (c *Chain) fee(ctx context.Context, s *follow.State, behind uint64) (*ledger.FeeReport, error) {
	head, ok := s.Head()
	if !ok || behind > 0 {
		return nil, nil
	}
	w, err := c.says(ctx, head.Hash)
	if err != nil || w.tip == nil {
		return nil, err
	}
	if !w.tip.ToInt().IsUint64() {
		return nil, fmt.Errorf("%w: tip %s", chains.ErrEndpoint, w.tip.ToInt())
	}
	return &ledger.FeeReport{Chain: c.name, Rate: head.Rate, Tip: w.tip.ToInt().Uint64()}, nil
}

// floats asks at the finalized height, so that all members say the same.
func (c *Chain) floats(ctx context.Context, v chains.View, tip ledger.HeightReport) ([]ledger.FloatFact, error) {
	if tip.Hash == "" || len(v.Floats) == 0 {
		return nil, nil
	}
	wei, err := c.balances(ctx, v.Floats, tip.Hash)
	if err != nil {
		return nil, err
	}
	var out []ledger.FloatFact
	for i, a := range v.Floats {
		out = append(out, ledger.FloatFact{Chain: c.name, Address: a, Amount: wei[i]})
	}
	return out, nil
}

// Reach asks the node which chain it is of.
func (c *Chain) Reach(ctx context.Context) (failure error) {
	defer endpoint.Contain(&failure)
	return c.checkChain(ctx)
}

// Confirms reports whether this node shows what a picture by another one rests on: its newest
// block, and the balances in it. All else follows from the block. ErrBehind: it says that it is
// still syncing.
func (c *Chain) Confirms(ctx context.Context, v chains.View, o chains.Observations) (_ bool, failure error) {
	defer endpoint.Contain(&failure)
	if err := c.checkChain(ctx); err != nil {
		return false, err
	}
	confirms := c.confirmsHead
	if c.rollup != nil {
		confirms = c.rollup.confirmsBlocks
	}
	if ok, err := confirms(ctx, o); !ok || err != nil {
		return false, err
	}
	return c.confirmsBalances(ctx, v, o)
}

// confirmsHead reports whether this node has the newest block of a view, and not many more.
func (c *Chain) confirmsHead(ctx context.Context, o chains.Observations) (bool, error) {
	// The block is compared by its hash, because a full node has no state for a follower that is far behind.
	hash, err := c.HashAt(ctx, o.Head.Height)
	if err != nil && !asRPC(err) && !errors.Is(err, errNoBlock) {
		return false, err
	}
	if err != nil || hash != o.Head.Hash {
		return false, c.CheckSynced(ctx)
	}
	if best, err := c.Best(ctx); err != nil || best > o.Head.Height+o.Behind+maxLead {
		return false, err // A stalled endpoint's newest block is in the best chain too.
	}
	return true, nil
}

// CheckSynced fails with chains.ErrBehind if the chain node says that it is still syncing.
func (c *Chain) CheckSynced(ctx context.Context) (failure error) {
	defer endpoint.Contain(&failure)
	syncing := any(false)
	if err := c.rpc.CallContext(ctx, &syncing, "eth_syncing"); err != nil && !asRPC(err) {
		return transport(err)
	}
	if syncing != false {
		return fmt.Errorf("%w: it is still syncing", chains.ErrBehind)
	}
	return nil
}

// checkChain asks once per process that the node is of our chain.
func (c *Chain) checkChain(ctx context.Context) error {
	if c.known.Load() {
		return nil
	}
	var id hexutil.Uint64
	if err := c.rpc.CallContext(ctx, &id, "eth_chainId"); err != nil {
		return fmt.Errorf("chain id: %w", transport(err))
	}
	if uint64(id) != c.chainID {
		return &chains.NetworkError{Is: address.NetworkName(fmt.Sprint(address.NamespaceEthereum, ":", uint64(id))), Want: address.NetworkName(c.param.CAIP2)}
	}
	c.known.Store(true)
	return nil
}
