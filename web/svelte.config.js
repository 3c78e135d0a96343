import { vitePreprocess } from '@sveltejs/vite-plugin-svelte'

export default {
  preprocess: vitePreprocess(),
  // These options only make the build smaller.
  compilerOptions: { discloseVersion: false, cssHash: ({ hash, css }) => `s${hash(css).slice(-4)}` },
}
