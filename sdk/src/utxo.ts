/** The UTXO chains. They share the CAIP-2 namespace bip122, so only the reference tells them apart. A test compares this table with the ledger's. */

interface Network {
  /** The prefix of its SegWit addresses. */
  hrp: string
  /** The characters with which its Base58 addresses begin. */
  base58: string
  /** Set if a deposit counts only when it is final: the fewest confirmations that a cluster may require for that. */
  minFinal?: number
}

export interface UtxoChain {
  /** The chain's name in a pin and in derivation paths, and the ID of its coin. */
  name: string
  title: string
  symbol: string
  /** The scheme of its payment links (BIP-21). */
  linkScheme: string
  blockSeconds: number
  /** The roles of its vaults. */
  vaults: string[]
  /** Whether its wallets can sign requests. */
  canSign: boolean
  /** By CAIP-2 reference. */
  networks: Record<string, Network>
}

export const utxoChains: readonly UtxoChain[] = [
  {
    name: 'btc',
    title: 'Bitcoin',
    symbol: 'BTC',
    linkScheme: 'bitcoin',
    blockSeconds: 600,
    vaults: ['minter', 'pool'],
    canSign: true,
    networks: {
      '000000000019d6689c085ae165831e93': { hrp: 'bc', base58: '13' },
      '000000000933ea01ad0ee984209779ba': { hrp: 'tb', base58: 'mn2' }, // testnet3
      '00000000da84f2bafbbc53dee25a72ae': { hrp: 'tb', base58: 'mn2' }, // testnet4
      '00000008819873e925422c1ff0f99f7c': { hrp: 'tb', base58: 'mn2' }, // signet
      '0f9188f13cb7b2c71f2a335e3a4fc328': { hrp: 'bcrt', base58: 'mn2' },
    },
  },
  {
    name: 'ltc',
    title: 'Litecoin',
    symbol: 'LTC',
    linkScheme: 'litecoin',
    blockSeconds: 150,
    vaults: ['minter'],
    canSign: false,
    networks: {
      '12a765e31ffd4059bada1e25190f6e98': { hrp: 'ltc', base58: 'LM', minFinal: 24 },
      '4966625a4b2851d9fdee139e56211a0d': { hrp: 'tltc', base58: 'mnQ', minFinal: 6 },
      '530827f38f93b43ed12af0b3ad25a288': { hrp: 'rltc', base58: 'mnQ', minFinal: 6 },
    },
  },
]

/** The UTXO chain with this name. */
export const utxoNamed = (name: string): UtxoChain | undefined => utxoChains.find(chain => chain.name === name)

/** The UTXO chain and network of a CAIP-2 or CAIP-10 ID. */
export function utxoOf(id: string): (UtxoChain & Network) | undefined {
  const [namespace, reference = ''] = id.split(':')
  const chain = utxoChains.find(chain => namespace === 'bip122' && Object.hasOwn(chain.networks, reference))
  return chain && { ...chain, ...chain.networks[reference]! }
}

/** Whether a CAIP-2 or CAIP-10 ID is on one of Bitcoin's networks. */
export const isBitcoin = (id: string): boolean => utxoOf(id)?.name === 'btc'

/** Whether wallets on the chain of a CAIP-2 or CAIP-10 ID can sign requests. */
export const canSign = (id: string): boolean => utxoOf(id)?.canSign !== false

/** Whether a text is the prefix of SegWit addresses on any network. */
export const isHrp = (text: string): boolean =>
  utxoChains.some(chain => Object.values(chain.networks).some(({ hrp }) => hrp === text.toLowerCase()))

/** Whether an address is in Litecoin's extension block MWEB, which the cluster cannot pay. */
export const isMweb = (address: string): boolean => /^(ltc|t)mweb1/i.test(address)

/** The UTXO chains whose addresses have this form. Test networks share some forms. The checksum is left to the nodes. */
export function chainsOfAddress(address: string): UtxoChain[] {
  const prefix = /^([a-z]+)1\w{8,87}$/.exec(address.toLowerCase())?.[1]
  const fits = ({ hrp, base58 }: Network): boolean => hrp === prefix || (/^\w{26,35}$/.test(address) && base58.includes(address[0]!))
  return utxoChains.filter(chain => Object.values(chain.networks).some(fits))
}
