package api

import (
	"context"
	"errors"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
)

// Backend is what the API asks of its node.
type Backend interface {
	// View is the applied ledger as of now, frozen (ledger.State.Frozen): any
	// number of calls read it at once, and previews copy it.
	View() *ledger.State

	// Submit has the command (its canonical CBOR) ordered, wherever the leader
	// is, and waits until this replica applied it. A refusal is an Outcome; an
	// error says that the outcome is not known: ErrNoLeader, ErrUnknown, *Overloaded, or the
	// context's.
	Submit(ctx context.Context, command []byte) (Outcome, error)

	// Verdict judges a signature on the node's own bounded pool; *Overloaded
	// where that is full.
	Verdict(ctx context.Context, c ledger.SignatureCheck) (bool, error)

	// WaitHeight returns once this replica applied height, or the context's error.
	WaitHeight(ctx context.Context, height uint64) error

	// ReadIndex is a height that covers everything acknowledged anywhere before
	// the call; ErrNoLeader where none can be had.
	ReadIndex(ctx context.Context) (uint64, error)

	// Status is this node's own account of itself.
	Status() NodeStatus

	// Sessions are the signing sessions this node takes part in now.
	Sessions() []Session

	// Signed are the finished signing sessions of a batch that this node took
	// part in, ascending by attempt, input and turn.
	Signed(batch uint64) []SignedSession

	// Sent are the transactions of a batch that the chain took from this node, as long
	// as none of them is final.
	Sent(batch uint64) []client.SentTransaction

	// Certificate is the newest certificate at or above a height, with the
	// headers from that height to the certified one; false where there is none.
	Certificate(min uint64) (ledger.Certificate, []ledger.Header, bool)

	// StrongCertificate is the newest one with the words of more members than can sign
	// together; false where there is none.
	StrongCertificate() (ledger.Certificate, bool)

	// Sightings are what only this node saw at an account's addresses: deposits
	// not yet counted, and what it ignores.
	Sightings(account ledger.AccountID) []Sighting

	// SightingsOf are the sightings of one transaction or deposit id, at any deposit address.
	SightingsOf(id string) []Sighting

	// PaidTo is whom a transaction paid ether, and in which block, as this node's own
	// endpoint has it; "" where it knows none such.
	PaidTo(ctx context.Context, txid string) (to string, height uint64, err error)

	// EstimateGas is what gas a payment needs now, by the same endpoint; 0: it
	// would fail.
	EstimateGas(ctx context.Context, ask ledger.GasAsk) (uint64, error)
}

// AddressObserver is an optional interface of a Backend, which can use it to look for deposits sooner.
type AddressObserver interface {
	// AddressesShown is called when the API returns an account's deposit addresses. The caller is named
	// as for rate limits. It must not block.
	AddressesShown(caller string, account ledger.AccountID)
}

// Outcome is what became of a submitted command.
type Outcome struct {
	Height uint64 // LogIndex that applied it; of a repeated text, the first
	Code   ledger.Code
}

// ErrNoLeader: nobody orders commands at the moment.
var ErrNoLeader = errors.New("no leader")

// ErrUnknown: nobody knows yet whether the command was ordered; the same bytes
// may be sent again, here or elsewhere.
var ErrUnknown = errors.New("outcome unknown")

// Overloaded is a refusal to take more work now (spec: consensus §9).
type Overloaded struct {
	Limit string        // which limit was hit
	After time.Duration // when to come again
	Own   bool          // the limit is the caller's own, so the status is 429
}

func (o *Overloaded) Error() string { return "overloaded: " + o.Limit }

// NodeStatus is one node as it sees itself (spec: committee §10). Everything
// but Operator is public.
type NodeStatus struct {
	Name    string
	Member  ledger.MemberID
	Version string
	Role    string    // "leader", "follower", "candidate", "non-voter"
	Leader  string    // name of the member that leads; "" where none is known
	Commit  uint64    // highest LogIndex known to be ordered; lag = Commit − applied
	Now     time.Time // by this node's clock
	// LocalStatus without Sessions. DiskDays are nil also where it is too early to say.
	client.LocalStatus
	// Heard is when this node itself last heard from other members. Gone are those it
	// misses while ledger time stands still, when no clock can say that they are.
	Heard map[ledger.MemberID]time.Time
	Gone  []ledger.MemberID
	// Obstacles holds what each member has reported about its ability to sign.
	Obstacles map[ledger.MemberID][]client.Obstacle
	// Connections holds the value of client.Member.Connection for each member.
	Connections map[ledger.MemberID]string
	// NotReady says in words why this node should get no traffic; empty: ready.
	NotReady []string
	// Checkpoint is the newest certified head as HEIGHT:HEAD; empty: none yet. Pin adds
	// :EPOCH:MEMBERS; empty: all headers are kept, and nobody needs it.
	Checkpoint, Pin string
	Chains          []ChainStatus
	// Programs are those of all nodes that get the log, as they say on their
	// connections; RulesVotes are what members vote about new rules.
	Programs   []client.Program
	RulesVotes []client.RulesVote
	// Operator is shown on the operators' listener only: peers, disk, clock,
	// configuration without secrets, chain endpoints.
	Operator map[string]any
}

// What a node tells of itself alone is shown as it is told.
type (
	ChainStatus   = client.LocalChain    // one chain as this node follows it
	Session       = client.Session       // a signing session under way
	SignedSession = client.SignedSession // a finished one
	Sighting      = client.Sighting      // something at one of our addresses that the ledger has not counted; without Status
)
