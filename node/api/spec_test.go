package api_test

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
)

// spec is the part of the served document that constrains responses.
type spec struct {
	Paths map[string]map[string]struct {
		Parameters []struct{ Name, Description string }
		Responses  map[string]struct {
			Content map[string]struct{ Schema jsonSchema }
		}
	}
	Components struct{ Schemas map[string]jsonSchema }
}

type jsonSchema struct {
	Ref                  string `json:"$ref"`
	Type                 any
	Description          string
	Enum                 []any
	Items                *jsonSchema
	OneOf                []jsonSchema
	Properties           map[string]jsonSchema
	AdditionalProperties json.RawMessage
	Required             []string
}

func readSpec(t *testing.T, h http.Handler) *spec {
	t.Helper()
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://localhost/openapi.json", nil))
	d := new(spec)
	if err := json.Unmarshal(w.Body.Bytes(), d); err != nil {
		t.Fatal(err)
	}
	return d
}

// differs describes where a value violates the schema, or returns "".
func (d *spec) differs(s jsonSchema, v any, at string) string {
	if ref, ok := strings.CutPrefix(s.Ref, "#/components/schemas/"); ok {
		return d.differs(d.Components.Schemas[ref], v, at)
	}
	if len(s.OneOf) > 0 {
		fits, bad := 0, ""
		for _, one := range s.OneOf {
			if b := d.differs(one, v, at); b == "" {
				fits++
			} else if bad == "" {
				bad = b
			}
		}
		if fits == 1 {
			return ""
		}
		return fmt.Sprintf("%s fits %d of %d forms (%s)", at, fits, len(s.OneOf), bad)
	}
	kind := map[bool]string{true: "null"}[v == nil]
	switch x := v.(type) {
	case string:
		kind = "string"
	case bool:
		kind = "boolean"
	case float64:
		if kind = "number"; x == float64(int64(x)) {
			kind = "integer"
		}
	case []any:
		kind = "array"
	case map[string]any:
		kind = "object"
	}
	types, _ := s.Type.([]any)
	if one, ok := s.Type.(string); ok {
		types = []any{one}
	}
	if s.Type != nil && !slices.Contains(types, any(kind)) && !(kind == "integer" && slices.Contains(types, any("number"))) {
		return fmt.Sprintf("%s is %s, want %v", at, kind, types)
	}
	if len(s.Enum) > 0 && !slices.Contains(s.Enum, v) {
		return fmt.Sprintf("%s is %q, which is not listed", at, v)
	}
	switch x := v.(type) {
	case []any:
		for i, e := range x {
			if bad := d.differs(*s.Items, e, at+"["+strconv.Itoa(i)+"]"); bad != "" {
				return bad
			}
		}
	case map[string]any:
		for _, name := range s.Required {
			if _, ok := x[name]; !ok {
				return at + " lacks " + name
			}
		}
		for name, e := range x {
			field, known := s.Properties[name]
			if !known && json.Unmarshal(s.AdditionalProperties, &field) != nil { // false, or the schema of the values
				return at + "." + name + " is not in the document"
			}
			if bad := d.differs(field, e, at+"."+name); bad != "" {
				return bad
			}
		}
	}
	return ""
}

// publicSpec is read once, because all clusters have the same routes and schemas.
var publicSpec struct {
	once sync.Once
	spec *spec
}

// documented checks each JSON response of a test against the API document.
func documented(t *testing.T, h http.Handler) http.Handler {
	t.Helper()
	publicSpec.once.Do(func() { publicSpec.spec = readSpec(t, h) })
	d := publicSpec.spec
	routes := http.NewServeMux()
	for path, methods := range d.Paths {
		for method := range methods {
			routes.HandleFunc(strings.ToUpper(method)+" "+path, func(http.ResponseWriter, *http.Request) {})
		}
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		rec := &answerRecorder{ResponseWriter: w, status: http.StatusOK}
		h.ServeHTTP(rec, r)
		kind, _, _ := strings.Cut(w.Header().Get("Content-Type"), ";")
		_, route := routes.Handler(r)
		method, path, ok := strings.Cut(route, " ")
		if !ok || !strings.HasSuffix(kind, "json") {
			return
		}
		what := fmt.Sprintf("%s %s: %d", r.Method, r.URL, rec.status)
		answer, ok := d.Paths[path][strings.ToLower(method)].Responses[strconv.Itoa(rec.status)]
		if !ok {
			t.Errorf("%s is not in the document", what)
			return
		}
		var v any
		if err := json.Unmarshal(rec.body.Bytes(), &v); err != nil {
			t.Errorf("%s: %v", what, err)
		}
		if bad := d.differs(answer.Content[kind].Schema, v, "the answer"); bad != "" {
			t.Errorf("%s: %s", what, bad)
		}
	})
}

type answerRecorder struct {
	http.ResponseWriter
	status int
	body   bytes.Buffer
}

func (r *answerRecorder) WriteHeader(status int) {
	r.status = status
	r.ResponseWriter.WriteHeader(status)
}
func (r *answerRecorder) Unwrap() http.ResponseWriter { return r.ResponseWriter }
func (r *answerRecorder) Write(b []byte) (int, error) {
	if strings.Contains(r.Header().Get("Content-Type"), "json") {
		r.body.Write(b)
	}
	return r.ResponseWriter.Write(b)
}

var documents = flag.String("documents", "", "folder to write the served documents to, for a linter")

// Every enum and unit is where a code generator looks for it.
func TestTheDocumentIsComplete(t *testing.T) {
	c := apitest.NewWithKeys(t)
	for name, h := range map[string]http.Handler{"public": api.New(c, api.Config{}), "operator": api.NewOperator(c, api.Config{}, api.Operator{})} {
		if *documents != "" {
			w := httptest.NewRecorder()
			h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://localhost/openapi.json", nil))
			if err := os.WriteFile(filepath.Join(*documents, name+".json"), w.Body.Bytes(), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		d := readSpec(t, h)
		for _, typ := range slices.Sorted(maps.Keys(d.Components.Schemas)) {
			for field, s := range d.Components.Schemas[typ].Properties {
				if s.Description == "" && s.Ref == "" {
					t.Errorf("%s: %s.%s is not explained", name, typ, field)
				}
				if types, ok := s.Type.([]any); ok && slices.Contains(types, any("array")) {
					t.Errorf("%s: %s.%s may be null, it says", name, typ, field)
				}
			}
		}
		for path, methods := range d.Paths {
			for method, op := range methods {
				for _, p := range op.Parameters {
					if p.Description == "" {
						t.Errorf("%s: %s of %s is not explained", name, p.Name, path)
					}
				}
				for status, a := range op.Responses {
					if len(a.Content) == 0 && status != "204" {
						t.Errorf("%s: %s %s: %s has no body", name, method, path, status)
					}
				}
				for _, status := range []string{"400", "429", "503"} {
					if _, ok := op.Responses[status]; !ok {
						t.Errorf("%s: %s %s lacks %s", name, method, path, status)
					}
				}
			}
		}
	}
}

// The grammar's table of actions is unexported, so the test compares the constants next to it.
func TestTheDocumentListsAllActions(t *testing.T) {
	f, err := parser.ParseFile(token.NewFileSet(), "../../ledger/address/text.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	var want []string
	ast.Inspect(f, func(n ast.Node) bool {
		if v, ok := n.(*ast.ValueSpec); ok && strings.HasPrefix(v.Names[0].Name, "Action") {
			word, err := strconv.Unquote(v.Values[0].(*ast.BasicLit).Value)
			if err != nil {
				t.Fatal(err)
			}
			want = append(want, word)
		}
		return true
	})
	c := apitest.NewWithKeys(t)
	var got []string
	for _, v := range readSpec(t, api.New(c, api.Config{})).Components.Schemas["RenderRequest"].Properties["action"].Enum {
		got = append(got, v.(string))
	}
	if slices.Sort(got); len(want) < 15 || !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		t.Errorf("the document has %q, the grammar %q", got, want)
	}
}

// /v1/cluster lists the accepted signature schemes, and reflects votes.
func TestTheClusterSaysWhichSchemesItTakes(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	for _, on := range []bool{false, true} {
		w.EIP712(on)
		cl, err := w.client.Cluster(w.ctx)
		if err != nil {
			t.Fatal(err)
		}
		want := []string{address.SchemeBIP322, address.SchemeBIP137, address.SchemeEIP191}
		if on {
			want = append(want, address.SchemeEIP712)
		}
		if !slices.Equal(cl.Schemes, want) {
			t.Errorf("%q, want %q", cl.Schemes, want)
		}
	}
}
