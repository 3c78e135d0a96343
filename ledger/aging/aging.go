// Package aging makes the state of a young test cluster resemble that of a large and old one, for benchmarks.
// It writes to the state directly, because opening that many accounts by request takes too long.
//
// No log leads to the result, so a member accepts it only if its own data directory is rewritten.
package aging

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"sync"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/accounts"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/testhook"
)

// ErrRealCoins means that the state belongs to a cluster whose Bitcoin network is not regtest.
var ErrRealCoins = errors.New("only the state of a cluster on Bitcoin's regtest can be generated")

// AddAccounts opens an account for each wallet, with its deposit and repay addresses on every chain. The new
// accounts share half of the donor's supply in each pool equally. The pools' totals stay as they are, so the
// ledger still agrees with the coins in custody. The donor must have no debt, and its deposits must be final.
//
// After an error, s must be discarded.
func AddAccounts(s *ledger.State, donor ledger.AccountID, wallets []address.CAIP10) error {
	if err := checkRegtest(s); err != nil {
		return err
	}
	from, _ := s.Accounts.Get(donor)
	if len(from.Positions) == 0 || from.Indebted() || slices.ContainsFunc(from.Unfinal, testhook.Of(s).Lending().Pending) {
		return fmt.Errorf("account %s must have final deposits and no debt", donor)
	}
	each, from, err := split(from, uint64(len(wallets)))
	if err != nil {
		return err
	}
	table, cluster := testhook.Of(s).Lending().Accounts, s.ClusterName()
	table.Put(donor, from)
	var ids []ledger.AccountID
	for _, w := range wallets {
		id := core.Hex16(address.AccountID(cluster, w))
		if ids = append(ids, id); table.Has(id) {
			return fmt.Errorf("wallet %s already has an account", w)
		}
		table.Put(id, accounts.Account{
			ID: id, Wallets: []string{w.String()}, Nonce: 1, Positions: each, Opened: s.Millis, Active: s.Millis, Credited: true,
		})
		table.Fold()
	}
	watchAccounts(s, ids)
	return s.Check()
}

// watchAccounts registers the accounts' addresses. Deriving them is most of the generator's work, so each core derives
// a part in its own view of the state.
func watchAccounts(s *ledger.State, ids []ledger.AccountID) {
	var views []*ledger.State
	var work sync.WaitGroup
	for part := range slices.Chunk(ids, len(ids)/runtime.GOMAXPROCS(0)+1) {
		view := s.View()
		views = append(views, view)
		work.Go(func() {
			x := custody.Execution{State: custodyOf(view)}
			for _, id := range part {
				x.WatchAccount(id)
			}
		})
	}
	work.Wait()
	before, into := s.Watched.Len(), custodyOf(s)
	for _, view := range views {
		for n := before; n < view.Watched.Len(); n++ {
			key, _ := view.Watched.Number(uint64(n))
			w, _ := view.Watched.Get(key)
			into.Watch(w)
		}
	}
}

func custodyOf(s *ledger.State) *custody.State { return &testhook.Of(s).Execution().State.Custody }

// split returns the positions of each of n new accounts, and the donor without them.
func split(donor accounts.Account, n uint64) (each []accounts.Position, rest accounts.Account, err error) {
	var c fixed.Calc
	rest = donor
	for _, p := range donor.Positions {
		share := c.MulDivFloor(p.Supply, fixed.New(1), fixed.New(2*n))
		if share.IsZero() {
			return nil, rest, fmt.Errorf("the supply in pool %s cannot be divided among %d accounts", p.Pool, n)
		}
		each = append(each, accounts.Position{Pool: p.Pool, Supply: share})
		p.Supply = c.Sub(p.Supply, c.MulDivFloor(share, fixed.New(n), fixed.New(1)))
		rest = rest.WithPosition(p)
	}
	return each, rest, c.Err()
}

// AddArchived adds n finished transfers that have already been archived. The state keeps only a tombstone of each.
// The head of the archive does not change, because members would ask each other for segments that nobody has.
func AddArchived(s *ledger.State, n int) error {
	if err := checkRegtest(s); err != nil {
		return err
	}
	if !s.Has(core.Archiving) {
		return fmt.Errorf("protocol version %d does not archive transfers", s.Version)
	}
	tombstones := custodyOf(s).Tombstones
	for range n {
		tombstones.Add(custody.DepositTombstone("generated/" + strconv.FormatUint(tombstones.Len(), 10)))
	}
	return nil
}

func checkRegtest(s *ledger.State) error {
	if c, ok := s.Chain(ledger.Bitcoin); ok {
		if network, err := custody.BitcoinNetwork(c); err == nil && network == address.Regtest {
			return nil
		}
	}
	return ErrRealCoins
}
