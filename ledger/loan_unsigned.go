package ledger

import (
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// From protocol version 5 on, anybody can open a simple loan without a signature. The account's ID is
// the hash of the terms, so the borrower accepts them by sending the collateral to its address.
//
// The borrower may be unable to sign, so the loan always has the automatic return (loan_return.go), which
// also refunds it if it is not granted. After its expiry, the text restores a loan that does not
// exist, but only for that refund. A holder of the text therefore cannot choose the time of a borrow.

// UnsignedTerms has the lines of an unsigned loan's text that the other fields of Loan lack.
type UnsignedTerms struct {
	Salt          [16]byte `cbor:"1,keyasint"`
	Expires       int64    `cbor:"2,keyasint"`           // Unix seconds
	OverpaymentTo string   `cbor:"3,keyasint,omitempty"` // CAIP-10

	Restored bool `cbor:"4,keyasint,omitempty"` // it was opened only for a refund, so its Until only orders the pruning
}

// returnWalletPrefix marks the return address among the wallets of an unsigned loan. Anybody can name any
// return address. The mark is part of the account's row, so that no account proof shows it as a link.
const returnWalletPrefix = "return/"

// IsUnsigned reports whether the loan was opened without a signature.
func (l Loan) IsUnsigned() bool { return strings.HasPrefix(l.Signer, returnWalletPrefix) }

// Controllers returns the CAIP-10 addresses that may sign for an account, in the order of its wallets.
// They include the return address of an unsigned loan, which has never agreed to control it.
func Controllers(a Account) []string {
	list := slices.Clone(a.Wallets)
	for i, wallet := range list {
		list[i] = strings.TrimPrefix(wallet, returnWalletPrefix)
	}
	return list
}

// firstWallet returns the wallet of the account that a request opens.
func (s *State) firstWallet(r Request) string {
	if !r.Unsigned {
		return r.Signer.String()
	}
	chain := r.RefundTo.Chain()
	if r.RefundTo.Namespace == address.NamespaceEthereum { // On every EVM network, wallets sign with their Ethereum address.
		ethereum, _ := s.Chain(Ethereum)
		chains := slices.Concat([]string{ethereum.CAIP2}, s.Wallets, []string{chain})
		chain = chains[slices.IndexFunc(chains, func(id string) bool { return strings.HasPrefix(id, address.NamespaceEthereum+":") })]
	}
	return returnWalletPrefix + chain + ":" + r.RefundTo.Address
}

func (r Request) unsignedTerms() UnsignedTerms {
	if !r.Unsigned {
		return UnsignedTerms{}
	}
	t := UnsignedTerms{Salt: r.Salt, Expires: r.Expires}
	if r.OverpaymentTo != (address.CAIP10{}) {
		t.OverpaymentTo = r.OverpaymentTo.String()
	}
	return t
}

// hasSignature reports whether any field of a signature is set.
func hasSignature(in *Intent) bool {
	x := in.Extras
	return in.Scheme != "" || in.Signature != "" || x.ApplicationDomain != "" || x.Format != nil || len(x.PublicKeyDER) > 0
}

// restores reports whether the request is an unsigned loan that can only be refunded. That includes an
// expiry more than a day ahead, with which a node that lied about the time could otherwise lock the collateral,
// and an account that has received coins since it was pruned.
func (s *State) restores(r Request) bool {
	now := int64(s.Time())
	return r.Unsigned && (r.Expires < now || r.Expires > now+core.DayMillis/1000 || s.Accounts.has(r.account))
}

// Receipt returns the text that opened an unsigned loan, or "" for any other account.
func (s *State) Receipt(id AccountID) string {
	l := s.Loans.at(id)
	if !l.IsUnsigned() {
		return ""
	}
	g := s.Grammar()
	overpaymentTo, _ := address.SplitCAIP10(l.Unsigned.OverpaymentTo) // It is zero if there is none.
	return g.Render(&address.Command{
		Action: address.ActionOpenLoan, Unsigned: true, Salt: l.Unsigned.Salt, Expires: l.Unsigned.Expires,
		Collateral: g.Amount(l.CollateralPool, l.Collateral.String()), CollateralPool: l.CollateralPool,
		Amount: g.Amount(l.Pool, l.Amount.String()), Pool: l.Pool, MaxFee: g.Amount(l.Pool, l.MaxFee.String()),
		To: must(address.SplitCAIP10(l.To)), RefundTo: must(address.SplitCAIP10(l.RefundTo)), OverpaymentTo: overpaymentTo,
		Account: must(core.HexBytes16(id)), Cluster: s.ClusterName(),
	})
}
