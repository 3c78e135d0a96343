package consensus

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"github.com/coffer-network/coffer/consensus/raftlog"
	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/ledger"
	keyfile "github.com/coffer-network/coffer/tss/keystore"
)

// Power loss on one, two and all of three nodes, each a process of its own with
// raftlog and keystore on a loop-mounted ext4 of its own. EXT4_IOC_SHUTDOWN
// without a flush of the journal drops whatever was not synced, as a plug that is
// pulled does (spec: consensus §13). Nothing acknowledged may be lost, no promise
// forgotten that an approval was sent for.
//
// Seen failing with raftlog's Sync left out: node 0 does not start again, "raft
// directory is lost or older than the keystore"; with a promise not written at the
// trap: "node 0 approved height 3840 and remembers a promise of 3776".
//
// Needs root and loop devices: elsewhere it is skipped, in CI it must not be. All
// mounts are in a mount namespace of its own and end with it.

const (
	powerLossStage = "COFFER_POWERLOSS" // env: "" outside, "mounts" inside the namespace, else a node's plug as JSON
	ext4Shutdown   = 0x8004587d
	noLogFlush     = 2
	powerNodes     = 3
)

// cutPower drops what the file system at dir has not synced.
func cutPower(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	flags := uint32(noLogFlush)
	if _, _, e := syscall.Syscall(syscall.SYS_IOCTL, f.Fd(), ext4Shutdown, uintptr(unsafe.Pointer(&flags))); e != 0 {
		return e
	}
	return nil
}

func TestPowerLoss(t *testing.T) {
	series.LongTest(t, "starts processes and mounts file systems")
	if testing.Short() {
		t.Skip("starts processes and mounts; -short leaves it out")
	}
	if os.Getenv(powerLossStage) == "mounts" {
		powerLoss(t)
		return
	}
	need := func(ok bool, why string) {
		if ok {
			return
		}
		if os.Getenv("CI") != "" {
			t.Fatal("CI must not go without: ", why)
		}
		t.Skip(why)
	}
	need(os.Getuid() == 0, "mounting needs root")
	for _, tool := range []string{"unshare", "mount", "umount", "mkfs.ext4"} {
		_, err := exec.LookPath(tool)
		need(err == nil, "no "+tool)
	}
	_, err := os.Stat("/dev/loop-control")
	need(err == nil, "no loop devices")
	cmd := exec.Command("unshare", "-m", "--propagation", "private", os.Args[0], "-test.run=^TestPowerLoss$", "-test.v", "-test.timeout=5m")
	cmd.Env = append(os.Environ(), powerLossStage+"=mounts")
	out, err := cmd.CombinedOutput()
	if bytes.Contains(out, []byte("cannot mount:")) {
		need(false, "loop devices cannot be mounted here: "+string(out))
	}
	t.Logf("%s", out)
	if err != nil {
		t.Error(err)
	}
}

// plug is what a node process is started with.
type plug struct {
	N     int                `json:"n"`
	Dir   string             `json:"dir"` // its file system
	Raft  [powerNodes]string `json:"raft"`
	HTTP  [powerNodes]string `json:"http"`
	Fresh bool               `json:"fresh"`
}

// pulse is what a node says of itself.
type pulse struct {
	Height, Certified uint64
	Began             Promise // the promise found on disk at the start
	Heard             [powerNodes]ledger.Approval
	Texts             []string
	Err               string
}

// TestPowerLossNode is a node process.
func TestPowerLossNode(t *testing.T) {
	stage := os.Getenv(powerLossStage)
	if stage == "" || stage == "mounts" {
		t.Skip("runs as a process of TestPowerLoss")
	}
	var p plug
	if err := json.Unmarshal([]byte(stage), &p); err != nil {
		t.Fatal(err)
	}
	if err := p.run(); err != nil {
		t.Fatal(err)
	}
}

// outlet is a node's keystore with a trap in it, and its wires.
type outlet struct {
	*keyfile.Keystore
	p     plug
	trap  atomic.Value // "", "before" or "after" the next promise is on disk
	mu    sync.Mutex
	heard [powerNodes]ledger.Approval
	out   [powerNodes]chan gossiped
}

type gossiped struct {
	kind uint8
	body []byte
}

func (o *outlet) LastRaftMark() ([]byte, error) { return o.Get("raft-mark") }
func (o *outlet) SaveRaftMark(b []byte) error   { return o.Put("raft-mark", b) }

func (o *outlet) SavePromise(b []byte) error {
	trap, _ := o.trap.Load().(string)
	if trap == "before" {
		if err := cutPower(o.p.Dir); err != nil {
			return err
		}
	}
	err := o.Keystore.SavePromise(b)
	if trap == "after" && err == nil {
		return cutPower(o.p.Dir)
	}
	return err
}

func (o *outlet) Broadcast(kind uint8, body []byte) {
	for _, c := range o.out {
		if c != nil {
			select {
			case c <- gossiped{kind, body}:
			default: // what matters is sent again
			}
		}
	}
}

func (o *outlet) Forward(ctx context.Context, leader ledger.MemberID, request []byte) ([]byte, error) {
	for i := range powerNodes {
		if powerMember(i) == leader {
			return post(ctx, o.p.HTTP[i], fmt.Sprint("/forward?from=", o.p.N), request)
		}
	}
	return nil, errors.New("nobody")
}

func powerMember(i int) ledger.MemberID { return epochOf(0, i).Members[0].ID }

func post(ctx context.Context, addr, path string, body []byte) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+addr+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = errors.New(string(b))
	}
	return b, err
}

func (p plug) run() error {
	opts := keyfile.Options{Node: powerMember(p.N), Drawn: true}
	open := keyfile.Open
	if p.Fresh {
		open = keyfile.Init
	}
	ks, err := open(filepath.Join(p.Dir, "keystore"), []byte("p"), opts)
	if err != nil {
		return err
	}
	store, err := raftlog.Open(filepath.Join(p.Dir, "log"))
	if err != nil {
		return err
	}
	o := &outlet{Keystore: ks, p: p}
	began, err := loadPromise(ks)
	if err != nil {
		return err
	}
	for i := range powerNodes {
		if i != p.N {
			o.out[i] = make(chan gossiped, 16)
			go func() {
				for g := range o.out[i] {
					ctx, cancel := context.WithTimeout(context.Background(), time.Second)
					_, _ = post(ctx, p.HTTP[i], fmt.Sprintf("/gossip?from=%d&kind=%d", p.N, g.kind), g.body)
					cancel()
				}
			}()
		}
	}
	l, err := net.Listen("tcp", p.Raft[p.N])
	if err != nil {
		return err
	}
	epoch := epochOf(0, 0, 1, 2)
	id := hashOf("power")
	app := &toy{cluster: id, s: toyState{Head: id, Epoch: epoch}}
	var genesis []ledger.MemberID
	for _, m := range epoch.Members {
		genesis = append(genesis, m.ID)
	}
	key := seedKey(p.N)
	c, err := New(Config{
		Self: powerMember(p.N), Cluster: id, Genesis: genesis, Dir: filepath.Join(p.Dir, "raft"), App: app, Log: store,
		Address: func(m ledger.MemberID) string {
			for i := range powerNodes {
				if powerMember(i) == m {
					return p.Raft[i]
				}
			}
			return ""
		},
		Stream: &tcp{Listener: l}, Forwarder: o, Gossip: o, Promises: o, Mark: o,
		Sign:       func(a ledger.Approval) ledger.MemberSig { return ledger.SignApproval(key, a) },
		SignSlot:   func(s Slot) ledger.MemberSig { return SignSlot(key, s) },
		MayApprove: func(ledger.Approval) ([]byte, error) { return nil, nil },
		Settings:   Settings{HeartbeatTimeout: 500 * time.Millisecond},
		Logger:     slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return err
	}
	from := func(r *http.Request) (i int) { fmt.Sscan(r.URL.Query().Get("from"), &i); return i }
	answer := func(w http.ResponseWriter, b []byte, err error) {
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		_, _ = w.Write(b)
	}
	handle := func(path string, f func(r *http.Request, body []byte) ([]byte, error)) {
		http.HandleFunc(path, func(w http.ResponseWriter, r *http.Request) {
			body, err := io.ReadAll(r.Body)
			if err == nil {
				body, err = f(r, body)
			}
			answer(w, body, err)
		})
	}
	handle("/gossip", func(r *http.Request, body []byte) ([]byte, error) {
		if r.URL.Query().Get("kind") == fmt.Sprint(GossipHead) {
			return nil, c.HandleHead(powerMember(from(r)), body)
		}
		var s signedApproval
		if err := ledger.Unmarshal(body, &s); err == nil {
			o.mu.Lock()
			if i := from(r); s.Approval.Height >= o.heard[i].Height {
				o.heard[i] = s.Approval
			}
			o.mu.Unlock()
		}
		return nil, c.HandleApproval(powerMember(from(r)), body)
	})
	handle("/forward", func(r *http.Request, body []byte) ([]byte, error) {
		return c.HandleForward(r.Context(), powerMember(from(r)), body), nil
	})
	handle("/submit", func(r *http.Request, body []byte) ([]byte, error) {
		_, err := c.Submit(r.Context(), body)
		return nil, err
	})
	handle("/trap", func(_ *http.Request, body []byte) ([]byte, error) { o.trap.Store(string(body)); return nil, nil })
	handle("/pulse", func(*http.Request, []byte) ([]byte, error) {
		s := c.Status()
		o.mu.Lock()
		defer o.mu.Unlock()
		x := pulse{Height: s.Height, Certified: s.Certified.Height, Began: began, Heard: o.heard, Texts: app.texts()}
		if err := c.Err(); err != nil {
			x.Err = err.Error()
		}
		return json.Marshal(x)
	})
	return http.ListenAndServe(p.HTTP[p.N], nil) // until it is killed
}

// grid is the three nodes as their tester sees them.
type grid struct {
	t     *testing.T
	plugs [powerNodes]plug
	procs [powerNodes]*exec.Cmd

	mu    sync.Mutex
	acked []string
	said  [powerNodes]ledger.Approval // the highest approval of each that anybody heard
}

func sh(name string, args ...string) error {
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %v: %w: %s", name, args, err, out)
	}
	return nil
}

func powerLoss(t *testing.T) {
	g := &grid{t: t}
	var ls []net.Listener
	port := func() string {
		l := listen(t, "127.0.0.1:0")
		ls = append(ls, l)
		return l.Addr().String()
	}
	dir := t.TempDir()
	var p plug
	for i := range powerNodes {
		p.Raft[i], p.HTTP[i] = port(), port()
	}
	for _, l := range ls {
		l.Close()
	}
	for i := range powerNodes {
		image := filepath.Join(dir, fmt.Sprint("image", i))
		p.N, p.Dir, p.Fresh = i, filepath.Join(dir, fmt.Sprint("disk", i)), true
		g.plugs[i] = p
		f, err := os.Create(image)
		if err == nil {
			err = errors.Join(f.Truncate(4<<30), f.Close(), os.Mkdir(p.Dir, 0o700), sh("mkfs.ext4", "-q", "-F", image))
		}
		if err != nil {
			t.Fatal(err)
		}
		if err := g.mount(i); err != nil {
			t.Fatal("cannot mount: ", err)
		}
		t.Cleanup(func() { g.kill(i); _ = sh("umount", "-l", g.plugs[i].Dir) })
	}
	for i := range powerNodes {
		g.start(i)
		g.plugs[i].Fresh = false
	}
	stop := g.load()
	defer stop()
	g.progress("at first")
	for round, lose := range [][]int{{0}, {1}, {2}, {0, 1}, {1, 2}, {0, 1, 2}, {0, 1, 2}} {
		time.Sleep(700 * time.Millisecond)
		g.lose(fmt.Sprintf("round %d: power lost on %v", round, lose), lose, func() {
			for _, i := range lose {
				if err := cutPower(g.plugs[i].Dir); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
	// At a promise, on its own node: just before it is on disk, and just after,
	// before the approval leaves.
	for _, trap := range []string{"before", "after"} {
		for i := range powerNodes {
			g.lose(fmt.Sprintf("power lost on %d %s its promise is on disk", i, trap), []int{i}, func() {
				if _, err := post(t.Context(), g.plugs[i].HTTP[i], "/trap", []byte(trap)); err != nil {
					t.Fatal(err)
				}
				g.until("the trap springs", func() bool {
					x, err := g.pulse(i)
					return err != nil || x.Err != "" || os.WriteFile(filepath.Join(g.plugs[i].Dir, "probe"), nil, 0o600) != nil
				})
				time.Sleep(200 * time.Millisecond) // what it can still send, it sends
			})
		}
	}
	stop()
	g.judge()
}

func (g *grid) mount(i int) error {
	return sh("mount", "-o", "loop", g.plugs[i].Dir[:len(g.plugs[i].Dir)-len("disk0")]+fmt.Sprint("image", i), g.plugs[i].Dir)
}

func (g *grid) start(i int) {
	g.t.Helper()
	b, err := json.Marshal(g.plugs[i])
	if err != nil {
		g.t.Fatal(err)
	}
	cmd := exec.Command(os.Args[0], "-test.run=^TestPowerLossNode$", "-test.timeout=5m")
	cmd.Env = append(os.Environ(), powerLossStage+"="+string(b))
	log, err := os.Create(filepath.Join(filepath.Dir(g.plugs[i].Dir), fmt.Sprint("log", i)))
	if err != nil {
		g.t.Fatal(err)
	}
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		g.t.Fatal(err)
	}
	g.procs[i] = cmd
}

func (g *grid) kill(i int) {
	if cmd := g.procs[i]; cmd != nil {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		g.procs[i] = nil
	}
}

func (g *grid) pulse(i int) (x pulse, err error) {
	ctx, cancel := context.WithTimeout(g.t.Context(), 2*time.Second)
	defer cancel()
	b, err := post(ctx, g.plugs[i].HTTP[i], "/pulse", nil)
	if err == nil {
		err = json.Unmarshal(b, &x)
	}
	return x, err
}

func (g *grid) until(what string, ok func() bool) {
	g.t.Helper()
	for end := time.Now().Add(time.Minute); !ok(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			for i := range powerNodes {
				x, err := g.pulse(i)
				x.Texts = nil
				log, _ := os.ReadFile(filepath.Join(filepath.Dir(g.plugs[i].Dir), fmt.Sprint("log", i)))
				g.t.Logf("node %d: %+v, %v, %s", i, x, err, log)
			}
			g.t.Fatal("not within a minute: ", what)
		}
	}
}

// load has commands submitted to all nodes all the time, and notes which were
// acknowledged.
func (g *grid) load() (stop func()) {
	ctx, cancel := context.WithCancel(g.t.Context())
	var wg sync.WaitGroup
	for i := range powerNodes {
		wg.Go(func() {
			for k := 0; ctx.Err() == nil; k++ {
				tx := fmt.Sprintf("x %d %d", i, k)
				call, done := context.WithTimeout(ctx, 2*time.Second)
				_, err := post(call, g.plugs[i].HTTP[i], "/submit", []byte(tx))
				done()
				if err != nil {
					time.Sleep(20 * time.Millisecond)
					continue
				}
				g.mu.Lock()
				g.acked = append(g.acked, tx)
				g.mu.Unlock()
			}
		})
	}
	return sync.OnceFunc(func() { cancel(); wg.Wait() })
}

// progress waits until new commands are acknowledged and certified everywhere.
func (g *grid) progress(when string) {
	g.t.Helper()
	var height uint64
	for i := range powerNodes {
		if x, err := g.pulse(i); err == nil {
			height = max(height, x.Height)
		}
	}
	for i := range powerNodes {
		g.until(fmt.Sprintf("%s: node %d goes on above %d", when, i, height), func() bool {
			x, err := g.pulse(i)
			return err == nil && x.Certified > height+3
		})
	}
	g.listen()
}

// listen notes the highest approval of each that anybody heard.
func (g *grid) listen() {
	for i := range powerNodes {
		x, err := g.pulse(i)
		for j := range powerNodes {
			if err == nil && x.Heard[j].Height > g.said[j].Height {
				g.said[j] = x.Heard[j]
			}
		}
	}
}

// lose has power cut, ends what ran on it, and starts it from what is left.
func (g *grid) lose(when string, nodes []int, cut func()) {
	g.t.Helper()
	g.listen()
	cut()
	for _, i := range nodes {
		// A process whose disk is gone may still have said something.
		defer g.listen()
		g.kill(i)
	}
	g.listen()
	for _, i := range nodes {
		if err := errors.Join(sh("umount", g.plugs[i].Dir), g.mount(i)); err != nil {
			g.t.Fatal(err)
		}
		g.start(i)
	}
	for _, i := range nodes {
		g.until(when+": it starts again", func() bool { _, err := g.pulse(i); return err == nil })
		x, err := g.pulse(i)
		if err != nil {
			g.t.Fatal(err)
		}
		if p, said := x.Began, g.said[i]; p.Height < said.Height || p.Height == said.Height && p.Head != said.Head {
			g.t.Errorf("%s: node %d approved height %d and remembers a promise of %d", when, i, said.Height, p.Height)
		}
	}
	g.progress(when)
}

// judge compares what was acknowledged with what every node holds.
func (g *grid) judge() {
	g.mu.Lock()
	defer g.mu.Unlock()
	var top uint64
	for i := range powerNodes {
		x, err := g.pulse(i)
		if err != nil {
			g.t.Fatal(err)
		}
		top = max(top, x.Height)
	}
	for i := range powerNodes {
		g.until("all applied", func() bool { x, err := g.pulse(i); return err == nil && x.Height >= top })
		x, err := g.pulse(i)
		if err != nil {
			g.t.Fatal(err)
		}
		slices.Sort(x.Texts)
		lost := 0
		for _, tx := range g.acked {
			if _, ok := slices.BinarySearch(x.Texts, tx); !ok {
				lost++
			}
		}
		if lost > 0 || x.Err != "" {
			g.t.Errorf("node %d lost %d of %d acknowledged commands (%s)", i, lost, len(g.acked), x.Err)
		}
	}
	g.t.Logf("%d acknowledged commands, none lost", len(g.acked))
}
