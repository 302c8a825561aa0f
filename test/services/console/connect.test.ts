/** Who may see and change connectors. The worker's cluster has TLS, SASL and ACLs. */
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { afterAll, expect, it, onTestFinished } from 'vitest'
import { startCluster } from '../../../src/embedded/testing.ts'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import { startConsole } from '../../../src/services/console/console.ts'
import { parseConfigText } from '../../../src/services/console/web/pages/connect/config-text.ts'
import { eventually } from '../../support/wait.ts'
import { startWorker } from '../connect/support.ts'
import { serviceContext } from '../support.ts'
import { consoleClient } from './support.ts'

const directory = temporaryDirectory('console-connect-')
const cluster = await startCluster({
  tls: true,
  users: { ada: 'ada-secret', bob: 'bob-secret', eve: 'eve-secret' },
  acls: [
    { user: 'ada', allow: ['ALTER'], cluster: true },
    { user: 'bob', allow: ['DESCRIBE', 'DESCRIBE_CONFIGS'], cluster: true },
    { user: 'eve', allow: ['ALL'], topic: '*' },
  ],
})
const worker = await startWorker(cluster, { 'allowed.directories': directory.path })

afterAll(async () => {
  await worker.close()
  await cluster.close()
  directory.remove()
})

async function consoleWith(configs = {}) {
  const service = await startConsole(serviceContext(cluster, { 'connect.url': worker.url, ...configs }))
  onTestFinished(() => service.close())
  return async (user: string) => {
    const api = await consoleClient(service.url)
    await api.logIn(user, `${user}-secret`, 'plain')
    return api
  }
}

/** The statuses of all Connect endpoints with this method, for a connector that does not exist. */
async function statusesOf(api, method: 'get' | 'post', except = '') {
  const { paths } = (await api.call('GET /openapi.json')).body
  const names = Object.keys(paths).filter((path) => /connector|plugin/.test(path) && paths[path][method])
  const responses = await Promise.all(
    names
      .filter((path) => path !== except)
      .map((path) => api[method](path.slice('/api/'.length), { name: 'absent' })),
  )
  return [...new Set(responses.map(({ status }) => status))].sort()
}

it('needs DESCRIBE_CONFIGS on the cluster to read, and ALTER to change', async () => {
  const logIn = await consoleWith()
  const [ada, bob, eve, nobody] = await Promise.all(['ada', 'bob', 'eve', 'nobody'].map(logIn))
  expect([await statusesOf(nobody, 'get'), await statusesOf(nobody, 'post')]).toEqual([[401], [401]])
  expect([await statusesOf(eve, 'get'), await statusesOf(eve, 'post')]).toEqual([[403], [403]])
  expect([await statusesOf(bob, 'get'), await statusesOf(bob, 'post')]).toEqual([[200, 400, 403, 404], [403]])
  expect(await statusesOf(ada, 'post')).toEqual([400, 404])

  const file = join(directory.path, 'in')
  writeFileSync(file, 'one\n')
  const config = { 'connector.class': 'FileStreamSource', file, topic: 'lines' }
  expect((await ada.post('connector/create', { name: 'lines', config })).status).toBe(200)
  await eventually(async () =>
    (await ada.get('connector/offsets', { name: 'lines' })).body[0]?.offset.includes('"position":4'),
  )
  // An offset can quote data.
  expect((await bob.get('connector/offsets', { name: 'lines' })).status).toBe(403)
  expect((await ada.post('connector/delete', { name: '..' })).status).toBe(400)
  expect((await ada.post('connector/update', { name: 'absent', config })).status).toBe(404)
  ada.headers['x-csrf-token'] = 'stale'
  expect(await statusesOf(ada, 'post')).toEqual([403])
})

it('changes nothing in read-only mode', async () => {
  const ada = await (await consoleWith({ 'read.only': true }))('ada')
  const changes = await statusesOf(ada, 'post', '/api/connector/keys')
  expect([(await ada.get('connectors')).status, changes]).toEqual([200, [403]])
})

it("hides the passwords that Kafka's worker returns, and keeps them in an edit", async () => {
  let stored = {
    name: 'db',
    'connector.class': 'Db',
    pin: 'pin-1234',
    url: 'db://u:in-url@host',
    'x.password': 'by-name',
  }
  const failed = { state: 'FAILED', worker_id: 'w', trace: 'refused pin-1234' }
  const server = createServer(async (request, response) => {
    if (request.headers.authorization !== `Basic ${btoa('console:pw')}`)
      return response.writeHead(401).end('{}')
    if (request.method === 'PUT') stored = await json(request)
    const status = { name: 'db', type: 'sink', connector: failed, tasks: [] }
    const keys = [{ name: 'pin', type: 'PASSWORD' }]
    response.end(
      JSON.stringify(
        request.url.includes('plugins') ? keys : request.url.endsWith('status') ? status : stored,
      ),
    )
  }).listen(0, '127.0.0.1')
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  const address = { 'connect.url': `http://127.0.0.1:${server.address().port}` }
  const ada = await (await consoleWith({ ...address, 'connect.basic.auth.user.info': 'console:pw' }))('ada')
  const { body, text } = await ada.get('connector', { name: 'db' })
  expect([body.trace, text.match(/pin-1234|in-url|by-name/)]).toEqual(['refused [hidden]', null])
  const expected = { ...stored, added: '1' }
  await ada.post('connector/update', { name: 'db', config: { ...body.config, added: '1' } })
  expect(stored).toEqual(expected)
  const withUrl = (url, endpoint) =>
    ada.post(`connector/${endpoint}`, { name: 'db', config: { ...body.config, url } })
  for (const url of ['db://u:[hidden]@other', 'db://other/[hidden]', 'db://other'])
    for (const endpoint of ['validate', 'update'])
      expect((await withUrl(url, endpoint)).body.message).toContain('pin: replace [hidden] with the password')
  const revealing = await ada.post('connector/update', {
    name: 'db',
    config: { ...body.config, note: '[hidden]' },
  })
  expect(revealing.body.message).toContain('note: replace [hidden] with the password')
  expect(stored).toEqual(expected)
  expect((await (await (await consoleWith(address))('ada')).get('connectors')).status).toBe(502)
})

it("adds the operator's hint if the worker cannot be reached", async () => {
  const configs = { 'connect.url': 'http://127.0.0.1:1', 'unreachable.service.hint': 'Start the profile.' }
  const { body } = await (await (await consoleWith(configs))('ada')).get('connectors')
  expect(body.message).toMatch(/^Cannot reach.*\. Start the profile\.$/)
})

it('reads pasted JSON without rounding its numbers', () => {
  expect(
    parseConfigText('{"name":"a","config":{"max":9223372036854775807,"on":true,"q":"1 \\" 2"}}'),
  ).toEqual({ name: 'a', max: '9223372036854775807', on: 'true', q: '1 " 2' })
  expect(() => parseConfigText('{"topics":["a"]}')).toThrow('topics: expected a string')
  expect(() => parseConfigText('{"config":{},"initial_state":"PAUSED"}')).toThrow('initial_state')
})
