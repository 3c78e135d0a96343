import { secp256k1 } from '@noble/curves/secp256k1.js'
import { keccak_256 } from '@noble/hashes/sha3.js'
import { bytesToHex, concatBytes, utf8ToBytes } from '@noble/hashes/utils.js'
import { checksummed, type Signed } from '../src/index.js'

/** An Ethereum wallet for test networks, with a temporary key. It signs as `personal_sign` does. */
export function testWallet(chain = 'eip155:1337'): { signer: string; address: string; sign(text: string): Promise<Signed> } {
  const secretKey = secp256k1.utils.randomSecretKey()
  const address = checksummed(bytesToHex(keccak_256(secp256k1.getPublicKey(secretKey, false).slice(1)).slice(12)))
  return {
    address,
    signer: `${chain}:${address}`,
    async sign(text) {
      const message = utf8ToBytes(text)
      const hash = keccak_256(concatBytes(utf8ToBytes(`\x19Ethereum Signed Message:\n${message.length}`), message))
      const s = secp256k1.sign(hash, secretKey, { prehash: false, format: 'recovered' })
      return { scheme: 'eip191', signature: `0x${bytesToHex(s.slice(1))}${(27 + s[0]!).toString(16)}` }
    },
  }
}
