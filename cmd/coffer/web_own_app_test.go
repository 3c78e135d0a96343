package main

import (
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"

	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/web"
)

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
