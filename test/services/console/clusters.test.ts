/** One console serves several clusters, which share nothing but the first one's restrictions. */
import { afterAll, expect, it } from 'vitest'
import { startCluster } from '../../../src/embedded/testing.ts'
import { startConsole } from '../../../src/services/console/console.ts'
import { serviceContext } from '../support.ts'
import { consoleClient, textsOf } from './support.ts'

const [open, secure] = await Promise.all([
  startCluster({ topics: ['first'] }),
  startCluster({
    users: { ada: 'ada-secret' },
    acls: [{ user: 'ada', allow: ['ALL'], topic: '*' }],
    records: { second: ['{"email":"ada@example.com"}'] },
  }),
])
afterAll(() => Promise.all([open.close(), secure.close()]))

const secureAs = (name: string) => ({
  [`cluster.${name}.kafka.bootstrap.servers`]: String(secure.bootstrap),
  [`cluster.${name}.kafka.security.protocol`]: 'SASL_PLAINTEXT',
})
const start = (configs = {}) =>
  startConsole(
    serviceContext(open, {
      'additional.clusters': 'prod,twin',
      ...secureAs('prod'),
      ...secureAs('twin'),
      ...configs,
    }),
  )
const topicsOf = async (api) =>
  (await api.get('topics')).body.filter(({ isInternal }) => !isInternal).map(({ name }) => name)

it('keeps their topics and logins apart', async () => {
  await using service = await start({ 'cluster.name': 'Test' })
  const [first, prod, twin] = await Promise.all(
    ['', '/clusters/prod', '/clusters/twin'].map((path) => consoleClient(service.url, path)),
  )
  expect((await first.get('session')).body.clusters).toEqual([
    { name: 'Test', path: '' },
    { name: 'prod', path: '/clusters/prod' },
    { name: 'twin', path: '/clusters/twin' },
  ])
  expect((await prod.get('topics')).status).toBe(401)

  await prod.logIn('ada', 'ada-secret', 'plain')
  expect([await topicsOf(first), await topicsOf(prod)]).toEqual([['first'], ['second']])
  twin.headers.cookie = prod.headers.cookie.replace('.prod=', '.twin=')
  expect((await twin.get('topics')).status).toBe(401)
  expect((await fetch(`${service.url}/clusters/other/api/topics`)).status).toBe(404)
})

it("applies the first cluster's masks and read-only mode to all", async () => {
  await using service = await start({
    'read.only': 'true',
    'mask.mail.topics': '*',
    'mask.mail.fields': 'email',
  })
  const prod = await consoleClient(service.url, '/clusters/prod')
  await prod.logIn('ada', 'ada-secret', 'plain')
  expect(textsOf(await prod.scan({ topic: 'second' }))).toEqual(['{"email":"[masked]"}'])
  expect((await prod.post('topic/delete', { topic: 'second' })).status).toBe(403)
})

it.each([
  [{ 'additional.clusters': 'prod,twin,dev' }, 'cluster.dev.kafka.bootstrap.servers: is required'],
  [{ 'additional.clusters': 'prod,prod' }, 'has a name twice'],
  [{ 'additional.clusters': 'Prod/1' }, 'lower-case letters'],
  [{ 'cluster.prd.read.only': 'true' }, '"cluster.prd.read.only" seems to concern security'],
  [{ 'cluster.prd.mask.a.fields': 'email' }, 'seems to concern security'],
])('refuses to start with %j', (configs, message) => expect(start(configs)).rejects.toThrow(message))
