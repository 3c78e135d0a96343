/** What a request would do, according to a node, while the user is still filling in its form. */
import type { Ask, Coffer } from 'coffer-sdk'
import { Turns } from 'coffer-sdk/turns.ts'
import { untrack } from 'svelte'
import { net } from './cluster.svelte.ts'
import { coins } from './format.ts'
import type { Quote } from './quote.ts'
import { rejection } from './words.ts'

/**
 * A client for texts that nobody signs. They reserve no nonce, and they leave the record of payments to the signing page: the SDK warns
 * only once that an earlier request was executed, and that warning must reach the user.
 */
const detached = (c: Coffer): Coffer => ({ ...c, link: { ...c.link, payments: undefined, turns: new Turns() } })

/** Identifies the user's input. An offer's expiry follows the clock, so it is left out. */
const inputOf = (ask: Ask | undefined) => ask && JSON.stringify({ ...ask, after: undefined, offerExpires: undefined })

/** Names the fee if it was added to the amount, because a rejection then refers to the sum. */
function addedFee({ least, prepared: { command } }: Quote): string {
  if (!least || !('maxFee' in command)) return ''
  const asset = net.client?.assets[command.pool]
  return asset ? ` A maximum fee of ${coins(command.maxFee, asset, 'up')} is added to your amount.` : ''
}

const debounceMillis = 300
const retryMillis = 8000
const renewMillis = 30_000

export interface LiveQuote {
  /** The quote for the current input. It is undefined until the node has answered. */
  readonly value: Quote | undefined
  /** Why the node would reject the request, as a sentence. Empty if it would not, or has not answered. */
  readonly rejection: string
  readonly failed: unknown
}

/** Keeps a quote for a form's request. Only a change of the input aborts a call. Call it while a component is created. */
export function liveQuote(ask: () => Ask | undefined): LiveQuote {
  const input = $derived(inputOf(ask()))
  let last = $state.raw<{ input: string; value?: Quote; failed?: unknown }>()
  const current = $derived(last?.input === input ? last : undefined)
  $effect(() => {
    const [of, c] = [input, net.client]
    if (!of || !c) return
    const stop = new AbortController()
    const run = async () => {
      const asked = untrack(ask)
      if (!asked) return
      if (document.hidden) {
        timer = setTimeout(run, debounceMillis)
        return
      }
      const result: { value?: Quote; failed?: unknown } = await import('./quote.ts')
        .then(m => m.quote(detached(c), asked, stop.signal))
        .then(
          value => ({ value }),
          (failed: unknown) => ({ failed }),
        )
      if (stop.signal.aborted) return
      last = { input: of, ...result }
      timer = setTimeout(run, result.value?.prepared.preview.code === 'OK' ? renewMillis : retryMillis)
    }
    let timer = setTimeout(run, debounceMillis)
    return () => {
      clearTimeout(timer)
      stop.abort()
    }
  })
  return {
    get value() {
      return current?.value
    },
    get rejection() {
      if (!current?.value) return ''
      const { prepared } = current.value
      return prepared.preview.code === 'OK' ? '' : rejection(prepared) + addedFee(current.value)
    },
    get failed() {
      return current?.failed
    },
  }
}
