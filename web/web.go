// Package web embeds the built web app from the directory dist and serves it over HTTP.
//
// Its Content Security Policy lets the app load files only from its own origin, and connect only to
// that origin and to the nodes and the notifier in [Start]. The package does not depend on the API.
// The caller passes the nodes' URLs to [Routes] and mounts the handlers that it returns.
package web

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"
)

//go:embed dist
var built embed.FS

// Built returns the files of the built app, with index.html at the root.
func Built() fs.FS {
	dist, err := fs.Sub(built, "dist")
	if err != nil {
		panic(err) // The name is a valid constant.
	}
	return dist
}

// Start is the configuration that the app loads first.
type Start struct {
	// Nodes are the URLs of the nodes that the app uses. It fails over between them.
	Nodes []string `json:"nodes"`
	// Pin is the cluster identity against which the app checks the nodes. A node that serves the app gives
	// none, because it would only vouch for itself.
	Pin any `json:"pin,omitempty"`
	// Notifier is the base URL of a hosted notifier, to which borrowers can subscribe. It is optional.
	Notifier string `json:"notifier,omitempty"`
}

// types maps the extensions of all built files to content types. The system's table is not used, because with
// nosniff a browser rejects a script that has the wrong type.
var types = map[string]string{
	".html": "text/html; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".css": "text/css; charset=utf-8",
	".json": "application/json", ".svg": "image/svg+xml", ".png": "image/png", ".txt": "text/plain; charset=utf-8",
}

// Routes returns the app's handlers by mux pattern: the index at the root, and all other files below /_/.
// Other paths are left to the mux's owner.
func Routes(files fs.FS, start Start) (map[string]http.Handler, error) {
	policy, err := policyFor(start)
	if err != nil {
		return nil, err
	}
	if start.Nodes == nil {
		start.Nodes = []string{}
	}
	start.Notifier = strings.TrimRight(start.Notifier, "/")
	first, err := json.Marshal(start)
	if err != nil {
		return nil, fmt.Errorf("encode the app's start.json: %w", err)
	}
	routes := map[string]http.Handler{"GET /_/start.json": page("start.json", first, policy)}
	return routes, fs.WalkDir(files, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || claimFiles[name] != "" {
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

// claimFiles are the files of the claim page with their mux patterns. Only guardians serve them.
var claimFiles = map[string]string{"claim.html": "GET /{$}", "claim.js": "GET /claim.js", "claim.css": "GET /claim.css"}

// ClaimRoutes returns the handlers of a guardian's claim page by mux pattern. The page connects only to
// its own origin, with relative URLs, so a reverse proxy can serve it below any path.
func ClaimRoutes() map[string]http.Handler {
	policy, _ := policyFor(Start{}) // Only a URL can be invalid.
	routes := map[string]http.Handler{}
	for name, pattern := range claimFiles {
		body, _ := fs.ReadFile(Built(), name) // A test checks that the build has the file.
		routes[pattern] = page(name, body, policy)
	}
	return routes
}

// policyFor returns the Content Security Policy of a page that connects to the nodes and the notifier.
func policyFor(start Start) (string, error) {
	if err := CheckNotifier(start.Notifier); err != nil {
		return "", err
	}
	nodes := start.Nodes
	if start.Notifier != "" {
		nodes = append(slices.Clone(nodes), start.Notifier)
	}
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

// Origin returns the origin of a node's URL for a Content Security Policy. It rejects IPv6 addresses, which a
// policy cannot express, and characters that could inject a directive.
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

// CheckNotifier checks the base URL of a hosted notifier, which may be empty. Subscribers send their email
// addresses there, so plain HTTP is allowed only on loopback.
func CheckNotifier(base string) error {
	if base == "" {
		return nil
	}
	u, err := url.Parse(base)
	if err == nil {
		_, err = Origin(base)
	}
	if err != nil || u.Scheme == "http" && u.Hostname() != "localhost" && !net.ParseIP(u.Hostname()).IsLoopback() {
		return errors.New("notifier must be an https URL, or an http URL on loopback, with a host name or IPv4 address and no password or query")
	}
	return nil
}

// page serves one file with an ETag, so that a browser with a current copy does not download it again.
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
		h.Set("Cache-Control", "no-cache")                              // File names have no hash, so each load revalidates.
		h.Set("ETag", tag)
		http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(body))
	})
}
