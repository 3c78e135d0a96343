package api_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/apitest"
)

func TestASegmentIsServedWithTheHeadBeforeIt(t *testing.T) {
	w, random := serve(t, apitest.NewWithKeys(t)), rand.New(rand.NewPCG(0, 0))
	account := w.borrower()
	for range 2 {
		w.transfer(random, account)
		w.Mine("btc", 2000)
		w.Wait(26 * time.Hour)
	}
	steps := w.Archived()
	if len(steps) < 2 {
		t.Fatalf("only %d segments", len(steps))
	}
	node := callerAt(t, w.Cluster, w.View(), nil, archiveOf(w))
	for _, step := range steps {
		want := slices.Concat(step.Before.Archive.Hash[:], ledger.Marshal(step.Segment))
		if got := node.call(fmt.Sprint("/v1/archive/", step.Segment.Number)); got.Code != http.StatusOK || !bytes.Equal(got.Body.Bytes(), want) {
			t.Errorf("segment %d: status %d with %d bytes", step.Segment.Number, got.Code, got.Body.Len())
		}
	}
	if status, body := node.get(fmt.Sprint("/v1/archive/", len(steps)+1)); status != http.StatusNotFound {
		t.Errorf("a future segment: %d %v", status, body)
	}
	if status, body := callerAt(t, w.Cluster, w.View(), nil, nil).get("/v1/archive/1"); status != http.StatusNotFound {
		t.Errorf("without an archive: %d %v", status, body)
	}
}
