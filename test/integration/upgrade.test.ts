/** Rolling upgrades to this checkout from the last release, which is built from git history. `test/frozen` has the data of all releases. */

import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import kafkajs, { type Admin, type Kafka } from 'kafkajs'
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest'
import { Client } from '../../src/client/index.ts'
import { OLDEST_PEER_RELEASE } from '../../src/coordination/metadata/features.ts'
import { BrokerCluster, type ClusterOptions } from '../cluster/support/broker-cluster.ts'
import { startBroker } from '../cluster/support/broker-process.ts'
import { kafkaOf, startConsumer } from '../cluster/support/kafkajs-client.ts'
import { readBack, StockSender } from '../faults/support/stock-sender.ts'
import { tryExecute } from '../support/processes.ts'
import { buildRelease, LAST_RELEASE, RELEASE_BEFORE_LAST } from '../support/releases.ts'
import { sluiceCommand } from '../support/sluice.ts'

const TOPIC = 'orders'
const PARTITIONS = [0, 1, 2]
const WAIT = { timeout: 30_000, interval: 100 }
const TEST_MS = 180_000
/** Without a pause, the load would take the CPU from the restarts that the tests wait for. */
const SEND_PAUSE_MS = 25

const releasesDirectory = mkdtempSync(join(tmpdir(), 'sluice-releases-'))

let program: string

beforeAll(() => {
  program = join(buildRelease(LAST_RELEASE, releasesDirectory), 'bin/sluice.js')
}, TEST_MS)

afterAll(() => rmSync(releasesDirectory, { recursive: true, force: true }))

/** The nodes in `onRelease` run the release from their next start on. */
async function startNodes(
  onRelease: ReadonlySet<number>,
  options: ClusterOptions = {},
): Promise<BrokerCluster> {
  const programOf = (node: number) => (onRelease.has(node) ? program : undefined)
  const cluster = await BrokerCluster.start({ ...options, programOf })
  onTestFinished(() => cluster.close())
  return cluster
}

/** Runs this checkout's CLI. */
async function sluice({ bootstrap }: BrokerCluster, words: string) {
  const { code, output } = await tryExecute(sluiceCommand(words, bootstrap))
  return { failed: code !== 0, text: output }
}

/** Sends numbered records with acks=all until it is stopped. */
class Load {
  readonly acknowledged: string[] = []
  readonly #finished: Promise<void>
  #isStopped = false

  constructor(kafka: Kafka) {
    this.#finished = this.#run(kafka)
  }

  async #run(kafka: Kafka): Promise<void> {
    const retry = { initialRetryTime: 50, maxRetryTime: 500, retries: 60 }
    const producer = kafka.producer({ retry })
    await producer.connect()
    for (let next = 0; !this.#isStopped;) {
      const numbers = PARTITIONS.map(() => next++)
      const messages = numbers.map((number) => ({
        partition: number % PARTITIONS.length,
        value: String(number),
      }))
      await producer.send({ topic: TOPIC, acks: -1, messages })
      this.acknowledged.push(...numbers.map(String))
      await sleep(SEND_PAUSE_MS)
    }
    await producer.disconnect()
  }

  /** Rejects if a send has failed. */
  async advance(): Promise<void> {
    const wanted = this.acknowledged.length + 30
    await Promise.race([this.#finished, vi.waitUntil(() => this.acknowledged.length >= wanted, WAIT)])
  }

  stop(): Promise<void> {
    this.#isStopped = true
    return this.#finished
  }
}

/** The committed offsets and dynamic configs. */
async function storedState(admin: Admin) {
  const resources = [
    {
      type: kafkajs.ConfigResourceTypes.TOPIC,
      name: TOPIC,
      configNames: ['retention.ms', 'max.message.bytes'],
    },
  ]
  const [described] = (await admin.describeConfigs({ resources, includeSynonyms: false })).resources
  const [committed] = await admin.fetchOffsets({ groupId: 'billing', topics: [TOPIC] })
  return {
    configs: Object.fromEntries(
      described?.configEntries.map(({ configName, configValue }) => [configName, configValue]) ?? [],
    ),
    offsets: Object.fromEntries(
      committed?.partitions.map(({ partition, offset }) => [partition, offset]) ?? [],
    ),
  }
}

async function commitTransaction(kafka: Kafka, value: string): Promise<void> {
  const retry = { initialRetryTime: 100, maxRetryTime: 500, retries: 8 }
  const producer = kafka.producer({
    transactionalId: 'transfers',
    idempotent: true,
    maxInFlightRequests: 1,
    retry,
  })
  await producer.connect()
  try {
    const transaction = await producer.transaction()
    await transaction.send({ topic: TOPIC, messages: [{ value }] })
    await transaction.commit()
  } finally {
    await producer.disconnect()
  }
}

/** Three nodes of the release with configs, committed offsets and a running producer. */
async function loadedRelease(options: ClusterOptions = {}) {
  const onRelease = new Set([1, 2, 3])
  const cluster = await startNodes(onRelease, options)
  const kafka = kafkaOf(cluster)
  const admin = kafka.admin()
  await admin.connect()
  onTestFinished(() => admin.disconnect())
  const configEntries = [{ name: 'retention.ms', value: '86400123' }]
  await admin.createTopics({
    topics: [{ topic: TOPIC, numPartitions: 3, replicationFactor: 3, configEntries }],
  })
  // The empty name means all brokers.
  const allBrokers = ''
  expect(
    await sluice(cluster, `config alter ${allBrokers} -t broker --set message.max.bytes=777777`),
  ).toMatchObject({ failed: false })
  const load = new Load(kafka)
  onTestFinished(() => load.stop())
  await load.advance()
  const partitions = PARTITIONS.map((partition) => ({ partition, offset: String(5 + partition) }))
  await admin.setOffsets({ groupId: 'billing', topic: TOPIC, partitions })

  const restart = async (node: number, version: 'release' | 'checkout', isrSize = 3): Promise<void> => {
    await cluster.kill(node, 'SIGTERM')
    if (version === 'release') onRelease.add(node)
    else onRelease.delete(node)
    await cluster.startNode(node)
    await vi.waitUntil(async () => {
      const { topics } = await admin.fetchTopicMetadata()
      return topics.every((topic) => topic.partitions.every(({ isr }) => isr.length >= isrSize))
    }, WAIT)
    await load.advance()
  }

  const expectEverything = async (transactional: readonly string[]): Promise<void> => {
    await load.stop()
    const expected = [...load.acknowledged, ...transactional]
    const { consumer, inbox } = await startConsumer(kafka, 'audit', [TOPIC])
    onTestFinished(() => consumer.disconnect())
    // A retried send may have stored a record twice.
    await vi.waitFor(
      () => expect(new Set(inbox.all.map(({ message }) => String(message.value)))).toEqual(new Set(expected)),
      WAIT,
    )
    expect(await storedState(admin)).toEqual({
      configs: { 'retention.ms': '86400123', 'max.message.bytes': '777777' },
      offsets: { 0: '5', 1: '6', 2: '7' },
    })
  }
  return { cluster, kafka, restart, expectEverything }
}

it(
  'upgrades three nodes of the last release under load, and rolls them back after an impairment',
  async () => {
    let isFull = false
    const settingsOf = (node: number) =>
      node === 3 && isFull ? { 'disk.reserve.bytes': String(2 ** 50) } : {}
    const { cluster, kafka, restart, expectEverything } = await loadedRelease({ settingsOf })
    const untilHealth = (text: string) =>
      vi.waitFor(async () => expect((await sluice(cluster, 'cluster health')).text).toContain(text), WAIT)
    await commitTransaction(kafka, 'before')
    for (const node of [1, 2, 3]) {
      await restart(node, 'checkout')
      await commitTransaction(kafka, `after node ${node}`)
      await untilHealth('Healthy')
      await vi.waitFor(
        async () =>
          expect((await sluice(cluster, 'doctor')).text.includes('run different versions')).toBe(node < 3),
        WAIT,
      )
    }

    isFull = true
    await restart(3, 'checkout', 2)
    await untilHealth('Node 3 is impaired')
    isFull = false
    for (const node of [3, 2, 1]) await restart(node, 'release')
    await untilHealth('Healthy')
    await expectEverything(['before', 'after node 1', 'after node 2', 'after node 3'])
  },
  TEST_MS,
)

it(
  'stops a node that is upgraded from the release before the last, which can start with that release again',
  async () => {
    const older = join(buildRelease(RELEASE_BEFORE_LAST, releasesDirectory), 'bin/sluice.js')
    let isUpgraded = false
    const cluster = await BrokerCluster.start({ programOf: () => (isUpgraded ? undefined : older) })
    onTestFinished(() => cluster.close())
    await cluster.kill(1, 'SIGTERM')

    isUpgraded = true
    await expect(cluster.startNode(1)).rejects.toThrow(
      `Voters 2, 3 run a release before ${OLDEST_PEER_RELEASE}`,
    )
    isUpgraded = false
    await cluster.startNode(1)
  },
  TEST_MS,
)

it(
  'neither loses nor repeats a record of kafkajs producers during the upgrade',
  async () => {
    const onRelease = new Set([1, 2, 3])
    const cluster = await startNodes(onRelease)
    await using client = new Client({ bootstrap: cluster.bootstrap })
    await client.admin.createTopics([{ name: TOPIC, partitions: 6, replicationFactor: 3 }])

    const kinds = {
      app: { delivery: 'plain', keys: false, concurrency: 4 },
      web: { delivery: 'idempotent', keys: true },
      shop: { delivery: 'idempotent', keys: false, concurrency: 4 },
    } as const
    const config = {
      brokers: cluster.bootstrap.split(','),
      retry: { initialRetryTime: 300, multiplier: 2, retries: 8 },
    }
    const senders = Object.entries(kinds).map(
      ([name, kind]) =>
        new StockSender(name, { ...kind, pauseMs: 100, allowsCreation: false }, TOPIC, config),
    )
    const stopSenders = () => Promise.all(senders.map((sender) => sender.stop()))
    onTestFinished(async () => void (await stopSenders()))
    for (const sender of senders) await sender.start()

    for (const node of [1, 2, 3]) {
      await cluster.kill(node, 'SIGTERM')
      onRelease.delete(node)
      await cluster.startNode(node)
      await vi.waitUntil(async () => {
        const [{ partitions }] = await client.admin.describeTopics([TOPIC])
        return partitions.every(({ isr }) => isr.length === 3)
      }, WAIT)
    }
    await stopSenders()
    await readBack(client, TOPIC, senders)
    expect(senders.flatMap((sender) => sender.violations({ mayRepeat: false }))).toEqual([])
  },
  TEST_MS,
)

function tieringToNewBucket() {
  const bucket = mkdtempSync(join(releasesDirectory, 'bucket-'))
  return { 'object.store.url': `file://${bucket}`, 'remote.log.storage.system.enable': 'true' }
}

function tierTopic(cluster: BrokerCluster) {
  const configs = '--set remote.storage.enable=true --set local.retention.ms=1 --set segment.ms=1000'
  return sluice(cluster, `topic alter ${TOPIC} ${configs} --execute`)
}

/** Waits until no node has any of its present segments of partition 0. */
async function untilTiered(cluster: BrokerCluster): Promise<void> {
  const segments = () =>
    [1, 2, 3]
      .flatMap((node) => readdirSync(join(cluster.dataDirectory(node), `${TOPIC}-0`)))
      .filter((name) => name.endsWith('.log'))
  const before = new Set(segments())
  await vi.waitFor(() => expect(segments().filter((name) => before.has(name))).toEqual([]), {
    ...WAIT,
    timeout: 90_000,
  })
}

it(
  'continues the tiered topic of the last release, and rolls one node back',
  async () => {
    const { cluster, restart, expectEverything } = await loadedRelease({
      settings: tieringToNewBucket(),
    })
    expect(await tierTopic(cluster)).toMatchObject({ failed: false })
    await untilTiered(cluster)

    for (const node of [1, 2, 3]) await restart(node, 'checkout')
    await untilTiered(cluster)
    await restart(2, 'release')
    await expectEverything([])
  },
  TEST_MS,
)

it(
  'shares a directory that records its security with the last release',
  async () => {
    const dataDirectory = mkdtempSync(join(releasesDirectory, 'data-'))
    const run = async (options) => (await startBroker({ dataDirectory, ...options })).close()
    const secured = {
      settings: { 'authorizer.class.name': 'StandardAuthorizer', 'super.users': 'User:ANONYMOUS' },
    }
    const old = { ...secured, program }

    for (const options of [old, secured, old, secured]) await run(options)
    await expect(run({})).rejects.toThrow('last ran with an authorizer')
  },
  TEST_MS,
)
