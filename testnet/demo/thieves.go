package demo

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/big"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/guardian"
	"github.com/coffer-network/coffer/testnet/internal/thief"
)

// conspiracy holds the secrets that m operators obtain by combining their data directories.
type conspiracy struct {
	*thief.Thieves
	operators  []thief.Operator
	passphrase []byte
}

// conspire kills the first m nodes and reconstructs the keys from their keystores.
func (d *demo) conspire() (conspiracy, error) { return d.conspireWith(d.M) }

// conspireWith is conspire for any number of nodes.
func (d *demo) conspireWith(nodes int) (c conspiracy, err error) {
	if c.passphrase, err = os.ReadFile(d.PassphraseFile()); err != nil {
		return c, err
	}
	c.passphrase = bytes.TrimSpace(c.passphrase)
	members := d.Genesis.Epoch.Members
	for i, np := range d.Nodes[:nodes] {
		np.Proc().Kill()
		<-np.Proc().Done()
		seat := slices.IndexFunc(members, func(m ledger.Member) bool { return m.Name == np.Name })
		c.operators = append(c.operators, thief.Operator{Member: members[seat].ID, Dir: d.NodeDir(i)})
	}
	c.Thieves, err = thief.Conspire(c.operators, c.passphrase)
	return c, err
}

// snapshot waits for a certified snapshot that includes everything that has happened so far.
func (d *demo) snapshot(ctx context.Context) (s *ledger.State, err error) {
	now, err := d.follower.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	for {
		if s, err = guardian.Books(ctx, d.follower.URL(), d.Genesis.Hash()); err == nil && s.Height >= now.LogIndex {
			return s, nil
		}
		select {
		case <-ctx.Done():
			return nil, errors.Join(fmt.Errorf("wait for a snapshot: %w", ctx.Err()), err)
		case <-time.After(2 * time.Second): // The route has a rate limit.
		}
	}
}

// dollars returns what base units of an asset are worth at a snapshot's price.
func dollars(s *ledger.State, asset string, units fixed.Int) float64 {
	a, _ := s.Asset(asset)
	price, _ := s.Prices.Get(asset)
	product, _ := new(big.Rat).SetString(fmt.Sprintf("%se-%d", units, a.Decimals))
	each, _ := new(big.Rat).SetString(fmt.Sprintf("%se-8", price.Low))
	value, _ := product.Mul(product, each).Float64()
	return value
}

// forgedNode stands in for a thief's node. It claims to have no log, and serves a forged snapshot.
type forgedNode struct {
	http.Server
	downloads atomic.Int64
}

func serveForged(url string, snapshot []byte) (*forgedNode, error) {
	l, err := net.Listen("tcp", strings.TrimPrefix(url, "http://"))
	if err != nil {
		return nil, err
	}
	n, routes := &forgedNode{}, http.NewServeMux()
	routes.HandleFunc("GET /v1/log", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusGone) })
	routes.HandleFunc("GET /v1/books", func(w http.ResponseWriter, _ *http.Request) {
		n.downloads.Add(1)
		_, _ = w.Write(snapshot) // The reader may stop early.
	})
	n.Handler, n.ReadHeaderTimeout = routes, 10*time.Second
	go func() { _ = n.Serve(l) }() // It ends with Close.
	return n, nil
}
