package payouts_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

const strayToken = "0xfB6916095ca1df60bB79Ce92cE3Ea74c37c5d359"

func (r *rollup) returnRequest(w Wallet, feePool string) address.Command {
	_, most, _ := r.State.QuoteReturn(r.addressOf(w), feePool)
	on := func(at string) address.CAIP10 { return Must(address.SplitCAIP10(networkCAIP2 + ":" + at)) }
	return address.Command{
		Action: address.ActionReturnToken, From: on(r.addressOf(w)), Token: strayToken, Units: "777", To: on(PayeeETH),
		Pool: feePool, MaxFee: r.State.Grammar().Amount(feePool, most.String()),
	}
}

// startReturn returns the ID of the outflow that the request's result names.
func (r *rollup) startReturn(w Wallet, feePool string) uint64 {
	r.T.Helper()
	r.Accepts(w, r.returnRequest(w, feePool))
	results := At(&r.State.Accounts, AccountOf(r.Cluster, w)).Results
	return results[len(results)-1].Outflow
}

func (r *rollup) floats() fixed.Int {
	return Must(fixed.Add(r.vault(address.RoleHot).Float, r.vault(address.RoleGas).Float))
}

// returnsEnd makes every return end with an outcome. With 0, none is mined.
func (r *rollup) returnsEnd(with Outcome) {
	r.outcome = func(o Outflow) Outcome {
		if o.Kind == OutflowReturn {
			return with
		}
		return OutcomePaid
	}
}

func TestEveryReturnEndsAtTheAccountsCost(t *testing.T) {
	for _, kind := range []string{address.KindOP, address.KindNitro} {
		for outcome, want := range map[Outcome]ReturnResult{OutcomePaid: ReturnSent, OutcomeUnclear: ReturnUnconfirmed, OutcomeReverted: ReturnReverted, 0: ReturnCancelled} {
			t.Run(kind+" "+string(want), func(t *testing.T) {
				r := newRollup(t, kind, func(g *Genesis) { g.Params.AttemptMillis = 60_000 })
				w := r.user(1)
				r.returnsEnd(outcome)
				supplied := func() fixed.Int { return LendingOf(r.State).SuppliedIn(AccountOf(r.Cluster, w), networkEther) }
				floats, supply := r.floats(), supplied()
				id := r.startReturn(w, networkEther)
				r.run(9)
				o := At(&r.State.Outflows, id)
				if o.Return.Result != want || Must(fixed.Sub(supply, supplied())) != o.Return.Fee || r.floats().Less(floats) {
					t.Errorf("%+v; the supply went from %s to %s, and the floats from %s to %s", o.Return, supply, supplied(), floats, r.floats())
				}
				if b := At(&r.State.Batches, o.Batch); b.Bodies() > 1 && outcome != 0 || b.Bodies() > 2 {
					t.Errorf("it had %d transactions", b.Bodies())
				}
				r.checkBooks()
				r.Restart()
			})
		}
	}
}

func TestReturnCanBePaidInAListedToken(t *testing.T) {
	r := newRollup(t, address.KindOP)
	w := r.user(1)
	before := At(&r.State.Pools, networkToken).Treasury.Fees
	id := r.startReturn(w, networkToken)
	r.run(4)
	if o := At(&r.State.Outflows, id); o.Return.Fee.IsZero() || Must(fixed.Sub(At(&r.State.Pools, networkToken).Treasury.Fees, before)) != o.Return.Fee {
		t.Errorf("the treasury has not received the fee of %+v", o.Return)
	}
	r.checkBooks()
}

func TestSignersAcceptOnlyTheRequestedReturn(t *testing.T) {
	r := newRollup(t, address.KindOP)
	w := r.user(1)
	r.returnsEnd(0)
	id := r.startReturn(w, networkEther)
	r.run(3)
	b := At(&r.State.Batches, At(&r.State.Outflows, id).Batch)
	verify := func(pays ...Payment) error { return r.State.VerifySpend(b.ID, b.Newest().K, []string{b.Anchor}, pays) }
	asked := Payment{Asset: UnlistedAsset(strayToken), To: PayeeETH, Amount: Num("777")}
	if tx := b.Newest().Ethereum; verify(asked) != nil || tx.From != r.addressOf(w) || !tx.Value.IsZero() || tx.Gas != ReturnGas {
		t.Fatalf("%+v: %v", tx, verify(asked))
	}
	for _, other := range []Payment{
		{Asset: networkToken, To: asked.To, Amount: asked.Amount},
		{Asset: UnlistedAsset(PayeeETH), To: asked.To, Amount: asked.Amount},
		{Asset: asked.Asset, To: strayToken, Amount: asked.Amount},
		{Asset: asked.Asset, To: asked.To, Amount: Num("778")},
	} {
		if verify(other) == nil || verify(asked, other) == nil {
			t.Errorf("signers accept %+v", other)
		}
	}
}

func TestRejectedReturnCostsNothing(t *testing.T) {
	base := newRollup(t, address.KindOP)
	w, other := base.user(1), base.user(2)
	type change = func(*rollup, *address.Command)
	for name, c := range map[string]struct {
		want   Code
		change change
	}{
		"from a vault":           {NotAllowed, func(r *rollup, c *address.Command) { c.From.Address = r.vault(address.RoleHot).Address }},
		"from another account":   {NotAllowed, func(r *rollup, c *address.Command) { c.From.Address = r.addressOf(other) }},
		"a listed token":         {NotAllowed, func(_ *rollup, c *address.Command) { c.Token = TokenContract }},
		"from another network":   {DestinationRefused, func(_ *rollup, c *address.Command) { c.From.Reference = "1337" }},
		"to another network":     {DestinationRefused, func(_ *rollup, c *address.Command) { c.To.Reference = "1337" }},
		"to a deposit address":   {DestinationRefused, func(r *rollup, c *address.Command) { c.To.Address = r.addressOf(other) }},
		"to the token":           {DestinationRefused, func(_ *rollup, c *address.Command) { c.To.Address = strayToken }},
		"no units":               {Malformed, func(_ *rollup, c *address.Command) { c.Units = "0" }},
		"a low Max fee":          {FeeTooHigh, func(_ *rollup, c *address.Command) { c.MaxFee.Units = "1" }},
		"a deposit waits":        {OutflowCap, func(r *rollup, _ *address.Command) { r.sendTokens(w, "1000000000") }},
		"another return is open": {OutflowCap, func(r *rollup, _ *address.Command) { r.startReturn(w, networkEther) }},
		"a pause":                {Halted, func(r *rollup, _ *address.Command) { r.Say(0, KindPause, Pause{Seconds: 600}) }},
		"a payout list": {DestinationNotList, func(r *rollup, _ *address.Command) {
			r.Accepts(w, address.Command{Action: address.ActionRequirePayoutList, On: true})
		}},
		"a proposed token": {NotAllowed, func(r *rollup, _ *address.Command) {
			pool := At(&r.State.Pools, networkToken).Param
			pool.Asset = "stray.base"
			r.Propose(0, Proposal{Kind: ProposeAsset, Text: "because", Add: &Addition{Pool: &pool, Asset: &AssetParam{ID: pool.Asset, Symbol: "STRAY", Chain: network, Token: strayToken, Gas: 100_000}}})
		}},
	} {
		r := *base
		r.Cluster = base.Apart()
		cmd := r.returnRequest(w, networkEther)
		c.change(&r, &cmd)
		id := AccountOf(r.Cluster, w)
		before := Frame(r.State, ApartFrom(id))
		if code := r.Ask(w, cmd); code != c.want || Frame(r.State, ApartFrom(id)) != before {
			t.Errorf("%s: %s, want %s and no change", name, code, c.want)
		}
	}
}

func TestNetworkCanForbidReturns(t *testing.T) {
	r := newRollup(t, address.KindEVM, func(g *Genesis) { g.Chains[0].NoReturns = true })
	w := r.user(1)
	if code := r.Ask(w, r.returnRequest(w, networkEther)); code != NotAllowed {
		t.Error(code)
	}
}

func TestReturnsLeaveSlotsAndGasForSweeps(t *testing.T) {
	r := newRollup(t, address.KindOP)
	var users []Wallet
	for i := range payouts.MaxReturnsFunded + 1 {
		users = append(users, r.user(i))
	}
	for _, w := range users[1:] {
		r.startReturn(w, networkEther)
	}
	if code := r.Ask(users[0], r.returnRequest(users[0], networkEther)); code != OutflowCap {
		t.Errorf("one return too many: %s", code)
	}
	r.data = 150_000_000 * Gwei // A return now needs nine tenths of the gas vault's float.
	r.run(1)
	if code := r.Ask(users[0], r.returnRequest(users[0], networkToken)); code != NoLiquidity {
		t.Errorf("a return that would empty the float: %s", code)
	}
}

// The token's code takes listed tokens from the address: dust that waited, and a deposit that came meanwhile.
func TestTokensThatAReturnTakesHaltNothing(t *testing.T) {
	r := newRollup(t, address.KindOP)
	w := r.user(1)
	dust := r.sendTokens(w, "1")
	r.startReturn(w, networkEther)
	meanwhile := r.sendTokens(w, "5000000000")
	for _, id := range []string{dust, meanwhile} {
		if !At(&r.State.Inflows, id).Doubtful {
			t.Errorf("deposit %s would protect a loan", id)
		}
	}
	r.Gas = func(GasAsk) uint64 { return 0 } // No sweep can succeed.
	books := r.State.Books(networkToken)
	r.run(4)
	r.sendTokens(w, "2") // An allowance may take later deposits too.
	r.run(5)
	check := At(&r.State.Solvency, networkToken).Open
	r.Some(3, KindBalance, BalanceFact{Asset: networkToken, Asked: check.Asked, Height: check.Height, Block: "final", Amount: books})
	if row := At(&r.State.Solvency, networkToken); row.Good != check.Asked || r.State.Books(networkToken) != books {
		t.Errorf("the books went from %s to %s: %+v", books, r.State.Books(networkToken), row)
	}
	r.checkBooks()
}
