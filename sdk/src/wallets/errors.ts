import { CofferError } from '../codes.js'

/** Whether an error means that the user declined a connection, a signature, a switch of network or a transfer in the wallet. */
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

/** Runs a wallet's `connect`. It fails with the codes of release 0.3.0, NOT_SIGNED and MALFORMED, and `reason` says more. */
export const connecting = <T>(run: () => Promise<T>): Promise<T> =>
  step('NOT_CONNECTED', run).catch((error: CofferError) => {
    const { code, message, cause } = error
    if (code === 'WRONG_NETWORK') throw new CofferError('MALFORMED', message, { cause, reason: code })
    const reason = cancelled(error) ? 'DECLINED' : 'WALLET_ERROR'
    throw new CofferError(code === 'MALFORMED' ? code : 'NOT_SIGNED', message, { cause, reason })
  })

/** The error of a `connect` that got no address. Release 0.3.0 gave NOT_SIGNED on Solana, and MALFORMED on the other chains. */
export function noAddress(chain: string): CofferError {
  const code = chain.startsWith('solana:') ? 'NOT_SIGNED' : 'MALFORMED'
  return new CofferError(code, 'the wallet shared no address: unlock it and select an account', { reason: 'NO_ADDRESS' })
}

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
