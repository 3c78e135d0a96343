package guardian

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/bitcoin"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/node/guardian/internal/cosign"
)

// escrowsFile only saves time. Without it, the guardian reads Bitcoin again from the opening of its oldest escrow.
const escrowsFile = "escrows.json"

// stalledAfter is the age of the best block from which the guardian assumes that its node misses blocks. With one
// block in ten minutes, a gap of this length has a probability of e⁻¹⁸.
const stalledAfter = 3 * time.Hour

// escrowFollower is the Bitcoin adapter of an escrow guardian. That of the look follows the ledger's addresses and
// forgets what the ledger has settled, so the members could influence what it shows.
type escrowFollower struct {
	chain  *bitcoin.Chain
	start  uint64
	cursor chains.Cursor   // If the stored one differs, the adapter may know other addresses under the same numbers.
	stale  map[string]bool // the spent coins of escrows that had ended at the last complete reading
}

// escrowScan is the progress of an escrowFollower. It implements chains.Watched.
type escrowScan struct {
	Escrows map[ledger.Hash]scannedEscrow `json:"escrows"` // by the hash of the terms
	Numbers uint64                        `json:"numbers"` // how many were given out
	Start   uint64                        `json:"start"`   // the lowest height that is read
	Cursor  chains.Cursor                 `json:"cursor"`

	byNumber  map[uint64]string
	byAddress map[string]uint64
}

type scannedEscrow struct {
	Number  uint64 `json:"number"`
	Address string `json:"address"`
	Opened  uint64 `json:"opened"`
}

func (s *escrowScan) Registered() uint64 { return s.Numbers }

func (s *escrowScan) Number(n uint64) (string, bool) {
	at, ok := s.byNumber[n]
	return at, ok
}

func (s *escrowScan) From(at string) (uint64, bool) {
	opened, ok := s.byAddress[at]
	return opened, ok
}

// update makes the scan follow exactly the escrows that are served. An escrow that is added again gets a new
// number, so its blocks are read again.
func (s *escrowScan) update(v *ledger.State, served []ledger.Escrow) {
	known := s.Escrows
	s.Escrows, s.byNumber, s.byAddress = map[ledger.Hash]scannedEscrow{}, map[uint64]string{}, map[string]uint64{}
	for _, e := range served {
		t := e.Contract.Terms
		hash := ledger.Hash(t.Hash())
		scanned, ok := known[hash]
		if !ok {
			contract, err := contractOf(v, t)
			if err != nil {
				continue // The guardian refuses it with this reason.
			}
			if start := less(t.Opened, dayBlocks); s.Numbers == 0 || start < s.Start {
				s.Start = start
			}
			scanned = scannedEscrow{s.Numbers, contract.Address(), t.Opened}
			s.Numbers++
		}
		s.Escrows[hash], s.byNumber[scanned.Number], s.byAddress[scanned.Address] = scanned, scanned.Address, scanned.Opened
	}
}

// escrowCoins is what the guardian's Bitcoin node shows at the addresses of its escrows.
type escrowCoins struct {
	height uint64
	at     map[string][]cosign.Output
}

// followEscrows reads Bitcoin from the opening of each served escrow up to the best block.
func (g *Guardian) followEscrows(ctx context.Context, v *ledger.State, served []ledger.Escrow) (escrowCoins, error) {
	scan, follower := &escrowScan{}, &g.cosigner.follower
	if len(served) == 0 {
		*follower = escrowFollower{}
		return escrowCoins{}, os.RemoveAll(g.at(escrowsFile))
	}
	if err := readJSON(g.at(escrowsFile), scan); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return escrowCoins{}, err
	}
	known, from := scan.Escrows, scan.Cursor
	if scan.update(v, served); len(scan.Escrows) == 0 {
		return escrowCoins{}, nil
	}
	// The genesis decides what is final, or the members could hide a top-up by demanding more confirmations.
	listed := slices.Concat(v.Genesis.Chains, v.Chains)
	i := slices.IndexFunc(listed, func(p ledger.ChainParam) bool { return p.Name == ledger.Bitcoin }) // contractOf has found it.
	p := listed[i]
	if p.Start = scan.Start; follower.chain == nil || follower.start != p.Start || !slices.Equal(follower.cursor, from) {
		chain, err := bitcoin.New(bitcoin.Config{Chain: p, URL: g.Bitcoin, Cookie: g.Cookie})
		if err != nil {
			return escrowCoins{}, err
		}
		*follower = escrowFollower{chain: chain, start: p.Start}
	}
	// Nothing is reported as counted, so the follower keeps every coin of a served escrow and its spend. It finds the
	// spends of an added escrow before their coins, so none is stale until that escrow has been read.
	stale := follower.stale
	if follower.stale = nil; !maps.Equal(known, scan.Escrows) {
		stale = nil
	}
	view := chains.View{Watched: scan, MinSats: escrow.MinCoin, Coin: func(coin string) bool { return !stale[coin] }}
	seen, cursor, err := readToTip(ctx, follower.chain, ledger.Bitcoin, view, from)
	if scan.Cursor, follower.cursor = cursor, cursor; !slices.Equal(cursor, from) || !maps.Equal(known, scan.Escrows) {
		err = errors.Join(err, writeJSON(g.at(escrowsFile), scan))
	}
	switch {
	case err != nil:
		return escrowCoins{}, fmt.Errorf("follow the escrows: %w", err)
	case seen.Forked:
		return escrowCoins{}, errors.New("the Bitcoin chain has recently reorganized beyond finality")
	}
	follower.stale = staleSpends(seen)
	return escrowCoinsIn(seen, p.Final), g.checkBestBlock(ctx, v, seen.Head.Hash)
}

// checkBestBlock returns an error if the guardian's Bitcoin node has stalled, because it may then miss a top-up. A
// regtest network mines on demand, so the age of its blocks means nothing.
func (g *Guardian) checkBestBlock(ctx context.Context, v *ledger.State, hash string) error {
	c := g.cosigner
	if network, err := bitcoinNetwork(v); err != nil || network == address.Regtest && !c.steadyRegtest {
		return err
	}
	if hash != c.best {
		mined, err := c.follower.chain.BlockTime(ctx, hash)
		if err != nil {
			return fmt.Errorf("read the time of the best Bitcoin block: %w", err)
		}
		if c.best, c.bestSince = hash, g.now(); mined.Before(c.bestSince) { // A block's time can be two hours ahead.
			c.bestSince = mined
		}
	}
	if g.now().Sub(c.bestSince) > stalledAfter {
		return fmt.Errorf("this guardian's Bitcoin node has had no new block since %s", c.bestSince.UTC().Format(time.RFC3339))
	}
	return nil
}

func escrowCoinsIn(o chains.Observations, final uint64) escrowCoins {
	coins, spent := escrowCoins{height: o.Head.Height, at: map[string][]cosign.Output{}}, map[string]bool{}
	for _, s := range o.Spends {
		spent[s.Anchor] = true
	}
	for _, in := range o.Inflows {
		f := in.Fact
		sats, _ := f.Amount.Uint64()
		coins.at[f.Address] = append(coins.at[f.Address], cosign.Output{
			Coin: escrow.Coin{Outpoint: f.ID, Sats: sats}, Height: f.Height, Final: in.Depth >= final, Spent: spent[f.ID],
		})
	}
	return coins
}
