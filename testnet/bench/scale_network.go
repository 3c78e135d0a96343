package bench

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/aging"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/testnet"
	"github.com/coffer-network/coffer/testnet/host"
	"github.com/coffer-network/coffer/testnet/internal/reseed"
	"golang.org/x/sync/errgroup"
)

// scaleNet is the network of one measurement.
type scaleNet struct {
	*testnet.Network
	resumed time.Time
	joined  []*host.Proc // the members that the measurement has added
}

// slowPoll is the interval of waits that take many seconds. Polling faster would add to the members' processor time.
const slowPoll = 250 * time.Millisecond

func memberDir(dir string, i int) string { return filepath.Join(dir, host.NodeName(i)) }

func readPassphrase(dir string) ([]byte, error) {
	b, err := os.ReadFile(filepath.Join(dir, "passphrase"))
	return bytes.TrimSpace(b), err
}

// coinsOf returns the coins of a committee's network. Only the usual committee follows all four chains, because ten
// members that do so leave little of one machine for their signatures.
func coinsOf(c Committee) []coin {
	if c == usualCommittee {
		return []coin{bitcoinCoin, etherCoin, solanaCoin, icpCoin}
	}
	return []coin{bitcoinCoin, etherCoin}
}

// resume starts the network in dir, which it creates if necessary.
func (r *scaleRun) resume(ctx context.Context, dir string, c Committee) (*scaleNet, error) {
	var chains []string
	for _, coin := range coinsOf(c) {
		chains = append(chains, coin.chain)
	}
	resumed := time.Now()
	n, err := testnet.Start(ctx, testnet.Options{
		Dir: dir, N: c.N, M: c.M, F: c.byzantine(), Chains: chains, Self: r.Self, Progress: r.Progress, Log: r.Log,
	})
	return &scaleNet{Network: n, resumed: resumed}, err
}

// copyPrepared fills dir with a stopped network that has keys and a depositor. Each committee's network is prepared
// once, and every measurement works on a copy of it.
func (r *scaleRun) copyPrepared(ctx context.Context, dir string, c Committee) error {
	// An interrupted preparation continues with its keys, and deposits again.
	return r.copyKept(fmt.Sprintf("prepared-%d-of-%d", c.M, c.N), dir, func(in string) error { return r.prepare(ctx, in, c) })
}

// copyKept fills dir with the stopped network of a name. Unless an earlier measurement has kept one, create makes it.
func (r *scaleRun) copyKept(name, dir string, create func(in string) error) error {
	kept := filepath.Join(r.Dir, name)
	if _, err := os.Stat(kept); errors.Is(err, fs.ErrNotExist) {
		unfinished := kept + ".new"
		if err := create(unfinished); err != nil {
			return fmt.Errorf("prepare a network: %w", err)
		}
		if err := os.Rename(unfinished, kept); err != nil {
			return err
		}
	}
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	return copyPrivate(kept, dir)
}

func (r *scaleRun) prepare(ctx context.Context, dir string, c Committee) error {
	n, err := r.resume(ctx, dir, c)
	if err != nil {
		return err
	}
	defer n.Stop()
	return r.step("Depositing on every chain", func() error { return n.deposit(ctx, n.user(depositor, 0), coinsOf(c)) })
}

// deposit opens a depositor's account, supplies each coin, and waits until the deposits are final and swept.
func (n *scaleNet) deposit(ctx context.Context, u *benchUser, coins []coin) error {
	if _, err := u.api.Open(ctx, u.signer); err != nil {
		return fmt.Errorf("open the depositor's account: %w", err)
	}
	for _, c := range coins {
		to, err := n.supplyAddress(ctx, u, c)
		if err != nil {
			return err
		}
		if err := faucet(ctx, n.Dir, c.symbol, to, c.deposit); err != nil {
			return err
		}
	}
	pending := func(p client.Position) bool { return p.Supplied == "0" || p.Collateral != p.Supplied }
	err := n.await(ctx, func() bool {
		a, err := u.api.Account(ctx, accountHex(u.account))
		return err == nil && len(slices.DeleteFunc(a.Health.Positions, pending)) == len(coins)
	})
	if err != nil {
		return fmt.Errorf("wait for the deposits: %w", err)
	}
	return n.awaitAll(ctx, func(st *client.Status) bool {
		for _, count := range st.Open {
			if count > 0 {
				return false
			}
		}
		return true
	})
}

// supplyAddress returns the address at which a user supplies a coin.
func (n *scaleNet) supplyAddress(ctx context.Context, u *benchUser, c coin) (string, error) {
	cluster, err := n.Nodes[0].Client.Cluster(ctx)
	if err != nil {
		return "", err
	}
	pin, err := client.NewPin(cluster)
	if err != nil {
		return "", err
	}
	at, err := pin.Derive(accountHex(u.account), c.chain, client.Supply)
	if err != nil {
		return "", err
	}
	return at.Pay(), nil
}

// copyPrivate copies the directories and regular files below from, for the current user alone.
func copyPrivate(from, to string) error {
	return fs.WalkDir(os.DirFS(from), ".", func(name string, e fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case e.IsDir():
			return os.Mkdir(filepath.Join(to, name), 0o700)
		case !e.Type().IsRegular():
			return nil
		}
		b, err := os.ReadFile(filepath.Join(from, name))
		if err != nil {
			return err
		}
		return os.WriteFile(filepath.Join(to, name), b, 0o600)
	})
}

// startGenerated starts the usual committee in dir, with funded accounts for the users 1 to accounts. It returns once
// the members have reconciled the generated state with the chains.
func (r *scaleRun) startGenerated(ctx context.Context, dir string, accounts int) (*scaleNet, error) {
	err := r.copyKept(fmt.Sprintf("generated-%d-with-%d", accounts, r.Transfers), dir, func(in string) error {
		if err := r.copyPrepared(ctx, in, usualCommittee); err != nil {
			return err
		}
		return r.step(fmt.Sprintf("Generating %d accounts", accounts), func() error { return r.generate(ctx, in, accounts) })
	})
	if err != nil {
		return nil, err
	}
	return r.startReconciled(ctx, dir, usualCommittee)
}

func (r *scaleRun) generate(ctx context.Context, dir string, accounts int) error {
	passphrase, err := readPassphrase(dir)
	if err != nil {
		return err
	}
	genesis, err := datadir.LoadGenesis(memberDir(dir, 0))
	if err != nil {
		return err
	}
	var members []string
	for i := range genesis.Epoch.Members {
		members = append(members, memberDir(dir, i))
	}
	wallets := make([]address.CAIP10, accounts)
	for i := range wallets {
		wallets[i] = scaleSigner(depositor + 1 + i).ID()
	}
	donor := accountHex(address.AccountID(genesis.ClusterName(), scaleSigner(depositor).ID()))
	return reseed.Members(members, passphrase, func(s *ledger.State) error {
		if err := aging.AddAccounts(s, donor, wallets); err != nil {
			return err
		}
		return errors.Join(ctx.Err(), aging.AddArchived(s, accounts*r.Transfers))
	})
}

// startReconciled resumes a copy of a prepared network, and waits for a reconciliation of each coin. Members sign
// nothing without a recent one, and it shows that a generated state agrees with the coins in custody.
func (r *scaleRun) startReconciled(ctx context.Context, dir string, c Committee) (*scaleNet, error) {
	n, err := r.resume(ctx, dir, c)
	if err != nil {
		return nil, err
	}
	err = r.step("Reconciling custody", func() error { return n.reconcile(ctx, coinsOf(c)) })
	if err != nil {
		n.Stop()
		return nil, err
	}
	return n, nil
}

// reconcile waits until a reconciliation of each coin that began after the start has succeeded.
func (n *scaleNet) reconcile(ctx context.Context, coins []coin) error {
	for _, c := range coins {
		_, _ = client.NewControl(n.NodeDir(0)).Weigh(ctx, c.pool) // Without it, one begins within a minute.
	}
	var unsafe error
	err := n.awaitAll(ctx, func(st *client.Status) bool {
		if unsafe = checkStatus(st); unsafe != nil {
			return true
		}
		return !slices.ContainsFunc(coins, func(c coin) bool {
			return !slices.ContainsFunc(st.Custody, func(k client.Custody) bool {
				return k.Asset == c.pool && k.Good != nil && k.Good.After(n.resumed)
			})
		})
	})
	return errors.Join(err, unsafe)
}

// await polls done until it returns true. It fails if a process of the network dies or ctx ends first.
func (n *scaleNet) await(ctx context.Context, done func() bool) (died error) {
	ended := host.Until(ctx, slowPoll, func() bool {
		for _, p := range append(n.Procs(), n.joined...) {
			died = errors.Join(died, p.Err())
		}
		return died != nil || done()
	})
	if !ended {
		return context.Cause(ctx)
	}
	return died
}

// awaitStatus waits until done holds for the status of a member.
func (n *scaleNet) awaitStatus(ctx context.Context, member *host.NodeProc, done func(*client.Status) bool) error {
	return n.await(ctx, func() bool {
		st, err := member.Client.Status(ctx)
		if err != nil {
			return false
		}
		host.ReachedStatus(ctx, st)
		return done(st)
	})
}

// awaitAll waits until done has held for the status of every member.
func (n *scaleNet) awaitAll(ctx context.Context, done func(*client.Status) bool) error {
	for _, member := range n.Nodes {
		if err := n.awaitStatus(ctx, member, done); err != nil {
			return err
		}
	}
	return nil
}

// vote has the first member submit a change of the committee, and a quorum approve it.
func (n *scaleNet) vote(ctx context.Context, kind string, seats client.Seats) error {
	said, err := client.NewControl(n.NodeDir(0)).Propose(ctx, client.Proposal{Kind: kind, Text: "A benchmark measures this change.", Seats: &seats})
	if err != nil {
		return fmt.Errorf("propose %s: %w", kind, err)
	}
	votes, ctx := errgroup.WithContext(ctx)
	for i := 1; i < n.Genesis.Epoch.Q(); i++ {
		votes.Go(func() error {
			if err := n.awaitStatus(ctx, n.Nodes[i], func(st *client.Status) bool { return st.Applied >= said.LogIndex }); err != nil {
				return err
			}
			_, err := client.NewControl(n.NodeDir(i)).Vote(ctx, said.Hash, true)
			return err
		})
	}
	if err := votes.Wait(); err != nil {
		return fmt.Errorf("vote for %s: %w", kind, err)
	}
	return nil
}
