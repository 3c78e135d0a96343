package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/meeting"
	"github.com/coffer-network/coffer/tss/keystore"
)

// ErrIncomplete means that too few witnesses can prove that a history contains everything that was signed.
var ErrIncomplete = errors.New("the members cannot prove a history complete")

// offer announces the history that a participant can send.
type offer struct {
	Participants ledger.Hash        `cbor:"1,keyasint"`
	File         meeting.File       `cbor:"2,keyasint"`
	Epoch        uint64             `cbor:"3,keyasint"`
	Height       uint64             `cbor:"4,keyasint"`
	Shares       []keystore.ShareID `cbor:"5,keyasint"`
	Signed       bool               `cbor:"6,keyasint"` // in an earlier run
	Proof        ledger.Hash        `cbor:"7,keyasint"` // the hash of the proof from an earlier run, or of no bytes
}

// before orders offers from the newest to the oldest.
func (o offer) before(other offer) int {
	return cmp.Or(cmp.Compare(other.Epoch, o.Epoch), cmp.Compare(other.Height, o.Height))
}

// verdict is a participant's opinion of one offered history.
type verdict struct {
	File      meeting.File `cbor:"1,keyasint"`
	Refusal   string       `cbor:"2,keyasint"` // why it cannot continue from this history
	Verified  bool         `cbor:"3,keyasint"` // as Quench.Replayed
	NoWitness string       `cbor:"4,keyasint"`
	Disk      bool         `cbor:"5,keyasint"` // its records are its disk, and not its journal
	HasEnd    bool         `cbor:"6,keyasint"` // as Quench.hasEnd
}

// Plan is what the operators confirm.
type Plan struct {
	Code         string        `json:"code"` // the same for all operators
	Of           string        `json:"of"`   // the member that supplies the history
	Height       uint64        `json:"height"`
	Time         time.Time     `json:"time"`
	Epoch        uint64        `json:"epoch"` // that begins
	OpenPayouts  int           `json:"open_payouts"`
	Participants []Participant `json:"participants"`
	Removed      []string      `json:"removed,omitempty"`
	Absent       []string      `json:"absent,omitempty"`      // members that remain, but do not take part
	Warnings     []string      `json:"warnings,omitempty"`    // of this node's chain check
	PassedOver   []string      `json:"passed_over,omitempty"` // why newer histories were not chosen
	OwnJournal   bool          `json:"own_journal"`           // this node witnesses with its journal

	// RefreshBlockers lists what would keep payouts stopped after the recovery, as far as this node knows.
	RefreshBlockers []string `json:"refresh_blockers,omitempty"`
}

// Participant is a node's part in a Plan.
type Participant struct {
	Name      string `json:"name"`
	Height    uint64 `json:"height"`               // of its records
	Witness   string `json:"witness,omitempty"`    // "disk" or "journal"
	NoWitness string `json:"no_witness,omitempty"` // why it is none
	KeyShares bool   `json:"key_shares"`
}

// choose examines the offered histories in order, until one has enough witnesses. A false offer thus
// costs only time. The result is in r.q, r.verdicts and r.plan.
func (r *completion) choose(ctx context.Context, own offer) (err error) {
	if r.offers, err = meeting.Exchange(ctx, r.meeting, "records", own); err != nil {
		return err
	}
	if who := r.names(func(m ledger.MemberID) bool { return r.offers[m].Participants != own.Participants }); who != "" {
		return fmt.Errorf("this node expects %s to take part, but the list differs at %s: all operators must pass the same --gone and --without",
			r.names(func(ledger.MemberID) bool { return true }), who)
	}
	owners := slices.Clone(r.members)
	slices.SortStableFunc(owners, func(a, b ledger.Member) int { return r.offers[a.ID].before(r.offers[b.ID]) })
	var reasons []string
	for _, owner := range owners {
		offered := r.offers[owner.ID]
		if offered.Height == 0 {
			continue
		}
		r.Progress(fmt.Sprintf("Verifying the history of %s up to height %d.", owner.Name, offered.Height))
		v := r.examine(ctx, owner.ID)
		if r.verdicts, err = meeting.Exchange(ctx, r.meeting, "verdict on history "+owner.ID.String()[:16], v); err != nil {
			return err
		}
		if who := r.names(func(m ledger.MemberID) bool { return r.verdicts[m].File != v.File }); who != "" {
			return fmt.Errorf("%s offered this node another history than was examined by %s", owner.Name, who)
		}
		err := r.judge()
		if err == nil {
			r.describe(owner)
			r.plan.PassedOver = reasons
			return nil
		}
		if reason := err.Error(); len(reasons) == 0 || !strings.HasSuffix(reasons[len(reasons)-1], reason) {
			reasons = append(reasons, fmt.Sprintf("The history of %s at height %d: %s", owner.Name, offered.Height, reason))
		}
	}
	if len(reasons) == 0 {
		return fmt.Errorf("%w; as for this node, %s", errNoLedger, r.records.NoWitness)
	}
	if who := r.names(func(m ledger.MemberID) bool { return r.offers[m].Signed }); who != "" {
		reasons = append(reasons, "These members report having signed their history: "+who+
			". Do not leave out one that has signed a plan which you confirmed, or no history may get enough signatures.")
	}
	return fmt.Errorf("%w.\n%s", ErrIncomplete, strings.Join(reasons, "\n"))
}

// examine downloads and replays a participant's history, and compares it with this node's records and chains.
func (r *completion) examine(ctx context.Context, owner ledger.MemberID) verdict {
	v := verdict{File: r.offers[owner].File, Disk: !r.records.Journal}
	if err := r.load(ctx, owner); err != nil {
		v.Refusal = printable(err.Error())
		return v
	}
	v.Verified, v.HasEnd, r.plan.Warnings = r.q.Replayed, r.q.hasEnd, nil
	err := r.q.witnesses()
	if err == nil && !v.Disk && r.SignedWithoutJournal {
		err = errors.New("it may have signed without its journal")
	}
	if err == nil {
		r.plan.Warnings, err = r.node.cfg.CheckChains(ctx, r.q.State)
	}
	if err != nil {
		v.NoWitness = printable(err.Error())
	}
	return v
}

// load makes a participant's history the chosen one of r.q.
func (r *completion) load(ctx context.Context, owner ledger.MemberID) (err error) {
	if err := errors.Join(r.q.release(), os.RemoveAll(r.path(chosenFile))); err != nil {
		return err
	}
	q, offered := &Quench{node: r.node, gone: r.gone, own: ownLedger{SeatHistory: r.records}}, r.offers[owner]
	r.q = q
	if err := r.meeting.Download(ctx, owner, offered.File, r.path(chosenFile)); err != nil {
		return fmt.Errorf("download: %w", err)
	}
	if q.Chosen, err = ReadHistory(r.path(chosenFile)); err != nil {
		return err
	}
	if err := q.replay(); err != nil {
		return err
	}
	if q.State.Height != offered.Height || q.State.Epoch().Number != offered.Epoch {
		return fmt.Errorf("it ends at height %d of epoch %d, which is not what was announced", q.State.Height, q.State.Epoch().Number)
	}
	for m, o := range r.offers {
		var h SeatHistory
		h.Self, h.Shares = m, o.Shares
		q.Seats = append(q.Seats, h)
	}
	if err := cmp.Or(q.plan(), q.State.TryRecovery(r.gone)); err != nil {
		return err
	}
	return q.maySign()
}

// judge returns nil if the verdicts allow a complete recovery from the examined history.
func (r *completion) judge() error {
	if own := r.verdicts[r.node.self]; own.Refusal != "" {
		return errors.New(own.Refusal)
	}
	var (
		e                 = r.q.State.Epoch()
		signers, verified int
		witnesses         []ledger.RecoveryWitness
		reasons           []string
		rejection         error
	)
	for _, m := range r.members {
		v := r.verdicts[m.ID]
		if v.Refusal != "" {
			rejection, v.NoWitness = fmt.Errorf("%s rejects it: %s", m.Name, printable(v.Refusal)), v.Refusal
		}
		if v.NoWitness == "" {
			witnesses = append(witnesses, ledger.RecoveryWitness{Signature: ledger.MemberSig{Member: m.ID}, Disk: v.Disk})
		} else {
			reasons = append(reasons, fmt.Sprintf("\n  %s is not a witness: %s", m.Name, printable(v.NoWitness)))
		}
		if e.Has(m.ID) {
			if signers++; v.Verified {
				verified++
			}
		}
	}
	slices.Sort(reasons)
	switch err := r.q.State.CheckWitnesses(witnesses); {
	case err != nil:
		return fmt.Errorf("%w%s", err, strings.Join(reasons, ""))
	case signers < e.Q():
		return fmt.Errorf("%d members take part, but %d must sign", signers, e.Q())
	case verified <= e.F:
		return fmt.Errorf("only %d members can verify its snapshot, but %d must", verified, e.F+1)
	}
	return cmp.Or(rejection, r.checkEnd())
}

// checkEnd keeps the owner of a disk, whose end no certificate covers, from filling it with a selection of the lost log:
// a price without the repayment before it, or a scanned height without the deposit. Either an honest member must have the
// same entries, or so many disks must lie within the history that no quorum has applied anything else. In the second
// case, the owner can still choose among pending commands, as any leader can.
func (r *completion) checkEnd() error {
	e, holders, disks := r.q.State.Epoch(), 0, 0
	for _, m := range e.Members {
		v := r.verdicts[m.ID]
		if v.HasEnd {
			holders++
		}
		if v.Disk && v.NoWitness == "" {
			disks++
		}
	}
	if r.q.Chosen.Journal || holders > e.F || disks > e.N()-e.Q()+e.F {
		return nil
	}
	return fmt.Errorf("it comes from a disk, so its last entries must be in the records of %d members, but are in those of %d "+
		"(a surviving disk beside a journal counts if its operator adds --signed-without-journal)", e.F+1, holders)
}

// describe completes r.plan.
func (r *completion) describe(owner ledger.Member) {
	p, s := &r.plan, r.q.State
	p.Code, p.Of, p.Height, p.Time, p.Epoch = r.planHash().String()[:16], owner.Name, s.Height, r.q.Time(), r.q.Next.Number
	for _, o := range s.Outflows.All() {
		if o.Reserves() && o.Account != "" {
			p.OpenPayouts++
		}
	}
	for _, m := range r.members {
		v := r.verdicts[m.ID]
		row := Participant{Name: m.Name, Height: r.offers[m.ID].Height, NoWitness: printable(v.NoWitness), KeyShares: slices.Contains(r.q.Holders, m.ID)}
		switch {
		case v.NoWitness != "":
		case v.Disk:
			row.Witness = "disk"
		default:
			row.Witness, p.OwnJournal = "journal", p.OwnJournal || m.ID == r.node.self
		}
		p.Participants = append(p.Participants, row)
	}
	slices.SortFunc(p.Participants, func(a, b Participant) int { return cmp.Compare(a.Name, b.Name) })
	for _, m := range s.Epoch().Members {
		if _, takesPart := r.offers[m.ID]; slices.Contains(r.gone, m.ID) {
			p.Removed = append(p.Removed, m.Name)
		} else if !takesPart {
			p.Absent = append(p.Absent, m.Name)
		}
	}
	p.RefreshBlockers = append(p.RefreshBlockers, absenceBlockers(p.Absent)...)
}

// planHash covers the file too, because that determines the new log's term and index.
func (r *completion) planHash() ledger.Hash {
	return hashOf(r.q.Approval, r.verdicts[r.node.self].File, r.digest())
}
