package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
)

// The hook is killed, and so is its node. Each event still reaches the program in order, and
// one that comes twice has the same id and body.
func TestHookOutlivesItselfAndItsNode(t *testing.T) {
	c := apitest.NewWithKeys(t)
	node := serveAt(t, "127.0.0.1:0", c)
	addr := node.Listener.Addr().String()
	begin := c.View().Height
	account, err := opened(node.URL)
	if err != nil {
		t.Fatal(err)
	}

	type post struct{ id, body string }
	posts, answer := make(chan post), make(chan int)
	program := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b, _ := io.ReadAll(r.Body)
		select {
		case posts <- post{r.Header.Get("webhook-id"), string(b)}:
		case <-t.Context().Done():
			return
		}
		select {
		case code := <-answer:
			w.WriteHeader(code)
		case <-r.Context().Done(): // The sender has disconnected.
		}
	}))
	t.Cleanup(program.Close)
	dir := t.TempDir()
	secretFile, state := filepath.Join(dir, "secret"), filepath.Join(dir, "state")
	writeFile(t, secretFile, "0123456789abcdef0123")
	writeFile(t, state, fmt.Sprintf(`{"through":%d}`, begin))
	hook := func() (kill func()) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "coffer", "hook", "--api", "http://"+addr, "--topics", "account:"+account, "--to", program.URL, "--secret-file", secretFile, "--state", state)
		cmd.Stderr = os.Stderr
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		kill = sync.OnceFunc(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
		t.Cleanup(kill)
		return kill
	}
	var taken []post
	next := func() post {
		t.Helper()
		select {
		case p := <-posts:
			return p
		case <-time.After(30 * time.Second):
			t.Fatalf("no event behind %v", taken)
			return post{}
		}
	}
	take := func() { p := next(); taken = append(taken, p); answer <- http.StatusNoContent }

	c.Deposit(account, "btc", ledger.PurposeSupply, 1_000_000)
	kill := hook()
	take()
	lost := next()
	kill() // The program has the event, but the hook has no response.
	c.Deposit(account, "btc", ledger.PurposeSupply, 2_000_000)
	kill = hook()
	if again := next(); again != lost {
		t.Errorf("after its restart the hook posts %v, and before it %v", again, lost)
	}
	answer <- http.StatusServiceUnavailable
	if again := next(); again != lost {
		t.Errorf("after a failure the hook posts %v, and before it %v", again, lost)
	}
	taken = append(taken, lost)
	answer <- http.StatusNoContent
	take()

	node.CloseClientConnections()
	node.Close()
	c.Deposit(account, "btc", ledger.PurposeSupply, 3_000_000) // The hook has no node at this time.
	serveAt(t, addr, c.Replica())                              // This node has replayed the log.
	want := events(t, c, account, begin)
	for len(taken) < len(want) {
		take()
	}
	kill()
	var got []string
	for _, p := range taken {
		var e struct{ Type string }
		if err := json.Unmarshal([]byte(p.body), &e); err != nil {
			t.Fatal(err)
		}
		got = append(got, p.id+" "+e.Type)
	}
	if !slices.Equal(got, want) {
		t.Errorf("taken\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func serveAt(t *testing.T, addr string, c *apitest.Cluster) *httptest.Server {
	t.Helper()
	l, err := (&net.ListenConfig{}).Listen(context.Background(), "tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewUnstartedServer(api.New(c, api.Config{History: c.History()}))
	s.Listener.Close()
	s.Listener = l
	s.Start()
	t.Cleanup(s.Close)
	return s
}

// events returns an account's events, by the IDs under which the hook posts them.
func events(t *testing.T, c *apitest.Cluster, account string, after uint64) (out []string) {
	t.Helper()
	rs, _, err := c.History().After(after, 1000)
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range rs {
		i := 0
		if r.Account == account {
			out = append(out, fmt.Sprintf("%d-0 request", r.Height))
			i++
		}
		for _, e := range r.Entries {
			if e.Event.Account == account {
				out = append(out, fmt.Sprintf("%d-%d %s", r.Height, i, e.Event.Name))
				i++
			}
		}
	}
	if len(out) < 4 {
		t.Fatalf("%v", out)
	}
	return out
}
