import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Asset } from '../src/index.js'
import { linkedAddress } from '../src/link.js'

const btc: Asset = { id: 'btc', symbol: 'BTC', decimals: 8, chain: 'btc', caip2: 'bip122:test', token: '', stable: false, pool: true }
const eth: Asset = { ...btc, id: 'eth', symbol: 'ETH', decimals: 18, chain: 'eth', caip2: 'eip155:1' }
const usdt: Asset = { ...eth, id: 'usdt.eth', symbol: 'USDT', decimals: 6, token: '0xdAC17F958D2ee523a2206206994597C13D831ec7' }
const segwit = 'bc1qw508d6qejxtdg4y5r3zarvary0c5xw7kv8f3t4'
const hex = '0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed'

test('a bitcoin: or ethereum: link gives its address if it asks for what is paid', () => {
  assert.equal(linkedAddress(`bitcoin:${segwit}?amount=0.50&label=A%20shop&lightning=lnbc1`, btc, '0.5'), segwit)
  assert.equal(linkedAddress(`BITCOIN:${segwit.toUpperCase()}`, btc, 'max'), segwit.toUpperCase())
  assert.equal(linkedAddress(`ethereum:${hex}`, usdt, '5'), hex)
  assert.equal(linkedAddress(`ethereum:pay-${hex}@1?value=2.014e18&gas=21000`, eth, '2.014'), hex)
  assert.equal(linkedAddress(`ethereum:${hex}@0x1?value=1000`, eth, '0.000000000000001'), hex)
})

test('a link that asks for anything else is rejected with its cause', () => {
  for (const [link, asset, cause] of [
    [`bitcoin:${segwit}?amount=4`, btc, /asks for 4 BTC, but you entered a different amount/],
    [`bitcoin:${segwit}?amount=5&AMOUNT=4`, btc, /exactly one value for amount/],
    [`bitcoin:${segwit}?amount=5,0`, btc, /invalid amount/],
    [`bitcoin:${segwit}?req-pop=x`, btc, /unsupported field "req-pop"/],
    [`bitcoin:${segwit}?bc=bc1qother`, btc, /two addresses/],
    ['bitcoin:?lightning=lnbc1', btc, /no on-chain address/],
    [`bitcoin:${segwit}`, eth, /for a payment on Bitcoin/],
    [`ethereum:${hex}@137`, usdt, /is for chain 137/],
    [`ethereum:${hex}@polygon`, usdt, /invalid chain/],
    [`ethereum:${usdt.token}/transfer?address=${hex}&uint256=5e6`, usdt, /calls a contract/],
    [`ethereum:${hex}?value=5000000`, usdt, /asks for ETH, not for USDT/],
    [`ethereum:${hex}?value=5`, eth, /different amount/],
    [`ethereum:${hex}?data=0x00`, eth, /unsupported field "data"/],
  ] as const)
    assert.throws(() => linkedAddress(link, asset, '5'), cause, link)
})
