/** `sluice consume` and the console find the same records, and say what they could not read. */
import { afterAll, expect, it, onTestFinished } from 'vitest'
import { Client } from '../../../src/client/client.ts'
import { startCluster } from '../../../src/embedded/testing.ts'
import { startConsole } from '../../../src/services/console/console.ts'
import { tryExecute } from '../../support/processes.ts'
import { sluiceCommand } from '../../support/sluice.ts'
import { serviceContext } from '../support.ts'
import { consoleClient } from './support.ts'

const START_MS = Date.now() - 1_000_000
/** Nothing listens on a privileged port of the tests' own host. */
const NO_REGISTRY = 'http://127.0.0.1:1'
const SCHEMA = {
  type: 'record',
  name: 'Order',
  fields: [
    { name: 'city', type: 'string' },
    { name: 'total', type: 'int' },
  ],
}

const cluster = await startCluster({ registry: true, topics: ['orders', 'typed'] })
const client = new Client({ bootstrap: cluster.bootstrap })
const service = await startConsole(serviceContext(cluster, { 'schema.registry.url': cluster.registryUrl }))
const api = await consoleClient(service.url)
afterAll(async () => {
  await service.close()
  await client.close()
  await cluster.close()
})

const records = [
  { key: '131337', value: '{"city":"Z\\u00FCrich","total":7}' },
  { key: '1313370', value: '{"city":"a\\/b","total":200}' },
  { key: '"131337"', value: null },
  { key: null, value: 'plain', headers: { trace: 'Zürich' } },
]
await client.producer().send(
  'orders',
  records.map((record, index) => ({ ...record, timestampMs: START_MS + index })),
)
await api.post('subject/register', {
  subject: 'typed-value',
  schemaType: 'AVRO',
  schema: JSON.stringify(SCHEMA),
  references: [],
})
for (const text of ['{"city":"Bern","total":7}', '{"city":"Basel","total":200}'])
  await api.post('records/produce', {
    topic: 'typed',
    key: null,
    value: { encoding: 'readable', subject: 'typed-value', text },
    headers: [],
  })

const consume = (words: string[], registry = cluster.registryUrl) =>
  tryExecute(
    sluiceCommand(['consume', ...words, '--registry', registry, '-f', '%o,'], cluster.bootstrap.join()),
  )

it.each([
  ['orders', 'search', 'zürich', [0, 3]],
  ['orders', 'search', 'a/b', [1]],
  ['orders', 'filter', 'key == "131337"', [0, 2]],
  ['orders', 'filter', 'key in ["1313370"]', [1]],
  ['orders', 'filter', 'key.startsWith("1313")', [0, 1, 2]],
  ['orders', 'filter', 'key > 131337', [1]],
  ['typed', 'search', '"total":200', [1]],
  ['typed', 'filter', 'value.total < 100', [0]],
])('find in %s with the %s %s the offsets %j', async (topic, kind, text, offsets) => {
  const page = await api.scan({ topic, [kind]: text, readable: true })
  const { stdout } = await consume([topic, `--${kind}`, text])
  expect({ page: page.records.map(({ offset }) => offset), stdout }).toEqual({
    page: offsets,
    stdout: `${offsets},`,
  })
})

it('finds a whole key, counts the matches, and says when there is none', async () => {
  expect(await consume(['orders', '--key', '131337'])).toMatchObject({ stdout: '0,2,', stderr: '' })
  expect(await consume(['orders', '--search', 'total":2', '-n', '1'])).toMatchObject({ stdout: '1,' })
  expect(await consume(['orders', '--key', '13'])).toMatchObject({
    code: 0,
    stdout: '',
    stderr: 'Found no match in 4 records.\n',
  })
})

it('refuses a search in a group, which would commit what it leaves out, and an invalid filter', async () => {
  expect((await consume(['orders', '--key', 'a', '--group', 'g'])).stderr).toContain('cannot be used with')
  expect(await consume(['orders', '--filter', 'value.'])).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('The filter is invalid'),
  })
})

it('hints at a schema also in a pipe', async () => {
  expect((await consume(['typed'])).stderr).toContain('--value-encoding readable decodes them')
})

it('ends a search at a time', async () => {
  const page = await api.scan({ topic: 'orders', from: 'newest', until: START_MS + 2 })
  expect(page.records.map(({ offset }) => offset)).toEqual([1, 0])
})

it('says that a search is incomplete while the registry is down, and exports no hexadecimal', async () => {
  const blind = await startConsole(serviceContext(cluster, { 'schema.registry.url': NO_REGISTRY }))
  onTestFinished(() => blind.close())
  const blindApi = await consoleClient(blind.url)
  const [page, exported, { stdout, stderr }] = await Promise.all([
    blindApi.scan({ topic: 'typed', search: 'total' }),
    blindApi.get('records/export', { topic: 'typed', from: 'oldest', format: 'csv' }),
    consume(['typed', '--search', 'basel'], NO_REGISTRY),
  ])
  expect(page).toMatchObject({
    records: [],
    progress: { undecodedCount: 2, firstUndecoded: expect.stringContaining('Cannot load schema') },
  })
  expect(exported).toMatchObject({
    status: 502,
    body: { message: expect.stringContaining('The export would be wrong') },
  })
  expect({ stdout, stderr }).toEqual({
    stdout: '1,',
    stderr: expect.stringContaining('2 records could not be decoded'),
  })
}, 60_000)
