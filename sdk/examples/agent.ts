// Prepares a request without signing it: node dist/examples/agent.js eip155:1337:0x… 100 0x…
// The agent holds no key. Give its output to the key holder, who reviews the message and signs it unchanged.
import { account, accountOf, connect, prepare } from 'coffer-sdk'

const [signer = '', amount = '', to = ''] = process.argv.slice(2)
const c = await connect({ nodes: (process.env.COFFER_API ?? 'http://127.0.0.1:7001').split(',') })
const { health } = await account(c, accountOf(c, signer))
const { text, id, preview } = await prepare(c, { action: 'Borrow', signer, pool: 'usdt.eth', amount, to })
const after = preview.after?.healthFactorShown
console.log(
  JSON.stringify({ text, id, code: preview.code, accepted: preview.accepted, health: [health.healthFactorShown, after] }, null, 2),
)
