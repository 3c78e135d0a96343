package api_test

import (
	"io"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
)

// The page lists every term that a request needs, and names only routes that exist.
func TestThePageForProgramsIsTrue(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	a, err := http.Get(w.url + "/llms.txt")
	if err != nil {
		t.Fatal(err)
	}
	defer a.Body.Close()
	b, err := io.ReadAll(a.Body)
	if page := string(b); err != nil || a.StatusCode != http.StatusOK || a.Header.Get("Content-Type") != "text/plain; charset=utf-8" {
		t.Fatalf("%s, %s, %v", a.Status, a.Header.Get("Content-Type"), err)
	} else if lines := strings.Count(page, "\n"); lines > 80 {
		t.Errorf("%d lines are more than a page", lines)
	}
	d := readSpec(t, api.New(apitest.New(t), api.Config{}))
	words := regexp.MustCompile(`[^\s:;,.()"]+( [a-z]+)*`).FindAllString(string(b), -1)
	for _, s := range d.Components.Schemas["RenderRequest"].Properties["action"].Enum {
		if !slices.Contains(words, s.(string)) {
			t.Errorf("action %q is missing", s)
		}
	}
	for _, s := range address.Schemes() {
		if !slices.Contains(words, s) {
			t.Errorf("scheme %q is missing", s)
		}
	}
	calls := regexp.MustCompile(`(GET|POST) (/v1/[a-z/-]*)(\{[a-z]+\})?`).FindAllStringSubmatch(string(b), -1)
	if len(calls) < 5 {
		t.Errorf("%d calls", len(calls))
	}
	for _, c := range calls {
		path := c[2]
		if c[3] != "" {
			path += "{id}"
		}
		if _, ok := d.Paths[path][strings.ToLower(c[1])]; !ok {
			t.Errorf("there is no %s", c[0])
		}
	}
}

// Computing health needs it, also for assets that were listed after the genesis.
func TestAssetsSayWhichAreDollarCoins(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	listed, err := w.client.Assets(w.ctx)
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]bool{}
	for _, a := range listed {
		got[a.ID] = a.Stable
	}
	if want := map[string]bool{"btc": false, "eth": false, "usdt.eth": true}; !maps.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}
