package solana

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/testnet/rpcproxy"
	node "github.com/coffer-network/coffer/testnet/solana"
)

// pruneHistory has the node drop everything below its newest block.
func (w *world) pruneHistory() {
	w.t.Helper()
	w.ask(new(uint64), "node_prune")
}

// pruneAndGoOn prunes the history, and adds the blocks that a follower needs for its next step.
func (w *world) pruneAndGoOn() {
	w.t.Helper()
	w.mine(1)
	w.pruneHistory()
	w.mine(ledger.RecentEvery)
}

// custodyAt asks what a vault held at a height, for a member that knows nothing about the vault.
func (w *world) custodyAt(vault, asset string, height uint64) (chains.Held, error) {
	w.t.Helper()
	var cursor chains.Cursor
	w.watch(chains.View{}, &cursor)
	return w.adapter().Custody(w.t.Context(), chains.View{Vaults: []string{vault}}, cursor, chains.Ask{Asset: asset, Height: height})
}

func (w *world) wantCustody(what, vault, asset string, height, want uint64) {
	w.t.Helper()
	if got, err := w.custodyAt(vault, asset, height); err != nil || got.Amount != fixed.New(want) {
		w.t.Errorf("%s: %s %s, %v; want %d", what, got.Amount, asset, err, want)
	}
}

func TestCustodyNeedsNoHistoryBelowTheBlock(t *testing.T) {
	w := open(t)
	hot := signerOf(w.hot).Address
	w.pruneAndGoOn()
	at := w.mine(1)
	w.wantCustody("idle", hot, "sol", at, 100*sol)
	w.wantCustody("idle", hot, "usdc.sol", at, 1_000_000_000)
	for range 2 {
		w.giveToken(hot, 1)
		w.broadcast(w.sign(w.attempt(addressOf(t.Name()), sol)))
		w.mine(1)
	}
	w.wantCustody("moved after the block", hot, "sol", at, 100*sol)
	w.wantCustody("moved after the block", hot, "usdc.sol", at, 1_000_000_000)
}

// Transactions without a token program record no token balance, before or after the block.
func TestCustodyIgnoresLamportsAtATokenAccount(t *testing.T) {
	w := open(t)
	hot := signerOf(w.hot).Address
	id := w.give(w.tokenAccount(hot), 1)
	at := w.mine(1)
	if tx, err := w.chain.node.transaction(t.Context(), id); err != nil || len(tx.Meta.Has) != 0 {
		t.Fatalf("the node records token balances without a token program: %v", err)
	}
	w.give(w.tokenAccount(hot), 1)
	w.mine(1)
	w.wantCustody("lamports only", hot, "usdc.sol", at, 1_000_000_000)
	w.giveToken(hot, 1)
	w.mine(1)
	w.wantCustody("lamports, then a token", hot, "usdc.sol", at, 1_000_000_000)
}

// An account that is empty now may have held coins at the block, and one that is new held none.
func TestCustodyOfAccountsThatComeAndGo(t *testing.T) {
	w := open(t)
	key := keyOf(t.Name())
	from := signerOf(key)
	v := chains.View{Vaults: []string{from.Address}, Watched: chains.Watch(map[string]uint64{from.Address: 0})}
	empty := w.mine(1)
	w.give(from.Address, leastBalance)
	w.mine(1)
	var cursor chains.Cursor
	w.watch(v, &cursor)
	w.give(from.Address, sol)
	w.giveToken(from.Address, 5)
	funded := w.mine(1)
	coins, tokens := w.attempt(signerOf(w.hot).Address, sol), w.attempt(signerOf(w.hot).Address, 5)
	coins.Owner = from
	tokens.Owner, tokens.Token, tokens.Decimals = from, w.mint(), 6
	w.broadcast(w.sign(coins, key))
	w.broadcast(w.sign(tokens, key))
	w.mine(1)
	w.wantCustody("before the account existed", from.Address, "usdc.sol", empty, 0)
	w.wantCustody("before the sweep", from.Address, "usdc.sol", funded, 5)

	// This follower has missed the deposit and the sweep, and finds the balance that it remembers.
	w.watch(chains.View{}, &cursor)
	v.Anchors = []chains.Anchor{anchorOf(7, coins)}
	got, err := w.chain.Custody(t.Context(), v, cursor, chains.Ask{Asset: "sol", Height: funded})
	if err != nil || got.Amount != fixed.New(leastBalance+sol) {
		t.Errorf("between a deposit and its sweep: %s, %v", got.Amount, err)
	}
}

func TestUnknownCustodyIsAnError(t *testing.T) {
	w := open(t)
	hot := signerOf(w.hot).Address
	v := chains.View{Vaults: []string{hot}}
	var cursor chains.Cursor
	at := w.watch(chains.View{}, &cursor).Head.Height
	w.giveToken(hot, 1)
	w.mine(1)
	proxy := w.viaProxy()
	w.setNode(map[string]int{"rate": 0, "replica": 0})
	custody := func() (chains.Held, error) {
		return w.adapter().Custody(t.Context(), v, cursor, chains.Ask{Asset: "usdc.sol", Height: at})
	}
	rename := func(field string) rpcproxy.Act {
		return rpcproxy.Change(func(result json.RawMessage) json.RawMessage {
			return json.RawMessage(strings.ReplaceAll(string(result), `"`+field+`"`, `"other"`))
		})
	}
	withoutFirst := rpcproxy.Change(func(result json.RawMessage) json.RawMessage {
		var list []json.RawMessage
		if err := json.Unmarshal(result, &list); err != nil {
			t.Error(err)
			return result
		}
		result, _ = json.Marshal(list[1:])
		return result
	})
	for what, x := range map[string]struct {
		method string
		act    rpcproxy.Act
		want   error
	}{
		"the history lags":  {"getSignaturesForAddress", withoutFirst, chains.ErrNoBalance},
		"a block is absent": {"getBlocks", withoutFirst, chains.ErrNoBalance},
		"a null history":    {"getSignaturesForAddress", rpcproxy.Result(nil), chains.ErrEndpoint},
		"no token balances": {"getTransaction", rename("preTokenBalances"), chains.ErrEndpoint},
		"no lamports":       {"getMultipleAccounts", rename("lamports"), chains.ErrEndpoint},
		"no owner":          {"getMultipleAccounts", rename("owner"), chains.ErrEndpoint},
		"the whole data":    {"getMultipleAccounts", rpcproxy.Instead([]string{w.tokenAccount(hot)}), chains.ErrEndpoint},
	} {
		proxy.Always(x.method, x.act)
		if got, err := custody(); !errors.Is(err, x.want) {
			t.Errorf("%s: %s, %v", what, got.Amount, err)
		}
		proxy.Clear()
	}
	w.pruneAndGoOn()
	if got, err := custody(); !errors.Is(err, chains.ErrNoBalance) {
		t.Errorf("pruned above the block: %s, %v", got.Amount, err)
	}
	if got, err := w.custodyAt(hot, "usdc.sol", at); !errors.Is(err, chains.ErrNoBalance) {
		t.Errorf("pruned above the block, with a new cursor: %s, %v", got.Amount, err)
	}
}

// A payout whose transactions are pruned has no outcome: it is not expired if it was paid, and its
// fee is not zero if it failed. An endpoint with the history concludes it (spec: outflows §5.1).
func TestPrunedPayoutHasNoOutcome(t *testing.T) {
	for want, lamports := range map[ledger.Outcome]uint64{ledger.OutcomePaid: sol, ledger.OutcomeExpired: 1} {
		w := open(t)
		hot := signerOf(w.hot).Address
		p := w.attempt(addressOf(fmt.Sprint(t.Name(), want)), lamports)
		w.send(w.sign(p))
		w.mine(1)
		fee := 100*sol - w.has(hot) - w.has(p.To)
		w.pruneAndGoOn()
		attempts := []*ledger.NumberedTx{p}
		if want == ledger.OutcomePaid { // the payment may also be older than the newest attempt
			attempts = append(attempts, w.again(p))
		}
		w.final()
		for _, newest := range attempts {
			w.cfg.URL = url
			v := chains.View{Anchors: []chains.Anchor{anchorOf(7, newest)}}
			var cursor chains.Cursor
			if o := w.watch(v, &cursor); len(o.Spends) != 0 || len(o.Ignored) != 1 {
				t.Errorf("outcome %d on a pruned node: %+v, reported %+v", want, o.Spends, o.Ignored)
			}
			w.cfg.URL = node.Archive(url)
			if o := w.watch(v, &cursor); len(o.Spends) != 1 || o.Spends[0].Outcome != want || o.Spends[0].Fee != fixed.New(fee) {
				t.Errorf("with the history: %+v, want outcome %d and a fee of %d", o.Spends, want, fee)
			}
		}
	}
}

// What the follower has read of a payout stays known when the node prunes it.
func TestPayoutOutlivesItsHistory(t *testing.T) {
	w := open(t)
	p := w.attempt(addressOf(t.Name()), sol)
	raw := w.sign(p)
	w.broadcast(raw)
	w.mine(1)
	v := chains.View{Anchors: []chains.Anchor{anchorOf(7, p)}}
	var cursor chains.Cursor
	w.mine(1)
	w.watch(v, &cursor)
	w.pruneHistory()
	w.final()
	if o := w.watch(v, &cursor); len(o.Spends) != 1 || o.Spends[0].Outcome != ledger.OutcomePaid || o.Spends[0].TxID != raw.TxID {
		t.Errorf("%+v, reported %+v", o.Spends, o.Ignored)
	}
	w.mine(1)
	if err := w.chain.Broadcast(t.Context(), raw.Bytes); !errors.Is(err, chains.ErrAnchorSpent) {
		t.Errorf("sent again: %v", err)
	}
}
