package client

// WalletAccounts lists the accounts that belong to one wallet.
type WalletAccounts struct {
	Meta
	Wallet   string   `json:"wallet" doc:"The wallet's address, in CAIP-10 form."`
	Accounts []string `json:"accounts" doc:"The IDs of the accounts that the wallet controls: the one that it is linked to, and the one that it opened."`
	Loans    []string `json:"loans" doc:"The account IDs of the simple loans that the wallet signed, in the order of their nonces. The search ends after 1,024 consecutive unused nonces, or at nonce 8,192."`
}
