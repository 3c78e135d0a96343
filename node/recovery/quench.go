package recovery

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/consensus/raftlog"
	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/tss/keystore"
)

// Disaster recovery restarts a cluster in which too few members still have their persisted approvals
// (spec: consensus §6.6). Each member exports its history to a file, and everyone who reads all files chooses
// the same history. Q operators sign it, and each node starts a new log at its end.
//
// The recovery is not a setting in node.toml. A node restored later from a backup of that file would repeat
// the recovery and forget the approvals that it has given since.

// Quench is a disaster recovery: the history chosen from the members' files, and how it compares with this node's.
type Quench struct {
	Seats    []SeatHistory
	Chosen   SeatHistory
	State    *ledger.State // the state at the end of the chosen history
	Next     ledger.Epoch  // the epoch that begins there
	Approval ledger.Approval
	Holders  []ledger.MemberID // the members who hold the current key shares
	Replayed bool              // this node verified the state by its own ledger, its persisted approval, a checkpoint or an earlier signature

	// Overridden has a warning for each member that contradicts a history which was chosen by name.
	Overridden []string

	gone      []ledger.MemberID
	own       ownLedger
	hasEnd    bool   // own contains the last entry of the chosen history, or this node has signed it
	parted    uint64 // from this height on, this node's records may differ from the chosen history
	node      *StoppedNode
	app       Ledger
	archive   Archive
	log       *raftlog.Store
	replayed  *consensus.Replayed
	tail      []TailEntry
	tailBytes int
}

var (
	// ErrHistories means that a member has applied or approved a head that the chosen history lacks.
	ErrHistories = errors.New("the histories contradict each other")
	// ErrSharesLost means that fewer members hold key shares than a signature needs.
	ErrSharesLost = errors.New("too few key shares remain to recover the funds")
	// ErrUnseen means that this node cannot verify the history by itself.
	ErrUnseen = errors.New("this node has no ledger to compare with")

	errNoLedger = errors.New("no member has a ledger on its disk or in a readable journal: keep all backups, because their keys still control the funds, and check backup_to.journal in node.toml")
)

// ReadQuench reads the members' history files on the stopped node and chooses a history. gone names the
// members to remove. of names the member whose history is adopted even if others contradict it; if it is
// empty, the newest history is chosen. The caller must call Close.
func ReadQuench(n *StoppedNode, files, gone []string, of string) (_ *Quench, err error) {
	q := &Quench{node: n}
	defer func() {
		if err != nil {
			q.Close()
		}
	}()
	for _, file := range files {
		h, err := ReadHistory(file)
		if err != nil {
			return nil, err
		}
		if h.Cluster != n.cfg.Genesis.Hash() {
			return nil, fmt.Errorf("%s belongs to another cluster", file)
		}
		if slices.ContainsFunc(q.Seats, func(o SeatHistory) bool { return o.Self == h.Self }) {
			return nil, fmt.Errorf("%s: another file is from the same member", file)
		}
		q.Seats = append(q.Seats, h)
		if h.Self == n.self && h.Journal { // Its certificates prove it, whoever has handled the file.
			q.own.SeatHistory = h
			if q.own.Promise, err = n.promise(); err != nil {
				return nil, err
			}
		}
	}
	// A node that has signed in a complete recovery can continue only from that history, even if its owner has left.
	recoveredSince := func(h SeatHistory) bool { return h.Promise.Term > q.Chosen.Term+oneRecovery }
	if _, q.Chosen, err = n.signedHistory(); err == nil && (q.Chosen.File == "" || slices.ContainsFunc(q.Seats, recoveredSince)) {
		err = q.choose(of)
	} else {
		of = q.Chosen.Self.String()
	}
	if err != nil {
		return nil, err
	}
	if err := q.replay(); err != nil {
		return nil, err
	}
	if q.Overridden, err = q.contradictions(); err != nil {
		return nil, err
	}
	if of == "" && len(q.Overridden) > 0 {
		return nil, fmt.Errorf("%w: %s", ErrHistories, strings.Join(q.Overridden, "; "))
	}
	name := func(name string) (ledger.MemberID, error) {
		for _, m := range q.State.Epoch().Members {
			if m.Name == name || m.ID.String() == name {
				return m.ID, nil
			}
		}
		return ledger.MemberID{}, fmt.Errorf("there is no member named %q", name)
	}
	for _, text := range gone {
		m, err := name(text)
		if err != nil {
			return nil, err
		}
		q.gone = append(q.gone, m)
	}
	slices.SortFunc(q.gone, compareIDs)
	q.gone = slices.Compact(q.gone)
	return q, q.plan()
}

// plan determines the epoch that begins after the replayed history.
func (q *Quench) plan() (err error) {
	if q.State.Height == 0 && slices.ContainsFunc(q.Seats, func(h SeatHistory) bool { return len(h.Shares) > 0 }) {
		return errNoLedger
	}
	if q.Next, err = q.State.AfterQuench(q.gone); err != nil {
		return err
	}
	if err := q.State.CheckRecoveryEpoch(q.Next); err != nil {
		return fmt.Errorf("the remaining committee could not work, so recover without --gone and replace members by vote: %w", err)
	}
	q.Approval = q.State.QuenchApproval(q.Next)
	return q.weigh()
}

// choose selects the history of the named member, or else the newest one.
func (q *Quench) choose(of string) error {
	n := q.node
	if len(q.Seats) == 0 {
		return errors.New("no history file was given")
	}
	journals := slices.ContainsFunc(q.Seats, func(h SeatHistory) bool { return h.Journal })
	q.Chosen = slices.MaxFunc(q.Seats, func(a, b SeatHistory) int {
		if journals { // A journal's term and index are only estimates.
			return cmp.Or(cmp.Compare(a.Height, b.Height), compareIDs(a.Self, b.Self))
		}
		return cmp.Or(cmp.Compare(a.Term, b.Term), cmp.Compare(a.Index, b.Index))
	})
	if of != "" {
		i := slices.IndexFunc(q.Seats, func(h SeatHistory) bool { return h.Self.String() == of || n.name(h.Self) == of })
		if i < 0 {
			return fmt.Errorf("none of the files is from member %q", of)
		}
		q.Chosen = q.Seats[i]
	}
	return nil
}

// replay replays the chosen history and this node's own, each into a separate directory.
func (q *Quench) replay() error {
	n := q.node
	to := filepath.Join(n.dir, "raft.new")
	if err := errors.Join(os.RemoveAll(to), os.MkdirAll(to, 0o700)); err != nil {
		return err
	}
	log, err := raftlog.Open(filepath.Join(to, "log"))
	if err != nil {
		return err
	}
	q.log = log
	cfg, a, err := n.ledgerAt(to, log)
	if err != nil {
		return err
	}
	q.app, q.archive = a, a.OpenArchive()
	scratch, err := os.MkdirTemp(n.dir, "quench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch)
	defer q.own.close()
	// A history without a snapshot is computed here, from genesis or from a journal's certified root. Otherwise its
	// state is true if it equals this node's own at any height, because the rest is computed here.
	if q.Replayed = q.Chosen.Snapshot == nil; q.Replayed {
		if err := q.own.replay(n, scratch, 0); err != nil {
			return err
		}
	}
	var epoch uint64
	q.replayed, err = n.replayFile(cfg, a, q.Chosen, func(v consensus.View, commands [][]byte) error {
		q.noteTail(epoch, commands...)
		epoch = v.Epoch.Number
		if q.own.replayed == nil { // v is the snapshot's state
			if err := q.own.replay(n, scratch, v.Height); err != nil {
				return err
			}
		}
		q.Replayed = q.Replayed || q.own.proven() && q.own.sampled == v.Height && q.own.digest == digestOf(a.State())
		return nil
	})
	if err != nil {
		return fmt.Errorf("%s: %w", q.Chosen.File, err)
	}
	q.State = a.State()
	promised := consensus.Checkpoint{Height: q.own.Promise.Height, Head: q.own.Promise.Head}
	q.Replayed = q.Replayed || q.replayed.Proves(promised) || slices.ContainsFunc(n.cfg.Checkpoints, q.replayed.Proves)
	q.parted = q.partingHeight()
	head, err := q.own.replayed.Head(q.State.Height)
	q.hasEnd = err == nil && head == q.State.Head && q.own.proven()
	signed, err := n.hasSigned(q.Chosen.File)
	if signed { // The members that vouched for it then may have left since.
		q.Replayed, q.hasEnd = true, true
	}
	return err
}

// weigh checks that enough members hold the current key shares.
func (q *Quench) weigh() error {
	e := q.State.Epoch()
	info, _ := q.State.Infos.Get(e.Number)
	for _, h := range q.Seats {
		holds := e.Has(h.Self) && !slices.Contains(q.gone, h.Self)
		for _, g := range info.Keys {
			holds = holds && slices.Contains(h.Shares, keystore.ShareID{Key: g.Key, Epoch: g.Epoch, Try: g.Try})
		}
		if holds {
			q.Holders = append(q.Holders, h.Self)
		}
	}
	if len(q.Holders) < e.M {
		return fmt.Errorf("%w: only %d of the members whose files were given hold key shares of epoch %d, but signing needs %d", ErrSharesLost, len(q.Holders), e.Number, e.M)
	}
	return nil
}

// Name returns the name of a member, preferably from the current epoch.
func (q *Quench) Name(m ledger.MemberID) string {
	if e := q.State.Epoch(); e.Has(m) {
		return e.Members[e.Seat(m)].Name
	}
	return q.node.name(m)
}

// Counts parses and deduplicates signatures in the form that Sign returns. A signature for another history,
// or from a member who does not remain, is an error, so that the operators do not rely on it.
func (q *Quench) Counts(signatures []string) (sigs []ledger.MemberSig, err error) {
	e := q.State.Epoch()
	for _, text := range signatures {
		s, err := ParseMemberSig(text)
		if err != nil {
			return nil, err
		}
		if !e.Has(s.Member) || slices.Contains(q.gone, s.Member) || !ledger.VerifyApproval(q.Approval, s) {
			return nil, fmt.Errorf("the signature of %s is for another history or for a different set of removed members", q.Name(s.Member))
		}
		sigs = append(sigs, s)
	}
	slices.SortFunc(sigs, func(a, b ledger.MemberSig) int { return slices.Compare(a.Member[:], b.Member[:]) })
	return slices.CompactFunc(sigs, func(a, b ledger.MemberSig) bool { return a.Member == b.Member }), nil
}

// unfinishedNote returns the keystore's QuenchNote, or an error if the node has run beyond the epoch that
// this recovery ends. Going back there would make it forget its approvals.
func (q *Quench) unfinishedNote() (QuenchNote, error) {
	note, err := ReadQuenchNote(q.node.Keys)
	if err != nil {
		return note, err
	}
	if epoch := q.Approval.Epoch; q.own.Promise.Epoch > epoch || note.Begun && note.Signed != nil && note.Signed.Epoch >= epoch {
		return note, fmt.Errorf("this history ends in epoch %d, and this node has already run in a later one: use current records, and a history of the newest epoch", epoch)
	}
	return note, nil
}

// Sign signs the history with this node's identity key. From then on, the node runs only on that history. A node that
// could not verify the history first needs the signatures of f+1 other members, of whom one is honest.
func (q *Quench) Sign(others []ledger.MemberSig) (string, error) {
	if f := q.State.Epoch().F; !q.Replayed && len(others) <= f {
		return "", fmt.Errorf("%w: it can sign only after %d other members have signed, or with a recent checkpoint from your own records in node.toml", ErrUnseen, f+1)
	}
	sig, err := q.sign()
	if err != nil {
		return "", err
	}
	return FormatMemberSig(sig), nil
}

// maySign fails if this node has run beyond the history, or has signed another one.
func (q *Quench) maySign() error {
	note, err := q.unfinishedNote()
	if s := note.Signed; err == nil && s != nil && s.Epoch == q.Approval.Epoch && *s != q.Approval {
		return fmt.Errorf("this node has already signed another history of epoch %d, at height %d, and can sign only one", s.Epoch, s.Height)
	}
	return err
}

func (q *Quench) sign() (ledger.MemberSig, error) {
	if err := q.maySign(); err != nil {
		return ledger.MemberSig{}, err
	}
	if err := q.node.Keys.Put(QuenchName, ledger.Marshal(QuenchNote{Signed: &q.Approval})); err != nil {
		return ledger.MemberSig{}, err
	}
	return ledger.SignApproval(q.node.key, q.Approval), nil
}

// Begin makes this node continue from the history, which Q members have signed, at its next start. It returns
// the new head, which is the same on every node, and the path to which the old log was moved.
func (q *Quench) Begin(sigs []ledger.MemberSig) (head ledger.Hash, aside string, err error) {
	need := q.State.Epoch().Q()
	if len(sigs) < need {
		return head, "", fmt.Errorf("%d signatures were given, but %d are needed", len(sigs), need)
	}
	return q.begin(ledger.Certificate{Approval: q.Approval, Signatures: sigs[:need]}, nil) // the same on every node
}

// begin applies the recovery and installs the new log. The recovery is a complete one if proof is not nil.
func (q *Quench) begin(cert ledger.Certificate, proof *ledger.RecoveryProof) (head ledger.Hash, aside string, err error) {
	if _, err := q.unfinishedNote(); err != nil {
		return head, "", err
	}
	archived := q.app.State().Archive
	var res ledger.Result
	if proof == nil {
		res, err = q.State.Quench(cert, q.gone)
	} else {
		res, err = q.State.Recover(*proof)
	}
	if err != nil {
		return head, "", err
	}
	if res.Archived != nil {
		q.archive.Add(archived, res.Archived, q.app.State().Millis)
	}
	// The new log begins with a snapshot, so no later replay recreates these segments.
	if err := q.archive.Flush(); err != nil {
		return head, "", fmt.Errorf("write the archive: %w", err)
	}
	q.app.Publish()
	// The keystore is about to forget the old log. Until the note names the new log's term the node
	// does not start, and the same command completes the work.
	if err := q.node.Keys.Put(QuenchName, ledger.Marshal(QuenchNote{Signed: &q.Approval})); err != nil {
		return head, "", err
	}
	term, err := q.replayed.Begin(res.Header, cert)
	if err != nil {
		return head, "", err
	}
	if proof != nil && q.node.cfg.Guarded(q.State) {
		q.noteTail(cert.Approval.Epoch, proof.Command())
		if err := q.writeTail(res.Header.Height); err != nil {
			return head, "", err
		}
	}
	q.replayed.Close()
	q.replayed = nil
	if err := q.log.Close(); err != nil {
		return head, "", err
	}
	q.log = nil
	if err := q.cutRecords(); err != nil {
		return head, "", err
	}
	at := filepath.Join(q.node.dir, "raft")
	for i := 1; ; i++ {
		aside = fmt.Sprintf("%s.before-%d", at, i)
		if _, err := os.Lstat(aside); errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	if err := os.Rename(at, aside); err != nil && !errors.Is(err, fs.ErrNotExist) { // An interrupted run may have moved it.
		return head, "", err
	}
	if err := atomicfile.Rename(at+".new", at); err != nil {
		return head, aside, err
	}
	return res.Header.Head(), aside, q.node.Keys.Put(QuenchName, ledger.Marshal(QuenchNote{Signed: &q.Approval, Term: term}))
}

// Close releases the node and removes the new log unless Begin has installed it.
func (q *Quench) Close() error { return errors.Join(q.release(), q.node.Keys.Close()) }

// release is Close, but leaves the keystore open.
func (q *Quench) release() error {
	var errs []error
	if q.replayed != nil {
		q.replayed.Close()
	}
	if q.log != nil {
		errs = append(errs, q.log.Close())
	}
	q.replayed, q.log = nil, nil
	errs = append(errs, os.RemoveAll(filepath.Join(q.node.dir, "raft.new")))
	return errors.Join(errs...)
}

// Time returns the ledger time at the end of the history.
func (q *Quench) Time() time.Time { return time.UnixMilli(int64(q.State.Millis)).UTC() }

// QuenchNote is the keystore's record of a disaster recovery. A node whose operator has signed a recovery
// does not run until it has the new log. A node restored from a backup takes part again after that.
type QuenchNote struct {
	Signed *ledger.Approval `cbor:"1,keyasint,omitempty"`
	Term   uint64           `cbor:"2,keyasint,omitempty"` // the first term of the new log; 0 until that log exists
	Begun  bool             `cbor:"3,keyasint,omitempty"` // the node has started on the new log
}

// QuenchName is the name of the keystore record that holds the QuenchNote.
const QuenchName = "quench"

// ReadQuenchNote returns the zero value if the keystore has no note.
func ReadQuenchNote(keys *keystore.Keystore) (q QuenchNote, err error) {
	b, err := keys.Get(QuenchName)
	if err != nil || len(b) == 0 {
		return q, err
	}
	return q, ledger.Unmarshal(b, &q)
}

// Quenched reports whether this node has restarted from a disaster recovery. A restored member may then take
// part again, because its earlier approvals no longer bind it. An error means that the node must not run.
func Quenched(keys *keystore.Keystore, log *raftlog.Store) (bool, error) {
	note, err := ReadQuenchNote(keys)
	if err != nil || note.Begun || note == (QuenchNote{}) {
		return note.Begun, err
	}
	term, err := log.GetUint64([]byte("CurrentTerm")) // the key that Raft uses
	if err != nil && err.Error() != "not found" {
		return false, err
	}
	if note.Term == 0 || term < note.Term {
		return false, errors.New("this node's operator signed a disaster recovery, so the node cannot run on its old history: " +
			"to complete the recovery, run `coffer node recover` again, or `coffer node disaster-recovery` with the other members' signatures")
	}
	note.Begun = true
	return true, keys.Put(QuenchName, ledger.Marshal(note))
}

func FormatMemberSig(s ledger.MemberSig) string {
	return s.Member.String() + ":" + hex.EncodeToString(s.Sig[:])
}

// ParseMemberSig reads what FormatMemberSig wrote.
func ParseMemberSig(text string) (m ledger.MemberSig, err error) {
	member, sig, _ := strings.Cut(strings.TrimSpace(text), ":")
	err = m.Member.UnmarshalText([]byte(member))
	b, err1 := hex.DecodeString(sig)
	if err != nil || err1 != nil || len(b) != len(m.Sig) {
		return m, fmt.Errorf("signature %q must have the form MEMBER:SIGNATURE, both in hex", text)
	}
	m.Sig = [64]byte(b)
	return m, nil
}
