package journal

import (
	"bytes"
	"testing"

	"github.com/coffer-network/coffer/internal/fuzztest"
	"github.com/coffer-network/coffer/internal/memlimit"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// An object has one name.
func FuzzObjectName(f *testing.F) {
	fuzztest.Add(f, 500, []byte(object{kindPage, "0a1b2c3d", 1, 70_000, 1 << 40, ledger.Hash{0xab}}.name()))
	f.Fuzz(func(t *testing.T, name []byte) {
		if o, ok := parseObject(string(name)); ok && (o.name() != string(name) || o.series == "") {
			t.Errorf("%q is read as %+v", name, o)
		}
	})
}

// Only the genesis and the certified snapshot are accepted.
func FuzzSnapshot(f *testing.F) {
	c := plantest.New(f)
	m := &member{cluster: c, state: must(ledger.NewState(c.State.Genesis))}
	m.tick(2 * rootMillis)
	for _, command := range c.Log {
		m.headers = append(m.headers, m.state.Execute(command).Header)
	}
	cert, state, _ := m.Certified()
	certified, ok := certifiedSnapshot(state, cert, m.Header)
	var valid bytes.Buffer
	if !ok || certified.write(&valid) != nil {
		f.Fatal("the cluster has no certified snapshot")
	}
	fuzztest.Add(f, 100, valid.Bytes())
	f.Add([]byte{0, 0})
	f.Fuzz(func(t *testing.T, b []byte) {
		r := memlimit.NewReader(bytes.NewReader(b))
		defer r.Release()
		s, err := readSnapshot(r, c.State.Genesis)
		if !fuzztest.Accepted(t, err) {
			if bytes.Equal(b, valid.Bytes()) {
				t.Error(err)
			}
			return
		}
		var again bytes.Buffer
		if err := s.write(&again); err != nil || s.state.Height > 0 && !bytes.Equal(again.Bytes(), valid.Bytes()) {
			t.Errorf("a snapshot that nobody certified is accepted (%v)", err)
		}
	})
}
