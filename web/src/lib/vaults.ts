/** The vault addresses on the Safety page. This needs elliptic curves, so it is loaded on demand. */
import { type Coffer, read } from 'coffer-sdk'
import { followKeys } from 'coffer-sdk/keys/rotation.ts'
import { deriveVaults } from 'coffer-sdk/keys/vaults.ts'

/** The addresses that a node reports and that also follow from the pinned keys. `unverified` says that it reports others. */
export async function vaultsOf(c: Coffer) {
  // If the pin cannot advance after a key rotation, the new vaults count as unverified.
  const [{ chains }] = await Promise.all([read(c, '/v1/chains'), followKeys(c).catch(() => undefined)])
  const networks = { ...Object.fromEntries(Object.values(c.assets).map(a => [a.chain, a.caip2])), ...c.pin.chains }
  return Object.entries(networks).map(([name, caip2]) => {
    const reported = (chains.find(x => x.name === name)?.vaults ?? []).flatMap(v => (v.taproot ? [v.address, v.taproot] : [v.address]))
    const vaults = deriveVaults(c.pin, name, caip2).filter(v => reported.includes(v.address))
    return { name, caip2, vaults, unverified: vaults.length < Math.max(reported.length, 1) }
  })
}
