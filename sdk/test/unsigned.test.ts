import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import test, { type TestContext } from 'node:test'
import { connect } from '../src/index.js'
import { deriveAddress } from '../src/keys/index.js'
import {
  findUnsignedLoans,
  makeReceipt,
  openUnsignedLoan,
  parseReceipt,
  prepareUnsignedLoan,
  receiptFile,
  receiptLink,
  restoreUnsignedLoan,
  unsignedLoan,
  verifyReceipt,
} from '../src/unsigned/index.js'
import { Cluster, type Json, type Lie, pin } from './mock.js'

const to = '0x71C7656EC7ab88b098defB751B7401B5f6d8976F'
const stranger = '0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed'
const refundTo = 'bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080'
const asked = { collateral: '0.5', collateralPool: 'btc', amount: '12000', pool: 'usdt.eth', to, refundTo, overpaymentTo: to }

/** Three nodes that keep unsigned loans, and one prepared loan. */
async function setUp(t: TestContext) {
  const cluster = new Cluster()
  const state = { loan: { phase: 'WAITING' } as Json, finds: [[], [], []] as string[][] }
  const serve =
    (node: number): Lie =>
    (path, answer, response) => {
      if (answer?.addresses && state.loan) answer.loan = { receipt: cluster.posted.find(text => text.includes(answer.id)), ...state.loan }
      const finds = state.finds[node]?.map(account => ({ kind: 'inflow', account }))
      return path.startsWith('/v1/search') && response.end(JSON.stringify({ finds }))
    }
  for (const node of [0, 1, 2]) await cluster.add(t, serve(node))
  const c = await connect({ nodes: cluster.nodes.map(node => node.url), pin })
  const { preview, ...receipt } = await prepareUnsignedLoan(c, asked)
  assert.equal(preview.code, 'OK')
  return { c, cluster, state, receipt }
}

test('texts and account IDs match the vectors of the ledger', () => {
  const file = new URL('../../../ledger/address/testdata/unsigned.json', import.meta.url)
  const vectors: { text: string; account: string }[] = JSON.parse(readFileSync(file, 'utf8'))
  assert.ok(vectors.length > 0)
  for (const { text, account } of vectors) {
    const field = (key: string): string => new RegExp(`\n${key}: (.*)`).exec(text)![1]!
    const spelling = (amount: string, address: string) => {
      const [, fraction, symbol] = field(amount).split(/[. ]/)
      return { symbol: symbol!, decimals: fraction!.length, chain: field(address).split(':', 2).join(':') }
    }
    const pools = { [field('Pool')]: spelling('Amount', 'To'), [field('Collateral pool')]: spelling('Collateral', 'Refund to') }
    const c = { grammar: { brand: text.split(' asks you')[0]!, pools }, pin: { cluster: field('Cluster') } }
    assert.equal(verifyReceipt(c, text).account, account)
  }
})

test('every loan has its own salt', async t => {
  const { c, receipt } = await setUp(t)
  assert.notEqual((await prepareUnsignedLoan(c, asked)).terms.salt, receipt.terms.salt)
})

test('a receipt is rejected if any character is changed or missing', async t => {
  const { c, receipt } = await setUp(t)
  const { text } = receipt
  const rejected = { code: /^(MALFORMED|WRONG_CLUSTER)$/ }
  for (let i = 0; i <= text.length; i++)
    assert.throws(() => verifyReceipt(c, text.slice(0, i) + (text[i] === '2' ? '3' : '2') + text.slice(i + 1)), rejected)
  const link = receiptLink('http://127.0.0.1', receipt)
  for (let i = 0; i < link.length; i++) assert.throws(() => parseReceipt(c, link.slice(0, i)), rejected)
})

test('a consistent receipt is rejected for another account or cluster, or with a sentence as its address', async t => {
  const { c, receipt } = await setUp(t)
  assert.throws(() => verifyReceipt(c, receipt.text, '0'.repeat(32)), /another loan/)
  const foreign = makeReceipt({ ...c, pin: { cluster: `other/${'0'.repeat(32)}` } }, receipt.terms)
  assert.throws(() => verifyReceipt(c, foreign.text), { code: 'WRONG_CLUSTER' })
  assert.throws(() => makeReceipt(c, { ...receipt.terms, refundTo: `${pin.chains.btc}:your own wallet` }), /canonical/)
})

test('a saved receipt has the derived addresses, and only its link is believed', async t => {
  const { c, receipt } = await setUp(t)
  await openUnsignedLoan(c, receipt)
  const file = await receiptFile(c, receipt, 'http://127.0.0.1/')
  const { account } = receipt
  assert.match(file, new RegExp(`top up.*BTC.*\n${deriveAddress(pin, { account, chain: 'btc', purpose: 'supply' }).address}\n`))
  assert.match(file, new RegExp(`repay.*USDT.*\n${deriveAddress(pin, { account, chain: 'eth', purpose: 'repay' }).address}\n`))
  assert.ok(file.includes(`\nhttp://127.0.0.1/#/receipt/${Buffer.from(receipt.text).toString('base64url')}\n`))
  assert.deepEqual(parseReceipt(c, file.replaceAll('\n', '\r\n').replaceAll(to, stranger)), receipt)
})

test('opening succeeds only while the loan waits for collateral, and a node cannot replace its terms', async t => {
  const { c, cluster, state, receipt } = await setUp(t)
  cluster.nonces.set(receipt.account, 0n)
  cluster.refuses = () => 'ACCOUNT_EXISTS'
  state.loan = { phase: 'WAITING', to: stranger }
  assert.equal((await openUnsignedLoan(c, receipt)).loan.to, `eip155:1337:${to}`)
  for (const [loan, code] of [
    [{ phase: 'OVER' }, 'EXPIRED'],
    [{ phase: 'WAITING', status: 'expired' }, 'EXPIRED'],
    [{ phase: 'GRANTED' }, 'ACCOUNT_EXISTS'],
    [undefined, 'UNKNOWN_ACCOUNT'],
  ] as const) {
    state.loan = loan
    await assert.rejects(openUnsignedLoan(c, receipt), { code })
  }
})

test('a pruned loan is restored by posting its text', async t => {
  const { c, cluster, state, receipt } = await setUp(t)
  assert.equal(await unsignedLoan(c, receipt), undefined)
  state.loan = { phase: 'OVER' }
  assert.equal((await restoreUnsignedLoan(c, receipt)).loan.phase, 'OVER')
  assert.deepEqual(cluster.posted, [receipt.text])
})

test('one node cannot add its own loan to those of a transaction', async t => {
  const { c, cluster, state, receipt } = await setUp(t)
  const other = await prepareUnsignedLoan(c, { ...asked, to: stranger })
  for (const loan of [receipt, other]) await openUnsignedLoan(c, loan)
  state.finds = [[other.account, other.account, receipt.account], [receipt.account], [receipt.account]]
  assert.deepEqual(await findUnsignedLoans(c, 'ab'.repeat(32)), [receipt])
  for (const node of cluster.nodes.slice(1)) node.stop()
  await assert.rejects(findUnsignedLoans(c, 'ab'.repeat(32)), { code: 'NO_ANSWER' })
})

test('a node cannot replace or invent the addresses of the automatic return', async t => {
  const { c, state, receipt } = await setUp(t)
  const leg = { pool: 'eth', to: stranger, state: 'PENDING' }
  state.loan = { phase: 'WAITING', autoReturn: { collateral: leg, overpayment: leg } }
  const { overpaymentTo, ...terms } = receipt.terms
  const collateral = { ...leg, pool: 'btc', to: terms.refundTo }
  const overpayment = { ...leg, pool: 'usdt.eth', to: overpaymentTo }
  assert.deepEqual((await openUnsignedLoan(c, receipt)).loan.autoReturn, { collateral, overpayment })
  assert.deepEqual((await openUnsignedLoan(c, makeReceipt(c, terms))).loan.autoReturn, { collateral })
})

test('a receipt is read in every form that the command line reads or saves', async t => {
  const { c, receipt } = await setUp(t)
  // The three lengths end at each position of a base64 group.
  const receipts = ['1', '10', '100'].map(amount => makeReceipt(c, { ...receipt.terms, amount }))
  const forms: Record<string, (text: string, link: string) => string> = {
    'a saved file': (text, link) => `Loan receipt\n\n${link}\n\nThe link contains this text:\n\n${text}\n`,
    'a wrapped link': (_, link) => `${link.replace(/.{20}/g, '$&\r\n ')}\nRegards`,
    'a truncated link before the text': (text, link) => `${link.slice(0, 80)}\n\n${text}`,
    'plain text': text => `\ufeff${text}\n`.replaceAll('\n', '\r\n'),
    'plain text that was pasted into one line': text => text.replaceAll('\n', ' '),
    'a quoted link': (_, link) => `> > ${link.replace(/.{61}/g, '$&\n> > ')}`,
    'quoted text with wrapped lines': text => text.replace(/.{30}/g, '$&\n').replace(/^/gm, '> '),
    'a quoted-printable link': (_, link) => link.replace(/.{75}/g, '$&=\r\n'),
    'a quoted-printable link in one line': (_, link) => link.replace(/.{75}/g, '$&= '),
    'quoted-printable text': text => text.replaceAll(': ', ':=C2=A0').replaceAll('\n', '=20\r\n'),
    'an encoded link': (_, link) => link.replace('#', '%23'),
    'a link in two redirects': (_, link) =>
      `https://a.example/?url=${encodeURIComponent(`https://b.example/?u=${encodeURIComponent(link)}&v=1`)}&data=05`,
    'an email in base64': (_, link) => `Content-Transfer-Encoding: base64\n\n${btoa(`Hello\n${link}\n`).replace(/.{76}/g, '$&\r\n')}`,
    'text in HTML': text => `<div dir="ltr">&gt; ${text.replaceAll(' ', '&nbsp;').replaceAll('\n', '<br>&gt; ')}</div>`,
    'a link in HTML': (_, link) => `<a href="${link}">My loan</a>`,
    'indented text without empty lines': text => text.replace('\n\n', '\n').replace(/.+/g, '    $&  '),
    'text from a word processor': text => text.replaceAll(' ', '\u00a0').replaceAll('-', '\u2011').replaceAll('\n', '\n\n'),
    'text in lowercase with fewer zeros': text => text.toLowerCase().replace('0.50000000', '0.5'),
    'text in capitals': text => text.toUpperCase(),
    'escaped HTML': text => text.replaceAll('/', '&#x2F;').replaceAll(':', '&#58;'),
    'the same receipt twice': (text, link) => `${link} ${text} ${link}`,
  }
  for (const [name, form] of Object.entries(forms))
    await t.test(name, () => {
      for (const { text } of receipts) assert.equal(parseReceipt(c, form(text, receiptLink('http://127.0.0.1', { text }))).text, text)
    })
  assert.throws(() => parseReceipt(c, receipt.text.replace(to, stranger)), { code: 'MALFORMED' })
  assert.throws(() => parseReceipt(c, receipt.text.replace('Auto-return: yes', 'Auto-return: no')), { code: 'MALFORMED' })
  assert.throws(() => parseReceipt(c, `${receiptLink('', receipt)}\n${receipts[0]!.text}`), /several loans/)
})

test('a saved receipt has the title that makes the command line check its addresses', async t => {
  const { c, receipt } = await setUp(t)
  await openUnsignedLoan(c, receipt)
  const source = readFileSync(new URL('../../../cmd/coffer/internal/lending/receipt.go', import.meta.url), 'utf8')
  assert.ok((await receiptFile(c, receipt, 'http://127.0.0.1')).includes(/receiptTitle = "(.+)"/.exec(source)![1]!))
})
