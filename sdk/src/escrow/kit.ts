/** The recovery kit, in the format of the Go package escrowwallet, so that `coffer escrow exit` reads it. */
import { CofferError } from '../codes.js'
import { type Contract, contractOf } from './contract.js'
import { dueHeight } from './figures.js'
import { networkOf, validTerms } from './terms.js'

const [begin, end] = ['-----BEGIN COFFER ESCROW-----', '-----END COFFER ESCROW-----']

const networks: Record<string, string> = {
  'bip122:000000000019d6689c085ae165831e93': 'mainnet',
  'bip122:000000000933ea01ad0ee984209779ba': 'testnet3',
  'bip122:00000000da84f2bafbbc53dee25a72ae': 'testnet4',
  'bip122:00000008819873e925422c1ff0f99f7c': 'signet',
  'bip122:0f9188f13cb7b2c71f2a335e3a4fc328': 'regtest',
}

/** A text file that holds everything but the borrower's key that an exit needs. It holds no secret. */
export interface Kit {
  fileName: string
  text: string
}

/** `wallet` says where the borrower's key is. */
export function kitOf({ terms, masterKey, address, descriptor }: Contract, wallet?: string): Kit {
  const { account, key, exitHeight } = terms
  const network = networks[networkOf(terms)]!
  const flag = network === 'mainnet' ? '' : ` -${network.replace(/3$/, '')}`
  const data = [begin, JSON.stringify({ version: 1, terms, masterKey, address }, null, 2), end].join('\n')
  const holder = wallet ? `\nYour wallet:     ${wallet.replace(/[^\w ,.()]/g, ' ').slice(0, 160)}` : ''
  const text = `COFFER ESCROW RECOVERY KIT

Keep this file until the escrow is empty, and keep a copy in another place. It
holds no secret. Without it and your key, the coins may be lost.

Loan account:    ${account}
Bitcoin network: ${network}
Escrow address:  ${address}
Your public key: ${key}${holder}
Due at block:    ${dueHeight(terms)}
Exit at block:   ${exitHeight}

Do not send coins to this address unless Coffer shows that the loan is open.

Once block ${exitHeight} exists, you can take all coins that are still in the escrow,
without the cluster and without the guardians. Either run "coffer escrow exit"
with this file, or use Bitcoin Core 26 or later as follows. The commands are
written for a Unix shell. Replace the words in capitals.

1. Find the coins. Note "txid" and "vout" of each, and "total_amount".

bitcoin-cli${flag} scantxoutset start '["${descriptor}"]'

2. Create the transaction. List one {"txid":...,"vout":...} for each coin, with
   commas between them. AMOUNT_LESS_FEE is in BTC. Everything that you leave out
   of it goes to the miners. The size is about 60 vB plus 95 vB for each coin.

bitcoin-cli${flag} createpsbt '[{"txid":"TXID","vout":VOUT}]' '[{"YOUR_ADDRESS":AMOUNT_LESS_FEE}]' ${exitHeight}

3. Sign it. UNSIGNED_PSBT is the result of step 2. YOUR_WIF_KEY, which occurs
   twice, is your private key in wallet import format. Your shell may save the
   command in its history, so use a computer that only you can access.

bitcoin-cli${flag} descriptorprocesspsbt 'UNSIGNED_PSBT' '["${descriptor.replaceAll(key, 'YOUR_WIF_KEY')}"]'

   If your wallet cannot export the key, put your public key in place of
   YOUR_WIF_KEY, have the wallet sign the resulting "psbt", and pass that to
   the command finalizepsbt. A browser wallet cannot open a PSBT by itself, so
   export its key, or derive the key from the wallet's recovery phrase.

4. Send it. SIGNED_HEX is "hex" from step 3. The error "non-final" means that
   block ${exitHeight} does not exist yet.

bitcoin-cli${flag} sendrawtransaction SIGNED_HEX

The rest of this file holds the terms of the loan, which Coffer reads.

${data}
`
  return { fileName: `coffer-escrow-${account}-${address.slice(-8)}.txt`, text }
}

/** Reads a kit, also after its line breaks have changed. It derives the address again, and so detects damaged terms. */
export function readKit(text: string): Contract {
  const squeezed = (s: string): string => s.replace(/\s/g, '')
  const [, data, another] = squeezed(text).split(squeezed(begin))
  if (data === undefined) throw new CofferError('MALFORMED', `this is not a recovery kit, or its end is missing: it has no line ${begin}`)
  if (another !== undefined) throw new CofferError('MALFORMED', 'the text holds more than one recovery kit: use one at a time')
  try {
    const { version, terms, masterKey, address } = JSON.parse(data.split(squeezed(end))[0]!)
    const contract = contractOf(validTerms(terms), masterKey)
    if (version === 1 && contract.address === address) return contract
  } catch {
    // The message below covers this case too.
  }
  throw new CofferError('MALFORMED', 'the recovery kit is damaged or from a newer release: use another copy, or the commands in the kit')
}
