package ledgertest

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/coffer-network/coffer/ledger"
)

var (
	InitialVersion = flag.Uint64("rules", ledger.NewestRules, "rules version with which the clusters of tests begin")
	tapes          = flag.String("tapes", "", "folder for what each cluster of a test is told; package ledger/recorded makes logs of it")
)

// tape holds the log entries of a cluster and its copies. It is a tree, because tests continue from one state in
// several ways.
type tape struct {
	Name    string         `cbor:"1,keyasint"`
	Genesis ledger.Genesis `cbor:"2,keyasint"`
	Told    []taping       `cbor:"3,keyasint"`
}

// taping is a log entry with the heads before and after it.
type taping struct {
	Before  ledger.Hash `cbor:"1,keyasint"`
	Command []byte      `cbor:"2,keyasint"`
	After   ledger.Hash `cbor:"3,keyasint"`
}

// newTape returns a tape that is written when the test ends, or nil without -tapes.
func newTape(t testing.TB, g ledger.Genesis) *tape {
	if *tapes == "" {
		return nil
	}
	p := &tape{Name: t.Name(), Genesis: g}
	t.Cleanup(func() {
		b := ledger.Marshal(p)
		if err := os.WriteFile(filepath.Join(*tapes, fmt.Sprintf("%x.cbor", sha256.Sum256(b))), b, 0o644); err != nil {
			t.Error(err)
		}
	})
	return p
}

func (p *tape) add(before ledger.Hash, command []byte, after ledger.Hash) {
	if p != nil {
		p.Told = append(p.Told, taping{before, command, after})
	}
}
