package bitcoin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/btcsuite/btcd/blockchain"
	"github.com/btcsuite/btcd/btcutil"
	"github.com/btcsuite/btcd/chaincfg/chainhash"
	"github.com/btcsuite/btcd/wire"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/follow"
	"github.com/coffer-network/coffer/ledger"
)

// A reversed deposit can never confirm again once the best chain has a final transaction that
// conflicts with it or with one of its ancestors. The search for that transaction has two phases:
//
//  1. It walks the stale branch from the deposit's block down to the fork, and collects the deposit and
//     its ancestors. Every other ancestor is in the best chain, where it has no conflict.
//  2. It reads the final blocks above the fork. A conflict is another transaction that spends one of
//     the collected inputs, or another coinbase at the height of a collected one.
//
// The search needs no transaction index, because a Bitcoin node keeps stale blocks. Its progress is
// only in memory, and it starts again from the ledger's record after a restart.

// conflictSearches are the searches of one adapter.
type conflictSearches struct {
	mu  sync.Mutex
	all map[ledger.ReversedAnchor]*conflictSearch
}

type conflictSearch struct {
	// The block that was reached last: the next stale block in phase 1, and the last block read in phase 2.
	height uint64
	hash   string
	atFork bool // phase 1 is over

	wanted    map[chainhash.Hash]bool          // the deposit's transaction and its ancestors
	spenders  map[wire.OutPoint]chainhash.Hash // who spends each input of the wanted stale transactions
	coinbases map[uint64]chainhash.Hash        // the coinbases among those transactions, by height
	found     *ledger.ConflictFact
}

// conflicts continues the search for each reversed anchor, up to the final blocks of a follower. It
// returns the conflicts that it has found, and why any search cannot continue.
func (c *Chain) conflicts(ctx context.Context, anchors []ledger.ReversedAnchor, s *follow.State) (found []ledger.ConflictFact, failed error) {
	c.searches.mu.Lock()
	defer c.searches.mu.Unlock()
	previous := c.searches.all
	c.searches.all = map[ledger.ReversedAnchor]*conflictSearch{}
	for _, a := range anchors {
		search, err := c.resumeSearch(ctx, a, previous[a])
		if err == nil {
			err = c.search(ctx, a, search, s)
		}
		c.searches.all[a] = search
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("batch %d, deposit %s: %w", a.Batch, a.Outpoint, err))
		} else if search.found != nil && search.height+c.param.Final <= s.Next {
			found = append(found, *search.found)
		}
	}
	return found, failed
}

// resumeSearch returns an earlier search, or a new one if there is none or the best chain has changed.
func (c *Chain) resumeSearch(ctx context.Context, a ledger.ReversedAnchor, earlier *conflictSearch) (*conflictSearch, error) {
	if earlier != nil && !earlier.atFork {
		return earlier, nil
	}
	if earlier != nil {
		if best, err := c.HashAt(ctx, earlier.height); err != nil || best == earlier.hash {
			return earlier, err
		}
	}
	deposit, err := c.parseCoin(a.Outpoint)
	if err != nil {
		return nil, err
	}
	if a.Block == "" {
		if a.Block, err = c.staleBlockWith(ctx, deposit.Hash, a.Height); err != nil {
			return nil, err
		}
	}
	return &conflictSearch{
		height: a.Height, hash: a.Block, wanted: map[chainhash.Hash]bool{deposit.Hash: true},
		spenders: map[wire.OutPoint]chainhash.Hash{}, coinbases: map[uint64]chainhash.Hash{},
	}, nil
}

// search reads up to stepBlocks blocks.
func (c *Chain) search(ctx context.Context, a ledger.ReversedAnchor, q *conflictSearch, s *follow.State) error {
	for range stepBlocks {
		var err error
		switch {
		case !q.atFork:
			err = c.readStale(ctx, q)
		case q.found == nil && q.height+1+c.param.Final <= s.Next:
			err = c.readFinal(ctx, a, q, s)
		default:
			return nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// readStale is one step of phase 1.
func (c *Chain) readStale(ctx context.Context, q *conflictSearch) error {
	best, err := c.HashAt(ctx, q.height)
	if q.atFork = err == nil && best == q.hash; err != nil || q.atFork {
		return err
	}
	block, err := c.block(ctx, q.hash)
	if err != nil {
		return fmt.Errorf("read the stale block %s: %w", q.hash, err)
	}
	if err := c.checkHeight(block, q.height); err != nil {
		return fmt.Errorf("%w: block %s: %w", chains.ErrEndpoint, q.hash, err)
	}
	for _, tx := range slices.Backward(block.Transactions()) { // A child comes after its parents.
		switch {
		case !q.wanted[*tx.Hash()]:
		case blockchain.IsCoinBase(tx):
			q.coinbases[q.height] = *tx.Hash()
		default:
			for _, in := range tx.MsgTx().TxIn {
				q.spenders[in.PreviousOutPoint], q.wanted[in.PreviousOutPoint.Hash] = *tx.Hash(), true
			}
		}
	}
	q.height, q.hash = q.height-1, block.MsgBlock().Header.PrevBlock.String()
	return nil
}

// readFinal is one step of phase 2.
func (c *Chain) readFinal(ctx context.Context, a ledger.ReversedAnchor, q *conflictSearch, s *follow.State) error {
	height := q.height + 1
	hash, err := c.HashAt(ctx, height)
	if err != nil {
		return err
	}
	block, err := c.block(ctx, hash)
	if err != nil {
		return fmt.Errorf("read block %s: %w", hash, err)
	}
	if followed := s.Hash(height); followed != "" && followed != hash || block.MsgBlock().Header.PrevBlock.String() != q.hash {
		return fmt.Errorf("the best chain changed at block %d while it was being read", height)
	}
	q.height, q.hash = height, hash
	if i := slices.IndexFunc(block.Transactions(), q.conflictsWith); i >= 0 {
		q.found = &ledger.ConflictFact{Batch: a.Batch, TxID: block.Transactions()[i].Hash().String(), Height: height, Block: hash}
	}
	return nil
}

// conflictsWith reports whether a transaction of the block that was read last makes the deposit impossible.
func (q *conflictSearch) conflictsWith(tx *btcutil.Tx) bool {
	if blockchain.IsCoinBase(tx) {
		stale, needed := q.coinbases[q.height]
		return needed && stale != *tx.Hash()
	}
	return slices.ContainsFunc(tx.MsgTx().TxIn, func(in *wire.TxIn) bool {
		stale, needed := q.spenders[in.PreviousOutPoint]
		return needed && stale != *tx.Hash()
	})
}

// staleBlockWith finds the stale block of a height that contains a transaction. The ledger has no hash
// for a deposit that was reversed before protocol version 4.
func (c *Chain) staleBlockWith(ctx context.Context, txid chainhash.Hash, height uint64) (string, error) {
	var tips []struct {
		Height uint64 `json:"height"`
		Hash   string `json:"hash"`
		Length uint64 `json:"branchlen"`
	}
	if err := c.rpc.call(ctx, &tips, "getchaintips"); err != nil {
		return "", err
	}
	for _, tip := range tips {
		if tip.Height < height || tip.Height-height >= min(tip.Length, follow.Window) {
			continue
		}
		// A branch of which the node has only the headers is skipped.
		block, err := c.block(ctx, tip.Hash)
		for at := tip.Height; err == nil && at > height; at-- {
			block, err = c.block(ctx, block.MsgBlock().Header.PrevBlock.String())
		}
		if err == nil && slices.ContainsFunc(block.Transactions(), func(tx *btcutil.Tx) bool { return *tx.Hash() == txid }) {
			return block.Hash().String(), nil
		}
	}
	return "", fmt.Errorf("the chain node has no stale block of height %d that contains the deposit", height)
}
