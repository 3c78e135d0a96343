package ethereum

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/erc20"
	"github.com/coffer-network/coffer/chains/internal/follow"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// Native deposits are found in balances at finalized heights (spec: outflows §8.4).
// What a contract sends leaves no log and is in no block's body; a balance shows it.
// So all watched addresses are gone through once for each finalized height, a
// bounded number in a step, and those that hold more than the ledger has counted are
// asked about in every step until it has. An address that a block shows as a recipient
// is asked about as soon as that block is final, without waiting for its turn.
const (
	// nativeStep: at a step each six seconds a hundred thousand addresses take five
	// minutes, in which finality moves once on the main network.
	nativeStep = 2000
	// maxRich bounds the addresses of the second kind: what finds no place is met
	// again in the next round.
	maxRich = 256
	// maxSmall bounds what is told of those that hold too little to count: it is shown to
	// their owners, and nothing depends on it.
	maxSmall = 4096
)

// natives are the native deposits that the view's ledger has not counted, at the
// finalized height.
func (c *Chain) natives(ctx context.Context, s *follow.State, v chains.View, tip ledger.HeightReport) ([]chains.Seen, error) {
	if v.Native == nil || v.Watched == nil || c.native == "" || tip.Hash == "" {
		return nil, nil
	}
	n := s.Native
	if n.Next >= v.Watched.Registered() && tip.Height > n.Height || n.Next > v.Watched.Registered() {
		n.Height, n.Next = tip.Height, 0
	}
	known := c.rich.Load()
	if known == nil || known.block != tip.Hash {
		known = &rich{block: tip.Hash}
	}
	ask := slices.Clone(n.Rich)
	paid := c.payments.due(tip.Height, nativeStep)
	for _, p := range paid {
		ask = append(ask, p.to)
	}
	for left := nativeStep; left > 0 && n.Next < v.Watched.Registered(); n.Next++ {
		if a, ok := v.Watched.Number(n.Next); ok { // Most numbers belong to other chains.
			ask, left = append(ask, a), left-1
		}
	}
	slices.Sort(ask)
	ask = slices.Compact(ask)
	n.Rich = nil
	head, _ := s.Head()
	wei := maps.Clone(known.wei)
	ask = slices.DeleteFunc(ask, func(a string) bool { _, ok := wei[a]; return ok })
	balances, err := c.balances(ctx, ask, tip.Hash)
	if err != nil {
		return nil, err
	}
	if wei == nil {
		wei = map[string]fixed.Int{}
	}
	for i, a := range ask {
		wei[a] = balances[i]
	}
	var seen []chains.Seen
	crowded := map[string]bool{} // found no place in Rich
	small := map[string]chains.Seen{}
	if before := c.small.Load(); before != nil {
		maps.Copy(small, *before)
	}
	for _, a := range slices.Sorted(maps.Keys(wei)) {
		balance := wei[a]
		total, word := v.Native(a, tip.Height, balance)
		switch {
		case word == ledger.NativeNothing || word == ledger.NativeSmall:
			delete(wei, a)
		case len(n.Rich) == maxRich:
			delete(wei, a)
			crowded[a] = true
		default:
			n.Rich = append(n.Rich, a)
		}
		delete(small, a)
		in := chains.Seen{Depth: head.Height - tip.Height + 1, Fact: ledger.InflowFact{
			Chain: c.name, ID: ledger.NativeIDOn(c.name, a, tip.Height), Address: a, Asset: c.native,
			Amount: total, Height: tip.Height, Block: tip.Hash, Balance: balance,
		}}
		switch {
		case word == ledger.NativeMore:
			seen = append(seen, in)
		case word == ledger.NativeSmall && len(small) < maxSmall:
			small[a] = in
		}
	}
	c.payments.remove(slices.DeleteFunc(paid, func(p payment) bool { return crowded[p.to] }))
	c.small.Store(&small)
	c.rich.Store(&rich{tip.Hash, wei})
	s.Native = n
	return seen, nil
}

// rich are balances at a final block, which stay what they are, of addresses that hold more than
// the ledger has counted.
type rich struct {
	block string
	wei   map[string]fixed.Int
}

// balancesCode is run in place of a contract's constructor. It returns the balance of each
// address that stands behind it, 32 bytes each:
//
//	for at, to := 39, 0; at < codesize; at, to = at+20, to+32 {
//		codecopy(to+12, at, 20)
//		mstore(to, balance(mload(to)))
//	}
//	return(0, to)
var balancesCode = common.FromHex("602760005b388210600e576000f35b60148282600c013980513181526020019060140190600456")

// balancesAtOnce cost 2.4 million gas, or 13.4 million under the Glamsterdam rules. Some providers
// allow a call less, so a refused group is halved, down to fewestBalances.
const balancesAtOnce, fewestBalances = 250, 16

// balances of the native coin at a block of the best chain: many in one question, or one by
// one where a node runs no code without a contract.
func (c *Chain) balances(ctx context.Context, owners []string, block string) ([]fixed.Int, error) {
	if c.rollup != nil {
		return c.rollup.holdings(ctx, "", owners, block)
	}
	at := map[string]any{"blockHash": block, "requireCanonical": true}
	var out []fixed.Int
	for size := balancesAtOnce; len(out) < len(owners); {
		group := owners[len(out):min(len(out)+size, len(owners))]
		code := slices.Clone(balancesCode)
		for _, owner := range group {
			code = append(code, common.HexToAddress(owner).Bytes()...)
		}
		var words hexutil.Bytes
		err := c.rpc.CallContext(ctx, &words, "eth_call", map[string]any{"data": hexutil.Encode(code)}, at)
		if err != nil && !tooMuch(err) {
			return nil, transport(err)
		}
		if err != nil && len(group) > fewestBalances {
			size = (len(group) + 1) / 2
			continue
		}
		if err != nil || len(words) != 32*len(group) {
			group = owners[len(out):]
			if words, err = c.oneByOne(ctx, group, at); err != nil {
				return nil, err
			}
		}
		for i, owner := range group {
			wei, fits := erc20.ParseAmount(words[32*i : 32*i+32])
			if !fits {
				return nil, fmt.Errorf("%w: balance of %s is beyond 2^128", chains.ErrEndpoint, owner)
			}
			out = append(out, wei)
		}
	}
	return out, nil
}

func (c *Chain) oneByOne(ctx context.Context, owners []string, at any) (words hexutil.Bytes, err error) {
	wei := make([]hexutil.Big, len(owners))
	batch := make([]rpc.BatchElem, len(owners))
	for i, owner := range owners {
		batch[i] = rpc.BatchElem{Method: "eth_getBalance", Args: []any{owner, at}, Result: &wei[i]}
	}
	if err := c.rpc.ask(ctx, &c.state, batch); err != nil {
		return nil, err
	}
	for i := range batch {
		if err := batch[i].Error; err != nil {
			return nil, transport(err)
		}
		words = append(words, common.BigToHash(wei[i].ToInt()).Bytes()...)
	}
	return words, nil
}

// atNativeHeight restates deposits at the height that the ledger names, where all members find the same balances. A
// deposit stays as it is if it arrived later, or if the chain node no longer has that block's state. The member then
// requests a later height.
func (c *Chain) atNativeHeight(ctx context.Context, v chains.View, deposits []chains.Seen, hashAt func(uint64) (string, error)) error {
	height := v.NativeHeight
	if len(deposits) == 0 || height == 0 || height >= deposits[0].Fact.Height {
		return nil
	}
	block, err := hashAt(height)
	var balances []fixed.Int
	if err == nil {
		owners := make([]string, len(deposits))
		for i, in := range deposits {
			owners[i] = in.Fact.Address
		}
		balances, err = c.balances(ctx, owners, block)
	}
	if err != nil { // A step that failed here would report no height, and the ledger could then never name a later one.
		return transport(ctx.Err())
	}
	for i, balance := range balances {
		in, f := &deposits[i], &deposits[i].Fact
		if total, word := v.Native(f.Address, height, balance); word == ledger.NativeMore {
			in.Depth += f.Height - height
			f.ID, f.Amount, f.Height, f.Block, f.Balance = ledger.NativeIDOn(c.name, f.Address, height), total, height, block, balance
		}
	}
	return nil
}

// confirmsBalances reports whether this chain node has the balances on which a view's floats and native deposits rest.
func (c *Chain) confirmsBalances(ctx context.Context, v chains.View, o chains.Observations) (bool, error) {
	owners, fits := map[string][]string{}, map[string][]func(fixed.Int) bool{} // by block
	for _, in := range o.Inflows {
		if f := in.Fact; f.ID == ledger.NativeIDOn(c.name, f.Address, f.Height) {
			owners[f.Block] = append(owners[f.Block], f.Address)
			fits[f.Block] = append(fits[f.Block], func(wei fixed.Int) bool {
				total, word := v.Native(f.Address, f.Height, wei)
				return word == ledger.NativeMore && total == f.Amount
			})
		}
	}
	for _, f := range o.Floats {
		owners[o.Tip.Hash] = append(owners[o.Tip.Hash], f.Address)
		fits[o.Tip.Hash] = append(fits[o.Tip.Hash], func(wei fixed.Int) bool { return wei == f.Amount })
	}
	for block := range owners {
		balances, err := c.balances(ctx, owners[block], block)
		if asRPC(err) { // A node that is syncing has blocks before it has their state.
			return false, cmp.Or(c.CheckSynced(ctx), err)
		}
		if err != nil {
			return false, transport(err)
		}
		for i, wei := range balances {
			if !fits[block][i](wei) {
				return false, nil
			}
		}
	}
	return true, nil
}
