package ledger

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// The "books" in this file's names are a snapshot of the whole state at its last root. A guardian keeps
// one, with the approvals of more members than the signing threshold. It shows what each account is owed
// even after a threshold of members has stolen the funds and falsified the ledger (spec: committee §8).

// BooksUnder returns the state whose root a certificate names, or ErrNoProof if that state is not available.
func (s *State) BooksUnder(c Certificate) (*State, error) {
	r := s.Accounts.rw.Under(c.Approval.Root)
	if r == nil {
		return nil, ErrNoProof
	}
	return r.State.(*State), nil
}

// CheckBooks verifies a state from an untrusted source. More members of its last epoch than the
// signing threshold must have approved its root, and its epochs must descend from the genesis.
//
// That does not prove s honest. A quorum can certify an epoch of its own keys, so a guardian
// replays the log or compares the signers with members that it knows.
func (s *State) CheckBooks(genesis Hash, c Certificate) error {
	if err := s.checkCertified(genesis, c); err != nil {
		return err
	}
	if e := s.Epoch(); !c.Strong(e) {
		return fmt.Errorf("the snapshot is approved by only %d members, but more than the signing threshold of %d are needed", len(c.Signatures), e.M)
	}
	return nil
}

// checkCertified is CheckBooks with the approvals of a quorum.
func (s *State) checkCertified(genesis Hash, c Certificate) error {
	if s.Cluster != genesis || s.Genesis.Hash() != genesis {
		return fmt.Errorf("the snapshot belongs to cluster %s, expected %s", s.Genesis.Hash(), genesis)
	}
	if len(s.Epochs) == 0 || s.Epochs[0].MembersHash() != s.Genesis.Epoch.MembersHash() {
		return errors.New("the snapshot's first epoch is not the one in the genesis")
	}
	e, err := core.LastEpoch(genesis, s.Epochs, s.Flips)
	if err != nil {
		return err
	}
	if err := c.Verify(genesis, e); err != nil {
		return err
	}
	if got := s.root(); got != c.Approval.Root {
		return fmt.Errorf("the snapshot has state root %s, but the approved root is %s", got, c.Approval.Root)
	}
	return nil
}

// Claim is the amount that an account loses if all coins in custody are gone.
type Claim struct {
	Account AccountID
	Sats    uint64
}

// Claims returns what each account is owed beyond its debt, in satoshi at this state's prices. It
// counts supply, and the withdrawals and loans that are still open and not listed in paid.
//
// Suspended deposits have no claim, because the cover limit does not bound them and thieves could
// use them to dilute everybody else. The same holds for RepaidLoans. Bonds and insurance accounts
// have none, because they exist to bear losses. An escrow loan has none, and its liquidator has one
// for the supply that they have paid, until the collection is final.
func (s *State) Claims(paid ...uint64) (list []Claim, err error) {
	btc := s.claimPrice()
	if btc.IsZero() {
		return nil, errors.New("the snapshot has no Bitcoin price")
	}
	var c fixed.Calc
	open := map[AccountID]fixed.Int{} // USD · 10⁸
	for _, o := range s.Outflows.All() {
		if o.Reserves() && ReducesClaim(o) && !slices.Contains(paid, o.ID) {
			open[o.Account] = c.Add(open[o.Account], s.claimValue(&c, o.Asset, s.PayoutValue(o)))
		}
	}
	for e := range s.OpenCollections() {
		id := e.Collection.Liquidator
		open[id] = c.Add(open[id], s.claimValue(&c, e.Contract.Terms.Asset, e.Collection.FromSupply()))
	}
	repaid := s.repaidLoans(&c, paid)
	for id, a := range s.Accounts.All() {
		if s.Bonds.has(id) || lendingOf(s).Insures(id) || s.Escrows.has(id) {
			continue
		}
		// Dust of an asset that has no price yet must not keep guardians from paying anybody.
		a.Positions = slices.DeleteFunc(slices.Clone(a.Positions), func(at Position) bool { return at.Debt.IsZero() && !s.Prices.has(at.Pool) })
		legs, code := lendingOf(s).Legs(a, lending.AsClosed)
		if code != OK {
			return nil, fmt.Errorf("account %s cannot be valued: %s", id, code)
		}
		has, owes := subFloored(open[id], repaid[id]), fixed.Int{}
		for _, l := range legs {
			has, owes = c.Add(has, c.Int(l.CollValue(l.Supply))), c.Add(owes, c.Int(l.DebtValue(l.Debt)))
		}
		if owes.Less(has) {
			sats, _ := c.MulDivFloor(c.Sub(has, owes), c.Pow10(8), btc).Uint64()
			list = append(list, Claim{Account: id, Sats: sats})
		}
	}
	return list, c.Err()
}

// RepaidLoans returns by how much each account's open loans exceed its debt, in satoshi. That part
// was repaid before it was paid out, and is not in the account's claim.
func (s *State) RepaidLoans() map[AccountID]uint64 {
	var c fixed.Calc
	sats := map[AccountID]uint64{}
	repaid := s.repaidLoans(&c, nil)
	for _, id := range slices.Sorted(maps.Keys(repaid)) {
		sats[id], _ = c.MulDivFloor(repaid[id], c.Pow10(8), s.claimPrice()).Uint64()
	}
	return sats
}

// repaidLoans is RepaidLoans in USD · 10⁸, without the payouts that are listed in paid.
func (s *State) repaidLoans(c *fixed.Calc, paid []uint64) map[AccountID]fixed.Int {
	type position struct{ account, pool string }
	var positions []position
	open := map[position]fixed.Int{}
	for _, o := range s.Outflows.All() {
		if at := (position{o.Account, o.Asset}); o.Reserves() && o.Kind == OutflowBorrow && !slices.Contains(paid, o.ID) {
			if _, known := open[at]; !known {
				positions = append(positions, at)
			}
			open[at] = c.Add(open[at], o.Gross)
			if !o.Shares.IsZero() { // The netted part is a withdrawal.
				open[at] = c.Sub(open[at], o.Netted)
			}
		}
	}
	repaid := map[AccountID]fixed.Int{}
	for _, at := range positions {
		loans := open[at]
		debt := c.MulDivCeil(s.Accounts.at(at.account).Position(at.pool).Debt, s.DebtIndex(at.account, at.pool), fixed.Ray)
		if debt.Less(loans) {
			repaid[at.account] = c.Add(repaid[at.account], s.claimValue(c, at.pool, c.Sub(loans, debt)))
		}
	}
	return repaid
}

// ReducesClaim reports whether a payout is part of its account's claim until it is paid. That holds
// for withdrawals and loans, but not for the return of a suspended deposit.
func ReducesClaim(o Outflow) bool { return o.Kind == OutflowWithdraw || o.Kind == OutflowBorrow }

// claimPrice returns the price of one bitcoin at which claims are converted, in USD · 10⁸.
func (s *State) claimPrice() fixed.Int { return s.Prices.at(core.BtcAsset).Low }

// ClaimSats values an amount as Claims values an open payout. The result is 0 for an asset without
// a price, and at most the number of all satoshis, so that results can be added.
func (s *State) ClaimSats(asset string, amount fixed.Int) uint64 {
	const allSats = 21_000_000 * 100_000_000
	if s.claimPrice().IsZero() {
		return 0
	}
	var c fixed.Calc
	sats, fits := c.MulDivFloor(s.claimValue(&c, asset, amount), c.Pow10(8), s.claimPrice()).Uint64()
	if !fits || c.Err() != nil {
		return allSats
	}
	return min(sats, allSats)
}

// claimValue returns the value of an amount in USD · 10⁸.
func (s *State) claimValue(c *fixed.Calc, asset string, amount fixed.Int) fixed.Int {
	a, _ := s.Asset(asset)
	return c.MulDivFloor(amount, s.Prices.at(asset).Low, c.Pow10(a.Decimals))
}

// MinBondSats is the smallest coin that counts as an external bond.
const MinBondSats = minBondSats

// Redeems verifies a request by which an account gives up its claim in exchange for a payment of the
// guardians to a Bitcoin address. The nonce and expiry are ignored, because a claim is paid only once.
func (s *State) Redeems(in Intent) (id AccountID, to string, err error) {
	r, err := s.Read(in.Text)
	switch {
	case err != nil:
		return "", "", err
	case r.Action != address.ActionRedeem || !r.To.IsBitcoin():
		return "", "", errors.New("the request must be a Redeem request with a Bitcoin address")
	case r.Cluster != s.ClusterName():
		return "", "", fmt.Errorf("the request is for cluster %s, not for %s", r.Cluster, s.ClusterName())
	case s.mayAsk(r) != OK && !s.mayReopen(r):
		return "", "", fmt.Errorf("%s does not control account %s", r.Signer, r.account)
	}
	if in.Scheme == address.SchemeICDelegation {
		// The session must have lasted until this state. The signer chooses Expires, so an old session
		// key could backdate it, and guardians render one that no session outlasts.
		r.Expires = int64(s.Time())
	}
	if !(&execution{s: s, verdicts: computed{}}).signedBy(r, r.Signer, in.Scheme, in.Signature, in.Extras) {
		return "", "", errors.New("the signature does not match the signer and the message")
	}
	return r.account, r.To.Address, nil
}

// mayReopen reports whether the request's account is its signer's own, and has no wallet because its coins arrived after its pruning.
func (s *State) mayReopen(r Request) bool {
	a, exists := s.Accounts.get(r.account)
	return exists && len(a.Wallets) == 0 && s.ownAccount(r.Signer.String()) == r.account
}

// Unplanned returns the transaction and the coin or nonce of the unplanned spend for which all payouts are halted.
func (s *State) Unplanned() (txid, resource string, ok bool) {
	words := strings.Fields(strings.TrimPrefix(s.OutflowsHalt, "HALT: "))
	if len(words) != 3 || words[0] != CauseUnplanned {
		return "", "", false
	}
	return words[1], words[2], true
}

// WriteBooks writes a snapshot and the certificate of its root, for ReadBooks.
func WriteBooks(w io.Writer, s *State, c Certificate) error {
	if err := writeFrame(w, Marshal(c)); err != nil {
		return err
	}
	return s.Encode(w)
}

// maxCertificate bounds the size of a certificate that MaxMembers have signed, in bytes.
const maxCertificate = 4 << 10

// ReadBooks reads a certified snapshot of the cluster with the given genesis, and verifies it with CheckBooks.
func ReadBooks(r io.Reader, genesis Hash) (s *State, c Certificate, err error) {
	if s, c, err = readBooks(r); err != nil {
		return nil, c, err
	}
	return s, c, s.CheckBooks(genesis, c)
}

// ReadCertifiedBooks is ReadBooks for a reader who has other grounds to trust the snapshot, such as
// having computed it. The approvals of a quorum suffice.
func ReadCertifiedBooks(r io.Reader, genesis Hash) (s *State, c Certificate, err error) {
	if s, c, err = readBooks(r); err != nil {
		return nil, c, err
	}
	if s.Height != c.Approval.RootHeight {
		return nil, c, fmt.Errorf("the snapshot has height %d, but the approved root has height %d", s.Height, c.Approval.RootHeight)
	}
	return s, c, s.checkCertified(genesis, c)
}

func readBooks(r io.Reader) (s *State, c Certificate, err error) {
	b, err := readFrame(r, maxCertificate)
	if err != nil {
		return nil, c, err
	}
	if err := Unmarshal(b, &c); err != nil {
		return nil, c, fmt.Errorf("certificate of the snapshot: %w", err)
	}
	s, err = ReadState(r)
	return s, c, err
}

// ErrNoProof means that the state with the certificate's root is not available. After a restore
// from a snapshot, proofs are available from the next root on.
var ErrNoProof = errors.New("ledger: the certified state root is not available yet")

// Prove returns the proof of an account under a certificate of this ledger's own history. It can
// return ErrNoProof or ErrNotThere.
func (s *State) Prove(id AccountID, c Certificate) (p AccountProof, err error) {
	r := s.Accounts.rw.Under(c.Approval.Root)
	if r == nil {
		return p, ErrNoProof
	}
	if p, err = r.Prove(id); err != nil {
		return p, err
	}
	p.Genesis, p.Certificate = s.Genesis, c
	for n, e := range s.Epochs[1:] {
		if e.Number <= c.Approval.Epoch {
			p.Epochs, p.Flips = append(p.Epochs, e), append(p.Flips, s.Flips[n])
		}
	}
	return p, nil
}
