/** An EIP-1193 wallet that signs with its own key and forwards everything else to the testnet's node of its network. */
import assert from 'node:assert/strict'
import { secp256k1 } from '@noble/curves/secp256k1.js'
import { keccak_256 } from '@noble/hashes/sha3.js'
import { bytesToHex, concatBytes, hexToBytes } from '@noble/hashes/utils.js'
import type { Page } from 'playwright-core'
import { type Answer, rpc } from './rpc.ts'
import { ethereumKey, personalSign } from './wallets.ts'

export interface Transaction {
  from: string
  to: string
  value?: string
  data?: string
}

type Network = 'ethereum' | 'base'

async function quantity(network: Network, method: string, ...params: unknown[]): Promise<bigint> {
  const { result, error } = await rpc(network, method, params)
  assert.ifError(error?.message)
  return BigInt(result as string)
}

function integer(n: bigint): Uint8Array {
  const hex = n === 0n ? '' : n.toString(16)
  return hexToBytes(hex.length % 2 ? `0${hex}` : hex)
}

function prefixed(offset: number, bytes: Uint8Array): Uint8Array {
  if (bytes.length < 56) return concatBytes(Uint8Array.of(offset + bytes.length), bytes)
  const length = integer(BigInt(bytes.length))
  return concatBytes(Uint8Array.of(offset + 55 + length.length), length, bytes)
}

/** RLP of a flat list. */
function rlp(items: (bigint | Uint8Array)[]): Uint8Array {
  const strings = items.map(item => (typeof item === 'bigint' ? integer(item) : item))
  return prefixed(0xc0, concatBytes(...strings.map(s => (s.length === 1 && (s[0] ?? 0) < 0x80 ? s : prefixed(0x80, s)))))
}

export class Provider {
  key = ethereumKey()
  /** The testnet's network that the wallet is on. */
  network: Network = 'ethereum'
  /** Whether the page has access to the account. */
  trusts = false
  /** The chain ID of another network on which the wallet is. Its user then declines to switch. */
  otherNetwork: string | undefined
  /** The user declines every prompt. */
  declines = false
  /** The wallet broadcasts, but reports a failure. */
  losesAnswer = false
  /** Every transaction that the page asked for. */
  requested: Transaction[] = []

  constructor(readonly name: string) {}

  async #answer(method: string, params: unknown[] = []): Promise<Answer> {
    const declined = { error: { code: 4001, message: 'User rejected the request.' } }
    switch (method) {
      case 'eth_requestAccounts':
        if (this.declines) return declined
        this.trusts = true
        return { result: [this.key.address] }
      case 'eth_accounts':
        return { result: this.trusts ? [this.key.address] : [] }
      case 'wallet_revokePermissions':
        this.trusts = false
        return { result: null }
      case 'wallet_switchEthereumChain':
        if (this.otherNetwork) return declined
        this.network =
          BigInt((params[0] as { chainId: string }).chainId) === (await quantity('ethereum', 'eth_chainId')) ? 'ethereum' : 'base'
        return { result: null }
      case 'eth_chainId':
        return this.otherNetwork ? { result: this.otherNetwork } : rpc(this.network, method)
      case 'personal_sign':
        return this.declines ? declined : { result: personalSign(this.key.privateKey, params[0] as string) }
      case 'eth_sendTransaction': {
        this.requested.push(params[0] as Transaction)
        if (this.declines) return declined
        const sent = await this.#broadcast(params[0] as Transaction)
        return this.losesAnswer ? { error: { code: -32603, message: 'Request timed out.' } } : sent
      }
      default:
        return rpc(this.network, method, params)
    }
  }

  /** Signs a legacy transaction as EIP-155 specifies. */
  async #broadcast({ from, to, value = '0x0', data = '0x' }: Transaction): Promise<Answer> {
    assert.equal(from.toLowerCase(), this.key.address)
    const chain = await quantity(this.network, 'eth_chainId')
    const fields = [
      await quantity(this.network, 'eth_getTransactionCount', from, 'pending'),
      2n * (await quantity(this.network, 'eth_gasPrice')),
      await quantity(this.network, 'eth_estimateGas', { from, to, value, data }),
      hexToBytes(to.slice(2)),
      BigInt(value),
      hexToBytes(data.slice(2)),
    ]
    const digest = keccak_256(rlp([...fields, chain, 0n, 0n]))
    const signed = secp256k1.sign(digest, this.key.privateKey, { prehash: false, format: 'recovered' })
    const { r, s, recovery = 0 } = secp256k1.Signature.fromBytes(signed, 'recovered')
    return rpc(this.network, 'eth_sendRawTransaction', [`0x${bytesToHex(rlp([...fields, 2n * chain + 35n + BigInt(recovery), r, s]))}`])
  }

  /** Puts the wallet into the page by EIP-6963. */
  inject = async (page: Page) => {
    await page.exposeFunction('askWallet', (method: string, params?: unknown[]) => this.#answer(method, params))
    await page.addInitScript(name => {
      const { askWallet } = window as unknown as { askWallet(method: string, params?: unknown[]): Promise<Answer> }
      const listeners = new Set<(accounts: string[]) => void>()
      addEventListener('test:accounts', e => {
        for (const listener of [...listeners]) listener((e as CustomEvent<string[]>).detail)
      })
      const provider = {
        async request({ method, params }: { method: string; params?: unknown[] }) {
          const { result, error } = await askWallet(method, params)
          if (error) throw Object.assign(new Error(error.message), error)
          return result
        },
        on: (event: string, listener: () => void) => event === 'accountsChanged' && listeners.add(listener),
        removeListener: (_: string, listener: () => void) => listeners.delete(listener),
      }
      const icon = `data:image/svg+xml,${encodeURIComponent('<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 2 2"><circle cx="1" cy="1" r="1" fill="teal"/></svg>')}`
      const detail = { info: { uuid: crypto.randomUUID(), name, icon, rdns: 'test.wallet' }, provider }
      const announce = () => dispatchEvent(new CustomEvent('eip6963:announceProvider', { detail }))
      addEventListener('eip6963:requestProvider', announce)
      announce()
    }, this.name)
  }

  async changeAccount(page: Page) {
    this.key = ethereumKey()
    await page.evaluate(address => dispatchEvent(new CustomEvent('test:accounts', { detail: [address] })), this.key.address)
  }
}
