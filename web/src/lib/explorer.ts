/** Links to block explorers. Only public networks have one. */

/**
 * The transaction pages of each network, by CAIP-2 ID. Solana's devnet is left out because `coffer testnet` gives its ID to a local chain.
 */
const explorers = new Map([
  ['bip122:000000000019d6689c085ae165831e93', 'https://mempool.space/tx/'],
  ['bip122:00000008819873e925422c1ff0f99f7c', 'https://mempool.space/signet/tx/'],
  ['bip122:12a765e31ffd4059bada1e25190f6e98', 'https://litecoinspace.org/tx/'],
  ['bip122:4966625a4b2851d9fdee139e56211a0d', 'https://litecoinspace.org/testnet/tx/'],
  ['eip155:1', 'https://etherscan.io/tx/'],
  ['eip155:11155111', 'https://sepolia.etherscan.io/tx/'],
  ['eip155:10', 'https://optimistic.etherscan.io/tx/'],
  ['eip155:11155420', 'https://sepolia-optimism.etherscan.io/tx/'],
  ['eip155:8453', 'https://basescan.org/tx/'],
  ['eip155:84532', 'https://sepolia.basescan.org/tx/'],
  ['eip155:42161', 'https://arbiscan.io/tx/'],
  ['eip155:421614', 'https://sepolia.arbiscan.io/tx/'],
  ['solana:5eykt4UsFv8P8NJdTREpY1vzqKqZKvdp', 'https://explorer.solana.com/tx/'],
])

/** On the Internet Computer, each token's ledger numbers its own transactions. ICP itself has no token ID. */
const icpLedgers = new Map([
  ['', 'https://dashboard.internetcomputer.org/transaction/'],
  ['xevnm-gaaaa-aaaar-qafnq-cai', 'https://dashboard.internetcomputer.org/ethereum/xevnm-gaaaa-aaaar-qafnq-cai/transaction/'],
])

const transactionIds: Record<string, RegExp> = {
  bip122: /^[0-9a-f]{64}$/i,
  eip155: /^0x[0-9a-f]{64}$/i,
  solana: /^[1-9A-HJ-NP-Za-km-z]{64,88}$/,
  icp: /^\d{1,20}$/,
}

/**
 * The explorer's page for a transaction. Undefined if the network has no known explorer, or if `txid` is not a transaction ID on that
 * network, such as the ID of an ether deposit. The Internet Computer also requires the asset's `token`.
 */
export function explorerUrl(chain: string, txid: string, token?: string): string | undefined {
  const page = chain === 'icp:mainnet' && token !== undefined ? icpLedgers.get(token) : explorers.get(chain)
  return page && transactionIds[chain.split(':')[0] ?? '']?.test(txid) ? page + encodeURIComponent(txid) : undefined
}

/** The explorer's page for an address that the app has derived itself. */
export function addressUrl(chain: string, address: string): string | undefined {
  const page =
    chain === 'icp:mainnet' ? 'https://dashboard.internetcomputer.org/account/' : explorers.get(chain)?.replace(/tx\/$/, 'address/')
  return page && page + encodeURIComponent(address)
}

/** The explorer's front page, which shows the newest blocks. */
export const explorerHome = (chain: string) => explorers.get(chain)?.replace(/tx\/$/, '')
