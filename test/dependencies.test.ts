/** Guards the packages that stay behind their latest release. CONTRIBUTING.md gives each reason. */
import { readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { expect, it } from 'vitest'
import { OLDEST_NODE } from '../bin/node-version.js'
import { OLDEST_NODE as TESTED_NODE } from './support/shell.ts'

const ROOT = resolve(import.meta.dirname, '..')
const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8')
const manifestOf = (name: string) => JSON.parse(read(`node_modules/${name}/package.json`))
const sluice = JSON.parse(read('package.json'))

it('declares and tests the Node.js version that the launcher requires', () => {
  expect(sluice.engines.node).toBe(`>=${OLDEST_NODE}`)
  expect(TESTED_NODE).toBe(`${OLDEST_NODE}.0`)
})

// Before you add a version, time `crc32c` of 64 KiB with it and with the pinned one.
it('pins @node-rs/crc32 to a version that was measured to be fast', () => {
  expect(sluice.optionalDependencies['@node-rs/crc32']).toBe('1.10.7')
  expect(manifestOf('@node-rs/crc32').version).toBe('1.10.7')
})

it.each(['@peculiar/asn1-schema', '@peculiar/asn1-x509'])('%s has a CommonJS build for Jest', (name) => {
  const loaded = process.getBuiltinModule('node:module').createRequire(import.meta.url)(name)
  expect(loaded[Symbol.toStringTag]).not.toBe('Module')
})

// This fails once the SDK accepts a later version. Upgrade the API then.
it("keeps @opentelemetry/api at the last version that OpenTelemetry's SDK accepts", () => {
  expect(manifestOf('@opentelemetry/sdk-trace-node').peerDependencies['@opentelemetry/api']).toMatch(
    /<1\.10\.0$/,
  )
  expect(manifestOf('@opentelemetry/api').version).toMatch(/^1\.9\./)
})
