package guardian

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
)

// WalletClaim is the claim of an account that a wallet controls.
type WalletClaim struct {
	Account ledger.AccountID `json:"account"`
	Kind    string           `json:"kind"` // "account", "loan" or "unsigned loan", which sort in this order
	Sats    uint64           `json:"sats"`
}

// ClaimIndex holds the claims of a snapshot.
type ClaimIndex struct {
	owed     map[ledger.AccountID]uint64
	byWallet map[string][]WalletClaim // by account ID for an account without a wallet
	cluster  string
}

// IndexClaims reads every account of a snapshot.
func IndexClaims(books *ledger.State) (ClaimIndex, error) {
	claims, err := books.Claims()
	x := ClaimIndex{map[ledger.AccountID]uint64{}, map[string][]WalletClaim{}, books.ClusterName()}
	for _, c := range slices.DeleteFunc(claims, func(c ledger.Claim) bool { return c.Sats == 0 }) {
		kind := "account"
		if loan, ok := books.Loans.Get(c.Account); loan.IsUnsigned() {
			kind = "unsigned loan"
		} else if ok {
			kind = "loan"
		}
		x.owed[c.Account] = c.Sats
		account, _ := books.Accounts.Get(c.Account)
		if len(account.Wallets) == 0 {
			account.Wallets = []string{c.Account}
		}
		for _, wallet := range ledger.Controllers(account) {
			x.byWallet[wallet] = append(x.byWallet[wallet], WalletClaim{c.Account, kind, c.Sats})
		}
	}
	for _, list := range x.byWallet {
		slices.SortStableFunc(list, func(a, b WalletClaim) int { return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(b.Sats, a.Sats)) })
	}
	return x, err
}

// Of returns a wallet's claims by kind, and the largest of each kind first. Unsigned loans come last,
// because anybody can open them with the wallet as the return address.
func (x ClaimIndex) Of(wallet address.CAIP10) []WalletClaim {
	if pruned := x.byWallet[fmt.Sprintf("%x", address.AccountID(x.cluster, wallet))]; pruned != nil {
		return slices.Concat(pruned, x.byWallet[wallet.String()])
	}
	return x.byWallet[wallet.String()]
}

// owed is Claims, from the index if g is the view of a desk.
func (g *Guardian) owed() (map[ledger.AccountID]uint64, error) {
	if g.desk.index == nil {
		return g.Claims()
	}
	x, err := g.desk.index()
	return x.owed, err
}

// claimsPerPage bounds an answer, however many loans name a wallet.
const claimsPerPage = 20

// claimList is the answer of GET /claims.
type claimList struct {
	Chains []string      `json:"chains"` // CAIP-2; a plain address belongs to the first that fits
	Claims []WalletClaim `json:"claims,omitempty"`
	More   int           `json:"more"` // how many claims follow
	wallet address.CAIP10
}

// listClaims returns one page of the claims of a wallet as a user typed it, or only the chains if wallet is "".
func (g *Guardian) listClaims(wallet string, skip int) (list claimList, err error) {
	if g.books == nil {
		return list, errors.New("this guardian has no snapshot of the ledger yet")
	}
	chains := typed.WalletChains(g.books.Wallets)
	var further []string
	for _, c := range g.books.Chains {
		if chains = append(chains, typed.Listed{Name: c.Name, CAIP2: c.CAIP2}); address.IsFurtherNetwork(c.Name) {
			further = append(further, c.CAIP2)
		} else {
			list.Chains = append(list.Chains, c.CAIP2)
		}
	}
	if list.Chains = slices.Concat(list.Chains, g.books.Wallets, further); wallet == "" {
		return list, nil
	}
	by, err := typed.ReadSigner(wallet, chains...)
	if err != nil {
		return list, fmt.Errorf("wallet: %w", err)
	}
	x, err := g.desk.index()
	rest := x.Of(by)
	rest = rest[min(max(skip, 0), len(rest)):]
	n := min(len(rest), claimsPerPage)
	list.wallet, list.Claims, list.More = by, rest[:n], len(rest)-n
	return list, err
}
