package solana

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	"github.com/gagliardetto/solana-go"

	"github.com/coffer-network/coffer/chains/chaintest"
)

// upgraded is a chain whose transactions can have a form that solana-go does not know. Its proxy answers for them
// as Agave does.
type upgraded struct {
	*contract
	forms sync.Map // from a slot to the form of its transactions
}

type form int

const (
	version2   form = iota // It is refused unless the request allows that version.
	otherBytes             // The version is known, but the bytes have a new field.
)

func newUpgraded(t *testing.T) *upgraded {
	u := &upgraded{contract: &contract{world: open(t)}}
	node := u.cfg.URL
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		request, _ := io.ReadAll(r.Body)
		asJSON := bytes.Contains(request, []byte(`"encoding":"json"`))
		plain := bytes.Replace(request, []byte(`"encoding":"json","maxSupportedTransactionVersion":255`), []byte(`"encoding":"base64","maxSupportedTransactionVersion":1`), 1)
		response, err := http.Post(node, "application/json", bytes.NewReader(plain))
		if err != nil {
			t.Error(err)
			return
		}
		defer func() { _ = response.Body.Close() }()
		body, _ := io.ReadAll(response.Body)
		var answer struct {
			Result struct {
				Slot        uint64
				Meta        json.RawMessage
				Transaction [1][]byte
			}
		}
		_ = json.Unmarshal(body, &answer) // Only the result of getTransaction has these fields.
		result := answer.Result
		var tx any = []any{append([]byte{0x81, 0xff}, result.Transaction[0]...), "base64"}
		switch f, ok := u.forms.Load(result.Slot); {
		case !ok || result.Meta == nil:
			w.WriteHeader(response.StatusCode)
			_, _ = w.Write(body)
			return
		case asJSON:
			decoded, err := solana.TransactionFromBytes(result.Transaction[0])
			if err != nil {
				t.Error(err)
				return
			}
			tx = map[string]any{"signatures": decoded.Signatures, "message": map[string]any{"accountKeys": decoded.Message.AccountKeys, "calls": []int{1}}}
		case f == version2:
			_, _ = fmt.Fprintf(w, `{"error":{"code":%d,"message":"Transaction version (2) is not supported"}}`, codeNewVersion)
			return
		}
		_ = json.NewEncoder(w).Encode(map[string]any{"result": map[string]any{"slot": result.Slot, "meta": result.Meta, "transaction": tx}})
	}))
	t.Cleanup(server.Close)
	u.cfg.URL = server.URL
	return u
}

// in gives a form to the transactions that are sent and mined during do.
func (u *upgraded) in(f form, do func()) {
	var first, last uint64
	u.ask(&first, "getSlot")
	do()
	for u.ask(&last, "getSlot"); first < last; first++ {
		u.forms.Store(first+1, f)
	}
}

// Disguise implements chaintest.Disguising.
func (u *upgraded) Disguise(_ *testing.T, do func()) { u.in(version2, do) }

// Novelties implements chaintest.Novel.
func (u *upgraded) Novelties() map[string]func(*testing.T, chaintest.Batch, string) {
	mention := func(f form) func(*testing.T, chaintest.Batch, string) {
		return func(_ *testing.T, b chaintest.Batch, deposit string) {
			u.in(f, func() { u.mention(1, signerOf(u.hot).Address, deposit, u.markerOf(b.Anchor.Attempts[0].Numbered)) })
			u.give(deposit, sol) // The follower reads a history only when the balance has changed.
		}
	}
	return map[string]func(*testing.T, chaintest.Batch, string){"Version2": mention(version2), "OtherBytes": mention(otherBytes)}
}

func TestNovelties(t *testing.T) { chaintest.RunNovelties(t, newUpgraded(t)) }
