/** Reads escrow loans from the nodes, and ends them. Nothing here returns an address to send bitcoin to. */
import { payee } from '../address.js'
import { ask, type Coffer, derivable, listed, read } from '../client.js'
import { CofferError } from '../codes.js'
import { masterKeyOf } from '../keys/rotation.js'
import { type Prepared, prepare } from '../requests.js'
import { signerOn } from '../signer.js'
import { escrowId } from '../text.js'
import { type Contract, contractOf } from './contract.js'
import { type Kit, kitOf, readKit } from './kit.js'
import { checkReport, type Report } from './report.js'
import { type Signer, signaturesBy } from './signer.js'
import { type Coin, finish, maxInputs, permitOf, type Spend, sweep, txidOf } from './spend.js'
import { networkOf, type Terms, validTerms } from './terms.js'

/** The IDs of the escrow loans that a wallet has opened. They are verified, but the node that answers could omit one. */
export async function escrowsOf(c: Coffer, signer: string): Promise<string[]> {
  const wallet = signerOn(c.signers, signer)
  const { escrows = [] } = await listed(c, wallet, path => ask(c, path))
  return derivable(c, wallet, escrows, escrowId)
}

/** An escrow loan as one node reports it, without its address and the node's own sentences. */
export interface EscrowLoan extends Report {
  terms: Terms
  /** The cluster's master key for these terms. It comes from the pin, and not from the node. */
  masterKey: string
}

/** Reads an escrow loan. It throws unless the answer is valid, and the node's address is the one that the pinned keys give for them. */
export async function readEscrow(c: Coffer, id: string): Promise<EscrowLoan> {
  const { address, detail: _, warnings: __, local: ___, ...loan } = await read(c, '/v1/accounts/{id}/escrow', { id })
  const terms = validTerms(loan.terms)
  if (terms.account !== id || terms.cluster !== c.pin.cluster || networkOf(terms) !== (c.pin.chains.btc ?? c.assets.btc?.caip2))
    throw new CofferError('ESCROW_MISMATCH', 'a node returned the escrow of another account, cluster or network: do not use this node')
  checkReport(loan, terms)
  delete loan.repayment?.network // It is a title of the node's choice. The asset has the network.
  const masterKey = await masterKeyOf(c, terms.generation)
  if (contractOf(terms, masterKey).address !== address) throw new CofferError('ADDRESS_MISMATCH')
  return { ...loan, account: id, terms, masterKey }
}

export const contractOfLoan = (loan: EscrowLoan): Contract => contractOf(validTerms(loan.terms), loan.masterKey)

/**
 * Returns the recovery kit of a loan that has ended. It needs a valid permit, which proves that the cluster itself has these terms.
 * Until then, a node could invent the terms and so the kit's address, and the kit comes only from `verifyEscrow`.
 */
export function recoveryKit(loan: EscrowLoan): Kit {
  const coin = loan.coins.find(coin => coin.permit)
  if (!coin)
    throw new CofferError('NOT_ALLOWED', 'no coin has a permit: verify the escrow and prove that your wallet can sign for it first')
  const contract = contractOfLoan(loan)
  permitOf(contract, coin)
  return kitOf(contract)
}

export interface SweepOptions {
  /** The Bitcoin address that receives the coins. */
  to: string
  /** In sat/kvB, so 2 sat/vB is 2000. To replace a transaction that is stuck, make another with a higher rate. */
  feeRate: number
  /** Allows a rate above 1,000 sat/vB, or a fee above a tenth of the coins. Otherwise, these fail with FEE_DOUBTFUL. */
  allowHighFee?: boolean
}

/** A transaction that has yet to be signed. Show its amounts to the user first. */
export interface UnsignedSweep {
  txid: string
  /** What the recipient gets. */
  sats: number
  feeSats: number
  /** Verifies every signature, and returns the transaction in hex. Any Bitcoin node or block explorer can broadcast it. */
  sign(signer: Signer): Promise<string>
}

/** In sat/kvB. A higher rate is more likely a mistake or a node's lie than a wish. */
const highFeeRate = 1_000_000

function unsigned(spend: Spend, { feeRate, allowHighFee }: SweepOptions): UnsignedSweep {
  const { coins, feeSats } = spend
  const total = coins.reduce((sum, coin) => sum + coin.sats, 0)
  if (!allowHighFee && (feeRate > highFeeRate || feeSats > total / 10))
    throw new CofferError('FEE_DOUBTFUL', `a fee of ${feeSats} is unusually high for ${total} satoshis: lower feeRate, or set allowHighFee`)
  return { txid: txidOf(spend), sats: total - feeSats, feeSats, sign: async signer => finish(spend, await signaturesBy(signer, spend)) }
}

/** Builds the release of the coins that have a permit. The permits are verified first, which also confirms the coins' values. */
export function prepareRelease(loan: EscrowLoan, options: SweepOptions): UnsignedSweep {
  const coins = loan.coins.filter(coin => coin.permit).slice(0, maxInputs)
  if (coins.length === 0)
    throw new CofferError('NOT_ALLOWED', 'no coin has a permit: the cluster signs permits shortly after the loan has ended')
  const spend = sweep(contractOfLoan(loan), 'release', coins, options.to, options.feeRate)
  for (const coin of spend.coins) permitOf(spend.contract, coin)
  return unsigned(spend, options)
}

/** Has a node broadcast a signed release. Doing so twice is harmless. */
export async function broadcastRelease(c: Coffer, transaction: string): Promise<void> {
  await ask(c, '/v1/escrows/releases', { body: { transaction } })
}

/**
 * Builds an exit from the text of a recovery kit, without any node. Take the coins from a Bitcoin node or a block explorer. The
 * transaction is valid once the block at the exit height exists.
 */
export const prepareExit = (kit: string, options: SweepOptions & { coins: readonly Coin[] }): UnsignedSweep =>
  unsigned(sweep(readKit(kit), 'exit', options.coins, options.to, options.feeRate), options)

/**
 * Prepares the liquidation of a whole escrow loan with the signer's supply, for `submit`. The preview's `collection` has the amounts.
 * `payTo` is the Bitcoin address that receives the coins. The payment is refunded if the guardians do not sign within an hour.
 */
export async function prepareEscrowLiquidation(
  c: Coffer,
  { payTo, ...of }: { signer: string; account?: string; borrower: string; payTo: string },
): Promise<Prepared> {
  const { terms } = await readEscrow(c, of.borrower)
  const payout = { collateralPool: 'btc', autoWithdrawTo: payee(payTo, networkOf(terms)), maxFee: '0' }
  return prepare(c, { action: 'Liquidate', ...of, amount: 'max', pool: terms.asset, ...payout })
}
