package chains

import (
	"context"
	"errors"
	"iter"
	"maps"
	"slices"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// Chain is one chain as the cluster uses it. Build, Reads and Finish are pure;
// Watch and Broadcast talk to the member's own node of that chain. All are
// safe for use by several goroutines.
type Chain interface {
	// Watch makes one step: it reads a bounded number of blocks that are new
	// since the cursor, follows the best chain over forks, and shows the whole
	// picture afterwards. On an error nothing was learnt and the old cursor
	// stays good.
	Watch(ctx context.Context, v View, c Cursor) (Observations, Cursor, error)

	// Reach checks that the endpoint answers and belongs to the right network.
	Reach(ctx context.Context) error

	// Confirms reports whether the endpoint agrees with what another endpoint observed. It returns
	// ErrBehind if the endpoint says that it is still syncing.
	Confirms(ctx context.Context, v View, o Observations) (bool, error)

	// Rescan returns a cursor whose follower walks down its chain once more, to
	// the height and not beyond the chain's first, and shows what arrived at any
	// watched address however long before it was registered. Pure.
	Rescan(c Cursor, height uint64) (Cursor, error)

	// Build makes the one transaction of an attempt, to the byte.
	Build(a ledger.Attempt) (Unsigned, error)

	// Reads says what the bytes consume and pay, and refuses bytes that could
	// do anything else, and digests that are not those of the bytes. Spends
	// are resources as the ledger names anchors: "txid:vout" on Bitcoin,
	// "0xSender:sequence" on Ethereum, "sender:number" on Solana and ICP.
	Reads(u Unsigned) (spends []string, pays []ledger.Payment, err error)

	// Finish verifies every signature, in the order of u.Inputs, and assembles
	// the transaction.
	Finish(u Unsigned, sigs []Signature) (Raw, error)

	// Consumed returns those of the resources that the best chain has no more,
	// asked of the member's node and not of any picture: an output that is spent or
	// was never there, a sequence that is used up. What waits in a memory pool
	// consumes nothing. Resources are named as in Reads.
	Consumed(ctx context.Context, resources []string) ([]string, error)

	// Custody tells what addresses of ours held of an asset at a block, from the
	// chain alone: what any ledger believes about its coins can only take something
	// out of it. Two members that name the same block and ask alike name the same amount. c is the
	// follower's cursor, which vouches for the block. ErrNoBalance: the block is not
	// read yet, or is more than 144 below the best one (except on a rollup), or the node
	// has no state of it any more; asked again later, or about another block, there may be an answer.
	Custody(ctx context.Context, v View, c Cursor, ask Ask) (Held, error)

	// Broadcast sends a finished transaction, any number of times. Nil means
	// that the node has it or the chain does; every other outcome is one of
	// the errors below and changes nothing (spec: outflows §3.5, §4.4).
	Broadcast(ctx context.Context, raw []byte) error
}

// Ask is a question about custody.
type Ask struct {
	Asset  string
	Height uint64
	At     []string // Ethereum: deposit addresses that count besides the vaults, canonical, at most 256
	Apart  string   // Ethereum: the vault whose part is told apart; empty: none's

	// Ours says of a coin, "txid:vout", whether it counts (Bitcoin): what is there and
	// does not is a deposit that nobody has counted, or a stranger's. nil: none does.
	Ours func(outpoint string) bool

	// Approximate allows an answer with Held.Approximate, in place of ErrNoBalance (Solana and ICP).
	Approximate bool
}

// Held is the answer, in base units.
type Held struct {
	Block   string // hash of the block at the height
	Amount  fixed.Int
	Waiting fixed.Int // of Amount what lies at the deposit addresses that were asked about (Ethereum)

	Apart     fixed.Int // of Amount what lies at the vault that was named (Ethereum)
	Strangers fixed.Int // beside Amount, what lies at vaults and does not count (Bitcoin)

	// Approximate means that the amounts may include transfers after the block, because too much has happened since
	// to undo them.
	Approximate bool
}

// Unsigned is the transaction of an attempt before it is signed.
type Unsigned struct {
	Chain  string
	Bytes  []byte   // the unsigned transaction in the chain's own encoding
	From   string   // Ethereum: the sender, which the bytes do not hold; Reads ties it to the key that signs
	TxID   string   // Bitcoin: already known, as no signature is part of it; else empty
	Inputs []ToSign // what is to be signed, one session each
}

// ToSign is what one signature is of: a digest by ECDSA or BIP-340, or a message by Ed25519.
type ToSign struct {
	Digest  [32]byte
	Message []byte // whole, of a chain with Ed25519 keys; Digest is zero then
	Pub     []byte // child key the signature must verify under: compressed, or the 32 bytes of Ed25519
	Path    address.Path
	Sats    uint64 // Bitcoin: the input's value, which the digest covers and the bytes do not hold
	Taproot bool   // Bitcoin: of a P2TR output. BIP-340 signs the digest, and Pub is what the output shows
}

// Signed is the message or the digest.
func (t ToSign) Signed() []byte {
	if t.Message != nil {
		return t.Message
	}
	return t.Digest[:]
}

// Signature is ECDSA over secp256k1, big-endian with low S; or the two halves of a BIP-340
// or an Ed25519 signature as they go over the wire.
type Signature struct {
	R, S  [32]byte
	RecID byte // ECDSA: 0 or 1, parity of R's y
}

// Raw is a transaction ready to be sent.
type Raw struct {
	Bytes []byte
	TxID  string
}

// Cursor is where a follower stands, to be stored by its caller and given back
// unchanged. Empty: begin at View.First. Its size is bounded by
// the fork window and what the ledger has not counted.
type Cursor []byte

// View is what a ledger wants to be looked at on one chain. What may be large
// is asked for by name, so that a view costs nothing to make. An adapter does
// not keep it beyond the call.
//
// On ICP, Sequence also accepts the anchor of the first number of an asset's own sequence. It then
// returns the next number of that sequence.
type View struct {
	Watched  Watched                                       // addresses of ours; nil: none
	Anchors  []Anchor                                      // of batches that are not done
	Coin     func(outpoint string) bool                    // Bitcoin: the ledger holds it as unspent; nil: none
	Sequence func(address string) (next uint64, ours bool) // Ethereum: next sequence of a sender of ours; ICP: next number; nil: none
	Floats   []string                                      // Ethereum: vault addresses whose native balance is asked
	Vaults   []string                                      // all vault addresses, for Custody
	// Native judges the balance of a deposit address in the chain's own coin at a
	// final height: what the address received in all, if that is more than the
	// ledger has counted (Ethereum); nil: nobody asks.
	Native  func(address string, height uint64, balance fixed.Int) (received fixed.Int, word ledger.NativeWord)
	Counted func(inflow string) bool // the ledger has this inflow: it need not be shown for ever; nil: none
	// Obsolete reports whether the ledger can never count an inflow, such as a sweep that arrives at
	// a vault, so that it need not be shown for ever either; nil: none is.
	Obsolete func(ledger.InflowFact) bool
	Gas      map[string]ledger.GasAsk // transactions to be estimated; on numbered chains To is the payee and Data the token's name
	// Uncertified is how many of the newest numbers of Watched no certificate is known to cover.
	// A rewind can give those to other addresses.
	Uncertified uint64
	Focus       *Focus // nil: all addresses are polled in turn, at full speed
	// Retired reports whether a key rotation has replaced the key of an address; nil: none has.
	Retired func(address string) bool
	// Emptied reports whether an address is a retired vault at which the ledger has nothing of an
	// asset (ICP); nil: there is none.
	Emptied func(vault, asset string) bool
	// MinRate is the chain's lowest fee rate now, which a vote can change (Bitcoin); 0: the one that
	// the adapter was configured with.
	MinRate uint64
	// Reversed are the anchors for which the adapter looks for a conflict (Bitcoin).
	Reversed []ledger.ReversedAnchor
	// First is the height at which a follower without a cursor begins, if that is above the chain's start.
	// Adapters that poll balances ignore it.
	First uint64
	// Coins lists the outputs for which Coin is true, each with whether a certificate covers it (Bitcoin).
	// A follower that began at First takes its older coins from here; nil: there are none.
	Coins iter.Seq2[ledger.Coin, bool]
	// Bond reports whether an arrival is an external bond, which is shown only while it is unspent (Bitcoin);
	// nil: none is.
	Bond func(ledger.InflowFact) bool
	// Escrow reports whether an arrival is at an escrow's address (Bitcoin). Its spend is remembered for as long as
	// the arrival is shown, because the ledger may record the coin long after it was spent; nil: none is.
	Escrow func(ledger.InflowFact) bool
	// KeepSpendsFrom makes a follower remember the spends from this height on, even if nothing else in the view
	// asks for them, so that a later view can name their anchors. With 0, it remembers only recent ones.
	KeepSpendsFrom uint64
	// MinSats makes a follower skip smaller outputs and their spends (Bitcoin). It must not change for a cursor.
	MinSats uint64
	// Rate is the chain's agreed fee rate, which a new payment will pay (Solana); 0: there is none yet.
	Rate uint64
	// NativeHeight is the finalized height at which members attest deposits of the chain's own coin (Ethereum). A deposit
	// that the follower cannot show there is shown at the follower's own finalized height.
	NativeHeight uint64
	// Dust reports whether an arrival is so small that a follower may forget it during a flood of them; nil: none is.
	Dust func(ledger.InflowFact) bool
	// EndRescans makes followers give up what Chain.Rescan has requested. Each is named as in StuckRescan.Asset.
	EndRescans []string
}

// KeepsSpendsAt reports whether KeepSpendsFrom covers a height.
func (v View) KeepsSpendsAt(height uint64) bool {
	return v.KeepSpendsFrom > 0 && height >= v.KeepSpendsFrom
}

// IsRetired reports whether an address is under a retired key. Somebody else may hold that key,
// so such an address can lose funds, and transactions that it signs need not be the cluster's.
func (v View) IsRetired(address string) bool { return v.Retired != nil && v.Retired(address) }

// Watched is the addresses of ours on one chain. Each has a number, which is
// permanent once it is certified. A reader that remembers the count therefore
// finds new addresses without looking at the old ones.
type Watched interface {
	// Registered is how many numbers were given: 0 … Registered−1.
	Registered() uint64
	// Number returns the address of a number; false: it is another chain's, or
	// not watched any more.
	Number(n uint64) (address string, ok bool)
	// From is the height from which a canonical address is effective.
	From(address string) (height uint64, ok bool)
}

// WatchList is Watched in memory, for whoever has no ledger. Not to be changed
// while it is used.
type WatchList struct {
	list []string
	from map[string]uint64
}

// Watch returns a list of the addresses, in alphabetical order.
func Watch(addresses map[string]uint64) *WatchList {
	l := &WatchList{from: make(map[string]uint64, len(addresses))}
	for _, a := range slices.Sorted(maps.Keys(addresses)) {
		l.Add(a, addresses[a])
	}
	return l
}

// Add registers an address, once.
func (l *WatchList) Add(address string, from uint64) {
	if _, ok := l.from[address]; !ok {
		l.list = append(l.list, address)
	}
	l.from[address] = from
}

// Remove unregisters an address; its number stays taken.
func (l *WatchList) Remove(address string) { delete(l.from, address) }

func (l *WatchList) Registered() uint64 { return uint64(len(l.list)) }

func (l *WatchList) Number(n uint64) (string, bool) {
	_, ok := l.from[l.list[n]]
	return l.list[n], ok
}

func (l *WatchList) From(address string) (uint64, bool) {
	from, ok := l.from[address]
	return from, ok
}

// Anchor is the anchor of an open batch with every attempt that may spend it.
type Anchor struct {
	Name     string // as in ledger.Batch
	Batch    uint64
	Attempts []ledger.Attempt
	// Height is where the ledger has recorded the anchor's spend, or 0. A rollup's follower looks there first,
	// which spares it a long search if its chain node no longer has the state of that time.
	Height uint64
	// Prompt lets Solana's follower report the payment as final once it is finalized, because no other transaction of
	// the batch can add to its cost.
	Prompt bool
}

// Observations is the picture after one step. It repeats itself: whoever
// attests compares it with what the ledger has heard already.
type Observations struct {
	Behind uint64              // blocks that the node has and this picture lacks
	Again  uint64              // blocks still to be looked at again, for addresses registered late or by Rescan, and coins to be verified
	Tip    ledger.HeightReport // to be attested: best block read; Ethereum: finalized
	Head   ledger.HeightReport // best block read; on a rollup a safe one, and spends may lie above it
	Blocks map[uint64]string   // recent best chain, height → block hash
	Forked bool                // the best chain lately left one that was final (Bitcoin): nothing may be signed on it

	Inflows []Seen
	Small   []Seen // what waits at deposit addresses for more, and is no inflow yet (Ethereum)
	Spends  []SeenSpend
	Fee     *ledger.FeeReport // nil: no opinion, for instance while behind
	Floats  []ledger.FloatFact
	Ignored []Ignored

	// Unreadable are the tokens whose own ledger could not be read to its tip in this step (ICP). The picture
	// lacks their deposits and spends, so it neither contradicts a fact about them nor allows a payout.
	Unreadable []string

	// Descendants is what the node's memory pool has built upon unconfirmed attempts,
	// fees in base units by batch (Bitcoin). A batch that is not in it: nothing is known.
	Descendants map[uint64]uint64

	Gas []ledger.GasReport // what the node estimated; of numbered chains what a payment costs beside its amount, base units of the native asset

	Recent *ledger.RecentFact // newest block that transactions may name (Solana); nil: none is known

	// Conflicts are the final transactions that make anchors of View.Reversed impossible. ConflictError
	// says why the search for one cannot continue, which does not affect the other observations.
	Conflicts     []ledger.ConflictFact
	ConflictError error

	Polling *Polling // nil: the adapter reads blocks, and ignores View.Focus

	// Scanned is nil while the follower catches up, and if the adapter polls balances.
	Scanned *Scan
	// Missing are coins of View.Coins that the chain node does not have, and whose spends the follower is
	// searching for in older blocks (Bitcoin).
	Missing []string
	// Stuck says why backward work cannot proceed with this endpoint: a rescan, or the verification of coins
	// or the search for them. New blocks are still followed, but the view is incomplete and nothing may be
	// signed on it. The work still counts in Again, so a caller that waits for Again to reach 0 must check Stuck.
	// It also holds the causes of MarkBlind, which do not count in Again.
	Stuck error
	// StuckRescans are the requests of Chain.Rescan that could not proceed in this step.
	StuckRescans []StuckRescan
}

// StuckRescan is a requested rescan whose next block the endpoint does not serve.
type StuckRescan struct {
	Asset  string // the token whose own ledger is read (ICP), or empty for the chain
	First  uint64 // the lowest block that was requested
	Lowest uint64 // all blocks from this one on have been read
}

// Left reports whether the block is known to be off the best chain. False for
// heights the picture does not cover: no word is better than a guess.
func (o Observations) Left(height uint64, block string) bool {
	b, ok := o.Blocks[height]
	return ok && b != block
}

// Seen is an inflow in the best chain. Change of our own transactions is among
// them: the ledger decides what an inflow is.
type Seen struct {
	Fact  ledger.InflowFact
	Depth uint64 // head − height + 1
}

// SeenSpend is a spend of an anchor, or of a coin or sequence of ours without
// an open batch, in the best chain.
//
// Foreign means: by nothing in this View. A ledger that lags behind its own
// cluster sees its newest attempt so, therefore Foreign is worth a word only
// from a member that is caught up and at some depth.
type SeenSpend struct {
	Anchor  string
	Batch   uint64 // 0: no open batch has this anchor
	Attempt uint64 // lowest K with the bytes that spent it
	Foreign bool
	Height  uint64
	Block   string
	Depth   uint64
	TxID    string

	Final   bool           // at finality, with Outcome and Fee known
	Outcome ledger.Outcome // 0 when Foreign or not Final
	Fee     fixed.Int      // native base units the chain took; 0 likewise
	Kept    fixed.Int      // what a token took of the payment for itself
}

// Ignored is something that arrived at an address of ours and is no inflow.
type Ignored struct {
	TxID    string
	Address string
	Reason  string
}

// Errors of every adapter. A follower's errors leave its cursor alone, a
// broadcast's errors are never proof that a transaction failed.
var (
	// ErrDeepFork: the best chain left ours further back than the window, or
	// below finality. Nothing may be signed on the chain (spec: outflows §3.8).
	ErrDeepFork = errors.New("the chain reorganized deeper than this node can follow")
	// ErrBehind: the node shows less of the chain than it did before. Nothing is
	// forgotten for that; it has to catch up, or to show another branch.
	ErrBehind = errors.New("the chain node is behind the state that it reported earlier")
	// ErrCursor: the stored cursor is not one of this chain.
	ErrCursor = errors.New("the saved chain cursor cannot be read")
	// ErrPicture: more open events than a follower keeps.
	ErrPicture = errors.New("too many pending chain events")
	// ErrEndpoint: the node answered something that cannot be true of this chain.
	ErrEndpoint = errors.New("the chain node returned an implausible response")

	// ErrNoBalance: what custody held at a block cannot be told, now or any more.
	ErrNoBalance = errors.New("the custody balance at that block is not available")

	// ErrAttempt: an attempt that this chain cannot turn into a transaction.
	ErrAttempt = errors.New("cannot build a transaction from the attempt")
	// ErrUnsigned: bytes that are not a transaction we would plan.
	ErrUnsigned = errors.New("unsigned transaction rejected")
	// ErrSignature: a signature that is missing or not good.
	ErrSignature = errors.New("signature rejected")

	// ErrTransport: nobody knows whether it arrived; send again.
	ErrTransport = errors.New("the chain node is unreachable")
	// ErrCredentials: it was reached and does not know who asks. Comes with ErrTransport.
	ErrCredentials = errors.New("the chain node rejected the user name or password")
	// ErrAnchorSpent: an input is spent or unknown, a sequence is consumed;
	// look who consumed it.
	ErrAnchorSpent = errors.New("the transaction's coin or nonce is already spent or unknown")
	// ErrTooCheap: the node wants a higher fee; bring the next bump forward.
	ErrTooCheap = errors.New("the fee is too low for the chain node")
	// ErrRefused: any other refusal; an alarm.
	ErrRefused = errors.New("the chain node rejected the transaction")
)
