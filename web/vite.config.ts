import { fileURLToPath } from 'node:url'
import { svelte } from '@sveltejs/vite-plugin-svelte'
import { build, defineConfig, type Plugin } from 'vite'

// `npm run dev` shows the sources as they are, on the testnet whose link is in COFFER_APP.
const app = new URL(process.env.COFFER_APP ?? 'http://127.0.0.1:7001').origin
const served = ['/_/start.json', '/v1', '/wallet', '/sign', '/faucet', '/price', '/mine', '/stop', '/start']

/** Removes code that the app never runs and that tree shaking cannot find. A test limits the size of the build. */
const withoutUnusedCode: Plugin = {
  name: 'without-unused-code',
  apply: 'build',
  transform(code, id) {
    // Nothing is preloaded, so a dynamic import needs no helper.
    if (id.endsWith('vite/preload-helper.js')) return 'export const __vitePreload = load => load()'
    // Nothing is rendered on a server, so Svelte never hydrates.
    if (id.endsWith('svelte/src/internal/client/dom/hydration.js')) return code.replace('hydrating = value;', '')
    // The app draws QR codes itself, from the raw output.
    if (id.endsWith('/qr/index.js')) return code.replace("if (output === 'raw')", 'if (true)')
  },
}

/** Builds the guardians' claim page into the same directory. It shares no file with the app, so it adds nothing to the app's download. */
const claimPage: Plugin = {
  name: 'claim-page',
  apply: (_, { command, mode }) => command === 'build' && mode !== 'claim',
  async writeBundle({ dir = 'dist' }) {
    const output = { entryFileNames: 'claim.js', assetFileNames: 'claim[extname]', codeSplitting: false }
    // The app's license file covers this page's libraries.
    await build({
      mode: 'claim',
      base: './',
      build: { outDir: dir, emptyOutDir: false, license: false, rollupOptions: { input: 'claim.html', output } },
    })
  },
}

export default defineConfig({
  base: '/_/',
  plugins: [svelte(), withoutUnusedCode, claimPage],
  resolve: { alias: { 'coffer-sdk': fileURLToPath(new URL('../sdk/src', import.meta.url)) } },
  server: { host: '127.0.0.1', proxy: Object.fromEntries(served.map(path => [path, { target: app, changeOrigin: true }])) },
  build: {
    target: 'es2022',
    cssTarget: ['chrome123', 'firefox120', 'safari17.5'], // the first with light-dark()
    license: true, // dist/.vite/license.md, which releases ship and Go does not embed
    modulePreload: false,
    cssCodeSplit: false, // The styles of components that are loaded later are in app.css too.
    assetsInlineLimit: 0,
    // Names without hashes: a diff of dist shows what changed, and nodes serve these files with an ETag.
    rollupOptions: {
      output: { entryFileNames: 'app.js', chunkFileNames: '[name].js', assetFileNames: 'app[extname]' },
    },
  },
})
