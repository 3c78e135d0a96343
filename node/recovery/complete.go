package recovery

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/meeting"
)

// In a complete recovery, the operators' commands exchange these messages:
//
//	records       the newest history that each can send
//	verdict       for one history after another, whether each is its witness
//	confirmation  the operator's consent to the plan, with the witness's statement
//	signature     the approval of the new epoch, after which the node cannot run on its old history
//	proof         the hash of all statements and signatures, which become part of the new head
//	completion    the new log is on disk
//
// Every round waits for every participant. Tolerating a silent one would take a consensus protocol, and the refresh
// that follows needs all members anyway. Instead, errors name the participant, and the operators run the command again
// without it. That is possible at any point until the nodes start, because a node keeps the history that it has signed.

// These files are in workDir, within the data directory.
const (
	workDir     = "raft.recovery"
	recordsFile = "records"
	chosenFile  = "chosen"
	proofFile   = "proof"
)

// signedFile is the name that chosenFile gets when the node signs it.
func signedFile(a ledger.Approval) string { return "signed-" + a.Head.String()[:16] }

// signedHistory reports whether the node has signed a recovery and has not run since. It also returns the history, if
// that recovery was a complete one.
func (n *StoppedNode) signedHistory() (signed bool, h SeatHistory, err error) {
	note, err := ReadQuenchNote(n.Keys)
	if err != nil || note.Signed == nil || note.Begun {
		return false, h, err
	}
	if h, err = ReadHistory(filepath.Join(n.dir, workDir, signedFile(*note.Signed))); errors.Is(err, os.ErrNotExist) {
		err = nil
	}
	return true, h, err
}

// hasSigned reports whether a file equals the history of signedHistory. Another file with the same final state could
// lack the entries that guardians need.
func (n *StoppedNode) hasSigned(file string) (bool, error) {
	_, h, err := n.signedHistory()
	if err != nil || h.File == "" {
		return false, err
	}
	signed, err := meeting.Describe(h.File)
	if err != nil {
		return false, err
	}
	offered, err := meeting.Describe(file)
	return offered == signed, err
}

// Options are an operator's choices for a complete recovery. Members are given by name or ID.
type Options struct {
	Listen  string            // replaces the address in node.toml
	Peers   map[string]string // the addresses of members that have moved, or that this node's records lack
	Gone    []string          // members to remove
	Without []string          // members that remain, but do not take part
	Wait    time.Duration     // for each step of the other participants; the default is DefaultWait

	// SignedWithoutJournal keeps this node's journal from counting as a witness.
	SignedWithoutJournal bool

	// Confirm is required. It returns nil if the operator agrees to the plan.
	Confirm  func(Plan) error
	Progress func(string) // may be nil
}

// DefaultWait leaves operators the time to replay a long journal, and to discuss the plan.
const DefaultWait = 30 * time.Minute

// Outcome describes how far a complete recovery has come on this node.
type Outcome struct {
	Plan       Plan
	Signed     bool        // also set with an error: the node can no longer run on its old history
	Head       ledger.Hash // with which the new log begins
	Unfinished string      // names the participants that have not reported their completion
}

// completion is one run of a complete recovery.
type completion struct {
	Options
	participants
	node    *StoppedNode
	meeting *meeting.Meeting
	records SeatHistory // this node's own
	signed  bool

	earlierProof []byte // that an earlier run has collected

	offers   map[ledger.MemberID]offer
	verdicts map[ledger.MemberID]verdict
	q        *Quench
	plan     Plan
}

func hashOf(values ...any) ledger.Hash { return sha256.Sum256(ledger.Marshal(values)) }

func (r *completion) path(name string) string { return filepath.Join(r.node.dir, workDir, name) }

// Complete recovers the cluster together with the other operators, if enough witnesses prove that the history contains
// everything that was ever signed. Otherwise the error wraps ErrIncomplete.
func Complete(ctx context.Context, n *StoppedNode, o Options) (out Outcome, err error) {
	if o.Progress == nil {
		o.Progress = func(string) {}
	}
	r := &completion{Options: o, node: n, q: &Quench{node: n}}
	defer func() {
		if out.Plan, out.Signed = r.plan, r.signed; !r.signed {
			err = errors.Join(err, os.RemoveAll(r.path("")))
		}
		err = errors.Join(err, r.q.Close())
	}()
	r.plan.RefreshBlockers = n.refreshBlockers(ctx)
	for _, text := range r.plan.RefreshBlockers {
		r.Progress("Warning: the recovery can continue, but the key refresh after it would stall. " + text)
	}
	own, err := r.meet(ctx)
	if err != nil {
		return out, err
	}
	defer func() {
		if err != nil && ctx.Err() == nil { // After an interruption, the others wait for the next run.
			r.meeting.Leave()
		}
		err = errors.Join(err, r.meeting.Close())
	}()
	if err := r.choose(ctx, own); err != nil {
		return out, err
	}
	proof := ledger.RecoveryProof{Gone: r.gone}
	if proof.Witnesses, err = r.confirm(ctx); err != nil {
		return out, err
	}
	if proof.Certificate, err = r.certify(ctx); err != nil {
		return out, err
	}
	return r.apply(ctx, proof)
}

// meet reads this node's records, and connects to the participants. It returns this node's offer.
func (r *completion) meet(ctx context.Context) (own offer, err error) {
	r.Progress("Reading this node's records.")
	offered, err := r.prepare(ctx)
	if err != nil {
		return own, err
	}
	end := ownLedger{SeatHistory: offered}
	err = end.replay(r.node, r.path("replay"), 0)
	end.close()
	if err := errors.Join(err, os.RemoveAll(r.path("replay"))); err != nil {
		return own, err
	}
	if r.records.NoWitness != "" {
		r.Progress(fmt.Sprintf("This node is not a witness: %s.", r.records.NoWitness))
	}
	if r.participants, err = r.node.findParticipants(end.state, r.Options); err != nil {
		return own, err
	}
	own = offer{Participants: r.digest(), Epoch: end.state.Epoch().Number, Height: end.state.Height, Shares: r.records.Shares, Signed: r.signed}
	if r.earlierProof, err = os.ReadFile(r.path(proofFile)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return own, err
	}
	own.Proof = sha256.Sum256(r.earlierProof)
	if own.File, err = meeting.Describe(offered.File); err != nil {
		return own, err
	}
	r.meeting, err = meeting.Open(meeting.Config{
		Key: r.node.key, Listen: cmp.Or(r.Listen, r.node.cfg.Listen), File: offered.File, Wait: cmp.Or(r.Wait, DefaultWait), Progress: r.Progress,
		Others: slices.DeleteFunc(slices.Clone(r.members), func(m ledger.Member) bool { return m.ID == r.node.self }),
	})
	return own, err
}

// prepare sets r.records, and returns the history to offer: the one that an earlier run has signed, or else the records.
func (r *completion) prepare(ctx context.Context) (offered SeatHistory, err error) {
	if r.signed, offered, err = r.node.signedHistory(); err != nil {
		return offered, err
	}
	if r.signed {
		if offered.File == "" {
			return offered, errors.New("this node has signed a manual recovery, so finish that with `coffer node disaster-recovery`")
		}
		if r.records, err = ReadHistory(r.path(recordsFile)); err != nil {
			return offered, err
		}
		return offered, os.RemoveAll(r.path("replay"))
	}
	if err := errors.Join(os.RemoveAll(r.path("")), os.Mkdir(r.path(""), 0o700), atomicfile.SyncDir(r.node.dir)); err != nil {
		return offered, err
	}
	lag := uint64(journalLag)
	if r.SignedWithoutJournal {
		lag = 0
	}
	r.records, err = r.node.writeRecords(ctx, r.path(recordsFile), lag)
	return r.records, err
}

type confirmation struct {
	Plan    ledger.Hash             `cbor:"1,keyasint"`
	Witness *ledger.RecoveryWitness `cbor:"2,keyasint,omitempty"`
}

// confirm asks the operator, and collects the witnesses' statements. No node is bound before all operators have agreed.
func (r *completion) confirm(ctx context.Context) (witnesses []ledger.RecoveryWitness, err error) {
	if err := r.Confirm(r.plan); err != nil {
		return nil, err
	}
	own := confirmation{Plan: r.planHash()}
	if v := r.verdicts[r.node.self]; v.NoWitness == "" {
		own.Witness = new(ledger.SignCompleteness(r.node.key, r.q.Approval, v.Disk))
	}
	all, err := meeting.Exchange(ctx, r.meeting, "confirmation", own)
	if err != nil {
		return nil, err
	}
	for _, m := range r.members {
		switch c := all[m.ID]; {
		case c.Plan != own.Plan:
			return nil, fmt.Errorf("%s has confirmed another plan", m.Name)
		case c.Witness == nil:
		case c.Witness.Signature.Member != m.ID || !c.Witness.Verify(r.q.Approval):
			return nil, fmt.Errorf("%s has sent an invalid statement of completeness", m.Name)
		default:
			witnesses = append(witnesses, *c.Witness)
		}
	}
	if err := r.q.State.CheckWitnesses(witnesses); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrIncomplete, err)
	}
	return witnesses, nil
}

// certify signs the history, and collects the members' signatures.
func (r *completion) certify(ctx context.Context) (c ledger.Certificate, err error) {
	c.Approval = r.q.Approval
	if err := atomicfile.Rename(r.path(chosenFile), r.path(signedFile(c.Approval))); err != nil {
		return c, err
	}
	if err := r.node.cfg.SaveAddresses(r.Listen, r.moved); err != nil {
		return c, err
	}
	r.signed = true
	own, err := r.q.sign()
	if err != nil {
		return c, err
	}
	all, err := meeting.Exchange(ctx, r.meeting, "signature", own)
	if err != nil {
		return c, err
	}
	for _, m := range r.members {
		if s := all[m.ID]; s.Member != m.ID || !ledger.VerifyApproval(c.Approval, s) {
			return c, fmt.Errorf("%s has sent an invalid signature", m.Name)
		} else if r.q.State.Epoch().Has(m.ID) {
			c.Signatures = append(c.Signatures, s)
		}
	}
	return c, nil
}

// apply begins the new log, once all participants have the same proof.
func (r *completion) apply(ctx context.Context, proof ledger.RecoveryProof) (out Outcome, err error) {
	// A member that is absent now may have applied the earlier proof, and must not end up with another head.
	differs := func(m ledger.MemberID) bool { return r.offers[m].Proof != r.offers[r.node.self].Proof }
	if earlier, ok := ledger.ParseRecoveryProof(r.earlierProof); ok && r.names(differs) == "" {
		proof = earlier
	} else if err := atomicfile.Write(r.path(proofFile), proof.Command()); err != nil {
		return out, err
	}
	own := map[string]ledger.Hash{} // by signer, so that a difference names its cause
	for _, m := range r.members {
		own[m.ID.String()] = hashOf(
			slices.DeleteFunc(slices.Clone(proof.Certificate.Signatures), func(s ledger.MemberSig) bool { return s.Member != m.ID }),
			slices.DeleteFunc(slices.Clone(proof.Witnesses), func(w ledger.RecoveryWitness) bool { return w.Signature.Member != m.ID }))
	}
	own[""] = hashOf(proof) // An earlier proof also has the signatures of absent members.
	proofs, err := meeting.Exchange(ctx, r.meeting, "proof", own)
	if err != nil {
		return out, err
	}
	for _, m := range r.members {
		if who := r.names(func(of ledger.MemberID) bool { return proofs[m.ID][of.String()] != own[of.String()] }); who != "" {
			return out, fmt.Errorf("%s reports other signatures of %s than this node has received, so one of them is faulty", m.Name, who)
		}
		if proofs[m.ID][""] != own[""] {
			return out, fmt.Errorf("%s reports another proof", m.Name)
		}
	}
	if err := r.node.forgetCursors(); err != nil {
		return out, err
	}
	if out.Head, _, err = r.q.begin(proof.Certificate, &proof); err != nil {
		return out, err
	}
	heads, err := meeting.Exchange(ctx, r.meeting, "completion", out.Head)
	out.Unfinished = r.names(func(m ledger.MemberID) bool { return heads[m] != out.Head })
	finished := slices.DeleteFunc(slices.Clone(r.q.Next.Members), func(m ledger.Member) bool { return heads[m.ID] != out.Head })
	if len(finished) < r.q.Next.Q() {
		return out, cmp.Or(err, fmt.Errorf("the new log begins with another head at %s", out.Unfinished))
	}
	return out, nil
}
