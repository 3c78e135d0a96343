package guardian

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"strings"
	"time"

	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/internal/memlimit"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/secret"
)

// Limits of a download. Once one server has sent a trusted and current snapshot, the others have only
// othersWithin, so that one that is slow on purpose delays nothing. An old snapshot does not count,
// because any server can send one at once.
const (
	booksWithin  = 10 * time.Minute
	othersWithin = 10 * time.Second
	maxBooks     = 4 << 30 // bytes
	maxGenesis   = 4 << 20 // bytes of JSON
)

// newest returns the best snapshot on offer that is newer than the guardian's own state.
func (g *Guardian) newest(ctx context.Context) (snapshot, error) {
	height := uint64(0)
	if v := g.latest(); v != nil {
		height = v.Height
	}
	return g.download(ctx, func(s snapshot) bool { return s.state.Height > height })
}

// download reads the snapshots of all servers and returns the best of those that are wanted. Its
// state is nil if there is none. The error is nil if any server sent a certified snapshot.
//
// A trusted snapshot comes before a higher one, because a forger chooses the height.
func (g *Guardian) download(ctx context.Context, wanted func(snapshot) bool) (best snapshot, why error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answered, hurried := false, false
	for a := range g.snapshotAnswers(ctx) {
		if a.err != nil {
			why = errors.Join(why, a.err)
			continue
		}
		answered = true
		trusted := g.trusts(a.snapshot)
		if trusted && g.current(a.state) && !hurried {
			hurried = true
			defer time.AfterFunc(g.wait, cancel).Stop()
		}
		switch {
		case !wanted(a.snapshot):
		case best.state == nil, trusted && !g.trusts(best), trusted == g.trusts(best) && a.state.Height > best.state.Height:
			best = a.snapshot
		}
	}
	if answered {
		why = nil
	}
	return best, why
}

type snapshotAnswer struct {
	snapshot
	server string
	err    error
}

// snapshotAnswers asks all servers at once. The downloads share one memory limit, so a forged snapshot can make the
// others fail. Those that ran out of memory are therefore repeated one at a time.
func (g *Guardian) snapshotAnswers(ctx context.Context) iter.Seq[snapshotAnswer] {
	return func(yield func(snapshotAnswer) bool) {
		answers := make(chan snapshotAnswer, len(g.Nodes))
		for _, server := range g.Nodes {
			go func() { answers <- g.downloadFrom(ctx, server) }()
		}
		var again []string
		for range g.Nodes {
			if a := <-answers; errors.Is(a.err, memlimit.ErrExceeded) && len(g.Nodes) > 1 {
				again = append(again, a.server)
			} else if !yield(a) {
				return
			}
		}
		for _, server := range again {
			if !yield(g.downloadFrom(ctx, server)) {
				return
			}
		}
	}
}

func (g *Guardian) downloadFrom(ctx context.Context, server string) snapshotAnswer {
	ctx, cancel := context.WithTimeout(ctx, booksWithin)
	defer cancel()
	a := snapshotAnswer{server: server}
	a.err = g.get(ctx, server, "/v1/books", maxBooks, func(r io.Reader) (err error) {
		defer bounded.Contain(&err)
		limited := memlimit.NewReader(r)
		defer limited.Release()
		state, cert, err := ledger.ReadCertifiedBooks(limited, g.Genesis)
		if err == nil { // A rejected state must not stay in memory.
			a.snapshot = snapshot{state, cert}
		}
		return err
	})
	return a
}

// downloadGenesis returns the genesis that has the configured hash.
func (g *Guardian) downloadGenesis(ctx context.Context) (genesis ledger.Genesis, why error) {
	read := func(r io.Reader) error {
		var file struct {
			Genesis string `json:"genesis"`
		}
		if err := json.NewDecoder(r).Decode(&file); err != nil {
			return fmt.Errorf("genesis: %w", err)
		}
		genesis = ledger.Genesis{}
		b, err := hex.DecodeString(file.Genesis)
		if err != nil || sha256.Sum256(b) != g.Genesis || bounded.Decode(ledger.Unmarshal, b, &genesis) != nil {
			return fmt.Errorf("the server's genesis does not have the hash %s", g.Genesis)
		}
		return nil
	}
	why = errors.New("no server sent the genesis")
	for _, server := range g.Nodes {
		ctx, cancel := context.WithTimeout(ctx, othersWithin)
		err := g.get(ctx, server, "/v1/genesis", maxGenesis, read)
		cancel()
		if err == nil {
			return genesis, nil
		}
		why = errors.Join(why, err)
	}
	return ledger.Genesis{}, why
}

// get passes at most limit bytes of a server's answer to read. Errors name only the server's host.
func (g *Guardian) get(ctx context.Context, server, path string, limit int64, read func(io.Reader) error) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("%s: %w", secret.Host(server), err)
		}
	}()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimRight(server, "/")+path, nil)
	if err != nil {
		return secret.Hide(err)
	}
	r.Header.Set("Accept-Encoding", "identity") // Otherwise Go expands gzip, by up to a thousand times.
	resp, err := g.http.Do(r)
	if err != nil {
		return secret.Hide(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("HTTP status %d", resp.StatusCode)
	}
	return read(bufio.NewReader(io.LimitReader(resp.Body, limit)))
}
