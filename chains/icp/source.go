package icp

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sort"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/follow"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// source is the state of one ledger canister during one step.
type source struct {
	*book
	sender
	view   chains.View
	read   *read
	state  *follow.State
	start  uint64 // first height of interest
	tip    tip
	some   []block // blocks that came with the tip
	behind uint64  // number of blocks still unread after the step
	icp    *source // the ICP ledger's source, whose heights are the chain's heights; may be this one

	exhausted func() bool // reports whether the step has used its budget of requests
}

// Best implements follow.Source.
func (s *source) Best(context.Context) (uint64, error) { return s.tip.length - 1, nil }

// HashAt implements follow.Source.
func (s *source) HashAt(ctx context.Context, height uint64) (string, error) {
	b, err := s.from(ctx, height, 1)
	if err != nil {
		return "", err
	}
	return b[0].hash, nil
}

// from returns up to n blocks starting at a height. It uses the blocks that came with the tip if possible.
func (s *source) from(ctx context.Context, height, n uint64) ([]block, error) {
	if len(s.some) > 0 && height >= s.some[0].height && height < s.some[0].height+uint64(len(s.some)) {
		part := s.some[height-s.some[0].height:]
		return part[:min(n, uint64(len(part)))], nil
	}
	return s.blocks(ctx, height, n)
}

// Read implements follow.Source.
func (s *source) Read(ctx context.Context, from, to uint64, w follow.Want) ([]follow.Found, error) {
	var out []follow.Found
	for from <= to {
		part, err := s.from(ctx, from, to-from+1)
		if err != nil {
			return nil, err
		}
		for _, b := range part {
			f, err := s.found(ctx, b, w)
			if err != nil {
				return nil, err
			}
			out = append(out, f)
		}
		from += uint64(len(part))
	}
	return out, nil
}

// found returns the deposits and spends of the cluster in a block.
func (s *source) found(ctx context.Context, b block, w follow.Want) (f follow.Found, err error) {
	f = follow.Found{Block: follow.Block{Height: b.height, Hash: b.hash, Nanos: b.time}, Parent: b.parent}
	watched := func(id string) bool {
		if s.native || s.view.Watched == nil {
			return w.Address(id, b.height)
		}
		_, ok := s.view.Watched.From(id)
		return ok
	}
	if err := b.checkDecoded(func(id string) bool { return s.pays[id] || watched(id) }); err != nil {
		return f, err
	}
	asset := s.c.assets[string(s.id)]
	comes := asset != "" && b.to != "" && !b.amount.IsZero() && watched(b.to)
	goes := b.from != "" && (s.pays[b.from] || watched(b.from))
	if !comes && !goes {
		return f, nil
	}
	id := address.Principal(s.id) + "/" + strconv.FormatUint(b.height, 10)
	place := s.placed(id, b)
	if place == "" {
		if place, err = s.place(ctx, b); err != nil {
			return f, err
		}
	}
	if comes {
		f.Inflows = []ledger.InflowFact{{
			Chain: s.c.name, ID: id, Address: b.to, Asset: asset,
			Amount: b.amount, Height: b.height, Block: place,
		}}
	}
	if goes {
		f.Spends = []follow.Spend{spend(b, place)}
	}
	return f, nil
}

// placed returns the result of place for a token's block that the follower has recorded, or an empty string. Each new
// account makes it read the last blocks again, and placing an old one takes a search through ICP's whole history.
func (s *source) placed(inflow string, b block) string {
	if s.native || s.state.Hash(b.height) != b.hash {
		return ""
	}
	if p := s.state.Spends[paidBy(b.from, b.number)]; p.Height == b.height && p.Block != "" {
		return p.Block
	}
	return s.state.Inflows[inflow].Block
}

func spend(b block, place string) follow.Spend {
	return follow.Spend{
		Resource: paidBy(b.from, b.number), TxID: strconv.FormatUint(b.height, 10), Payload: b.move.identity(),
		Height: b.height, Block: place, Outcome: ledger.OutcomePaid, Fee: b.fee,
	}
}

// errEarly means that a token's block is newer than the certified time of the ICP ledger's subnet. Each
// subnet has its own clock, so this can happen briefly after any such block.
var errEarly = errors.New("the ICP ledger has not reached the time of the block")

// place returns the hash of an ICP block. For a token's block, it returns the height and hash of the last ICP
// block before it, because a chain has a single height on which all members must agree.
func (s *source) place(ctx context.Context, b block) (string, error) {
	if s.native {
		return b.hash, nil
	}
	if b.time > s.icp.tip.time+uint64(tokenLead) {
		return "", fmt.Errorf("%w: block %d is dated in the future", chains.ErrEndpoint, b.height)
	}
	if b.time >= s.icp.tip.time {
		return "", errEarly
	}
	at, err := s.icp.before(ctx, b.time)
	return strconv.FormatUint(at.Height, 10) + "/" + at.Hash, err
}

// told returns the height and hash to report for a result of place.
func (s *source) told(height uint64, place string) (uint64, string) {
	of, hash, other := strings.Cut(place, "/")
	if !other {
		return height, place
	}
	height, _ = strconv.ParseUint(of, 10, 64)
	return height, hash
}

// before returns the last block before a time, or the first block if there is none.
func (s *source) before(ctx context.Context, nanos uint64) (follow.Block, error) {
	known := s.state.Blocks
	if i := sort.Search(len(known), func(i int) bool { return known[i].Nanos >= nanos }); i > 0 || known[0].Height == 0 {
		return known[max(i-1, 0)], nil
	}
	s.c.mu.Lock()
	at, ok := s.c.placed[nanos]
	s.c.mu.Unlock()
	if ok {
		return at, nil
	}
	height, err := s.since(ctx, nanos, known[0].Height)
	if err != nil {
		return follow.Block{}, err
	}
	b, err := s.blocks(ctx, max(height, 1)-1, 1)
	if err != nil {
		return follow.Block{}, err
	}
	at = follow.Block{Height: b[0].height, Hash: b[0].hash}
	s.c.mu.Lock()
	defer s.c.mu.Unlock()
	s.c.placed[nanos] = at // The binary search is not repeated if this step fails.
	return at, nil
}

// paidBy names a payout number by the paying account, because blocks contain accounts rather than principals.
func paidBy(account string, number uint64) string {
	return account + ":" + strconv.FormatUint(number, 10)
}

// sender holds the cluster's principals, one for each key generation. All accounts of a principal share the
// payout numbers of its vault.
type sender struct {
	pays    map[string]bool      // identifiers of accounts that pay
	anchors map[string]string    // anchor names, by paidBy
	exact   map[string]string    // identities of the transfers planned under a retired key, by paidBy
	vaults  map[string]numbering // vaults whose next number is in the view, by identifier
	current numbering            // of the principal whose key is not retired
	retired func(account string) bool

	// payers has the anchors of the current key's batches, each with the paidBy of its transfer. That is empty
	// if the batch pays on another canister.
	payers map[string]string
}

// numbering is the sequence of one principal's numbers.
type numbering struct {
	name  string // the key of the sequence in the ledger
	next  uint64 // the number that the ledger assigns next
	gives bool   // the view has this sequence

	ownNext  uint64 // the next number in the asset's own sequence
	separate bool   // the ledger numbers new transfers in that sequence
}

// senderOf returns the sender as the ledger canister of an asset sees it.
func (c *Chain) senderOf(v chains.View, canister []byte) sender {
	asset, own := c.assets[string(canister)], c.sequences[string(canister)]
	s := sender{pays: map[string]bool{}, anchors: map[string]string{}, exact: map[string]string{}, vaults: map[string]numbering{}, retired: v.IsRetired}
	s.payers = map[string]string{}
	for _, text := range v.Vaults {
		a, err := address.ParseICPAccount(text)
		if err != nil {
			continue
		}
		s.pays[a.ID] = true
		if v.Sequence == nil || v.Emptied != nil && v.Emptied(a.String(), asset) {
			continue
		}
		n := numbering{name: a.String()}
		if next, used := v.Sequence(ledger.NumberedAnchor(n.name, own)); own != 0 && ledger.SequenceOf(next) == own {
			n.ownNext, n.separate = next, used
		}
		if n.next, n.gives = v.Sequence(n.name); n.gives {
			s.vaults[a.ID] = n
		}
		if !s.current.gives && !v.IsRetired(a.ID) {
			s.current = n
		}
	}
	for _, a := range v.Anchors {
		if p := newest(a).Numbered; p != nil {
			from := payer(p)
			s.pays[from], s.anchors[paidBy(from, p.Number)] = true, a.Name
			switch {
			case v.IsRetired(p.Payer.Address):
			case bytes.Equal(c.canister(p.Token), canister):
				s.payers[a.Name] = paidBy(from, p.Number)
			default:
				s.payers[a.Name] = ""
			}
			if identity, err := c.identity(newest(a)); err == nil && v.IsRetired(p.Payer.Address) {
				s.exact[paidBy(from, p.Number)] = identity
			}
		}
	}
	return s
}

// payer returns the identifier of the account from which a transfer is made.
func payer(p *ledger.NumberedTx) string {
	owner, err := address.ParsePrincipal(p.Payer.Address)
	if err != nil {
		return ""
	}
	return address.ICPAccountOf(owner, p.Owner.Path.Subaccount).ID
}

// numberingOf returns the numbers under which the account of a resource pays. It has none for an
// account under a retired key, unless that is a vault in which the ledger still has some of the asset.
func (s sender) numberingOf(resource string) numbering {
	account, _, _ := strings.Cut(resource, ":")
	if n, ok := s.vaults[account]; ok || s.retired(account) {
		return n
	}
	return s.current
}

// imitates reports whether a transfer under a retired key bears the number of an open batch and is
// not its payment. A token's ledger uses up no number, so the batch may still pay, or expire.
func (s sender) imitates(resource, identity string) bool {
	planned, ok := s.exact[resource]
	return ok && identity != planned
}

// unplanned reports whether a spend uses a number that the ledger has not assigned yet, and so cannot have planned.
// That includes every number in the sequence of another asset, and that of a batch which pays from another account
// or on another canister: an outdated ledger can assign a number before any member has read its earlier use.
func (s sender) unplanned(p follow.Spend) bool {
	number, err := numberIn(p.Resource)
	n := s.numberingOf(p.Resource)
	assigned := number < n.next || ledger.SequenceOf(n.ownNext) <= number && number < n.ownNext
	if planned, open := s.payers[ledger.NumberedAnchor(n.name, number)]; open && planned != p.Resource {
		assigned = false
	}
	return n.gives && err == nil && !assigned
}

func numberIn(resource string) (uint64, error) {
	_, number, _ := strings.Cut(resource, ":")
	return strconv.ParseUint(number, 10, 64)
}

// anchor returns the ledger's name for the resource that a block consumed.
func (s sender) anchor(resource string) string {
	if name, ok := s.anchors[resource]; ok {
		return name
	}
	number, err := numberIn(resource)
	if err != nil {
		return resource
	}
	return ledger.NumberedAnchor(s.numberingOf(resource).name, number)
}

// identity returns the identity that the block of a planned transfer will have.
func (c *Chain) identity(a ledger.Attempt) (string, error) {
	if a.Numbered == nil {
		return "", fmt.Errorf("%w: no transfer on the Internet Computer", chains.ErrAttempt)
	}
	t, err := c.planned(a.Numbered)
	if err != nil {
		return "", fmt.Errorf("%w: %w", chains.ErrAttempt, err)
	}
	return move{from: payer(a.Numbered), to: t.to.ID, amount: t.amount, fee: t.fee, number: t.number, created: t.created}.identity(), nil
}
