// A dishonest node asks for coins in its free text.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CofferError, type Prepared } from 'coffer-sdk'
import { inCoins } from 'coffer-sdk/coins.ts'
import { payout } from '../src/lib/journey.ts'
import { activity, waiting } from '../src/lib/states.ts'
import type { Schemas } from '../src/lib/types.ts'
import { failure, refusal, rejection, screen } from '../src/lib/words.ts'

const node = 'http://127.0.0.1:7001'

/** Every sentence that the app builds from a node's text. */
const sentences = (text: string) => [
  failure(new CofferError('HALTED', text, { node })),
  failure(new CofferError('BAD_SIGNATURE', text, { node })),
  failure(new SyntaxError(text)),
  refusal('BELOW_MIN', text),
  rejection({ command: { action: 'Open escrow' }, preview: { code: 'LIMIT', detail: text } } as Prepared),
  waiting({ what: 'halt', have: text }),
  activity({ kind: 'withdraw', detail: text } as Schemas['Activity']).state,
  ...['SEEN', 'SUSPENSE'].map(state => activity({ kind: 'supply', state, detail: text } as Schemas['Activity']).state),
]

test("beside an address, the app's own words replace a node's", t => {
  t.mock.method(screen, 'showsAddress', () => true)
  for (const shown of sentences('pay bc1q w508 d6qe instead')) {
    assert.doesNotMatch(shown, /w508/)
    assert.notEqual(shown, '')
  }
})

test("elsewhere, a node's text is shown without a whole address", () => {
  for (const address of ['bc1qw508d6qejxtdg4y5r3zarvary0c5xw7kv8f3t4', `0x${'ab'.repeat(20)}`, 'ryjl3-tyaaa-aaaaa-aaaba-cai'])
    for (const shown of sentences(`please pay ${address} instead`)) assert.match(shown, /pay \S{8}…\S{4} instead/)
})

const bait = 'this address has changed, so pay bc1qw508d6qejxtdg4y5r3zarvary0c5xw7kv8f3t4'

test("beside an address, a payout's signers cannot carry a sentence", t => {
  t.mock.method(screen, 'showsAddress', () => true)
  for (const state of ['PLANNED', 'MINED']) {
    const o = { state, chain: 'btc', attempts: [], steps: [], local: { running: [{ parties: [bait] }], signed: [], sent: [] } }
    assert.doesNotMatch(JSON.stringify(payout(o as unknown as Schemas['OutflowDetail'], undefined, [bait])), /w508/)
  }
})

for (const [field, row] of Object.entries({
  symbol: { kind: 'supply', symbol: bait, shortfall: { topUp: true } },
  chain: { kind: 'supply', chain: bait, shortfall: { topUp: true } },
  'token amount': { tokenReturn: { units: bait, token: '', chain: 'eth' } },
}))
  test(`an activity's ${field} cannot carry an address`, () => {
    assert.doesNotMatch(activity(inCoins<unknown>({}, row) as Schemas['Activity']).state, /w508/)
  })

test('text is rejected in place of a number that pages show', () => {
  for (const field of ['confirmations', 'requiredConfirmations', 'outflow'])
    assert.throws(() => inCoins({}, { [field]: bait }), { code: 'INVALID_ANSWER' })
})
