package cluster

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
)

// rollingUpgrade upgrades a running network of the last release one node at a time while it pays on every chain, and
// downgrades one node in between. The newest protocol version takes effect without a command. It then stops the network and resumes it with only this program.
func rollingUpgrade(t *testing.T, rests func()) {
	old := released(t, lastRelease)
	nodes := filepath.Join(t.TempDir(), "coffer") // what the network starts its nodes from
	if err := copyProgram(old, nodes); err != nil {
		t.Fatal(err)
	}
	u := &upgrade{from: lastRelease, nodes: nodes}
	c := depositedBy(t, old, func(ctx context.Context, dir string) { u.net = up(t, ctx, nodes, dir) })
	u.change = c
	c.lent()
	u.supplyNumbered()
	c.asks(1)
	c.paid(2)
	c.step("a loan of the last release")

	var backup string
	u.exchange(1, binary, func() { backup = u.backup(1) })
	u.exchange(2, binary)
	u.untilWaitingFor(1, "node-3 must install")

	// Any three of the four nodes include both programs.
	c.asks(0)
	c.asks(3)
	u.asksNumbered(0)
	c.paid(1)
	c.step("committees of both programs sign")
	c.vote([]int{1, 2, 3}, "refresh", "--text", "half of the nodes are new")
	c.asks(2)
	c.inForce(2, 2, 0, 1, 2, 3)
	c.asks(1)
	u.asksNumbered(1)
	c.paid(3)
	c.stay(0)
	c.step("they made new key shares, which sign")

	u.exchange(3, binary)
	u.replace(4, binary)
	u.until("the status announces the upgrade", func() bool { return u.status(0).Rules.Expected != nil })
	u.step("every node runs this program:\n" + u.printedStatus(0))
	u.replace(2, old) // node-4's rollback window protects node-2 too.
	u.follows(2)
	u.exchange(2, binary)
	u.newRules()
	u.refused(4, old)
	c.balanced(3)
	u.calm()

	interrupt(t, u.net, c.dir)
	u.opens(backup)
	c.withstandsAGreedyClient()
	rests() // for confirmations, votes' delays and a suspect price
	u.guide()
	liquidated := byHand(t, c.ctx, c.dir)
	c.step("a fall of the price, which is suspect for a minute")
	liquidated()
	c.step("a liquidation")
	loansReturn(t, c.ctx, c.dir)
	interrupt(t, u.net, c.dir)
	somebodyDies(t, c.ctx, c.dir)
}

// upgrade is a running network whose nodes change their program.
type upgrade struct {
	*change
	from     release  // the release that created the network
	numbered []string // pools on Solana and ICP that the depositor supplied
	net      *coffer  // the testnet's own process
	nodes    string   // the executable from which the nodes are started
	key      string   // opens backups
}

// lent supplies 60,000 USDT for others to borrow.
func (c *change) lent() {
	c.t.Helper()
	c.cli(0, "account", "open", "--with", "eth")
	at := c.cli(1, "deposit-address", "usdt.eth", "--with", "eth")["address"].(string)
	c.cli(0, "testnet", "faucet", "USDT", at, "60000", "--dir", c.dir)
	id := c.cli(2, "account", "--with", "eth")["id"].(string)
	c.until("60,000 USDT supplied", func() bool {
		a, err := c.at[2].Account(c.ctx, id)
		return err == nil && slices.ContainsFunc(a.Health.Positions, func(p client.Position) bool { return p.Pool == "usdt.eth" && strings.Trim(p.Collateral, "0") != "" })
	})
}

// supplyNumbered has the depositor supply ICP, and SOL where the network has Solana.
func (u *upgrade) supplyNumbered() {
	u.t.Helper()
	u.numbered = []string{"icp"}
	if os.Getenv("CI") != "" || slices.ContainsFunc(u.vaults0, func(v string) bool { return strings.HasPrefix(v, ledger.Solana+"/") }) {
		u.numbered = append(u.numbered, "sol")
	}
	// Outflow caps grow with custody, and a stored demo has drawn 4,000 ICP from its cap and left none.
	amounts := map[string]string{"icp": "1000", "sol": "50"}
	for _, pool := range u.numbered {
		u.cli(0, "testnet", "faucet", pool, u.cli(1, "deposit-address", pool)["address"].(string), amounts[pool], "--dir", u.dir)
	}
	id := u.cli(2, "account")["id"].(string)
	for _, pool := range u.numbered {
		u.until(pool+" is supplied", func() bool {
			a, err := u.at[2].Account(u.ctx, id)
			return err == nil && slices.ContainsFunc(a.Health.Positions, func(p client.Position) bool { return p.Pool == pool && strings.Trim(p.Collateral, "0") != "" })
		})
	}
}

// asksNumbered requests a withdrawal from each of those pools to a new address, and does not wait for it.
func (u *upgrade) asksNumbered(api int) {
	u.t.Helper()
	pub, _, err := ed25519.GenerateKey(nil)
	if err != nil {
		u.t.Fatal(err)
	}
	principal, err := address.ICPPrincipalOf(pub)
	if err != nil {
		u.t.Fatal(err)
	}
	to := map[string]string{"icp": address.Principal(principal), "sol": address.SolanaAddress(pub)}
	for _, pool := range u.numbered {
		u.asked = append(u.asked, uint64(u.cli(api, "withdraw", "2", pool, "--to", to[pool], "--yes")["outflow"].(float64)))
	}
}

// exchange requests payouts at a node, replaces its program, and waits until it follows again.
func (u *upgrade) exchange(i int, program string, stopped ...func()) {
	u.t.Helper()
	if u.answer(i - 1).Ready {
		u.asks(i - 1)
	}
	u.replace(i, program, stopped...)
	u.follows(i)
}

// replace stops a node and starts it with another program.
func (u *upgrade) replace(i int, program string, stopped ...func()) {
	u.t.Helper()
	u.cli(0, "testnet", "stop", fmt.Sprint("node-", i), "--dir", u.dir)
	for _, do := range stopped {
		do()
	}
	u.start(i, program)
}

// start starts a stopped node with a program.
func (u *upgrade) start(i int, program string) {
	u.t.Helper()
	name := fmt.Sprint("node-", i)
	if err := copyProgram(program, u.nodes); err != nil {
		u.t.Fatal(err)
	}
	u.back(i)
	for pid, line := range processes(u.t, u.dir) {
		if !strings.Contains(line, "node start --dir "+u.home(i)) {
			continue
		}
		want, err := os.Stat(u.nodes)
		runs, err2 := os.Stat(fmt.Sprintf("/proc/%d/exe", pid))
		if err := errors.Join(err, err2); err != nil || !os.SameFile(want, runs) {
			u.t.Errorf("%s does not run what it was given: %v", name, err)
		}
	}
	if program == binary {
		u.step(name + " runs this program")
	} else {
		u.step(name + " runs the last release")
	}
}

// follows waits until a node is ready, and has the others' history.
func (u *upgrade) follows(i int) {
	u.t.Helper()
	height := u.answer(i % 4).Applied
	u.until(fmt.Sprintf("node-%d follows", i), func() bool {
		st := u.status(i - 1)
		return st.Ready && st.Applied >= height
	})
	u.agree()
}

// voteRules has an operator vote on the newest protocol version.
func (u *upgrade) voteRules(i int, flags ...string) {
	u.t.Helper()
	users := u.program
	defer func() { u.program = users }()
	u.program = binary
	u.run(&client.Rules{}, nil, append([]string{"vote", "rules", fmt.Sprint(ledger.NewestRules), "--dir", u.home(i)}, flags...)...)
}

// untilWaitingFor waits until a node's status gives a reason why the upgrade is not decided.
func (u *upgrade) untilWaitingFor(api int, reason string) {
	u.t.Helper()
	u.until("the upgrade waits for: "+reason, func() bool { return strings.Contains(strings.Join(u.status(api).Rules.Waiting, "\n"), reason) })
}

func (u *upgrade) haveNewRules(apis ...int) bool {
	return !slices.ContainsFunc(apis, func(i int) bool { return u.status(i).Rules.InForce != ledger.NewestRules })
}

func (u *upgrade) untilNewRules(apis ...int) {
	u.t.Helper()
	u.until("the newest protocol version is in force", func() bool { return u.haveNewRules(apis...) })
}

// newRules waits for the newest protocol version while payouts are planned, signed and mined.
func (u *upgrade) newRules() {
	u.t.Helper()
	u.until("the upgrade is decided", func() bool { return u.status(0).Rules.Decided != nil || u.haveNewRules(0) })
	u.asksNumbered(2)
	u.until("the newest protocol version is in force", func() bool {
		open := uint64(0)
		for _, n := range u.answer(0).Open {
			open += n
		}
		if open < 3 {
			u.asks(3)
		}
		return u.haveNewRules(0, 1, 2, 3)
	})
	u.asks(0)
	u.asksNumbered(0)
	u.agree()
	u.step("the newest protocol version is in force")
}

// refused checks that the earlier release refuses to start on a directory with an unknown protocol version. It must say
// so, and change nothing except what opening its databases changes.
func (u *upgrade) refused(i int, old string) {
	u.t.Helper()
	u.cli(i%4, "testnet", "stop", fmt.Sprint("node-", i), "--dir", u.dir)
	before := files(u.t, u.home(i))
	ctx, cancel := context.WithTimeout(u.ctx, patience)
	defer cancel()
	cmd := commandOf(ctx, old, "node", "start", "--dir", u.home(i), "--passphrase-file", filepath.Join(u.dir, "passphrase"))
	if err := cmd.Run(); err == nil || !strings.Contains(cmd.err.String(), u.from.refusal) {
		u.t.Errorf("the earlier release on newer rules: %v\n%s", err, cmd.err.String())
	}
	if after := files(u.t, u.home(i)); !maps.Equal(before, after) {
		u.t.Errorf("the earlier release changed a directory of newer rules: %v, was %v", after, before)
	}
	u.back(i)
	u.step("the earlier release refuses the new rules")
}

// files returns the hashes of the files in a node's directory, except for its databases.
func files(t *testing.T, dir string) map[string][32]byte {
	t.Helper()
	out := map[string][32]byte{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case path == "raft/log" || path == "keystore/db":
			return fs.SkipDir
		case !d.Type().IsRegular():
			return nil
		}
		b, err := os.ReadFile(filepath.Join(dir, path))
		out[path] = sha256.Sum256(b)
		return err
	})
	if err != nil || len(out) < 5 {
		t.Fatalf("files of %s: %d, %v", dir, len(out), err)
	}
	return out
}

// agree waits until each node has reported a head at a height that node-1 also reported. All heads at one height must
// be equal.
func (u *upgrade) agree() {
	u.t.Helper()
	heads, first, agreed := map[uint64]string{}, map[uint64]bool{}, map[int]bool{}
	u.until("equal heads at equal heights", func() bool {
		for i, x := range u.at {
			cl, err := x.Cluster(u.ctx)
			if err != nil {
				return false
			}
			if was := heads[cl.LogIndex]; was != "" && was != cl.Head {
				u.t.Fatalf("height %d: node-%d stands at %s, another at %s", cl.LogIndex, i+1, cl.Head, was)
			}
			heads[cl.LogIndex] = cl.Head
			first[cl.LogIndex] = first[cl.LogIndex] || i == 0
			agreed[i] = agreed[i] || first[cl.LogIndex]
		}
		return !slices.ContainsFunc([]int{0, 1, 2, 3}, func(i int) bool { return !agreed[i] })
	})
}

// alarm matches the log lines about an error or about a rejected message from a peer. The first line has the wording of
// earlier releases, and the second has this release's.
var alarm = regexp.MustCompile(`level=ERROR|msg="?(refused|signature refused|case refused|a member broke|` +
	`rejected a Raft request|rejected a peer's (connection|signature|evidence)|a member violated)`)

// calm checks that no node has logged an alarm since the network started.
func (u *upgrade) calm() {
	u.t.Helper()
	for i := range u.at {
		log := readFile(u.t, filepath.Join(u.dir, "logs", fmt.Sprintf("node-%d.log", i+1)))
		for line := range strings.Lines(log) {
			if alarm.MatchString(line) {
				u.t.Errorf("node-%d: %s", i+1, line)
			}
		}
	}
}

// backup has the earlier release write a backup of a stopped node, and returns its path.
func (u *upgrade) backup(i int) string {
	u.t.Helper()
	if u.key == "" {
		u.key = filepath.Join(u.dir, "backups.age")
		writeFile(u.t, u.key, orFail(age.GenerateX25519Identity())(u.t).String()+"\n")
	}
	id := orFail(age.ParseX25519Identity(strings.TrimSpace(readFile(u.t, u.key))))(u.t)
	file := u.home(i) + ".backup"
	u.cli(i%4, "node", "backup", "--dir", u.home(i), "--out", file, "--passphrase-file", filepath.Join(u.dir, "passphrase"), "--recipient", id.Recipient().String())
	return file
}

// opens checks that this program reads the earlier release's backup and directories, and resumes the network.
func (u *upgrade) opens(backup string) {
	u.t.Helper()
	u.program = binary
	u.cli(0, "node", "backup", "--verify", backup, "--identity-file", u.key)
	for i := range u.at {
		u.cli(0, "node", "start", "--check", "--dir", u.home(i+1))
	}
	u.net = up(u.t, u.ctx, binary, u.dir)
	u.paid(3)
	paid := map[uint64]bool{}
	for args := []string{"history", "--limit", "200"}; ; {
		var h client.History
		u.run(&h, u.user(3), args...)
		for _, r := range h.Rows {
			paid[r.Outflow] = paid[r.Outflow] || r.State == "PAID"
		}
		if h.Next == "" {
			break
		}
		args = []string{"history", "--limit", "200", "--cursor", h.Next}
	}
	for _, id := range u.asked {
		if !paid[id] {
			u.t.Errorf("payout %d is not in the history", id)
		}
	}
	u.auditKeys()
	u.step("this program goes on with the directory")
}
