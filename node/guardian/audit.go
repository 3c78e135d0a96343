package guardian

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/internal/userfile"
	"github.com/coffer-network/coffer/ledger"
)

const (
	// maxOpenChecks bounds the facts and the liquidations that wait for their checks, and maxDisputes the
	// disputes. Beyond these limits, a single dispute represents the rest.
	maxOpenChecks = 100_000
	maxDisputes   = 64
	// rootsBelow and rootsAbove bound the certificates kept for Accept, on either side of the guardian's
	// snapshot. There is about one root per minute.
	rootsBelow = 120
	rootsAbove = 1440
)

// audit is the durable record of what keeps the guardian's snapshot from advancing.
type audit struct {
	Height       uint64        `json:"height"` // of the newest entry whose effects are recorded here
	Facts        []fact        `json:"facts,omitempty"`
	Liquidations []liquidation `json:"liquidations,omitempty"`
	Liquidated   uint64        `json:"liquidated,omitempty"` // the height of the last liquidation
	Disputes     []dispute     `json:"disputes,omitempty"`
	PassedOver   []heightRange `json:"passedOver,omitempty"` // roots with a fact reversed before its confirmation
	Readings     []reading     `json:"readings,omitempty"`
	WaitingSince time.Time     `json:"waitingSince,omitzero"` // since when no new root has passed the checks
	AllClear     time.Time     `json:"allClear,omitzero"`     // the time of the last look, unless it had an alarm
	Custody      custodyRecord `json:"custody,omitzero"`

	// ExcessSats is the excess of claims over custody at the start or at the last Accept.
	ExcessSats *uint64 `json:"excessSats,omitempty"`
	// Trusted is the epoch of the last root given to Accept. Roots that merely passed the checks do
	// not count, because thieves can vote for puppets in a log that replays correctly.
	Trusted  *ledger.Epoch `json:"trusted,omitempty"`
	Accepted time.Time     `json:"accepted,omitzero"` // when Accept last ran

	Recovery seenRecovery `json:"recovery,omitzero"` // the last disaster recovery

	HadLog   bool      `json:"hadLog,omitempty"` // a log page was replayed at some time
	LastLook time.Time `json:"lastLook,omitzero"`
	Away     bool      `json:"away,omitempty"`    // the guardian was not running, and has not caught up since
	Left     time.Time `json:"left,omitzero"`     // when its last absence began, even one that did not set Away
	Returned time.Time `json:"returned,omitzero"` // when that absence ended
	Stalled  string    `json:"stalled,omitempty"` // why a certified page cannot be replayed

	Roots       []certifiedRoot `json:"roots,omitempty"`
	BaseTime    time.Time       `json:"baseTime,omitzero"` // of hourFile
	BaseHeights [2]uint64       `json:"baseHeights"`       // of previousHourFile and hourFile
}

// dispute keeps every root from its height on from becoming the guardian's snapshot, until Accept ends it.
type dispute struct {
	Height uint64 `json:"height"`
	Reason string `json:"reason"`
	// Fork means that another history exists, which may have planned spends that this one lacks.
	Fork bool `json:"fork,omitempty"`
}

// heightRange is the log heights from From up to, but not including, Below.
type heightRange struct {
	From  uint64 `json:"from"`
	Below uint64 `json:"below"`
}

type certifiedRoot struct {
	Height      uint64      `json:"height"`
	Root        ledger.Hash `json:"root"`
	Certificate []byte      `json:"certificate"` // CBOR
}

func (g *Guardian) readAudit() error {
	g.audit, g.auditBytes = audit{}, nil
	b, err := userfile.Read(g.at(auditFile), userfile.MaxData)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := json.Unmarshal(b, &g.audit); err != nil {
		return fmt.Errorf("%s: %w", g.at(auditFile), err)
	}
	g.auditBytes = b
	return nil
}

func (g *Guardian) writeAudit() error {
	g.audit.forgetRoots(g.cert.Approval.RootHeight)
	g.audit.PassedOver = slices.DeleteFunc(g.audit.PassedOver, func(r heightRange) bool { return r.Below <= g.cert.Approval.RootHeight })
	b, err := json.Marshal(g.audit)
	if err != nil {
		return err
	}
	if err := atomicfile.Write(g.at(auditFile), b); err != nil {
		return err
	}
	g.auditBytes = b
	return nil
}

func (a *audit) rememberRoot(c ledger.Certificate) {
	a.Roots = slices.DeleteFunc(a.Roots, func(r certifiedRoot) bool { return r.Height >= c.Approval.RootHeight })
	a.Roots = append(a.Roots, certifiedRoot{c.Approval.RootHeight, c.Approval.Root, ledger.Marshal(c)})
}

func (a *audit) forgetRoots(booksHeight uint64) {
	below := 0
	for below < len(a.Roots) && a.Roots[below].Height <= booksHeight {
		below++
	}
	a.Roots = slices.Concat(a.Roots[max(0, below-rootsBelow):below], a.Roots[max(below, len(a.Roots)-rootsAbove):])
}

func (a *audit) dispute(d dispute) {
	if slices.ContainsFunc(a.Disputes, func(old dispute) bool { return old.Reason == d.Reason }) {
		return
	}
	if n := len(a.Disputes); n >= maxDisputes { // The last one moves up, so that Accept cannot pass over d.
		d.Height, d.Fork = max(d.Height, a.Disputes[n-1].Height), d.Fork || a.Disputes[n-1].Fork
		a.Disputes = a.Disputes[:n-1]
	}
	a.Disputes = append(a.Disputes, d)
}

// notes are the effects of log entries that the replay alone cannot vouch for.
type notes struct {
	facts        []fact
	liquidations []liquidation
	disputes     []dispute
}

// add notes the effects of the entry that led to s. counted is the chain fact that it settled, if any.
func (n *notes) add(s *ledger.State, events []ledger.Event, counted *fact) {
	disputed := func(format string, args ...any) {
		n.disputes = append(n.disputes, dispute{Height: s.Height, Reason: fmt.Sprintf(format, args...) + fmt.Sprintf(" at height %d", s.Height)})
	}
	if counted != nil && counted.reused {
		disputed("the members counted %s, whose ID the ledger had already,", counted)
	} else if counted != nil {
		counted.Height, counted.Time = s.Height, ledgerTime(s)
		n.facts = append(n.facts, *counted)
	}
	for _, e := range events {
		switch e.Name {
		case ledger.EventLiquidated, ledger.EventLiquidates, ledger.EventEscrowSeized, ledger.EventWrittenOff, ledger.EventLossRecovered, ledger.EventOfferFilled,
			ledger.EventRemainderSettled:
			n.addLiquidation(s, e)
		case "asset-listed":
			disputed("the asset %s was listed", e.Asset)
		case "socialised": // Only a vote emits this. Bad debt follows from the prices that are checked above.
			disputed("a loss of %s was spread over its depositors", e.Asset)
		case "order-settled":
			disputed("the members voted to settle a slash order")
		case ledger.EventPayoutRecorded:
			disputed("the members voted that a lost history made payout %d", e.Outflow)
		case ledger.EventPayoutDebited:
			disputed("the members voted to debit account %s for a payout of a lost history", e.Account)
		case "batch":
			// Such a vote changes the ledger by what it says about a chain, and no fact records that.
			if outcome, voted := strings.CutPrefix(e.Note, "hold-left "); voted && outcome != ledger.VoteResume {
				disputed("the members voted for the outcome %q of held batch %d", outcome, e.Batch)
			}
		}
	}
}

// liquidatedBelow returns the height of the last liquidation below a height, or earlier if there is none.
func (n *notes) liquidatedBelow(height, earlier uint64) uint64 {
	for _, l := range slices.Backward(n.liquidations) {
		if l.Height < height {
			return l.Height
		}
	}
	return earlier
}

// duringAbsence reports whether a fact of that time belongs to the last absence. That includes the
// minutes before it, which the last look's log or chain nodes may not have reached.
func (a *audit) duringAbsence(t time.Time) bool {
	return t.After(a.Left.Add(-upToDateWithin)) && t.Before(a.Returned)
}

// record adds the notes of a replayed page to the audit.
func (g *Guardian) record(s *ledger.State, n notes) {
	a, unwatched := &g.audit, g.unwatched(s)
	first := a.Height + 1
	if s.Height > a.Height {
		a.Height, a.HadLog, a.Stalled = s.Height, true, ""
	}
	for _, f := range n.facts {
		if !slices.Contains(unwatched, f.Chain) {
			f.Missed = (a.Away || a.duringAbsence(f.Time)) && g.now().Sub(f.Time) > historyKept
			a.addFact(f, n.liquidatedBelow(f.Height, a.Liquidated))
		}
	}
	a.Liquidated = n.liquidatedBelow(s.Height+1, a.Liquidated)
	if len(g.Venues) > 0 {
		a.Liquidations = append(a.Liquidations, n.liquidations...)
	}
	for _, d := range n.disputes {
		a.dispute(d)
	}
	if n := len(a.PassedOver); n > maxDisputes { // Merge them into one range.
		from := slices.MinFunc(a.PassedOver, func(x, y heightRange) int { return cmp.Compare(x.From, y.From) }).From
		a.PassedOver = []heightRange{{from, a.PassedOver[n-1].Below}}
	}
	if len(a.Facts) > maxOpenChecks || len(a.Liquidations) > maxOpenChecks {
		// The dispute replaces the checks that are dropped, and Accept can end it.
		a.Facts, a.Liquidations = a.Facts[:min(len(a.Facts), maxOpenChecks)], a.Liquidations[:min(len(a.Liquidations), maxOpenChecks)]
		a.dispute(dispute{Height: first, Reason: fmt.Sprintf("more than %d checks were open at height %d", maxOpenChecks, s.Height)})
	}
}
