import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import test from 'node:test'

const read = (path: string): string => readFileSync(new URL(`../../../${path}`, import.meta.url), 'utf8')

test('the package has the version of the release', () => {
  const release = /^const Version = "(.+)"$/m.exec(read('node/release.go'))?.[1]
  for (const file of ['sdk/package.json', 'sdk/package-lock.json', 'package.json']) {
    assert.equal(JSON.parse(read(file)).version, release, `${file} is out of date: run "npm version ${release}" in sdk`)
  }
})
