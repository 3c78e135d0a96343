package solana

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/gagliardetto/solana-go"
)

// Since 4.0, Agave answers -32020 if it does not know the signature in "before". That is a
// replica that lags or has pruned, and says nothing about the size of a page.
func TestUnknownBeforeIsNoPageLimit(t *testing.T) {
	lagging, limits := 4, []int(nil)
	s := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		var call struct{ Params []json.RawMessage }
		var page struct {
			Before string
			Limit  int
		}
		_ = json.NewDecoder(r.Body).Decode(&call)
		_ = json.Unmarshal(call.Params[1], &page)
		switch limits = append(limits, page.Limit); {
		case page.Before == "":
			fmt.Fprintf(out, `{"result":[{"signature":%q,"slot":101,"err":null}]}`, solana.Signature{1})
		case lagging > 0:
			lagging--
			fmt.Fprintf(out, `{"error":{"code":-32020,"message":"Transaction %s not found"}}`, page.Before)
		default:
			fmt.Fprint(out, `{"result":[]}`)
		}
	}))
	defer s.Close()
	cfg := config
	cfg.URL = s.URL
	c, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	_, _ = c.node.history(t.Context(), solana.PublicKey{1}, "", 0, 100)
	lagging, limits = 0, nil
	if _, err := c.node.history(t.Context(), solana.PublicKey{2}, "", 0, 100); err != nil || limits[0] != historyAtOnce {
		t.Errorf("another address is now read in pages of %d, want %d: %v", limits[0], historyAtOnce, err)
	}
}
