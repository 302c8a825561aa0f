/** Calls every route of every service without a login, without rights, and with exactly the rights that it needs. */
import { request } from 'node:http'
import { text } from 'node:stream/consumers'
import { expect, it } from 'vitest'
import { consoleClient } from '../console/support.ts'
import { operationsOf } from '../openapi.ts'
import { usePlatform } from './platform.ts'
import { ROUTE_RIGHTS } from './route-rights.ts'

const platform = usePlatform()
let caseCount = 0
/** The console limits its sessions. */
let session = null

/** Unlike `fetch`, it can send a body with a GET, and does not wait for the end of an event stream. */
function send(url: string, method: string, headers, body) {
  const { promise, resolve, reject } = Promise.withResolvers()
  const length = body && { 'content-length': Buffer.byteLength(body) }
  request(
    url,
    { method, headers: { 'content-type': 'application/json', ...length, ...headers } },
    async (response) => {
      const isEndless = response.headers['content-type']?.includes('event-stream')
      resolve({ status: response.statusCode, text: isEndless ? '' : await text(response) })
      response.destroy()
    },
  )
    .on('error', reject)
    .end(body)
  return promise
}

async function createFixture(service: string, { hasStream }) {
  const name = `case-${caseCount++}x`
  const { client, admin, producer } = platform
  await client.admin.createTopics([{ name, partitions: 1 }])
  await producer.send(name, { value: 'classified' })
  await client.admin.alterGroupOffsets(name, [{ topic: name, partition: 0, offset: 0 }])

  const schema = JSON.stringify({ type: 'string', doc: name })
  const { id, guid } = (await admin.registry(`POST /subjects/${name}-value/versions`, { schema })).body
  if (service === 'registry') {
    await admin.registry(`PUT /config/${name}-value`, { compatibility: 'BACKWARD' })
    await admin.registry(`PUT /mode/${name}-value`, { mode: 'READWRITE' })
  }
  const ksql = `CREATE STREAM \`${name}\` (a STRING) WITH (kafka_topic='${name}', value_format='KAFKA');`
  if (hasStream) await admin.sql('POST /ksql', { ksql })

  const { clusterId: cluster, brokers } = await client.admin.describeCluster()
  const names = { topic: name, group: name, name, instance: name, subject: `${name}-value` }
  return { ...names, id, guid, cluster, broker: brokers[0].id, partition: 0, task: 0, version: 1 }
}

/** Returns the headers with which the user is logged in. */
async function logIn(service: string, user) {
  if (service !== 'console') return user.headers
  const api = await consoleClient(platform.urls.console)
  expect((await api.logIn(user.name, user.name)).status).toBe(200)
  await session?.post('logout')
  session = api
  return api.headers
}

async function createInstance(user, name: string, isAssigned: boolean) {
  await user.call.rest(`POST /consumers/${name}`, { name })
  const partitions = [{ topic: name, partition: 0 }]
  if (isAssigned)
    await user.call.rest(`POST /consumers/${name}/instances/${name}/assignments`, { partitions })
}

/** Returns what differs from the route's row. */
async function check(service: string, route: string, needs: string[], options) {
  const fixture = { ...(await createFixture(service, options)), ...(options.name && { name: options.name }) }
  const fill = (template: string) => template.replaceAll('$', fixture.topic)
  const [method, pattern] = route.split(' ')
  const { input = options.takesId && { id: fixture.id }, lists, fails = [] } = options
  const hasBody = method !== 'GET' || pattern.includes('{instance}')
  const query = fill(new URLSearchParams(hasBody ? options.query : input).toString().replaceAll('%24', '$'))
  const url = `${platform.urls[service]}${pattern.replace(/\{(\w+)\}/g, (_, key) => fixture[key] ?? 'none')}?${query}`
  const body = hasBody && input ? fill(typeof input === 'string' ? input : JSON.stringify(input)) : undefined
  const call = (headers) => send(url, method, { ...headers, ...options.headers }, body)

  const problems = []
  const report = (who: string, { status, text }) =>
    problems.push(`${route}, ${who}: ${status} ${text.slice(0, 200)}`)
  const visitor = await call(
    service === 'console' ? (await consoleClient(platform.urls.console)).headers : {},
  )
  if (visitor.status !== 401) report('without a login', visitor)

  const user = await platform.user()
  const headers = await logIn(service, user)
  if (pattern.includes('{instance}')) {
    await createInstance(user, fixture.topic, options.isAssigned)
    const stranger = await call(platform.adminHeaders)
    if (stranger.status !== 404) report('as another user', stranger)
  }

  // Each right is shown to be needed, after those before it.
  for (const acl of needs) {
    const response = await call(headers)
    const isRefused = response.status === 403 || /"error_code":403/.test(response.text)
    if (!isRefused && (!lists || response.text.includes(fill(lists)))) report(`without ${acl}`, response)
    await user.grant(fill(acl))
  }

  // A console session has cached what it could see before.
  const response = await call(await logIn(service, user))
  const hasSucceeded = response.status < 400 && !/"error_code":40/.test(response.text)
  if (
    !(hasSucceeded && response.text.includes(fill(lists ?? ''))) &&
    ![fails].flat().includes(response.status)
  )
    report('with its rights', response)
  return problems
}

it.each(Object.keys(ROUTE_RIGHTS))('guards every route of %s', { timeout: 120_000 }, async (service) => {
  const operations = operationsOf((await platform.admin[service]('GET /openapi.json')).body)
  const open = operations
    .filter((operation) => operation['x-sluice-right'] === 'none')
    .map(({ route }) => route)
  expect(open).toEqual(
    service === 'console' ? ['GET /api/session', 'POST /api/login', 'POST /api/logout'] : [],
  )
  expect(operations.length).toBeGreaterThan(10)

  const problems = []
  for (const { route } of operations.filter(({ route }) => !open.includes(route))) {
    const [, needs, options = {}] = ROUTE_RIGHTS[service].find(([pattern]) => pattern.test(route)) ?? []
    problems.push(...(needs ? await check(service, route, needs, options) : [`${route} has no row`]))
  }
  expect(problems).toEqual([])
})
