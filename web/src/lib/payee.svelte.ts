/** The address in a form's field: what it stands for, or why it cannot be paid. */
import { type Asset, CofferError, read } from 'coffer-sdk'
import { net } from './cluster.svelte.ts'
import { bare } from './format.ts'
import { readPayee } from './payee.ts'
import { isOn, ownAddress, wallet } from './wallet.svelte.ts'
import { fromNode, refusal } from './words.ts'

/** The connected wallet's address on an asset's chain, or an empty string. */
export function walletAddress(asset: Asset | undefined): string {
  const w = wallet.current
  if (!asset || !w) return ''
  // Internet Identity has a separate principal for each site, so coins sent to it appear in no wallet.
  if (isOn(asset.caip2, w.signer) && w.name !== 'Internet Identity') return bare(w.signer)
  return w.test ? ownAddress(asset.caip2) : ''
}

/** The specific cause in a node's rejection of an address, without the general advice before it and the error class after it. */
const causeOf = (message: string) =>
  fromNode(message.replace(/^.*?\bto: /, '').replace(/( \(not a valid [^)]*\))?\)$/, '')) || refusal('DESTINATION_REFUSED')

export interface Payee {
  readonly asset: Asset | undefined
  /** CAIP-10. It is empty if the field is blank or has a problem. */
  readonly address: string
  readonly problem: string
  /** What the user should check, although the address can be paid. */
  readonly warning: string
  /** The field holds a payment link with an amount, so the fee must be added to that amount. */
  readonly feeOnTop: boolean
}

/** Checks a field at once, and then asks a node, which also verifies checksums. Call it while a component is created. */
export function livePayee(field: () => { text: string; asset: Asset | undefined; amount?: string | undefined; whole?: boolean }): Payee {
  const asset = $derived(field().asset)
  const local = $derived(asset ? readPayee(field().text, asset, field().amount, field().whole) : { address: '', problem: '' })
  const address = $derived(local.address)
  let rejected = $state.raw<{ address: string; asset: Asset; problem: string }>()
  $effect(() => {
    const [c, to, of] = [net.client, address, asset]
    if (!c || !to || !of) return
    const stop = new AbortController()
    const timer = setTimeout(async () => {
      try {
        await read(c, '/v1/pools/{id}', { id: of.id, to }, stop.signal)
      } catch (error) {
        // Any other failure says nothing about the address, which is checked again before signing.
        if (error instanceof CofferError && error.code === 'DESTINATION_REFUSED')
          rejected = { address: to, asset: of, problem: error.message }
      }
    }, 300)
    return () => {
      clearTimeout(timer)
      stop.abort()
    }
  })
  const problem = $derived(rejected?.address === address && rejected.asset.id === asset?.id ? causeOf(rejected.problem) : local.problem)
  return {
    get asset() {
      return asset
    },
    get address() {
      return problem ? '' : address
    },
    get problem() {
      return problem
    },
    get warning() {
      return local.warning ?? ''
    },
    get feeOnTop() {
      return 'feeOnTop' in local
    },
  }
}
