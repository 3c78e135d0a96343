package child_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coffer-network/coffer/testnet/unit"
	"github.com/coffer-network/coffer/tss/child"
)

// The test binary is its own child.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == child.Argument {
		if err := child.Main(obey); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	if len(os.Args) > 1 && os.Args[1] == "test-parent" {
		p, err := child.NewPool(child.Options{Warm: 1})
		if err != nil {
			panic(err)
		}
		c, err := p.Take(context.Background())
		if err != nil {
			panic(err)
		}
		if err := c.Send([]byte("hang")); err != nil {
			panic(err)
		}
		fmt.Println(c.PID())
		select {}
	}
	if len(os.Args) > 2 && os.Args[1] == "test-unit" {
		fmt.Println(underUnit(os.Args[2]))
		os.Exit(0)
	}
	os.Exit(m.Run())
}

// underUnit uses a child as a node does in a key generation, under a systemd unit.
func underUnit(file string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	if err := unit.Confine(string(text)); err != nil {
		return err
	}
	p, err := child.NewPool(child.Options{Warm: 1})
	if err != nil {
		return err
	}
	defer p.Close()
	c, err := p.Take(context.Background())
	if err != nil {
		return err
	}
	defer c.Kill()
	if err := c.Send([]byte("report")); err != nil {
		return err
	}
	_, err = c.Recv()
	return err
}

// A node lives through a key generation under the systemd unit that operators have, the
// first release's included: who replaces the program keeps his unit. Seen failing
// ("signal: bad system call") with a priority lowered whatever confines the process.
func TestUnderTheUnit(t *testing.T) {
	if !unit.Supported {
		t.Skip("systemd is Linux's")
	}
	for _, file := range []string{"../../testnet/unit/testdata/6dae4d2.service", "../../cmd/coffer/operator/coffer.service"} {
		out, err := exec.Command(os.Args[0], "test-unit", file).CombinedOutput()
		if err != nil || string(out) != "<nil>\n" {
			t.Errorf("%s: %v\n%s", filepath.Base(file), err, out)
		}
	}
}

// report is what a child finds around itself.
type report struct {
	Env     []string
	Args    []string
	OpenErr string
	MakeErr string
	DialErr string
}

// obey does what one frame says.
func obey(next func() []byte, reply func([]byte) error) error {
	for {
		switch order := string(next()); order {
		case "report":
			r := report{Env: os.Environ(), Args: os.Args}
			_, err := os.Open("/etc/hostname")
			r.OpenErr = fmt.Sprint(err)
			_, err = os.Create(os.TempDir() + "/coffer-child-test")
			r.MakeErr = fmt.Sprint(err)
			_, err = net.Dial("tcp", "127.0.0.1:1")
			r.DialErr = fmt.Sprint(err)
			b, err := json.Marshal(r)
			if err != nil {
				return err
			}
			if err := reply(b); err != nil {
				return err
			}
		case "crash":
			if err := reply([]byte("about to")); err != nil {
				return err
			}
			done := make(chan struct{})
			go dereference(7, nil, done)
			<-done
		case "hang":
			select {}
		case "eat":
			var hoard [][]byte
			for {
				b := make([]byte, 64<<20)
				for i := 0; i < len(b); i += 4096 {
					b[i] = 1
				}
				hoard = append(hoard, b)
			}
		case "quiet panic":
			go panic("the secret is 0xdeadbeef")
			select {}
		default:
			if err := reply([]byte(strings.ToUpper(order))); err != nil {
				return err
			}
		}
	}
}

//go:noinline
func dereference(index int, p *int, done chan struct{}) {
	fmt.Fprint(io.Discard, index)
	*p = index
	close(done)
}

func pool(t *testing.T, warm int) *child.Pool {
	t.Helper()
	p, err := child.NewPool(child.Options{Warm: warm})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	return p
}

func take(t *testing.T, p *child.Pool) *child.Process {
	t.Helper()
	c, err := p.Take(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Kill)
	return c
}

func ask(t *testing.T, c *child.Process, order string) []byte {
	t.Helper()
	if err := c.Send([]byte(order)); err != nil {
		t.Fatal(err)
	}
	b, err := c.Recv()
	if err != nil {
		t.Fatalf("%s: %v; %v", order, err, c.Death())
	}
	return b
}

// A child has no environment, and no way to open a file or a socket. Seen
// failing without the limit on open files ("a child can open things: … OpenErr:<nil>") and without
// cmd.Env ("a child has the environment of its parent").
func TestChildHasNothing(t *testing.T) {
	t.Setenv("COFFER_TEST_SECRET", "1")
	c := take(t, pool(t, 0))
	var r report
	if err := json.Unmarshal(ask(t, c, "report"), &r); err != nil {
		t.Fatal(err)
	}
	if len(r.Env) != 0 {
		t.Errorf("a child has the environment of its parent: %d variables", len(r.Env))
	}
	if len(r.Args) != 2 {
		t.Errorf("arguments %q", r.Args)
	}
	if !unit.Supported {
		return
	}
	for _, e := range []string{r.OpenErr, r.MakeErr, r.DialErr} {
		if !strings.Contains(e, "too many open files") {
			t.Errorf("a child can open things: %+v", r)
		}
	}
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/limits", c.PID()))
	if err == nil { // of a non-dumpable process only root may read it
		for _, want := range []string{"Max core file size", "Max file size"} {
			_, rest, _ := strings.Cut(string(status), want)
			if f := strings.Fields(rest); len(f) < 2 || f[0] != "0" || f[1] != "0" {
				t.Errorf("%s is not 0", want)
			}
		}
	}
}

// What a child wrote before it died is read, and the trace tells where it died
// and with which first argument, without any other word of it.
func TestDeathIsTold(t *testing.T) {
	p := pool(t, 1)
	c := take(t, p)
	if got := ask(t, c, "crash"); string(got) != "about to" {
		t.Fatalf("%q", got)
	}
	if _, err := c.Recv(); err == nil {
		t.Fatal("a dead child talks")
	}
	d := c.Death()
	if !strings.Contains(d.Cause, "nil pointer dereference") || len(d.Stack) == 0 || !strings.HasSuffix(d.Stack[0], "dereference") {
		t.Errorf("%+v", d)
	}
	if runtime.GOARCH == "amd64" && d.Index != 7 {
		t.Errorf("index %d, want 7", d.Index)
	}
	if s := p.Stats(); s.Died != 1 {
		t.Errorf("%+v", s)
	}
	c = take(t, p)
	if err := c.Send([]byte("quiet panic")); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Recv(); !errors.Is(err, io.EOF) {
		t.Error(err)
	}
	if s := c.Death().String(); strings.Contains(s, "deadbeef") {
		t.Errorf("a panic's own text is told: %s", s)
	}
}

// Killed is gone and reaped, and the pool has nothing left when it is closed,
// not even of children that were computing.
func TestKillAndClose(t *testing.T) {
	p := pool(t, 2)
	a, b := take(t, p), take(t, p)
	if got := ask(t, a, "abc"); string(got) != "ABC" {
		t.Errorf("%q", got)
	}
	if err := b.Send([]byte("hang")); err != nil {
		t.Fatal(err)
	}
	go func() { time.Sleep(20 * time.Millisecond); b.Kill() }()
	if _, err := b.Recv(); err == nil {
		t.Error("a hanging child answered")
	}
	b.Kill()
	a.Kill()
	p.Close()
	if s := p.Stats(); s.Alive != 0 || s.Died != 0 || s.Started < 2 {
		t.Errorf("%+v", s)
	}
	if _, err := p.Take(t.Context()); !errors.Is(err, child.ErrClosed) {
		t.Error(err)
	}
}

// A node that is killed leaves no child behind, even one that computes. Seen
// failing ("the child lives on") without Pdeathsig and with a child that does
// not end with its pipe; either alone is enough.
func TestChildDiesWithItsParent(t *testing.T) {
	parent := exec.Command(os.Args[0], "test-parent")
	out, err := parent.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := parent.Start(); err != nil {
		t.Fatal(err)
	}
	var pid int
	if _, err := fmt.Fscan(out, &pid); err != nil {
		t.Fatal(err)
	}
	if err := parent.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = parent.Wait() // killed: that is an error
	c, err := os.FindProcess(pid)
	if err != nil {
		t.Fatal(err)
	}
	for deadline := time.Now().Add(20 * time.Second); c.Signal(syscall.Signal(0)) == nil; time.Sleep(time.Millisecond) {
		if stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid)); bytes.Contains(stat, []byte(") Z ")) {
			break // dead; who adopted it has not looked yet
		}
		if time.Now().After(deadline) {
			t.Fatal("the child lives on")
		}
	}
}

// A warm child that died meanwhile is replaced, unseen by the caller.
func TestDeadWarmChild(t *testing.T) {
	p := pool(t, 1)
	var pids []int
	for deadline := time.Now().Add(20 * time.Second); len(pids) == 0 && time.Now().Before(deadline); {
		lists, err := filepath.Glob("/proc/self/task/*/children")
		if err != nil || len(lists) == 0 {
			t.Skip("the system does not list children")
		}
		for _, l := range lists {
			b, _ := os.ReadFile(l) // a thread that ended meanwhile has none
			for _, f := range strings.Fields(string(b)) {
				pid, err := strconv.Atoi(f)
				if err != nil {
					t.Fatal(err)
				}
				pids = append(pids, pid)
			}
		}
	}
	for _, pid := range pids {
		proc, err := os.FindProcess(pid)
		if err != nil {
			t.Fatal(err)
		}
		if err := proc.Kill(); err != nil {
			t.Fatal(err)
		}
	}
	for p.Stats().Died == 0 {
		time.Sleep(time.Millisecond)
	}
	if got := ask(t, take(t, p), "x"); string(got) != "X" {
		t.Errorf("%q", got)
	}
}

// A child that eats memory ends itself, not the node.
func TestMemoryIsLimited(t *testing.T) {
	if !unit.Supported {
		t.Skip("the limit is Linux's")
	}
	c := take(t, pool(t, 0))
	if err := c.Send([]byte("eat")); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Recv(); err == nil {
		t.Fatal("it answered")
	}
	// The race detector runs out of memory in its own words, with status 66.
	if d := c.Death(); !strings.Contains(d.Cause, "out of memory") && !strings.Contains(d.Cause, "cannot allocate") && d.How != "exit status 66" {
		t.Errorf("died of %v", d)
	}
}

// A child has its own process group, so that a Ctrl-C does not reach it.
func TestChildHasItsOwnGroup(t *testing.T) {
	c := take(t, pool(t, 0))
	if group, err := syscall.Getpgid(c.PID()); err != nil || group != c.PID() {
		t.Errorf("process %d is in group %d, %v", c.PID(), group, err)
	}
}

func TestTakeGivesUpWithItsContext(t *testing.T) {
	p := pool(t, 0)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := p.Take(ctx); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

func TestFrames(t *testing.T) {
	var b bytes.Buffer
	if err := child.WriteFrame(&b, make([]byte, child.MaxFrame+1)); !errors.Is(err, child.ErrTooLong) || b.Len() != 0 {
		t.Errorf("%v, %d bytes written", err, b.Len())
	}
	if err := child.WriteFrame(&b, []byte("x")); err != nil {
		t.Fatal(err)
	}
	whole := b.Bytes()
	for cut, want := range map[int]error{0: io.EOF, 2: io.ErrUnexpectedEOF, 4: io.ErrUnexpectedEOF} {
		if _, err := child.ReadFrame(bytes.NewReader(whole[:cut])); !errors.Is(err, want) {
			t.Errorf("cut at %d: %v", cut, err)
		}
	}
	if got, err := child.ReadFrame(bytes.NewReader(whole)); err != nil || string(got) != "x" {
		t.Errorf("%q, %v", got, err)
	}
	if _, err := child.ReadFrame(bytes.NewReader([]byte{0, 0x10, 0, 1})); !errors.Is(err, child.ErrTooLong) {
		t.Errorf("announced too long: %v", err)
	}
}
