package bench

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/testnet/host"
)

// AccountFigures describes a committee of 3 of 4 with many funded accounts.
type AccountFigures struct {
	Accounts  int `json:"accounts"`
	Transfers int `json:"archived_transfers"`

	MemoryMiB  float64 `json:"memory_mib"`  // resident, of the largest member
	CPUPercent float64 `json:"cpu_percent"` // of one core per member, while the API is probed

	AccountReads Latency `json:"account_reads"` // of an account, its activities and its history
	ClusterReads Latency `json:"cluster_reads"` // of the pools and the status
	Requests     Latency `json:"requests"`      // from posting a signed request until it is applied

	RestartSeconds float64 `json:"restart_seconds"` // from the start of a stopped follower until it is ready and has caught up

	// These count from the start of a new member's process. The vote that admits it follows at once.
	CaughtUpSeconds       float64 `json:"new_member_caught_up_seconds"`
	KeySharesSeconds      float64 `json:"new_member_key_shares_seconds"`
	FirstSignatureSeconds float64 `json:"new_member_first_signature_seconds"` // of a payout
}

func (r *scaleRun) measureAccounts(ctx context.Context, dir string, accounts int) (AccountFigures, error) {
	f := AccountFigures{Accounts: accounts, Transfers: accounts * r.Transfers}
	n, err := r.startGenerated(ctx, dir, accounts)
	if err != nil {
		return f, err
	}
	defer n.Stop()
	if err := r.step("Probing the API", func() error { return n.probe(ctx, r.Probe, &f) }); err != nil {
		return f, err
	}
	if err := r.step("Restarting a member", func() error { return n.restart(ctx, &f) }); err != nil {
		return f, err
	}
	return f, r.step("Adding a member", func() error { return n.addMember(ctx, r.Self, &f) })
}

// probeEvery is the pause between the rounds of a probe. It keeps the probe's own load small.
const probeEvery = 500 * time.Millisecond

// probe has a different user in each round read from a member and post a request.
func (n *scaleNet) probe(ctx context.Context, d time.Duration, f *AccountFigures) error {
	grammar, err := n.Nodes[0].Client.Grammar(ctx)
	if err != nil {
		return err
	}
	before, err := n.membersUsage()
	if err != nil {
		return err
	}
	var accountReads, clusterReads, requests []time.Duration
	users := map[int]*benchUser{}
	began := time.Now()
	for round := 0; time.Since(began) < d; round++ {
		number := depositor + 1 + round%f.Accounts
		if users[number] == nil {
			users[number] = n.user(number, round)
		}
		u := users[number]
		account := "/v1/accounts/" + accountHex(u.account)
		for into, paths := range map[*[]time.Duration][]string{
			&accountReads: {account, account + "/activities", account + "/history"},
			&clusterReads: {"/v1/pools", "/v1/status"},
		} {
			for _, path := range paths {
				took, err := timed(func() error { return u.api.Get(ctx, path, nil, &struct{}{}) })
				if err != nil {
					return err
				}
				*into = append(*into, took)
			}
		}
		took, err := timed(func() error { return u.submit(ctx, grammar, n.Genesis.ClusterName()) })
		if err != nil {
			return err
		}
		requests = append(requests, took)
		time.Sleep(probeEvery)
	}
	after, err := n.membersUsage()
	f.AccountReads, f.ClusterReads, f.Requests = latencyOf(accountReads), latencyOf(clusterReads), latencyOf(requests)
	f.MemoryMiB = after.residentMiB
	f.CPUPercent = 100 * (after.cpuSeconds - before.cpuSeconds) / time.Since(began).Seconds() / float64(len(n.Nodes))
	return err
}

// restart stops and starts a follower, so that the time includes no election.
func (n *scaleNet) restart(ctx context.Context, f *AccountFigures) error {
	st, err := n.Nodes[0].Client.Status(ctx)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(n.Nodes[1:], func(member *host.NodeProc) bool { return member.Name != st.Leader }) + 1
	if err := n.Nodes[i].Proc().Stop(ctx); err != nil {
		return err
	}
	if st, err = n.Nodes[0].Client.Status(ctx); err != nil {
		return err
	}
	took, err := timed(func() error {
		if err := n.StartNode(ctx, i); err != nil {
			return err
		}
		return n.awaitStatus(ctx, n.Nodes[i], func(own *client.Status) bool { return own.Ready && own.Applied > st.Applied })
	})
	f.RestartSeconds = took.Seconds()
	return err
}

// addMember admits a new node, and withdraws until it has taken part in the signature of a payout.
func (n *scaleNet) addMember(ctx context.Context, program string, f *AccountFigures) error {
	st, err := n.Nodes[0].Client.Status(ctx)
	if err != nil {
		return err
	}
	member, seat, err := n.join(st.Checkpoint)
	if err != nil {
		return err
	}
	began := time.Now()
	args := []string{"node", "start", "--dir", filepath.Join(n.Dir, member.Name), "--passphrase-file", n.PassphraseFile()}
	if err := host.StartNode(ctx, member, host.ProcConfig{Path: program, Dir: n.Dir, Args: args}); err != nil {
		return err
	}
	defer member.Proc().Kill()
	n.joined = append(n.joined, member.Proc())

	if err := n.vote(ctx, "admit", client.Seats{In: &seat}); err != nil {
		return err
	}
	if err := n.awaitStatus(ctx, member, func(own *client.Status) bool { return own.Applied > st.Applied }); err != nil {
		return fmt.Errorf("wait until it has caught up: %w", err)
	}
	f.CaughtUpSeconds = time.Since(began).Seconds()
	if err := n.awaitStatus(ctx, member, func(own *client.Status) bool { return own.Epoch > st.Epoch }); err != nil {
		return fmt.Errorf("wait for its key shares: %w", err)
	}
	f.KeySharesSeconds = time.Since(began).Seconds()

	// The signers of a payout are drawn at random, so the new member may have to wait for a few payouts.
	var payouts []uint64
	signedByIt := func(s client.SignedSession) bool {
		return slices.Contains(s.Parties, seat.Name) || slices.Contains(s.Parties, seat.ID)
	}
	for signed := false; !signed; {
		id, err := n.user(depositor, 0).withdraw(ctx, etherCoin, etherCoin.withdrawal)
		if err != nil {
			return err
		}
		payouts = append(payouts, id)
		d, err := n.awaitPayout(ctx, member.Client, id, isSent)
		if err != nil {
			return err
		}
		signed = slices.ContainsFunc(d.Local.Signed, signedByIt)
	}
	f.FirstSignatureSeconds = time.Since(began).Seconds()
	return n.checkSafety(ctx, payouts)
}

// join creates the directory of a new node, as coffer node join does.
func (n *scaleNet) join(checkpoint string) (member *host.NodeProc, seat client.Newcomer, err error) {
	passphrase, err := readPassphrase(n.Dir)
	if err != nil {
		return nil, seat, err
	}
	var ports [2]int
	for i := range ports {
		if ports[i], err = host.PickPort(host.PortWish{Purpose: "the new member"}); err != nil {
			return nil, seat, err
		}
	}
	number, api := len(n.Nodes), host.Loopback(ports[1])
	seat = client.Newcomer{Name: host.NodeName(number), Operator: "new-operator", Addr: peerAddress(ports[0])}
	id, _, err := node.Join(node.JoinOptions{
		Dir: n.NodeDir(number), Passphrase: passphrase, Genesis: ledger.Marshal(n.Genesis), Peers: n.Genesis.Epoch.Members,
		Name: seat.Name, Listen: seat.Addr, API: api, Checkpoints: []string{checkpoint}, Model: filepath.Join(n.NodeDir(0), "node.toml"),
	})
	if err != nil {
		return nil, seat, err
	}
	seat.ID = id.String()
	member = &host.NodeProc{Name: seat.Name, API: "http://" + api}
	member.Client, err = client.New(member.API, nil)
	return member, seat, err
}

func peerAddress(port int) string { return fmt.Sprintf("/ip4/%s/tcp/%d", host.LoopbackIP, port) }
