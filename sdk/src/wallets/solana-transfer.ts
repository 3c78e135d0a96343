import { ed25519 } from '@noble/curves/ed25519.js'
import { numberToBytesLE } from '@noble/curves/utils.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { concatBytes, utf8ToBytes } from '@noble/hashes/utils.js'
import { base58 } from '@scure/base'
import { type Asset, CofferError } from '../index.js'

const systemProgram = '11111111111111111111111111111111'
const tokenProgram = 'TokenkegQfeZyiNwAJbNbGKPFXCWuBvf9Ss623VQ5DA'
const associatedTokenProgram = 'ATokenGPvbdGVxr1b2hvZbsiqW5xWH25efTNsLJA8knL'

/**
 * An unsigned legacy transaction in which `from` pays `to`. Tokens move between the two associated token accounts, which is where the
 * nodes look for deposits, and the recipient's is created if it does not exist. The wallet adds its own priority fee.
 */
export function transferTransaction(asset: Asset, from: string, to: string, units: bigint, blockhash: string): Uint8Array {
  if (to === from) throw new CofferError('MALFORMED', "the recipient is the wallet's own address")
  if (to === systemProgram || to === asset.token || !onCurve(key(to)))
    throw new CofferError('MALFORMED', `${to} is not the address of a wallet, so coins sent to it could be lost`)
  const amount = numberToBytesLE(units, 8)
  if (!asset.token) {
    const transfer = concatBytes(Uint8Array.of(2, 0, 0, 0), amount)
    return encode([from, to], [systemProgram], blockhash, [{ program: systemProgram, accounts: [from, to], data: transfer }])
  }
  const mint = asset.token
  const [source, destination] = [tokenAccount(from, mint), tokenAccount(to, mint)]
  const createIdempotent = Uint8Array.of(1)
  const transferChecked = concatBytes(Uint8Array.of(12), amount, Uint8Array.of(asset.decimals))
  return encode([from, source, destination], [to, mint, systemProgram, tokenProgram, associatedTokenProgram], blockhash, [
    { program: associatedTokenProgram, accounts: [from, destination, to, mint, systemProgram, tokenProgram], data: createIdempotent },
    { program: tokenProgram, accounts: [source, mint, destination, from], data: transferChecked },
  ])
}

interface Instruction {
  program: string
  accounts: string[]
  data: Uint8Array
}

/** The first writable account is the fee payer and the only signer. Every list is shorter than 128, so its length takes one byte. */
function encode(writable: string[], readonly: string[], blockhash: string, instructions: Instruction[]): Uint8Array {
  const keys = [...writable, ...readonly]
  const list = (items: Uint8Array[]): Uint8Array => concatBytes(Uint8Array.of(items.length), ...items)
  const index = (address: string): Uint8Array => Uint8Array.of(keys.indexOf(address))
  return concatBytes(
    list([new Uint8Array(64)]),
    Uint8Array.of(1, 0, readonly.length),
    list(keys.map(key)),
    key(blockhash),
    list(instructions.map(i => concatBytes(index(i.program), list(i.accounts.map(index)), Uint8Array.of(i.data.length), i.data))),
  )
}

function key(text: string): Uint8Array {
  const bytes = /^[1-9A-HJ-NP-Za-km-z]{32,44}$/.test(text) ? base58.decode(text) : undefined
  if (bytes?.length !== 32) throw new CofferError('MALFORMED', `${JSON.stringify(text.slice(0, 50))} is not 32 bytes in Base58`)
  return bytes
}

/** Solana accepts non-canonical encodings of points, as ZIP 215 does. */
const onCurve = (bytes: Uint8Array): boolean => ed25519.utils.isValidPublicKey(bytes, true)

function tokenAccount(owner: string, mint: string): string {
  const seeds = concatBytes(key(owner), key(tokenProgram), key(mint))
  for (let bump = 255; bump > 0; bump--) {
    const address = sha256(concatBytes(seeds, Uint8Array.of(bump), key(associatedTokenProgram), utf8ToBytes('ProgramDerivedAddress')))
    if (!onCurve(address)) return base58.encode(address)
  }
  throw new CofferError('MALFORMED', `${owner} cannot have a token account`)
}
