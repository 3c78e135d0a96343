// A borrower whose key is in UniSat's own library, which the SDK's UniSat connector calls as it would call the extension.
// The arguments are the name of a command below and its parameters. NODE_PATH must contain the library.
import { readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { broadcastRelease, escrowOffer, prepareRelease, readEscrow, verifyEscrow } from '../../../sdk/dist/src/escrow/index.js'
import { connect, prepare, submit } from '../../../sdk/dist/src/index.js'
import { findWallets } from '../../../sdk/dist/src/wallets/index.js'

const require = createRequire(import.meta.url)
const { bitcoin, ECPair } = require('@unisat/wallet-sdk/lib/bitcoin-core')
const { NetworkType } = require('@unisat/wallet-sdk/lib/network')
const { AddressType } = require('@unisat/wallet-sdk/lib/types')
const { LocalWallet } = require('@unisat/wallet-sdk/lib/wallet')

const keyFile = 'unisat.json'
const network = bitcoin.networks.regtest

function load() {
  const { wif, addressType } = JSON.parse(readFileSync(keyFile, 'utf8'))
  return new LocalWallet(wif, AddressType[addressType], NetworkType.REGTEST)
}

async function connectWallet(api) {
  const library = load()
  const unisat = {
    requestAccounts: async () => [library.address],
    getPublicKey: () => library.getPublicKey(),
    signMessage: (text, type) => library.signMessage(text, type),
    signPsbt: async (hex, options) => (await library.signPsbt(bitcoin.Psbt.fromHex(hex, { network }), options)).toHex(),
  }
  const c = await connect({ nodes: [api] })
  globalThis.window = Object.assign(new EventTarget(), { unisat })
  const wallet = await (await findWallets(c)).find(found => found.name === 'UniSat').connect()
  return { c, wallet, holder: await wallet.escrowSigner() }
}

const commands = {
  create(addressType) {
    writeFileSync(keyFile, JSON.stringify({ wif: ECPair.makeRandom({ network }).toWIF(), addressType }), { mode: 0o600 })
    console.log(load().address)
  },

  async open(api, collateral, amount, to, height, guardians) {
    const { c, wallet, holder } = await connectWallet(api)
    const accepted = await escrowOffer(c)
    const terms = { collateral, amount, pool: 'usdt.eth', to, refundTo: holder.address, key: holder.key, blocks: 4320 }
    const request = await prepare(c, { action: 'Open escrow', signer: wallet.signer, ...terms })
    await submit(c, request, await wallet.sign(request.text))
    const signed = request.command
    const loan = await readEscrow(c, signed.account)
    const verified = await verifyEscrow(c, loan, { signed, accepted, height: Number(height), guardians: guardians.split(',') })
    const address = await (await verified.prove(holder)).address(async kit => {
      writeFileSync(kit.fileName, kit.text)
      return true
    })
    console.log(JSON.stringify({ account: signed.account, address }))
  },

  async release(api, account) {
    const { c, holder } = await connectWallet(api)
    const release = prepareRelease(await readEscrow(c, account), { to: holder.address, feeRate: 2000 })
    await broadcastRelease(c, await release.sign(holder))
  },
}

const [command, ...parameters] = process.argv.slice(2)
await commands[command](...parameters)
