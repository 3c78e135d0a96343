package node

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// A profile must not contain function arguments, which may include keys.
func TestProfilesShowNoArguments(t *testing.T) {
	s := httptest.NewServer(profiled(http.NotFoundHandler()))
	t.Cleanup(s.Close)
	for path, want := range map[string]int{
		"/debug/pprof/goroutine?debug=1": 200, "/debug/pprof/heap": 200, "/debug/pprof/profile?seconds=1": 200, "/debug/pprof/": 200,
		"/debug/pprof/goroutine?debug=2": 400, "/debug/pprof/goroutine?debug=02": 400, "/debug/pprof/goroutine?debug=1&debug=2": 200, "/keys": 404,
	} {
		r, err := http.Get(s.URL + path)
		if err != nil {
			t.Fatal(err)
		}
		text := new(strings.Builder)
		if err := r.Write(text); err != nil {
			t.Fatal(err)
		}
		if r.StatusCode != want || strings.Contains(text.String(), "goroutine 1 [") {
			t.Errorf("%s: %d, want %d", path, r.StatusCode, want)
		}
	}
}
