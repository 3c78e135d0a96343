/** What users must know about a network before they send coins on it. */
import type { Asset } from 'coffer-sdk'
import { isEvm } from 'coffer-sdk/networks.ts'
import type { Schemas } from './types.ts'
import { chainName, listing } from './words.ts'

/** What becomes of other coins at an asset's deposit address. `returns` says whether the cluster returns unlisted tokens there. */
export function mistakes(asset: Asset, all: Asset[], returns: boolean): string {
  if (asset.chain === 'ltc')
    return 'Inscriptions and LTC-20 tokens are spent as plain litecoin and lost. Do not use Lightning or wrapped litecoin.'
  if (asset.chain === 'btc')
    return 'Inscriptions, runes and BRC-20 tokens are spent as plain bitcoin and lost. Do not use Lightning or wrapped bitcoin.'
  if (!isEvm(asset.caip2)) return 'Unlisted tokens are not credited and cannot be returned. No memo is needed.'
  const others = [...new Set(all.filter(a => isEvm(a.caip2) && a.chain !== asset.chain).map(a => chainName(a.chain)))]
  return [
    others.length > 0 &&
      `A listed asset that you send on ${new Intl.ListFormat('en-US', { type: 'disjunction' }).format(others)} is an ordinary deposit, ` +
        'but it counts for that network’s pool and not for this one.',
    'Coins on any other EVM network wait until a vote lists that network, which may never happen.',
    'Even then, listed tokens that arrived before Coffer began to follow it are not credited.',
    returns
      ? 'Unlisted tokens are not credited, but you can have them returned for a fee on the account page.'
      : 'Unlisted tokens are not credited and cannot be returned at present.',
  ]
    .filter(Boolean)
    .join(' ')
}

/** The networks that a node reports as stalled. Their names come from the listed assets, and not from that node. */
export const stalled = (chains: Schemas['Chain'][]): string[] =>
  [...new Set(listing.assets.map(a => a.chain))].filter(name => chains.some(chain => chain.stalled && chain.name === name))

/** What an outage of a network means for its users. */
export const outage = (chain: string) =>
  `${chainName(chain)} has an outage. Deposits and repayments sent there may not count until it ends, and payouts there wait. ` +
  'Interest still accrues. Liquidations of loans that depend on it are delayed for at most a day, and only while their collateral ' +
  'covers the debt with a margin. You can still repay from your supply, or add collateral on another network.'
