/** The topics of one seed. The first always exists, and the seed selects the others (swarm testing). */
import type { SeededRandom } from '../../runtime/seeded-random.ts'

/**
 * A `plain` topic keeps every record. A `reassigned` one does too, while its replicas move between nodes, and so does a
 * `delayed` one. The brokers create the `internal` ones.
 */
export type TopicPolicy =
  | 'plain'
  | 'reassigned'
  | 'delayed'
  | 'short-retention'
  | 'compacted'
  | 'transactional'
  | 'transactional-compacted'
  | 'kafkajs'
  | 'kafkajs-transactional'
  | 'internal'

export interface SimulatedTopic {
  readonly name: string
  readonly policy: TopicPolicy
  readonly partitions: number
  readonly configs: Readonly<Record<string, string>>
}

export const TOPIC = 'orders'
const ON_SHARE = 0.35

const TRANSACTIONS_SHARE = 0.4
/** Tombstones and markers are purged within the downtime of a node. */
const COMPACTION = {
  'segment.ms': '500',
  'delete.retention.ms': '300',
  'cleanup.policy': 'compact',
  'min.cleanable.dirty.ratio': '0.01',
}

/** Producers with acks=1 then run ahead of the followers, so that logs diverge under retention and compaction. */
const LEADER_ACKS = { 'leader.acks.enable': 'true' }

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
    configs: { 'segment.ms': '500', ...LEADER_ACKS },
  },
  { name: 'latest', policy: 'compacted', partitions: 1, configs: { ...COMPACTION, ...LEADER_ACKS } },
]

const DELAYED_SHARE = 0.2
/** Records wait through a leader change, or through a restart of their node. */
const DELAY_MS = ['700', '4000'] as const
const DELAYED: SimulatedTopic = { name: 'later', policy: 'delayed', partitions: 1, configs: {} }

function delayedTopicsOf(random: SeededRandom): SimulatedTopic[] {
  if (!random.chance(DELAYED_SHARE)) return []
  return [{ ...DELAYED, configs: { 'segment.ms': '1500', 'delivery.delay.ms': random.pick(DELAY_MS) } }]
}

/** Transactions write to the ledger and the balances. The pipeline copies the ledger to the outputs. */
export const LEDGER = 'ledger'
export const BALANCES = 'balances'
export const OUTPUTS = 'outputs'
export const LEDGER_PARTITIONS = [0, 1] as const
export const TRANSACTIONAL_TOPICS: readonly SimulatedTopic[] = [
  {
    name: LEDGER,
    policy: 'transactional',
    partitions: LEDGER_PARTITIONS.length,
    configs: { 'segment.ms': '1500' },
  },
  { name: BALANCES, policy: 'transactional-compacted', partitions: 1, configs: COMPACTION },
  { name: OUTPUTS, policy: 'transactional', partitions: 1, configs: {} },
]

/** Its producers may repeat records, so it has invariants of its own. */
export const KAFKAJS: SimulatedTopic = { name: 'legacy', policy: 'kafkajs', partitions: 3, configs: {} }

export const KAFKAJS_LEDGER: SimulatedTopic = {
  name: 'legacy-ledger',
  policy: 'kafkajs-transactional',
  partitions: 2,
  configs: {},
}

export const OFFSETS: SimulatedTopic = {
  name: '__consumer_offsets',
  policy: 'internal',
  partitions: 2,
  configs: {},
}
/** A run never fills a segment of this topic, so it is compacted only after a repair or a jump of the clocks has rolled one. */
export const TRANSACTION_STATE: SimulatedTopic = {
  name: '__transaction_state',
  policy: 'internal',
  partitions: 2,
  configs: {},
}

/** With the shorter value, records expire before they are replicated if replication stalls. */
const RETENTION_MS = ['300', '1500'] as const

export function topicsOf(random: SeededRandom): readonly SimulatedTopic[] {
  const others = OTHERS.filter(() => random.chance(ON_SHARE))
  const retention = { 'retention.ms': random.pick(RETENTION_MS) }
  const transactional = random.stream('transactions').chance(TRANSACTIONS_SHARE) ? TRANSACTIONAL_TOPICS : []
  const kafkajs = random.stream('kafkajs').chance(ON_SHARE) ? [KAFKAJS, KAFKAJS_LEDGER] : []
  const internal = transactional.length + kafkajs.length > 0 ? [TRANSACTION_STATE] : []
  const delayed = delayedTopicsOf(random.stream('delayed'))
  return [PLAIN, ...others, ...delayed, ...transactional, ...kafkajs, ...internal].map((topic) =>
    topic.policy === 'short-retention' ? { ...topic, configs: { ...topic.configs, ...retention } } : topic,
  )
}

/** Undefined for the topics that workloads and brokers create. */
export function policyOf(topic: string): TopicPolicy | undefined {
  return [PLAIN, ...OTHERS, DELAYED, ...TRANSACTIONAL_TOPICS, KAFKAJS, KAFKAJS_LEDGER].find(
    ({ name }) => name === topic,
  )?.policy
}

export function canBeTiered({ policy }: SimulatedTopic): boolean {
  return policy !== 'internal' && !policy.startsWith('kafkajs') && !policy.endsWith('compacted')
}

export function hasTransactions(topics: readonly SimulatedTopic[]): boolean {
  return topics.some(({ name }) => name === LEDGER)
}

export function partitionsOf(
  topics: readonly SimulatedTopic[],
): readonly { readonly topic: string; readonly partition: number }[] {
  return topics.flatMap(({ name, partitions }) =>
    Array.from({ length: partitions }, (_, partition) => ({ topic: name, partition })),
  )
}
