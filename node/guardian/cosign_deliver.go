package guardian

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/secret"
)

const signaturesPath = "/v1/escrows/signatures"

// deliver sends signatures to all servers, because one that accepts them may still drop them. Each look sends
// them again until the replayed state has them. It fails if no server has accepted any.
func (g *Guardian) deliver(ctx context.Context, signed []ledger.Cosign) error {
	var messages []any
	for _, c := range signed {
		messages = append(messages, map[string]any{"account": c.Account, "guardian": c.Guardian, "txid": c.TxID, "signatures": c.Signatures})
	}
	return g.postToAll(ctx, signaturesPath, "signatures", nil, messages...)
}

func (g *Guardian) postToAll(ctx context.Context, path, what string, header http.Header, messages ...any) error {
	if len(messages) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, g.wait)
	defer cancel()
	errs := make([]error, len(g.Nodes))
	var all sync.WaitGroup
	for i, server := range g.Nodes {
		all.Go(func() {
			for n, message := range messages {
				if err := g.post(ctx, server, path, header, message); err == nil {
					errs[i] = nil
				} else if n == 0 {
					errs[i] = fmt.Errorf("%s: %w", secret.Host(server), secret.Hide(err))
				}
			}
		})
	}
	if all.Wait(); slices.Contains(errs, nil) {
		return nil
	}
	return fmt.Errorf("no node has accepted the %s: %w", what, errors.Join(errs...))
}

func (g *Guardian) post(ctx context.Context, server, path string, header http.Header, message any) error {
	body, err := json.Marshal(message)
	if err != nil {
		return err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, strings.TrimRight(server, "/")+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	maps.Copy(r.Header, header)
	r.Header.Set("Content-Type", "application/json")
	client := *g.http // A server must not direct a POST to another host, such as the guardian's own chain nodes.
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	resp, err := client.Do(r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		return fmt.Errorf("HTTP status %d", resp.StatusCode)
	}
	return nil
}
