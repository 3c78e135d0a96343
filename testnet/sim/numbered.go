package sim

import (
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

// numbered is a chain that pays by numbers, as Solana or the Internet Computer does (spec:
// outflows §5). Its blocks come with time and are final.
//
// On Solana any number of signed attempts may be in blocks. Whichever is first makes the
// marker of its number; the others fail there, and cost their fee. One that names a block too
// old is in none. The Internet Computer runs an envelope until it expires, and takes a
// transfer of the same arguments once; what it refuses leaves no trace.
//
// None of this asks what a ledger planned: an attempt is what its bytes say.
type numbered struct {
	s      *sim
	name   string            // of the chain, and of its own coin
	tokens map[string]string // asset by the token's name
	every  uint64            // ms a block
	height uint64

	price uint64 // micro-lamports a unit that members are told
	floor uint64 // what blocks demand

	queue  []*attempt // sent, and in no block yet
	known  map[string]bool
	landed []*attempt            // in blocks that paid, deposits too
	tries  map[string][]*attempt // in blocks, by anchor
	held   map[string][]level    // "address/asset" → what it had, oldest first
	made   int
}

// level is what an address had from a height on.
type level struct {
	height uint64
	amount fixed.Int
}

// slip is what an attempt's bytes say.
type slip struct {
	Chain string             `cbor:"1,keyasint"`
	Tx    *ledger.NumberedTx `cbor:"2,keyasint"`
}

type signedSlip struct {
	Bytes []byte   `cbor:"1,keyasint"`
	Sigs  [][]byte `cbor:"2,keyasint"`
}

// attempt is a transaction. One from outside has no anchor.
type attempt struct {
	slip
	id, anchor, asset string
	from, to          string // as balances are kept
	amount            fixed.Int
	signers           []ledger.Signer

	height uint64
	cost   fixed.Int // that the chain took beside the payment
	failed bool
}

const (
	solanaBlockMillis = 200
	solanaBlockhash   = 150 // blocks for which a transaction may name one
	icpBlockMillis    = 2_000
	icpEnvelopeMillis = 300_000 // that the chain lets one live, at most
	icpOldMillis      = 86_400_000

	signatureLamports = 5_000
	markerLamports    = 655_320
	accountLamports   = 650_240   // less than this, but for nothing, no account has
	tokenLamports     = 1_488_440 // of a token's account, which whoever pays first makes
	icpLedgerFee      = 10_000
	microLamports     = 1_000 // a unit, in quiet times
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

// account is how balances name an address.
func (c *numbered) account(at string) string {
	if c.name != ledger.ICP {
		return at
	}
	return must(address.ParseICPAccount(at)).ID
}

// turn makes the blocks that are due, and says whether one had a transaction.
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

// run does in a block what a transaction does there. dead: it never will.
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
	fee := signatureLamports*uint64(len(t.signers)) + (tx.Units*tx.Price+999_999)/1_000_000
	p := purses{c, map[string]fixed.Int{}}
	if tx.Price < c.floor || !p.move(payer, "validators", c.name, fixed.New(fee)) {
		return false, false
	}
	p.keep()
	t.cost = fixed.New(fee)

	p = purses{c, map[string]fixed.Int{}} // what follows happens whole, or not at all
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

// tupleOf is what the ledger of ICP tells one transfer from another by.
func tupleOf(tx *ledger.NumberedTx) string {
	return string(ledger.Marshal([]any{tx.Payer.Address, tx.Owner.Path.Subaccount, tx.Token, tx.To, tx.Amount, tx.Fee, tx.Number, tx.Created}))
}

// opened: the payee of a token has an account for it.
func (c *numbered) opened(at, asset string) bool { return len(c.held[at+"/"+asset]) > 0 }

// paid is the transaction that used a number up.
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

// allowed: on Solana no account has next to nothing.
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

// balance is what an address had at a height.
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

// Balance is what an address has.
func (c *numbered) Balance(at, asset string) fixed.Int { return c.balance(at, asset, c.height) }

// Height is that of the newest block.
func (c *numbered) Height() uint64 { return c.height }

// Forget loses what is in no block yet; who holds the bytes sends them again.
func (c *numbered) Forget() { c.queue = nil }

// Deposit sends an amount from outside and returns the id its inflow will have.
func (c *numbered) Deposit(to, asset string, amount fixed.Int) string {
	c.made++
	t := &attempt{id: fmt.Sprint(c.name, "-deposit-", c.made), asset: asset, to: c.account(to), amount: amount}
	c.queue = append(c.queue, t)
	return t.id + ":0"
}

// Foreign pays somebody of the chain's coin under a number, by a transaction that no ledger
// planned.
func (c *numbered) Foreign(anchor, to string, amount fixed.Int) {
	c.Deposit(to, c.name, amount)
	t := c.queue[len(c.queue)-1]
	c.queue = c.queue[:len(c.queue)-1]
	t.anchor, t.height = anchor, c.height
	c.run(t)
	c.landed, c.tries[anchor] = append(c.landed, t), append(c.tries[anchor], t)
}

// Payments are all that were made, in their order: what an auditor reads.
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

// Cost is what all attempts of a number cost, those that failed too.
func (c *numbered) Cost(anchor string) fixed.Int { return c.cost(anchor, c.height) }

func (c *numbered) cost(anchor string, height uint64) (sum fixed.Int) {
	for _, t := range c.tries[anchor] {
		if t.height <= height {
			sum = add(sum, t.cost)
		}
	}
	return sum
}

// read is what bytes mean.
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

// decode takes what is signed by whom it names. On Solana two signatures make two
// transactions, on the Internet Computer one request.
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

// Broadcast implements chains.Chain. A node refuses what it sees to come too late, most of
// the time: others let it pass.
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

// Rescan implements chains.Chain: each step shows all there is.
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

// Watch implements chains.Chain, by a node that may lag.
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

// use is what a node at a height tells of a number: that it is used up, or that no attempt
// lives that could.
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
		over = at > newest.Numbered.Height+2*solanaBlockhash
	}
	if seen.Final = over; over {
		seen.Fee = c.cost(a.Name, at)
	}
	return seen, paid || over
}

// estimate is what a payment costs beside its amount; 0: it would fail.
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
