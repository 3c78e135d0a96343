package ledger_test

import (
	"slices"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// This file has the guardians' operations of the whole-ledger test, and the routine changes that must keep the cover.

const (
	reachedHandover     = "a bond is renewed under other guardians"
	reachedNewcomerBond = "an admitted node registers a bond key"
)

var guardianGoals = []string{reachedHandover, reachedNewcomerBond}

// relayHeartbeats relays the heartbeats of all guardians and of a stranger, each twice. Some clocks are wrong.
func (w *wholeWorld) relayHeartbeats() {
	guardians := slices.Concat(w.s.Params.Guardians, w.s.Params.EscrowGuardians)
	for _, g := range append(slices.Clip(guardians), spareKey(7)) {
		h := heartbeatOf(w.s, g, func(h *Heartbeat) {
			h.Millis += pickOne[uint64](w, 0, 0, 60_000, core.DayMillis)
			h.SnapshotMillis = pickOne(w, 0, h.Millis, w.s.Millis, w.s.Millis-WatchingMillis)
		})
		code := w.say(w.member(), KindHeartbeat, h)
		valid := w.s.Has(GuardianHeartbeats) && slices.Contains(guardians, g) && h.SnapshotMillis <= w.s.Millis && h.Millis < w.s.Millis+core.HourMillis
		if code == OK && (!valid || len(w.s.Heartbeats) > len(guardians) || w.say(w.member(), KindHeartbeat, h) == OK) {
			w.fail("an invalid or repeated heartbeat is recorded", "%+v among %+v", h, w.s.Heartbeats)
		}
	}
}

// changeGuardians appoints three of five possible guardians.
func (w *wholeWorld) changeGuardians() {
	w.prepare(func() bool { return w.s.External.Len() > 0 }, w.lockAllExternalBonds)
	w.decide(appointGuardians(bondKeys[0], pickOne(w, bondKeys[1], spareKey(0)), pickOne(w, bondKeys[2], spareKey(1))))
	w.renewBond()
}

// renewBond renews a bond under the present guardians, and has its two facts attested in either order.
func (w *wholeWorld) renewBond() {
	id := pickOne(w, Keys(&w.s.External)...)
	if id == "" {
		return
	}
	from := At(&w.s.External, id).Address
	spend, coin := renewalOf(w.s, id)
	coin.Height = max(coin.Height, w.heights[Bitcoin])
	if At(&w.s.Vouchers, coin.Address).Member != At(&w.s.Vouchers, from).Member {
		return
	}
	before, lasting := w.s.TheftCover(), w.s.Has(LastingCover)
	facts := []func(){func() { w.attest(KindForeign, spend) }, func() { w.attest(KindInflow, coin) }}
	for _, i := range w.rng.Perm(len(facts)) {
		if facts[i](); lasting && w.s.TheftCover().Less(before) {
			w.fail("a renewal lowers the cover", "from %s to %s", before, w.s.TheftCover())
		}
	}
	if slices.ContainsFunc(w.s.SpentBonds, func(b SpentBond) bool { return b.TxID == spend.TxID }) {
		w.fail("a renewed bond counts twice", "%+v", w.s.SpentBonds)
	}
	if lasting && from != coin.Address {
		w.reached[reachedHandover] = true
	}
}

// replaceWithBond replaces a member with a node that registers a bond key, and usually funds it.
func (w *wholeWorld) replaceWithBond() {
	i := w.rng.IntN(3)
	in, key := newcomer(5+i), spareKey(byte(10+i))
	w.propose(seatProposal(ProposeReplace, Seats{In: &in, Out: w.member(), Row: w.s.Epoch().Row()}))
	if w.say(in.ID, KindBondKey, BondKey{Key: key}) == OK && !w.s.Epoch().Has(in.ID) {
		w.reached[reachedNewcomerBond] = true
	}
	if !w.oneIn(3) {
		w.attest(KindInflow, bondCoinOf(w.s, key, 1_000_000_000))
	}
	w.pass(w.s.Params.AdmitSeconds * 1000)
	w.finishEpoch()
}
