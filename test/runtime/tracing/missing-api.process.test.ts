/** A bundle of the client in a directory without `@opentelemetry/api`. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { build } from 'rolldown'
import { expect, it } from 'vitest'
import { startCluster } from '../../../src/embedded/testing.ts'
import { execute } from '../../support/processes.ts'
import { testDirectory } from '../../support/test-directory.ts'

const PROGRAM = `
import { Client } from ${JSON.stringify(join(import.meta.dirname, '../../../src/client/index.ts'))}

process.on('warning', ({ message }) => console.log(message))
const client = new Client({ bootstrap: process.argv[2] })
const producer = client.producer()
const send = async () => console.log((await producer.send('t', { value: 'a' })).offset)

await send()
// What an SDK leaves there, through a copy of the API that the client cannot load.
globalThis[Symbol.for('opentelemetry.js.api.1')] = { trace: {} }
await send()
await send()
await client.close()
`

it('sends without the package, and warns once if an SDK is registered', async () => {
  const path = testDirectory()
  const input = join(path, 'program.mjs')
  const file = join(path, 'bundle.mjs')
  writeFileSync(input, PROGRAM)
  await build({ input, platform: 'node', logLevel: 'silent', output: { file, codeSplitting: false } })

  await using cluster = await startCluster({ topics: ['t'] })
  const stdout = await execute([process.execPath, file, cluster.bootstrap], { env: {} })
  expect(stdout.trim().split('\n')).toEqual([
    '0',
    expect.stringContaining('cannot load @opentelemetry/api'),
    '1',
    '2',
  ])
}, 120_000)
