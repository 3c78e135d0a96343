package sim

import (
	"fmt"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/chains/chaintest"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// strayToken is not listed, and has the same address on both EVM networks.
var strayToken = address.EthereumAddress([20]byte{0x57})

func unlisted(asset string) bool { return strings.HasPrefix(asset, ledger.UnlistedAsset("")) }

// returnAsk is a signed request for the return of an unlisted token.
type returnAsk struct {
	account, chain, from, pool string
	units, maxFee              fixed.Int

	outflow uint64 // that the ledger made of it, or 0
	ended   bool
}

// returnToken sends an unlisted token to one of the client's addresses, and asks for its return. Sometimes
// the client asks for too much, or the token rejects the recipient or succeeds without paying.
func (c *client) returnToken(s *sim, v *ledger.State, acc ledger.Account) {
	p, ok := s.anyPosition(v, c.account, func(p ledger.PositionView) fixed.Int {
		if a, _ := v.Asset(p.Pool); !ledger.IsEVM(a.Chain) {
			return fixed.Int{}
		}
		return p.Supplied
	})
	if !ok {
		return
	}
	pool, _ := v.Asset(p.Pool)
	from, ok := v.AddressOf(c.account, pool.Chain, []ledger.Purpose{ledger.PurposeSupply, ledger.PurposeRepay}[s.rng.IntN(2)])
	_, maxFee, code := v.QuoteReturn(from.Address, pool.ID)
	if !ok || code != ledger.OK {
		return
	}
	to, units, chain := s.payee(c, pool.ID), fixed.New(uint64(s.between(1, 1<<40))), s.fake(pool.Chain)
	chain.Deposit(from.Address, ledger.UnlistedAsset(strayToken), units)
	switch n := s.rng.IntN(100); {
	case n < 12:
		units = fixed.New(1 << 62)
	case n < 24:
		chain.Revert(to.Address)
	case n < 36:
		chain.Mute(to.Address, true)
	}
	s.auditor.returns[to.Address] = &returnAsk{account: c.account, chain: pool.Chain, from: from.Address, pool: pool.ID, units: units, maxFee: maxFee}
	c.request(s, acc, address.Command{
		Action: address.ActionReturnToken, From: caip10(to.Chain(), from.Address), Token: strayToken, Units: units.String(), To: to,
		Pool: pool.ID, MaxFee: v.Grammar().Amount(pool.ID, maxFee.String()),
	}, nil)
}

// returnAccepted checks that a return and its fee are what a request asked for, and that each request makes one.
func (a *auditor) returnAccepted(e ledger.Event) error {
	o, _ := a.outflowRecord(e.Outflow)
	k, fee := a.returns[o.To], fixed.MustParse(e.Amount)
	if k == nil || k.outflow != 0 || k.account != e.Account || k.pool != e.Asset || k.from != o.From || k.maxFee.Less(fee) {
		return fmt.Errorf("return %d for a fee of %s %s was not asked for: %+v", o.ID, fee, e.Asset, k)
	}
	k.outflow = o.ID
	if k.pool == coinOf(k.chain) { // The fee leaves the pool and joins the float.
		a.out[k.pool] = add(a.out[k.pool], fee)
	}
	return nil
}

// returnEnded checks that the ledger reports a token as sent exactly if the chain shows that.
func (a *auditor) returnEnded(e ledger.Event) error {
	o, _ := a.outflowRecord(e.Outflow)
	k, sent := a.returns[o.To], e.Note == string(ledger.ReturnSent)
	if shown := len(a.returnsTo(k.chain, o.To)) > 0; k.ended || shown != sent {
		return fmt.Errorf("return %d ends as %s; the chain shows it: %t; it had ended before: %t", o.ID, e.Note, shown, k.ended)
	}
	if k.ended = true; sent {
		a.s.rep.TokensReturned++
	} else {
		a.s.rep.ReturnsFailed++
	}
	return nil
}

func (a *auditor) returnsTo(chain, to string) []chaintest.Payment {
	return slices.DeleteFunc(a.s.fake(chain).Payments(), func(p chaintest.Payment) bool { return p.To != to })
}

// returnedTokens checks that each unlisted token that has left an address of the cluster went once, as an
// accepted request asked, from the address and on the network that it named.
func (a *auditor) returnedTokens() error {
	if len(a.returns) == 0 {
		return nil
	}
	paid := map[string]bool{}
	for _, chain := range a.s.networks() {
		for _, p := range a.s.fake(chain).Payments() {
			if len(p.Spends) == 0 || !unlisted(p.Asset) {
				continue
			}
			k := a.returns[p.To]
			if k == nil || k.outflow == 0 || paid[p.To] || k.chain != chain || k.units != p.Amount || p.Asset != ledger.UnlistedAsset(strayToken) ||
				!strings.HasPrefix(p.Spends[0], address.OnNetwork(chain, k.from)+":") {
				return fmt.Errorf("%s on %s returned %+v, but the request was %+v", p.Spends[0], chain, p.Payment, k)
			}
			paid[p.To] = true
		}
	}
	return nil
}

// returnsEnded checks that no accepted return is left open.
func (a *auditor) returnsEnded() error {
	for _, k := range a.returns {
		if k.outflow != 0 && !k.ended {
			return fmt.Errorf("return %d has not ended", k.outflow)
		}
	}
	return nil
}
