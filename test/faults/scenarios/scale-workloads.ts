/**
 * Measures one node under many groups, many connections and a large compacted topic.
 *
 *   npm run faults -- scale-workloads [--groups 10000] [--connections 10000] [--keys 20000000]     (Linux)
 *
 * Each cost is measured at a quarter, half and all of the count, and should grow linearly. 0 skips a workload.
 * `--dedupe-mib` (128) sets `log.cleaner.dedupe.buffer.size`. Keys that do not fit into it go through a spill file.
 */
import { apiVersions } from '../../../src/protocol/messages/api-versions.ts'
import { fetch } from '../../../src/protocol/messages/fetch.ts'
import { findCoordinator } from '../../../src/protocol/messages/find-coordinator.ts'
import { heartbeat } from '../../../src/protocol/messages/heartbeat.ts'
import { incrementalAlterConfigs } from '../../../src/protocol/messages/incremental-alter-configs.ts'
import { joinGroup } from '../../../src/protocol/messages/join-group.ts'
import { listGroups } from '../../../src/protocol/messages/list-groups.ts'
import { offsetCommit } from '../../../src/protocol/messages/offset-commit.ts'
import { syncGroup } from '../../../src/protocol/messages/sync-group.ts'
import { baseOffset, batchSizeBytes, recordCount } from '../../../src/protocol/records/batch.ts'
import { buildBatch } from '../../../src/protocol/records/builder.ts'
import { BrokerCluster } from '../../cluster/support/broker-cluster.ts'
import { RawConnection } from '../../cluster/support/raw-connection.ts'
import { batchOf, createTopic, fetchBody, fetchFrom, produceTo } from '../../cluster/support/raw-requests.ts'
import { cpuSeconds, cpuTimes, megabytes } from '../../support/process-usage.ts'
import { until } from '../../support/wait.ts'
import { type Costs, costLine } from '../support/costs.ts'
import { numberArgument, pause } from '../support/script.ts'

const TOPIC = 'scale'
const PARALLEL_REQUESTS = 100
const BATCH_RECORDS = 10_000
const WAIT_MS_MAX = 1_200_000
const SETTINGS = {
  'group.initial.rebalance.delay.ms': '0',
  'log.cleaner.backoff.ms': '100',
  'log.cleaner.dedupe.buffer.size': String(numberArgument('dedupe-mib', 128) * 1024 ** 2),
  'max.connections': '1000000',
}

const connect = (cluster: BrokerCluster) => RawConnection.open(cluster.portOf(1))
const brokerOf = (cluster: BrokerCluster) => ({ child: cluster.node(1).process })

function check<Response extends { errorCode: number }>(response: Response): Response {
  if (response.errorCode !== 0) throw new Error(`A request failed with error ${response.errorCode}`)
  return response
}

/** The broker's CPU seconds during `work`. */
async function cpuOf(cluster: BrokerCluster, work: () => Promise<unknown>): Promise<number> {
  const before = cpuSeconds(brokerOf(cluster).child.pid)
  await work()
  return cpuSeconds(brokerOf(cluster).child.pid) - before
}

/** Runs `work` for each index below `count`, on one connection at a time per lane. */
async function inLanes(
  lanes: readonly RawConnection[],
  count: number,
  work: (connection: RawConnection, index: number) => Promise<unknown>,
): Promise<void> {
  let next = 0
  await Promise.all(
    lanes.map(async (connection) => {
      while (next < count) await work(connection, next++)
    }),
  )
}

/** Each group has one member, which commits offsets for ten partitions. */
async function manyGroups(cluster: BrokerCluster, count: number): Promise<Costs> {
  const lanes = await Promise.all(Array.from({ length: PARALLEL_REQUESTS }, () => connect(cluster)))
  await createTopic(lanes[0], TOPIC, 10)
  const awaitListed = (connection: RawConnection, wanted: number) =>
    until('the groups are listed', WAIT_MS_MAX, async () => {
      await connection.request(findCoordinator, 3, { key: 'any', keyType: 0 })
      const { errorCode, groups } = await connection.request(listGroups, 4, {})
      return errorCode === 0 && groups.length === wanted
    })
  await awaitListed(lanes[0], 0)
  await pause(1_000)
  const members: { groupId: string; memberId: string; generationId: number }[] = []
  const joinCpuS = await cpuOf(cluster, () =>
    inLanes(lanes, count, async (connection, index) => {
      const groupId = `group-${index}`
      const timeouts = { sessionTimeoutMs: WAIT_MS_MAX, rebalanceTimeoutMs: WAIT_MS_MAX }
      const protocols = [{ name: 'range', metadata: Buffer.alloc(10) }]
      const request = { groupId, memberId: '', protocolType: 'consumer', protocols, ...timeouts }
      const { memberId, generationId } = check(await connection.request(joinGroup, 3, request))
      members[index] = { groupId, memberId, generationId }
      const assignments = [{ memberId, assignment: Buffer.alloc(10) }]
      check(await connection.request(syncGroup, 3, { ...members[index], assignments }))
    }),
  )
  const partitions = Array.from({ length: 10 }, (_, partitionIndex) => ({
    partitionIndex,
    committedOffset: 1n,
  }))
  const heartbeatAndCommitCpuS = await cpuOf(cluster, () =>
    inLanes(lanes, count * 5, async (connection, index) => {
      const member = members[index % count]
      check(await connection.request(heartbeat, 3, member))
      const commit = { ...member, generationIdOrMemberEpoch: member.generationId }
      const { topics } = await connection.request(offsetCommit, 7, {
        ...commit,
        topics: [{ name: TOPIC, partitions }],
      })
      check(topics[0].partitions[0])
    }),
  )
  const residentMB = megabytes(brokerOf(cluster), 'VmRSS')
  await cluster.kill(1)
  await cluster.startNode(1)
  const restarted = await connect(cluster)
  await awaitListed(restarted, count)
  restarted.close()
  return {
    joinCpuS,
    heartbeatAndCommitCpuS,
    residentMB,
    restartCpuS: cpuSeconds(brokerOf(cluster).child.pid),
  }
}

/** Every connection waits in a Fetch on one partition, and receives each of ten records. */
async function manyConnections(cluster: BrokerCluster, count: number): Promise<Costs> {
  const producer = await connect(cluster)
  await createTopic(producer, TOPIC)
  const consumers: RawConnection[] = []
  const connectCpuS = await cpuOf(cluster, () =>
    inLanes(Array(PARALLEL_REQUESTS).fill(producer), count, async () => {
      const consumer = await connect(cluster)
      check(await consumer.request(apiVersions, 0, {}))
      consumers.push(consumer)
    }),
  )
  const fanOutCpuS = await cpuOf(cluster, async () => {
    for (let offset = 0n; offset < 10n; offset++) {
      const body = fetchBody(TOPIC, { offset, maxWaitMs: 60_000 })
      const responses = consumers.map((consumer) => consumer.request(fetch, 11, body))
      await pause(1_000)
      check(await produceTo(producer, TOPIC, batchOf(['record'])))
      for (const response of await Promise.all(responses))
        if (!response.responses[0].partitions[0].records?.length)
          throw new Error('A consumer received nothing')
    }
  })
  const residentMB = megabytes(brokerOf(cluster), 'VmRSS')
  const closeCpuS = await cpuOf(cluster, () => {
    for (const connection of [producer, ...consumers]) connection.close()
    return pause(2_000)
  })
  return { connectCpuS, fanOutCpuS, closeCpuS, residentMB }
}

/** The offset of the first record that the topic still has. */
async function firstOffset(connection: RawConnection): Promise<number> {
  for (let offset = 0; ;) {
    const options = { offset: BigInt(offset), partitionMaxBytes: 1 }
    const { records } = check(await fetchFrom(connection, TOPIC, options))
    for (let at = 0; at < records.length; at += batchSizeBytes(records, at)) {
      if (recordCount(records, at) > 0) return baseOffset(records, at)
      offset = baseOffset(records, at) + BATCH_RECORDS
    }
  }
}

/** Writes every key twice, then turns compaction on and waits until the first copies are gone. */
async function manyKeys(cluster: BrokerCluster, count: number): Promise<Costs> {
  const connection = await connect(cluster)
  await createTopic(connection, TOPIC, 1, { 'segment.bytes': String(128 * 1024 ** 2), 'segment.ms': '60000' })
  const value = Buffer.alloc(16)
  for (let first = 0; first <= 2 * count; first += BATCH_RECORDS) {
    // The last batch is late enough to roll the segment, which makes all earlier ones cleanable.
    const timestampMs = Date.now() + (first === 2 * count ? 3_000_000 : 0)
    const key = (index: number) => Buffer.from(`key-${(first + index) % count}`)
    const records = Array.from({ length: BATCH_RECORDS }, (_, index) => ({
      key: key(index),
      value,
      timestampMs,
    }))
    check(await produceTo(connection, TOPIC, buildBatch(records)))
  }
  let longestResponseMs = 0
  const before = cpuTimes(cluster.node(1).process.pid)
  const compactCpuS = await cpuOf(cluster, async () => {
    const configs = Object.entries({ 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0' }).map(
      ([name, text]) => ({ name, configOperation: 0, value: text }),
    )
    const resources = [{ resourceType: 2, resourceName: TOPIC, configs }]
    check(
      (await connection.request(incrementalAlterConfigs, 1, { resources, validateOnly: false })).responses[0],
    )
    await until('the topic is compacted', WAIT_MS_MAX, async () => {
      const startedMs = performance.now()
      const offset = await firstOffset(connection)
      longestResponseMs = Math.max(longestResponseMs, performance.now() - startedMs)
      if (offset > count) throw new Error(`Compaction removed the latest record at offset ${count}`)
      return offset === count
    })
  })
  connection.close()
  const userS = cpuTimes(cluster.node(1).process.pid).userS - before.userS
  return {
    compactCpuS,
    userS,
    systemS: compactCpuS - userS,
    longestResponseMs,
    peakMB: megabytes(brokerOf(cluster), 'VmHWM'),
  }
}

console.log('in brackets: the ratio to half of the count')
for (const [name, usual, measure] of [
  ['groups', 10_000, manyGroups],
  ['connections', 10_000, manyConnections],
  ['keys', 20_000_000, manyKeys],
] as const) {
  const total = numberArgument(name, usual)
  let half: Costs | undefined
  for (const count of total > 0 ? [total / 4, total / 2, total] : []) {
    const cluster = await BrokerCluster.start({ nodes: 1, settings: SETTINGS })
    const costs = await measure(cluster, count).finally(() => cluster.close())
    console.log(`${count} ${name}: ${costLine(costs, half)}`)
    half = costs
  }
}
