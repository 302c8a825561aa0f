/** The ids, ports and directories of `sluice start --brokers`, and the file that stores them. */
import { expect, it } from 'vitest'
import { readLayout } from '../../src/broker/config/hosts/host-layout.ts'
import { brokerCountOf, planHost } from '../../src/broker/config/hosts/host-plan.ts'
import { loadConfig } from '../../src/broker/config/load-config.ts'

const GiB = 1024 ** 3

function load(overrides) {
  const loaded = loadConfig({ files: [], environment: {}, overrides })
  if (!loaded.ok) throw new Error(loaded.problems.join('\n'))
  return loaded.config
}

/** The configs that the brokers' processes would load. */
function brokersOf(configs: Record<string, string>, count: number, stored = null) {
  const overrides = Object.entries(configs)
  return planHost(load(overrides), count, stored).brokers.map((one) => load([...overrides, ...one.configs]))
}

const layoutOf = (...ids: number[]) => ({
  hostId: 'stored',
  count: ids.length,
  brokers: ids.map((id) => ({ id })),
})

it('gives each broker a watchdog, unless the config sets one', () => {
  const timeouts = (configs) => brokersOf(configs, 2).map(({ statics }) => statics.get('watchdog.timeout.ms'))
  expect(timeouts({})).toEqual(['10000', '10000'])
  expect(timeouts({ 'watchdog.timeout.ms': '0' })).toEqual(['0', '0'])
})

it('keeps the node as the first broker and only voter', () => {
  const voters = [{ id: 1, host: '127.0.0.1', port: 10092 }]
  const derived = (id: number, port: number) => ({
    nodeId: id,
    hostId: 'host-1',
    listeners: [{ port }],
    logDirectories: [`./data/brokers/${id}`],
    quorum: { roles: ['broker'], voters, listener: null },
  })
  expect(brokersOf({}, 3)).toMatchObject([
    {
      nodeId: 1,
      hostId: 'host-1',
      listeners: [{ port: 9092 }],
      logDirectories: ['./data'],
      quorum: { voters },
    },
    derived(1001, 9093),
    derived(2001, 9094),
  ])
})

it("derives every port and directory of a config in Kafka's style, and skips the ports in use", () => {
  const [, second, third] = brokersOf(
    {
      'node.id': '2',
      'broker.id': '2',
      'broker.host.id': 'db-7',
      'process.roles': 'broker,controller',
      listeners: 'IN://:9092,CONTROLLER://:9093,OUT://:9094',
      'advertised.listeners': 'IN://b:9092,OUT://nat:30000,CONTROLLER://b:9093',
      'listener.security.protocol.map': 'IN:PLAINTEXT,OUT:PLAINTEXT,CONTROLLER:PLAINTEXT',
      'inter.broker.listener.name': 'IN',
      'controller.listener.names': 'CONTROLLER',
      'controller.quorum.voters': '1@a:9093,2@b:9093,3@c:9093',
      'log.dirs': '/x,/y',
      'cordoned.log.dirs': '/y',
      'metadata.log.dir': '/m',
      'observability.listener': ':9644',
    },
    3,
  )
  expect(second).toMatchObject({
    nodeId: 1002,
    hostId: 'db-7',
    listeners: [
      { name: 'IN', port: 9095 },
      { name: 'OUT', port: 9096 },
    ],
    logDirectories: ['/x/brokers/1002', '/y/brokers/1002'],
    metadataLogDirectory: '/m/brokers/1002',
    observability: { port: 9645 },
  })
  expect([...second.advertised.values()].map(({ host, port }) => `${host}:${port}`)).toEqual([
    'b:9095',
    'nat:30002',
  ])
  expect(second.statics.get('cordoned.log.dirs')).toBe('/y/brokers/1002')
  expect(third.listeners.map(({ port }) => port)).toEqual([9097, 9098])
})

it("binds a standalone host's controller to loopback, also behind a wildcard listener", () => {
  const [first] = brokersOf({ listeners: 'PLAINTEXT://0.0.0.0:9092' }, 2)
  expect(first.quorum.listener).toMatchObject({ host: '127.0.0.1', port: 10092 })
  expect(first.listeners).toEqual([{ name: 'PLAINTEXT', host: '0.0.0.0', port: 9092 }])
})

it('runs the stored brokers beyond a lower count, on the stored host', () => {
  expect(brokersOf({}, 1, layoutOf(1, 1001))).toMatchObject([{ hostId: 'stored' }, { nodeId: 1001 }])
})

it.each([
  [{ 'node.id': '1000' }, 'needs a node.id below 1000'],
  [{ listeners: 'PLAINTEXT://127.0.0.1:0' }, 'needs fixed ports'],
  [{ listeners: 'PLAINTEXT://127.0.0.1:65000' }, 'needs port 66000 for the controller'],
  [{ 'process.roles': 'controller', 'controller.quorum.voters': '1@a:9093' }, 'needs the role broker'],
  [{ 'broker.host.id': 'my host' }, 'broker.host.id: "my host" is not a name'],
])('refuses %o', (configs, message) => {
  expect(() => brokersOf(configs, 2)).toThrow(message)
})

it('counts brokers from the flag, the stored layout or the machine', () => {
  const machine = { cpus: 16, memoryBytes: 64 * GiB }
  const three = layoutOf(1, 1001, 2001)
  expect(brokerCountOf(null, null, machine)).toBe(1)
  expect(brokerCountOf(null, three, machine)).toBe(3)
  expect(brokerCountOf(2, three, machine)).toBe(2)
  expect(brokerCountOf('auto', null, machine)).toBe(8)
  expect(brokerCountOf('auto', null, { ...machine, memoryBytes: 2.5 * GiB })).toBe(2)
  expect(brokerCountOf('auto', null, { ...machine, cpus: 0.5 })).toBe(1)
  expect(brokerCountOf('auto', three, { ...machine, cpus: 2 })).toBe(3)
})

it.each(['{', 'null', '{"version":2}', '{"version":1,"hostId":"a","count":2,"brokers":[{"id":1}]}'])(
  'refuses the layout %s',
  (text) => {
    expect(() => readLayout({ status: () => null }, ['/x'], () => Buffer.from(text))).toThrow(
      '/x/brokers/host.json is invalid',
    )
  },
)

it('refuses to start without a layout that it cannot read, unless the whole directory has failed', () => {
  const denied = () => {
    throw new Error('permission denied')
  }
  const present = { status: () => ({ kind: 'directory' }) }
  expect(() => readLayout(present, ['/x'], denied)).toThrow(
    'cannot read /x/brokers/host.json: permission denied',
  )
  expect(readLayout({ status: denied }, ['/x'], denied)).toBeNull()

  const layout = { hostId: 'a', count: 1, brokers: [{ id: 1 }] }
  const copy = Buffer.from(JSON.stringify({ version: 1, ...layout }))
  expect(readLayout(present, ['/x', '/y'], (path) => (path.startsWith('/x') ? denied() : copy))).toEqual(
    layout,
  )
})
