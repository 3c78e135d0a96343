package solana

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/gagliardetto/solana-go"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/endpoint"
	"github.com/coffer-network/coffer/ledger"
)

const (
	// leastBalance is the minimum balance of an account, and so the smallest payout. Rent has since been
	// lowered, but may return to this value (spec: outflows §5.1).
	leastBalance = 890_880
	// leastPrice is the lowest price that a member attests, in micro-lamports per compute unit.
	leastPrice = 1_000
	// mostPrice is the highest price that a member attests, and the highest max_rate that a vote can set. Every payment
	// then still costs less than the ledger's limit for an estimate.
	mostPrice = 20_000_000
	// askedUnits exceeds the compute units of the most expensive payment, which creates a token account.
	askedUnits = 80_000
	// pricesEvery is the number of blocks between two queries of the prices.
	pricesEvery = 300
	// tokenBytes is the size of a token account, and tokenState is the offset of its state.
	tokenBytes, tokenState, initialized = 165, 108, 1
)

// prices are the priority fee and the rents at one block. They are queried as often as they are attested,
// about once a minute.
type prices struct {
	height        uint64
	unit          uint64 // micro-lamports
	marker, token uint64 // rent
}

// costs reports the price of a compute unit and the cost of each payment that is about to be planned.
func (c *Chain) costs(ctx context.Context, v chains.View, head spot, o *chains.Observations) (err error) {
	p := c.prices.Load()
	if p == nil || head.Height-p.height >= pricesEvery {
		if p, err = c.ask(ctx, head); err != nil {
			return err
		}
		c.prices.Store(p)
	}
	o.Fee = &ledger.FeeReport{Chain: c.name, Rate: p.unit, Tip: p.marker}
	c.agreed.Store(v.Rate)
	o.Gas, err = c.estimates(ctx, v, p, head)
	return err
}

// estimates returns the cost of each payment in v.Gas. A burst needs only a few calls, because the payees are read
// together, and the fee depends only on the number of signatures. It leaves out what the node refuses to answer, which
// the next step asks again.
func (c *Chain) estimates(ctx context.Context, v chains.View, p *prices, head spot) (reports []ledger.GasReport, err error) {
	asks := slices.Sorted(maps.Keys(v.Gas))
	payments, look := make([]payment, len(asks)), []solana.PublicKey(nil)
	for i, of := range asks {
		if payments[i], err = c.paymentOf(v, v.Gas[of], p, head); err != nil {
			return nil, err
		}
		look = append(look, payments[i].look...)
	}
	all, _, err := c.node.accounts(ctx, look, 0, tokenState+1, head.Slot)
	refused := asRPC(err) // One payee may be the cause, so each is then read alone.
	if err != nil && !refused {
		return nil, err
	}
	fees, began := map[bool]uint64{}, time.Now()
	for i, pay := range payments {
		if refused && time.Since(began) > stepTime {
			break // A second endpoint can confirm the step only while its blockhash is valid.
		}
		var lamports uint64
		if refused {
			lamports, err = c.estimate(ctx, v, v.Gas[asks[i]], p, head)
		} else {
			lamports, err = c.cost(ctx, pay, all[:len(pay.look)], p, head, fees)
			all = all[len(pay.look):]
		}
		if asRPC(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		reports = append(reports, ledger.GasReport{Of: asks[i], Gas: lamports})
	}
	return reports, nil
}

func (c *Chain) ask(ctx context.Context, head spot) (*prices, error) {
	p := &prices{height: head.Height}
	for bytes, rent := range map[int]*uint64{markerBytes: &p.marker, tokenBytes: &p.token} {
		if err := c.node.call(ctx, rent, "getMinimumBalanceForRentExemption", bytes); err != nil {
			return nil, err
		}
	}
	if p.marker == 0 || p.marker > maxMarker || p.token > 10*maxMarker {
		return nil, fmt.Errorf("%w: rent of %d and %d", chains.ErrEndpoint, p.marker, p.token)
	}
	// Without accounts, the answer is each block's lowest price, which only congestion of the whole network raises. With
	// the vaults, it would be whatever a stranger bids in one tiny transaction that locks them.
	var blocks []blockPrice
	if err := c.node.call(ctx, &blocks, "getRecentPrioritizationFees", []string{}); err != nil {
		return nil, err
	}
	p.unit = leastPrice
	if len(blocks) > 0 {
		slices.SortFunc(blocks, func(a, b blockPrice) int { return cmp.Compare(a.Price, b.Price) })
		p.unit = min(max(p.unit, blocks[len(blocks)/2].Price), mostPrice)
	}
	return p, nil
}

// blockPrice is the lowest price of a compute unit in one block.
type blockPrice struct {
	Price uint64 `json:"prioritizationFee"`
}

// Estimate returns the current cost of a payout in lamports, excluding its amount, or 0 if it would fail.
func (c *Chain) Estimate(ctx context.Context, ask ledger.GasAsk) (_ uint64, failure error) {
	defer endpoint.Contain(&failure)
	head, p := c.last.Load(), c.prices.Load()
	if head == nil || p == nil {
		return 0, fmt.Errorf("estimate on %s: %w: no block has been read yet", c.name, chains.ErrBehind)
	}
	lamports, err := c.estimate(ctx, chains.View{}, ask, p, *head)
	if err != nil {
		return 0, fmt.Errorf("estimate on %s: %w", c.name, err)
	}
	return lamports, nil
}

func (c *Chain) estimate(ctx context.Context, v chains.View, ask ledger.GasAsk, p *prices, head spot) (uint64, error) {
	pay, err := c.paymentOf(v, ask, p, head)
	if err != nil {
		return 0, err
	}
	has, _, err := c.node.accounts(ctx, pay.look, 0, tokenState+1, head.Slot)
	if err != nil {
		return 0, err
	}
	return c.cost(ctx, pay, has, p, head, map[bool]uint64{})
}

// payment is a payment to be estimated. Its zero value is one that would fail.
type payment struct {
	order
	sweep, retired bool
	look           []solana.PublicKey // the payee, and the payee's account for a token
}

// paymentOf parses a request for an estimate. A vault pays for a sweep, at the same cost for any vault. A vault also
// pays for its own transfers to another vault.
func (c *Chain) paymentOf(v chains.View, a ledger.GasAsk, p *prices, head spot) (_ payment, err error) {
	sweep := slices.Contains(v.Vaults, a.To) && !slices.Contains(v.Vaults, a.From)
	price := cmp.Or(c.agreed.Load(), p.unit) // The transaction will pay the ledger's rate, whatever this member reports.
	o := order{units: askedUnits, price: price, marker: p.marker, block: solana.Hash(solana.MustPublicKeyFromBase58(head.Hash))}
	if o.owner, err = parseKey(a.From); err != nil {
		return payment{}, err
	}
	var fits bool
	if o.amount, fits = a.Value.Uint64(); !fits || o.amount == 0 {
		return payment{}, nil
	}
	if o.to, err = parseKey(a.To); err != nil {
		return payment{}, nil // The address is invalid.
	}
	if o.payer = o.owner; sweep {
		o.payer = o.to
	}
	look := []solana.PublicKey{o.to}
	if len(a.Data) > 0 {
		if o.mint, err = parseKey(string(a.Data)); err != nil {
			return payment{}, err
		}
		o.decimals = c.tokens[o.mint].decimals
		account, err := tokenAccount(o.to, o.mint)
		if err != nil {
			return payment{}, nil
		}
		look = append(look, account)
	}
	return payment{order: o, sweep: sweep, retired: v.IsRetired(a.From), look: look}, nil
}

// cost returns the lamports that a payment needs in addition to its amount, or 0 if it would fail. has is the state of
// the accounts in pay.look. fees remembers the fees of transactions with and without a second signature.
func (c *Chain) cost(ctx context.Context, pay payment, has []*account, p *prices, head spot, fees map[bool]uint64) (uint64, error) {
	if len(has) == 0 {
		return 0, nil
	}
	o := pay.order
	if pay.retired {
		if sends, err := c.canSend(ctx, o, head); err != nil || !sends {
			return 0, err
		}
	}
	if to := has[0]; to != nil && (to.space() > 0 || to.Owner != solana.SystemProgramID.String()) {
		return 0, nil
	}
	lamports := p.marker
	switch {
	case !o.mint.IsZero() && !opened(has[1]):
		lamports += p.token
	case !o.mint.IsZero() && !usable(has[1], o.to, o.mint):
		return 0, nil
	}
	message, err := c.encode(o)
	if err != nil {
		return 0, nil
	}
	cosigned := o.owner != o.payer
	if _, known := fees[cosigned]; !known {
		// The node computes the signature and priority fees, because the price of a signature may change.
		var fee inContext[*uint64]
		if err := c.node.call(ctx, &fee, "getFeeForMessage", base64.StdEncoding.EncodeToString(message), options(head.Slot, nil)); err != nil {
			return 0, err
		}
		if fee.Value == nil || *fee.Value > 1<<40 {
			return 0, fmt.Errorf("%w: the fee is missing or too large", chains.ErrEndpoint)
		}
		fees[cosigned] = *fee.Value
	}
	lamports += fees[cosigned]
	// The cost of a SOL payout is deducted from its amount. An amount of one lamport means that the real
	// amount is not known yet.
	if o.mint.IsZero() && !pay.sweep && o.amount > 1 && o.amount < lamports+leastBalance {
		return 0, nil
	}
	return lamports, nil
}

// opened reports whether a token account exists. Lamports alone, which anyone can send, do not create one.
func opened(a *account) bool { return a != nil && a.Owner != solana.SystemProgramID.String() }

// canSend reports whether the owner of an order holds its amount, and can move it.
func (c *Chain) canSend(ctx context.Context, o order, head spot) (bool, error) {
	source := o.owner
	if !o.mint.IsZero() {
		var err error
		if source, err = tokenAccount(o.owner, o.mint); err != nil {
			return false, err
		}
	}
	has, _, err := c.node.accounts(ctx, []solana.PublicKey{source}, 0, tokenState+1, head.Slot)
	if err != nil || has[0] == nil {
		return false, err
	}
	if o.mint.IsZero() {
		return has[0].Lamports >= o.amount, nil
	}
	return usable(has[0], o.owner, o.mint) && binary.LittleEndian.Uint64(has[0].data()[amountAt:]) >= o.amount, nil
}

// usable reports whether a token account has this mint and this owner, and is not frozen.
func usable(a *account, owner, mint solana.PublicKey) bool {
	data := a.data()
	return a.Owner == solana.TokenProgramID.String() && a.space() == tokenBytes && len(data) > tokenState &&
		solana.PublicKeyFromBytes(data[:32]) == mint && solana.PublicKeyFromBytes(data[32:64]) == owner && data[tokenState] == initialized
}

// amountOf returns an account's balance of a token, or of SOL if mint is zero.
func amountOf(a *account, mint solana.PublicKey) uint64 {
	switch data := a.data(); {
	case a == nil:
		return 0
	case mint.IsZero():
		return a.Lamports
	case len(data) == amountBytes && a.Owner == solana.TokenProgramID.String():
		return binary.LittleEndian.Uint64(data)
	}
	return 0
}
