package cluster

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/testnet"
	"github.com/coffer-network/coffer/testnet/host"
	"github.com/coffer-network/coffer/tss/keystore"
	"github.com/coffer-network/coffer/tss/tsstest"
)

var sevenMembers = flag.Bool("seven", false, "run TestTwoLostMembersOfSeven")

// Two members are lost and replaced. Two others are then restored from backups at new addresses.
func TestTwoLostMembersOfSeven(t *testing.T) {
	if !*sevenMembers {
		t.Skip("makes key shares for seven nodes three times: give -seven")
	}
	c := depositedIn(t, func(ctx context.Context, dir string) { startSeven(t, ctx, dir) })
	lose := func(i int) { c.cli(0, "testnet", "stop", fmt.Sprint("node-", i), "--kill", "--dir", c.dir) }
	allVoteIn := func(epoch uint64) {
		for _, i := range []int{1, 2, 3, 4, 5, 8, 9} {
			c.until(fmt.Sprintf("node-%d votes in epoch %d", i, epoch), func() bool {
				st := c.status(i - 1)
				return st.Epoch == epoch && (st.Role == "leader" || st.Role == "follower")
			})
		}
		c.step(fmt.Sprintf("epoch %d is active", epoch))
	}

	lose(6)
	lose(7)
	c.until("both members count as offline", func() bool { // An earlier vote would start a resharing that needs node-7.
		return len(slices.DeleteFunc(c.answer(0).Members, func(m client.Member) bool { return m.Present })) == 2
	})
	for _, i := range []int{6, 7} {
		in := c.join(i + 2)
		c.vote([]int{1, 2, 3, 4, 5}, "replace", fmt.Sprint("node-", i), in.ID, "--name", in.Name, "--operator", in.Operator, "--addr", in.Addr, "--urgent", "--text", "lost")
	}
	allVoteIn(2)
	c.until("the quarantine is over", func() bool {
		return !slices.ContainsFunc(c.answer(0).Seats, func(s client.Seat) bool { return s.Until != nil })
	})

	pass := filepath.Join(c.dir, "passphrase")
	for _, i := range []int{4, 5} {
		member, backup := c.answer(i-1).Member, c.home(i)+".backup"
		lose(i)
		c.run(&struct{}{}, nil, "node", "backup", "--dir", c.home(i), "--out", backup, "--passphrase-file", pass, "--backup-passphrase-file", pass)
		if err := os.RemoveAll(c.home(i)); err != nil {
			t.Fatal(err)
		}
		c.run(&struct{}{}, nil, "node", "restore", "--dir", c.home(i), "--from", backup, "--passphrase-file", pass, "--backup-passphrase-file", pass,
			"--no-cluster", "--listen", fmt.Sprint("/ip4/127.0.0.1/tcp/", freePort(t)))
		c.primes(i, member, i+2)
	}
	c.pays(7) // Both new members must sign.
	c.start(4)
	c.start(5)
	c.vote([]int{1, 2, 3, 8, 9}, "refresh", "--text", "restored")
	allVoteIn(3)
	c.stay(3)
}

// startSeven starts seven nodes, which share the batches 2 to 5 of the pre-parameters of givePrimes.
func startSeven(t *testing.T, ctx context.Context, dir string) {
	const each = 4
	used := 8
	n, err := testnet.Start(ctx, testnet.Options{
		Dir: dir, N: 7, M: 5, F: 2, Chains: []string{ledger.Bitcoin, ledger.Ethereum}, Self: binary,
		Progress: host.NewProgress(os.Stderr), Log: slog.New(slog.DiscardHandler),
		Init: func(dir string, passphrase []byte) (ledger.MemberID, error) {
			id, err := node.InitDrawn(dir, passphrase)
			if err != nil {
				return id, err
			}
			ks, err := keystore.Open(filepath.Join(dir, "keystore"), passphrase, keystore.Options{Node: id})
			if err != nil {
				return id, err
			}
			used += each
			return id, errors.Join(tsstest.StorePreParams(ks, used-each, each), ks.Close())
		},
	})
	if err != nil {
		t.Fatalf("%v\n%s", err, logs(dir))
	}
	t.Cleanup(n.Stop)
}
