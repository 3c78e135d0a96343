package ledger_test

import (
	"bytes"
	"errors"
	"runtime"
	"testing"
	"weak"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// atMinuteRoot returns a cluster that has just computed the regular root of a minute, and a wallet with an account.
func atMinuteRoot(t *testing.T, change ...func(*Genesis)) (*Cluster, Wallet) {
	t.Helper()
	c, _, borrower := Lent(t, change...)
	c.Tick(60_000 - c.State.Millis%60_000)
	return c, borrower
}

func rejectedBorrow(c *Cluster, w Wallet) {
	c.T.Helper()
	if code := c.Ask(w, c.BorrowUSDT("90000000000")); code == OK {
		c.T.Fatal("the borrow was accepted")
	}
}

func naming(root Hash) Certificate { return Certificate{Approval: Approval{Root: root}} }

func TestExtraRootFollowsARequest(t *testing.T) {
	for name, request := range map[string]func(*Cluster, Wallet){
		"a rejection": rejectedBorrow,
		"a link":      func(c *Cluster, w Wallet) { mustLink(c, w, ETHWallet(77)) },
		"a Cancel":    func(c *Cluster, w Wallet) { c.Accepts(w, address.Command{Action: address.ActionCancel}) },
	} {
		t.Run(name, func(t *testing.T) {
			c, w := atMinuteRoot(t)
			regular := c.State.RootHeight
			request(c, w)
			height := c.State.Height
			if c.Tick(1_999); c.State.RootHeight != regular {
				t.Fatal("a root followed the previous one within two seconds")
			}
			if c.Tick(1); c.State.RootHeight < height || c.State.Rooting.Regular != regular {
				t.Fatalf("the last root has height %d, the request %d, and the schedule is %+v", c.State.RootHeight, height, c.State.Rooting)
			}
			extra := c.State.RootHeight
			if c.Tick(50_000); c.State.RootHeight != extra {
				t.Error("an idle cluster computed an extra root")
			}
		})
	}
}

func TestExtraRootAtOnceAfterAPause(t *testing.T) {
	c, w := atMinuteRoot(t)
	c.Tick(2_000)
	before := c.State.RootHeight
	if code := c.Ask(w, c.BorrowUSDT("1"), func(cmd *address.Command) { cmd.Nonce += 5 }); code != BadNonce || c.State.RootHeight != before || c.State.Rooting.Wanted {
		t.Errorf("a request with a wrong nonce got %s and asked for a root", code)
	}
	if rejectedBorrow(c, w); c.State.RootHeight != c.State.Height {
		t.Error("the request's own entry has no root")
	}
}

func TestExtraRootsUnderAStreamOfRequests(t *testing.T) {
	for version, want := range map[uint64]int{core.ExtraRoots.Since() - 1: 1, core.ExtraRoots.Since(): 30} {
		c, w := atMinuteRoot(t, func(g *Genesis) { g.Version = version })
		roots := map[uint64]bool{}
		for range 120 {
			rejectedBorrow(c, w)
			roots[c.State.RootHeight] = true
			c.Tick(500)
		}
		if len(roots) != want || c.State.RootHeight+4 < c.State.Height {
			t.Errorf("version %d: %d roots in a minute, want %d and then a regular one", version, len(roots), want)
		}
		if unused := (State{}).Rooting; want == 1 && c.State.Rooting != unused {
			t.Errorf("version %d stores the schedule %+v", version, c.State.Rooting)
		}
	}
}

func TestRootScheduleSurvivesASnapshot(t *testing.T) {
	c, w := atMinuteRoot(t)
	rejectedBorrow(c, w)
	var b bytes.Buffer
	if err := c.State.Frozen().Encode(&b); err != nil {
		t.Fatal(err)
	}
	if restored := Must(ReadState(&b)); restored.Rooting != c.State.Rooting || !restored.Rooting.Wanted {
		t.Errorf("the schedule %+v was restored as %+v", c.State.Rooting, restored.Rooting)
	}
	c.Tick(2_000)
	c.Tick(2_000)
	rejectedBorrow(c, w)
	resumed := Must(c.State.BooksUnder(naming(c.State.Root))).Resume(c.State.Root, c.State.Head)
	if !bytes.Equal(Marshal(resumed), Marshal(c.State)) {
		t.Error("the snapshot at an extra root resumes to another state")
	}
}

func TestRecentRootsStayAvailableAndOlderOnesAreFreed(t *testing.T) {
	c, w := atMinuteRoot(t)
	roots := []Hash{c.State.Root}
	var states []weak.Pointer[State]
	for range 10 {
		states = append(states, weak.Make(Must(c.State.BooksUnder(naming(c.State.Root)))))
		rejectedBorrow(c, w)
		c.Tick(2_000)
		roots = append(roots, c.State.Root)
	}
	runtime.GC()
	for i, state := range states {
		kept := i == 0 || i >= len(roots)-4 // the regular root, and the newest four
		if _, err := c.State.Prove(AccountOf(c, w), naming(roots[i])); kept && err != nil || !kept && !errors.Is(err, ErrNoProof) {
			t.Errorf("root %d: %v", i, err)
		}
		if !kept && state.Value() != nil {
			t.Errorf("the state under root %d is still in memory", i)
		}
	}
}
