/** Runs the example as a user would. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { startCluster } from 'sluice/testing'
import { expect, it } from 'vitest'

const run = async (...words: string[]) =>
  (await promisify(execFile)(process.execPath, words, { timeout: 30_000 })).stdout

it('prints the exact payment, with the default of the newer schema', async () => {
  await using cluster = await startCluster({ registry: true })
  expect(await run(`${import.meta.dirname}/payments.js`, cluster.bootstrap.join(), cluster.registryUrl)).toBe(
    'Payment 9007199254740993: 123456789012345678.90 EUR at 2026-03-01T12:00:00.000001Z\n',
  )
})

it("loads as CommonJS, and each format's library only on first use", async () => {
  const program = `const loaded = () => ['avsc', 'ajv', '@bufbuild'].filter((name) => Object.keys(require.cache).some((path) => path.includes(name)))
    const { loadParser } = require('sluice/serde')
    const before = loaded()
    loadParser('AVRO').then((parse) => console.log(before, parse('"long"', []).codec().decode(Buffer.of(2)), loaded()))`
  expect(await run('--input-type=commonjs', '-e', program)).toBe("[] 1n [ 'avsc' ]\n")
})
