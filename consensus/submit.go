package consensus

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"sync"
	"time"
	"unicode"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/ledger"
)

// Receipt says where a command stands in the ledger and what became of it.
type Receipt struct {
	Height uint64
	Code   ledger.Code
}

// Limits of the leader's queues (spec: consensus §9). Attestations have their
// own, with a quota for each member that sends some, so that clients cannot
// starve facts, nor one member the others.
const (
	maxQueued      = 4096 // commands of clients
	maxQueuedBytes = 16 << 20
	memberQueued   = 256 // attestations that came through one member
	memberBytes    = 1 << 20
	maxUnapplied   = 5000 // raft entries committed and not applied
	// One member may fill an eighth of the clients' queue, so that four faulty members leave half
	// of it to the others. An honest one forwards maxForwarding requests of at most 8 KiB.
	shareQueued = maxQueued / 8
	shareBytes  = maxQueuedBytes / 8
	// maxForwarding of clients' commands and reads are on their way to the leader
	// at once. The transport takes 256 requests: the rest are for attestations,
	// which clients must not starve, and for what nodes ask each other.
	maxForwarding  = 192
	maxProposed    = 2               // raft entries in flight; while they are, commands gather
	enqueueTimeout = 5 * time.Second // raft's main loop is that busy only on a failing disk
	// replyWait bounds the wait for a height that the leader named, which may never come.
	replyWait = 30 * time.Second
)

type submits struct {
	clients chan *proposal
	facts   chan *proposal
	slots   chan struct{}
	window  chan struct{} // of maxForwarding

	mu     sync.Mutex
	queued loads // of facts by the member they came through; of clients under no member
	shares loads // of clients by the member that forwarded them
}

// load is what waits in a queue.
type load struct{ commands, bytes int }

type loads map[ledger.MemberID]load

// add counts a command (n = 1) or removes it again (n = -1).
func (ls loads) add(m ledger.MemberID, n int, tx []byte) {
	l := load{ls[m].commands + n, ls[m].bytes + n*len(tx)}
	if l.commands > 0 {
		ls[m] = l
	} else {
		delete(ls, m)
	}
}

func newSubmits() *submits {
	return &submits{
		clients: make(chan *proposal, maxQueued), facts: make(chan *proposal, ledger.MaxMembers*memberQueued),
		slots: make(chan struct{}, maxProposed), window: make(chan struct{}, maxForwarding), queued: loads{}, shares: loads{},
	}
}

// put queues p, or says which limit it met.
func (s *submits) put(p *proposal) error {
	lane, commands, bytes := s.clients, maxQueued, maxQueuedBytes
	fullOf, heavyOf := LimitCommands, LimitBytes
	if p.through != (ledger.MemberID{}) {
		lane, commands, bytes = s.facts, memberQueued, memberBytes
		fullOf, heavyOf = LimitMember, LimitMember
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	l, share := s.queued[p.through], s.shares[p.via]
	switch {
	case p.via != (ledger.MemberID{}) && (share.commands == shareQueued || share.bytes+len(p.tx) > shareBytes):
		return &Overload{Limit: LimitShare}
	case l.commands == commands:
		return &Overload{Limit: fullOf}
	case l.bytes+len(p.tx) > bytes:
		return &Overload{Limit: heavyOf}
	}
	select {
	case lane <- p:
		s.queued.add(p.through, 1, p.tx)
		s.shares.add(p.via, 1, p.tx)
		return nil
	default: // more members than an epoch has have sent some
		return &Overload{Limit: fullOf}
	}
}

// took notes that commands have left their queues.
func (s *submits) took(batch []*proposal) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range batch {
		s.queued.add(p.through, -1, p.tx)
		s.shares.add(p.via, -1, p.tx)
	}
}

// next is the command to go in after so many others: the queues take turns
// while both hold some. Nil: there is none.
func (s *submits) next(after int) *proposal {
	first, second := s.facts, s.clients
	if after%2 == 1 {
		first, second = second, first
	}
	select {
	case p := <-first:
		return p
	default:
	}
	select {
	case p := <-second:
		return p
	default:
		return nil
	}
}

type proposal struct {
	tx      []byte
	through ledger.MemberID // that sent the attestation here; none: a client's command
	via     ledger.MemberID // that forwarded the client's command; none: a client of this node, or an attestation
	done    chan outcome
}

type outcome struct {
	receipt Receipt
	err     error
}

// Submit brings a command into the log, on any node, and returns when this
// node's own replica has applied it. After ErrTimeout the same bytes may be
// sent again at any node.
func (c *Consensus) Submit(ctx context.Context, tx []byte) (Receipt, error) {
	through, err := c.admit(c.cfg.Self, tx)
	if err != nil {
		return Receipt{}, err
	}
	if c.Leading() {
		p := &proposal{tx: tx, through: through}
		if err := c.enqueue(p); err != nil {
			return Receipt{}, err
		}
		return c.result(ctx, p)
	}
	if leader, ok := c.Leader(); ok && leader != c.cfg.Self {
		c.grieve.sent(tx, leader, time.Now())
	}
	reply, err := c.ask(ctx, request{Op: opSubmit, Tx: tx}, through != (ledger.MemberID{}))
	if err != nil {
		// Of an attestation the leader's word is not enough: it is said until it
		// is applied. A client was told that it may say something else.
		if through == (ledger.MemberID{}) && (errors.Is(err, ErrRefused) || errors.Is(err, ErrOverloaded) || errors.Is(err, ErrTooLarge) || errors.Is(err, ErrNoLeader)) {
			c.grieve.done(sha256.Sum256(tx))
		}
		return Receipt{}, fmt.Errorf("forward command: %w", err)
	}
	if err := c.awaitNamed(ctx, reply.Height); err != nil {
		return Receipt{}, fmt.Errorf("%w: %w", ErrTimeout, err)
	}
	// The leader's word is not the answer; this replica's is.
	h, err := c.chain.header(reply.Height)
	if err != nil {
		return Receipt{}, fmt.Errorf("%w: %w", ErrTimeout, err)
	}
	code, ok := c.recall(reply.Height)
	if !ok || h.Command != sha256.Sum256(tx) {
		return Receipt{}, fmt.Errorf("%w: the leader's reply names height %d, which holds another log entry", ErrTimeout, reply.Height)
	}
	if through != (ledger.MemberID{}) {
		c.guard.caughtUp()
	}
	return Receipt{Height: reply.Height, Code: code}, nil
}

// awaitNamed waits for a height that the leader named, for at most replyWait.
func (c *Consensus) awaitNamed(ctx context.Context, height uint64) error {
	ctx, cancel := context.WithTimeout(ctx, replyWait)
	defer cancel()
	return c.WaitHeight(ctx, height)
}

// admit looks at a command that came through a member, who is the answer if it
// is an attestation.
func (c *Consensus) admit(from ledger.MemberID, tx []byte) (through ledger.MemberID, err error) {
	if err := c.Err(); err != nil {
		return through, err
	}
	if len(tx) > MaxCommand {
		return through, ErrTooLarge
	}
	attestation, err := c.cfg.App.Check(tx)
	if err != nil {
		return through, fmt.Errorf("%w: %w", ErrRefused, err)
	}
	if attestation {
		return from, nil
	}
	if c.cfg.Room != nil {
		return through, c.cfg.Room(from == c.cfg.Self)
	}
	return through, nil
}

// enqueue queues a command on the leader.
func (c *Consensus) enqueue(p *proposal) error {
	if !c.Leading() {
		return ErrNoLeader
	}
	if c.raft.CommitIndex() > c.now().index+maxUnapplied {
		return &Overload{Limit: LimitUnapplied}
	}
	p.done = make(chan outcome, 1)
	return c.submits.put(p)
}

// result waits for the outcome of a queued command.
func (c *Consensus) result(ctx context.Context, p *proposal) (Receipt, error) {
	select {
	case o := <-p.done:
		return o.receipt, o.err
	case <-ctx.Done():
		return Receipt{}, fmt.Errorf("%w: %w", ErrTimeout, ctx.Err())
	case <-c.failed:
		return Receipt{}, c.failure
	case <-c.ctx.Done():
		return Receipt{}, fmt.Errorf("%w: %w", ErrTimeout, ErrClosed)
	}
}

// propose makes raft entries of what is queued: the first command goes at once,
// those that come while entries are in flight share the next.
func (c *Consensus) propose() {
	var carried *proposal
	for {
		first := carried
		if first == nil {
			select {
			case first = <-c.submits.facts:
			case first = <-c.submits.clients:
			case <-c.ctx.Done():
				return
			}
		}
		select {
		case c.submits.slots <- struct{}{}:
		case <-c.ctx.Done():
			return
		}
		var batch []*proposal
		batch, carried = c.gather(first)
		txs := make([][]byte, len(batch))
		for i, p := range batch {
			txs[i] = p.tx
		}
		c.submits.took(batch)
		f := c.raft.Apply(ledger.Marshal(txs), enqueueTimeout)
		if !c.spawn(func() { c.settle(f, batch) }) {
			f.Error() // raft still runs: Close waits for this goroutine
			return
		}
	}
}

// gather takes what is queued, up to the limits of an entry, and returns the
// command that no longer fitted.
func (c *Consensus) gather(first *proposal) (batch []*proposal, rest *proposal) {
	const perCommand = 5 // CBOR length of a byte string
	batch = []*proposal{first}
	size := perCommand + len(first.tx)
	for len(batch) < maxCommands {
		p := c.submits.next(len(batch))
		if p == nil {
			return batch, nil
		}
		if size += perCommand + len(p.tx); size > maxEntry-perCommand {
			return batch, p
		}
		batch = append(batch, p)
	}
	return batch, nil
}

func (c *Consensus) settle(f raft.ApplyFuture, batch []*proposal) {
	err := f.Error()
	<-c.submits.slots
	if err == nil && len(c.submits.slots) == 0 {
		c.tell(f.Index())
	}
	results, ok := f.Response().([]Result)
	switch {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		err = ErrNoLeader // raft refuses these before its log
	case errors.Is(err, raft.ErrEnqueueTimeout):
		err = &Overload{Limit: LimitRaft}
	case err != nil:
		err = fmt.Errorf("%w: %w", ErrTimeout, err)
	case !ok || len(results) != len(batch):
		err = ErrTimeout // this node failed while it applied
	}
	for i, p := range batch {
		o := outcome{err: err}
		if err == nil {
			o.receipt = Receipt{Height: results[i].Header.Height, Code: results[i].Code}
		}
		p.done <- o
	}
}

// What travels between a node and the leader over Forwarder.
const (
	opSubmit uint8 = 1
	opRead   uint8 = 2
	// opPosition asks a node that follows how far it is: the raft index it applied.
	opPosition uint8 = 3
	// opSubmitAll is opSubmit for several commands of clients; the answer lists a reply for each.
	opSubmitAll uint8 = 4
	// opRoom asks for the applied index of a node whose disk would let it lead.
	opRoom uint8 = 5

	// MaxForward bounds a request; a reply is far smaller.
	MaxForward = MaxCommand + 64
	maxText    = 256
)

type request struct {
	Op uint8  `cbor:"1,keyasint"`
	Tx []byte `cbor:"2,keyasint"`

	Txs [][]byte `cbor:"3,keyasint,omitempty"` // opSubmitAll
}

type reply struct {
	Failure uint8       `cbor:"1,keyasint"` // index+1 in failures; 0: none
	Text    string      `cbor:"2,keyasint"`
	Height  uint64      `cbor:"3,keyasint"`
	Code    ledger.Code `cbor:"4,keyasint"`
	Limit   Limit       `cbor:"5,keyasint"` // of ErrOverloaded
}

// failures are the errors that keep their identity between nodes; the order is
// part of the protocol. Any other is an unknown outcome.
var failures = []error{ErrNoLeader, ErrTimeout, ErrOverloaded, ErrTooLarge, ErrRefused}

func replyOf(r Receipt, err error) []byte {
	out := reply{Height: r.Height, Code: r.Code}
	if err != nil {
		out = reply{Failure: 2, Text: validText(err.Error())}
		for i, e := range failures {
			if errors.Is(err, e) {
				out.Failure = uint8(i + 1)
				break
			}
		}
		if o, ok := errors.AsType[*Overload](err); ok {
			out.Limit = o.Limit
		}
	}
	return ledger.Marshal(out)
}

// validText cuts s to maxText bytes and replaces whatever is not printable.
func validText(s string) string {
	b := []rune(s[:min(len(s), maxText)])
	for i, r := range b {
		if !unicode.IsPrint(r) || r == unicode.ReplacementChar {
			b[i] = '?'
		}
	}
	return string(b)
}

// ask sends a request to the leader, one hop. What is no attestation finds room
// in the window, or is not sent.
func (c *Consensus) ask(ctx context.Context, req request, attestation bool) (reply, error) {
	leader, ok := c.Leader()
	if !ok || leader == c.cfg.Self {
		return reply{}, ErrNoLeader
	}
	if !attestation {
		select {
		case c.submits.window <- struct{}{}:
			defer func() { <-c.submits.window }()
		default:
			return reply{}, &Overload{Limit: LimitForwarding}
		}
	}
	var b []byte
	var err error
	if req.Op == opSubmit && !attestation {
		b, err = c.carry(ctx, leader, req.Tx)
	} else {
		b, err = c.cfg.Forwarder.Forward(ctx, leader, ledger.Marshal(req))
	}
	if errors.Is(err, ErrOverloaded) { // nothing was sent
		return reply{}, err
	}
	if err != nil {
		return reply{}, fmt.Errorf("%w: ask leader %s: %w", ErrTimeout, leader, err)
	}
	var r reply
	if err := bounded.Decode(ledger.Unmarshal, b, &r); err != nil {
		return reply{}, fmt.Errorf("%w: leader's reply: %w", ErrTimeout, err)
	}
	if r.Failure == 0 {
		return r, nil
	}
	if int(r.Failure) > len(failures) {
		r.Failure = 2
	}
	if failures[r.Failure-1] == ErrOverloaded {
		return reply{}, &Overload{Limit: r.Limit, Leader: true}
	}
	return reply{}, fmt.Errorf("%w (leader: %s)", failures[r.Failure-1], validText(r.Text))
}

// HandleForward answers what a member's Forwarder sent here. A node that does
// not lead refuses: the hop limit is one (spec: consensus §5.1).
func (c *Consensus) HandleForward(ctx context.Context, from ledger.MemberID, b []byte) []byte {
	var req request
	if len(b) > MaxForward {
		return replyOf(Receipt{}, ErrTooLarge)
	}
	if err := ledger.Unmarshal(b, &req); err != nil {
		return replyOf(Receipt{}, fmt.Errorf("%w: %w", ErrRefused, err))
	}
	member := c.isMember(from)
	switch {
	case !member && !c.follower(from):
		return replyOf(Receipt{}, fmt.Errorf("%w: %s is not a member", ErrRefused, from))
	case req.Op == opSubmit:
		return c.orderForwarded(ctx, from, member, req.Tx)[0]
	case req.Op == opSubmitAll && len(req.Txs) > maxCarried:
		return replyOf(Receipt{}, ErrTooLarge)
	case req.Op == opSubmitAll:
		return ledger.Marshal(c.orderForwarded(ctx, from, member, req.Txs...))
	case !member:
		return replyOf(Receipt{}, fmt.Errorf("%w: %s is not a member", ErrRefused, from))
	case req.Op == opPosition:
		index, err := c.answerPosition(req.Tx)
		return replyOf(Receipt{Height: index}, err)
	case req.Op == opRoom:
		return replyOf(Receipt{Height: c.now().index}, c.room())
	case req.Op == opRead:
		h, err := c.leaderIndex(ctx)
		return replyOf(Receipt{Height: h}, err)
	}
	return replyOf(Receipt{}, fmt.Errorf("%w: unknown request %d", ErrRefused, req.Op))
}

// orderForwarded queues all commands of a request, then waits for them, and returns a reply for
// each. It starts no goroutine: a peer may have 256 requests of 256 commands under way.
func (c *Consensus) orderForwarded(ctx context.Context, from ledger.MemberID, member bool, txs ...[]byte) [][]byte {
	replies, queued := make([][]byte, len(txs)), make([]*proposal, len(txs))
	for i, tx := range txs {
		var err error
		if queued[i], err = c.enqueueForwarded(from, member, tx); err != nil {
			replies[i] = replyOf(Receipt{}, err)
		}
	}
	for i, p := range queued {
		if replies[i] == nil {
			replies[i] = replyOf(c.result(ctx, p))
		}
	}
	return replies
}

func (c *Consensus) enqueueForwarded(from ledger.MemberID, member bool, tx []byte) (*proposal, error) {
	through, err := c.admit(from, tx)
	if err != nil {
		return nil, err
	}
	p := &proposal{tx: tx, through: through}
	if through != from {
		if !member {
			return nil, fmt.Errorf("%w: %s is not a member, and only members can forward client requests", ErrRefused, from)
		}
		p.via = from
	}
	return p, c.enqueue(p)
}

// isMember reports whether id has a seat in the epoch in force or the opened one.
func (c *Consensus) isMember(id ledger.MemberID) bool {
	at := c.now()
	return at.Epoch.Has(id) || at.Opened != nil && at.Opened.Epoch.Has(id)
}
