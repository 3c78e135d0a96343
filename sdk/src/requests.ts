import { payee } from './address.js'
import { toDecimal, toUnits } from './amount.js'
import type { components } from './api.js'
import { accountOf, ask, type Coffer, fetchOnce, findAccount, found, listed, maxLoanNonce, pause, read, vouch } from './client.js'
import { type Code, CofferError, wordsOf } from './codes.js'
import { inCoins } from './coins.js'
import { expiryOf } from './expiry.js'
import { maxFeeOnTop } from './fee.js'
import { propertiesOf } from './lines.js'
import { linkWarning, noFixedAmount, readLink } from './link.js'
import { resolveMax } from './most.js'
import { isEvm } from './networks.js'
import { type Attempt, attemptOf, competes, type Intent, isPayment, isTracked, opensLoan, type Payments } from './payment-record.js'
import { dueNonce, isPlausible, place } from './payments.js'
import { type Signed, signerOn, withScheme } from './signer.js'
import { type Action, type Command, escrowId, type Fields, type Grammar, loanId, render, textId } from './text.js'
import { noteWrite } from './transport.js'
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
  /** What `submit` records with the message, so that a repetition is recognized. */
  intent?: Intent
}

export type { Signed }

interface PrepareOptions {
  signal?: AbortSignal
  /**
   * Names the request. Requests of one account with the same key are executed at most once, even if a node falsely reports
   * success. The key never leaves the client, which remembers the last 4,096.
   */
  idempotencyKey?: string
}

/** Allows for the regular state root, which a node that has just started must wait for. */
const proofWaitMillis = 90_000

/**
 * Builds a request's message and gets a preview from a node. Requests prepared before the first is submitted get
 * consecutive nonces, and are executed in that order. A message that is never signed delays later ones for some
 * seconds. To free its nonce at once, abort the signal that you prepared it with. A rejected preview frees it too.
 *
 * After `submit` has failed for a payment, the account's next payment takes the same nonce until a certified proof shows that it
 * was used. If the earlier one was executed, this throws ALREADY_DONE, with a `result` if it had the same terms or key.
 */
export async function prepare(c: Coffer, asked: Ask, options: PrepareOptions = {}): Promise<Prepared> {
  if (!asked.signer) await checkNames(asked) // Otherwise `compose` checks, so that requests keep their order.
  const signer = signerOn(c.signers, asked.signer)
  const until = Date.now() + proofWaitMillis
  for (let wait = 250; ; wait = Math.min(2 * wait, 1000)) {
    // A payment that waits for a proof leaves the line, so that it delays no other request.
    const composed = await c.link.turns.inLine(signer, () => compose(c, asked, signer, options), options.signal)
    if (composed) {
      const { turn, ...made } = composed
      return preview(c, made, options).catch(e => {
        c.link.turns.end(turn)
        throw e
      })
    }
    if (Date.now() > until) throw new CofferError('UNCERTIFIED', undefined, { retryable: true })
    moveOn(c, c.link.at + 1)
    await pause(wait, options.signal)
  }
}

/** Rejects a misspelled request. The code for that is loaded only if a name is unknown. */
export async function checkNames(asked: { action: Action }): Promise<void> {
  if (Object.keys(asked).some(name => !propertiesOf(asked.action).includes(name))) (await import('./spelling.js')).checkSpelling(asked)
}

/** Renders a message and reserves its nonce. The result is undefined while the message must wait for a proof. */
async function compose(
  c: Coffer,
  asked: Ask,
  signer: string,
  { signal, idempotencyKey }: PrepareOptions,
): Promise<(Omit<Prepared, 'preview'> & { turn: Turn }) | undefined> {
  const { after, account: named, externalSigner, ...rest } = asked
  const { payments, turns } = c.link
  await checkNames(asked)
  const opens = asked.action === 'Open account' || opensLoan(asked.action)
  const owner = named ?? (opens ? accountOf(c, signer) : await findAccount(c, signer, signal))
  const { seen } = c.link
  const intent: Intent = idempotencyKey ? { key: idempotencyKey } : {}
  let doubtfulFee: unknown // An earlier attempt may have left so little that the fee looks high, so the record is read first.
  const [fields, cluster, wallet] = await Promise.all([
    completed(c, rest as unknown as Record<string, unknown>, owner, signal, intent).catch(e => {
      if (e?.code !== 'FEE_DOUBTFUL') throw e
      doubtfulFee = e
      return completed(c, { ...rest, maxFee: '0' }, owner, signal, intent)
    }),
    ask<Schemas['Cluster']>(c, `/v1/cluster?minIndex=${c.link.seen}`, { signal }),
    opensLoan(asked.action) ? listed(c, signer, path => ask(c, path, { signal })) : undefined,
  ])
  const expires = expiryOf(cluster, signer, externalSigner)
  const commandAt = ({ account, nonce }: Pick<Turn, 'account' | 'nonce'>): Command =>
    ({ ...fields, signer, cluster: c.pin.cluster, expires, account, nonce }) as Command
  const before = turns.following.get(owner)
  const due = { account: opens ? accountOf(c, signer) : owner, nonce: opens ? 0n : await dueNonce(c, owner, signal) }
  const next = attemptOf({ ...intent, text: render(c.grammar, commandAt(due)) })
  const held = payments && isTracked(next) ? await place(c, payments, next, signal) : 'free'
  if (held === 'wait' || (held === 'free' && payments && !(await isPlausible(c, payments, next, signal)))) return undefined
  if (held === 'free' && !opens && isPayment(next) && next.nonce < (payments?.certified.get(owner) ?? 0n)) return undefined
  // Only a node's word shows such a gap, and a lie must not erase a record.
  if (held === 'far') throw new CofferError('FAR_NONCE')
  if (held === 'gap')
    throw new CofferError('BAD_NONCE', 'an earlier signed request is waiting for an unused nonce: submit a Cancel request, and try again')
  if (doubtfulFee) throw doubtfulFee
  // A request that was applied meanwhile may have opened another.
  const loans = seen === c.link.seen ? wallet?.loans.concat(wallet.escrows) : undefined
  const hold = { until: Date.now() + Number(expires) - Date.parse(cluster.ledgerTime), ...(signal && { signal }) }
  const recorded = (await payments?.update()) ?? []
  const meanwhile = turns.following.get(owner) // A concurrent request may have been executed since the nonce was read.
  if (!opens && meanwhile && meanwhile !== before && meanwhile.nonce > due.nonce) due.nonce = meanwhile.nonce
  // Only one payment inherits an open nonce. A concurrent one follows it, unless it has the same key.
  const inherits = held !== 'free' && (Boolean(held.key && held.key === intent.key) || !(after || turns.isTaken(held)))
  const turn = inherits ? turns.share(held, hold) : await turnOf(c, asked.action, signer, { ...due, loans }, after, hold)
  const command = commandAt(turn)
  let text = render(c.grammar, command)
  // Two payments with the same message would be executed as one.
  const hasOtherKey = (other: Intent | undefined): boolean => other !== undefined && other.key !== intent.key
  while (hasOtherKey(payments?.prepared.get(textId(text))) || hasOtherKey(recorded.find(a => a.text === text))) {
    expires.setTime(Number(expires) + 1000)
    text = render(c.grammar, command)
  }
  turn.text = textId(text)
  if (turn.behind) intent.follows = true
  payments?.notePrepared(turn.text, intent)
  const warning = payeeWarning(c, rest)
  return { text, id: turn.text, command, turn, intent, ...(warning && { warning }) }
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

/** The pool of a request's `amount` and `to`. */
const paidBy = (asked: Record<string, unknown>): unknown => (asked.action === 'Take custody' ? 'btc' : asked.pool)

/** The fields of a request that can name a recipient, each with the pool that pays it. */
const payees = (asked: Record<string, unknown>): [string, unknown][] =>
  Object.entries({
    to: paidBy(asked),
    refundTo: asked.action === 'Open escrow' ? 'btc' : asked.collateralPool,
    overpaymentTo: asked.pool,
    autoWithdrawTo: asked.collateralPool,
  })

/** The first warning about the recipients of a request, as the user entered them. */
export const payeeWarning = (c: Coffer, asked: Record<string, unknown>): string | undefined =>
  payees(asked)
    .map(([field, pool]) => linkWarning(String(asked[field]), c.assets[String(pool)]))
    .find(Boolean)

/**
 * Completes a request's fields: it normalizes addresses, and adds a maximum fee if none was given. If it replaces the amount, it
 * notes the original in `intent`.
 */
export async function completed(
  c: Coffer,
  asked: Record<string, unknown>,
  owner: string,
  signal?: AbortSignal,
  intent: Intent = {},
): Promise<Record<string, unknown>> {
  const { feeOnTop, ...out } = asked
  const action = asked.action as Action
  const hasAmount = ['Borrow', 'Withdraw', 'Take custody'].includes(action) || opensLoan(action)
  if (action === 'Take custody') out.pool = paidBy(asked)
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
  const pool = String(action === 'Liquidate' ? asked.collateralPool : paidBy(asked))
  const to = (action === 'Liquidate' ? out.autoWithdrawTo : out.to) as string | undefined
  if (asked.amount === 'max' && ['Borrow', 'Withdraw', 'Repay from supply'].includes(action)) {
    const known = await found(read(c, '/v1/accounts/{id}', { id: owner }, signal))
    intent.amount = 'max'
    if (known) out.amount = resolveMax(known.health, action, pool)
  }
  const payout = hasAmount || ['Claim', 'Liquidate'].includes(action)
  if (payout && out.maxFee === undefined)
    out.maxFee = to ? await fee(c, action, pool, to, out.amount as string | undefined, owner, onTop, signal) : '0'
  if (onTop) {
    const { decimals } = poolOf(c, pool)
    const net = toUnits(String(out.amount), decimals)
    let most = toUnits(String(out.maxFee), decimals)
    intent.amount = toDecimal(net, decimals)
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
  { account, nonce: due, loans }: { account: string; nonce: bigint; loans: string[] | undefined },
  after: Prepared | undefined,
  hold: Pick<Turn, 'until' | 'signal'>,
): Promise<Turn> {
  const { turns } = c.link
  if (action === 'Open account') return { ...hold, account, nonce: 0n, behind: false, text: '', sent: false }
  if (opensLoan(action)) {
    // A loan's account ID is derived from the nonce, so each loan has its own and none waits for another.
    for (let nonce = after?.command.action === action ? after.command.nonce + 1n : 0n; ; nonce++) {
      const loan = (action === 'Open loan' ? loanId : escrowId)(c.pin.cluster, signer, nonce)
      const known =
        loans && nonce < maxLoanNonce ? loans.includes(loan) : await found(read(c, '/v1/accounts/{id}', { id: loan }, hold.signal))
      if (!known && !turns.holds(loan)) return turns.take(loan, nonce, nonce, hold)
    }
  }
  return turns.take(account, due, after?.command.account === account ? after.command.nonce + 1n : due, hold)
}

/**
 * Submits a signed message until its outcome is known. It is executed at most once, however often and to whichever node
 * it is sent. After an error with `retryable`, or after a reload, call this again with the same message and signature.
 * A rejection throws a CofferError. It may be a lie, so `prepare` does not rely on it. Nodes detect a missing scheme.
 *
 * If the preview has a `payeeDoubt`, show it to the user, and pass `allowDoubtfulPayee` only if they consent. Without
 * it, nodes reject the request with DESTINATION_DOUBTFUL.
 */
export async function submit(
  c: Coffer,
  prepared: Pick<Prepared, 'text' | 'intent'>,
  signature: Signed | Omit<Signed, 'scheme'> | string,
  options: { signal?: AbortSignal; patience?: number; allowDoubtfulPayee?: boolean } = {},
): Promise<Schemas['Request']> {
  const { text } = prepared
  const declared = typeof signature === 'string' ? withScheme(signature) : signature
  const signed = { ...declared, ...(options.allowDoubtfulPayee && { allowDoubtfulPayee: true }) }
  const { payments, turns } = c.link
  const turn = turns.of(textId(text))
  const intent = prepared.intent ?? payments?.prepared.get(textId(text))
  const attempt = attemptOf({ text, amount: intent?.amount, key: intent?.key, follows: intent?.follows })
  if (turn) await reached(c, turn, options)
  try {
    const isOwn = intent !== undefined
    const mayBeSent = !payments || !isPayment(attempt) || (await cleared(c, payments, attempt, isOwn, options))
    const send = (): Promise<Schemas['Request']> => post(c, text, signed, options)
    const done = await (mayBeSent ? (payments?.sending(attempt, isOwn, send) ?? send()) : earlierSuccess(c, attempt, options.signal))
    turns.used(attempt)
    return done
  } catch (e) {
    if (!(e instanceof CofferError) || e.retryable) Object.assign(turn ?? {}, { failed: true })
    else if (turn && e.code === 'BAD_SIGNATURE')
      Object.assign(turn, { sent: false, failed: true }) // The same message may be signed again.
    else turns.end(turn) // The nonce is consumed, or free for the next request.
    throw e
  }
}

/** How long a signed message waits for an earlier prepared one that has not been submitted. */
const unsentWait = 10_000

/**
 * Waits until the requests prepared earlier are done. A message sent too early is rejected now but could be executed
 * later, perhaps in addition to its replacement. One that was never sent can be prepared again without that risk.
 */
async function reached(c: Coffer, turn: Turn, { signal, patience = 60_000 }: { signal?: AbortSignal; patience?: number }): Promise<void> {
  turn.sent = true
  turn.failed = false
  if (!turn.behind) return
  const { turns } = c.link
  const since = Date.now()
  const late = (): boolean => Date.now() - since > (before.some(t => t.sent) ? patience : Math.min(patience, unsentWait))
  let before = turns.before(turn)
  try {
    for (; before.length > 0 && !late(); before = turns.before(turn)) await pause(50, signal)
    const due = await dueNonce(c, turn.account, signal)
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

/**
 * Applies the rule to a payment once more before it is first sent, with its final nonce. While an earlier payment with another
 * nonce is open, this one may be its repetition.
 */
async function cleared(
  c: Coffer,
  payments: Payments,
  attempt: Attempt,
  isOwn: boolean,
  { signal, patience = 60_000 }: { signal?: AbortSignal; patience?: number },
): Promise<boolean> {
  if ((await payments.update()).some(a => a.id === attempt.id)) return true
  const since = Date.now()
  for (let wait = 250; ; wait = Math.min(2 * wait, 1000)) {
    const placed = await place(c, payments, attempt, signal, a => Boolean(a.follows) && a.nonce > attempt.nonce)
    const held = placed === 'free' && isOwn && !(await isPlausible(c, payments, attempt, signal)) ? 'wait' : placed
    if (held === 'free' || (typeof held === 'object' && competes(held, attempt))) return true
    const inherited = typeof held === 'object' && c.link.turns.isTaken(held) // Another prepared payment may still close that record.
    if (Date.now() - since >= (held === 'wait' ? patience : inherited ? unsentWait : 0)) return false
    await pause(wait, signal)
  }
}

/** Refuses a message that must not be sent, unless it was executed before. It is off the record then, but may be submitted again. */
async function earlierSuccess(c: Coffer, { id, account }: Attempt, signal?: AbortSignal): Promise<Schemas['Request']> {
  const path = `/v1/requests/${id}?account=${account}&wait=1s&consistency=linearizable`
  const known = await found(ask<Schemas['Request']>(c, path, { signal }), 'UNKNOWN_REQUEST')
  if (known?.phase === 'applied' && known.code === 'OK') return known
  throw new CofferError('BAD_NONCE', 'this request was not submitted, because its nonce cannot be confirmed: prepare it again')
}

/** Makes the first node from an index on the preferred one, as soon as it is known to belong to the cluster. */
function moveOn(c: Coffer, from: number, left = c.nodes.length - 1): void {
  const at = from % c.nodes.length
  if (left === 0) return
  void vouch(c, c.nodes[at]!).then(
    () => Object.assign(c.link, { at }),
    () => moveOn(c, at + 1, left - 1),
  )
}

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
  const answer = await fetchOnce<Schemas['Request']>(c.link, node, '/v1/requests?wait=5s', { body, signal, patience: 15_000 })
  if (answer.phase === 'applied' && answer.code === 'OK') return answer // A node reports a rejection as an error.
  throw new CofferError('NO_ANSWER', 'no node has reported the result of the request yet: submit the same signed message again', { node })
}

/** Posts a message to the nodes in turn until one reports its result. An unsigned loan has no signature. */
export async function post(
  c: Coffer,
  text: string,
  signed: Omit<Schemas['Submission'], 'text'>,
  { signal, patience = 60_000 }: { signal?: AbortSignal; patience?: number },
): Promise<Schemas['Request']> {
  const until = Date.now() + patience
  // Concurrent calls change `c.link.at`, and no node may get two turns in a row.
  for (let at = c.link.at, wait = 50; ; wait = Math.min(2 * wait, 2000)) {
    const node = c.nodes[at % c.nodes.length]!
    at = (at + 1) % c.nodes.length
    try {
      const done = await postOnce(c, node, { text, ...signed }, signal)
      noteWrite(c.link, done.logIndex)
      return done
    } catch (e) {
      if (!(e instanceof CofferError)) throw e
      if (!e.retryable || Date.now() >= until) {
        moveOn(c, at) // The next attempt goes to another node, so that one node cannot reject them all.
        throw e
      }
      await pause(Math.max(wait, e.code === 'OVERLOADED' ? 1000 * Math.min(e.retryAfter ?? 1, 60) : 0), signal)
    }
  }
}
