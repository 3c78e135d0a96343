package api

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/internal/admission"
	"github.com/danielgtaylor/huma/v2"
)

// blockInterval is the average time between two Bitcoin blocks.
const blockInterval = 10 * time.Minute

const blocksPerDay = uint64(24 * time.Hour / blockInterval)

func (s *server) escrows(api huma.API) {
	route(s, api, "get-escrows", "/v1/escrows", "Get the conditions of escrow loans, and list the loans by account ID", s.escrowList)
	route(s, api, "get-escrow", "/v1/accounts/{id}/escrow", "Get an escrow loan with its terms, coins and permits", s.escrow)
	s.escrowRelays(api)
}

func (s *server) escrowList(ctx context.Context, v view, in *listInput) (*client.Escrows, error) {
	if _, err := client.ParseAccount(in.Cursor); in.Cursor != "" && err != nil {
		return nil, s.badCursor()
	}
	out := &client.Escrows{EscrowSettings: v.escrowSettings(), Height: v.bitcoinHeight(), Escrows: []client.Escrow{}}
	for id, e := range v.Escrows.From(in.Cursor) {
		if id == in.Cursor {
			continue
		}
		if n := len(out.Escrows); n >= min(max(in.Limit, 1), maxPage) {
			out.Next = out.Escrows[n-1].Account
			break
		}
		if err := admission.Yield(ctx); err != nil {
			return nil, err
		}
		out.Escrows = append(out.Escrows, v.escrowLoan(e, nil))
	}
	return out, nil
}

func (v view) bitcoinHeight() uint64 {
	tip, _ := v.Tips.Get(ledger.Bitcoin)
	return tip.Height
}

// blockTime estimates the time of a Bitcoin height.
func (v view) blockTime(height uint64) time.Time {
	return v.now().Add(time.Duration(int64(height)-int64(v.bitcoinHeight())) * blockInterval).Truncate(time.Minute)
}

func satoshi(n uint64) string { return strconv.FormatUint(n, 10) }

// offeredEscrows returns the settings of escrow loans, or nil if the cluster neither offers nor has any.
func (v view) offeredEscrows() *client.EscrowSettings {
	if !v.OffersEscrow() && v.Escrows.Len() == 0 {
		return nil
	}
	return new(v.escrowSettings())
}

func (v view) escrowSettings() client.EscrowSettings {
	p := v.Params
	chain, _ := v.Chain(ledger.Bitcoin)
	out := client.EscrowSettings{
		Offered: v.OffersEscrow(), Guardians: list(p.EscrowGuardians), Quorum: p.EscrowQuorum,
		DebtCap: p.EscrowDebtCap, MaxLoan: p.EscrowMaxLoan, Lent: v.EscrowLent, Room: p.EscrowDebtCap - min(p.EscrowDebtCap, v.EscrowLent),
		Loans: uint64(v.EscrowLoans.Len()), LTV: p.EscrowLTV, Threshold: p.EscrowLT, Bonus: p.EscrowBonus, RateLimit: p.EscrowRateBps,
		FeeRate: chain.MaxRate, FeeReserve: "0", MinCoin: satoshi(escrow.MinCoin), MinBlocks: escrow.MinBlocks, MaxBlocks: escrow.MaxBlocks,
		Pools: []string{},
	}
	if !out.Offered {
		return out
	}
	out.FeeReserve = satoshi(escrow.Terms{Guardians: p.EscrowGuardians, Quorum: p.EscrowQuorum, FeeRate: chain.MaxRate}.CollectionFee(1))
	for id := range v.Pools.All() {
		if a, _ := v.Asset(id); a.Stable && a.Chain != ledger.Bitcoin {
			out.Pools = append(out.Pools, id)
			out.ByPool = append(out.ByPool, client.EscrowPoolOffer{Pool: id, FixedRate: v.OfferedEscrowRate(id), Liquidity: v.EscrowRoom(id).String()})
		}
	}
	return out
}

func (s *server) escrow(_ context.Context, _ view, in *accountInput) (*client.EscrowDetail, error) {
	v, seen := s.withSightings(in.ID)
	if _, err := s.find(v, in.ID); err != nil {
		return nil, err
	}
	e, ok := v.Escrows.Get(in.ID)
	if !ok {
		return nil, s.noEscrow(in.ID)
	}
	out := &client.EscrowDetail{Escrow: v.escrowLoan(e, seen), Coins: v.escrowCoins(e)}
	if more := len(out.Coins) - escrow.MaxInputs; more > 0 {
		out.Coins, out.MoreCoins = out.Coins[:escrow.MaxInputs], uint64(more)
	}
	if e.Phase == ledger.EscrowActive {
		out.Repayment = v.repayment(in.ID, e.Contract.Terms.Asset, v.sighted(seen))
	}
	for _, x := range seen {
		if x.Address == e.Address {
			out.Local = append(out.Local, v.sighting(x))
		}
	}
	out.SetAsOf(v.Height)
	return out, nil
}

func (s *server) noEscrow(id ledger.AccountID) *client.Problem {
	p := s.problem(ledger.UnknownAccount, "")
	p.Detail = "there is no escrow loan with the account ID " + id
	return p
}

// escrowCoins returns an escrow's recorded coins, the most useful first.
func (v view) escrowCoins(e ledger.Escrow) []client.EscrowCoin {
	coins := []client.EscrowCoin{}
	for _, k := range v.CoinsOfEscrow(e.ID()) {
		coins = append(coins, client.EscrowCoin{Coin: k.Coin, Height: k.Height, Counted: slices.Contains(e.Counted, k.Coin), Permit: k.Permit})
	}
	rank := func(k client.EscrowCoin) int {
		switch {
		case k.Counted:
			return slices.Index(e.Counted, k.Coin)
		case k.Permit != nil:
			return escrow.MaxCoins
		}
		return escrow.MaxCoins + 1
	}
	slices.SortStableFunc(coins, func(a, b client.EscrowCoin) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(b.Sats, a.Sats))
	})
	return coins
}

// escrowOf returns an account's escrow loan, or nil if it is another kind of account.
func (v view) escrowOf(id ledger.AccountID, seen []client.Sighting) *client.Escrow {
	if e, ok := v.Escrows.Get(id); ok {
		return new(v.escrowLoan(e, seen))
	}
	return nil
}

// incomingCoins returns the transfers that this node has seen, and that will be recorded once they are final.
func incomingCoins(e ledger.Escrow, seen []client.Sighting) (coins []escrow.Coin) {
	for _, x := range seen {
		sats, err := strconv.ParseUint(x.Amount, 10, 64)
		if err == nil && x.Address == e.Address && x.Ignored == "" && sats >= escrow.MinCoin {
			coins = append(coins, escrow.Coin{Outpoint: x.TxID, Sats: sats})
		}
	}
	return coins
}

func (v view) escrowLoan(e ledger.Escrow, seen []client.Sighting) client.Escrow {
	t, height := e.Contract.Terms, v.bitcoinHeight()
	var balance, releasable uint64
	for _, k := range v.CoinsOfEscrow(e.ID()) {
		if balance += k.Coin.Sats; k.Permit != nil {
			releasable += k.Coin.Sats
		}
	}
	counted, collateral := escrow.Sum(e.Counted), t.Collateral(e.Counted)
	out := client.Escrow{
		Account: e.ID(), Signer: e.Signer, Terms: t, Address: e.Address, Phase: e.Phase.String(), Ending: string(e.Ending), Watched: e.Watched(),
		SignedCollateral: satoshi(e.Collateral), To: e.To, MaxFee: e.MaxFee.String(), Until: at(e.Until), Acknowledged: list(e.Acknowledged), Outflow: e.Outflow,
		Height: height, DueHeight: t.Due(), DueAt: v.blockTime(t.Due()),
		Balance: satoshi(balance), Releasable: satoshi(releasable), Collateral: satoshi(collateral), FeeReserve: satoshi(counted - collateral),
		Debt: v.EscrowDebt(e).String(), Ceiling: t.Ceiling(height).String(), Collection: collectionOf(e),
		FixedRate: v.EscrowRate(e), TotalDue: v.totalDue(e), Unpaid: v.neverPaid(e),
	}
	incoming := incomingCoins(e, seen)
	out.Incoming = unlessZero(fixed.New(escrow.Sum(incoming)))
	out.Status, out.Detail = v.escrowStatus(e, balance, releasable)
	switch e.Phase {
	case ledger.EscrowWaiting:
		if out.Waits = string(escrowWaits(e)); v.Millis <= e.Until {
			missing := missingCoin(e, incoming)
			out.Missing = unlessZero(fixed.New(missing))
			out.Status, out.Detail = v.waitingStatus(e, missing)
		}
	case ledger.EscrowActive:
		out.HealthFactor, out.HealthShown = v.healthFactor(e.ID())
		if price := v.EscrowLiquidationPrice(e.ID()); price != nil {
			out.LiquidationPrice = price.String()
		}
	}
	out.Warnings = v.escrowWarnings(e, out)
	return out
}

// totalDue returns a loan's debt at its due height, or "" if that is not known.
func (v view) totalDue(e ledger.Escrow) string {
	if total, known := v.EscrowTotalDue(e); known {
		return total.String()
	}
	return ""
}

// escrowWaits returns the reason why a WAITING loan is not granted. The ledger records it only at its next attempt.
func escrowWaits(e ledger.Escrow) ledger.Code {
	switch {
	case escrow.Sum(e.Counted) < e.Collateral:
		return ledger.InsufficientBalance
	case uint64(len(e.Acknowledged)) < e.Contract.Terms.Quorum:
		return ledger.NotArrived
	case e.Code == ledger.InsufficientBalance || e.Code == ledger.NotArrived:
		return ""
	}
	return e.Code
}

// missingCoin returns the smallest further coin that counts, and brings the counted coins to the signed collateral.
// It is 0 if the incoming coins do that.
func missingCoin(e ledger.Escrow, incoming []escrow.Coin) uint64 {
	t, all := e.Contract.Terms, slices.Concat(e.Counted, incoming)
	if len(all) == 0 {
		return e.Collateral
	}
	counted := t.Counted(all[0], all)
	kept := escrow.Sum(counted)
	if kept >= e.Collateral {
		return 0
	}
	least := max(escrow.MinCoin, t.CollectionFee(2)) // A further coin counts only if it is worth its part of the fee.
	if len(counted) == escrow.MaxCoins {             // It takes the place of the smallest one.
		kept -= slices.MinFunc(counted[1:], func(a, b escrow.Coin) int { return cmp.Compare(a.Sats, b.Sats) }).Sats
	}
	return max(least, e.Collateral-kept)
}

func (v view) healthFactor(id ledger.AccountID) (wad, shown *string) {
	if _, h := v.PositionOf(id); h.HF != nil && h.Code == ledger.OK {
		return new(h.HF.String()), new(ledger.DisplayHF(h.HF))
	}
	return nil, nil
}

// escrowStatus returns the status of an escrow loan with its explanation, unless it can still be granted.
func (v view) escrowStatus(e ledger.Escrow, balance, releasable uint64) (status, detail string) {
	t := e.Contract.Terms
	bitcoin := func(sats uint64) string { return v.plainCoins(client.EscrowPool, fixed.New(sats)) }
	switch {
	case e.Phase == ledger.EscrowWaiting:
		return expired, "The loan was not granted in time. Send nothing more to the escrow."
	case e.Phase == ledger.EscrowActive && v.bitcoinHeight() >= t.Due():
		return actionRequired, "The loan is due, so it can be liquidated even if it is healthy. Repay it now."
	case e.Phase == ledger.EscrowActive:
		return active, fmt.Sprintf("Repay the loan before Bitcoin block %d. From then on, it can be liquidated even if it is healthy.", t.Due())
	case e.Phase == ledger.EscrowSeized:
		return processing, "A liquidator has repaid the debt. The liquidation is undone unless the guardians sign it within an hour."
	case e.Phase == ledger.EscrowCollecting:
		return confirming, "The guardians have signed the liquidation. Its transaction pays the liquidator, and any surplus to the refund address."
	case releasable > 0:
		return actionRequired, fmt.Sprintf("The loan has ended, and %s can be released. Move the coins to your own wallet promptly.", bitcoin(releasable))
	case balance > 0:
		return processing, fmt.Sprintf("The loan has ended. The cluster has yet to sign the permits for %s.", bitcoin(balance))
	}
	kit := fmt.Sprintf(" The recovery kit moves any coin that is still at the address after Bitcoin block %d.", t.Exit)
	switch e.Ending {
	case ledger.EscrowEndRepaid:
		if v.neverPaid(e) {
			return completed, "The loan could not be paid out, and you owe nothing." + kit
		}
		return completed, "The loan is repaid." + kit
	case ledger.EscrowEndCollected:
		return completed, "The loan was liquidated, and any surplus went to the refund address." + kit
	case ledger.EscrowEndLapsed:
		return expired, "The loan was not granted in time." + kit
	case ledger.EscrowEndCancelled:
		return expired, "A key rotation or a disaster recovery cancelled the loan before it was granted." + kit
	case ledger.EscrowEndExit:
		return expired, "The escrow reached its exit height, and the debt was written off." + kit
	}
	return failed, "A transaction that the ledger did not plan has spent a coin of the escrow." + kit
}

// waitingStatus is escrowStatus for a loan that can still be granted.
func (v view) waitingStatus(e ledger.Escrow, missing uint64) (status, detail string) {
	switch code := escrowWaits(e); code {
	case ledger.InsufficientBalance:
		if missing == 0 {
			return confirming, "The collateral is in a block, and counts once that block is final."
		}
		return actionRequired, fmt.Sprintf("The escrow needs %s in one transfer, unless you have sent it already. A transfer counts once it is final.",
			v.plainCoins(client.EscrowPool, fixed.New(missing)))
	case ledger.NotArrived:
		return processing, fmt.Sprintf("The collateral has arrived. The loan needs %d acknowledgments from guardians, and has %d.", e.Contract.Terms.Quorum, len(e.Acknowledged))
	case ledger.MaxLTV, ledger.HealthFactor:
		return actionRequired, "The price of bitcoin has fallen since you signed. Send more to the escrow, or wait: if the loan is not granted in time, the coins are released."
	case ledger.NoLiquidity:
		return processing, fmt.Sprintf("The loan waits for liquidity, because the pool can lend only %s to an escrow loan now. If it is not granted in time, the coins are released.",
			v.plainCoins(e.Contract.Terms.Asset, v.EscrowRoom(e.Contract.Terms.Asset)))
	case ledger.BorrowCap:
		return processing, "The loan waits for room under a borrowing cap. If it is not granted in time, the coins are released."
	case "":
		return processing, "The loan is about to be granted."
	default:
		return processing, "The loan cannot be granted at the moment (" + string(code) + "). If it is not granted in time, the coins are released."
	}
}

func collectionOf(e ledger.Escrow) *client.Collection {
	c := e.Collection
	if c == nil {
		return nil
	}
	out := &client.Collection{
		TxID: c.TxID, Liquidator: c.Liquidator, Payee: c.Payee, Coins: c.Coins, CollectionAmounts: collectionAmounts(e.Contract.Terms, *c),
		Height: c.Height, Price: c.Prices.Bitcoin.String(), Deadline: at(c.Deadline), Signers: []string{},
		Signed: e.Broadcastable() || !e.Liquidating(), Final: !e.Liquidating(),
	}
	for _, g := range c.Guardians {
		out.Signers = append(out.Signers, g.Guardian)
	}
	return out
}

func collectionAmounts(t escrow.Terms, c ledger.Collection) client.CollectionAmounts {
	surplus := t.Collateral(c.Coins) - c.Sats
	if surplus < address.BitcoinDust { // It joins the fee.
		surplus = 0
	}
	return client.CollectionAmounts{
		Repaid: c.Repaid.String(), Seized: satoshi(c.Sats), Surplus: satoshi(surplus), Fee: satoshi(escrow.Sum(c.Coins) - c.Sats - surplus),
	}
}

func (v view) escrowAtRisk(id ledger.AccountID) client.AtRiskEscrow {
	e, _ := v.Escrows.Get(id)
	t := e.Contract.Terms
	c, code := v.QuoteCollection(id)
	out := client.AtRiskEscrow{ID: id, Pool: t.Asset, Debt: v.EscrowDebt(e).String(), Due: v.bitcoinHeight() >= t.Due(), Code: string(code)}
	out.HealthFactor, out.HealthShown = v.healthFactor(id)
	if code == ledger.OK {
		out.Quote = new(collectionAmounts(t, c))
	}
	return out
}

// neverPaid reports whether an escrow loan's payout has ended without starting its interest.
func (v view) neverPaid(e ledger.Escrow) bool {
	o, _ := v.Outflows.Get(e.Outflow)
	return !o.Reserves() && !e.Interest.IsZero() && e.Interest.PerBlock.IsZero()
}
