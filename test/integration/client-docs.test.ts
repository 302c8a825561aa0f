/** Runs the samples of the client's guide against the built package. */
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { expect, it } from 'vitest'
import { startCluster } from '../../src/embedded/testing.ts'
import { execute } from '../support/processes.ts'
import { testDirectory } from '../support/test-directory.ts'

const ROOT = resolve(import.meta.dirname, '../..')

/** What a sample takes for granted. Its `signal` aborts once the application's function has received a record. */
function withContext(sample: string): string {
  if (sample.includes('const client =')) return sample
  return `import { Client } from 'sluice/client'
    const client = new Client({ bootstrap: 'localhost:9092' })
    const stop = new AbortController()
    const { signal } = stop
    const [sendMail, callWebhook, welcome] = Array(3).fill((value) => (stop.abort(), console.log(String(value)), value))
    ${sample}
    await client.close()`
}

it.each([
  ['build/client.md', ['ada: hello', '', 'visible', '', '', '']],
  ['build/client/admin.md', ['lag', 'missing UNKNOWN_TOPIC_OR_PARTITION\npayments deleted']],
  ['build/client/processing.md', ['eve', 'eve', 'eve']],
  ['build/client/queues.md', ['eve', 'eve']],
])('the samples of docs/%s run', async (page, outputs) => {
  await using plain = await startCluster({ topics: ['signups'], records: { signups: ['eve'] } })
  await using secure = await startCluster({ tls: true, users: { alice: 'secret' }, topics: ['visible'] })
  const cwd = testDirectory()
  mkdirSync(join(cwd, 'node_modules'))
  symlinkSync(ROOT, join(cwd, 'node_modules/sluice'))
  writeFileSync(join(cwd, 'ca.pem'), secure.clientOptions().ssl.ca)

  const printed = []
  for (const [, sample] of readFileSync(join(ROOT, 'docs', page), 'utf8').matchAll(/```[jt]s\n(.*?)```/gs)) {
    const program = withContext(sample)
      .replace('localhost:9092', plain.bootstrap[0])
      .replace('localhost:9093', secure.bootstrap[0])
    writeFileSync(join(cwd, 'sample.mts'), program)
    const options = { cwd, env: { KAFKA_PASSWORD: 'secret' }, timeout: 30_000 }
    printed.push(await execute([process.execPath, 'sample.mts'], options))
  }
  expect(printed).toEqual(outputs.map((output) => expect.stringContaining(output)))
})
