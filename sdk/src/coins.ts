import { shownFactor, toDecimal } from './amount.js'

/** An asset as the genesis names it. */
export interface Asset {
  id: string
  symbol: string
  decimals: number
  /** Name of its chain, as in `pin.chains`. */
  chain: string
  caip2: string
  /** Contract of the token; "": the chain's own coin. */
  token: string
  /** As collateral worth 1 USD at most. */
  stable: boolean
  /** Whether it can be supplied and borrowed. */
  pool: boolean
}

const words = (text: string): string[] => text.split(' ')

/** Decimals of fields that are no coins: USD, WAD and RAY. */
const scales = new Map([
  ...words(
    'low high twap price priceHigh liquidationPrice collateralValue debtValue badDebtValue borrowableValue suppliedValue owedValue',
  ).map(f => [f, 8] as const),
  ...words('repaidValue soldValue coverRoomValue').map(f => [f, 8] as const),
  ...words('healthFactor healthFactorBefore healthFactorAfter').map(f => [f, 18] as const),
  ...words('utilisation supplyRate borrowRate supplyApy borrowApy clearingRate supplyIndex borrowIndex').map(f => [f, 27] as const),
])

/** Coins, by the fields of the same object that name their asset: the first that is there. */
const coins = new Map<string, readonly string[]>([
  ...words(
    `amount gross fee net maxFee suggestedMaxFee cash reserved supplied borrowed deficit supplyCap borrowCap minSupply minBorrow minWithdraw minDeposit depositFee
		maxDeposit supplyHeadroom borrowHeadroom queuedAmount maxBorrow maxWithdraw fullRepay owed debt mostNow minimum capacity left leaving books unattributed
		unattributedAtGas coveredByTreasury covers incoming maxRepayFromSupply suppliedChange owedChange suspenseChange`.replace(/\s+/g, ' '),
  ).map(f => [f, ['pool', 'asset', 'id']] as [string, string[]]),
  ...words('minPrice salePrice').map(f => [f, ['pool']] as [string, string[]]),
  ...words('treasuryBalance interestIncome feeIncome gasCosts losses insuranceShare').map(f => [f, ['pool']] as [string, string[]]),
  ...words('paidByVotes heldForFloat firstLossReserve payable repaidFromSupply badDebtShare').map(f => [f, ['pool']] as [string, string[]]),
  ['minNet', ['pool']],
  ['cost', ['coinPool']],
  ['sold', ['collateralPool']],
  ...words('repaid requested').map(f => [f, ['debtPool']] as [string, string[]]),
  ...words('collateral missing refundMaxFee seized').map(f => [f, ['collateralPool', 'pool', 'asset']] as [string, string[]]),
])

/**
 * The answer of a node with whole coins, dollars and rates as decimal text, where it has integers in base units, USD · 10⁸, WAD
 * and RAY. Decimals are those of the genesis. `limit` and `found` stay: what they count depends on the code.
 */
export function inCoins<T>(assets: Readonly<Record<string, Asset>>, answer: T): T {
  return convert(assets, answer, undefined) as T
}

function convert(assets: Readonly<Record<string, Asset>>, v: unknown, outer: number | undefined): unknown {
  if (Array.isArray(v)) return v.map(x => convert(assets, x, outer))
  if (typeof v !== 'object' || v === null) return v
  const of = v as Record<string, unknown>
  const asset = (names: readonly string[]): Asset | undefined => {
    const id = names.map(name => of[name]).find(x => typeof x === 'string' && Object.hasOwn(assets, x))
    return id === undefined ? undefined : assets[id as string]
  }
  const decimals = (names: readonly string[]): number | undefined => asset(names)?.decimals
  const own = asset(['pool', 'asset', 'id'])
  const inner = own?.decimals ?? (typeof of.decimals === 'number' ? of.decimals : outer)
  const out: Record<string, unknown> = {}
  for (const [name, x] of Object.entries(of)) {
    if (own && (name === 'decimals' || name === 'symbol')) {
      out[name] = own[name] // the genesis says it, and a node is not asked
      continue
    }
    const named = name === 'found' && 'minimum' in of ? ['pool'] : coins.get(name)
    const scale = scales.get(name) ?? (named && (decimals(named) ?? inner))
    out[name] = typeof x === 'string' && scale !== undefined && /^-?\d+$/.test(x) ? toDecimal(x, scale) : convert(assets, x, inner)
  }
  // Whoever judges a node by the number must not show another one.
  if ('healthFactorShown' in of && /^\d+$/.test(String(of.healthFactor)))
    out.healthFactorShown = shownFactor(BigInt(String(of.healthFactor)))
  return out
}

/** Whether a field of answers is written anew. */
export const scaled = (field: string): boolean => scales.has(field) || coins.has(field)
