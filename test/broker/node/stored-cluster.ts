/** The files of a small stopped cluster, from which a test starts many clusters with one flipped bit each. */

import { expect } from 'vitest'
import { requestElections } from '../../../src/client/admin/cluster/cluster.ts'
import { deleteRecords } from '../../../src/client/admin/offsets.ts'
import { describePartitions } from '../../../src/client/admin/topics.ts'
import { EARLIEST, LATEST, lookUpOffset } from '../../../src/client/consumer/list-offsets.ts'
import { Producer } from '../../../src/client/producer/producer.ts'
import { errorCode } from '../../../src/protocol/errors.ts'
import { fetch } from '../../../src/protocol/messages/fetch.ts'
import { metadata } from '../../../src/protocol/messages/metadata.ts'
import { offsetForLeaderEpoch } from '../../../src/protocol/messages/offset-for-leader-epoch.ts'
import { batchSizeBytes, lastOffset, leaderEpoch } from '../../../src/protocol/records/batch.ts'
import type { Disk } from '../../../src/runtime/disk.ts'
import { promiseTurn } from '../../../src/runtime/node/timers/promise-turn.ts'
import { Simulation } from '../../../src/simulation/simulation.ts'
import { parentOf, readSmallFile, replaceFileSync } from '../../../src/storage/atomic-file.ts'
import { createTopic } from '../../client/admin-calls.ts'

const SETTINGS = { 'transaction.state.log.num.partitions': '1', 'disk.reserve.bytes': '0' }
const SEGMENT_MS = 2_000
const MAX_TIMESTAMP = -3n

export function filesOf(disk: Disk, dir = '/data'): Map<string, Buffer> {
  return new Map(
    disk.list(dir).flatMap(({ name, kind }) => {
      const path = `${dir}/${name}`
      return kind === 'directory'
        ? [...filesOf(disk, path)]
        : [[path, readSmallFile(disk, path) ?? expect.unreachable()]]
    }),
  )
}

export function simulate(nodes: number, settings = {}, seed = 1): Simulation {
  return new Simulation({
    seed,
    nodes,
    settings: { ...SETTINGS, ...settings },
    keepsLines: true,
    hostTurn: promiseTurn,
  })
}

export function restoreFiles(disk: Disk, files: ReadonlyMap<string, Buffer>): void {
  for (const [path, content] of files) {
    disk.makeDirectory(parentOf(path))
    replaceFileSync(disk, path, content)
  }
  disk.syncDirectorySync('/data')
}

/** Returns the timestamps of the records. */
async function fill(simulation: Simulation): Promise<number[]> {
  const client = simulation.client('writer')
  const timestamps: number[] = []
  const record = () => {
    timestamps.push(Math.floor(simulation.clientClock().wallMs()))
    return { value: Buffer.from(`r${timestamps.length}`) }
  }
  const configs = { 'segment.ms': String(SEGMENT_MS), 'index.interval.bytes': '100' }
  await createTopic(client, { name: 't', replicas: [simulation.nodes.map(({ id }) => id)], configs })
  const plain = new Producer(client)
  await plain.send('t', record())
  await plain.send('t', record())

  const transactional = new Producer(client, { transactionalId: 'x' })
  const aborted = await transactional.beginTransaction()
  await aborted.send('t', record())
  await client.pause(SEGMENT_MS + 1)
  await aborted.abort()
  const committed = await transactional.beginTransaction()
  await committed.send('t', record())
  await committed.commit()

  await client.pause(SEGMENT_MS + 1_000)
  await Promise.all(simulation.nodes.map((node) => node.stop()))
  await Promise.all(simulation.nodes.map((node) => node.start()))
  await plain.send('t', record())
  await plain.send('t', record())
  await deleteRecords(client, [{ topic: 't', partition: 0, offset: 1 }])
  await client.pause(12_000)
  return timestamps
}

/** What a read_committed consumer can find out about the partition. It retries after errors, and checks no checksum. */
async function observe(simulation: Simulation, timestamps: readonly number[]) {
  const client = simulation.client('reader')
  const lookUp = (timestamp: bigint) => lookUpOffset(client, 't', 0, timestamp, true)
  const atLeader = (api, request) =>
    client.retrying(() => client.atLeader('t', 0, (id) => client.request(id, api, request)))
  const startOffset = await lookUp(EARLIEST)
  const endOffset = await lookUp(LATEST)
  const [{ topicId }] = (await atLeader(metadata, { topics: [{ name: 't' }] })).topics

  const batches: string[] = []
  const aborted = new Set<string>()
  const epochs = new Set<number>()
  for (let offset = startOffset; offset < endOffset;) {
    const partitions = [{ partition: 0, fetchOffset: BigInt(offset), partitionMaxBytes: 10_000 }]
    const { responses } = await atLeader(fetch, {
      maxWaitMs: 0,
      minBytes: 0,
      isolationLevel: 1,
      topics: [{ topic: 't', topicId, partitions }],
    })
    const [found] = responses[0].partitions
    if (found.errorCode !== errorCode.NONE) {
      await client.pause(100)
      await lookUp(LATEST)
      continue
    }
    for (const { producerId, firstOffset } of found.abortedTransactions ?? [])
      aborted.add(`${producerId}@${firstOffset}`)
    for (let at = 0; at < found.records.length; at += batchSizeBytes(found.records, at)) {
      batches.push(found.records.toString('hex', at, at + batchSizeBytes(found.records, at)))
      epochs.add(leaderEpoch(found.records, at))
      offset = lastOffset(found.records, at) + 1
    }
  }

  const epochEnds: bigint[] = []
  for (const epoch of epochs) {
    const partitions = [{ partition: 0, currentLeaderEpoch: -1, leaderEpoch: epoch }]
    const { topics } = await atLeader(offsetForLeaderEpoch, {
      replicaId: -1,
      topics: [{ topic: 't', partitions }],
    })
    epochEnds.push(topics[0].partitions[0].endOffset)
  }
  const byTime = await Promise.all([...timestamps.map(BigInt), MAX_TIMESTAMP].map(lookUp))
  return { startOffset, endOffset, batches, aborted: [...aborted], epochEnds, byTime }
}

/** Returns false if node 1 leads already. */
async function moveLeaderToFirstNode(simulation: Simulation): Promise<boolean> {
  const client = simulation.client('admin')
  for (let isMoved = false; ; isMoved = true) {
    const [{ leaderId, isrNodes }] = await describePartitions(client, 't')
    if (leaderId === 1) return isMoved
    if (isrNodes.includes(1)) await requestElections(client, [{ topic: 't', partitions: [0] }], false)
    await client.pause(100)
  }
}

/** Topic t has three segments, two leader epochs, an aborted and a committed transaction, and a deleted record. */
export async function storedCluster(nodes: number, end: 'stop' | 'kill') {
  const original = simulate(nodes)
  await original.start()
  const timestamps = await original.settled(fill(original))
  const expected = await original.settled(observe(original, timestamps))
  expect(expected).toMatchObject({
    startOffset: 1,
    endOffset: 8,
    aborted: [expect.stringMatching(/@2$/)],
    epochEnds: [6n, 8n],
  })
  await original.settled(Promise.all(original.nodes.map((node) => node[end]())))
  const files = filesOf(original.node(1).disk)
  expect([...files.keys()].filter(isSegment)).toHaveLength(3)

  return {
    /** Those of node 1. */
    files,
    /** Starts the cluster with the bit flipped on node 1, and expects it to serve what it did before. */
    async expectRepair(path: string, position: number, bit: number): Promise<void> {
      const simulation = simulate(nodes, {}, 2)
      await simulation.pass(original.queue.nowMs + 1_000)
      for (const { id, disk } of simulation.nodes) restoreFiles(disk, filesOf(original.node(id).disk))
      simulation.node(1).disk.flipBit(path, position, bit)
      try {
        await simulation.start()
        expect(await simulation.settled(observe(simulation, timestamps))).toEqual(expected)
        if (await simulation.settled(moveLeaderToFirstNode(simulation)))
          expect(await simulation.settled(observe(simulation, timestamps))).toEqual(expected)
        expect(simulation.nodes.every(({ isRunning }) => isRunning)).toBe(true)
      } catch (cause) {
        const lines = simulation.transcript.lines.filter((line) => / (warn|error) /.test(line)).slice(0, 10)
        throw new Error([`Bit ${bit} of byte ${position} in ${path}, after a ${end}`, ...lines].join('\n'), {
          cause,
        })
      }
    },
  }
}

export function isSegment(path: string): boolean {
  return /\/t-0\/\d+\.log$/.test(path)
}
