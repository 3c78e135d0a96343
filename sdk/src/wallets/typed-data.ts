import { type Coffer, CofferError, parse, textId } from '../index.js'
import { isEvm } from '../networks.js'

/** The argument of `eth_signTypedData_v4` (EIP-712). */
export interface TypedData {
  types: Record<string, { name: string; type: string }[]>
  primaryType: string
  domain: { name: string; version: string; chainId: number; salt: `0x${string}` }
  message: Record<string, string>
}

const joined = (words: string): string => words.replace(/[ -](.)/g, (_, letter: string) => letter.toUpperCase())

/**
 * Returns a message as the fields that the scheme eip712 signs. `signer` is the CAIP-10 ID of the wallet, and gives the domain its chain
 * ID. Wallets refuse typed data unless they are on that network, whereas eip191 works on any network.
 */
export function typedData(c: Pick<Coffer, 'grammar'>, text: string, signer: string): TypedData {
  const { action, cluster } = parse(c.grammar, text)
  const chainId = Number(signer.split(':')[1])
  if (!isEvm(signer) || !Number.isSafeInteger(chainId))
    throw new CofferError('MALFORMED', 'typed data needs the CAIP-10 ID of an Ethereum wallet, such as eip155:1:0x…')
  const fields = [...text.matchAll(/^([A-Z])([\w -]*): (.*)$/gm)].map(
    ([, first = '', rest = '', value = '']) => [first.toLowerCase() + joined(rest), value] as const,
  )
  const primaryType = joined(action)
  const domainTypes = { name: 'string', version: 'string', chainId: 'uint256', salt: 'bytes32' }
  return {
    types: {
      EIP712Domain: Object.entries(domainTypes).map(([name, type]) => ({ name, type })),
      [primaryType]: fields.map(([name]) => ({ name, type: 'string' })),
    },
    primaryType,
    domain: { name: c.grammar.brand, version: '1', chainId, salt: `0x${textId(cluster)}` },
    message: Object.fromEntries(fields),
  }
}
