/** A simulated cluster with default configs, for scenarios in which a node is alive but cannot do its work. */
import { expect } from 'vitest'
import { quorumOf } from '../../../src/client/admin/cluster/cluster.ts'
import { clusterHealth, healthProblems } from '../../../src/client/admin/cluster/health.ts'
import { Producer } from '../../../src/client/producer/producer.ts'
import { impairmentsOf } from '../../../src/coordination/health/impairments.ts'
import { emptyImage, topicByName } from '../../../src/coordination/metadata/image/image.ts'
import { promiseTurn } from '../../../src/runtime/node/timers/promise-turn.ts'
import { Simulation } from '../../../src/simulation/simulation.ts'
import { createTopic } from '../../client/admin-calls.ts'
import { readPartition } from '../../faults/support/read-partition.ts'
import { steppedTime, untilIn } from '../../support/wait.ts'

export const TOPIC = 'orders'
export const PARTITIONS = 6
export const DISK_BYTES = 16 * 1024 * 1024

const range = (length: number) => Array.from({ length }, (_, index) => index)

export async function sickCluster({
  nodes = 3,
  extraBrokers = 0,
  settings = {},
  seed = 1,
  clientOptions = {},
} = {}) {
  let image = emptyImage
  let quorumEpoch = -1
  /** Elections of the controller, and changes of the topic's leaders and ISRs. */
  const changes: string[] = []
  const simulation = new Simulation({
    seed,
    nodes,
    settings: { 'offsets.topic.num.partitions': '3', ...settings },
    keepsLines: true,
    hostTurn: promiseTurn,
    hooks: {
      brokerOptions: () => ({
        leaderKnown(leaderId, epoch) {
          if (epoch > quorumEpoch && leaderId >= 0) changes.push(`election of ${leaderId}`)
          if (leaderId >= 0) quorumEpoch = Math.max(quorumEpoch, epoch)
        },
        followed(next, { partitionsChanged }) {
          image = next
          for (const { topicName, partition, before, after } of partitionsChanged) {
            if (before === undefined || after === undefined || topicName !== TOPIC) continue
            if (before.leader !== after.leader) changes.push(`leader of ${topicName}-${partition}`)
            if (before.isr.length !== after.isr.length) changes.push(`ISR of ${topicName}-${partition}`)
          }
        },
      }),
    },
  })
  for (const _ of range(extraBrokers)) simulation.join()
  for (const node of simulation.nodes) node.disk.capacityBytes = DISK_BYTES
  await simulation.start()

  const client = simulation.client('client', clientOptions)
  const run = <T>(work: Promise<T>) => simulation.settled(work)
  const startCreating = (
    name: string,
    partitions = 1,
    configs = {},
    replicationFactor = Math.min(3, nodes),
  ) => createTopic(client, { name, partitions, replicationFactor, configs })
  const create = (...topic: Parameters<typeof startCreating>) => run(startCreating(...topic))
  await create(TOPIC, PARTITIONS)
  const producer = new Producer(client)
  const acknowledged = range(PARTITIONS).map((): string[] => [])
  let sent = 0

  const cluster = {
    simulation,
    client,
    changes,
    quorumEpoch: () => quorumEpoch,
    run,
    create,
    startCreating,
    /** As the node that last applied a change sees them. */
    partitions: (topic = TOPIC) => [...(topicByName(image, topic)?.partitions.values() ?? [])],
    impairments: () =>
      Object.fromEntries([...impairmentsOf(image)].map(([id, all]) => [id, all.map(({ cause }) => cause)])),
    controller: async () => (await run(quorumOf(client))).quorum.leaderId,
    log: (nodeId: number) =>
      simulation.transcript.lines.filter((line) => line.includes(` node-${nodeId} `)).join('\n'),

    /** Writes a record to every partition with retries, and resolves with the time that took. */
    async writeAll(sizeBytes = 20_000) {
      const startMs = simulation.queue.nowMs
      const write = async (partition: number) => {
        const label = `record-${sent++}`
        await producer.send(TOPIC, [{ partition, value: Buffer.from(label.padEnd(sizeBytes)) }])
        acknowledged[partition]?.push(label)
      }
      await Promise.all(range(PARTITIONS).map(write))
      return simulation.queue.nowMs - startMs
    },

    /** Writes for `durationMs`, and returns the longest gap. */
    async load(durationMs: number) {
      let gapMs = 0
      for (const endMs = simulation.queue.nowMs + durationMs; simulation.queue.nowMs < endMs;) {
        gapMs = Math.max(gapMs, await run(cluster.writeAll(100)))
        await simulation.pass(200)
      }
      return gapMs
    },

    /** The error code of one attempt to write, or `OK`. */
    async attempt(topic: string, partition: number, sizeBytes: number) {
      await run(client.refresh([topic]))
      return await run(
        new Producer(client, { idempotent: false, retries: 0 })
          .send(topic, [{ partition, value: Buffer.alloc(sizeBytes) }])
          .then(
            () => 'OK',
            ({ code }) => code,
          ),
      )
    },

    async expectEveryRecord() {
      for (const [partition, labels] of acknowledged.entries()) {
        const read: string[] = []
        await run(readPartition(client, TOPIC, partition, 0, (value) => read.push(String(value).trim())))
        expect(read.filter((label) => label.startsWith('record-'))).toEqual(labels)
      }
    },

    /** From any broker, or from the given one. */
    async health(nodeId?: number) {
      const bootstrap = nodeId === undefined ? {} : { bootstrap: [`node-${nodeId}:9092`] }
      const report = await run(clusterHealth(simulation.client('operator', bootstrap), 4_000))
      return { ...report, problems: healthProblems(report) }
    },

    async until(what: string, limitMs: number, holds: () => boolean) {
      const time = steppedTime(100, (ms) => simulation.pass(ms))
      await untilIn(time, what, limitMs, holds)
    },

    async untilWell(limitMs = 60_000) {
      await cluster.until('all replicas are in sync and nothing is impaired', limitMs, () => {
        const isInSync = cluster.partitions().every(({ isr, replicas }) => isr.length === replicas.length)
        return isInSync && impairmentsOf(image).size === 0
      })
    },
  }
  await run(cluster.writeAll())
  // The reserve files are written in the background.
  await simulation.pass(1_000)
  changes.length = 0
  return cluster
}
