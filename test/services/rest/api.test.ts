/** The REST Proxy on a cluster with TLS, SASL and ACLs. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { Client } from '../../../src/client/index.ts'
import { startCluster } from '../../../src/embedded/testing.ts'
import { startRestProxy } from '../../../src/services/rest/rest.ts'
import { basic, httpClient, serviceContext } from '../support.ts'
import { describeRestApi } from './api-suite.ts'

const JSON_FORMAT = { 'content-type': 'application/vnd.kafka.json.v2+json' }
let cluster = null
let proxy = null

beforeAll(async () => {
  cluster = await startCluster({
    registry: true,
    tls: true,
    users: { root: 'root-secret', alice: 'secret' },
    acls: [
      { user: 'alice', allow: ['READ'], topic: 'shared', group: 'alice' },
      { user: 'root', allow: ['ALL'], topic: '*', group: '*', cluster: true },
    ],
    records: { shared: ['1'], hidden: ['2'] },
  })
  proxy = await startRestProxy(serviceContext(cluster, { 'schema.registry.url': cluster.registryUrl }))
})

afterAll(async () => {
  await proxy.close()
  await cluster.close()
})

describeRestApi(() => ({
  url: proxy.url,
  registryUrl: cluster.registryUrl,
  headers: basic('root', 'root-secret'),
}))

describe('credentials', () => {
  it("never lends the proxy's own login", async () => {
    for (const headers of [{}, basic('alice', 'wrong'), basic('', ''), { authorization: 'Bearer token' }]) {
      const response = await httpClient(proxy.url, headers)('GET /topics')
      expect([response.status, response.headers.has('www-authenticate')]).toEqual([401, true])
    }
    const shared = { 'client.security.protocol': 'SASL_PLAINTEXT', 'client.sasl.jaas.config': 'x' }
    await expect(startRestProxy(serviceContext(cluster, shared))).rejects.toThrow('set authentication.method')
  })

  it("lets the broker's ACLs decide, and hides other users' instances", async () => {
    const [alice, root] = [
      httpClient(proxy.url, basic('alice', 'secret')),
      httpClient(proxy.url, basic('root', 'root-secret')),
    ]
    expect((await alice('GET /topics')).body).toEqual(['shared'])
    expect((await alice('GET /topics/shared/partitions/0/records?format=json')).body).toMatchObject([
      { value: 1 },
    ])
    for (const request of ['GET /topics/hidden/partitions/0/records', 'GET /topics/hidden/events'])
      expect((await alice(request)).body.error_code).toBe(40301)
    expect(
      (await alice('POST /topics/shared', { records: [{ value: 1 }] }, JSON_FORMAT)).body.error_code,
    ).toBe(40301)
    await root('POST /consumers/alice', { name: 'mine' })
    expect((await root('POST /consumers/alice', { name: 'mine' })).body.error_code).toBe(40902)
    expect((await alice('GET /consumers/alice/instances/mine/subscription')).body.error_code).toBe(40403)
  })

  it('shares its login if the operator says so', async () => {
    await using open = await startRestProxy(serviceContext(cluster, { 'authentication.method': 'NONE' }))
    expect((await httpClient(open.url)('GET /topics')).body).toContain('hidden')
  })
})

it('limits its instances, ends idle ones, and ends its tails when it stops', async () => {
  await using plain = await startCluster({ records: { a: ['1'] } })
  await using client = new Client({ bootstrap: plain.bootstrap })
  await using limited = await startRestProxy(
    serviceContext(plain, { 'consumer.instances.max': 1, 'consumer.instance.timeout.ms': 300 }),
  )
  const call = httpClient(limited.url)
  await call('POST /consumers/g', { name: 'i', 'auto.offset.reset': 'earliest' })
  expect((await call('POST /consumers/g', {})).status).toBe(429)
  await call('POST /consumers/g/instances/i/subscription', { topics: ['a'] })
  expect((await call('GET /consumers/g/instances/i/records')).body.length).toBe(1)
  await expect
    .poll(() => client.admin.describeGroups(['g']), { timeout: 5_000 })
    .toMatchObject([{ state: 'Empty' }])
  // The client may not have processed its last poll.
  expect(await client.admin.listGroupOffsets('g')).toMatchObject([{ offset: 0 }])
  const tail = await fetch(`${limited.url}/topics/a/events`)
  await limited.close()
  expect(await tail.text()).toBe('id: 0:1\n\n')
})
