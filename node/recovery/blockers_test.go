package recovery

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// Listing a whole day of pages can take longer than the check may.
func TestLargeJournalIsNoRefreshBlocker(t *testing.T) {
	var listings atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		switch {
		case r.Method == http.MethodDelete:
			w.WriteHeader(http.StatusNoContent)
		case r.Method == http.MethodPut:
			w.Header().Set("ETag", `"1"`)
		case r.URL.Query().Has("list-type"):
			listings.Add(1)
			page, _ := strconv.Atoi(r.URL.Query().Get("continuation-token"))
			fmt.Fprintf(w, "<ListBucketResult><IsTruncated>%t</IsTruncated><NextContinuationToken>%d</NextContinuationToken>", page < 42, page+1)
			for i := page * 1000; i < (page+1)*1000; i++ {
				fmt.Fprintf(w, "<Contents><Key>page-ab-%012d-%012d-%d-%064d</Key></Contents>", i, i, 2000*i, 0)
			}
			fmt.Fprint(w, "</ListBucketResult>")
		default:
			w.WriteHeader(http.StatusNotFound)
			fmt.Fprint(w, "<Error><Code>NoSuchKey</Code></Error>")
		}
	}))
	defer server.Close()
	login := filepath.Join(t.TempDir(), "login")
	if err := os.WriteFile(login, []byte("aws_access_key_id = testkey\naws_secret_access_key = testsecret\nregion = eu\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c := plantest.Running(t)
	n := &StoppedNode{Keys: workertest.Keystore(c, 0), self: plantest.IDOf(c.Keys[0]), cfg: Config{Genesis: c.State.Genesis, Journal: server.URL + "/bucket", JournalCredentials: login}}
	if blockers := n.refreshBlockers(t.Context()); len(blockers) > 0 || listings.Load() != 1 {
		t.Errorf("payouts are said to stay stopped after %d listing requests: %q", listings.Load(), blockers)
	}
}
