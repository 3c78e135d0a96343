/** A node's quote for one request. Only a completed form needs it, so it is not in the first download. */
import { type Ask, type Coffer, CofferError, type Pool, type Prepared, pools, prepare, textId, toDecimal, toUnits } from 'coffer-sdk'
import { prepareUnsignedLoan } from 'coffer-sdk/unsigned/loan.ts'

export interface Quote {
  prepared: Prepared
  /** The maximum fee exceeds 5% of the amount. The user must accept it before signing. */
  costly: boolean
  /** With the fee on top, the amount that the user entered. The request is for this amount plus the maximum fee. */
  least: string | undefined
  /** The pools against which the node's health factors are checked. */
  pools: Pool[]
}

/** A loan with an empty signer is an unsigned loan. It is returned in the shape of a request, so that the same parts can show it. */
async function prepareAny(c: Coffer, ask: Ask, signal: AbortSignal): Promise<Prepared> {
  if (ask.action !== 'Open loan' || ask.signer) return prepare(c, ask, { signal })
  const { text, account, terms, preview } = await prepareUnsignedLoan(c, ask, { signal })
  return { text, id: textId(text), preview, command: { ...ask, ...terms, account, cluster: c.pin.cluster, nonce: 0n } }
}

/** Prepares a request like `prepare`, but reports a high fee instead of rejecting it. */
export async function quote(c: Coffer, ask: Ask, signal: AbortSignal): Promise<Quote> {
  const listed = pools(c)
  const capped = (maxFee: string) => prepareAny(c, { ...ask, maxFee } as Ask, signal)
  const priced = async () => {
    try {
      return { prepared: await prepareAny(c, ask, signal), costly: false }
    } catch (error) {
      if (!(error instanceof CofferError) || error.code !== 'FEE_DOUBTFUL' || !error.found) throw error
      const prepared = await capped(error.found)
      const pool = (await listed).find(p => p.id === error.pool)
      if (prepared.preview.code !== 'BELOW_MIN' || !pool?.payoutFee.fee) return { prepared, costly: true }
      // The suggested maximum may leave nothing to pay out, although the current fee plus a tenth does.
      const tight = await capped(toDecimal((toUnits(pool.payoutFee.fee, pool.decimals) * 11n) / 10n, pool.decimals))
      return { prepared: tight.preview.code === 'OK' ? tight : prepared, costly: true }
    }
  }
  // The SDK reports ALREADY_DONE only once, so a failure to read the pools must not replace that error.
  listed.catch(() => undefined)
  return { ...(await priced()), least: ask.feeOnTop && 'amount' in ask ? ask.amount : undefined, pools: await listed }
}
