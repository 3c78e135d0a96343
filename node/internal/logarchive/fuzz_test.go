package logarchive

import (
	"reflect"
	"testing"

	"github.com/coffer-network/coffer/internal/alloctest"
	"github.com/coffer-network/coffer/internal/fuzztest"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// The input is a page before its compression, which has a fixed limit.
func FuzzPage(f *testing.F) {
	c := plantest.New(f)
	certified := func(p Page) []byte {
		p.Certificate.Approval.Cluster = c.State.Cluster
		p.Certificate = certify(p.Certificate.Approval, c.Keys)
		return must(must(decompressor()).DecodeAll(must(p.Encode())[len(magic):], nil))
	}
	entries := chain(1, 3, 8)
	entries[0].Strike = []ledger.MemberSig{{}}
	linked := unsigned(entries)
	linked.Entries, linked.Links = entries[:2], []ledger.Header{entries[2].Header}
	linked.Activations = []Activation{{Epoch: ledger.Epoch{Number: 1}}}
	linked.Certificate.Approval.Epoch = 1
	fuzztest.Add(f, 500, certified(unsigned(entries)), certified(linked))
	f.Add(append(make([]byte, 1+hashBytes), 0xff, 0x7f))
	f.Add(append(make([]byte, 2+hashBytes), 0xff, 0xff, 0x07))
	f.Fuzz(func(t *testing.T, fields []byte) {
		encoded := must(compress(fields))
		var p Page
		var err error
		alloctest.Within(t, 64*len(fields), func() { p, err = Decode(encoded) })
		if !fuzztest.Accepted(t, err) {
			return
		}
		if again, err := Decode(must(p.Encode())); err != nil || !reflect.DeepEqual(again, p) {
			t.Errorf("the page changes when it is encoded again (%v)", err)
		}
		if fuzztest.Accepted(t, p.Verify(c.State)) {
			t.Error("a page of another history is accepted")
		}
	})
}
