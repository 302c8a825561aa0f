/** What an operator sees of three broker processes under a kafkajs workload: named series, errors and the log. */

import { readFileSync } from 'node:fs'
import type { Admin } from 'kafkajs'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type { Cluster } from '../../src/client/cluster.ts'
import { errorCode } from '../../src/protocol/errors.ts'
import { describeConfigs } from '../../src/protocol/messages/describe-configs.ts'
import { incrementalAlterConfigs } from '../../src/protocol/messages/incremental-alter-configs.ts'
import { offsetCommit } from '../../src/protocol/messages/offset-commit.ts'
import { connectTo } from '../faults/support/test-client.ts'
import { BrokerCluster } from './support/broker-cluster.ts'
import { freePort } from './support/free-port.ts'
import { kafkaOf, readTopic } from './support/kafkajs-client.ts'
import { scrapePort } from './support/scrape.ts'

const NODES = [1, 2, 3]
const TOPIC = 2
const BROKER = 4
const LOGGER = 8
const TRAFFIC = 'kafka_server_brokertopicmetrics_'
const GROUP = 'bil"l\\ing\n'
const GROUP_LABEL = 'consumergroup="bil\\"l\\\\ing\\n"'
const PATIENT = { timeout: 20_000 }
const { version } = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8'))

let cluster: BrokerCluster
let client: Cluster
let admin: Admin
const ports = new Map<number, number>()

async function allSeries(): Promise<[string, number][]> {
  const scrapes = await Promise.all(cluster.runningNodes.map((node) => scrapePort(ports.get(node))))
  return scrapes.flatMap((series) => [...series])
}

const valuesOf = async (name: string) =>
  (await allSeries()).flatMap(([key, value]) => (key === name ? [value] : []))
const sumOf = async (name: string) => (await valuesOf(name)).reduce((sum, value) => sum + value, 0)
const seriesWith = async (text: string) => (await allSeries()).filter(([key]) => key.includes(text))

const linesOf = (node: number) =>
  cluster
    .node(node)
    .errors()
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line))
const messages = (): string[] => cluster.runningNodes.flatMap(linesOf).map(({ msg }) => msg)

async function alter(
  resourceType: number,
  resourceName: string,
  name: string,
  value: string | null,
  operation = 0,
) {
  const configs = [{ name, value, configOperation: operation }]
  const request = { resources: [{ resourceType, resourceName, configs }], validateOnly: false }
  return (await client.request(1, incrementalAlterConfigs, request)).responses[0].errorCode
}

async function described(
  resourceType: number,
  resourceName: string,
  name: string,
  includeDocumentation = false,
) {
  const resources = [{ resourceType, resourceName, configurationKeys: [name] }]
  return (await client.request(1, describeConfigs, { resources, includeDocumentation })).results[0].configs[0]
}

async function commit(groupId: string, offsets: readonly bigint[]) {
  const partitions = offsets.map((committedOffset, partitionIndex) => ({
    partitionIndex,
    committedOffset,
    committedMetadata: '',
  }))
  const request = { groupId, memberId: '', topics: [{ name: 'orders', partitions }] }
  await client.atCoordinator(groupId, (node) =>
    client.request(node, offsetCommit, request, { versionMax: 8 }),
  )
}

beforeAll(async () => {
  for (const node of NODES) ports.set(node, await freePort())
  cluster = await BrokerCluster.start({
    settings: {
      'offsets.topic.num.partitions': '1',
      'group.initial.rebalance.delay.ms': '0',
      'log.level': 'info',
    },
    settingsOf: (node) => ({ 'observability.listener': `127.0.0.1:${ports.get(node)}` }),
  })
  client = connectTo(cluster.bootstrap, 30_000)
  const kafka = kafkaOf(cluster.node(1))
  admin = kafka.admin()
  const configEntries = [{ name: 'max.message.bytes', value: '5000' }]
  await admin.createTopics({
    topics: [
      { topic: 'orders', numPartitions: 3, replicationFactor: 3, configEntries },
      { topic: 'lonely', numPartitions: 3, replicationFactor: 1 },
    ],
  })
  const producer = kafka.producer()
  await producer.connect()
  const records = Array.from({ length: 30 }, (_, index) => ({ partition: index % 3, value: 'x'.repeat(100) }))
  await producer.send({ topic: 'orders', messages: records })
  await expect(
    producer.send({ topic: 'orders', messages: [{ value: 'x'.repeat(6_000) }] }),
  ).rejects.toMatchObject({ type: 'MESSAGE_TOO_LARGE' })
  await producer.disconnect()
  await readTopic(kafka, 'orders', 30)
  await commit('plain', [1n, 2n, 3n])
})

afterAll(async () => {
  await admin?.disconnect()
  await client?.close()
  await cluster?.close()
})

describe('metrics', () => {
  test('traffic is counted per topic, without replication', async () => {
    const of = (name: string) => sumOf(`${TRAFFIC}${name}_total{topic="orders"}`)
    expect(await of('messagesin')).toBe(30)
    expect(await of('bytesin')).toBe(await sumOf(`${TRAFFIC}bytesin_total`))
    expect(await of('bytesin')).toBeGreaterThan(3_000)
    expect(await of('bytesout')).toBe(await of('bytesin'))
    expect([await of('totalproducerequests'), await of('failedproducerequests')]).toEqual([4, 1])
    const errors = 'kafka_network_requestmetrics_errors_total{request="Produce",error="MESSAGE_TOO_LARGE"}'
    // Unless the gateway is the leader, both have responded with the error.
    expect([[1], [1, 1]]).toContainEqual(await valuesOf(errors))
  })

  test('one node reports the lag of a group, whichever brokers lead its partitions', async () => {
    const labels = 'consumergroup="plain",topic="orders"'
    for (const partition of [0, 1, 2])
      expect(await valuesOf(`kafka_consumergroup_lag{${labels},partition="${partition}"}`)).toEqual([
        9 - partition,
      ])
    expect(await valuesOf(`kafka_consumergroup_lag_sum{${labels}}`)).toEqual([24])
    expect(await valuesOf('kafka_topic_partitions{topic="orders"}')).toEqual([3])
    expect(await valuesOf('kafka_topic_partition_current_offset{topic="orders",partition="1"}')).toEqual([10])
  })

  test("a group's name is escaped, and its series go with it", async () => {
    await commit(GROUP, [1n])
    expect(await valuesOf(`kafka_consumergroup_lag{${GROUP_LABEL},topic="orders",partition="0"}`)).toEqual([
      9,
    ])
    await admin.deleteGroups([GROUP])
    expect(await seriesWith(GROUP_LABEL)).toEqual([])
  })

  test('every node reports its version, memory, event loop and quorum traffic', async () => {
    expect(await seriesWith(`sluice_build_info{version="${version}"`)).toHaveLength(3)
    for (const name of [
      'process_resident_memory_bytes',
      'nodejs_eventloop_lag_p99_seconds',
      'kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent',
      'kafka_server_raftchannelmetrics_incoming_byte_total',
      'kafka_server_raftchannelmetrics_outgoing_byte_total',
    ])
      expect(
        (await valuesOf(name)).filter((value) => value > 0),
        name,
      ).toHaveLength(3)
  })

  test('observability.series.max bounds each metric, and the rest is counted', async () => {
    expect(await sumOf('sluice_metrics_dropped_series')).toBe(0)
    await alter(BROKER, '', 'observability.series.max', '2')
    expect(await seriesWith('kafka_log_log_size')).toHaveLength(2 * NODES.length)
    expect(await sumOf('sluice_metrics_dropped_series')).toBeGreaterThan(0)
    await alter(BROKER, '', 'observability.series.max', null, 1)
  })

  test('observability.names.enable=false hides all names and keeps the totals', async () => {
    await alter(BROKER, '', 'observability.names.enable', 'false')
    expect((await allSeries()).filter(([key]) => /orders|"plain"|topic=|consumergroup=/.test(key))).toEqual(
      [],
    )
    expect(await sumOf(`${TRAFFIC}messagesin_total`)).toBe(30)
    await alter(BROKER, '', 'observability.names.enable', null, 1)
  })

  test('the series of a deleted topic go away', async () => {
    expect(await seriesWith('"orders"')).not.toEqual([])
    await admin.deleteTopics({ topics: ['orders'] })
    await expect.poll(() => seriesWith('"orders"'), PATIENT).toEqual([])
  })
})

describe('configs', () => {
  test('DescribeConfigs documents the configs that have an effect, on request', async () => {
    expect((await described(TOPIC, 'lonely', 'retention.ms')).documentation).toBeNull()
    expect((await described(TOPIC, 'lonely', 'retention.ms', true)).documentation).toMatch(/^Age at which/)
    expect((await described(BROKER, '1', 'log.retention.hours', true)).documentation).toMatch(
      /`retention.ms`/,
    )
    expect((await described(BROKER, '1', 'num.partitions', true)).documentation).toMatch(/^Partition count/)
    expect((await described(BROKER, '1', 'num.io.threads', true)).documentation).toBeNull()
  })

  // The error codes are those of Kafka 4.3.1.
  test.each([
    ['root', 'debug', 0, errorCode.INVALID_CONFIG],
    ['root', 'OFF', 0, errorCode.INVALID_CONFIG],
    ['nope', 'INFO', 0, errorCode.INVALID_CONFIG],
    ['nope', null, 1, errorCode.INVALID_CONFIG],
    ['root', null, 1, errorCode.INVALID_REQUEST],
    ['root', 'INFO', 2, errorCode.INVALID_REQUEST],
  ])('logger %s refuses %s with operation %i', async (name, value, operation, code) => {
    expect(await alter(LOGGER, '1', name, value, operation)).toBe(code)
  })

  test('the log level changes at run time', async () => {
    const auditLines = () =>
      linesOf(1)
        .filter(({ audit }) => audit === 'change')
        .map((line) => JSON.stringify(line))
    expect(await alter(LOGGER, '1', 'root', 'ERROR')).toBe(0)
    expect((await described(LOGGER, '1', 'root')).value).toBe('ERROR')
    await alter(TOPIC, 'lonely', 'segment.ms', '1000000')
    expect(await alter(LOGGER, '1', 'root', 'INFO')).toBe(0)
    await alter(TOPIC, 'lonely', 'retention.ms', '2000000')
    await expect.poll(() => auditLines().join()).toContain('retention.ms')
    expect(auditLines().join()).not.toContain('segment.ms')
  })
})

describe('the log', () => {
  test('has one line for each change of a topic or config', async () => {
    await admin.createPartitions({ topicPartitions: [{ topic: 'lonely', count: 4 }] })
    for (const expected of [
      'Created topic orders: partitions 3, replication factor 3',
      'Created topic __consumer_offsets automatically on its first use',
      'Deleted topic orders',
      'Raised the partition count of topic lonely from 3 to 4',
      'Changed config "retention.ms" of topic "lonely" from the default to "2000000"',
      'Changed config "observability.series.max" of all brokers from "2" to the default',
      'Rejected a record batch',
    ])
      await expect.poll(() => messages().filter((message) => message === expected)).toEqual([expected])
  })

  test('has the node id on every line, and the version and directories at the start', () => {
    for (const node of NODES) {
      expect(linesOf(node).filter(({ nodeId }) => nodeId !== node)).toEqual([])
      const started = linesOf(node).find(({ msg }) => msg === 'Broker started')
      expect(started).toMatchObject({ version, logDirs: cluster.dataDirectory(node) })
    }
  })

  test('explains the loss of the active controller', async () => {
    const replicaAssignment = NODES.map((node, partition) => ({
      partition,
      replicas: [node, ...NODES.filter((other) => other !== node)],
    }))
    await admin.createTopics({ topics: [{ topic: 'safe', replicaAssignment }] })
    const [lost] = await valuesOf('kafka_server_raftmetrics_current_leader')
    await cluster.kill(lost)
    for (const pattern of [
      `Node \\d is the active controller in epoch \\d+: it won the election after node ${lost} `,
      `Changed the leader of safe-\\d from ${lost} to \\d: broker ${lost} is fenced`,
      `Partition lonely-\\d is offline: broker ${lost} is fenced`,
      'Shrank the ISR of safe-\\d',
    ])
      await expect.poll(() => messages().join('\n'), PATIENT).toMatch(new RegExp(pattern))
    const leaders = await seriesWith('kafka_topic_partition_leader{topic="lonely"')
    expect(leaders).toHaveLength(4)
    expect(leaders.map(([, leader]) => leader)).toContain(-1)
  })
})
