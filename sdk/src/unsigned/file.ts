/** The receipt as a text for the borrower to save or print. */
import type { Coffer } from '../client.js'
import { depositAddress, type Purpose } from '../keys/derive.js'
import { type Receipt, receiptLink } from './receipt.js'

/**
 * Returns the terms of an existing loan, its locally derived deposit addresses, and its link to the app at `origin`.
 * `describe` names an asset and its network for the reader.
 */
export async function receiptFile(
  c: Coffer,
  receipt: Receipt,
  origin: string,
  describe = (asset: string): string => `${c.assets[asset]?.symbol} on ${c.assets[asset]?.chain} (${c.assets[asset]?.caip2})`,
): Promise<string> {
  const { account, terms } = receipt
  const destination = async (asset: string, purpose: Purpose): Promise<string> => {
    const { address, taproot, icrc1 } = await depositAddress(c, { account, asset, purpose })
    const shown = icrc1 ? `${icrc1}\nor, from an exchange, to the account ID:\n${address}` : (taproot ?? address)
    return `send only ${describe(asset)} to:\n${shown}`
  }
  const [supply, repay] = await Promise.all([destination(terms.collateralPool, 'supply'), destination(terms.pool, 'repay')])
  const bare = (caip10 = 'none'): string => caip10.slice(caip10.lastIndexOf(':') + 1)
  // `coffer receipt` checks the addresses of a file that has the words "Loan receipt".
  return `Loan receipt from ${c.grammar.brand}

Loan: ${account}
Cluster: ${c.pin.cluster}
Collateral: ${terms.collateral} ${describe(terms.collateralPool)}
Amount: ${terms.amount} ${describe(terms.pool)}
Maximum network fee: ${terms.maxFee} ${describe(terms.pool)}
Payout address: ${bare(terms.to)}
Collateral return address: ${bare(terms.refundTo)}
Overpayment address: ${bare(terms.overpaymentTo)}

To deposit or top up the collateral, ${supply}

To repay, ${repay}

Open the link before you send anything. It shows the current amounts and
deposit addresses, which change if the cluster rotates its keys. If your
collateral arrived too late, use the link to have it returned.
Anybody with the link can see the loan, but cannot redirect its coins.

${receiptLink(origin, receipt)}
`
}
