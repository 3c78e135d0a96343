package guardian

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// maxExcessBps is the part of all claims by which their excess over custody may grow between two
// calls of Accept.
const maxExcessBps = 50

// advance makes the newest candidate that passes all checks the guardian's snapshot. The caller has found no
// loss on any chain since the candidates arrived. The result says why the newest root had to wait, if it did.
//
// Older candidates matter on a busy cluster, where the newest root often contains a fact that the guardian's
// own chain node confirms only a little later.
func (g *Guardian) advance() (waiting string, err error) {
	if len(g.candidates) == 0 && g.books != nil && ledgerTime(g.latest()).Sub(ledgerTime(g.books)) > upToDateWithin {
		waiting = "the log continues, but the members have certified no newer state root"
	}
	for _, c := range slices.Backward(g.candidates) {
		why := g.unsound(c)
		if why == "" {
			g.audit.WaitingSince = time.Time{}
			err = g.keep(c)
			break
		}
		if waiting == "" {
			waiting = why
		}
	}
	if waiting != "" && g.audit.WaitingSince.IsZero() {
		g.audit.WaitingSince = g.now()
	}
	return waiting, err
}

// skipsChecks reports whether the guardian lacks prices or a chain node, and so needs strong certificates.
func (g *Guardian) skipsChecks(s *ledger.State) bool {
	return len(g.Venues) == 0 || len(g.unwatched(s)) > 0
}

// unsound returns the reason why a root cannot become the guardian's snapshot now, or "".
func (g *Guardian) unsound(c snapshot) string {
	s, a := c.state, &g.audit
	for _, d := range a.Disputes {
		if d.Height <= s.Height {
			return d.Reason
		}
	}
	for _, f := range a.Facts {
		if f.Height <= s.Height {
			return fmt.Sprintf("this guardian's chain node does not confirm %s", f)
		}
	}
	if slices.ContainsFunc(a.PassedOver, func(r heightRange) bool { return r.From <= s.Height && s.Height < r.Below }) {
		return "the state root has a deposit or a reversal that the members have since taken back"
	}
	for _, l := range a.Liquidations {
		if l.Height <= s.Height {
			return fmt.Sprintf("this guardian's prices do not confirm the liquidation at height %d", l.Height)
		}
	}
	if g.skipsChecks(s) && !c.cert.Strong(s.Epoch()) {
		return fmt.Sprintf("only %d members have approved the state root, which is too few for a guardian that skips checks", len(c.cert.Signatures))
	}
	if why := g.checkPrices(s); why != "" {
		return why
	}
	excess, claims, err := excessOfClaims(s)
	if err != nil {
		return err.Error()
	}
	if a.ExcessSats == nil { // The guardian began with a snapshot, and is responsible only for what came later.
		a.ExcessSats = &excess
		if g.books != nil {
			*a.ExcessSats, _, _ = excessOfClaims(g.books) // A snapshot that cannot be valued has no excess.
			return g.unsound(c)
		}
	}
	if grown := excess - min(excess, *a.ExcessSats); grown > claims/(10_000/maxExcessBps) {
		return fmt.Sprintf("the excess of claims over custody has grown by %d sats, which is more than 0.5%% of all claims", grown)
	}
	return ""
}

// excessOfClaims returns by how much all claims exceed the coins and the escrow loans that back them, and their
// total, both in satoshi. An excess comes from bad debt, from a booked loss or from fees beyond the floats.
func excessOfClaims(s *ledger.State) (excess, claims uint64, err error) {
	list, err := s.Claims()
	if err != nil {
		return 0, 0, err
	}
	for _, claim := range list {
		claims += claim.Sats
	}
	var c fixed.Calc
	held := map[string]fixed.Int{}
	for id, p := range s.Pools.All() {
		held[id] = p.Cash
	}
	for _, o := range s.Outflows.All() {
		// An escrow loan has no claim to its payout, and its debt counts below.
		if _, escrowed := s.Escrows.Get(o.Account); o.Reserves() && o.Kind != ledger.OutflowRefund && !escrowed {
			held[o.Asset] = c.Add(held[o.Asset], o.Gross)
		}
	}
	var value, bitcoin fixed.Int // USD · 10⁸
	for _, a := range s.Assets {
		p, _ := s.Prices.Get(a.ID)
		pool, _ := s.Pools.Get(a.ID)
		// What empty addresses would lack is all that a look expects in custody, so the rest is missing.
		// That includes fees beyond their vault's float. Other floats are unchecked and make up for nothing.
		everything := ledger.Check{Height: math.MaxInt64, Owed: pool.Unswept}
		expected := s.Shortage(a.ID, everything, fixed.Int{}, fixed.Int{}, func(ledger.Batch) bool { return false })
		owed := c.Add(c.Add(pool.Cash, pool.Reserved), pool.Suspended)
		missing := c.Sub(owed, owed.Min(expected))
		if missing.Less(pool.Missing) {
			missing = pool.Missing
		}
		value = c.Add(value, c.MulDivCeil(c.Sub(held[a.ID], held[a.ID].Min(missing)), p.Low, c.Pow10(a.Decimals)))
		if a.Chain == ledger.Bitcoin {
			bitcoin = p.Low
		}
	}
	custody, _ := c.MulDivCeil(value, c.Pow10(8), bitcoin).Uint64()
	for e := range s.LentEscrows() {
		custody += s.EscrowBacking(e)
	}
	return claims - min(claims, custody), claims, c.Err()
}
