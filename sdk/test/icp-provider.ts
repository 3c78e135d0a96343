/**
 * A stand-in for Internet Identity on the testnet's Internet Computer. DFINITY's library hashes and encodes everything, so the stand-in
 * shares none of our reading of the specification.
 */
import { createHash } from 'node:crypto'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { Cbor, type HashTree, IC_REQUEST_AUTH_DELEGATION_DOMAIN_SEPARATOR, reconstruct, requestIdOf, wrapDER } from '@icp-sdk/core/agent'
import { lebEncode } from '@icp-sdk/core/candid'
import { Principal } from '@icp-sdk/core/principal'
import { bls12_381 } from '@noble/curves/bls12-381.js'
import { concatBytes, hexToBytes, utf8ToBytes } from '@noble/hashes/utils.js'
import { base64 } from '@scure/base'

const bls = bls12_381.shortSignatures
const sha256 = (b: Uint8Array | string) => new Uint8Array(createHash('sha256').update(b).digest())

/** A subnet of the testnet, whose keys are derived from a public seed (testnet/icpnode). */
function subnet(name: string) {
  const scalar = BigInt(`0x${createHash('sha512').update(`${name}\0coffer testnet`).digest('hex')}`) % bls12_381.fields.Fr.ORDER
  const secret = hexToBytes(scalar.toString(16).padStart(64, '0'))
  const header = hexToBytes('308182301d060d2b0601040182dc7c0503010201060c2b0601040182dc7c05030201036100')
  const der = concatBytes(header, bls.getPublicKey(secret).toBytes())
  async function certify(state: unknown, delegation?: object) {
    const tree = [1, state, under(['time'], [3, lebEncode(BigInt(Date.now()) * 1_000_000n)])] as HashTree
    const signature = bls.sign(bls.hash(concatBytes(utf8ToBytes('\x0dic-state-root'), await reconstruct(tree))), secret).toBytes()
    return Cbor.encode({ tree, signature, ...(delegation && { delegation }) })
  }
  return { der, id: Principal.selfAuthenticating(der).toUint8Array(), certify }
}

const under = (labels: (string | Uint8Array)[], tree: unknown): HashTree =>
  labels.reduceRight((below, label) => [2, typeof label === 'string' ? utf8ToBytes(label) : label, below], tree) as HashTree

const [root, host] = [subnet('root'), subnet('other')]
export const rootKey = root.der
export const canister = Principal.fromText('rdmx6-jaaaa-aaaaa-aaadq-cai')

/** As in Internet Identity, a user has another key at each origin. */
function identity(user: string, origin: string) {
  const [id, seed] = [canister.toUint8Array(), sha256(`${user} ${origin}`)]
  return { seed, der: wrapDER(concatBytes(Uint8Array.of(id.length), id, seed), hexToBytes('300c060a2b0601040183b8430102')) }
}

export const principalAt = (user: string, origin: string): string => Principal.selfAuthenticating(identity(user, origin).der).toText()

/** Answers icrc34_delegation. */
export async function delegate(user: string, origin: string, params: { publicKey: string; maxTimeToLive: string }) {
  const { seed, der } = identity(user, origin)
  const id = canister.toUint8Array()
  const expiration = BigInt(Date.now()) * 1_000_000n + BigInt(params.maxTimeToLive)
  const message = concatBytes(
    IC_REQUEST_AUTH_DELEGATION_DOMAIN_SEPARATOR,
    requestIdOf({ pubkey: base64.decode(params.publicKey), expiration }),
  )
  let signatures: unknown = under([sha256(seed), sha256(message)], [3, new Uint8Array()])
  for (let i = 0; i < 36; i++) signatures = [1, [4, sha256(`other users ${i}`)], signatures] // A busy canister has a deep tree.
  const tree = under(['sig'], signatures)
  const ranges = under(['canister_ranges'], [3, Cbor.encode([[id, id]])])
  const [key, type] = [under(['public_key'], [3, host.der]), under(['type'], [3, utf8ToBytes('system')])]
  const vouched = await root.certify(under(['subnet', host.id], [1, ranges, [1, key, type]]))
  const data = under(['canister', id, 'certified_data'], [3, await reconstruct(tree)])
  const certificate = await host.certify(data, { subnet_id: host.id, certificate: vouched })
  const signature = base64.encode(Cbor.encode({ certificate, tree }))
  return {
    publicKey: base64.encode(der),
    signerDelegation: [{ delegation: { pubkey: params.publicKey, expiration: `${expiration}` }, signature }],
  }
}

/** The signer's side of ICRC-29: the first status call fixes the peer, and calls from anyone else are ignored. */
const page = `<!doctype html><title>Identity provider</title><button disabled>Continue</button><script>
let peer
addEventListener('message', ({ data, origin, source }) => {
  if (data?.jsonrpc !== '2.0') return
  if (data.method === 'icrc29_status') peer ??= { origin, source }
  if (origin !== peer?.origin || source !== peer.source) return
  const answer = result => source.postMessage({ jsonrpc: '2.0', id: data.id, result }, origin)
  if (data.method === 'icrc29_status') answer('ready')
  if (data.method !== 'icrc34_delegation') return
  const button = document.querySelector('button')
  button.onclick = async () => answer(await (await fetch('/', { method: 'POST', body: JSON.stringify([origin, data.params]) })).json())
  button.disabled = false
})
</script>`

/** Serves the provider's window on loopback, for one user. */
export async function serveProvider(user: string): Promise<{ url: string; close(): void }> {
  const server = createServer(async (request, response) => {
    if (request.method !== 'POST') return void response.setHeader('Content-Type', 'text/html').end(page)
    const [origin, params] = JSON.parse(await text(request)) as [string, Parameters<typeof delegate>[2]]
    response.end(JSON.stringify(await delegate(user, origin, params)))
  })
  await new Promise<void>(listening => server.listen(0, '127.0.0.1', listening))
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/authorize`, close: () => server.close().closeAllConnections() }
}
