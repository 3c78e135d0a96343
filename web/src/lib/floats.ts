/** The operators' floats, as the status page lists them. */
import { type Asset, toDecimal } from 'coffer-sdk'
import type { Schemas } from './types.ts'

export interface Float {
  asset: Asset
  /** The vault's role, such as hot or gas. */
  role: string
  /** In whole coins, as is `target`. */
  balance: string
  /** Undefined if the node does not report it. */
  target: string | undefined
  state: 'funded' | 'low' | 'empty' | 'not funded yet'
}

/** A float is low below this fraction of its target, where the FloatLow alert fires too. */
const lowFraction = 0.25

export function floats(status: Pick<Schemas['Status'], 'chains' | 'needs'>, assets: Asset[]): Float[] {
  return status.chains.flatMap(chain => {
    const asset = assets.find(a => a.chain === chain.name && !a.token)
    if (!asset) return []
    const awaited = (chain.vaults ?? []).filter(v => status.needs?.some(n => n.kind === 'float' && n.address === v.address))
    const unfunded = [...Object.keys(chain.needsFloat ?? {}), ...awaited.map(v => v.role)]
    return [...new Set([...Object.keys(chain.gasFloats ?? {}), ...unfunded])].sort().map((role): Float => {
      const units = chain.gasFloats?.[role]
      const balance = toDecimal(units ?? '0', asset.decimals)
      const configured = chain.floatTargets?.[role]
      const target = configured && toDecimal(configured, asset.decimals)
      const float = { asset, role, balance, target }
      if (units === undefined) return { ...float, state: 'not funded yet' }
      if (Number(balance) === 0) return { ...float, state: 'empty' }
      return { ...float, state: Number(balance) < Number(target ?? 0) * lowFraction ? 'low' : 'funded' }
    })
  })
}
