package sim

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"math/big"
	"slices"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// This file audits escrow loans against the signed requests, the chain, and what guardians and the dealer have signed.

// Escrows counts what the auditor has verified in runs with escrow loans.
type Escrows struct {
	EscrowsGranted, EscrowsRepaid, EscrowsLapsed int
	Seizures, Undone, Collections                int
	Surpluses, Shortfalls                        int // collections that paid the borrower too, and losses
	Releases                                     int
}

func (e *Escrows) add(more Escrows) {
	*e = Escrows{
		e.EscrowsGranted + more.EscrowsGranted, e.EscrowsRepaid + more.EscrowsRepaid, e.EscrowsLapsed + more.EscrowsLapsed,
		e.Seizures + more.Seizures, e.Undone + more.Undone, e.Collections + more.Collections,
		e.Surpluses + more.Surpluses, e.Shortfalls + more.Shortfalls, e.Releases + more.Releases,
	}
}

// escrowRecord is what the auditor knows of an escrow loan.
type escrowRecord struct {
	signed    []ledger.Cosign // by guardians
	granted   bool
	permitted bool // the dealer has signed a permit
	lost      bool
	claim     *escrowClaim // of the liquidator who has paid and has no refund
	releases  []string     // their IDs, including those that a reorganization has dropped
}

// escrowClaim is what a liquidator has paid for.
type escrowClaim struct {
	liquidator ledger.AccountID
	txid       string
	pays       ledger.Payment
	repaid     fixed.Int
	signed     bool // by the dealer
	collected  bool
}

// guardians counts the guardians that have signed a collection, or the terms if txid is empty.
func (r *escrowRecord) guardians(txid string) int {
	names := map[string]bool{}
	for _, c := range r.signed {
		if c.TxID == txid {
			names[c.Guardian] = true
		}
	}
	return len(names)
}

// escrowLoan returns the loan of an account, or nil.
func (a *auditor) escrowLoan(id ledger.AccountID) *escrowLoan {
	if i := slices.IndexFunc(a.s.escrows.loans, func(l *escrowLoan) bool { return l.id == id }); i >= 0 {
		return a.s.escrows.loans[i]
	}
	return nil
}

// finalCoins returns the unspent coins at a loan's address that are final and large enough to be recorded.
func (a *auditor) finalCoins(l *escrowLoan) (coins []escrow.Coin) {
	for _, p := range a.s.btc.Payments() {
		sats, _ := p.Amount.Uint64()
		k := escrow.Coin{Outpoint: p.TxID + ":0", Sats: sats}
		if p.To == l.at && sats >= escrow.MinCoin && p.Height+bitcoinFinal <= a.s.btc.Height()+1 && a.s.unspent(k) {
			coins = append(coins, k)
		}
	}
	return coins
}

// escrowOpened derives a loan's address from its request and the dealer's key, as a borrower's client does.
func (a *auditor) escrowOpened(o *observed) error {
	s, l := a.s, a.escrowLoan(o.account)
	tip, _ := o.before.Tips.Get(ledger.Bitcoin)
	chain, _ := o.before.Chain(ledger.Bitcoin)
	k, _ := s.reference.Keys.Get(ledger.KeyECDSA1)
	l.contract = must(escrow.New(escrow.Terms{
		Cluster: s.genesis.ClusterName(), Generation: 1, Account: l.id, Key: xOnly(l.client.key), Guardians: s.genesis.Params.EscrowGuardians, Quorum: escrowQuorum,
		Opened: tip.Height, Exit: tip.Height + l.request.Blocks + escrow.ExitDelay, Asset: escrowAsset, Amount: fixed.MustParse(l.request.Amount.Units),
		Decimals: l.request.Amount.Decimals, RefundTo: l.request.RefundTo.String(), Threshold: escrowThreshold, Bonus: escrowBonus, RateLimit: escrowRateBps, FeeRate: chain.MaxRate,
	}, s.dealer.public(ledger.Generation{Key: k.ID, Epoch: k.Epoch, Try: k.Try})))
	l.at = l.contract.Address()
	a.ownAccount(o.Account)
	if e, _ := s.reference.Escrows.Get(l.id); e.Address != l.at {
		return fmt.Errorf("escrow %s is at %s, but its request gives %s", l.id, e.Address, l.at)
	}
	return nil
}

// escrowSeized checks that a loan was unhealthy, and that its liquidator paid for the coins that it is promised.
func (a *auditor) escrowSeized(o *observed) error {
	l := a.escrowLoan(hex.EncodeToString(o.Borrower[:]))
	e, _ := a.s.reference.Escrows.Get(l.id)
	c, t, owed := e.Collection, l.contract.Terms, positionIn(o.before, l.id, escrowAsset).Owed
	collateral, _ := values(o.before, "btc", fixed.New(escrow.Sum(c.Coins)-t.CollectionFee(len(c.Coins))))
	received, _ := values(o.before, "btc", fixed.New(c.Sats))
	_, debt := values(o.before, escrowAsset, add(owed, fixed.New(1)))
	_, paid := values(o.before, escrowAsset, add(c.Repaid, fixed.New(1)))
	switch gained := a.gained(o, o.account, escrowAsset); {
	case l.claim != nil || l.permitted:
		return fmt.Errorf("escrow %s is liquidated twice, or after a permit", l.id)
	case timesBps(collateral, escrowThreshold).Cmp(debt) > 0:
		return fmt.Errorf("escrow %s was liquidated while healthy", l.id)
	case c.Sats > escrow.MinSeized && received.Cmp(timesBps(paid, escrowBonus)) > 0 || t.Ceiling(a.s.btc.Height()).Min(owed).Less(c.Repaid):
		return fmt.Errorf("a collection of %d sat for %s exceeds the bonus, the ceiling or the debt of %s", c.Sats, c.Repaid, owed)
	case !near(gained, new(big.Rat).Neg(rat(c.Repaid))):
		return fmt.Errorf("the liquidator's balance changed by %s for a repayment of %s", gained.RatString(), c.Repaid)
	}
	pays := ledger.Payment{Asset: "btc", To: o.AutoWithdrawTo.Address, Amount: fixed.New(c.Sats)}
	l.claim = &escrowClaim{liquidator: o.account, txid: c.TxID, pays: pays, repaid: c.Repaid}
	a.s.rep.Seizures++
	return nil
}

// escrowEvent authorizes a loan's payout, and checks how the loan and its liquidation end.
func (a *auditor) escrowEvent(e ledger.Event) error {
	if e.Name == ledger.EventEscrowCollected || e.Name == ledger.EventEscrowRefunded {
		return a.claimEnded(e)
	}
	l := a.escrowLoan(e.Account)
	if l == nil {
		return nil
	}
	switch t := l.request; e.Name {
	case ledger.EventEscrowGranted:
		if sats := fixed.New(escrow.Sum(a.finalCoins(l))); l.granted || l.permitted || sats.Less(fixed.MustParse(t.Collateral.Units)) || l.guardians("") < escrowQuorum {
			return fmt.Errorf("escrow loan %s was granted twice, after a permit, or with %s sat and %d guardians", l.id, sats, l.guardians(""))
		}
		l.granted = true
		a.asked(ask{account: l.id, pool: t.Pool, to: t.To.Address, gross: fixed.MustParse(t.Amount.Units), fee: fixed.MustParse(t.MaxFee.Units)})
		a.s.rep.EscrowsGranted++
	case ledger.EventWrittenOff:
		if l.claim == nil || l.guardians(l.claim.txid) < escrowQuorum {
			return fmt.Errorf("the debt of escrow %s is written off while its coins secure it", l.id)
		}
		l.lost, a.writtenOff[e.Asset] = true, add(a.writtenOff[e.Asset], fixed.MustParse(e.Amount))
		a.s.rep.Shortfalls++
	case ledger.EventEscrowClosed:
		switch ledger.EscrowEnding(e.Note) {
		case ledger.EscrowEndRepaid:
			a.s.rep.EscrowsRepaid++
		case ledger.EscrowEndLapsed:
			a.s.rep.EscrowsLapsed++
		}
	case ledger.EventEscrowExpired:
		return fmt.Errorf("escrow %s has expired, although no run reaches an exit height or has a thief", l.id)
	}
	if !positionIn(a.s.reference, l.id, cmp.Or(e.Asset, escrowAsset)).Supplied.IsZero() {
		return fmt.Errorf("the account of escrow %s has supply", l.id)
	}
	return nil
}

// claimEnded checks that a liquidator gets the coins on the chain, or one refund for a collection that cannot confirm.
func (a *auditor) claimEnded(e ledger.Event) error {
	i := slices.IndexFunc(a.s.escrows.loans, func(l *escrowLoan) bool {
		return l.claim != nil && !l.claim.collected && l.claim.txid == e.Note && l.claim.liquidator == e.Account
	})
	if i < 0 {
		return fmt.Errorf("%s for %s, which has no open collection %s", e.Name, e.Account, e.Note)
	}
	l := a.s.escrows.loans[i]
	if e.Name == ledger.EventEscrowRefunded {
		if l.claim.signed || fixed.MustParse(e.Amount) != l.claim.repaid {
			return fmt.Errorf("the liquidator of escrow %s gets a refund of %s for %+v", l.id, e.Amount, l.claim)
		}
		l.claim = nil
		a.s.rep.Undone++
		return nil
	}
	t := a.txs[ledger.Bitcoin][e.Note]
	if t == nil || t.pays[0] != l.claim.pays {
		return fmt.Errorf("escrow %s is collected by %s, which does not pay its liquidator", l.id, e.Note)
	}
	l.claim.collected = true
	a.s.rep.Collections++
	a.s.rep.Surpluses += len(t.pays) - 1
	return nil
}

// escrowSigned is told of a signature before the dealer makes it. A collection needs its liquidator and the guardians.
// A permit needs a loan that was never granted, or was repaid, or whose collection is final.
func (a *auditor) escrowSigned(b ledger.Batch) error {
	plan := b.Newest().Escrow
	l := a.escrowLoan(plan.Account)
	if plan.TxID != "" {
		if l.claim == nil || l.claim.txid != plan.TxID || l.guardians(plan.TxID) < escrowQuorum {
			return fmt.Errorf("the cluster signs the collection of escrow %s without a liquidator or the guardians", l.id)
		}
		l.claim.signed = true
		return nil
	}
	l.permitted = true
	if l.claim != nil && !l.claim.collected || l.claim == nil && (l.lost || !positionIn(a.s.reference, l.id, escrowAsset).Owed.IsZero()) {
		return fmt.Errorf("the cluster signs a permit for escrow %s while its debt or its collection is open", l.id)
	}
	return nil
}

// escrowSpends checks that the chain spends an escrow's coin only by its collection or by its borrower's release. It
// returns those transactions, which take nothing out of custody.
func (a *auditor) escrowSpends() (txids map[string]bool, err error) {
	if !a.s.cfg.Escrows {
		return nil, nil
	}
	txids = map[string]bool{}
	for _, p := range a.s.btc.Payments() {
		i := slices.IndexFunc(a.s.escrows.loans, func(l *escrowLoan) bool {
			return l.at != "" && slices.ContainsFunc(p.Spends, func(coin string) bool { return a.ever[coin].To == l.at })
		})
		if i < 0 {
			continue
		}
		l := a.s.escrows.loans[i]
		collects := l.claim != nil && l.claim.txid == p.TxID && (p.Payment == l.claim.pays || p.To == l.request.RefundTo.Address)
		if txids[p.TxID] = true; !collects && (p.To != l.home || !l.permitted) {
			return nil, fmt.Errorf("%s pays %s sat of escrow %s to %s, which nobody asked for", p.TxID, p.Amount, l.id, p.To)
		}
		if !collects && !slices.Contains(l.releases, p.TxID) {
			l.releases = append(l.releases, p.TxID)
			a.s.rep.Releases++
		}
	}
	return txids, nil
}

// escrowsAtRest checks that every collection which the guardians accept has confirmed, that every coin of a closed
// escrow has been released, and that the ledger has exactly the other coins.
func (a *auditor) escrowsAtRest() (err error) {
	for _, l := range a.s.escrows.loans {
		e, opened := a.s.reference.Escrows.Get(l.id)
		if !opened {
			continue
		}
		coins, recorded := a.finalCoins(l), a.s.reference.CoinsOfEscrow(l.id)
		missing := func(k ledger.EscrowCoin) bool { return !slices.Contains(coins, k.Coin) }
		switch {
		case e.Phase == ledger.EscrowWaiting || e.Phase == ledger.EscrowCollecting:
			err = errors.Join(err, fmt.Errorf("escrow %s is %s", l.id, e.Phase))
		case e.Phase == ledger.EscrowSeized && (a.s.cfg.refusing || a.s.guardiansAccept(l, e.Collection)):
			err = errors.Join(err, fmt.Errorf("the liquidator of escrow %s has neither coins nor a refund", l.id))
		case e.Phase == ledger.EscrowClosed && len(coins) > 0:
			err = errors.Join(err, fmt.Errorf("escrow %s is closed, and %d coins are not released", l.id, len(coins)))
		case len(coins) != len(recorded) || slices.ContainsFunc(recorded, missing):
			err = errors.Join(err, fmt.Errorf("escrow %s has the coins %v, and the ledger %v", l.id, coins, recorded))
		}
	}
	return err
}
