package bitcoin

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/btcsuite/btcd/blockchain"
	"github.com/btcsuite/btcd/btcutil"
	"github.com/btcsuite/btcd/chaincfg/chainhash"
	"github.com/btcsuite/btcd/wire"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/endpoint"
	"github.com/coffer-network/coffer/chains/internal/follow"
	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

const (
	// stepBlocks bounds one step: about two seconds of full blocks.
	stepBlocks = 32
	// feeBlocks of own data make a fee estimate (spec: outflows §7).
	feeBlocks = 6
	// retargetBlocks have one target.
	retargetBlocks = 2016
	// maxLead is how many blocks an endpoint may be ahead of a view that it confirms.
	maxLead = 2
)

// Config is a member's own node.
type Config struct {
	Chain          ledger.ChainParam // CAIP-2 names the network
	URL            string            // "": none; what needs no node works all the same
	User, Password string
	Cookie         string // file with user:password, which Bitcoin Core writes anew at each start; "": none
}

// Chain is Bitcoin or Litecoin. It implements chains.Chain.
type Chain struct {
	name    string
	asset   string // the ID of the native asset, which is also the chain's name in package address
	utxo    *address.UTXO
	param   ledger.ChainParam
	network string
	params  network
	rpc     *client
	known   atomic.Bool // the node is of this network
	best    atomic.Pointer[best]
	minRate atomic.Uint64 // of the latest view

	poolMu    sync.Mutex
	poolAsked time.Time
	pool      map[uint64]uint64 // of Observations.Descendants, never written to
	ours      programs
	index     *follow.Index

	searches  conflictSearches
	freshness follow.Freshness
}

// New returns the adapter for a network of a UTXO chain. It does not contact the chain node.
func New(cfg Config) (*Chain, error) {
	on, network, err := address.UTXONetwork(cfg.Chain.CAIP2)
	if err != nil {
		return nil, fmt.Errorf("bitcoin: %w", err)
	}
	if address.IsUTXO(cfg.Chain.Name) && cfg.Chain.Name != on.Name {
		return nil, fmt.Errorf("bitcoin: %w: %s is a network of %s, not of chain %s", address.ErrChain, cfg.Chain.CAIP2, on.UTXO.Title, cfg.Chain.Name)
	}
	rpc, err := newClient(endpoint.Address{URL: cmp.Or(cfg.URL, "http://127.0.0.1:0"), User: cfg.User, Password: cfg.Password, Cookie: cfg.Cookie})
	if err != nil {
		return nil, fmt.Errorf("bitcoin: %w", err)
	}
	index := follow.NewIndex(cfg.Chain.CAIP2, func(addr string) (p follow.Party) {
		copy(p[:], programOf(network, addr))
		return p
	})
	return &Chain{
		name: cfg.Chain.Name, asset: on.Name, utxo: on.UTXO, param: cfg.Chain, network: network, params: networks[network], rpc: rpc, index: index,
	}, nil
}

// ShareIndex makes the adapter use the index of recent blocks of another endpoint's adapter for the same
// chain. Adapters that take turns would otherwise download each other's blocks for a new account. It must
// be called before Watch.
func (c *Chain) ShareIndex(other chains.Chain) {
	if o, ok := other.(*Chain); ok {
		c.index = o.index
	}
}

// BlockIndex implements chains.Indexer.
func (c *Chain) BlockIndex() chains.BlockIndex { return c.index }

// Watch implements chains.Chain.
func (c *Chain) Watch(ctx context.Context, v chains.View, cur chains.Cursor) (chains.Observations, chains.Cursor, error) {
	c.minRate.Store(v.MinRate)
	o, next, err := c.watch(ctx, v, cur)
	if err != nil {
		return chains.Observations{}, cur, fmt.Errorf("watch %s: %w", c.name, err)
	}
	return o, next, nil
}

func (c *Chain) watch(ctx context.Context, v chains.View, cur chains.Cursor) (_ chains.Observations, _ chains.Cursor, failure error) {
	defer endpoint.Contain(&failure)
	s, err := follow.Load(cur, c.param.CAIP2, c.param.Start)
	if err != nil {
		return chains.Observations{}, nil, err
	}
	if err := c.checkNetwork(ctx); err != nil {
		return chains.Observations{}, nil, err
	}
	c.ours.update(c.network, v.Watched)
	c.ours.recheck(v.Uncertified)
	s.Begin(v.First)
	lim := follow.Limits{
		Start: c.param.Start, Steps: stepBlocks, Chunk: 1, Longest: true, Fits: c.fits, Final: c.param.Final, Index: c.index,
	}
	behind, err := s.Step(ctx, v, seeding{c, sync.OnceFunc(func() { c.seed(v, s) })}, lim)
	if err != nil {
		return chains.Observations{}, nil, err
	}
	if behind == 0 {
		c.settleSeeds(ctx, v, s, lim)
	}
	c.forgetSpentBonds(v, s)
	anchors := map[string]bool{}
	for _, a := range v.Anchors {
		anchors[a.Name] = true
	}
	coin := func(p follow.Spend) bool { return v.Coin != nil && v.Coin(p.Resource) }
	s.Prune(v, s.Next, func(p follow.Spend) bool {
		arrival, shown := s.Inflows[p.Resource]
		return anchors[p.Resource] || coin(p) || v.KeepsSpendsAt(p.Height) || shown && v.Escrow != nil && v.Escrow(arrival)
	})

	o := s.Observe(c.name, behind)
	reportSeeds(v, s, &o)
	withholdBonds(v, s, &o)
	o.Tip = o.Head
	o.Fee = c.fee(s, behind)
	if b := c.best.Load(); b != nil && !c.isPrivate() {
		o.MarkBlind(c.freshness.Check(time.Now(), b.height, b.unixSeconds, c.blockTimes(stalledBlocks)))
	}
	if behind == 0 {
		o.Descendants = c.descendants(ctx, v, s.Spends)
		o.Conflicts, o.ConflictError = c.conflicts(ctx, v.Reversed, s)
	}
	o.Spends, err = s.Match(v, c.payload, c.conclude, coin)
	if err != nil {
		return chains.Observations{}, nil, err
	}
	return o, s.Cursor(), nil
}

// Rescan implements chains.Chain.
func (c *Chain) Rescan(cur chains.Cursor, height uint64) (chains.Cursor, error) {
	return follow.Again(cur, c.param.CAIP2, c.param.Start, height)
}

// fits: a target follows from its parent's. How far it may move at a retarget
// is bounded; how far it did is the node's business. The testnets let easy
// blocks in by their clock, which says nothing here.
func (c *Chain) fits(parent, child follow.Block) error {
	switch {
	case c.params.ReduceMinDifficulty && !c.isRegtest():
		return nil
	case c.isRegtest() || child.Height%retargetBlocks != 0:
		if child.Bits != parent.Bits {
			return fmt.Errorf("target %08x after %08x", child.Bits, parent.Bits)
		}
		return nil
	}
	was, is := blockchain.CompactToBig(parent.Bits), blockchain.CompactToBig(child.Bits)
	factor := big.NewInt(c.params.RetargetAdjustmentFactor)
	if easiest := new(big.Int).Mul(was, factor); is.Cmp(easiest) > 0 {
		return fmt.Errorf("retarget from %08x to %08x, more than %d times easier", parent.Bits, child.Bits, factor)
	}
	return nil
}

// payload: the transaction id, which no signature changes (spec: outflows B4).
func (c *Chain) payload(a ledger.Attempt) (string, error) {
	u, err := c.Build(a)
	return u.TxID, err
}

func (c *Chain) conclude(seen *chains.SeenSpend, _ follow.Spend, by *ledger.Attempt) error {
	seen.Final = seen.Depth >= c.param.Final
	if by == nil || !seen.Final {
		return nil
	}
	seen.Fee = fixed.New(by.Bitcoin.Fee) // Build checked it against inputs and outputs
	seen.Outcome = ledger.OutcomeSelf
	if slices.ContainsFunc(by.Bitcoin.Outputs, func(o ledger.BitcoinOut) bool { return o.Outflow != 0 }) {
		seen.Outcome = ledger.OutcomePaid
	}
	return nil
}

// fee is the upper middle of the last blocks' average rates, where a block less
// than half full counts as the floor. Averages come from the coinbase, the only
// trace of fees that a block carries itself; they lie above what was needed to
// get in, which is the right side for a target of three blocks.
func (c *Chain) fee(s *follow.State, behind uint64) *ledger.FeeReport {
	if behind > 0 || len(s.Blocks) < feeBlocks {
		return nil
	}
	var rates []uint64
	for _, b := range s.Blocks[len(s.Blocks)-feeBlocks:] {
		rate := cmp.Or(c.minRate.Load(), c.param.MinRate)
		if b.Full {
			rate = max(rate, b.Rate)
		}
		rates = append(rates, rate)
	}
	slices.Sort(rates)
	return &ledger.FeeReport{Chain: c.name, Rate: rates[feeBlocks/2]}
}

// Reach asks the node which network it is of.
func (c *Chain) Reach(ctx context.Context) (failure error) {
	defer endpoint.Contain(&failure)
	return c.checkNetwork(ctx)
}

// Confirms reports whether this node shows what a picture by another one rests on: its newest
// block, and no chain that is much longer. ErrBehind: it says that it is still syncing.
func (c *Chain) Confirms(ctx context.Context, _ chains.View, o chains.Observations) (_ bool, failure error) {
	defer endpoint.Contain(&failure)
	if err := c.checkNetwork(ctx); err != nil {
		return false, err
	}
	hash, err := c.HashAt(ctx, o.Head.Height)
	if err == nil && hash == o.Head.Hash {
		best, err := c.Best(ctx)
		return err == nil && best <= o.Head.Height+o.Behind+maxLead, err
	}
	if _, refused := asRPC(err); !refused {
		return false, err
	}
	var info struct {
		Syncing bool `json:"initialblockdownload"`
	}
	err = c.rpc.call(ctx, &info, "getblockchaininfo")
	if _, refused := asRPC(err); refused {
		err = nil
	} else if info.Syncing {
		err = fmt.Errorf("%w: it is still syncing", chains.ErrBehind)
	}
	return false, err
}

// checkNetwork asks once per process that the node is of our network.
func (c *Chain) checkNetwork(ctx context.Context) error {
	if c.known.Load() {
		return nil
	}
	genesis, err := c.HashAt(ctx, 0)
	if err != nil {
		return err
	}
	if genesis != c.params.GenesisHash.String() {
		return &chains.NetworkError{Is: address.NetworkName(address.NamespaceBitcoin + ":" + genesis[:32]), Want: address.NetworkName(c.param.CAIP2)}
	}
	if err := c.checkSignet(ctx); err != nil {
		return err
	}
	c.known.Store(true)
	return nil
}

// best is the block that the node last named so: its height is asked for once.
type best struct {
	hash        string
	height      uint64
	unixSeconds int64
}

// Best implements follow.Source.
func (c *Chain) Best(ctx context.Context) (_ uint64, failure error) {
	defer endpoint.Contain(&failure)
	var hash string
	if err := c.rpc.call(ctx, &hash, "getbestblockhash"); err != nil {
		return 0, err
	}
	if b := c.best.Load(); b != nil && b.hash == hash {
		return b.height, nil
	}
	var header struct {
		Height int64 `json:"height"`
		Time   int64 `json:"time"`
	}
	if err := c.rpc.call(ctx, &header, "getblockheader", hash, true); err != nil {
		return 0, err
	}
	if header.Height < 0 {
		return 0, fmt.Errorf("%w: best block at height %d", chains.ErrEndpoint, header.Height)
	}
	c.best.Store(&best{hash, uint64(header.Height), header.Time})
	return uint64(header.Height), nil
}

// BlockTime returns the time in a block's header.
func (c *Chain) BlockTime(ctx context.Context, hash string) (_ time.Time, failure error) {
	defer endpoint.Contain(&failure)
	var header struct {
		Time int64 `json:"time"`
	}
	err := c.rpc.call(ctx, &header, "getblockheader", hash, true)
	return time.Unix(header.Time, 0), err
}

// HashAt implements follow.Source.
func (c *Chain) HashAt(ctx context.Context, height uint64) (string, error) {
	var hash string
	if err := c.rpc.call(ctx, &hash, "getblockhash", height); err != nil {
		return "", err
	}
	// Nothing at all would pass for another branch.
	if _, err := chainhash.NewHashFromStr(hash); err != nil || len(hash) != chainhash.MaxHashStringSize {
		return "", fmt.Errorf("%w: block hash %.20q", chains.ErrEndpoint, hash)
	}
	return hash, nil
}

// Read implements follow.Source.
func (c *Chain) Read(ctx context.Context, from, to uint64, w follow.Want) ([]follow.Found, error) {
	var out []follow.Found
	for h := from; h <= to; h++ {
		hash, err := c.HashAt(ctx, h)
		if err != nil {
			return nil, err
		}
		block, err := c.block(ctx, hash)
		if err != nil {
			return nil, fmt.Errorf("block %s: %w", hash, err)
		}
		if err := c.checkHeight(block, h); err != nil {
			return nil, fmt.Errorf("%w: block %s: %w", chains.ErrEndpoint, hash, err)
		}
		out = append(out, c.scan(block, h, w))
	}
	return out, nil
}

// block fetches a block and checks that it is what its hash promises, whatever
// the node says (spec: outflows §8.1).
func (c *Chain) block(ctx context.Context, hash string) (*btcutil.Block, error) {
	var text string
	if err := c.rpc.call(ctx, &text, "getblock", hash, 0); err != nil {
		return nil, err
	}
	b, err := hex.DecodeString(text)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", chains.ErrEndpoint, err)
	}
	block, err := checkBlock(b, hash, c.params)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", chains.ErrEndpoint, err)
	}
	return block, nil
}

// checkHeight: a coinbase names its height from BIP-34 on, and no node but an
// old one mines without.
func (c *Chain) checkHeight(block *btcutil.Block, height uint64) error {
	if height == 0 || !c.isRegtest() && height < uint64(c.params.BIP0034Height) {
		return nil
	}
	coinbase := block.Transactions()[0]
	if !blockchain.IsCoinBase(coinbase) {
		return fmt.Errorf("no coinbase")
	}
	got, err := blockchain.ExtractCoinbaseHeight(coinbase)
	if err != nil {
		return fmt.Errorf("height: %w", err)
	}
	if int64(got) != int64(height) {
		return fmt.Errorf("its height is %d, expected %d", got, height)
	}
	return nil
}

func checkBlock(b []byte, hash string, on network) (*btcutil.Block, error) {
	if !bounded.IsBitcoinBlock(b) {
		if on.mweb && bounded.HasMWEB(b) {
			return nil, errMWEB
		}
		return nil, errors.New("decode: the block is incomplete, is too large or has trailing bytes")
	}
	msg := new(wire.MsgBlock)
	r := bytes.NewReader(b)
	if err := msg.Deserialize(r); err != nil {
		return nil, fmt.Errorf("decode: %w", err)
	}
	if r.Len() != 0 || len(msg.Transactions) == 0 {
		return nil, fmt.Errorf("%d transactions and %d trailing bytes", len(msg.Transactions), r.Len())
	}
	block := btcutil.NewBlock(msg)
	if block.Hash().String() != hash {
		return nil, fmt.Errorf("hash is %s", block.Hash())
	}
	if err := on.checkWork(&msg.Header); err != nil {
		return nil, err
	}
	if blockchain.CalcMerkleRoot(block.Transactions(), false) != msg.Header.MerkleRoot {
		return nil, fmt.Errorf("the Merkle root does not match")
	}
	// The tree has the same root with its last transactions doubled
	// (CVE-2012-2459): then the hash promises less than was sent.
	seen := map[string]bool{}
	for _, tx := range block.Transactions() {
		id := string(tx.Hash()[:])
		if seen[id] {
			return nil, fmt.Errorf("transaction %s appears twice", tx.Hash())
		}
		seen[id] = true
	}
	if err := blockchain.ValidateWitnessCommitment(block); err != nil {
		return nil, fmt.Errorf("witness commitment: %w", err)
	}
	return block, nil
}

// scan looks for outputs to us and for inputs that spend what is ours.
func (c *Chain) scan(block *btcutil.Block, height uint64, w follow.Want) follow.Found {
	msg := block.MsgBlock()
	f := follow.Found{
		Block:  follow.Block{Height: height, Hash: block.Hash().String(), Bits: msg.Header.Bits},
		Parent: msg.Header.PrevBlock.String(),
	}
	f.Rate, f.Full = c.rate(block, height)
	fresh, anchors := map[wire.OutPoint]bool{}, map[wire.OutPoint]bool{}
	for _, name := range w.Anchors() {
		if op, err := c.parseCoin(name); err == nil {
			anchors[op] = true
		}
	}
	for i, tx := range block.Transactions() {
		if i > 0 {
			for _, in := range tx.MsgTx().TxIn {
				op := in.PreviousOutPoint
				f.Parties = append(f.Parties, follow.Spent(op.Hash, op.Index))
				key, shown := spender(in)
				if shown {
					f.Parties = append(f.Parties, follow.Party(key))
				}
				ours := shown && c.ours.has(key) || fresh[op] || w.Coin(op.Hash, op.Index)
				if ours {
					f.Gone = append(f.Gone, follow.Gone{TxID: op.Hash, Output: op.Index})
				}
				if !ours && !anchors[op] {
					continue
				}
				if name := c.coinName(op); fresh[op] || w.Resource(name) {
					txid := tx.Hash().String()
					f.Spends = append(f.Spends, follow.Spend{
						Resource: name, TxID: txid, Payload: txid, Height: height, Block: f.Hash,
					})
				}
			}
		}
		for n, o := range tx.MsgTx().TxOut {
			program, native, ok := program(o.PkScript)
			if !ok || o.Value <= 0 {
				continue
			}
			f.Parties = append(f.Parties, follow.Party(program))
			if !c.ours.has(program) || w.Skips(uint64(o.Value)) {
				continue
			}
			script := o.PkScript
			if !native { // the same key's address, whichever form was paid
				script = keyHashScript(program)
			}
			addr, err := address.AddressOf(c.network, script)
			if err != nil || !w.Address(addr, height) {
				continue
			}
			txid := tx.Hash().String()
			if !native {
				f.Ignored = append(f.Ignored, follow.Ignored{Height: height, TxID: txid, Address: addr, Reason: "legacy form of our address"})
				continue
			}
			if i == 0 {
				// Not spendable for a hundred blocks, longer than any depth at
				// which the ledger counts a coin as money.
				f.Ignored = append(f.Ignored, follow.Ignored{Height: height, TxID: txid, Address: addr, Reason: "coinbase output"})
				continue
			}
			op := wire.OutPoint{Hash: *tx.Hash(), Index: uint32(n)}
			fresh[op] = true
			f.Coins = append(f.Coins, follow.Coin{TxID: op.Hash, Output: op.Index, Height: height, Sats: uint64(o.Value), Program: program})
			f.Hidden = f.Hidden || len(script) == 2+taprootKey
			f.Inflows = append(f.Inflows, ledger.InflowFact{
				Chain: c.name, ID: c.coinName(op), Address: addr, Asset: c.asset, Amount: fixed.New(uint64(o.Value)),
				Height: height, Block: f.Hash,
			})
		}
	}
	return f
}

// rate is the average fee of a block in sat/kvB, and whether the block is at
// least half full.
func (c *Chain) rate(block *btcutil.Block, height uint64) (uint64, bool) {
	var claimed int64
	for _, o := range block.MsgBlock().Transactions[0].TxOut {
		claimed += o.Value
	}
	fees := claimed - blockchain.CalcBlockSubsidy(int32(height), c.params.Params)
	var weight, size int64 // without header and count, which nobody pays for
	for i, tx := range block.Transactions() {
		w := blockchain.GetTransactionWeight(tx)
		weight += w
		if i > 0 {
			size += w
		}
	}
	size /= blockchain.WitnessScaleFactor
	if fees <= 0 || size <= 0 {
		return 0, weight >= blockchain.MaxBlockWeight/2
	}
	return uint64(fees) * 1000 / uint64(size), weight >= blockchain.MaxBlockWeight/2
}
