import { CofferError } from '../codes.js'

/**
 * Whether an error means that the user declined in the wallet. The error's code tells what they declined: NOT_SIGNED (a connection or a
 * signature), WRONG_NETWORK (a switch of network) or NOT_SENT.
 */
export function cancelled(error: unknown): boolean {
  const { code, message } = fields(error instanceof CofferError ? error.cause : error)
  // 4001 is the code of EIP-1193, which most wallets of other chains use too. The rest can only be told by their message.
  return (
    code === 4001 ||
    /\buser (has )?(rejected|denied|declined|cancell?ed)|(rejected|denied|declined|cancell?ed) by (the )?user/i.test(message)
  )
}

/** Wallets throw errors, plain objects, strings and whole JSON-RPC responses. */
function fields(thrown: unknown): { code: unknown; message: string } {
  if (typeof thrown === 'string') return { code: undefined, message: thrown }
  const outer = thrown as { error?: unknown } | null | undefined
  const inner = typeof outer?.error === 'object' && outer.error ? outer.error : outer
  const { code, message } = (inner ?? {}) as { code?: unknown; message?: unknown }
  return { code, message: typeof message === 'string' ? message : '' }
}

const failures = {
  NOT_CONNECTED: 'the wallet did not connect',
  NOT_SIGNED: 'the wallet did not sign',
  NOT_SENT: 'nothing was sent',
  NO_ANSWER: 'the wallet did not respond',
} as const

/** Runs a step that cannot move money, and gives whatever the wallet throws the step's code. */
export async function step<T>(code: keyof typeof failures, run: () => Promise<T>): Promise<T> {
  try {
    return await run()
  } catch (cause) {
    if (cause instanceof CofferError) throw cause
    const { message } = fields(cause)
    throw new CofferError(code, message ? `${failures[code]}: ${message}` : failures[code], { cause })
  }
}

/** Runs a wallet's `connect`, which fails with the codes that it has had since 0.2.0: NOT_SIGNED, or MALFORMED on another network. */
export const connecting = <T>(run: () => Promise<T>): Promise<T> =>
  step('NOT_CONNECTED', run).catch(({ code, message, cause }: CofferError) => {
    throw new CofferError(code === 'NOT_CONNECTED' ? 'NOT_SIGNED' : code === 'WRONG_NETWORK' ? 'MALFORMED' : code, message, { cause })
  })

/**
 * Runs the one call in which a wallet signs and broadcasts a transfer, and returns the transaction's ID. A wallet can fail after it has
 * broadcast, so only a refusal is NOT_SENT. Every other failure is SEND_UNKNOWN, which must never be retried without the user.
 */
export async function broadcast(id: RegExp, run: () => Promise<unknown>): Promise<string> {
  let cause: unknown
  try {
    const txid = await run()
    if (typeof txid === 'string' && id.test(txid)) return txid
  } catch (e) {
    cause = e
  }
  const { code, message } = fields(cause)
  // Not authorized and not supported (EIP-1193); no such method and invalid parameters (JSON-RPC).
  const refused = [4100, 4200, -32601, -32602].includes(code as number) || /insufficient (funds|balance)/i.test(message)
  if (refused || cancelled(cause)) throw new CofferError('NOT_SENT', `${failures.NOT_SENT}: ${message || 'the wallet refused'}`, { cause })
  const unknown = new CofferError('SEND_UNKNOWN').message
  throw new CofferError('SEND_UNKNOWN', message ? `${unknown} (the wallet reported: ${message})` : unknown, { cause })
}

/** Resolves once the wallet is on a network. If it is not, `change` asks it to switch, and the network is checked again. */
export async function switchNetwork(network: string, isOn: () => Promise<boolean>, change?: () => Promise<unknown>): Promise<void> {
  if (await isOn()) return
  let cause: unknown
  try {
    if (change) await change()
  } catch (e) {
    cause = e
  }
  if (change && cause === undefined && (await isOn())) return
  throw new CofferError('WRONG_NETWORK', `the wallet is on a different network: switch it to ${network}`, { cause })
}
