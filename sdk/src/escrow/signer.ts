/** Obtains the borrower's signatures from a wallet or a private key. */
import { schnorr } from '@noble/curves/secp256k1.js'
import { bytesToHex } from '@noble/hashes/utils.js'
import { CofferError } from '../codes.js'
import type { EscrowSigner } from '../wallets/wallet.js'
import { encodePsbt, signaturesIn } from './psbt.js'
import { borrowerSignatures, digests, type Spend } from './spend.js'
import { xOnlyKey } from './terms.js'

/** Holds the borrower's key, and signs digests with BIP-340. */
export interface DigestSigner {
  /** The untweaked x-only key, in lowercase hex. */
  key: string
  signDigest(digest: Uint8Array): Uint8Array | Promise<Uint8Array>
}

export type Signer = EscrowSigner | DigestSigner

/** A signer for a program that holds the borrower's private key of 32 bytes. */
export function keySigner(privateKey: Uint8Array): DigestSigner {
  return { key: bytesToHex(schnorr.getPublicKey(privateKey)), signDigest: digest => schnorr.sign(digest, privateKey) }
}

/** A signer for a wallet outside the program. `exchange` passes it a PSBT in base64, and resolves to the signed one as text or a file. */
export function psbtSigner(publicKey: string, exchange: (psbt: string) => Promise<string | Uint8Array>): EscrowSigner {
  return { key: xOnlyKey(publicKey), signPsbt: psbt => exchange(psbt) }
}

/** Returns one verified signature for each input. */
export async function signaturesBy(signer: Signer, spend: Spend): Promise<Uint8Array[]> {
  const { key } = spend.contract.terms
  if (signer.key !== key) throw new CofferError('CANNOT_SIGN_ESCROW', `this wallet has another key: select the account with the key ${key}`)
  const offered =
    'signPsbt' in signer
      ? signaturesIn(spend, await signer.signPsbt(encodePsbt(spend), spend.coins.length))
      : await Promise.all(digests(spend).map(async digest => [await signer.signDigest(digest)]))
  return borrowerSignatures(spend, offered)
}
