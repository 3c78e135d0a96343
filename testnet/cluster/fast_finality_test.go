package cluster

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/big"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ethereum/go-ethereum/ethclient"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/coffer-network/coffer/testnet/host"
)

// fastFinality deposits ether on a network at which no two members ever see the same finalized height.
func fastFinality(t *testing.T, _ func()) {
	const members = 4
	ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
	defer cancel()
	dir := filepath.Join(t.TempDir(), "net")
	defer interrupt(t, up(t, ctx, binary, dir, "--chains", "btc,eth,arbitrum"), dir)
	n := newRollupNet(t, ctx, dir)
	for i := range members {
		home := filepath.Join(dir, host.NodeName(i))
		file := filepath.Join(home, "node.toml")
		config := readFile(t, file)
		url := regexp.MustCompile(`name = 'arbitrum'\nurl = '(.*)'`).FindStringSubmatch(config)[1]
		writeFile(t, file, strings.Replace(config, url, pollsOutOfStep(t, url, uint64(i), members), 1))
		n.run(nil, "node", "reload", "--dir", home)
	}
	var account struct{ ID string }
	n.run(nil, "wallet", "new")
	n.run(&account, "account", "open")
	n.deposit(account.ID, "eth.arbitrum", "eth.arbitrum", "1")
	n.assertNothingHalted()
}

// pollsOutOfStep returns an endpoint whose finalized height always leaves one remainder when it is divided by n.
func pollsOutOfStep(t *testing.T, url string, remainder, n uint64) string {
	chain := orFail(ethclient.Dial(url))(t)
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if tag := []byte(`"finalized"`); bytes.Contains(body, tag) {
			final, err := chain.HeaderByNumber(r.Context(), big.NewInt(int64(rpc.FinalizedBlockNumber)))
			if err != nil || final.Number.Uint64() < n {
				http.Error(w, "nothing is final", http.StatusBadGateway)
				return
			}
			height := final.Number.Uint64()
			body = bytes.ReplaceAll(body, tag, fmt.Appendf(nil, `"%#x"`, height-(height-remainder)%n))
		}
		answer, err := http.Post(url, "application/json", bytes.NewReader(body))
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
			return
		}
		defer func() { _ = answer.Body.Close() }()
		w.WriteHeader(answer.StatusCode)
		_, _ = io.Copy(w, answer.Body)
	}))
	t.Cleanup(front.Close)
	return front.URL
}
