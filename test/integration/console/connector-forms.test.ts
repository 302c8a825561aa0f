/** The forms of the connectors that need at most PostgreSQL. `connector-forms.nightly.test.ts` has the others. */
import { once } from 'node:events'
import { appendFileSync, globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { BUILT_IN_CONNECTORS } from '../../../src/services/connect/connectors/built-in.ts'
import { PASSWORD, startPostgres } from '../connectors/servers.ts'
import {
  captureFields,
  createItems,
  eventually,
  type FormCase,
  itemRecord,
  startForms,
} from './connector-forms.ts'

const OPTIONS = { timeout: 120_000 }
const NIGHTLY = ['MySql', 'MariaDb', 'ElasticsearchSink', 'S3Sink']
let [forms, postgres] = [null, null]
let posted = ''

const endpoint = createServer(async (request, response) => {
  posted += await text(request)
  response.end()
})
const pathOf = (name: string) => `${forms.directory}/${name}`
const postgresFields = (prefix: string, password = PASSWORD) => ({
  ...captureFields(postgres, prefix, 'public', password),
  'database.dbname': 'postgres',
  'slot.name': prefix,
  'publication.name': prefix,
})
/** The topic refuses every further record. */
const shrink = (name: string) =>
  forms.client.admin.alterConfigs([{ type: 'topic', name, set: { 'max.message.bytes': 10 } }])

const CASES: Record<string, () => Omit<FormCase, 'plugin'>> = {
  FileStreamSource: () => ({
    fields: { file: pathOf('in'), topic: 'lines' },
    delivered: () => forms.read('lines'),
    sabotage: () => shrink('lines').then(() => appendFileSync(pathOf('in'), 'saucer\n')),
    failure: /lines/,
  }),
  Datagen: () => ({
    fields: {
      'kafka.topic': 'generated',
      'schema.string': JSON.stringify({
        type: 'record',
        name: 'Order',
        fields: [{ name: 'item', type: { type: 'string', 'arg.properties': { options: ['teapot'] } } }],
      }),
    },
    delivered: () => forms.read('generated'),
    sabotage: () => shrink('generated'),
    failure: /generated/,
  }),
  JdbcSource: () => ({
    fields: {
      ...postgres.config,
      mode: 'bulk',
      'table.whitelist': 'polled',
      'topic.prefix': 'db.',
      'poll.interval.ms': '300',
    },
    delivered: () => forms.read('db.polled'),
    sabotage: () => postgres.sql('DROP TABLE polled'),
    failure: /polled/,
  }),
  Postgres: () => ({
    fields: postgresFields('shop'),
    delivered: () => forms.read('shop.public.items'),
    sabotage: () =>
      shrink('shop.public.items').then(() => postgres.sql("INSERT INTO items VALUES (2, 'saucer')")),
    failure: /shop\.public\.items/,
  }),
  FileStreamSink: () => ({
    fields: { file: pathOf('out') },
    delivered: () => readFileSync(pathOf('out'), 'utf8'),
  }),
  JdbcSink: () => ({
    fields: { ...postgres.config, 'auto.create': 'true' },
    delivered: async () => (await postgres.sql('SELECT item FROM "JdbcSink"')).join(),
  }),
  HttpSink: () => ({
    fields: { 'http.api.url': `http://127.0.0.1:${endpoint.address().port}/` },
    delivered: () => posted,
  }),
  IcebergSink: () => ({
    fields: {
      'iceberg.tables': 'shop.items',
      'iceberg.catalog.type': 'hadoop',
      'iceberg.catalog.warehouse': `file://${pathOf('lake')}`,
      'iceberg.tables.auto-create-enabled': 'true',
      'iceberg.control.commit.interval-ms': '200',
    },
    // A file's footer has the bounds of its columns as plain text.
    delivered: () =>
      globSync(pathOf('lake/**/*.parquet'))
        .map((path) => readFileSync(path, 'latin1'))
        .join(),
  }),
}

beforeAll(async () => {
  await once(endpoint.listen(0, '127.0.0.1'), 'listening')
  forms = await startForms({ 'http.sink.allowed.hosts': `127.0.0.1:${endpoint.address().port}` })
  postgres = await startPostgres()
  for (const table of ['items', 'polled', 'others']) await createItems(postgres, table)
  mkdirSync(pathOf('lake'))
  writeFileSync(pathOf('in'), 'teapot\n')
}, 180_000)

afterAll(async () => {
  await forms?.close()
  await postgres?.close()
  endpoint.close()
})

it('has a case for each built-in connector', () => {
  const plugins = BUILT_IN_CONNECTORS.map(({ names }) => names[0].replace(/^.*\.|Connector$/g, ''))
  expect([...Object.keys(CASES), ...NIGHTLY].sort()).toEqual(plugins.sort())
})

it.each(Object.keys(CASES))('%s', OPTIONS, (plugin) => forms.check({ plugin, ...CASES[plugin]() }))

it('skips a row that the database refuses, and writes the rest of its batch', OPTIONS, async () => {
  await postgres.sql("CREATE TABLE checked (item TEXT CHECK (item <> 'refused'))")
  await forms.client.admin.createTopics([{ name: 'checked', partitions: 1 }])
  await forms.client.producer().send('checked', ['a', 'refused', 'b', 'c'].map(itemRecord))
  await forms.worker.create('checked', {
    'connector.class': 'JdbcSink',
    topics: 'checked',
    ...postgres.config,
  })
  await forms.visit.goTo('/connectors/checked')
  await forms.visit.click('Skip offset 1 of checked-0')
  await forms.visit.submit('Skip', 'Skipping offset 1')
  await eventually(async () => (await postgres.sql('SELECT item FROM checked ORDER BY 1')).flat()).toEqual([
    'a',
    'b',
    'c',
  ])
})

it('reports a wrong password under its own field', OPTIONS, async () => {
  await forms.open('refused', 'Postgres', postgresFields('refused', 'wrong'))
  await forms.visit.click('Validate')
  await forms.visit.see(/^database\.password: .*authentication failed/)

  await forms.open('refused', 'JdbcSink', {
    ...postgres.config,
    'connection.password': 'wrong',
    topics: 'JdbcSink',
  })
  await forms.visit.click('Validate')
  await forms.visit.see(/^connection\.password: .*authentication failed/)
})

it("draws a capture's new table after an edit, and shows all of its lag", OPTIONS, async () => {
  const { visit } = forms
  const topics = async () => (await visit.cells('Topics')).map(([, name]) => name)
  await forms.open('moved', 'Postgres', postgresFields('moved'))
  await visit.submit('Create', 'Created connector moved')
  await eventually(topics).toEqual(['moved.public.items'])

  await visit.click('Edit config')
  await forms.fill({ 'table.include.list': 'public.others' })
  await visit.submit('Save', 'Updated connector moved')
  let id = 1
  await eventually(async () => {
    await postgres.sql(`INSERT INTO others VALUES (${++id}, 'cup')`)
    return await topics()
  }).toEqual(['moved.public.others'])

  // The delay of a capture that has halted has its age beside it.
  await visit.page.locator('.figures > div', { hasText: /^Lag.* m?s/ }).waitFor()
  await shrink('moved.public.others')
  await postgres.sql("INSERT INTO others VALUES (0, 'refused')")
  await visit.click('Connectors')
  await visit.rows('Connectors').filter({ hasText: 'moved' }).getByText('as of').waitFor({ timeout: 60_000 })
  expect((await visit.clipped('Connectors')).filter((cell) => cell.includes('as of'))).toEqual([])
  await visit.click('Pipelines')
  const lag = visit.page
    .getByRole('listitem')
    .filter({ hasText: /^moved(?!\.)/ })
    .locator('dd', { hasText: 'as of' })
  expect(await lag.evaluate((element) => element.scrollWidth - element.clientWidth)).toBe(0)
})
