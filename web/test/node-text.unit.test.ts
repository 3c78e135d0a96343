// A dishonest node asks for coins in its free text.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CofferError, type Prepared } from 'coffer-sdk'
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
