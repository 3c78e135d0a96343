package guardian

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/ledger"
)

// disputeAfter is how long a check may fail before that is a dispute. A guardian's Ethereum node that
// is one finality step behind the members' needs about a quarter of it.
const disputeAfter = 30 * time.Minute

// Report is the result of a guardian's look.
type Report struct {
	Height uint64    `json:"height"` // LogIndex of the guardian's snapshot
	Time   time.Time `json:"time"`   // ledger time of that snapshot
	Claims uint64    `json:"claimsSats"`
	Bonds  uint64    `json:"bondsSats"`       // unspent bonds that the current guardians can take
	Theft  *Theft    `json:"theft,omitempty"` // set if a theft is proven
	Alarm  string    `json:"alarm,omitempty"` // what is wrong, or empty

	Root ledger.Hash `json:"root,omitzero"` // of the guardian's snapshot
	// NewestHeight and NewestRoot name the newest replayed root while it is ahead of the guardian's snapshot,
	// and Waiting reports which check it has not passed.
	NewestHeight uint64      `json:"newestHeight,omitempty"`
	NewestRoot   ledger.Hash `json:"newestRoot,omitzero"`
	Waiting      string      `json:"waiting,omitempty"`
	// Warning names the checks that this guardian cannot make, and reports if the bonds fall short of the claims.
	Warning string `json:"warning,omitempty"`
	// KeyFingerprint names the newest keys, after a key rotation.
	KeyFingerprint string `json:"keyFingerprint,omitempty"`
	// Escrows is what the guardian did as an escrow guardian. Alarm names its problem or its first refusal.
	Escrows *EscrowReport `json:"escrows,omitempty"`
}

// Look replays the cluster's new log entries, and compares the result with the guardian's own chain nodes and
// prices. The newest root that passes all checks becomes the guardian's snapshot. Findings are in the report;
// an error means that the guardian has no state yet or cannot do its work.
func (g *Guardian) Look(ctx context.Context) (r Report, err error) {
	unlock, err := g.lock(ctx)
	if err != nil {
		return r, err
	}
	defer unlock()
	g.publish() // Another process may have accepted a root.
	defer g.publish()
	g.noteAbsence()
	var found finding
	p, err := g.follow(ctx)
	if err == nil && g.cosigner != nil && g.latest() != nil { // The other chains can take minutes, so escrows come first.
		r.Escrows = g.serveEscrows(ctx)
		defer func() { r.Alarm = joinNotes(r.Alarm, r.Escrows.alarm()) }()
	}
	if err == nil && g.newestRoot().state != nil {
		p, found, err = g.inspectAfter(ctx, p)
	}
	if err == nil && found.verdict == verdictSound {
		r.Waiting, err = g.advance()
	}
	g.audit.LastLook, g.audit.AllClear = g.now(), time.Time{}
	if err == nil && g.books != nil && g.alarm(p, found, r.Waiting) == "" {
		g.audit.AllClear = g.audit.LastLook
	}
	if err := errors.Join(err, g.saveReplica()); err != nil {
		return r, err
	}
	if g.newestRoot().state == nil {
		if p.gap != "" {
			return r, errors.New(p.gap + acceptHint)
		}
		return r, errors.Join(errors.New("no snapshot could be downloaded or computed yet"), p.problem)
	}
	r.Theft, r.Alarm, r.Warning = found.theft, g.alarm(p, found, r.Waiting), g.warning()
	if r.Escrows == nil || r.Escrows.Problem == "" && r.Theft == nil { // An escrow guardian who cannot sign is not watching.
		r.Warning = joinNotes(r.Warning, g.heartbeat(ctx))
	}
	return r, g.report(ctx, &r)
}

// noteAbsence records that the log may have stopped while the guardian was not running. An absence
// does not count if the guardian already had evidence. Neither does one of up to a day that began
// after the log had stopped, because servers keep whatever the cluster has added in that time.
func (g *Guardian) noteAbsence() {
	a := &g.audit
	absence := g.now().Sub(a.LastLook)
	if absence <= max(upToDateWithin, 2*g.every) {
		return
	}
	a.Left, a.Returned = a.LastLook, g.now() // Even an absence that excuses no gap lets chain nodes prune history.
	for i, f := range a.Facts {
		a.Facts[i].Missed = f.Missed || !f.Contradicted && a.duringAbsence(f.Time) && g.now().Sub(f.Time) > historyKept
	}
	if v := g.latest(); v != nil && !a.LastLook.IsZero() {
		_, err := g.Theft()
		if err == nil || a.LastLook.Sub(ledgerTime(v)) > upToDateWithin && absence < 24*time.Hour {
			return
		}
	}
	a.Away = true
}

// inspectAfter reads the chains after the log has been read. A payout that is planned and mined in between
// looks like a loss, so after an unproven result it reads the log once more.
func (g *Guardian) inspectAfter(ctx context.Context, p progress) (_ progress, found finding, err error) {
	if err := g.restoreArchive(ctx); err != nil {
		return p, found, err
	}
	if err := g.readPrices(ctx, g.latest()); err != nil {
		return p, found, err
	}
	if found, err = g.compareWithChains(ctx, p); err != nil || found.verdict != verdictUnproven || p.catchingUp {
		return p, found, err
	}
	again, err := g.readLog(ctx)
	if err != nil || !again.advanced {
		return p, found, err
	}
	found, err = g.compareWithChains(ctx, again)
	return again, found, err
}

func (g *Guardian) compareWithChains(ctx context.Context, p progress) (finding, error) {
	v := g.latest()
	found, err := g.inspect(ctx, v, g.excuse(p))
	if err != nil {
		return found, err
	}
	g.checkFacts(ctx, g.inspected.state)
	g.checkLiquidations(v)
	g.recordCustody(p, found.theft)
	return found, nil
}

// excuse returns the reason why the replayed state may lack honest payouts or cannot be relied on. Any
// loss is then unproven. A log that is merely withheld from a running guardian is no excuse, or thieves
// would switch their nodes off.
func (g *Guardian) excuse(p progress) string {
	a := &g.audit
	if i := slices.IndexFunc(a.Disputes, func(d dispute) bool { return d.Fork }); i >= 0 {
		return a.Disputes[i].Reason
	}
	if i := slices.IndexFunc(a.Facts, func(f fact) bool { return f.Contradicted }); i >= 0 {
		return fmt.Sprintf("this guardian's chain node contradicts %s", a.Facts[i])
	}
	switch {
	case a.Stalled != "":
		return "the log cannot be replayed: " + a.Stalled
	case p.catchingUp:
		return "this guardian is still replaying the log"
	case a.Away:
		return "the log is missing for a time in which this guardian was not running"
	case g.latest().Version < firstLogVersion: // Nor is there a snapshot to cross the gap while a member is offline.
		return "this guardian has yet to follow the cluster's migration, and the nodes may have no log from before it"
	}
	return ""
}

const acceptHint = "; compare state roots with the other guardians, and then run coffer guardian accept ROOT"

func (g *Guardian) alarm(p progress, found finding, waiting string) string {
	a, age := &g.audit, g.now().Sub(ledgerTime(g.latest()))
	switch {
	case found.theft != nil:
		return "theft: " + found.theft.String()
	case found.verdict != verdictSound && p.gap != "": // The payouts in the gap look like losses.
		return "unproven: " + found.reason + "; " + p.gap + acceptHint
	case found.verdict != verdictSound:
		return "unproven: " + found.reason
	case len(a.Disputes) > 0:
		return "dispute: " + a.Disputes[0].Reason + acceptHint
	case waiting != "" && g.now().Sub(a.WaitingSince) >= disputeAfter:
		return "dispute: " + waiting + acceptHint
	case a.Stalled != "":
		return "the log cannot be replayed: " + a.Stalled
	case p.gap != "":
		return p.gap + acceptHint
	case p.problem != nil && age > time.Duration(g.Patience):
		return "cannot download a newer snapshot: " + p.problem.Error()
	case !p.catchingUp && age > max(time.Duration(g.Patience), disputeAfter):
		return "no server has a log entry after " + ledgerTime(g.latest()).Format(time.RFC3339)
	}
	return ""
}

func (g *Guardian) warning() string {
	var list []string
	v := g.latest()
	if g.inspected.lacksRecords {
		list = append(list, "no server has sent the archived records that this guardian lacks")
	}
	if names := g.unwatched(v); len(names) > 0 {
		list = append(list, "these chains are not checked, because no node is configured: "+strings.Join(names, ", "))
	}
	if g.cosigner != nil && guardsBonds(v, g.cosigner.key) {
		list = append(list, "this key also guards bonds, so it should not be online: give the escrow guardian a directory and a key of its own")
	}
	var unquoted []string
	for _, a := range v.Assets {
		if !g.quotes(a.PriceSymbol()) && !slices.Contains(unquoted, a.PriceSymbol()) {
			unquoted = append(unquoted, a.PriceSymbol())
		}
	}
	if len(unquoted) > 0 {
		list = append(list, "these prices are not checked, because no configured venue lists them: "+strings.Join(unquoted, ", "))
	}
	return strings.Join(list, "; ")
}

func joinNotes(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return a + "; " + b
}

func (g *Guardian) report(ctx context.Context, r *Report) error {
	if len(g.candidates) > 0 {
		newest := g.newestRoot()
		r.NewestHeight, r.NewestRoot = newest.state.Height, newest.root()
		r.Waiting = cmp.Or(r.Waiting, "the chains must first show that nothing is missing")
	}
	if g.books == nil {
		return nil
	}
	r.Height, r.Root, r.Time = g.cert.Approval.RootHeight, g.cert.Approval.Root, ledgerTime(g.books)
	if g.books.KeyGeneration() > 1 {
		r.KeyFingerprint = g.books.KeyFingerprint()
	}
	claims, err := g.Claims()
	if err != nil {
		return err
	}
	for _, sats := range claims {
		r.Claims += sats
	}
	bonds, err := g.bonds(ctx)
	onlyEscrows := g.cosigner != nil && len(g.books.Params.Guardians) == 0
	if r.Bonds = bonds.all; err == nil && bonds.lasting < r.Claims && !onlyEscrows {
		// It names no amount, because the watcher prints a warning again whenever its text changes.
		r.Warning = joinNotes(r.Warning, "the bonds that cannot be taken back within 30 days are worth less than the claims")
	}
	if r.Alarm != "" { // A failure of the Bitcoin node must not hide the alarm, which usually names it.
		return nil
	}
	return err
}
