package adapters

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// rentedNode serves a chain of hashes, unless it is down.
type rentedNode struct {
	chains.Chain
	chain   []string
	down    error
	syncing bool
	held    uint64
	sent    int
}

func (r *rentedNode) Watch(_ context.Context, _ chains.View, c chains.Cursor) (chains.Observations, chains.Cursor, error) {
	head := len(r.chain) - 1
	if before, _ := strconv.Atoi(string(c)); r.down == nil && before > head {
		return chains.Observations{}, c, chains.ErrBehind
	}
	return chains.Observations{Head: ledger.HeightReport{Height: uint64(head), Hash: r.chain[head]}}, chains.Cursor(fmt.Sprint(head)), r.down
}

func (r *rentedNode) Confirms(_ context.Context, _ chains.View, o chains.Observations) (bool, error) {
	has := o.Head.Height < uint64(len(r.chain)) && r.chain[o.Head.Height] == o.Head.Hash
	if !has && r.syncing {
		return false, chains.ErrBehind
	}
	return has, r.down
}

func (r *rentedNode) Custody(context.Context, chains.View, chains.Cursor, chains.Ask) (chains.Held, error) {
	return chains.Held{Amount: fixed.New(r.held)}, r.down
}

func (r *rentedNode) Broadcast(context.Context, []byte) error {
	r.sent++
	return r.down
}

// One of two endpoints may fail, lag or lie. The chain is still followed, but never on the word of one endpoint
// while the other works.
func TestSeveralEndpoints(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := &rentedNode{chain: []string{"0"}}, &rentedNode{chain: []string{"0"}}
		e := Several([]chains.Chain{a, b}).(*endpoints)
		var cur chains.Cursor
		grow := func(branch string, of ...*rentedNode) {
			for _, r := range of {
				r.chain = append(r.chain, fmt.Sprint(branch, len(r.chain)))
			}
		}
		looks := func(what, want string) {
			t.Helper()
			for range 4 { // each is first in turn
				o, next, err := e.Watch(t.Context(), chains.View{}, cur)
				if want == "" && !errors.Is(err, ErrUnconfirmed) || want != "" && (err != nil || o.Head.Hash != want) {
					t.Fatalf("%s: %q, %v; want %q", what, o.Head.Hash, err, want)
				}
				cur = next
				time.Sleep(time.Second)
			}
		}
		grow("", a, b)
		looks("both", "1")
		grow("", a)
		looks("one has more", "1")
		grow("", b)
		looks("the other has it too", "2")

		a.down = chains.ErrTransport
		grow("", b)
		looks("one does not answer", "")
		time.Sleep(downAfter)
		looks("it is down", "3")
		a.down = nil
		grow("", a)
		looks("it is back", "3")

		// A lying endpoint extends its own chain indefinitely.
		for range 100 {
			grow("", a)
			grow("lie ", b)
			looks("one lies", "")
			time.Sleep(time.Minute)
		}
		b.chain = append([]string{}, a.chain...)
		looks("it tells the truth", "103")

		for _, stuck := range []*rentedNode{a, b} {
			other := map[bool]*rentedNode{true: a, false: b}[stuck == b]
			before := other.chain[len(other.chain)-1]
			grow("", other)
			looks("one stands still", before)
			time.Sleep(standsAfter)
			grow("", other)
			looks("it does so for long", other.chain[len(other.chain)-1])
			stuck.chain = append([]string{}, other.chain...)
			time.Sleep(time.Minute)
			looks("it goes on", other.chain[len(other.chain)-1])
		}

		b.chain, b.syncing = b.chain[:5], true
		grow("", a)
		looks("one is syncing", a.chain[len(a.chain)-1])
		b.chain, b.syncing = append([]string{}, a.chain...), false

		a.held, b.held = 7, 8
		if _, err := e.Custody(t.Context(), chains.View{}, cur, chains.Ask{}); !errors.Is(err, ErrUnconfirmed) {
			t.Errorf("two balances: %v", err)
		}
		a.down = chains.ErrNoBalance
		if h, err := e.Custody(t.Context(), chains.View{}, cur, chains.Ask{}); err != nil || h.Amount != fixed.New(8) {
			t.Errorf("one balance: %v, %v", h.Amount, err)
		}
		if err := e.Broadcast(t.Context(), nil); err != nil || a.sent != 1 || b.sent != 1 {
			t.Errorf("broadcast: %v, to %d and %d", err, a.sent, b.sent)
		}
	})
}

// docs/reference/config.md: "what only one shows, while another works, is not attested". The honest
// endpoint answers every call; Bitcoin merely finds no block for five hours.
func TestLyingEndpointIsNotBelievedBetweenTwoBlocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		honest, liar := &rentedNode{chain: []string{"0", "1"}}, &rentedNode{chain: []string{"0", "1"}}
		e := Several([]chains.Chain{honest, liar}).(*endpoints)
		var cur chains.Cursor
		for began := time.Now(); time.Since(began) < 5*time.Hour; time.Sleep(10 * time.Second) {
			o, next, err := e.Watch(t.Context(), chains.View{}, cur)
			if err == nil && strings.HasPrefix(o.Head.Hash, "lie") {
				t.Fatalf("after %s the block %q is believed, which the other endpoint denies", time.Since(began), o.Head.Hash)
			}
			if cur = next; time.Since(began)%time.Minute == 0 {
				liar.chain = append(liar.chain, fmt.Sprint("lie ", len(liar.chain)))
			}
		}
	})
}

// steppingNode reads at most 64 blocks beyond the cursor in one call, as the Ethereum adapter does.
type steppingNode struct{ *rentedNode }

func (s steppingNode) Watch(ctx context.Context, v chains.View, c chains.Cursor) (chains.Observations, chains.Cursor, error) {
	from, _ := strconv.Atoi(string(c)) // The empty cursor is 0.
	read := &rentedNode{chain: s.chain[:min(len(s.chain), from+1+64)]}
	o, next, err := read.Watch(ctx, v, c)
	o.Behind = uint64(len(s.chain) - len(read.chain))
	return o, next, err
}

// While two endpoints differ, the cursor does not advance, and neither does the last block that a call
// reads. The honest endpoint nevertheless has new blocks all the time.
func TestLyingEndpointDoesNotOutlastOneThatGrows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		honest, liar := &rentedNode{chain: []string{"0"}}, &rentedNode{chain: []string{"0"}}
		e := Several([]chains.Chain{steppingNode{honest}, steppingNode{liar}}).(*endpoints)
		var cur chains.Cursor
		for began := time.Now(); time.Since(began) < 2*standsAfter; time.Sleep(time.Minute) {
			honest.chain = append(honest.chain, fmt.Sprint(len(honest.chain)))
			if time.Since(began)%time.Hour == 0 {
				liar.chain = append(liar.chain, fmt.Sprint("lie ", len(liar.chain)))
			}
			o, next, err := e.Watch(t.Context(), chains.View{}, cur)
			if err == nil && strings.HasPrefix(o.Head.Hash, "lie") {
				t.Fatalf("after %s the block %q is believed, which the other endpoint denies", time.Since(began), o.Head.Hash)
			}
			cur = next
		}
	})
}

// indexedNode records whose index it uses.
type indexedNode struct {
	chains.Chain
	shares chains.Chain
}

func (n *indexedNode) ShareIndex(other chains.Chain) { n.shares = other }

func TestEndpointsShareOneIndex(t *testing.T) {
	a, b, c := &indexedNode{}, &indexedNode{}, &indexedNode{}
	Several([]chains.Chain{a, b, c})
	if b.shares != a || c.shares != a {
		t.Error("an endpoint keeps an index of its own")
	}
	for name, network := range map[string]string{ledger.Bitcoin: "bip122:0f9188f13cb7b2c71f2a335e3a4fc328", ledger.Ethereum: "eip155:1"} {
		adapter, err := Open(Endpoint{Name: name, URL: "http://127.0.0.1:1"}, ledger.ChainParam{Name: name, CAIP2: network}, nil)
		if _, shares := adapter.(indexSharer); err != nil || !shares {
			t.Errorf("the adapter of %s cannot share its index: %v", name, err)
		}
		if index := chains.IndexOf(adapter); index == nil || chains.IndexOf(Several([]chains.Chain{adapter, a})) != index {
			t.Errorf("the shared index of %s cannot be saved", name)
		}
	}
}

// prunedNode follows new blocks, but cannot do backward work.
type prunedNode struct{ rentedNode }

func (p *prunedNode) Watch(ctx context.Context, v chains.View, c chains.Cursor) (chains.Observations, chains.Cursor, error) {
	o, next, err := p.rentedNode.Watch(ctx, v, c)
	o.Stuck = errors.New("pruned")
	return o, next, err
}

func TestStuckWorkMovesToAnotherEndpoint(t *testing.T) {
	node := rentedNode{chain: []string{"0", "1"}}
	for second, stuck := range map[chains.Chain]bool{&node: false, &prunedNode{node}: true} {
		e := Several([]chains.Chain{&prunedNode{node}, second})
		for range 2 { // Each is first in turn.
			if o, cur, err := e.Watch(t.Context(), chains.View{}, nil); err != nil || string(cur) != "1" || (o.Stuck != nil) != stuck {
				t.Errorf("with %T: cursor %q, stuck: %v, %v", second, cur, o.Stuck, err)
			}
		}
	}
}
