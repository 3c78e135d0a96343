/** Wallet providers to inject into a page. Their keys are generated here or belong to the testnet. */
import assert from 'node:assert/strict'
import { ed25519 } from '@noble/curves/ed25519.js'
import { secp256k1 } from '@noble/curves/secp256k1.js'
import { keccak_256 } from '@noble/hashes/sha3.js'
import { bytesToHex, concatBytes, hexToBytes, utf8ToBytes } from '@noble/hashes/utils.js'
import { base58, base64 } from '@scure/base'
import type { Page } from 'playwright-core'
import { rpc } from './rpc.ts'

export function ethereumKey() {
  const privateKey = secp256k1.utils.randomSecretKey()
  const point = secp256k1.getPublicKey(privateKey, false).slice(1)
  return { privateKey, address: `0x${bytesToHex(keccak_256(point).slice(12))}` }
}

/** Signs as personal_sign does: 65 bytes, with the recovery ID last. */
export function personalSign(privateKey: Uint8Array, hex: string): string {
  const text = hexToBytes(hex.slice(2))
  const digest = keccak_256(concatBytes(utf8ToBytes(`\x19Ethereum Signed Message:\n${text.length}`), text))
  const [recovery = 0, ...rs] = secp256k1.sign(digest, privateKey, { prehash: false, format: 'recovered' })
  return `0x${bytesToHex(Uint8Array.from(rs))}${(27 + recovery).toString(16)}`
}

async function metaMask(page: Page) {
  const { privateKey, address } = ethereumKey()
  await page.exposeFunction('signed', (hex: string) => personalSign(privateKey, hex))
  await page.addInitScript((address: string) => {
    const request = ({ method, params }: { method: string; params?: string[] }) =>
      method === 'personal_sign'
        ? (window as unknown as { signed(hex?: string): Promise<string> }).signed(params?.[0])
        : Promise.resolve([address])
    const detail = { info: { uuid: '1', name: 'MetaMask', icon: '' }, provider: { request } }
    addEventListener('eip6963:requestProvider', () => dispatchEvent(new CustomEvent('eip6963:announceProvider', { detail })))
  }, address)
}

export async function uniSat(page: Page) {
  await page.addInitScript(() => {
    const call = async (path: string, body: object) => {
      const headers = { 'Content-Type': 'application/json', Authorization: `Bearer ${sessionStorage.getItem('coffer.testnet')}` }
      return (await fetch(path, { method: 'POST', headers, body: JSON.stringify(body) })).json()
    }
    Object.assign(window, {
      unisat: {
        requestAccounts: async () => {
          const { signers } = await call('/wallet', {})
          return signers.map((s: { signer: string }) => s.signer.split(':')[2]).filter((a: string) => a.startsWith('bcrt1p'))
        },
        signMessage: async (text: string, type: string) => (type === 'bip322-simple' ? (await call('/sign', { text })).signature : ''),
      },
    })
  })
}

/** A wallet of the Wallet Standard that submits its transactions to the testnet's Solana node. */
export function phantom() {
  const secret = ed25519.utils.randomSecretKey()
  const key = ed25519.getPublicKey(secret)
  const address = base58.encode(key)
  async function inject(page: Page) {
    await page.exposeFunction('signed', (text: string) => [...ed25519.sign(utf8ToBytes(text), secret)])
    await page.exposeFunction('sent', async (bytes: number[]) => {
      // A transaction begins with the number of its signatures, which is one, and the signature's 64 bytes.
      const transaction = Uint8Array.from(bytes)
      const signature = ed25519.sign(transaction.slice(65), secret)
      transaction.set(signature, 1)
      const { error } = await rpc('solana', 'sendTransaction', [base64.encode(transaction), { encoding: 'base64' }])
      assert.ifError(error?.message)
      return [...signature]
    })
    await page.addInitScript(
      ({ address, key }) => {
        const chains = ['solana:mainnet', 'solana:devnet']
        const account = { address, publicKey: Uint8Array.from(key), chains, features: ['solana:signMessage'] }
        const { signed, sent } = window as unknown as { signed(text: string): Promise<number[]>; sent(bytes: number[]): Promise<number[]> }
        const wallet = {
          version: '1.0.0',
          name: 'Phantom',
          icon: '',
          chains,
          accounts: [account],
          features: {
            'standard:connect': { version: '1.0.0', connect: async () => ({ accounts: [account] }) },
            'solana:signMessage': {
              version: '1.1.0',
              signMessage: async ({ message }: { message: Uint8Array }) => [
                { signedMessage: message, signature: Uint8Array.from(await signed(new TextDecoder().decode(message))) },
              ],
            },
            'solana:signAndSendTransaction': {
              version: '1.0.0',
              supportedTransactionVersions: ['legacy'],
              signAndSendTransaction: async ({ transaction }: { transaction: Uint8Array }) => [
                { signature: Uint8Array.from(await sent([...transaction])) },
              ],
            },
          },
        }
        const register = (api: { register(w: object): void }) => api.register(wallet)
        addEventListener('wallet-standard:app-ready', e => register((e as CustomEvent).detail))
        dispatchEvent(new CustomEvent('wallet-standard:register-wallet', { detail: register }))
      },
      { address, key: [...key] },
    )
  }
  return { address, inject }
}

export const wallets: [name: string, inject: (page: Page) => Promise<void>][] = [
  ['MetaMask', metaMask],
  ['UniSat', uniSat],
  ['Phantom', page => phantom().inject(page)],
]
