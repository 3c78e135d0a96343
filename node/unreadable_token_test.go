package node

import (
	"context"
	"encoding/hex"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/testnet/icpnode"
)

// partialPicture is an observer that cannot read one asset.
type partialPicture struct{ unreadable string }

func (partialPicture) blind(string) string { return "" }

func (p partialPicture) picture(string) chains.Observations {
	return chains.Observations{Unreadable: []string{p.unreadable}}
}

func TestOnlyPayoutsOfAnUnreadableAssetAreRefused(t *testing.T) {
	c, payout := paying(t)
	for asset, refused := range map[string]bool{"btc": true, "usdc.icp": false} {
		w := newSigner(c.be(0, new(member)), signerNeeds{observer: partialPicture{unreadable: asset}})
		if err := w.checkView(c.s, payout); (err != nil) != refused {
			t.Errorf("a payout of btc while %s is unreadable: %v", asset, err)
		}
	}
}

func TestNoVoteForACanisterThatDoesNotAnswer(t *testing.T) {
	replica, err := icpnode.New(icpnode.Config{Seed: []byte(t.Name())})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(replica)
	defer server.Close()
	param := icpParam
	param.RootKey = hex.EncodeToString(replica.RootKey())
	c := Config{Chains: []ChainConfig{{Name: ledger.ICP, URL: server.URL}}}
	token := ledger.AssetParam{ID: "ckx", Chain: ledger.ICP, Token: icpnode.Token, Decimals: 8}
	if err := c.usable(t.Context(), param, token); err != nil {
		t.Errorf("a token without transfers: %v", err)
	}
	token.Token = "ss2fx-dyaaa-aaaar-qacoq-cai"
	if err := c.usable(t.Context(), param, token); err == nil || !strings.Contains(err.Error(), token.Token) {
		t.Errorf("a canister that does not exist: %v", err)
	}
}

// hangingChain answers no question about spent coins until it is released.
type hangingChain struct {
	chains.Chain
	asked, release chan struct{}
}

func (c hangingChain) Consumed(context.Context, []string) ([]string, error) {
	close(c.asked)
	<-c.release
	return nil, nil
}

func TestHangingEndpointDelaysNoOtherChainsPayouts(t *testing.T) {
	c, payout := paying(t)
	hanging, m := hangingChain{asked: make(chan struct{}), release: make(chan struct{})}, c.be(0, new(member))
	m.chains = map[string]chains.Chain{ledger.ICP: hanging, ledger.Bitcoin: &consuming{}}
	w := newSigner(m, signerNeeds{observer: emptyPicture{}})
	other := payout
	other.Chain = ledger.ICP
	var job sync.WaitGroup
	defer job.Wait()
	defer close(hanging.release)
	job.Go(func() { _ = w.checkFence(t.Context(), c.s, other, nil) })
	<-hanging.asked
	if err := w.checkFence(t.Context(), c.s, payout, nil); err != nil { // With one lock, it never returns.
		t.Error(err)
	}
}
