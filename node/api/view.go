package api

import (
	"slices"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
)

// view is the ledger as one answer shows it.
type view struct{ *ledger.State }

func (v view) now() time.Time { return at(v.Millis) }

// at is ledger time for people.
func at(millis uint64) time.Time { return time.UnixMilli(int64(millis)).UTC() }

func atOrNil(millis uint64) *time.Time {
	if millis == 0 {
		return nil
	}
	return new(at(millis))
}

// age in whole seconds; a price from a clock ahead has none.
func (v view) age(millis uint64) uint64 {
	return (v.Millis - min(millis, v.Millis)) / 1000
}

func (v view) account(id ledger.AccountID) (ledger.Account, bool) { return v.Accounts.Get(id) }

func (v view) has(id ledger.AccountID) bool { _, ok := v.account(id); return ok }

// result is the stored answer to a text of an account.
func (v view) result(account ledger.AccountID, id ledger.Hash) (ledger.Stored, bool) {
	a, ok := v.account(account)
	if !ok {
		return ledger.Stored{}, false
	}
	i := slices.IndexFunc(a.Results, func(r ledger.Stored) bool { return r.Text == id })
	if i < 0 {
		return ledger.Stored{}, false
	}
	return a.Results[i], true
}

// stored is a stored result as a request.
func (v view) stored(account ledger.AccountID, r ledger.Stored) client.Request {
	out := client.Request{
		ID: r.Text.String(), Account: account, Nonce: r.Nonce, Phase: phaseApplied,
		Code: string(r.Code), LogIndex: r.Height, Outflow: r.Outflow,
	}
	if o, ok := v.Outflows.Get(r.Outflow); ok {
		out.Status, out.Paid = v.outflowStatus(o), v.paid(o.ID)
	}
	return out
}

// request is what an accepted command came to.
func (v view) request(c *address.Command, id ledger.Hash, o Outcome) client.Request {
	if r, ok := v.result(accountID(c), id); ok {
		return v.stored(accountID(c), r)
	}
	return client.Request{ // pushed out by 16 later ones already
		ID: id.String(), Account: accountID(c), Nonce: c.Nonce, Phase: phaseApplied,
		Code: string(o.Code), LogIndex: o.Height,
	}
}

// keys are the master keys of the first generation. Released clients pin every key in this list
// and derive addresses from the first of each scheme.
func (v view) keys() []client.Key {
	keys := []client.Key{}
	for id, k := range v.Keys.All() {
		if len(k.Pub) == 0 || ledger.KeyGenerationOf(id) > 1 {
			continue
		}
		scheme := address.KeyECDSA
		if k.Curve == "ed25519" {
			scheme = address.KeyEd25519
		}
		keys = append(keys, client.Key{Key: id, Scheme: scheme, MasterPub: hexOf(k.Pub), Epoch: k.Epoch})
	}
	return keys
}

// health sums up an account, with a line for every pool. The amounts to send take into account
// what this node has seen of its deposits.
func (v view) health(a ledger.Account, seen ...client.Sighting) client.Health {
	positions, h := v.PositionOf(a.ID)
	out := client.Health{
		Collateral: h.CollValue.String(), Debt: h.DebtValue.String(), Borrowable: h.Borrowable.String(),
		MaxLTV: small(h.MaxLTV), LiquidationLTV: small(h.LiquidationLTV), Positions: []client.Position{},
		AfterCuts: v.afterCuts(a.ID),
	}
	_, custodian := v.Placements.Get(a.ID)
	if _, escrowed := v.Escrows.Get(a.ID); escrowed || custodian {
		out.Borrowable = "0"
	}
	if h.Code != ledger.OK {
		out.Unknown = string(h.Code)
	}
	if h.HF != nil {
		out.HealthFactor, out.HealthFactorShown = new(h.HF.String()), new(ledger.DisplayHF(h.HF))
	}
	if h.LTV != nil && h.Code == ledger.OK {
		ltv := small(*h.LTV)
		out.LTV = &ltv
		out.Warning = ltv*100 >= out.MaxLTV*80 && !h.DebtValue.IsZero()
	}
	out.Delay = liquidationDelay(v.ProtectionOf(a.ID))
	sighted := v.sighted(seen)
	for pool := range v.Pools.All() {
		i := slices.IndexFunc(positions, func(p ledger.PositionView) bool { return p.Pool == pool })
		at := ledger.PositionView{Pool: pool}
		if i >= 0 {
			at = positions[i]
		}
		out.Positions = append(out.Positions, v.position(a.ID, at, sighted))
	}
	return out
}

// liquidationDelay returns nil if nothing delays the account's liquidation.
func liquidationDelay(p ledger.Protection) *client.LiquidationDelay {
	if p.Reason == "" {
		return nil
	}
	out := &client.LiquidationDelay{Reason: string(p.Reason), Until: at(p.Until)}
	if p.Reason == ledger.DelayOutage {
		return out
	}
	out.Pending = &client.PendingHealth{Funds: []client.PendingFund{}}
	if p.HF != nil {
		out.Pending.HealthFactor, out.Pending.HealthFactorShown = new(p.HF.String()), new(ledger.DisplayHF(p.HF))
	}
	for _, f := range p.Funds {
		out.Pending.Funds = append(out.Pending.Funds, client.PendingFund{Kind: f.Kind, Pool: f.Pool, Amount: f.Amount.String(), Outflow: f.Outflow})
	}
	return out
}

func (v view) position(id ledger.AccountID, at ledger.PositionView, sighted []ledger.Sighted) client.Position {
	asset, _ := v.Asset(at.Pool)
	p := client.Position{
		Pool: at.Pool, Symbol: asset.Symbol, Decimals: asset.Decimals,
		Supplied: at.Supplied.String(), Collateral: at.Collateral.String(), Owed: at.Owed.String(),
		SuppliedValue: at.SuppliedValue.String(), OwedValue: at.OwedValue.String(),
	}
	if at.LiquidationPrice != nil {
		p.LiquidationPrice = at.LiquidationPrice.String()
	}
	v.amounts(&p, id, at, sighted)
	if m, code := v.Market(at.Pool); code == ledger.OK {
		p.SupplyAPY, p.BorrowAPY = m.SupplyAPY.String(), m.BorrowAPY.String()
	}
	if e, _ := v.Escrows.Get(id); e.Contract.Terms.Asset == at.Pool && v.EscrowRate(e) != 0 {
		var c fixed.Calc
		p.BorrowAPY = c.MulDivFloor(fixed.Ray, fixed.New(v.EscrowRate(e)), fixed.Bps).String()
	}
	if placed, _ := v.Placements.Get(id); placed.Phase == ledger.PlacementKept && at.Pool == client.CustodyPool {
		p.BorrowAPY = "0"
	}
	if s, ok := v.Suspense.Get(id + "/" + at.Pool); ok && !s.Amount.IsZero() {
		p.Suspense = &client.Claims{Amount: s.Amount.String(), Reason: s.Reason, TooSmall: v.TooSmallToClaim(id, at.Pool), Pledged: v.Pledged(id, at.Pool)}
		p.Suspense.ForLiquidations = unlessZero(v.SuspendedForLiquidations(id, at.Pool))
	}
	if pool, unfinal, _ := v.UnfinalCredit(id); pool == at.Pool { // A reversal takes the suspended balance first.
		suspended, _ := v.Suspense.Get(id + "/" + pool)
		p.Unfinal = unlessZero(minus(unfinal, suspended.Amount).Min(at.Supplied))
	}
	return p
}

func purposeWord(p ledger.Purpose) string {
	switch p {
	case ledger.PurposeSupply:
		return client.Supply
	case ledger.PurposeRepay:
		return client.Repay
	case ledger.PurposeEscrow:
		return kindEscrow
	}
	return "vault"
}

// addressOf is one of our addresses with its derivation, and the Taproot one for the same behind it.
func (v view) addressOf(all ...ledger.Watch) client.Address {
	w := all[0]
	c, _ := v.Chain(w.Chain)
	a := client.Address{
		Chain: w.Chain, CAIP2: c.CAIP2, Purpose: purposeWord(w.Purpose), Role: w.Path.Role,
		Address: w.Address, Key: w.Key, Path: hexOf(w.Path.Bytes()),
	}
	if paid := w.PaidAt(); paid != w.Address {
		a.ICRC1 = paid
	}
	if len(all) > 1 {
		a.Taproot = all[1].Address
	}
	return a
}

// addresses are an account's own under the newest keys. After a key rotation it has none until
// they are registered, because nobody should be sent to a retired address. An escrow loan's account
// shows only the address that repays it, because a deposit to any other would not be collateral.
func (v view) addresses(id ledger.AccountID) []client.Address {
	e, escrowed := v.Escrows.Get(id)
	borrowed, _ := v.Asset(e.Contract.Terms.Asset)
	var out []client.Address
	for _, c := range v.Chains {
		for _, purpose := range []ledger.Purpose{ledger.PurposeSupply, ledger.PurposeRepay} {
			if escrowed && (purpose == ledger.PurposeSupply || c.Name != borrowed.Chain) {
				continue
			}
			if all := v.AddressesOf(id, c.Name, purpose); len(all) > 0 {
				out = append(out, v.addressOf(all...))
			}
		}
	}
	return furtherLast(out, func(a client.Address) string { return a.Chain })
}

// vault is where a chain's payouts come from, for quotes without a payee.
func (v view) vaults(chain string) []client.Address {
	var out []client.Address
	for _, role := range []string{address.RoleMinter, address.RolePool, address.RoleHot, address.RoleGas} {
		if all := v.VaultsOf(chain, role); len(all) > 0 {
			out = append(out, v.addressOf(all...))
		}
	}
	return out
}

// quote is the fee of a payout now. to "" stands for any address.
func (v view) quote(asset, to string, gross fixed.Int) (fee, suggested fixed.Int, code ledger.Code) {
	a, ok := v.Asset(asset)
	if !ok {
		return fee, suggested, ledger.UnknownPool
	}
	if to == "" {
		own := v.vaults(a.Chain)
		if len(own) == 0 {
			return fee, suggested, ledger.Halted
		}
		to = own[0].Address
	}
	return v.Quote(asset, to, gross)
}

func (v view) price(asset string) *client.Price {
	p, ok := v.Prices.Get(asset)
	if !ok || p.Millis == 0 {
		return nil
	}
	out := &client.Price{
		Low: p.Low.String(), High: p.High.String(), Closed: at(p.Millis), Age: v.age(p.Millis), Round: p.Round, Reporters: []string{}, AlertSince: atOrNil(p.Alert),
		Stale: v.age(p.Millis) > v.Params.PriceMaxAge, Suspect: v.Suspected(p),
	}
	if out.Suspect {
		out.SuspectSince = atOrNil(p.Suspect)
	}
	r, _ := v.Rounds.Get(asset)
	for _, x := range r.Reports {
		out.Reporters = append(out.Reporters, v.name(x.Member))
	}
	if bps, ok := p.FromTWAP(); ok {
		out.TWAP, out.FromTWAP = p.TWAP.String(), &bps
	}
	return out
}

// names are members by name; one that left long ago is shown by its id.
func (v view) names(ids []ledger.MemberID) []string {
	out := make([]string, 0, len(ids))
	for _, id := range ids {
		out = append(out, v.name(id))
	}
	return out
}

func (v view) name(id ledger.MemberID) string {
	for i := len(v.Epochs) - 1; i >= 0; i-- {
		if seat := v.Epochs[i].Seat(id); seat >= 0 {
			return v.Epochs[i].Members[seat].Name
		}
	}
	for _, o := range v.Seating() { // one that is to come
		if o.Member.ID == id {
			return o.Member.Name
		}
	}
	return id.String()
}

// newest is the outflow that v has beyond before, if any.
func (v view) newest(before view) (ledger.Outflow, bool) {
	if v.NextOutflow == before.NextOutflow {
		return ledger.Outflow{}, false
	}
	return v.Outflows.Get(before.NextOutflow)
}

// small is a ratio in bps; beyond 2⁶⁴ all are alike.
func small(n fixed.Int) uint64 {
	u, ok := n.Uint64()
	if !ok {
		return 1<<63 - 1
	}
	return u
}

func minus(a, b fixed.Int) fixed.Int {
	d, err := fixed.Sub(a, b)
	if err != nil {
		return fixed.Int{}
	}
	return d
}

// plus is a+b, or the largest number there is.
func plus(a, b fixed.Int) fixed.Int {
	n, err := fixed.Add(a, b)
	if err != nil {
		return fixed.Max
	}
	return n
}
