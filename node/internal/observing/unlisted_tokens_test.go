package observing

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
)

func unlistedTransfer(to string, n int) chains.Ignored {
	return chains.Ignored{TxID: fmt.Sprint("tx", n), Address: to, Reason: fmt.Sprint(chains.UnlistedToken, "0x", n)}
}

func TestUnlistedTokensOutlastTheFollowerAndARestart(t *testing.T) {
	file, c := filepath.Join(t.TempDir(), straysFile), apitest.NewWithKeys(t)
	start := func() *Observer {
		o := NewObserver(workertest.At(c.View()), "", nil)
		if err := o.strays.open(file); err != nil {
			t.Fatal(err)
		}
		return o
	}
	before, transfer := start(), unlistedTransfer("alice", 1)
	before.strays.note(ledger.Ethereum, []chains.Ignored{transfer, {TxID: "tx2", Address: "alice", Reason: "a passing failure"}}, time.Now())
	before.noteChain(ledger.Ethereum, 1, chains.Observations{}, nil) // the follower has forgotten the block
	want := before.SightingsOf("tx1")
	if err := before.strays.save(); err != nil || len(want) != 1 || want[0].Token != "0x1" {
		t.Fatalf("%+v, %v", want, err)
	}
	after := start()
	after.strays.note(ledger.Ethereum, []chains.Ignored{transfer}, time.Now().Add(time.Hour)) // it reads the block again
	if got := after.strays.at(map[string]bool{"eth/alice": true}); !reflect.DeepEqual(got, want) {
		t.Errorf("after the restart: %+v, want %+v", got, want)
	}
}

func TestSpamDoesNotDisplaceAnUnlistedToken(t *testing.T) {
	var r strays
	now := time.Now()
	r.note("eth", []chains.Ignored{unlistedTransfer("alice", 0), unlistedTransfer("bob", -1)}, now)
	for n := 1; n < maxStrays+2_000; n++ {
		to := "alice"
		if n > 1_000 {
			to = fmt.Sprint("spammer", n%500)
		}
		r.note("eth", []chains.Ignored{unlistedTransfer(to, n)}, now.Add(time.Duration(n)*time.Second))
	}
	total := 0
	for _, list := range r.byAddress {
		total += len(list)
	}
	if alice := len(r.byAddress["eth/alice"]); total != maxStrays || alice > maxStraysPerAddress {
		t.Errorf("%d entries, %d of one address", total, alice)
	}
	for _, txid := range []string{"tx0", "tx-1", "tx1000"} {
		if len(r.of(txid)) != 1 {
			t.Errorf("%s was displaced", txid)
		}
	}
}

func TestADamagedRecordOfUnlistedTokensIsKept(t *testing.T) {
	file := filepath.Join(t.TempDir(), straysFile)
	if err := os.WriteFile(file, []byte("[{"), 0o600); err != nil {
		t.Fatal(err)
	}
	var r strays
	if err := r.open(file); err == nil {
		t.Error("the damage is not reported")
	}
	if b, err := os.ReadFile(file + ".damaged"); err != nil || string(b) != "[{" {
		t.Errorf("%q, %v", b, err)
	}
}
