/**
 * A payment keeps its nonce until a node reports success, or a certified row shows that the nonce was used. No timer and no
 * rejection can therefore make two attempts at one payment executable. node/api/client/payment_rule.go has the same rule, and
 * docs/protocol/requests.md specifies it.
 */
import type { components } from './api.js'
import { CofferError } from './codes.js'
import { certifiedRow, confirmed, linearizable } from './confirm.js'
import type { Coffer } from './connection.js'
import type { Row } from './keys/proof.js'
import { type Attempt, competes, isPayment, type Outcome, opensLoan, type Payments, repeats, reported } from './payment-record.js'
import { ask, found, noteWrite } from './transport.js'

type Schemas = components['schemas']
type Get = <T>(path: string) => Promise<T>

/** The number of results in an account's row. */
const storedResults = 16n
/** The longest life of a message. An unfunded loan is kept for longer. */
const maxLifetimeMillis = 24 * 3600_000
/** How long the other nodes may take to confirm a nonce. */
const nonceMillis = 3000
/** How long a request waits for the proof of results that are about to leave the row. It includes the wait for a silent node. */
const agingMillis = 2000

const within = (millis: number, signal?: AbortSignal): AbortSignal =>
  AbortSignal.any([AbortSignal.timeout(millis), ...(signal ? [signal] : [])])

const fromAny =
  (c: Coffer, signal?: AbortSignal): Get =>
  path =>
    ask(c, `${path}${path.includes('?') ? '&' : '?'}minIndex=${c.link.seen}`, { signal })

async function nonceAt(get: Get, account: string): Promise<bigint> {
  const { nextNonce } = await get<Schemas['Account']>(`/v1/accounts/${account}`)
  if (!Number.isSafeInteger(nextNonce) || nextNonce < 0) throw new CofferError('INVALID_ANSWER')
  return BigInt(nextNonce)
}

/** The account's next nonce. A false one is harmless but causes a delay, so a confirmed one is preferred. */
export async function dueNonce(c: Coffer, account: string, signal?: AbortSignal): Promise<bigint> {
  const read = (node: string, end: AbortSignal): Promise<bigint> => nonceAt(path => linearizable(c, node, path, end), account)
  const agreed =
    c.nodes.length > 1 && (await confirmed(c, 'the nonce', read, { signal: within(nonceMillis, signal) }).catch(() => false as const))
  return agreed ? agreed.value : nonceAt(fromAny(c, signal), account)
}

/**
 * Decides the nonce of `next`, which has the one that the nodes report as due. The result is the earlier attempt whose nonce it
 * must take, 'free' if it needs none, 'gap' or 'far' if that nonce is not due yet, or 'wait' if no node proves yet what the
 * rule needs to know. `isOther` names the records that are known to be other payments.
 */
export async function place(
  c: Coffer,
  payments: Payments,
  next: Attempt,
  signal?: AbortSignal,
  isOther: (a: Attempt) => boolean = () => false,
): Promise<Attempt | 'free' | 'gap' | 'far' | 'wait'> {
  const aging = (a: Attempt): boolean =>
    a.series === next.series && isPayment(a) && !a.outcome && !opensLoan(a.action) && a.nonce + storedResults / 2n <= next.nonce
  if ((await payments.update()).some(aging)) await settle(c, payments, next.account, within(agingMillis, signal)).catch(() => undefined)
  // A key's loan needs a new proof, because it may have been pruned and have left its ID to another.
  if (next.key && opensLoan(next.action))
    await payments.update(list => list.map(a => (repeats(a, next) ? { ...a, outcome: undefined } : a)))
  for (;;) {
    const attempts = attemptsBefore(await payments.update(), a => payments.posting.has(a.id) || isOther(a), next)
    const [held] = attempts
    if (!held) return 'free'
    const verdict = await outcomeOf(c, payments, attempts, next, signal)
    if (verdict === 'closed') continue
    if (verdict === 'wait') return verdict
    if (verdict !== 'unused') return conclude(c, payments, verdict, next, signal)
    if (!isPayment(next)) return 'free'
    if (opensLoan(held.action) || next.nonce === held.nonce) return held
    return held.nonce > next.nonce + storedResults ? 'far' : 'gap'
  }
}

/**
 * Returns the recorded messages that hold the nonce which `next` must take. That is the nonce of an earlier attempt at the same
 * payment. Without one, `next` may be any open payment with changed terms, so it gets the highest open nonce, once the lower ones
 * are settled.
 */
function attemptsBefore(list: Attempt[], concurrent: (a: Attempt) => boolean, next: Attempt): Attempt[] {
  const series = list.filter(a => a.series === next.series).sort((a, b) => Number(a.nonce - b.nonce))
  const own = series.filter(a => repeats(a, next) && (a.key || !concurrent(a)))
  const binds = (a: Attempt): boolean => isPayment(next) && isPayment(a) && !a.reported && !concurrent(a) && !(a.key && next.key)
  const open = series.filter(a => !own.includes(a) && binds(a))
  const held = own[0] ?? open.find(a => a.outcome) ?? open.find(a => opensLoan(a.action) || a.nonce < next.nonce) ?? open.at(-1)
  return held ? [...own, ...open].filter(a => competes(a, held)) : []
}

/** The attempt that was or may have been executed, or else what is known of the attempts' nonce. */
type Verdict = Attempt | 'unused' | 'closed' | 'wait'

async function outcomeOf(c: Coffer, payments: Payments, attempts: Attempt[], next: Attempt, signal?: AbortSignal): Promise<Verdict> {
  const held = attempts[0]!
  const done = attempts.find(a => a.outcome && a.outcome !== 'unknown') ?? attempts.find(a => a.outcome)
  if (done && done.outcome !== 'unknown') return done
  // The result has left the row, but a node's history may have it.
  if (done) return (await lookUp(c, attempts, signal).catch(() => undefined)) ?? done
  const due = opensLoan(held.action) ? ((await found(dueNonce(c, held.account, signal))) ?? 0n) : next.nonce
  if (due <= held.nonce) return 'unused'
  if (isPayment(next)) return (await settle(c, payments, held.account, signal)) > held.nonce ? 'closed' : 'wait'
  // Other requests do not wait for a proof, so the node's word is enough.
  const succeeded = await lookUp(c, attempts, signal)
  if (succeeded) return succeeded
  await payments.update(list => list.filter(a => !attempts.some(({ id }) => id === a.id)))
  return 'closed'
}

/** Asks a node which of the messages was executed. */
async function lookUp(c: Coffer, attempts: Attempt[], signal?: AbortSignal): Promise<Attempt | undefined> {
  const get = fromAny(c, signal)
  for (const a of [...attempts].reverse()) {
    const known = await found(get<Schemas['Request']>(`/v1/requests/${a.id}?account=${a.account}&wait=0s`), 'UNKNOWN_REQUEST')
    if (known?.phase === 'applied' && known.code === 'OK')
      return { ...a, outcome: executed(a, Number(known.logIndex), Number(known.outflow)) }
  }
  return undefined
}

const executed = ({ id, account, nonce }: Attempt, logIndex: number, outflow: number): Outcome => ({
  id,
  account,
  nonce: Number(nonce),
  code: 'OK',
  logIndex,
  ...(outflow && { outflow }),
})

/** Applies an account's certified row to the records whose nonce it shows as used, and returns the row's nonce. */
async function settle(c: Coffer, payments: Payments, account: string, signal?: AbortSignal): Promise<bigint> {
  const row = await certifiedRow(c, account, signal)
  if (!row) return 0n
  if (row.nonce > (payments.certified.get(account) ?? 0n)) payments.certified.set(account, row.nonce)
  await payments.update(list =>
    list.flatMap(a => {
      if (a.account !== account || a.outcome || a.nonce >= row.nonce) return a
      const outcome = outcomeIn(row, a, list)
      return outcome ? { ...a, outcome } : []
    }),
  )
  return row.nonce
}

/** Reads a message's result from a row whose nonce is higher. It is undefined if the message can never have been executed. */
function outcomeIn({ results, opened, credited }: Row, a: Attempt, list: Attempt[]): Attempt['outcome'] {
  if (opensLoan(a.action) && a.expires < opened - 1000) return undefined // Any loan that it opened was pruned.
  const result = results.find(r => r.nonce === a.nonce)
  // If the row has room for more results, the account was pruned in between, so it never had funds.
  if (!result) return results.length < storedResults ? undefined : 'unknown'
  if (result.code !== 'OK') return undefined
  if (result.id === a.id) return executed(a, result.logIndex, result.outflow)
  // The row may be that of an earlier loan, which was pruned and left its ID to this one.
  if (opensLoan(a.action) && !credited && a.expires > opened + maxLifetimeMillis) return 'unknown'
  return a.crowded && !list.some(({ id }) => id === result.id) ? 'unknown' : undefined
}

/** Tells the caller of `next` that an earlier message was or may have been executed. */
async function conclude(c: Coffer, payments: Payments, done: Attempt, next: Attempt, signal?: AbortSignal): Promise<never> {
  signal?.throwIfAborted() // Nobody would see the error, which is given only once.
  await payments.update(list => reported(list, done, next))
  const { id: requestId, action, outcome } = done
  const again = next.key && next.key === done.key ? 'use a new idempotency key' : 'sign again'
  if (!outcome || outcome === 'unknown')
    throw new CofferError('ALREADY_DONE', `an earlier ${action} request may have been executed: check your account before you ${again}`, {
      requestId,
    })
  noteWrite(c.link, outcome.logIndex)
  throw new CofferError('ALREADY_DONE', undefined, {
    requestId,
    ...(outcome.logIndex && { logIndex: outcome.logIndex }),
    ...(repeats(done, next) && (done.key || !done.reported) && { result: outcome }),
  })
}

/**
 * Keeps a payment's nonce less than `storedResults` above the certified one. That bounds the gap that a node can open, and lets the
 * client see each result before its own payments push it out of the row.
 */
export async function isPlausible(c: Coffer, payments: Payments, next: Attempt, signal?: AbortSignal): Promise<boolean> {
  const { account } = next
  const near = (nonce = 0n): boolean => next.nonce < nonce + storedResults
  if (!isPayment(next) || opensLoan(next.action) || near(payments.certified.get(account))) return true
  return near(await settle(c, payments, account, signal))
}
