package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/testnet"
	"github.com/coffer-network/coffer/testnet/host"
	"github.com/coffer-network/coffer/tss/keystore"
	"github.com/coffer-network/coffer/tss/tsstest"
)

// change is a running network that a test changes while it makes payouts.
type change struct {
	t    *testing.T
	ctx  context.Context
	dir  string
	apis []string
	at   []*client.Client // by node

	program string          // the binary that users and operators run
	own     map[int]*coffer // node-5 and node-6, which the network did not start

	began   time.Time
	vaults0 []string // the vaults' initial addresses
	address string   // where the depositor sends BTC
	asked   []uint64 // payouts, by number

	loan string // the USDT that asks borrows; 10 if empty
}

// deposited starts a network of four nodes from program and deposits 1 BTC. The nodes receive pre-parameters for all
// keys that a test generates, which halves the time of key generation. TestDemo covers nodes that generate their own.
func deposited(t *testing.T, program string, chains ...string) *change {
	return depositedIn(t, func(ctx context.Context, dir string) { startPrimed(t, ctx, program, dir, chains...) })
}

// startPrimed starts the network of deposited, and stops it at the end of the test.
func startPrimed(t *testing.T, ctx context.Context, program, dir string, chains ...string) *testnet.Network {
	made := 0
	n, err := testnet.Start(ctx, testnet.Options{
		Dir: dir, N: 4, M: 3, F: 1, Chains: append([]string{ledger.Bitcoin, ledger.Ethereum}, chains...), Self: program, Progress: host.NewProgress(os.Stderr), Log: slog.New(slog.DiscardHandler),
		Init: func(dir string, passphrase []byte) (ledger.MemberID, error) {
			id, err := node.InitDrawn(dir, passphrase)
			made++
			return id, errors.Join(err, givePrimes(dir, passphrase, id, made))
		},
	})
	if err != nil {
		t.Fatalf("%v\n%s", err, logs(dir))
	}
	t.Cleanup(func() { n.Stop() })
	return n
}

// givePrimes stores the i-th of eight batches of public pre-parameters in the keystore of a stopped node.
func givePrimes(dir string, passphrase []byte, id ledger.MemberID, i int) error {
	const each = 8 // enough for one test's keys, including failed attempts
	ks, err := keystore.Open(filepath.Join(dir, "keystore"), passphrase, keystore.Options{Node: id})
	if err != nil {
		return err
	}
	return errors.Join(tsstest.StorePreParams(ks, (i-1)*each, each), ks.Close())
}

func depositedIn(t *testing.T, start func(ctx context.Context, dir string)) *change {
	return depositedBy(t, binary, start)
}

// depositedBy is like depositedIn, but users and operators run the given program.
func depositedBy(t *testing.T, program string, start func(ctx context.Context, dir string)) *change {
	t.Helper()
	ctx := inTime(t)
	c := &change{t: t, ctx: ctx, program: program, own: map[int]*coffer{}, dir: filepath.Join(t.TempDir(), "net"), began: time.Now()}
	start(ctx, c.dir)
	for _, a := range apisOf(t, c.dir) {
		c.add(a)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(logs(c.dir))
		}
	})
	c.step("a network of four")
	c.cli(0, "wallet", "new")
	c.cli(1, "account", "open")
	c.address = c.cli(2, "deposit-address", "btc")["address"].(string)
	c.cli(0, "testnet", "faucet", "BTC", c.address, "1", "--dir", c.dir)
	c.cli(0, "testnet", "mine", "6", "--dir", c.dir)
	id := c.cli(3, "account")["id"].(string)
	c.until("1 BTC credited", func() bool {
		a, err := c.at[3].Account(ctx, id)
		return err == nil && slices.ContainsFunc(a.Health.Positions, func(p client.Position) bool {
			// Shares round down in a stored network whose pool has earned interest.
			return p.Pool == "btc" && (p.Collateral == "100000000" || p.Collateral == "99999999")
		})
	})
	c.vaults0 = c.vaults(0)
	c.step("1 BTC is deposited")
	return c
}

// inTime returns a context that ends before the test's deadline, because a test that times out leaves its nodes
// running.
func inTime(t *testing.T) context.Context {
	ctx, cancel := t.Context(), func() {}
	if end, ok := t.Deadline(); ok {
		ctx, cancel = context.WithDeadline(ctx, end.Add(-time.Minute))
	}
	t.Cleanup(cancel)
	return ctx
}

func (c *change) step(text string) {
	c.t.Helper()
	c.t.Logf("%4.0f s  %s", time.Since(c.began).Seconds(), text)
}

// cli runs a command as the depositor, at a node's API, and returns what it printed.
func (c *change) cli(api int, args ...string) (doc map[string]any) {
	c.t.Helper()
	c.run(&doc, c.user(api), args...)
	return doc
}

// user returns the depositor's environment variables for a node's API.
func (c *change) user(api int) []string {
	return []string{"COFFER_API=" + c.apis[api], "COFFER_WALLET=" + filepath.Join(c.dir, "alice.json")}
}

// back restarts a stopped node of the network.
func (c *change) back(i int) {
	c.t.Helper()
	name := fmt.Sprint("node-", i)
	c.until(name+" is back", func() bool {
		start := commandOf(c.ctx, c.program, "testnet", "start", name, "--dir", c.dir)
		if start.Run() == nil {
			return true
		}
		text := start.err.String() // c.program may be an earlier release, which uses the second wording
		return strings.Contains(text, name+" is already running") || strings.Contains(text, name+" runs")
	})
}

// run runs a command and decodes its output into doc. It retries while the node is busy or reports no leader, since the
// leader may have just been stopped.
func (c *change) run(doc any, env []string, args ...string) {
	c.t.Helper()
	var cmd *coffer
	c.until(fmt.Sprintf("coffer %v", args), func() bool {
		cmd = commandOf(c.ctx, c.program, append(slices.Clone(args), "--json")...)
		cmd.Env = append(os.Environ(), env...)
		err := cmd.Run()
		text := cmd.err.String()
		if err != nil && !busy(text) {
			c.t.Fatalf("coffer %v: %v\n%s%s", args, err, cmd.out.String(), text)
		}
		return err == nil
	})
	if err := json.Unmarshal(cmd.out.Bytes(), doc); err != nil {
		c.t.Fatalf("coffer %v: %v\n%s", args, err, cmd.out.String())
	}
}

// pays requests a payout at a node and waits until it is made.
func (c *change) pays(api int) {
	c.t.Helper()
	start := time.Now()
	c.cli(api, "withdraw", "0.01", "btc", "--to", "bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080", "--yes")
	c.until("a payout", func() bool {
		st, err := c.at[api].Status(c.ctx)
		return err == nil && st.Open["QUEUED"]+st.Open["PLANNED"] == 0
	})
	c.cli(api, "testnet", "mine", "6", "--dir", c.dir) // The next payout spends this one's change.
	c.step(fmt.Sprintf("a payout, %.0f s", time.Since(start).Seconds()))
}

// stay checks that a node still shows the initial vault addresses.
func (c *change) stay(i int) {
	c.t.Helper()
	if now := c.vaults(i); !slices.Equal(now, c.vaults0) {
		c.t.Fatalf("addresses changed: %v, were %v", now, c.vaults0)
	}
}

// held returns the key shares that a node holds and has not wiped, as coffer key list does. It returns an error if any
// are missing.
func (c *change) held(i int) ([]client.KeyShare, error) {
	k, err := client.NewControl(c.home(i+1)).KeyShares(c.ctx, false)
	if err != nil {
		return nil, err
	}
	if len(k.Missing) > 0 {
		err = fmt.Errorf("missing: %v", k.Missing)
	}
	return slices.DeleteFunc(k.Shares, func(s client.KeyShare) bool { return s.State == "wiped" }), err
}

// inForce waits until the nodes are in the given epoch and sign with key shares that were made for the epoch shares.
func (c *change) inForce(epoch, shares uint64, nodes ...int) {
	c.t.Helper()
	c.until(fmt.Sprintf("epoch %d in force with key shares of epoch %d", epoch, shares), func() bool {
		return !slices.ContainsFunc(nodes, func(i int) bool {
			st := c.status(i)
			held, err := c.held(i)
			signs := slices.DeleteFunc(held, func(s client.KeyShare) bool {
				return s.State != "active" && !strings.HasSuffix(s.Kept, "signs with it")
			})
			return st.Epoch != epoch || err != nil || len(signs) != 2 || signs[0].Epoch != shares || signs[1].Epoch != shares || st.Local.Halted != ""
		})
	})
	c.step(fmt.Sprintf("epoch %d is in force", epoch))
}

func (c *change) add(api string) {
	c.t.Helper()
	x, err := client.New(api, nil)
	if err != nil {
		c.t.Fatal(err)
	}
	c.apis, c.at = append(c.apis, api), append(c.at, x)
}

func (c *change) status(i int) *client.Status {
	st, err := c.at[i].Status(c.ctx)
	if err != nil {
		return &client.Status{}
	}
	return st
}

// answer waits until a node answers, and returns its status.
func (c *change) answer(i int) (st *client.Status) {
	c.t.Helper()
	c.until(fmt.Sprintf("node-%d answers", i+1), func() bool {
		st = c.status(i)
		return st.Member != ""
	})
	return st
}

func (c *change) vaults(i int) (all []string) {
	c.t.Helper()
	var cl *client.Cluster
	c.until(fmt.Sprintf("node-%d answers", i+1), func() (ok bool) {
		var err error
		cl, err = c.at[i].Cluster(c.ctx)
		return err == nil
	})
	for _, ch := range cl.Chains {
		for _, v := range ch.Vaults {
			all = append(all, ch.Name+"/"+v.Role+" "+v.Address)
		}
	}
	slices.Sort(all)
	return all
}

// patience is the timeout of every wait. It is generous, because a network's speed depends on the machine and is
// measured by coffer bench and coffer chaos.
const patience = 5 * time.Minute

func (c *change) until(what string, ok func() bool) {
	c.t.Helper()
	for end := time.Now().Add(patience); !ok(); time.Sleep(200 * time.Millisecond) {
		if time.Now().After(end) || c.ctx.Err() != nil {
			for i := range c.at {
				st := c.status(i)
				c.t.Logf("node-%d: epoch %d, %s, applied %d, lag %d, %s; halted: %q, open: %v", i+1, st.Epoch, st.Role, st.Applied, st.Lag, strings.Join(st.NotReady, "; "), st.Halted, st.Open)
			}
			c.t.Fatalf("not within %s: %s", patience, what)
		}
	}
}

func (c *change) home(i int) string { return filepath.Join(c.dir, fmt.Sprint("node-", i)) }

// vote has operator by[0] make the proposal in words, and the others vote for its hash.
func (c *change) vote(by []int, words ...string) {
	c.t.Helper()
	say := func(i int, words ...string) (said client.Said) {
		c.t.Helper()
		c.run(&said, nil, append(append([]string{"vote"}, words...), "--dir", c.home(i))...)
		return said
	}
	said := say(by[0], words...)
	for _, i := range by[1:] {
		c.until(fmt.Sprintf("node-%d knows the proposal", i), func() bool { return c.status(i-1).Applied >= said.LogIndex })
		say(i, "yes", said.Hash)
	}
}
