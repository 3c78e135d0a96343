// The wallet is registered and typed by the Wallet Standard's own packages. Solana's own libraries build the expected transactions.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { ed25519 } from '@noble/curves/ed25519.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { utf8ToBytes } from '@noble/hashes/utils.js'
import { base58 } from '@scure/base'
import * as kit from '@solana/kit'
import type {
  SolanaSignAndSendTransactionFeature,
  SolanaSignAndSendTransactionInput,
  SolanaSignMessageFeature,
} from '@solana/wallet-standard-features'
import { getTransferSolInstruction } from '@solana-program/system'
import * as token from '@solana-program/token'
import type { WalletAccount, WalletWithFeatures } from '@wallet-standard/base'
import type {
  StandardConnectFeature,
  StandardDisconnectFeature,
  StandardEventsFeature,
  StandardEventsListeners,
} from '@wallet-standard/features'
import { ReadonlyWalletAccount, registerWallet } from '@wallet-standard/wallet'
import { transferTransaction } from '../src/wallets/solana-transfer.js'
import { assetOn, fails, messageFor, nextChange, openPage, openWindow } from './page.js'

const chain = 'solana:5eykt4UsFv8P8NJdTREpY1vzqKqZKvdp'
const sol = assetOn(chain, 'sol', 9)
const usdc = assetOn(chain, 'usdc', 6, 'EPjFWdd5AufqSSqeM2qN1xzybapC8G4wEGGkZwyTDt1v')
const secretOf = (seed: string) => sha256(utf8ToBytes(seed))
const addressOf = (seed: string) => kit.address(base58.encode(ed25519.getPublicKey(secretOf(seed))))
const [user, deposit, blockhash] = [addressOf('user'), addressOf('deposit'), addressOf('block')]
const signature = new Uint8Array(64).fill(7)
const answers = {
  '/v1/solana/blockhash': { blockhash },
  [`/v1/solana/balances/${user}`]: {
    balances: [
      { asset: 'sol', amount: '2000000000' },
      { asset: 'usdc', amount: '18446744073709551615' },
    ],
  },
}

const accountOf = (address: string, on: `${string}:${string}` = 'solana:mainnet') =>
  new ReadonlyWalletAccount({ address, publicKey: base58.decode(address), chains: [on], features: ['solana:signMessage'] }) as WalletAccount

type Features = StandardConnectFeature &
  StandardDisconnectFeature &
  StandardEventsFeature &
  SolanaSignMessageFeature &
  SolanaSignAndSendTransactionFeature

openWindow() // The standard's registry lives as long as its window.

async function installed(t: TestContext, node: Record<string, object> = answers) {
  const listeners = new Set<StandardEventsListeners['change']>()
  const state = {
    accounts: [] as WalletAccount[],
    sent: [] as SolanaSignAndSendTransactionInput[],
    error: undefined as Error | undefined,
    /** What the wallet puts before and after a message. */
    prefix: [] as number[],
    suffix: [] as number[],
    select(...accounts: WalletAccount[]) {
      state.accounts = accounts
      for (const listener of listeners) listener({ accounts })
    },
  }
  const standard: WalletWithFeatures<Features> = {
    version: '1.0.0',
    name: t.name,
    icon: 'data:image/svg+xml;base64,PHN2Zy8+',
    chains: ['sui:mainnet', 'solana:mainnet', 'solana:devnet'],
    get accounts() {
      return state.accounts
    },
    features: {
      'standard:connect': {
        version: '1.0.0',
        async connect(input) {
          if (!input?.silent) state.select(accountOf(addressOf('sui'), 'sui:mainnet'), accountOf(user))
          return { accounts: state.accounts }
        },
      },
      'standard:disconnect': { version: '1.0.0', disconnect: async () => state.select() },
      'standard:events': {
        version: '1.0.0',
        on(_, listener) {
          listeners.add(listener)
          return () => listeners.delete(listener)
        },
      },
      'solana:signMessage': {
        version: '1.1.0',
        signMessage: async (...inputs) =>
          inputs.map(({ message }) => {
            const signedMessage = Uint8Array.of(...state.prefix, ...message, ...state.suffix)
            return { signedMessage, signature: ed25519.sign(signedMessage, secretOf('user')) }
          }),
      },
      'solana:signAndSendTransaction': {
        version: '1.0.0',
        supportedTransactionVersions: ['legacy', 0],
        async signAndSendTransaction(...inputs) {
          if (state.error) throw state.error
          state.sent.push(...inputs)
          return [{ signature }]
        },
      },
    },
  }
  const page = await openPage(t, [sol, usdc], node)
  registerWallet(standard)
  return { state, page, found: await page.find(t.name) }
}

const plain = (instructions: readonly kit.Instruction[]) =>
  instructions.map(i => ({ program: i.programAddress, accounts: i.accounts?.map(a => a.address), data: [...(i.data ?? [])] }))

/** Compares a transaction with the one that Solana's libraries compile from the instructions. */
function assertTransaction(bytes: ArrayLike<number>, instructions: kit.Instruction[]): void {
  const lifetime = { blockhash: kit.blockhash(blockhash), lastValidBlockHeight: 0n }
  const expected = kit.compileTransaction(
    kit.pipe(
      kit.createTransactionMessage({ version: 'legacy' }),
      m => kit.setTransactionMessageFeePayer(user, m),
      m => kit.setTransactionMessageLifetimeUsingBlockhash(lifetime, m),
      m => kit.appendTransactionMessageInstructions(instructions, m),
    ),
  )
  const message = ({ messageBytes }: kit.Transaction) =>
    kit.decompileTransactionMessage(kit.getCompiledTransactionMessageDecoder().decode(messageBytes))
  const built = kit.getTransactionDecoder().decode(Uint8Array.from(bytes))
  assert.deepEqual(built.signatures, expected.signatures)
  assert.equal(built.messageBytes.length, expected.messageBytes.length)
  assert.deepEqual(message(built), message(expected)) // This includes which accounts are writable.
  assert.deepEqual(plain(message(built).instructions), plain(instructions))
}

const signer = kit.createNoopSigner(user)
const tokenAccount = async (owner: kit.Address) =>
  (await token.findAssociatedTokenPda({ owner, mint: kit.address(usdc.token), tokenProgram: token.TOKEN_PROGRAM_ADDRESS }))[0]

async function tokenTransfer(owner: kit.Address, amount: bigint): Promise<kit.Instruction[]> {
  const [mint, source, ata] = [kit.address(usdc.token), await tokenAccount(user), await tokenAccount(owner)]
  return [
    token.getCreateAssociatedTokenIdempotentInstruction({ payer: signer, ata, owner, mint }),
    token.getTransferCheckedInstruction({ source, mint, destination: ata, authority: signer, amount, decimals: 6 }),
  ]
}

test('a Solana wallet signs, is resumed, follows the account, and disconnects', async t => {
  const { state, found } = await installed(t)
  assert.equal(await found.resume!(), undefined)
  const wallet = await found.connect()
  assert.equal((await found.resume!())?.signer, `${chain}:${user}`)
  const signed = await wallet.sign(messageFor(wallet))
  assert.ok(ed25519.verify(base58.decode(signed.signature), utf8ToBytes(messageFor(wallet)), base58.decode(user)))

  const changed = nextChange(wallet)
  state.select(accountOf(addressOf('second')))
  const next = (await changed)!
  assert.equal(next.signer, `${chain}:${addressOf('second')}`)
  await fails(wallet.send!(sol, deposit, 1n), 'NOT_CONNECTED')
  const ended = nextChange(next)
  await next.disconnect!()
  assert.equal(await ended, undefined)
})

test('SOL and tokens are sent exactly, on the named network', async t => {
  const { state, page, found } = await installed(t)
  const wallet = await found.connect()
  assert.deepEqual(await wallet.balance!(sol), { total: 2_000_000_000n, spendable: 1_998_109_120n })
  assert.deepEqual(await wallet.balance!(usdc), { total: 2n ** 64n - 1n, spendable: 2n ** 64n - 1n })
  assert.equal(page.requested.length, 1)

  const amount = 2n ** 53n + 1n
  assert.equal(await wallet.send!(sol, deposit, amount), base58.encode(signature))
  await wallet.send!(usdc, deposit, amount)
  assert.deepEqual(
    state.sent.map(s => [s.chain, s.account === state.accounts[1]]),
    Array(2).fill(['solana:mainnet', true]),
  )
  assertTransaction(state.sent[0]!.transaction, [getTransferSolInstruction({ source: signer, destination: deposit, amount })])
  assertTransaction(state.sent[1]!.transaction, await tokenTransfer(deposit, amount))
})

test('token accounts are derived as Solana derives them', async () => {
  for (let i = 0; i < 40; i++) {
    const to = addressOf(`recipient ${i}`)
    assertTransaction(transferTransaction(usdc, user, to, 1n, blockhash), await tokenTransfer(to, 1n))
  }
})

test('no Solana transfer goes to a bad recipient or to another network', async t => {
  const { state, found } = await installed(t)
  const wallet = await found.connect()
  for (const to of [await tokenAccount(deposit), usdc.token, user, '1'.repeat(32), deposit.slice(0, 40), `${deposit.slice(1)}0`])
    await fails(wallet.send!(usdc, to, 1n), 'MALFORMED')
  await fails(wallet.send!(sol, deposit, 2n ** 64n), 'MALFORMED')
  state.error = new Error('User rejected the request.')
  await fails(wallet.send!(sol, deposit, 1n), 'NOT_SENT', true)
  state.error = new Error('Unexpected error')
  await fails(wallet.send!(sol, deposit, 1n), 'SEND_UNKNOWN')
  state.error = undefined
  state.select(accountOf(user, 'solana:devnet'))
  await fails(wallet.send!(sol, deposit, 1n), 'WRONG_NETWORK')
  assert.deepEqual(state.sent, [])
})

test('with a node that lacks the Solana routes, nothing is sent', async t => {
  const { state, found } = await installed(t, {})
  await fails((await found.connect()).send!(sol, deposit, 1n), 'NOT_SENT')
  assert.deepEqual(state.sent, [])
})

test('a message may be signed in an envelope, which decides the scheme', async t => {
  const { state, found } = await installed(t)
  const wallet = await found.connect()
  const text = messageFor(wallet)
  const [key, domain] = [base58.decode(user), secretOf('application')]
  for (const [header, declared] of [
    [[0, ...domain, 1, 1, ...key, text.length, 0], { scheme: 'solana-offchain-v0', applicationDomain: base58.encode(domain), format: 1 }],
    [[0, 0, text.length, 0], { scheme: 'solana-offchain-ledger', format: 0 }],
    [[1, 1, ...key], { scheme: 'solana-offchain-v1' }],
  ] as const) {
    state.prefix = [255, ...utf8ToBytes('solana offchain'), ...header]
    const { signature: _, ...rest } = await wallet.sign(text)
    assert.deepEqual(rest, declared)
  }
  state.suffix = [10]
  await fails(wallet.sign(text), 'NOT_SIGNED')
})
