// Uses a network as an application would. The arguments are its URL and the two ledgers.
import { Actor, HttpAgent } from '@icp-sdk/core/agent'
import { IDL } from '@icp-sdk/core/candid'
import { Ed25519KeyIdentity } from '@icp-sdk/core/identity'
import { Secp256k1KeyIdentity } from '@icp-sdk/core/identity/secp256k1'
import { Principal } from '@icp-sdk/core/principal'
import assert from 'node:assert/strict'

const [host, icp, token] = process.argv.slice(2)
const blob = IDL.Vec(IDL.Nat8)
const Account = IDL.Record({ owner: IDL.Principal, subaccount: IDL.Opt(blob) })
const Tokens = IDL.Record({ e8s: IDL.Nat64 })
const TimeStamp = IDL.Record({ timestamp_nanos: IDL.Nat64 })
const Value = IDL.Rec()
Value.fill(IDL.Variant({ Blob: blob, Text: IDL.Text, Nat: IDL.Nat, Int: IDL.Int, Array: IDL.Vec(Value), Map: IDL.Vec(IDL.Tuple(IDL.Text, Value)) }))
const Range = IDL.Record({ start: IDL.Nat, length: IDL.Nat })
const Refusal = IDL.Variant({
  BadFee: IDL.Record({ expected_fee: IDL.Nat }), BadBurn: IDL.Record({ min_burn_amount: IDL.Nat }),
  InsufficientFunds: IDL.Record({ balance: IDL.Nat }), TooOld: IDL.Null, CreatedInFuture: IDL.Record({ ledger_time: IDL.Nat64 }),
  TemporarilyUnavailable: IDL.Null, Duplicate: IDL.Record({ duplicate_of: IDL.Nat }), GenericError: IDL.Record({ error_code: IDL.Nat, message: IDL.Text }),
})
const OldRefusal = IDL.Variant({
  BadFee: IDL.Record({ expected_fee: Tokens }), InsufficientFunds: IDL.Record({ balance: Tokens }),
  TxTooOld: IDL.Record({ allowed_window_nanos: IDL.Nat64 }), TxCreatedInFuture: IDL.Null, TxDuplicate: IDL.Record({ duplicate_of: IDL.Nat64 }),
})
const ledger = () => IDL.Service({
  icrc1_fee: IDL.Func([], [IDL.Nat], ['query']),
  icrc1_symbol: IDL.Func([], [IDL.Text], ['query']),
  icrc1_decimals: IDL.Func([], [IDL.Nat8], ['query']),
  icrc1_minting_account: IDL.Func([], [IDL.Opt(Account)], ['query']),
  icrc1_balance_of: IDL.Func([Account], [IDL.Nat], ['query']),
  icrc1_transfer: IDL.Func([IDL.Record({
    to: Account, fee: IDL.Opt(IDL.Nat), memo: IDL.Opt(blob), from_subaccount: IDL.Opt(blob), created_at_time: IDL.Opt(IDL.Nat64), amount: IDL.Nat,
  })], [IDL.Variant({ Ok: IDL.Nat, Err: Refusal })], []),
  transfer: IDL.Func([IDL.Record({
    to: blob, fee: Tokens, memo: IDL.Nat64, from_subaccount: IDL.Opt(blob), created_at_time: IDL.Opt(TimeStamp), amount: Tokens,
  })], [IDL.Variant({ Ok: IDL.Nat64, Err: OldRefusal })], []),
  account_balance: IDL.Func([IDL.Record({ account: blob })], [Tokens], ['query']),
  icrc3_get_blocks: IDL.Func([IDL.Vec(Range)], [IDL.Record({
    log_length: IDL.Nat, blocks: IDL.Vec(IDL.Record({ id: IDL.Nat, block: Value })),
    archived_blocks: IDL.Vec(IDL.Record({ args: IDL.Vec(Range), callback: IDL.Func([IDL.Vec(Range)], [], ['query']) })),
  })], ['query']),
  query_encoded_blocks: IDL.Func([IDL.Record({ start: IDL.Nat64, length: IDL.Nat64 })], [IDL.Record({
    certificate: IDL.Opt(blob), blocks: IDL.Vec(blob), chain_length: IDL.Nat64, first_block_index: IDL.Nat64,
  })], ['query']),
})

const payee = Principal.fromText('rrkah-fqaaa-aaaaa-aaaaq-cai')
const somebody = Ed25519KeyIdentity.generate().getPrincipal()
for (const identity of [Ed25519KeyIdentity.generate(), Secp256k1KeyIdentity.generate()]) {
  const me = identity.getPrincipal()
  const agent = await HttpAgent.create({ host, identity, shouldFetchRootKey: true })
  for (const canisterId of [icp, token]) {
    const funded = await fetch(`${host}/faucet?to=${me}&units=100000000&ledger=${canisterId}`, { method: 'POST' })
    assert.equal(funded.status, 200)
    const coins = Actor.createActor(ledger, { agent, canisterId })
    assert.equal(await coins.icrc1_fee(), 10000n)
    assert.equal(await coins.icrc1_decimals(), 8)
    assert.equal((await coins.icrc1_minting_account())[0].owner.toText(), payee.toText())
    assert.equal(await coins.icrc1_balance_of({ owner: me, subaccount: [] }), 100000000n)
    const now = BigInt(Date.now()) * 1000000n
    const pay = { to: { owner: somebody, subaccount: [] }, fee: [10000n], memo: [new Uint8Array(8)], from_subaccount: [], created_at_time: [now], amount: 5n }
    const first = await coins.icrc1_transfer(pay)
    assert.ok('Ok' in first, JSON.stringify(first, (_, v) => String(v)))
    assert.equal((await coins.icrc1_transfer(pay)).Err.Duplicate.duplicate_of, first.Ok)
    assert.equal((await coins.icrc1_transfer({ ...pay, fee: [1n] })).Err.BadFee.expected_fee, 10000n)
    assert.ok('TooOld' in (await coins.icrc1_transfer({ ...pay, created_at_time: [now - 86460n * 1000000000n] })).Err)
    assert.ok('CreatedInFuture' in (await coins.icrc1_transfer({ ...pay, created_at_time: [now + 120n * 1000000000n] })).Err)
    assert.equal((await coins.icrc1_transfer({ ...pay, amount: 1n << 40n })).Err.InsufficientFunds.balance, 99989995n)
    if (canisterId === token) {
      const blocks = () => coins.icrc3_get_blocks([{ start: first.Ok, length: 5n }])
      let read = await blocks()
      if (read.blocks.length === 0) read = await blocks() // The first replica lagged.
      assert.equal(read.blocks[0].id, first.Ok)
      assert.ok(read.blocks[0].block.Map.some(([name]) => name === 'phash'))
      continue
    }
    const id = Uint8Array.from(Buffer.from('a7218db708c35689495871c3c6860504503ab2a545630809dd8609130331b0c2', 'hex'))
    const old = { to: id, fee: { e8s: 10000n }, memo: 7n, from_subaccount: [], created_at_time: [{ timestamp_nanos: now }], amount: { e8s: 6n } }
    const paid = await coins.transfer(old)
    assert.ok('Ok' in paid)
    assert.equal((await coins.transfer(old)).Err.TxDuplicate.duplicate_of, paid.Ok)
    assert.ok((await coins.account_balance({ account: id })).e8s >= 6n)
    assert.equal((await coins.query_encoded_blocks({ start: 0n, length: 1n })).blocks.length, 1)
  }
}
const strict = await HttpAgent.create({ host, identity: Ed25519KeyIdentity.generate() })
await assert.rejects(Actor.createActor(ledger, { agent: strict, canisterId: icp }).icrc1_transfer({
  to: { owner: payee, subaccount: [] }, fee: [], memo: [], from_subaccount: [], created_at_time: [], amount: 1n,
}))
console.log('all as it should be')
