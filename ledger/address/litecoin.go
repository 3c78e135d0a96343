package address

// Litecoin's networks, by the names that ScriptOf takes.
const (
	Litecoin        = "litecoin"
	LitecoinTestnet = "litecoin-testnet"
	LitecoinRegtest = "litecoin-regtest"
)

// litecoinDust is the smallest P2PKH output that Litecoin's nodes relay, and so suffices for every script.
const litecoinDust = 5_460

// Litecoin has one vault. Its wallets sign messages under a prefix of their own, which no scheme accepts.
//
// Deposits wait for finality, which replaces all code for the extension block MWEB: an output that leaves MWEB can be
// spent only after 6 blocks, and gets another outpoint if it is mined again. The 24 blocks on the main network also
// cover the reorganization of 13 blocks in April 2026.
var litecoin = utxoChain(Chain{
	Name: ChainLTC, Rules: 5, Vaults: []string{RoleMinter}, Least: litecoinDust, NoSigners: true,
	UTXO: &UTXO{
		Title: "Litecoin", LinkScheme: "litecoin", MaxSupply: 84_000_000 * 100_000_000, BlockSeconds: 150,
		CreditsAtFinal: true, NoReplacement: true, MinFinal: 6, MinFinalMain: 24, networks: litecoinNetworks[:],
	},

	FeeBounds: FeeBounds{MinRate: [2]uint64{10_000, 200_000}, MaxRate: [2]uint64{200_000, 8_000_000}},
})

// Litecoin's nodes also accept Bitcoin's prefixes for P2SH. Those are left out, because such an address, which
// begins with 3 on the main network, is more likely to be a Bitcoin address.
var litecoinNetworks = [...]bitcoinNetwork{
	{Litecoin, "12a765e31ffd4059bada1e25190f6e98", "ltc", 48, 50, "ltc1"},
	{LitecoinTestnet, "4966625a4b2851d9fdee139e56211a0d", "tltc", 111, 58, "tltc1"},
	{LitecoinRegtest, "530827f38f93b43ed12af0b3ad25a288", "rltc", 111, 58, "rltc1"},
}
