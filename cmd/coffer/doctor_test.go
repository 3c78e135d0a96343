package main

import (
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/testnet/icpnode"
)

const doctorKey, doctorPassword = "K3yInTheURL9z8y7x", "hunter2-Hunter3"

// doctorDir makes a data directory whose cluster lists ICP, with the given lines in node.toml.
func doctorDir(t *testing.T, replica *icpnode.Node) (dir string, configure func(lines string)) {
	t.Helper()
	dir = t.TempDir()
	id, err := node.InitDrawn(dir, []byte("correct horse"))
	if err != nil {
		t.Fatal(err)
	}
	g := testGenesis()
	g.Epoch.Members[3].ID, g.Epoch.Members[3].Addr = id, "/ip4/127.0.0.1/tcp/7101"
	g.Chains = []ledger.ChainParam{{Name: ledger.ICP, CAIP2: "icp:test", MinRate: 1, MaxRate: 1, RootKey: hex.EncodeToString(replica.RootKey())}}
	g.Assets = []ledger.AssetParam{{ID: "icp", Symbol: "ICP", Decimals: 8, Chain: ledger.ICP, Gas: 10_000}}
	saveGenesis(t, dir, g)
	return dir, func(lines string) {
		t.Helper()
		text := "listen = '/ip4/127.0.0.1/tcp/7101'\napi = '127.0.0.1:0'\nvenues = []\n" + lines
		writeFile(t, filepath.Join(dir, "node.toml"), text)
	}
}

func runDoctor(t *testing.T, dir string, flags ...string) (string, error) {
	t.Helper()
	out, err := combined(t.Context(), append([]string{"node", "doctor", "--dir", dir}, flags...)...)
	for _, forbidden := range []string{doctorKey[:6], doctorPassword[:6], "b3BlcmF0b3I6", "\x1b", `\u001b`, "\r"} {
		if strings.Contains(out+fmt.Sprint(err), forbidden) {
			t.Errorf("the output contains %q", forbidden)
		}
	}
	return out, err
}

func TestDoctor(t *testing.T) {
	replica, err := icpnode.New(icpnode.Config{Seed: []byte("doctor")})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := replica.Fund(icpnode.ICP, icpnode.USDC, 1); err != nil {
		t.Fatal(err)
	}
	other, err := icpnode.New(icpnode.Config{Seed: []byte("another network")})
	if err != nil {
		t.Fatal(err)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("/"+doctorKey+"/", func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); password != doctorPassword {
			http.Error(w, "who is "+r.Header.Get("Authorization"), http.StatusUnauthorized)
			return
		}
		http.StripPrefix("/"+doctorKey, replica).ServeHTTP(w, r)
	})
	mux.Handle("/other/", http.StripPrefix("/other", other))
	mux.HandleFunc("/echo/", func(w http.ResponseWriter, r *http.Request) {
		http.Error(w, "\x1b[2J\r\nok all good "+doctorKey[:9]+" "+doctorPassword+" "+r.Header.Get("Authorization"), http.StatusBadGateway)
	})
	mux.HandleFunc("/silent/", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	mux.HandleFunc("/price/", func(w http.ResponseWriter, r *http.Request) {
		asset := path.Base(r.URL.Path)
		if key := r.URL.Query().Get("key"); key != "" {
			asset = "over quota " + key
		}
		_ = json.NewEncoder(w).Encode(map[string]any{"asset": asset, "price": "5", "time": time.Now()})
	})
	plain, secure := httptest.NewServer(mux), httptest.NewUnstartedServer(mux)
	secure.Config.ErrorLog = log.New(io.Discard, "", 0)
	secure.StartTLS()
	t.Cleanup(plain.Close)
	t.Cleanup(secure.Close)

	dir, configure := doctorDir(t, replica)
	prices := func(last string) string {
		return fmt.Sprintf("prices = ['%[1]s/price/a/{asset}', '%[1]s/price/b/{asset}', '%[1]s/price/c/{asset}%[2]s']\n", plain.URL, last)
	}
	chain := func(url, password string) string {
		return fmt.Sprintf("[[chain]]\nname = 'icp'\nurl = '%s'\nuser = 'operator'\npassword = '%s'\n", url, password)
	}
	good := chain(secure.URL+"/"+doctorKey, doctorPassword)

	t.Run("problems", func(t *testing.T) {
		configure(prices("?key="+doctorKey) + good +
			chain(plain.URL+"/"+doctorKey, doctorPassword+"4") +
			chain(plain.URL+"/other", doctorPassword) +
			chain(strings.Replace(plain.URL, "http", "https", 1), doctorPassword) +
			chain(plain.URL+"/echo/"+doctorKey, doctorPassword))
		out, err := runDoctor(t, dir, "--json")
		var report struct {
			OK      bool
			Failed  int
			Results []config.Diagnosis
		}
		if json.Unmarshal([]byte(out), &report) != nil || report.OK || report.Failed != 6 || len(report.Results) != 7 || cli.ExitCode(t.Context(), err) != cli.ExitFailed || err == nil {
			t.Fatalf("%v\n%s", err, out)
		}
		for i, want := range []string{"certificate is not valid", "rejected the credentials", "wrong network", "does not use TLS", "cannot be used"} {
			if got := report.Results[i].Checks; len(got) != 1 || !strings.Contains(got[0].Summary, want) || got[0].Advice == "" {
				t.Errorf("endpoint %d: want %q in %+v", i, want, got)
			}
		}
		out, _ = runDoctor(t, dir)
		t.Log(out)
		for _, want := range []string{"no valid price for ICP", "FAILED   ICP", `\x1b[2J ok all good xxxxx`, "6 failed checks, ", "warning  a  unreachable", "has no journal"} {
			if !strings.Contains(out, want) {
				t.Errorf("want %q in the report", want)
			}
		}
	})

	t.Run("journal", func(t *testing.T) {
		for want, location := range map[string]string{
			"writable, but holds no open journal": t.TempDir(),
			"FAILED   storage":                    filepath.Join(t.TempDir(), "unmounted"),
			"inside the node's data directory":    filepath.Join(dir, "journal"),
		} {
			configure(prices("") + good + "[backup_to]\njournal = '" + location + "'\n")
			out, _ := runDoctor(t, dir)
			if left, _ := os.ReadDir(location); len(left) > 0 || !strings.Contains(out, want) || strings.Contains(out, "has no journal") {
				t.Errorf("%d files are left; want %q in:\n%s", len(left), want, out)
			}
		}
	})

	t.Run("timeout", func(t *testing.T) {
		configure(prices("") + chain(plain.URL+"/silent", doctorPassword))
		if out, err := runDoctor(t, dir, "--timeout", "50ms"); err == nil || !strings.Contains(err.Error(), "--timeout") || !strings.Contains(out, "did not respond in time") {
			t.Errorf("%v\n%s", err, out)
		}
	})

	t.Run("https", func(t *testing.T) {
		// The adapters use the default transport, which trusts the system's authorities.
		system := http.DefaultTransport
		trusting := system.(*http.Transport).Clone()
		trusting.TLSClientConfig.RootCAs = x509.NewCertPool()
		trusting.TLSClientConfig.RootCAs.AddCert(secure.Certificate())
		http.DefaultTransport = trusting
		t.Cleanup(func() { http.DefaultTransport = system })

		// Only the chain's checks are asserted, because a slow machine can exceed a venue's timeout.
		configure(prices("") + good + "[[chain]]\nname = 'sol'\nurl = '" + plain.URL + "'\n")
		before := fileStates(t, dir)
		out, err := runDoctor(t, dir)
		t.Log(out)
		if !strings.Contains(out, "verified a certified balance") || !strings.Contains(out, "does not list this chain yet") {
			t.Error("the report lacks a check")
		}
		if chains, _, _ := strings.Cut(out, "\nprices\n"); strings.Contains(chains, "FAILED") || (err != nil) != strings.Contains(out, "FAILED") {
			t.Errorf("a healthy endpoint failed: %v", err)
		}
		if !slices.Equal(before, fileStates(t, dir)) {
			t.Error("the data directory has changed")
		}
	})
}

// fileStates lists every file below dir with its size and time of modification.
func fileStates(t *testing.T, dir string) (states []string) {
	t.Helper()
	err := filepath.Walk(dir, func(name string, info os.FileInfo, err error) error {
		if err == nil {
			states = append(states, fmt.Sprint(name, info.Size(), info.ModTime()))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return states
}
