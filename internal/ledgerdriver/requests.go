package ledgerdriver

import (
	"encoding/hex"

	"github.com/decred/dcrd/dcrec/secp256k1/v4"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// Wallet signs requests with EIP-191 or BIP-322.
type Wallet struct {
	Key    *secp256k1.PrivateKey
	ID     address.CAIP10
	Scheme string
}

// BitcoinWallet returns the i-th wallet, with a P2WPKH address on regtest.
func (s Seeds) BitcoinWallet(i int) Wallet {
	k := s.Secp256k1("wallet", i)
	a := must(address.P2WPKH("regtest", k.PubKey().SerializeCompressed()))
	return Wallet{k, must(address.ParseCAIP10(BitcoinCAIP2 + ":" + a)), address.SchemeBIP322}
}

// Sign returns the signed request with a text.
func (w Wallet) Sign(text string) *ledger.Intent {
	in := &ledger.Intent{Scheme: w.Scheme, Text: text}
	if w.Scheme == address.SchemeEIP191 {
		in.Signature = address.SignEIP191(w.Key, []byte(text))
	} else {
		in.Signature = must(address.SignBIP322Simple(w.Key, "regtest", w.ID.Address, []byte(text)))
	}
	return in
}

// CompleteRequest sets the signer, cluster, next nonce and expiry of a request that names its account.
func CompleteRequest(s *ledger.State, cmd *address.Command, signer address.CAIP10, validSeconds uint64) {
	account, _ := s.Accounts.Get(hex.EncodeToString(cmd.Account[:]))
	cmd.Signer, cmd.Cluster, cmd.Nonce, cmd.Expires = signer, s.ClusterName(), account.Nonce, int64(s.Time()+validSeconds)
}
