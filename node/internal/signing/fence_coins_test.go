package signing

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// utxoSet is a Bitcoin adapter that takes perCoin for each coin, and may be asked concurrently.
type utxoSet struct {
	chains.Chain
	perCoin time.Duration
	gone    string

	mu    sync.Mutex
	asked int
}

func (u *utxoSet) Consumed(ctx context.Context, coins []string) ([]string, error) {
	u.mu.Lock()
	u.asked += len(coins)
	u.mu.Unlock()
	if !worker.Sleep(ctx, time.Duration(len(coins))*u.perCoin) {
		return nil, ctx.Err()
	}
	if slices.Contains(coins, u.gone) {
		return []string{u.gone}, nil
	}
	return nil, nil
}

func TestManyCoinsAreCheckedInParallelAndOnce(t *testing.T) {
	const coins = (parallelQueries + 1) * coinsPerQuery
	c, payout := plantest.Paying(t)
	account := c.Open(plantest.WalletOf(t, 7))
	for range coins {
		c.Some(3, ledger.KindInflow, c.Inflow(account, "btc", "1000000", "block-2"))
	}
	c.Mine()
	free := freeResources(c.State, ledger.Bitcoin)
	if len(free) != coins {
		t.Fatalf("%d free coins", len(free))
	}
	m := workertest.New(c, 0)
	synctest.Test(t, func(t *testing.T) {
		w := NewSigner(m, Needs{Observer: emptyPicture{}})
		check := func(gone string) (asked int, err error) {
			node := &utxoSet{perCoin: time.Millisecond, gone: gone}
			m.Chains[ledger.Bitcoin] = node
			err = w.checkFence(t.Context(), c.State, payout, []string{payout.Anchor})
			return node.asked, err
		}
		for i := 0; i < coins; i += coinsPerQuery {
			w.ForgetFence(ledger.Bitcoin)
			for range 2 {
				if _, err := check(free[i]); !errors.Is(err, ErrFence) {
					t.Errorf("coin %d is gone: %v", i, err)
				}
			}
		}
		for _, want := range []int{coinsPerQuery + 1, 1} { // only the failed query is repeated, and the anchor always
			if asked, err := check(""); err != nil || asked != want {
				t.Errorf("asked for %d coins, want %d: %v", asked, want, err)
			}
		}
		w.ForgetFence(ledger.Bitcoin)
		begin := time.Now() // on the virtual clock
		if asked, err := check(""); err != nil || asked != coins+1 || time.Since(begin) > coins/2*time.Millisecond {
			t.Errorf("asked for %d coins in %v: %v", asked, time.Since(begin), err)
		}
	})
}

func TestANewCoinThatIsMissingStopsEveryCheck(t *testing.T) {
	c, _ := plantest.Paying(t)
	f := newSharedFence()
	if err := f.checkCoins(t.Context(), c.State, ledger.Bitcoin, &consuming{}); err != nil {
		t.Fatal(err)
	}
	c.All(ledger.KindInflow, c.Inflow(c.Open(plantest.WalletOf(t, 7)), "btc", "1000000", "block-2"))
	c.Mine()
	chain := &consuming{gone: freeResources(c.State, ledger.Bitcoin)}
	for check := range 2 {
		if err := f.checkCoins(t.Context(), c.State, ledger.Bitcoin, chain); !errors.Is(err, ErrFence) {
			t.Errorf("check %d: %v", check, err)
		}
	}
}

// spentPicture is an observer that has seen the spend of one coin.
type spentPicture struct {
	Observer
	coin string
}

func (p spentPicture) Picture(string) chains.Observations {
	return chains.Observations{Spends: []chains.SeenSpend{{Anchor: p.coin}}}
}

func TestSignerHeedsSpendsOfCheckedCoins(t *testing.T) {
	c := backlog(t, 1)
	m := workertest.New(c, 0)
	m.Chains[ledger.Bitcoin] = &consuming{}
	w := NewSigner(m, Needs{Observer: spentPicture{coin: c.Payment().Anchor}})
	if err := w.checkFence(t.Context(), c.State, c.Payment(), nil); err != nil {
		t.Errorf("a batch's coin is spent: %v", err)
	}
	w.Observer = spentPicture{coin: freeResources(c.State, ledger.Bitcoin)[0]}
	if err := w.checkFence(t.Context(), c.State, c.Payment(), nil); !errors.Is(err, ErrFence) {
		t.Errorf("a free coin is spent: %v", err)
	}
}
