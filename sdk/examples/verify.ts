// Verifies that the cluster's liabilities include an account: node dist/examples/verify.js ACCOUNT
import { connect } from 'coffer-sdk'
import { proof } from 'coffer-sdk/keys'

const c = await connect({ nodes: (process.env.COFFER_API ?? 'http://127.0.0.1:7001').split(',') })
const shown = await proof(c, process.argv[2] ?? '')
console.log(`Verified: the account is one of ${shown.accounts.toLocaleString('en-US')} accounts at log entry ${shown.rootHeight}.`)
console.log(`${shown.signers} members of epoch ${shown.epoch} signed the certificate.`)
console.table(shown.pools)
