// Prints the markets whenever they change: node dist/examples/dashboard.js
import { connect, pools, watch } from 'coffer-sdk'

const c = await connect({ nodes: (process.env.COFFER_API ?? 'http://127.0.0.1:7001').split(',') })
const percent = (rate: string): string => `${(100 * Number(rate)).toFixed(2)}%`
const number = (text: string): string => Number(text).toLocaleString('en-US', { maximumFractionDigits: 8 })

async function show(): Promise<void> {
  console.table(
    (await pools(c)).map(p => ({
      Pool: p.id,
      'Price (USD)': p.price ? number(p.price.low) : 'unknown',
      'Supply APY': percent(p.supplyApy),
      'Borrow APY': percent(p.borrowApy),
      'Available liquidity': number(p.cash),
    })),
  )
}

await show()
for await (const f of watch(c, ['markets'])) if (f.kind === 'ledger' || f.kind === 'reset') await show()
