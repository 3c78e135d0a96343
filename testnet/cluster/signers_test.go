package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/policy"
	"github.com/coffer-network/coffer/testnet"
	"github.com/coffer-network/coffer/testnet/host"
)

// signerNet is a network whose members lose the ability to sign.
type signerNet struct {
	*change
	net *testnet.Network
}

// membersThatCannotSign takes away two members' ability to sign in one way after another. Every node must name them
// and the cause, and payouts must really wait.
func membersThatCannotSign(t *testing.T, _ func()) {
	n := &signerNet{}
	n.change = depositedIn(t, func(ctx context.Context, dir string) {
		made := 0
		n.net = orFail(testnet.Start(ctx, testnet.Options{
			Dir: dir, N: 4, M: 3, F: 1, Chains: []string{ledger.Bitcoin, ledger.Ethereum}, Backups: true,
			Self: binary, Progress: host.NoProgress, Log: slog.New(slog.DiscardHandler),
			Init: func(dir string, passphrase []byte) (ledger.MemberID, error) {
				id, err := node.InitDrawn(dir, passphrase)
				made++
				return id, errors.Join(err, givePrimes(dir, passphrase, id, made))
			},
		}))(t)
		t.Cleanup(n.net.Stop)
	})
	n.allReport(1)
	n.withoutJournals()
	n.withoutChain()
	n.withWrongClock()
	n.withoutScreening()
	n.withLimits()
	n.afterFlawedRecovery()
	noSecrets(t, n.dir)
}

// allReport waits until every node reports the number of spare signers, and exactly these obstacles.
func (n *signerNet) allReport(spare int, obstacles ...string) {
	n.t.Helper()
	want, last := fmt.Sprint(spare, obstacles), ""
	for deadline, i := time.Now().Add(3*time.Minute), 0; i < len(n.at); time.Sleep(200 * time.Millisecond) {
		st := n.status(i)
		var all []string
		for _, m := range st.Members {
			for _, o := range m.Obstacles {
				all = append(all, strings.TrimSpace(fmt.Sprint(m.Name, " ", o.Cause, " ", o.Chain)))
			}
		}
		slices.Sort(all)
		if last = fmt.Sprint(st.MaySpare, all); last == want {
			i++
		} else if time.Now().After(deadline) {
			n.t.Fatalf("%s reports %s, want %s", host.NodeName(i), last, want)
		}
	}
	n.step("every node reports " + want)
}

// prints checks the output of a command at the last node.
func (n *signerNet) prints(args string, want ...string) {
	n.t.Helper()
	cmd := command(n.ctx, strings.Fields(args)...)
	cmd.Env = append(os.Environ(), n.user(3)...)
	err := cmd.Run()
	text := strings.Join(strings.Fields(cmd.out.String()), " ")
	if err != nil || slices.ContainsFunc(want, func(s string) bool { return !strings.Contains(text, s) }) {
		n.t.Fatalf("coffer %s: %v, want %q in:\n%s%s", args, err, want, cmd.out.String(), cmd.err.String())
	}
}

func (n *signerNet) must(errs ...error) {
	n.t.Helper()
	if err := errors.Join(errs...); err != nil {
		n.t.Fatal(err)
	}
}

// configure changes a running node's settings.
func (n *signerNet) configure(i int, change func(*config.Config)) {
	n.t.Helper()
	c := orFail(config.Load(n.home(i + 1)))(n.t)
	change(&c)
	n.must(c.Save())
	n.cli(i, "node", "reload", "--dir", c.Dir)
}

// askPayout requests a payout, and returns its number once it is planned.
func (n *signerNet) askPayout(pool, to string) uint64 {
	n.t.Helper()
	id := uint64(n.cli(3, "withdraw", "0.01", pool, "--to", to, "--yes")["outflow"].(float64))
	n.until("a planned payout", func() bool {
		o, err := n.at[3].Outflow(n.ctx, id)
		return err == nil && o.State != "QUEUED"
	})
	return id
}

func (n *signerNet) paid(id uint64) bool {
	o, err := n.at[3].Outflow(n.ctx, id)
	return err == nil && (o.Paid || o.State == "MINED")
}

// resumes checks that a payout has waited, and is made after the repair.
func (n *signerNet) resumes(id uint64, repair func()) {
	n.t.Helper()
	if n.paid(id) {
		n.t.Fatal("the payout was signed, although the nodes report too few signers")
	}
	repair()
	n.until("the payout", func() bool { return n.paid(id) })
	n.cli(0, "testnet", "mine", "6", "--dir", n.dir)
	n.allReport(1)
}

func (n *signerNet) journal(i int) string {
	return filepath.Join(n.dir, "journals", host.NodeName(i))
}

func (n *signerNet) withoutJournals() {
	away := func(i int) string { return n.journal(i) + ".away" }
	n.must(os.Rename(n.journal(0), away(0)))
	n.allReport(0, "node-1 journal")
	n.must(os.Rename(n.journal(1), away(1)))
	id := n.askPayout("btc", someBitcoinAddress(n.t))
	n.allReport(-1, "node-1 journal", "node-2 journal")
	n.prints("status", "payouts stalled signing needs 1 more member", "cannot sign its journal is failing")
	n.prints(fmt.Sprint("outflow --why ", id), "too few members can sign", "(node-1): its journal is failing", "(node-2): its journal is failing")
	n.resumes(id, func() { n.must(os.Rename(away(0), n.journal(0)), os.Rename(away(1), n.journal(1))) })
}

func (n *signerNet) withoutChain() {
	var down atomic.Bool
	for i := range 2 {
		n.configure(i, func(c *config.Config) {
			at := slices.IndexFunc(c.Chains, func(x config.ChainConfig) bool { return x.Name == ledger.Ethereum })
			forward := httputil.NewSingleHostReverseProxy(orFail(url.Parse(c.Chains[at].URL))(n.t))
			proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if down.Load() {
					http.Error(w, "down", http.StatusBadGateway)
					return
				}
				forward.ServeHTTP(w, r)
			}))
			n.t.Cleanup(proxy.Close)
			c.Chains[at].URL = proxy.URL
		})
	}
	down.Store(true)
	n.allReport(-1, "node-1 chain eth", "node-2 chain eth")
	n.prints("status", "payouts stalled signing on eth needs 1 more member")
	n.pays(3) // on Bitcoin
	down.Store(false)
	n.allReport(1)
}

func (n *signerNet) withWrongClock() {
	file := filepath.Join(n.dir, "trouble.json")
	n.must(n.net.End(n.ctx, "node-1", false))
	n.until("node-1 is offline", func() bool { return n.status(3).MaySpare == 0 })
	n.must(n.net.StartNode(n.ctx, 0, "chaos", "node", "--trouble", file))
	for _, offset := range []time.Duration{-time.Minute, time.Minute} {
		writeFile(n.t, file, fmt.Sprintf(`{"clock_offset_nanos": %d}`, offset))
		n.allReport(0, "node-1 clock")
		n.must(os.Remove(file))
		n.allReport(1)
	}
}

// withoutScreening has one member's service fail on a payout, which the others then sign.
func (n *signerNet) withoutScreening() {
	var repaired atomic.Bool
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !repaired.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		_, _ = fmt.Fprint(w, `{"allow":true}`)
	}))
	defer service.Close()
	n.configure(1, func(c *config.Config) { c.Screen = service.URL })
	n.pays(3)
	n.allReport(0, "node-2 screening")
	repaired.Store(true)
	n.allReport(1)
	n.configure(1, func(c *config.Config) { c.Screen = "" })
}

// withLimits has two members refuse a payout on Bitcoin, which delays no other, and one on Ethereum, which does.
func (n *signerNet) withLimits() {
	address := n.cli(3, "deposit-address", "eth")["address"].(string)
	n.cli(0, "testnet", "faucet", "ETH", address, "1", "--dir", n.dir)
	id := n.cli(3, "account")["id"].(string)
	n.until("the deposit of ether", func() bool {
		a, err := n.at[3].Account(n.ctx, id)
		return err == nil && slices.ContainsFunc(a.Health.Positions, func(p client.Position) bool { return p.Pool == "eth" && p.Collateral != "0" })
	})
	for _, c := range []struct {
		pool, to string
		spare    int
	}{{"btc", someBitcoinAddress(n.t), 1}, {"eth", newPayee().Hex(), -1}} {
		for _, i := range []int{1, 2} {
			n.configure(i, func(cfg *config.Config) { cfg.Limits = []policy.Limit{{Asset: c.pool, Single: "1000"}} })
		}
		payout := n.askPayout(c.pool, c.to)
		n.allReport(c.spare, "node-2 limit "+c.pool, "node-3 limit "+c.pool)
		n.prints(fmt.Sprint("outflow --why ", payout), "refuses to sign (node-3): local limit")
		// The other limit stays. It is no obstacle once three members have signed.
		n.resumes(payout, func() { n.configure(1, func(cfg *config.Config) { cfg.Limits = nil }) })
	}
}

// afterFlawedRecovery loses two disks, the journal of one of them, and a third member's backup directory.
func (n *signerNet) afterFlawedRecovery() {
	for _, np := range n.net.Nodes {
		np.Proc().Kill()
	}
	folder := filepath.Join(n.dir, "backups", "node-1")
	n.must(os.RemoveAll(n.home(3)), os.RemoveAll(n.home(4)), os.RemoveAll(folder), os.RemoveAll(n.journal(3)), os.Mkdir(n.journal(3), 0o700))
	n.must(n.net.Recover(n.ctx, nil))
	for name, want := range map[string]string{"node-1": "cannot write a backup to " + folder, "node-4": "cannot write its journal"} {
		before, after, _ := strings.Cut(readFile(n.t, filepath.Join(n.dir, "logs", name+"-recover.log")), "The recovery is complete")
		if !strings.Contains(before, want) || !strings.Contains(after, want) {
			n.t.Fatalf("want %q before and after the recovery of %s:\n%s%s", want, name, before, after)
		}
	}
	if limits := orFail(config.Load(n.home(3)))(n.t).Limits; len(limits) != 1 {
		n.t.Fatalf("the restored node has the limits %v, want the one that its operator added", limits)
	}
	n.allReport(-1, "node-1 backup", "node-3 shares", "node-4 journal", "node-4 shares")
	n.until("the refresh", func() bool { return n.status(1).Next != nil })
	n.prints("status", "node-1 (it cannot write a backup)", "node-4 (its journal is failing")

	n.must(os.Mkdir(folder, 0o700)) // These are the remedies that the command printed.
	n.configure(3, func(c *config.Config) { c.BackupTo.Journal = n.t.TempDir() })
	n.until("new key shares", func() bool { return n.status(1).MaySpare == 1 })
	n.allReport(1)
	n.pays(3)
}
