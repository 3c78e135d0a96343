package main

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/web"
)

// webRun runs coffer web until the test ends, or returns the error with which it fails to start.
func webRun(t *testing.T, args ...string) (url string, err error) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	r, w := io.Pipe()
	done := make(chan error, 1)
	go func() {
		err := execute(ctx, w, io.Discard, append([]string{"web", "--port", "0", "--json"}, args...)...)
		w.Close()
		done <- err
	}()
	line, _ := bufio.NewReader(r).ReadString('\n')
	if line == "" {
		cancel()
		return "", <-done
	}
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("at its end: %v", err)
		}
	})
	var out struct{ URL string }
	if err := json.Unmarshal([]byte(line), &out); err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	return out.URL, nil
}

func fetch(t *testing.T, url, host string) (int, string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Host = host
	a, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer a.Body.Close()
	b, err := io.ReadAll(a.Body)
	if err != nil {
		t.Fatal(err)
	}
	return a.StatusCode, string(b)
}

func TestWebPinsTheClusterAtTheFirstUse(t *testing.T) {
	node := func(name string) *httptest.Server {
		srv := httptest.NewServer(api.New(apitest.NewWithKeys(t, func(g *ledger.Genesis) { g.Name = name }), api.Config{}))
		t.Cleanup(srv.Close)
		return srv
	}
	one, two := node("coffer-test-1"), node("coffer-test-2")
	gone := httptest.NewServer(nil)
	gone.Close()
	file := filepath.Join(t.TempDir(), "new", "pin.json")
	for want, others := range map[string]string{"does not belong to the pinned cluster": two.URL, "Check that the node is running": gone.URL} {
		_, err := webRun(t, "--api", one.URL, "--api", others, "--pin", file)
		if err == nil || !strings.Contains(plain(newRootCmd(), err), want) || !strings.Contains(err.Error(), "all specified nodes must respond and agree") {
			t.Errorf("first use with %s: %v, want %s", others, err, want)
		}
		if _, err := os.Stat(file); err == nil {
			t.Fatal("a pin was written that not all agreed to")
		}
	}

	url, err := webRun(t, "--api", one.URL, "--pin", file)
	if err != nil {
		t.Fatal(err)
	}
	pin, err := client.LoadPin(file)
	if err != nil {
		t.Fatal(err)
	}
	var start struct {
		Nodes []string
		Pin   client.Pin
	}
	if _, text := fetch(t, url+"_/start.json", ""); json.Unmarshal([]byte(text), &start) != nil || len(start.Nodes) != 1 || start.Nodes[0] != one.URL ||
		start.Pin.Genesis != pin.Genesis || len(start.Pin.Keys) != len(pin.Keys) || start.Pin.Keys[0] != pin.Keys[0] {
		t.Errorf("the app reads %s, pinned is %+v", text, pin)
	}
	if status, _ := fetch(t, url, ""); status != http.StatusOK {
		t.Errorf("the page: %d", status)
	}
	if status, _ := fetch(t, url, "evil.example"); status != http.StatusForbidden {
		t.Errorf("the page by a foreign name: %d", status)
	}

	if _, err := webRun(t, "--api", two.URL, "--pin", file); err == nil || !strings.Contains(err.Error(), "does not belong to the pinned cluster") || !strings.Contains(err.Error(), file) {
		t.Errorf("another cluster: %v", err)
	}
	if _, err := webRun(t, "--api", gone.URL, "--api", one.URL, "--pin", file); err != nil {
		t.Errorf("a silent node keeps the app from being served: %v", err)
	}
	writeFile(t, file, `{"cluster":"x"}`)
	if _, err := webRun(t, "--api", one.URL, "--pin", file); err == nil || !strings.Contains(err.Error(), "read pin "+file) {
		t.Errorf("a damaged pin: %v", err)
	}
}

// A node can serve any page, but coffer web serves the app that is built into this program.
func TestNodeCannotChangeTheAppOfCofferWeb(t *testing.T) {
	const forged = "the node's own page"
	mux := http.NewServeMux()
	mux.Handle("/v1/", api.New(apitest.NewWithKeys(t), api.Config{}))
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, forged) })
	node := httptest.NewServer(mux)
	defer node.Close()
	url, err := webRun(t, "--api", node.URL, "--pin", filepath.Join(t.TempDir(), "pin.json"))
	if err != nil {
		t.Fatal(err)
	}
	for path, file := range map[string]string{"": "index.html", "_/app.js": "app.js"} {
		built, err := fs.ReadFile(web.Built(), file)
		if err != nil {
			t.Fatal(err)
		}
		if _, text := fetch(t, node.URL+"/"+path, ""); text != forged {
			t.Errorf("the node serves %.40q as /%s", text, path)
		}
		if status, text := fetch(t, url+path, ""); status != http.StatusOK || text != string(built) {
			t.Errorf("coffer web serves %.40q as /%s, with status %d", text, path, status)
		}
	}
}

func TestWebPinsOnlyTheGuardiansThatTheUserNames(t *testing.T) {
	const key = "79be667ef9dcbbac55a06295ce870b07029bfcdb2dce28d959f2815b16f81798"
	node := httptest.NewServer(api.New(apitest.NewWithKeys(t), api.Config{Contacts: []client.Contact{{Guardian: key, Name: "Claimed"}}}))
	defer node.Close()
	if _, text := fetch(t, node.URL+"/v1/members", ""); !strings.Contains(text, `"name":"Claimed"`) {
		t.Errorf("the node does not publish its contacts: %s", text)
	}
	file := filepath.Join(t.TempDir(), "pin.json")
	start := func(args ...string) string {
		url, err := webRun(t, append(args, "--api", node.URL, "--pin", file)...)
		if err != nil {
			return err.Error()
		}
		_, text := fetch(t, url+"_/start.json", "")
		return text
	}
	if got := start(); strings.Contains(got, `"guardians"`) || !strings.Contains(got, `"pin"`) {
		t.Errorf("without --guardian: %s", got)
	}
	const pinned = `"guardians":[{"name":"Guardian, first","key":"` + key + `"}]`
	for _, step := range []struct {
		args []string
		want string
	}{
		{[]string{"--guardian", "Replaced=" + key}, `"Replaced"`},
		{[]string{"--guardian", "Guardian, first=02" + strings.ToUpper(key)}, pinned},
		{[]string{"--guardian", key}, "NAME=PUBLIC_KEY"},
		{[]string{"--guardian", "=" + key}, "name must"},
		{[]string{"--guardian", "A=" + key, "--guardian", "B=" + key}, "same key"},
		{nil, pinned},
	} {
		if got := start(step.args...); !strings.Contains(got, step.want) {
			t.Errorf("%q: got %s, want %s", step.args, got, step.want)
		}
	}
}
