package sim

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/chaintest"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// numbered simulates a chain with numbered payments, such as Solana or the Internet Computer (spec: outflows §5).
// It produces blocks at fixed intervals, and they are final.
//
// On Solana, any number of signed attempts may be included. The first creates the marker of its number, and the
// others fail and still cost their fee. An attempt whose blockhash is too old is never included. The Internet
// Computer executes an envelope until it expires, and accepts a transfer with the same arguments only once. A
// rejected transfer leaves no trace.
//
// The simulation never consults a ledger. An attempt is defined by its bytes alone.
type numbered struct {
	s      *sim
	name   string            // of the chain, and of its own coin
	tokens map[string]string // asset by the token's name
	every  uint64            // ms per block
	height uint64

	price uint64 // the price that members are quoted, in micro-lamports per unit
	floor uint64 // the lowest price that blocks accept

	queue  []*attempt // sent, and in no block yet
	known  map[string]bool
	landed []*attempt            // successful transactions, including deposits
	tries  map[string][]*attempt // in blocks, by anchor
	held   map[string][]level    // balance history by "address/asset", oldest first
	made   int
}

// level is an address's balance from a height on.
type level struct {
	height uint64
	amount fixed.Int
}

// slip is the decoded content of an attempt's bytes.
type slip struct {
	Chain string             `cbor:"1,keyasint"`
	Tx    *ledger.NumberedTx `cbor:"2,keyasint"`
}

type signedSlip struct {
	Bytes []byte   `cbor:"1,keyasint"`
	Sigs  [][]byte `cbor:"2,keyasint"`
}

// attempt is a transaction. An external one has no anchor.
type attempt struct {
	slip
	id, anchor, asset string
	from, to          string // in the form that account returns
	amount            fixed.Int
	signers           []ledger.Signer

	height uint64
	cost   fixed.Int // what the chain charged in addition to the payment
	failed bool
}

const (
	solanaBlockMillis = 200
	solanaBlockhash   = 150 // blocks for which a blockhash is valid
	icpBlockMillis    = 2_000
	icpEnvelopeMillis = 300_000 // the longest lifetime of an envelope
	icpOldMillis      = 86_400_000

	signatureLamports = 5_000
	markerLamports    = 655_320
	accountLamports   = 650_240   // the minimum balance of an account that is not empty
	tokenLamports     = 1_488_440 // the cost of a token account, which the first payer creates
	icpLedgerFee      = 10_000
	microLamports     = 1_000 // the price per unit without congestion
)

func newNumbered(s *sim, name string) *numbered {
	c := &numbered{
		s: s, name: name, tokens: map[string]string{}, every: icpBlockMillis, price: microLamports,
		known: map[string]bool{}, tries: map[string][]*attempt{}, held: map[string][]level{},
	}
	if name == ledger.Solana {
		c.every = solanaBlockMillis
	}
	for _, a := range s.listing.Assets {
		if a.Chain == name {
			c.tokens[a.Token] = a.ID
		}
	}
	return c
}

// millis is the time of a block.
func (c *numbered) millis(height uint64) uint64 { return startMillis + height*c.every }

func (c *numbered) hash(height uint64) string { return fmt.Sprint(c.name, "-", height) }

// account returns the name under which an address's balances are kept.
func (c *numbered) account(at string) string {
	if c.name != ledger.ICP {
		return at
	}
	return must(address.ParseICPAccount(at)).ID
}

// turn produces the blocks that are due, and reports whether one contained a transaction.
func (c *numbered) turn() (moved bool) {
	height := (c.s.now - startMillis) / c.every
	if height == c.height {
		return false
	}
	c.height = height
	c.queue = slices.DeleteFunc(c.queue, func(t *attempt) bool {
		if c.s.trouble(35) {
			return false // in a later one, if ever
		}
		in, dead := c.run(t)
		if in {
			moved = true
			t.height = height
			if t.failed {
				c.s.rep.TooLate++
			} else {
				c.landed = append(c.landed, t)
			}
			if t.anchor != "" {
				c.tries[t.anchor] = append(c.tries[t.anchor], t)
			}
		}
		return in || dead
	})
	return moved
}

// run executes a transaction in the current block. dead means that it can never be included.
func (c *numbered) run(t *attempt) (in, dead bool) {
	switch {
	case t.Tx != nil && c.name == ledger.Solana:
		return c.runSolana(t)
	case t.Tx != nil:
		return c.runICP(t)
	}
	p := purses{c, map[string]fixed.Int{}}
	p.add(t.to, t.asset, t.amount)
	if !p.allowed() {
		return false, true
	}
	p.keep()
	return true, false
}

func (c *numbered) runSolana(t *attempt) (in, dead bool) {
	tx, payer := t.Tx, t.Tx.Payer.Address
	if tx.Block != c.hash(tx.Height) || tx.Height > c.height || c.height > tx.Height+solanaBlockhash {
		return false, true
	}
	// Solana executes a message once, whatever its signatures are.
	if slices.ContainsFunc(c.tries[t.anchor], func(done *attempt) bool { return bytes.Equal(ledger.Marshal(done.Tx), ledger.Marshal(tx)) }) {
		return false, true
	}
	fee := signatureLamports*uint64(len(t.signers)) + (tx.Units*tx.Price+999_999)/1_000_000
	p := purses{c, map[string]fixed.Int{}}
	if tx.Price < c.floor || !p.move(payer, "validators", c.name, fixed.New(fee)) {
		return false, false
	}
	p.keep()
	t.cost = fixed.New(fee)

	p = purses{c, map[string]fixed.Int{}} // the following changes are atomic
	beside := tx.Tip
	if tx.Token != "" && !c.opened(t.to, t.asset) {
		beside += tokenLamports
	}
	t.failed = c.paid(t.anchor) != nil || tx.Tip < markerLamports ||
		!p.move(payer, "rent", c.name, fixed.New(beside)) || !p.move(t.from, t.to, t.asset, t.amount) || !p.allowed()
	if !t.failed {
		p.keep()
		t.cost = fixed.New(fee + beside)
	}
	return true, false
}

func (c *numbered) runICP(t *attempt) (in, dead bool) {
	tx, now := t.Tx, c.millis(c.height)
	p := purses{c, map[string]fixed.Int{}}
	switch {
	case now > tx.Expiry, tx.Fee != fixed.New(icpLedgerFee), now > tx.Created+icpOldMillis, c.known[tupleOf(tx)],
		!p.move(t.from, t.to, t.asset, t.amount) || !p.move(t.from, "burnt", t.asset, tx.Fee):
		return false, true
	}
	c.known[tupleOf(tx)] = true
	p.keep()
	t.cost = tx.Fee
	return true, false
}

// tupleOf returns the arguments by which the ICP ledger detects a duplicate transfer.
func tupleOf(tx *ledger.NumberedTx) string {
	return string(ledger.Marshal([]any{tx.Payer.Address, tx.Owner.Path.Subaccount, tx.Token, tx.To, tx.Amount, tx.Fee, tx.Number, tx.Created}))
}

// opened reports whether an address has an account for a token.
func (c *numbered) opened(at, asset string) bool { return len(c.held[at+"/"+asset]) > 0 }

// paid returns the transaction that consumed a number, or nil.
func (c *numbered) paid(anchor string) *attempt {
	if i := slices.IndexFunc(c.tries[anchor], func(t *attempt) bool { return !t.failed }); i >= 0 {
		return c.tries[anchor][i]
	}
	return nil
}

// purses are the balances that a transaction changes.
type purses struct {
	c   *numbered
	now map[string]fixed.Int
}

func (p purses) of(at, asset string) fixed.Int {
	key := at + "/" + asset
	if n, ok := p.now[key]; ok {
		return n
	}
	return p.c.had(key, p.c.height)
}

func (p purses) add(to, asset string, amount fixed.Int) {
	p.now[to+"/"+asset] = add(p.of(to, asset), amount)
}

func (p purses) move(from, to, asset string, amount fixed.Int) bool {
	rest, err := fixed.Sub(p.of(from, asset), amount)
	if err == nil {
		p.now[from+"/"+asset] = rest
		p.add(to, asset, amount)
	}
	return err == nil
}

// allowed reports whether the new balances respect Solana's minimum balance.
func (p purses) allowed() bool {
	for key, n := range p.now {
		if p.c.name == ledger.Solana && key[len(key)-len("/sol"):] == "/sol" && !n.IsZero() && n.Less(fixed.New(accountLamports)) {
			return false
		}
	}
	return true
}

func (p purses) keep() {
	for key, n := range p.now {
		ls := p.c.held[key]
		if len(ls) > 0 && ls[len(ls)-1].height == p.c.height {
			ls = ls[:len(ls)-1]
		}
		p.c.held[key] = append(ls, level{p.c.height, n})
	}
}

// balance returns an address's balance at a height.
func (c *numbered) balance(at, asset string, height uint64) fixed.Int {
	return c.had(c.account(at)+"/"+asset, height)
}

func (c *numbered) had(key string, height uint64) (n fixed.Int) {
	for _, l := range slices.Backward(c.held[key]) {
		if l.height <= height {
			return l.amount
		}
	}
	return n
}

// Balance returns an address's current balance.
func (c *numbered) Balance(at, asset string) fixed.Int { return c.balance(at, asset, c.height) }

// Height returns the height of the newest block.
func (c *numbered) Height() uint64 { return c.height }

// Forget drops the transactions that are in no block yet. Their senders must broadcast them again.
func (c *numbered) Forget() { c.queue = nil }

// Deposit sends an amount from outside and returns the id its inflow will have.
func (c *numbered) Deposit(to, asset string, amount fixed.Int) string {
	c.made++
	t := &attempt{id: fmt.Sprint(c.name, "-deposit-", c.made), asset: asset, to: c.account(to), amount: amount}
	c.queue = append(c.queue, t)
	return t.id + ":0"
}

// Foreign consumes a number with a payment of the native coin that no ledger planned.
func (c *numbered) Foreign(anchor, to string, amount fixed.Int) {
	c.Deposit(to, c.name, amount)
	t := c.queue[len(c.queue)-1]
	c.queue = c.queue[:len(c.queue)-1]
	t.anchor, t.height = anchor, c.height
	c.run(t)
	c.landed, c.tries[anchor] = append(c.landed, t), append(c.tries[anchor], t)
}

// Payments returns all payments in order, for the auditor.
func (c *numbered) Payments() (out []chaintest.Payment) {
	for _, t := range c.landed {
		p := chaintest.Payment{TxID: t.id, Height: t.height, Payment: ledger.Payment{Asset: t.asset, To: t.to, Amount: t.amount}}
		if t.anchor != "" {
			p.Spends = []string{t.anchor}
		}
		out = append(out, p)
	}
	return out
}

// Cost returns the fees of all attempts of a number, including those that failed.
func (c *numbered) Cost(anchor string) fixed.Int { return c.cost(anchor, c.height) }

func (c *numbered) cost(anchor string, height uint64) (sum fixed.Int) {
	for _, t := range c.tries[anchor] {
		if t.height <= height {
			sum = add(sum, t.cost)
		}
	}
	return sum
}

// read decodes a transaction's bytes.
func (c *numbered) read(raw []byte) (t *attempt, pays ledger.Payment, err error) {
	t = &attempt{}
	if err := ledger.Unmarshal(raw, &t.slip); err != nil {
		return t, pays, err
	}
	token := ""
	switch {
	case t.Chain != c.name:
		return t, pays, fmt.Errorf("of chain %q", t.Chain)
	case c.name == ledger.Solana && t.Tx != nil:
		tx := t.Tx
		t.signers, t.anchor, token = []ledger.Signer{tx.Payer}, ledger.NumberedAnchor(tx.Payer.Address, tx.Number), tx.Token
		if tx.Owner.Address != tx.Payer.Address {
			t.signers = append(t.signers, tx.Owner)
		}
		t.from, pays.To, pays.Amount = tx.Owner.Address, tx.To, tx.Amount
	case c.name == ledger.ICP && t.Tx != nil:
		tx := t.Tx
		owner, err := address.ParsePrincipal(tx.Payer.Address)
		if err != nil {
			return t, pays, err
		}
		t.signers, t.anchor, token = []ledger.Signer{tx.Payer}, ledger.NumberedAnchor(tx.Payer.Address, tx.Number), tx.Token
		t.from, pays.To, pays.Amount = address.ICPAccountOf(owner, tx.Owner.Path.Subaccount).ID, tx.To, tx.Amount
	default:
		return t, pays, errors.New("no transaction of this chain")
	}
	pays.Asset = c.tokens[token]
	if pays.Asset == "" || pays.Amount.IsZero() {
		return t, pays, fmt.Errorf("pays %s of token %q", pays.Amount, token)
	}
	t.to, t.asset, t.amount = c.account(pays.To), pays.Asset, pays.Amount
	return t, pays, nil
}

// Build implements chains.Chain.
func (c *numbered) Build(a ledger.Attempt) (chains.Unsigned, error) {
	u := chains.Unsigned{Chain: c.name, Bytes: ledger.Marshal(slip{c.name, a.Numbered})}
	t, _, err := c.read(u.Bytes)
	if err != nil {
		return u, fmt.Errorf("%w: %w", chains.ErrAttempt, err)
	}
	for _, by := range t.signers {
		u.Inputs = append(u.Inputs, chains.ToSign{Message: u.Bytes, Pub: by.Pub, Path: by.Path})
	}
	return u, nil
}

// Reads implements chains.Chain.
func (c *numbered) Reads(u chains.Unsigned) (spends []string, pays []ledger.Payment, err error) {
	t, p, err := c.read(u.Bytes)
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %w", chains.ErrUnsigned, err)
	}
	return []string{t.anchor}, []ledger.Payment{p}, nil
}

// Finish implements chains.Chain.
func (c *numbered) Finish(u chains.Unsigned, sigs []chains.Signature) (chains.Raw, error) {
	signed := signedSlip{Bytes: u.Bytes}
	for _, s := range sigs {
		signed.Sigs = append(signed.Sigs, slices.Concat(s.R[:], s.S[:]))
	}
	raw := ledger.Marshal(signed)
	t, err := c.decode(raw)
	return chains.Raw{Bytes: raw, TxID: t.id}, err
}

// decode parses a signed transaction and verifies its signatures. Two different signatures make two transactions on
// Solana, but one request on the Internet Computer.
func (c *numbered) decode(raw []byte) (*attempt, error) {
	var signed signedSlip
	if err := ledger.Unmarshal(raw, &signed); err != nil {
		return &attempt{}, fmt.Errorf("%w: %w", chains.ErrRefused, err)
	}
	t, _, err := c.read(signed.Bytes)
	if err != nil || len(signed.Sigs) != len(t.signers) {
		return t, fmt.Errorf("%w: %d signatures: %w", chains.ErrSignature, len(signed.Sigs), err)
	}
	for i, by := range t.signers {
		if !ed25519.Verify(by.Pub, signed.Bytes, signed.Sigs[i]) {
			return t, fmt.Errorf("%w: not by %s", chains.ErrSignature, by.Address)
		}
	}
	named := raw
	if c.name == ledger.ICP {
		named = signed.Bytes
	}
	id := sha256.Sum256(named)
	t.id = hex.EncodeToString(id[:])
	return t, nil
}

// Broadcast implements chains.Chain. It usually rejects a transaction that is too late, but sometimes accepts it,
// as some real nodes do.
func (c *numbered) Broadcast(_ context.Context, raw []byte) error {
	t, err := c.decode(raw)
	if err != nil {
		return err
	}
	if c.known[t.id] {
		return nil
	}
	late := c.paid(t.anchor) != nil
	if tx := t.Tx; c.name == ledger.ICP {
		now := c.s.now
		late = late || now > tx.Expiry
		if tx.Expiry > now+icpEnvelopeMillis || tx.Created > now+60_000 {
			return chains.ErrTransport // from the future
		}
	} else {
		late = late || c.height > tx.Height+solanaBlockhash
	}
	if late && !c.s.trouble(40) {
		return chains.ErrAnchorSpent
	}
	c.known[t.id] = true
	c.queue = append(c.queue, t)
	return nil
}

// Consumed implements chains.Chain.
func (c *numbered) Consumed(_ context.Context, resources []string) (gone []string, err error) {
	for _, name := range resources {
		if c.paid(name) != nil {
			gone = append(gone, name)
		}
	}
	return gone, nil
}

// Rescan implements chains.Chain. It does nothing, because every Watch reports everything.
func (c *numbered) Rescan(cur chains.Cursor, _ uint64) (chains.Cursor, error) { return cur, nil }

// Custody implements chains.Chain.
func (c *numbered) Custody(_ context.Context, v chains.View, cur chains.Cursor, ask chains.Ask) (h chains.Held, err error) {
	if len(cur) == 0 || binary.BigEndian.Uint64(cur) < ask.Height {
		return h, chains.ErrNoBalance
	}
	h.Block = c.hash(ask.Height)
	for _, a := range v.Vaults {
		h.Amount = add(h.Amount, c.balance(a, ask.Asset, ask.Height))
	}
	for _, a := range ask.At {
		h.Waiting = add(h.Waiting, c.balance(a, ask.Asset, ask.Height))
	}
	h.Amount = add(h.Amount, h.Waiting)
	return h, nil
}

// Watch implements chains.Chain, as a chain node that may lag.
func (c *numbered) Watch(_ context.Context, v chains.View, cur chains.Cursor) (o chains.Observations, _ chains.Cursor, err error) {
	at := c.height
	if c.s.trouble(10) {
		at -= min(at, uint64(c.s.between(1, 60_000))/c.every)
	}
	if len(cur) > 0 {
		at = max(at, binary.BigEndian.Uint64(cur))
	}
	o.Head = ledger.HeightReport{Chain: c.name, Height: at, Hash: c.hash(at)}
	o.Tip = o.Head
	o.Fee = &ledger.FeeReport{Chain: c.name, Rate: 1}
	if c.name == ledger.Solana {
		o.Fee.Rate, o.Fee.Tip = c.price, markerLamports
		if r := at - at%ledger.RecentEvery; r > ledger.RecentEvery {
			o.Recent = &ledger.RecentFact{Chain: c.name, Height: r, Hash: c.hash(r)}
			o.Blocks = map[uint64]string{r - ledger.RecentEvery: c.hash(r - ledger.RecentEvery), r: c.hash(r), at: c.hash(at)}
		}
	}
	for _, a := range v.Floats {
		o.Floats = append(o.Floats, ledger.FloatFact{Chain: c.name, Address: a, Amount: c.balance(a, c.name, at)})
	}
	for _, t := range c.landed {
		if t.anchor != "" || t.height > at || v.Counted(t.id+":0") {
			continue
		}
		if _, ours := v.Watched.From(t.to); ours {
			o.Inflows = append(o.Inflows, chains.Seen{Depth: at - t.height + 1, Fact: ledger.InflowFact{
				Chain: c.name, ID: t.id + ":0", Address: t.to, Asset: t.asset, Amount: t.amount, Height: t.height, Block: c.hash(t.height),
			}})
		}
	}
	for _, a := range v.Anchors {
		if seen, ok := c.use(a, at); ok {
			o.Spends = append(o.Spends, seen)
		}
	}
	for _, of := range slices.Sorted(maps.Keys(v.Gas)) {
		o.Gas = append(o.Gas, ledger.GasReport{Of: of, Gas: c.estimate(v, v.Gas[of])})
	}
	return o, binary.BigEndian.AppendUint64(nil, at), nil
}

// use returns what a chain node at a height reports about a number: that it is consumed, or that all its attempts
// have expired.
func (c *numbered) use(a chains.Anchor, at uint64) (seen chains.SeenSpend, ok bool) {
	newest := a.Attempts[len(a.Attempts)-1]
	seen = chains.SeenSpend{Anchor: a.Name, Batch: a.Batch, Attempt: newest.K}
	t := c.paid(a.Name)
	paid := t != nil && t.height <= at
	if paid {
		seen.TxID, seen.Height, seen.Block, seen.Outcome = t.id, t.height, c.hash(t.height), ledger.OutcomePaid
	} else {
		seen.Outcome = ledger.OutcomeExpired
	}
	over := false
	if c.name == ledger.ICP {
		over = paid || c.millis(at) > newest.Numbered.Expiry
	} else {
		over = paid && a.Prompt || at > newest.Numbered.Height+2*solanaBlockhash
	}
	if seen.Final = over; over {
		seen.Fee = c.cost(a.Name, at)
	}
	return seen, paid || over
}

// estimate returns the fee of a payment, or 0 if it would fail.
func (c *numbered) estimate(v chains.View, ask ledger.GasAsk) uint64 {
	if c.name == ledger.ICP {
		return icpLedgerFee
	}
	asset, signatures := c.tokens[string(ask.Data)], uint64(1)
	sweep := slices.Contains(v.Vaults, ask.To)
	if sweep {
		signatures++
	}
	lamports := markerLamports + signatures*signatureLamports + (80_000*c.price+999_999)/1_000_000
	if asset != c.name && !c.opened(ask.To, asset) {
		lamports += tokenLamports
	}
	if asset == c.name && !sweep && ask.Value.Less(fixed.New(lamports+accountLamports)) {
		return 0
	}
	return lamports
}

func (*numbered) Reach(context.Context) error { return nil }

// Confirms is never decisive, because a simulated chain has one endpoint.
func (*numbered) Confirms(context.Context, chains.View, chains.Observations) (bool, error) {
	return true, nil
}
