/** Decides whether the topic of a new stream or table must be created, and how. */

import { DAY_MS } from '../../common/java/time-zone.ts'
import type { Source } from '../catalog/source.ts'
import type { WithClause } from '../catalog/with-clause.ts'
import { SqlError } from '../errors.ts'
import { type Step, stepsOf } from './plan.ts'

export interface TopicDetails {
  readonly partitions: number
  readonly replicas: number
}

export interface TopicLookup {
  describe(topic: string): Promise<TopicDetails | null>
}

export interface NewTopic {
  readonly name: string
  readonly partitions: number
  /** Undefined for the cluster's default. */
  readonly replicas: number | undefined
  readonly configs: Readonly<Record<string, string>>
  /** Its `retention.ms` is only the least that it needs, so a longer default of the brokers applies instead. */
  readonly prefersLongerRetention?: boolean
}

/** Windows that can still be queried or updated must not be deleted. Kafka's default retention is the least. */
function windowRetentionMs(root: Step): number | undefined {
  const windows = stepsOf(root).findLast((step) => step.kind === 'aggregate')?.windows
  return windows ? Math.max(windows.retentionMs ?? windows.sizeMs + windows.graceMs, 7 * DAY_MS) : undefined
}

/** The topic of a query's result is like that of its first source. Returns null if the topic exists. */
export async function planTopic(
  source: Source,
  clause: WithClause,
  query: { readonly source: Source; readonly root: Step } | null,
  topics: TopicLookup,
): Promise<NewTopic | null> {
  const { topic: name } = source
  const wanted = { partitions: clause.integer('PARTITIONS'), replicas: clause.integer('REPLICAS') }
  const retentionMs = clause.integer('RETENTION_MS', -1, Number.MAX_SAFE_INTEGER)
  const policy = source.kind === 'STREAM' ? 'delete' : source.window === null ? 'compact' : 'compact,delete'
  if (retentionMs !== undefined && policy === 'compact')
    throw new SqlError('RETENTION_MS applies only to streams and windowed tables')
  if ((clause.text('CLEANUP_POLICY') ?? policy).toLowerCase() !== policy)
    throw new SqlError(
      `The CLEANUP_POLICY of this ${source.kind.toLowerCase()} is ${policy}, and cannot be chosen`,
    )

  const existing = await topics.describe(name)
  if (existing !== null) {
    for (const property of ['partitions', 'replicas'] as const)
      if ((wanted[property] ?? existing[property]) !== existing[property])
        throw new SqlError(
          `Topic ${name} exists with ${existing[property]} ${property}, not ${wanted[property]}`,
        )
    return null
  }

  const model = query && (await topics.describe(query.source.topic))
  const partitions = wanted.partitions ?? model?.partitions
  if (partitions === undefined)
    throw new SqlError(`Topic ${name} does not exist. To create it, set PARTITIONS in the WITH clause.`)
  const retention = retentionMs ?? (query && source.window ? windowRetentionMs(query.root) : undefined)
  return {
    name,
    partitions,
    replicas: wanted.replicas ?? model?.replicas,
    configs: {
      'cleanup.policy': policy,
      ...(retention !== undefined && { 'retention.ms': String(retention) }),
    },
    prefersLongerRetention: retention !== undefined && retentionMs === undefined,
  }
}
