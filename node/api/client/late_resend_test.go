package client_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// laggingNode shows an old state until it has forwarded a request or waited for the log.
type laggingNode struct {
	*apitest.Cluster
	old atomic.Pointer[ledger.State]
}

func (n *laggingNode) View() *ledger.State {
	if v := n.old.Load(); v != nil {
		return v
	}
	return n.Cluster.View()
}

func (n *laggingNode) Submit(ctx context.Context, command []byte) (api.Outcome, error) {
	n.old.Store(nil)
	return n.Cluster.Submit(ctx, command)
}

func (n *laggingNode) WaitHeight(ctx context.Context, height uint64) error {
	n.old.Store(nil)
	return n.Cluster.WaitHeight(ctx, height)
}

func TestALateResendToALaggingNodeReturnsItsResult(t *testing.T) {
	net, ctx := startExampleNetwork(), t.Context()
	defer net.Close()
	net.fundedAccount("usdt.eth", 30_000_000_000)
	c, signer, id := net.fundedAccount("btc", 100_000_000)
	node := &laggingNode{Cluster: net.cluster}
	node.old.Store(net.cluster.View())
	second := httptest.NewServer(api.New(node, api.Config{History: net.cluster.History()}))
	defer second.Close()

	signed := orPanic(c.Sign(signer, nil, orPanic(c.PreparePayout(ctx, address.ActionBorrow, signer.ID(), id, smallLoan))))
	first := orPanic(c.SubmitText(ctx, signed, id))
	for range 16 {
		_, _ = c.Borrow(ctx, signer, id, smallLoan)
	}
	other := orPanic(client.New(second.URL, c.Pin()))
	if _, err := other.SubmitText(ctx, signed, id); err != nil {
		known := orPanic(other.Request(ctx, first.ID, id, 0))
		t.Errorf("the resend yields %v, although the same node knows the request as %s with payout %d", err, known.Code, known.Outflow)
	}
}

func TestALateResendByAnUnlinkedWalletReturnsItsResult(t *testing.T) {
	ctx := t.Context()
	c, old, id, err := borrowAndLoseAnswer(ctx, t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) })
	u, ok := errors.AsType[*client.Unsettled](err)
	if !ok {
		t.Fatal(err)
	}
	next, account := orPanic(client.NewWallet(c.Pin())).SignerETH(), orPanic(client.ParseAccount(id))
	orPanic(c.SubmitCosigned(ctx, old, next, orPanic(c.Prepare(ctx, address.Command{Action: address.ActionLinkWallet, Account: account, Signer: old.ID(), NewWallet: next.ID()}))))
	orPanic(c.Submit(ctx, next, orPanic(c.Prepare(ctx, address.Command{Action: address.ActionUnlinkWallet, Account: account, Signer: next.ID(), Wallet: old.ID()}))))
	for range 14 {
		_, _ = c.Borrow(ctx, next, id, smallLoan)
	}
	if _, err := c.SubmitText(ctx, u.Submission, u.Account); err != nil {
		known := orPanic(c.Request(ctx, client.TextID(u.Submission.Text), id, 0))
		t.Errorf("the resend yields %v, although the node knows the request as %s with payout %d", err, known.Code, known.Outflow)
	}
}
