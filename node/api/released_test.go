package api_test

import (
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"strconv"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/released"
)

// The HTTP API stays compatible with every release. The OpenAPI documents lack the codes, the history's columns and
// most values that programs compare, so these are taken from the source.
func TestReleased(t *testing.T) {
	if testing.Short() {
		t.Skip("compares tables, a minute under the race detector")
	}
	c := apitest.NewWithKeys(t)
	for name, h := range map[string]http.Handler{
		"public":   api.New(c, api.Config{}),
		"operator": api.NewOperator(c, api.Config{}, api.Operator{Metrics: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}),
		"control":  api.NewControl(c.Member(0), api.Config{}),
	} {
		f := released.Facts{}
		for _, path := range []string{"/openapi.json", "/openapi.yaml", "/openapi-3.0.json", "/openapi-3.0.yaml", "/metrics"} {
			r, w := httptest.NewRequest(http.MethodGet, "http://localhost"+path, nil), httptest.NewRecorder()
			h.ServeHTTP(w, r)
			if w.Code != http.StatusOK {
				continue
			}
			f.Add("GET "+path, "answer 200")
			if path == "/openapi.json" {
				if err := f.OpenAPI(w.Body.Bytes()); err != nil {
					t.Fatal(err)
				}
			}
		}
		if name == "public" {
			for _, code := range api.AllCodes() {
				f.Add("codes", string(code), "status "+strconv.Itoa(api.StatusOf(string(code))))
			}
			for i, column := range client.HistoryColumns {
				f.Add("history as CSV", "column "+column, "number "+strconv.Itoa(i+1))
			}
			vocabulary(t, f)
		}
		released.Check(t, "http."+name, f)
	}
}

// vocabulary records the values that programs compare and that the API documents do not list.
func vocabulary(t *testing.T, f released.Facts) {
	t.Helper()
	note := func(subject string, words []string) {
		if len(words) == 0 {
			t.Errorf("%s: no words were found", subject)
		}
		for _, w := range words {
			f.Add(subject, w)
		}
	}
	note("name of an event", eventNames(t))
	own := released.Load(t, "node/api")
	for subject, field := range map[string]string{
		"state of an inflow": "Inflow.State", "status of an inflow": "Inflow.Status", "status of an outflow": "Outflow.Status",
		"status of a loan": "Loan.Status", "what an outflow waits for": "Waiting.What",
	} {
		words, err := own.Words("node/api/client", field)
		if err != nil {
			t.Error(err)
		}
		note(subject, words)
	}
	note("state of an outflow", names[ledger.OutflowState]())
	note("kind of an outflow", names[ledger.OutflowKind]())
	note("kind of an attempt", names[ledger.AttemptKind]())
}

// eventNames lists the events of package ledger and of each subject that has a part of the state.
func eventNames(t *testing.T) (all []string) {
	t.Helper()
	parts, err := fs.Glob(os.DirFS("../.."), "ledger/internal/*/state.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range append(parts, "ledger/state.go") {
		words, err := released.Load(t, path.Dir(file)).Words("ledger/internal/core", "Event.Name")
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, words...)
	}
	return all
}

// names returns the names of an enumeration that starts at 1 and whose String method panics past its end.
func names[T interface {
	~uint8
	fmt.Stringer
}]() (out []string) {
	defer func() { _ = recover() }()
	for i := T(1); ; i++ {
		out = append(out, i.String())
	}
}
