package node

import (
	"net/http"
	"net/http/pprof"
)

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
