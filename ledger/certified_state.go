package ledger

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// The books of a cluster are its whole state under the last root. Whoever keeps them, with
// approvals of more members than can sign together, can say what is owed to whom after
// these members took everything and wrote what they liked: a guardian (spec: committee §8).

// BooksUnder returns the state whose root a certificate names; ErrNoProof: it is not at hand.
func (s *State) BooksUnder(c Certificate) (*State, error) {
	r := s.Accounts.rw.Under(c.Approval.Root)
	if r == nil {
		return nil, ErrNoProof
	}
	return r.State.(*State), nil
}

// CheckBooks verifies that s, as it was read from elsewhere, is what enough members of
// the cluster with that genesis approved. It computes the root anew.
func (s *State) CheckBooks(genesis Hash, c Certificate) error {
	if s.Cluster != genesis {
		return fmt.Errorf("the snapshot belongs to cluster %s, expected %s", s.Cluster, genesis)
	}
	e, err := core.LastEpoch(genesis, s.Epochs, s.Flips)
	if err != nil {
		return err
	}
	if err := c.Verify(genesis, e); err != nil {
		return err
	}
	if !c.Strong(e) {
		return fmt.Errorf("the snapshot is approved by only %d members, fewer than the signing threshold of %d", len(c.Signatures), e.M)
	}
	if got := s.root(); got != c.Approval.Root {
		return fmt.Errorf("the snapshot has state root %s, but the approved root is %s", got, c.Approval.Root)
	}
	return nil
}

// Claim is what an account has lost, if nothing of what the cluster held is left.
type Claim struct {
	Account AccountID
	Sats    uint64
}

// Claims are what all accounts are owed beyond what they owe: supply, suspense and payouts
// under way, at the prices of the books, in satoshi. Who borrowed keeps what he has, so
// that much is taken off. Bonds and insurance accounts have no claim: to pay for losses is
// what they are for. Payouts that arrived since are named in paid.
func (s *State) Claims(paid ...uint64) (list []Claim, err error) {
	btc := s.Prices.at(custody.BtcAsset).Low
	if btc.IsZero() {
		return nil, errors.New("the snapshot has no Bitcoin price")
	}
	var c fixed.Calc
	more := map[AccountID]fixed.Int{} // USD · 10⁸
	adds := func(id AccountID, asset string, amount fixed.Int) {
		a, _ := s.Asset(asset)
		more[id] = c.Add(more[id], c.MulDivFloor(amount, s.Prices.at(asset).Low, c.Pow10(a.Decimals)))
	}
	for key, e := range s.Suspense.all() {
		id, asset := key[:32], key[33:]
		adds(id, asset, e.Amount)
	}
	for _, o := range s.Outflows.All() {
		if o.Reserves() && !slices.Contains(paid, o.ID) {
			adds(o.Account, o.Asset, o.Gross)
		}
	}
	claim := func(id AccountID, has, owes fixed.Int) {
		if has = c.Add(has, more[id]); owes.Less(has) {
			sats, _ := c.MulDivFloor(c.Sub(has, owes), c.Pow10(8), btc).Uint64()
			list = append(list, Claim{Account: id, Sats: sats})
		}
		delete(more, id)
	}
	for id, a := range s.Accounts.All() {
		if s.Bonds.has(id) || s.lending().Insures(id) {
			delete(more, id)
			continue
		}
		// Dust of an asset that has no price yet must not keep guardians from paying anybody.
		a.Positions = slices.DeleteFunc(slices.Clone(a.Positions), func(at Position) bool { return at.Debt.IsZero() && !s.Prices.has(at.Pool) })
		legs, code := s.lending().Legs(a, lending.AsClosed)
		if code != OK {
			return nil, fmt.Errorf("account %s cannot be valued: %s", id, code)
		}
		var has, owes fixed.Int
		for _, l := range legs {
			has, owes = c.Add(has, c.Int(l.CollValue(l.Supply))), c.Add(owes, c.Int(l.DebtValue(l.Debt)))
		}
		claim(id, has, owes)
	}
	for _, key := range s.Suspense.keys() { // of accounts that are gone
		if id := key[:32]; !more[id].IsZero() {
			claim(id, fixed.Int{}, fixed.Int{})
		}
	}
	return list, c.Err()
}

// Redeems reads a request by which an account gives up its claim for coins at a Bitcoin
// address, which guardians pay. Neither nonce nor expiry count: a claim is paid once.
func (s *State) Redeems(in Intent) (id AccountID, to string, err error) {
	r, err := s.Read(in.Text)
	switch {
	case err != nil:
		return "", "", err
	case r.Action != address.ActionRedeem || r.To.Namespace != address.NamespaceBitcoin:
		return "", "", errors.New("the request must be a Redeem request with a Bitcoin address")
	case r.Cluster != s.ClusterName():
		return "", "", fmt.Errorf("the request is for cluster %s, not for %s", r.Cluster, s.ClusterName())
	case s.mayAsk(r) != OK:
		return "", "", fmt.Errorf("%s does not control account %s", r.Signer, r.account)
	case !(&execution{s: s, verdicts: computed{}}).signedBy(r, r.Signer, in.Scheme, in.Signature, in.Extras):
		return "", "", errors.New("the signature does not match the signer and the message")
	}
	return r.account, r.To.Address, nil
}

// Unplanned is the spend that nobody planned for which all payouts halt: the transaction,
// and the coin or sequence that it took.
func (s *State) Unplanned() (txid, resource string, ok bool) {
	words := strings.Fields(strings.TrimPrefix(s.OutflowsHalt, "HALT: "))
	if len(words) != 3 || words[0] != CauseUnplanned {
		return "", "", false
	}
	return words[1], words[2], true
}

// WriteBooks writes books with the certificate that names their root, for ReadBooks.
func WriteBooks(w io.Writer, s *State, c Certificate) error {
	if err := writeFrame(w, Marshal(c)); err != nil {
		return err
	}
	return s.Encode(w)
}

// maxCertificate bounds one of MaxMembers.
const maxCertificate = 4 << 10

// ReadBooks reads and checks the books of the cluster with that genesis.
func ReadBooks(r io.Reader, genesis Hash) (s *State, c Certificate, err error) {
	b, err := readFrame(r, maxCertificate)
	if err != nil {
		return nil, c, err
	}
	if err := Unmarshal(b, &c); err != nil {
		return nil, c, fmt.Errorf("certificate of the snapshot: %w", err)
	}
	if s, err = ReadState(r); err != nil {
		return nil, c, err
	}
	return s, c, s.CheckBooks(genesis, c)
}

// ErrNoProof: the state under the certificate's root is not at hand. A state
// that was restored has it from the next root on.
var ErrNoProof = errors.New("ledger: the certified state root is not available yet")

// Prove makes the proof of an account under a certificate of this ledger's own
// chain. Errors are ErrNoProof and ErrNotThere.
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
