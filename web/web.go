// Package web embeds the built web app from the directory dist and serves it over HTTP.
//
// Its Content Security Policy lets the app load files only from its own origin, and connect only to
// that origin and to the nodes listed in [Start]. The package does not depend on the API. The
// caller passes the nodes' URLs to [Routes] and mounts the handlers that it returns.
package web

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"
)

//go:embed dist
var built embed.FS

// Built are the files of the app, index.html first of all.
func Built() fs.FS {
	dist, err := fs.Sub(built, "dist")
	if err != nil {
		panic(err) // the name is valid
	}
	return dist
}

// Start is what the app reads first.
type Start struct {
	// Nodes are the nodes to talk to, and to go on at when one is silent.
	Nodes []string `json:"nodes"`
	// Pin is what the app holds them to. Who serves a page at a node has none to give:
	// the node would vouch for itself.
	Pin any `json:"pin,omitempty"`
}

// types are those of all files that a build writes. Not the system's table: with nosniff a
// script of another type is none.
var types = map[string]string{
	".html": "text/html; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".css": "text/css; charset=utf-8",
	".json": "application/json", ".svg": "image/svg+xml", ".png": "image/png", ".txt": "text/plain; charset=utf-8",
}

// Routes are the patterns under which a mux serves the app: its index at the root, all
// else below /_/. What is not there stays its owner's to answer.
func Routes(files fs.FS, start Start) (map[string]http.Handler, error) {
	policy, err := policyFor(start.Nodes)
	if err != nil {
		return nil, err
	}
	if start.Nodes == nil {
		start.Nodes = []string{}
	}
	first, err := json.Marshal(start)
	if err != nil {
		return nil, fmt.Errorf("encode the app's start.json: %w", err)
	}
	routes := map[string]http.Handler{"GET /_/start.json": page("start.json", first, policy)}
	return routes, fs.WalkDir(files, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		body, err := fs.ReadFile(files, name)
		if err != nil {
			return err
		}
		if types[path.Ext(name)] == "" {
			return fmt.Errorf("the app's file %s has no known content type", name)
		}
		at := "GET /_/" + name
		if name == "index.html" {
			at = "GET /{$}"
		}
		routes[at] = page(name, body, policy)
		return nil
	})
}

// policyFor is the content policy of a page that talks to these nodes.
func policyFor(nodes []string) (string, error) {
	connect := "'self'"
	for _, node := range nodes {
		origin, err := Origin(node)
		if err != nil {
			return "", err
		}
		connect += " " + origin
	}
	return "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src " + connect +
		"; base-uri 'none'; form-action 'none'; frame-ancestors 'none'", nil
}

// Origin is that of a node's address, as a content policy can name it: an IPv6 address it
// cannot, and whatever else ended a directive would add one.
func Origin(node string) (string, error) {
	u, err := url.Parse(node)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.User != nil || u.RawQuery != "" || u.Fragment != "" || u.Hostname() == "" {
		return "", fmt.Errorf("node address must be https://host or http://host:port, without a password or query")
	}
	if strings.Trim(strings.ToLower(u.Hostname()), "abcdefghijklmnopqrstuvwxyz0123456789.-") != "" {
		return "", fmt.Errorf("node address %s://%s must use a host name or an IPv4 address, because a Content Security Policy allows no other form", u.Scheme, u.Host)
	}
	return u.Scheme + "://" + u.Host, nil
}

// page serves one file, and nothing of it again while the browser's copy is this one.
func page(name string, body []byte, policy string) http.Handler {
	sum := sha256.Sum256(body)
	tag := `"` + hex.EncodeToString(sum[:16]) + `"`
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Type", types[path.Ext(name)])
		h.Set("Content-Security-Policy", policy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cross-Origin-Opener-Policy", "same-origin-allow-popups") // Internet Identity answers through window.opener.
		h.Set("Cache-Control", "no-cache")                              // names carry no hash: each load asks by the tag
		h.Set("ETag", tag)
		http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(body))
	})
}
