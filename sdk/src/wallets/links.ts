const walletsByNamespace = new Map([
  ['bip122', ['Xverse', 'OKX Wallet']],
  ['eip155', ['MetaMask', 'Phantom', 'OKX Wallet', 'Trust Wallet', 'Coinbase Wallet']],
  ['solana', ['Phantom', 'OKX Wallet', 'Solflare', 'Trust Wallet']],
])

/**
 * Links that open a page in the browser of a phone wallet, where that wallet can be connected. Show them as anchors, because iOS hands a
 * link to an app only when the user taps it. Without the app, a link leads to its maker's site, so `pageUrl` must not contain a secret.
 * With the CAIP-2 ID of a chain, only the wallets that connect on that kind of chain are listed.
 */
export function walletLinks(pageUrl: string, chain?: string): { name: string; url: string }[] {
  const { origin, host, pathname, search, hash } = new URL(pageUrl)
  const path = `${pathname}${search}${hash}`
  const page = encodeURIComponent(origin + path)
  const ref = encodeURIComponent(origin)
  const links = [
    { name: 'MetaMask', url: `https://link.metamask.io/dapp/${host}${path}` },
    { name: 'Phantom', url: `https://phantom.app/ul/browse/${page}?ref=${ref}` },
    { name: 'Xverse', url: `https://connect.xverse.app/browser?url=${page}` },
    { name: 'OKX Wallet', url: `https://web3.okx.com/download?deeplink=${encodeURIComponent(`okx://wallet/dapp/url?dappUrl=${page}`)}` },
    { name: 'Solflare', url: `https://solflare.com/ul/v1/browse/${page}?ref=${ref}` },
    { name: 'Trust Wallet', url: `https://link.trustwallet.com/open_url?coin_id=60&url=${page}` },
    { name: 'Coinbase Wallet', url: `https://go.cb-w.com/dapp?cb_url=${page}` },
  ]
  return links.filter(({ name }) => chain === undefined || walletsByNamespace.get(chain.split(':')[0] ?? '')?.includes(name))
}
