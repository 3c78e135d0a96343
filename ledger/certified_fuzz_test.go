package ledger_test

import (
	"bytes"
	"testing"

	"github.com/coffer-network/coffer/internal/fuzztest"
	. "github.com/coffer-network/coffer/ledger"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// Only the certified state is accepted.
func FuzzCertifiedBooks(f *testing.F) {
	c, _, _ := Lent(f, quick)
	c.Tick(60_000) // over a root
	cert := c.Certified()
	books := Must(c.State.BooksUnder(cert))
	var valid bytes.Buffer
	if err := WriteBooks(&valid, books, cert); err != nil {
		f.Fatal(err)
	}
	fuzztest.Add(f, 100, valid.Bytes())
	f.Fuzz(func(t *testing.T, b []byte) {
		s, got, err := ReadCertifiedBooks(bytes.NewReader(b), c.State.Cluster)
		if !fuzztest.Accepted(t, err) {
			if bytes.Equal(b, valid.Bytes()) {
				t.Error(err)
			}
			return
		}
		var again bytes.Buffer
		if err := WriteBooks(&again, s, got); err != nil || !bytes.Equal(again.Bytes(), valid.Bytes()) {
			t.Errorf("a state that nobody certified is accepted (%v)", err)
		}
	})
}

// Only the certified row is accepted.
func FuzzAccountProof(f *testing.F) {
	c, id, cert := provable(f)
	valid := Must(c.State.Prove(id, cert))
	fuzztest.Add(f, 500, Marshal(valid))
	f.Fuzz(func(t *testing.T, b []byte) {
		var p AccountProof
		if !fuzztest.Accepted(t, Unmarshal(b, &p)) {
			return
		}
		_, err := p.Row(c.State.Cluster)
		if fuzztest.Accepted(t, err) && (p.Account != id || !bytes.Equal(p.Packed, valid.Packed) || p.Certificate.Approval != cert.Approval) {
			t.Errorf("a row that nobody certified is accepted: account %s, %x", p.Account, p.Packed)
		}
	})
}
