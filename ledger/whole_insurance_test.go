package ledger_test

import (
	"slices"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/committee"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// This file is the insurance in the whole-ledger test: the cover limit, consent and settlements.

// lockAllExternalBonds has every member lock an external bond, as far as the test has keys.
func (w *wholeWorld) lockAllExternalBonds() {
	for i, m := range committee.MemberIDs(w.s.Epoch()) {
		if 3+i < len(bondKeys) {
			w.say(m, KindBondKey, BondKey{Key: bondKeys[3+i]})
		}
	}
	for _, at := range Keys(&w.s.Vouchers) {
		w.transfer(At(&w.s.Watched, Bitcoin+"/"+at), custody.BtcAsset, w.worth(custody.BtcAsset, 300_000))
	}
}

// limitCover sets the cover limit close to the current cover, so that later operations meet it.
func (w *wholeWorld) limitCover() {
	w.prepare(func() bool { return !w.s.TheftCover().IsZero() }, w.lockAllExternalBonds)
	limit := w.s.TheftCoverBps() * pickOne[uint64](w, 90, 99, 100, 110) / 100
	w.carry(SetProposal("", core.SettingTheftCover, Decimal(max(limit, 1))))
}

// fillCoverRoom sends about as much as the cover limit admits, or far more, to either of a user's addresses.
func (w *wholeWorld) fillCoverRoom() {
	w.prepare(func() bool { return w.s.Params.TheftCoverBps > 0 }, w.limitCover)
	id, asset := w.user().id, custody.BtcAsset
	room, limited := w.s.CoverRoomIn(asset)
	to, ok := w.s.AddressOf(id, Bitcoin, pickOne(w, PurposeSupply, PurposeRepay))
	if !ok || !limited {
		return
	}
	shares, rescuable := LendingOf(w.s).SupplyShares(id, asset), Has(&w.s.Dips, id) || Has(&w.s.Delays, id) || w.s.Reinstatable.Len() > 0
	far := w.worth(asset, 1_000_000)
	w.transfer(to, asset, pickOne(w, w.around(room.Min(far)), far))
	const rounding = 10
	before := Must(fixed.MulDivFloor(shares, At(&w.s.Pools, asset).SupplyIndex, fixed.Ray)) // The deposit also accrues interest.
	if after := w.balance(id, asset); w.s.Has(CoverLimit) && !rescuable && AddCapped(AddCapped(before, room), fixed.New(rounding)).Less(after) {
		w.fail("a deposit exceeds the cover limit", "supply went from %s to %s with room for %s", before, after, room)
	}
}

// settleOrder halts payouts and settles an order that paid some users too little, enough or too much.
func (w *wholeWorld) settleOrder() {
	w.losses = true
	w.prepare(func() bool { return w.s.Vouchers.Len() > 0 }, w.lockAllExternalBonds)
	w.prepare(func() bool { return w.s.OutflowsHalt != "" }, func() { w.carry(StopProposal("", FlagHalt)) })
	order := Settlement{TxID: pickOne(w, w.txID(), pickOne(w, Keys(&w.s.Settled)...), w.txID())}
	price := fixed.New(w.prices[custody.BtcAsset] * pickOne[uint64](w, 50, 100, 100, 200) / 100)
	if !w.oneIn(4) {
		order.Prices = []ClosingPrice{{Asset: custody.BtcAsset, Price: price}}
	}
	var accounts []AccountID
	for range 3 {
		accounts = append(accounts, w.user().id)
	}
	slices.Sort(accounts)
	for _, id := range slices.Compact(accounts) {
		stake, _ := w.s.Stake(id)
		claim, _ := fixed.MulDivFloor(stake, fixed.New(1e8), price)
		sats, _ := pickOne(w, w.around(claim), w.amount(custody.BtcAsset)).Uint64()
		order.Payments = append(order.Payments, Compensation{Account: id, Sats: max(sats, 1)})
	}
	w.decide(Proposal{Kind: ProposeSettle, Settle: &order})
}

// checkInsurance verifies that an order is settled once, and that an account which a vote named
// under protocol version 4 pays for a loss only by its own request.
func (w *wholeWorld) checkInsurance(r Result) {
	for _, e := range r.Events {
		switch {
		case e.Name == EventOrderSettled && slices.Contains(w.settledOrders, e.Note):
			w.fail("an order is settled twice", "%s", e.Note)
		case e.Name == EventOrderSettled:
			w.settledOrders = append(w.settledOrders, e.Note)
		case e.Name == "covered" && e.Note == "" && w.s.Genesis.Version >= core.VoluntaryInsurance.Since():
			w.fail("an account pays for a loss without its consent", "%+v", e)
		}
	}
}
