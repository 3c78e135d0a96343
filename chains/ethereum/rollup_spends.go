package ethereum

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/rlp"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/follow"
	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// The follower reads a sender's nonce at the latest block, and then locates the block of each consumed nonce that the
// view asks about. It tries the block that the ledger or a known transaction ID names, then bisects the sender's nonce
// at older blocks, and reads whole blocks only where the chain node has no state any more.

const (
	// freshAnchor is how long an anchor is checked every noncesEvery. Afterwards it is checked with each survey.
	freshAnchor = 5 * time.Minute
	// vaultsEvery is the pause between two checks of the vaults for spends that the ledger has not planned.
	vaultsEvery = 2 * surveyEvery
	// turnAddresses are checked with each round through the balances, which makes about 900 a day. This
	// finds the foreign spends of deposit addresses that lower no balance.
	turnAddresses = 20
	// maxWanted bounds the nonces of one sender that a step considers.
	maxWanted = 1024
	// maxSent bounds the transaction IDs that are remembered, which only save calls.
	maxSent = 1024
)

// nonceSchedule says when nonces were last read.
type nonceSchedule struct {
	anchors       map[string]time.Time // when each open anchor was first checked
	fresh, vaults time.Time
}

// searchMemory is what the searches have learned from this endpoint alone, which therefore stays out of the cursor.
type searchMemory struct {
	floor  uint64            // the follower's first block, to which the rest refers
	before map[string]uint64 // a sender's nonce before that block, if it was not zero
	walks  map[string]uint64 // the height below which whole blocks are still to be searched, by resource
}

// sentTransactions remembers the last transaction that was broadcast for each resource.
type sentTransactions struct {
	mu  sync.Mutex
	ids map[string]common.Hash
}

func (t *sentTransactions) add(resource string, id common.Hash) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ids == nil || len(t.ids) >= maxSent {
		t.ids = map[string]common.Hash{}
	}
	t.ids[resource] = id
}

func (t *sentTransactions) get(resource string) (common.Hash, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	id, ok := t.ids[resource]
	return id, ok
}

// takeTurn schedules the next addresses of the slow round through all nonces.
func (s *rollupState) takeTurn(v chains.View) {
	if v.Sequence == nil {
		return
	}
	for taken, tried := 0, uint64(0); taken < turnAddresses && tried < s.Known; tried++ {
		s.Turn %= s.Known
		for _, a := range follow.Numbers(v.Watched, s.Turn, s.Turn+1) {
			s.Unsearched[a], taken = 1, taken+1
		}
		s.Turn++
	}
}

// scheduleSenders adds the senders whose nonces are due to s.Unsearched.
func (r *rollup) scheduleSenders(s *rollupState, v chains.View, surveyed bool) {
	n, now := &r.nonces, r.now()
	freshDue := r.due(n.fresh, noncesEvery)
	checked := make(map[string]time.Time, len(v.Anchors))
	for _, a := range v.Anchors {
		chain, sender, _, ok := parseResource(a.Name)
		since, known := n.anchors[a.Name]
		if !known {
			since = now
		}
		checked[a.Name] = since
		_, found := s.Spends[a.Name]
		if ok && chain == r.name && !found && (!known || surveyed || freshDue && now.Sub(since) < freshAnchor) {
			s.Unsearched[sender], n.fresh = max(s.Unsearched[sender], 1), now
		}
	}
	n.anchors = checked
	if surveyed && r.due(n.vaults, vaultsEvery) {
		n.vaults = now
		for _, vault := range v.Vaults {
			s.Unsearched[vault] = max(s.Unsearched[vault], 1)
		}
	}
}

// findSpends locates the spends of the senders that are due.
func (r *rollup) findSpends(ctx context.Context, s *rollupState, v chains.View, surveyed bool, more func() bool) (err error) {
	r.scheduleSenders(s, v, surveyed)
	if r.searches.before == nil || r.searches.floor != s.floor() {
		r.searches = searchMemory{floor: s.floor(), before: map[string]uint64{}, walks: map[string]uint64{}}
	}
	// After a failure, the searches that have begun wait, but new senders do not.
	retry := r.retries(r.locating, surveyed)
	senders := slices.DeleteFunc(slices.Sorted(maps.Keys(s.Unsearched)), func(a string) bool { return s.Unsearched[a] > 1 && !retry })
	if len(s.Unsearched) == 0 {
		r.locating = setback{}
	}
	if len(senders) == 0 {
		return nil
	}
	var failed error
	latest := r.survey.latest.Height
	if !surveyed {
		if latest, err = r.Best(ctx); err != nil {
			return fmt.Errorf("best block: %w", err)
		}
	}
	slices.SortStableFunc(senders, func(a, b string) int { return cmp.Compare(s.Unsearched[a], s.Unsearched[b]) }) // Long searches come last.
	for i, sender := range senders {
		if i > 0 && !more() {
			break
		}
		search := &nonceSearch{rollup: r, s: s, sender: sender, latest: latest, counts: map[uint64]uint64{}}
		count, err := search.count(ctx, latest)
		if asRPC(err) { // Another server behind the endpoint has named the block.
			err = fmt.Errorf("%w: %w", chains.ErrBehind, err)
		}
		if err != nil {
			return fmt.Errorf("nonce of %s: %w", sender, err)
		}
		if err := search.run(ctx, v, count, more); err != nil {
			s.Unsearched[sender], failed = max(s.Unsearched[sender], 2), errors.Join(failed, fmt.Errorf("spend of %s: %w", sender, err))
		}
	}
	if retry || failed != nil {
		r.locating.note(r.now(), failed)
	}
	return nil
}

// nonceSearch locates the spends of one sender in one step.
type nonceSearch struct {
	*rollup
	s      *rollupState
	sender string
	latest uint64
	counts map[uint64]uint64 // the sender's nonce after the block at a height
	last   *block            // the block that was read last, which often has the next spend too
}

func (q *nonceSearch) count(ctx context.Context, height uint64) (uint64, error) {
	if n, ok := q.counts[height]; ok {
		return n, nil
	}
	var n *hexutil.Uint64
	if err := q.rpc.CallContext(ctx, &n, "eth_getTransactionCount", q.sender, hexutil.Uint64(height)); err != nil {
		return 0, transport(err)
	}
	if n == nil {
		return 0, fmt.Errorf("%w: it has no nonce at block %d", chains.ErrBehind, height)
	}
	q.counts[height] = uint64(*n)
	return uint64(*n), nil
}

// run locates the consumed nonces that the view asks about, from the highest down.
func (q *nonceSearch) run(ctx context.Context, v chains.View, count uint64, more func() bool) error {
	s, hints := q.s, map[uint64]uint64{}
	all := count // All nonces from this one on are wanted.
	if v.Sequence != nil {
		if next, ours := v.Sequence(q.sender); ours {
			all = min(all, next)
		}
	}
	keeps := v.KeepSpendsFrom > 0 && slices.Contains(v.Vaults, q.sender)
	if kept, ok := s.Kept[q.sender]; keeps && ok {
		all = min(all, kept)
	}
	if count < q.searches.before[q.sender] { // A nonce never falls, so one of the two answers was false.
		delete(q.searches.before, q.sender)
	}
	var wanted []uint64
	missing := func(nonce uint64) bool {
		_, found := s.Spends[q.resource(nonce)]
		return !found && (nonce >= q.searches.before[q.sender] || hints[nonce] >= max(s.floor(), 1))
	}
	for _, a := range v.Anchors {
		if chain, sender, nonce, _ := parseResource(a.Name); chain == q.name && sender == q.sender && nonce < count {
			if hints[nonce] = a.Height; missing(nonce) {
				wanted = append(wanted, nonce)
			}
		}
	}
	for nonce := max(all, q.searches.before[q.sender]); nonce < count && len(wanted) < maxWanted; nonce++ {
		if missing(nonce) {
			wanted = append(wanted, nonce)
		}
	}
	complete := len(wanted) < maxWanted
	slices.Sort(wanted)
	wanted = slices.Compact(wanted)
	for i, nonce := range slices.Backward(wanted) {
		if !missing(nonce) {
			continue
		}
		left, err := q.locate(ctx, nonce, hints[nonce])
		if s.Unsearched[q.sender] = 2 + uint64(i) + left; err != nil || left > 0 || i > 0 && !more() {
			return err
		}
	}
	if !complete {
		return nil
	}
	delete(s.Unsearched, q.sender)
	maps.DeleteFunc(q.searches.walks, func(name string, _ uint64) bool { _, sender, _, _ := parseResource(name); return sender == q.sender })
	if keeps {
		s.Kept[q.sender] = count
	}
	return nil
}

func (q *nonceSearch) resource(nonce uint64) string {
	return ledger.NonceAnchor(q.name, q.sender, nonce)
}

// locate looks for the spend of a consumed nonce. It returns how many blocks are left to search.
func (q *nonceSearch) locate(ctx context.Context, nonce, hint uint64) (left uint64, err error) {
	if q.last != nil && q.take(q.last, nonce) {
		return 0, nil
	}
	if id, ok := q.sent.get(q.resource(nonce)); ok && hint == 0 {
		var tx *struct{ BlockNumber *hexutil.Uint64 }
		if q.rpc.CallContext(ctx, &tx, "eth_getTransactionByHash", id) == nil && tx != nil && tx.BlockNumber != nil {
			hint = uint64(*tx.BlockNumber)
		}
	}
	if hint > 0 && hint <= q.latest {
		if found, err := q.try(ctx, hint, nonce); found || err != nil {
			return 0, err
		}
	}
	name, floor := q.resource(nonce), q.s.floor()
	upto, walking := q.searches.walks[name]
	if walking && upto > floor {
		// The refusal that began the walk may have been transient, or another endpoint's.
		if _, err := q.count(ctx, upto-1); err != nil {
			return q.walk(ctx, nonce, upto)
		}
	}
	height, exact, err := q.bisect(ctx, nonce)
	switch {
	case err != nil:
		return 0, err
	case exact && height < floor:
		q.searches.before[q.sender] = q.counts[height]
		return 0, nil
	case exact:
		return 0, q.takeExact(ctx, height, nonce)
	case walking && upto <= floor:
		return 1, fmt.Errorf("no transaction has nonce %d, and the chain node lacks the state to find what consumed it", nonce)
	}
	if next, ok := q.s.Spends[q.resource(nonce+1)]; ok {
		height = min(height, next.Height)
	}
	if walking {
		height = min(height, upto-1)
	}
	return q.walk(ctx, nonce, height+1)
}

// bisect returns the lowest height, from just below the follower's first block on, after which the chain node shows a
// nonce as consumed. That is not exact if the node has no state of the block below.
func (q *nonceSearch) bisect(ctx context.Context, nonce uint64) (height uint64, exact bool, err error) {
	// The block is between the heights low and high.
	low, high, exact := max(q.s.floor(), 1)-1, q.latest, true
	for h, n := range q.counts {
		if n > nonce {
			high = min(high, h)
		} else {
			low = max(low, h+1)
		}
	}
	// Most spends are recent, and old state is the first to go, so the search widens from the top.
	for reach := uint64(64); low < high; reach = min(4*reach, high) {
		probe := max(low+(high-low)/2, high-min(high, reach))
		switch n, err := q.count(ctx, probe); {
		case asRPC(err):
			low, exact = probe+1, false
		case err != nil:
			return 0, false, err
		case n > nonce:
			high = probe
		default:
			low, exact = probe+1, true
		}
	}
	return high, exact, nil
}

// walk searches whole blocks below a height for a transaction that names the sender and the nonce.
func (q *nonceSearch) walk(ctx context.Context, nonce, upto uint64) (left uint64, err error) {
	name, floor := q.resource(nonce), q.s.floor()
	q.searches.walks[name] = upto
	for end := max(floor, upto-min(upto, stepBlocks)); upto > end; q.searches.walks[name] = upto {
		from := max(end, upto-min(upto, uint64(q.whole.size())))
		blocks, err := q.bodies(ctx, heightsOf(from, upto-1))
		if err != nil {
			return upto - floor, err
		}
		for i, raw := range blocks {
			var b *struct{ Transactions []json.RawMessage }
			if err := bounded.JSON(raw, &b); err != nil || b == nil {
				return upto - floor, fmt.Errorf("%w: block %d cannot be read", chains.ErrEndpoint, from+uint64(i))
			}
			for _, text := range b.Transactions {
				var tx struct { // A new type may give these fields another form.
					From  common.Address
					Nonce *hexutil.Uint64
				}
				if json.Unmarshal(text, &tx) == nil && tx.From == common.HexToAddress(q.sender) && tx.Nonce != nil && uint64(*tx.Nonce) == nonce {
					return 0, q.takeExact(ctx, from+uint64(i), nonce)
				}
			}
		}
		upto = from
	}
	return max(upto-min(upto, floor), 1), nil
}

// try reports whether the block at a height has the sender's signed transaction with a nonce, and enters it.
func (q *nonceSearch) try(ctx context.Context, height, nonce uint64) (found bool, err error) {
	if q.last, err = q.block(ctx, height, ""); err != nil {
		return false, err
	}
	return q.take(q.last, nonce), nil
}

// takeExact enters the spend of a nonce that the block at a height has consumed. If the sender has signed no such
// transaction, the spend is foreign: a deposit from Ethereum, or an EIP-7702 authorization. The block's hash then
// stands for the transaction ID.
func (q *nonceSearch) takeExact(ctx context.Context, height, nonce uint64) error {
	if found, err := q.try(ctx, height, nonce); found || err != nil {
		return err
	}
	// The nonces that led here may be of another branch or a lagging server, and a foreign spend halts payouts.
	b, sender := q.last, common.HexToAddress(q.sender)
	if !slices.ContainsFunc(b.txs, func(tx transaction) bool { return tx.mayConsume(sender, nonce) }) {
		err := fmt.Errorf("%w: nothing in block %d consumes nonce %d", chains.ErrEndpoint, height, nonce)
		if slices.ContainsFunc(b.txs, transaction.unknownType) {
			err = fmt.Errorf("%w, or %w", err, chains.ErrUndecodable)
		}
		return err
	}
	q.s.Spends[q.resource(nonce)] = follow.Spend{Resource: q.resource(nonce), TxID: b.Hash, Payload: b.Hash, Height: height, Block: b.Hash}
	return nil
}

// senderField is the position of the sender among the fields of each foreign type that raises its sender's nonce:
// the OP Stack's deposit, and Arbitrum's unsigned, contract and retry transactions.
var senderField = map[byte]int{opDepositType: 1, 0x65: 1, 0x66: 2, 0x68: 2}

// senderless are the foreign types that raise no nonce: the OP Stack's refunds, and Arbitrum's deposits, submissions of
// retryables and internal transactions.
var senderless = []byte{0x7d, 0x64, 0x69, 0x6a}

// unknownType reports whether the follower cannot tell which nonces a transaction consumes.
func (tx transaction) unknownType() bool {
	_, known := senderField[tx.raw[0]]
	return !known && !slices.Contains(senderless, tx.raw[0]) && tx.decode() == nil
}

// mayConsume reports whether a transaction can consume a nonce without being signed with it: it is of a foreign type and
// its verified bytes name the address as its sender, or it carries the address's authorization.
func (tx transaction) mayConsume(sender common.Address, nonce uint64) bool {
	decoded := tx.decode()
	if decoded == nil {
		fields := typedFields(tx.raw)
		var from common.Address
		i, known := senderField[tx.raw[0]]
		return known && i < len(fields) && rlp.DecodeBytes(fields[i], &from) == nil && from == sender
	}
	return slices.ContainsFunc(decoded.SetCodeAuthorizations(), func(a types.SetCodeAuthorization) bool {
		authority, err := a.Authority()
		return err == nil && authority == sender && a.Nonce == nonce
	})
}

// take enters the sender's signed transaction with a nonce, if a block has it. Its outcome follows from the block's
// hash, and is shown only once the block is final. Its fee does not follow from the hash, and is left to feePaid.
func (q *nonceSearch) take(b *block, nonce uint64) (found bool) {
	for _, tx := range b.txs {
		decoded := tx.decode()
		if decoded == nil || decoded.Nonce() != nonce {
			continue
		}
		if from, err := types.Sender(q.signer, decoded); err != nil || from != common.HexToAddress(q.sender) {
			continue
		}
		p := follow.Spend{Resource: q.resource(nonce), TxID: tx.id.Hex(), Payload: q.signer.Hash(decoded).Hex(), Height: b.Height, Block: b.Hash}
		if to := decoded.To(); to != nil {
			// Both calls fail only for a transaction that the ledger cannot have planned, whose outcome is never shown.
			value, _ := fixed.FromBytes(decoded.Value().Bytes())
			p.Outcome, p.Kept, _ = q.outcome(tx.receipt, &ledger.EthereumTx{
				From: q.sender, To: address.EthereumAddress(*to), Value: value, Data: decoded.Data(),
			})
		}
		q.s.Spends[p.Resource] = p
		return true
	}
	return false
}
