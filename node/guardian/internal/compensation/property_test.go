package compensation

import (
	"encoding/hex"
	"fmt"
	"math/bits"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/btcsuite/btcd/btcec/v2"
	"github.com/btcsuite/btcd/btcec/v2/schnorr"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

func key(n int) string {
	_, k := btcec.PrivKeyFromBytes([]byte{byte(1 + n)})
	return hex.EncodeToString(schnorr.SerializePubKey(k))
}

func member(n int) ledger.MemberID { return ledger.MemberID{byte(1 + n)} }

// theft is a random cluster after a theft. One or two sets of guardians hold its bonds. The maps record what has
// really happened, apart from the calculation.
type theft struct {
	*rand.Rand
	t        *testing.T
	sets     []Estate // whose Inputs are all unspent coins
	requests []Request

	claims   map[ledger.AccountID]uint64
	claimed  uint64
	later    uint64 // deposits after the snapshot
	bonded   map[ledger.MemberID]uint64
	returned map[ledger.MemberID]uint64
	cleared  map[ledger.MemberID]bool
	received map[ledger.AccountID]uint64
	fees     uint64
}

func (w *theft) amount() uint64 { return w.Uint64N(1 << (10 + w.IntN(19))) }

func newTheft(t *testing.T, seed uint64) *theft {
	w := &theft{
		Rand: rand.New(rand.NewPCG(seed, 0)), t: t, claims: map[ledger.AccountID]uint64{}, received: map[ledger.AccountID]uint64{},
		bonded: map[ledger.MemberID]uint64{}, returned: map[ledger.MemberID]uint64{}, cleared: map[ledger.MemberID]bool{},
	}
	n := 3 + w.IntN(4)
	epochs := make([]ledger.Epoch, 1+w.IntN(2)) // The second one has replaced a member.
	for i := range epochs {
		epochs[i].M = n/2 + 1 + w.IntN((n+1)/2)
		for j := range n {
			epochs[i].Members = append(epochs[i].Members, ledger.Member{ID: member(i + j)})
		}
	}
	inLedger := map[ledger.AccountID]uint64{}
	for i := range 1 + w.IntN(8) {
		id, sats := fmt.Sprint(i), w.amount()
		w.claims[id], inLedger[id], w.claimed = sats, sats, w.claimed+sats
		w.requests = append(w.requests, Request{Account: id, To: id})
	}
	w.later = w.Uint64N(2) * w.amount()
	for i := range 1 + w.IntN(2) {
		set := address.BondTerms{Guardians: []string{key(100 + i)}, Quorum: 1}
		w.sets = append(w.sets, Estate{Network: address.Regtest, Guardians: set, Claims: inLedger, Epochs: epochs})
	}
	for i := range n + 1 {
		for range w.IntN(4) {
			e := &w.sets[w.IntN(len(w.sets))]
			c := Coin{Sats: ledger.MinBondSats + w.amount(), Member: member(i), Terms: e.Guardians}
			c.Terms.Operator = key(2*i + w.IntN(2))
			e.Inputs, w.bonded[c.Member] = append(e.Inputs, c), w.bonded[c.Member]+c.Sats
		}
	}
	return w
}

// order tries a random order of a set, or else a slash of all its coins for all requests.
func (w *theft) order(set int, random bool) {
	e, requests, rate, kind := w.sets[set], slices.Clone(w.requests), 1+w.Uint64N(20), 0
	var rest []Coin
	if random && len(e.Inputs) > 0 {
		n := 1 + w.IntN(len(e.Inputs))
		e.Inputs, rest, kind = e.Inputs[:n], e.Inputs[n:], w.IntN(5)
		e.Waiting = w.Uint64N(2) * Sum(rest)
		requests[0].Deferred = w.Uint64N(2) * w.amount()
		requests = slices.DeleteFunc(requests, func(Request) bool { return w.IntN(2) == 0 })
	}
	requests = e.Payable(requests, func(size uint64) uint64 { return rate * size })
	fee := rate * e.Size(len(requests))
	pays, _, err := e.Slash(requests, fee)
	switch kind {
	case 2, 3:
		pays, err = e.Excess(w.claimed + w.later)
	case 4:
		pays, err = e.Cleared(member(w.IntN(7)))
	}
	if kind >= 2 && err == nil {
		pays, _, err = e.Return(pays, fee)
	}
	if err == nil {
		w.sets[set].Inputs = rest
		w.confirm(set, Past{Inputs: e.Inputs, Payments: pays, Recent: true, Clears: kind == 4, Settled: len(w.sets) == 1 && w.IntN(3) == 0}, fee)
	}
}

func (w *theft) confirm(set int, order Past, fee uint64) {
	e, out := &w.sets[set], fee
	for _, p := range order.Payments {
		switch out += p.Sats; {
		case p.Account != "":
			if w.received[p.Account] += p.Sats; order.Settled {
				e.Claims[p.Account] -= p.Sats
			}
		case p.Member != ledger.MemberID{}:
			w.returned[p.Member] += p.Sats
			w.cleared[p.Member] = w.cleared[p.Member] || order.Clears
		default:
			e.Inputs = append([]Coin{{Sats: p.Sats, Terms: e.Guardians}}, e.Inputs...)
		}
		if p.Sats < dust || w.received[p.Account] > w.claims[p.Account] || w.returned[p.Member] > w.bonded[p.Member] {
			w.t.Fatalf("the payment %+v is dust, or exceeds a claim or a bond", p)
		}
	}
	if in := Sum(order.Inputs); out > in || in-out >= dust {
		w.t.Fatalf("an order spends %d sats and accounts for %d", in, out)
	}
	w.fees += fee + dust
	for i := range w.sets {
		order.Own = i == set
		w.sets[i].Past = append(w.sets[i].Past, order)
	}
}

// checkCoalitions verifies that no m members of an epoch profit if their bonds cover what they can take. The first
// account is theirs. It returns how many such coalitions have received a part of their bonds back.
func (w *theft) checkCoalitions(epoch ledger.Epoch) (refunded int) {
	for mask := range uint(1) << len(epoch.Members) {
		var bonded, returned uint64
		possible := bits.OnesCount(mask) == epoch.M
		for i, m := range epoch.Members {
			if mask>>i&1 == 1 {
				bonded, returned, possible = bonded+w.bonded[m.ID], returned+w.returned[m.ID], possible && !w.cleared[m.ID]
			}
		}
		deposited := w.claims["0"]
		withdrawn := w.Uint64N(deposited + 1)
		stolen := w.claimed - withdrawn
		if returned > 0 { // The cover limit does not bound later deposits, but a return must allow for them.
			stolen += w.later
		}
		if !possible || bonded < w.claimed && returned == 0 {
			continue
		}
		if gained, lost := withdrawn+stolen+w.received["0"]+returned, deposited+bonded; gained > lost {
			w.t.Fatalf("the members %b gain %d sats", mask, gained-lost)
		}
		refunded += int(min(returned, 1))
	}
	return refunded
}

func TestCompensationOfRandomThefts(t *testing.T) {
	var refunded, covered, short int
	for seed := range uint64(300) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := newTheft(t, seed)
			var bonds uint64
			for _, sats := range w.bonded {
				bonds += sats
			}
			for range 12 {
				w.order(w.IntN(len(w.sets)), true)
			}
			for set := range w.sets {
				w.order(set, false)
			}
			for id, claim := range w.claims {
				share := proportion(claim, min(bonds, w.claimed), w.claimed)
				if got := w.received[id]; got > share || got+w.fees+20_000 < share { // The rest may not be worth an order.
					t.Errorf("account %s received %d sats, and its share is %d", id, got, share)
				}
			}
			for _, epoch := range w.sets[0].Epochs {
				refunded += w.checkCoalitions(epoch)
			}
			if bonds < w.claimed {
				short++
			} else {
				covered++
			}
		})
	}
	if min(refunded, covered, short) < 30 {
		t.Errorf("the generator made only %d refunded coalitions, %d covered thefts and %d others", refunded, covered, short)
	}
}
