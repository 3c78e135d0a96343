import { shownFactor, toDecimal } from './amount.js'
import { CofferError } from './codes.js'

/** A listed asset. */
export interface Asset {
  id: string
  symbol: string
  decimals: number
  /** Name of its chain, as in `pin.chains`. */
  chain: string
  caip2: string
  /** The token's contract, or "" for the chain's native coin. */
  token: string
  /** Whether it is valued at no more than 1 USD as collateral. */
  stable: boolean
  /** Whether it can be supplied and borrowed. */
  pool: boolean
}

type Names = Pick<Asset, 'id' | 'symbol' | 'decimals' | 'chain'>

const matches = (value: unknown, pattern: RegExp): boolean => typeof value === 'string' && pattern.test(value)

/** Whether the ledger could have listed an asset under these names. They leave no room for a sentence or an address. */
export const hasValidNames = ({ id, symbol, decimals, chain }: Names): boolean =>
  matches(id, /^[a-z0-9][a-z0-9.-]{0,31}$/) &&
  matches(symbol, /^[A-Z][A-Z0-9]{1,9}$/) &&
  matches(chain, /^[a-z][a-z0-9-]{1,23}$/) &&
  Number.isInteger(decimals) &&
  decimals >= 0 &&
  decimals <= 30

/**
 * Gives each pool the names that `assets` has for its ID. A pool that a vote has listed since `connect` keeps its own if they are
 * valid, so that positions in it stay visible, and is omitted otherwise.
 */
export function namedPools<P extends Names>(assets: Readonly<Record<string, Asset>>, pools: readonly P[]): (P & { stable: boolean })[] {
  return pools.flatMap(reported => {
    // Other objects name their asset in these fields, so a pool must not have them.
    const { pool: _, asset: __, ...pool } = reported as P & { pool?: unknown; asset?: unknown }
    const known = Object.hasOwn(assets, reported.id) ? assets[reported.id] : undefined
    if (!known && !hasValidNames(reported)) return []
    const { id, symbol, decimals, chain } = known ?? reported
    return [{ ...(pool as unknown as P), id, symbol, decimals, chain, stable: known?.stable ?? false }]
  })
}

const words = (text: string): string[] => text.split(' ')

/** Decimals of the fields that are not coin amounts: USD, WAD and RAY. */
const scales = new Map([
  ...words(
    'low high twap price priceHigh liquidationPrice collateralValue debtValue badDebtValue borrowableValue suppliedValue owedValue',
  ).map(f => [f, 8] as const),
  ...words('repaidValue soldValue coverRoomValue').map(f => [f, 8] as const),
  ...words('healthFactor healthFactorBefore healthFactorAfter').map(f => [f, 18] as const),
  ...words('utilisation supplyRate borrowRate supplyApy borrowApy clearingRate supplyIndex borrowIndex').map(f => [f, 27] as const),
])

/** Coin amounts, each with the sibling fields that may name its asset. The first one present is used. */
const coins = new Map<string, readonly string[]>([
  ...words(
    `amount gross net maxFee suggestedMaxFee cash reserved supplied borrowed deficit supplyCap borrowCap minSupply minBorrow minWithdraw minDeposit depositFee
		maxDeposit supplyHeadroom borrowHeadroom queuedAmount maxBorrow maxWithdraw fullRepay owed total mostNow minimum capacity left leaving books unattributed
		unattributedAtGas mustHold coveredByTreasury covers incoming maxRepayFromSupply suppliedChange owedChange suspenseChange`.replace(
      /\s+/g,
      ' ',
    ),
  ).map(f => [f, ['pool', 'asset', 'id']] as [string, string[]]),
  ...words('minPrice salePrice').map(f => [f, ['pool']] as [string, string[]]),
  ...words('treasuryBalance interestIncome feeIncome gasCosts losses insuranceShare').map(f => [f, ['pool']] as [string, string[]]),
  ...words('paidByVotes heldForFloat firstLossReserve payable repaidFromSupply badDebtShare').map(f => [f, ['pool']] as [string, string[]]),
  ...words('ceiling ceilingAtDue totalDue').map(f => [f, []] as [string, string[]]),
  ['fee', ['feePool', 'pool', 'asset', 'id']],
  ...words('liquidity forLiquidations unfinal custodyRoom').map(f => [f, ['pool']] as [string, string[]]),
  ['loss', ['asset']],
  ['recentInflow', ['asset']],
  ['minNet', ['pool']],
  ['cost', ['coinPool']],
  ['debt', ['debtPool', 'pool', 'asset', 'id']],
  ...words('sold penalty').map(f => [f, ['collateralPool']] as [string, string[]]),
  ...words('repaid requested fromSuspended').map(f => [f, ['debtPool']] as [string, string[]]),
  ...words('collateral missing refundMaxFee seized').map(f => [f, ['collateralPool', 'pool', 'asset']] as [string, string[]]),
])

/** Other numbers that pages show beside addresses. */
const integers = words('confirmations requiredConfirmations collateralConfirmations outflow')

/** The fields that are in satoshis where they describe an escrow or its liquidation. */
const satoshis = words('signedCollateral missing incoming balance releasable collateral feeReserve minCoin seized surplus fee')

/**
 * Converts a response's integers in base units, USD · 10⁸, WAD and RAY to decimal strings in whole coins, dollars and
 * rates, with the decimals of `assets`. `limit` and `found` are not converted, because their unit depends on the code.
 * Nor are an escrow's `terms`, because its address commits to them. It throws if an amount is not a number, because
 * pages show amounts beside addresses and put them in payment links.
 */
export function inCoins<T>(assets: Readonly<Record<string, Asset>>, answer: T): T {
  return convert(assets, answer, undefined) as T
}

/** Whether a value would be shown as anything but a whole number or "max". */
const isText = (x: unknown): boolean => (Array.isArray(x) ? x.some(isText) : typeof x === 'string' && !/^(-?\d+|max|)$/.test(x))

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
  const ofEscrow = 'feeReserve' in of || 'surplus' in of
  const lent = ofEscrow ? assets[Object(of.terms).asset] : undefined
  const inner = (own ?? lent)?.decimals ?? (typeof of.decimals === 'number' ? of.decimals : outer)
  const out: Record<string, unknown> = {}
  for (const [name, x] of Object.entries(of)) {
    if (own && (name === 'decimals' || name === 'symbol')) {
      out[name] = own[name] // The client's own value replaces the node's.
      continue
    }
    const named = name === 'found' && 'minimum' in of ? ['pool'] : coins.get(name)
    const scale = ofEscrow && satoshis.includes(name) ? 8 : (scales.get(name) ?? (named && (decimals(named) ?? inner)))
    const listsMembers = name === 'missing' && scale === undefined && Array.isArray(x)
    if ((scale !== undefined || named || integers.includes(name)) && !listsMembers && isText(x))
      throw new CofferError('INVALID_ANSWER', `a node returned text in place of the amount "${name}": use another node`)
    if (ofEscrow && name === 'terms') out[name] = x
    else out[name] = typeof x === 'string' && scale !== undefined && /^-?\d+$/.test(x) ? toDecimal(x, scale) : convert(assets, x, inner)
  }
  // The displayed factor is recomputed, so that a node cannot show another number than the one that is checked.
  if ('healthFactorShown' in of)
    out.healthFactorShown = /^\d+$/.test(String(of.healthFactor)) ? shownFactor(BigInt(String(of.healthFactor))) : null
  return out
}

/** Whether `inCoins` converts a field. */
export const scaled = (field: string): boolean => scales.has(field) || coins.has(field)
