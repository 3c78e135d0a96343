package history

import (
	"encoding/hex"
	"fmt"
	"math/big"
	"slices"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/ledger"
	"github.com/fxamacker/cbor/v2"
)

// Record is one command that had an effect, as every replica saw it.
type Record struct {
	Height  uint64           `cbor:"1,keyasint"`           // LogIndex
	Millis  uint64           `cbor:"2,keyasint"`           // ledger time
	Code    ledger.Code      `cbor:"3,keyasint"`           // verdict
	Request ledger.Hash      `cbor:"4,keyasint"`           // of an Intent's text; zero: an attestation
	Account ledger.AccountID `cbor:"5,keyasint,omitempty"` // whose request it is
	Action  string           `cbor:"6,keyasint,omitempty"` // of the request
	Pool    string           `cbor:"7,keyasint,omitempty"`
	Amount  string           `cbor:"8,keyasint,omitempty"` // asked for; base units
	Nonce   uint64           `cbor:"9,keyasint,omitempty"`
	Final   bool             `cbor:"10,keyasint,omitempty"` // the nonce was used up: this is the request's answer
	Entries []Entry          `cbor:"11,keyasint,omitempty"`
	Markets []Market         `cbor:"12,keyasint,omitempty"` // MarketsOf

	Tracked  bool            `cbor:"180,keyasint,omitempty"` // Holdings is complete; releases up to 0.2.0 recorded none
	Holdings []HoldingChange `cbor:"181,keyasint,omitempty"`

	Compacted bool `cbor:"182,keyasint,omitempty"` // marks the first record of a segment without price rounds
}

// Entry is one effect with what a reader wants beside it, taken from the state
// that the command left.
type Entry struct {
	Event    ledger.Event `cbor:"1,keyasint"`
	Low      string       `cbor:"2,keyasint,omitempty"` // price of the asset, USD · 10⁸ per whole token
	High     string       `cbor:"3,keyasint,omitempty"`
	Fee      string       `cbor:"4,keyasint,omitempty"` // of the outflow, once planned; base units
	Net      string       `cbor:"5,keyasint,omitempty"`
	Gross    string       `cbor:"6,keyasint,omitempty"`
	Kind     string       `cbor:"7,keyasint,omitempty"` // of the outflow; purpose of the inflow
	TxID     string       `cbor:"8,keyasint,omitempty"` // of the outflow's final spend, or of an escrow's coin or collection
	Inflow   string       `cbor:"9,keyasint,omitempty"`
	Outflows []uint64     `cbor:"10,keyasint,omitempty"` // of the event's batch

	DepositFee string `cbor:"180,keyasint,omitempty"` // deducted before the deposit was credited; base units
	PoolShares string `cbor:"181,keyasint,omitempty"` // supply shares that bore a socialised loss, including the treasury's and locked ones
	Loss       string `cbor:"182,keyasint,omitempty"` // the part of its pool's losses that an open payout has cost its account; base units
}

// Of is what to remember of one command that came to r, s the state it left. It is a pure
// function, so that all nodes remember alike.
func Of(s *ledger.State, r ledger.Result) Record {
	rec := Record{Height: r.Header.Height, Millis: s.Millis, Code: r.Code}
	if r.Request != nil {
		rec.Request = r.Request.ID
		if cmd := r.Request.Command; cmd != nil {
			rec.Account, rec.Action, rec.Pool = hex.EncodeToString(cmd.Account[:]), cmd.Action, cmd.Pool
			rec.Amount, rec.Nonce = cmd.Amount.Units, cmd.Nonce
			if cmd.Amount.Max {
				rec.Amount = "max"
			}
		}
		a, _ := s.Accounts.Get(rec.Account)
		for _, res := range a.Results {
			rec.Final = rec.Final || res.Text == rec.Request && res.Height == rec.Height
		}
	}
	for i, e := range r.Events {
		rec.Entries = append(rec.Entries, entryOf(s, e, r.Events[i+1:]))
	}
	return rec
}

// entryOf adds to an event what the state says about it. later are the remaining events of its command.
func entryOf(s *ledger.State, e ledger.Event, later []ledger.Event) Entry {
	out := Entry{Event: e}
	if p, ok := s.Prices.Get(e.Asset); ok && (e.Account != "" || lowersIndex(e.Name)) {
		out.Low, out.High = p.Low.String(), p.High.String()
	}
	if o, ok := s.Outflows.Get(e.Outflow); ok && e.Outflow != 0 {
		out.Kind, out.Gross, out.TxID = o.Kind.String(), o.Gross.String(), o.TxID
		if o.Batch != 0 { // fee and net are fixed when it is planned
			out.Fee, out.Net = o.Fee.String(), o.Net.String()
		}
		if out.isState(ledger.Refunded) {
			if loss := new(big.Int).Sub(number(out.Gross), number(s.PayoutValue(o).String())); loss.Sign() > 0 {
				out.Loss = loss.String()
			}
		}
	}
	if b, ok := s.Batches.Get(e.Batch); ok && e.Batch != 0 && e.Outflow == 0 {
		out.Outflows = b.Outflows
	}
	switch e.Name {
	case "inflow-waiting", "credited", "suspended", "inflow-held", "inflow-lost":
		out.Inflow, _, _ = strings.Cut(e.Note, " ")
		if in, ok := s.Inflows.Get(out.Inflow); ok {
			out.Kind = map[ledger.Purpose]string{ledger.PurposeSupply: "supply", ledger.PurposeRepay: "repay"}[in.Purpose]
			if e.Name == "credited" && !in.Fee.IsZero() {
				out.DepositFee = in.Fee.String()
			}
		}
	case ledger.EventEscrowCoin, ledger.EventEscrowCoinGone:
		out.TxID = ledger.DepositTransaction(e.Note)
	case ledger.EventEscrowSeized, ledger.EventEscrowSeizes, ledger.EventEscrowCollecting, ledger.EventEscrowCollected,
		ledger.EventEscrowUndone, ledger.EventEscrowRefunded:
		out.TxID = e.Note
	case eventSocialised, ledger.EventBadDebtShared:
		out.PoolShares = sharesBefore(s, e.Asset, later).String()
	case ledger.EventCoveredBySupply, ledger.EventCoveredByDebt:
		out.Loss = e.Amount
	}
	return out
}

// sharesBefore returns all supply shares of a pool, including those that the last events have burned by planning a payout.
func sharesBefore(s *ledger.State, pool string, last []ledger.Event) *big.Int {
	p, _ := s.Pools.Get(pool)
	parts := []string{p.SupplyShares.String(), p.TreasuryShares.String(), p.Locked.Shares.String()}
	for _, e := range last {
		if o, _ := s.Outflows.Get(e.Outflow); o.Asset == pool && o.Binding == 0 && (Entry{Event: e}).isState(ledger.Planned) {
			parts = append(parts, o.Shares.String())
		}
	}
	sum := new(big.Int)
	for _, shares := range parts {
		sum.Add(sum, number(shares))
	}
	return sum
}

// empty: nothing anybody could ask for.
func (r Record) empty() bool {
	return len(r.Entries) == 0 && len(r.Markets) == 0 && r.Request == ledger.Hash{}
}

// Key is what records are found by.
type Key string

// Keys of each kind.
func ByAccount(id ledger.AccountID) Key { return Key("a/" + id) }
func ByRequest(id ledger.Hash) Key      { return Key("r/" + string(id[:])) }
func ByOutflow(id uint64) Key           { return Key("o/" + strconv.FormatUint(id, 10)) }
func ByInflow(id string) Key            { return Key("i/" + id) }
func ByTx(id string) Key                { return Key("x/" + id) }
func ByName(event string) Key           { return Key("n/" + event) }

// rare are the events that are also found by name: too few to weigh, and asked
// for as lists.
var rare = map[string]bool{"liquidated": true}

// keys are those of a record, each once.
func (r Record) keys() []Key {
	seen := map[Key]bool{}
	var out []Key
	add := func(k Key) {
		if !seen[k] {
			seen[k] = true
			out = append(out, k)
		}
	}
	if r.Account != "" {
		add(ByAccount(r.Account))
	}
	if r.Request != (ledger.Hash{}) {
		add(ByRequest(r.Request))
	}
	if len(r.Markets) > 0 {
		add(marketsKey)
	}
	for _, h := range r.Holdings {
		add(ByAccount(h.Account))
		add(byHolding(h.Account, h.Asset))
	}
	for _, e := range r.Entries {
		if e.Event.Account != "" {
			add(ByAccount(e.Event.Account))
		}
		if e.Event.Outflow != 0 {
			add(ByOutflow(e.Event.Outflow))
		}
		for _, o := range e.Outflows {
			add(ByOutflow(o))
		}
		if e.Inflow != "" {
			add(ByInflow(e.Inflow))
			add(ByTx(ledger.DepositTransaction(e.Inflow)))
		}
		if e.TxID != "" {
			add(ByTx(e.TxID))
		}
		if rare[e.Event.Name] {
			add(ByName(e.Event.Name))
		}
		if lowersIndex(e.Event.Name) { // One key finds both kinds of losses.
			add(ByName(eventSocialised))
		}
	}
	return out
}

func (r Record) has(k Key) bool { return slices.Contains(r.keys(), k) }

var encMode = func() cbor.EncMode {
	m, err := cbor.CoreDetEncOptions().EncMode()
	if err != nil {
		panic(err)
	}
	return m
}()

func (r Record) encode() []byte {
	b, err := encMode.Marshal(r)
	if err != nil {
		panic(fmt.Sprintf("encode history record: %v", err)) // plain structs: cannot be
	}
	return b
}
