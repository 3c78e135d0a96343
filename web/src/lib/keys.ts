/** The code that needs elliptic curves. It becomes keys.js and wallets.js, which are loaded for an address, a proof or a wallet. */
export { depositAddress, proof, repin } from 'coffer-sdk/keys'
export { receiptFile } from 'coffer-sdk/unsigned/file.ts'
export { paste, walletLinks, watchWallets } from 'coffer-sdk/wallets'
export { qr } from './qr.ts'
export { vaultsOf } from './vaults.ts'
