/**
 * Builds earlier releases from git history, fills a cluster of each, and archives its data directories.
 *
 *   node test/frozen/freeze.ts [NAME...]
 *
 * The names are those of `archives.ts`, and default to all. Node 1 stops gracefully, and misses the last records. The other two are
 * killed while a transaction is open.
 */
import assert from 'node:assert/strict'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import kafkajs from 'kafkajs'
import { requestPause } from '../../src/admin-tools/groups/hold-requests.ts'
import { Client } from '../../src/client/index.ts'
import { Cluster, createNodeClientWorld } from '../../src/client/internal.ts'
import { temporaryDirectory } from '../../src/runtime/node/files/temporary-directory.ts'
import { JOURNAL_FILE } from '../../src/storage/journal/journal-format.ts'
import { BrokerCluster } from '../cluster/support/broker-cluster.ts'
import { executeSync } from '../support/processes.ts'
import { buildRelease, FIRST_RELEASE } from '../support/releases.ts'
import { eventually } from '../support/wait.ts'
import { ARCHIVES, archivePath, JOURNALED, MANIFEST, NODES, WITH_GROUP_STATE } from './archives.ts'
import {
  COMPACTED_TOPIC,
  GROUP,
  PARTITIONS,
  PAUSED_GROUP,
  readContents,
  readRecords,
  TOPIC,
  UNCOMMITTED_GROUP,
} from './contents.ts'

/** These keep the files few and small, and start compaction early. */
const SMALL = {
  'offsets.topic.num.partitions': '2',
  'log.index.size.max.bytes': '4096',
  'log.cleaner.backoff.ms': '200',
}
/** A node creates a journal of this size after its first small append. */
const SMALL_JOURNAL = { 'log.journal.bytes': '262144' }
const SECURED = {
  'authorizer.class.name': 'StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
  'transaction.state.log.num.partitions': '2',
}

function ordersNamed(name: string, count = PARTITIONS.length) {
  return Array.from({ length: count }, (_, index) => ({
    partition: index % PARTITIONS.length,
    key: `${name}-${index}`,
    value: `Order ${index} from Zürich`,
  }))
}

async function fillTopics(client: Client): Promise<void> {
  const { admin } = client
  const compacted = { 'cleanup.policy': 'compact', 'segment.ms': '100', 'min.cleanable.dirty.ratio': '0.01' }
  await admin.createTopics([
    { name: TOPIC, partitions: 3, replicationFactor: 3, configs: { 'retention.ms': '86400123' } },
    { name: COMPACTED_TOPIC, partitions: 1, replicationFactor: 3, configs: compacted },
    { name: 'deleted', partitions: 1, replicationFactor: 3 },
  ])
  await admin.deleteTopics(['deleted'])
  await admin.alterConfigs([{ type: 'broker', name: '', set: { 'message.max.bytes': '777777' } }])

  const producer = client.producer()
  await producer.send(TOPIC, ordersNamed('plain', 15))
  await client.producer({ compression: 'gzip' }).send(TOPIC, ordersNamed('gzip', 15))
  await admin.deleteRecords([{ ...PARTITIONS[0], offset: 2 }])
  await admin.alterGroupOffsets(
    GROUP,
    PARTITIONS.map((one) => ({ ...one, offset: 5 + one.partition })),
  )

  await producer.send(COMPACTED_TOPIC, [
    { key: 'tea', value: '0' },
    { key: 'milk', value: 'once' },
    { key: 'salt', value: 'deleted' },
    { key: 'salt', value: null },
  ])
  let price = 0
  await eventually(async () => {
    await producer.send(COMPACTED_TOPIC, { key: 'tea', value: String(++price) })
    const [first] = await readRecords(client, [{ topic: COMPACTED_TOPIC, partition: 0 }])
    return first.key === 'milk'
  })
}

async function fillSecurity({ admin }: Client): Promise<void> {
  await admin.createAcls([
    { principal: 'User:app', operation: 'READ', resourceType: 'topic', resourceName: TOPIC },
  ])
  await admin.setCredentials([{ user: 'app', mechanism: 'scram-sha-512', password: 'app-secret' }])
  await admin.alterQuotas([{ entity: { user: 'app' }, values: { producer_byte_rate: 1_000_000 } }])
}

async function writeTransaction(client: Client, outcome: 'commit' | 'abort' | 'open'): Promise<void> {
  const transaction = await client.producer({ transactionalId: outcome }).beginTransaction()
  await transaction.send(TOPIC, ordersNamed(outcome))
  if (outcome !== 'open') await transaction[outcome]()
}

/** A stock kafkajs consumer starts at the end, reads what `write` adds, and leaves without a commit. */
async function readWithoutCommits(bootstrap: string, write: () => Promise<void>): Promise<void> {
  const kafka = new kafkajs.Kafka({ brokers: bootstrap.split(','), logLevel: kafkajs.logLevel.NOTHING })
  const consumer = kafka.consumer({ groupId: UNCOMMITTED_GROUP, maxWaitTimeInMs: 100 })
  const keys: string[] = []
  let fetches = 0
  consumer.on(consumer.events.FETCH, () => fetches++)
  await consumer.subscribe({ topic: TOPIC })
  await consumer.run({
    autoCommit: false,
    eachMessage: async ({ message }) => void keys.push(String(message.key)),
  })
  await eventually(() => fetches > 0)

  await write()
  await eventually(() => keys.length === PARTITIONS.length)
  // Only a later fetch shows the broker how far the consumer has read.
  const fetchesAtEnd = fetches
  await eventually(() => fetches > fetchesAtEnd + 2)
  await consumer.disconnect()
}

async function pauseGroup(client: Client, connection: Cluster): Promise<void> {
  // Only a group that has had a member can be paused.
  const consumer = client.consumer({ groupId: PAUSED_GROUP, topics: [TOPIC] })
  await eventually(async () => (await consumer.poll({ timeoutMs: 100 })).length > 0)
  await consumer.close()
  await requestPause(connection, { groupId: PAUSED_GROUP, topics: [TOPIC], isPaused: true, durationMs: -1n })
}

async function freeze(name: string, programs: string[]): Promise<void> {
  const isComplete = ARCHIVES[name][0] !== FIRST_RELEASE
  const hasJournal = JOURNALED.includes(name)
  const hasGroupState = WITH_GROUP_STATE.includes(name)
  const settings = { ...SMALL, ...(isComplete && SECURED), ...(hasJournal && SMALL_JOURNAL) }
  let [program] = programs
  const cluster = await BrokerCluster.start({ settings, programOf: () => program })
  await using cleanup = new AsyncDisposableStack()
  cleanup.defer(() => cluster.close())
  const connection = new Cluster(createNodeClientWorld(), { bootstrap: cluster.bootstrap.split(',') })
  const client = new Client(connection)
  // No broker is left to abort the open transaction.
  cleanup.defer(() => client.close({ signal: AbortSignal.abort() }).catch(() => {}))

  await fillTopics(client)
  if (isComplete) {
    await fillSecurity(client)
    await writeTransaction(client, 'abort')
    const commit = () => writeTransaction(client, 'commit')
    await (hasGroupState ? readWithoutCommits(cluster.bootstrap, commit) : commit())
  }
  if (hasGroupState) await pauseGroup(client, connection)
  // Up to 0.3.0, a follower stored its log start offset only from time to time, and in a graceful stop.
  await Promise.all(NODES.map((node) => cluster.kill(node, 'SIGTERM')))
  program = programs.at(-1)
  await Promise.all(NODES.map((node) => cluster.startNode(node)))
  await eventually(async () => {
    const topics = await client.admin.describeTopics(await client.admin.listTopics({ includeInternal: true }))
    return topics.every(({ partitions }) => partitions.every(({ isr }) => isr.length === NODES.length))
  })

  if (hasJournal)
    await eventually(async () => {
      await client.admin.alterGroupOffsets('idle', [{ ...PARTITIONS[0], offset: 2 }])
      return NODES.every((node) => existsSync(join(cluster.dataDirectory(node), JOURNAL_FILE)))
    })

  // A log's first sync after a start bypasses the journal.
  if (hasJournal) await writeTransaction(client, 'abort')

  await cluster.kill(1, 'SIGTERM')
  await client.producer().send(TOPIC, ordersNamed('last'))
  const contents = await readContents(client, isComplete)
  assert.equal(contents.records.length, isComplete ? 34 : 31)
  if (isComplete) await writeTransaction(client, 'open')
  await Promise.all([2, 3].map((node) => cluster.kill(node)))

  if (hasJournal)
    for (const node of [2, 3]) {
      const journal = readFileSync(join(cluster.dataDirectory(node), JOURNAL_FILE))
      assert(
        journal.includes('last-'),
        `Node ${node} has bypassed its journal, as on a busy disk. Try again.`,
      )
    }

  const parent = dirname(cluster.dataDirectory(1))
  writeFileSync(join(parent, MANIFEST), JSON.stringify({ frozenMs: Date.now(), settings, contents }))
  // This file is 16 MiB of filler, which a node creates again.
  const options = ['--exclude=reserved-space', '--sparse', '--owner=0', '--group=0']
  const members = [MANIFEST, ...NODES.map(String)]
  executeSync(['tar', 'czf', archivePath(name), ...options, ...members], { cwd: parent })
}

for (const name of process.argv.length > 2 ? process.argv.slice(2) : Object.keys(ARCHIVES)) {
  assert(name in ARCHIVES, `Unknown archive ${name}. Choose from: ${Object.keys(ARCHIVES).join(', ')}`)
  const builds = temporaryDirectory('sluice-releases-')
  const programs = ARCHIVES[name].map((release) => join(buildRelease(release, builds.path), 'bin/sluice.js'))
  await freeze(name, programs).finally(builds.remove)
  console.log(`Wrote ${archivePath(name)}`)
}
