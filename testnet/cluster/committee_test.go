package cluster

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/testnet/host"
	"github.com/coffer-network/coffer/tss/keystore"
)

// committeeChanges has the committee of one running network change in every way, by the
// commands of operators, with real processes and chains: payouts go on all the while, no
// address changes, and what nothing needs is wiped from disk, no sooner. Its first nodes run
// as operators have them, under the systemd unit of the first release and today's.
func committeeChanges(t *testing.T, rests func()) {
	c := deposited(t, confined(t))
	c.quench() // first: it needs all four to sign, and after the rollback node-4 does not
	c.lossAndReturn()
	c.pays(0)
	c.deals()
	c.seats()
	c.evicts(rests, 0, 3, 4, 5)

	// Who left has followed the log, over other epochs too, until it wiped what it held.
	c.until("node-2 holds no key shares", func() bool {
		held, err := c.held(1)
		return err == nil && len(held) == 0
	})
	c.step("node-2 has wiped its key shares")
}

// deals has a committee of four deal its key shares anew, go back, and prove that what
// signs then can be recovered. That shares of two generations do not sign together is
// tested in package tss (TestECDSAReshareAndMixedShares, TestEd25519MixedShares).
func (c *change) deals() {
	c.t.Helper()
	all, was := []int{0, 1, 2, 3}, c.answer(0).Epoch
	c.vote([]int{1, 2, 3}, "refresh", "--text", "node-4 came back from its backup")
	c.pays(1)
	c.inForce(was+1, was+1, all...)
	c.stay(3)

	// Three of four sign: without node-3 the restored one must.
	c.cli(0, "testnet", "stop", "node-3", "--dir", c.dir)
	c.pays(3)
	c.step("node-4 signs again")
	c.back(3)

	// Back to what was there before; what was made stays unused.
	c.vote([]int{4, 3, 2}, "rollback", "--text", "for the test's sake")
	c.inForce(was+2, was, all...)
	for _, i := range all {
		held, err := c.held(i)
		held = slices.DeleteFunc(held, func(s client.KeyShare) bool { return s.Epoch < was }) // these go in their own time
		if err != nil || len(held) != 4 || slices.ContainsFunc(held, func(s client.KeyShare) bool { return s.State != "active" && s.Kept == "" }) {
			c.t.Errorf("node-%d soon after a rollback: %+v, %v", i+1, held, err)
		}
	}
	// What signs now can be recovered, and the ledger hears of it; payouts go on meanwhile.
	drill := c.drill(was+2, was, 0, 1, 2)
	c.pays(2)
	c.stay(3)
	c.drilled(<-drill, 0, 3)
}

// seats takes a fifth node into the committee of four, lets one go again, gives a dead
// one's seat to a sixth, and has all of them lose power. Seen failing with raft's voters
// no peers before the ledger knows them ("all lead or follow again"); on a machine so
// slow that a snapshot comes before, that is not seen.
func (c *change) seats() {
	c.t.Helper()
	ctx, dir, cli, pays, step := c.ctx, c.dir, c.cli, c.pays, c.step
	epoch := c.answer(0).Epoch // the last one in force
	everywhere := func(nodes ...int) {
		c.t.Helper()
		epoch++
		c.until(fmt.Sprintf("epoch %d in force everywhere", epoch), func() bool {
			return !slices.ContainsFunc(nodes, func(i int) bool { return c.status(i).Epoch < epoch })
		})
		step(fmt.Sprintf("epoch %d is in force", epoch))
	}

	line := c.join(5)
	step("node-5 is made and started")
	c.vote([]int{1, 2, 3}, "admit", line.ID, "--name", line.Name, "--operator", line.Operator, "--addr", line.Addr, "--text", "a fifth operator")
	height := c.answer(0).Applied
	c.until("node-5 follows the log", func() bool { return c.status(4).Applied >= height })
	step("node-5 follows the log as a " + c.status(4).Role)
	pays(0)
	everywhere(0, 1, 2, 3, 4)
	c.stay(4)
	if now := cli(4, "deposit-address", "btc")["address"]; now != c.address {
		c.t.Fatalf("deposit address %v, was %s", now, c.address)
	}
	c.until("node-5 votes", func() bool { st := c.status(4); return st.Member != "" && st.Role != "non-voter" })
	step("node-5 votes")
	pays(4)

	// Node-2 leaves; node-5 dies while the keys are dealt anew, and payouts go on.
	c.run(&client.Said{}, nil, "node", "leave", "--dir", c.home(2))
	c.until("a session for the next key shares", func() bool {
		var l client.Sessions
		return c.at[4].Get(ctx, "/v1/sessions", nil, &l) == nil && slices.ContainsFunc(l.Sessions, func(s client.Session) bool { return len(s.Parties) > 3 })
	})
	c.kill(5)
	step("node-5 is killed in a resharing")
	pays(0)
	c.start(5)
	step("node-5 is back")
	everywhere(0, 1, 2, 3, 4)
	pays(4)
	c.until("node-2 votes no more", func() bool { return c.status(1).Role == "non-voter" })
	if st := c.answer(1); !strings.Contains(strings.Join(st.NotReady, "; "), "it is a former member") || st.N != 4 {
		c.t.Errorf("node-2 after it left: n = %d, %v", st.N, st.NotReady)
	}
	c.stay(4)
	step("node-2 holds no seat")

	c.until("the epoch is proven: the key shares before may go once there is no way back", func() bool {
		held, err := c.held(1)
		return err == nil && !slices.ContainsFunc(held, func(s client.KeyShare) bool { return strings.Contains(s.Kept, "has produced a test signature") })
	})

	// Node-3 dies for good, and a new machine takes its seat without its help.
	cli(0, "testnet", "stop", "node-3", "--kill", "--dir", dir)
	line = c.join(6)
	c.vote([]int{1, 4, 5}, "replace", "node-3", line.ID, "--name", line.Name, "--operator", line.Operator, "--addr", line.Addr, "--urgent", "--text", "its machine is gone")
	seated := []int{0, 3, 4, 5}
	everywhere(seated...)
	c.until("node-6 votes", func() bool { return c.status(5).Role != "non-voter" && c.status(5).Role != "" })
	pays(5)
	c.stay(5)

	// Everything loses power. The ledgers begin at their last snapshots, where half of
	// them know nothing of the other half's seats.
	for _, i := range []int{1, 4} {
		cli(0, "testnet", "stop", fmt.Sprint("node-", i), "--kill", "--dir", dir)
	}
	for _, i := range []int{5, 6} {
		c.kill(i)
	}
	for _, i := range []int{1, 4} {
		cli(0, "testnet", "start", fmt.Sprint("node-", i), "--dir", dir)
	}
	for _, i := range []int{5, 6} {
		c.start(i)
	}
	c.until("all lead or follow again", func() bool {
		return !slices.ContainsFunc(seated, func(i int) bool { st := c.status(i); return st.Epoch < epoch || st.Leader == "" })
	})
	step("all are back after a loss of power")
	pays(3)
}

// evicts has a committee of four throw out the member that leads it, against its will, and
// m and f fall with n.
func (c *change) evicts(rests func(), all ...int) {
	c.t.Helper()
	epoch := c.answer(all[0]).Epoch + 1
	leads := -1
	c.until("somebody leads", func() bool {
		leads = slices.IndexFunc(all, func(i int) bool { return c.status(i).Role == "leader" })
		return leads >= 0
	})
	rest := slices.Delete(slices.Clone(all), leads, leads+1)
	leads = all[leads]
	name := fmt.Sprint("node-", leads+1)
	c.vote([]int{rest[0] + 1, rest[1] + 1, rest[2] + 1}, "evict", name, "--m", "2", "--f", "0", "--text", "for the test's sake")
	c.step(name + ", which leads, is voted out")
	c.pays(rest[0])
	c.inForce(epoch, epoch, rest...)
	c.pays(rest[1])
	c.pays(rest[2])
	c.stay(rest[0])
	if st := c.answer(rest[0]); st.N != 3 || st.M != 2 || st.F != 0 || slices.ContainsFunc(st.Members, func(m client.Member) bool { return m.Name == name }) {
		c.t.Errorf("%d of %d after the eviction, f = %d: %+v", st.M, st.N, st.F, st.Members)
	}
	c.until(name+" is cut off", func() bool { st := c.status(leads); return st.Name != "" && st.Leader == "" })
	c.step(name + " is cut off: " + strings.Join(c.status(leads).NotReady, "; "))
	if cmd := command(c.ctx, "vote", "refresh", "--text", "let me in", "--timeout", "5s", "--dir", c.home(leads+1)); cmd.Run() == nil {
		c.t.Errorf("an evicted node's proposal was taken: %s", cmd.out.String())
	}
	// It asks for votes every second or two. A busy machine may change its leader by
	// itself now and then, but not all the time.
	led, since := "", time.Now()
	c.until(name+" unseats no leader for ten seconds", func() bool {
		switch now := c.status(rest[0]).Leader; {
		case now == name:
			c.t.Fatalf("%s leads those that evicted it", name)
		case now != led:
			led, since = now, time.Now()
		}
		return led != "" && time.Since(since) > 10*time.Second
	})

	rests() // until there is no way back
	c.until("the newest key shares alone are left", func() bool {
		return !slices.ContainsFunc(rest, func(i int) bool {
			held, err := c.held(i)
			return err != nil || len(held) != 2 || slices.ContainsFunc(held, func(s client.KeyShare) bool { return s.Epoch != epoch || s.State != "active" })
		})
	})
	c.step("old key shares are wiped")
	c.pays(rest[1])

	// On disk too, where the evicted one still has what it had. Of an epoch dealt more than
	// once the last try counts.
	last := func(disk map[keystore.ShareID]keystore.ShareState, id keystore.ShareID) bool {
		id.Try++
		_, again := disk[id]
		return !again
	}
	disk := c.onDisk(rest[0], rest[1])
	for id, state := range disk {
		want := keystore.Wiped
		if id.Epoch == epoch && last(disk, id) {
			want = keystore.Active
		}
		if state != want {
			c.t.Errorf("node-%d: %s is %s, want %s", rest[0]+1, id, state, want)
		}
	}
	had := 0
	disk = c.onDisk(leads, rest[1])
	for id, state := range disk {
		if id.Epoch >= epoch {
			c.t.Errorf("the evicted node: %s is %s", id, state)
		}
		if id.Epoch == epoch-1 && (state == keystore.Active || state == keystore.Retired) {
			had++
		}
	}
	if had != 2 {
		c.t.Errorf("the evicted node has %d of the 2 key shares that it signed with: %v", had, disk)
	}
}

// drill has the operators of nodes back them up, each while it is stopped, and prove
// together that they could sign, while the nodes run: what coffer node drill printed
// follows. The epoch is in force with key shares that were made for one.
func (c *change) drill(epoch, shares uint64, nodes ...int) <-chan []byte {
	c.t.Helper()
	id, err := age.GenerateX25519Identity()
	if err != nil {
		c.t.Fatal(err)
	}
	opens := filepath.Join(c.dir, "backups.age")
	writeFile(c.t, opens, id.String()+"\n")
	file := func(i int) string { return filepath.Join(c.dir, fmt.Sprintf("node-%d.backup", i+1)) }
	var others []string // all who drill, as --peer takes them
	for _, i := range nodes {
		name := fmt.Sprint("node-", i+1)
		others = append(others, fmt.Sprintf("%s=/ip4/127.0.0.1/tcp/%d", c.answer(i).Member, freePort(c.t)))
		c.cli(i, "testnet", "stop", name, "--dir", c.dir)
		var b struct {
			Epoch, Height uint64
			Keys          []struct {
				Epoch   uint64
				InForce bool `json:"in_force"`
			}
		}
		c.run(&b, nil, "node", "backup", "--dir", c.home(i+1), "--out", file(i), "--passphrase-file", filepath.Join(c.dir, "passphrase"), "--recipient", id.Recipient().String())
		signs := 0
		for _, k := range b.Keys {
			if k.InForce {
				signs++
			}
			if k.InForce != (k.Epoch == shares) {
				c.t.Errorf("%s: in its backup of epoch %d a key share of epoch %d is in force: %v", name, b.Epoch, k.Epoch, k.InForce)
			}
		}
		if b.Epoch != epoch || b.Height == 0 || signs != 2 {
			c.t.Errorf("%s: backup %+v", name, b)
		}
		c.back(i + 1)
		c.until(name+" is back in its epoch", func() bool { st := c.status(i); return st.Epoch == epoch && st.Leader != "" })
	}
	c.step("backups")
	out := make(chan []byte, 1)
	var held sync.WaitGroup
	for x, i := range nodes {
		_, own, _ := strings.Cut(others[x], "=")
		args := []string{"node", "drill", "--backup", file(i), "--identity-file", opens, "--name", "of the test", "--listen", own, "--json"}
		for y, p := range others {
			if x != y {
				args = append(args, "--peer", p)
			}
		}
		cmd := command(c.ctx, args...)
		held.Go(func() {
			if err := cmd.Run(); err != nil {
				c.t.Errorf("node-%d: drill: %v\n%s", i+1, err, cmd.err.String())
			}
			if x == 0 {
				out <- cmd.out.Bytes()
			}
		})
	}
	c.t.Cleanup(held.Wait)
	return out
}

// drilled has a node tell the ledger of a drill, and another one know when it was.
func (c *change) drilled(printed []byte, by, at int) {
	c.t.Helper()
	file := filepath.Join(c.dir, "drill.json")
	if err := os.WriteFile(file, printed, 0o600); err != nil {
		c.t.Fatal(err)
	}
	if st := c.answer(at); st.Drilled != nil {
		c.t.Errorf("drilled before: %s", st.Drilled)
	}
	var said client.Said
	c.run(&said, nil, "drilled", file, "--dir", c.home(by+1))
	c.until("a drill in the status", func() bool { st := c.status(at); return st.Drilled != nil && st.DrillDue.After(*st.Drilled) })
	c.step("a drill of the key shares in force")
}

// onDisk stops a node and says what its keystore holds.
func (c *change) onDisk(i, other int) map[keystore.ShareID]keystore.ShareState {
	c.t.Helper()
	var id ledger.MemberID
	pass, err := os.ReadFile(filepath.Join(c.dir, "passphrase"))
	if err := errors.Join(err, id.UnmarshalText([]byte(c.answer(i).Member))); err != nil {
		c.t.Fatal(err)
	}
	if own := c.own[i+1]; own != nil {
		if err := errors.Join(own.Process.Signal(syscall.SIGTERM), own.Wait()); err != nil {
			c.t.Fatalf("stop node-%d: %v", i+1, err)
		}
	} else {
		c.cli(other, "testnet", "stop", fmt.Sprint("node-", i+1), "--dir", c.dir)
	}
	ks, err := keystore.Open(filepath.Join(c.home(i+1), "keystore"), bytes.TrimSpace(pass), keystore.Options{Node: id})
	if err != nil {
		c.t.Fatal(err)
	}
	defer ks.Close()
	states, err := ks.ShareStates()
	if err != nil || len(states) == 0 {
		c.t.Fatalf("node-%d: %v, %v", i+1, states, err)
	}
	return states
}

// join makes node-i with the model of node-1, and two members' checkpoints, and starts it.
func (c *change) join(i int) client.Newcomer {
	c.t.Helper()
	cl, err := c.at[0].Cluster(c.ctx)
	if err != nil {
		c.t.Fatal(err)
	}
	name, api := fmt.Sprint("node-", i), fmt.Sprint("127.0.0.1:", freePort(c.t))
	cmd := command(c.ctx, "node", "join", "--dir", c.home(i), "--from", c.apis[0], "--genesis", cl.Genesis, "--name", name,
		"--operator", fmt.Sprint("operator-", i), "--listen", fmt.Sprint("/ip4/127.0.0.1/tcp/", freePort(c.t)), "--api", api,
		"--config", filepath.Join(c.home(1), "node.toml"), "--passphrase-file", filepath.Join(c.dir, "passphrase"), "--json",
		"--checkpoint", c.answer(0).Checkpoint, "--checkpoint", c.answer(3).Checkpoint)
	if err := cmd.Run(); err != nil {
		c.t.Fatalf("join: %v\n%s", err, cmd.err.String())
	}
	var doc struct{ Seat client.Newcomer }
	if err := json.Unmarshal(cmd.out.Bytes(), &doc); err != nil {
		c.t.Fatal(err)
	}
	c.primes(i, doc.Seat.ID, (i-1)%8+1) // A network with a ninth node leaves the first batch unused.
	c.start(i)
	c.add("http://" + api)
	return doc.Seat
}

// primes gives node-i, which does not run, those of a lot that no keystore had before.
func (c *change) primes(i int, member string, lot int) {
	c.t.Helper()
	var id ledger.MemberID
	pass, err := os.ReadFile(filepath.Join(c.dir, "passphrase"))
	if err := errors.Join(err, id.UnmarshalText([]byte(member)), givePrimes(c.home(i), bytes.TrimSpace(pass), id, lot)); err != nil {
		c.t.Fatal(err)
	}
}

func (c *change) kill(i int) {
	_ = c.own[i].Process.Kill()
	_ = c.own[i].Wait()
}

// start runs node-i beside the network's own nodes.
func (c *change) start(i int) *coffer {
	c.t.Helper()
	log, err := os.OpenFile(filepath.Join(c.dir, "logs", fmt.Sprint("node-", i, ".log")), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		c.t.Fatal(err)
	}
	cmd := command(c.ctx, "node", "start", "--dir", c.home(i), "--passphrase-file", filepath.Join(c.dir, "passphrase"))
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	c.own[i] = cmd
	c.t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait()
		log.Close()
	})
	return cmd
}

func freePort(t *testing.T) int {
	t.Helper()
	port, err := host.PickPort(host.PortWish{Purpose: "a test"})
	if err != nil {
		t.Fatal(err)
	}
	return port
}
