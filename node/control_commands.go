package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/pprof"
	"net/url"
	"path/filepath"
	"strconv"

	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/internal/keeping"
	"github.com/coffer-network/coffer/node/internal/localsocket"
	"github.com/coffer-network/coffer/node/internal/peerstatus"
)

// order handles a control command that concerns the process and not the ledger, such as a reload. It is served on
// the control socket, next to the routes of package api.
//
// The request has no body, and its arguments are in its path. The response is a JSON document, or {"why": "..."}
// with status 409.
type order func(*http.Request) (any, error)

// controlled returns the handler of the control socket, which passes all other paths to rest.
func controlled(rest http.Handler, backups *keeping.Backups, settings *config.Live, stops *stops, rescan func(chain string, height uint64) error, peers func() peerstatus.Report) http.Handler {
	orders := map[string]order{
		"/backed-up":   func(*http.Request) (any, error) { return struct{}{}, backups.BackedUp() },
		"/peers":       func(*http.Request) (any, error) { return peers(), nil },
		"/reload":      func(r *http.Request) (any, error) { return settings.Reload(r.Context()) },
		"/may-restart": func(r *http.Request) (any, error) { return stops.mayRestart(r.Context()) },
		"/rescan/{chain}/{height}": func(r *http.Request) (any, error) {
			height, err := strconv.ParseUint(r.PathValue("height"), 10, 64)
			if err != nil {
				return nil, fmt.Errorf("height %q must be a block number", r.PathValue("height"))
			}
			return struct{}{}, rescan(r.PathValue("chain"), height)
		},
	}
	mux := http.NewServeMux()
	mux.Handle("/", rest)
	for path, do := range orders {
		mux.HandleFunc("POST "+path, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			out, err := do(r)
			if err != nil {
				w.WriteHeader(http.StatusConflict)
				out = refusedOrder{err.Error()}
			}
			_ = json.NewEncoder(w).Encode(out) // this fails only if the caller has left
		})
	}
	return mux
}

type refusedOrder struct {
	Why string `json:"why"`
}

// maxAnswer bounds the size of the response to an order.
const maxAnswer = 1 << 20

// giveOrder sends an order to the node that runs in dir, and decodes the response into out.
func giveOrder(ctx context.Context, dir, path string, out any) error {
	t := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		c, err := localsocket.Dial(ctx, filepath.Join(dir, client.ControlSocket))
		if err != nil {
			return nil, fmt.Errorf("no node is running in %s: %w", dir, err)
		}
		return c, nil
	}}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://unix"+path, nil)
	if err != nil {
		return err
	}
	a, err := t.RoundTrip(r)
	if err != nil {
		return err
	}
	defer a.Body.Close()
	b, err := io.ReadAll(io.LimitReader(a.Body, maxAnswer))
	if err != nil {
		return err
	}
	if a.StatusCode == http.StatusOK {
		return json.Unmarshal(b, out)
	}
	var no refusedOrder
	if err := json.Unmarshal(b, &no); err != nil || no.Why == "" {
		return fmt.Errorf("the node responded with %s", a.Status)
	}
	return errors.New(no.Why)
}

// Reload makes the node that runs in dir reload its node.toml.
func Reload(ctx context.Context, dir string) (r config.Reloaded, err error) {
	return r, giveOrder(ctx, dir, "/reload", &r)
}

// Rescan makes the node that runs in dir read a chain's blocks again from the given height.
func Rescan(ctx context.Context, dir, chain string, height uint64) error {
	return giveOrder(ctx, dir, fmt.Sprintf("/rescan/%s/%d", url.PathEscape(chain), height), &struct{}{})
}

// profiled serves Go's profiles under /debug/pprof, and is used only on the control socket. It rejects debug=2,
// which prints function arguments that may include keys.
func profiled(rest http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", rest)
	for path, serve := range map[string]http.HandlerFunc{
		"/debug/pprof/": pprof.Index, "/debug/pprof/profile": pprof.Profile, "/debug/pprof/symbol": pprof.Symbol, "/debug/pprof/trace": pprof.Trace,
	} {
		mux.HandleFunc(path, func(w http.ResponseWriter, r *http.Request) {
			if d := r.FormValue("debug"); d != "" && d != "0" && d != "1" {
				http.Error(w, "only debug=0 and debug=1 are allowed: higher levels print function arguments, which may include keys", http.StatusBadRequest)
				return
			}
			serve(w, r)
		})
	}
	return mux
}
