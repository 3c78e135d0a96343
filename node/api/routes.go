package api

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"time"

	"github.com/coffer-network/coffer/node/internal/admission"
	"github.com/coffer-network/coffer/node/internal/logarchive"
)

// These are the classes of routes, with their limits. docs/build/api.md lists them for clients.
var (
	// probes must be answered while other calls of their address wait. Their rate is limited separately.
	classProbe = &admission.Class{Name: "probes", Unmetered: true}
	// reads look up a bounded number of rows by key.
	classRead = &admission.Class{Name: "reads"}
	// scans walk a table or the history, or build a proof. A page of the app makes up to 50 at once.
	classScan = &admission.Class{Name: "scans", PerCaller: 64, Total: 512, Heavy: true}
	// quotes run the ledger's code or search, and may ask the node's chain endpoint.
	classQuote = &admission.Class{Name: "quotes", PerCaller: 32, Total: 256, Heavy: true}
	// submissions wait until a request is applied. One address may post 50 at once.
	classSubmit = &admission.Class{Name: "submissions", PerCaller: 64, Total: 512}
	// streams leave half of the connections to other calls. A page needs one for all its topics.
	classStream = &admission.Class{Name: "streams", PerCaller: 16, Total: 512, WriteWait: 10 * time.Second}
	// exports each keep an old view of the ledger in memory.
	classExport = &admission.Class{
		Name: "exports", PerCaller: 4, Total: 32, Queues: true, Lasts: 10 * time.Minute, Heavy: true, WriteWait: 30 * time.Second,
	}
	// Ledger downloads may each take as much memory as the state. A guardian waits ten minutes for one. They are not
	// heavy, because their encoding cannot yield and would hold up every scan.
	classBooks = &admission.Class{
		Name: "snapshot downloads", PerCaller: 1, Total: 2, Queues: true, Lasts: 10 * time.Minute, WriteWait: 10 * time.Second,
	}
	// Long polls are not routes. Any read also counts as one while it waits for a log index or a request.
	classLongPoll = &admission.Class{Name: "long polls", PerCaller: 32, Total: 256}
)

const patternHistory = "GET /v1/accounts/{id}/history"

// routeClasses has the class of every route of the public API, except the files of the app, which are reads.
var routeClasses = map[string]*admission.Class{
	"GET " + pathHealthz: classProbe,
	"GET " + pathReadyz:  classProbe,

	"/":                                 classRead, // paths that do not exist
	"GET /llms.txt":                     classRead,
	"GET /openapi.json":                 classRead,
	"GET /openapi.yaml":                 classRead,
	"GET /openapi-3.0.json":             classRead,
	"GET /openapi-3.0.yaml":             classRead,
	"GET /v1/accounts/{id}":             classRead,
	"GET /v1/assets":                    classRead,
	"GET /v1/chains":                    classRead,
	"GET /v1/cluster":                   classRead,
	"GET /v1/float-offers":              classRead,
	"GET /v1/genesis":                   classRead,
	"GET /v1/inflows/{id}":              classRead,
	"GET /v1/inflows/{id}/why":          classRead,
	"GET /v1/keys":                      classRead,
	"GET /v1/liquidations/{id}":         classRead,
	"GET /v1/liquidations/{id}/explain": classRead,
	"GET /v1/members":                   classRead,
	"GET /v1/requests/{id}":             classRead,
	"GET /v1/requests/{id}/why":         classRead,
	"GET /v1/sessions":                  classRead,

	patternHistory:                     classScan, // an export in its CSV form
	"GET /v1/accounts/{id}/activities": classScan,
	"GET /v1/accounts/{id}/escrow":     classScan,
	"GET /v1/accounts/{id}/inflows":    classScan,
	"GET /v1/accounts/{id}/outflows":   classScan,
	"GET /v1/accounts/{id}/proof":      classScan,
	"GET /v1/accounts/{id}/summary":    classScan,
	"GET /v1/bonds":                    classScan,
	"GET /v1/custodians":               classScan,
	"GET /v1/certificates/{index}":     classScan,
	"GET /v1/escrows":                  classScan,
	"GET /v1/liquidations":             classScan,
	"GET /v1/liquidations/past":        classScan,
	"GET /v1/offers":                   classScan,
	"GET /v1/outflows":                 classScan,
	"GET /v1/outflows/{id}":            classScan,
	"GET /v1/outflows/{id}/why":        classScan,
	"GET /v1/pools":                    classScan,
	"GET /v1/pools/{id}/history":       classScan,
	"GET /v1/status":                   classScan,
	"GET /v1/treasury":                 classScan,
	"GET /v1/votes":                    classScan,
	"GET /v1/wallets/{wallet}":         classScan,

	"GET /v1/pools/{id}":        classQuote,
	"GET /v1/search":            classQuote,
	"POST /v1/requests/preview": classQuote,
	"POST /v1/requests/render":  classQuote,

	"GET /v1/accounts/{id}/token-balance":   classQuote,
	"GET /v1/accounts/{id}/token-return":    classQuote,
	"GET /v1/accounts/{id}/unlisted-tokens": classScan,

	"GET /v1/solana/balances/{address}": classQuote,
	"GET /v1/solana/blockhash":          classQuote,

	"POST /v1/requests": classSubmit,

	"POST /v1/escrows/signatures": classQuote,
	"POST /v1/escrows/releases":   classQuote,

	"POST /v1/guardians/heartbeats": classQuote,

	"GET /v1/events":               classStream,
	"GET /v1/accounts/{id}/events": classStream,
	"GET /v1/requests/{id}/events": classStream,

	"GET /v1/accounts/{id}/statement": classExport,
	"GET /v1/books":                   classBooks,
	"GET " + logarchive.Path:          logarchive.Class,
	"GET " + pathSegment:              logarchive.Class,
}

// routeTable is a mux that serves each route within the limits of its class.
type routeTable struct {
	mux     *http.ServeMux
	gate    *admission.Gate             // nil for the operator's listeners, which admit nobody else
	classes map[string]*admission.Class // of the registered patterns; nil where none is declared
}

func newRouteTable(gate *admission.Gate) *routeTable {
	return &routeTable{mux: http.NewServeMux(), gate: gate, classes: map[string]*admission.Class{}}
}

func (t *routeTable) ServeHTTP(w http.ResponseWriter, r *http.Request) { t.mux.ServeHTTP(w, r) }

// HandleFunc registers a route with the class that routeClasses declares for it.
func (t *routeTable) HandleFunc(pattern string, h func(http.ResponseWriter, *http.Request)) {
	t.handle(pattern, routeClasses[pattern], http.HandlerFunc(h))
}

func (t *routeTable) handle(pattern string, declared *admission.Class, h http.Handler) {
	t.classes[pattern] = declared
	if t.gate == nil {
		t.mux.Handle(pattern, h)
		return
	}
	t.mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		class := declared
		switch {
		case class == nil: // TestEveryRouteHasAClass fails for it.
			class = classScan
		case pattern == patternHistory && wantsCSV(r.Header.Get("Accept")):
			class = classExport
		}
		t.gate.Serve(class, h, w, r)
	})
}

// Proxies are the reverse proxies that are trusted to report the caller's address.
type Proxies []netip.Prefix

// ParseProxies reads addresses and networks, such as 127.0.0.1 and 10.0.0.0/8.
func ParseProxies(list []string) (Proxies, error) {
	var out Proxies
	for _, text := range list {
		p, err := netip.ParsePrefix(text)
		if a, err2 := netip.ParseAddr(text); err2 == nil {
			a = a.Unmap()
			p, err = netip.PrefixFrom(a, a.BitLen()), nil
		}
		if err != nil {
			return nil, fmt.Errorf("proxy %q: expected an address such as 127.0.0.1, or a network such as 10.0.0.0/8", text)
		}
		out = append(out, p)
	}
	return out, nil
}

// public is the handler that New returns, with the settings that its listener needs.
type public struct {
	http.Handler
	proxies Proxies
	routes  *routeTable
}

// HTTPServer returns a server for a handler of this package, with limits on time, size and the connections of one
// address. The write timeout allows for the longest wait and a slow connection.
func HTTPServer(h http.Handler, log *slog.Logger) *http.Server {
	p, _ := h.(public) // The other handlers have no proxies.
	return &http.Server{
		Handler:           h,
		ReadHeaderTimeout: 5 * time.Second,
		ReadTimeout:       10 * time.Second,
		WriteTimeout:      maxWait + 15*time.Second,
		IdleTimeout:       time.Minute,
		MaxHeaderBytes:    maxHeader,
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelDebug),
		ConnState:         admission.ShareConnections(admission.Proxies(p.proxies)),
	}
}
