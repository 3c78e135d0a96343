// Package signers answers whether a cluster can sign, and if not, why. The status, the metrics, the explanation of a
// waiting payout and the permission to restart all use this answer.
//
// Each node finds its own obstacles and reports them to the other members. A member speaks only for itself, so a false
// report can change the count of signers by one. Nothing in the ledger or in signing depends on a report.
package signers

import (
	"slices"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
)

// These are the values of client.Obstacle.Cause.
const (
	Offline   = "offline"
	Ledger    = "ledger"
	Clock     = "clock"
	Custody   = "custody"
	Shares    = "shares"
	Journal   = "journal"
	Chain     = "chain"
	Limit     = "limit"
	Screening = "screening"
	Backup    = "backup"
)

// effect is what a member cannot do because of an obstacle. Each effect includes those before it.
type effect int

const (
	noResharing effect = iota
	noSigning
	noApproving
)

// causes describes each cause. A report contains no text, so that a member cannot write into another node's status.
var causes = map[string]struct {
	effect effect
	text   string
}{
	Offline:   {noApproving, "it is offline"},
	Ledger:    {noApproving, "its ledger is not current or not verified"},
	Clock:     {noApproving, "its clock is wrong"},
	Custody:   {noApproving, "it disputes an attested custody balance"},
	Shares:    {noApproving, "it has no usable key shares"},
	Journal:   {noSigning, "its journal is failing"},
	Chain:     {noSigning, "it has no current view of the chain, or that view contradicts the ledger"},
	Limit:     {noSigning, "it refuses a pending payout because of a limit or screening"},
	Screening: {noSigning, "its screening service is failing"},
	Backup:    {noResharing, "it cannot write a backup"},
}

// Obstacle returns an obstacle with the standard text. chain is empty if it concerns all chains.
func Obstacle(cause, chain string) client.Obstacle {
	return client.Obstacle{Cause: cause, Chain: chain, Text: causes[cause].text}
}

// Prevents reports whether an obstacle keeps a member from signing on a chain, or on all chains if chain is empty.
// A refused payout holds up later ones only on an EVM network, where they need the next nonce.
func Prevents(o client.Obstacle, chain string) bool {
	if o.Cause == Limit && !ledger.IsEVM(o.Chain) {
		return false
	}
	return causes[o.Cause].effect >= noSigning && (o.Chain == "" || o.Chain == chain)
}

// BlocksResharing reports whether an obstacle keeps a member from finishing a key generation or resharing. Missing key
// shares do not, because a resharing replaces them, and screening concerns only payouts.
func BlocksResharing(o client.Obstacle) bool {
	return o.Chain == "" && o.Cause != Shares && o.Cause != Screening
}

// Assessment is what one node knows about the members' ability to sign.
type Assessment struct {
	state     *ledger.State
	obstacles map[ledger.MemberID][]client.Obstacle
}

// Assess combines the reported obstacles with the ledger's record of who is online. gone lists the members that are
// offline although the ledger cannot know it. A member that is online and reports nothing counts as able to sign.
func Assess(v *ledger.State, gone []ledger.MemberID, reported map[ledger.MemberID][]client.Obstacle) Assessment {
	a := Assessment{v, map[ledger.MemberID][]client.Obstacle{}}
	explained := func(o client.Obstacle) bool { return o.Cause == Clock || o.Cause == Ledger }
	for _, m := range append(slices.Clone(v.Epoch().Members), v.Followers()...) {
		a.obstacles[m.ID] = reported[m.ID]
		// A member with a wrong clock or an old ledger is connected, although its attestations do not count.
		if v.Epoch().Has(m.ID) && !Present(v, gone, m.ID) && !slices.ContainsFunc(reported[m.ID], explained) {
			a.obstacles[m.ID] = append([]client.Obstacle{Obstacle(Offline, "")}, reported[m.ID]...)
		}
	}
	return a
}

// Present reports whether a member's last attested clock is recent enough for it to be asked to sign first.
func Present(v *ledger.State, gone []ledger.MemberID, m ledger.MemberID) bool {
	seat, _ := v.Seats.Get(m.String())
	return seat.Millis != 0 && seat.Millis+v.Params.PresenceMillis >= v.Millis && !slices.Contains(gone, m)
}

// Of returns a member's obstacles.
func (a Assessment) Of(m ledger.MemberID) []client.Obstacle { return a.obstacles[m] }

// SpareOn returns how many more members can fail before payouts on a chain stop. If it is negative, they have stopped.
func (a Assessment) SpareOn(chain string) int {
	var approvers, signers []ledger.MemberID
	for _, m := range a.state.Epoch().Members {
		if !slices.ContainsFunc(a.Of(m.ID), func(o client.Obstacle) bool { return causes[o.Cause].effect == noApproving }) {
			approvers = append(approvers, m.ID)
		}
		if !slices.ContainsFunc(a.Of(m.ID), func(o client.Obstacle) bool { return Prevents(o, chain) }) {
			signers = append(signers, m.ID)
		}
	}
	return Spare(a.state.Epoch(), a.state.Quarantined, approvers, signers)
}

// Spare returns the lowest SpareOn of all chains.
func (a Assessment) Spare() int {
	spare := a.SpareOn("")
	for _, c := range a.state.Chains {
		spare = min(spare, a.SpareOn(c.Name))
	}
	return spare
}

// Spare returns by how many members the given ones exceed what a payout needs. Enough of them must order and approve
// (Q) and attest, and m must sign, of which at most one may be in quarantine.
func Spare(e ledger.Epoch, quarantined func(ledger.MemberID) bool, approvers, signers []ledger.MemberID) int {
	established := len(slices.DeleteFunc(slices.Clone(signers), quarantined))
	return min(len(approvers)-max(e.Q(), e.FactQuorum), min(len(signers), established+1)-e.M)
}

// Describe returns an obstacle's text, with the chain that it concerns.
func Describe(o client.Obstacle) string {
	if o.Chain == "" {
		return o.Text
	}
	return "on " + o.Chain + ", " + o.Text
}
