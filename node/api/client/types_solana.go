package client

// SolanaBlockhash is what a wallet needs in order to build a Solana transaction.
type SolanaBlockhash struct {
	Meta
	Blockhash string `json:"blockhash" doc:"The newest confirmed blockhash of this node's Solana endpoint, in Base58."`
}

// SolanaBalances are the balances of a Solana address on the chain.
type SolanaBalances struct {
	Meta
	Balances []SolanaBalance `json:"balances" doc:"One entry for each listed Solana asset, ordered by asset ID."`
}

// SolanaBalance is the balance of one asset.
type SolanaBalance struct {
	Asset  string `json:"asset" doc:"The asset's ID."`
	Amount string `json:"amount" doc:"The finalized balance, in base units. Tokens are counted only in the associated token account."`
}
