// A local Solana node: Agave's runtime, provided by LiteSVM, behind JSON-RPC on loopback.
//
// The programs, rent, fees and signature checks are real. Blocks, the history and the 150-block lifetime of a blockhash
// are emulated. A block is produced every --slot milliseconds (0: only on request) and is final at once. There are no
// forks, no other nodes and no WebSocket.
//
//   node node.mjs --port 8899 --slot 200 --state FILE
//
// Like a public endpoint in front of Agave nodes without long-term storage, it
//
//   --keep 3000        keeps the history of this many blocks and silently omits what is older;
//   --accounts 100     refuses a call for more accounts;
//   --signatures 1000  refuses a larger page of signatures;
//   --rate 40          answers HTTP 429 after this many calls of one method in ten seconds (0: never);
//   --replica 20       lets a lagging replica answer one in this many calls of a method (0: none),
//   --lag 2            which is this many slots behind. It lacks the newest blocks and transactions and
//                      refuses a higher minContextSlot. The state of accounts is always the newest.
//
// The method node_configure changes these settings, as in [{"rate": 5}], and returns the previous
// ones. The method node_prune drops the history below a slot, by default below the newest block.
//
// These controls do what strangers, validators and congestion do on the real network:
//
//   --price 0          drops transactions that bid less for a compute unit, as leaders do while blocks are full;
//   node_reward        pays lamports to an address without a transaction, as a validator's commission does;
//   node_repeat        puts a failed transaction into a second block;
//   node_mention       sends transactions that name some addresses and move nothing, optionally with a price and a write lock.
//
// At the path /archive the node has its whole history, no rate limit and no replica.
//
// It prints "listening on PORT" when it is ready. With --state it resumes where it stopped. With --tied it exits when
// its standard input closes, and thus with the process that started it.
import { isUtf8 } from 'node:buffer'
import { createHash } from 'node:crypto'
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { parseArgs } from 'node:util'
import { deserialize, serialize } from 'node:v8'

import * as kit from '@solana/kit'
import * as system from '@solana-program/system'
import * as token from '@solana-program/token'
import { LiteSVM } from 'litesvm'

const settings = { keep: 3000, accounts: 100, signatures: 1000, rate: 40, replica: 20, lag: 2, price: 0 }
const { values: flags } = parseArgs({
  options: {
    port: { type: 'string', default: '0' }, slot: { type: 'string', default: '200' }, state: { type: 'string' }, tied: { type: 'boolean' },
    ...Object.fromEntries(Object.keys(settings).map(name => [name, { type: 'string' }])),
  },
})
for (const name in settings) settings[name] = Number(flags[name] ?? settings[name])
const slotMillis = Number(flags.slot)

const LIFE = 150 // blocks for which a blockhash is valid
const KEPT = 20_000 // blocks without transactions that are remembered
const NEAR = 600 // the most blocks that are produced afterwards for the time when the node was stopped
const MOST = 50 << 10 // bytes of a request, as in Agave
const STATUS_CACHE = 300 // slots in which a signature is found without a search of the history
const FEE_BLOCKS = 150 // blocks whose priority fees are reported
const RATE_MILLIS = 10_000
const RATE_BLOCKS = 50 // the same period, where blocks come only when asked

const COMPUTE_BUDGET = 'ComputeBudget111111111111111111111111111111'
const TOKEN_2022 = 'TokenzQdBNbLqP5VEhdkAS6EPFLC1PHnBqCXEpPxuEb'
const MEMO_PROGRAMS = ['Memo1UhkJRfHyvLMcVucJwxXeuD728EqVDDwQDxFMNo', 'MemoSq4gqABAXKb96qnH8TysNcWxMyWCqXgDLGmfcHr']

const base58 = kit.getBase58Decoder()
const sha256 = (...parts) => parts.reduce((hash, part) => hash.update(part), createHash('sha256')).digest()
const refuse = (code, message, data) => Object.assign(new Error(message), { code, data })

// The faucet's key is public, because its coins exist only on this chain.
const faucet = await kit.createKeyPairSignerFromPrivateKeyBytes(sha256('coffer testnet faucet'))
const mint = (await kit.createKeyPairSignerFromPrivateKeyBytes(sha256('coffer testnet USDC'))).address
const mint2022 = (await kit.createKeyPairSignerFromPrivateKeyBytes(sha256('coffer testnet Token-2022'))).address

let svm
let missed = 0
// The state that LiteSVM does not keep. Blocks are by slot and transactions by signature, with the newest last.
let chain = { slot: 0, height: 0, time: Date.now(), hash: '', blocks: new Map(), hashes: new Map(), txs: new Map(), touched: new Map(), done: new Map() }
if (flags.state && existsSync(flags.state)) {
  const saved = deserialize(readFileSync(flags.state))
  svm = LiteSVM.fromBytes(saved.svm)
  chain = saved.chain
  missed = slotMillis > 0 ? Math.ceil((Date.now() - chain.time) / slotMillis) : 0 // slots during the stop
  chain.slot += Math.max(missed - NEAR, 0)
  chain.height += Math.max(missed - NEAR, 0)
} else {
  svm = new LiteSVM()
  svm.setAccount({ address: faucet.address, data: new Uint8Array(), lamports: 10n ** 15n, programAddress: system.SYSTEM_PROGRAM_ADDRESS, executable: false })
  for (const [address, programAddress] of [[mint, token.TOKEN_PROGRAM_ADDRESS], [mint2022, TOKEN_2022]]) {
    svm.setAccount({
      address, lamports: 10n ** 7n, programAddress, executable: false,
      data: token.getMintEncoder().encode({ mintAuthority: faucet.address, supply: 0n, decimals: 6, isInitialized: true, freezeAuthority: faucet.address }),
    })
  }
}
chain.kept ??= [...chain.blocks.keys()] // slots of the blocks whose history is served, oldest first
svm.withBlockhashCheck(false) // LiteSVM would accept only the newest blockhash.

const alive = hash => chain.height - (chain.hashes.get(hash) ?? -Infinity) <= LIFE
const account = address => {
  const a = svm.getAccount(address)
  return a.exists && a.lamports > 0n ? a : null
}

function tokenOf(address) {
  const a = account(address)
  return a?.programAddress === token.TOKEN_PROGRAM_ADDRESS && a.data.length === 165 ? token.getTokenDecoder().decode(a.data) : null
}

const balances = keys => keys.map(key => Number(svm.getBalance(key) ?? 0n))
// Agave records token balances only for a transaction that names a token program.
const tokenBalances = keys => keys.flatMap((key, accountIndex) => {
  const t = (keys.includes(token.TOKEN_PROGRAM_ADDRESS) || keys.includes(TOKEN_2022)) && tokenOf(key)
  return t ? [{ accountIndex, mint: t.mint, owner: t.owner, programId: token.TOKEN_PROGRAM_ADDRESS, uiTokenAmount: amountOf(t) }] : []
})
const amountOf = t => {
  const { decimals } = token.getMintDecoder().decode(svm.getAccount(t.mint).data)
  return { amount: String(t.amount), decimals, uiAmount: Number(t.amount) / 10 ** decimals, uiAmountString: String(Number(t.amount) / 10 ** decimals) }
}

// memoOf joins the memos of a message as Agave does for an entry of an address's history.
function memoOf({ staticAccounts, instructions, instructionHeaders, instructionPayloads }) {
  const all = instructions ?? instructionHeaders.map((h, i) => ({ programAddressIndex: h.programAccountIndex, data: instructionPayloads[i].instructionData }))
  const memos = all.filter(i => MEMO_PROGRAMS.includes(staticAccounts[i.programAddressIndex])).map(({ data = new Uint8Array() }) => {
    return `[${data.length}] ${isUtf8(data) ? Buffer.from(data).toString() : '(unparseable)'}`
  })
  return memos.length > 0 ? memos.join('; ') : null
}

// budgetOf returns a message's limit of compute units, and its price for each in micro-lamports. Version 1 has them in its header.
function budgetOf({ instructions = [], staticAccounts }) {
  let [units, price] = [200_000, 0]
  for (const { programAddressIndex, data } of instructions) {
    if (staticAccounts[programAddressIndex] !== COMPUTE_BUDGET) continue
    if (data[0] === 2) units = Buffer.from(data).readUInt32LE(1)
    if (data[0] === 3) price = Number(Buffer.from(data).readBigUInt64LE(1))
  }
  return { units, price }
}

const writableOf = ({ header, staticAccounts }) => staticAccounts.filter((_, i) => {
  return i < header.numSignerAccounts ? i < header.numSignerAccounts - header.numReadonlySignerAccounts : i < staticAccounts.length - header.numReadonlyNonSignerAccounts
})

function read(raw) {
  let tx, message
  try {
    tx = kit.getTransactionDecoder().decode(raw)
    message = kit.getCompiledTransactionMessageDecoder().decode(tx.messageBytes)
  } catch {
    throw refuse(-32602, 'failed to deserialize the transaction')
  }
  if (raw.length > (message.version === 1 ? 4096 : 1232)) throw refuse(-32602, `transaction too large: ${raw.length} bytes`)
  if (message.addressTableLookups?.length) throw refuse(-32602, 'address lookup tables are not emulated')
  const signature = Object.values(tx.signatures)[0]
  if (!signature) throw refuse(-32003, 'Transaction signature verification failure')
  return {
    tx, raw, id: base58.decode(signature), version: message.version, keys: message.staticAccounts, blockhash: message.lifetimeToken, memo: memoOf(message),
    price: budgetOf(message).price, writable: writableOf(message),
    content: sha256(tx.messageBytes).toString('hex'), // a second signature of the same message is the same transaction
  }
}

const failure = result => typeof result.err === 'function' ? /err: (.*?)(?: \{.*?\})?, meta:/s.exec(result.toString())?.[1] ?? 'failed' : null

let waiting = []

// nextBlock executes the waiting transactions. One that cannot pay its fee is dropped.
function nextBlock() {
  chain.slot += chain.slot % 10 === 8 ? 2 : 1 // Some leaders miss their slot, so heights differ from slots.
  chain.height++
  chain.time = Date.now()
  svm.warpToSlot(BigInt(chain.slot))
  const clock = svm.getClock()
  clock.unixTimestamp = BigInt(Math.floor(chain.time / 1000))
  svm.setClock(clock)
  const block = { slot: chain.slot, height: chain.height, parent: chain.hash, time: Math.floor(chain.time / 1000), txs: [], prices: new Map() }
  for (const t of waiting) {
    if (!alive(t.blockhash) || chain.done.has(t.content)) continue
    if (t.price < settings.price && t.keys[0] !== faucet.address) continue
    const [before, tokensBefore] = [balances(t.keys), tokenBalances(t.keys)]
    const result = svm.sendTransaction(t.tx)
    const after = balances(t.keys)
    const fee = before.reduce((sum, n) => sum + n, 0) - after.reduce((sum, n) => sum + n, 0) // Only the fee leaves.
    if (fee === 0) continue
    const err = failure(result)
    chain.done.set(t.content, chain.height)
    chain.txs.set(t.id, {
      slot: chain.slot, time: block.time, err, raw: t.raw, version: t.version, memo: t.memo,
      meta: {
        err, status: err ? { Err: err } : { Ok: null }, fee, preBalances: before, postBalances: after, preTokenBalances: tokensBefore, postTokenBalances: tokenBalances(t.keys),
        computeUnitsConsumed: Number(result.meta?.().computeUnitsConsumed() ?? result.computeUnitsConsumed()), loadedAddresses: { writable: [], readonly: [] },
      },
    })
    for (const key of t.keys) {
      if (!chain.touched.has(key)) chain.touched.set(key, [])
      chain.touched.get(key).push(t.id)
    }
    for (const key of t.writable) block.prices.set(key, Math.min(block.prices.get(key) ?? Infinity, t.price))
    block.txs.push(t.id)
  }
  waiting = []
  svm.expireBlockhash()
  block.hash = chain.hash = svm.latestBlockhash()
  chain.hashes.set(block.hash, block.height)
  chain.blocks.set(block.slot, block)
  chain.kept.push(block.slot)
  trim()
  for (const [hash, height] of chain.hashes) if (chain.height - height > LIFE) chain.hashes.delete(hash); else break
  for (const [content, height] of chain.done) if (chain.height - height > 2 * LIFE) chain.done.delete(content); else break
  for (const [slot, old] of chain.blocks) {
    if (chain.height - old.height <= KEPT || slot >= chain.kept[0]) break
    if (old.txs.length === 0) chain.blocks.delete(slot)
  }
  if (flags.state && block.txs.length > 0) save()
}

// Agave limits its ledger by size, so the time for which the node was stopped costs no history.
function trim() {
  chain.kept.splice(0, chain.kept.length - Math.max(settings.keep, 1))
}

function save() {
  writeFileSync(flags.state + '.new', serialize({ svm: svm.toBytes(), chain }), { mode: 0o600 })
  renameSync(flags.state + '.new', flags.state)
}

// pay sends a transaction from the faucet. A rising priority fee makes each one unique. They have version 1, which
// every reader of blocks and histories must support.
let gifts = 0
const pay = instructions => submit(1, message => kit.pipe(
  message,
  m => kit.setTransactionMessageComputeUnitLimit(200_000, m),
  m => kit.setTransactionMessageLoadedAccountsDataSizeLimit(1_000_000, m),
  m => kit.setTransactionMessagePriorityFeeLamports(BigInt(++gifts), m),
), instructions)

async function submit(version, withBudget, instructions) {
  const message = kit.pipe(
    kit.createTransactionMessage({ version }),
    m => kit.setTransactionMessageFeePayerSigner(faucet, m),
    m => kit.setTransactionMessageLifetimeUsingBlockhash({ blockhash: chain.hash, lastValidBlockHeight: BigInt(chain.height + LIFE) }, m),
    withBudget,
    m => kit.appendTransactionMessageInstructions(instructions, m),
  )
  return send(kit.getTransactionEncoder().encode(await kit.signTransactionMessageWithSigners(message)), { skipPreflight: true })
}

function send(raw, { skipPreflight = false } = {}) {
  const t = read(raw)
  if (!skipPreflight) {
    const unfit = err => refuse(-32002, `Transaction simulation failed: ${err}`, { err })
    if (chain.done.has(t.content)) throw unfit('AlreadyProcessed')
    if (!alive(t.blockhash)) throw unfit('BlockhashNotFound')
    const err = failure(svm.simulateTransaction(t.tx))
    if (err) throw unfit(err)
  }
  if (!waiting.some(other => other.content === t.content)) waiting.push(t)
  return t.id
}

function show(address, { encoding = 'base64', dataSlice } = {}) {
  const a = account(address)
  if (!a) return null
  if (encoding !== 'base64') throw refuse(-32602, 'accounts are told in base64')
  const data = dataSlice ? a.data.slice(dataSlice.offset, dataSlice.offset + dataSlice.length) : a.data
  return { lamports: Number(a.lamports), owner: a.programAddress, data: [Buffer.from(data).toString('base64'), 'base64'], executable: a.executable, rentEpoch: 0, space: a.data.length }
}

const inContext = value => ({ context: { apiVersion: 'litesvm', slot: chain.slot }, value })
const encoded = (t, { encoding, maxSupportedTransactionVersion } = {}) => {
  if (maxSupportedTransactionVersion !== 1) throw refuse(-32015, 'Transaction version (1) is not supported by the requesting client') // as on the main network
  if (encoding !== 'base64') throw refuse(-32602, 'transactions are told in base64')
  return { meta: t.meta, transaction: [Buffer.from(t.raw).toString('base64'), 'base64'], version: t.version }
}

// served is the range of slots of which the node that answers the current call has the history.
let served
const has = slot => slot >= served.first && slot <= served.last
const atMost = (list, most) => {
  if (list.length > most) throw refuse(-32602, `Too many inputs provided; max ${most}`)
}

const methods = {
  getHealth: () => 'ok',
  getVersion: () => ({ 'solana-core': 'litesvm', 'feature-set': 0 }),
  getGenesisHash: () => 'EtWTRABZaYq6iMfeYKouRu166VU2xqa1wcaWoxPkrZBG', // devnet's, which wallets recognize
  getSlot: () => chain.slot,
  getBlockHeight: () => chain.height,
  getFirstAvailableBlock: () => served.first,
  minimumLedgerSlot: () => served.first,
  getLatestBlockhash: () => inContext({ blockhash: chain.hash, lastValidBlockHeight: chain.height + LIFE }),
  isBlockhashValid: hash => inContext(alive(hash)),
  getBalance: address => inContext(Number(svm.getBalance(address) ?? 0n)),
  getAccountInfo: (address, options) => inContext(show(address, options)),
  getMultipleAccounts: (addresses, options) => {
    atMost(addresses, settings.accounts)
    return inContext(addresses.map(address => show(address, options)))
  },
  getTokenAccountBalance: address => {
    const t = tokenOf(address)
    if (!t) throw refuse(-32602, 'Invalid param: could not find account')
    return inContext(amountOf(t))
  },
  getMinimumBalanceForRentExemption: bytes => Number(svm.minimumBalanceForRentExemption(BigInt(bytes))),
  getFeeForMessage: text => {
    const message = kit.getCompiledTransactionMessageDecoder().decode(Buffer.from(text, 'base64'))
    const { units, price } = budgetOf(message)
    return inContext(5000 * message.header.numSignerAccounts + Math.ceil(units * price / 1e6))
  },
  // Agave reports a block's lowest price, or the lowest among the transactions that write to an address if that is higher.
  // Even a full block usually has a transaction without a priority fee, so --price does not show here.
  getRecentPrioritizationFees: (addresses = []) => {
    atMost(addresses, 128)
    return chain.kept.slice(-FEE_BLOCKS).map(slot => ({
      slot, prioritizationFee: Math.max(0, ...addresses.map(address => chain.blocks.get(slot).prices?.get(address) ?? 0)),
    }))
  },
  getBlocks: (from, to = chain.slot) => {
    if (to - from > 500_000) throw refuse(-32602, 'Slot range too large; max 500000')
    const slots = []
    for (let slot = Math.max(from, served.first); slot <= Math.min(to, served.last); slot++) if (chain.blocks.has(slot)) slots.push(slot)
    return slots
  },
  getBlock: (slot, options = {}) => {
    const b = chain.blocks.get(slot)
    if (slot > served.last) throw refuse(-32004, `Block not available for slot ${slot}`)
    if (slot < served.first) throw refuse(-32001, `Block ${slot} cleaned up, does not exist on node. First available block: ${served.first}`)
    if (!b) throw refuse(-32007, `Slot ${slot} was skipped, or missing due to ledger jump to recent snapshot`)
    const block = { blockhash: b.hash, previousBlockhash: b.parent, parentSlot: slot - 1, blockHeight: b.height, blockTime: b.time }
    return options.transactionDetails === 'none' ? block : { ...block, transactions: b.txs.map(id => encoded(chain.txs.get(id), options)) }
  },
  getSignaturesForAddress: (address, { before, until, limit = settings.signatures } = {}) => {
    if (limit < 1 || limit > settings.signatures) throw refuse(-32602, `Invalid limit; max ${settings.signatures}`)
    let ids = (chain.touched.get(address) ?? []).filter(id => has(chain.txs.get(id).slot)).reverse()
    if (before && !ids.includes(before)) throw refuse(-32020, `Transaction ${before} not found`)
    if (before) ids = ids.slice(ids.indexOf(before) + 1)
    if (until && ids.includes(until)) ids = ids.slice(0, ids.indexOf(until))
    return ids.slice(0, limit).map(id => {
      const { signature = id, slot, err, time, memo = null } = chain.txs.get(id)
      return { signature, slot, err, memo, blockTime: time, confirmationStatus: 'finalized' }
    })
  },
  getSignatureStatuses: (ids, { searchTransactionHistory = false } = {}) => {
    atMost(ids, 256)
    return inContext(ids.map(id => {
      const t = chain.txs.get(id)
      const found = t && (chain.slot - t.slot <= STATUS_CACHE || searchTransactionHistory && has(t.slot))
      return found ? { slot: t.slot, confirmations: null, err: t.err, status: t.meta.status, confirmationStatus: 'finalized' } : null
    }))
  },
  getTransaction: (id, options) => {
    const t = chain.txs.get(id)
    return t && has(t.slot) ? { slot: t.slot, blockTime: t.time, ...encoded(t, options) } : null
  },
  sendTransaction: (text, options = {}) => send(options.encoding === 'base64' ? Buffer.from(text, 'base64') : kit.getBase58Encoder().encode(text), options),

  // These methods are the faucet, the manual clock and the emulator's controls.
  requestAirdrop: (address, lamports) => pay([system.getTransferSolInstruction({ source: faucet, destination: address, amount: BigInt(lamports) })]),
  faucet_mint: () => mint,
  faucet_mint2022: () => mint2022,
  faucet_token: async (owner, amount) => {
    const [ata] = await token.findAssociatedTokenPda({ owner, mint, tokenProgram: token.TOKEN_PROGRAM_ADDRESS })
    return pay([
      token.getCreateAssociatedTokenIdempotentInstruction({ payer: faucet, ata, owner, mint }),
      token.getMintToInstruction({ mint, token: ata, mintAuthority: faucet, amount: BigInt(amount) }),
    ])
  },
  faucet_freeze: async owner => {
    const [ata] = await token.findAssociatedTokenPda({ owner, mint, tokenProgram: token.TOKEN_PROGRAM_ADDRESS })
    return pay([token.getFreezeAccountInstruction({ account: ata, mint, owner: faucet })])
  },
  clock_advance: (blocks = 1) => {
    for (let i = 0; i < blocks; i++) nextBlock()
    return chain.height
  },
  node_reward: (address, lamports) => {
    const a = account(address) ?? { address, data: new Uint8Array(), lamports: 0n, programAddress: system.SYSTEM_PROGRAM_ADDRESS, executable: false }
    svm.setAccount({ ...a, lamports: a.lamports + BigInt(lamports) })
    return Number(svm.getBalance(address))
  },
  node_repeat: signature => {
    const t = chain.txs.get(signature)
    if (!t?.err) throw refuse(-32602, 'only a failed transaction can be repeated')
    nextBlock()
    const id = `${signature}@${chain.slot}` // getTransaction finds the first one.
    chain.txs.set(id, { ...t, signature, slot: chain.slot })
    for (const key of read(t.raw).keys) chain.touched.get(key).push(id)
    return chain.slot
  },
  node_mention: async (addresses, { count = 1, price = 0, fail = false } = {}) => {
    const number = (tag, n, bytes) => Uint8Array.of(tag, ...bytes.encode(n))
    const accounts = addresses.map(address => ({ address, role: price > 0 ? kit.AccountRole.WRITABLE : kit.AccountRole.READONLY }))
    let id
    for (let i = 0; i < count; i++) {
      id = await submit('legacy', m => m, [
        { programAddress: COMPUTE_BUDGET, accounts, data: number(2, 1_000, kit.getU32Encoder()) },
        { programAddress: COMPUTE_BUDGET, data: number(3, price, kit.getU64Encoder()) },
        system.getTransferSolInstruction({ source: faucet, destination: faucet.address, amount: (fail ? 10n ** 18n : 0n) + BigInt(++gifts) }),
      ])
    }
    return id
  },
  node_prune: (slot = chain.slot) => {
    chain.kept = chain.kept.filter(kept => kept >= Math.min(slot, chain.slot))
    return chain.kept[0]
  },
  node_configure: (changes = {}) => {
    const unknown = Object.keys(changes).find(name => !Object.hasOwn(settings, name))
    if (unknown) throw refuse(-32602, `there is no setting ${unknown}`)
    const previous = { ...settings }
    Object.assign(settings, changes)
    trim()
    usage.clear()
    return previous
  },
}

// usage counts the calls of each method: in all, and in the current period of the rate limit.
const usage = new Map()
const metered = method => Object.hasOwn(methods, method) && !/^(faucet_|clock_|node_|requestAirdrop)/.test(method)
function usageOf(method) {
  if (!usage.has(method)) usage.set(method, { total: 0, calls: 0, ends: 0 })
  return usage.get(method)
}

// retryAfter counts a call. It returns null if the call is within the rate limit, and otherwise the
// seconds to wait. Where blocks come only when asked, they are the clock, and a refusal ends the
// period: the caller meets the limit, but no test waits for it.
function retryAfter(method) {
  if (!metered(method) || settings.rate === 0) return null
  const [now, period] = slotMillis > 0 ? [performance.now(), RATE_MILLIS] : [chain.height, RATE_BLOCKS]
  const u = usageOf(method)
  if (now >= u.ends) Object.assign(u, { calls: 0, ends: now + period })
  if (++u.calls <= settings.rate) return null
  if (slotMillis > 0) return Math.ceil((u.ends - now) / 1000)
  u.ends = 0
  return 0
}

async function answer({ id = null, method, params = [] }, archive) {
  try {
    if (!Object.hasOwn(methods, method)) throw refuse(-32601, 'Method not found')
    const least = params.findLast(p => p?.minContextSlot)?.minContextSlot
    const lags = !archive && metered(method) && settings.replica > 0 && ++usageOf(method).total % settings.replica === 0
    served = { first: archive ? 0 : chain.kept[0], last: Math.max(chain.slot - (lags ? settings.lag : 0), 0) }
    if (least > served.last) throw refuse(-32016, 'Minimum context slot has not been reached', { contextSlot: served.last })
    return { jsonrpc: '2.0', id, result: await methods[method](...params) }
  } catch (error) {
    return { jsonrpc: '2.0', id, error: { code: error.code | 0 || -32602, message: error.message, data: error.data } }
  }
}

const server = createServer(async (request, response) => {
  const parts = []
  let size = 0
  for await (const part of request) {
    if ((size += part.length) > MOST) return response.writeHead(413).end()
    parts.push(part)
  }
  let asked
  try {
    asked = JSON.parse(Buffer.concat(parts))
  } catch {
    return response.writeHead(400).end()
  }
  const calls = [asked].flat().map(call => call ?? {})
  const archive = request.url === '/archive'
  response.setHeader('content-type', 'application/json')
  const wait = archive ? undefined : calls.map(call => retryAfter(call.method)).find(seconds => seconds !== null)
  if (wait !== undefined) {
    const error = { code: 429, message: 'Too many requests for a specific RPC call' }
    return response.writeHead(429, { 'retry-after': wait }).end(JSON.stringify({ jsonrpc: '2.0', error, id: asked.id ?? null }))
  }
  const answers = await Promise.all(calls.map(call => answer(call, archive)))
  response.end(JSON.stringify(Array.isArray(asked) ? answers : answers[0]))
})

for (let i = 0; i <= Math.min(missed, NEAR); i++) nextBlock()
if (slotMillis > 0) setInterval(nextBlock, slotMillis)
server.listen(Number(flags.port), '127.0.0.1', () => console.log(`listening on ${server.address().port}`))
if (flags.tied) process.stdin.on('end', () => process.exit(0)).resume()
for (const signal of ['SIGINT', 'SIGTERM']) {
  process.on(signal, () => {
    if (flags.state) save()
    process.exit(0)
  })
}
