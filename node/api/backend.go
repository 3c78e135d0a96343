package api

import (
	"context"
	"errors"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/internal/archive"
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
	Sessions() []client.Session

	// Signed are the finished signing sessions of a batch that this node took
	// part in, ascending by attempt, input and turn.
	Signed(batch uint64) []client.SignedSession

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
	Sightings(account ledger.AccountID) []client.Sighting

	// SightingsOf are the sightings of one transaction or deposit id, at any deposit address.
	SightingsOf(id string) []client.Sighting

	// AddressesShown lets the node look for an account's deposits sooner, because the API has returned its addresses.
	// The caller is named as for rate limits. It must not block.
	AddressesShown(caller string, account ledger.AccountID)

	// Archive holds the records that the ledger has archived. If it is nil, answers that need them are 503.
	Archive() *archive.Store

	// RelayCosign attests a guardian's signatures that the API has verified, and waits like Submit.
	RelayCosign(ctx context.Context, c ledger.Cosign) (Outcome, error)

	// RelayHeartbeat attests a guardian's heartbeat that the API has verified, and waits like Submit.
	RelayHeartbeat(ctx context.Context, h ledger.Heartbeat) (Outcome, error)

	// BroadcastRelease hands an escrow's release that the API has verified to the Bitcoin node. A *ReleaseRefused means
	// that it was rejected.
	BroadcastRelease(ctx context.Context, transaction []byte) error

	// SolanaBlockhash returns a recent blockhash. Solana wallets give a page no access to the chain, so the node reads
	// what they need in order to send a deposit.
	SolanaBlockhash(ctx context.Context) (string, error)

	// SolanaBalances returns the balances of an address in base units, by asset ID.
	SolanaBalances(ctx context.Context, address string) (map[string]uint64, error)

	// UnlistedBalance asks a token's contract on an EVM network for a holder's balance.
	UnlistedBalance(ctx context.Context, chain, token, holder string) (ReportedBalance, error)

	// PaidToOn returns the recipient and block height of a transaction that paid the native coin of an EVM network,
	// according to this node's own endpoint. The recipient is empty if the endpoint knows no such transaction.
	PaidToOn(ctx context.Context, chain, txid string) (to string, height uint64, err error)

	// EstimateGas is what gas a payment needs now, by the same endpoint; 0: it
	// would fail.
	EstimateGas(ctx context.Context, ask ledger.GasAsk) (uint64, error)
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
	Chains          []client.LocalChain
	// Programs are those of all nodes that get the log, as they say on their
	// connections; RulesVotes are what members vote about new rules.
	Programs   []client.Program
	RulesVotes []client.RulesVote
	// UpgradeWaiting and UpgradeExpected become client.Rules.Waiting and Expected.
	UpgradeWaiting  []string
	UpgradeExpected *time.Time
	// Operator is shown on the operators' listener only: peers, disk, clock,
	// configuration without secrets, chain endpoints.
	Operator map[string]any
}
