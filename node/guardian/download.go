package guardian

import (
	"bufio"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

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
	ctx, cancel := context.WithTimeout(ctx, booksWithin)
	defer cancel()
	type answer struct {
		snapshot
		err error
	}
	answers := make(chan answer)
	for _, server := range g.Nodes {
		go func() {
			var a answer
			a.err = g.get(ctx, server, "/v1/books", maxBooks, func(r io.Reader) (err error) {
				a.state, a.cert, err = ledger.ReadCertifiedBooks(r, g.Genesis)
				return err
			})
			answers <- a
		}()
	}
	answered, hurried := false, false
	for range g.Nodes {
		a := <-answers
		if a.err != nil {
			why = errors.Join(why, a.err)
			continue
		}
		answered = true
		trusted := g.trusts(a.snapshot)
		if (trusted || g.takesUnchecked()) && g.current(a.state) && !hurried {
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
		if err != nil || ledger.Unmarshal(b, &genesis) != nil || genesis.Hash() != g.Genesis {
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
