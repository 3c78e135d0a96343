package bench

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"github.com/bnb-chain/tss-lib/v2/ecdsa/keygen"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/tss"
	"github.com/coffer-network/coffer/tss/preparams"
	"golang.org/x/sync/errgroup"
)

// WithdrawalFigures describes how a committee of 3 of 4 pays many withdrawals that are requested at once.
type WithdrawalFigures struct {
	Withdrawals int            `json:"withdrawals"`
	Seconds     float64        `json:"seconds"` // from the first request until the last payout is final
	PerSecond   float64        `json:"payouts_per_second"`
	Chains      []ChainPayouts `json:"chains"`

	// A session counts once for each member that took part in it.
	SignedSessions int `json:"signed_sessions"`
	FailedSessions int `json:"failed_sessions"`

	MembersCPU    float64 `json:"members_cpu_seconds"`    // of all members and their child processes
	SignaturesCPU float64 `json:"signatures_cpu_seconds"` // of one signature for each transaction, measured alone
	CPURatio      float64 `json:"cpu_ratio"`
}

// ChainPayouts is one chain's part of the withdrawals. The chains compete for the members' processors.
type ChainPayouts struct {
	Chain        string  `json:"chain"`
	Payouts      int     `json:"payouts"`
	Transactions int     `json:"transactions"`
	Seconds      float64 `json:"seconds"`
	PerSecond    float64 `json:"payouts_per_second"`
	SignatureCPU float64 `json:"signature_cpu_seconds"` // of one signature by all of its signers
}

// withdrawalMix assigns the withdrawals to chains in turn. It gives few to Ethereum, whose ECDSA signatures take
// seconds of processor time each. Keep it unchanged, so that the figures of different releases are comparable.
var withdrawalMix = slices.Concat(
	[]coin{etherCoin, solanaCoin, etherCoin, icpCoin}, slices.Repeat([]coin{bitcoinCoin, icpCoin}, 8),
)

const (
	// cpuRatioGoal is the most processor time that members should spend, relative to that of the signatures.
	cpuRatioGoal = 2
	// withdrawalClients is the number of requests that are in flight at once.
	withdrawalClients = 64
)

func (f WithdrawalFigures) missedGoals() (missed []string) {
	if f.FailedSessions > 0 {
		missed = append(missed, fmt.Sprintf("%d withdrawals: members reported %d failed signing sessions, and the goal is none", f.Withdrawals, f.FailedSessions))
	}
	if f.CPURatio > cpuRatioGoal {
		missed = append(missed, fmt.Sprintf("%d withdrawals: members used %.2f times the processor time of the signatures, and the goal is at most %d", f.Withdrawals, f.CPURatio, cpuRatioGoal))
	}
	return missed
}

func (r *scaleRun) measureWithdrawals(ctx context.Context, dir string, count int) (WithdrawalFigures, error) {
	return r.measureBurst(ctx, dir, count, withdrawalMix, func(*scaleNet) error { return nil })
}

// measureBurst starts a network, calls first, and then requests count withdrawals of the coins of mix in turn.
func (r *scaleRun) measureBurst(ctx context.Context, dir string, count int, mix []coin, first func(*scaleNet) error) (WithdrawalFigures, error) {
	f := WithdrawalFigures{Withdrawals: count}
	signatures, err := r.signatureCosts(ctx, usualCommittee.M)
	if err != nil {
		return f, err
	}
	n, err := r.startGenerated(ctx, dir, count)
	if err != nil {
		return f, err
	}
	defer n.Stop()
	if err := first(n); err != nil {
		return f, err
	}
	var payouts []uint64
	err = r.step(fmt.Sprintf("Paying %d withdrawals", count), func() (err error) {
		payouts, err = n.withdrawAll(ctx, mix, &f)
		return err
	})
	if err != nil {
		return f, err
	}
	for i := range f.Chains {
		c := &f.Chains[i]
		c.SignatureCPU = signatures.on(c.Chain)
		f.SignaturesCPU += float64(c.Transactions) * c.SignatureCPU
	}
	f.CPURatio = f.MembersCPU / f.SignaturesCPU
	return f, r.step("Checking the chains", func() error { return n.checkSafety(ctx, payouts) })
}

// withdrawal is the request of one generated user.
type withdrawal struct {
	user    *benchUser
	coin    coin
	request client.Submission
	payout  uint64
}

// withdrawAll has each generated user withdraw once, and returns the IDs of the payouts when all are final.
func (n *scaleNet) withdrawAll(ctx context.Context, mix []coin, f *WithdrawalFigures) (payouts []uint64, err error) {
	all := make([]*withdrawal, f.Withdrawals)
	for i := range all {
		all[i] = &withdrawal{user: n.user(depositor+1+i, i), coin: mix[i%len(mix)]}
	}
	err = forEach(ctx, all, func(ctx context.Context, w *withdrawal) (err error) {
		w.request, err = w.user.signWithdrawal(ctx, w.coin, w.coin.withdrawal)
		return err
	})
	if err != nil {
		return nil, err
	}
	before, err := n.readCounters(ctx)
	if err != nil {
		return nil, err
	}
	began := time.Now()
	err = forEach(ctx, all, func(ctx context.Context, w *withdrawal) error {
		r, err := w.user.api.SubmitText(ctx, w.request, accountHex(w.user.account))
		if err != nil {
			return fmt.Errorf("withdraw %s: %w", w.coin.symbol, err)
		}
		w.payout = r.Outflow
		return nil
	})
	if err != nil {
		return nil, err
	}
	if f.Chains, err = n.awaitChains(ctx, all, began); err != nil {
		return nil, err
	}
	f.Seconds = time.Since(began).Seconds()
	f.PerSecond = float64(len(all)) / f.Seconds
	after, err := n.readCounters(ctx)
	f.MembersCPU, f.SignedSessions, f.FailedSessions = after.cpuSeconds-before.cpuSeconds, after.signed-before.signed, after.failed-before.failed
	for _, w := range all {
		payouts = append(payouts, w.payout)
	}
	return payouts, err
}

func forEach(ctx context.Context, all []*withdrawal, do func(context.Context, *withdrawal) error) error {
	work, ctx := errgroup.WithContext(ctx)
	work.SetLimit(withdrawalClients)
	for _, w := range all {
		work.Go(func() error { return do(ctx, w) })
	}
	return work.Wait()
}

// awaitChains waits until all payouts are final. It polls one payout of each chain at a time.
func (n *scaleNet) awaitChains(ctx context.Context, all []*withdrawal, began time.Time) ([]ChainPayouts, error) {
	coins := slices.DeleteFunc(coinsOf(usualCommittee), func(c coin) bool {
		return !slices.ContainsFunc(all, func(w *withdrawal) bool { return w.coin == c })
	})
	chains := make([]ChainPayouts, len(coins))
	work, ctx := errgroup.WithContext(ctx)
	for i, c := range coins {
		work.Go(func() error {
			own := slices.DeleteFunc(slices.Clone(all), func(w *withdrawal) bool { return w.coin != c })
			transactions := map[uint64]bool{} // by batch, because a Solana payout is final before it has a transaction ID
			for _, w := range own {
				d, err := n.awaitPayout(ctx, w.user.api, w.payout, isPaid)
				if err != nil {
					return err
				}
				transactions[d.Batch] = true
			}
			seconds := time.Since(began).Seconds()
			chains[i] = ChainPayouts{Chain: c.chain, Payouts: len(own), Transactions: len(transactions), Seconds: seconds, PerSecond: float64(len(own)) / seconds}
			return nil
		})
	}
	err := work.Wait()
	return chains, err
}

// counters holds the totals of all members since their start.
type counters struct {
	cpuSeconds     float64
	signed, failed int
}

func (n *scaleNet) readCounters(ctx context.Context) (c counters, err error) {
	if c.signed, err = n.sessions(ctx, "signed"); err != nil {
		return c, err
	}
	if c.failed, err = n.sessions(ctx, "failed"); err != nil {
		return c, err
	}
	u, err := n.membersUsage()
	c.cpuSeconds = u.cpuSeconds
	return c, err
}

// signatureCosts holds the processor seconds of one signature of each kind, for all of its signers together.
type signatureCosts struct{ ecdsa, bip340, ed25519 float64 }

func (c *signatureCosts) on(chain string) float64 {
	switch chain {
	case ledger.Ethereum:
		return c.ecdsa
	case ledger.Bitcoin: // The testnet's vaults hold Taproot coins.
		return c.bip340
	}
	return c.ed25519
}

// signatureCosts measures the signatures of m signers once. Call it while no network competes for the processors.
func (r *scaleRun) signatureCosts(ctx context.Context, m int) (*signatureCosts, error) {
	if known := r.signatures[m]; known != nil {
		return known, nil
	}
	err := r.step("Measuring signatures alone", func() (err error) {
		r.signatures[m], err = measureSignatures(ctx, m)
		return err
	})
	return r.signatures[m], err
}

// measureSignatures has m signers make signatures in this process, without a ledger and without child processes.
func measureSignatures(ctx context.Context, m int) (*signatureCosts, error) {
	const ecdsaRounds = 3
	sets := make([]*keygen.LocalPreParams, m)
	var work errgroup.Group
	for i := range sets {
		work.Go(func() (err error) {
			sets[i], err = preparams.Generate(ctx, 1, nil)
			return err
		})
	}
	if err := work.Wait(); err != nil {
		return nil, err
	}
	c, err := newBenchCluster(m, m, sets, true, patient)
	if err != nil {
		return nil, err
	}
	defer c.close()

	var costs signatureCosts
	for i, kind := range []struct {
		seconds *float64
		kind    tss.Kind
		key     tss.KeyID
		rounds  int
	}{
		{&costs.ecdsa, tss.Sign, benchKey, ecdsaRounds},
		{&costs.bip340, tss.Frost, benchKey, frostEach},
		{&costs.ed25519, tss.Frost, benchEd25519, frostEach},
	} {
		cpu, _, err := spend(func() error {
			for round := range kind.rounds {
				r := c.request(i*frostEach+round, 0, sha256.Sum256([]byte{byte(round)}), c.parties)
				r.Kind, r.Key, r.Tweak[0] = kind.kind, kind.key, 0 // The tweak must be a scalar of either curve.
				r.Session = tss.SessionName(r)
				if err := c.run(ctx, r); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
		*kind.seconds = cpu / float64(kind.rounds)
	}
	return &costs, nil
}
