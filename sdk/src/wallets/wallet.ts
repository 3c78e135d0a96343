import { CofferError, type Signed } from '../index.js'

/** Who signs a text. `sign` refuses texts that name another signer. */
export interface Wallet {
  /** CAIP-10 */
  signer: string
  scheme: Signed['scheme']
  sign(text: string): Promise<Signed>
}

/** A wallet that this browser has. `connect` opens it and asks its user. */
export interface Found {
  name: string
  /** data: URL, as the wallet gives it. */
  icon?: string
  /** CAIP-2 id of the chain that its address will be on. */
  chain: string
  connect(): Promise<Wallet>
}

/** The wallet that a family's calls make: its signer is compared with the text before anything opens. */
export function walletOf(
  signer: string,
  scheme: Signed['scheme'],
  sign: (text: string) => Promise<Omit<Signed, 'scheme'> & { scheme?: Signed['scheme'] }>,
): Wallet {
  return {
    signer,
    scheme,
    async sign(text) {
      const named = /\nSigner: (.*)\n/.exec(text)?.[1]
      const linked = text.includes(`\nNew wallet: ${signer}\n`) // it signs too
      if (named !== signer && !linked)
        throw new CofferError('MALFORMED', `the message must be signed by ${named}, but the wallet's address is ${signer}`)
      return { scheme, ...(await asked(sign(text))) }
    },
  }
}

/** What a wallet answers; whatever it throws, and silence from a closed one, is NOT_SIGNED. */
export async function asked<T>(answer: Promise<T>): Promise<T> {
  try {
    return await answer
  } catch (cause) {
    if (cause instanceof CofferError) throw cause
    const said = (cause as { message?: unknown } | null)?.message
    throw new CofferError('NOT_SIGNED', typeof said === 'string' ? `the wallet did not sign: ${said}` : undefined, { cause })
  }
}
