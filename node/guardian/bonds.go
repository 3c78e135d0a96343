package guardian

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/bitcoin"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/guardian/internal/compensation"
)

const (
	bondsFile = "bonds.json"
	// dayBlocks is about a day of Bitcoin blocks. A follower also looks this far back for coins
	// that arrived before their address was registered.
	dayBlocks = 144
	// lastingBlocks is how long a bond must stay locked to count against the claims. Depositors then have 30
	// days to withdraw, as with the ledger's theft cover.
	lastingBlocks = 30 * dayBlocks
)

type coin = compensation.Coin

// less returns a − b, or 0 if b is larger.
func less(a, b uint64) uint64 { return a - min(a, b) }

func sameGuardians(a, b address.BondTerms) bool {
	return a.Quorum == b.Quorum && slices.Equal(a.Guardians, b.Guardians)
}

func currentGuardians(v *ledger.State) address.BondTerms {
	return address.BondTerms{Guardians: v.Params.Guardians, Quorum: int(v.Params.GuardianQuorum)}
}

// bondAddress is an address of bonds, or the one at which a set of guardians keeps a remainder.
type bondAddress struct {
	Address string            `json:"address"`
	From    uint64            `json:"from"`
	Member  ledger.MemberID   `json:"member"`
	Terms   address.BondTerms `json:"terms"`
}

// coinSpend is the confirmed transaction that spent a coin.
type coinSpend struct {
	TxID   string `json:"txid"`
	Height uint64 `json:"height"`
}

// bondRecord is the state of the bonds on the guardian's own Bitcoin node at the last look. The ledger's
// list is not enough, because thieves decide which coins the ledger still counts.
type bondRecord struct {
	Addresses []bondAddress        `json:"addresses"` // only appended to, because the cursor numbers them
	Cursor    chains.Cursor        `json:"cursor"`
	Height    uint64               `json:"height"`  // of the best block
	FeeRate   uint64               `json:"feeRate"` // sat/kvB in recent blocks
	Bonds     []coin               `json:"bonds"`   // spent ones too
	Spends    map[string]coinSpend `json:"spends"`  // by outpoint
}

// unspent returns the bonds of one set of guardians that no block has spent.
func (r *bondRecord) unspent(set address.BondTerms) []coin {
	return slices.DeleteFunc(slices.Clone(r.Bonds), func(c coin) bool {
		_, spent := r.Spends[c.Outpoint]
		return spent || !sameGuardians(c.Terms, set)
	})
}

// bondTotals is the value of the current guardians' unspent bonds, in satoshi.
type bondTotals struct {
	all     uint64
	lasting uint64 // of those that no operator can take back within lastingBlocks
}

// bonds follows Bitcoin, and adds up the unspent bonds whose quorum the current guardians can form.
func (g *Guardian) bonds(ctx context.Context) (sats bondTotals, err error) {
	r, err := g.followBonds(ctx)
	if err != nil {
		return sats, err
	}
	for _, c := range r.Bonds {
		present := slices.DeleteFunc(slices.Clone(c.Terms.Guardians), func(key string) bool { return !slices.Contains(g.books.Params.Guardians, key) })
		if _, spent := r.Spends[c.Outpoint]; spent || len(present) < c.Terms.Quorum {
			continue
		}
		if sats.all += c.Sats; c.LockedAt(r.Height + lastingBlocks) {
			sats.lasting += c.Sats
		}
	}
	return sats, nil
}

// knownBonds returns the record of the last look, and needs no chain node. A directory of a release up to
// 0.3.0 has no record until its next look, so the snapshot's bonds are used instead.
func (g *Guardian) knownBonds() (*bondRecord, error) {
	r := &bondRecord{}
	if err := readJSON(g.at(bondsFile), r); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if r.Height == 0 {
		r.Height, r.Bonds = bitcoinTip(g.books), nil
		for outpoint, b := range g.books.External.All() {
			v, _ := g.books.Vouchers.Get(b.Address)
			r.Bonds = append(r.Bonds, coin{Outpoint: outpoint, Sats: b.Sats, Height: b.Height, Member: v.Member, Terms: v.Terms})
		}
	}
	return r, nil
}

// followBonds reads Bitcoin up to its best block, and stores the result for offline signing.
func (g *Guardian) followBonds(ctx context.Context) (*bondRecord, error) {
	r, err := g.knownBonds()
	if err != nil {
		return nil, err
	}
	if err := r.register(g.books, g.latest()); err != nil || len(r.Addresses) == 0 {
		return r, err
	}
	chain, err := g.bondFollower(r.firstHeight())
	if err != nil {
		return nil, err
	}
	watched := chains.Watch(nil)
	for _, a := range r.Addresses {
		watched.Add(a.Address, a.From)
	}
	// Nothing is reported as counted and every coin is of interest, so the follower forgets nothing.
	view := chains.View{Watched: watched, Coin: func(string) bool { return true }}
	for {
		o, cursor, err := chain.Watch(ctx, view, r.Cursor)
		if err != nil {
			return nil, errors.Join(fmt.Errorf("follow the bonds: %w", err), g.saveBonds(r))
		}
		if r.Cursor = cursor; o.Stuck != nil {
			return nil, errors.Join(fmt.Errorf("follow the bonds: %w", o.Stuck), g.saveBonds(r))
		}
		if o.Behind == 0 && o.Again == 0 {
			r.observe(o)
			return r, g.saveBonds(r)
		}
	}
}

// bondFollower opens a Bitcoin adapter for the bonds alone, because an adapter caches the
// addresses of one view.
func (g *Guardian) bondFollower(start uint64) (chains.Chain, error) {
	if c, ok := g.injected[ledger.Bitcoin]; ok {
		return c, nil
	}
	p, _ := g.books.Chain(ledger.Bitcoin)
	p.Start = max(p.Start, start)
	return bitcoin.New(bitcoin.Config{Chain: p, URL: g.Bitcoin, Cookie: g.Cookie})
}

func (g *Guardian) saveBonds(r *bondRecord) error {
	return writeJSON(g.at(bondsFile), r)
}

// register adds the addresses that the replayed state names. Only the sound snapshot can move the
// beginning of the search back, which restarts it.
func (r *bondRecord) register(sound, replayed *ledger.State) error {
	for at, v := range replayed.Vouchers.All() {
		kept, err := addressOf(sound, v.Terms.Kept())
		if err != nil {
			return err
		}
		from := bitcoinTip(sound)
		if w, ok := sound.Watched.Get(ledger.Bitcoin + "/" + at); ok {
			from = w.From
		}
		for _, a := range []bondAddress{{at, from, v.Member, v.Terms}, {Address: kept, From: from, Terms: v.Terms.Kept()}} {
			if r.find(a.Address) < 0 {
				r.Addresses = append(r.Addresses, a)
			}
		}
	}
	for _, b := range sound.External.All() {
		if i := r.find(b.Address); i >= 0 && b.Height+dayBlocks < r.Addresses[i].From {
			r.Addresses[i].From, r.Cursor = b.Height, nil
		}
	}
	return nil
}

func (r *bondRecord) find(at string) int {
	return slices.IndexFunc(r.Addresses, func(a bondAddress) bool { return a.Address == at })
}

// firstHeight is the first block that can contain a bond.
func (r *bondRecord) firstHeight() uint64 {
	first := r.Addresses[0].From
	for _, a := range r.Addresses {
		first = min(first, a.From)
	}
	return first - min(first, dayBlocks)
}

func (r *bondRecord) observe(o chains.Observations) {
	r.Height, r.Bonds, r.Spends = o.Head.Height, nil, map[string]coinSpend{}
	if o.Fee != nil {
		r.FeeRate = o.Fee.Rate
	}
	for _, in := range o.Inflows {
		i := r.find(in.Fact.Address)
		if sats, _ := in.Fact.Amount.Uint64(); i >= 0 && sats >= ledger.MinBondSats && r.Addresses[i].Terms.Operator != "" {
			r.Bonds = append(r.Bonds, coin{Outpoint: in.Fact.ID, Sats: sats, Height: in.Fact.Height, Member: r.Addresses[i].Member, Terms: r.Addresses[i].Terms})
		}
	}
	for _, s := range o.Spends {
		r.Spends[s.Anchor] = coinSpend{s.TxID, s.Height}
	}
}

func bitcoinTip(v *ledger.State) uint64 {
	tip, _ := v.Tips.Get(ledger.Bitcoin)
	return tip.Height
}

func bitcoinNetwork(v *ledger.State) (string, error) {
	p, _ := v.Chain(ledger.Bitcoin)
	return address.BitcoinNetwork(strings.TrimPrefix(p.CAIP2, address.NamespaceBitcoin+":"))
}

func addressOf(v *ledger.State, t address.BondTerms) (string, error) {
	network, err := bitcoinNetwork(v)
	if err != nil {
		return "", err
	}
	return t.Address(network)
}

func scriptOf(v *ledger.State, to string) ([]byte, error) {
	network, err := bitcoinNetwork(v)
	if err != nil {
		return nil, err
	}
	return address.ScriptOf(network, to)
}
