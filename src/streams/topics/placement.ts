/**
 * Decides which inputs are rerouted. Inputs that are combined by key are read in place for as long as every key is in the partition that
 * Sluice would choose. Each record is checked before it is processed, so the stores have every key in that partition, and still fit once
 * the first misplaced key has sent the inputs through a repartitioning. The manifest remembers that.
 */
import type { Client, ConsumerRecord } from '../../client/index.ts'
import { serializers } from '../../client/index.ts'
import { partitionName, partitionOfKey } from '../../client/internal.ts'
import type { Clock } from '../../runtime/clock.ts'
import { type Input, inputDecoder } from '../tasks/input.ts'
import type { Graph, Source } from '../topology/graph.ts'
import { bytesToHash, type KeyedGroup, keyedGroupsOf, reroutedNameOf } from '../topology/rerouting.ts'
import type { TopicCatalog } from './catalog.ts'
import type { Manifest } from './manifest.ts'

export interface Placement {
  readonly rerouted: readonly KeyedGroup[]
  /** They are read in place, until a key is misplaced. */
  readonly guarded: readonly KeyedGroup[]
}

/** Of each partition. */
const SAMPLE_LENGTH = 200
const SAMPLE_TIMEOUT_MS = 5_000

export function isRerouted(manifest: Manifest | null, { topics }: KeyedGroup): boolean {
  const names = topics.map((topic) => reroutedNameOf(topic).slice(1))
  return manifest?.entries.some(({ topic }) => names.includes(topic)) ?? false
}

export class PlacementGuard {
  /** The first record that was not in its place. The instance processes no more then. */
  misplaced: ConsumerRecord | null = null
  readonly #checks = new Map<string, (key: unknown, bytes: Buffer) => number>()

  constructor(graph: Graph, groups: readonly KeyedGroup[], catalog: TopicCatalog) {
    for (const { topics, routing } of groups)
      for (const topic of topics) {
        const source = graph.sources.get(topic) as Source
        const count = catalog.get(topic)?.partitionCount ?? 1
        // A string has one spelling, which spares most joins a second serialization.
        const isPlain = source.key === serializers.string && (routing ?? source.key) === source.key
        if (count > 1)
          this.#checks.set(topic, (key, bytes) =>
            partitionOfKey(isPlain ? bytes : (bytesToHash(source, routing, key, bytes) ?? bytes), count),
          )
      }
  }

  covers(topic: string): boolean {
    return this.#checks.has(topic)
  }

  admits({ raw, record }: Input): boolean {
    if (this.#checks.size === 0) return true
    const partitionOf = this.#checks.get(raw.topic)
    if (partitionOf && record && raw.key && partitionOf(record.key, raw.key) !== raw.partition)
      this.misplaced ??= raw
    return this.misplaced === null
  }
}

/** Without it, one task would join a backlog while another is about to find the first misplaced row of its table. */
async function sampleFindsMisplaced(
  client: Client,
  clock: Clock,
  graph: Graph,
  group: KeyedGroup,
  inputs: TopicCatalog,
): Promise<boolean> {
  const guard = new PlacementGuard(graph, [group], inputs)
  const topics = group.topics.filter((topic) => guard.covers(topic))
  if (topics.length === 0) return false
  const ends = await client.admin.listOffsets(topics, 'latest', { isolation: 'read_committed' })
  const open = new Map(ends.filter(({ offset }) => offset > 0).map((end) => [partitionName(end), end]))
  if (open.size === 0) return false

  const consumer = client.consumer({ fetchMaxWaitMs: 10 })
  try {
    consumer.assign(
      [...open.values()].map(({ topic, partition }) => ({ topic, partition, offset: 'earliest' })),
    )
    const endMs = clock.monotonicMs() + SAMPLE_TIMEOUT_MS
    while (open.size > 0 && clock.monotonicMs() < endMs) {
      for (const batch of await consumer.poll({ timeoutMs: 10 })) {
        const decode = inputDecoder(graph.sources.get(batch.topic) as Source, batch.topic)
        const sample = await Promise.all(batch.records.slice(0, SAMPLE_LENGTH).map(decode))
        if (!sample.every((input) => guard.admits(input))) return true
        consumer.pause([batch])
        open.delete(partitionName(batch))
      }
      for (const [name, end] of open) if ((consumer.position(end) ?? -1) >= end.offset) open.delete(name)
    }
    return false
  } finally {
    await consumer.close()
  }
}

/** `misplaced` has the topics in which this instance has found a misplaced key. */
export async function planPlacement(
  client: Client,
  clock: Clock,
  graph: Graph,
  previous: Manifest | null,
  inputs: TopicCatalog,
  misplaced: ReadonlySet<string>,
): Promise<Placement> {
  const isNew = (topic: string): boolean =>
    previous === null || (previous.inputs !== undefined && !(topic in previous.inputs))
  const rerouted: KeyedGroup[] = []
  const guarded: KeyedGroup[] = []
  for (const group of keyedGroupsOf(graph)) {
    const { topics } = group
    // The stores of an input that was read without the check have its keys wherever its producers put them.
    const isChecked = topics.every((topic) => isNew(topic) || previous?.placed?.includes(topic))
    const hasMisplaced = async (): Promise<boolean> =>
      topics.some((topic) => misplaced.has(topic)) ||
      (topics.some(isNew) && (await sampleFindsMisplaced(client, clock, graph, group, inputs)))

    if (isRerouted(previous, group) || (isChecked && (await hasMisplaced()))) rerouted.push(group)
    else if (isChecked) guarded.push(group)
  }
  return { rerouted, guarded }
}
