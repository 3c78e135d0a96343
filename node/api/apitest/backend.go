package apitest

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/coffer-network/coffer/internal/ledgerdriver"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/client"
)

var _ api.Backend = (*Cluster)(nil)

// View is the applied state, frozen.
func (c *Cluster) View() *ledger.State {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.view
}

// Submit applies the command at once, unless held up.
func (c *Cluster) Submit(ctx context.Context, command []byte) (api.Outcome, error) {
	if c.leader != nil {
		return c.leader.Submit(ctx, command)
	}
	c.mu.Lock()
	s := c.stop
	c.mu.Unlock()
	if s != nil && s.err != nil {
		return api.Outcome{}, s.err
	}
	if s != nil {
		select {
		case <-s.until:
		case <-ctx.Done():
			return api.Outcome{}, ctx.Err()
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.execute(command)
	return api.Outcome{Height: r.Header.Height, Code: r.Code}, nil
}

// Verdict judges at once, unless held up.
func (c *Cluster) Verdict(_ context.Context, check ledger.SignatureCheck) (bool, error) {
	c.mu.Lock()
	s := c.stop
	c.mu.Unlock()
	var o *api.Overloaded
	if s != nil && errors.As(s.err, &o) {
		return false, s.err
	}
	return check.Verify(), nil
}

// WaitHeight waits for that many commands.
func (c *Cluster) WaitHeight(ctx context.Context, height uint64) error {
	for {
		c.mu.Lock()
		done, next := c.view.Height >= height, c.applied
		c.mu.Unlock()
		if done {
			return nil
		}
		select {
		case <-next:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// ReadIndex is the applied height: there is one replica.
func (c *Cluster) ReadIndex(context.Context) (uint64, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stop != nil && c.stop.err != nil {
		return 0, c.stop.err
	}
	return c.view.Height, nil
}

// Status is what Change made of it.
func (c *Cluster) Status() api.NodeStatus {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.status
}

// Sessions, Signed, Sent and Sightings are what Note said.

func (c *Cluster) Sessions() []client.Session {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.running
}

func (c *Cluster) Signed(batch uint64) []client.SignedSession {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.signed[batch]
}

func (c *Cluster) Sent(batch uint64) []client.SentTransaction {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.sent[batch]
}

func (c *Cluster) Sightings(account ledger.AccountID) []client.Sighting {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.seen[account]
}

// SightingsOf searches what Note was given.
func (c *Cluster) SightingsOf(id string) (out []client.Sighting) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, seen := range c.seen {
		for _, x := range seen {
			if x.TxID == id || ledger.DepositTransaction(x.TxID) == id {
				out = append(out, x)
			}
		}
	}
	return out
}

// PaidTo is what Pay said.
func (c *Cluster) PaidTo(_ context.Context, txid string) (string, uint64, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.paid[txid]
	return p.to, p.height, nil
}

// EstimateGas is of a plain transfer, and of a token's.
func (c *Cluster) EstimateGas(_ context.Context, ask ledger.GasAsk) (uint64, error) {
	if c.Penniless {
		return 0, nil
	}
	if len(ask.Data) > 0 {
		return 52_000, nil
	}
	return 21_000, nil
}

// Certificate certifies the applied head. Time stands still in this cluster, so if a request is waiting for an extra
// state root, the call then advances it by two seconds. The caller's next call gets that root.
func (c *Cluster) Certificate(min uint64) (ledger.Certificate, []ledger.Header, bool) {
	v := c.View()
	if v.Rooting.Wanted {
		defer cmp.Or(c.leader, c).Tick(2 * time.Second)
	}
	if min > v.Height {
		return ledger.Certificate{}, nil, false
	}
	return ledgerdriver.CertifyHead(v, c.members[:v.Epoch().Q()]), nil, true
}

// StrongCertificate is signed by all.
func (c *Cluster) StrongCertificate() (ledger.Certificate, bool) {
	return ledgerdriver.CertifyHead(c.View(), c.members), true
}

// Member is the cluster with the voice of its i-th member, for its operator.
func (c *Cluster) Member(i int) api.Controller { return member{c, i} }

type member struct {
	*Cluster
	i int
}

// VoteRules keeps the word as one that counts.
// Ready is never at a loss.
func (m member) Ready(context.Context, ledger.Addition) error { return nil }

func (m member) VoteRules(_ context.Context, w client.RulesWord) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.status.RulesVotes = append(m.status.RulesVotes, client.RulesVote{
		By: m.view.Epoch().Members[m.i].Name, To: w.To, Off: !w.Yes, Text: w.Text, Counts: true,
	})
	return nil
}

// Backup: there is nothing to back up.
func (m member) Backup(string, string) error { return nil }

// KeyShares: an apitest cluster signs with whole keys and holds no KeyShares.
func (m member) KeyShares(context.Context, bool) (client.KeyShares, error) {
	return client.KeyShares{Shares: []client.KeyShare{}, Missing: []string{}}, nil
}

// Say has the member alone attest body.
func (m member) Say(_ context.Context, kind ledger.Kind, body any) (api.Outcome, error) {
	code := m.say(m.members[m.i], kind, body)
	return api.Outcome{Height: m.View().Height, Code: code}, nil
}

// AddressesShown does nothing, because this cluster polls no chain.
func (*Cluster) AddressesShown(string, ledger.AccountID) {}

var errNoSolanaEndpoint = errors.New("the test cluster has no Solana endpoint")

// SolanaBlockhash fails like a node without a Solana endpoint.
func (*Cluster) SolanaBlockhash(context.Context) (string, error) { return "", errNoSolanaEndpoint }

// SolanaBalances fails like a node without a Solana endpoint.
func (*Cluster) SolanaBalances(context.Context, string) (map[string]uint64, error) {
	return nil, errNoSolanaEndpoint
}
