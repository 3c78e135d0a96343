import { payee } from './address.js'
import { toDecimal, toUnits } from './amount.js'
import type { components } from './api.js'
import { accountOf, ask, askAll, type Coffer, fetchOnce, findAccount, found, listed, maxLoanNonce, pause, read, vouch } from './client.js'
import { type Code, CofferError, wordsOf } from './codes.js'
import { inCoins } from './coins.js'
import { expiryOf } from './expiry.js'
import { maxFeeOnTop } from './fee.js'
import { propertiesOf } from './lines.js'
import { linkWarning, noFixedAmount, readLink } from './link.js'
import { resolveMax } from './most.js'
import { isEvm } from './networks.js'
import { type Signed, signerOn, withScheme } from './signer.js'
import { type Action, type Command, escrowId, type Fields, type Grammar, loanId, render, textId } from './text.js'
import type { Turn } from './turns.js'

type Schemas = components['schemas']

type Loose<F> = Omit<F, 'maxFee'> & ('maxFee' extends keyof F ? { maxFee?: string } : object)

/**
 * A request to prepare: an action and the fields of its message. Amounts are decimal strings in whole coins, and 'max'
 * is the most that is possible now. Recipients may be plain addresses on the payout's chain. Without `maxFee`, the
 * node's suggestion is used unless it exceeds 5% of the amount.
 */
export type Ask = { [A in Action]: { action: A } & Loose<Fields[A]> }[Action] & {
  /** The signer, as a plain address or a CAIP-10 ID. */
  signer: string
  /** Default: the one that `findAccount` returns for the signer. */
  account?: string
  /** Another program's request that precedes this one and is still pending. The SDK tracks its own requests. */
  after?: Prepared
  /**
   * For Borrow, Withdraw, Open loan and Open escrow: adds the maximum fee to the amount, so that the recipient gets at least `amount`.
   * They also get the part of the maximum fee that is not needed. A payment link with an amount implies this.
   */
  feeOnTop?: boolean
  /**
   * The signer is a device, a terminal or a multisig, so the message stays valid for as long as the ledger allows instead of five
   * minutes. Show `command.expires` to the user. Default: true for a P2WSH address.
   */
  externalSigner?: boolean
}

export interface Prepared {
  /** The exact message to sign. */
  text: string
  /** The request's ID, which is the SHA-256 of the message. */
  id: string
  command: Command
  /** What the request would do now. Sign only if the code is OK. */
  preview: Schemas['Preview']
  /** The SDK's own warning about a recipient. Show it before the user signs. */
  warning?: string
}

export type { Signed }

/**
 * Builds a request's message and gets a preview from a node. Requests prepared before the first is submitted get
 * consecutive nonces, and are executed in that order. A message that is never signed delays later ones for some
 * seconds. To free its nonce at once, abort the signal that you prepared it with. A rejected preview frees it too.
 */
export async function prepare(c: Coffer, asked: Ask, options: { signal?: AbortSignal } = {}): Promise<Prepared> {
  if (!asked.signer) await checkNames(asked) // Otherwise `compose` checks, so that requests keep their order.
  const signer = signerOn(c.signers, asked.signer)
  const { turn, ...made } = await c.link.turns.inLine(signer, () => compose(c, asked, signer, options.signal))
  try {
    return await preview(c, made, options)
  } catch (e) {
    c.link.turns.end(turn)
    throw e
  }
}

/** Rejects a misspelled request. The code for that is loaded only if a name is unknown. */
export async function checkNames(asked: { action: Action }): Promise<void> {
  if (Object.keys(asked).some(name => !propertiesOf(asked.action).includes(name))) (await import('./spelling.js')).checkSpelling(asked)
}

/** Whether an action opens a loan with an account of its own. */
const opensLoan = (action: Action): boolean => action === 'Open loan' || action === 'Open escrow'

async function compose(c: Coffer, asked: Ask, signer: string, signal?: AbortSignal): Promise<Omit<Prepared, 'preview'> & { turn: Turn }> {
  const { after, account: named, externalSigner, ...rest } = asked
  await checkNames(asked)
  await settle(c, signer, asked.action, signal)
  const opens = asked.action === 'Open account' || opensLoan(asked.action)
  const owner = named ?? (opens ? accountOf(c, signer) : await findAccount(c, signer, signal))
  const { seen } = c.link
  const [fields, cluster, wallet] = await Promise.all([
    completed(c, rest as unknown as Record<string, unknown>, owner, signal),
    ask<Schemas['Cluster']>(c, `/v1/cluster?minIndex=${c.link.seen}`, { signal }),
    opensLoan(asked.action) ? listed(c, signer, path => ask(c, path, { signal })) : undefined,
  ])
  const now = Date.parse(cluster.ledgerTime)
  const expires = expiryOf(cluster, signer, externalSigner)
  // A request that was applied meanwhile may have opened another.
  const loans = seen === c.link.seen ? wallet?.loans?.concat(wallet.escrows ?? []) : undefined
  const hold = { until: Date.now() + Number(expires) - now, ...(signal && { signal }) }
  const turn = await turnOf(c, asked.action, signer, { id: owner, loans }, after, hold)
  try {
    const { account, nonce } = turn
    const command = { ...fields, signer, cluster: c.pin.cluster, expires, account, nonce } as Command
    const text = render(c.grammar, command)
    turn.text = textId(text)
    const warning = payeeWarning(c, rest)
    return { text, id: turn.text, command, turn, ...(warning && { warning }) }
  } catch (e) {
    c.link.turns.end(turn)
    throw e
  }
}

/** Gets a new preview of the same message. */
export async function preview(c: Coffer, p: Omit<Prepared, 'preview'>, options: { signal?: AbortSignal } = {}): Promise<Prepared> {
  const now = await ask<Schemas['Preview']>(c, '/v1/requests/preview', {
    body: { text: p.text },
    signal: options.signal,
    convert: answer => inCoins(c.assets, answer),
  })
  const turn = c.link.turns.of(p.id)
  if (turn && !turn.sent && now.code !== 'OK') c.link.turns.end(turn)
  return { ...p, preview: now }
}

export { lifetime } from './expiry.js'

/** Returns a function that quotes payouts of a pool. */
function feeQuotes(c: Coffer, pool: string, signal?: AbortSignal) {
  const { symbol } = poolOf(c, pool)
  return async (to?: string, amount?: bigint): Promise<Schemas['FeeQuote']> => {
    const query = new URLSearchParams({ ...(to && { to }), ...(amount ? { amount: String(amount) } : {}) })
    const { payoutFee } = await ask<Schemas['PoolDetail']>(c, `/v1/pools/${pool}?${query}`, { signal })
    const { unknown } = payoutFee
    if (!unknown) return payoutFee
    throw new CofferError(unknown as Code, `the fee for a ${symbol} payout cannot be estimated now: ${wordsOf(unknown)}`, { pool })
  }
}

/** The fields of a request that can name a recipient, each with the pool that pays it. */
const payees = (asked: Record<string, unknown>): [string, unknown][] =>
  Object.entries({
    to: asked.pool,
    refundTo: asked.action === 'Open escrow' ? 'btc' : asked.collateralPool,
    overpaymentTo: asked.pool,
    autoWithdrawTo: asked.collateralPool,
  })

/** The first warning about the recipients of a request, as the user entered them. */
export const payeeWarning = (c: Coffer, asked: Record<string, unknown>): string | undefined =>
  payees(asked)
    .map(([field, pool]) => linkWarning(String(asked[field]), c.assets[String(pool)]))
    .find(Boolean)

/** Completes a request's fields: it normalizes addresses, and adds a maximum fee if none was given. */
export async function completed(
  c: Coffer,
  asked: Record<string, unknown>,
  owner: string,
  signal?: AbortSignal,
): Promise<Record<string, unknown>> {
  const { feeOnTop, ...out } = asked
  const action = asked.action as Action
  const hasAmount = ['Borrow', 'Withdraw'].includes(action) || opensLoan(action)
  let onTop = feeOnTop === true
  const chainOf = (pool: unknown): string | undefined => (typeof pool === 'string' ? poolOf(c, pool).chain : undefined)
  for (const field of ['newWallet', 'wallet']) if (typeof asked[field] === 'string') out[field] = signerOn(c.signers, asked[field])
  for (const [field, pool] of payees(asked)) {
    if (typeof asked[field] !== 'string') continue
    const [chain, amount] = [chainOf(pool), field === 'to' && hasAmount ? (asked.amount as string | undefined) : undefined]
    const { address, namesAmount } = readLink(asked[field], c.assets[String(pool)], amount)
    if (namesAmount && amount === undefined) throw new CofferError('MALFORMED', noFixedAmount)
    onTop ||= namesAmount
    out[field] = payee(address, chain)
  }
  if (onTop && (!hasAmount || asked.amount === 'max'))
    throw new CofferError('MALFORMED', 'the fee can be added only to a fixed amount that you borrow or withdraw')
  if (action === 'Return token') return completedReturn(c, out as Loose<Fields['Return token']>, owner, signal)
  const pool = String(action === 'Liquidate' ? asked.collateralPool : asked.pool)
  const to = (action === 'Liquidate' ? out.autoWithdrawTo : out.to) as string | undefined
  if (asked.amount === 'max' && ['Borrow', 'Withdraw', 'Repay from supply'].includes(action)) {
    const known = await found(read(c, '/v1/accounts/{id}', { id: owner }, signal))
    if (known) out.amount = resolveMax(known.health, action, pool)
  }
  const payout = hasAmount || ['Claim', 'Liquidate'].includes(action)
  if (payout && out.maxFee === undefined)
    out.maxFee = to ? await fee(c, action, pool, to, out.amount as string | undefined, owner, onTop, signal) : '0'
  if (onTop) {
    const { decimals } = poolOf(c, pool)
    const net = toUnits(String(out.amount), decimals)
    let most = toUnits(String(out.maxFee), decimals)
    if (feeOnTop !== true && asked.maxFee !== undefined) {
      // Only a link has put the fee on top, so the caller's maximum is a ceiling and not a gift to the recipient.
      const usual = await maxFeeOnTop(action, String(to), net, feeQuotes(c, pool, signal))
      if (usual < most) most = usual
      if (most * 20n > net)
        throw new CofferError('FEE_DOUBTFUL', 'the maximum fee would add more than 5% to the payment: pass feeOnTop to accept it', { pool })
    }
    Object.assign(out, { amount: toDecimal(net + most, decimals), maxFee: toDecimal(most, decimals) })
  }
  return out
}

/** Completes a return whose recipient is normalized. The token has no price, so the fee cannot be compared with the amount. */
async function completedReturn(c: Coffer, asked: Loose<Fields['Return token']>, owner: string, signal?: AbortSignal) {
  const { chain } = poolOf(c, asked.pool)
  if (!isEvm(chain)) throw new CofferError('MALFORMED', `the fee pool must be on the token's EVM network, but ${asked.pool} is on ${chain}`)
  const [from, contract] = [payee(asked.from, chain), payee(asked.token, chain)]
  const token = contract.slice(chain.length + 1)
  if ([from, contract, `${chain}:0x${'0'.repeat(40)}`].includes(asked.to))
    throw new CofferError('MALFORMED', 'the recipient must not be the deposit address, the token itself or the zero address')
  if (asked.maxFee !== undefined) return { ...asked, from, token }
  const holding = { id: owner, chain, address: from.slice(chain.length + 1), token }
  const quoted = (await read(c, '/v1/accounts/{id}/token-return', holding, signal)).fees.find(f => f.pool === asked.pool)
  if (quoted?.suggestedMaxFee !== undefined) return { ...asked, from, token, maxFee: quoted.suggestedMaxFee }
  const code = (quoted?.unknown ?? 'UNKNOWN_POOL') as Code
  throw new CofferError(code, `the fee for a return cannot be estimated now: ${wordsOf(code)}`, { pool: asked.pool })
}

function poolOf(c: Coffer, id: string): Grammar['pools'][string] {
  const pool = Object.hasOwn(c.grammar.pools, id) ? c.grammar.pools[id] : undefined
  if (!pool)
    throw new CofferError('UNKNOWN_POOL', `unknown pool ${JSON.stringify(id)}: the pools are ${Object.keys(c.grammar.pools).join(', ')}`)
  return pool
}

/** Returns the suggested maximum fee, and throws if it exceeds 5% of the amount. */
async function fee(
  c: Coffer,
  action: Action,
  pool: string,
  to: string,
  amount: string | undefined,
  owner: string,
  onTop: boolean,
  signal?: AbortSignal,
): Promise<string> {
  const { decimals, symbol } = poolOf(c, pool)
  let paid: bigint | undefined // The amount that a liquidation seizes is not known.
  if (action === 'Claim' || amount === 'max') {
    const at = (await read(c, '/v1/accounts/{id}', { id: owner }, signal)).health.positions.find(p => p.pool === pool)
    if (action !== 'Liquidate') paid = toUnits((action === 'Claim' ? at?.suspense?.amount : at?.supplied) ?? '0', decimals)
  } else if (action !== 'Liquidate') paid = toUnits(String(amount), decimals)
  const quote = feeQuotes(c, pool, signal)
  const most = onTop ? await maxFeeOnTop(action, to, paid ?? 0n, quote) : BigInt((await quote(to, paid)).suggestedMaxFee)
  if (paid !== undefined && most * 20n > paid) {
    const shown = toDecimal(most, decimals)
    throw new CofferError(
      'FEE_DOUBTFUL',
      `the fee may be up to ${shown} ${symbol}, which is more than 5% of the amount: use a larger amount, or set maxFee to accept it`,
      {
        pool,
        found: shown,
      },
    )
  }
  return toDecimal(most, decimals)
}

/** Reserves an account's nonce for a request until its outcome is known. */
async function turnOf(
  c: Coffer,
  action: Action,
  signer: string,
  { id, loans }: { id: string; loans: string[] | undefined },
  after: Prepared | undefined,
  hold: Pick<Turn, 'until' | 'signal'>,
): Promise<Turn> {
  const { turns } = c.link
  if (action === 'Open account') return { ...hold, account: accountOf(c, signer), nonce: 0n, behind: false, text: '', sent: false }
  if (opensLoan(action)) {
    // A loan's account ID is derived from the nonce, so each loan has its own and none waits for another.
    for (let nonce = after?.command.action === action ? after.command.nonce + 1n : 0n; ; nonce++) {
      const loan = (action === 'Open loan' ? loanId : escrowId)(c.pin.cluster, signer, nonce)
      const known =
        loans && nonce < maxLoanNonce ? loans.includes(loan) : await found(read(c, '/v1/accounts/{id}', { id: loan }, hold.signal))
      if (!known && !turns.holds(loan)) return turns.take(loan, nonce, nonce, hold)
    }
  }
  const due = await nextNonce(c, id, hold.signal)
  return turns.take(id, due, after?.command.account === id ? after.command.nonce + 1n : due, hold)
}

/**
 * Returns the next nonce, on which all responding nodes must agree. A single node could report a future nonce and keep
 * the signed message, which is rejected now but could later be executed in addition to its replacement.
 */
async function nextNonce(c: Coffer, id: string, signal?: AbortSignal): Promise<bigint> {
  for (let tries = 0; ; tries++) {
    const since = (index: number): Promise<Schemas['Account'][]> =>
      askAll(c, (node, end) => fetchOnce(c.link, node, `/v1/accounts/${id}?minIndex=${index}`, { signal: end }), signal)
    const answers = await since(c.link.seen)
    // A node that reported a false log index would be the only one that answers for it, so an unexpected nonce needs the others.
    const unconfirmed = answers.length === 1 && BigInt(answers[0]!.nextNonce) !== c.link.nonces.get(id)
    if (unconfirmed && c.nodes.length > 1 && c.link.seen > 0) answers.push(...(await since(0)))
    const nonces = answers.map(a => BigInt(a.nextNonce))
    if (nonces.every(n => n === nonces[0])) return nonces[0]!
    if (tries === 4)
      throw new CofferError('NODES_DISAGREE', `the nodes keep reporting different nonces for account ${id}: do not sign until they agree`)
    await pause(300, signal) // A node may be a moment behind.
  }
}

/**
 * Submits a signed message until its outcome is known. It is executed at most once, however often and to whichever node
 * it is sent. After an error with `retryable`, or after a reload, call this again with the same message and signature.
 * A rejection throws a CofferError. If the signature names no scheme, it is inferred.
 *
 * If the preview has a `payeeDoubt`, show it to the user, and pass `allowDoubtfulPayee` only if they consent. Without
 * it, nodes reject the request with DESTINATION_DOUBTFUL.
 */
export async function submit(
  c: Coffer,
  prepared: Pick<Prepared, 'text'>,
  signature: Signed | Omit<Signed, 'scheme'> | string,
  options: { signal?: AbortSignal; patience?: number; allowDoubtfulPayee?: boolean } = {},
): Promise<Schemas['Request']> {
  const { text } = prepared
  const declared =
    typeof signature === 'string' || 'scheme' in signature
      ? withScheme(signature)
      : (await import('./scheme.js')).inferScheme(/\nSigner: (.*)/.exec(text)?.[1] ?? '', text, signature)
  const signed = { ...declared, ...(options.allowDoubtfulPayee && { allowDoubtfulPayee: true }) } // kept for a later retry too
  const id = textId(text)
  const turn = c.link.turns.of(id)
  if (turn) await reached(c, turn, options)
  try {
    const done = await post(c, text, signed, options)
    c.link.turns.end(turn)
    c.link.open.delete(id)
    noteNonce(c, text)
    return done
  } catch (e) {
    const refused = e instanceof CofferError && !e.retryable && !waits(e)
    if (refused) {
      c.link.open.delete(id)
      if (turn && e.code === 'BAD_SIGNATURE')
        turn.sent = false // The same message may be signed again.
      else c.link.turns.end(turn) // The nonce is consumed, or free for the next request.
    } else c.link.open.set(id, { text, signed })
    if (refused && e.logIndex) c.link.seen = Math.max(c.link.seen, e.logIndex)
    throw e
  }
}

function noteNonce(c: Coffer, text: string): void {
  const [account, nonce] = [/\nAccount: (\w+)\n/, /\nNonce: (\d+)\n/].map(field => field.exec(text)?.[1])
  if (account && nonce) c.link.nonces.set(account, BigInt(nonce) + 1n)
}

/** How long a signed message waits for an earlier prepared one that has not been submitted. */
const unsentWait = 10_000

/**
 * Waits until the requests prepared earlier are done. A message sent too early is rejected now but could be executed
 * later, perhaps in addition to its replacement. One that was never sent can be prepared again without that risk.
 */
async function reached(c: Coffer, turn: Turn, { signal, patience = 60_000 }: { signal?: AbortSignal; patience?: number }): Promise<void> {
  turn.sent = true
  if (!turn.behind) return
  const { turns } = c.link
  const since = Date.now()
  const late = (): boolean => Date.now() - since > (before.some(t => t.sent) ? patience : Math.min(patience, unsentWait))
  let before = turns.before(turn)
  try {
    for (; before.length > 0 && !late(); before = turns.before(turn)) await pause(50, signal)
    const due = await nextNonce(c, turn.account, signal)
    if (due >= turn.nonce) return
    if (before.some(t => t.sent))
      throw new CofferError('NO_ANSWER', 'this request has not been submitted yet, because an earlier one is still pending')
    for (const t of [...before, turn]) turns.end(t)
    const numbers = { limit: String(due), found: String(turn.nonce) }
    throw new CofferError('BAD_NONCE', 'this request was not submitted, because an earlier one was not executed: prepare it again', numbers)
  } catch (e) {
    turn.sent = false
    throw e
  }
}

/** Whether a message was rejected for a future nonce, so that it may still be executed later. */
function waits(e: CofferError): boolean {
  return e.code === 'BAD_NONCE' && BigInt(e.found ?? 0) > BigInt(e.limit ?? 0)
}

/**
 * How long to wait for unresponsive nodes to confirm a rejection. The wait must fit into the caller's patience, so that
 * `settle`, which reports no rejection to the user, never believes a single node.
 */
const othersWait = 20_000

/** Nodes of 0.1.0 and 0.2.0 refuse the field `allowDoubtfulPayee`, and ask for no consent, so they get the request without it. */
async function postOnce(
  c: Coffer,
  node: string,
  body: Schemas['Submission'],
  signal: AbortSignal | undefined,
): Promise<Schemas['Request']> {
  // A node that fails the check never receives the request, so its error is no rejection.
  await vouch(c, node).catch(e => {
    throw e instanceof CofferError && e.retryable ? e : new CofferError('NO_ANSWER', e.message, { node, cause: e })
  })
  try {
    return await fetchOnce(c.link, node, '/v1/requests?wait=5s', { body, signal, patience: 15_000 })
  } catch (e) {
    const { allowDoubtfulPayee, ...rest } = body
    if (allowDoubtfulPayee && e instanceof CofferError && e.code === 'MALFORMED') return postOnce(c, node, rest, signal)
    throw e
  }
}

/** Posts a message to the nodes in turn until its outcome is known. An unsigned loan has no signature. */
export async function post(
  c: Coffer,
  text: string,
  signed: Omit<Schemas['Submission'], 'text'>,
  { signal, patience = 60_000 }: { signal?: AbortSignal; patience?: number },
): Promise<Schemas['Request']> {
  const until = Date.now() + patience
  const first = c.link.at // Concurrent calls change it, and no node may get two turns in a row.
  let refusal: CofferError | undefined
  let refusedAt = 0
  let heard = false // Another node is up, and may still execute the request.
  for (let i = 0, wait = 50; ; i++, wait = Math.min(2 * wait, 2000)) {
    const node = c.nodes[(first + i) % c.nodes.length]!
    let done: Schemas['Request'] | undefined
    let last = new CofferError('NO_ANSWER', 'no node has reported the result of the request yet: submit the same signed message again', {
      node,
    })
    try {
      done = await postOnce(c, node, { text, ...signed }, signal)
    } catch (e) {
      if (!(e instanceof CofferError)) throw e
      last = e
    }
    if (done?.phase === 'applied') {
      if (refusal?.logIndex)
        throw new CofferError(
          'NODES_DISAGREE',
          `${refusal.node} reports that the request was rejected, but ${node} reports that it was executed`,
        )
      c.link.seen = Math.max(c.link.seen, done.logIndex ?? 0)
      return done
    }
    if (!last.retryable && !waits(last)) {
      // Signing again is safe only after a second node has rejected the same message.
      if (c.nodes.length === 1 || (refusal && refusal.node !== node)) throw refusal ?? last
      if (!refusal) refusedAt = Date.now()
      refusal ??= last
    } else if (refusal && refusal.node !== node && (done || !['NO_ANSWER', 'INTERNAL'].includes(last.code))) heard = true
    if (refusal && !heard && refusedAt + othersWait < Math.min(Date.now(), until)) throw refusal
    if (Date.now() > until)
      throw last.retryable
        ? last
        : new CofferError(
            'NO_ANSWER',
            'one node rejected the request, and no other node has confirmed that yet: submit the same signed message again',
          )
    await pause(Math.max(wait, last.code === 'OVERLOADED' ? 1000 * Math.min(last.retryAfter ?? 1, 60) : 0), signal)
  }
}

/** Resolves the signer's earlier requests with unknown outcomes, before anything new is signed. */
async function settle(c: Coffer, signer: string, action: Action, signal?: AbortSignal): Promise<void> {
  for (const [id, { text, signed }] of c.link.open) {
    if (!text.includes(`\nSigner: ${signer}\n`)) continue
    let logIndex: number | undefined
    let dispute: string | undefined
    try {
      logIndex = (await submit(c, { text }, signed, { patience: 5000, ...(signal && { signal }) })).logIndex
    } catch (e) {
      if (!(e instanceof CofferError)) throw e
      if (waits(e)) {
        if (action === 'Cancel') continue // It consumes the missing nonce, and cannot repeat a payment.
        const until = /\nExpires: .*T(.*)Z$/.exec(text)?.[1]
        const way = 'submit a Cancel request to use the missing nonce and let it execute, or wait until it expires'
        throw new CofferError(
          'BAD_NONCE',
          `an earlier signed request is waiting for an unused nonce and can still be executed until ${until} UTC: ${way}`,
        )
      }
      if (c.link.open.has(id)) throw e
      // If one node reports that the request was executed, the user must be warned although another denies it.
      if (e.code !== 'NODES_DISAGREE') continue
      dispute = e.message
    }
    throw new CofferError('ALREADY_DONE', dispute, { requestId: id, ...(logIndex && { logIndex }) })
  }
}
