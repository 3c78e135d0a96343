package node

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/internal/archive"
	"github.com/coffer-network/coffer/node/internal/journal"
	"github.com/coffer-network/coffer/node/internal/keeping"
	"github.com/coffer-network/coffer/node/internal/observing"
	"github.com/coffer-network/coffer/node/internal/signers"
	"github.com/coffer-network/coffer/node/internal/signing"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/tss/keystore"
)

// backend is what package api and a scrape ask of a node, with the workers that know.
type backend struct {
	member
	started time.Time

	startedWithShares bool

	judges *verifier
	cons   *consensus.Consensus
	peers  *p2p.Host
	keys   *keystore.Keystore
	room   *room

	sessions *signing.Sessions
	sigs     *signing.Signatures
	keeper   *keeping.Keeper
	observer *observing.Observer
	oracle   *observing.Oracle
	approver *signing.Approver
	voice    *observing.Sender
	accuser  *signing.Accuser
	programs programs
	rules    *rulesPoll
	backups  *keeping.Backups
	restored *keeping.Restored
	board    *signers.Board

	broadcaster *signing.Broadcaster
}

var _ api.Backend = (*backend)(nil)

// Submit has a command ordered and waits until this replica applied it. Its signatures
// were judged for the API, so that nobody lists them when it arrives.
func (n *backend) Submit(ctx context.Context, command []byte) (api.Outcome, error) {
	n.judges.decode(n.View(), command)
	return n.outcome(n.cons.Submit(ctx, command))
}

// maxReadyLag is how many commands a node that gets traffic may be behind: about
// a second of a busy cluster.
const maxReadyLag = 2048

func (n *backend) outcome(r consensus.Receipt, err error) (api.Outcome, error) {
	if err != nil {
		return api.Outcome{}, told(err)
	}
	return api.Outcome{Height: r.Height, Code: r.Code}, nil
}

// told is an error of consensus in the words of the API.
func told(err error) error {
	if errors.Is(err, consensus.ErrNoLeader) {
		return api.ErrNoLeader
	}
	if o, ok := errors.AsType[*consensus.Overload](err); ok {
		return &api.Overloaded{Limit: o.Met(), After: o.After()}
	}
	if errors.Is(err, consensus.ErrTimeout) || errors.Is(err, consensus.ErrClosed) {
		return fmt.Errorf("%w: %w", api.ErrUnknown, err) // ordered or not: the leader was lost on the way
	}
	return err
}

// Verdict judges a client's signature among those that arrive otherwise.
func (n *backend) Verdict(ctx context.Context, c ledger.SignatureCheck) (bool, error) {
	return n.judges.ask(ctx, c)
}

// WaitHeight returns once this replica applied height.
func (n *backend) WaitHeight(ctx context.Context, height uint64) error {
	return n.cons.WaitHeight(ctx, height)
}

// ReadIndex is a height that covers everything acknowledged before the call.
func (n *backend) ReadIndex(ctx context.Context) (uint64, error) {
	h, err := n.cons.ReadIndex(ctx)
	return h, told(err)
}

// Status is this node's own account of itself.
func (n *backend) Status() api.NodeStatus {
	s := n.cons.Status()
	v := n.View()
	st := api.NodeStatus{
		Programs: n.programs.all(v), RulesVotes: n.rules.said(v),
		Name: n.cfg.Name, Member: n.self, Version: Version, Role: "follower", Commit: max(s.Height, v.Height+s.Unapplied, s.Certified.Height), Now: time.Now(),
		Operator: map[string]any{
			"peer": n.peers.Addr(), "term": s.Term, "confirmed": s.Confirmed, "promised": s.Promised, "certified": s.Certified.Height,
			"equivocations": s.Equivocated, "dir": n.cfg.Dir, "forked": s.Forked, "unproven": s.Unproven,
		},
	}
	st.UpgradeWaiting, st.UpgradeExpected = n.rules.outlook(v)
	st.Started, st.PriceSources = n.started, n.oracle.Sources()
	st.SigningDelayedSince = n.sessions.DelayedSince()
	st.Heard, st.Gone = n.heard(v, st.Now)
	st.Obstacles = n.board.Obstacles()
	switch votes := slices.ContainsFunc(n.cons.Servers(), func(s consensus.Server) bool { return s.Member == n.self && s.Votes }); {
	case s.Leading:
		st.Role = "leader"
	case !votes:
		st.Role = "non-voter"
	}
	if !v.Epoch().Has(n.self) {
		st.NotReady = append(st.NotReady, "this node is not a member: "+waitsForSeat(v, n.self))
	} else if why := awaitsMigration(v); why != "" {
		st.NotReady = append(st.NotReady, why)
	}
	if s.HasLeader {
		st.Leader = n.name(s.Leader)
	} else {
		st.NotReady = append(st.NotReady, "no leader")
	}
	if s.HasLeader && !observing.InTouch(s) {
		st.NotReady = append(st.NotReady, "no recent contact with the leader")
	}
	if lag := st.Commit - v.Height; lag > maxReadyLag {
		st.NotReady = append(st.NotReady, fmt.Sprintf("%d log entries behind", lag))
	}
	switch {
	case v.Epoch().Number == 0 && v.Next == nil:
		st.NotReady = append(st.NotReady, "waiting for every member to generate its pre-parameters and attest the time")
	case v.Epoch().Number == 0:
		st.NotReady = append(st.NotReady, "keys are being generated")
	case v.Catching:
		st.NotReady = append(st.NotReady, "ledger time is catching up")
	}
	if err := n.cons.Err(); err != nil {
		st.Halted = err.Error()
	}
	st.NotReady = append(st.NotReady, n.room.notReady()...)
	disk := map[string]any{"freeBytes": n.room.bytes.Load(), "syncP99": time.Duration(n.room.slow.Load()).String(), "limits": n.room.limits.Load().String()}
	if days, known := n.room.daysLeft(); known {
		whole := int(days)
		disk["daysLeft"], st.DiskDays = whole, &whole
	}
	st.Operator["disk"] = disk
	if why := n.backups.Advice(); why != "" {
		st.Operator["backup"] = why
		st.Care = append(st.Care, "backup: "+why)
	}
	if err := n.app.journal.Err(); err != nil {
		st.Care = append(st.Care, "journal: this node does not sign: "+journal.Public(err))
	} else if err := n.app.journal.WitnessErr(); err != nil && v.Epoch().Number > 0 {
		st.Care = append(st.Care, "journal: no witness for a recovery: "+err.Error())
	}
	if err := n.app.journal.SnapshotErr(); err != nil {
		st.Care = append(st.Care, "journal: the last snapshot or pruning failed: the node's log has the cause")
	}
	if missing := n.app.records.Missing(); missing > 0 {
		st.Care = append(st.Care, fmt.Sprintf("archive: %d of %d segments are missing, and the node is asking the other members for them", missing, v.Archive.Segments))
	}
	n.alarms(&st, s)
	n.describePeers(&st)
	if pp, err := n.keys.PreParams(); err == nil {
		st.PreParams = pp
	}
	for _, k := range v.Keys.All() {
		if why := n.keeper.Missing(k.ID); why != "" {
			st.Halted = "key-missing: " + why
		} else {
			st.Keys = append(st.Keys, k.ID)
		}
	}
	reads := n.observer.Status()
	for _, c := range v.Chains {
		if cs, ok := reads[c.Name]; ok {
			st.Chains = append(st.Chains, cs)
			if cs.Failing != "" {
				st.NotReady = append(st.NotReady, "chain "+c.Name+": "+cs.Failing)
			}
		}
	}
	var peers []map[string]any
	for _, m := range v.Epoch().Members {
		if m.ID != n.self {
			peers = append(peers, map[string]any{"name": m.Name, "alive": n.peers.Alive(p2p.ID(m.ID)), "lastHeard": n.peers.LastHeard(p2p.ID(m.ID))})
		}
	}
	st.Operator["peers"] = peers
	return st
}

// heard is what this node's own connections say of the other members.
func (n *backend) heard(v *ledger.State, now time.Time) (last map[ledger.MemberID]time.Time, gone []ledger.MemberID) {
	last = map[ledger.MemberID]time.Time{}
	for _, m := range v.Epoch().Members {
		if m.ID == n.self {
			last[m.ID] = now
		} else if at := n.peers.LastHeard(p2p.ID(m.ID)); !at.IsZero() {
			last[m.ID] = at
		}
	}
	return last, planGone(v, now, n.started, last)
}

// planGone names the members that were silent for as long as presence lasts, while ledger
// time has stood still for as long: it moves by the very clocks that are missing, so by
// itself it would call the dead alive for ever. While it runs it knows better than one
// node's own lines.
func planGone(v *ledger.State, now, started time.Time, last map[ledger.MemberID]time.Time) (gone []ledger.MemberID) {
	lasts := time.Duration(v.Params.PresenceMillis) * time.Millisecond
	if now.Sub(time.UnixMilli(int64(v.Millis))) <= lasts {
		return nil
	}
	for _, m := range v.Epoch().Members {
		at := last[m.ID]
		if at.Before(started) {
			at = started
		}
		if now.Sub(at) > lasts {
			gone = append(gone, m.ID)
		}
	}
	return gone
}

// ledgerProblems says why consensus does not let this node approve or sign.
func ledgerProblems(s consensus.Status) (why []string) {
	if s.Forked > 0 {
		why = append(why, fmt.Sprintf("other members have a different history or ledger state than this node, most recently at height %d", s.Forked))
	}
	if s.Ahead > 0 {
		why = append(why, fmt.Sprintf("this node has not reached the configured checkpoint at height %d and does not approve or sign until it has", s.Ahead))
	}
	if s.Again {
		why = append(why, "the log was lost and is being fetched again: this node does not vote in leader elections until it has caught up")
	}
	if s.Unproven > 0 {
		why = append(why, fmt.Sprintf("the snapshot received at height %d is not verified yet: this node does not approve or sign until it is", s.Unproven))
	}
	if s.Contradicted > 0 {
		why = append(why, fmt.Sprintf("an earlier release on this node approved a different history at height %d: "+
			"this node does not approve or sign until other members certify its current history above that height", s.Contradicted))
	}
	return why
}

// alarms says of consensus what people have to look at.
func (n *backend) alarms(st *api.NodeStatus, s consensus.Status) {
	st.NotReady = append(st.NotReady, ledgerProblems(s)...)
	if s.Certified.Height > 0 {
		st.Checkpoint, st.Pin = s.Certified.String(), s.Certified.Pin()
	}
	complaints, shunned, proofs := []map[string]any{}, []map[string]any{}, []map[string]any{}
	for _, x := range s.Complaints {
		complaints = append(complaints, map[string]any{"from": n.name(x.From), "leader": n.name(x.Leader), "reason": x.Reason, "at": time.UnixMilli(int64(x.Millis)).UTC()})
	}
	for _, x := range s.Shunned {
		shunned = append(shunned, map[string]any{"member": n.name(x.Member), "reason": x.Reason, "until": x.Until.UTC(), "times": x.Times})
	}
	for _, x := range s.Proofs {
		proofs = append(proofs, map[string]any{"member": n.name(x.Leader), "term": x.Term, "index": x.Index, "entries": x.Entries,
			"file": n.cons.ProofFile(x.Leader)})
	}
	st.Operator["complaints"], st.Operator["shunned"], st.Operator["proofs"] = complaints, shunned, proofs
	st.Operator["blamed"] = n.accuser.Culprits()
}

// Sessions are the sessions this node has joined and not finished.
func (n *backend) Sessions() []client.Session {
	out := []client.Session{}
	for id, s := range n.sessions.Running() {
		if joined, err := n.keys.Joined(id); err == nil && joined {
			s.Waiting = n.silent(s.Parties)
			out = append(out, s)
		}
	}
	slices.SortFunc(out, func(a, b client.Session) int { return a.Since.Compare(b.Since) })
	return out
}

// silent are the members, by name, that are not heard now.
func (n *backend) silent(names []string) (out []string) {
	for _, m := range n.View().Epoch().Members {
		if m.ID != n.self && slices.Contains(names, m.Name) && !n.peers.Alive(p2p.ID(m.ID)) {
			out = append(out, m.Name)
		}
	}
	return out
}

// Signed are the finished sessions of a batch that this node took part in.
func (n *backend) Signed(batch uint64) []client.SignedSession {
	v := n.View()
	b, ok := v.Batches.Get(batch)
	if !ok {
		return nil
	}
	var out []client.SignedSession
	for _, a := range b.Attempts {
		for i := range a.Signatures() {
			s, ok := n.sigs.Held(batch, a.Body, i)
			if !ok || !slices.Contains(s.Parties, n.self) {
				continue
			}
			if joined, err := n.keys.Joined(s.Session); err != nil || !joined {
				continue
			}
			out = append(out, client.SignedSession{
				Session: hex.EncodeToString(s.Session[:]), Attempt: s.Attempt, Input: s.Input, Turn: s.Turn,
				Parties: worker.Names(n.View(), s.Parties), Signature: hex.EncodeToString(s.Sig.Bytes()), TxID: n.txid(b, a),
				Finished: time.UnixMilli(int64(s.Millis)).UTC(),
			})
		}
	}
	return out
}

// Sent are the transactions of a batch that the chain took from this node.
func (n *backend) Sent(batch uint64) []client.SentTransaction { return n.broadcaster.Sent(batch) }

// txid is known before the chain has the transaction on UTXO chains alone.
func (n *backend) txid(b ledger.Batch, a ledger.Attempt) string {
	if c, ok := n.chain(b.Chain); ok && a.Bitcoin != nil {
		if u, err := c.Build(a); err == nil {
			return u.TxID
		}
	}
	return ""
}

// Certificate is the newest one at or above a height, with the headers that lead from
// there to it.
func (n *backend) Certificate(min uint64) (ledger.Certificate, []ledger.Header, bool) {
	c, ok := n.cons.Certificate(min)
	if !ok {
		return c, nil, false
	}
	return c, headersTo(c.Approval.Height, min, n.cons.Header), true
}

// StrongCertificate is one that thieves cannot make.
func (n *backend) StrongCertificate() (ledger.Certificate, bool) {
	return snapshotCertificate(n.cons, n.View())
}

// snapshotCertificate returns a strong certificate of the last regular state root, which guardians can compare
// with the roots that they have replayed. If the node lacks that snapshot, it returns the newest strong certificate.
func snapshotCertificate(certs certificates, v *ledger.State) (ledger.Certificate, bool) {
	if c, ok := certs.RootCertificate(v.Rooting.Regular); ok {
		if s, err := v.BooksUnder(c); err == nil && c.Approval.Epoch == s.Epoch().Number && c.Strong(s.Epoch()) {
			return c, true
		}
	}
	return certs.StrongCertificate()
}

const maxHeaders = 4096

// headersTo are those from a height to the last one, ascending; where they are too many
// for an answer, or some are not kept, the newest of them.
func headersTo(last, from uint64, header func(uint64) (ledger.Header, error)) (hs []ledger.Header) {
	for h := last; h >= max(from, 1) && len(hs) < maxHeaders; h-- {
		hd, err := header(h)
		if err != nil {
			break
		}
		hs = append(hs, hd)
	}
	slices.Reverse(hs)
	return hs
}

// Sightings are what this node saw at an account's addresses and the ledger has
// not counted.
func (n *backend) Sightings(account ledger.AccountID) []client.Sighting {
	v, all := n.View(), n.observer.Sightings(account)
	e, _ := v.Escrows.Get(account)
	for i, x := range all {
		if c, _ := v.Chain(x.Chain); x.Address == e.Address { // An escrow's coin counts only once it is final.
			all[i].Required = max(x.Required, c.Final)
		}
	}
	return all
}

// AddressesShown implements api.Backend.
func (n *backend) AddressesShown(caller string, account ledger.AccountID) {
	n.observer.AddressesShown(caller, account)
}

// Archive implements api.Backend.
func (n *backend) Archive() *archive.Store { return n.app.records }

// SightingsOf are the sightings of one transaction or deposit id.
func (n *backend) SightingsOf(id string) []client.Sighting { return n.observer.SightingsOf(id) }

// RelayHeartbeat implements api.Backend.
func (n *backend) RelayHeartbeat(ctx context.Context, h ledger.Heartbeat) (api.Outcome, error) {
	return n.Say(ctx, ledger.KindHeartbeat, h)
}

// operatorToken makes the one-time token of the operators' listener, readable
// by the node's owner alone.
func operatorToken(dir string) (string, error) {
	var b [16]byte
	rand.Read(b[:])
	t := hex.EncodeToString(b[:])
	if err := atomicfile.Write(filepath.Join(dir, "operator-token"), []byte(t+"\n")); err != nil {
		return "", fmt.Errorf("write operator token: %w", err)
	}
	return t, nil
}
