package ethereum

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/erc20"
	"github.com/coffer-network/coffer/chains/internal/follow"
	"github.com/coffer-network/coffer/ledger/fixed"
)

const (
	// holdingsAtOnce keeps the result below the 24,576 bytes that a constructor may return.
	holdingsAtOnce = 500
	// balanceBlocks covers this member's finalized block, the attested one, and another endpoint's.
	balanceBlocks = 3
)

// balanceCache holds the balances at the last few blocks that were asked about. They never change, whereas the
// ledger asks for them every minute.
type balanceCache struct {
	mu     sync.Mutex // Held while balances are read.
	blocks []*blockBalances

	final atomic.Pointer[header] // the last finalized block that Custody looked up
}

type blockBalances struct {
	hash    string
	amounts map[[2]string]fixed.Int // by token and owner
	refused map[string]refusal      // by token
}

type refusal struct {
	err error
	at  time.Time
}

func (c *balanceCache) at(hash string) *blockBalances {
	if i := slices.IndexFunc(c.blocks, func(b *blockBalances) bool { return b.hash == hash }); i >= 0 {
		return c.blocks[i]
	}
	b := &blockBalances{hash: hash, amounts: map[[2]string]fixed.Int{}, refused: map[string]refusal{}}
	if c.blocks = append(c.blocks, b); len(c.blocks) > balanceBlocks {
		c.blocks = slices.Delete(c.blocks, 0, 1)
	}
	return b
}

// holdings returns the balances of a token at a block, or those of the native coin if token is empty.
func (r *rollup) holdings(ctx context.Context, token string, owners []string, block string) ([]fixed.Int, error) {
	r.balances.mu.Lock()
	defer r.balances.mu.Unlock()
	known := r.balances.at(block)
	missing := slices.DeleteFunc(slices.Clone(owners), func(owner string) bool {
		_, ok := known.amounts[[2]string{token, owner}]
		return ok
	})
	if last := known.refused[token]; len(missing) > 0 && last.err != nil && !r.due(last.at, surveyEvery) {
		return nil, last.err
	}
	at := map[string]any{"blockHash": block, "requireCanonical": true}
	for size := holdingsAtOnce; len(missing) > 0; {
		group := missing[:min(size, len(missing))]
		amounts, err := r.readTogether(ctx, token, group, at)
		if tooMuch(err) || errors.Is(err, chains.ErrEndpoint) {
			// If one balance can be read, the endpoint has the state, and limits the call or runs no constructor.
			if _, err = r.readEach(ctx, token, group[:1], at); err == nil && len(group) > fewestBalances {
				size = (len(group) + 1) / 2
				continue
			} else if err == nil {
				group = missing
				amounts, err = r.readEach(ctx, token, group, at)
			}
		}
		if asRPC(err) || errors.Is(err, chains.ErrEndpoint) {
			known.refused[token] = refusal{err, r.now()}
			return nil, err
		} else if err != nil {
			return nil, transport(err)
		}
		for i, owner := range group {
			known.amounts[[2]string{token, owner}] = amounts[i]
		}
		missing = missing[len(group):]
	}
	amounts := make([]fixed.Int, len(owners))
	for i, owner := range owners {
		amounts[i] = known.amounts[[2]string{token, owner}]
	}
	return amounts, nil
}

// holdingsCode returns a program that is run in place of a constructor, with addresses behind it. Unlike
// balancesCode, it returns only the balances that are not zero, which saves 29 MB a day at 2,000 addresses:
//
//	for at = len(program); at < codesize; at += 20 {
//		if amount := balance of the address at code[at:]; amount >= 1<<128 {
//			revert
//		} else if amount != 0 {
//			output(at<<128 | amount)
//		}
//	}
//	output(at)
func holdingsCode(token string) []byte {
	read := "31" // BALANCE
	if token != "" {
		read = "602052" + "63" + erc20.BalanceOf[2:] + "600052" + // Store the call of balanceOf.
			"602060006024601c73" + strings.ToLower(token[2:]) + "5afa" + // STATICCALL
			"3d60201416156014" + "57" + "600051" // Revert unless it returned one word, and load that.
	}
	code := common.FromHex("60406000" + // The next output is at 64. The second operand becomes len(program).
		"5b388110602157" + // 0x04: Jump to the next address, if there is one.
		"8152602090036040f3" + // Output at, and return.
		"5b600080fd" + // 0x14: Revert.
		"5b50601401600456" + // 0x19: Add 20 to at, and repeat.
		"5b6020816000396000516060" + "1c" + read + // 0x21: Load the address, and read its balance.
		"8015601957" + "8060801c601457" + // Skip it if it is zero, and revert if it is too large.
		"8160801b178252" + "9060200190" + "6000601956") // Output it.
	code[3] = byte(len(code))
	return code
}

// readTogether reads balances in one call.
func (r *rollup) readTogether(ctx context.Context, token string, owners []string, at any) ([]fixed.Int, error) {
	code := holdingsCode(token)
	first := uint64(len(code))
	for _, owner := range owners {
		code = append(code, common.HexToAddress(owner).Bytes()...)
	}
	var words hexutil.Bytes
	if err := r.rpc.CallContext(ctx, &words, "eth_call", map[string]any{"data": hexutil.Encode(code)}, at); err != nil {
		return nil, err
	}
	malformed := fmt.Errorf("%w: the list of balances is malformed", chains.ErrEndpoint)
	if len(words) == 0 || len(words)%32 != 0 || binary.BigEndian.Uint64(words[len(words)-8:]) != uint64(len(code)) {
		return nil, malformed
	}
	amounts := make([]fixed.Int, len(owners))
	for word := range slices.Chunk(words[:len(words)-32], 32) {
		i := (binary.BigEndian.Uint64(word[8:16]) - first) / common.AddressLength
		if i >= uint64(len(owners)) {
			return nil, malformed
		}
		amounts[i], _ = erc20.ParseAmount(common.LeftPadBytes(word[16:], 32))
	}
	return amounts, nil
}

// blockOnBranch returns the hash of the follower's branch at a height. How old it may be depends only on the state
// that the chain node keeps.
func (r *rollup) blockOnBranch(ctx context.Context, s *rollupState, height uint64) (string, error) {
	head, ok := s.Head()
	switch last := r.balances.final.Load(); {
	case !ok || height > head.Height:
		return "", fmt.Errorf("%w: block %d has not been read yet", chains.ErrNoBalance, height)
	case height == head.Height:
		return head.Hash, nil
	case height == s.Final && height > 0:
		return s.FinalHash, nil
	case last != nil && last.Height == height:
		return last.Hash, nil
	}
	// The endpoint's block is on the follower's branch if a block above it still is afterwards.
	above := follow.Block{Height: s.Final, Hash: s.FinalHash}
	if height >= s.Final {
		above = head
	}
	h, err := r.headerAt(ctx, height)
	stays := false
	if err == nil {
		stays, err = r.has(ctx, above.Height, above.Hash)
	}
	switch {
	case errors.Is(err, chains.ErrBehind) || err == nil && !stays:
		return "", fmt.Errorf("%w: the chain node lacks block %d of this node's branch", chains.ErrNoBalance, above.Height)
	case err == nil && height < s.Final:
		r.balances.final.Store(&h)
	}
	return h.Hash, err
}
