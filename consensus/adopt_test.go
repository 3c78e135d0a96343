package consensus

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/coffer-network/coffer/ledger"
)

func (c *cluster) still(m *member) Config {
	return Config{Self: m.id, Cluster: c.id, Dir: m.dir, Log: m.log, Promises: m.keys, Mark: m.keys, Address: address,
		App: &toy{cluster: c.id, s: toyState{Head: c.id, Epoch: c.epoch}}, Logger: c.quiet}
}

// adopt restarts the stopped member m from an adopted history.
func (c *cluster) adopt(m *member, file []byte) {
	c.t.Helper()
	m.dir, m.log = c.t.TempDir(), newMemoryLog()
	cfg := c.still(m)
	p, err := Replay(cfg, bytes.NewReader(file), nil)
	if err != nil {
		c.t.Fatal(err)
	}
	defer p.Close()
	rs, err := cfg.App.Apply([][]byte{[]byte("adopted by hand")})
	if err != nil {
		c.t.Fatal(err)
	}
	if _, err := p.Begin(rs[0].Header, ledger.Certificate{}); err != nil {
		c.t.Fatal(err)
	}
}

// Two of four members have lost everything. The log continues from what the other two hold, with every acknowledged
// command. A member that took no part in the decision follows it.
func TestAdopt(t *testing.T) {
	for _, settings := range []Settings{{}, brief} {
		virtual(t, 4, settings, func(t *testing.T, c *cluster) {
			c.start(c.members...)
			at := c.put(50)
			c.agree(at, c.members...)
			late, best := c.members[0], c.members[1]
			c.stop(late)
			last := c.submit(c.leader(c.others(late)...), "the last")
			c.stopAll()
			var file bytes.Buffer
			h, err := Export(c.still(best), []byte("about"), &file)
			if err != nil || string(h.About) != "about" || h.Promise.Height == 0 || h.Height < last.Height-1 {
				t.Fatalf("%+v, %v", h, err)
			}
			for _, m := range c.members[1:] {
				if m != best {
					m.keys = &keystore{}
				}
				c.adopt(m, file.Bytes())
			}
			c.start(c.members[1:]...)
			r := c.submit(best, "goes on")
			if r.Height <= last.Height {
				t.Errorf("height %d after %d", r.Height, last.Height)
			}
			c.certificate(best, r.Height)
			c.start(late)
			c.agree(r.Height, c.members...)
			if h := late.Status().Contradicted; h != 0 {
				t.Errorf("contradicted at %d", h)
			}
			if texts := late.app.texts(); texts[len(texts)-3] != "the last" {
				t.Errorf("the last texts are %q", texts[len(texts)-3:])
			}
		})
	}
}

// An exported file is read completely or not at all.
func TestDamagedHolding(t *testing.T) {
	virtual(t, 3, brief, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		c.put(40)
		c.stopAll()
		var file bytes.Buffer
		if _, err := Export(c.still(c.members[0]), nil, &file); err != nil {
			t.Fatal(err)
		}
		whole := file.Bytes()
		replay := func(b []byte) error {
			m := c.members[1]
			m.dir, m.log = t.TempDir(), newMemoryLog()
			p, err := Replay(c.still(m), bytes.NewReader(b), nil)
			if err == nil {
				p.Close()
			}
			return err
		}
		if err := replay(whole); err != nil {
			t.Fatal(err)
		}
		for i := 0; i < len(whole); i += 1 + len(whole)/40 {
			if err := replay(whole[:i]); err == nil {
				t.Errorf("cut at %d of %d it is read", i, len(whole))
			}
			b := bytes.Clone(whole)
			b[i] ^= 4
			if err := replay(b); err == nil {
				t.Errorf("with bit %d of %d changed it is read", 8*i+2, 8*len(whole))
			}
		}
		stop := errors.New("stop")
		m := c.members[2]
		m.dir, m.log = t.TempDir(), newMemoryLog()
		if _, err := Replay(c.still(m), bytes.NewReader(whole), func(View, [][]byte) error { return stop }); !errors.Is(err, stop) {
			t.Error(fmt.Sprint("goes on: ", err))
		}
	})
}
