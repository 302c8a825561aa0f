/** The HTTP checks in states that a real cluster passes too quickly to observe. */
import { expect, it } from 'vitest'
import { HealthChecks } from '../../../src/broker/health/health-checks.ts'
import { serveObservability } from '../../../src/broker/node/observability.ts'

const PATHS = ['/readyz', '/health/serving', '/health/in-sync', '/health/safe-to-restart']

/** Serves node 1 of a cluster with the nodes 1, 2 and 1001. */
async function serve(siblings = {}, showsNames = true) {
  const nodes = [1, 2, 1001].map((nodeId) => ({
    nodeId,
    isUp: true,
    isRejoining: false,
    outOfSyncCount: 0,
    restartObstacle: null,
    interruptedTopics: [],
  }))
  let get = null
  const network = {
    serveHttp: async (_host, _port, handle) => {
      get = (path: string, headers = {}) => handle(path, headers)
    },
  }
  const health = {
    report: () => ({ quorumProblem: null, nodes }),
    isRunning: (id: number) => nodes.some(({ nodeId, isUp }) => nodeId === id && isUp),
  }
  const advertised = new Map([['PLAINTEXT', { host: 'Kafka-1.example', port: 9092 }]])
  const config = {
    nodeId: 1,
    advertised,
    hostSiblings: { staying: [], leaving: [], startLater: true, ...siblings },
  }
  const observed = { config, world: { network }, settings: { boolean: () => showsNames } }
  await serveObservability({ host: 'node-1', port: 9644 }, observed, () => health)
  const [self, other, sibling] = nodes
  return { get, nodes, self, other, sibling, statuses: () => PATHS.map((path) => get(path).status) }
}

it('keeps a voter with a new disk serving, but not in sync, until it can vote', async () => {
  const { get, self } = await serve()
  self.isRejoining = true
  expect(get('/health/serving').status).toBe(200)
  expect(get('/health/in-sync')).toMatchObject({ status: 503, body: 'cannot vote yet with its new disk\n' })
  self.isRejoining = false
  expect(get('/health/in-sync').status).toBe(200)
})

it('follows the other brokers of its host, and no others', async () => {
  const { get, statuses, sibling, other } = await serve({ staying: [1001] })
  Object.assign(other, { isUp: false, outOfSyncCount: 1, restartObstacle: 'needed' })
  Object.assign(sibling, { isUp: false, outOfSyncCount: 6 })
  expect(statuses()).toEqual([503, 503, 503, 503])
  sibling.isUp = true
  expect(statuses()).toEqual([200, 200, 503, 200])
  expect(get('/health/in-sync').body).toBe('broker 1001: replicas out of sync: 6\n')
  Object.assign(sibling, { outOfSyncCount: 0, restartObstacle: 'needed' })
  expect(statuses()).toEqual([200, 200, 200, 503])
  Object.assign(sibling, { isUp: false, restartObstacle: null })
  expect(statuses()).toEqual([200, 503, 503, 200])
})

it('serves without a leaving broker, but counts its replicas', async () => {
  const { statuses, sibling, nodes } = await serve({ leaving: [1001] })
  Object.assign(sibling, { isUp: false, outOfSyncCount: 6 })
  expect(statuses()).toEqual([200, 200, 503, 200])
  nodes.pop()
  expect(statuses()).toEqual([200, 200, 200, 200])
})

it.each([
  [true, 'a, b'],
  [false, '2 topics'],
])(
  'reports the writes that a restart stops, with observability.names.enable=%s',
  async (showsNames, topics) => {
    const { get, self, sibling, other } = await serve({ staying: [1001] }, showsNames)
    other.interruptedTopics = ['c']
    expect(get('/health/safe-to-restart').body).toBe('ok\n')
    self.interruptedTopics = ['b']
    sibling.interruptedTopics = ['a', 'b']
    expect(get('/health/safe-to-restart')).toMatchObject({
      status: 200,
      body: `ok\na restart stops writes to ${topics}\n`,
    })
  },
)

it("fails only a balancer's check on a node that is demoted for a broken link", () => {
  const impairments = [{ cause: 'broker-unreachable', message: 'broker 2 cannot connect to its Kafka port' }]
  const health = { report: () => ({ quorumProblem: null, nodes: [{ nodeId: 1, isUp: true, impairments }] }) }
  const checks = new HealthChecks(
    1,
    { staying: [], leaving: [], startLater: false },
    { boolean: () => false },
  )
  expect(checks.check('/health/serving', health)).toEqual({ problem: null })
  expect(checks.check('/health/shared-address', health)).toEqual({ problem: impairments[0].message })
})

const BROWSER = { 'accept-language': 'en', 'user-agent': 'Mozilla/5.0' }

it.each([
  ['a browser at a foreign name', 403, { ...BROWSER, host: 'page.example:9644' }],
  [
    'a page that hides its browser',
    403,
    { 'accept-language': '*', 'user-agent': 'node', host: 'page.example' },
  ],
  ['a name that starts like an address', 403, { origin: 'null', host: '127.0.0.1.page.example' }],
  ['a browser at localhost', 200, { ...BROWSER, host: 'localhost:9644' }],
  ['a browser at an IPv4 address', 200, { ...BROWSER, host: '10.0.0.1:9644' }],
  ['a browser at an IPv6 address', 200, { ...BROWSER, host: '[::1]:9644' }],
  ['a browser at the advertised name', 200, { ...BROWSER, host: 'kafka-1.example:9644' }],
  ['Prometheus at any name', 200, { 'user-agent': 'Prometheus/3.5.0', host: 'sluice.monitoring.svc' }],
  ["Node.js's fetch at any name", 200, { 'accept-language': '*', 'sec-fetch-mode': 'cors', host: 'sluice' }],
])(
  'responds to %s with %d where topics are named, and serves every probe',
  async (_client, status, headers) => {
    const { get } = await serve()
    expect(get('/health/safe-to-restart', headers).status).toBe(status)
    expect(get('/readyz', headers).status).toBe(200)
  },
)

it('refuses the metrics to a browser at a foreign name', async () => {
  const { get } = await serve()
  expect(get('/metrics', { ...BROWSER, host: 'page.example' })).toMatchObject({ status: 403 })
})
