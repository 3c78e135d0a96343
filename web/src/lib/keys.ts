/** What needs curves, and is loaded when an address, a proof or a wallet is asked for: it becomes keys.js. */
export { depositAddress, proof, repin } from 'coffer-sdk/keys'
export { paste, walletLinks, watchWallets } from 'coffer-sdk/wallets'
export { qr } from './qr.ts'
