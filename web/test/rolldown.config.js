// Node.js 20 cannot run TypeScript, so the tests are first bundled with the sources that they import.
import { readdirSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { defineConfig } from 'rolldown'

const here = name => fileURLToPath(new URL(name, import.meta.url))

// NAME.unit.test.ts and NAME.browser.ts are found by their names. ONLY=NAME runs one of them, and ONLY=app the two below.
const input = { 'app.unit.test': here('unit.test.ts'), 'app.browser': here('browser.test.ts') }
for (const file of readdirSync(here('.'))) if (/\.(unit\.test|browser)\.ts$/.test(file)) input[file.slice(0, -'.ts'.length)] = here(file)
if (process.env.ONLY === 'journey') input['journey.browser'] = here('journey.ts')
// This suite follows docs/use/README.md, and needs a new testnet.
if (process.env.ONLY === 'manual') input['manual.browser'] = here('manual.ts')
// This suite needs a testnet with the chains btc,eth,base.
if (process.env.ONLY === 'networks') input['networks.browser'] = here('networks.ts')
// This suite needs a testnet with the chains btc,eth,ltc.
if (process.env.ONLY === 'litecoin') input['litecoin.browser'] = here('litecoin.ts')
// This suite changes prices and halts the cluster, so it needs a testnet of its own.
if (process.env.ONLY === 'endings') input['endings.browser'] = here('endings.ts')
// These two need a testnet with escrow loans.
if (process.env.ONLY === 'escrow') input['escrow.browser'] = here('escrow.ts')
if (process.env.ONLY === 'escrow-nodes') input['escrow-nodes.browser'] = here('escrow-nodes.ts')
// TestClaimPageInABrowser in node/guardian runs this suite against its guardian.
if (process.env.ONLY === 'claims') input['claims.browser'] = here('claims.ts')

export default defineConfig({
  input,
  platform: 'node',
  external: ['playwright-core', 'vite'],
  resolve: {
    alias: {
      'coffer-sdk': here('../../sdk/src'),
      '@noble': here('../../sdk/node_modules/@noble'),
      '@scure': here('../../sdk/node_modules/@scure'),
    },
  },
  output: { dir: here('../node_modules/.test'), cleanDir: true },
})
