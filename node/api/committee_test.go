package api_test

import (
	"context"
	"crypto/sha256"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// One of four has not said that its key share is ready: the status names it, with
// the stage of each key, its tries and the deadline; past that it says what was
// dropped and why. Seen failing with nobody late for a test signature ("Stage:done
// ... Tests:0 of 2"), with who is ready named as missing, and with a dropped epoch
// hidden that no later one replaced ("no dropped epoch").
func TestStatusOfAChangeOfTheCommittee(t *testing.T) {
	c := apitest.NewWithKeys(t)
	w := serve(t, c)
	status := func() *client.Status {
		t.Helper()
		st, err := w.client.Status(w.ctx)
		if err != nil {
			t.Fatal(err)
		}
		return st
	}
	vote := func(p ledger.Proposal) {
		t.Helper()
		for i := range 3 {
			v := ledger.Vote{Hash: p.Hash(), Yes: true}
			if i == 0 {
				v.Proposal = &p
			}
			if o, err := c.Member(i).Say(context.Background(), ledger.KindVote, v); err != nil || o.Code != ledger.OK {
				t.Fatalf("vote %s, %v: %s", o.Code, err, c.View().WhyNot(p))
			}
		}
	}
	if st := status(); st.Next != nil || len(st.Changes) != 0 || st.Dropped != nil || len(st.Seats) != 4 || st.Seats[0].State != "active" {
		t.Fatalf("a quiet committee: next %+v, changes %+v, dropped %+v, seats %+v", st.Next, st.Changes, st.Dropped, st.Seats)
	}

	row := c.View().Epoch().Row()
	five := row
	five.N = 5
	vote(ledger.Proposal{Kind: ledger.ProposeAdmit, Text: "Eve joins", Seats: &ledger.Seats{
		In: &ledger.Member{ID: ledger.MemberID{9}, Name: "node-5", Operator: "Eve"}, Row: five,
	}})
	vote(ledger.Proposal{Kind: ledger.ProposeRefresh, Text: "monthly", Seats: &ledger.Seats{Row: row}})
	c.Tick(2 * time.Second)
	st := status()
	if len(st.Changes) != 1 || st.Changes[0].In != "node-5" || st.Changes[0].After != "3 of 5 must sign, Byzantine members tolerated: 1, attestations per fact: 3" ||
		!strings.HasPrefix(st.Changes[0].Why, "the first quarantine lasts until ledger time") || !slices.Equal(st.Changes[0].For, []string{"node-5"}) {
		t.Errorf("waiting: %+v", st.Changes)
	}
	if last := st.Seats[len(st.Seats)-1]; last.Name != "node-5" || last.State != "admitted" || last.Until == nil {
		t.Errorf("newcomer's seat: %+v", last)
	}

	n := st.Next
	if n == nil || n.Number != 2 || n.Kind != "refresh" || n.Opened || n.Deadline == nil || n.After != "3 of 4 must sign, Byzantine members tolerated: 1, attestations per fact: 3" {
		t.Fatalf("next epoch: %+v", n)
	}
	ready := func(i int, key string) {
		t.Helper()
		for _, k := range c.View().Next.Keys {
			if k.Key != key {
				continue
			}
			known, _ := c.View().Keys.Get(key)
			r := ledger.ShareReady{Key: key, Epoch: 2, Try: k.Try, Pub: known.Pub, Transcript: sha256.Sum256([]byte(key))}
			if o, err := c.Member(i).Say(context.Background(), ledger.KindShareReady, r); err != nil || o.Code != ledger.OK {
				t.Fatalf("ready: %s, %v", o.Code, err)
			}
		}
	}
	for i := range 3 {
		ready(i, ledger.KeyECDSA1)
		ready(i, ledger.KeyEd255191)
	}
	ready(3, ledger.KeyEd255191)
	fourth := "node-4"
	n = status().Next
	if k := n.Keys[0]; k.Stage != "key shares" || k.Try != 1 || k.Tries != 3 || k.Deadline == nil || len(k.Ready) != 3 || !slices.Equal(k.Missing, []string{fourth}) {
		t.Errorf("key whose share %s lacks: %+v", fourth, k)
	}
	if k := n.Keys[1]; k.Stage != "test signatures" || len(k.Missing) != 4 || k.Tests != "0 of 2" {
		t.Errorf("key that all hold: %+v", k)
	}
	if n.Why != "4 of 4 members have not reported that they are ready" {
		t.Errorf("waits for %q", n.Why)
	}

	c.Tick(31 * time.Minute)
	st = status()
	if d := st.Dropped; d != nil && !strings.Contains(d.Advice, "coffer vote param try_seconds=1200 reshare_seconds=3600") {
		t.Errorf("the advice does not name the parameters: %q", d.Advice)
	}
	if d := st.Dropped; st.Next != nil || d == nil || d.Number != 2 || d.Kind != "refresh" || d.How != "deadline" && d.How != "tries" {
		t.Fatalf("past the deadline: next %+v, no dropped epoch: %+v", st.Next, d)
	}
}
