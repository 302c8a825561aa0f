/** The forms of the connectors whose servers are slow to start. */
import { afterAll, beforeAll, it, onTestFinished } from 'vitest'
import { PASSWORD, startMariadb, startMysql, startS3, startSearch } from '../connectors/servers.ts'
import { captureFields, createItems, startForms } from './connector-forms.ts'

const OPTIONS = { timeout: 300_000 }
let forms = null

async function started(starting) {
  const server = await starting
  onTestFinished(() => server.close())
  return server
}

beforeAll(async () => {
  forms = await startForms()
}, 120_000)
afterAll(() => forms?.close())

it.each([
  ['MySql', () => startMysql(undefined, ['--server-id=1'])],
  ['MariaDb', () => startMariadb(undefined, ['--log-bin', '--binlog-format=ROW', '--server-id=1'])],
])('%s', OPTIONS, async (plugin, start) => {
  const server = await started(start())
  await server.asRoot("SET GLOBAL binlog_row_metadata = 'FULL'")
  await createItems(server)
  await forms.open(plugin, plugin, {
    ...captureFields(server, plugin, 'shop', 'wrong'),
    'database.server.id': '7',
  })
  await forms.visit.click('Validate')
  await forms.visit.see(/^database\.password: .*Access denied/)

  await forms.check({
    plugin,
    fields: { ...captureFields(server, plugin, 'shop', PASSWORD), 'database.server.id': '7' },
    delivered: () => forms.read(`${plugin}.shop.items`),
    sabotage: () => server.kill(),
    failure: `127.0.0.1:${server.port}`,
  })
})

it('ElasticsearchSink', OPTIONS, async () => {
  const search = await started(startSearch())
  await forms.check({
    plugin: 'ElasticsearchSink',
    fields: { 'connection.url': search.url, 'key.ignore': 'true' },
    delivered: () => search.call('GET /elasticsearchsink/_search'),
  })
})

it('S3Sink', OPTIONS, async () => {
  const s3 = await started(startS3())
  await forms.check({
    plugin: 'S3Sink',
    fields: {
      ...s3.config,
      'format.class': 'JsonFormat',
      'flush.size': '1',
    },
    delivered: async () => (await Promise.all((await s3.list('topics/')).map(s3.read))).join(),
  })
})
