package tss_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/tss"
	"github.com/coffer-network/coffer/tss/tsstest"
)

// With the default settings, an honest party on a busy machine needs four seconds for the second round.
func TestASlowPartySignsAfterABackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const slow = 4 * time.Second
		_, nodes := tsstest.Cluster(t, cluster, 2, func(_ int, c *tss.Config) { c.JoinWait, c.SilenceMin = 0, 0 })
		shares, _ := tsstest.Deal(t, cluster, ecdsaKey, 1, 2, 2, 2)
		tsstest.Activate(t, nodes, shares)
		nodes[1].Signer.Tamper(func(name string, _ int, payload []byte) []byte {
			if name == "S2p" {
				time.Sleep(slow)
			}
			return payload
		})
		for attempt, signs := range []bool{false, true, true} {
			r := signRequest(ecdsaKey, make([]byte, 32), members(0, 1)...)
			r.Deadline, r.Attempt = 0, uint64(attempt)
			r.Session = tss.SessionName(r)
			if _, err := runOne(t, nodes, r); (err == nil) != signs {
				t.Errorf("attempt %d: %v", attempt, err)
			}
			time.Sleep(5 * time.Second)
		}
		if idle, busy := nodes[0].Signer.ECDSAWork(), nodes[1].Signer.ECDSAWork(); idle != 0 || busy != slow {
			t.Errorf("the idle party reports %v of work, and the busy one %v", idle, busy)
		}
	})
}
