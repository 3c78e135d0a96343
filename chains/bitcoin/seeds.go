package bitcoin

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/btcsuite/btcd/chaincfg/chainhash"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/follow"
)

// A follower that began above the chain's start has not read the blocks that created the older coins. It
// seeds them from the certified ledger before it reads a block, so that it recognizes their spends. A seed
// counts in a balance only once it is verified: by its spend, or by the chain node's unspent outputs.
//
// The ledger can gain an old coin later, when a rescan or screening admits a deposit. The follower
// therefore compares its coins with the ledger's again in each step that reads blocks, before it reads them.

// A step verifies up to 1,000 coins, so 100,000 take a few minutes. Providers commonly accept batches of
// 100 calls.
const (
	verifyAtOnce  = 100
	verifyBatches = 10
)

// unseeded calls f with each coin of the ledger that a late follower should know and does not. Coins in
// the fork window are left out, because they may be on another branch.
func (c *Chain) unseeded(v chains.View, s *follow.State, f func(k follow.Coin, certified bool)) {
	if s.First == 0 || v.Coins == nil {
		return
	}
	below := max(s.First, s.Next-min(s.Next, follow.Window))
	for held, certified := range v.Coins {
		op, err := c.parseCoin(held.Outpoint)
		spend, spent := s.Spends[held.Outpoint]
		if spent && spend.Height+follow.Window+1 < s.Next {
			continue // It counts in no balance that can still be asked for.
		}
		if err != nil || held.Height == 0 || held.Height >= below {
			continue
		}
		if k := (follow.Coin{TxID: op.Hash, Output: op.Index, Height: held.Height, Sats: held.Sats}); !s.Coins.Has(k) {
			copy(k.Program[:], programOf(c.network, held.Address))
			f(k, certified)
		}
	}
}

// seed enters the certified coins that the follower lacks.
func (c *Chain) seed(v chains.View, s *follow.State) {
	c.unseeded(v, s, func(k follow.Coin, certified bool) {
		if certified {
			s.Adopt(k)
		}
	})
}

// seeding is the source of one step. It seeds before the first block is read, so that an idle step does
// not go through the ledger's coins.
type seeding struct {
	*Chain
	once func()
}

// Read implements follow.Source.
func (s seeding) Read(ctx context.Context, from, to uint64, w follow.Want) ([]follow.Found, error) {
	s.once()
	return s.Chain.Read(ctx, from, to, w)
}

// doubtful returns the seeds that do not count and that the ledger still follows.
func doubtful(v chains.View, s *follow.State) map[follow.Doubt][]follow.Coin {
	if s.First == 0 {
		return nil
	}
	return s.Coins.Doubtful(func(k follow.Coin) bool { return v.Coin != nil && v.Coin(s.Name(k)) })
}

// verify asks the chain node about some of the seeds, and keeps the answers that it gets before an error.
// The follower must have read its best block.
func (c *Chain) verify(ctx context.Context, s *follow.State, seeds []follow.Coin) {
	seeds = seeds[:min(len(seeds), verifyBatches*verifyAtOnce)]
	var lacking []follow.Coin
	progress := false
	note := func(err error) {
		if err != nil {
			s.Setback(progress, fmt.Errorf("verify the ledger's coins: %w", err))
		}
	}
	for group := range slices.Chunk(seeds, verifyAtOnce) {
		outputs, batched, err := c.outputs(ctx, group)
		for i, out := range outputs {
			if out.is(group[i]) {
				s.Coins.Seed(group[i], follow.Verified)
				progress = true
			} else {
				lacking = append(lacking, group[i])
			}
		}
		if note(err); !batched {
			break
		}
	}
	if len(lacking) > 0 {
		note(c.markMissing(ctx, s, lacking))
	}
}

// markMissing marks seeds that the chain node lacks as missing, if its best block is still the follower's.
func (c *Chain) markMissing(ctx context.Context, s *follow.State, lacking []follow.Coin) error {
	var best string
	if err := c.rpc.call(ctx, &best, "getbestblockhash"); err != nil {
		return err
	}
	if head, _ := s.Head(); head.Hash != best {
		return nil // A block that has arrived meanwhile may spend them.
	}
	for _, k := range lacking {
		s.Lack(k)
	}
	return nil
}

// settleSeeds verifies seeds and searches for those that are missing. Missing seeds are looked up again
// in every step, because the earlier answer may have been wrong.
func (c *Chain) settleSeeds(ctx context.Context, v chains.View, s *follow.State, lim follow.Limits) {
	seeds := doubtful(v, s)
	c.verify(ctx, s, seeds[follow.Unverified])
	c.verify(ctx, s, seeds[follow.Missing])
	from := s.Search
	if err := s.Seek(ctx, v, c, lim, doubtful(v, s)[follow.Missing]); err != nil {
		s.Setback(s.Search != from, fmt.Errorf("search for missing coins: %w", err))
	}
}

// reportSeeds adds the seeds that are still in doubt to a chain view.
func reportSeeds(v chains.View, s *follow.State, o *chains.Observations) {
	seeds := doubtful(v, s)
	for _, k := range seeds[follow.Missing] {
		o.Missing = append(o.Missing, s.Name(k))
	}
	if pending := len(seeds[follow.Unverified]) + len(o.Missing); pending > 0 {
		o.Scanned, o.Again = nil, o.Again+uint64(pending)
	}
}

// checkSeeds fails with chains.ErrNoBalance if the follower cannot tell whether a coin that counts exists.
func (c *Chain) checkSeeds(v chains.View, s *follow.State, ask chains.Ask) error {
	seeds := doubtful(v, s)
	unknown := slices.Concat(seeds[follow.Unverified], seeds[follow.Missing])
	c.unseeded(v, s, func(k follow.Coin, _ bool) { unknown = append(unknown, k) })
	for _, k := range unknown {
		if ask.Ours != nil && ask.Ours(s.Name(k)) {
			return fmt.Errorf("%w: coin %s is not verified yet", chains.ErrNoBalance, s.Name(k))
		}
	}
	return nil
}

// output is the chain node's description of an unspent output.
type output struct {
	Value  json.Number `json:"value"`
	Script struct {
		Hex string `json:"hex"`
	} `json:"scriptPubKey"`
}

// is reports whether an output exists, and has a coin's value and address.
func (o *output) is(k follow.Coin) bool {
	if o == nil {
		return false
	}
	sats, badValue := amount(o.Value)
	script, badScript := hex.DecodeString(o.Script.Hex)
	to, native, _ := program(script)
	return badValue == nil && badScript == nil && native && to == k.Program && uint64(sats) == k.Sats
}

// outputs looks coins up among the best chain's unspent outputs, in one request if the endpoint allows it.
// With an error, it returns the answers for the coins before the one that failed.
func (c *Chain) outputs(ctx context.Context, coins []follow.Coin) (all []*output, batched bool, err error) {
	params := make([][]any, len(coins))
	for i, k := range coins {
		params[i] = []any{chainhash.Hash(k.TxID).String(), k.Output, false}
	}
	if len(coins) > 1 {
		if all, err = batch[*output](ctx, c.rpc, "gettxout", params); err == nil {
			return all, true, nil
		}
	}
	// Endpoints reject batches in many ways. Single calls either succeed or give the real error.
	for _, p := range params[len(all):] {
		var out *output
		if err := c.rpc.call(ctx, &out, "gettxout", p...); err != nil {
			return all, false, err
		}
		all = append(all, out)
	}
	return all, false, nil
}
