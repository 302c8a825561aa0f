/** The topics of one seed. The first always exists, and the seed selects the others (swarm testing). */
import type { SeededRandom } from '../seeded-random.ts'

/** A `plain` topic keeps every record. A `reassigned` one does too, while its replicas move between nodes. */
export type TopicPolicy = 'plain' | 'reassigned' | 'short-retention' | 'compacted'

export interface SimulatedTopic {
  readonly name: string
  readonly policy: TopicPolicy
  readonly partitions: number
  readonly configs: Readonly<Record<string, string>>
}

export const TOPIC = 'orders'
const ON_SHARE = 0.35

// Segments roll often, so that files are created and deleted during faults.
const PLAIN: SimulatedTopic = {
  name: TOPIC,
  policy: 'plain',
  partitions: 2,
  configs: { 'segment.ms': '1500' },
}
const OTHERS: readonly SimulatedTopic[] = [
  { name: 'moving', policy: 'reassigned', partitions: 1, configs: { 'segment.ms': '1500' } },
  {
    name: 'news',
    policy: 'short-retention',
    partitions: 1,
    configs: { 'segment.ms': '500' },
  },
  {
    name: 'latest',
    policy: 'compacted',
    partitions: 1,
    configs: {
      'segment.ms': '500',
      'cleanup.policy': 'compact',
      'min.cleanable.dirty.ratio': '0.01',
    },
  },
]

/** With the shorter value, records expire before they are replicated if replication stalls. */
const RETENTION_MS = ['300', '1500'] as const

export function topicsOf(random: SeededRandom): readonly SimulatedTopic[] {
  const others = OTHERS.filter(() => random.chance(ON_SHARE))
  const retention = { 'retention.ms': random.pick(RETENTION_MS) }
  return [PLAIN, ...others].map((topic) =>
    topic.policy === 'short-retention' ? { ...topic, configs: { ...topic.configs, ...retention } } : topic,
  )
}

export function partitionsOf(
  topics: readonly SimulatedTopic[],
): readonly { readonly topic: string; readonly partition: number }[] {
  return topics.flatMap(({ name, partitions }) =>
    Array.from({ length: partitions }, (_, partition) => ({ topic: name, partition })),
  )
}
