/** Runs the example, and then the `sluice connector` commands on its connectors, as a user would. */
import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { startCluster } from 'sluice/testing'
import { expect, it, onTestFinished } from 'vitest'
import { spawnWorker } from '../../test/services/connect/support.ts'

const run = async (...words: string[]) =>
  (await promisify(execFile)(process.execPath, words, { timeout: 30_000 })).stdout

it('archives every line across a rotation', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'logs-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  await using cluster = await startCluster({ topics: ['logs'] })
  const plugin = join(import.meta.dirname, 'parse-log-line.js')
  await using worker = await spawnWorker(cluster.bootstrap, {
    'plugin.path': plugin,
    'allowed.directories': directory,
  })
  const lines = (await run(join(import.meta.dirname, 'log-aggregation.js'), worker.url, directory)).split(
    '\n',
  )
  expect(lines.filter((line) => line.startsWith('web'))).toEqual([
    'web INFO started',
    'web WARN rotating',
    'web ERROR disk full',
  ])
  expect(lines).toContain('payments INFO started')
  expect((await worker.call('GET /metrics')).text).toContain(
    'sluice_connect_records_written_total{connector="web-log",task="0"} 3',
  )

  const connector = (...words) =>
    run(join(import.meta.dirname, '../../bin/sluice.js'), 'connector', ...words, '--connect', worker.url)
  const file = join(directory, 'copy.properties')
  writeFileSync(file, await connector('config', 'archive'))
  const [listed, created, refusal] = await Promise.all([
    connector('list'),
    connector('create', 'copy', '-f', file),
    connector('update', 'archive', '--set', 'tasks.max=0').catch(({ stderr }) => stderr),
  ])
  expect(listed).toMatch(/archive +sink +RUNNING +1 +1 +0/)
  expect(created).toBe('Created connector copy.\n')
  expect(refusal).toContain('tasks.max: must be at least 1')
})
