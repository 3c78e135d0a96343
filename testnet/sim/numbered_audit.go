package sim

import (
	"errors"
	"fmt"
	"strings"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// This file contains the auditor's checks for chains with numbered payments.

// leastSwept is the amount, in base units, from which deposits must not remain unswept. It is ten times what a
// sweep can cost.
var leastSwept = map[string]uint64{"icp": 11 * icpLedgerFee, "sol": 30_000_000, "usdc.sol": 10_000_000}

func (a *auditor) numbered(chain string) *numbered {
	c, _ := a.s.chain(chain).(*numbered)
	return c
}

// account returns the chain's name for a payment's destination.
func (a *auditor) account(chain, to string) string {
	if c := a.numbered(chain); c != nil {
		return c.account(to)
	}
	return to
}

// ownNumbered derives one of the cluster's addresses on a chain with numbered payments.
func (a *auditor) ownNumbered(p address.Path, why ledger.Purpose) {
	k, _ := a.s.reference.Keys.Get(ledger.KeyEd255191)
	master := a.s.dealer.public(ledger.Generation{Key: k.ID, Epoch: k.Epoch, Try: k.Try})
	_, at, err := address.ChainOf(p.Chain).Derive("", k.ID, master, p)
	a.own[p.Chain+"/"+must(at, err)] = why
}

// creditSwept checks that a deposit is credited once, after its sweep has reached the vault, and with no more than
// arrived there.
func (a *auditor) creditSwept(e ledger.Event) error {
	id, reason, _ := strings.Cut(e.Note, " ")
	in, _ := a.inflowRecord(id)
	seen, ok := a.deposits[in.Chain][id]
	credited := add(fixed.MustParse(e.Amount), a.left[id])
	if in.Chain == ledger.Solana && e.Asset != "sol" { // The pool keeps the fee for the sweep of a token.
		credited = add(credited, in.Fee)
	}
	o, _ := a.outflowRecord(in.Outflow)
	sweep := a.txs[in.Chain][o.TxID]
	switch {
	case a.credited[id]:
		return fmt.Errorf("inflow %s is credited twice", id)
	case !ok || seen.To != in.Address || seen.Asset != e.Asset || seen.Amount.Less(credited):
		return fmt.Errorf("inflow %s is credited as %s %s, the chain shows %+v", id, credited, e.Asset, seen)
	case sweep == nil || a.own[in.Chain+"/"+sweep.pays[0].To] != ledger.PurposeVault:
		return fmt.Errorf("inflow %s is credited and not in the vault", id)
	}
	if a.swept[o.TxID] = add(a.swept[o.TxID], credited); sweep.pays[0].Amount.Less(a.swept[o.TxID]) {
		return fmt.Errorf("%s are credited of %s that %s swept", a.swept[o.TxID], sweep.pays[0].Amount, o.TxID)
	}
	a.credited[id] = true
	a.in[e.Asset] = add(a.in[e.Asset], credited)
	a.s.rep.Credited++
	if reason != "" {
		a.s.rep.Suspended++
	}
	return nil
}

// goneByNumber accounts for the fees of all attempts of an outflow's number, if they are charged in the asset that
// is paid.
func (a *auditor) goneByNumber(o ledger.Outflow, batch uint64) {
	b, _ := a.s.reference.Batches.Get(batch)
	if o.Account != "" && o.Asset == b.Chain {
		a.gone(o.Asset, a.numbered(b.Chain).Cost(b.Anchor))
	}
}

// expired checks that the ledger declares only an unused number to be expired.
func (a *auditor) expired(o ledger.Outflow, batch uint64) error {
	b, _ := a.s.reference.Batches.Get(batch)
	a.s.rep.Expired++
	if t := a.numbered(b.Chain).paid(b.Anchor); t != nil {
		return fmt.Errorf("outflow %d is UNPAID_PROVEN, and %s paid under %s", o.ID, t.id, b.Anchor)
	}
	a.goneByNumber(o, batch)
	return nil
}

// vaults checks that at rest each vault holds exactly what the ledger and the float say, and that no deposit
// remains that is worth sweeping.
func (a *auditor) vaults() error {
	var wrong []error
	for _, c := range a.s.numbered {
		vault, ok := a.s.reference.Vault(c.name, address.RoleHot)
		if !ok {
			continue // there are no keys yet
		}
		from, _ := a.s.reference.Senders.Get(vault.Address)
		for _, asset := range c.tokens {
			want := add(a.held(asset), a.given(c, vault.Address, asset))
			if asset == "sol" {
				want = add(want, from.Float)
			}
			if have := c.Balance(vault.Address, asset); have != want || !from.Due.IsZero() {
				wrong = append(wrong, fmt.Errorf("%s: vault holds %s, books and gifts are %s, %s due", asset, have, want, from.Due))
			}
			waits := map[string]fixed.Int{}
			for id, p := range a.deposits[c.name] {
				if why, ours := a.own[c.name+"/"+p.To]; ours && why != ledger.PurposeVault && p.Asset == asset && !a.credited[id] {
					waits[p.To] = add(waits[p.To], p.Amount)
				}
			}
			for at, n := range waits {
				if !n.Less(fixed.New(leastSwept[asset])) {
					wrong = append(wrong, fmt.Errorf("%s %s wait at %s", n, asset, at))
				}
			}
		}
	}
	return errors.Join(wrong...)
}

// given returns what outsiders sent to a vault, which the ledger never credits.
func (a *auditor) given(c *numbered, vault, asset string) (sum fixed.Int) {
	for _, p := range a.deposits[c.name] {
		if p.To == c.account(vault) && p.Asset == asset {
			sum = add(sum, p.Amount)
		}
	}
	if asset == "sol" {
		sum = must(fixed.Sub(sum, fixed.New(floatLamports)))
	}
	return sum
}
