package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/guardian"
)

const (
	// bondKey is the x-only key with which an operator could take a bond back. It is the generator of secp256k1.
	bondKey  = "79be667ef9dcbbac55a06295ce870b07029bfcdb2dce28d959f2815b16f81798"
	bondSats = 200_000_000

	declaredLoss = "the key shares are lost"
)

// storedGuardians are the two guardians of a sample, who must both sign an order.
type storedGuardians struct {
	*upgrade
	watcher string // the directory of a guardian who finds nothing wrong, and signs a renewal
	accuser string // the directory of a guardian who declares a theft, and signs a slash

	bonded  uint64          // a height at which the ledger has the bond
	renewal string          // the file of the order that the watcher has signed
	payee   string          // where the depositor has asked the accuser to pay their claim
	closing guardian.Report // the accuser's last report before the theft
}

// appointGuardians has the release create the guardians' directories, and the operators vote for their keys.
func appointGuardians(u *upgrade) *storedGuardians {
	u.t.Helper()
	g := &storedGuardians{upgrade: u, watcher: filepath.Join(u.dir, "watcher"), accuser: filepath.Join(u.dir, "accuser")}
	var keys []string
	for _, dir := range []string{g.watcher, g.accuser} {
		keys = append(keys, g.cli(0, append(g.settings(), "--dir", dir)...)["key"].(string))
	}
	slices.Sort(keys)
	g.vote([]int{1, 2, 3}, "param", "guardians="+strings.Join(keys, ","), "guardian_quorum=2", "--text", "insure the deposits")
	return g
}

// settings returns the arguments of "guardian init" for everything that the release can watch.
func (g *storedGuardians) settings() []string {
	config, genesis := orFail(config.Load(g.home(1)))(g.t), orFail(datadir.LoadGenesis(g.home(1)))(g.t)
	args := []string{"guardian", "init", "--genesis", genesis.Hash().String(), "--node", strings.Join(g.apis, ","), "--notice", "0s"}
	for _, chain := range config.Chains {
		if chain.Name == ledger.Bitcoin {
			cookie := filepath.Join(g.dir, "bitcoin.cookie")
			writeFile(g.t, cookie, chain.User+":"+chain.Password)
			args = append(args, "--bitcoin", chain.URL, "--cookie-file", cookie)
		} else if g.from.guardsAllChains() {
			args = append(args, map[string]string{ledger.Ethereum: "--ethereum", ledger.Solana: "--solana", ledger.ICP: "--icp"}[chain.Name], chain.URL)
		}
	}
	if g.from.guardsAllChains() {
		args = append(args, "--venues", strings.Join(config.Prices, ","))
	}
	return args
}

// write has the release fill both directories with snapshots, evidence, a claim and signed orders. No order is sent.
func (g *storedGuardians) write() {
	g.t.Helper()
	for _, dir := range []string{g.watcher, g.accuser} {
		g.untilChecked("a snapshot with the bond in "+dir, func() bool {
			g.closing, _ = g.look(dir) // A look fails until the cluster has a state root.
			return g.closing.Height >= g.bonded && g.closing.Alarm == ""
		})
	}
	g.renewal = filepath.Join(g.dir, "renewal.json")
	g.order(g.watcher, "roll", "node-1", "--out", g.renewal)
	g.order(g.watcher, "sign", g.renewal)

	g.cli(0, "guardian", "judge", declaredLoss, "--dir", g.accuser)
	g.fileClaim()
	slash := filepath.Join(g.dir, "slash.json")
	g.order(g.accuser, "slash", "--out", slash)
	g.order(g.accuser, "sign", slash)
	g.step("the guardians have snapshots, evidence and orders")
}

// lockBond locks an external bond for node-1.
func (g *storedGuardians) lockBond() {
	g.t.Helper()
	g.until("the guardians are appointed", func() bool {
		b, err := g.at[0].Bonds(g.ctx)
		return err == nil && len(b.Guardians) > 0
	})
	g.step("the guardians are appointed")
	at := g.cli(0, "bond", "script", bondKey, "--dir", g.home(1))["address"].(string)
	g.cli(0, "testnet", "faucet", "BTC", at, fmt.Sprint(bondSats/100_000_000), "--dir", g.dir)
	g.cli(0, "testnet", "mine", "7", "--dir", g.dir)
	g.until("the bond is final", func() bool {
		b, err := g.at[0].Bonds(g.ctx)
		if err != nil || len(b.External) == 0 {
			return false
		}
		g.bonded = b.AsOf
		return true
	})
	g.step("a bond is locked")
}

// fileClaim has the depositor submit their claim to the accuser.
func (g *storedGuardians) fileClaim() {
	g.t.Helper()
	ctx, stop := context.WithCancel(g.ctx)
	defer stop()
	listen := fmt.Sprint("127.0.0.1:", freePort(g.t))
	server := commandOf(ctx, g.program, "guardian", "watch", "--listen", listen, "--dir", g.accuser)
	server.Cancel = func() error { return server.Process.Signal(os.Interrupt) }
	if err := server.Start(); err != nil {
		g.t.Fatal(err)
	}
	g.payee = someBitcoinAddress(g.t)
	g.until("the accuser accepts a claim", func() bool {
		redeem := commandOf(g.ctx, g.program, "redeem", "--to", g.payee, "--guardian", "http://"+listen, "--yes")
		redeem.Env = append(os.Environ(), g.user(0)...)
		err := redeem.Run()
		if err != nil {
			g.t.Logf("coffer redeem: %v: %s", err, redeem.err.String())
		}
		return err == nil
	})
	stop()
	_ = server.Wait() // It reports the interruption.
	g.requireEvidence()
}

// requireAwaited checks that the nodes do not vote while only the guardians have yet to upgrade.
func (g *storedGuardians) requireAwaited() {
	g.t.Helper()
	g.until("only the guardians are awaited", func() bool {
		r := g.status(0).Rules
		return len(r.Waiting) == 1 && strings.HasPrefix(r.Waiting[0], "2 of these guardians")
	})
	if r := g.answer(0).Rules; len(r.Votes) > 0 || r.Decided != nil {
		g.t.Errorf("the nodes vote before the guardians have upgraded: %+v", r)
	}
	g.step("the nodes wait for the guardians:\n" + g.printedStatus(0))
}

// resume has this program continue both directories, and complete the release's renewal.
func (g *storedGuardians) resume() {
	g.t.Helper()
	if r := g.requireNoAlarm(); r.Bonds != bondSats {
		g.t.Errorf("the watcher reports %+v, want a bond of %d sats", r, bondSats)
	}
	g.requireEvidence()
	withdraw := command(g.ctx, "guardian", "judge", "--withdraw", "--dir", g.accuser)
	if err := withdraw.Run(); err == nil || !strings.Contains(withdraw.err.String(), "has signed an order") {
		g.t.Errorf("the accuser withdraws the theft after signing a slash: %v\n%s", err, withdraw.err.String())
	}
	pays := g.order(g.accuser, "slash", "--out", filepath.Join(g.dir, "new-slash.json"))
	if !slices.ContainsFunc(pays, func(p guardian.Payment) bool { return p.To == g.payee && p.Sats > 0 }) {
		g.t.Errorf("a new slash pays %+v, want the stored claim for %s", pays, g.payee)
	}

	g.order(g.accuser, "sign", g.renewal)
	txid := g.cli(0, "guardian", "send", g.renewal, "--dir", g.watcher)["txid"].(string)
	g.cli(0, "testnet", "mine", "7", "--dir", g.dir)
	g.until("the renewed bond", func() bool {
		b, err := g.at[0].Bonds(g.ctx)
		return err == nil && len(b.External) == 1 && strings.HasPrefix(b.External[0].Outpoint, txid)
	})
	g.step("the guardians continue, and have renewed the bond")
}

// requireEvidence checks that the accuser holds the declared theft, and the snapshot from before it.
func (g *storedGuardians) requireEvidence() {
	g.t.Helper()
	r, err := g.look(g.accuser)
	if r.Theft == nil || r.Theft.Judged != declaredLoss || r.Height < g.closing.Height {
		g.t.Fatalf("the accuser reports %+v, want the declared theft and the snapshot of height %d: %v", r, g.closing.Height, err)
	}
}

func (g *storedGuardians) requireNoAlarm() guardian.Report {
	g.t.Helper()
	r, err := g.look(g.watcher)
	if err != nil {
		g.t.Fatalf("the watcher reports %+v: %v", r, err)
	}
	return r
}

// requireNoAlarmUpTo has the watcher check the cluster until its snapshot reaches a height.
func (g *storedGuardians) requireNoAlarmUpTo(height uint64) {
	g.t.Helper()
	g.untilChecked("the watcher's snapshot advances", func() bool { return g.requireNoAlarm().Height >= height })
	if v := orFail(guardian.Open(g.watcher))(g.t).Books().Version; v != ledger.NewestRules {
		g.t.Errorf("the watcher's snapshot has protocol version %d", v)
	}
	g.requireEvidence()
	g.step("the watcher has followed the upgrade without an alarm")
}

// untilChecked is like until, but pauses for longer, because a guardian's check takes processor time from the nodes.
func (g *storedGuardians) untilChecked(what string, ok func() bool) {
	g.t.Helper()
	g.until(what, func() bool {
		done := ok()
		if !done {
			time.Sleep(3 * time.Second)
		}
		return done
	})
}

// look has a guardian check the cluster once. An alarm is also an error.
func (g *storedGuardians) look(dir string) (r guardian.Report, err error) {
	cmd := commandOf(g.ctx, g.program, "guardian", "watch", "--once", "--json", "--dir", dir)
	if err = cmd.Run(); err != nil {
		err = fmt.Errorf("%w: %s", err, cmd.err.String())
	}
	if cmd.out.Len() > 0 {
		if err := json.NewDecoder(&cmd.out).Decode(&r); err != nil {
			g.t.Fatal(err)
		}
	}
	return r, err
}

// order runs a guardian's command that creates or signs an order, and returns the order's payments.
func (g *storedGuardians) order(dir string, args ...string) (pays []guardian.Payment) {
	g.t.Helper()
	g.run(&pays, nil, slices.Concat([]string{"guardian"}, args, []string{"--dir", dir})...)
	return pays
}
