package logarchive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/coffer-network/coffer/node/internal/admission"
	"github.com/coffer-network/coffer/node/secret"
)

const (
	// Path is the route of the log, on nodes and on guardians.
	Path = "/v1/log"
	// NextHeader accompanies status 410 and gives the height at which the archive continues.
	NextHeader = "Coffer-Log-Next"

	// fetchTimeout lets a full page of 4 MiB pass through a link of 300 kbit/s.
	fetchTimeout = 2 * time.Minute
)

// Class limits the calls of the route. Each call holds one page in memory. Nothing limits the rate
// beyond the caller's share of the processors, so a guardian can catch up page after page.
var Class = &admission.Class{
	Name: "log downloads", PerCaller: 2, Total: 8, Queues: true, Lasts: fetchTimeout, WriteWait: 30 * time.Second,
}

var (
	// ErrNoLog means that the server has no archive, because its cluster has named no guardians.
	ErrNoLog = errors.New("the server keeps no log archive")
	// ErrBusy means that the server is at one of its limits, and that a later call may succeed.
	ErrBusy = errors.New("the server is too busy to serve the log")
)

// ServeHTTP answers GET /v1/log?from=HEIGHT. The caller applies Class.
func (s *Store) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	from, err := strconv.ParseUint(r.URL.Query().Get("from"), 10, 64)
	if err != nil || from == 0 {
		http.Error(w, "from must be a log height of at least 1", http.StatusBadRequest)
		return
	}
	w.Header().Set("Cache-Control", "no-store")
	page, err := s.ReadEncoded(from)
	var pruned *PrunedError
	switch {
	case errors.Is(err, ErrNothingNew):
		w.WriteHeader(http.StatusNoContent)
	case errors.As(err, &pruned):
		w.Header().Set(NextHeader, strconv.FormatUint(pruned.Next, 10))
		http.Error(w, pruned.Error(), http.StatusGone)
	case err != nil: // The cause names local paths.
		http.Error(w, "the log archive cannot be read", http.StatusInternalServerError)
	default:
		w.Header().Set("Content-Type", "application/octet-stream")
		_, _ = w.Write(page) // A reader that has left needs no answer.
	}
}

// ReadEncoded is Read followed by Encode.
func (s *Store) ReadEncoded(from uint64) ([]byte, error) {
	p, err := s.Read(from)
	if err != nil {
		return nil, err
	}
	return p.Encode()
}

// Fetch downloads the page that begins at from, within bounds on memory and time. The server is
// the base URL of a node or a guardian, and no error contains it. The caller must verify the page.
//
// The errors ErrNothingNew, ErrNoLog, ErrBusy and *PrunedError are the server's unproven claims.
func Fetch(ctx context.Context, client *http.Client, server string, from uint64) (Page, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	url := fmt.Sprintf("%s%s?from=%d", strings.TrimRight(server, "/"), Path, from)
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return Page{}, secret.Hide(err)
	}
	req.Header.Set("Accept-Encoding", "identity") // A page is already compressed.
	// A hostile server must not direct the reader to other hosts, such as its own chain nodes.
	direct := *client
	direct.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	resp, err := direct.Do(req)
	if err != nil {
		return Page{}, secret.Hide(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return Page{}, statusError(resp)
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, MaxPageBytes+1))
	if err != nil {
		return Page{}, secret.Hide(err)
	}
	if len(body) > MaxPageBytes {
		return Page{}, errTooLarge
	}
	p, err := Decode(body)
	if err == nil && p.First() != from {
		return Page{}, fmt.Errorf("the page begins at height %d, expected %d", p.First(), from)
	}
	return p, err
}

func statusError(resp *http.Response) error {
	switch resp.StatusCode {
	case http.StatusNoContent:
		return ErrNothingNew
	case http.StatusNotFound:
		return ErrNoLog
	case http.StatusGone:
		next, _ := strconv.ParseUint(resp.Header.Get(NextHeader), 10, 64) // It is only a hint.
		return &PrunedError{Next: next}
	case http.StatusTooManyRequests, http.StatusServiceUnavailable:
		return ErrBusy
	}
	return fmt.Errorf("HTTP status %d", resp.StatusCode)
}
