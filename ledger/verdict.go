package ledger

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
)

// Verdicts says whether a signature is good. It must answer what Verify would:
// it may have asked before, never anybody else.
//
// Why data and not a cache in here: the ledger has no goroutines and no clock,
// and a state that held verdicts would have to agree on them.
type Verdicts interface {
	Verdict(SignatureCheck) bool
}

// computed has asked nobody before.
type computed struct{}

func (computed) Verdict(c SignatureCheck) bool { return c.Verify() }

// SignatureChecks lists the signatures that applying the command may have to
// judge, for whoever judges them early. A command that is none has none. What s
// is missing costs time only: Execute judges whatever it is not told.
func (s *State) SignatureChecks(d *Decoded) []SignatureCheck {
	switch a := d.Attestation; {
	case d.Err != nil:
	case d.request != nil:
		return s.intentChecks(*d.request, d.Intent)
	case a != nil && a.Cluster == s.Cluster && committeeOf(s).MayAttest(a.Member, a.Kind):
		return []SignatureCheck{a.SignatureCheck()}
	}
	return nil
}

// intentChecks lists the signatures of a request: its Signer's, and that of the
// wallet to be linked. Nil for a text that is no request to this cluster and for
// schemes that the ledger does not take.
func (s *State) intentChecks(r Request, in *Intent) []SignatureCheck {
	if r.Command == nil || r.Cluster != s.ClusterName() {
		return nil
	}
	var checks []SignatureCheck
	if c, ok := s.walletCheck(r, r.Signer, in.Scheme, in.Signature, in.Extras); ok {
		checks = append(checks, c)
	}
	if in.Co != nil && r.Action == address.ActionLinkWallet {
		if c, ok := s.walletCheck(r, r.NewWallet, in.Co.Scheme, in.Co.Signature, in.Co.Extras); ok {
			checks = append(checks, c)
		}
	}
	return checks
}

// walletCheck is a wallet's signature over a request; false where the wallet
// cannot sign it under this scheme.
func (s *State) walletCheck(r Request, by address.CAIP10, scheme, signature string, x address.Extras) (SignatureCheck, bool) {
	if !s.TakesScheme(scheme, by.Namespace) {
		return SignatureCheck{}, false
	}
	message, ok := r.Message(scheme, by)
	c := SignatureCheck{
		Scheme: scheme, Network: by.Network(), Address: by.Address, Message: message, Signature: signature, Extras: x,
	}
	if scheme == address.SchemeICDelegation {
		c.RootKey, c.Expires = s.rootKey(by.Chain()), r.Expires
		ok = ok && c.RootKey != ""
	}
	return c, ok
}

// TakesScheme reports whether a wallet of the CAIP-2 namespace may sign requests
// under the scheme. eip712 is off unless the parameters say otherwise (spec:
// requests §2). ic-delegation needs protocol version 4 and a network whose root key is known.
func (s *State) TakesScheme(scheme, namespace string) bool {
	if scheme == address.SchemeICDelegation && (!s.Has(ICDelegation) || !s.knowsRootKey()) {
		return false
	}
	return address.SchemeFits(scheme, namespace) && (scheme != address.SchemeEIP712 || s.Params.EIP712)
}

// rootKey is the key that certifies canister signatures on a network, or "" if it is unknown. No
// listing can replace the main network's key.
func (s *State) rootKey(caip2 string) string {
	if caip2 == address.ICPMainnet {
		return address.ICPMainnetRootKey
	}
	for _, c := range s.Chains {
		if c.CAIP2 == caip2 {
			return c.RootKey
		}
	}
	return ""
}

// knowsRootKey reports whether the wallets of some network with a known root key may sign.
func (s *State) knowsRootKey() bool {
	return slices.Contains(s.Wallets, address.ICPMainnet) ||
		slices.ContainsFunc(s.Chains, func(c ChainParam) bool { return s.rootKey(c.CAIP2) != "" })
}

// signedBy reports whether a wallet signed the request.
func (x *execution) signedBy(r Request, by address.CAIP10, scheme, signature string, e address.Extras) bool {
	c, ok := x.s.walletCheck(r, by, scheme, signature, e)
	return ok && x.verdicts.Verdict(c)
}
