package bench

import (
	"context"
	"fmt"
	"path"
	"strconv"
	"time"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/testnet/internal/delay"
)

// CommitteeFigures describes a committee whose members are far apart. Clients and chain nodes are not delayed.
type CommitteeFigures struct {
	Committee
	DelayMillis int64 `json:"one_way_delay_ms"`
	Chains      int   `json:"chains"`

	Requests Latency `json:"requests"` // from posting a signed request until it is applied, at each member in turn

	// These count from the request until a chain node has the signed transaction.
	BitcoinPayoutSeconds  float64 `json:"bitcoin_payout_seconds"`  // signed with FROST
	EthereumPayoutSeconds float64 `json:"ethereum_payout_seconds"` // signed with ECDSA

	// EthereumRatio divides EthereumPayoutSeconds by the time that the signature alone needs on all cores.
	EthereumRatio float64 `json:"ethereum_ratio"`
	// MembersCPU is what all members used meanwhile, including the work that they also do at rest.
	MembersCPU   float64 `json:"members_cpu_seconds"`
	SignatureCPU float64 `json:"signature_cpu_seconds"` // of that signature alone
	// The sessions of the Ethereum payout count once for each member, so a single one gives M signed sessions.
	SignedSessions int `json:"signed_sessions"`
	FailedSessions int `json:"failed_sessions"`

	// RefreshSeconds counts from the proposal until every member is in the new epoch. It includes the generation of
	// each member's pre-parameters.
	RefreshSeconds float64 `json:"refresh_seconds"`
}

const (
	committeeRequests = 20
	// standardBitcoinPayout is 0.01 BTC, which is too large to wait for a batch of boosted payouts.
	standardBitcoinPayout = "1000000"
)

func (r *scaleRun) measureCommittee(ctx context.Context, dir string, c Committee) (CommitteeFigures, error) {
	f := CommitteeFigures{Committee: c, DelayMillis: r.Delay.Milliseconds(), Chains: len(coinsOf(c))}
	signatures, err := r.signatureCosts(ctx, c.M)
	if err != nil {
		return f, err
	}
	if err := r.copyPrepared(ctx, dir, c); err != nil {
		return f, err
	}
	closeLinks, err := delayLinks(dir, r.Delay)
	defer closeLinks()
	if err != nil {
		return f, err
	}
	n, err := r.startReconciled(ctx, dir, c)
	if err != nil {
		return f, err
	}
	defer n.Stop()
	var payouts []uint64
	err = r.step("Timing requests and payouts", func() (err error) {
		if payouts, err = n.timePayouts(ctx, &f); err != nil {
			return err
		}
		return n.timeRequests(ctx, r.Delay, &f)
	})
	if err != nil {
		return f, err
	}
	f.SignatureCPU = signatures.ecdsa
	f.EthereumRatio = f.EthereumPayoutSeconds / (signatures.ecdsa / float64(min(r.figures.Cores, c.M)))
	if err := r.step("Refreshing the key shares", func() error { return n.timeRefresh(ctx, &f) }); err != nil {
		return f, err
	}
	return f, n.checkSafety(ctx, payouts)
}

// delayLinks puts a proxy in front of each member of the stopped network in dir, and makes the others dial it. The
// caller must call closeLinks, even after an error.
func delayLinks(dir string, oneWay time.Duration) (closeLinks func(), err error) {
	var proxies []*delay.Proxy
	closeLinks = func() {
		for _, p := range proxies {
			p.Close()
		}
	}
	genesis, err := datadir.LoadGenesis(memberDir(dir, 0))
	if err != nil {
		return closeLinks, err
	}
	peers := map[string]string{}
	for _, m := range genesis.Epoch.Members {
		port, err := strconv.Atoi(path.Base(m.Addr))
		if err != nil {
			return closeLinks, fmt.Errorf("read the port of %s: %w", m.Name, err)
		}
		p, err := delay.Start(port, oneWay)
		if err != nil {
			return closeLinks, err
		}
		proxies, peers[m.ID.String()] = append(proxies, p), peerAddress(p.Port())
	}
	for i := range genesis.Epoch.Members {
		cfg, err := config.Load(memberDir(dir, i))
		if err != nil {
			return closeLinks, err
		}
		cfg.Peers = peers
		if err := cfg.Save(); err != nil {
			return closeLinks, err
		}
	}
	return closeLinks, nil
}

func (n *scaleNet) timePayouts(ctx context.Context, f *CommitteeFigures) ([]uint64, error) {
	bitcoin, _, err := n.timePayout(ctx, bitcoinCoin, standardBitcoinPayout, &f.BitcoinPayoutSeconds)
	if err != nil {
		return nil, err
	}
	ether, used, err := n.timePayout(ctx, etherCoin, etherCoin.withdrawal, &f.EthereumPayoutSeconds)
	f.MembersCPU, f.SignedSessions, f.FailedSessions = used.cpuSeconds, used.signed, used.failed
	return []uint64{bitcoin, ether}, err
}

// timePayout has the depositor withdraw, and sets seconds to the time until a chain node has the transaction. It
// returns the payout's ID once it is final, with the processor time until it was sent and all sessions that have ended.
func (n *scaleNet) timePayout(ctx context.Context, c coin, units string, seconds *float64) (id uint64, used counters, err error) {
	before, err := n.readCounters(ctx)
	if err != nil {
		return 0, used, err
	}
	u, began := n.user(depositor, 0), time.Now()
	if id, err = u.withdraw(ctx, c, units); err != nil {
		return 0, used, err
	}
	if _, err := n.awaitPayout(ctx, u.api, id, isSent); err != nil {
		return 0, used, err
	}
	*seconds = time.Since(began).Seconds()
	sent, err := n.membersUsage()
	if err != nil {
		return 0, used, err
	}
	if _, err := n.awaitPayout(ctx, u.api, id, isPaid); err != nil {
		return 0, used, err
	}
	after, err := n.readCounters(ctx)
	return id, counters{sent.cpuSeconds - before.cpuSeconds, after.signed - before.signed, after.failed - before.failed}, err
}

// timeRequests posts one request for each of several new accounts. A single account would measure how long a member
// needs to learn of the previous request, which another member has answered.
func (n *scaleNet) timeRequests(ctx context.Context, oneWay time.Duration, f *CommitteeFigures) error {
	var durations []time.Duration
	for i := range committeeRequests {
		u := n.user(depositor+1+i, i)
		open, err := u.api.Prepare(ctx, address.Command{Action: address.ActionOpenAccount, Signer: u.signer.ID()})
		if err != nil {
			return err
		}
		took, err := timed(func() error { _, err := u.api.Submit(ctx, u.signer, open); return err })
		if err != nil {
			return err
		}
		if took < 2*oneWay {
			return fmt.Errorf("a request took only %s, so the links between the members are not delayed", took)
		}
		durations = append(durations, took)
	}
	f.Requests = latencyOf(durations)
	return nil
}

func (n *scaleNet) timeRefresh(ctx context.Context, f *CommitteeFigures) error {
	before, err := n.Nodes[0].Client.Status(ctx)
	if err != nil {
		return err
	}
	began := time.Now()
	if err := n.vote(ctx, "refresh", client.Seats{}); err != nil {
		return err
	}
	var dropped *client.DroppedEpoch
	err = n.awaitAll(ctx, func(st *client.Status) bool {
		dropped = st.Dropped
		return st.Epoch > before.Epoch || dropped != nil
	})
	if dropped != nil {
		return fmt.Errorf("the refresh was abandoned because of its %s", dropped.How)
	}
	f.RefreshSeconds = time.Since(began).Seconds()
	return err
}
