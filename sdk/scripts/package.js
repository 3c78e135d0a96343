// Builds the contents of the package in the working directory: sdk for npm pack, or the repository's root for an installation from git.
// It does not check types, so it needs no development dependency other than the compiler.
import { execFileSync, execSync } from 'node:child_process'
import { copyFileSync, existsSync, readFileSync, rmSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

const inSdk = name => fileURLToPath(new URL(`../${name}`, import.meta.url))
const compiler = 'node_modules/typescript/bin/tsc'
// Standard output is reserved for npm pack, which prints the name of the archive there.
const options = { stdio: ['ignore', process.stderr, process.stderr] }

if (!existsSync(compiler)) {
  // Install the compiler as if it were a dependency, without the libraries that only the tests need.
  const { typescript } = JSON.parse(readFileSync('package.json', 'utf8')).devDependencies
  const inherited = '--no-dry-run --no-global' // These override settings that the calling npm passes on.
  execSync(`npm install typescript@${typescript} --save-prod --no-save --omit=dev --ignore-scripts --no-audit ${inherited}`, options)
}
rmSync('dist/src', { recursive: true, force: true })
execFileSync(process.execPath, [compiler, '--project', inSdk('tsconfig.package.json'), '--outDir', 'dist'], options)
copyFileSync(inSdk('../LICENSE'), inSdk('LICENSE'))
