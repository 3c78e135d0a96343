package rollup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"slices"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/rpc"
)

// mirror is what the proxy remembers of the chain. It keeps only hashes and fees, and builds a block again when a
// client asks for it.
type mirror struct {
	links       []link                 // by height
	heights     map[common.Hash]uint64 // by the hash of a block or of its system transaction
	charges     map[common.Address][]charge
	safe, final uint64
}

// link ties a block of the rollup to the node's block.
type link struct{ origin, hash, systemTx common.Hash }

// charge is what a transaction cost its sender beyond what the node took.
type charge struct {
	height uint64
	wei    *big.Int
}

func newMirror() mirror {
	return mirror{heights: map[common.Hash]uint64{}, charges: map[common.Address][]charge{}}
}

func (m *mirror) head() uint64 { return uint64(len(m.links)) - 1 }

// charged returns the extra fees that an address has paid up to a height.
func (m *mirror) charged(a common.Address, height uint64) *big.Int {
	sum := new(big.Int)
	for _, c := range m.charges[a] {
		if c.height <= height {
			sum.Add(sum, c.wei)
		}
	}
	return sum
}

func (m *mirror) add(origin common.Hash, b *block) {
	height := uint64(len(m.links))
	l := link{origin: origin, hash: b.hash}
	if len(b.txs) > 0 {
		l.systemTx = b.txs[0].hash
		m.heights[l.systemTx] = height
	}
	m.links, m.heights[l.hash] = append(m.links, l), height
	for _, tx := range b.txs {
		if tx.extra != nil {
			m.charges[tx.from] = append(m.charges[tx.from], charge{height, tx.extra})
		}
	}
}

// dropHead forgets the latest block.
func (m *mirror) dropHead() {
	height := m.head()
	delete(m.heights, m.links[height].hash)
	delete(m.heights, m.links[height].systemTx)
	m.links = m.links[:height]
	for a, all := range m.charges {
		m.charges[a] = slices.DeleteFunc(all, func(c charge) bool { return c.height == height })
	}
	m.safe, m.final = min(m.safe, m.head()), min(m.final, m.head())
}

// blockID identifies a block of the node.
type blockID struct {
	Hash   common.Hash
	Number hexutil.Uint64
}

// followBatch is how many blocks one request to the node fetches.
const followBatch = 200

var errNodeChanged = errors.New("the node's chain changed during the request")

// follow brings the mirror up to the node's chain, as far as an outage allows.
func (p *Proxy) follow(ctx context.Context) error {
	if p.outage == SequencerDown {
		return nil
	}
	var tip blockID
	if err := p.node.CallContext(ctx, &tip, "eth_getBlockByNumber", "latest", false); err != nil {
		return fmt.Errorf("read the node's latest block: %w", err)
	}
	m := &p.chain
	for len(m.links) > 1 {
		at := tip
		if m.head() < uint64(tip.Number) {
			if err := p.node.CallContext(ctx, &at, "eth_getBlockByNumber", hexutil.Uint64(m.head()), false); err != nil {
				return fmt.Errorf("read block %d: %w", m.head(), err)
			}
		}
		if at.Hash == m.links[m.head()].origin {
			break
		}
		m.dropHead()
	}
	for next := uint64(len(m.links)); next <= uint64(tip.Number); next = uint64(len(m.links)) {
		if err := p.extend(ctx, next, min(followBatch, uint64(tip.Number)-next+1)); err != nil {
			return fmt.Errorf("read the blocks from %d on: %w", next, err)
		}
	}
	if p.outage != BatcherDown {
		final := m.head() - min(p.cfg.FinalLag, m.head())
		m.final = max(m.final, final-final%max(p.cfg.FinalStep, 1))
		m.safe = max(m.safe, m.final, m.head()-min(p.cfg.SafeLag, m.head()))
	}
	return nil
}

// extend adds count blocks to the mirror.
func (p *Proxy) extend(ctx context.Context, first, count uint64) error {
	texts, batch := make([]json.RawMessage, count), make([]rpc.BatchElem, count)
	for i := range count {
		batch[i] = rpc.BatchElem{Method: "eth_getBlockByNumber", Args: []any{hexutil.Uint64(first + i), true}, Result: &texts[i]}
	}
	if err := p.node.BatchCallContext(ctx, batch); err != nil {
		return err
	}
	for i, text := range texts {
		if batch[i].Error != nil {
			return batch[i].Error
		}
		o, err := p.readOrigin(ctx, text)
		if err != nil {
			return err
		}
		if len(p.chain.links) > 0 && o.header.ParentHash != p.chain.links[p.chain.head()].origin {
			return errNodeChanged
		}
		p.chain.add(o.Hash, p.convert(o))
	}
	return nil
}

// heightOf resolves a block's tag, number or hash. A missing reference means the latest block.
func (p *Proxy) heightOf(ref *rpc.BlockNumberOrHash) (height uint64, known bool) {
	m := &p.chain
	if ref == nil {
		return m.head(), true
	}
	if hash, ok := ref.Hash(); ok {
		height, known = m.heights[hash]
		return height, known && m.links[height].hash == hash
	}
	switch n, _ := ref.Number(); n {
	case rpc.LatestBlockNumber, rpc.PendingBlockNumber:
		return m.head(), true
	case rpc.SafeBlockNumber:
		return m.safe, true
	case rpc.FinalizedBlockNumber:
		return m.final, true
	case rpc.EarliestBlockNumber:
		return 0, true
	default:
		return uint64(n), uint64(n) <= m.head()
	}
}

func byNumber(n rpc.BlockNumber) *rpc.BlockNumberOrHash {
	return &rpc.BlockNumberOrHash{BlockNumber: &n}
}

func byHash(h common.Hash) *rpc.BlockNumberOrHash { return &rpc.BlockNumberOrHash{BlockHash: &h} }
