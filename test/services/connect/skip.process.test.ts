/** `sluice connector skip`, on a sink that has halted in two partitions. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { Client } from '../../../src/client/index.ts'
import { startCluster } from '../../../src/embedded/testing.ts'
import { tryExecute } from '../../support/processes.ts'
import { sluiceCommand } from '../../support/sluice.ts'
import { testDirectory } from '../../support/test-directory.ts'
import { startWorker } from './support.ts'

const eventually = (read) => expect.poll(read, { timeout: 20_000 })

it('skips only the records at which it has halted, until its offsets are reset', {
  timeout: 90_000,
}, async () => {
  const directory = testDirectory()
  await using cluster = await startCluster({ topics: [{ name: 't', partitions: 2 }] })
  await using client = new Client({ bootstrap: cluster.bootstrap })
  await using worker = await startWorker(cluster, { 'allowed.directories': directory })
  const connector = (...words: string[]) =>
    tryExecute(sluiceCommand(['connector', ...words, '--connect', worker.url]))
  const file = join(directory, 'out')
  const lines = () => readFileSync(file, 'utf8').trim().split('\n').sort()
  const halts = async () =>
    (await worker.status('c')).tasks.flatMap(({ problems = [] }) =>
      problems.flatMap(({ record }) => record?.offset ?? []),
    )
  const values = [
    ['1', 'bad {', '2'],
    ['3', 'bad {', '4'],
  ]
  await client.producer().send(
    't',
    values.flatMap((own, partition) => own.map((value) => ({ partition, value }))),
  )
  await worker.create('c', {
    'connector.class': 'FileStreamSink',
    topics: 't',
    file,
    'value.converter.schemas.enable': false,
  })
  await eventually(halts).toEqual([1, 1])

  expect((await connector('status', 'c')).stdout).toContain('sluice connector skip')
  const other = { records: [{ topic: 't', partition: 0, offset: 2 }] }
  expect((await worker.call('POST /connectors/c/skip', other)).status).toBe(409)
  expect((await connector('skip', 'c')).stderr).toMatch(
    /offset 1 of t-1\. It has no dead letter topic.*nothing was changed/s,
  )
  expect((await connector('skip', 'c', '--execute')).stdout).toContain('Skipping offset 1 of t-0.')
  await eventually(lines).toEqual(['1', '2', '3', '4'])

  await worker.call('PUT /connectors/c/stop')
  await eventually(async () => (await worker.status('c')).connector.figures).toMatchObject({
    skipped_records: 2,
  })
  await worker.call('DELETE /connectors/c/offsets')
  await worker.call('PUT /connectors/c/resume')
  await eventually(halts).toEqual([1, 1])
})

it('delivers a skipped record in a replay after its config has changed', { timeout: 90_000 }, async () => {
  const directory = testDirectory()
  await using cluster = await startCluster({ topics: ['t'], records: { t: ['1', 'bad {', '2'] } })
  await using client = new Client({ bootstrap: cluster.bootstrap })
  await using worker = await startWorker(cluster, { 'allowed.directories': directory })
  const lines = (name: string) => () => readFileSync(join(directory, name), 'utf8').trim().split('\n')
  const sink = { 'connector.class': 'FileStreamSink', topics: 't' }
  const asJson = { ...sink, file: join(directory, 'json'), 'value.converter.schemas.enable': false }
  const replay = async (config: object) => {
    await worker.call('PUT /connectors/c/stop')
    await eventually(async () => (await worker.status('c')).tasks).toEqual([])
    await worker.create('c', config)
    // As `sluice group reset-offsets` does, without the worker's knowledge.
    const start = [{ topic: 't', partition: 0, offset: 0 }]
    await eventually(() => client.admin.alterGroupOffsets('connect-c', start).then(() => true)).toBe(true)
    await worker.call('PUT /connectors/c/resume')
  }
  await worker.create('c', asJson)
  await worker.tasksAre('c', 'FAILED')
  await worker.call('POST /connectors/c/skip', { records: [{ topic: 't', partition: 0, offset: 1 }] })
  await eventually(lines('json')).toEqual(['1', '2'])

  // A tool that applies the same config again changes nothing.
  await replay(asJson)
  await eventually(lines('json')).toEqual(['1', '2', '1', '2'])

  await replay({ ...sink, file: join(directory, 'text'), 'value.converter': 'StringConverter' })
  await eventually(lines('text')).toEqual(['1', 'bad {', '2'])
})
