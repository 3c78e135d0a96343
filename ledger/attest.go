package ledger

import (
	"fmt"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/escrows"
	"github.com/coffer-network/coffer/ledger/internal/lending"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// attestation applies a member's word. A number is used up even if the body is
// then refused: the member simply says it again under the next one.
func (x *execution) attestation(a *Attestation) Code {
	s := x.s
	if a.Cluster != s.Cluster {
		return WrongCluster
	}
	if !committeeOf(s).MayAttest(a.Member, a.Kind) {
		return NotAllowed
	}
	if !x.verdicts.Verdict(a.SignatureCheck()) {
		return BadSignature
	}
	id := a.Member.String()
	seat := s.Seats.at(id)
	if a.Seq <= seat.Seq {
		return BadNonce
	}
	seat.Seq = a.Seq
	s.Seats.put(id, seat)
	if a.Kind == KindBundle {
		return handle(a, x.bundle)
	}
	return x.try(func(x *execution) Code { return x.say(a) })
}

func (x *execution) say(a *Attestation) Code {
	switch a.Kind {
	case KindClock:
		return handle(a, x.clock)
	case KindPrice:
		return handle(a, x.prices)
	case KindFee:
		return handle(a, x.fees)
	case KindHeight:
		return handle(a, x.heights)
	case KindInflow:
		return handle(a, x.inflow)
	case KindSpent:
		return handle(a, x.payouts().Spent)
	case KindUnmined:
		return handle(a, x.payouts().Unmined)
	case KindFinal:
		return handle(a, x.payouts().Final)
	case KindFloat:
		return handle(a, x.float)
	case KindGaveUp:
		return handle(a, x.gaveUp)
	case KindFeeAbsurd:
		return handle(a, x.payouts().FeeAbsurd)
	case KindReversed:
		return handle(a, x.reversed)
	case KindConflict:
		return handle(a, x.payouts().Conflict)
	case KindDeepFork:
		return handle(a, x.deepFork)
	case KindForeign:
		return handle(a, x.foreign)
	case KindBalance:
		return handle(a, x.balance)
	case KindDescendants:
		return handle(a, x.payouts().Descendants)
	case KindShareReady:
		return handle(a, x.committee().ShareReady)
	case KindTestSig:
		return handle(a, x.committee().TestSig)
	case KindFlip:
		return handle(a, x.flip)
	case KindRepaySeen:
		return handle(a, x.repaySeen)
	case KindRefusal:
		return handle(a, x.committee().Refuses)
	case KindVote:
		return handle(a, x.vote)
	case KindPause:
		return handle(a, x.payouts().Pause)
	case KindLeave:
		return handle(a, x.committee().Leave)
	case KindWiped:
		return handle(a, x.committee().Wiped)
	case KindBlame:
		return handle(a, x.committee().Blame)
	case KindDrill:
		return handle(a, x.committee().Drill)
	case KindGas:
		return handle(a, x.gas)
	case KindRecent:
		return handle(a, x.payouts().Recent)
	case KindEvidence:
		return handle(a, x.evidence)
	case KindBondKey:
		return handle(a, x.bondKey)
	case KindHeartbeat:
		return handle(a, x.heartbeat)
	case KindKeyNotice:
		return handle(a, x.committee().SignKeyNotice)
	case KindScanned:
		return handle(a, x.scanned)
	case KindPlacementSpent:
		return handle(a, x.placementSpent)
	case KindCosign:
		return handle(a, escrowAttestation(x, (*escrows.Execution).Cosign))
	case KindEscrowSigned:
		return handle(a, escrowAttestation(x, (*escrows.Execution).Signed))
	}
	return Malformed
}

func handle[T any](a *Attestation, f func(MemberID, T) Code) Code {
	var body T
	if err := Unmarshal(a.Body, &body); err != nil {
		return Malformed
	}
	return f(a.Member, body)
}

func (x *execution) clock(m MemberID, c Clock) Code {
	s := x.s
	if c.Millis > core.MaxClockMillis {
		return Malformed
	}
	seat := s.Seats.at(m.String())
	seat.Millis, seat.Heard = c.Millis, s.Millis
	s.Seats.put(m.String(), seat)

	e := s.Epoch()
	if !e.Has(m) {
		return OK
	}
	clocks := make([]uint64, 0, e.N())
	for _, mm := range e.Members {
		clocks = append(clocks, s.Seats.at(mm.ID.String()).Millis)
	}
	raw := ledgerClock(clocks, s.Millis, e.N(), e.F, e.C(), e.Q())
	if s.Has(core.BoundedClocks) {
		raw = min(raw, s.clockLimit(clocks))
	}
	step := max(core.MinStepMillis, (max(raw, s.Millis)-s.Millis)/16)
	if e.Number == 0 { // nothing accrues before the first keys
		step = core.MaxClockMillis
	}
	s.Raw = raw
	before := s.Millis
	s.Millis = max(s.Millis, min(raw, s.Millis+step))
	s.Catching = raw > s.Millis+core.MinStepMillis
	if s.Millis > before {
		x.tick()
	}
	return OK
}

// ledgerClock is the rank of spec consensus §7. A seat that never spoke is 0.
func ledgerClock(clocks []uint64, now uint64, n, f, c, q int) uint64 {
	sorted := slices.Sorted(slices.Values(clocks))
	far := sorted[n-q] // Q-th largest
	ahead := max(now+core.MaxAheadMillis, far)
	k := min(c+(n-c+1)/2, n-f) // counted from 1, ascending
	return min(sorted[k-1], ahead)
}

// clockLimit is how far the members' clocks support ledger time. Unless Q of them agree, each counts
// only up to MaxAheadMillis after the ledger time at which it was attested. A member that stops while
// its clock is ahead could otherwise combine with any later wrong clock, and time never decreases.
func (s *State) clockLimit(clocks []uint64) uint64 {
	e := s.Epoch()
	bounded := make([]uint64, len(clocks))
	for i, m := range e.Members {
		bounded[i] = min(clocks[i], s.Seats.at(m.ID.String()).Heard+core.MaxAheadMillis)
	}
	far := slices.Sorted(slices.Values(clocks))[e.N()-e.Q()]
	return max(far, ledgerClock(bounded, s.Millis, e.N(), e.F, e.C(), e.Q()))
}

// prices takes a member's reports. Those that cannot count are dropped one by
// one, so that an old price of one asset costs nobody the others: of an unknown
// asset, zero, observed more than a minute ago or later than now, of a round
// still to come, and the second of one round. MALFORMED: none was left.
func (x *execution) prices(m MemberID, reports []PriceReport) Code {
	s := x.s
	if len(reports) == 0 || len(reports) > core.MaxReports {
		return Malformed
	}
	code := Malformed
	closed := false
	for _, r := range reports {
		if _, ok := s.Asset(r.Asset); !ok || r.Price.IsZero() || r.Observed > s.Millis ||
			s.Millis-r.Observed > core.ReportMaxMillis || r.Round > s.Time()/s.Params.RoundSeconds {
			continue
		}
		code = OK
		seat := s.Seats.at(m.String())
		i, found := slices.BinarySearchFunc(seat.Reports, r.Asset, func(p PriceReport, a string) int { return strings.Compare(p.Asset, a) })
		switch {
		case !found:
			seat.Reports = slices.Insert(slices.Clone(seat.Reports), i, r)
		case r.Round > seat.Reports[i].Round:
			seat.Reports = slices.Clone(seat.Reports)
			seat.Reports[i] = r
		case r.Round == seat.Reports[i].Round && r != seat.Reports[i]:
			// Evidence E1, one member's two words for one round (spec: committee §7). The first counts.
			x.emit(Event{Name: "evidence-e1", Asset: r.Asset, Amount: r.Price.String(), Note: reportNote(m, r)})
			continue
		default: // said again, or overtaken on its way
			continue
		}
		s.Seats.put(m.String(), seat)
		closed = x.closeRound(r.Asset, r.Round) || closed
	}
	if closed { // spec: lending §6.7, price
		lendingOf(s).Sync()
		lendingOf(s).RefreshRates()
		x.noteDips()
	}
	return code
}

// closeRound closes round r of an asset as soon as 2f+1 members reported it.
// Later reports of the round change nothing. The reports that made the price
// are effects and stay in the state until the next round, so that whoever holds
// them can recompute what followed from it. It reports whether it closed the
// round.
func (x *execution) closeRound(asset string, round uint64) bool {
	s := x.s
	old, had := s.Prices.get(asset)
	if had && round <= old.Round {
		return false
	}
	e := s.Epoch()
	var used []Reported
	for _, m := range e.Members {
		for _, r := range s.Seats.at(m.ID.String()).Reports {
			if r.Asset == asset && r.Round == round && s.Millis-r.Observed <= core.ReportMaxMillis {
				used = append(used, Reported{Member: m.ID, Price: r.Price, Observed: r.Observed})
			}
		}
	}
	if len(used) < 2*e.F+1 {
		return false
	}
	ps := make([]fixed.Int, len(used))
	for i, r := range used {
		ps[i] = r.Price
	}
	slices.SortFunc(ps, fixed.Int.Cmp)
	n := Price{Low: ps[(len(ps)-1)/2], High: ps[len(ps)/2], Millis: s.Millis, Round: round}
	if s.Params.OnePrice {
		n.High = n.Low
	}
	if had {
		n = lendingOf(s).Suspect(old, n)
		if s.Millis-old.Millis > s.Params.LiquidationAge*1000 {
			s.extendGrace(asset)
		}
	}
	past := s.Rounds.at(asset).Past
	n = lendingOf(s).Alert(old, n, past)
	s.Prices.put(asset, n)
	s.Rounds.put(asset, Rounds{Reports: used, Past: lending.KeepRound(past, n)})
	x.emit(Event{Name: "price", Asset: asset, Amount: n.Low.String(), Note: n.High.String()})
	for _, r := range used {
		x.emit(Event{Name: "price-report", Asset: asset, Amount: r.Price.String(),
			Note: reportNote(r.Member, PriceReport{Round: round, Observed: r.Observed})})
	}
	if n.Alert != 0 && old.Alert == 0 {
		x.emit(Event{Name: "price-alert", Asset: asset, Amount: n.Low.String(), Note: n.TWAP.String()})
	}
	return true
}

// reportNote names a report in an event: round, member, when it was observed.
func reportNote(m MemberID, r PriceReport) string {
	return fmt.Sprintf("%d %s %d", r.Round, m, r.Observed)
}

// Fee rates (spec: outflows §7).

const feeWindowMillis = 600_000 // at most ×2 or ÷2 per window

func (x *execution) fees(m MemberID, reports []FeeReport) Code {
	s := x.s
	if len(reports) == 0 || len(reports) > core.MaxReports || slices.ContainsFunc(reports, s.malformedUnread) {
		return Malformed
	}
	for _, r := range reports {
		if c, ok := s.Chain(r.Chain); !ok || r.Data != 0 && !c.IsRollup() || r.Millis != 0 || r.Rate > core.MaxClockMillis || r.Tip > core.MaxClockMillis {
			return Malformed
		}
		r.Millis = s.Millis
		seat := s.Seats.at(m.String())
		seat.Fees = core.Upsert(seat.Fees, r, func(f FeeReport) string { return f.Chain })
		s.Seats.put(m.String(), seat)
		x.closeFee(r.Chain)
		s.noteUnreadTokens(r)
	}
	return OK
}

func (x *execution) closeFee(chain string) {
	s := x.s
	p, _ := s.Chain(chain)
	e := s.Epoch()
	var rates, tips, data []uint64
	for _, m := range e.Members {
		for _, r := range s.Seats.at(m.ID.String()).Fees {
			if r.Chain == chain && s.Millis-r.Millis <= s.Params.FeeMaxAgeMillis {
				rates, tips, data = append(rates, r.Rate), append(tips, r.Tip), append(data, r.Data)
			}
		}
	}
	if len(rates) < 2*e.F+1 {
		return
	}
	slices.Sort(rates)
	slices.Sort(tips)
	slices.Sort(data)
	rate, tip := s.limitRates(p, rates[len(rates)/2], tips[len(tips)/2]) // even count: the upper middle
	old, had := s.Rates.get(chain)
	n := FeeRate{Rate: rate, Tip: tip, Millis: s.Millis, BaseRate: rate, BaseTip: tip, BaseMillis: s.Millis}
	n.Data = min(data[len(data)/2], payouts.MostData(p))
	if had {
		n.BaseRate, n.BaseTip, n.BaseMillis = old.BaseRate, old.BaseTip, old.BaseMillis
		n.Rate = min(max(rate, n.BaseRate/2, p.MinRate), 2*n.BaseRate)
		n.Tip = min(max(tip, n.BaseTip/2, p.MinTip), 2*max(n.BaseTip, 1))
		if s.Millis-n.BaseMillis >= s.feeWindow(chain) {
			n.BaseRate, n.BaseTip, n.BaseMillis = old.Rate, old.Tip, s.Millis // not the new one, or it could double twice at once
		}
	}
	s.Rates.put(chain, n)
}

// Chain heights.

// heights: the attested tip is the FactQuorum-th largest of the members' newest
// heights, so an honest member has seen that far.
//
// Why not equal (height, hash) pairs: members read a fast chain at different
// moments and say only their newest block, so pairs would often not meet. No
// money follows from a tip alone: what does, names its block hash itself.
func (x *execution) heights(m MemberID, reports []HeightReport) Code {
	s := x.s
	if len(reports) == 0 || len(reports) > core.MaxReports {
		return Malformed
	}
	e := s.Epoch()
	for _, r := range reports {
		if _, ok := s.Chain(r.Chain); !ok || len(r.Hash) > core.MaxTextInFacts || r.Height > core.MaxClockMillis {
			return Malformed
		}
		seat := s.Seats.at(m.String())
		seat.Heights = core.Upsert(seat.Heights, r, func(h HeightReport) string { return h.Chain })
		s.Seats.put(m.String(), seat)

		var hs []uint64
		for _, mm := range e.Members {
			for _, h := range s.Seats.at(mm.ID.String()).Heights {
				if h.Chain == r.Chain {
					hs = append(hs, h.Height)
				}
			}
		}
		if len(hs) < e.FactQuorum {
			continue
		}
		slices.Sort(hs)
		h := hs[len(hs)-e.FactQuorum]
		if old := s.Tips.at(r.Chain); h > old.Height {
			s.Tips.put(r.Chain, ChainTip{Height: h, Millis: s.Millis})
		}
	}
	return OK
}
