/** A simulated cluster with the tiered topic `t`, whose segments hold ten records each. */
import { expect } from 'vitest'
import { clusterHealth } from '../../../../src/client/admin/cluster/health.ts'
import { lookUpOffset } from '../../../../src/client/internal.ts'
import { tierStateOf } from '../../../../src/coordination/tiering/tier-state.ts'
import { errorName } from '../../../../src/protocol/errors.ts'
import { fetch } from '../../../../src/protocol/messages/fetch.ts'
import { createStage } from '../../backup/support/stage.ts'

export const RECORD_BYTES = 100_000
export const SEGMENT_BYTES = 10 * RECORD_BYTES
/** Two sweeps, and the time between them. */
export const SWEPT_MS = 12_000

export const TIERING = {
  'backup.enable': 'false',
  'remote.log.storage.system.enable': 'true',
  'remote.log.manager.task.interval.ms': '500',
  'balancer.enable': 'false',
  'auto.leader.rebalance.enable': 'false',
}

export const TIERED = {
  'remote.storage.enable': 'true',
  'segment.bytes': '1048576',
  'local.retention.bytes': String(SEGMENT_BYTES),
}

export const range = (from: number, to: number) =>
  Array.from({ length: to - from }, (_, index) => from + index)

/** Its nodes are stopped. */
export function createArchive({ nodes = 1, settings = {}, ...options } = {}) {
  const stage = createStage({ nodes, settings: { ...TIERING, ...settings }, ...options })
  const { admin, client, cluster, simulation, store, run } = stage
  const producer = client.producer()
  const offsetAt = (timestamp: number, partition = 0, topic = 't') =>
    run(lookUpOffset(cluster, topic, partition, BigInt(timestamp)))

  return Object.assign(stage, {
    offsetAt,

    /** Each record is a batch, and has its number as its key. */
    async write(
      from: number,
      to: number,
      { partition = 0, via = producer, timestampOf = (_) => undefined } = {},
    ) {
      for (const number of range(from, to)) {
        const record = { partition, key: String(number), value: Buffer.alloc(RECORD_BYTES, 'x') }
        await run(via.send('t', { ...record, timestampMs: timestampOf(number) }))
      }
    },

    async numbers(topic = 't', partition = 0) {
      return (await stage.read(topic))[partition].records.map(({ key }) => Number(key))
    },

    /** Earliest, earliest local, last tiered and first pending. */
    async offsets(partition = 0) {
      const found = []
      for (const timestamp of [-2, -4, -5, -6]) found.push(await offsetAt(timestamp, partition))
      return found
    },

    untilLocalStart: (offset: number, partition = 0) =>
      stage.until(async () => expect(await offsetAt(-4, partition)).toBe(offset)),

    /** One Fetch with `offsets[i]` for partition i. */
    async fetch(offsets: readonly number[], { nodeId = 1, maxWaitMs = 500 } = {}) {
      const partitions = offsets.map((offset, partition) => ({
        partition,
        fetchOffset: BigInt(offset),
        partitionMaxBytes: 2 * RECORD_BYTES,
      }))
      const request = { maxWaitMs, minBytes: 1, maxBytes: 50_000_000, topics: [{ topic: 't', partitions }] }
      const startedMs = simulation.queue.nowMs
      const { responses } = await run(cluster.request(nodeId, fetch, request, { versionMax: 12 }))
      return {
        tookMs: simulation.queue.nowMs - startedMs,
        results: responses[0].partitions.map(({ errorCode, records }) =>
          errorCode !== 0 ? errorName(errorCode) : records?.length ? 'records' : 'empty',
        ),
      }
    },

    alter: (set) => run(admin.alterConfigs([{ type: 'topic', name: 't', set }])),
    deleteBefore: (offset: number) => run(admin.deleteRecords([{ topic: 't', partition: 0, offset }])),
    stateOf: (nodeId = 1) => tierStateOf(stage.imageOf(nodeId), stage.imageOf(nodeId).topicIds.get('t'), 0),
    warnings: async () => (await run(clusterHealth(cluster, 4_000))).warnings,
    keys: (part: string) => [...store.objects.keys()].filter((key) => key.includes(part)),

    /** Of the segment objects, in order. */
    storedRanges: () =>
      [...store.objects.keys()]
        .flatMap((key) => /(\d+-\d+)\.segment$/.exec(key)?.[1] ?? [])
        .sort((a, b) => Number.parseInt(a, 10) - Number.parseInt(b, 10)),

    async partition() {
      const [{ partitions }] = await run(admin.describeTopics(['t']))
      return partitions[0]
    },

    async json(words: string) {
      const { output, errors, exitCode } = await stage.sluice(`${words} --json`)
      expect({ errors, exitCode }).toEqual({ errors: '', exitCode: 0 })
      return JSON.parse(output)
    },
  })
}

export async function startEmpty({ configs = {}, replicas = [[1]], ...options } = {}) {
  const archive = createArchive(options)
  await archive.simulation.start()
  await archive.run(archive.admin.createTopics([{ name: 't', replicas, configs: { ...TIERED, ...configs } }]))
  return archive
}

/** Partition 0 has 55 records, of which 50 are uploaded and 15 are local. */
export async function startArchive(options = {}) {
  const archive = await startEmpty(options)
  await archive.write(0, 55)
  await archive.untilLocalStart(40)
  await archive.until(async () => (await archive.offsetAt(-6)) === 50)
  return archive
}
